//! Changes that wait until enough others approve (docs/guides/access.md#approvals).
//!
//! The last approval makes the change in its own entry, with the same checks as if it had been
//! ordered then. A change of the members is not part of this state: the server that sent the last
//! approval makes it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_text::{Message, Quantity, Text};
use quorate_types::{
    AccessRole, Action, ApprovalRule, ChangeNumber, ClusterTime, Principal, REASON_BYTES_MAX,
    Revision, Term, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::access::EVERYWHERE;
use crate::access::basis::Steered;
use crate::audit::details::check_commands_are_shown;
use crate::command::{Command, Envelope, RequestKey, validate};
use crate::context::Context;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, Reply};
use crate::state::State;

/// Most approvals that an action can need.
pub const APPROVALS_MAX: u32 = 16;
/// The bounds of the time in which a change must be approved, in milliseconds.
pub const APPROVED_WITHIN_MS: std::ops::RangeInclusive<u64> = 1_000..=30 * 24 * 3_600_000;
/// Most changes that wait at the same time.
pub const CHANGES_MAX: usize = 1_000;
/// The same for one user from feature level 3 on, so that no team keeps the others from asking.
const CHANGES_OF_USER_MAX: usize = 100;
/// From feature level 3 on, every 32 KiB of a change count as one more change against these limits.
/// That bounds the memory of waiting changes.
const CHANGE_BYTES: usize = 32 * 1024;
/// Far less than a restore raises revisions, since people type these numbers.
const RESTORE_CHANGES_RAISE: u64 = 1_000_000;
/// How many overrides are remembered.
pub const OVERRIDES_MAX: usize = 16;

/// What somebody asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AskedChange {
    /// A command.
    Command(Box<Command>),
    /// A change of the backbone's members.
    Members {
        /// What kind of change.
        action: Action,
        /// The change, for people.
        what: String,
        /// The change, for the server that makes it.
        change: String,
    },
}

impl AskedChange {
    fn command(&self) -> Option<&Command> {
        match self {
            Self::Command(command) => Some(command),
            Self::Members { .. } => None,
        }
    }

    /// How often it counts against the limits on waiting changes. Two of any size fit.
    fn weight(&self) -> usize {
        match self {
            Self::Command(it) => (1 + it.size_bytes() / CHANGE_BYTES).min(CHANGES_OF_USER_MAX / 2),
            Self::Members { .. } => 1,
        }
    }

    /// For people: what it would do.
    #[must_use]
    pub fn describe(&self) -> Message {
        match self {
            Self::Command(command) => command.describe(),
            Self::Members { what, .. } => Message::Verbatim {
                value: what.clone(),
            },
        }
    }
}

/// A change that waits for approvals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WaitingChange {
    /// What it would do.
    pub change: AskedChange,
    /// Why it needs approvals.
    pub action: Action,
    /// The groups that it concerns: those whose names start with this.
    pub on: String,
    /// Who asked for it.
    pub by: Principal,
    /// When, by the clock of the server that was asked.
    pub asked_at: WallTime,
    /// It is dropped then.
    pub until: ClusterTime,
    /// What it needs. Later changes of the rule do not count for it.
    pub rule: ApprovalRule,
    /// Who approved it.
    pub approved_by: BTreeSet<Principal>,
}

/// A change that an administrator made without the approvals that it needed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    /// The change's number.
    pub number: ChangeNumber,
    /// What it did, for people.
    pub what: Text,
    /// Who asked for it.
    pub asked_by: Principal,
    /// Who made it.
    pub by: Principal,
    /// Why, in that administrator's words.
    pub reason: String,
    /// When, by the clock of the server that was asked.
    pub at: WallTime,
}

/// What somebody decides about a waiting change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decision {
    /// Approves it. Nobody approves his own.
    Approve,
    /// Drops it. Who asked for it may do so, too.
    Reject,
    /// Makes it without the missing approvals, as an administrator.
    Override {
        /// Why; not empty.
        reason: String,
    },
}

/// Which actions need approvals, and what waits for them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApprovalStore {
    rules: BTreeMap<Action, ApprovalRule>,
    last: ChangeNumber,
    waiting: BTreeMap<ChangeNumber, Arc<WaitingChange>>,
    /// The oldest first.
    overrides: Vec<Override>,
}

impl ApprovalStore {
    pub(crate) fn check(&self) -> Result<(), String> {
        let last = self.waiting.last_key_value();
        if last.is_some_and(|(number, _)| *number > self.last) {
            return Err("a change that waits for approvals has a number of the future".into());
        }
        if self.waiting.len() > CHANGES_MAX || self.overrides.len() > OVERRIDES_MAX {
            return Err("too many changes wait for approvals, or were overridden".into());
        }
        Ok(())
    }

