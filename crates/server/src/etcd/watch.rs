//! The Watch service: turns a stream's requests into watches, and their notices into etcd's
//! answers, with fragments and periodic progress.
//!
//! The replica crate decides what each watch receives, and the hub holds the queues.

mod answer;
mod service;

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream};
use quorate_coord::kv::{Blob, KeyRange, KvError};
use quorate_replica::admission::Use;
use quorate_replica::{KvNotice, KvWatchRefusal, KvWatchSpec, NO_WATCH_ID};
use quorate_wire::etcd::etcdserverpb as pb;
use tokio_stream::Stream;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Request, Status, Streaming};

use super::reading_right::ReadingRight;
use super::{Caller, Etcd, convert, errors};
use crate::etcd::kv_hub::KvStream;
use crate::etcd::kv_hub::reader::KvReader;
use crate::http::meter::Meter;

use crate::context::CallContext;
use answer::Answer;
pub(super) use service::{Mailbox, serve};

type Answers = Pin<Box<dyn Stream<Item = Result<Answer, Status>> + Send>>;

impl Etcd {
    fn watch(&self, request: Request<Streaming<pb::WatchRequest>>) -> Answers {
        let (metadata, mut extensions, requests) = request.into_parts();
        let meter = extensions.remove::<Arc<Meter>>();
        let context = CallContext::of(&extensions).clone();
        let head = Request::from_parts(metadata, extensions, ());
        // A bad token is refused with the first watch.
        let (version, caller) = (self.replica.version(), self.caller(&head).ok());
        let right = ReadingRight::new(caller.as_ref().map(Caller::name), version.state.auth());
        let user = caller.map_or_else(crate::tls::anonymous, |it| it.sharer());
        let (stream, reader) = self.kv_hub.open(&context, user);
        let etcd = self.clone();
        let hearing = async move {
            tokio::select! {
                status = etcd.hear(&head, &stream, requests) => status,
                never = etcd.tick_watches(&stream) => never,
            }
        };
        let hearing = context.charge(hearing);
        let hearing = match meter {
            Some(meter) => meter.pace(hearing).boxed(),
            None => hearing.boxed(),
        };
        let telling = Telling {
            etcd: self.clone(),
            reader,
            right,
            notices: Vec::new().into_iter(),
            parts: VecDeque::new(),
            hearing: AbortOnDropHandle::new(tokio::spawn(hearing)),
        };
        Box::pin(stream::try_unfold(telling, |mut telling| async move {
            Ok::<_, Status>(Some((telling.next().await?, telling)))
        }))
    }
}

/// The answers to one stream. They are made when the transport asks for them: what a slow client
/// has not read waits in the hub, which limits its bytes.
struct Telling {
    etcd: Etcd,
    reader: KvReader,
    right: ReadingRight,
    /// What is left of the last notices.
    notices: std::vec::IntoIter<KvNotice>,
    /// What is left of the notice before these.
    parts: VecDeque<Answer>,
    /// Reads the client's requests, and ends with the error that broke their stream.
    hearing: AbortOnDropHandle<Status>,
}

impl Telling {
    async fn next(&mut self) -> Result<Answer, Status> {
        loop {
            if let Some(mut part) = self.parts.pop_front() {
                if self.parts.is_empty() && self.notices.len() == 0 {
                    part.piece_memory = self.reader.take_memory();
                }
                return Ok(part);
            }
            if let Some(notice) = self.notices.next() {
                if let KvNotice::Events { events, .. } = &notice {
                    let keys = events.iter().map(|event| event.change.key());
                    (self.right).check(self.etcd.replica.version().state.auth(), keys)?;
                }
                self.etcd.add_answers(notice, &mut self.parts);
                continue;
            }
            // An idle stream must not keep the capacity of its longest queue.
            self.notices = Default::default();
            let notices = tokio::select! {
                biased;
                notices = self.reader.next() => notices,
                ended = &mut self.hearing => {
                    return Err(ended.unwrap_or_else(|_| Status::internal("quorate: a watch failed; see the server's log")));
                }
            };
            self.notices = notices.into_iter();
        }
    }
}

impl Etcd {
    /// Carries out the client's requests. Returns the error that broke the stream; if the client
    /// just stops asking, its watches go on.
    async fn hear(
        &self,
        head: &Request<()>,
        stream: &KvStream,
        mut requests: Streaming<pb::WatchRequest>,
    ) -> Status {
        while let Some(request) = requests.next().await {
            let union = match request {
                Ok(request) => request.request_union,
                Err(status) => return super::answers::name_limit(status),
            };
            match union {
                Some(pb::watch_request::RequestUnion::CreateRequest(create)) => {
                    let siblings = stream.watch_count();
                    if let Err(refusal) =
                        self.replica.calls.admission.check(Use::Watch { siblings })
                    {
                        return errors::of_refused_stream(refusal);
                    }
                    let spec = spec(&create);
                    match self.may_watch(head, &spec.range) {
                        // No revision is negative; etcd answers this without checking the caller's
                        // right.
                        _ if spec.start_revision < 0 => {
                            stream.refuse(KvWatchRefusal::Denied(before_all()));
                        }
                        Ok(()) => stream.create(&spec),
                        Err(status) => stream.refuse(KvWatchRefusal::Denied(in_words(&status))),
                    }
                }
                Some(pb::watch_request::RequestUnion::CancelRequest(cancel)) => {
                    stream.cancel(cancel.watch_id);
                }
                Some(pb::watch_request::RequestUnion::ProgressRequest(_)) => stream.ask_progress(),
                None => {}
            }
            stream.room().await;
        }
        std::future::pending().await
    }

