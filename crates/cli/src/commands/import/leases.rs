//! Copies of the source's leases, under the same ids. They are kept alive in the destination for as
//! long as they live in the source.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::Kv;
use quorate_client::kv::KvFault;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::sink::may_pass;

/// How often to look for leases that need a keep-alive.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How often to look for leases that ended in the source.
const LIST_EVERY: Duration = Duration::from_secs(2);
/// Most keep-alives in flight.
const KEEPING_MAX: usize = 32;

/// The copied leases. Cheap to clone.
#[derive(Clone)]
pub(super) struct Leases {
    from: Kv,
    to: Kv,
    known: Arc<Mutex<BTreeMap<i64, Kept>>>,
    /// A lease expired in the destination but not in the source, and its keys were deleted.
    lost: Arc<AtomicBool>,
    /// A lease was missing in the destination, and was granted.
    granted: Arc<AtomicBool>,
}

struct Kept {
    ttl: Duration,
    due: Instant,
}

impl Leases {
    pub(super) fn new(from: Kv, to: Kv) -> Self {
        Self {
            from,
            to: to.with_ownerless_leases(),
            known: Arc::default(),
            lost: Arc::default(),
            granted: Arc::default(),
        }
    }

    /// Grants all leases of the source that are missing; returns how many there are.
    pub(super) async fn copy(&self) -> Result<u64, quorate_client::Error> {
        let mut count = 0;
        for id in self.from.leases().await? {
            if self.ensure(id).await? != 0 {
                count += 1;
            }
        }
        Ok(count)
    }

    /// Grants a lease if it is missing. Returns its id, or 0 if it has ended in the source.
    pub(super) async fn ensure(&self, id: i64) -> Result<i64, quorate_client::Error> {
        let mut known = self.known.lock().await;
        if id == 0 || known.contains_key(&id) {
            return Ok(id);
        }
        let left = self.from.lease_time_to_live(id, false).await?;
        if left.ttl <= 0 {
            // The watch will report that its keys are deleted.
            return Ok(0);
        }
        let granted = left.granted_ttl.max(1);
        let ttl = loop {
            match self.to.grant_lease(id, granted).await {
                Ok((_, ttl)) => {
                    self.granted.store(true, Ordering::SeqCst);
                    break ttl;
                }
                // Granted before a restart, or by an attempt of unknown outcome.
                Err(error) if error.kv_fault() == Some(KvFault::LeaseExists) => break granted,
                Err(error) if may_pass(&error) => {
                    tokio::time::sleep(Duration::from_millis(200)).await;
                }
                Err(error) => return Err(error),
            }
        };
        let ttl = Duration::from_secs(ttl.unsigned_abs().max(1));
        // Keep it alive at once: an existing lease may be about to end.
        let due = Instant::now();
        known.insert(id, Kept { ttl, due });
        Ok(id)
    }

    /// Whether keys were lost with a lease since the last call.
    pub(super) fn take_lost(&self) -> bool {
        self.lost.swap(false, Ordering::SeqCst)
    }

    /// Whether a lease was granted since the last call. If it had existed before, its keys are
    /// gone.
    pub(super) fn take_granted(&self) -> bool {
        self.granted.swap(false, Ordering::SeqCst)
    }

    pub(super) async fn count(&self) -> u64 {
        self.known.lock().await.len() as u64
    }

    /// Forgets all leases, so that they are granted again.
    pub(super) async fn forget(&self) {
        self.known.lock().await.clear();
    }

    pub(super) async fn keep_all(&self) {
        let ids: Vec<i64> = self.known.lock().await.keys().copied().collect();
        self.keep(ids).await;
    }

    /// Keeps the leases alive until the task is aborted.
    pub(super) async fn run(self) {
        let mut look = tokio::time::interval(LOOK_EVERY);
        look.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut listed = Instant::now();
        loop {
            look.tick().await;
            if listed.elapsed() >= LIST_EVERY {
                listed = Instant::now();
                self.drop_ended().await;
            }
            let now = Instant::now();
            let known = self.known.lock().await;
            let due = known.iter().filter(|(_, kept)| kept.due <= now);
            let due: Vec<i64> = due.map(|(id, _)| *id).collect();
            drop(known);
            self.keep(due).await;
        }
    }

    async fn keep(&self, ids: Vec<i64>) {
        for chunk in ids.chunks(KEEPING_MAX) {
            let mut keeping = JoinSet::new();
            for id in chunk.iter().copied() {
                let to = self.to.clone();
                keeping.spawn(async move { (id, to.keep_lease(id).await) });
            }
            while let Some(Ok((id, kept))) = keeping.join_next().await {
                let mut known = self.known.lock().await;
                match kept {
                    Ok(Some(_)) => {
                        if let Some(kept) = known.get_mut(&id) {
                            kept.due = Instant::now() + kept.ttl / 3;
                        }
                    }
                    Ok(None) => {
                        // If it lives in the source, its keys must be copied again.
                        if known.remove(&id).is_some() {
                            self.lost.store(true, Ordering::SeqCst);
                        }
                    }
                    // The next look tries again.
                    Err(error) => tracing::debug!(%error, "keep-alive failed"),
                }
            }
        }
    }

    /// Revokes leases that have ended in the source.
    async fn drop_ended(&self) {
        let lives: BTreeSet<i64> = match self.from.leases().await {
            Ok(lives) => lives.into_iter().collect(),
            Err(error) => {
                tracing::debug!(%error, "cannot list the source's leases");
                return;
            }
        };
        let known = self.known.lock().await;
        let ended: Vec<i64> = known
            .keys()
            .filter(|id| !lives.contains(id))
            .copied()
            .collect();
        drop(known);
        for id in ended {
            // The list may be older than the lease.
            match self.from.lease_time_to_live(id, false).await {
                Ok(left) if left.ttl <= 0 => {}
                _ => continue,
            }
            match self.to.revoke_lease(id).await {
                Err(error) if may_pass(&error) => continue,
                Ok(_) | Err(_) => {}
            }
            self.known.lock().await.remove(&id);
        }
    }
}
