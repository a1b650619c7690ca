//! The session of a silent owner ends in time (basis of guarantee 9). There are three rules.
//!
//! 1. **Over any number of leaders**, a session ends at most `TTL / 2 + 1 s` after its TTL, counted
//!    from the last keep-alive that any server received. This holds while servers have no trouble
//!    except that leaders change, and that one server at a time is lost and returns. If leaders are
//!    lost without a handover, the time for elections is added.
//! 2. **Under each serving leader**, whatever goes wrong, the end is appended in time, so that no
//!    later entry of that leader is committed before it. It is due `TTL * (1 + rho)` after the last
//!    keep-alive that the leader received, or after its election if there was none.
//!    - If the session is marked as silent, it is due after the stretched rest of its TTL, counted
//!      from when the leader's server applied the mark, but at least `min(TTL / 4, 250 ms)` after
//!      the election.
//!    - Stalls of the leader's step loop, and time in which large entries kept it from serving, are
//!      added, up to `4 * TTL`. After a stall, the leader also listens for `min(TTL / 4, 250 ms)`,
//!      counted from the stall's end or from when it serves, whichever is later.
//!    - A revoked session ends `TTL * (1 + rho)` after the leader applied the revocation, or began
//!      to serve.
//! 3. **Not too early**: a new leader ends no session before `min(TTL / 4, 250 ms)` after its
//!    election, so that live nodes can find it. It also marks no session as silent from which any
//!    server has just received a keep-alive, unless trouble or message loss may have hidden it.
//!
//! The order of the log decides, not time: if nothing commits, nothing is late.
//! `sessions_never_expire_early` checks that sessions do not end before their TTL.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_coord::{Event, State};
use quorate_replica::AppliedEntry;
use quorate_types::{Cause, DriftBound, LogIndex, SessionKey, Term};

use super::{Verdict, Violation};
use crate::clock::Moment;

/// A leader appends its own commands in the same step, or right after it.
const STEP_SLACK: Duration = Duration::from_millis(30);
/// An end is missing if the leader appends for this long without it.
const CONFIRM: Duration = Duration::from_millis(100);
/// How long a call may wait at a server that does not serve yet. More than the call timeout.
const QUEUED_MAX: Duration = Duration::from_secs(3);

/// How long a keep-alive, or news of it, may take to reach the leader.
const ON_WAY: Duration = Duration::from_millis(600);

/// How many terms are remembered. Leaders of older ones are not checked.
const LEADERS_MAX: usize = 8;

#[derive(Debug)]
struct Life {
    ttl: Duration,
    opened: Moment,
    /// By recent term: the last keep-alive to its leader, and the stalls before that.
    heard: BTreeMap<Term, (Moment, Duration)>,
    /// The last keep-alive that any server received.
    queued: Moment,
    /// Leaders that may have found a waiting keep-alive when they began to serve.
    waited: BTreeSet<Term>,
    revoked: Option<Moment>,
    /// For each server: the remaining time in its silence mark, and when it applied that.
    marked: BTreeMap<usize, (u64, Moment)>,
    /// How many leaders were elected since the last keep-alive.
    changes: u32,
    /// The leader's term and the time at which its end became overdue.
    late: Option<(Term, Moment)>,
}

#[derive(Clone, Copy, Debug)]
struct Leader {
    server: usize,
    elected: Moment,
    stalls: Duration,
    serving: Option<Moment>,
}

/// All sessions, and what leaders do.
#[derive(Debug, Default)]
pub struct Ends {
    drift: DriftBound,
    lives: BTreeMap<SessionKey, Life>,
    leaders: BTreeMap<Term, Leader>,
    appended: BTreeMap<LogIndex, (Term, Moment)>,
    /// When each server last stepped.
    stepped: BTreeMap<usize, Moment>,
    stalls: Duration,
    /// When the last stall ended.
    stalled_at: Moment,
    /// The end of the last trouble, other than changes of leader and the loss of one server.
    troubled: Moment,
    /// Until when a server is lost, or may not have learned what it missed.
    lost: Moment,
    /// When the last removed member stopped.
    removed: Moment,
    /// How long an election may take after a leader was lost.
    pub election: Duration,
    /// How many ends were checked.
    pub checked: u64,
    /// Those with at least two changes of leader in between.
    pub through_changes: u64,
    /// The longest delay of these after their TTL.
    pub latest: Duration,
}

/// How long a returning server needs to learn what it missed.
const RETURN: Duration = Duration::from_secs(2);
/// How late a session may end, in addition to half its TTL.
const LATE_MAX: Duration = Duration::from_secs(1);

