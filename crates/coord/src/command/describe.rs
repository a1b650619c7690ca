//! Commands as the audit log and approvals show them.

use quorate_text::Message;
use quorate_types::{SessionId, ShardOrder};

use crate::access::AccessChange;
use crate::access::approvals::Decision;
use crate::command::{AlarmAction, AlarmKind, Command, Subcommand};
use crate::kv::AuthChange;
use crate::reply::verbatim;

impl Command {
    /// What it does. Commands that no operator orders have no message of their own.
    #[must_use]
    pub fn describe(&self) -> Message {
        match self {
            Self::CreateGroups { groups } => match groups.as_slice() {
                [(group, _)] => Message::CreateGroup {
                    group: group.clone(),
                },
                [(first, _), .., (last, _)] => Message::CreateGroups {
                    count: groups.len(),
                    first: first.clone(),
                    last: last.clone(),
                },
                [] => Message::CreateNoGroups,
            },
            Self::UpdateGroup { group, .. } => Message::UpdateGroup {
                group: group.clone(),
            },
            Self::DeleteGroup { group, .. } => Message::DeleteGroup {
                group: group.clone(),
            },
            Self::Transfer { group, to, mode } => Message::Transfer {
                group: group.clone(),
                to: to.clone(),
                mode: *mode,
            },
            Self::AbortTransfer { group } => Message::AbortTransfer {
                group: group.clone(),
            },
            Self::Rebalance { prefix, .. } => Message::Rebalance {
                prefix: prefix.clone(),
            },
            Self::AdmitNode { node, admission } => Message::AdmitNode {
                node: node.clone(),
                admission: *admission,
            },
            Self::RevokeSession { session } => Message::EndSession { session: *session },
            Self::RevokeLease { id, .. } => Message::EndSession {
                session: SessionId(*id),
            },
            Self::CloseSession { session } => Message::EndSession {
                session: session.id,
            },
            Self::Contend { session, .. }
            | Self::Withdraw { session, .. }
            | Self::Report { session, .. }
            | Self::ReportFaulty { session, .. }
            | Self::WithdrawReport { session, .. } => Message::ActForSession {
                session: session.id,
            },
            Self::Access { change } => change.describe(),
            Self::Auth { change, .. } => change.describe(),
            Self::AskForMembers { what, .. } => verbatim(what),
            Self::Decide { change, decision } => match decision.clone() {
                Decision::Approve => Message::Approve { change: *change },
                Decision::Reject => Message::Reject { change: *change },
                Decision::Override { reason } => Message::Override {
                    change: *change,
                    reason,
                },
            },
            &Self::Alarm {
                action,
                member,
                kind,
            } => {
                let alarm = match kind {
                    AlarmKind::NoSpace => "NoSpace".to_owned(),
                    AlarmKind::Corrupt => "Corrupt".to_owned(),
                };
                match action {
                    AlarmAction::Raise => Message::RaiseAlarm { alarm, member },
                    AlarmAction::Clear => Message::ClearAlarm { alarm, member },
                }
            }
            Self::StartOperation { plan } => Message::StartOperation {
                title: plan.title.clone(),
                steps: plan.steps().count(),
            },
            &Self::SteerOperation { operation, order } => {
                Message::SteerOperation { operation, order }
            }
            Self::CreateShards { set, count, .. } => Message::CreateShards {
                set: set.clone(),
                count: *count,
            },
            Self::SteerShards { order } => match order.clone() {
                ShardOrder::Move { shard, from, to } => Message::MoveShard { shard, from, to },
                ShardOrder::Rebalance { set } => Message::RebalanceShards { set },
                ShardOrder::Drain { node } => Message::DrainHost { node },
                ShardOrder::Fill { node } => Message::FillHost { node },
                ShardOrder::Split { shard } => Message::SplitShard { shard },
                ShardOrder::Merge { shard } => Message::MergeShard { shard },
                ShardOrder::Delete { set } => Message::DeleteShards { set },
                ShardOrder::Change { set, spec } => Message::ChangeShards {
                    set,
                    replicas: spec.replicas,
                },
            },
            _ => {
                let audit = self.subcommand().and_then(Subcommand::audit);
                audit.map_or(Message::OtherChange, |(what, _)| what)
            }
        }
    }
}

impl AccessChange {
    fn describe(&self) -> Message {
        match self.clone() {
            Self::Enable { .. } => Message::AccessControl { is_on: true },
            Self::Disable => Message::AccessControl { is_on: false },
            Self::Grant { user, grant } => Message::Grant { user, grant },
            Self::Revoke { user, grant } => Message::Revoke { user, grant },
            Self::Require { action, rule } => Message::Require { action, rule },
            Self::Record { is_on } => Message::Record { is_on },
            Self::RecordKeys { prefix, is_on } => Message::RecordKeys { prefix, is_on },
            Self::KeepRecord { kept_ms } => Message::KeepRecord { kept_ms },
        }
    }
}

impl AuthChange {
    fn describe(&self) -> Message {
        match self.clone() {
            Self::Enable { .. } => Message::Authentication { is_on: true },
            Self::Disable => Message::Authentication { is_on: false },
            Self::AddUser { name, .. } => Message::AddUser { name },
            Self::DeleteUser { name } => Message::DeleteUser { name },
            Self::ChangePassword { name, .. } => Message::ChangePassword { name },
            Self::GrantRole { user, role } => Message::GrantRole { user, role },
            Self::RevokeRole { user, role } => Message::RevokeRole { user, role },
            Self::AddRole { name } => Message::AddRole { name },
            Self::DeleteRole { name } => Message::DeleteRole { name },
            Self::GrantPermission { role, .. } => Message::GrantPermission { role },
            Self::RevokePermission { role, .. } => Message::RevokePermission { role },
        }
    }
}
