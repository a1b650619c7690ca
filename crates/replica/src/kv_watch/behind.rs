//! The watches of a stream that are behind, and whose turn it is to catch up.
//!
//! A stream catches up in pieces: each is one bounded scan of the history, for a group of watches.
//! A watch is *busy* if its last piece gave it many events, and otherwise *quiet*. Pieces alternate
//! between the two kinds, so long replays do not starve a quiet watch, such as a lock's waiter.
//!
//! Quiet watches share a scan. It begins with the one that has waited longest, and takes along all
//! that it passes; if it began with the one furthest behind, new replays could reset it for ever.
//! Every other quiet piece goes to the watches that are least behind, which need little.
//!
//! Busy watches catch up a few at a time, because hundreds that advanced together would all miss
//! their deadlines.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::WatchKey;

/// From this many busy watches, a few are favoured: they catch up while the others wait.
const CROWD: usize = 4;
/// One watch is favoured for this many busy ones.
const BUSY_PER_FAVOURED: usize = 64;
/// Favoured watches share the reading and encoding, but each finishes later.
const FAVOURED_MAX: usize = 4;
/// After this many pieces for the favoured watches, the other busy watches get one.
const FAVOURED_PIECES: u32 = 256;

/// Watches that take turns in groups.
#[derive(Debug, Default)]
struct Rotation {
    /// With the value of [`Behind::pieces`] when each came.
    keys: BTreeMap<WatchKey, u64>,
    last_served: Option<WatchKey>,
}

impl Rotation {
    fn next_group(&mut self, most: usize) -> Vec<WatchKey> {
        let start = self.last_served.map_or(Bound::Unbounded, Bound::Excluded);
        let rotated = self.keys.range((start, Bound::Unbounded)).chain(&self.keys);
        let group = Vec::from_iter(rotated.take(most.min(self.keys.len())).map(|(key, _)| *key));
        self.last_served = group.last().copied();
        group
    }
}

/// # Invariants
/// - No watch is in both `quiet` and `busy`.
#[derive(Debug, Default)]
pub(super) struct Behind {
    /// Watches that got few events from their last piece, or have had none.
    quiet: Rotation,
    busy: Rotation,
    /// The pieces read since no watch was behind. Those that were only offered do not count, since
    /// a stream that waits for admission drops them.
    pieces: u64,
    favoured: Vec<WatchKey>,
    favoured_pieces_left: u32,
    /// The newest busy watch that was cancelled while it waited. Older ones have longer deadlines.
    newest_cancelled: Option<WatchKey>,
    /// How many more watches are favoured newest first.
    newest_first_left: usize,
}

impl Behind {
    pub(super) fn len(&self) -> usize {
        self.quiet.keys.len() + self.busy.keys.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn contains(&self, key: WatchKey) -> bool {
        self.quiet.keys.contains_key(&key) || self.busy.keys.contains_key(&key)
    }

    /// Marks a watch as quiet. A watch that has just fallen behind starts this way.
    pub(super) fn insert_quiet(&mut self, key: WatchKey) {
        self.busy.keys.remove(&key);
        self.quiet.keys.entry(key).or_insert(self.pieces);
    }

    /// Marks a watch as busy.
    pub(super) fn insert_busy(&mut self, key: WatchKey) {
        self.quiet.keys.remove(&key);
        self.busy.keys.entry(key).or_insert(self.pieces);
    }

    pub(super) fn remove(&mut self, key: WatchKey) {
        self.quiet.keys.remove(&key);
        self.busy.keys.remove(&key);
    }

    /// Call this before a cancelled watch is removed. Cancellation is the only sign of a missed
    /// deadline that the server gets.
    pub(super) fn note_cancel(&mut self, key: WatchKey) {
        if self.busy.keys.contains_key(&key) && !self.favoured.contains(&key) {
            self.newest_cancelled = self.newest_cancelled.max(Some(key));
            // If the crowd is too large for its deadlines, more are cancelled before this runs out.
            self.newest_first_left = self.newest_first_left.max(self.busy.keys.len());
        }
    }

    /// Passes the turn on, after a piece was read.
    pub(super) fn note_piece(&mut self) {
        // Starting over lets a single piece serve all of the next watches, if they are close behind.
        self.pieces = if self.is_empty() { 0 } else { self.pieces + 1 };
    }

    /// Chooses up to `most` watches for the next piece.
    pub(super) fn next_group(
        &mut self,
        most: usize,
        next_revision: impl Fn(&WatchKey) -> u64,
    ) -> Vec<WatchKey> {
        let is_turn_of_busy = self.pieces % 2 == 1 || self.quiet.keys.is_empty();
        if is_turn_of_busy && !self.busy.keys.is_empty() {
            return self.next_busy_group(most);
        }
        let mut group = self.quiet.next_group(most);
        let is_turn_of_least_behind = self.pieces % 4 >= 2;
        let start = if is_turn_of_least_behind {
            group.iter().map(&next_revision).max()
        } else {
            let waits = (group.iter()).map(|key| (self.quiet.keys[key], next_revision(key)));
            waits.min().map(|(_, revision)| revision)
        };
        group.retain(|key| Some(next_revision(key)) >= start);
        group
    }

    fn next_busy_group(&mut self, most: usize) -> Vec<WatchKey> {
        self.favoured.retain(|key| self.busy.keys.contains_key(key));
        if self.favoured.is_empty() && self.busy.keys.len() >= CROWD {
            self.favoured = self.choose_favoured(most);
            self.favoured_pieces_left = FAVOURED_PIECES;
        }
        if self.favoured.is_empty() || self.favoured_pieces_left == 0 {
            self.favoured.clear();
            return self.busy.next_group(most);
        }
        self.favoured_pieces_left -= 1;
        self.favoured.clone()
    }

    /// The oldest go first, so that new watches cannot starve them. But while watches miss their
    /// deadlines the newest do, since they have the most time left.
    fn choose_favoured(&mut self, most: usize) -> Vec<WatchKey> {
        let busy = &self.busy.keys;
        let count = (busy.len() / BUSY_PER_FAVOURED).clamp(1, FAVOURED_MAX.min(most));
        let has_patient_watch = busy.keys().next() < self.newest_cancelled.as_ref();
        if self.newest_first_left == 0 || has_patient_watch {
            return busy.keys().take(count).copied().collect();
        }
        self.newest_first_left = self.newest_first_left.saturating_sub(count);
        busy.keys().rev().take(count).copied().collect()
    }
}
