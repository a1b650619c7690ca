//! The leader's memory of sessions: when it last heard each one, when to mark it as silent, and
//! when it may expire. It is created at takeover and dropped with leadership (protocol, section 2).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use quorate_coord::{Session, State};
use quorate_types::{DriftBound, LogIndex, SessionKey, Time};

use crate::silence::{InOrder, Silence, Speaker, grace, is_lately};

/// Most grace periods of one session between two keep-alives. Without a limit, a leader that stalls
/// too often would never expire a session, and the groups of a dead node would never get a new
/// holder (guarantee 9).
const GRACES_MAX: u32 = 4;

/// Most sessions to mark as silent at once, or to renew the marks of: writes wait meanwhile, and
/// these can wait. Sessions that expired together must end together.
const SILENT_MAX: usize = 1_000;

/// What the log says about a session's silence, including uncommitted entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Logged {
    /// Not marked: its keep-alives may be answered.
    Heard,
    /// Marked by this entry, or by one before this leader's first. Keep-alives are answered only
    /// after the mark is removed.
    Marked(LogIndex),
    /// The removal of its mark is appended but not yet applied. Answers wait for that.
    Unmarking(LogIndex),
}

/// The stalls of this leader's step loop so far.
#[derive(Clone, Copy, Debug, Default)]
struct Stalls {
    total: Duration,
    last_ended: Time,
}

#[derive(Clone, Copy, Debug)]
struct Lease {
    ttl: Duration,
    silence_max: Duration,
    /// When its newest keep-alive arrived, or else the takeover or its opening. Every answer was to
    /// a keep-alive that arrived no later, or waits until a mark is removed.
    heard: Time,
    /// When the last two bursts of keep-alives began, the older one first.
    bursts: [Option<Time>; 2],
    logged: Logged,
    /// When to mark it, unless it speaks.
    mark_at: Time,
    /// When its applied mark allows its expiry.
    marked_until: Option<Time>,
    /// Stall time credited since it was last heard, at most `credit_max`.
    credited: Duration,
    /// The total of the leader's stalls when they were last credited here.
    stalls_seen: Duration,
    /// Grace periods after stalls since it was last heard, at most `GRACES_MAX`.
    graces: u32,
    /// The end of the last grace period. It does not expire before.
    graced: Time,
    /// Its key in `by_due`.
    filed: Time,
}

impl Lease {
    /// Of a session that was opened, or found at takeover, at `since`.
    fn new(ttl: Duration, speaker: Speaker, since: Time) -> Self {
        let silence_max = speaker.silence_max(ttl);
        Self {
            ttl,
            silence_max,
            heard: since,
            bursts: [None; 2],
            logged: Logged::Heard,
            mark_at: since + silence_max,
            marked_until: None,
            credited: Duration::ZERO,
            stalls_seen: Duration::ZERO,
            graces: 0,
            graced: Time::ZERO,
            filed: Time::ZERO,
        }
    }

    /// How far consecutive stalls may postpone one session's deadline.
    fn credit_max(&self) -> Duration {
        self.ttl * 4
    }

    /// Postpones its deadlines by the stalls that it has not seen.
    fn credit(&mut self, stalls: Stalls, drift: DriftBound) {
        let stall = stalls.total - std::mem::replace(&mut self.stalls_seen, stalls.total);
        if stall.is_zero() {
            return;
        }
        self.credited += stall.min(self.credit_max() - self.credited);
        let graced = stalls.last_ended + grace(self.ttl);
        if self.deadline(drift) < graced && self.graces < GRACES_MAX {
            self.graces += 1;
            self.graced = graced;
        }
        // At most the credit, or a leader that keeps stalling would never mark a session.
        let patience = self.heard + self.silence_max + self.credited;
        self.mark_at = self.mark_at.max(graced.min(patience));
    }

    /// When the session may expire: a stretched TTL after it was last heard, or when its mark runs
    /// out.
    fn deadline(&self, drift: DriftBound) -> Time {
        let unmarked = self.heard + drift.stretch(self.ttl);
        let deadline = self.marked_until.map_or(unmarked, |at| at.min(unmarked));
        (deadline + self.credited).max(self.graced)
    }

    fn due(&self, drift: DriftBound) -> Time {
        let deadline = self.deadline(drift);
        match self.logged {
            Logged::Marked(_) => deadline,
            Logged::Heard | Logged::Unmarking(_) => deadline.min(self.mark_at),
        }
    }
}

/// Sessions that need an entry now.
#[derive(Debug, Default)]
pub(crate) struct Due {
    pub(crate) expired: Vec<SessionKey>,
    /// Sessions to mark as silent, with the milliseconds left of their TTL.
    pub(crate) silent: Vec<(SessionKey, u64)>,
}

