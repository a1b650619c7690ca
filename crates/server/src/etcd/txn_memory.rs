//! Refuses a transaction whose answer would not fit into memory. Its reads may each cover all keys,
//! and every server builds the answer of one that writes, again at each restart.

use quorate_coord::kv::{KvOp, Txn};
use tonic::Status;

use super::kv::{FEW_KEYS, is_small};
use super::{Caller, Etcd, errors};
use crate::admission::Counted;

/// Adds the most keys that each read of a transaction returns.
fn list_limits(txn: &Txn, limits: &mut Vec<usize>) {
    for op in txn.success.iter().chain(&txn.failure) {
        match op {
            KvOp::Range(read) if read.range.range_end.is_empty() => limits.push(1),
            KvOp::Range(read) => limits.push(match usize::try_from(read.limit) {
                Ok(limit @ 1..) => limit,
                _ => usize::MAX,
            }),
            KvOp::Txn(nested) => list_limits(nested, limits),
            KvOp::Put(_) | KvOp::DeleteRange(_) => {}
        }
    }
}

/// Whether it may return more than a plain range, for which the quota leaves room. A lock's
/// transaction must not wait among the reads of many keys.
fn may_multiply(txn: &Txn) -> bool {
    let mut limits = Vec::new();
    list_limits(txn, &mut limits);
    limits.len() > 1 && limits.into_iter().fold(0, usize::saturating_add) > FEW_KEYS
}

impl Etcd {
    /// Sets memory aside for a transaction's answer. Keep the result until that is built.
    pub(super) async fn reserve_answer(
        &self,
        caller: &Caller,
        op: &KvOp,
    ) -> Result<Option<Counted>, Status> {
        let KvOp::Txn(txn) = op else {
            return Ok(None);
        };
        if !may_multiply(txn) || is_small(self.api.publisher.version().state.kv(), op) {
            return Ok(None);
        }
        let (api, txn) = (self.api.clone(), txn.clone());
        let measured = self.aside(caller, move || {
            let room = api.calls.admission.room();
            let bytes = api.publisher.version().state.kv().answer_memory(&txn, room);
            Ok(((bytes, room), 0))
        });
        let (bytes, room) = measured.await?.into_inner();
        if bytes > room.max(1 << 20) {
            return Err(Status::resource_exhausted(format!(
                "quorate: the transaction's answer needs more than the {} MiB of memory that this \
                 server has left; set a limit on its reads, or send them one by one",
                room >> 20
            )));
        }
        (self.api.calls.admission.reserve(bytes))
            .map(Some)
            .map_err(errors::of_refusal)
    }
}
