//! One fault after another on the same replicas, over a network with delays. Each fault must be
//! noticed as fast as the first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_consensus::{Config, Role, Timing, TimingBounds};
use quorate_types::{ReplicaId, Term, Time};

use crate::cluster::{Cluster, Envelope, Word, configuration, settings};

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The servers' default settings.
fn defaults(seed: u64) -> Config {
    Config {
        timing: Timing {
            heartbeat_interval: ms(100),
            election_timeout: ms(1_000),
        },
        timing_bounds: TimingBounds {
            heartbeat_min: ms(20),
            heartbeat_max: ms(500),
            detection_min: ms(200),
            detection_max: ms(5_000),
        },
        append_bytes_max: 100_000,
        appends_in_flight_max: 64,
        uncommitted_bytes_max: 1_000_000,
        ..settings(seed)
    }
}

const WRITE_EVERY: Duration = ms(10);
/// When TCP resends unacknowledged data, counted from the first time it was sent.
const RETRIES: [Duration; 3] = [ms(200), ms(600), ms(1_400)];
/// A connection that has been silent for this long is replaced once the link works again.
const REPLACED_AFTER: Duration = ms(300);

/// Replicas, and a network with delays.
struct Course {
    cluster: Cluster,
    random: fastrand::Rng,
    on_way: BTreeMap<(Time, u64), Envelope>,
    sent: u64,
    /// For each link, when the last message arrives. Messages on a link stay in order.
    last: BTreeMap<(ReplicaId, ReplicaId), Time>,
    /// Links that lose everything, and since when.
    cuts: BTreeMap<(ReplicaId, ReplicaId), Time>,
    /// Paused processes, and their unread messages.
    frozen: BTreeMap<ReplicaId, Vec<Envelope>>,
    /// When each replica's deadline was last checked.
    ticked: BTreeMap<ReplicaId, Time>,
    write_at: Time,
    written: u64,
    /// When a leader last committed a new entry.
    committed_at: Time,
    committed: u64,
    /// The longest time without a commit since this was last read.
    silence: Duration,
}

impl Course {
    fn new(size: u64, seed: u64) -> Self {
        let ids: Vec<u64> = (1..=size).collect();
        let cluster = Cluster::new(configuration(&ids, None, &[]), defaults(seed));
        let now = cluster.now;
        Self {
            cluster,
            random: fastrand::Rng::with_seed(seed),
            on_way: BTreeMap::new(),
            sent: 0,
            last: BTreeMap::new(),
            cuts: BTreeMap::new(),
            frozen: BTreeMap::new(),
            ticked: BTreeMap::new(),
            write_at: now,
            written: 0,
            committed_at: now,
            committed: 0,
            silence: Duration::ZERO,
        }
    }

    fn ids(&self) -> Vec<ReplicaId> {
        self.cluster.replicas.keys().copied().collect()
    }

    fn works(&self, id: ReplicaId) -> bool {
        self.cluster.is_up(id) && !self.frozen.contains_key(&id)
    }

    /// The leader of the newest term.
    fn leader(&self) -> ReplicaId {
        let up = self.cluster.up().into_iter();
        let leads = up.filter(|id| self.cluster.core(*id).role() == Role::Leader);
        leads
            .max_by_key(|id| self.cluster.core(*id).term())
            .unwrap()
    }

    fn delay(&mut self) -> Duration {
        Duration::from_micros(self.random.u64(100..400))
    }

    /// Sends new messages, and makes ordered writes durable.
    fn carry(&mut self) {
        loop {
            let mut is_idle = true;
            for id in self.cluster.up() {
                if self.works(id) && !self.cluster.replicas[&id].writes.is_empty() {
                    self.cluster.persist(id, usize::MAX);
                    is_idle = false;
                }
            }
            for envelope in std::mem::take(&mut self.cluster.network) {
                self.send(envelope);
            }
            if is_idle {
                break;
            }
        }
        self.cluster.trace.clear();
        for id in self.cluster.up() {
            let core = self.cluster.core(id);
            if core.role() == Role::Leader && core.commit().0 > self.committed {
                self.committed = core.commit().0;
                let now = self.cluster.now;
                self.silence = self.silence.max(now.since(self.committed_at));
                self.committed_at = now;
            }
        }
    }

