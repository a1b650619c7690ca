//! Planners that differ between servers, or fail (protocol, section 10).

use quorate_coord::{ShardAction, ShardCommand};
use quorate_types::{ShardSpec, Term};

use super::*;
use crate::PlannerFault;

impl Cluster {
    fn with_hosts() -> (Self, [SessionKey; 2]) {
        let mut cluster = Self::of(3);
        (1..=3).for_each(|id| cluster.introduce(ReplicaId(id), Some(FEATURE_LEVEL_MAX)));
        cluster.run(ms(2_000));
        let hosts = ["a", "b"].map(|name| cluster.open_for(name, ms(600_000)));
        (cluster, hosts)
    }

    fn create_set(&mut self, name: &str, hosts: [SessionKey; 2]) {
        let (at, set) = (self.leader(), || GroupName::new(name).unwrap());
        let spec = ShardSpec {
            replicas: 1,
            ..ShardSpec::default()
        };
        self.propose(
            at,
            Command::CreateShards {
                set: set(),
                count: 100,
                spec,
            },
        )
        .unwrap();
        for session in hosts {
            self.propose(
                at,
                Command::HostShards {
                    session,
                    set: set(),
                    loads: Vec::new(),
                },
            )
            .unwrap();
        }
        self.run(ms(2_000));
    }

    fn planner_fault(&self) -> Option<PlannerFault> {
        self.replicas[&self.leader()].status().planner_fault
    }

    fn replicas_on(&self, node: &str, set: &str) -> usize {
        let shards = self
            .state()
            .shard_reader()
            .iter()
            .filter(|(_, it)| it.set.as_str() == set);
        shards
            .flat_map(|(_, it)| it.wanted())
            .filter(|it| it.as_str() == node)
            .count()
    }
}

fn all_on_a(request: &PlanRequest) -> Planned {
    let mut planned = request.run(WallTime::default());
    for command in &mut planned.plan.as_mut().unwrap().commands {
        let Command::Shards(ShardCommand::Planned(actions)) = command else {
            continue;
        };
        for action in actions {
            if let ShardAction::Assign { to, .. } = action {
                *to = vec![NodeName::new("a").unwrap()];
            }
        }
    }
    planned
}

#[test]
fn servers_whose_planners_differ_follow_the_leaders_and_have_one_digest() {
    let (mut cluster, hosts) = Cluster::with_hosts();
    let (first, second) = (cluster.leader(), cluster.follower());
    cluster.planners.insert(first, all_on_a);
    cluster.create_set("skewed", hosts);
    cluster.ask(first, Request::TransferLeader { to: Some(second) });
    cluster.run(ms(1_000));
    assert_eq!(cluster.leader(), second);
    cluster.create_set("even", hosts);
    assert_eq!(
        ["skewed", "even"].map(|set| cluster.replicas_on("a", set)),
        [100, 50]
    );
    let digests: BTreeSet<_> = cluster
        .replicas
        .values()
        .map(|it| it.state().digest())
        .collect();
    assert_eq!(digests.len(), 1);
    assert!(cluster.stopped.is_empty());
}

#[test]
fn failed_planner_stops_no_election_and_is_tried_again() {
    let (mut cluster, hosts) = Cluster::with_hosts();
    cluster
        .planners
        .insert(cluster.leader(), PlanRequest::failed);
    cluster.create_set("s", hosts);
    cluster.lead("g", "c");
    assert_eq!(cluster.replicas_on("a", "s"), 0);
    assert_eq!(cluster.planner_fault(), Some(PlannerFault::Failed));
    cluster.planners.clear();
    cluster.run(ms(6_000));
    assert_eq!(cluster.replicas_on("a", "s"), 50);
    assert_eq!(cluster.planner_fault(), None);

    let settled = cluster.state().applied();
    cluster.run(ms(10_000));
    assert_eq!(
        cluster.state().applied(),
        settled,
        "idle planners log nothing"
    );
}

#[test]
fn planner_that_never_answers_is_reported_as_stuck() {
    let (mut cluster, hosts) = Cluster::with_hosts();
    cluster.planners.insert(cluster.leader(), |request| {
        // The leader ignores a plan of another term.
        let mut planned = request.run(WallTime::default());
        planned.term = Term::ZERO;
        planned
    });
    cluster.create_set("s", hosts);
    assert_eq!(cluster.planner_fault(), None);
    cluster.run(ms(30_000));
    assert!(matches!(
        cluster.planner_fault(),
        Some(PlannerFault::Stuck(_))
    ));
}
