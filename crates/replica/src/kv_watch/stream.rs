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
/// How many pieces they get before the others get one.
const FAVOURED_PIECES: u32 = 256;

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
    /// The last watch that had its turn to catch up.
    turn: WatchKey,
    /// The watches that catch up while the others wait.
    favoured: Vec<WatchKey>,
    /// How many more scans `favoured` gets before the others have a turn.
    pieces_left: u32,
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
            turn: WatchKey(0),
            favoured: Vec::new(),
            pieces_left: 0,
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
            return self.favoured.clone();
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

    /// Ends a piece. `busy` has the watches that got many events and are still behind, the oldest
    /// first.
    ///
    /// Side by side, hundreds of such watches would all miss their deadlines. The newest have the
    /// most time left.
    pub(super) fn end_piece(&mut self, busy: &[WatchKey]) {
        self.pieces_left = match self.favoured.is_empty() {
            false => self.pieces_left - 1,
            true if self.behind.len() >= CROWD => FAVOURED_PIECES,
            true => 0,
        };
        self.favoured.clear();
        if self.pieces_left > 0 {
            let count = (self.behind.len() / BEHIND_PER_FAVOURED).clamp(1, FAVOURED_MAX);
            self.favoured.extend(busy.iter().rev().take(count));
        }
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
