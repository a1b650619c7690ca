//! One stream: its watches, its queue, and whose turn it is to catch up.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;

use super::{KvEvent, KvNotice, WatchKey};

/// Answers to a client's requests that may wait. Then the client is no longer read from.
pub(super) const ANSWERS_MAX: usize = 256;
/// From this many watches that are behind, a few with many events catch up first.
const CROWD: usize = 4;
/// A stream favours one watch per this many that are behind, which limits concurrent catch-ups.
const BEHIND_PER_FAVOURED: usize = 64;
/// Favoured watches share the reading and encoding, but each finishes later.
const FAVOURED_MAX: usize = 4;
/// How many recent watches are favoured together.
const RECENT_MAX: usize = 512;
/// How many pieces favoured watches get before the others get one.
const FAVOURED_PIECES: u32 = 256;

/// Evidence that a stream's watches miss their deadlines, which the server is not told.
#[derive(Debug, Default)]
struct Impatience {
    /// The newest watch that was cancelled while it waited. Older ones have longer deadlines.
    newest_cancelled: Option<WatchKey>,
    /// How many more watches are favoured newest first.
    turns_left: usize,
}

/// The watches of a piece that are still behind and have much to do, each list oldest first.
#[derive(Default)]
pub(super) struct Unfinished {
    /// They got many events.
    pub(super) busy: Vec<WatchKey>,
    /// The piece ended before their next revision, because another watch is further behind.
    pub(super) unreached: Vec<WatchKey>,
}

impl Unfinished {
    fn contains(&self, key: &WatchKey) -> bool {
        self.busy.binary_search(key).is_ok() || self.unreached.binary_search(key).is_ok()
    }
}

/// # Invariants
/// - The counts are those of the events in `queue`.
/// - For a watch in `behind`, everything in `queue` is older than what it will catch up on.
#[derive(Debug)]
pub(super) struct Stream<W> {
    pub(super) waker: W,
    /// Whether it was woken since its last `take`.
    pub(super) awake: bool,
    pub(super) watches: BTreeMap<i64, WatchKey>,
    pub(super) behind: BTreeSet<WatchKey>,
    /// Those of `behind` that began only a little in the past, as a lock's waiter does.
    pub(super) recent: BTreeSet<WatchKey>,
    /// The last watch that had its turn to catch up.
    turn: WatchKey,
    /// The watches that catch up while the others wait.
    favoured: Vec<WatchKey>,
    /// How many more scans `favoured` gets before the others have a turn.
    pieces_left: u32,
    impatience: Impatience,
    id_next: i64,
    pub(super) queue: VecDeque<KvNotice>,
    pub(super) queued_bytes: usize,
    pub(super) queued_events: usize,
    pub(super) answers: usize,
    /// The newest revision when the client asked for progress.
    pub(super) asked: Option<u64>,
}

impl<W> Stream<W> {
    pub(super) fn new(waker: W) -> Self {
        Self {
            waker,
            awake: false,
            watches: BTreeMap::new(),
            behind: BTreeSet::new(),
            recent: BTreeSet::new(),
            turn: WatchKey(0),
            favoured: Vec::new(),
            pieces_left: 0,
            impatience: Impatience::default(),
            id_next: 0,
            queue: VecDeque::new(),
            queued_bytes: 0,
            queued_events: 0,
            answers: 0,
            asked: None,
        }
    }

    /// Chooses the id of a new watch: the requested one, or for 0 the next free one, from 0. `None`
    /// if the requested one is taken.
    pub(super) fn choose_id(&mut self, asked: i64) -> Option<i64> {
        if asked != 0 {
            return (!self.watches.contains_key(&asked)).then_some(asked);
        }
        while self.watches.contains_key(&self.id_next) {
            self.id_next += 1;
        }
        self.id_next += 1;
        Some(self.id_next - 1)
    }

    pub(super) fn answer(&mut self, notice: KvNotice) {
        self.answers += 1;
        self.queue.push_back(notice);
    }

    /// The next watches to catch up, at most `most`, in turn.
    pub(super) fn next_behind(&mut self, most: usize) -> Vec<WatchKey> {
        self.favoured.retain(|key| self.behind.contains(key));
        if !self.favoured.is_empty() {
            return self.favoured.iter().take(most).copied().collect();
        }
        let after = (Bound::Excluded(self.turn), Bound::Unbounded);
        let keys: Vec<_> = self
            .behind
            .range(after)
            .chain(self.behind.range(..=self.turn))
            .take(most)
            .copied()
            .collect();
        if let Some(last) = keys.last() {
            self.turn = *last;
        }
        keys
    }

    pub(super) fn remove_behind(&mut self, key: WatchKey) {
        self.behind.remove(&key);
        self.recent.remove(&key);
    }

    /// Call this before a watch that its client has cancelled is removed.
    pub(super) fn note_cancel(&mut self, key: WatchKey) {
        if self.behind.contains(&key) && !self.favoured.contains(&key) {
            let Impatience {
                newest_cancelled,
                turns_left,
            } = &mut self.impatience;
            *newest_cancelled = (*newest_cancelled).max(Some(key));
            // If the crowd is too large for its deadlines, more are cancelled before these end.
            *turns_left = self.behind.len().max(*turns_left);
        }
    }

    /// Ends a piece, and decides which watches the next one is for.
    pub(super) fn end_piece(&mut self, unfinished: &Unfinished) {
        if self.favoured.is_empty() {
            self.favoured = self.choose_favoured(unfinished);
            self.pieces_left = FAVOURED_PIECES;
        } else {
            self.pieces_left -= 1;
            (self.favoured).retain(|key| self.pieces_left > 0 && unfinished.contains(key));
        }
    }

    /// Recent watches go first, since they need little. The others take turns if they are busy:
    /// side by side, hundreds would all miss their deadlines. The oldest go first, so that none
    /// starves. But while watches miss their deadlines, the newest do, which have most time left.
    fn choose_favoured(&mut self, Unfinished { busy, unreached }: &Unfinished) -> Vec<WatchKey> {
        if self.behind.len() < CROWD || (busy.is_empty() && unreached.is_empty()) {
            return Vec::new();
        }
        if (1..self.behind.len()).contains(&self.recent.len()) {
            // Each is favoured once, since it may turn out to have much to do.
            let recent = std::iter::from_fn(|| self.recent.pop_first());
            return recent.take(RECENT_MAX).collect();
        }
        let count = self.behind.len() / BEHIND_PER_FAVOURED;
        let count = if busy.is_empty() {
            1
        } else {
            count.clamp(1, FAVOURED_MAX)
        };
        let Impatience {
            newest_cancelled,
            turns_left,
        } = &mut self.impatience;
        let has_patient = self.behind.first() < newest_cancelled.as_ref();
        if *turns_left == 0 || has_patient || busy.is_empty() {
            return self.behind.iter().take(count).copied().collect();
        }
        *turns_left = turns_left.saturating_sub(count);
        busy.iter().rev().take(count).copied().collect()
    }

    /// The bytes and number of the events in the queue.
    pub(super) fn measure(&self) -> (usize, usize) {
        let events = self.queue.iter().flat_map(|notice| match notice {
            KvNotice::Events { events, .. } => events.as_slice(),
            _ => &[],
        });
        events.fold((0, 0), |(bytes, count), event| {
            (bytes + KvEvent::size_bytes(event), count + 1)
        })
    }
}
