//! Changes that wait until enough others approve (docs/reference/access.md#approvals).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_text::{Message, Quantity, Text};
use quorate_types::{
    AccessRole, Action, ApprovalRule, ChangeNumber, ClusterTime, GroupSpec, OverduePolicy,
    Principal, Revision, ShardSpec, TenureNumber, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::access::{AccessStore, Roles};
use crate::command::subjects::Steered;
use crate::command::{Command, validate};
use crate::context::Context;
use crate::level::{Now, Rule};
use crate::reply::{Rejection, refuse, verbatim};

/// Most approvals that an action can need.
pub const APPROVALS_MAX: u32 = 16;
/// The bounds of the time in which a change must be approved, in milliseconds.
pub const APPROVED_WITHIN_MS: std::ops::RangeInclusive<u64> = 1_000..=30 * 24 * 3_600_000;
/// Most changes that wait at the same time.
pub const CHANGES_MAX: usize = 1_000;
/// Most waiting changes of one user from feature level 3 on, so that no team fills the list.
const CHANGES_OF_USER_MAX: usize = 100;
/// From feature level 3 on, every 32 KiB of a change count as one more change against these limits.
/// That bounds the memory of waiting changes.
const CHANGE_BYTES: usize = 32 * 1024;
/// How much a restore raises the numbers of changes. It is small, because people type them.
const RESTORE_CHANGES_RAISE: u64 = 1_000_000;
/// How many overrides are remembered.
pub const OVERRIDES_MAX: usize = 16;

/// A holder cannot be expected to hand over in less time.
const HANDOVER_MS_MIN: u64 = 1_000;

/// Whether every handover would be a forced transfer, once no rule extends its deadline.
pub(crate) fn is_abrupt(spec: &GroupSpec) -> bool {
    spec.handover_overdue == OverduePolicy::Revoke && spec.handover_deadline_ms < HANDOVER_MS_MIN
}

/// What somebody asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AskedChange {
    /// A command.
    Command(Box<Command>),
    /// A change of the cluster's members.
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
            Self::Members { what, .. } => verbatim(what),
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

pub(crate) type Bases = BTreeMap<ChangeNumber, Basis>;

/// What a waiting change was asked about. Once that differs, the change lapses, since it would do
/// something that nobody has asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Basis {
    /// Of the group, the session, or a set's first shard.
    pub(crate) incarnation: Option<Revision>,
    /// The tenure that a transfer ends.
    pub(crate) tenure: Option<TenureNumber>,
    /// The settings that a change of a set replaces.
    pub(crate) spec: Option<ShardSpec>,
    /// The rules that a change weakens or ends.
    pub(crate) rules: Vec<(Action, ApprovalRule)>,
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
    /// Approves it. The requester may not.
    Approve,
    /// Drops it. The requester may do that, too.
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
            if waiting.approved_by.iter().any(|user| user.as_str() == name) {
                (Arc::make_mut(waiting).approved_by).retain(|user| user.as_str() != name);
            }
            let changed = waiting.change.command().and_then(Command::changed_user);
            waiting.by.as_str() != name && changed != Some(name)
        });
    }

    /// Refuses a change beyond the limits. `is_weighed`: sizes count, and each user has a limit.
    fn check_room(&self, new: &WaitingChange, is_weighed: bool) -> Result<(), Rejection> {
        let (mut own, mut all) = (0, 0);
        for waiting in self.waiting.values().map(Arc::as_ref).chain([new]) {
            let weight = if is_weighed {
                waiting.change.weight()
            } else {
                1
            };
            own += if waiting.by == new.by { weight } else { 0 };
            all += weight;
        }
        let limit = |count, max: usize| match count > max {
            true => {
                let limit = Message::WaitingChangesLimit { max: max as u64 };
                Err(validate::beyond(Quantity::WaitingChanges, count, limit))
            }
            false => Ok(()),
        };
        if is_weighed {
            limit(own, CHANGES_OF_USER_MAX)?;
        }
        limit(all, CHANGES_MAX)
    }

    pub(crate) fn replace(&mut self, number: ChangeNumber, waiting: WaitingChange) {
        self.waiting.insert(number, Arc::new(waiting));
    }

    pub(crate) fn remove(&mut self, number: ChangeNumber) {
        self.waiting.remove(&number);
    }

    pub(crate) fn add_override(&mut self, made: Override) {
        self.overrides.push(made);
        if self.overrides.len() > OVERRIDES_MAX {
            self.overrides.remove(0);
        }
    }

    /// False if the action already needs just that.
    pub(crate) fn require(
        &mut self,
        action: Action,
        rule: Option<ApprovalRule>,
    ) -> Result<bool, Rejection> {
        if !Action::approvable().any(|known| known == action) {
            let found = verbatim(action.to_string());
            return refuse(Quantity::ApprovedAction, found, Message::ApprovableActions);
        }
        let Some(rule) = rule else {
            return Ok(self.rules.remove(&action).is_some());
        };
        validate::within(Quantity::Approvals, rule.approvals, 1, APPROVALS_MAX)?;
        let value = rule.within_ms;
        if !APPROVED_WITHIN_MS.contains(&value) {
            let found = Message::Milliseconds { value };
            return refuse(Quantity::ApprovalTime, found, Message::ApprovalTimeLimit);
        }
        if matches!(rule.from, AccessRole::Viewer | AccessRole::Node) {
            let found = verbatim(rule.from.to_string());
            return refuse(Quantity::ApproverRole, found, Message::ApproverRoles);
        }
        Ok(self.rules.insert(action, rule) != Some(rule))
    }
}

