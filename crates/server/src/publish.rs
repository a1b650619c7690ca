//! Published versions of the state, and the ring of changes between them.
//!
//! Reads and streams never block apply: a reader holds a version, a stream a place in the ring. The
//! ring is bounded, also in time. A stream that falls out of it starts over from a version
//! (docs/internals/storage.md#published-versions). The ring itself is the replica crate's [`Feed`],
//! so that the simulator runs it, too.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use quorate_coord::{Event, Group, State};
use quorate_replica::{AppliedEntry, Feed, FeedLimits, Next, Place, Published};
use quorate_types::{
    Cause, ClusterTime, DirectiveSeq, GroupKey, GroupName, LogIndex, Phase, Revision, SessionId,
    SessionKey, WallTime,
};
use quorate_wire::api::{NodeDown, SessionDown};
use tokio::sync::{Notify, OnceCell, watch};

use self::deltas::{Delta, Source};
use crate::{lock, tasks};

pub(crate) mod deltas;
pub(crate) mod node_hub;
#[cfg(test)]
pub(crate) mod space;
mod tree_feed;
mod waiting;

use tree_feed::TreeFeed;
use waiting::Waiting;

/// Limits of the ring.
const RING: FeedLimits = FeedLimits {
    events_max: 262_144,
    batches_max: 16_384,
};

/// How long the ring keeps a change at least, unless it is full.
const KEPT: Duration = Duration::from_secs(10);

/// An immutable version of the state.
pub(crate) struct Version {
    pub(crate) state: State,
    pub(crate) applied: LogIndex,
    /// Cluster time and wall time at the last command of a caller.
    clocks: Option<Clocks>,
}

/// Cluster time, and the wall time at the same moment.
pub(crate) type Clocks = (ClusterTime, WallTime);

impl Version {
    /// Estimates the current cluster time, not that of the last command, to show people how long
    /// ago something was.
    pub(crate) fn cluster_time_now(&self) -> ClusterTime {
        let then = self.state.cluster_time();
        self.clocks.map_or(then, |(cluster_time, wall)| {
            let since_ms = crate::clock::wall().0.saturating_sub(wall.0);
            then.max(cluster_time.plus_ms(since_ms))
        })
    }

    /// Estimates the time left until `end`. `None` before a caller's first command, when the estimate
    /// would never shrink.
    pub(crate) fn ms_until(&self, end: ClusterTime) -> Option<u64> {
        self.clocks.map(|_| end.ms_since(self.cluster_time_now()))
    }
}

/// Batches with more events than this are indexed and freed where no other task has to wait. So is
/// a version of which the next one has deleted more keys.
const LARGE_EVENTS: usize = 10_000;

/// The changes from one version to the next that nodes or watchers of groups must hear of.
pub(crate) struct Batch {
    pub(crate) applied: Vec<AppliedEntry>,
    events: usize,
    /// Users or roles changed, so every stream must check its caller again.
    changes_rights: bool,
    /// The deleted groups, from before this batch.
    deleted: HashMap<GroupKey, Source>,
    /// Their contenders.
    dismissed: Vec<(SessionKey, GroupName)>,
    sessions: OnceLock<BySession>,
    deltas: OnceCell<Vec<Delta>>,
}

type BySession = foldhash::HashMap<SessionKey, Told>;

/// A batch's events for one session.
#[derive(Default)]
struct Told {
    /// Positions (entry, event) of its directives.
    directives: Vec<(usize, usize)>,
    /// Whether the session ended.
    ended: bool,
    /// The deleted groups in which it contended.
    deleted: Vec<GroupName>,
}

/// Data replaced by a large change. Dropping it may take long.
pub(crate) struct Retired {
    _version: Arc<Version>,
    _batches: Vec<Arc<Batch>>,
}