    /// Drops a removed user's requests and approvals, and the changes of its roles and password, so
    /// that a new user of that name gets none.
    pub(crate) fn forget_user(&mut self, name: &str) {
        self.waiting.retain(|_, waiting| {
            if waiting.approved_by.iter().any(|it| it.as_str() == name) {
                (Arc::make_mut(waiting).approved_by).retain(|it| it.as_str() != name);
            }
            let changed = waiting.change.command().and_then(Command::changed_user);
            waiting.by.as_str() != name && changed != Some(name)
        });
    }

    /// False if the action already needs just that.
    pub(crate) fn require(
        &mut self,
        action: Action,
        rule: Option<ApprovalRule>,
    ) -> Result<bool, Rejection> {
        if !Action::approvable().any(|known| known == action) {
            return Err(Rejection::out_of_bounds(
                Quantity::ApprovedAction,
                Message::Verbatim {
                    value: action.to_string(),
                },
                Message::ApprovableActions,
            ));
        }
        let Some(rule) = rule else {
            return Ok(self.rules.remove(&action).is_some());
        };
        validate::within(Quantity::Approvals, rule.approvals, 1, APPROVALS_MAX)?;
        if !APPROVED_WITHIN_MS.contains(&rule.within_ms) {
            return Err(Rejection::out_of_bounds(
                Quantity::ApprovalTime,
                Message::Milliseconds {
                    value: rule.within_ms,
                },
                Message::ApprovalTimeLimit,
            ));
        }
        if matches!(rule.from, AccessRole::Viewer | AccessRole::Node) {
            return Err(Rejection::out_of_bounds(
                Quantity::ApproverRole,
                Message::Verbatim {
                    value: rule.from.to_string(),
                },
                Message::ApproverRoles,
            ));
        }
        Ok(self.rules.insert(action, rule) != Some(rule))
    }
}

impl State {
    /// Which actions need approvals.
    pub fn approval_rules(&self) -> impl Iterator<Item = (Action, ApprovalRule)> {
        let rules = self.access.approvals.rules.iter();
        rules.map(|(action, rule)| (*action, *rule))
    }

    /// The changes that wait for approvals at a time.
    pub fn waiting_changes(
        &self,
        now: ClusterTime,
    ) -> impl Iterator<Item = (ChangeNumber, &WaitingChange)> {
        let waiting = self.access.approvals.waiting.iter();
        waiting
            .filter(move |(_, change)| change.until > now)
            .map(|(number, change)| (*number, change.as_ref()))
    }

    /// The last changes that were made without the approvals that they needed, the oldest first.
    #[must_use]
    pub fn overrides(&self) -> &[Override] {
        &self.access.approvals.overrides
    }

    /// The approvals that an action needs while access control is on.
    #[must_use]
    pub fn approval_rule(&self, action: Action) -> Option<ApprovalRule> {
        let rule = self.access.approvals.rules.get(&action);
        rule.copied().filter(|_| self.is_guarded())
    }

    /// Executes a command, or if it needs approvals, keeps it until it has them.
    pub(crate) fn execute_or_ask(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
    ) -> Outcome {
        match self.approvals_for(envelope) {
            Some((action, on, rule)) => self.ask(cx, term, envelope, action, on, rule),
            None => self.execute_first(cx, term, envelope),
        }
    }

    /// Executes a command ahead of those that wait, and drops the ones whose effect that changes.
    fn execute_first(&mut self, cx: &mut Context<'_>, term: Term, envelope: &Envelope) -> Outcome {
        let reply = self.execute(cx, term, envelope)?;
        if let Some(steered) = Steered::moved_on_by(&envelope.command) {
            self.drop_waiting_orders(steered);
        }
        Ok(reply)
    }

    /// Drops the orders about an operation or a set that wait for approvals.
    pub(crate) fn drop_waiting_orders(&mut self, steered: Steered<'_>) {
        if self.has(Rule::ApprovalsLapse) && !self.access.approvals.waiting.is_empty() {
            let waiting = &mut Arc::make_mut(&mut self.access.approvals).waiting;
            waiting.retain(|_, it| it.change.command().and_then(Steered::by) != Some(steered));
        }
    }

