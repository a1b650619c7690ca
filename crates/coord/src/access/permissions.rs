//! What each command needs while access control is on.

use quorate_types::{
    Action, GroupName, GroupSpec, NodeAdmission, SessionKey, ShardOrder, TransferMode,
};

use crate::command::{Command, Subcommand};
use crate::level::Rule;
use crate::shards::command::ShardCommand;
use crate::state::State;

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
            | Self::MemberKeys { .. }
            | Self::Elected { .. } => Needs::Nothing,
        }
    }
}

/// The longest text with which all names begin; empty if there are none.
pub(super) fn common_prefix<'a>(names: impl Iterator<Item = &'a str>) -> &'a str {
    let common = names.reduce(|one, other| {
        let same = one.bytes().zip(other.bytes()).take_while(|(a, b)| a == b);
        &one[..one.floor_char_boundary(same.count())]
    });
    common.unwrap_or_default()
}

impl State {
    /// The prefix of the groups that a name stands for: a group, or else the shards of a set.
    #[must_use]
    pub fn scope_of(&self, name: &GroupName) -> String {
        self.group(name)
            .map_or_else(|| format!("{name}/"), |_| name.to_string())
    }

    /// The prefix of the shards that an order may change.
    pub(super) fn order_scope(&self, order: &ShardOrder) -> String {
        match order {
            ShardOrder::Rebalance { set }
            | ShardOrder::Delete { set }
            | ShardOrder::Change { set, .. } => format!("{set}/"),
            ShardOrder::Move { shard, .. }
            | ShardOrder::Split { shard }
            | ShardOrder::Merge { shard } => shard
                .as_str()
                .trim_end_matches(|it: char| it != '/')
                .to_owned(),
            ShardOrder::Drain { node } | ShardOrder::Fill { node } => {
                let host = self.shard_hosts().filter(|(name, _)| *name == node);
                let sets: Vec<_> = host
                    .flat_map(|(_, it)| &it.sets)
                    .map(|it| format!("{it}/"))
                    .collect();
                common_prefix(sets.iter().map(String::as_str)).to_owned()
            }
        }
    }

    /// From level 3 on, a command about shards takes the role `operator` for just this prefix.
    pub(super) fn shard_scope(&self, command: &Command) -> Option<String> {
        match command {
            _ if !self.has(Rule::TeamScopes) => None,
            Command::CreateShards { set, .. } => Some(format!("{set}/")),
            Command::SteerShards { order } => Some(self.order_scope(order)),
            Command::Shards(ShardCommand::AcceptLoss { name, .. }) => Some(self.scope_of(name)),
            Command::Shards(ShardCommand::Resize(it)) => Some(format!("{}/", it.set)),
            _ => None,
        }
    }
}
