//! The spans of a client's call. The server that takes the call makes all of them by its own clock,
//! from the moments at which the command's entry reaches its log, is committed, and is applied.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use axum::http::{HeaderName, Request};
use axum::response::Response;
use opentelemetry::trace::{SpanKind, Status, TraceContextExt as _};
use opentelemetry::{Context, KeyValue, SpanId, TraceFlags};
use opentelemetry_sdk::trace::SamplingDecision;
use quorate_consensus::Role;
use quorate_coord::Command;
use quorate_replica::Replica;
use quorate_types::{LogIndex, Revision, TraceId};

use super::{Span, Traces};
use crate::config::CALL_TIMEOUT;
use crate::lock;
use crate::publish::Publisher;
use crate::tasks;

static TRACE_PARENT: HeaderName = HeaderName::from_static("traceparent");
const STEPS_MAX: usize = 16_384;

/// The span of a client's call.
#[derive(Clone, Copy)]
pub(crate) struct CallSpan {
    span: Span,
    is_sampled: bool,
}

impl CallSpan {
    pub(crate) fn trace(self) -> TraceId {
        self.span.trace
    }
}

/// The trace id for a command's entry: that of its call, or 0. A command that can begin a failover
/// always gets one, so that the audit log names that trace.
pub(crate) fn trace_of(command: &Command, of_call: TraceId) -> TraceId {
    match command {
        _ if of_call.0 > 0 => of_call,
        Command::CloseSession { .. }
        | Command::RevokeSession { .. }
        | Command::Withdraw { .. }
        | Command::Transfer { .. }
        | Command::Report { .. }
        | Command::ReportFaulty { .. } => TraceId(fastrand::u128(1..)),
        _ => TraceId::default(),
    }
}

/// Reads a W3C `traceparent`: `version-trace-parent-flags`.
fn parse_parent(header: &str) -> Option<(Span, TraceFlags)> {
    let mut parts = header.split('-');
    let mut hex =
        |digits| u128::from_str_radix(parts.next().filter(|it| it.len() == digits)?, 16).ok();
    let (version, trace, id, flags) = (hex(2)?, hex(32)?, hex(16)? as u64, hex(2)? as u8);
    let span = Span {
        trace: TraceId(trace),
        id: id.into(),
        parent: SpanId::INVALID,
    };
    (version < 0xff && trace > 0 && id > 0).then_some((span, TraceFlags::new(flags)))
}

/// A step of the replica that moved the log.
#[derive(Clone, Copy)]
struct Step {
    /// The last, the committed and the applied index after it.
    indexes: [LogIndex; 3],
    times: [SystemTime; 2],
    leads: bool,
}

/// The replica's recent steps, noted only while a sampled command is under way.
#[derive(Default)]
pub(crate) struct Progress {
    commands: AtomicUsize,
    steps: Mutex<VecDeque<Step>>,
}

impl Progress {
    /// Call it before a step, and pass a time that it returns to [`note`](Self::note).
    pub(crate) fn begin(&self) -> Option<SystemTime> {
        (self.commands.load(Ordering::Relaxed) > 0).then(SystemTime::now)
    }

    pub(crate) fn note(&self, began: SystemTime, replica: &Replica) {
        let indexes = [replica.last_index(), replica.commit(), replica.applied()];
        let mut steps = lock(&self.steps);
        if steps.back().is_none_or(|it| it.indexes != indexes) {
            if steps.len() == STEPS_MAX {
                steps.pop_front();
            }
            steps.push_back(Step {
                indexes,
                times: [began, SystemTime::now()],
                leads: replica.role() == Role::Leader,
            });
        }
    }

    /// The steps that appended, committed and applied an entry.
    fn of(&self, index: LogIndex) -> Option<[Step; 3]> {
        let steps = lock(&self.steps);
        let first = |at: usize| {
            steps
                .iter()
                .rev()
                .take_while(|it| it.indexes[at] >= index)
                .last()
                .copied()
        };
        Some([first(0)?, first(1)?, first(2)?])
    }
}

/// A call that is sampled, or that has its caller's trace id.
pub(crate) struct TracedCall {
    traces: Arc<Traces>,
    span: Span,
    /// Its name and its start, if it is sampled.
    sampled: Option<(String, SystemTime)>,
    status: Status,
}

impl TracedCall {
    pub(crate) fn span(&self) -> CallSpan {
        CallSpan {
            span: self.span,
            is_sampled: self.sampled.is_some(),
        }
    }

