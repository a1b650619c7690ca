//! Counts a transaction's entries before it is decoded: an empty one takes two bytes on the wire,
//! and a hundred times as many in memory.

use std::sync::atomic::{AtomicUsize, Ordering};

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use tonic::Status;

/// Comparisons and operations of one transaction. The server checks the exact, lower limit.
const ENTRIES_MAX: usize = 4_096;
/// Field numbers: `TxnRequest.compare`, and `RequestOp.request_txn`.
const COMPARE: u32 = 1;
const NESTED: u32 = 4;
/// So many items of one request fit in the smallest server.
const ITEMS_ASSURED: usize = 65_536;
/// An item takes about 600 bytes until it is answered, and several requests are under way.
const MEMORY_PER_ITEM: usize = 8 << 10;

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
    let mut pending = Vec::from_iter((txn.len() > 2 * ENTRIES_MAX).then_some(txn));
    while let Some(txn) = pending.pop() {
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
            pending.extend(nested.map(|it| it.1));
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
