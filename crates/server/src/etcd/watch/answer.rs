//! A `WatchResponse` whose events are encoded once for all watches that get them.

use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;

use bytes::{BufMut, Bytes};
use prost::Message;
use prost::encoding::{self, WireType};
use quorate_coord::kv::{KeyValue, KvChange};
use quorate_replica::KvEvent;
use quorate_wire::etcd::{etcdserverpb as pb, mvccpb};
use tokio::runtime::Handle;
use tonic::Status;

use crate::admission::Intake;
use crate::etcd::{MESSAGE_BYTES_MAX, convert};
use crate::tasks;

/// What gRPC puts before a message: a flag and the length.
const PREFIX_BYTES: usize = 5;
const PIECE_BYTES: usize = 64 << 10;
/// A value of this size is not copied.
const LARGE_PIECE_BYTES: usize = 8 << 10;
/// A larger message may hold a whole revision, whose copy nothing would count while another watch
/// leaves it unread.
const CACHED_BYTES_MAX: usize = 1 << 20;
/// Visiting or freeing this many events on the network thread would delay keep-alives.
const MANY_EVENTS: usize = 4_096;
/// The gateway needs a kilobyte for each event of a message, however small that is.
const FRAGMENT_EVENTS_MAX: usize = 2 * MANY_EVENTS;

// Field numbers in `WatchResponse`, `Event` and `KeyValue`.
const EVENTS_TAG: u32 = 11;
const KV_TAG: u32 = 2;
const PREV_KV_TAG: u32 = 3;
const VALUE_TAG: u32 = 5;

/// One message to a client.
#[derive(Default)]
pub(super) struct Answer {
    /// All fields but the events.
    head: pb::WatchResponse,
    events: Events,
    size_bytes: usize,
    /// Set in the last message of a piece from the history. It counts that piece's events.
    pub(super) piece_memory: Option<Intake>,
}

/// The events of a message. Many are freed on a blocking thread.
#[derive(Default)]
struct Events(VecDeque<Arc<KvEvent>>);

impl Drop for Events {
    fn drop(&mut self) {
        if self.0.len() >= MANY_EVENTS
            && let Ok(runtime) = Handle::try_current()
        {
            let events = take(&mut self.0);
            tasks::spawn_blocking_on(&runtime, || drop(events));
        }
    }
}

/// Runs work on `events` events. If they are many, the thread's other tasks move to another one.
fn visit<T>(events: usize, work: impl FnOnce() -> T) -> T {
    match events >= MANY_EVENTS {
        true => tokio::task::block_in_place(work),
        false => work(),
    }
}

/// Messages with gRPC's framing, in pieces. Each piece is made when the transport asks for it, and
/// large values are not copied, so a stream takes little memory of its own.
#[derive(Default)]
pub(super) struct Pieces {
    answers: VecDeque<Answer>,
    /// What is left of the message under way, and of its current event.
    events: Events,
    segments: VecDeque<Bytes>,
    /// Whether the message under way may leave encoded copies in its events.
    may_cache: bool,
}

impl Pieces {
    pub(super) fn push(&mut self, answer: Answer) -> Result<(), Status> {
        if u32::try_from(answer.size_bytes).is_err() {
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
        while piece.len() < PIECE_BYTES {
            if let Some(mut segment) = self.segments.pop_front() {
                if segment.len() < LARGE_PIECE_BYTES {
                    piece.extend_from_slice(&segment);
                } else if piece.is_empty() {
                    let shared = segment.split_to(PIECE_BYTES.min(segment.len()));
                    self.segments.push_front(segment);
                    return Some(shared);
                } else {
                    self.segments.push_front(segment);
                    break;
                }
            } else if let Some(event) = self.events.0.pop_front() {
                // Protobuf merges messages that follow each other, so each event is a response of
                // its own.
                match has_large_value(&event) {
                    true => self.segments = segments(&event),
                    // Only events that other watches get too are worth a cached copy.
                    false if !self.may_cache || Arc::strong_count(&event) == 1 => {
                        piece.extend_from_slice(&encode(&event));
                    }
                    false => piece.extend_from_slice(event.encoded(encode)),
                }
            } else if let Some(answer) = self.answers.pop_front() {
                let size = answer.size_bytes;
                piece.reserve(PREFIX_BYTES + size.min(LARGE_PIECE_BYTES));
                piece.put_u8(0); // not compressed
                piece.put_u32(size as u32);
                answer.head.encode(&mut piece).expect("a vector grows");
                self.may_cache = size <= CACHED_BYTES_MAX;
                self.events = answer.events;
            } else {
                break;
            }
        }
        (!piece.is_empty()).then(|| piece.into())
    }
}

impl Answer {
    fn new(head: pb::WatchResponse, events: VecDeque<Arc<KvEvent>>, events_bytes: usize) -> Self {
        Self {
            size_bytes: head.encoded_len() + events_bytes,
            head,
            events: Events(events),
            piece_memory: None,
        }
    }

