//! The leadership moves to the preferred voter, and does not oscillate.

use std::time::Duration;

use quorate_consensus::{Configuration, Member, MemberChange, MemberError, Role, TransferError};
use quorate_types::{ReplicaId, Time};

use crate::cluster::{Cluster, configuration, settings};

const PREFERRED: ReplicaId = ReplicaId(3);

/// Three servers, led by the first. The third is preferred.
fn cluster() -> Cluster {
    cluster_of(&[(3, "", 7)])
}

/// Three servers, led by the first. Some have a region and a priority.
fn cluster_of(members: &[(u64, &str, u32)]) -> Cluster {
    let mut configuration = configuration(&[1, 2, 3], None, &[]);
    for (id, region, priority) in members {
        let member = Member {
            region: (*region).to_owned(),
            priority: *priority,
            ..Member::default()
        };
        configuration.members.insert(ReplicaId(*id), member);
    }
    led_by_the_first(configuration)
}

fn led_by_the_first(configuration: Configuration) -> Cluster {
    let mut cluster = Cluster::new(configuration, settings(1));
    cluster.timeout(ReplicaId(1));
    cluster.settle();
    cluster
}

/// Asks the leader for a change, and waits until it is complete.
fn change(cluster: &mut Cluster, change: &MemberChange) -> Result<(), MemberError> {
    let id = leader(cluster);
    cluster.step(id, |core, now, out| {
        core.change_members(now, change, out).map(|_| ())
    })?;
    cluster.settle();
    Ok(())
}

fn drain(id: u64) -> MemberChange {
    let (id, is_forced) = (ReplicaId(id), false);
    MemberChange::Drain { id, is_forced }
}

fn undrain(id: u64) -> MemberChange {
    MemberChange::Undrain { id: ReplicaId(id) }
}

fn prefer(regions: &[&str]) -> MemberChange {
    MemberChange::Prefer {
        regions: regions.iter().map(|region| (*region).to_owned()).collect(),
    }
}

/// Runs the leader for so many seconds; everybody hears it.
fn lead_for(cluster: &mut Cluster, seconds: u64) {
    let until = cluster.now + Duration::from_secs(seconds);
    lead_until(cluster, until);
}

fn leader(cluster: &Cluster) -> ReplicaId {
    let leads = |id: &ReplicaId| cluster.core(*id).role() == Role::Leader;
    let mut leaders = cluster.up().into_iter().filter(leads);
    leaders.next().expect("somebody leads")
}

fn lead_until(cluster: &mut Cluster, until: Time) {
    while cluster.now < until {
        let id = leader(cluster);
        cluster.timeout(id);
        cluster.settle();
    }
}

#[test]
fn a_leader_hands_over_to_the_preferred_voter_after_a_minute_and_it_stays_there() {
    let mut cluster = cluster();
    let start = cluster.now;
    lead_until(&mut cluster, start + Duration::from_secs(59));
    assert_eq!(leader(&cluster), ReplicaId(1));
    lead_until(&mut cluster, start + Duration::from_secs(61));
    assert_eq!(leader(&cluster), PREFERRED);
    let term = cluster.core(PREFERRED).term();
    lead_until(&mut cluster, start + Duration::from_secs(200));
    assert_eq!(leader(&cluster), PREFERRED);
    assert_eq!(cluster.core(PREFERRED).term(), term);
}

#[test]
fn a_voter_that_comes_and_goes_is_not_handed_the_leadership() {
    let mut cluster = cluster();
    let start = cluster.now;
    for second in (0..120).step_by(8) {
        lead_until(&mut cluster, start + Duration::from_secs(second + 7));
        cluster.crash(PREFERRED, 0);
        lead_until(&mut cluster, start + Duration::from_secs(second + 8));
        cluster.start(PREFERRED);
    }
    assert_eq!(leader(&cluster), ReplicaId(1));
}

#[test]
fn the_next_best_leads_while_the_most_wanted_comes_and_goes() {
    let mut cluster = cluster_of(&[(2, "", 1), (3, "", 7)]);
    for _ in 0..15 {
        lead_for(&mut cluster, 7);
        cluster.crash(PREFERRED, 0);
        lead_for(&mut cluster, 1);
        cluster.start(PREFERRED);
    }
    assert_eq!(leader(&cluster), ReplicaId(2));
    // Once it stays up, it leads, and keeps the leadership.
    lead_for(&mut cluster, 61);
    assert_eq!(leader(&cluster), PREFERRED);
    let term = cluster.core(PREFERRED).term();
    lead_for(&mut cluster, 200);
    assert_eq!(cluster.core(PREFERRED).term(), term);
}

#[test]
fn a_preferred_region_counts_before_priority_and_in_its_order() {
    let mut cluster = cluster_of(&[(1, "north", 9), (2, "south", 0), (3, "west", 7)]);
    lead_for(&mut cluster, 100);
    assert_eq!(leader(&cluster), ReplicaId(1));
    change(&mut cluster, &prefer(&["east", "south", "west"])).unwrap();
    lead_for(&mut cluster, 1);
    let succession = cluster.core(ReplicaId(1)).pace().succession.clone();
    assert_eq!(succession, [ReplicaId(2), ReplicaId(3)]);
    // The leader has served long enough, and the others are steady, but preferred only since now.
    assert_eq!(leader(&cluster), ReplicaId(1));
    lead_for(&mut cluster, 10);
    assert_eq!(leader(&cluster), ReplicaId(2));
    // Without preferred regions only priority decides, again after a minute.
    change(&mut cluster, &prefer(&[])).unwrap();
    lead_for(&mut cluster, 40);
    assert_eq!(leader(&cluster), ReplicaId(2));
    lead_for(&mut cluster, 21);
    assert_eq!(leader(&cluster), ReplicaId(1));
}