/// Publishes versions.
///
/// # Invariants
/// - The version and the ring change together under the ring's lock, so that a stream that takes
///   both misses nothing.
pub(crate) struct Publisher {
    version: ArcSwap<Version>,
    before_compaction: ArcSwapOption<Version>,
    ring: Mutex<Feed<Arc<Batch>>>,
    applied: watch::Sender<(LogIndex, Revision)>,
    /// Notified when the ring changes. Writes of keys leave it alone.
    ring_changed: Notify,
    /// When steps of operations, and shards, were last assigned to nodes.
    assigned: watch::Sender<[Revision; 2]>,
    waiting: Waiting,
    tree: TreeFeed,
}

impl Publisher {
    pub(crate) fn new(state: State, clocks: Option<Clocks>) -> Self {
        let applied = state.applied().0;
        let revision = state.revision();
        Self {
            ring_changed: Notify::new(),
            assigned: watch::Sender::new(assigned_at(&state)),
            version: ArcSwap::from_pointee(Version {
                state,
                applied,
                clocks,
            }),
            before_compaction: ArcSwapOption::empty(),
            ring: Mutex::new(Feed::new(RING)),
            applied: watch::Sender::new((applied, revision)),
            waiting: Waiting::default(),
            tree: TreeFeed::default(),
        }
    }

    /// The newest version.
    pub(crate) fn version(&self) -> Arc<Version> {
        self.version.load_full()
    }

    /// The version that the first compaction since the last call has replaced. It may have changes
    /// that synced watches have yet to get, and that no later version has.
    pub(crate) fn take_before_compaction(&self) -> Option<Arc<Version>> {
        self.before_compaction.swap(None)
    }

    /// The newest version, and the place in the ring right after it.
    pub(crate) fn subscribe(&self) -> (Arc<Version>, Place) {
        let ring = lock(&self.ring);
        (self.version.load_full(), ring.end())
    }

    pub(crate) fn at(&self, place: Place) -> Next<Arc<Batch>> {
        lock(&self.ring).at(place)
    }

    /// Waits for the batch at a place; `None` if the stream has fallen out of the ring.
    pub(crate) async fn next(&self, place: &mut Place) -> Option<Arc<Batch>> {
        loop {
            // Before looking, so that a later publication ends the wait.
            let changed = self.ring_changed.notified();
            match self.at(*place) {
                Next::Batch(batch) => {
                    *place = place.next();
                    return Some(batch);
                }
                Next::Lagged => return None,
                Next::Pending => changed.await,
            }
        }
    }

    /// Frees the changes that streams had this long to take, so that a server at rest has no
    /// memory of its last hundred thousand elections.
    pub(crate) async fn forget_forever(&self) {
        let mut old = lock(&self.ring).end();
        loop {
            tokio::time::sleep(KEPT).await;
            let (batches, end) = {
                let mut ring = lock(&self.ring);
                (ring.forget_until(old), ring.end())
            };
            old = end;
            // Freeing them may take long, and nobody waits for it.
            let _ = tasks::spawn_blocking(|| drop(batches)).await;
        }
    }

    /// A receiver that is notified of every new version.
    pub(crate) fn changes(&self) -> watch::Receiver<(LogIndex, Revision)> {
        self.applied.subscribe()
    }

    /// A receiver that is notified of versions that assign steps or shards to nodes.
    pub(crate) fn assignments(&self) -> watch::Receiver<[Revision; 2]> {
        self.assigned.subscribe()
    }

    /// Waits for a version that includes `index` and `revision`.
    pub(crate) async fn reached(&self, index: LogIndex, revision: Revision) -> Arc<Version> {
        if let Some(applied) = self.waiting.until(index, || self.version().applied) {
            let _ = applied.await; // an error means that the server stops
        }
        let version = self.version();
        if version.state.revision() >= revision {
            return version;
        }
        let mut changes = self.changes();
        let reached = changes.wait_for(|(_, at)| *at >= revision).await;
        drop(reached.expect("self holds the sender"));
        self.version()
    }