    fn ask(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
        action: Action,
        on: String,
        rule: ApprovalRule,
    ) -> Outcome {
        let change = match &envelope.command {
            Command::AskForMembers {
                action,
                what,
                change,
            } => AskedChange::Members {
                action: *action,
                what: what.clone(),
                change: change.clone(),
            },
            command => {
                // What would be refused in the end is refused at once.
                if self.has(Rule::ApprovalsShowCommands) {
                    check_commands_are_shown(command)?;
                }
                let mut events = Vec::new();
                let mut trial = self.clone();
                trial.execute(&mut Context::new(&mut events), term, envelope)?;
                AskedChange::Command(Box::new(command.clone()))
            }
        };
        let now = self.cluster_time;
        let lapsed = self
            .waiting_changes(now)
            .filter(|(number, it)| self.has_lapsed(*number, it, envelope.wall));
        let lapsed: BTreeSet<_> = lapsed.map(|(number, _)| number).collect();
        let basis = self
            .has(Rule::ApprovalsLapse)
            .then(|| self.basis_of(&change));
        let store = Arc::make_mut(&mut self.access.approvals);
        store
            .waiting
            .retain(|number, it| it.until > now && !lapsed.contains(number));
        let by = envelope.principal.clone();
        let mut same = store.waiting.iter();
        let same = same.find(|(_, waiting)| waiting.by == by && waiting.change == change);
        let (number, missing) = if let Some((number, waiting)) = same {
            // Some approvers may have lost their role.
            (
                *number,
                waiting
                    .missing(waiting.approved_by.len())
                    .max(basis.is_some().into()),
            )
        } else {
            let weight = |it: &AskedChange| if basis.is_some() { it.weight() } else { 1 };
            let (mut own, mut all) = (weight(&change), weight(&change));
            for waiting in store.waiting.values() {
                let counted = weight(&waiting.change);
                own += if waiting.by == by { counted } else { 0 };
                all += counted;
            }
            let own = basis.is_some().then_some((own, CHANGES_OF_USER_MAX));
            let mut limits = own.into_iter().chain([(all, CHANGES_MAX)]);
            if let Some((count, max)) = limits.find(|(count, max)| count > max) {
                let limit = Message::WaitingChangesLimit { max: max as u64 };
                return Err(validate::beyond(Quantity::WaitingChanges, count, limit));
            }
            store.last = store.last.next();
            let waiting = WaitingChange {
                change,
                action,
                on,
                by,
                asked_at: envelope.wall,
                until: now.plus_ms(rule.within_ms),
                rule,
                approved_by: BTreeSet::new(),
            };
            store.waiting.insert(store.last, Arc::new(waiting));
            let bases = Arc::make_mut(&mut self.access.bases);
            bases.retain(|number, _| store.waiting.contains_key(number));
            bases.extend(basis.map(|it| (store.last, it)));
            cx.changed = true;
            (store.last, rule.approvals)
        };
        Err(Rejection::NeedsApproval {
            change: number,
            missing,
            from: rule.from,
        })
    }

    /// Whether a change can no longer be approved. Cluster time skips outages, so the wall clock
    /// counts too. A change from before level 3 has only its deadline in cluster time.
    #[must_use]
    pub fn has_lapsed(&self, number: ChangeNumber, waiting: &WaitingChange, now: WallTime) -> bool {
        let waited_ms = now.0.saturating_sub(waiting.asked_at.0);
        let is_overdue = waiting.asked_at.0 > 0 && waited_ms > waiting.rule.within_ms;
        let basis = self.access.bases.get(&number);
        basis.is_some_and(|it| is_overdue || *it != self.basis_of(&waiting.change))
    }

    /// Who has approved a change, and still has the role for that.
    #[must_use]
    pub fn valid_approvers(&self, waiting: &WaitingChange) -> BTreeSet<Principal> {
        let mut valid = waiting.approved_by.clone();
        valid.retain(|user| self.may_approve(user, waiting).is_ok());
        valid
    }

    /// Whether a user may approve a change that another one asked for.
    fn may_approve(&self, user: &Principal, waiting: &WaitingChange) -> Result<(), Rejection> {
        let on = Some(waiting.on.as_str());
        let grants = self.access.grants.get(user.as_str());
        let mut grants = grants.into_iter().flatten();
        let may = |grant: &quorate_types::AccessGrant| {
            grant.includes(waiting.rule.from) && grant.reaches(on)
        };
        if self.is_admin(user) || grants.any(may) {
            return Ok(());
        }
        // The name may be another team's.
        let may_name = |it: &&str| {
            it.is_empty()
                || !self.has(Rule::TeamScopes)
                || self.allow(user, Action::View, on).is_ok()
        };
        Err(Rejection::Denied {
            caller: user.clone(),
            action: Action::Approve,
            role: waiting.rule.from,
            on: on.filter(may_name).map(str::to_owned),
        })
    }

