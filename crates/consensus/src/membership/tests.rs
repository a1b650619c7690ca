//! The result of each change, and which changes are refused.

use std::collections::BTreeMap;

use super::*;

fn ids(ids: &[u64]) -> BTreeSet<ReplicaId> {
    ids.iter().copied().map(ReplicaId).collect()
}

fn member(name: &str) -> Member {
    Member {
        name: name.to_owned(),
        peer_address: format!("{name}:2380"),
        client_address: format!("{name}:2379"),
        ..Member::default()
    }
}

fn configuration(voters: &[u64], learners: &[u64]) -> Configuration {
    let all = voters.iter().chain(learners);
    Configuration {
        epoch: ConfigEpoch(4),
        incoming: VoterSet::majority(ids(voters)),
        learners: ids(learners),
        members: all
            .map(|id| (ReplicaId(*id), member(&format!("s{id}"))))
            .collect(),
        ..Configuration::default()
    }
}

fn add(name: &str) -> MemberChange {
    MemberChange::AddLearner {
        id: None,
        member: member(name),
        is_witness: false,
    }
}

fn promote(id: u64) -> MemberChange {
    MemberChange::Promote { id: ReplicaId(id) }
}

fn remove(id: u64) -> MemberChange {
    MemberChange::Remove { id: ReplicaId(id) }
}

fn reshape(shape: NewShape) -> MemberChange {
    MemberChange::Reshape { shape }
}

fn flexible(election: u8, commit: u8) -> MemberChange {
    reshape(NewShape::Flexible { election, commit })
}

/// Begins and completes the change.
fn change(from: &Configuration, change: &MemberChange) -> Configuration {
    let next = from.plan(change).unwrap();
    if next.is_joint() {
        next.settled()
    } else {
        next
    }
}

#[test]
fn voters_change_by_a_joint_step_and_learners_without_one() {
    let three = configuration(&[1, 2, 3], &[]);
    let four = three.plan(&add("s4")).unwrap();
    assert!(!four.is_joint() && four.is_learner(ReplicaId(4)));
    assert_eq!(four.epoch, ConfigEpoch(5));
    let joint = four.plan(&promote(4)).unwrap();
    assert_eq!(joint.incoming.voters, ids(&[1, 2, 3, 4]));
    assert_eq!(joint.outgoing.as_ref().unwrap().voters, ids(&[1, 2, 3]));
    assert!(joint.learners.is_empty());
    let settled = joint.settled();
    assert!(!settled.is_joint() && settled.epoch == ConfigEpoch(7));
    // The removed member remains until the final configuration.
    let joint = settled.plan(&remove(1)).unwrap();
    assert!(joint.members.contains_key(&ReplicaId(1)));
    let settled = joint.settled();
    assert!(!settled.members.contains_key(&ReplicaId(1)) && settled.was_removed(ReplicaId(1)));
}

#[test]
fn a_learner_takes_a_voters_place_in_one_step() {
    let start = configuration(&[1, 2, 3], &[4]);
    let (old, new) = (ReplicaId(2), ReplicaId(4));
    let end = change(&start, &MemberChange::Replace { old, new });
    assert_eq!(end.incoming.voters, ids(&[1, 3, 4]));
    assert!(end.learners.is_empty() && end.was_removed(old));
}

#[test]
fn no_id_is_used_twice() {
    let mut now = configuration(&[1, 2, 3], &[]);
    now = change(&now, &add("s4"));
    now = change(&now, &remove(4));
    let again = MemberChange::AddLearner {
        id: Some(ReplicaId(4)),
        member: member("s4"),
        is_witness: false,
    };
    assert_eq!(
        now.plan(&again),
        Err(MemberError::IdReused {
            id: ReplicaId(4),
            next: ReplicaId(5)
        })
    );
    now = change(&now, &add("s4"));
    assert!(now.is_learner(ReplicaId(5)));
}

#[test]
fn names_and_addresses_belong_to_one_member() {
    let now = configuration(&[1, 2, 3], &[]);
    assert!(matches!(
        now.plan(&add("s2")),
        Err(MemberError::NameInUse { .. })
    ));
    let moved = MemberChange::Update {
        id: ReplicaId(1),
        member: Member {
            peer_address: "s2:2379".to_owned(),
            ..member("s1")
        },
    };
    assert!(matches!(
        now.plan(&moved),
        Err(MemberError::AddressInUse {
            by: ReplicaId(2),
            ..
        })
    ));
    let same = MemberChange::Update {
        id: ReplicaId(1),
        member: member("s1"),
    };
    assert_eq!(now.plan(&same), Err(MemberError::NoChange));
}

#[test]
fn an_update_from_outdated_values_undoes_nothing() {
    let id = ReplicaId(1);
    let update = |member| MemberChange::UpdateIfUnchanged {
        id,
        old: Box::new(self::member("s1")),
        member,
    };
    let moved = update(Member {
        peer_address: "elsewhere:2380".to_owned(),
        ..member("s1")
    });
    let preferred = update(Member {
        priority: 7,
        ..member("s1")
    });
    let drain = MemberChange::Drain {
        id,
        is_forced: false,
    };
    let drained = change(&configuration(&[1, 2, 3], &[]), &drain);
    let now = change(&drained, &moved);
    assert!(now.is_drained(id) && now.members[&id].peer_address == "elsewhere:2380");
    assert_eq!(now.plan(&moved), Err(MemberError::NoChange));
    assert_eq!(now.plan(&preferred), Err(MemberError::Changed { id }));
}