    /// Adds the messages of one notice to `answers`. If the watch asked for fragments, each stays
    /// below the size limit, unless a single event is larger.
    pub(super) fn add_all(
        head: pb::WatchResponse,
        events: Vec<Arc<KvEvent>>,
        may_split: bool,
        answers: &mut VecDeque<Self>,
    ) {
        let fragment = pb::WatchResponse {
            fragment: true,
            ..head.clone()
        };
        let bytes_max = MESSAGE_BYTES_MAX - fragment.encoded_len();
        let mut rest = VecDeque::from(events);
        visit(rest.len(), || {
            let (mut count, mut bytes) = (0, 0);
            while let Some(more) = rest.get(count).map(|it| encoded_len(it)) {
                let is_full = bytes + more >= bytes_max || count == FRAGMENT_EVENTS_MAX;
                if may_split && count > 0 && is_full {
                    let events = rest.drain(..take(&mut count)).collect();
                    answers.push_back(Self::new(fragment.clone(), events, take(&mut bytes)));
                }
                (count, bytes) = (count + 1, bytes + more);
            }
            answers.push_back(Self::new(head, rest, bytes));
        });
    }

    /// The whole message, without gRPC's framing.
    pub(super) fn into_bytes(self) -> Bytes {
        let mut bytes = Vec::with_capacity(self.size_bytes);
        self.head.encode(&mut bytes).expect("a vector grows");
        visit(self.events.0.len(), || {
            for it in &self.events.0 {
                encoding::message::encode(EVENTS_TAG, &event(it), &mut bytes);
            }
        });
        bytes.into()
    }