fn grace(ttl: Duration) -> Duration {
    (ttl / 4).min(Duration::from_millis(250))
}

impl Ends {
    /// A server was elected.
    pub fn on_elected(&mut self, now: Moment, server: usize, term: Term) {
        for life in self.lives.values_mut() {
            life.changes += 1;
        }
        let leader = Leader {
            server,
            elected: now,
            stalls: self.stalls,
            serving: None,
        };
        self.leaders.entry(term).or_insert(leader);
        // Older leaders can no longer commit anything.
        while self.leaders.len() > LEADERS_MAX {
            self.leaders.pop_first();
        }
    }

    /// A leader applied an entry of its own term. With the first one, it begins to serve.
    pub fn on_serving(&mut self, now: Moment, term: Term) {
        let Some(leader) = self.leaders.get_mut(&term) else {
            return;
        };
        if leader.serving.is_some() {
            return;
        }
        leader.serving = Some(now);
        let waits_at_most = QUEUED_MAX + now.since(leader.elected);
        for life in self.lives.values_mut() {
            if now.since(life.queued) <= waits_at_most {
                life.waited.insert(term);
                if life.waited.len() > LEADERS_MAX {
                    life.waited.pop_first();
                }
            }
        }
    }

    /// A leader steps. A gap of about `interval` or more since its last step is a stall.
    pub fn on_leader_step(&mut self, now: Moment, server: usize, interval: Duration) {
        let before = self.stepped.insert(server, now).unwrap_or(now);
        let gap = now.since(before);
        if gap * 10 >= interval * 9 {
            self.stalls += gap;
            self.stalled_at = now;
        }
    }

    /// A large entry kept a leader from serving from `since` until now. This counts as a stall.
    pub fn on_held_up(&mut self, now: Moment, term: Term, since: Moment) {
        if let Some(leader) = self.leaders.get(&term) {
            self.stalls += now.since(since.max(leader.elected));
            self.stalled_at = now;
        }
    }

    /// A server that does not lead steps.
    pub fn on_follower_step(&mut self, now: Moment, server: usize) {
        self.stepped.insert(server, now);
    }

    /// A server received a keep-alive. `leads` is its term if it leads.
    pub fn on_heard(&mut self, now: Moment, session: SessionKey, leads: Option<Term>) {
        let Some(life) = self.lives.get_mut(&session) else {
            return;
        };
        life.queued = now;
        life.changes = 0;
        if let Some(term) = leads {
            life.heard.insert(term, (now, self.stalls));
            if life.heard.len() > LEADERS_MAX {
                life.heard.pop_first();
            }
        }
    }

    /// Servers have trouble other than a change of leader until then.
    pub fn on_trouble(&mut self, until: Moment) {
        self.troubled = self.troubled.max(until);
    }

    /// A server is lost until `back`. The others know how long each session has been silent. But if
    /// another server was lost just before, the next leader may have learned this late, which
    /// counts as trouble until `over`.
    pub fn on_loss(&mut self, now: Moment, back: Moment, over: Moment) {
        if now < self.lost {
            self.on_trouble(over);
        }
        self.lost = self.lost.max(back + RETURN);
    }

    /// A removed member stopped. It may be the only one that knew of some keep-alives.
    pub fn on_removed(&mut self, now: Moment) {
        self.removed = now;
    }

    /// A server starts. It no longer knows when it applied marks.
    pub fn on_boot(&mut self, server: usize) {
        for life in self.lives.values_mut() {
            life.marked.remove(&server);
        }
    }

    /// A server published a version. With `reset`, that came from a snapshot.
    pub fn on_state(&mut self, now: Moment, server: usize, state: &State, reset: bool) {
        for (key, life) in &mut self.lives {
            let found = state.session(key.id).filter(|found| found.key == *key);
            match found.and_then(|found| found.silent_ms) {
                None => {
                    life.marked.remove(&server);
                }
                Some(left_ms) => {
                    let noted = life.marked.entry(server).or_insert((left_ms, now));
                    if noted.0 != left_ms || reset {
                        *noted = (left_ms, now);
                    }
                }
            }
        }
    }

    /// A leader appended an entry.
    pub fn on_appended(&mut self, now: Moment, index: LogIndex, term: Term) {
        self.appended.insert(index, (term, now));
    }

