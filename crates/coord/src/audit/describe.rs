//! Commands in words, for people.

use quorate_types::{AccessGrant, NodeAdmission, OperationOrder, ShardOrder, TransferMode};

use crate::access::AccessChange;
use crate::access::approvals::Decision;
use crate::command::{AlarmAction, Command};
use crate::kv::AuthChange;

impl Command {
    /// What it does. Commands that no operator orders have no words of their own.
    #[must_use]
    pub fn describe(&self) -> String {
        match self {
            Self::CreateGroups { groups } => match groups.as_slice() {
                [(group, _)] => format!("create group {group:?}"),
                [(first, _), .., (last, _)] => {
                    format!("create {} groups, {first:?} to {last:?}", groups.len())
                }
                [] => "create no groups".into(),
            },
            Self::DeleteGroup { group, .. } => format!("delete group {group:?}"),
            Self::Transfer { group, to, mode } => {
                let how = match mode {
                    TransferMode::Handover => "hand group",
                    TransferMode::Force => "take group",
                };
                match to {
                    Some(node) => format!("{how} {group:?} over to node {node:?}"),
                    None => format!("{how} {group:?} from its holder"),
                }
            }
            Self::AdmitNode { node, admission } => match admission {
                NodeAdmission::Draining => format!("drain node {node:?}"),
                NodeAdmission::Cordoned => format!("cordon node {node:?}"),
                NodeAdmission::Open => format!("open node {node:?}"),
            },
            Self::RevokeSession { session } => format!("end session {session}"),
            Self::CloseSession { session } => format!("end session {}", session.id),
            Self::Contend { session, .. }
            | Self::Withdraw { session, .. }
            | Self::Report { session, .. }
            | Self::ReportFaulty { session, .. }
            | Self::WithdrawReport { session, .. } => format!("act for session {}", session.id),
            Self::Access { change } => change.describe(),
            Self::Auth { change, .. } => change.describe(),
            Self::AskForMembers { what, .. } => what.clone(),
            Self::Decide { change, decision } => match decision {
                Decision::Approve => format!("approve change {change}"),
                Decision::Reject => format!("reject change {change}"),
                Decision::Override { reason } => {
                    format!("make change {change} without its approvals: {reason}")
                }
            },
            Self::Alarm {
                action,
                member,
                kind,
            } => {
                let how = match action {
                    AlarmAction::Raise => "raise",
                    AlarmAction::Clear => "clear",
                };
                format!("{how} the alarm {kind:?} of server {member}")
            }
            Self::UpdateGroup { group, .. } => format!("change the spec of group {group:?}"),
            Self::AbortTransfer { group } => format!("call off the handover of group {group:?}"),
            Self::Rebalance { prefix, .. } => format!("even out groups below {prefix:?}"),
            Self::StartOperation { plan } => {
                let steps = plan.steps().count();
                format!("start operation {:?} with {steps} steps", plan.title)
            }
            Self::SteerOperation { operation, order } => match order {
                OperationOrder::Pause => format!("pause operation {operation}"),
                OperationOrder::Resume => format!("resume operation {operation}"),
                OperationOrder::Retry => format!("retry failed steps of operation {operation}"),
                OperationOrder::Skip(step) => {
                    format!("leave out step {step} of operation {operation}")
                }
                OperationOrder::Abort => format!("abort operation {operation}"),
            },
            Self::CreateShards { set, count, .. } => format!("create {count} shards {set:?}"),
            Self::SteerShards { order } => match order {
                ShardOrder::Move { shard, from, to } => {
                    format!("move shard {shard:?} from node {from:?} to {to:?}")
                }
                ShardOrder::Rebalance { set } => format!("even out the shards of {set:?}"),
                ShardOrder::Drain { node } => format!("move all shards away from node {node:?}"),
                ShardOrder::Fill { node } => format!("let node {node:?} host shards again"),
                ShardOrder::Split { shard } => format!("split shard {shard:?}"),
                ShardOrder::Merge { shard } => format!("merge shard {shard:?} with the next one"),
                ShardOrder::Delete { set } => format!("delete all shards of {set:?}"),
                ShardOrder::Change { set, spec } => {
                    let replicas = spec.replicas;
                    format!("change how shards of {set:?} are placed, with {replicas} replicas")
                }
            },
            _ => "another change".into(),
        }
    }
}

fn role(grant: &AccessGrant) -> String {
    match grant.prefix.as_str() {
        "" => format!("the role {}", grant.role),
        prefix => format!("the role {} for {prefix:?}", grant.role),
    }
}

impl AccessChange {
    fn describe(&self) -> String {
        match self {
            Self::Grant { user, grant } => format!("give {user:?} {}", role(grant)),
            Self::Revoke { user, grant } => format!("take from {user:?} {}", role(grant)),
            Self::Enable { .. } => "turn access control on".into(),
            Self::Disable => "turn access control off".into(),
            Self::Require {
                action,
                rule: Some(rule),
            } => format!(
                "make {action} need {} approvals from {}",
                rule.approvals, rule.from
            ),
            Self::Require { action, rule: None } => format!("make {action} need no approvals"),
            Self::Record { is_on: true } => "turn the record on".into(),
            Self::Record { is_on: false } => "turn the record off".into(),
            Self::RecordKeys {
                prefix,
                is_on: true,
            } => format!("record changes of keys below {prefix:?}"),
            Self::RecordKeys {
                prefix,
                is_on: false,
            } => format!("record no changes of keys below {prefix:?}"),
            Self::KeepRecord { kept_ms: None } => "keep the record for good".into(),
            Self::KeepRecord {
                kept_ms: Some(kept_ms),
            } => match kept_ms / 3_600_000 {
                hours if hours % 24 == 0 => format!("keep the record for {} days", hours / 24),
                hours => format!("keep the record for {hours} hours"),
            },
        }
    }
}

impl AuthChange {
    fn describe(&self) -> String {
        match self {
            Self::Enable { .. } => "turn authentication on".into(),
            Self::Disable => "turn authentication off".into(),
            Self::AddUser { name, .. } => format!("add user {name:?}"),
            Self::DeleteUser { name } => format!("remove user {name:?}"),
            Self::ChangePassword { name, .. } => format!("change the password of {name:?}"),
            Self::GrantRole { user, role } => {
                format!("give {user:?} the key space's role {role:?}")
            }
            Self::RevokeRole { user, role } => {
                format!("take from {user:?} the key space's role {role:?}")
            }
            Self::AddRole { name } => format!("add the key space's role {name:?}"),
            Self::DeleteRole { name } => format!("delete the key space's role {name:?}"),
            Self::GrantPermission { role, .. } => {
                format!("give the key space's role {role:?} a permission")
            }
            Self::RevokePermission { role, .. } => {
                format!("take a permission from the key space's role {role:?}")
            }
        }
    }
}
