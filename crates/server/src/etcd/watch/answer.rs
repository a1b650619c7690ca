//! A `WatchResponse` whose events are encoded once for all watches that get them.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use prost::Message;
use quorate_coord::kv::KvChange;
use quorate_replica::KvEvent;
use quorate_wire::etcd::{etcdserverpb as pb, mvccpb};
use tonic::Status;

use crate::etcd::{MESSAGE_BYTES_MAX, convert};

/// What gRPC puts before a message: a flag and the length.
const PREFIX_BYTES: usize = 5;
const PIECE_BYTES: usize = 64 << 10;
/// A piece of this size waits for its turn, and an event of this size is not copied.
pub(super) const LARGE_PIECE_BYTES: usize = 8 << 10;

/// One message to a client.
pub(super) struct Answer {
    /// All fields but the events.
    head: pb::WatchResponse,
    events: VecDeque<Arc<KvEvent>>,
}

/// The bytes of an event, which all its watchers share.
struct Encoded(Arc<KvEvent>);

impl AsRef<[u8]> for Encoded {
    fn as_ref(&self) -> &[u8] {
        self.0.encoded(encode)
    }
}

/// Messages with gRPC's framing, in pieces. Each piece is made when the transport asks for it, and
/// large events are not copied, so a stream takes little memory of its own.
#[derive(Default)]
pub(super) struct Pieces {
    answers: VecDeque<Answer>,
    /// What is left of the message under way, and of its current event.
    events: VecDeque<Arc<KvEvent>>,
    shared: Bytes,
}

impl Pieces {
    pub(super) fn push(&mut self, answer: Answer) -> Result<(), Status> {
        if u32::try_from(answer.size_bytes()).is_err() {
            let why = "quorate: one revision has more than 4 GiB of events; watch with `fragment`";
            return Err(Status::resource_exhausted(why));
        }
        self.answers.push_back(answer);
        Ok(())
    }
}

impl Iterator for Pieces {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let mut piece = Vec::new();
        while self.shared.is_empty() && piece.len() < PIECE_BYTES {
            // Protobuf merges messages that follow each other, so each event is a response of its
            // own.
            if let Some(event) = self.events.pop_front() {
                match event.encoded(encode) {
                    small if small.len() < LARGE_PIECE_BYTES => piece.extend_from_slice(small),
                    _ => self.shared = Bytes::from_owner(Encoded(event)),
                }
            } else if let Some(answer) = self.answers.pop_front() {
                let size = answer.size_bytes();
                piece.reserve(PREFIX_BYTES + size.min(LARGE_PIECE_BYTES));
                piece.put_u8(0); // not compressed
                piece.put_u32(size as u32);
                answer.head.encode(&mut piece).expect("a vector grows");
                self.events = answer.events;
            } else {
                break;
            }
        }
        match piece.is_empty() {
            true if self.shared.is_empty() => None,
            true => Some(self.shared.split_to(PIECE_BYTES.min(self.shared.len()))),
            false => Some(piece.into()),
        }
    }
}

impl Answer {
    fn size_bytes(&self) -> usize {
        let events = self.events.iter().map(|it| it.encoded(encode).len());
        self.head.encoded_len() + events.sum::<usize>()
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
            let (count, mut pieces) = (part.events.len(), Pieces::default());
            pieces.push(part).unwrap();
            let pieces = pieces.inspect(|it| assert!(it.len() < 2 * PIECE_BYTES));
            let mut prefix = pieces.collect::<Vec<_>>().concat();
            let bytes = prefix.split_off(PREFIX_BYTES);
            assert_eq!(prefix, (bytes.len() as u64).to_be_bytes()[3..]);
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
        assert_eq!(sent(&[1_000; 500], false), [500]);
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