/// Deadlines of all sessions at the leader.
///
/// # Invariants
/// - `by_due` has exactly the sessions of `leases` that are not in `ending`, each under the time
///   when it is due. That time lacks the stalls that the session has not seen.
/// - A session in `ending` is also in `leases`: its end is appended but not yet applied.
#[derive(Debug)]
pub(crate) struct Leases {
    drift: DriftBound,
    stalls: Stalls,
    leases: BTreeMap<SessionKey, Lease>,
    by_due: BTreeSet<(Time, SessionKey)>,
    ending: BTreeSet<SessionKey>,
}

impl Leases {
    /// Creates a new leader's memory. Each session gets a full stretched TTL from the election on,
    /// or what its mark leaves it. `spoken`: when other servers last heard sessions.
    pub(crate) fn take_over(
        drift: DriftBound,
        state: &State,
        silence: &Silence,
        spoken: &BTreeMap<SessionKey, Time>,
        elected_at: Time,
        now: Time,
    ) -> Self {
        let (mut spoken, mut marked) = (InOrder::new(spoken), silence.marks());
        let mut spoken_here = silence.spoken();
        let taken_over = |session: &Session| {
            let ttl = Duration::from_millis(session.ttl_ms);
            let mut lease = Lease::new(ttl, Speaker::of(session, state), elected_at);
            // Servers may still report that it spoke.
            lease.mark_at = now + grace(ttl);
            let here = spoken_here.get(session.key);
            let here = here.filter(|at| is_lately(*at, session, state, now));
            if let Some(at) = here.max(spoken.get(session.key)) {
                lease.mark_at = lease.mark_at.max(at + lease.silence_max);
            }
            if let Some(until) = marked.get(session.key) {
                lease.logged = Logged::Marked(LogIndex::ZERO);
                // Give live sessions time to find the new leader first.
                let takeover = elected_at + grace(ttl);
                lease.marked_until = Some(until.max(takeover));
            }
            lease.filed = lease.due(drift);
            (session.key, lease)
        };
        let live = state.sessions().iter().filter(|session| !session.revoked);
        let mut leases = Self {
            drift,
            stalls: Stalls::default(),
            leases: live.map(taken_over).collect(),
            by_due: BTreeSet::new(),
            ending: BTreeSet::new(),
        };
        leases.file_all();
        leases
    }

    /// Rebuilds `by_due`. Writes wait while a new leader does this for 100,000 sessions, and all at
    /// once it takes a fraction of the time.
    fn file_all(&mut self) {
        let due = self.leases.iter().filter_map(|(session, lease)| {
            let is_due = !self.ending.contains(session);
            is_due.then_some((lease.filed, *session))
        });
        self.by_due = due.collect();
    }

    /// Changes a lease, and updates its place in `by_due`.
    fn edit(&mut self, session: SessionKey, change: impl FnOnce(&mut Lease, DriftBound)) {
        let Some(lease) = self.leases.get_mut(&session) else {
            return;
        };
        lease.credit(self.stalls, self.drift);
        change(lease, self.drift);
        let due = lease.due(self.drift);
        if due != lease.filed {
            if self.by_due.remove(&(lease.filed, session)) {
                self.by_due.insert((due, session));
            }
            lease.filed = due;
        }
    }

    /// A session was opened at `since`.
    pub(crate) fn opened(
        &mut self,
        session: SessionKey,
        ttl: Duration,
        speaker: Speaker,
        since: Time,
    ) {
        let mut lease = Lease::new(ttl, speaker, since);
        lease.stalls_seen = self.stalls.total;
        lease.filed = lease.due(self.drift);
        self.by_due.insert((lease.filed, session));
        let before = self.leases.insert(session, lease);
        assert!(before.is_none(), "session {session:?} was opened twice");
    }

    /// Removes a session that ended or was revoked. No more of its keep-alives are answered.
    pub(crate) fn ended(&mut self, session: SessionKey) {
        if let Some(lease) = self.leases.remove(&session) {
            self.by_due.remove(&(lease.filed, session));
            self.ending.remove(&session);
        }
    }

    /// A command that ends this session is appended. From now on none of its keep-alives is
    /// answered (rule iii).
    pub(crate) fn end_appended(&mut self, session: SessionKey) {
        if let Some(lease) = self.leases.get(&session) {
            self.by_due.remove(&(lease.filed, session));
            self.ending.insert(session);
        }
    }

    /// The appended end was applied without effect (it was refused, or a retry), so the session
    /// continues.
    pub(crate) fn end_refused(&mut self, session: SessionKey) {
        if self.ending.remove(&session) {
            let lease = self
                .leases
                .get(&session)
                .expect("a session that is ending has a lease");
            self.by_due.insert((lease.filed, session));
        }
    }