    /// Publishes a version. Only the step thread calls this; it must have the result dropped on
    /// another thread.
    pub(crate) fn publish(&self, mut published: Published) -> Option<Retired> {
        let tree_events = TreeFeed::extract(&mut published.applied);
        let applied = published.state.applied().0;
        let revision = published.state.revision();
        let keys = key_count(&published.state);
        let assigned = assigned_at(&published.state);
        let batch = Batch::of(
            published.applied,
            &self.version.load().state,
            &published.state,
        );
        let compacts =
            published.state.kv().own_compacted() > self.version.load().state.kv().own_compacted();
        if compacts && !published.reset && self.before_compaction.load().is_none() {
            self.before_compaction.store(Some(self.version()));
        }
        let changes_ring = published.reset || batch.is_some();
        let retired = {
            let mut ring = lock(&self.ring);
            let before = self.version.load().clocks;
            let version = Arc::new(Version {
                state: published.state,
                applied,
                clocks: published.clocks.or(before),
            });
            let before =
                (self.tree).add(tree_events, published.reset, || self.version.swap(version));
            let deleted_keys = key_count(&before.state).saturating_sub(keys);
            let is_large = published.reset
                || deleted_keys > LARGE_EVENTS as u64
                || batch.as_ref().is_some_and(Batch::is_large);
            let batches = match batch {
                // The changes are not known: all earlier places become `Lagged`.
                _ if published.reset => ring.reset(),
                Some(batch) => {
                    let events = batch.events;
                    ring.push(Arc::new(batch), events)
                }
                None => Vec::new(),
            };
            (is_large || batches.iter().any(|batch| batch.is_large())).then_some(Retired {
                _version: before,
                _batches: batches,
            })
        };
        self.waiting.wake(applied);
        self.applied.send_replace((applied, revision));
        if changes_ring {
            self.ring_changed.notify_waiters();
        }
        self.assigned
            .send_if_modified(|known| std::mem::replace(known, assigned) != assigned);
        retired
    }
}

/// Keys and znodes.
fn key_count(state: &State) -> u64 {
    state.kv().key_count() + state.tree().count() as u64
}

fn assigned_at(state: &State) -> [Revision; 2] {
    [state.operations().ordered_at(), state.shards().changed_at()]
}

impl Batch {
    /// `None` if no stream needs to hear of these entries, as with writes of keys and new leases.
    fn of(mut applied: Vec<AppliedEntry>, before: &State, after: &State) -> Option<Self> {
        let is_news =
            |event: &Event| !matches!(event, Event::SessionOpened { .. } | Event::Recorded { .. });
        applied.retain(|entry| entry.events.iter().any(is_news));
        applied.shrink_to_fit();
        let changes_rights = before.auth().revision() != after.auth().revision()
            || before.auth().is_enabled() != after.auth().is_enabled();
        let deleted = deltas::before_deletion(&applied, before);
        let groups = deleted.keys().filter_map(|key| before.group(&key.name));
        let dismissed = groups.flat_map(|group| {
            let sessions = group.contenders.keys().filter_map(|id| before.session(*id));
            sessions.map(|session| (session.key, group.key.name.clone()))
        });
        (changes_rights || !applied.is_empty()).then_some(Self {
            events: applied.iter().map(|entry| entry.events.len()).sum(),
            dismissed: dismissed.collect(),
            deleted,
            applied,
            changes_rights,
            sessions: OnceLock::new(),
            deltas: OnceCell::new(),
        })
    }

    pub(crate) fn is_large(&self) -> bool {
        self.events > LARGE_EVENTS
    }

    /// Runs work on all events. If that takes long, other tasks of this thread move to another one.
    fn visit<T>(&self, work: impl FnOnce() -> T) -> T {
        match self.is_large() {
            true => tokio::task::block_in_place(work),
            false => work(),
        }
    }

    /// The changes for watchers. One computes them, and the others wait without taking a thread.
    pub(crate) async fn deltas(&self) -> &[Delta] {
        let compute = || async { self.visit(|| deltas::of(&self.applied, self.deleted.clone())) };
        self.deltas.get_or_init(compute).await
    }

