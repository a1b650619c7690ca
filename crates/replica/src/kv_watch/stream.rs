//! One stream: its watches and its queue.

use std::collections::{BTreeMap, VecDeque};

use super::behind::Behind;
use super::{KvEvent, KvNotice, WatchKey};

/// Answers to a client's requests that may wait. Then the client is no longer read from.
pub(super) const ANSWERS_MAX: usize = 256;

/// # Invariants
/// - The counts are those of the events in `queue`.
/// - For a watch in `behind`, everything in `queue` is older than what it will catch up on.
#[derive(Debug)]
pub(super) struct Stream<W> {
    pub(super) waker: W,
    /// Whether it was woken since its last `take`.
    pub(super) awake: bool,
    pub(super) watches: BTreeMap<i64, WatchKey>,
    pub(super) behind: Behind,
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
            behind: Behind::default(),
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
