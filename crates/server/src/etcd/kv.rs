//! The KV service: reads go to published versions, writes through the log.

use std::pin::Pin;
use std::sync::Arc;

use quorate_coord::kv::{self, KvOp, KvOpReply, KvStore, Range, RangeReply, TxnReply};
use quorate_coord::{Command, Reply, State};
use quorate_replica::admission::{BULK_ANSWER_BYTES, Budget, Class, Use};
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::kv_server::Kv;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::answers::LARGE_BYTES;
use super::reservation::{key_list_bytes, reserve_txn};
use super::{Caller, Etcd, TXN_OPS_MAX, check_size, checked, convert, errors};
use crate::admission::Counted;
use crate::admission::read_ahead::ReadAhead;
use crate::admission::turn::Pace;
use crate::publish::Version;

/// Answers with this many keys are converted on a blocking thread.
pub(super) const MANY_KEYS: usize = 500;
/// A range of at most this many keys is read without admission. A flood of longer ones would fill
/// the network thread, and delay writers.
const FEW_KEYS: usize = 16;
/// A read of less effort may run on the network thread. That fits any flat transaction of short keys.
pub(super) const SMALL_EFFORT: usize = 1_000;
/// The memory of a transaction's comparison or operation, which grows a hundredfold in decoding.
const ENTRY_BYTES: usize = 600;
/// Bytes of keys and values in one part of a stream.
const PART_BYTES: usize = 64 * 1024;

impl Etcd {
    /// Puts an operation through the log; returns the revision after it, and its reply.
    pub(crate) async fn execute(
        &self,
        caller: &Caller,
        op: KvOp,
    ) -> Result<(u64, KvOpReply), Status> {
        let command = Command::Kv {
            caller: caller.user.clone(),
            op,
        };
        match self.apply_inline(caller, command).await? {
            Reply::Kv { revision, reply } => Ok((revision, *reply)),
            other => Err(errors::unexpected(&other)),
        }
    }

    /// Converts an operation's reply, on a blocking thread if it is long.
    async fn answer<T: Send + 'static>(
        &self,
        caller: &Caller,
        reply: KvOpReply,
        reserved: Option<Counted>,
        convert: impl FnOnce(&KvOpReply) -> T + Send + 'static,
    ) -> Result<Response<T>, Status> {
        let more = self.reserve_growth(caller, &reply, reserved.as_ref())?;
        let (keys, bytes) = convert::weight(&reply);
        if keys < MANY_KEYS && bytes < LARGE_BYTES {
            return Ok(Response::new(convert(&reply)));
        }
        let mut response = self
            .build_aside(caller, None, move || Ok((convert(&reply), bytes)))
            .await?;
        if let Some(large) = response.extensions_mut().get_mut::<super::answers::Large>() {
            large.reserved = Some(reserved.into_iter().chain(more).collect());
        }
        Ok(response)
    }
}

/// Checks the caller's right to a read. Writes are checked where they are applied.
pub(super) fn check_rights(state: &State, caller: &Caller, op: &KvOp) -> Result<(), Status> {
    let lease_keys = state.kv().lease_lookup();
    caller.check(state.auth(), |auth, user| {
        auth.check_op(user, op, &lease_keys)
    })
}

/// `None` if a transaction may write, whichever branch runs; otherwise whether all its reads are
/// serializable.
fn reads_only(txn: &pb::TxnRequest) -> Option<Serializable> {
    use pb::request_op::Request;
    let mut serializable = Serializable(true);
    for op in txn.success.iter().chain(&txn.failure) {
        match &op.request {
            Some(Request::RequestRange(range)) => serializable.0 &= range.serializable,
            Some(Request::RequestTxn(txn)) => serializable.0 &= reads_only(txn)?.0,
            Some(Request::RequestPut(_) | Request::RequestDeleteRange(_)) => return None,
            None => {}
        }
    }
    Some(serializable)
}

struct Serializable(bool);

