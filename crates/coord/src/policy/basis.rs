//! What a waiting change was asked about. Once that differs, the change lapses, since it would do
//! something that nobody has asked for.

use quorate_types::{Action, GroupName, SessionId, ShardOrder};

use crate::access::AccessChange;
use crate::access::approvals::{AskedChange, Basis};
use crate::command::Command;
use crate::policy::Policy;
use crate::shards::command::ShardCommand;

impl Policy<'_> {
    pub(crate) fn basis_of(&self, change: &AskedChange) -> Basis {
        let AskedChange::Command(command) = change else {
            return Basis::default();
        };
        let of_group = |name: &GroupName| Basis {
            incarnation: self.groups.get(name).map(|group| group.key.created),
            ..Basis::default()
        };
        // It has the lowest slots, so no merge ends it.
        let first_shard = |set: &GroupName| set.shard(0).ok();
        let of_set = |set: &GroupName| Basis {
            spec: self.shards.labelled_spec(set),
            ..first_shard(set)
                .map(|name| of_group(&name))
                .unwrap_or_default()
        };
        // Clients choose the ids of leases, so another user may get the same one.
        let sessions = self.nodes.sessions;
        let of_session = |id: SessionId| Basis {
            incarnation: sessions.get(id).map(|session| session.key.created),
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
                    .groups
                    .get(group)
                    .and_then(|group| Some(group.tenure.as_ref()?.number)),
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
                // It lapses with a change of any option, such as a pause.
                let shard = first_shard(&it.set).and_then(|name| self.groups.get(&name));
                let mut basis = of_set(&it.set);
                if let Some((spec, shard)) = basis.spec.as_mut().zip(shard) {
                    spec.group.prefer.clone_from(&shard.spec.prefer);
                    self.shards.options_of(shard).write_labels(&mut spec.group);
                }
                basis
            }
            Command::Shards(ShardCommand::UpdateOptions { set, .. }) => of_set(set),
            Command::Shards(ShardCommand::AcceptLoss { name, .. }) => {
                match self.shards.spec_of(name) {
                    Some(_) => of_set(name),
                    None => of_group(name),
                }
            }
            Command::Access { change } => {
                let is_concerned = |of: Action| match change {
                    AccessChange::Require { action, .. } => *action == of,
                    other => *other == AccessChange::Disable,
                };
                let rules = self.roles.access.approval_rules();
                Basis {
                    rules: rules.filter(|(action, _)| is_concerned(*action)).collect(),
                    ..Basis::default()
                }
            }
            _ => Basis::default(),
        }
    }
}
