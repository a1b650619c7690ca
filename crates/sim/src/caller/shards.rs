//! Shards: a caller creates a set, and moves, splits and merges its shards. The nodes host them.

use quorate_coord::Command;
use quorate_types::{GroupName, GroupSpec, ShardOrder, ShardSpec};

use crate::world::World;

/// The only set.
pub(crate) fn set() -> GroupName {
    GroupName::new("s").expect("a short name")
}

impl World {
    /// The next command about shards, in worlds that have any.
    pub(super) fn shard_command(&mut self) -> Option<Command> {
        let state = self.checkers.full.state().clone();
        let is_due = self.setup.shards > 0 && self.call_next.is_multiple_of(5);
        if !is_due {
            return None;
        }
        if state.shards().sets().next().is_none() {
            return Some(Command::CreateShards {
                set: set(),
                count: u32::try_from(self.setup.shards).expect("a few"),
                spec: self.draw_shard_spec(),
            });
        }
        let shards: Vec<_> = state.shard_reader().iter().collect();
        let (shard, _) = shards[self.random.usize(..shards.len())];
        let shard = shard.clone();
        let mut node = || {
            self.nodes[self.random.usize(..self.nodes.len())]
                .spec
                .name
                .clone()
        };
        let (from, to) = (node(), node());
        let may_grow = shards.len() < self.setup.shards * 2;
        let order = match self.random.u8(..12) {
            0..3 => ShardOrder::Move { shard, from, to },
            3 | 4 => ShardOrder::Rebalance { set: set() },
            5 => ShardOrder::Drain { node: from },
            6..8 => ShardOrder::Fill { node: from },
            8 if may_grow => ShardOrder::Split { shard },
            9 => ShardOrder::Merge { shard },
            10 if self.random.u8(..4) == 0 => ShardOrder::Change {
                set: set(),
                spec: self.draw_shard_spec(),
            },
            11 if self.random.u8(..16) == 0 => ShardOrder::Delete { set: set() },
            _ => return None,
        };
        Some(Command::SteerShards { order })
    }

    fn draw_shard_spec(&mut self) -> ShardSpec {
        ShardSpec {
            replicas: self.random.u32(2..=3),
            spread: self.random.bool().then(|| "zone".to_owned()),
            loads_max: self.random.u32(1..4),
            away_max_ms: self.random.u64(1_000..6_000),
            group: GroupSpec {
                readiness: self.random.bool(),
                // Short enough to pass within the calm.
                prepare_deadline_ms: 1_500,
                handover_deadline_ms: 2_000,
                minimum_tenure_ms: 2_000,
                cooldown_ms: 500,
                cooldown_max_ms: 2_000,
                ..GroupSpec::default()
            },
        }
    }
}
