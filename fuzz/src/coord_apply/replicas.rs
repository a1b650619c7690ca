//! Generates the commands of replica sets, and lets nodes follow their assignments.

use quorate_coord::{Command, NameCommand, SetStep, ShardCommand};
use quorate_types::{
    Assignment, ContenderSpec, DataId, DataPosition, FencingToken, Lag, Part, PollAnswer,
    ReplicaDirective, ReplicaReport, Revision, SessionKey, ShardId, ShardKey,
};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn replica_command(&self, input: &mut Input<'_>) -> Command {
        let session = self.session(input);
        Command::Shards(match input.below(10) {
            9 => ShardCommand::UpdateOptions {
                set: Self::set(input),
                options: options(input),
                expected: (input.below(4) == 0)
                    .then(|| Revision(input.number(self.state.revision().0))),
            },
            0 => {
                return Command::Names(NameCommand::Release {
                    node: Self::node(input),
                });
            }
            8 => ShardCommand::Resize(quorate_coord::Resize {
                set: Self::set(input),
                node: Self::node(input),
                is_added: input.below(2) == 0,
                replicas: u32::from(input.u8() % 5),
            }),
            1 => ShardCommand::AcceptLoss {
                name: if input.below(2) == 0 {
                    Self::set(input)
                } else {
                    Self::group(input)
                },
                seen: Revision(input.number(self.state.revision().0)),
            },
            2 | 3 => ShardCommand::HostReplicas {
                session,
                set: Self::set(input),
                stored: input.several(|input| self.shard_key(input)),
            },
            _ => ShardCommand::Report {
                session,
                reports: input.several(|input| self.replica_report(input)),
            },
        })
    }

    pub(super) fn set_step(input: &mut Input<'_>) -> SetStep {
        match input.below(7) {
            0 => SetStep::Add(Self::node(input)),
            1 => SetStep::Remove(Self::node(input)),
            2 => SetStep::HandOver(Self::node(input)),
            3 => SetStep::Give(Self::shard(input)),
            4 => SetStep::Acks,
            5 => SetStep::Cancel,
            _ => SetStep::CancelSplit,
        }
    }

    fn shard_key(&self, input: &mut Input<'_>) -> ShardKey {
        let name = Self::shard(input);
        let id = self
            .state
            .shard_reader()
            .membership(&name)
            .map_or(ShardId(1), |it| it.id);
        ShardKey { name, id }
    }

    fn replica_report(&self, input: &mut Input<'_>) -> ReplicaReport {
        let (shard, data) = (self.shard_key(input), DataId(input.pick([1, 1, 2])));
        match input.below(6) {
            0 => ReplicaReport::Stand {
                shard,
                data,
                spec: ContenderSpec::default(),
            },
            1 => ReplicaReport::Progress {
                shard,
                data,
                is_loaded: input.below(2) == 0,
            },
            2 => {
                let (token, offset) = (FencingToken(input.number(1)), input.number(5));
                let confirmed = Revision(input.number(0));
                ReplicaReport::Answer {
                    tenure: self.tenure(input),
                    answer: PollAnswer::of_copy(data, DataPosition { token, offset }, confirmed),
                }
            }
            3 => {
                let version = self
                    .state
                    .shard_reader()
                    .membership(&shard.name)
                    .map_or(0, |it| it.version.0);
                let version = Revision(input.number(version));
                ReplicaReport::Confirm { shard, version }
            }
            4 => {
                let group = self.state.group(&shard.name);
                let token = FencingToken(input.number(group.map_or(0, |it| it.token_last.0)));
                let lag = Lag::new(
                    input.number(2),
                    input.several(Self::node),
                    input.below(2) == 0,
                );
                ReplicaReport::Lag { shard, token, lag }
            }
            _ => ReplicaReport::Deleted { shard },
        }
    }

    /// A session stands, loads, confirms and answers, as its assignments and polls ask.
    pub(super) fn obey_assignments(&mut self, session: SessionKey) {
        let data = DataId(1);
        let mut reports = Vec::new();
        for directive in self.state.shard_reader().replica_standing(session.id) {
            let ReplicaDirective::Host(assignment) = directive else {
                continue;
            };
            let Assignment { shard, version, .. } = *assignment;
            let (spec, is_loaded) = (ContenderSpec::default(), true);
            reports.extend([
                ReplicaReport::Stand {
                    shard: shard.clone(),
                    data,
                    spec,
                },
                ReplicaReport::Progress {
                    shard: shard.clone(),
                    data,
                    is_loaded,
                },
                ReplicaReport::Confirm { shard, version },
            ]);
        }
        if reports.is_empty() {
            return;
        }
        let parts = self
            .state
            .group_reader()
            .standing(session.id)
            .into_iter()
            .flat_map(|it| it.parts);
        reports.extend(parts.filter(|it| it.part == Part::Polled).map(|it| {
            ReplicaReport::Answer {
                tenure: it.tenure,
                answer: PollAnswer::of_copy(data, DataPosition::default(), Revision::ZERO),
            }
        }));
        self.apply_internal(Command::Shards(ShardCommand::Report { session, reports }));
    }
}

pub(super) fn options(input: &mut Input<'_>) -> quorate_types::SetOptions {
    let (bits, mut options) = (input.u8(), quorate_types::SetOptions::default());
    options.first_primary = (bits & 1 != 0).then(|| World::node(input));
    options.winner = (bits & 2 != 0).then(|| World::node(input));
    options.recovers = bits & 4 != 0;
    options.has_fixed_slots = bits & 8 != 0;
    options.is_paused = bits & 16 != 0;
    options
}
