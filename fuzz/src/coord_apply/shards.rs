//! Generates commands about shards.

use quorate_coord::Command;
use quorate_types::{ContenderSpec, GroupName, SessionKey, ShardOrder, ShardSpec};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn set(input: &mut Input<'_>) -> GroupName {
        GroupName::new(input.pick(["s0", "s0", "s0", "s1"])).expect("it is a name")
    }

    pub(super) fn shard(input: &mut Input<'_>) -> GroupName {
        let name = format!("{}/{:04}", Self::set(input), input.below(4));
        GroupName::new(&name).expect("it is a name")
    }

    pub(super) fn shard_command(&self, input: &mut Input<'_>) -> Command {
        match input.below(8) {
            0 => Command::CreateShards {
                set: Self::set(input),
                count: input.count(),
                spec: spec(input),
            },
            1 => Command::HostShards {
                session: self.session(input),
                set: Self::set(input),
                loads: input.several(|input| (Self::shard(input), input.count())),
            },
            2 => {
                let shard = Self::shard(input);
                let holder = self
                    .state
                    .group(&shard)
                    .and_then(|group| self.state.session(group.holder()?));
                Command::ShardMerged {
                    session: holder
                        .filter(|_| input.below(8) > 0)
                        .map_or_else(|| self.session(input), |holder| holder.key),
                    shard,
                }
            }
            3 | 4 => self.contend_for_shards(self.session(input)),
            _ => Command::SteerShards {
                order: order(input),
            },
        }
    }

    /// Reports all of a node's replicas as loaded. The other shards are refused.
    pub(super) fn contend_for_shards(&self, session: SessionKey) -> Command {
        let groups = self
            .state
            .shard_reader()
            .iter()
            .map(|(name, _)| (name.clone(), ContenderSpec::default()))
            .collect();
        Command::Contend { session, groups }
    }
}

fn spec(input: &mut Input<'_>) -> ShardSpec {
    let mut group = World::spec(input);
    if input.below(4) == 0 {
        super::replicas::options(input).write_labels(&mut group);
    }
    ShardSpec {
        replicas: input.count(),
        spread: input.flag().then(|| "zone".to_owned()),
        loads_max: input.count(),
        away_max_ms: input.number(2_000),
        group,
    }
}

fn order(input: &mut Input<'_>) -> ShardOrder {
    match input.below(16) {
        0 => ShardOrder::Delete {
            set: World::set(input),
        },
        1 => ShardOrder::Rebalance {
            set: World::set(input),
        },
        2 | 3 => ShardOrder::Change {
            set: World::set(input),
            spec: spec(input),
        },
        4 | 5 => ShardOrder::Drain {
            node: World::node(input),
        },
        6 => ShardOrder::Fill {
            node: World::node(input),
        },
        7 | 8 => ShardOrder::Split {
            shard: World::shard(input),
        },
        9..=11 => ShardOrder::Merge {
            shard: World::shard(input),
        },
        _ => ShardOrder::Move {
            shard: World::shard(input),
            from: World::node(input),
            to: World::node(input),
        },
    }
}
