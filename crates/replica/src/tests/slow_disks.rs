//! Disks whose syncs outlast the election timeout.

use quorate_consensus::{MemberChange, WriteSeq};

use super::members::is_refused_for_quorum;
use super::*;

#[derive(Default)]
pub(super) struct SlowDisk {
    sync_time: Duration,
    /// Writes, and the messages that wait for them.
    pub(super) waiting: Vec<Output>,
    syncing: Option<(WriteSeq, Time)>,
}

impl Cluster {
    /// Replicas with these sync times, the leader's first.
    fn with_sync_times<const N: usize>(times_ms: [u64; N]) -> Self {
        let mut cluster = Self::of(N as _);
        cluster.run(ms(1_000));
        cluster.set_sync_times(times_ms);
        cluster
    }

    fn set_sync_times<const N: usize>(&mut self, times_ms: [u64; N]) {
        let mut ids = Vec::from_iter(self.replicas.keys().copied());
        ids.sort_by_key(|it| *it != self.leader());
        let disks = times_ms.map(|it| SlowDisk {
            sync_time: ms(it),
            ..SlowDisk::default()
        });
        self.slow_disks = ids.into_iter().zip(disks).collect();
    }

    fn sync(&mut self, id: ReplicaId) {
        let disk = self.slow_disks.get_mut(&id).unwrap();
        let Some((through, _)) = disk.syncing.take_if(|(_, end)| *end <= self.now) else {
            let newest = disk.waiting.iter().rev().find_map(|it| match it {
                Output::Persist(write) => Some((write.seq, self.now + disk.sync_time)),
                _ => None,
            });
            disk.syncing = disk.syncing.or(newest);
            return;
        };
        for output in std::mem::take(&mut disk.waiting) {
            match output {
                Output::Persist(write) if write.seq <= through => {}
                Output::SendAfterPersist { write, to, message } if write <= through => {
                    self.network.push_back((id, to, message));
                }
                later => disk.waiting.push(later),
            }
        }
        self.step(id, Input::Persisted { through });
    }

    pub(super) fn run_with_syncs(&mut self, time_ms: u64) {
        for _ in 0..time_ms / 5 {
            self.run(ms(5));
            for id in Vec::from_iter(self.slow_disks.keys().copied()) {
                self.sync(id);
            }
        }
    }

    fn write(&mut self, at: ReplicaId) {
        let groups = vec![(GroupName::new("g").unwrap(), GroupSpec::default())];
        self.call(
            at,
            proposal(self.calls.into(), Command::CreateGroups { groups }),
        );
    }

    /// Runs with 20 writes at even intervals. More would need snapshots to be sent.
    fn run_with_writes(&mut self, at: ReplicaId, time_ms: u64) {
        for _ in 0..20 {
            self.write(at);
            self.run_with_syncs(time_ms / 20);
        }
    }

    fn change_members(&mut self, change: MemberChange) {
        let (change, dry_run) = (Box::new(change), false);
        self.call(self.leader(), Request::ChangeMembers { change, dry_run });
        self.run_with_syncs(100);
    }

    fn set_priority(&mut self, id: ReplicaId, priority: u32) {
        let member = Member {
            priority,
            ..Member::default()
        };
        self.change_members(MemberChange::Update { id, member });
    }

    fn highest_term(&self) -> u64 {
        self.replicas.values().map(|it| it.term().0).max().unwrap()
    }
}

#[test]
fn a_leader_stays_if_all_disks_are_slow() {
    for times in [[700, 600, 600], [600, 400, 400], [3_000, 2_000, 2_000]] {
        let mut cluster = Cluster::with_sync_times(times);
        let (leader, term) = (cluster.leader(), cluster.highest_term());
        let commit = cluster.replicas[&leader].commit();
        for _ in 0..5 {
            cluster.write(leader);
            cluster.run_with_syncs(2 * times[0]);
        }
        assert_eq!(cluster.highest_term(), term, "{times:?}");
        assert!(cluster.replicas[&leader].commit().0 >= commit.0 + 5);
    }
}

#[test]
fn a_leader_with_a_hung_disk_hands_over_once_the_others_are_fast() {
    for others in [300, 2_000] {
        let mut cluster = Cluster::with_sync_times([3_600_000, others, others]);
        let (leader, term) = (cluster.leader(), cluster.highest_term());
        cluster.run_with_writes(leader, 30_000);
        assert_eq!(cluster.highest_term(), term, "{others}");
        // The leader's sync is under way, and stays hung.
        for disk in cluster.slow_disks.values_mut() {
            disk.sync_time = ms(5);
        }
        cluster.run_with_writes(leader, others + 1_000);
        assert_ne!(cluster.leader(), leader, "{others}");
    }
}

