//! An operator who changes the membership during faults, whether or not that is wise.

use quorate_consensus::{Member, MemberChange, NewShape, Standing};
use quorate_types::ReplicaId;

use crate::machine::replica_id;
use crate::world::{Event, World};

impl World {
    /// Asks the leader for a random change, if there is one.
    pub(super) fn change_members(&mut self, seed: u64) {
        let Some(leader) = self.leader() else {
            return;
        };
        let mut random = fastrand::Rng::with_seed(seed);
        let replica = &self.servers[leader]
            .running
            .as_ref()
            .expect("a leader runs")
            .replica;
        let now = replica.configuration();
        let any = |ids: Vec<ReplicaId>, random: &mut fastrand::Rng| {
            (!ids.is_empty()).then(|| ids[random.usize(..ids.len())])
        };
        let voter = any(now.incoming.voters.iter().copied().collect(), &mut random);
        let learner = any(now.learners.iter().copied().collect(), &mut random);
        let spare = (self.setup.replicas - self.setup.spares..self.setup.replicas)
            .find(|server| now.next_id() <= replica_id(*server));
        let change = match (random.u8(..19), voter, learner, spare) {
            (0..5, _, _, Some(server)) => MemberChange::AddLearner {
                id: Some(replica_id(server)),
                member: Member {
                    name: format!("s{server}"),
                    region: ["a", "b", "c"][random.usize(..3)].to_owned(),
                    standing: if random.bool() {
                        Standing::Promoted
                    } else {
                        Standing::Stays
                    },
                    ..Member::default()
                },
                is_witness: random.u8(..4) == 0,
            },
            (0..9, _, Some(id), _) => MemberChange::Promote { id },
            (9..12, Some(old), Some(new), _) => MemberChange::Replace { old, new },
            (12, Some(id), _, _) => MemberChange::Update {
                id,
                member: Member {
                    region: ["a", "b", "c"][random.usize(..3)].to_owned(),
                    ..Member::default()
                },
            },
            (13, ..) => MemberChange::Reshape {
                shape: match random.u8(..4) {
                    0 => NewShape::Majority,
                    1 => NewShape::Regions,
                    _ => NewShape::Flexible {
                        election: random.u8(1..6),
                        commit: random.u8(1..6),
                    },
                },
            },
            (16, Some(id), _, _) => MemberChange::Drain {
                id,
                is_forced: random.bool(),
            },
            (17, Some(id), _, _) => MemberChange::Undrain { id },
            (18, ..) => MemberChange::Prefer {
                regions: vec![["a", "b", "c"][random.usize(..3)].to_owned()],
            },
            (_, Some(id), _, _) => MemberChange::Remove { id },
            _ => return,
        };
        self.stats.fault(match &change {
            MemberChange::AddLearner { .. } => "member added",
            MemberChange::Promote { .. } => "member promoted",
            MemberChange::Remove { .. } => "member removed",
            MemberChange::Replace { .. } => "member replaced",
            MemberChange::Update { .. } | MemberChange::UpdateIfUnchanged { .. } => {
                "member changed"
            }
            MemberChange::Reshape { .. } => "quorums reshaped",
            MemberChange::Drain { .. } => "member drained",
            MemberChange::Undrain { .. } => "member undrained",
            MemberChange::Prefer { .. } => "region preferred",
        });
        if let (MemberChange::AddLearner { .. }, Some(server)) = (&change, spare) {
            // The operator starts the server, whatever becomes of the change.
            self.at(self.now, Event::Restart { server });
        }
        self.wish(change);
    }
}
