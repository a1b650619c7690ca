//! Wakes the stream of a node only for the batches that concern its session.
//!
//! If each stream read the whole ring, every change would wake a task for every node. Instead one
//! task reads the ring, and sends places in it to the streams. Streams hold no batch before they
//! send it, so a slow node keeps no memory alive.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use quorate_replica::{Next, Place};
use quorate_types::SessionKey;
use tokio::sync::mpsc;

use super::{Batch, Publisher, RING, Version};
use crate::lock;

/// A session, and a number: for a moment after a reconnect, a session has two streams.
type StreamKey = (SessionKey, u64);

#[derive(Default)]
struct Streams {
    open: BTreeMap<StreamKey, mpsc::Sender<Place>>,
    number_last: u64,
}

/// The streams of all nodes at this server.
///
/// # Invariants
/// - A stream gets the place of every batch that concerns it, in order, or its channel is closed.
pub(crate) struct NodeHub {
    publisher: Arc<Publisher>,
    streams: Mutex<Streams>,
}

impl NodeHub {
    /// Returns the hub, and the task that must run for its streams to get batches.
    pub(crate) fn new(publisher: Arc<Publisher>) -> (Arc<Self>, impl Future<Output = ()>) {
        let (_, place) = publisher.subscribe();
        let streams = Mutex::default();
        let hub = Arc::new(Self { publisher, streams });
        (Arc::clone(&hub), hub.dispatch_forever(place))
    }

    /// The newest version, and the later batches that concern a session.
    pub(crate) fn subscribe(&self, session: SessionKey) -> (Arc<Version>, Subscription<'_>) {
        let (sender, places) = mpsc::channel(RING.batches_max);
        let mut streams = lock(&self.streams);
        streams.number_last += 1;
        let key = (session, streams.number_last);
        streams.open.insert(key, sender);
        drop(streams);
        // Only now, so that every later batch is dispatched with this stream in the table.
        let (version, from) = self.publisher.subscribe();
        let subscription = Subscription {
            hub: self,
            key,
            from,
            places,
        };
        (version, subscription)
    }

    async fn dispatch_forever(self: Arc<Self>, mut next: Place) {
        loop {
            let place = next;
            if let Some(batch) = self.publisher.next(&mut next).await {
                self.dispatch(place, &batch);
            } else {
                // In this order, streams that start over cannot start before `next`.
                (_, next) = self.publisher.subscribe();
                lock(&self.streams).open.clear();
            }
        }
    }

    fn dispatch(&self, place: Place, batch: &Batch) {
        if lock(&self.streams).open.is_empty() {
            return;
        }
        // Outside the lock: the first use indexes the batch.
        let sessions = batch.sessions();
        let open = &mut lock(&self.streams).open;
        // A stream with a full channel has fallen out of the ring.
        let lags = |_: &StreamKey, to: &mut mpsc::Sender<Place>| to.try_send(place).is_err();
        if batch.changes_rights {
            return open.extract_if(.., lags).for_each(drop);
        }
        for session in sessions.keys() {
            let of_session = (*session, 0)..=(*session, u64::MAX);
            open.extract_if(of_session, lags).for_each(drop);
        }
    }
}

/// The batches with directives for one session, with its end, or with a change of anyone's rights.
pub(crate) struct Subscription<'a> {
    hub: &'a NodeHub,
    key: StreamKey,
    /// Earlier batches are part of the version that the stream started from.
    from: Place,
    places: mpsc::Receiver<Place>,
}

impl Subscription<'_> {
    /// Waits for the next batch. `None`: one may be lost, so subscribe again. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Arc<Batch>> {
        let mut place = self.places.recv().await?;
        while place < self.from {
            place = self.places.recv().await?;
        }
        match self.hub.publisher.at(place) {
            Next::Batch(batch) => Some(batch),
            Next::Lagged => None,
            Next::Pending => unreachable!("{place:?} was dispatched before it was published"),
        }
    }
}

impl Drop for Subscription<'_> {
    fn drop(&mut self) {
        lock(&self.hub.streams).open.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use quorate_coord::State;
    use quorate_replica::Published;
    use quorate_types::Revision;

    use super::super::tests::{applied, ended, session};
    use super::*;

    fn start() -> (Arc<Publisher>, Arc<NodeHub>) {
        let publisher = Arc::new(Publisher::new(State::new(), None));
        let (hub, dispatching) = NodeHub::new(Arc::clone(&publisher));
        tokio::spawn(dispatching);
        (publisher, hub)
    }

    #[tokio::test]
    async fn a_stream_gets_only_later_batches_that_concern_its_session() {
        let (publisher, hub) = start();
        let (_, mut early) = hub.subscribe(session(1));
        publisher.publish(applied(1, vec![ended(1)]));
        let (_, mut late) = hub.subscribe(session(1));
        let (_, mut other) = hub.subscribe(session(3));
        publisher.publish(applied(2, vec![ended(2)]));
        publisher.publish(applied(3, vec![ended(1)]));
        assert_eq!(early.next().await.unwrap().revision(), Revision(1));
        assert_eq!(early.next().await.unwrap().revision(), Revision(3));
        assert_eq!(late.next().await.unwrap().revision(), Revision(3));
        assert!(other.next().now_or_never().is_none());
        drop((early, late, other));
        assert!(lock(&hub.streams).open.is_empty());
    }

    #[tokio::test]
    async fn streams_start_over_after_a_snapshot_and_then_miss_nothing() {
        let (publisher, hub) = start();
        let (_, mut stream) = hub.subscribe(session(1));
        publisher.publish(Published {
            reset: true,
            ..applied(9, Vec::new())
        });
        assert!(stream.next().await.is_none());
        let (_, mut stream) = hub.subscribe(session(1));
        publisher.publish(applied(10, vec![ended(1)]));
        assert!(stream.next().await.unwrap().ended(session(1)));
    }

    #[tokio::test]
    async fn only_a_stream_whose_own_batch_left_the_ring_starts_over() {
        let (publisher, hub) = start();
        let [mut slow, mut quick, mut idle] = [1, 1, 2].map(|id| hub.subscribe(session(id)).1);
        publisher.publish(applied(1, vec![ended(1)]));
        assert!(quick.next().await.is_some());
        let (_, end) = publisher.subscribe();
        lock(&publisher.ring).forget_until(end);
        publisher.publish(applied(2, vec![ended(2)]));
        assert!(slow.next().await.is_none());
        assert!(idle.next().await.is_some());
    }
}