#[test]
fn a_drained_leader_hands_over_at_once_and_does_not_lead_again_for_being_undrained() {
    let mut cluster = cluster_of(&[]);
    change(&mut cluster, &drain(1)).unwrap();
    cluster.timeout(ReplicaId(1));
    cluster.settle();
    assert_eq!(leader(&cluster), ReplicaId(2));
    let term = cluster.core(ReplicaId(2)).term();
    // The drained voter is the last to stand, and a transfer to it is refused.
    lead_for(&mut cluster, 1);
    let succession = cluster.core(ReplicaId(2)).pace().succession.clone();
    assert_eq!(succession, [ReplicaId(3), ReplicaId(1)]);
    let order = |core: &mut quorate_consensus::Consensus<_>, now, out: &mut Vec<_>| {
        core.transfer(now, Some(ReplicaId(1)), out)
    };
    let to = ReplicaId(1);
    assert_eq!(
        cluster.step(ReplicaId(2), order),
        Err(TransferError::Drained { to })
    );
    change(&mut cluster, &undrain(1)).unwrap();
    lead_for(&mut cluster, 200);
    assert_eq!(leader(&cluster), ReplicaId(2));
    assert_eq!(cluster.core(ReplicaId(2)).term(), term);
}

#[test]
fn a_drained_voter_is_not_handed_the_leadership_however_much_it_is_wanted() {
    let mut cluster = cluster();
    change(&mut cluster, &drain(3)).unwrap();
    lead_for(&mut cluster, 200);
    assert_eq!(leader(&cluster), ReplicaId(1));
    change(&mut cluster, &undrain(3)).unwrap();
    lead_for(&mut cluster, 9);
    assert_eq!(leader(&cluster), ReplicaId(1));
    lead_for(&mut cluster, 2);
    assert_eq!(leader(&cluster), PREFERRED);
}

#[test]
fn a_drained_voter_leads_where_nobody_else_can_and_only_as_long() {
    let mut configuration = configuration(&[1, 2, 3], None, &[]);
    configuration.witnesses.insert(ReplicaId(2));
    let mut cluster = led_by_the_first(configuration);
    change(&mut cluster, &drain(3)).unwrap();
    cluster.crash(ReplicaId(1), 0);
    // The witness must notice the loss of the leader, too.
    cluster.now = cluster.now + Duration::from_secs(1);
    while cluster.core(PREFERRED).role() != Role::Leader {
        cluster.timeout(PREFERRED);
        cluster.settle();
    }
    lead_for(&mut cluster, 30);
    assert_eq!(leader(&cluster), PREFERRED);
    cluster.start(ReplicaId(1));
    lead_for(&mut cluster, 1);
    assert_eq!(leader(&cluster), ReplicaId(1));
}

#[test]
fn where_all_are_drained_the_leader_stays_until_one_is_not() {
    let mut cluster = cluster();
    for id in [3, 2, 1].map(ReplicaId) {
        let is_forced = true;
        change(&mut cluster, &MemberChange::Drain { id, is_forced }).unwrap();
    }
    let term = cluster.core(ReplicaId(1)).term();
    lead_for(&mut cluster, 30);
    assert_eq!(leader(&cluster), ReplicaId(1));
    assert_eq!(cluster.core(ReplicaId(1)).term(), term);
    // There were no failed attempts that would delay this one.
    change(&mut cluster, &undrain(2)).unwrap();
    lead_for(&mut cluster, 1);
    assert_eq!(leader(&cluster), ReplicaId(2));
}

#[test]
fn a_drain_that_would_lose_the_quorum_names_who_is_silent_unless_it_is_forced() {
    let mut cluster = cluster_of(&[(2, "", 0)]);
    cluster.crash(PREFERRED, 0);
    lead_for(&mut cluster, 1);
    let refused = change(&mut cluster, &drain(2)).unwrap_err();
    assert_eq!(
        refused.to_string(),
        "stopping member 2 now would lose the quorum: voter 3 does not answer, does not store entries, or is drained"
    );
    // Changing an address is refused, too: nobody could correct a wrong one without a quorum.
    let id = ReplicaId(2);
    let mut member = cluster.core(id).configuration().members[&id].clone();
    member.peer_address = "elsewhere:2380".to_owned();
    let refused = change(&mut cluster, &MemberChange::Update { id, member }).unwrap_err();
    assert!(
        matches!(refused, MemberError::MoveRisksQuorum { .. }),
        "{refused}"
    );
    // The silent member itself may be drained.
    change(&mut cluster, &drain(3)).unwrap();
    let (id, is_forced) = (ReplicaId(2), true);
    change(&mut cluster, &MemberChange::Drain { id, is_forced }).unwrap();
    assert!(cluster.core(ReplicaId(1)).configuration().is_drained(id));
}
