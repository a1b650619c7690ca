//! A change that needs approvals is made only once enough others approved it, or an administrator
//! overrode them (docs/reference/access.md#approvals).
//!
//! Rules, changes and approvals are followed from the log alone.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::{
    AccessChange, AskedChange, Command, Decision, Envelope, Outcome, Rejection, Reply, RequestKey,
    State,
};
use quorate_replica::AppliedEntry;
use quorate_types::{
    AccessRole, Action, ApprovalRule, ChangeNumber, ClusterTime, GroupSpec, NodeAdmission,
    ShardOrder, TransferMode,
};

use super::roles_are_obeyed::Roles;
use super::{Verdict, Violation};

/// What somebody asked for.
#[derive(Debug)]
struct Asked {
    by: String,
    command: Command,
    rule: ApprovalRule,
    /// The approvals that are enough even if it has its possible side effect.
    approvals_max: u32,
    on: String,
    until: ClusterTime,
    approved_by: BTreeSet<String>,
}

/// What waits for approvals, and counts of what was checked.
#[derive(Debug, Default)]
pub struct Approvals {
    rules: BTreeMap<Action, ApprovalRule>,
    waiting: BTreeMap<ChangeNumber, Asked>,
    /// Changes that were made by their last approval.
    pub made: u64,
    /// Changes that an administrator made without.
    pub overridden: u64,
}

/// What could need approvals, and for which groups. The simulator sets no rules for other actions.
fn governed(command: &Command) -> Option<(Action, &str)> {
    Some(match command {
        Command::DeleteGroup { group, .. } => (Action::DeleteGroup, group.as_str()),
        Command::Transfer {
            group,
            mode: TransferMode::Force,
            ..
        } => (Action::ForcedTransfer, group.as_str()),
        Command::AdmitNode {
            admission: NodeAdmission::Draining,
            ..
        } => (Action::Drain, ""),
        Command::Access { .. } | Command::Names(_) => (Action::ChangeAccess, ""),
        _ => return None,
    })
}

/// The settings that can cut a tenure, or keep a node from leading.
fn guarded(it: &GroupSpec) -> impl PartialEq {
    let handovers = (it.handover_deadline_ms, it.handover_overdue);
    let deposing = (it.depose_quorum, it.depose_window_ms);
    let cooldowns = (it.cooldown_ms, it.cooldown_max_ms);
    let elections = (&it.require, it.policy, it.readiness, it.prepare_deadline_ms);
    (handovers, deposing, cooldowns, elections)
}

/// The actions that an order counts as, because it can take replicas or tenures from nodes.
fn evictions(command: &Command, before: &State) -> &'static [Action] {
    let is_changed = match command {
        Command::UpdateGroup { group, spec, .. } => {
            (before.group(group)).is_some_and(|it| guarded(&it.spec) != guarded(spec))
        }
        Command::SteerShards { order } => match order {
            ShardOrder::Drain { .. } | ShardOrder::Move { .. } => return &[Action::Drain],
            ShardOrder::Change { set, spec } => before.shards().sets().any(|(name, it)| {
                let old = &it.spec;
                name == set
                    && (
                        old.replicas,
                        &old.spread,
                        old.away_max_ms,
                        guarded(&old.group),
                    ) != (
                        spec.replicas,
                        &spec.spread,
                        spec.away_max_ms,
                        guarded(&spec.group),
                    )
            }),
            _ => false,
        },
        _ => false,
    };
    match is_changed {
        true => &[Action::Drain, Action::ForcedTransfer],
        false => &[],
    }
}

/// The action whose effect a command may have too. The world `teams` checks when it must count.
fn side_effect(command: &Command) -> Option<Action> {
    Some(match command {
        Command::StartOperation { .. } => Action::Drain,
        Command::CreateGroups { .. }
        | Command::UpdateGroup { .. }
        | Command::DeleteGroup { .. }
        | Command::Transfer { .. }
        | Command::RevokeSession { .. }
        | Command::CreateShards { .. }
        | Command::SteerShards {
            order: ShardOrder::Change { .. } | ShardOrder::Delete { .. },
        } => Action::ForcedTransfer,
        _ => return None,
    })
}

/// An entry that makes a change by its last approval, as if it had ordered the change itself.
pub(super) fn as_ordered(
    envelope: &Envelope,
    outcome: &Outcome,
    before: &State,
) -> Option<(Envelope, Outcome)> {
    let Command::Decide { change, .. } = &envelope.command else {
        return None;
    };
    let Ok(Reply::Decided {
        revision,
        missing: 0,
        ..
    }) = outcome
    else {
        return None;
    };
    let mut waiting = before.access().waiting_changes(ClusterTime::default());
    let (_, asked) = waiting.find(|(number, _)| number == change)?;
    let AskedChange::Command(command) = &asked.change else {
        return None;
    };
    let ordered = Envelope {
        principal: asked.by.clone(),
        command: (**command).clone(),
        ..envelope.clone()
    };
    let revision = *revision;
    Some((ordered, Ok(Reply::Done { revision })))
}

impl Approvals {
    /// The waiting change that is this command.
    #[must_use]
    pub fn find(&self, command: &Command) -> Option<ChangeNumber> {
        let found = self.waiting.iter().rfind(|(_, it)| it.command == *command);
        found.map(|(number, _)| *number)
    }