    pub(crate) async fn run(mut self, serving: impl Future<Output = Response>) -> Response {
        let response = serving.await;
        self.status = match tonic::Status::from_header_map(response.headers()).map(|it| it.code()) {
            Some(code) if code != tonic::Code::Ok => Status::error(format!("{code:?}")),
            _ if response.status().as_u16() >= 400 => Status::error(response.status().to_string()),
            _ => Status::Unset,
        };
        response
    }
}

impl Drop for TracedCall {
    fn drop(&mut self) {
        if let Some((name, began)) = self.sampled.take() {
            tracing::debug!(trace_id = %self.span.trace, call = name, "served a sampled call");
            let mut span = self
                .span
                .finish(name, [began, SystemTime::now()], Vec::new());
            (span.span_kind, span.status) = (SpanKind::Server, std::mem::take(&mut self.status));
            span.parent_span_is_remote = self.span.parent != SpanId::INVALID;
            self.traces.send(span);
        }
    }
}

/// A sampled call's request to the replica.
pub(crate) struct TracedRequest {
    traces: Arc<Traces>,
    call: Span,
    began: SystemTime,
    admitted: SystemTime,
}

impl TracedRequest {
    pub(crate) fn note_admitted(&mut self) {
        self.admitted = SystemTime::now();
    }

    fn send(&self, name: &'static str, times: [SystemTime; 2], index: LogIndex) {
        let attributes = vec![KeyValue::new("quorate.log_index", index.0.cast_signed())];
        self.traces
            .send(self.traces.child(self.call).finish(name, times, attributes));
    }

    pub(crate) fn finish(self, response: &quorate_replica::Response, publisher: &Arc<Publisher>) {
        match *response {
            quorate_replica::Response::ReadAt { index } => {
                self.send("read index", [self.began, SystemTime::now()], index);
            }
            quorate_replica::Response::Applied { index, .. } => drop(tasks::spawn(
                self.finish_command(index, Arc::clone(publisher)),
            )),
            _ => {}
        }
    }

    async fn finish_command(self, index: LogIndex, publisher: Arc<Publisher>) {
        // A follower may have the leader's answer before it has applied the entry itself.
        drop(tokio::time::timeout(CALL_TIMEOUT, publisher.reached(index, Revision::ZERO)).await);
        let Some([appended, committed, applied]) = self.traces.progress.of(index) else {
            return;
        };
        if appended.leads {
            self.send("queue", [self.began, appended.times[0]], index);
        } else {
            self.send("queue", [self.began, self.admitted], index);
            self.send("forward", [self.admitted, appended.times[0]], index);
        }
        self.send("commit", [appended.times[0], committed.times[0]], index);
        self.send("apply", [committed.times[0], applied.times[1]], index);
    }
}

impl Drop for TracedRequest {
    fn drop(&mut self) {
        self.traces
            .progress
            .commands
            .fetch_sub(1, Ordering::Relaxed);
    }
}

impl Traces {
    /// Continues a caller's trace. `may_begin`: whether a call without one may begin a trace.
    pub(crate) fn of_call<B>(
        self: &Arc<Self>,
        request: &Request<B>,
        may_begin: bool,
    ) -> Option<TracedCall> {
        let parent = request
            .headers()
            .get(&TRACE_PARENT)
            .and_then(|it| parse_parent(it.to_str().ok()?));
        let span = match parent {
            Some((parent, _)) => self.child(parent),
            None if self.is_on() && may_begin => self.root(TraceId::default()),
            None => return None,
        };
        let is_sampled = self.is_on() && {
            let context = parent.map(|(it, flags)| {
                Context::new().with_remote_span_context(it.context(flags, true))
            });
            let sampled = self.config.sampler.should_sample(
                context.as_ref(),
                span.trace.0.into(),
                "",
                &SpanKind::Server,
                &[],
                &[],
            );
            sampled.decision == SamplingDecision::RecordAndSample
        };
        let name = || request.uri().path().chars().skip(1).take(100).collect();
        (is_sampled || parent.is_some()).then(|| TracedCall {
            traces: Arc::clone(self),
            span,
            sampled: is_sampled.then(|| (name(), SystemTime::now())),
            status: Status::error("the caller has left"),
        })
    }

    /// `None` unless the request is for a sampled call.
    pub(crate) fn of_request(self: &Arc<Self>, call: Option<CallSpan>) -> Option<TracedRequest> {
        let call = call.filter(|call| call.is_sampled)?.span;
        self.progress.commands.fetch_add(1, Ordering::Relaxed);
        let now = SystemTime::now();
        Some(TracedRequest {
            traces: Arc::clone(self),
            call,
            began: now,
            admitted: now,
        })
    }
}