    fn may_watch(&self, head: &Request<()>, range: &KeyRange) -> Result<(), Status> {
        let caller = self.caller(head)?;
        let version = self.replica.version();
        let checked = caller.check(version.state.auth(), |auth, user| {
            auth.check_range(user, range)
        });
        if version.state.access().is_guarded()
            && checked
                .as_ref()
                .is_err_and(|it| it.code() == Code::PermissionDenied)
        {
            self.replica
                .note_denied(&caller.principal, "a watch of keys");
        }
        checked
    }

    /// Makes periodic progress notices due.
    async fn tick_watches(&self, stream: &KvStream) -> Status {
        let interval = self.kv_hub.progress_interval();
        loop {
            // Random delay, so that a restarted server does not notify all streams at once.
            let tenth = u64::try_from(interval.as_millis() / 10).unwrap_or(0);
            let drawn = crate::clock::random_u64().unwrap_or(0);
            let more = Duration::from_millis(drawn % (tenth + 1));
            tokio::time::sleep(interval + more).await;
            stream.tick_progress();
        }
    }

    fn add_answers(&self, notice: KvNotice, answers: &mut VecDeque<Answer>) {
        let response = |watch_id, revision| pb::WatchResponse {
            header: Some(self.header(revision)),
            watch_id,
            ..pb::WatchResponse::default()
        };
        let head = match notice {
            KvNotice::Created { id, revision } => pb::WatchResponse {
                created: true,
                ..response(id, revision)
            },
            KvNotice::Refused { why, revision } => pb::WatchResponse {
                created: true,
                canceled: true,
                cancel_reason: match why {
                    KvWatchRefusal::DuplicateId => {
                        "mvcc: duplicate watch ID provided on the WatchStream".to_owned()
                    }
                    KvWatchRefusal::EmptyRange => "mvcc: watcher range is empty".to_owned(),
                    KvWatchRefusal::Denied(reason) => reason,
                },
                ..response(NO_WATCH_ID, revision)
            },
            KvNotice::Canceled { id, revision } => pb::WatchResponse {
                canceled: true,
                ..response(id, revision)
            },
            // As in etcd: no revision in the header, and `compact_revision` as the only reason.
            KvNotice::Compacted { id, compacted } => pb::WatchResponse {
                canceled: true,
                compact_revision: convert::signed(compacted),
                ..response(id, 0)
            },
            KvNotice::Events {
                id,
                events,
                revision,
                fragment,
            } => {
                self.replica
                    .metrics
                    .kv_watch_events
                    .increment(events.len() as u64);
                return Answer::add_all(response(id, revision), events, fragment, answers);
            }
            KvNotice::Progress { id, revision } => response(id, revision),
        };
        Answer::add_all(head, Vec::new(), false, answers);
    }
}

fn spec(create: &pb::WatchCreateRequest) -> KvWatchSpec {
    use pb::watch_create_request::FilterType;
    let filters = |filter: FilterType| create.filters.contains(&i32::from(filter));
    let smallest = [0_u8].as_slice();
    KvWatchSpec {
        id: create.watch_id,
        range: KeyRange {
            key: Blob::from(if create.key.is_empty() {
                smallest
            } else {
                &create.key
            }),
            range_end: Blob::from(&create.range_end[..]),
        },
        start_revision: create.start_revision,
        prev_kv: create.prev_kv,
        no_put: filters(FilterType::Noput),
        no_delete: filters(FilterType::Nodelete),
        progress: create.progress_notify,
        fragment: create.fragment,
    }
}

/// etcd's text for a watch from a negative revision.
fn before_all() -> String {
    let compacted = KvError::Compacted {
        asked: 0,
        compacted: 0,
    };
    errors::of_kv(&compacted).message().to_owned()
}

/// A status as etcd writes it into `cancel_reason`, with the code names of Go's gRPC.
fn in_words(status: &Status) -> String {
    let code = match status.code() {
        Code::PermissionDenied => "PermissionDenied",
        Code::Unauthenticated => "Unauthenticated",
        Code::InvalidArgument => "InvalidArgument",
        Code::FailedPrecondition => "FailedPrecondition",
        Code::Unavailable => "Unavailable",
        _ => "Unknown",
    };
    format!("rpc error: code = {code} desc = {}", status.message())
}
