//! Estimates the memory of a read or a write, and asks admission for it. Later it would be too
//! late: every server applies a write and builds its answer, again at each restart.

use quorate_coord::kv::{DeleteRange, KeyValue, KvOp, KvOpReply, KvStore, Range};
use quorate_replica::admission::{BULK_ANSWER_BYTES, Use, Work};
use tonic::Status;

use super::kv::{MANY_KEYS, SMALL_EFFORT, check_rights};
use super::{Caller, Etcd, errors};
use crate::admission::{Admission, Counted};

/// Each range may visit each put, at the port and again on every server.
const PAIRS_MAX: usize = 10_000_000;
/// Transactions up to this size skip the effort test, so that taking a lock with many waiters
/// does not queue as a range read.
const FEW_ENTRIES: usize = 8;
/// How much memory deletions may take between two compactions, once none is left.
const UNCOMPACTED_BYTES_MAX: u64 = 8 << 20;

/// Counts puts, and reads and deletions of ranges.
fn count_ops(op: &KvOp) -> (usize, usize) {
    match op {
        KvOp::Put(_) => (1, 0),
        KvOp::Range(Range { range, .. }) | KvOp::DeleteRange(DeleteRange { range, .. }) => {
            (0, usize::from(!range.range_end.is_empty()))
        }
        KvOp::Txn(txn) => txn
            .success
            .iter()
            .chain(&txn.failure)
            .map(count_ops)
            .fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1)),
    }
}

/// Call it before any other check of a transaction.
pub(super) fn check_pairs(op: &KvOp) -> Result<(), Status> {
    match count_ops(op) {
        (puts, others) if puts.saturating_mul(others) > PAIRS_MAX => {
            Err(Status::resource_exhausted(format!(
                "quorate: {puts} puts times {others} ranges is more than {PAIRS_MAX}; \
                 send the transaction in parts"
            )))
        }
        _ => Ok(()),
    }
}

fn only_deletes(op: &KvOp) -> bool {
    match op {
        KvOp::DeleteRange(delete) => !delete.prev_kv,
        KvOp::Txn(txn) => txn.success.iter().chain(&txn.failure).all(only_deletes),
        KvOp::Range(_) | KvOp::Put(_) => false,
    }
}

/// Estimates a write's memory. `None` if the write is too large for that on the network thread.
fn quick_estimate(store: &KvStore, op: &KvOp, room: usize) -> Option<usize> {
    let is_modest =
        op.txn_entries() <= FEW_ENTRIES || store.effort(op, SMALL_EFFORT) < SMALL_EFFORT;
    is_modest.then(|| store.memory_for(op, MANY_KEYS, room))?
}

fn check_room(bytes: usize, room: usize) -> Result<(), Status> {
    match bytes > room {
        true => Err(Status::resource_exhausted(format!(
            "quorate: the request needs more than the {} MiB of memory that a server has left; \
             set a limit on its reads, or delete at most 1,000 keys at a time",
            room >> 20
        ))),
        false => Ok(()),
    }
}

/// Sets memory aside for a transaction that only reads, by the version that it is about to read.
pub(super) fn reserve_txn(
    admission: &Admission,
    store: &KvStore,
    op: &KvOp,
    copies: usize,
) -> Result<Option<Counted>, Status> {
    store
        .check_effort(op)
        .map_err(|rejection| errors::of_rejection(&rejection))?;
    let room = admission.memory.ledger().room(Work::Read);
    let bytes = copies * (store.memory_for(op, usize::MAX, room)).expect("it may visit all keys");
    check_room(bytes, room)?;
    Ok(admission.reserve(Use::Reservation(bytes))?)
}

