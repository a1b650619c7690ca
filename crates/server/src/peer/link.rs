//! One lane to one peer: a bounded queue between the step thread and the connection.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use metrics::Counter;
use quorate_replica::{Lane, PeerMessage};
use tokio::sync::Notify;

use super::lane_name;
use crate::lock;
use crate::metrics::Metrics;

/// How long calls for the leader wait for a connection. A server that starts may hear from the
/// leader a moment before it has connected to it, and a call that is lost then is answered only
/// after seconds.
const EARLY_FOR: Duration = Duration::from_millis(500);
/// How many messages with calls wait.
const EARLY_MAX: usize = 64;

/// A bounded queue of messages.
///
/// # Invariants
/// - Empty while no connection is open: messages for an earlier connection are stale.
/// - Never longer than `limit`.
/// - What is in `early` was never sent, so it arrives at most once.
pub(crate) struct Link {
    queue: Mutex<Queue>,
    arrived: Notify,
    limit: usize,
    dropped: Counter,
    pub(super) sent_bytes: Counter,
}

#[derive(Default)]
struct Queue {
    messages: VecDeque<PeerMessage>,
    open: bool,
    /// Calls and answers from before the connection was open, and when they came.
    early: VecDeque<(Instant, PeerMessage)>,
}

impl Link {
    pub(super) fn new(lane: Lane, metrics: &Metrics) -> Self {
        let limit = match lane {
            Lane::Vital => 8_192,
            Lane::Log => 512,
            Lane::Bulk => 16,
        };
        Self {
            queue: Mutex::default(),
            arrived: Notify::new(),
            limit,
            dropped: metrics.peer_dropped(lane_name(lane)),
            sent_bytes: metrics.peer_sent_bytes(lane_name(lane)),
        }
    }

    /// Queues a message. Call [`wake`](Self::wake) afterwards.
    pub(super) fn push(&self, message: PeerMessage) {
        let mut queue = lock(&self.queue);
        if !queue.open {
            if matches!(
                message,
                PeerMessage::Forward { .. }
                    | PeerMessage::ForwardAfter { .. }
                    | PeerMessage::Answers { .. }
            ) {
                if queue.early.len() == EARLY_MAX {
                    queue.early.pop_front();
                    self.dropped.increment(1);
                }
                queue.early.push_back((Instant::now(), message));
            }
            return;
        }
        if queue.messages.len() == self.limit {
            // Drop the oldest, since a later message has probably replaced it.
            queue.messages.pop_front();
            self.dropped.increment(1);
        }
        queue.messages.push_back(message);
    }

    /// Has the connection send what is queued.
    pub(crate) fn wake(&self) {
        self.arrived.notify_one();
    }

    /// Begins to accept messages.
    pub(super) fn open(&self) {
        let mut queue = lock(&self.queue);
        let early = std::mem::take(&mut queue.early).into_iter();
        let young = early.filter(|(at, _)| at.elapsed() < EARLY_FOR);
        queue.messages = young.map(|(_, message)| message).collect();
        queue.open = true;
    }

    /// Stops accepting messages, and drops those that wait.
    pub(super) fn close(&self) {
        let mut queue = lock(&self.queue);
        queue.messages.clear();
        queue.open = false;
    }

    /// Waits for messages and takes up to `count`.
    pub(super) async fn take(&self, count: usize) -> Vec<PeerMessage> {
        loop {
            {
                let mut queue = lock(&self.queue);
                if !queue.messages.is_empty() {
                    let count = queue.messages.len().min(count);
                    return queue.messages.drain(..count).collect();
                }
            }
            self.arrived.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answers(incarnation: u64) -> PeerMessage {
        PeerMessage::Answers {
            incarnation,
            answers: Vec::new(),
        }
    }

    #[tokio::test]
    async fn a_full_lane_drops_its_oldest_and_a_closed_one_keeps_nothing() {
        let link = Link::new(Lane::Bulk, &Metrics::new("test"));
        link.push(answers(0));
        link.open();
        for n in 1..=17 {
            link.push(answers(n));
        }
        let taken = link.take(100).await;
        assert_eq!(taken.len(), 16);
        assert_eq!(taken[0], answers(2));
        link.push(answers(18));
        link.close();
        link.open();
        link.push(answers(19));
        assert_eq!(link.take(100).await, vec![answers(19)]);
    }

    #[tokio::test]
    async fn calls_wait_a_moment_for_the_connection() {
        let link = Link::new(Lane::Vital, &Metrics::new("test"));
        let forward = |incarnation| PeerMessage::Forward {
            incarnation,
            calls: Vec::new(),
        };
        link.push(answers(1));
        link.push(forward(2));
        lock(&link.queue).early[1].0 -= EARLY_FOR;
        link.push(forward(3));
        link.open();
        assert_eq!(link.take(100).await, vec![answers(1), forward(3)]);
    }
}