    /// Whether the session still exists, but its end is appended.
    pub(crate) fn is_ending(&self, session: SessionKey) -> bool {
        self.ending.contains(&session)
    }

    /// A lease's deadline with all stalls credited.
    fn deadline_of(&self, mut lease: Lease) -> Time {
        lease.credit(self.stalls, self.drift);
        lease.deadline(self.drift)
    }

    /// How far the most overdue session is past its deadline.
    pub(crate) fn overdue(&self, now: Time) -> Duration {
        let waiting = self
            .by_due
            .iter()
            .take_while(|(due, _)| *due <= now)
            .map(|(_, session)| session);
        waiting
            .chain(&self.ending)
            .filter_map(|session| self.leases.get(session))
            .map(|lease| now.since(self.deadline_of(*lease)))
            .max()
            .unwrap_or(Duration::ZERO)
    }

    /// How long the session has left if it stays silent: at most its TTL, without the extra time
    /// for drift and stalls. 0 if its end is appended, or if it is not tracked here.
    pub(crate) fn remaining_ms(&self, session: SessionKey, now: Time) -> u64 {
        match self.leases.get(&session) {
            Some(lease) if !self.ending.contains(&session) => {
                let left = self.deadline_of(*lease).since(now).min(lease.ttl);
                u64::try_from(left.as_millis()).unwrap_or(u64::MAX)
            }
            _ => 0,
        }
    }

    /// Whether keep-alives of this session may be answered.
    pub(crate) fn is_answerable(&self, session: SessionKey) -> bool {
        self.leases.contains_key(&session) && !self.ending.contains(&session)
    }

    /// Records a keep-alive. The deadline moves at arrival, so that the session does not expire
    /// during the confirmation round. Returns what the answer has to wait for.
    pub(crate) fn heard(&mut self, session: SessionKey, now: Time) -> Logged {
        self.edit(session, |lease, _| {
            lease.heard = now;
            if lease.bursts[1].is_none_or(|at| now >= at + lease.ttl / 5) {
                lease.bursts = [lease.bursts[1], Some(now)];
            }
            lease.mark_at = now + lease.silence_max;
            lease.marked_until = None;
            lease.credited = Duration::ZERO;
            lease.graces = 0;
            lease.graced = Time::ZERO;
        });
        self.logged(session)
    }

    /// When the session's process was last known to live. A stalled link delivers the keep-alives
    /// of a dead one late, but all at once, so only those count that others have followed.
    pub(crate) fn alive_at(&self, session: SessionKey) -> Option<Time> {
        self.leases.get(&session)?.bursts[0]
    }

    fn logged(&self, session: SessionKey) -> Logged {
        self.leases
            .get(&session)
            .map_or(Logged::Heard, |lease| lease.logged)
    }

    /// Counts the session's silence from `at`: for its mark, but not for its expiry.
    pub(crate) fn postpone_mark(&mut self, session: SessionKey, at: Time) {
        self.edit(session, |lease, _| {
            lease.mark_at = lease.mark_at.max(at + lease.silence_max);
        });
    }

    /// Records what the log now says about the session's silence.
    pub(crate) fn appended(&mut self, session: SessionKey, logged: Logged) {
        self.edit(session, |lease, _| lease.logged = logged);
    }

    /// The mark at `index` was applied at `now`, with this much time left.
    pub(crate) fn mark_applied(
        &mut self,
        session: SessionKey,
        index: LogIndex,
        left: Duration,
        now: Time,
    ) {
        self.edit(session, |lease, drift| {
            // Ignore a mark that is followed by a removal or a newer mark.
            if lease.logged == Logged::Marked(index) {
                let until = now + drift.stretch(left);
                // A renewed mark does not give back time that has passed.
                lease.marked_until = Some(lease.marked_until.map_or(until, |had| had.min(until)));
            }
        });
    }

    /// What the next marked sessions after this one have left now, in milliseconds.
    pub(crate) fn marks(&self, after: SessionKey, now: Time) -> Vec<(SessionKey, u64)> {
        let others = self.leases.range((Excluded(after), Unbounded));
        let marked = others.filter_map(|(session, lease)| {
            let is_marked = matches!(lease.logged, Logged::Marked(_));
            // If this leader heard the session, count from then: the mark may be applied late.
            let heard = lease.heard + self.drift.stretch(lease.ttl);
            let until = lease.marked_until?.min(heard);
            let lasts = is_marked && until > now && !self.ending.contains(session);
            lasts.then_some((*session, until))
        });
        marked
            .take(SILENT_MAX)
            .map(|(session, until)| (session, self.mark_ms(until, now)))
            .collect()
    }