#[tonic::async_trait]
impl Kv for Etcd {
    async fn range(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<pb::RangeResponse>, Status> {
        let caller = self.caller(&request)?;
        let (version, range) = self.readable(&caller, request.get_ref()).await?;
        let store = version.state.kv();
        let header = self.header(store.revision());
        if range.range.range_end.is_empty() || is_small(store, &KvOp::Range(range.clone())) {
            let reply = store.range(&range).map_err(|e| errors::of_kv(&e))?;
            let bytes = reply.kvs.iter().map(convert::size_bytes).sum();
            if bytes < LARGE_BYTES {
                self.replica.calls.admission.check(Use::Answer(bytes))?;
                return Ok(Response::new(convert::range_response(&reply, header)));
            }
        }
        let (admission, copies) = (
            Arc::clone(&self.replica.calls.admission),
            caller.context.answer_copies(),
        );
        drop(version);
        self.read_aside(
            &caller,
            KvOp::Range(range.clone()),
            move |version, header| {
                let store = version.state.kv();
                let reserve = |bytes| admission.reserve(Use::ReservedAnswer(bytes));
                let list_bytes = key_list_bytes(store, &range);
                let reserved = reserve(list_bytes)?;
                let reply = store.range(&range).map_err(|e| errors::of_kv(&e))?;
                let bytes = reply.kvs.iter().map(convert::size_bytes).sum();
                // With short keys, converting them takes more memory than the answer itself.
                let converted = reply.kvs.iter().map(convert::memory_bytes).sum::<usize>();
                drop(reserved);
                let _reserved = reserve(list_bytes + copies * (converted + bytes))?;
                Ok((convert::range_response(&reply, header), bytes))
            },
        )
        .await
    }

    type RangeStreamStream =
        Pin<Box<dyn Stream<Item = Result<pb::RangeStreamResponse, Status>> + Send>>;

    async fn range_stream(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<Self::RangeStreamStream>, Status> {
        let caller = self.caller(&request)?;
        check_streamed(request.get_ref())?;
        let (version, range) = self.readable(&caller, request.get_ref()).await?;
        drop(version);
        let admission = Arc::clone(&self.replica.calls.admission);
        let key_lists = ReadAhead::new(
            &admission,
            caller.context.footprint.as_deref(),
            Budget::KeyLists,
        );
        let pace = Pace::new(
            Arc::clone(&admission),
            caller.context.origin,
            caller.sharer(),
        );
        let read = self.read_aside(
            &caller,
            KvOp::Range(range.clone()),
            move |version, header| {
                let store = version.state.kv();
                let bytes = key_list_bytes(store, &range);
                let _reserved = admission
                    .reserve(Use::ReservedAnswer(bytes))
                    .map_err(errors::of_refused_stream)?;
                let memory = key_lists.hold(bytes).map_err(errors::of_refused_stream)?;
                let reply = store.range(&range).map_err(|e| errors::of_kv(&e))?;
                Ok(((parts(reply, header), memory), 0))
            },
        );
        let (parts, memory) = read.await?.into_inner();
        let sending = Some((parts, pace, memory));
        let parts = futures_util::stream::unfold(sending, async |sending| {
            let (mut parts, mut pace, memory) = sending?;
            // A part is a copy, so it is built only in its turn.
            if let Err(refusal) = pace.next_piece().await {
                return Some((Err(errors::of_refused_stream(refusal)), None));
            }
            let part = parts.next()?;
            let is_last = (part.range_response.as_ref()).is_some_and(|it| it.header.is_some());
            Some((Ok(part), (!is_last).then_some((parts, pace, memory))))
        });
        Ok(Response::new(Box::pin(parts)))
    }

    async fn put(
        &self,
        request: Request<pb::PutRequest>,
    ) -> Result<Response<pb::PutResponse>, Status> {
        let caller = self.caller(&request)?;
        let request = request.into_inner();
        let op = KvOp::Put(convert::put(&request));
        checked(kv::check(&op, TXN_OPS_MAX))?;
        check_size(&request)?;
        let cost = super::quota::of_op(&op, self.replica.version().state.kv());
        self.check_quota(&caller, Some(&op), cost).await?;
        let reserved = self.reserve(&caller, &op).await?;
        let (revision, reply) = self.execute(&caller, op).await?;
        if !matches!(reply, KvOpReply::Put { .. }) {
            return Err(errors::unexpected(&reply));
        }
        let header = self.header(revision);
        self.answer(&caller, reply, reserved, move |reply| match reply {
            KvOpReply::Put { prev_kv } => convert::put_response(prev_kv.as_ref(), header),
            _ => unreachable!("just looked at"),
        })
        .await
    }

    async fn delete_range(
        &self,
        request: Request<pb::DeleteRangeRequest>,
    ) -> Result<Response<pb::DeleteRangeResponse>, Status> {
        let caller = self.caller(&request)?;
        let request = request.into_inner();
        let op = KvOp::DeleteRange(convert::delete_range(&request));
        checked(kv::check(&op, TXN_OPS_MAX))?;
        check_size(&request)?;
        let reserved = self.reserve(&caller, &op).await?;
        let (revision, reply) = self.execute(&caller, op).await?;
        if !matches!(reply, KvOpReply::DeleteRange { .. }) {
            return Err(errors::unexpected(&reply));
        }
        let header = self.header(revision);
        self.answer(&caller, reply, reserved, move |reply| match reply {
            KvOpReply::DeleteRange { deleted, prev_kvs } => {
                convert::delete_response(*deleted, prev_kvs, header)
            }
            _ => unreachable!("just looked at"),
        })
        .await
    }

    async fn txn(
        &self,
        request: Request<pb::TxnRequest>,
    ) -> Result<Response<pb::TxnResponse>, Status> {
        let caller = self.caller(&request)?;
        let request = request.into_inner();
        caller.context.grow_to(entries(&request) * ENTRY_BYTES)?;
        check_counts(&request, TXN_OPS_MAX)?;
        let op = KvOp::Txn(convert::txn(&request)?);
        super::reservation::check_pairs(&op)?;
        checked(kv::check(&op, TXN_OPS_MAX))?;
        if let Some(Serializable(serializable)) = reads_only(&request) {
            return self.read_txn(&caller, serializable, op).await;
        }
        check_size(&request)?;
        let reserved = self.reserve(&caller, &op).await?;
        let cost = super::quota::of_op(&op, self.replica.version().state.kv());
        self.check_quota(&caller, Some(&op), cost).await?;
        if super::restore::enters_queue(&op) {
            self.await_old_holders().await;
        }
        let (revision, reply) = self.execute(&caller, op).await?;
        if !matches!(reply, KvOpReply::Txn(_)) {
            return Err(errors::unexpected(&reply));
        }
        let header = self.header(revision);
        self.answer(&caller, reply, reserved, move |reply| match reply {
            KvOpReply::Txn(reply) => convert::txn_response(reply, header),
            _ => unreachable!("just looked at"),
        })
        .await
    }

    async fn compact(
        &self,
        request: Request<pb::CompactionRequest>,
    ) -> Result<Response<pb::CompactionResponse>, Status> {
        let caller = self.caller(&request)?;
        match caller.user {
            Some(_) => self.confirm_admin(&caller).await?,
            // If authentication is on by now, applying refuses a call without a user.
            None => self.check_admin(&caller)?,
        }
        let pb::CompactionRequest { revision, physical } = request.into_inner();
        let command = Command::CompactKv {
            caller: caller.user.clone(),
            revision,
        };
        let now = match self.apply(&caller, command).await? {
            Reply::Compacted { revision } => revision,
            other => return Err(errors::unexpected(&other)),
        };
        if physical {
            self.swept(u64::try_from(revision).unwrap_or(0)).await;
        }
        Ok(Response::new(pb::CompactionResponse {
            header: Some(self.header(now)),
        }))
    }
}

/// Only ascending by key and without filters can an answer be streamed, as in etcd.
fn check_streamed(request: &pb::RangeRequest) -> Result<(), Status> {
    use pb::range_request::{SortOrder, SortTarget};
    let is_by_key = request.sort_order == i32::from(SortOrder::None)
        || request.sort_order == i32::from(SortOrder::Ascend)
            && request.sort_target == i32::from(SortTarget::Key);
    let is_filtered = request.min_mod_revision != 0
        || request.max_mod_revision != 0
        || request.min_create_revision != 0
        || request.max_create_revision != 0;
    match (is_by_key, is_filtered) {
        (false, _) => Err(Status::unimplemented(
            "RangeStream does not support custom sort orders",
        )),
        (true, true) => Err(Status::unimplemented(
            "RangeStream does not support revision filters",
        )),
        (true, false) => Ok(()),
    }
}

/// Splits what a read found into parts. The last one has the header, `more` and `count`.
fn parts(
    reply: RangeReply,
    header: pb::ResponseHeader,
) -> impl Iterator<Item = pb::RangeStreamResponse> {
    let RangeReply { kvs, more, count } = reply;
    let mut left = kvs.into_iter().peekable();
    let mut is_told = false;
    std::iter::from_fn(move || {
        if is_told {
            return None;
        }
        let mut part = pb::RangeResponse::default();
        let mut bytes = 0;
        while bytes < PART_BYTES
            && let Some(kv) = left.next()
        {
            bytes += convert::size_bytes(&kv);
            part.kvs.push(convert::key_value(&kv));
        }
        is_told = left.peek().is_none();
        if is_told {
            part = pb::RangeResponse {
                header: Some(header),
                more,
                count: convert::signed(count),
                ..part
            };
        }
        Some(pb::RangeStreamResponse {
            range_response: Some(part),
        })
    })
}

/// Checks the number of operations before anything else, as etcd does. A nested transaction has
/// what the outer one leaves of the limit.
fn check_counts(txn: &pb::TxnRequest, max: usize) -> Result<(), Status> {
    let count = txn
        .compare
        .len()
        .max(txn.success.len())
        .max(txn.failure.len());
    if count > max {
        let error = kv::KvError::TooManyOps {
            found: count as u64,
            max: max as u64,
        };
        return Err(errors::of_kv(&error));
    }
    Ok(())
}

/// Comparisons and operations, with the nested ones.
fn entries(txn: &pb::TxnRequest) -> usize {
    let of_op = |op: &pb::RequestOp| match &op.request {
        Some(pb::request_op::Request::RequestTxn(nested)) => 1 + entries(nested),
        _ => 1,
    };
    txn.compare.len()
        + txn
            .success
            .iter()
            .chain(&txn.failure)
            .map(of_op)
            .sum::<usize>()
}

impl Etcd {
    /// The converted read, and a version that the caller may read.
    async fn readable(
        &self,
        caller: &Caller,
        request: &pb::RangeRequest,
    ) -> Result<(Arc<Version>, Range), Status> {
        let op = KvOp::Range(convert::range(request)?);
        checked(kv::check(&op, TXN_OPS_MAX))?;
        self.check_rate(caller)?;
        let version = self.read(caller, request.serializable).await?;
        check_rights(&version.state, caller, &op)?;
        let KvOp::Range(range) = op else {
            unreachable!("it was made above")
        };
        Ok((version, range))
    }

    /// Reads from the version that is newest once the read is admitted. That one is as
    /// linearizable, and a waiting read keeps no old version in memory.
    async fn read_aside<T: Send + 'static>(
        &self,
        caller: &Caller,
        op: KvOp,
        read: impl FnOnce(&Version, pb::ResponseHeader) -> Result<(T, usize), Status> + Send + 'static,
    ) -> Result<Response<T>, Status> {
        let (publisher, reader, header) = (
            Arc::clone(&self.replica.publisher),
            caller.clone(),
            self.header(0),
        );
        let class = class_of(publisher.version().state.kv(), &op);
        self.aside_in(class, caller, move || {
            let version = publisher.version();
            check_rights(&version.state, &reader, &op)?;
            let revision = convert::signed(version.state.kv().revision());
            read(&version, pb::ResponseHeader { revision, ..header })
        })
        .await
    }

    /// Counts a read against its user's rate limit.
    pub(super) fn check_rate(&self, caller: &Caller) -> Result<(), Status> {
        let (version, user) = (self.replica.version(), caller.sharer());
        let admission = &self.replica.calls.admission;
        Ok(admission.check_rate(&caller.context.origin, &version.state, user.as_str())?)
    }

    /// Answers a transaction that only reads, without the log.
    async fn read_txn(
        &self,
        caller: &Caller,
        serializable: bool,
        op: KvOp,
    ) -> Result<Response<pb::TxnResponse>, Status> {
        self.check_rate(caller)?;
        let version = self.read(caller, serializable).await?;
        check_rights(&version.state, caller, &op)?;
        let is_small = is_small(version.state.kv(), &op);
        let KvOp::Txn(txn) = op.clone() else {
            unreachable!("only transactions come here")
        };
        let header = self.header(version.state.kv().revision());
        let read = move |version: &Version| -> Result<TxnReply, Status> {
            let reply = version.state.kv().read_txn(&txn);
            reply.map_err(|e| errors::of_kv(&e))
        };
        let (admission, copies) = (
            Arc::clone(&self.replica.calls.admission),
            caller.context.answer_copies(),
        );
        if is_small {
            let reply = read(&version)?;
            admission.check(Use::Answer(convert::txn_weight(&reply).1))?;
            return Ok(Response::new(convert::txn_response(&reply, header)));
        }
        drop(version);
        self.read_aside(caller, op.clone(), move |version, header| {
            let _reserved = reserve_txn(&admission, version.state.kv(), &op, copies)?;
            let reply = read(version)?;
            let (_, bytes) = convert::txn_weight(&reply);
            Ok((convert::txn_response(&reply, header), bytes))
        })
        .await
    }

    /// Waits until this server has freed what a compaction removed.
    pub(super) async fn swept(&self, revision: u64) {
        let mut changes = self.replica.publisher.changes();
        while self.replica.version().state.kv().swept() < revision {
            if changes.changed().await.is_err() {
                return; // the server stops
            }
        }
    }
}

/// Whether an operation reads so little that it needs no admission.
fn is_small(store: &KvStore, op: &KvOp) -> bool {
    let keys_max = match op {
        // This is how a lock's waiter finds its predecessor.
        KvOp::Range(read) if read.limit == 1 => MANY_KEYS,
        _ => FEW_KEYS,
    };
    is_within(store, op, keys_max, LARGE_BYTES)
}

/// The class of a read that needs admission. In a single class, a short read would wait for a long
/// one of each flooding connection.
fn class_of(store: &KvStore, op: &KvOp) -> Class {
    match is_within(store, op, MANY_KEYS, BULK_ANSWER_BYTES) {
        true => Class::Lists,
        false => Class::RangeReads,
    }
}

fn is_within(store: &KvStore, op: &KvOp, keys_max: usize, bytes_limit: usize) -> bool {
    store.effort(op, SMALL_EFFORT) < SMALL_EFFORT
        && (store.read_bytes(op, keys_max)).is_some_and(|bytes| bytes < bytes_limit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::publish::space::Space;

    #[test]
    fn only_a_range_of_few_keys_and_bytes_is_a_list() {
        let mut space = Space::default();
        for (prefix, keys, bytes) in [("a", 500, 1), ("b", 501, 1), ("c", 2, 600_000)] {
            for key in 0..keys {
                space.put(&format!("{prefix}/{key}"), &"v".repeat(bytes));
            }
        }
        let classes = ["a", "b", "c"].map(|prefix| {
            let request = pb::RangeRequest {
                key: format!("{prefix}/").into(),
                range_end: format!("{prefix}0").into(),
                ..Default::default()
            };
            let op = KvOp::Range(convert::range(&request).unwrap());
            class_of(space.publisher.version().state.kv(), &op)
        });
        assert_eq!(
            classes,
            [Class::Lists, Class::RangeReads, Class::RangeReads]
        );
    }

    #[test]
    fn a_waiter_reads_a_long_queue_without_admission() {
        let mut space = Space::default();
        for waiter in 0..200 {
            space.put(&format!("lock/{waiter}"), "");
        }
        let is_small = |limit| {
            let request = pb::RangeRequest {
                key: "lock/".into(),
                range_end: "lock0".into(),
                limit,
                ..Default::default()
            };
            let op = KvOp::Range(convert::range(&request).unwrap());
            is_small(space.publisher.version().state.kv(), &op)
        };
        assert_eq!([is_small(1), is_small(0)], [true, false]);
    }
}