impl AccessStore {
    /// Which actions need approvals.
    pub fn approval_rules(&self) -> impl Iterator<Item = (Action, ApprovalRule)> {
        let rules = self.approvals.rules.iter();
        rules.map(|(action, rule)| (*action, *rule))
    }

    /// The changes that wait for approvals at a time.
    pub fn waiting_changes(
        &self,
        now: ClusterTime,
    ) -> impl Iterator<Item = (ChangeNumber, &WaitingChange)> {
        let waiting = self.approvals.waiting.iter();
        waiting
            .filter(move |(_, change)| change.until > now)
            .map(|(number, change)| (*number, change.as_ref()))
    }

    /// The last changes that were made without the approvals that they needed, the oldest first.
    #[must_use]
    pub fn overrides(&self) -> &[Override] {
        &self.approvals.overrides
    }

    /// The approvals that an action needs while access control is on.
    #[must_use]
    pub fn approval_rule(&self, action: Action) -> Option<ApprovalRule> {
        let rule = self.approvals.rules.get(&action);
        rule.copied().filter(|_| self.is_guarded())
    }

    /// Drops the orders about an operation or a set that wait for approvals.
    pub(crate) fn drop_waiting_orders(&mut self, now: Now, steered: Steered<'_>) {
        if now.has(Rule::ApprovalsLapse) && !self.approvals.waiting.is_empty() {
            let waiting = &mut Arc::make_mut(&mut self.approvals).waiting;
            waiting.retain(|_, waiting| {
                waiting.change.command().and_then(Steered::by) != Some(steered)
            });
        }
    }

    pub(crate) fn drop_waiting_changes(&mut self) {
        Arc::make_mut(&mut self.approvals).waiting.clear();
    }

    /// Skips the numbers that a lost history has used, so that no approval meets another change.
    pub(crate) fn raise_change_numbers(&mut self) {
        Arc::make_mut(&mut self.approvals).last.0 += RESTORE_CHANGES_RAISE;
    }

    /// The command that a change would make.
    pub(crate) fn asked_command(&self, number: ChangeNumber) -> Option<&Command> {
        self.approvals.waiting.get(&number)?.change.command()
    }

    pub(crate) fn approvals_mut(&mut self) -> &mut ApprovalStore {
        Arc::make_mut(&mut self.approvals)
    }

    /// A waiting change, even if it is overdue.
    pub(crate) fn waiting_change(&self, number: ChangeNumber) -> Option<&WaitingChange> {
        self.approvals.waiting.get(&number).map(Arc::as_ref)
    }

    /// What a change was asked about. `None` if that was before feature level 3.
    pub(crate) fn basis(&self, number: ChangeNumber) -> Option<&Basis> {
        self.bases.get(&number)
    }

    /// Keeps a change until it has its approvals, unless its user waits for it already, and drops
    /// those that are overdue or have `lapsed`. Returns its number, and how many approvals it lacks.
    pub(crate) fn add_waiting(
        &mut self,
        now: Now,
        cx: &mut Context<'_>,
        new: WaitingChange,
        basis: Option<Basis>,
        lapsed: &BTreeSet<ChangeNumber>,
    ) -> Result<(ChangeNumber, u32), Rejection> {
        let store = Arc::make_mut(&mut self.approvals);
        store
            .waiting
            .retain(|number, waiting| waiting.until > now.time && !lapsed.contains(number));
        let mut all = store.waiting.iter();
        if let Some((number, same)) =
            all.find(|(_, old)| old.by == new.by && old.change == new.change)
        {
            // Some approvers may have lost their role.
            let missing = same.missing(same.approved_by.len());
            return Ok((*number, missing.max(basis.is_some().into())));
        }
        store.check_room(&new, basis.is_some())?;
        let approvals = new.rule.approvals;
        store.last = store.last.next();
        store.waiting.insert(store.last, Arc::new(new));
        let bases = Arc::make_mut(&mut self.bases);
        bases.retain(|number, _| store.waiting.contains_key(number));
        bases.extend(basis.map(|basis| (store.last, basis)));
        cx.changed = true;
        Ok((store.last, approvals))
    }
}

impl Roles<'_> {
    /// How long a holder has for a handover. While forced transfers need approvals, no command may
    /// get their effect from a short deadline.
    pub(crate) fn handover_deadline_ms(&self, spec: &GroupSpec) -> u64 {
        let is_protected = is_abrupt(spec)
            && self.now.has(Rule::ApprovalsByEffect)
            && self.access.approval_rule(Action::ForcedTransfer).is_some();
        match is_protected {
            true => HANDOVER_MS_MIN,
            false => spec.handover_deadline_ms,
        }
    }
}

impl WaitingChange {
    pub(crate) fn missing(&self, approvals: usize) -> u32 {
        let approvals = u32::try_from(approvals).unwrap_or(u32::MAX);
        self.rule.approvals.saturating_sub(approvals)
    }
}