    fn send(&mut self, envelope: Envelope) {
        let way = (envelope.from, envelope.to);
        let now = self.cluster.now;
        let delay = self.delay();
        let mut arrives = now + delay;
        if self.cuts.contains_key(&way) {
            // TCP retries; `arrive` decides whether the data gets through then.
            arrives = now + RETRIES[0];
        }
        let last = self.last.entry(way).or_default();
        arrives = arrives.max(*last + Duration::from_nanos(1));
        *last = arrives;
        self.sent += 1;
        self.on_way.insert((arrives, self.sent), envelope);
    }

    fn arrive(&mut self, number: u64, envelope: Envelope) {
        let way = (envelope.from, envelope.to);
        if let Some(since) = self.cuts.get(&way) {
            let lost_for = self.cluster.now.since(*since);
            let again = RETRIES.iter().find(|retry| **retry > lost_for);
            if let Some(retry) = again {
                self.on_way.insert((*since + *retry, number), envelope);
            }
            return;
        }
        if let Some(unread) = self.frozen.get_mut(&envelope.to) {
            unread.push(envelope);
            return;
        }
        self.cluster.network.push(envelope);
        let last = self.cluster.network.len() - 1;
        self.cluster.deliver(last);
        self.carry();
    }

    /// When a replica's deadline is next checked.
    fn due(&self, id: ReplicaId) -> Time {
        let ticked = self.ticked.get(&id).copied().unwrap_or_default();
        let deadline = self.cluster.core(id).deadline();
        deadline.max(ticked + ms(1) / 10)
    }

    fn run(&mut self, length: Duration) {
        let end = self.cluster.now + length;
        self.carry();
        loop {
            let working = self.ids().into_iter().filter(|id| self.works(*id));
            let next = working.map(|id| (self.due(id), id)).min();
            let (due, id) = next.unwrap_or((Time::MAX, ReplicaId(0)));
            let arrival = self.on_way.first_key_value().map(|(at, _)| *at);
            let (arrives, number) = arrival.unwrap_or((Time::MAX, 0));
            let now = due.min(arrives).min(self.write_at);
            if now > end {
                self.cluster.now = end;
                break;
            }
            self.cluster.now = now.max(self.cluster.now);
            if self.write_at <= now {
                self.write_at = now + WRITE_EVERY;
                self.write();
            } else if arrives <= now {
                let envelope = self.on_way.remove(&(arrives, number)).unwrap();
                self.arrive(number, envelope);
            } else {
                self.ticked.insert(id, now);
                self.cluster
                    .step(id, |core, now, out| core.on_tick(now, out));
                self.carry();
            }
        }
    }

    /// Writes at the current leader.
    fn write(&mut self) {
        self.written += 1;
        let word = Word(self.written.to_string());
        for id in self.ids() {
            if self.works(id) && self.cluster.core(id).role() == Role::Leader {
                let words = vec![word.clone()];
                // A refused write is repeated with the next one.
                let _ = self
                    .cluster
                    .step(id, |core, now, out| core.propose(now, words, out));
                self.carry();
            }
        }
        if self.written.is_multiple_of(200) {
            for id in self.ids() {
                if self.works(id) {
                    let commit = self.cluster.core(id).commit();
                    self.cluster.snapshot(id, commit, 1_000);
                }
            }
            self.carry();
        }
    }

    fn cut(&mut self, ways: &BTreeSet<(ReplicaId, ReplicaId)>) {
        let now = self.cluster.now;
        for way in ways {
            self.cuts.entry(*way).or_insert(now);
        }
    }

