//! How many groups move to a new node at a time, depending on how fast the nodes are.

use quorate_coord::SPREAD_DRAINS_MAX;
use quorate_types::{BATCH_MAX, Report};

use super::*;

/// One leader. `a` leads all groups when `b` joins, and both are contenders in all of them.
fn joined(groups: usize, spec: &GroupSpec) -> Cluster {
    let mut cluster = Cluster::of(1);
    cluster.run(ms(1_000));
    let names: Vec<_> = (0..groups)
        .map(|n| GroupName::new(&format!("g/{n:06}")).unwrap())
        .collect();
    let at = cluster.leader();
    for names in names.chunks(BATCH_MAX) {
        let groups = names.iter().map(|name| (name.clone(), spec.clone()));
        let groups = groups.collect();
        cluster
            .propose(at, Command::CreateGroups { groups })
            .unwrap();
    }
    for node in ["a", "b"] {
        let session = cluster.open(node);
        for names in names.chunks(BATCH_MAX) {
            let groups = names
                .iter()
                .map(|name| (name.clone(), ContenderSpec::default()));
            let groups = groups.collect();
            cluster
                .propose(at, Command::Contend { session, groups })
                .unwrap();
        }
    }
    cluster.events.clear();
    cluster
}

/// Each node answers all its handover requests after `takes`. Returns how many there were.
fn hand_over(cluster: &mut Cluster, report: Report, takes: impl Fn(usize) -> Duration) -> usize {
    let mut asked: BTreeMap<SessionKey, Vec<_>> = BTreeMap::new();
    for group in cluster.state().groups().iter() {
        if group.phase == Phase::Draining {
            let holder = cluster.state().session(group.holder().unwrap()).unwrap();
            let tenure = group.tenure_key().unwrap();
            asked.entry(holder.key).or_default().push((tenure, report));
        }
    }
    let count = asked.values().map(Vec::len).sum();
    let at = cluster.leader();
    // Keep all sessions alive meanwhile.
    let sessions: Vec<_> = cluster.state().sessions().iter().map(|s| s.key).collect();
    for session in sessions {
        cluster.keep_alive(at, session, 1);
    }
    cluster.run(takes(count));
    for (session, reports) in asked {
        cluster
            .propose(at, Command::Report { session, reports })
            .unwrap();
    }
    count
}

fn spreading() -> GroupSpec {
    GroupSpec {
        minimum_tenure_ms: 0,
        ..GroupSpec::default()
    }
}

const RELEASED: Report = Report::Released { position: None };

#[test]
fn a_hundred_thousand_groups_spread_in_few_rounds() {
    let mut cluster = joined(100_000, &spreading());
    let (mut rounds, mut moved, mut most) = (0, 0, 0);
    loop {
        let count = hand_over(&mut cluster, RELEASED, |_| ms(20));
        if count == 0 {
            break;
        }
        rounds += 1;
        moved += count;
        most = most.max(count);
    }
    assert!((49_000..=50_000).contains(&moved), "{moved} moved");
    // With only as many at a time as apply starts by itself, it would be 780.
    assert!(rounds < 120, "{rounds} rounds");
    assert!(most <= 1_024 + SPREAD_DRAINS_MAX, "{most} at a time");
}

#[test]
fn nodes_that_are_slower_the_more_they_are_asked_get_no_more_than_they_manage() {
    let mut cluster = joined(10_000, &spreading());
    let counts: Vec<_> = (0..40)
        .map(|_| hand_over(&mut cluster, RELEASED, |count| ms(count as u64 * 2)))
        .collect();
    let most = counts.iter().max().unwrap();
    assert!((128..=320).contains(most), "{counts:?}");
}

#[test]
fn nodes_that_refuse_are_asked_for_no_more_at_a_time() {
    let mut cluster = joined(10_000, &spreading());
    for _ in 0..10 {
        let count = hand_over(&mut cluster, Report::Declined, |_| ms(20));
        assert!(count <= SPREAD_DRAINS_MAX, "{count} at a time");
    }
}

#[test]
fn groups_that_are_not_to_be_spread_stay() {
    let stays = GroupSpec {
        spread: false,
        ..spreading()
    };
    let mut cluster = joined(2_000, &spreading());
    let at = cluster.leader();
    let name = GroupName::new("g/000900").unwrap();
    let update = Command::UpdateGroup {
        group: name.clone(),
        spec: stays,
        expected: None,
    };
    cluster.propose(at, update).unwrap();
    let tenure = cluster.state().group(&name).unwrap().tenure_key();
    while hand_over(&mut cluster, RELEASED, |_| ms(20)) > 0 {}
    assert_eq!(cluster.state().group(&name).unwrap().tenure_key(), tenure);
}
