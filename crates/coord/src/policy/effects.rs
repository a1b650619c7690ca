//! The approvals that a command needs, by what it would do (docs/reference/access.md#approvals).

use quorate_types::{
    AccessRole, Action, ApprovalRule, GroupSpec, OperationPlan, SessionId, ShardOrder, ShardSpec,
    StepCondition,
};

use crate::access::AccessChange;
use crate::access::approvals::{AskedChange, WaitingChange, is_abrupt};
use crate::command::permissions::Needs;
use crate::command::subjects::reporting_session;
use crate::command::{Command, Envelope, RequestKey};
use crate::level::Rule;
use crate::operations::command::OperationCommand;
use crate::policy::Policy;
use crate::policy::common_prefix;
use crate::shards::command::ShardCommand;

/// A spec without the settings that only choose among eligible nodes. The harmless ones are listed,
/// because almost any other can cut a tenure or keep a successor out, in some combination.
fn guarded_part(spec: &GroupSpec) -> GroupSpec {
    GroupSpec {
        prefer: spec.reserved_labels().cloned().collect(),
        weight: 0,
        spread: false,
        minimum_tenure_ms: 0,
        ..spec.clone()
    }
}

fn guarded_part_of_set(spec: &ShardSpec) -> ShardSpec {
    ShardSpec {
        loads_max: 0,
        group: guarded_part(&spec.group),
        ..spec.clone()
    }
}

fn drains(plan: &OperationPlan) -> bool {
    plan.steps()
        .any(|step| step.after == StepCondition::Drained)
}

/// A rule that is met only if both are. Administrators count as every role.
fn strictest(one: ApprovalRule, other: ApprovalRule) -> ApprovalRule {
    ApprovalRule {
        approvals: one.approvals.max(other.approvals),
        from: if one.from == other.from {
            one.from
        } else {
            AccessRole::Admin
        },
        within_ms: one.within_ms.min(other.within_ms),
    }
}

