//! Counts a transaction's entries before it is decoded: an empty one takes two bytes on the wire,
//! and a hundred times as many in memory.

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

/// Comparisons and operations of one transaction. The server checks the exact, lower limit.
const ENTRIES_MAX: usize = 4_096;
/// Field numbers: `TxnRequest.compare`, and `RequestOp.request_txn`.
const COMPARE: u32 = 1;
const NESTED: u32 = 4;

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

pub(crate) fn has_too_many_entries(txn: &[u8]) -> bool {
    let mut pending = Vec::from_iter((txn.len() > 2 * ENTRIES_MAX).then_some(txn));
    while let Some(txn) = pending.pop() {
        for (count, (list, entry)) in fields(txn).enumerate() {
            if count == ENTRIES_MAX {
                return true;
            }
            let nested = fields(entry).filter(|it| list != COMPARE && it.0 == NESTED);
            pending.extend(nested.map(|it| it.1));
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;
    use crate::etcd::etcdserverpb::request_op::Request;
    use crate::etcd::etcdserverpb::{RequestOp, TxnRequest};

    #[test]
    fn nested_transactions_count_each_by_itself() {
        let txn = |count, request| TxnRequest {
            failure: vec![RequestOp { request }; count],
            ..TxnRequest::default()
        };
        for (count, expected) in [(ENTRIES_MAX, false), (ENTRIES_MAX + 1, true)] {
            let outer = txn(2, Some(Request::RequestTxn(txn(count, None))));
            assert_eq!(has_too_many_entries(&outer.encode_to_vec()), expected);
        }
    }
}