    /// The revision of its last change.
    pub(crate) fn revision(&self) -> Revision {
        self.applied
            .last()
            .map_or(Revision::ZERO, |entry| entry.revision)
    }

    fn sessions(&self) -> &BySession {
        self.sessions
            .get_or_init(|| self.visit(|| by_session(&self.applied, &self.dismissed)))
    }

    fn told(&self, session: SessionKey) -> Option<&Told> {
        self.sessions().get(&session)
    }

    /// The session's directive at a position among its own, so that a stream need not read all
    /// events.
    pub(crate) fn directive(
        &self,
        session: SessionKey,
        position: usize,
    ) -> Option<(DirectiveSeq, SessionDown)> {
        let (entry, event) = *self.told(session)?.directives.get(position)?;
        match &self.applied[entry].events[event] {
            Event::Directive { directive, .. } => {
                let message = NodeDown::Directive(directive.into());
                Some((directive.seq, SessionDown::Plain(message)))
            }
            Event::ReplicaDirective { seq, directive, .. } => {
                Some((*seq, SessionDown::Replica(*seq, directive.as_ref().clone())))
            }
            other => unreachable!("{other:?} was indexed as a directive"),
        }
    }

    /// The groups of a session that this batch deletes.
    pub(crate) fn deleted_groups(&self, session: SessionKey) -> &[GroupName] {
        self.told(session).map_or(&[], |told| &told.deleted)
    }

    /// Whether a session ended in this batch.
    pub(crate) fn ended(&self, session: SessionKey) -> bool {
        self.told(session).is_some_and(|told| told.ended)
    }
}

fn by_session(applied: &[AppliedEntry], dismissed: &[(SessionKey, GroupName)]) -> BySession {
    let mut sessions = BySession::default();
    for (session, group) in dismissed {
        (sessions.entry(*session).or_default().deleted).push(group.clone());
    }
    for (at, entry) in applied.iter().enumerate() {
        for (position, event) in entry.events.iter().enumerate() {
            match event {
                Event::Directive { session, .. } | Event::ReplicaDirective { session, .. } => {
                    let told = sessions.entry(*session).or_default();
                    told.directives.push((at, position));
                }
                Event::SessionEnded { session, .. } => {
                    sessions.entry(*session).or_default().ended = true;
                }
                _ => {}
            }
        }
    }
    sessions
}

/// Whether a database's primary goes on although its agent's session has expired. Its healthy
/// replicas then answer no poll.
pub(crate) fn serves_without_agent(state: &State, group: &Group) -> bool {
    let is_healthy = |id: &SessionId| {
        let node = state.session(*id).and_then(|session| session.node.as_ref());
        node.is_some_and(|node| state.nodes().outage_of(node).is_none())
    };
    let last_led = (group.history.iter()).rfind(|past| past.activated_at.is_some());
    (state.shards().is_database(group) && group.phase == Phase::Polling)
        && last_led.is_some_and(|past| past.cause == Cause::Expired)
        && group.tenure.as_ref().is_some_and(|poll| {
            poll.asked.values().all(Option::is_none) && poll.asked.keys().any(is_healthy)
        })
}

#[cfg(test)]
pub(crate) mod tests {
    use quorate_types::{Term, TraceId};

    use super::*;

    pub(super) fn session(id: u64) -> SessionKey {
        SessionKey {
            id: SessionId(id),
            created: Revision(1),
        }
    }

    pub(super) fn ended(id: u64) -> Event {
        Event::SessionEnded {
            session: session(id),
            cause: Cause::Closed,
        }
    }

    pub(crate) fn applied(index: u64, events: Vec<Event>) -> Published {
        let mut state = State::new();
        state.note_applied(LogIndex(index), Term(1));
        let entry = AppliedEntry {
            index: LogIndex(index),
            term: Term(1),
            revision: Revision(index),
            cluster_time: ClusterTime::ZERO,
            trace: TraceId(0),
            events,
        };
        Published {
            state,
            applied: vec![entry],
            reset: false,
            clocks: None,
        }
    }

