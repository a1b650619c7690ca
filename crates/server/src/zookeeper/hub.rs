//! Keeps the watches of all connections in step with the published version.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use quorate_coord::State;
use quorate_zookeeper::{ConnectionId, Watches};
use tokio::sync::Notify;

use crate::lock;
use crate::publish::Publisher;

#[derive(Default)]
struct Shared {
    watches: Watches,
    wakers: foldhash::HashMap<ConnectionId, (Arc<Notify>, SocketAddr)>,
}

#[derive(Default)]
pub(super) struct Hub(Mutex<Shared>);

impl Hub {
    /// Runs `work` on the newest version, whose events have fired their watches. A read and its
    /// watch are one step under this lock, so no change can fall between them.
    pub(super) fn with<T>(
        &self,
        publisher: &Publisher,
        work: impl FnOnce(&State, &mut Watches) -> T,
    ) -> T {
        let mut shared = lock(&self.0);
        let Shared { watches, wakers } = &mut *shared;
        let (version, news) = publisher.take_tree_news();
        if news.has_gap {
            watches.note_gap();
        }
        news.events.iter().for_each(|event| watches.note(event));
        let woken = watches.take_woken();
        (woken.iter().filter_map(|id| wakers.get(id))).for_each(|(waker, _)| waker.notify_one());
        let done = work(&version.state, watches);
        // The version may be the last reference to much memory.
        drop(shared);
        done
    }

    /// Fires watches while their connections are idle.
    pub(super) async fn dispatch_forever(&self, publisher: &Publisher) {
        loop {
            self.with(publisher, |_, _| ());
            publisher.tree_changed().await;
        }
    }

    /// The result is notified when the connection has something to do.
    pub(super) fn join(&self, id: ConnectionId, address: SocketAddr) -> Arc<Notify> {
        let waker = Arc::<Notify>::default();
        lock(&self.0)
            .wakers
            .insert(id, (Arc::clone(&waker), address));
        waker
    }

    /// The clients' addresses, sorted.
    pub(super) fn addresses(&self) -> Vec<SocketAddr> {
        let mut addresses = Vec::from_iter(lock(&self.0).wakers.values().map(|(_, at)| *at));
        addresses.sort_unstable();
        addresses
    }

    pub(super) fn leave(&self, id: ConnectionId, release: impl FnOnce(&mut Watches)) {
        let mut shared = lock(&self.0);
        shared.wakers.remove(&id);
        release(&mut shared.watches);
    }

    /// The numbers of connections and of watches.
    pub(super) fn usage(&self) -> (usize, usize) {
        let shared = lock(&self.0);
        (shared.wakers.len(), shared.watches.count())
    }
}