    fn heal(&mut self) {
        let now = self.cluster.now;
        let mut renewed = BTreeSet::new();
        for ((from, to), since) in std::mem::take(&mut self.cuts) {
            if now.since(since) >= REPLACED_AFTER {
                renewed.insert((from.min(to), from.max(to)));
            }
        }
        for (a, b) in renewed {
            self.connect(a, b);
        }
    }

    /// Opens a new connection. Messages sent over the old one are lost.
    fn connect(&mut self, a: ReplicaId, b: ReplicaId) {
        let is_between = |of: &Envelope| (of.from.min(of.to), of.from.max(of.to)) == (a, b);
        self.on_way.retain(|_, envelope| !is_between(envelope));
        self.last.remove(&(a, b));
        self.last.remove(&(b, a));
        for (id, peer) in [(a, b), (b, a)] {
            if self.works(id) {
                self.cluster
                    .step(id, |core, now, out| core.on_peer_connected(now, peer, out));
            }
        }
        self.carry();
    }

    fn thaw(&mut self, id: ReplicaId) {
        let unread = self.frozen.remove(&id).unwrap();
        // Check its deadline while its other threads are still reading.
        let begun = self.cluster.now + ms(self.random.u64(0..3));
        for envelope in unread {
            self.sent += 1;
            self.on_way.insert((begun, self.sent), envelope);
        }
    }

    /// Pauses a replica.
    fn pause(&mut self, id: ReplicaId, length: Duration) {
        self.frozen.insert(id, Vec::new());
        self.run(length);
        self.thaw(id);
    }

    /// Pauses all replicas, one after another.
    fn pause_all(&mut self, length: Duration) {
        for id in self.ids() {
            self.pause(id, length);
            self.run(ms(500));
        }
    }

    /// For `length`, pauses each replica now and then, independently, as on a host without a spare
    /// core.
    fn starve(&mut self, length: Duration, longest: Duration) {
        let end = self.cluster.now + length;
        let mut until: BTreeMap<ReplicaId, Time> = BTreeMap::new();
        while self.cluster.now < end || !until.is_empty() {
            let now = self.cluster.now;
            for id in self.ids() {
                if until.get(&id).is_some_and(|until| now >= *until) {
                    until.remove(&id);
                    self.thaw(id);
                } else if now < end && !until.contains_key(&id) && self.random.u8(..) == 0 {
                    let micros = u64::try_from(longest.as_micros()).unwrap();
                    let lasts = Duration::from_micros(self.random.u64(0..micros));
                    until.insert(id, now + lasts);
                    self.frozen.insert(id, Vec::new());
                }
            }
            self.run(ms(5));
        }
    }

    /// The newest term of any replica.
    fn term(&self) -> Term {
        let terms = self
            .ids()
            .into_iter()
            .map(|id| self.cluster.core(id).term());
        terms.max().unwrap()
    }

    fn kill(&mut self, id: ReplicaId) {
        self.cluster.crash(id, usize::MAX);
        self.on_way
            .retain(|_, envelope| envelope.from != id && envelope.to != id);
        self.run(ms(2));
        for peer in self.cluster.up() {
            self.cluster
                .step(peer, |core, now, out| core.on_peer_gone(now, id, out));
        }
        self.carry();
    }

    fn restart(&mut self, id: ReplicaId) {
        self.cluster.start(id);
        for peer in self.cluster.up() {
            if peer != id {
                self.connect(peer, id);
            }
        }
    }