    /// One of the changes that wait.
    #[must_use]
    pub fn any(&self, choice: usize) -> Option<ChangeNumber> {
        let mut waiting = self.waiting.keys();
        waiting.nth(choice % self.waiting.len().max(1)).copied()
    }

    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If a change was made without the approvals that it needs.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        envelope: &Envelope,
        outcome: &Outcome,
        before: &State,
        roles: &Roles,
    ) -> Verdict {
        if envelope.request == RequestKey::Internal {
            return Ok(());
        }
        let now = before.cluster_time().max(envelope.cluster_time);
        self.waiting.retain(|_, asked| asked.until > now);
        let wrong = match (&envelope.command, outcome) {
            (Command::Decide { change, decision }, Ok(reply)) => {
                self.decided(envelope, *change, decision, reply, roles)
            }
            (Command::Decide { .. }, Err(_)) => None,
            (_, outcome) => self.ordered(envelope, outcome, roles, before),
        };
        wrong.map_or(Ok(()), |wrong| {
            Err(Violation {
                checker: "approvals_are_needed",
                guarantee: "access control: a change waits until enough others approve it",
                what: format!(
                    "entry {}: {:?} of {:?} was answered with {outcome:?}, but {wrong}",
                    entry.index, envelope.command, envelope.principal
                ),
            })
        })
    }

    /// The rules that a command removes or weakens. All simulated rules name the same role.
    fn weakened_by(&self, command: &Command) -> impl Iterator<Item = ApprovalRule> {
        let is_weakened = move |of: &Action, old: &ApprovalRule| match command {
            Command::Access {
                change: AccessChange::Disable,
            } => true,
            Command::Access {
                change: AccessChange::Require { action, rule },
            } => {
                action == of
                    && rule.is_none_or(|it| {
                        it.approvals < old.approvals || it.within_ms > old.within_ms
                    })
            }
            _ => false,
        };
        self.rules
            .iter()
            .filter(move |(of, old)| is_weakened(of, old))
            .map(|(_, it)| *it)
    }

    fn ordered(
        &mut self,
        envelope: &Envelope,
        outcome: &Outcome,
        roles: &Roles,
        before: &State,
    ) -> Option<&'static str> {
        let (command, now) = (
            &envelope.command,
            before.cluster_time().max(envelope.cluster_time),
        );
        let rule_of = |action: Action| self.rules.get(&action).copied();
        let (named, on) = governed(command).map_or((None, ""), |(it, on)| (rule_of(it), on));
        let rules = self
            .weakened_by(command)
            .chain(
                evictions(command, before)
                    .iter()
                    .copied()
                    .filter_map(rule_of),
            )
            .chain(named);
        let needed = rules
            .filter(|_| roles.is_on())
            .reduce(|one, other| ApprovalRule {
                approvals: one.approvals.max(other.approvals),
                within_ms: one.within_ms.min(other.within_ms),
                ..one
            });
        match (outcome, needed) {
            (Ok(_), Some(_)) => return Some("nobody approved it"),
            (Err(Rejection::NeedsApproval { change, .. }), _) => {
                let possible = side_effect(command).filter(|_| roles.is_on());
                let possible = possible.and_then(rule_of);
                let Some(rule) = needed.or(possible) else {
                    return Some("it needs no approval");
                };
                let by = envelope.principal.to_string();
                let until = now.plus_ms(rule.within_ms);
                self.waiting.entry(*change).or_insert_with(|| Asked {
                    by,
                    command: command.clone(),
                    rule,
                    approvals_max: rule.approvals.max(possible.map_or(0, |it| it.approvals)),
                    on: on.to_owned(),
                    until,
                    approved_by: BTreeSet::new(),
                });
            }
            (Ok(_), None) => self.learn(command),
            (Err(_), _) => {}
        }
        None
    }

    fn decided(
        &mut self,
        envelope: &Envelope,
        change: ChangeNumber,
        decision: &Decision,
        reply: &Reply,
        roles: &Roles,
    ) -> Option<&'static str> {
        let caller = envelope.principal.as_str();
        let Some(asked) = self.waiting.get_mut(&change) else {
            return Some("no such change waits");
        };
        let may = |user: &str| roles.has(user, asked.rule.from, &[&asked.on]);
        let is_made = !matches!(reply, Reply::Decided { missing: 1.., .. });
        match decision {
            Decision::Approve => {
                if caller == asked.by || !may(caller) {
                    return Some("the caller may not approve it");
                }
                asked.approved_by.insert(caller.to_owned());
                let approvals = asked.approved_by.iter().filter(|user| may(user)).count();
                // It may have come to cut a tenure since it was asked for.
                let cuts = side_effect(&asked.command).filter(|it| *it == Action::ForcedTransfer);
                let further = cuts.and_then(|it| self.rules.get(&it));
                asked.approvals_max = asked
                    .approvals_max
                    .max(further.map_or(0, |it| it.approvals));
                let is_wrong = match is_made {
                    true => approvals < asked.rule.approvals as usize,
                    false => approvals >= asked.approvals_max as usize,
                };
                if is_wrong {
                    return Some("the approvals are counted wrongly");
                }
                self.made += u64::from(is_made);
            }
            Decision::Reject if caller != asked.by && !may(caller) => {
                return Some("the caller may not reject it");
            }
            Decision::Reject => {}
            Decision::Override { .. } if !roles.has(caller, AccessRole::Admin, &[]) => {
                return Some("only administrators override");
            }
            Decision::Override { .. } => self.overridden += 1,
        }
        if is_made {
            let asked = self.waiting.remove(&change)?;
            if *decision != Decision::Reject {
                self.learn(&asked.command);
            }
        }
        None
    }

    fn learn(&mut self, command: &Command) {
        match command {
            Command::Access {
                change: AccessChange::Require { action, rule },
            } => {
                self.rules.remove(action);
                self.rules.extend(rule.map(|rule| (*action, rule)));
            }
            Command::Access {
                change: AccessChange::Disable,
            } => self.waiting.clear(),
            _ => {}
        }
    }
}
