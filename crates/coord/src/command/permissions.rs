//! What each command needs while access control is on.

use quorate_types::{
    Action, GroupName, GroupSpec, NodeAdmission, SessionKey, ShardOrder, TransferMode,
};

use crate::command::{Command, Subcommand};

/// What a command needs of its caller.
#[derive(Debug)]
pub(crate) enum Needs<'a> {
    /// A right to the groups whose names start with this; if it is empty, to the whole cluster.
    Right(Action, &'a str),
    /// The session, or the right to end others' sessions.
    Session(SessionKey),
    /// The right to stand in some group.
    Contend,
    /// The right to create each of these groups.
    Create(&'a [(GroupName, GroupSpec)]),
    /// Nothing here: it is checked elsewhere, or proposed by the leader alone.
    Nothing,
}

impl Command {
    /// Every variant is listed, so that a new one cannot be forgotten.
    pub(crate) fn needs(&self) -> Needs<'_> {
        match self {
            Self::Shards(command) => command.needs(),
            Self::Operations(command) => command.needs(),
            Self::Names(command) => command.needs(),
            Self::Overload(command) => command.needs(),
            Self::Divergences(command) => command.needs(),
            Self::Audit(command) => command.needs(),
            Self::Tree(command) => command.needs(),
            Self::OpenSession { .. } => Needs::Contend,
            Self::CloseSession { session }
            | Self::Contend { session, .. }
            | Self::Withdraw { session, .. }
            | Self::Report { session, .. }
            | Self::ReportFaulty { session, .. }
            | Self::WithdrawReport { session, .. }
            | Self::OfferSteps { session, .. }
            | Self::ReportStep { session, .. }
            | Self::HostShards { session, .. }
            | Self::ShardMerged { session, .. } => Needs::Session(*session),
            Self::CreateShards { set, .. } => Needs::Right(Action::CreateGroup, set.as_str()),
            Self::SteerShards { order } => match order {
                ShardOrder::Delete { set } => Needs::Right(Action::DeleteGroup, set.as_str()),
                _ => Needs::Right(Action::Operate, ""),
            },
            Self::StartOperation { .. } | Self::SteerOperation { .. } => {
                Needs::Right(Action::Operate, "")
            }
            Self::RevokeSession { .. } => Needs::Right(Action::RevokeSession, ""),
            Self::CreateGroups { groups } => Needs::Create(groups),
            Self::UpdateGroup { group, .. } => Needs::Right(Action::UpdateGroup, group.as_str()),
            Self::DeleteGroup { group, .. } => Needs::Right(Action::DeleteGroup, group.as_str()),
            Self::Transfer { group, mode, .. } => {
                let action = match mode {
                    TransferMode::Handover => Action::Transfer,
                    TransferMode::Force => Action::ForcedTransfer,
                };
                Needs::Right(action, group.as_str())
            }
            Self::AbortTransfer { group } => Needs::Right(Action::AbortTransfer, group.as_str()),
            Self::Rebalance { prefix, .. } => Needs::Right(Action::Rebalance, prefix),
            Self::AdmitNode { admission, .. } => {
                let action = match admission {
                    NodeAdmission::Draining => Action::Drain,
                    NodeAdmission::Open | NodeAdmission::Cordoned => Action::AdmitNode,
                };
                Needs::Right(action, "")
            }
            Self::Access { .. } => Needs::Right(Action::ChangeAccess, ""),
            Self::AskForMembers { action, .. } => Needs::Right(*action, ""),
            // The change that is decided says who may.
            Self::Decide { .. } => Needs::Nothing,
            // These have a user of the key space, by whose rights they are checked.
            Self::Kv { .. }
            | Self::CompactKv { .. }
            | Self::GrantLease { .. }
            | Self::RevokeLease { .. }
            | Self::Auth { .. } => Needs::Nothing,
            // Servers also raise alarms by themselves. Who else may is checked when the call
            // arrives.
            Self::Alarm { .. } => Needs::Nothing,
            // Proposed by the leader alone, as internal requests.
            Self::ExpireSessions { .. }
            | Self::VacateTenures { .. }
            | Self::Advance
            | Self::MarkSilent { .. }
            | Self::UnmarkSilent { .. }
            | Self::RaiseFeatureLevel { .. }
            | Self::Identify { .. }
            | Self::MemberKeys { .. }
            | Self::Elected { .. } => Needs::Nothing,
        }
    }
}
