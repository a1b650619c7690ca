//! Which commands are recorded, and the groups, nodes and users that each concerns.

use quorate_record::Subject;
use quorate_types::{GroupName, OperationNumber, OperationOrder, SessionKey, ShardOrder};

use crate::access::AccessChange;
use crate::command::{Command, Subcommand};
use crate::kv::AuthChange;
use crate::operations::command::{OperationCommand, subjects_of};
use crate::shards::command::ShardCommand;

impl Command {
    /// What it concerns, if the audit log records it. Every variant is listed, so that a new one
    /// cannot be forgotten.
    pub(crate) fn audit_subjects(&self) -> Option<Vec<Subject>> {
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
            Self::Tree(command) => command.audit().map(|(_, on)| on),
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
            | Self::Identify { .. }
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

impl Command {
    /// The user whose roles or password it changes.
    pub(crate) fn changed_user(&self) -> Option<&str> {
        match self {
            Self::Access {
                change: AccessChange::Grant { user, .. } | AccessChange::Revoke { user, .. },
            } => Some(user.as_str()),
            Self::Auth {
                change:
                    AuthChange::DeleteUser { name: user }
                    | AuthChange::ChangePassword { name: user, .. }
                    | AuthChange::GrantRole { user, .. }
                    | AuthChange::RevokeRole { user, .. },
                ..
            } => Some(user),
            _ => None,
        }
    }
}

/// The session in whose name a command reports steps or shards.
pub(crate) fn reporting_session(command: &Command) -> Option<SessionKey> {
    match command {
        Command::OfferSteps { session, .. }
        | Command::ReportStep { session, .. }
        | Command::HostShards { session, .. }
        | Command::ShardMerged { session, .. }
        | Command::Operations(
            OperationCommand::Offer { session, .. } | OperationCommand::EndStep { session, .. },
        )
        | Command::Shards(
            ShardCommand::HostReplicas { session, .. } | ShardCommand::Report { session, .. },
        ) => Some(*session),
        _ => None,
    }
}

/// What an order steers, if its effect depends on earlier orders: a second `cancel` stops running
/// commands, and a `merge` calls off a split.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Steered<'a> {
    Operation(OperationNumber),
    /// The prefix of a set's shards.
    Set(&'a str),
}

impl<'a> Steered<'a> {
    /// The operation or set whose waiting orders this command makes outdated. Skipping a step or
    /// excluding a node outdates none.
    pub(crate) fn moved_on_by(command: &'a Command) -> Option<Self> {
        match command {
            Command::SteerOperation {
                order: OperationOrder::Skip(_),
                ..
            }
            | Command::Operations(OperationCommand::Exclude(..)) => None,
            _ => Self::by(command),
        }
    }

    pub(crate) fn by(command: &'a Command) -> Option<Self> {
        match command {
            Command::SteerOperation { operation, .. }
            | Command::Operations(
                OperationCommand::Cancel(operation) | OperationCommand::Exclude(operation, _),
            ) => Some(Self::Operation(*operation)),
            Command::SteerShards {
                order: ShardOrder::Split { shard } | ShardOrder::Merge { shard },
            } => Some(Self::Set(shard.as_str().rsplit_once('/')?.0)),
            _ => None,
        }
    }
}
