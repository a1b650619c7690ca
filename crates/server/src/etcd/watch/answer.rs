//! A `WatchResponse` whose events are encoded once for all watches that get them.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::BufMut;
use prost::{EncodeError, Message};
use quorate_coord::kv::KvChange;
use quorate_replica::KvEvent;
use quorate_wire::etcd::{etcdserverpb as pb, mvccpb};

use crate::etcd::{MESSAGE_BYTES_MAX, convert};

/// One message to a client.
pub(super) struct Answer {
    /// All fields but the events.
    head: pb::WatchResponse,
    events: VecDeque<Arc<KvEvent>>,
}

impl Answer {
    /// Protobuf merges messages that follow each other, so each event is a response of its own.
    pub(super) fn encode(self, to: &mut impl BufMut) -> Result<(), EncodeError> {
        self.head.encode(to)?;
        for event in self.events {
            to.put_slice(event.encoded(encode));
        }
        Ok(())
    }
}

/// A response with nothing but this event.
fn encode(of: &KvEvent) -> Box<[u8]> {
    let response = pb::WatchResponse {
        events: vec![event(of)],
        ..pb::WatchResponse::default()
    };
    response.encode_to_vec().into()
}

fn event(event: &KvEvent) -> mvccpb::Event {
    let (kind, kv) = match &event.change {
        KvChange::Put(now) => (mvccpb::event::EventType::Put, convert::key_value(now)),
        KvChange::Delete { key, mod_revision } => {
            let gone = mvccpb::KeyValue {
                key: convert::bytes(key),
                mod_revision: convert::signed(*mod_revision),
                ..mvccpb::KeyValue::default()
            };
            (mvccpb::event::EventType::Delete, gone)
        }
    };
    mvccpb::Event {
        r#type: kind.into(),
        kv: Some(kv),
        prev_kv: event.prev.as_ref().map(convert::key_value),
    }
}

/// The messages of one notice. If the watch asked for fragments, each stays below the size limit,
/// unless a single event is larger. They are cut one at a time, since that encodes their events.
#[derive(Default)]
pub(super) struct Parts {
    rest: Option<Answer>,
    may_split: bool,
}

impl Parts {
    pub(super) fn new(head: pb::WatchResponse, events: Vec<Arc<KvEvent>>, may_split: bool) -> Self {
        let events = events.into();
        let rest = Some(Answer { head, events });
        Self { rest, may_split }
    }
}

impl Iterator for Parts {
    type Item = Answer;

    fn next(&mut self) -> Option<Answer> {
        let Some(rest) = self.rest.as_mut().filter(|_| self.may_split) else {
            return self.rest.take();
        };
        let mut head = rest.head.clone();
        head.fragment = true;
        let mut bytes = head.encoded_len();
        let fitting = rest.events.iter().take_while(|event| {
            bytes += event.encoded(encode).len();
            bytes < MESSAGE_BYTES_MAX
        });
        let count = fitting.count().max(1);
        if count >= rest.events.len() {
            return self.rest.take();
        }
        let events = rest.events.drain(..count).collect();
        Some(Answer { head, events })
    }
}

#[cfg(test)]
mod tests {
    use quorate_coord::kv::KeyValue;

    use super::*;

    const MIB: usize = 1024 * 1024;

    fn put((key, bytes): (usize, &usize)) -> Arc<KvEvent> {
        let kv = KeyValue {
            key: key.to_string().as_str().into(),
            value: vec![b'x'; *bytes].into(),
            ..KeyValue::default()
        };
        KvEvent::new(KvChange::Put(kv), None)
    }

    /// Sends events with values of these sizes, and returns how many each message has.
    fn sent(sizes: &[usize], may_split: bool) -> Vec<usize> {
        let events: Vec<_> = sizes.iter().enumerate().map(put).collect();
        let mut expected = events.iter().map(|of| event(of));
        let head = pb::WatchResponse {
            watch_id: 7,
            ..pb::WatchResponse::default()
        };
        let check = |part: Answer| {
            let (count, mut bytes) = (part.events.len(), Vec::new());
            part.encode(&mut bytes).unwrap();
            let whole = pb::WatchResponse {
                events: expected.by_ref().take(count).collect(),
                fragment: expected.len() > 0,
                ..head.clone()
            };
            assert!(bytes == whole.encode_to_vec(), "{sizes:?}");
            assert!(bytes.len() < MESSAGE_BYTES_MAX || count == 1 || !may_split);
            count
        };
        let parts = Parts::new(head.clone(), events.clone(), may_split);
        parts.map(check).collect()
    }

    #[test]
    fn an_answer_has_the_bytes_of_a_response_that_is_encoded_whole() {
        assert_eq!(sent(&[], false), [0]);
        assert_eq!(sent(&[0, 10, MIB, 3 * MIB], false), [4]);
    }

    #[test]
    fn a_large_answer_is_cut_between_events_below_the_limit() {
        assert_eq!(sent(&[10, 10], true), [2]);
        assert_eq!(sent(&[3 * MIB], true), [1]);
        assert_eq!(sent(&[MIB, MIB, MIB], true), [1, 1, 1]);
        let mixed = [MIB, MIB / 2, MIB / 4, MIB, 10, 3 * MIB, 5];
        assert_eq!(sent(&mixed, true), [3, 2, 1, 1]);
    }
}