    /// The time left, as a mark has it: replicas stretch it again when they apply the mark. Rounded
    /// up, since less could let the next leader be early.
    fn mark_ms(&self, until: Time, now: Time) -> u64 {
        let left = self.drift.unstretch(until.since(now));
        u64::try_from(left.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX)
    }

    /// The removal at `index` was applied. Unless marked again, the session may be answered.
    pub(crate) fn unmark_applied(&mut self, session: SessionKey, index: LogIndex) {
        self.edit(session, |lease, _| {
            if lease.logged == Logged::Unmarking(index) {
                lease.logged = Logged::Heard;
            }
        });
    }

    /// The step loop stalled for `stall` until `now`. Keep-alives may have waited unread all that
    /// time. Each session is credited only when it is due or changes: a pass over all of them would
    /// be the next stall.
    pub(crate) fn stalled(&mut self, stall: Duration, now: Time) {
        self.stalls = Stalls {
            total: self.stalls.total + stall,
            last_ended: now,
        };
    }

    /// What is due now: at most `max` sessions, the oldest first. Sessions that stalls postpone
    /// count towards `max` too.
    pub(crate) fn due(&mut self, now: Time, max: usize) -> Due {
        let mut due = Due::default();
        let all = self.by_due.iter().take_while(|(at, _)| *at <= now);
        for session in &Vec::from_iter(all.take(max).map(|it| it.1)) {
            self.edit(*session, |_, _| {});
            let lease = &self.leases[session];
            if lease.filed > now {
                continue;
            }
            if lease.deadline(self.drift) <= now {
                due.expired.push(*session);
            } else if due.silent.len() < SILENT_MAX {
                let until = lease.heard + self.drift.stretch(lease.ttl);
                due.silent.push((*session, self.mark_ms(until, now)));
            }
        }
        due
    }

    /// When something is next due.
    pub(crate) fn next_due(&self) -> Option<Time> {
        self.by_due.first().map(|(due, _)| *due)
    }

    pub(crate) fn len(&self) -> usize {
        self.leases.len()
    }

    pub(crate) fn check_invariants(&self) {
        assert_eq!(
            self.by_due.len() + self.ending.len(),
            self.leases.len(),
            "leases and deadlines disagree"
        );
        for (due, session) in &self.by_due {
            let lease = self
                .leases
                .get(session)
                .expect("what is due belongs to a lease");
            assert_eq!(
                (lease.filed, lease.due(self.drift)),
                (*due, *due),
                "session {session:?} is filed under another time"
            );
            assert!(
                !self.ending.contains(session),
                "session {session:?} is ending and still has a deadline"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{Revision, SessionId};

    use super::*;

    fn at(ms: u64) -> Time {
        Time::ZERO + Duration::from_millis(ms)
    }

    fn key(id: u64) -> SessionKey {
        SessionKey {
            id: SessionId(id),
            created: Revision(1),
        }
    }

    fn none() -> Leases {
        Leases {
            drift: DriftBound::default(),
            stalls: Stalls::default(),
            leases: BTreeMap::new(),
            by_due: BTreeSet::new(),
            ending: BTreeSet::new(),
        }
    }

    #[test]
    fn a_stall_visits_no_session_and_still_postpones_those_that_it_found() {
        let (mut leases, ttl) = (none(), Duration::from_secs(10));
        leases.opened(key(1), ttl, Speaker::Node, at(0));
        let filed = leases.by_due.clone();
        leases.stalled(Duration::from_secs(2), at(3_000));
        assert_eq!(leases.by_due, filed);
        assert_eq!(leases.remaining_ms(key(1), at(3_000)), 9_100);
        leases.opened(key(2), Duration::from_secs(5), Speaker::Node, at(3_000));
        assert_eq!(leases.due(at(12_099), 9).expired, [key(2)]);
        assert!(leases.due(at(12_100), 9).expired.contains(&key(1)));
        leases.check_invariants();
    }

    #[test]
    fn a_zookeeper_client_is_not_marked_between_its_pings() {
        let mut leases = none();
        leases.opened(key(1), Duration::from_secs(30), Speaker::ZooKeeper, at(0));
        assert_eq!(leases.due(at(14_999), 9).silent, []);
        assert_eq!(leases.due(at(15_000), 9).silent.len(), 1);
    }

    #[test]
    fn late_burst_of_keep_alives_does_not_show_that_a_process_lives() {
        let (mut leases, session) = (none(), key(1));
        leases.opened(session, Duration::from_secs(9), Speaker::Node, at(0));
        for ms in [3_000, 8_000, 8_001, 8_500] {
            leases.heard(session, at(ms));
        }
        assert_eq!(leases.alive_at(session), Some(at(3_000)));
        leases.heard(session, at(11_000));
        assert_eq!(leases.alive_at(session), Some(at(8_000)));
    }
}
