//! Well-behaved nodes. They take a short input to states that single commands seldom reach.

use quorate_coord::{AccessChange, Command, NodeSpec, RequestKey};
use quorate_types::{
    GroupName, GroupSpec, NodeName, Part, Position, Report, SessionKey, ShardSpec,
};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn apply_internal(&mut self, command: Command) {
        self.apply(RequestKey::Internal, command, &mut Input::new(&[]));
    }

    fn node_sessions(&self) -> Vec<(SessionKey, NodeName)> {
        self.state
            .sessions()
            .iter()
            .filter_map(|session| Some((session.key, session.node.clone()?)))
            .collect()
    }

    /// Turns the audit log on, and starts four nodes that host shards and run steps.
    pub(super) fn start_fleet(&mut self, input: &mut Input<'_>) {
        self.apply_internal(Command::Access {
            change: AccessChange::Record { is_on: true },
        });
        let set = GroupName::new("s0").expect("it is a name");
        let group = GroupSpec {
            readiness: input.flag(),
            minimum_tenure_ms: 0,
            ..GroupSpec::default()
        };
        let spec = ShardSpec {
            replicas: input.pick(1..=3),
            away_max_ms: 2_000,
            group,
            ..ShardSpec::default()
        };
        self.apply_internal(Command::CreateShards {
            set: set.clone(),
            count: 3,
            spec,
        });
        for name in ["n0", "n1", "n2", "n3"] {
            let name = NodeName::new(name).expect("it is a name");
            self.apply_internal(Command::OpenSession {
                ttl_ms: 1_000,
                node: Some(NodeSpec {
                    name,
                    ..Self::node_spec(input)
                }),
            });
        }
        let has_sets = input.below(2) == 1;
        for (session, node) in self.node_sessions() {
            if has_sets {
                let (set, stored) = (set.clone(), Vec::new());
                let offer = quorate_coord::ShardCommand::HostReplicas {
                    session,
                    set,
                    stored,
                };
                self.apply_internal(Command::Shards(offer));
            }
            self.apply_internal(Command::HostShards {
                session,
                set: set.clone(),
                loads: Vec::new(),
            });
            self.apply_internal(Self::offer(session, node));
        }
    }

    /// Every node loads its shards and answers its directives.
    pub(super) fn obey(&mut self) {
        for (session, _) in self.node_sessions() {
            self.apply_internal(self.contend_for_shards(session));
            self.obey_assignments(session);
            let position = Position(5);
            let mut reports = Vec::new();
            for held in self
                .state
                .group_reader()
                .standing(session.id)
                .expect("the session is open")
                .parts
            {
                let report = match held.part {
                    Part::Polled => Report::Polled { position },
                    Part::Preparing | Part::Successor => Report::Ready { position },
                    Part::Draining | Part::Revoking => Report::Released { position: None },
                    _ => continue,
                };
                reports.push((held.tenure, report));
            }
            if !reports.is_empty() {
                self.apply_internal(Command::Report { session, reports });
            }
        }
    }
}
