//! The key space's quota. A write that would exceed it is refused, and raises the alarm that makes
//! every server refuse.

use quorate_coord::kv::{KvError, KvOp, KvStore};
use quorate_coord::{AlarmAction, AlarmKind, Command};
use tokio::sync::Mutex;
use tonic::Status;

use super::kv::check_rights;
use super::{Caller, Etcd, REACH_TIMEOUT, errors};

/// Most bytes that a key takes beside its name and value.
const KEY_OVERHEAD: usize = 256;
/// Bytes that a lease takes.
pub(super) const OF_LEASE: usize = 64;

/// Most bytes that an operation adds.
pub(super) fn of_op(op: &KvOp, kv: &KvStore) -> usize {
    kv.put_bytes(op, KEY_OVERHEAD)
}

#[derive(Debug)]
pub(super) struct Quota {
    /// `None`: no limit.
    pub(super) bytes_max: Option<u64>,
    raising: Mutex<()>,
}

impl Quota {
    pub(super) fn new(bytes_max: Option<u64>) -> Self {
        Self {
            bytes_max,
            raising: Mutex::new(()),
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
        let (found, of_keys) = {
            let state = &self.replica.version().state;
            (state.data_bytes(), state.kv().size_bytes())
        };
        if cost == 0 || found + cost as u64 <= max {
            return Ok(());
        }
        match op {
            Some(op) => check_rights(&self.replica.version().state, caller, op)?,
            None => self.check_known(caller)?,
        }
        // Room that znodes take comes back without a person, so that needs no alarm.
        if of_keys + cost as u64 > max {
            // Boxed, or the future of every write would be larger.
            let raising = Box::pin(self.raise_no_space(caller, found));
            // The call is refused even if raising the alarm takes too long.
            let _ = tokio::time::timeout(REACH_TIMEOUT, raising).await;
        }
        Err(errors::of_kv(&KvError::NoSpace { found }))
    }

    async fn raise_no_space(&self, caller: &Caller, found: u64) {
        let _turn = self.quota.raising.lock().await;
        let version = self.replica.version();
        if version.state.is_alarmed(AlarmKind::NoSpace) {
            return;
        }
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