    #[test]
    fn a_place_taken_with_a_version_misses_nothing_and_repeats_nothing() {
        let publisher = Publisher::new(State::new(), None);
        publisher.publish(applied(1, vec![ended(1)]));
        let (version, place) = publisher.subscribe();
        assert_eq!(version.applied, LogIndex(1));
        assert!(matches!(publisher.at(place), Next::Pending));
        publisher.publish(applied(2, vec![ended(2)]));
        let Next::Batch(batch) = publisher.at(place) else {
            panic!("the batch is not there")
        };
        assert_eq!(batch.applied[0].index, LogIndex(2));
    }

    #[test]
    fn writes_of_keys_and_new_leases_wake_no_stream() {
        let publisher = Publisher::new(State::new(), None);
        let ((_, place), assignments) = (publisher.subscribe(), publisher.assignments());
        let (session, ttl_ms) = (session(1), 1_000);
        publisher.publish(applied(1, Vec::new()));
        publisher.publish(applied(2, vec![Event::SessionOpened { session, ttl_ms }]));
        assert_eq!(publisher.version().applied, LogIndex(2));
        assert!(matches!(publisher.at(place), Next::Pending));
        assert!(!assignments.has_changed().unwrap());
    }

    #[test]
    fn the_version_before_a_large_deletion_is_left_to_another_thread() {
        for (keys, is_retired) in [(LARGE_EVENTS, false), (LARGE_EVENTS + 1, true)] {
            let mut space = space::Space::default();
            (1..keys).for_each(|key| space.apply(space::put(&key.to_string(), "")));
            space.put("last", "");
            let retired = space.publisher.publish(applied(1 << 20, Vec::new()));
            assert_eq!(retired.is_some(), is_retired);
        }
    }

    #[test]
    fn cluster_time_goes_on_while_nobody_asks_for_anything() {
        let publisher = Publisher::new(State::new(), None);
        let mut asked = applied(3, Vec::new());
        let minute_ago = WallTime(crate::clock::wall().0 - 60_000);
        asked.clocks = Some((ClusterTime(3_000), minute_ago));
        publisher.publish(asked);
        publisher.publish(applied(4, Vec::new()));
        let now = publisher.version().cluster_time_now().0;
        assert!((63_000..64_000).contains(&now), "{now}");
    }

    #[test]
    fn who_falls_out_of_the_ring_is_told_and_so_is_everybody_after_a_reset() {
        let publisher = Publisher::new(State::new(), None);
        let (_, place) = publisher.subscribe();
        let session = session(1);
        let many = vec![Event::SessionRevoked { session }; RING.events_max / 2 + 1];
        publisher.publish(applied(1, many.clone()));
        assert!(matches!(publisher.at(place), Next::Batch(_)));
        publisher.publish(applied(2, many));
        assert!(matches!(publisher.at(place), Next::Lagged));
        let (_, end) = publisher.subscribe();
        publisher.publish(Published {
            reset: true,
            ..applied(9, Vec::new())
        });
        assert!(matches!(publisher.at(end), Next::Lagged));
        let (version, fresh) = publisher.subscribe();
        assert_eq!(version.applied, LogIndex(9));
        assert!(matches!(publisher.at(fresh), Next::Pending));
    }

    #[tokio::test]
    async fn waiting_for_a_version_ends_when_it_is_published() {
        let publisher = Arc::new(Publisher::new(State::new(), None));
        let waiting = {
            let publisher = Arc::clone(&publisher);
            tokio::spawn(
                async move { publisher.reached(LogIndex(3), Revision::ZERO).await.applied },
            )
        };
        for index in 1..=3 {
            publisher.publish(applied(index, Vec::new()));
        }
        assert_eq!(waiting.await.unwrap(), LogIndex(3));
    }
}