    pub(crate) fn decide(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
        number: ChangeNumber,
        decision: &Decision,
    ) -> Outcome {
        let caller = &envelope.principal;
        let waiting = self.access.approvals.waiting.get(&number);
        let waiting = waiting.filter(|waiting| waiting.until > self.cluster_time);
        let mut waiting = waiting
            .filter(|it| !self.has_lapsed(number, it, envelope.wall))
            .ok_or(Rejection::UnknownChange { change: number })?
            .as_ref()
            .clone();
        match decision {
            Decision::Approve => {
                if waiting.by == *caller {
                    return Err(Rejection::OwnChange { change: number });
                }
                waiting.rule = self.current_rule(&waiting);
                if let AskedChange::Command(command) = &waiting.change {
                    // A node that is to be drained may have begun to host another team's set.
                    waiting.on = self.shard_scope(command).unwrap_or(waiting.on);
                }
                self.may_approve(caller, &waiting)?;
                waiting.approved_by.insert(caller.clone());
                let valid = self.valid_approvers(&waiting);
                let missing = waiting.missing(valid.len());
                if missing == 0 {
                    if self.has(Rule::ApprovalsLapse) {
                        waiting.approved_by = valid;
                    }
                    return self.make(cx, term, envelope, number, waiting, decision);
                }
                let store = Arc::make_mut(&mut self.access.approvals);
                store.waiting.insert(number, Arc::new(waiting));
                cx.changed = true;
                Ok(Reply::Decided {
                    revision: Revision::ZERO,
                    missing,
                    members: None,
                })
            }
            Decision::Reject => {
                if waiting.by != *caller {
                    self.may_approve(caller, &waiting)?;
                }
                Arc::make_mut(&mut self.access.approvals)
                    .waiting
                    .remove(&number);
                cx.changed = true;
                Self::done()
            }
            Decision::Override { reason } => {
                self.allow(caller, Action::ChangeAccess, EVERYWHERE)?;
                validate::within(
                    Quantity::ReasonSize,
                    reason.trim().len(),
                    1,
                    REASON_BYTES_MAX,
                )?;
                let made = Override {
                    number,
                    what: self.text(waiting.change.describe()),
                    asked_by: waiting.by.clone(),
                    by: caller.clone(),
                    reason: reason.trim().to_owned(),
                    at: envelope.wall,
                };
                let outcome = self.make(cx, term, envelope, number, waiting, decision)?;
                let overrides = &mut Arc::make_mut(&mut self.access.approvals).overrides;
                overrides.push(made);
                if overrides.len() > OVERRIDES_MAX {
                    overrides.remove(0);
                }
                Ok(outcome)
            }
        }
    }

    /// Makes a change that has its approvals, by the rights that its caller has by then. If it is
    /// refused, it goes on waiting.
    fn make(
        &mut self,
        cx: &mut Context<'_>,
        term: Term,
        envelope: &Envelope,
        number: ChangeNumber,
        waiting: WaitingChange,
        decision: &Decision,
    ) -> Outcome {
        let made = (cx.notes.was_on || self.has(Rule::AuditAttribution))
            .then(|| self.approved(number, &waiting, decision));
        let members = match waiting.change {
            AskedChange::Members { action, change, .. } => {
                self.allow(&waiting.by, action, EVERYWHERE)?;
                Some(change)
            }
            AskedChange::Command(mut command) => {
                if let Command::Auth {
                    caller: Some(caller),
                    ..
                }
                | Command::RevokeLease {
                    caller: Some(caller),
                    ..
                } = &mut *command
                {
                    caller.auth_revision = self.auth.revision();
                }
                let asked = Envelope {
                    principal: waiting.by,
                    request: RequestKey::Unkeyed,
                    trace: envelope.trace,
                    wall: envelope.wall,
                    cluster_time: envelope.cluster_time,
                    contract: envelope.contract,
                    command: *command,
                };
                self.authorize(&asked)?;
                self.execute_first(cx, term, &asked)?;
                None
            }
        };
        Arc::make_mut(&mut self.access.approvals)
            .waiting
            .remove(&number);
        cx.changed = true;
        cx.notes.made = made;
        Ok(Reply::Decided {
            revision: Revision::ZERO,
            missing: 0,
            members,
        })
    }

    pub(crate) fn drop_waiting_changes(&mut self) {
        Arc::make_mut(&mut self.access.approvals).waiting.clear();
    }

    /// Skips the numbers that a lost history has used, so that no approval meets another change.
    pub(crate) fn raise_change_numbers(&mut self) {
        Arc::make_mut(&mut self.access.approvals).last.0 += RESTORE_CHANGES_RAISE;
    }

    /// The command that a change would make.
    pub(crate) fn asked_command(&self, number: ChangeNumber) -> Option<&Command> {
        self.access.approvals.waiting.get(&number)?.change.command()
    }
}

impl WaitingChange {
    fn missing(&self, approvals: usize) -> u32 {
        let approvals = u32::try_from(approvals).unwrap_or(u32::MAX);
        self.rule.approvals.saturating_sub(approvals)
    }
}
