//! The connections that a port may have open.
//!
//! A full port must still let a session reconnect, and cannot see one before it has accepted it. So
//! it makes room by closing a recent connection that has made no vital call. Older ones stay.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use metrics::Gauge;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::lock;

/// How many of the newest connections take turns at a full port.
const RECENT: usize = 256;
/// The least time that a connection gets for its first vital call.
const GRACE: Duration = Duration::from_millis(150);
/// How long a TLS handshake is safe from eviction. Evicted clients reconnect at once, so a shorter
/// time would fill the processors with handshakes that never finish.
const HANDSHAKE_GRACE: Duration = Duration::from_millis(500);

pub(crate) struct Slots {
    count: usize,
    free: Arc<Semaphore>,
    open: Gauge,
    /// Connections without a vital call, by serial number: when the grace of each ends, and the
    /// token that closes it.
    evictable: Mutex<BTreeMap<u64, (Instant, CancellationToken)>>,
    /// How many connections of each host are protected within its share.
    shares: Mutex<BTreeMap<IpAddr, usize>>,
}

impl Slots {
    pub(crate) fn new(count: usize, open: Gauge) -> Arc<Self> {
        Arc::new(Self {
            count,
            free: Arc::new(Semaphore::new(count)),
            open,
            evictable: Mutex::default(),
            shares: Mutex::default(),
        })
    }

    /// Without memory, no more than a few hundred connections without vital calls get in.
    pub(crate) fn is_full(&self, lacks_memory: bool) -> bool {
        self.free.available_permits() == 0
            || (lacks_memory && lock(&self.evictable).len() >= 2 * RECENT)
    }

    /// Closes one connection, unless all have made vital calls. Returns whether it did.
    pub(crate) async fn evict(&self) -> bool {
        loop {
            let recent = |(serial, (end, _)): (&u64, &(Instant, _))| (*end, *serial);
            let victim = lock(&self.evictable)
                .iter()
                .rev()
                .take(RECENT)
                .map(recent)
                .min();
            let Some((grace_end, serial)) = victim else {
                return false;
            };
            if Instant::now() < grace_end {
                // A handshake that ends meanwhile moves the end of its grace.
                sleep_until(grace_end.min(Instant::now() + GRACE)).await;
                continue;
            }
            if let Some((_, evicted)) = lock(&self.evictable).remove(&serial) {
                evicted.cancel();
                return true;
            }
        }
    }

    /// Waits for a free slot. `evicted` is cancelled when the connection has to close.
    pub(crate) async fn take(
        self: &Arc<Self>,
        serial: u64,
        evicted: CancellationToken,
    ) -> Arc<Slot> {
        let permit = Arc::clone(&self.free).acquire_owned().await;
        lock(&self.evictable).insert(serial, (Instant::now() + GRACE, evicted));
        self.open.increment(1.0);
        Arc::new(Slot {
            slots: Arc::clone(self),
            serial,
            counted_for: OnceLock::new(),
            _permit: permit.expect("it is never closed"),
        })
    }
}

pub(crate) struct Slot {
    slots: Arc<Slots>,
    serial: u64,
    /// The host whose share it counts in.
    counted_for: OnceLock<IpAddr>,
    _permit: OwnedSemaphorePermit,
}

impl Slot {
    /// Gives the connection time for a TLS handshake, and starts its grace anew after that.
    pub(crate) async fn during_handshake<T>(&self, handshake: impl Future<Output = T>) -> T {
        self.set_grace(HANDSHAKE_GRACE);
        let done = handshake.await;
        self.set_grace(GRACE);
        done
    }

    fn set_grace(&self, time: Duration) {
        if let Some((grace_end, _)) = lock(&self.slots.evictable).get_mut(&self.serial) {
            *grace_end = Instant::now() + time;
        }
    }

    /// Exempts the connection from eviction.
    pub(crate) fn protect(&self) {
        lock(&self.slots.evictable).remove(&self.serial);
    }

    /// Like [`protect`](Self::protect), unless the host already holds half of the port's slots:
    /// it may be leaking connections that keep their sessions alive.
    pub(crate) fn protect_within_share(&self, host: IpAddr) {
        let mut shares = lock(&self.slots.shares);
        let share = shares.get(&host).copied().unwrap_or_default();
        if share < self.slots.count / 2 && self.counted_for.set(host).is_ok() {
            shares.insert(host, share + 1);
            self.protect();
        }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.protect();
        if let Some(host) = self.counted_for.get()
            && let Entry::Occupied(mut share) = lock(&self.slots.shares).entry(*host)
        {
            *share.get_mut() -= 1;
            if *share.get() == 0 {
                share.remove();
            }
        }
        self.slots.open.decrement(1.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn eviction_spares_old_connections_and_those_with_vital_calls() {
        let slots = Slots::new(RECENT + 10, Gauge::noop());
        let mut open = Vec::new();
        while !slots.is_full(false) {
            let evicted = CancellationToken::new();
            open.push((
                evicted.clone(),
                slots.take(open.len() as u64, evicted).await,
            ));
        }
        open[10].1.protect();
        assert!(slots.evict().await);
        let evicted = open.iter().filter(|it| it.0.is_cancelled());
        assert_eq!(Vec::from_iter(evicted.map(|it| it.1.serial)), [9]);
        open.iter().for_each(|it| it.1.protect());
        assert!(!slots.evict().await);
    }

    #[tokio::test]
    async fn a_host_is_protected_in_half_of_the_slots_that_it_has_at_a_time() {
        let slots = Slots::new(4, Gauge::noop());
        let protected = async |serial, host: u8| {
            let slot = slots.take(serial, CancellationToken::new()).await;
            slot.protect_within_share([127, 0, 0, host].into());
            slot
        };
        let evictable = || Vec::from_iter(lock(&slots.evictable).keys().copied());
        let first = protected(0, 1).await;
        let others = [
            protected(1, 1).await,
            protected(2, 1).await,
            protected(3, 2).await,
        ];
        assert_eq!(evictable(), [2]);
        drop(first);
        let last = protected(4, 1).await;
        assert_eq!(evictable(), [2]);
        drop((others, last));
        assert!(lock(&slots.shares).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn the_grace_begins_after_the_handshake_unless_that_takes_too_long() {
        for (handshake_ms, evicted_at_ms) in [(10, 160), (400, 550), (9_000, 500)] {
            let (slots, began) = (Slots::new(1, Gauge::noop()), Instant::now());
            let slot = slots.take(0, CancellationToken::new()).await;
            let handshake = tokio::time::sleep(Duration::from_millis(handshake_ms));
            let eviction = async { (slots.evict().await, began.elapsed().as_millis()) };
            let ((), evicted) = tokio::join!(slot.during_handshake(handshake), eviction);
            assert_eq!(evicted, (true, evicted_at_ms));
        }
    }
}
