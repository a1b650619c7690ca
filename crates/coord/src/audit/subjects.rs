//! Which commands are recorded, and the groups, nodes and users that each concerns.

use quorate_record::Subject;
use quorate_types::{GroupName, ShardOrder};

use crate::access::AccessChange;
use crate::command::{Command, Subcommand};
use crate::kv::AuthChange;
use crate::operations::command::subjects_of;

impl Command {
    /// What it concerns, if somebody governs by it. Every variant is listed, so that a new one
    /// cannot be forgotten.
    pub(super) fn governs(&self) -> Option<Vec<Subject>> {
        let group = |name: &GroupName| Subject::Group(name.clone());
        match self {
            Self::CreateGroups { groups } => {
                Some(groups.iter().map(|(name, _)| group(name)).collect())
            }
            Self::UpdateGroup { group: name, .. }
            | Self::DeleteGroup { group: name, .. }
            | Self::AbortTransfer { group: name } => Some(vec![group(name)]),
            Self::Transfer {
                group: name, to, ..
            } => {
                let to = to.iter().cloned().map(Subject::Node);
                Some([group(name)].into_iter().chain(to).collect())
            }
            Self::AdmitNode { node, .. } => Some(vec![Subject::Node(node.clone())]),
            Self::Access { change } => Some(change.users()),
            Self::Auth { change, .. } => Some(change.users()),
            Self::StartOperation { plan } => Some(subjects_of(plan)),
            Self::CreateShards { set, .. } => Some(vec![group(set)]),
            Self::SteerShards { order } => Some(match order {
                ShardOrder::Move { shard, from, to } => {
                    let nodes = [from, to].into_iter().cloned().map(Subject::Node);
                    [group(shard)].into_iter().chain(nodes).collect()
                }
                ShardOrder::Drain { node } | ShardOrder::Fill { node } => {
                    vec![Subject::Node(node.clone())]
                }
                ShardOrder::Rebalance { set: name }
                | ShardOrder::Delete { set: name }
                | ShardOrder::Change { set: name, .. }
                | ShardOrder::Split { shard: name }
                | ShardOrder::Merge { shard: name } => vec![group(name)],
            }),
            Self::SteerOperation { .. }
            | Self::RevokeSession { .. }
            | Self::Rebalance { .. }
            | Self::Alarm { .. }
            | Self::AskForMembers { .. }
            | Self::Decide { .. } => Some(Vec::new()),
            Self::Shards(command) => command.audit().map(|(_, on)| on),
            Self::Operations(command) => command.audit().map(|(_, on)| on),
            Self::Names(command) => command.audit().map(|(_, on)| on),
            Self::Overload(command) => command.audit().map(|(_, on)| on),
            Self::Divergences(command) => command.audit().map(|(_, on)| on),
            Self::Audit(command) => command.audit().map(|(_, on)| on),
            Self::OpenSession { .. }
            | Self::CloseSession { .. }
            | Self::ExpireSessions { .. }
            | Self::VacateTenures { .. }
            | Self::Advance
            | Self::Contend { .. }
            | Self::Withdraw { .. }
            | Self::Report { .. }
            | Self::ReportFaulty { .. }
            | Self::WithdrawReport { .. }
            | Self::Kv { .. }
            | Self::CompactKv { .. }
            | Self::GrantLease { .. }
            | Self::RevokeLease { .. }
            | Self::MarkSilent { .. }
            | Self::UnmarkSilent { .. }
            | Self::RaiseFeatureLevel { .. }
            | Self::MemberKeys { .. }
            | Self::Elected { .. }
            | Self::OfferSteps { .. }
            | Self::ReportStep { .. }
            | Self::HostShards { .. }
            | Self::ShardMerged { .. } => None,
        }
    }
}

impl AccessChange {
    /// The users that it concerns.
    fn users(&self) -> Vec<Subject> {
        match self {
            Self::Grant { user, .. } | Self::Revoke { user, .. } => {
                vec![Subject::User(user.to_string())]
            }
            _ => Vec::new(),
        }
    }
}

impl AuthChange {
    /// The users that it concerns.
    fn users(&self) -> Vec<Subject> {
        match self {
            Self::AddUser { name, .. }
            | Self::DeleteUser { name }
            | Self::ChangePassword { name, .. }
            | Self::GrantRole { user: name, .. }
            | Self::RevokeRole { user: name, .. } => vec![Subject::User(name.clone())],
            _ => Vec::new(),
        }
    }
}