#[test]
fn what_makes_no_sense_is_refused() {
    let now = configuration(&[1, 2, 3], &[4]);
    let refused = |change: &MemberChange| now.plan(change).unwrap_err();
    assert!(matches!(
        refused(&promote(1)),
        MemberError::NotALearner { .. }
    ));
    assert!(matches!(refused(&promote(9)), MemberError::Unknown { .. }));
    assert!(matches!(refused(&remove(9)), MemberError::Unknown { .. }));
    let (old, new) = (ReplicaId(4), ReplicaId(1));
    let replace = MemberChange::Replace { old, new };
    assert!(matches!(refused(&replace), MemberError::NotAVoter { .. }));
    assert!(matches!(refused(&flexible(2, 1)), MemberError::Shape(_)));
    assert_eq!(refused(&reshape(NewShape::Majority)), MemberError::NoChange);
    assert!(matches!(
        refused(&reshape(NewShape::Regions)),
        MemberError::Shape(_)
    ));
    let joint = now.plan(&promote(4)).unwrap();
    assert!(matches!(
        joint.plan(&add("s5")),
        Err(MemberError::InProgress { .. })
    ));
    let last = configuration(&[1], &[2]);
    assert!(matches!(
        last.plan(&remove(1)),
        Err(MemberError::LastDataVoter { .. })
    ));
    let seven = configuration(&[1, 2, 3, 4, 5, 6, 7], &[8]);
    assert!(matches!(
        seven.plan(&promote(8)),
        Err(MemberError::TooMany { .. })
    ));
}

#[test]
fn witnesses_alone_are_no_cluster() {
    let mut now = configuration(&[1, 2, 3], &[]);
    now.witnesses = ids(&[2, 3]);
    assert!(matches!(
        now.plan(&remove(1)),
        Err(MemberError::LastDataVoter { .. })
    ));
    assert!(!change(&now, &remove(2)).is_witness(ReplicaId(2)));
}

#[test]
fn a_quorum_of_witnesses_needs_a_voter_that_can_lead() {
    let mut now = configuration(&[1, 2, 3, 4], &[]);
    now.witnesses = ids(&[3, 4]);
    let joint = now.plan(&remove(1)).unwrap();
    assert!(joint.check_quorum(|_| true).is_ok());
    assert!(joint.check_quorum(|id| id != ReplicaId(2)).is_err());
    let mut left = joint.settled();
    assert!(left.missing_without(ReplicaId(2), |_| true).is_some());
    left.members.get_mut(&ReplicaId(2)).unwrap().drained = true;
    assert!(left.check_drains(|_| true).is_err());
}

#[test]
fn a_flexible_shape_keeps_its_commit_size_as_voters_come_and_go() {
    let mut now = change(&configuration(&[1, 2, 3, 4, 5], &[6]), &flexible(4, 2));
    let sizes = |election, commit| Shape::Flexible { election, commit };
    now = change(&now, &promote(6));
    assert_eq!(now.incoming.shape, sizes(5, 2));
    for id in [1, 2, 3, 4] {
        now = change(&now, &remove(id));
    }
    assert_eq!(now.incoming.shape, sizes(2, 2));
    now = change(&now, &remove(5));
    assert_eq!(now.incoming.shape, sizes(1, 1));
}

#[test]
fn relabelling_is_a_joint_step_where_regions_count() {
    let mut now = configuration(&[1, 2, 3], &[]);
    let labels: BTreeMap<u64, &str> = [(1, "a"), (2, "b"), (3, "c")].into();
    for (id, label) in &labels {
        now.members.get_mut(&ReplicaId(*id)).unwrap().region = (*label).to_owned();
    }
    let moved = MemberChange::Update {
        id: ReplicaId(3),
        member: Member {
            region: "a".to_owned(),
            ..member("s3")
        },
    };
    assert!(!now.plan(&moved).unwrap().is_joint());
    now = change(&now, &reshape(NewShape::Regions));
    let joint = now.plan(&moved).unwrap();
    assert!(joint.is_joint());
    let Shape::Regions { labels } = &joint.settled().incoming.shape else {
        panic!("not by region");
    };
    assert_eq!(labels[&ReplicaId(3)], "a");
}

#[test]
fn drains_and_preferred_regions_change_no_quorum_and_survive_other_changes() {
    let three = configuration(&[1, 2, 3], &[]);
    let (id, is_forced) = (ReplicaId(2), false);
    let drained = three.plan(&MemberChange::Drain { id, is_forced }).unwrap();
    assert!(drained.is_drained(id) && !drained.is_joint());
    // The caller may have read the member before it was drained.
    let moved = Member {
        client_address: "elsewhere:2379".to_owned(),
        ..member("s2")
    };
    let moved = MemberChange::Update { id, member: moved };
    assert!(drained.plan(&moved).unwrap().is_drained(id));
    assert_eq!(
        drained.plan(&MemberChange::Drain { id, is_forced }),
        Err(MemberError::NoChange)
    );
    let prefer = |regions: &[&str]| MemberChange::Prefer {
        regions: regions.iter().map(|region| (*region).to_owned()).collect(),
    };
    let wanted = drained.plan(&prefer(&["a", "b"])).unwrap();
    assert!(!wanted.is_joint() && wanted.is_drained(id));
    assert_eq!(wanted.preferred_regions, ["a", "b"]);
    for bad in [&["a", "a"][..], &["a", ""]] {
        let refused = wanted.plan(&prefer(bad));
        assert!(matches!(refused, Err(MemberError::BadRegion { .. })));
    }
}