    /// A leader marks a session as silent.
    ///
    /// # Errors
    /// If the session's owner has just sent a keep-alive.
    pub fn on_marked(&self, now: Moment, session: SessionKey) -> Verdict {
        let Some(life) = self.lives.get(&session) else {
            return Ok(());
        };
        // The leader's clock may be fast.
        let silence = (life.ttl / 2).min(Duration::from_secs(5)) * 8 / 10;
        let spoke = now.since(life.queued);
        let is_troubled = life.queued <= self.troubled.max(self.lost).max(self.removed);
        // Servers do not record keep-alives of sessions that they do not know yet.
        let is_new = life.queued <= life.opened + ON_WAY;
        if is_troubled || is_new || !(ON_WAY..silence).contains(&spoke) {
            return Ok(());
        }
        Err(violation(format!(
            "{session:?} is marked as silent at {now:?}, but sent a keep-alive {spoke:?} ago ({life:?})"
        )))
    }

    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If the end of a session is overdue.
    pub fn on_committed(&mut self, now: Moment, entry: &AppliedEntry) -> Verdict {
        for event in &entry.events {
            match event {
                Event::SessionOpened { session, ttl_ms } => {
                    let life = Life {
                        ttl: Duration::from_millis(*ttl_ms),
                        opened: now,
                        heard: BTreeMap::new(),
                        queued: Moment::default(),
                        waited: BTreeSet::new(),
                        revoked: None,
                        marked: BTreeMap::new(),
                        changes: 0,
                        late: None,
                    };
                    self.lives.insert(*session, life);
                }
                Event::SessionRevoked { session } => {
                    if let Some(life) = self.lives.get_mut(session) {
                        life.revoked = Some(now);
                        life.late = None;
                    }
                }
                Event::SessionEnded { session, cause } => {
                    let life = self.lives.remove(session);
                    self.checked += 1;
                    if let (Some(life), Cause::Expired) = (life, cause) {
                        self.on_expired(now, entry, *session, &life)?;
                    }
                }
                _ => {}
            }
        }
        for (session, life) in &self.lives {
            let latest = self.latest_end(life);
            if life.revoked.is_none() && now > latest {
                return Err(violation(format!(
                    "{session:?} is not over at {now:?}, through {} changes of leader; it was due by {latest:?} ({life:?})",
                    life.changes
                )));
            }
        }
        let appended = self.appended.remove(&entry.index);
        let Some((term, at)) = appended.filter(|(term, _)| *term == entry.term) else {
            return Ok(());
        };
        let Some((leader, serving)) = self
            .leaders
            .get(&term)
            .and_then(|leader| Some((*leader, leader.serving?)))
        else {
            return Ok(());
        };
        for (session, life) in &mut self.lives {
            let stalls = (self.stalls, self.stalled_at);
            let due = due(life, term, leader, serving, stalls, self.drift);
            if at <= due + STEP_SLACK {
                life.late = None;
                continue;
            }
            match life.late {
                Some((late_in, since)) if late_in == term => {
                    if at.since(since) >= CONFIRM {
                        return Err(violation(format!(
                            "the leader of {term:?} went on appending until {at:?}, but the end of {session:?}, due at {due:?}, is \
                             not among what it appended ({life:?})"
                        )));
                    }
                }
                _ => life.late = Some((term, at)),
            }
        }
        Ok(())
    }
}

impl Ends {
    /// The latest end of a silent session, regardless of leaders.
    fn latest_end(&self, life: &Life) -> Moment {
        let since = life.queued.max(life.opened).max(self.troubled);
        let ttl = stretch(self.drift, stretch(self.drift, life.ttl));
        since + ttl + life.ttl / 2 + LATE_MAX + self.election
    }

    fn on_expired(
        &mut self,
        now: Moment,
        entry: &AppliedEntry,
        session: SessionKey,
        life: &Life,
    ) -> Verdict {
        if life.changes > 1 {
            self.through_changes += 1;
            let since = life.queued.max(life.opened);
            if self.troubled < since {
                self.latest = self.latest.max(now.since(since + life.ttl));
            }
        }
        let appended = self.appended.get(&entry.index);
        let Some((term, at)) = appended.filter(|(term, _)| *term == entry.term) else {
            return Ok(());
        };
        let Some(leader) = self.leaders.get(term) else {
            return Ok(());
        };
        let earliest = leader.elected + shrink(self.drift, grace(life.ttl));
        if *at < earliest {
            return Err(violation(format!(
                "the leader of {term:?}, elected at {:?}, ended {session:?} at {at:?} already; it should have listened until {earliest:?}",
                leader.elected
            )));
        }
        Ok(())
    }
}

