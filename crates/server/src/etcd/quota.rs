//! The key space's quota. Old history makes way first. A write that would still exceed it is
//! refused, and raises the alarm that makes every server refuse until there is room again.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use quorate_consensus::Role;
use quorate_coord::kv::{KvError, KvOp, KvStore};
use quorate_coord::{AlarmAction, AlarmKind, Command};
use tokio::sync::Mutex;
use tonic::Status;

use super::kv::check_rights;
use super::{Caller, Etcd, REACH_TIMEOUT, errors};
use crate::context::CallContext;

/// Most bytes that a key takes beside its name and value.
const KEY_OVERHEAD: usize = 256;
/// Bytes that a lease takes.
pub(super) const OF_LEASE: usize = 64;

/// How often a server looks whether history must go, or its alarm may end.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// Most bytes that an operation adds.
pub(super) fn of_op(op: &KvOp, kv: &KvStore) -> usize {
    kv.put_bytes(op, KEY_OVERHEAD)
}

#[derive(Debug)]
pub(super) struct Quota {
    /// `None`: no limit.
    pub(super) bytes_max: Option<u64>,
    raising: Mutex<()>,
    compacting: Mutex<()>,
    /// False while an alarm of this server can only be a person's, which stays until a restart.
    may_have_raised: AtomicBool,
}

impl Quota {
    pub(super) fn new(bytes_max: Option<u64>) -> Self {
        Self {
            bytes_max,
            raising: Mutex::new(()),
            compacting: Mutex::new(()),
            may_have_raised: AtomicBool::new(true),
        }
    }
}

impl Etcd {
    /// Refuses a write that would exceed the quota. Servers may have different quotas, so this is
    /// checked here and not when the command is applied. The alarm is raised before the refusal is
    /// returned, so that the caller finds it.
    ///
    /// The alarm stops everybody's writes, so only a caller with the right to `op` raises it. Call
    /// this only with a validated `op`, or with `None` for the grant of a lease.
    pub(super) async fn check_quota(
        &self,
        caller: &Caller,
        op: Option<&KvOp>,
        cost: usize,
    ) -> Result<(), Status> {
        let Some(max) = self.quota.bytes_max else {
            return Ok(());
        };
        let found = self.replica.version().state.data_bytes();
        if cost == 0 || found + cost as u64 <= max {
            return Ok(());
        }
        match op {
            Some(op) => check_rights(&self.replica.version().state, caller, op)?,
            None => self.check_known(caller)?,
        }
        // Boxed, or the future of every write would be larger.
        if let Some(left) = max.checked_sub(cost as u64)
            && tokio::time::timeout(REACH_TIMEOUT, Box::pin(self.make_room(left))).await == Ok(true)
        {
            return Ok(());
        }
        let of_keys = self.replica.version().state.kv().size_bytes();
        // Room that znodes take comes back without a person, so that needs no alarm.
        if of_keys + cost as u64 > max {
            let raising = Box::pin(self.raise_no_space(caller, found));
            // The call is refused even if raising the alarm takes too long.
            let _ = tokio::time::timeout(REACH_TIMEOUT, raising).await;
        }
        Err(errors::of_kv(&KvError::NoSpace { found }))
    }

    /// Drops history until the data fits into so many bytes. False if it does not fit without any
    /// history, or the compaction fails.
    async fn make_room(&self, bytes: u64) -> bool {
        let _turn = self.quota.compacting.lock().await;
        self.swept(self.compacted()).await;
        while self.replica.version().state.data_bytes() > bytes {
            if !self.halve_history().await {
                return false;
            }
        }
        true
    }

    fn compacted(&self) -> u64 {
        self.replica.version().state.kv().compacted()
    }

    /// Drops the older half of the history. False if nothing was dropped, also by another server.
    async fn halve_history(&self) -> bool {
        let (revision, before) = (
            self.replica.version().state.kv().revision(),
            self.compacted(),
        );
        if before < revision {
            self.compact_through(before + (revision - before).div_ceil(2))
                .await;
        }
        let after = self.compacted();
        self.swept(after).await;
        after > before
    }

    /// Clears this server's alarm once a hundredth of the quota is free.
    async fn clear_no_space(&self, max: u64) {
        let (own, kind) = (self.replica.own, AlarmKind::NoSpace);
        let is_on = || (self.replica.version().state.alarms()).any(|alarm| alarm == (kind, own));
        {
            let _turn = self.quota.raising.lock().await;
            if !self.quota.may_have_raised.fetch_and(is_on(), Relaxed) || !is_on() {
                return;
            }
        }
        let command = Command::Alarm {
            action: AlarmAction::Clear,
            member: own,
            kind,
        };
        if self.make_room(max - max / 100).await
            && self.replica.propose_own(&CallContext::NONE, command).await
        {
            tracing::info!("the key space has room again; cleared the alarm NOSPACE");
        }
    }

    async fn raise_no_space(&self, caller: &Caller, found: u64) {
        let _turn = self.quota.raising.lock().await;
        let version = self.replica.version();
        if version.state.is_alarmed(AlarmKind::NoSpace) {
            return;
        }
        self.quota.may_have_raised.store(true, Relaxed);
        tracing::warn!(found, "the key space is full; raising the alarm NOSPACE");
        let command = Command::Alarm {
            action: AlarmAction::Raise,
            member: self.replica.own,
            kind: AlarmKind::NoSpace,
        };
        if !self.replica.propose_own(&caller.context, command).await {
            tracing::warn!("could not raise the alarm NOSPACE; the next refused write tries again");
        }
    }
}

/// Keeps history from filling the quota or the memory, until the task is dropped.
pub(super) async fn keep_room_forever(etcd: Etcd) {
    while etcd.replica.contact.caught_up().await.is_err() {}
    // What was left after the last compaction. Current data must not cost all history all the time.
    let mut floor = 0;
    loop {
        let size = || etcd.replica.version().state.data_bytes();
        floor = size().min(floor);
        let of_quota = (etcd.quota.bytes_max).map(|max| (max / 4 * 3).max(max.midpoint(floor)));
        let memory = etcd.replica.calls.admission.memory.ledger().limit;
        let of_memory = memory.map(|max| (max / 4).max(floor + max / 16));
        if let Some(limit) = of_quota.into_iter().chain(of_memory).min()
            && size() > limit
            && etcd.replica.role.borrow().role == Role::Leader
        {
            tracing::warn!(limit, "the key space fills; dropping the oldest history");
            etcd.halve_history().await;
            floor = size();
        }
        if let Some(max) = etcd.quota.bytes_max {
            etcd.clear_no_space(max).await;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