#[test]
fn a_leader_with_a_hung_disk_stays_while_its_commits_need_a_slow_one() {
    for times in [[5, 5, 1_200], [5, 1_200, 5]] {
        for (own, interval_ms) in [(3_600_000, 20), (3_600_000, 200), (3_000, 100)] {
            let mut cluster = Cluster::with_sync_times(times);
            let (leader, term) = (cluster.leader(), cluster.highest_term());
            cluster.write(leader);
            cluster.run_with_syncs(100);
            cluster.slow_disks.get_mut(&leader).unwrap().sync_time = ms(own);
            // The slow disk is busy, so its next sync acknowledges all of these at once.
            for _ in 0..3 {
                cluster.write(leader);
                cluster.run_with_syncs(interval_ms);
            }
            cluster.run_with_syncs(15_000);
            assert_eq!(cluster.highest_term(), term, "{times:?} {own}");
        }
    }
}

#[test]
fn a_leader_with_a_hung_disk_passes_over_a_slow_successor() {
    for slow_ms in [100, 400, 1_200] {
        for place in 1..5 {
            let mut times = [3_600_000, 5, 5, 5, 5];
            times[place] = slow_ms;
            let mut cluster = Cluster::with_sync_times(times);
            let (leader, term) = (cluster.leader(), cluster.highest_term());
            cluster.write(leader);
            cluster.run_with_syncs(3_000);
            assert_eq!(cluster.highest_term(), term + 1, "{times:?}");
            assert_eq!(cluster.slow_disks[&cluster.leader()].sync_time, ms(5));
        }
    }
}

#[test]
fn slow_disks_accept_an_ordered_handover_in_one_term_despite_writes() {
    for others in [100, 300, 500, 1_500] {
        for own in [5, others, 3_600_000] {
            let mut cluster = Cluster::with_sync_times([own, others, others]);
            let (leader, term) = (cluster.leader(), cluster.highest_term());
            cluster.run_with_writes(leader, 3 * others + 200);
            cluster.step(leader, Input::HandOver);
            cluster.run_with_writes(leader, 8 * others);
            assert_eq!(cluster.highest_term(), term + 1, "{own} {others}");
            assert_ne!(cluster.leader(), leader, "{own} {others}");
        }
    }
}

#[test]
fn keep_alives_of_marked_sessions_do_not_defeat_a_handover_on_slow_disks() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let sessions =
        Vec::from_iter((0..15).map(|it| cluster.open_for(&format!("n{it}"), ms(60_000))));
    cluster.run(ms(6_000));
    cluster.set_sync_times([500; 3]);
    let (leader, term) = (cluster.leader(), cluster.highest_term());
    cluster.run_with_writes(leader, 1_700);
    cluster.step(leader, Input::HandOver);
    for session in sessions {
        cluster.call(leader, Request::KeepAlive { session, seq: 1 });
        cluster.run_with_syncs(200);
    }
    assert_eq!(cluster.highest_term(), term + 1);
    assert_ne!(cluster.leader(), leader);
}

#[test]
fn an_idle_leader_hands_over_to_the_faster_disk() {
    for times in [[5, 1_200, 5], [5, 5, 1_200]] {
        let mut cluster = Cluster::with_sync_times(times);
        let leader = cluster.leader();
        cluster.write(leader);
        cluster.run_with_syncs(3_000);
        cluster.step(leader, Input::HandOver);
        cluster.run_with_syncs(100);
        assert_ne!(cluster.leader(), leader, "{times:?}");
        assert_eq!(cluster.slow_disks[&cluster.leader()].sync_time, ms(5));
    }
}

#[test]
fn a_drained_leader_passes_over_a_slow_disk() {
    for times in [[5, 60_000, 5], [5, 5, 60_000]] {
        let mut cluster = Cluster::with_sync_times(times);
        let id = cluster.leader();
        let is_forced = true;
        cluster.change_members(MemberChange::Drain { id, is_forced });
        cluster.run_with_syncs(900);
        assert_ne!(cluster.leader(), id, "{times:?}");
    }
}

