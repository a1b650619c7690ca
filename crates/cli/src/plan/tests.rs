//! Compares with results that were computed by hand.

use super::*;

const MS: Duration = Duration::from_millis(1);

fn always(ms: u32) -> Takes {
    Takes {
        typical: MS * ms,
        worst: MS * ms,
    }
}

/// Voters in these regions, with ids from 1. Round trips take 50 ms between regions and 2 ms within
/// one. The first voter leads; the others stand in order, 100 ms apart.
fn measured(regions: &[&str]) -> Measured {
    let voters: BTreeMap<ReplicaId, Voter> = (1_u32..)
        .zip(regions)
        .map(|(id, region)| {
            let voter = Voter {
                region: (*region).to_owned(),
                election_timeout: 200 * MS,
                delay: 100 * MS * id.saturating_sub(2),
                ..Voter::default()
            };
            (ReplicaId(id.into()), voter)
        })
        .collect();
    let far = |a: &ReplicaId, b: &ReplicaId| voters[a].region != voters[b].region;
    let pairs = voters.keys().flat_map(|a| {
        let later = voters.keys().filter(move |b| a < b);
        later.map(move |b| ((*a, *b), always(if far(a, b) { 50 } else { 2 })))
    });
    Measured {
        round_trips: pairs.collect(),
        voters: voters.clone(),
    }
}

fn set(measured: &Measured, shape: Shape) -> VoterSet {
    let voters = measured.voters.keys().copied().collect();
    VoterSet { voters, shape }
}

fn sizes(election: u8, commit: u8) -> Shape {
    Shape::Flexible { election, commit }
}

#[test]
fn only_the_smallest_quorums_of_each_size_are_worth_a_look() {
    let shown = |voters, current| -> Vec<String> {
        let shapes = shapes(voters, current).into_iter();
        shapes
            .map(|shape| match shape {
                QuorumShape::Flexible { election, commit } => format!("{election}/{commit}"),
                other => format!("{other:?}"),
            })
            .collect()
    };
    assert_eq!(shown(1, None), ["Majority", "Regions"]);
    assert_eq!(shown(3, None), ["Majority", "3/1", "Regions"]);
    assert_eq!(shown(4, None), ["Majority", "3/2", "4/1", "Regions"]);
    assert_eq!(shown(5, None), ["Majority", "4/2", "5/1", "Regions"]);
    let (election, commit) = (4, 3);
    let current = QuorumShape::Flexible { election, commit };
    assert_eq!(
        shown(5, Some(current)),
        ["Majority", "4/3", "4/2", "5/1", "Regions"]
    );
    for voters in 1..=7 {
        for shape in shapes(voters, None) {
            if let QuorumShape::Flexible { election, commit } = shape {
                let voters = (0..voters as u64).map(ReplicaId).collect();
                let shape = sizes(election, commit);
                assert_eq!(VoterSet { voters, shape }.check(), Ok(()));
            }
        }
    }
}

#[test]
fn losses_are_counted_for_the_worst_choice_of_voters() {
    let five = measured(&["a", "a", "b", "b", "c"]);
    let of = |shape| {
        let set = set(&five, shape);
        let needed: Vec<String> = five.regions_needed(&set).into_iter().collect();
        (
            five.losses_to_commit(&set),
            five.losses_to_elect(&set),
            needed,
        )
    };
    assert_eq!(of(Shape::Majority), (2, 2, vec![]));
    let needed = |regions: &[&str]| regions.iter().map(|of| (*of).to_owned()).collect();
    assert_eq!(of(sizes(4, 2)), (3, 1, needed(&["a", "b"])));
    // Regions a and b need both of their voters: losing one of these and another region is too
    // much.
    let labels = five.voters.iter().map(|(id, of)| (*id, of.region.clone()));
    let labels = labels.collect();
    assert_eq!(of(Shape::Regions { labels }), (1, 1, vec![]));
}

#[test]
fn without_a_voter_that_may_lead_nobody_is_elected() {
    let mut three = measured(&["a", "b", "c"]);
    for id in [2, 3] {
        three.voters.get_mut(&ReplicaId(id)).unwrap().is_witness = true;
    }
    let set = set(&three, Shape::Majority);
    assert_eq!(three.losses_to_commit(&set), 1);
    assert_eq!(three.losses_to_elect(&set), 0);
    let outage = three.outage(&set, ReplicaId(1), &|id| id != ReplicaId(1));
    assert_eq!(outage, Outage::Lasts);
}

#[test]
fn a_commit_takes_the_way_to_the_fastest_quorum_and_its_disks() {
    let mut five = measured(&["a", "a", "b", "b", "c"]);
    for voter in five.voters.values_mut() {
        voter.sync = always(3);
    }
    let latency = |shape, leader| {
        let set = set(&five, shape);
        five.commit_latency(&set, ReplicaId(leader))
            .map(|of| of.as_millis())
    };
    assert_eq!(latency(Shape::Majority, 1), Some(53));
    assert_eq!(latency(sizes(4, 2), 1), Some(5));
    assert_eq!(latency(sizes(4, 2), 5), Some(53));
    assert_eq!(latency(sizes(5, 1), 5), Some(3));
    assert_eq!(latency(sizes(4, 2), 9), None);
    let best = five.best_leader(&set(&five, sizes(4, 2)));
    assert_eq!(best, Some((5 * MS, ReplicaId(1))));
}

#[test]
fn writes_stop_for_detection_rank_pre_vote_vote_and_two_commits() {
    let mut three = measured(&["a", "b", "c"]);
    let majority = set(&three, Shape::Majority);
    let left = |id: ReplicaId| id != ReplicaId(1);
    // The last heartbeat arrives after 25 ms. The election timeout takes 200 ms, and the pre-vote,
    // the vote and two commits take 50 ms each.
    let outage = |of: &Measured| of.outage(&majority, ReplicaId(1), &left);
    let ends = |first: u64, most: u64| Outage::Ends {
        first_us: first * 1_000,
        at_most_us: most * 1_000,
    };
    assert_eq!(outage(&three), ends(425, 525));
    // A vote waits for two disks, one after the other; a commit waits for one.
    for voter in three.voters.values_mut() {
        voter.sync = always(10);
    }
    assert_eq!(outage(&three), ends(465, 565));
    // A voter with a longer election timeout grants its pre-vote later: after 25 + 400 + 25 ms
    // instead of 275 ms.
    let slow = three.voters.get_mut(&ReplicaId(3)).unwrap();
    slow.election_timeout = 400 * MS;
    assert_eq!(outage(&three), ends(640, 765));
    assert_eq!(
        three.outage(&set(&three, sizes(3, 1)), ReplicaId(1), &left),
        Outage::Lasts
    );
    three.round_trips.remove(&(ReplicaId(2), ReplicaId(3)));
    assert_eq!(outage(&three), Outage::Unknown);
}
