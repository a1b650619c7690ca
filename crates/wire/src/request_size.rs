//! Counts a request's entries before it is decoded: an empty one takes two bytes on the wire, and
//! a hundred times as many in memory.

use std::sync::atomic::{AtomicUsize, Ordering};

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use tonic::Status;

/// Comparisons and operations of one transaction. The server checks the exact, lower limit.
const ENTRIES_MAX: usize = 4_096;
/// Transactions inside the outermost one, one in another. The decoder takes no more.
const DEPTH_MAX: usize = 49;
/// A level takes two tags and two lengths, so a shorter transaction is within all limits.
const UNCHECKED_BYTES: usize = 4 * DEPTH_MAX;
/// Field numbers: `TxnRequest.compare`, and `RequestOp.request_txn`.
const COMPARE: u32 = 1;
const NESTED: u32 = 4;
/// So many items of one request fit in the smallest server.
const ITEMS_ASSURED: usize = 65_536;
/// An item takes about 600 bytes until it is answered, and several requests are under way.
const MEMORY_PER_ITEM: usize = 8 << 10;
/// The entries of a native request's lists: of one, and of all. The server checks lower limits.
const LIST_MAX: usize = 65_536;
const LISTS_MAX: usize = 8 * LIST_MAX;
/// A label's two fields are no list.
const PAIR: usize = 2;

/// Generated services give their decoders no context, and the limit is the whole process's.
static MEMORY_BYTES: AtomicUsize = AtomicUsize::new(0);

/// Says how much memory this process may use.
pub fn set_memory_limit(bytes: usize) {
    MEMORY_BYTES.store(bytes, Ordering::Relaxed);
}

/// How many items one request may have, with all nested ones.
#[must_use]
pub fn request_items_max() -> usize {
    (MEMORY_BYTES.load(Ordering::Relaxed) / MEMORY_PER_ITEM).max(ITEMS_ASSURED)
}

/// The number and content of each field with a length. The decoder reports what is malformed.
fn fields(mut bytes: &[u8]) -> impl Iterator<Item = (u32, &[u8])> {
    std::iter::from_fn(move || {
        loop {
            let (number, kind) = decode_key(&mut bytes).ok()?;
            if kind == WireType::LengthDelimited {
                let length = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
                return Some((number, bytes.split_off(..length)?));
            }
            skip_field(kind, number, &mut bytes, DecodeContext::default()).ok()?;
        }
    })
}

pub(crate) fn check_entries(txn: &[u8], items_max: usize) -> Result<(), Status> {
    let mut items = 0;
    let mut pending = Vec::from_iter((txn.len() > UNCHECKED_BYTES).then_some((txn, 0)));
    while let Some((txn, depth)) = pending.pop() {
        if depth > DEPTH_MAX {
            return Err(Status::invalid_argument(format!(
                "quorate: transactions may be nested {DEPTH_MAX} deep: flatten this one"
            )));
        }
        for (count, (list, entry)) in fields(txn).enumerate() {
            if count == ENTRIES_MAX {
                let why = "etcdserver: too many operations in txn request";
                return Err(Status::invalid_argument(why));
            }
            items += 1;
            if items > items_max {
                return Err(Status::resource_exhausted(format!(
                    "this server's memory allows {items_max} entries in a transaction, with the nested ones: send it in parts"
                )));
            }
            let nested = fields(entry).filter(|it| list != COMPARE && it.0 == NESTED);
            pending.extend(nested.map(|it| (it.1, depth + 1)));
        }
    }
    Ok(())
}

/// Needs no schema: a text that happens to look like a message only counts more.
pub(crate) fn check_lists(request: &[u8]) -> Result<(), Status> {
    let mut items = 0;
    let mut pending = Vec::from_iter((request.len() > LIST_MAX).then_some(request));
    while let Some(message) = pending.pop() {
        for (count, (_, field)) in fields(message).enumerate() {
            items += usize::from(count >= PAIR);
            if count >= LIST_MAX + PAIR || items > LISTS_MAX {
                return Err(Status::invalid_argument(format!(
                    "a request may have {LIST_MAX} entries in a list, and {LISTS_MAX} in all: send it in parts"
                )));
            }
            pending.extend((field.len() > 2 * PAIR).then_some(field));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use tonic::Code;

    use super::*;
    use crate::etcd::etcdserverpb::request_op::Request;
    use crate::etcd::etcdserverpb::{RequestOp, TxnRequest};

    #[test]
    fn native_lists_count_by_themselves_and_together() {
        use crate::proto::{OperationPlan, OperationStage};
        for (stages, steps, fits) in [
            (1, LIST_MAX, true),
            (1, 2 * LIST_MAX, false),
            (2 * LIST_MAX, 0, false),
            (50, 10_000, true),
            (60, 10_000, false),
        ] {
            let stage = OperationStage {
                steps: vec![Default::default(); steps],
                ..OperationStage::default()
            };
            let plan = OperationPlan {
                stages: vec![stage; stages],
                ..OperationPlan::default()
            };
            assert_eq!(check_lists(&plan.encode_to_vec()).is_ok(), fits);
        }
    }

    #[test]
    fn the_limit_of_depth_is_that_of_the_decoder() {
        let txn = |request| TxnRequest {
            success: vec![RequestOp { request }],
            ..TxnRequest::default()
        };
        for (depth, fits) in [(DEPTH_MAX, true), (DEPTH_MAX + 1, false)] {
            let put = txn(Some(Request::RequestPut(Default::default())));
            let outer = (0..depth).fold(put, |inner, _| txn(Some(Request::RequestTxn(inner))));
            let bytes = outer.encode_to_vec();
            assert_eq!(check_entries(&bytes, ITEMS_ASSURED).is_ok(), fits);
            assert_eq!(TxnRequest::decode(bytes.as_slice()).is_ok(), fits);
        }
    }

    #[test]
    fn nested_transactions_count_by_themselves_and_together() {
        let txn = |count, request| TxnRequest {
            failure: vec![RequestOp { request }; count],
            ..TxnRequest::default()
        };
        for (count, items_max, expected) in [
            (ENTRIES_MAX, 8_194, Ok(())),
            (ENTRIES_MAX, 8_193, Err(Code::ResourceExhausted)),
            (ENTRIES_MAX + 1, 9_000, Err(Code::InvalidArgument)),
        ] {
            let outer = txn(2, Some(Request::RequestTxn(txn(count, None))));
            let checked = check_entries(&outer.encode_to_vec(), items_max);
            assert_eq!(checked.map_err(|it| it.code()), expected);
        }
    }
}