#[test]
fn a_leader_passes_over_a_preferred_voter_that_failed_to_take_over() {
    for (others, is_drained) in [(5, true), (5, false), (1_500, true), (1_500, false)] {
        let mut cluster = Cluster::of(5);
        cluster.run(ms(1_000));
        let (leader, hung) = (cluster.leader(), cluster.follower());
        cluster.set_priority(leader, 10);
        cluster.set_priority(hung, 10);
        cluster.set_sync_times([others; 5]);
        cluster.slow_disks.get_mut(&hung).unwrap().sync_time = ms(3_600_000);
        cluster.run_with_writes(leader, 4 * others + 100);
        if is_drained {
            let (id, is_forced) = (leader, true);
            cluster.change_members(MemberChange::Drain { id, is_forced });
        }
        for _ in 0..2 + others / 100 {
            if !is_drained {
                cluster.step(leader, Input::HandOver);
            }
            cluster.run_with_syncs(1_000);
        }
        assert_ne!(cluster.leader(), leader, "{others} {is_drained}");
    }
}

#[test]
fn a_voter_that_once_failed_to_take_over_still_comes_before_a_drained_one() {
    let mut cluster = Cluster::with_sync_times([5; 3]);
    let (leader, open) = (cluster.leader(), cluster.follower());
    let mut ids = cluster.replicas.keys().copied();
    let id = ids.find(|it| ![leader, open].contains(it)).unwrap();
    let is_forced = false;
    cluster.change_members(MemberChange::Drain { id, is_forced });
    let term = cluster.highest_term();
    cluster.cut.insert(open);
    cluster.step(leader, Input::HandOver);
    cluster.run_with_syncs(1_000);
    cluster.cut.clear();
    cluster.run_with_syncs(1_000);
    assert_eq!(cluster.highest_term(), term);
    cluster.step(leader, Input::HandOver);
    cluster.run_with_syncs(1_000);
    assert_eq!((cluster.leader(), cluster.highest_term()), (open, term + 1));
}

#[test]
fn a_drained_leader_passes_over_a_preferred_voter_that_always_lags() {
    let mut cluster = Cluster::of(3);
    cluster.run(ms(1_000));
    let (leader, slow) = (cluster.leader(), cluster.follower());
    cluster.set_priority(slow, 5);
    cluster.set_sync_times([5; 3]);
    cluster.slow_disks.get_mut(&slow).unwrap().sync_time = ms(900);
    cluster.write(leader);
    let (id, is_forced) = (leader, true);
    cluster.change_members(MemberChange::Drain { id, is_forced });
    cluster.run_with_writes(leader, 2_000);
    assert_ne!(cluster.leader(), leader);
}

#[test]
fn no_voter_may_go_while_the_leader_s_disk_is_hung() {
    let mut cluster = Cluster::with_sync_times([3_600_000, 600, 600]);
    let change = Box::new(MemberChange::Remove {
        id: cluster.follower(),
    });
    let dry_run = true;
    let call = cluster.call(cluster.leader(), Request::ChangeMembers { change, dry_run });
    cluster.run_with_syncs(3_000);
    assert!(is_refused_for_quorum(&cluster.answers[&call]));
}

/// Cuts off the leader of each cluster in which every follower's disk is fast, slow or in between.
fn elect_with_each_mix_of_disks<const N: usize>(slow_ms: u64) {
    let mut failures = Vec::new();
    for mix in 0..3_usize.pow(N as u32 - 1) {
        let time_of = |at| [5, slow_ms / 3, slow_ms][3 * mix / 3_usize.pow(at as u32) % 3];
        let times: [u64; N] = std::array::from_fn(time_of);
        let mut cluster = Cluster::with_sync_times(times);
        let term = cluster.highest_term();
        cluster.cut.insert(cluster.leader());
        cluster.run_with_syncs(1_000.max(10 * times.iter().max().unwrap()));
        let elected = cluster.highest_term();
        let is_led = |cluster: &Cluster| {
            let mut replicas = cluster.replicas.values();
            replicas.any(|it| it.role() == Role::Leader && it.term().0 == elected)
        };
        let is_in_time = is_led(&cluster) && elected <= term + 4;
        cluster.run_with_syncs(10_000);
        if !is_in_time || !is_led(&cluster) || cluster.highest_term() != elected {
            failures.push((times, elected, cluster.highest_term()));
        }
    }
    assert_eq!(failures, []);
}

#[test]
fn slow_disks_elect_a_lasting_leader_within_a_few_terms() {
    for slow_ms in [200, 600, 900, 1_500] {
        elect_with_each_mix_of_disks::<3>(slow_ms);
        elect_with_each_mix_of_disks::<5>(slow_ms);
    }
}