fn due(
    life: &Life,
    term: Term,
    leader: Leader,
    serving: Moment,
    (stalls, stalled_at): (Duration, Moment),
    drift: DriftBound,
) -> Moment {
    // Stretched once by the leader's rule, and once because its clock may be slow.
    let ttl = stretch(drift, stretch(drift, life.ttl));
    if let Some(revoked) = life.revoked {
        return revoked.max(serving) + ttl;
    }
    // Keep-alives that waited are received when the leader begins to serve.
    let since = if life.waited.contains(&term) {
        serving
    } else {
        leader.elected
    };
    let (mut since, mut before) = (since.max(life.opened), leader.stalls);
    if let Some((at, stalls)) = life.heard.get(&term).filter(|(at, _)| *at >= since) {
        (since, before) = (*at, *stalls);
    }
    let stalled = stalls.saturating_sub(before);
    let mut due = since + ttl;
    if let Some((left_ms, marked)) = life.marked.get(&leader.server) {
        let left = Duration::from_millis(*left_ms);
        // A keep-alive after the mark removes it, as soon as that is committed.
        let known = *marked - life.ttl.saturating_sub(left);
        if since <= known.max(leader.elected) {
            let left = stretch(drift, stretch(drift, left));
            let listened = leader.elected + stretch(drift, grace(life.ttl));
            due = due.min((*marked + left).max(listened));
        }
    }
    due = due + stalled.min(life.ttl * 4);
    if stalled.is_zero() {
        return due;
    }
    // The leader heard nobody between a stall and its first moment of serving.
    due.max(stalled_at.max(serving) + stretch(drift, grace(life.ttl)))
}

fn stretch(drift: DriftBound, time: Duration) -> Duration {
    time + error_max(drift, time)
}

fn shrink(drift: DriftBound, time: Duration) -> Duration {
    time.saturating_sub(error_max(drift, time))
}

/// How far two clocks may drift apart in this time, rounded up.
fn error_max(drift: DriftBound, time: Duration) -> Duration {
    (time * drift.ppm + Duration::from_nanos(999_999)) / 1_000_000
}

