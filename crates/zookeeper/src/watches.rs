//! The watches of all connections of one server. They are not replicated: a client sets them again
//! when it reconnects.
//!
//! One table serves all connections, so a write costs only as much as the watches that it fires.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use quorate_coord::Event;
use quorate_coord::tree::{Acl, ChangeKind, Path, TreeChange, Zxid, parent_of};
use quorate_types::SessionId;

use crate::wire::{EventKind, WatchEvent, WatchKind};

/// A connection with more unsent events is closed, since its client reads too slowly. The end of a
/// session with many ephemeral znodes must fit.
const UNSENT_EVENTS_MAX: usize = 1 << 18;

/// Identifies a connection while its server runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// The watches of one connection on one path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Modes(u8);

impl Modes {
    const NONE: Self = Self(0);
    pub(crate) const DATA: Self = Self(1);
    pub(crate) const CHILDREN: Self = Self(2);
    pub(crate) const PERSISTENT: Self = Self(4);
    pub(crate) const RECURSIVE: Self = Self(8);
    const ALL: Self = Self(15);

    const fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    fn meets(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl From<WatchKind> for Modes {
    fn from(kind: WatchKind) -> Self {
        match kind {
            WatchKind::Children => Self::CHILDREN,
            WatchKind::Data => Self::DATA,
            WatchKind::Any => Self::ALL,
            WatchKind::Persistent => Self::PERSISTENT,
            WatchKind::Recursive => Self::RECURSIVE,
        }
    }
}

/// An event that its connection has yet to send.
#[derive(Clone, Debug)]
pub(crate) struct Fired {
    pub(crate) event: WatchEvent,
    /// Who may hear of it. The watch is used up either way, as in ZooKeeper.
    pub(crate) acl: Arc<[Acl]>,
}

#[derive(Debug, Default)]
struct Watcher {
    paths: BTreeSet<Path>,
    unsent: VecDeque<Fired>,
    has_missed_events: bool,
}

/// Pass it the events of each version before any connection sees that version, and then advance the
/// connections that [`take_woken`](Self::take_woken) names.
///
/// # Invariants
/// - A watcher's `paths` are those under which `by_path` lists it, with at least one mode.
/// - `recursive` counts the entries with that mode.
#[derive(Debug, Default)]
pub struct Watches {
    by_path: BTreeMap<Path, BTreeMap<ConnectionId, Modes>>,
    watchers: BTreeMap<ConnectionId, Watcher>,
    /// To close a connection as soon as its session has ended or moved.
    sessions: BTreeSet<(SessionId, ConnectionId)>,
    recursive: usize,
    woken: BTreeSet<ConnectionId>,
}

impl Watches {
    /// Fires the watches that an event of apply concerns.
    pub fn note(&mut self, event: &Event) {
        match event {
            Event::TreeChanged(change) if !self.by_path.is_empty() => self.note_change(change),
            &Event::TreeSessionLeft { session } => {
                let first = Bound::Included((session, ConnectionId(0)));
                let last = Bound::Included((session, ConnectionId(u64::MAX)));
                let served = self.sessions.range((first, last));
                self.woken.extend(served.map(|(_, connection)| connection));
            }
            _ => {}
        }
    }

    /// The changes up to the next version are unknown, as after a snapshot. Connections with watches
    /// close; their clients set the watches again, which reports what they missed.
    pub fn note_gap(&mut self) {
        for watcher in self.watchers.values_mut() {
            watcher.has_missed_events |= !watcher.paths.is_empty();
        }
        (self.woken).extend(self.sessions.iter().map(|(_, connection)| connection));
    }

    /// The connections that have something to do.
    pub fn take_woken(&mut self) -> BTreeSet<ConnectionId> {
        std::mem::take(&mut self.woken)
    }

    /// How many paths are watched, once for each connection that watches them.
    #[must_use]
    pub fn count(&self) -> usize {
        let watchers = self.watchers.values();
        watchers.map(|watcher| watcher.paths.len()).sum()
    }

    /// How many paths one connection watches.
    #[must_use]
    pub fn count_of(&self, connection: ConnectionId) -> usize {
        (self.watchers.get(&connection)).map_or(0, |watcher| watcher.paths.len())
    }

    fn note_change(&mut self, change: &TreeChange) {
        let lasting = Modes::PERSISTENT.or(Modes::RECURSIVE);
        let (kind, modes) = match change.kind {
            ChangeKind::Created => (EventKind::Created, Modes::DATA),
            ChangeKind::DataSet => (EventKind::DataChanged, Modes::DATA),
            ChangeKind::Deleted => (EventKind::Deleted, Modes::DATA.or(Modes::CHILDREN)),
            ChangeKind::AclSet => return,
        };
        let mut hit = self.hit(&change.path, modes.or(lasting));
        let mut below = &*change.path;
        while self.recursive > 0
            && below != "/"
            && let Some(ancestor) = parent_of(below)
        {
            hit.append(&mut self.hit(ancestor, Modes::RECURSIVE));
            below = ancestor;
        }
        self.deliver(&hit, change.zxid, (kind, &change.path), change.acl());
        if let Some((parent, acl)) = parent_of(&change.path).zip(change.parent_acl()) {
            let hit = self.hit(parent, Modes::CHILDREN.or(Modes::PERSISTENT));
            self.deliver(&hit, change.zxid, (EventKind::ChildrenChanged, parent), acl);
        }
    }

    /// The connections with one of these watches on a path. Removes those that fire once.
    fn hit(&mut self, path: &str, modes: Modes) -> BTreeSet<ConnectionId> {
        let watching = self.by_path.get(path).into_iter().flatten();
        let hit = watching.filter(|(_, has)| has.meets(modes));
        let hit = BTreeSet::from_iter(hit.map(|(connection, _)| *connection));
        let once = modes.without(Modes::PERSISTENT).without(Modes::RECURSIVE);
        for connection in &hit {
            self.remove(*connection, path, once);
        }
        hit
    }

    fn deliver(
        &mut self,
        to: &BTreeSet<ConnectionId>,
        zxid: Zxid,
        (kind, path): (EventKind, &str),
        acl: &Arc<[Acl]>,
    ) {
        if to.is_empty() {
            return;
        }
        let (path, acl) = (path.into(), Arc::clone(acl));
        let event = WatchEvent { zxid, kind, path };
        let fired = Fired { event, acl };
        for connection in to {
            let watcher = self.watchers.entry(*connection).or_default();
            watcher.has_missed_events |= watcher.unsent.len() >= UNSENT_EVENTS_MAX;
            if !watcher.has_missed_events {
                watcher.unsent.push_back(fired.clone());
            }
        }
        self.woken.extend(to);
    }

    pub(crate) fn attach(&mut self, connection: ConnectionId, session: SessionId) {
        self.sessions.insert((session, connection));
    }

    pub(crate) fn forget(&mut self, connection: ConnectionId, session: SessionId) {
        self.sessions.remove(&(session, connection));
        let watcher = self.watchers.remove(&connection);
        for path in watcher.unwrap_or_default().paths {
            self.remove(connection, &path, Modes::ALL);
        }
    }

    pub(crate) fn add(&mut self, connection: ConnectionId, path: &Path, mode: Modes) {
        let watching = self.by_path.entry(Arc::clone(path)).or_default();
        let modes = watching.entry(connection).or_default();
        self.recursive += usize::from(mode.without(*modes).meets(Modes::RECURSIVE));
        *modes = modes.or(mode);
        let watcher = self.watchers.entry(connection).or_default();
        watcher.paths.insert(Arc::clone(path));
    }

    pub(crate) fn has(&self, connection: ConnectionId, path: &str, modes: Modes) -> bool {
        let watching = self.by_path.get(path);
        (watching.and_then(|watching| watching.get(&connection)))
            .is_some_and(|has| has.meets(modes))
    }

    /// Says whether there was such a watch.
    pub(crate) fn remove(&mut self, connection: ConnectionId, path: &str, modes: Modes) -> bool {
        let Some(watching) = self.by_path.get_mut(path) else {
            return false;
        };
        let Some(has) = watching.get_mut(&connection) else {
            return false;
        };
        let had = std::mem::replace(has, has.without(modes));
        self.recursive -= usize::from(had.without(*has).meets(Modes::RECURSIVE));
        if *has == Modes::NONE {
            watching.remove(&connection);
            if watching.is_empty() {
                self.by_path.remove(path);
            }
            if let Some(watcher) = self.watchers.get_mut(&connection) {
                watcher.paths.remove(path);
            }
        }
        had.meets(modes)
    }

    pub(crate) fn has_missed_events(&self, connection: ConnectionId) -> bool {
        (self.watchers.get(&connection)).is_some_and(|watcher| watcher.has_missed_events)
    }

    pub(crate) fn has_unsent(&self, connection: ConnectionId) -> bool {
        (self.watchers.get(&connection)).is_some_and(|watcher| !watcher.unsent.is_empty())
    }

    /// A connection's next event, unless it is of a transaction after `through`.
    pub(crate) fn pop(&mut self, connection: ConnectionId, through: Zxid) -> Option<Fired> {
        let unsent = &mut self.watchers.get_mut(&connection)?.unsent;
        unsent.pop_front_if(|fired| fired.event.zxid <= through)
    }
}
