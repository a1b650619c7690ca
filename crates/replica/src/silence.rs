//! What every replica, leader or not, remembers about silent sessions: when it applied each silence
//! mark, and which sessions sent keep-alives here (protocol, section 2, silence marks). In memory
//! only: after a restart or a snapshot, marks count from then.

use std::collections::BTreeMap;
use std::collections::btree_map::Iter;
use std::iter::Peekable;
use std::time::Duration;

use quorate_coord::{Session, State};
use quorate_types::{DriftBound, SessionKey, Term, Time};

/// Whose session it is, and so how often it speaks.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Speaker {
    Node,
    Lease,
    ZooKeeper,
}

impl Speaker {
    pub(crate) fn of(session: &Session, state: &State) -> Self {
        match session.node {
            Some(_) => Self::Node,
            None if state.tree().client(session.key.id).is_some() => Self::ZooKeeper,
            None => Self::Lease,
        }
    }

    /// Its session is marked after this much silence.
    pub(crate) fn silence_max(self, ttl: Duration) -> Duration {
        let half = ttl / 2;
        match self {
            // They ping after a third. A mark would run out while there is no quorum, and
            // ZooKeeper's users count on their sessions to outlast that.
            Self::ZooKeeper => half,
            // etcd's Go client rounds a third of the TTL up to the next 500 ms. Without the slack,
            // each of its keep-alives would wait for a commit.
            Self::Lease if (1..4).contains(&ttl.as_secs()) => half + Duration::from_millis(250),
            Self::Node | Self::Lease => half.min(Duration::from_secs(5)),
        }
    }
}

/// How long a session gets to speak after a stall or a change of leader: `min(TTL/4, 250 ms)`.
pub(crate) fn grace(ttl: Duration) -> Duration {
    (ttl / 4).min(Duration::from_millis(250))
}

/// Whether a session that spoke then is not to be marked yet.
pub(crate) fn is_lately(spoke_at: Time, session: &Session, state: &State, now: Time) -> bool {
    let ttl = Duration::from_millis(session.ttl_ms);
    now.since(spoke_at) < Speaker::of(session, state).silence_max(ttl)
}

/// Times of sessions, looked up in the order of the sessions. A new leader does that for 100,000 of
/// them, and one walk through the map takes a fraction of the time.
pub(crate) struct InOrder<'a>(Peekable<Iter<'a, SessionKey, Time>>);

impl<'a> InOrder<'a> {
    pub(crate) fn new(times: &'a BTreeMap<SessionKey, Time>) -> Self {
        Self(times.iter().peekable())
    }

    pub(crate) fn get(&mut self, session: SessionKey) -> Option<Time> {
        while self.0.next_if(|(known, _)| **known < session).is_some() {}
        let found = self.0.next_if(|(known, _)| **known == session);
        found.map(|(_, at)| *at)
    }
}

/// One replica's memory of silence.
///
/// # Invariants
/// - `marked` has exactly the sessions that are marked in the state.
#[derive(Debug)]
pub(crate) struct Silence {
    drift: DriftBound,
    /// When the time left by each mark runs out. It counts from when this replica applied the mark,
    /// or loaded a state with it, which is never before the leader appended it.
    marked: BTreeMap<SessionKey, Time>,
    /// When each session last sent a keep-alive to this server.
    spoken: BTreeMap<SessionKey, Time>,
    /// The newest term whose leader got `spoken`.
    told: Term,
}

impl Silence {
    /// Starts from a state loaded at `now`. It is unknown how old its marks are, so they count from
    /// now.
    pub(crate) fn from_state(drift: DriftBound, state: &State, now: Time) -> Self {
        let mut silence = Self {
            drift,
            marked: BTreeMap::new(),
            spoken: BTreeMap::new(),
            told: Term::ZERO,
        };
        silence.replaced(state, now);
        silence
    }

    pub(crate) fn replaced(&mut self, state: &State, now: Time) {
        let marked = state.sessions().iter().filter_map(|found| {
            let left = self.drift.stretch(Duration::from_millis(found.silent_ms?));
            Some((found.key, now + left))
        });
        // Even for sessions known before: the mark may be a newer one.
        self.marked = marked.collect();
        self.spoken.retain(|key, _| lives(state, *key));
    }

    pub(crate) fn has_marks(&self) -> bool {
        !self.marked.is_empty()
    }

    /// A mark was applied, with this much time left. A renewed mark does not give back time that
    /// has passed, because its entry may be old.
    pub(crate) fn marked(&mut self, session: SessionKey, left: Duration, now: Time) {
        let until = now + self.drift.stretch(left);
        let noted = self.marked.entry(session).or_insert(until);
        *noted = until.min(*noted);
    }

    /// A mark was removed, or its session ended or was revoked.
    pub(crate) fn unmarked(&mut self, session: SessionKey) {
        self.marked.remove(&session);
    }

    pub(crate) fn ended(&mut self, session: SessionKey) {
        self.marked.remove(&session);
        self.spoken.remove(&session);
    }

    /// When the sessions' marks run out, as counted here.
    pub(crate) fn marks(&self) -> InOrder<'_> {
        InOrder::new(&self.marked)
    }

    /// When sessions last sent a keep-alive to this server.
    pub(crate) fn spoken(&self) -> InOrder<'_> {
        InOrder::new(&self.spoken)
    }

    /// A session sent a keep-alive to this server.
    pub(crate) fn spoke(&mut self, session: SessionKey, state: &State, now: Time) {
        // Only sessions in the state, so that the map stays bounded.
        if lives(state, session) {
            self.spoken.insert(session, now);
        }
    }

    /// The sessions that spoke here recently enough not to be marked, and how long ago, for the
    /// leader of this term. Empty from the second call on.
    pub(crate) fn tell(&mut self, term: Term, state: &State, now: Time) -> Vec<(SessionKey, u64)> {
        if term <= self.told {
            return Vec::new();
        }
        self.told = term;
        let spoken = self.spoken.iter().filter_map(|(session, at)| {
            let found = state.session(session.id);
            found.filter(|found| found.key == *session && is_lately(*at, found, state, now))?;
            let age_ms = now.since(*at).as_millis();
            Some((*session, u64::try_from(age_ms).unwrap_or(u64::MAX)))
        });
        spoken.collect()
    }

    pub(crate) fn check_invariants(&self, state: &State) {
        let marked = state
            .sessions()
            .iter()
            .filter(|found| found.silent_ms.is_some());
        assert!(
            marked
                .map(|found| found.key)
                .eq(self.marked.keys().copied()),
            "the remembered marks differ from those in the state"
        );
    }
}

fn lives(state: &State, session: SessionKey) -> bool {
    state
        .session(session.id)
        .is_some_and(|found| found.key == session)
}