    /// The memory that the gateway needs to turn it into JSON.
    pub(super) fn json_memory(&self) -> usize {
        7 * self.size_bytes + 1024 * self.events.0.len()
    }
}

fn has_large_value(event: &KvEvent) -> bool {
    let now = match &event.change {
        KvChange::Put(now) => Some(now),
        KvChange::Delete { .. } => None,
    };
    (now.into_iter().chain(&event.prev)).any(|kv| kv.value_len() >= LARGE_PIECE_BYTES)
}

/// The length of [`encode`], without a copy: one message may have the whole key space. All tags
/// take one byte, and fields with a default value are left out.
fn encoded_len(of: &KvEvent) -> usize {
    let varint = |it: u64| 1 + encoding::encoded_len_varint(it);
    let message = |len: usize| varint(len as u64) + len;
    let number = |it: u64| {
        if it == 0 {
            0
        } else {
            varint(convert::signed(it) as u64)
        }
    };
    let bytes = |len: usize| number(len as u64) + len;
    let pair = |kv: &KeyValue| {
        let numbers = [kv.create_revision, kv.mod_revision, kv.version, kv.lease].map(number);
        message(bytes(kv.key.len()) + bytes(kv.value_len()) + numbers.iter().sum::<usize>())
    };
    let change = match &of.change {
        KvChange::Put(now) => pair(now),
        KvChange::Delete { key, mod_revision } => {
            number(mvccpb::event::EventType::Delete as u64)
                + message(bytes(key.len()) + number(*mod_revision))
        }
    };
    message(change + of.prev.as_ref().map_or(0, pair))
}

/// The bytes of [`encode`], with the store's own values in them. A watch that has fallen behind
/// shares no event with others, so a copy would be made for each.
fn segments(of: &KvEvent) -> VecDeque<Bytes> {
    let begin_field = |tag, len: usize, bytes: &mut Vec<u8>| {
        encoding::encode_key(tag, WireType::LengthDelimited, bytes);
        encoding::encode_varint(len as u64, bytes);
    };
    let (mut event, mut bytes, mut segments) = (event(of), Vec::new(), VecDeque::new());
    begin_field(EVENTS_TAG, event.encoded_len(), &mut bytes);
    let pairs = [
        (KV_TAG, event.kv.take()),
        (PREV_KV_TAG, event.prev_kv.take()),
    ];
    bytes.extend(event.encode_to_vec());
    for (tag, kv) in pairs {
        let Some(mut kv) = kv else { continue };
        begin_field(tag, kv.encoded_len(), &mut bytes);
        let (value, lease) = (take(&mut kv.value), take(&mut kv.lease));
        bytes.extend(kv.encode_to_vec());
        if !value.is_empty() {
            begin_field(VALUE_TAG, value.len(), &mut bytes);
            segments.extend([take(&mut bytes).into(), value]);
        }
        let rest = mvccpb::KeyValue {
            lease,
            ..mvccpb::KeyValue::default()
        };
        bytes.extend(rest.encode_to_vec());
    }
    segments.push_back(bytes.into());
    segments
}

/// A response with nothing but this event.
fn encode(of: &KvEvent) -> Box<[u8]> {
    let response = pb::WatchResponse {
        events: vec![event(of)],
        ..pb::WatchResponse::default()
    };
    let bytes = response.encode_to_vec();
    debug_assert_eq!(bytes.len(), encoded_len(of));
    bytes.into()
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

#[cfg(test)]
mod tests {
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
            let (count, mut pieces) = (part.events.0.len(), Pieces::default());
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
        let mut parts = VecDeque::new();
        Answer::add_all(head.clone(), events.clone(), may_split, &mut parts);
        parts.into_iter().map(check).collect()
    }

    #[test]
    fn an_answer_has_the_bytes_of_a_response_that_is_encoded_whole() {
        assert_eq!(sent(&[], false), [0]);
        assert_eq!(sent(&[1_000; 500], false), [500]);
        assert_eq!(sent(&[0, 10, MIB, 3 * MIB], false), [4]);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn many_events_are_sent_like_few() {
        let sending = tokio::spawn(async { [false, true].map(|it| sent(&[10; 10_000], it)) });
        let [whole, split] = sending.await.unwrap();
        assert_eq!(whole, [10_000]);
        assert_eq!(split, [8_192, 1_808]);
    }

    #[test]
    fn only_a_small_message_leaves_copies_in_the_events_of_other_watches() {
        for (count, is_cached) in [(10, true), (1_000, false)] {
            let events = Vec::from_iter(vec![4_000; count].iter().enumerate().map(put));
            let (mut answers, mut pieces) = (VecDeque::new(), Pieces::default());
            Answer::add_all(Default::default(), events.clone(), false, &mut answers);
            pieces.push(answers.pop_front().unwrap()).unwrap();
            pieces.for_each(drop);
            assert_eq!(!events[0].encoded(|_| Box::default()).is_empty(), is_cached);
        }
    }

    #[test]
    fn a_large_value_is_sent_from_the_store_in_the_usual_encoding() {
        let kv = |bytes| KeyValue {
            key: "k".into(),
            value: vec![b'x'; bytes].into(),
            lease: 9,
            ..KeyValue::default()
        };
        let deletion = KvChange::Delete {
            key: "k".into(),
            mod_revision: 4,
        };
        let (large, put) = (kv(MIB), |bytes| KvChange::Put(kv(bytes)));
        for change in [put(0), put(3), put(MIB), deletion] {
            let event = KvEvent::new(change, Some(large.clone()));
            let segments = Vec::from(segments(&event));
            assert!(segments.concat() == *encode(&event));
            assert_eq!(encoded_len(&event), encode(&event).len());
            let stored = large.value_blob().as_ptr();
            assert!(segments.iter().any(|it| it.as_ptr() == stored));
        }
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