/// The memory of a range's list of keys. Their bytes are shared with the key space.
pub(super) fn key_list_bytes(store: &KvStore, range: &Range) -> usize {
    // A read first collects references, in a list that doubles.
    store.range_len(range) * (size_of::<KeyValue>() + 2 * size_of::<&KeyValue>())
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
        let admission = &self.replica.calls.admission;
        let room = admission.memory.ledger().room(Work::Write);
        let quick = quick_estimate(self.replica.version().state.kv(), op, room);
        let bytes = match quick {
            Some(bytes) => bytes,
            None => {
                let (replica, sender, op) = (self.replica.clone(), caller.clone(), op.clone());
                let measured = self.aside(caller, move || {
                    let version = replica.version();
                    // Apply checks it too, but while other writes wait.
                    if let Err(rejection) = version.state.kv().check_effort(&op) {
                        check_rights(&version.state, &sender, &op)?;
                        return Err(errors::of_rejection(&rejection));
                    }
                    let bytes = version.state.kv().memory_for(&op, usize::MAX, room);
                    Ok((bytes.expect("it may visit all keys"), 0))
                });
                measured.await?.into_inner()
            }
        };
        let bytes = bytes
            * if only_deletes(op) {
                1
            } else {
                caller.context.answer_copies()
            };
        // Each server may admit such a write at once, and all build each answer.
        let bytes = match only_deletes(op) || bytes <= BULK_ANSWER_BYTES {
            true => bytes,
            false => {
                bytes
                    * self
                        .replica
                        .membership
                        .borrow()
                        .configuration
                        .voters()
                        .len()
            }
        };
        check_room(bytes, room)?;
        // Small deletions are the way out of a shortage.
        if bytes <= BULK_ANSWER_BYTES && only_deletes(op) {
            return self.check_uncompacted(bytes).map(|()| None);
        }
        Ok(admission.reserve(Use::Reservation(bytes))?)
    }

    /// Sets aside what an applied write's answer takes beyond its estimate: values may have grown
    /// while it waited. Until it is encoded, the answer shares them with the key space.
    pub(super) fn reserve_growth(
        &self,
        caller: &Caller,
        reply: &KvOpReply,
        reserved: Option<&Counted>,
    ) -> Result<Option<Counted>, Status> {
        let needed = reply.memory_bytes() * caller.context.answer_copies();
        let rest = needed.saturating_sub(reserved.map_or(0, Counted::bytes));
        // Any other code would tell the client that nothing was applied.
        (self.replica.calls.admission.reserve(Use::Reservation(rest))).map_err(|_| {
            Status::unavailable(format!(
                "quorate: the write was applied, but this server lacks the {} KiB of memory for \
                 its answer; read the keys in a request of their own",
                needed >> 10
            ))
        })
    }

    /// A deletion takes memory until it is compacted.
    fn check_uncompacted(&self, bytes: usize) -> Result<(), Status> {
        if self.replica.calls.admission.memory.allows(Use::Deletions) {
            return Ok(());
        }
        let compacted = self.replica.version().state.kv().compacted();
        let mut deleted = self.deleted.lock().expect("nothing panics under it");
        let before = if deleted.0 == compacted { deleted.1 } else { 0 };
        *deleted = (compacted, before + bytes as u64);
        match deleted.1 > UNCOMPACTED_BYTES_MAX {
            true => Err(Status::resource_exhausted(
                "quorate: this server has no memory left; compact before you delete more",
            )),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_coord::kv::{Put, Txn};

    use super::*;

    #[test]
    fn many_puts_are_refused_only_beside_many_ranges() {
        let txn = |success| {
            KvOp::Txn(Txn {
                success,
                ..Txn::default()
            })
        };
        let both = |reads, range_end: &str| {
            let mut read = Range::default();
            read.range.range_end = range_end.into();
            txn(vec![
                txn(vec![KvOp::Put(Put::default()); 10_000]),
                txn(vec![KvOp::Range(read); reads]),
            ])
        };
        assert!(check_pairs(&both(1_000, "z")).is_ok());
        assert!(check_pairs(&both(1_001, "z")).is_err());
        assert!(check_pairs(&both(10_000, "")).is_ok());
    }
}
