//! Sets memory aside for a write or a transaction, or refuses it. Later it would be too late: every
//! server applies it and builds its answer, again at each restart.

use quorate_coord::kv::KvOp;
use tonic::Status;

use super::kv::MANY_KEYS;
use super::{Caller, Etcd, errors};
use crate::admission::{BULK_ANSWER_BYTES, Counted, answer_copies};

fn only_deletes(op: &KvOp) -> bool {
    match op {
        KvOp::DeleteRange(delete) => !delete.prev_kv,
        KvOp::Txn(txn) => txn.success.iter().chain(&txn.failure).all(only_deletes),
        KvOp::Range(_) | KvOp::Put(_) => false,
    }
}

impl Etcd {
    /// Keep the result until the answer is built.
    pub(super) async fn reserve(
        &self,
        caller: &Caller,
        op: &KvOp,
    ) -> Result<Option<Counted>, Status> {
        if matches!(op, KvOp::Put(put) if !put.prev_kv) {
            return Ok(None);
        }
        let admission = &self.api.calls.admission;
        let room = admission.room().max(BULK_ANSWER_BYTES);
        let quick = (self.api.publisher.version().state.kv()).memory_for(op, MANY_KEYS, room);
        let bytes = match quick {
            Some(bytes) => bytes,
            None => {
                let (api, op) = (self.api.clone(), op.clone());
                let measured = self.aside(caller, move || {
                    let version = api.publisher.version();
                    let bytes = version.state.kv().memory_for(&op, usize::MAX, room);
                    Ok((bytes.expect("it may visit all keys"), 0))
                });
                measured.await?.into_inner()
            }
        };
        let bytes = bytes * if only_deletes(op) { 1 } else { answer_copies() };
        if bytes > room {
            return Err(Status::resource_exhausted(format!(
                "quorate: the request needs more than the {} MiB of memory that this server has \
                 left; set a limit on its reads, or delete at most 1,000 keys at a time",
                room >> 20
            )));
        }
        // Small deletions are the way out of a shortage.
        if bytes <= BULK_ANSWER_BYTES && only_deletes(op) {
            return Ok(None);
        }
        admission.reserve(bytes).map_err(errors::of_refusal)
    }
}
