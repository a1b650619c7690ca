//! What a waiting change was asked about. Once that differs, the change lapses, since it would do
//! something that nobody has asked for.

use quorate_types::{
    Action, ApprovalRule, ChangeNumber, GroupName, OperationNumber, OperationOrder, Revision,
    SessionId, ShardOrder, ShardSpec, TenureNumber,
};
use serde::{Deserialize, Serialize};

use super::AccessChange;
use super::approvals::AskedChange;
use crate::command::Command;
use crate::operations::command::OperationCommand;
use crate::shards::command::ShardCommand;
use crate::state::State;

pub(crate) type Bases = std::collections::BTreeMap<ChangeNumber, Basis>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Basis {
    /// Of the group, the session, or a set's first shard.
    incarnation: Option<Revision>,
    /// The tenure that a transfer ends.
    tenure: Option<TenureNumber>,
    /// The settings that a change of a set replaces.
    spec: Option<ShardSpec>,
    /// The rules that a change weakens or ends.
    rules: Vec<(Action, ApprovalRule)>,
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
    pub(super) fn moved_on_by(command: &'a Command) -> Option<Self> {
        match command {
            Command::SteerOperation {
                order: OperationOrder::Skip(_),
                ..
            }
            | Command::Operations(OperationCommand::Exclude(..)) => None,
            _ => Self::by(command),
        }
    }

    pub(super) fn by(command: &'a Command) -> Option<Self> {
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

impl State {
    pub(super) fn basis_of(&self, change: &AskedChange) -> Basis {
        let AskedChange::Command(command) = change else {
            return Basis::default();
        };
        let of_group = |name: &GroupName| Basis {
            incarnation: self.group(name).map(|it| it.key.created),
            ..Basis::default()
        };
        // It has the lowest slots, so no merge ends it.
        let first_shard = |set: &GroupName| GroupName::new(&format!("{set}/0000")).ok();
        let of_set = |set: &GroupName| Basis {
            spec: self.shard_spec(set).cloned(),
            ..first_shard(set).map(|it| of_group(&it)).unwrap_or_default()
        };
        // Clients choose the ids of leases, so another user may get the same one.
        let of_session = |id: SessionId| Basis {
            incarnation: self.session(id).map(|it| it.key.created),
            ..Basis::default()
        };
        match &**command {
            Command::RevokeSession { session } => of_session(*session),
            Command::RevokeLease { id, .. } => of_session(SessionId(*id)),
            Command::DeleteGroup { group, .. } | Command::UpdateGroup { group, .. } => {
                of_group(group)
            }
            Command::Transfer { group, .. } => Basis {
                tenure: self
                    .group(group)
                    .and_then(|it| Some(it.tenure.as_ref()?.number)),
                ..of_group(group)
            },
            Command::SteerShards { order } => match order {
                ShardOrder::Change { set, .. } | ShardOrder::Delete { set } => of_set(set),
                ShardOrder::Rebalance { set } => Basis {
                    spec: None,
                    ..of_set(set)
                },
                ShardOrder::Move { shard, .. }
                | ShardOrder::Split { shard }
                | ShardOrder::Merge { shard } => of_group(shard),
                ShardOrder::Drain { .. } | ShardOrder::Fill { .. } => Basis::default(),
            },
            Command::Shards(ShardCommand::Resize(it)) => {
                // The pause of a managed database is a setting of its only shard.
                let shard = first_shard(&it.set).and_then(|it| self.group(&it));
                let mut basis = of_set(&it.set);
                if let Some((spec, shard)) = basis.spec.as_mut().zip(shard) {
                    spec.group.prefer.clone_from(&shard.spec.prefer);
                }
                basis
            }
            Command::Shards(ShardCommand::AcceptLoss { name, .. })
                if self.shard_spec(name).is_some() =>
            {
                of_set(name)
            }
            Command::Shards(ShardCommand::AcceptLoss { name, .. }) => of_group(name),
            Command::Access { change } => {
                let is_concerned = |of: Action| match change {
                    AccessChange::Require { action, .. } => *action == of,
                    other => *other == AccessChange::Disable,
                };
                Basis {
                    rules: self
                        .approval_rules()
                        .filter(|it| is_concerned(it.0))
                        .collect(),
                    ..Basis::default()
                }
            }
            _ => Basis::default(),
        }
    }
}