    /// Injects a fault at the leader, and returns the longest time without a commit until well
    /// after it.
    fn strike(&mut self, fault: Fault) -> Duration {
        let leader = self.leader();
        let others: Vec<ReplicaId> = self.ids().into_iter().filter(|id| *id != leader).collect();
        let from = others.iter().map(|other| (leader, *other));
        let to = others.iter().map(|other| (*other, leader));
        self.silence = Duration::ZERO;
        let lasts = ms(self.random.u64(1_000..3_000));
        match fault {
            Fault::Kill => {
                self.kill(leader);
                self.run(lasts);
                self.restart(leader);
            }
            Fault::Pause => {
                self.pause(leader, lasts);
            }
            Fault::Alone | Fault::Mute | Fault::Deaf => {
                let ways = match fault {
                    Fault::Mute => from.collect(),
                    Fault::Deaf => to.collect(),
                    _ => from.chain(to).collect(),
                };
                self.cut(&ways);
                self.run(lasts);
                self.heal();
            }
            Fault::Flap => {
                let link = BTreeSet::from([(leader, others[0]), (others[0], leader)]);
                for _ in 0..10 {
                    self.cut(&link);
                    self.run(ms(150));
                    self.heal();
                    self.run(ms(150));
                }
            }
        }
        self.run(ms(6_000) - lasts);
        self.silence
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// Its process is killed, and restarted later.
    Kill,
    /// Its process is paused.
    Pause,
    /// It is cut off in both directions.
    Alone,
    /// Its messages are lost.
    Mute,
    /// Messages to it are lost.
    Deaf,
    /// Its link with one follower flaps.
    Flap,
}

const FAULTS: [Fault; 6] = [
    Fault::Kill,
    Fault::Pause,
    Fault::Alone,
    Fault::Mute,
    Fault::Deaf,
    Fault::Flap,
];

#[test]
fn each_fault_of_a_series_is_noticed_as_fast_as_the_first() {
    let mut late = Vec::new();
    for size in [3, 5] {
        for seed in 0..4 {
            let mut course = Course::new(size, seed);
            course.run(ms(12_000));
            let mut faults: Vec<Fault> = FAULTS.iter().cycle().take(18).copied().collect();
            course.random.shuffle(&mut faults);
            for (at, fault) in faults.iter().enumerate() {
                let silence = course.strike(*fault);
                if silence >= ms(400) {
                    late.push(format!(
                        "{size} replicas, seed {seed}, fault {at} ({fault:?}): {silence:?}"
                    ));
                }
            }
        }
    }
    assert!(
        late.is_empty(),
        "{} faults were noticed late:\n{}",
        late.len(),
        late.join("\n")
    );
}

/// All replicas pause briefly now and then, as on a starved host, and are also lost one after
/// another.
#[test]
fn short_pauses_lengthen_timeouts_though_outages_do_not() {
    for size in [3, 5] {
        let mut course = Course::new(size, 1);
        course.run(ms(12_000));
        for _ in 0..3 {
            course.strike(Fault::Alone);
            course.pause_all(ms(250));
        }
        let term = course.term();
        for _ in 0..4 {
            course.pause_all(ms(250));
        }
        assert_eq!(
            course.term(),
            term,
            "{size} replicas: a pause cost an election"
        );
        let silence = course.strike(Fault::Alone);
        assert!(silence < ms(1_000), "{size} replicas: {silence:?}");
    }
}

/// On a host without a spare core, even the longest pause so far deposes no leader.
#[test]
fn a_starved_host_has_timeouts_for_worse_than_was_seen() {
    for size in [3, 5] {
        for seed in 0..3 {
            let mut course = Course::new(size, seed);
            course.run(ms(12_000));
            course.starve(ms(60_000), ms(180));
            let term = course.term();
            course.pause(course.leader(), ms(250));
            course.run(ms(2_000));
            assert_eq!(course.term(), term, "{size} replicas, seed {seed}");
        }
    }
}

/// On a crowded host, a leader is not deposed even after its longest pause so far. After some quiet
/// minutes, it is replaced as fast as any other.
#[test]
fn a_leader_on_a_crowded_host_is_waited_for_longer() {
    for size in [3, 5] {
        let mut course = Course::new(size, 1);
        course.run(ms(12_000));
        let (leader, term) = (course.leader(), course.term());
        for _ in 0..5 {
            course.cluster.expect_stall(leader, ms(300));
            course.run(ms(1_000));
        }
        course.pause(leader, ms(450));
        course.run(ms(2_000));
        assert_eq!(course.term(), term, "{size} replicas");
        course.run(ms(400_000));
        let silence = course.strike(Fault::Alone);
        assert!(silence < ms(400), "{size} replicas: {silence:?}");
    }
}