fn violation(what: String) -> Violation {
    Violation {
        checker: "sessions_end_in_time",
        guarantee: "9: a group is led within a stated bound: a silent session ends at most TTL and the stated bound late",
        what,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_types::Cause;
    use quorate_types::{ClusterTime, Revision, SessionId, TraceId};

    const SESSION: SessionKey = SessionKey {
        id: SessionId(1),
        created: Revision(1),
    };

    fn ms(count: u64) -> Moment {
        Moment(count * 1_000_000)
    }

    fn entry(index: u64, events: Vec<Event>) -> AppliedEntry {
        AppliedEntry {
            index: LogIndex(index),
            term: Term(1),
            revision: Revision(index),
            cluster_time: ClusterTime(0),
            trace: TraceId(0),
            events,
        }
    }

    struct World {
        ends: Ends,
        index: u64,
    }

    impl World {
        fn new() -> Self {
            let mut ends = Ends::default();
            ends.on_elected(ms(0), 0, Term(1));
            ends.on_serving(ms(1), Term(1));
            let mut world = Self { ends, index: 0 };
            let session = SESSION;
            world
                .commit(
                    10,
                    vec![Event::SessionOpened {
                        session,
                        ttl_ms: 1_000,
                    }],
                )
                .unwrap();
            world
        }

        fn commit(&mut self, at: u64, events: Vec<Event>) -> Verdict {
            self.index += 1;
            self.ends.on_appended(ms(at), LogIndex(self.index), Term(1));
            self.ends.on_committed(ms(at), &entry(self.index, events))
        }
    }

    #[test]
    fn a_leader_that_goes_on_without_ending_a_silent_session_is_reported() {
        let mut world = World::new();
        assert!(world.commit(1_000, Vec::new()).is_ok());
        assert!(world.commit(1_100, Vec::new()).is_ok(), "noticed");
        assert!(world.commit(1_250, Vec::new()).is_err(), "and confirmed");
    }

    #[test]
    fn keep_alives_stalls_and_takeovers_put_the_end_off() {
        let mut world = World::new();
        world.ends.on_heard(ms(900), SESSION, Some(Term(1)));
        assert_eq!(world.commit(1_800, Vec::new()), Ok(()));
        world
            .ends
            .on_leader_step(ms(1_800), 0, Duration::from_millis(50));
        world
            .ends
            .on_leader_step(ms(3_800), 0, Duration::from_millis(50));
        // A pause is reported as trouble.
        world.ends.on_trouble(ms(3_800));
        assert_eq!(world.commit(3_900, Vec::new()), Ok(()));
        assert!(world.commit(4_060, Vec::new()).is_ok());
        world.ends.on_elected(ms(4_600), 0, Term(2));
        assert!(world.commit(5_500, Vec::new()).is_ok(), "noticed");
        assert!(world.commit(5_700, Vec::new()).is_err());
    }

    #[test]
    fn no_number_of_leaders_puts_an_end_off_by_more_than_half_a_ttl_and_a_second() {
        let mut world = World::new();
        for (term, at) in (2..).zip([600, 1_200, 1_800, 2_400]) {
            world.ends.on_elected(ms(at), 0, Term(term));
            // Appended by no known leader, so only the first rule applies.
            world.index += 1;
            let entry = entry(world.index, Vec::new());
            assert_eq!(
                world.ends.on_committed(ms(at), &entry),
                Ok(()),
                "at {at} ms"
            );
        }
        assert!(world.commit(2_600, Vec::new()).is_err());
        let mut world = World::new();
        world.ends.on_trouble(ms(2_000));
        assert!(
            world.commit(1_200, Vec::new()).is_ok(),
            "servers had other trouble"
        );
    }

    #[test]
    fn servers_that_are_lost_one_after_another_excuse_nothing() {
        let mut world = World::new();
        world.ends.on_loss(ms(200), ms(700), ms(10_700));
        assert!(world.commit(1_000, Vec::new()).is_ok());
        assert!(world.commit(2_600, Vec::new()).is_err());
        let mut world = World::new();
        world.ends.on_loss(ms(200), ms(700), ms(10_700));
        world.ends.on_loss(ms(900), ms(1_200), ms(11_200));
        let entry = entry(7, Vec::new());
        let verdict = world.ends.on_committed(ms(2_600), &entry);
        assert_eq!(verdict, Ok(()), "two were lost at once");
    }

    #[test]
    fn who_spoke_is_not_marked_unless_a_removed_member_heard_it() {
        let mut world = World::new();
        let life = world.ends.lives.get_mut(&SESSION).unwrap();
        (life.ttl, life.queued) = (Duration::from_secs(4), ms(5_000));
        assert!(world.ends.on_marked(ms(6_000), SESSION).is_err());
        world.ends.on_removed(ms(5_100));
        assert_eq!(world.ends.on_marked(ms(6_000), SESSION), Ok(()));
    }

    #[test]
    fn a_mark_counts_from_where_the_leaders_server_has_it() {
        let mut world = World::new();
        let life = world.ends.lives.get_mut(&SESSION).unwrap();
        life.marked.insert(7, (400, ms(620)));
        world.ends.on_elected(ms(700), 7, Term(1));
        world.ends.leaders.get_mut(&Term(1)).unwrap().server = 7;
        // 0.62 s + 0.4 s, stretched twice.
        assert!(world.commit(1_050, Vec::new()).is_ok());
        assert!(world.commit(1_060, Vec::new()).is_ok(), "noticed");
        assert!(world.commit(1_170, Vec::new()).is_err(), "and confirmed");
    }

    #[test]
    fn a_stall_before_a_leader_serves_gives_its_grace_when_it_does() {
        let mut world = World::new();
        let life = world.ends.lives.get_mut(&SESSION).unwrap();
        life.marked.insert(7, (400, ms(620)));
        let leader = Leader {
            server: 7,
            elected: ms(700),
            stalls: Duration::ZERO,
            serving: None,
        };
        let stall = (Duration::from_millis(1_400), ms(2_200));
        let due = |serving| {
            due(
                life,
                Term(2),
                leader,
                ms(serving),
                stall,
                DriftBound::default(),
            )
        };
        assert_eq!(due(800), due(2_200));
        assert!(due(2_500) >= ms(2_500 + 250) && due(2_500) < ms(2_500 + 260));
    }

    #[test]
    fn a_new_leader_that_ends_a_session_at_once_is_reported() {
        let mut world = World::new();
        world.ends.on_elected(ms(2_000), 0, Term(2));
        world.index += 1;
        world
            .ends
            .on_appended(ms(2_100), LogIndex(world.index), Term(2));
        let (session, cause) = (SESSION, Cause::Expired);
        let mut entry = entry(world.index, vec![Event::SessionEnded { session, cause }]);
        entry.term = Term(2);
        assert!(world.ends.on_committed(ms(2_110), &entry).is_err());
    }

    #[test]
    fn an_end_in_time_is_fine() {
        let mut world = World::new();
        let (session, cause) = (SESSION, Cause::Expired);
        assert!(
            world
                .commit(1_012, vec![Event::SessionEnded { session, cause }])
                .is_ok()
        );
        assert!(world.commit(9_000, Vec::new()).is_ok());
        assert!(world.commit(9_900, Vec::new()).is_ok());
        assert_eq!(world.ends.checked, 1);
    }
}