impl Policy<'_> {
    /// The first action for which a command needs approvals, the prefix of the groups concerned, and
    /// a rule that covers all its effects.
    pub(crate) fn approvals_for(
        &self,
        envelope: &Envelope,
    ) -> Option<(Action, String, ApprovalRule)> {
        if envelope.request == RequestKey::Internal
            || self.roles.access.approval_rules().next().is_none()
        {
            return None;
        }
        let command = &envelope.command;
        let (named, on) = match (command, command.needs()) {
            (Command::Auth { .. }, _) => (Some(Action::ChangeAccess), ""),
            (_, Needs::Right(action, on)) => (Some(action), on),
            (_, Needs::Session(session))
                if self.nodes.is_of_another(&envelope.principal, session) =>
            {
                (Some(Action::RevokeSession), "")
            }
            (_, Needs::Create(groups)) => (
                None,
                common_prefix(groups.iter().map(|entry| entry.0.as_str())),
            ),
            _ => (None, ""),
        };
        let mut rules = (named.into_iter().chain(self.side_effects(envelope)))
            .filter_map(|action| Some((action, self.roles.access.approval_rule(action)?)));
        let (action, first) = rules.next()?;
        let on = self
            .approval_scope(command)
            .unwrap_or_else(|| on.to_owned());
        let rule = rules.map(|(_, rule)| rule).fold(first, strictest);
        Some((action, on, rule))
    }

    /// The rule of a waiting change. By the time of an approval, it may cut a tenure that had not
    /// begun when it was asked for.
    #[must_use]
    pub fn current_rule(&self, waiting: &WaitingChange) -> ApprovalRule {
        let cuts = self.now.has(Rule::ApprovalsByEffect)
            && waiting.action != Action::ForcedTransfer
            && matches!(&waiting.change, AskedChange::Command(it) if self.may_cut_tenure(it));
        let forced = self.roles.access.approval_rule(Action::ForcedTransfer);
        let further = forced.filter(|_| cuts);
        ApprovalRule {
            within_ms: waiting.rule.within_ms,
            ..further.into_iter().fold(waiting.rule, strictest)
        }
    }

    /// The actions whose effect a command has, beside the one that it is named for.
    fn side_effects(&self, envelope: &Envelope) -> Vec<Action> {
        let only_if = |holds: bool, action: Action| Vec::from_iter(holds.then_some(action));
        match &envelope.command {
            _ if !self.now.has(Rule::ApprovalsByEffect) => Vec::new(),
            Command::Access {
                change: AccessChange::Disable,
            } => Action::approvable().collect(),
            Command::Access {
                change: AccessChange::Require { action, rule },
            } => {
                let both = rule.zip(self.roles.access.approval_rule(*action));
                let is_weaker = both.is_none_or(|(new, old)| strictest(new, old) != new);
                only_if(is_weaker, *action)
            }
            Command::StartOperation { plan } => only_if(drains(plan), Action::Drain),
            Command::Operations(
                OperationCommand::Start(start) | OperationCommand::StartSettling(start, _),
            ) => only_if(drains(&start.0), Action::Drain),
            Command::SteerShards {
                order: ShardOrder::Drain { .. } | ShardOrder::Move { .. },
            } => vec![Action::Drain],
            // The same change by an order would be named `Operate`.
            Command::Shards(ShardCommand::UpdateOptions { set, options, .. })
                if self.shards.set_options(set).has_fixed_slots != options.has_fixed_slots =>
            {
                vec![Action::Operate, Action::ForcedTransfer, Action::Drain]
            }
            command if self.changes_guarded_settings(command) => {
                vec![Action::ForcedTransfer, Action::Drain]
            }
            Command::AskForMembers { action, .. } => {
                only_if(*action == Action::RemoveMember, Action::Reshape)
            }
            Command::RevokeLease { .. } => {
                only_if(self.ends_foreign_lease(envelope), Action::RevokeSession)
            }
            // Reporting a new data id for a leader's session revokes its tenure.
            Command::Shards(ShardCommand::Report { .. }) if self.reports_for_another(envelope) => {
                vec![Action::Operate, Action::ForcedTransfer]
            }
            // A report in another's name can skip a step, or finish the move of a shard.
            _ if self.reports_for_another(envelope) => vec![Action::Operate],
            command => only_if(self.may_cut_tenure(command), Action::ForcedTransfer),
        }
    }

    fn changes_guarded_settings(&self, command: &Command) -> bool {
        match command {
            Command::UpdateGroup { group, spec, .. } => {
                (self.groups.get(group)).is_some_and(|group| {
                    guarded_part(&self.shards.spec_before(group, spec)) != guarded_part(spec)
                })
            }
            Command::SteerShards {
                order: ShardOrder::Change { set, spec },
            } => (self.shards.labelled_spec(set))
                .is_some_and(|old| guarded_part_of_set(&old) != guarded_part_of_set(spec)),
            Command::Shards(ShardCommand::Resize(_)) => true,
            Command::Shards(ShardCommand::UpdateOptions { set, options, .. }) => {
                self.shards.set_options(set) != *options
            }
            _ => false,
        }
    }

    /// Whether the command reports steps or shards for another user's session.
    pub(crate) fn reports_for_another(&self, envelope: &Envelope) -> bool {
        self.roles.access.is_guarded()
            && reporting_session(&envelope.command)
                .is_some_and(|key| self.nodes.is_of_another(&envelope.principal, key))
    }

    /// Whether the command revokes another user's lease.
    pub(crate) fn ends_foreign_lease(&self, envelope: &Envelope) -> bool {
        matches!(envelope.command, Command::RevokeLease { id, .. }
            if self.nodes.sessions.get(SessionId(id)).is_some_and(|session| self.nodes.is_of_another(&envelope.principal, session.key)))
    }

    /// Whether a command ends a tenure without a handover, or prepares that.
    fn may_cut_tenure(&self, command: &Command) -> bool {
        match command {
            Command::CreateGroups { groups } => groups.iter().any(|(_, spec)| is_abrupt(spec)),
            Command::CreateShards { spec, .. } => is_abrupt(&spec.group),
            // Even a vacant group could be created anew with any spec, or elect a stale node then.
            Command::DeleteGroup { .. }
            | Command::SteerShards {
                order: ShardOrder::Delete { .. },
            } => true,
            // The node may lead, or have the newest data, which a poll then no longer waits for.
            Command::RevokeSession { session } => {
                (self.nodes.sessions.get(*session)).is_some_and(|session| session.node.is_some())
            }
            _ => false,
        }
    }
}
