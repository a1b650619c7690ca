//! Traces by OTLP (docs/guides/traces.md).
//!
//! A span is made after the fact from its times, so the cores know nothing of it, and a call that
//! is not sampled costs one decision.

mod calls;
mod exporter;

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use opentelemetry::trace::{SpanContext, SpanKind, Status, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue, SpanId, TraceFlags};
use opentelemetry_sdk::trace::{BatchSpanProcessor, Config, SpanData, SpanProcessor as _};
use quorate_types::TraceId;

pub(crate) use self::calls::{CallSpan, Progress, trace_of};

/// How long a stopping server waits for the collector.
const FLUSH_TIME: Duration = Duration::from_millis(200);

pub(crate) struct Traces {
    /// `None` while traces are off.
    processor: Option<BatchSpanProcessor>,
    config: Config,
    is_failing: Arc<AtomicBool>,
    pub(crate) progress: Progress,
}

/// A span's place in its trace.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub(crate) trace: TraceId,
    id: SpanId,
    parent: SpanId,
}

impl Span {
    /// With an id that all servers agree on.
    pub(crate) fn seeded(self, seed: u64) -> Self {
        Self {
            id: fastrand::Rng::with_seed(seed).u64(1..).into(),
            ..self
        }
    }

    fn context(self, flags: TraceFlags, is_remote: bool) -> SpanContext {
        SpanContext::new(
            self.trace.0.into(),
            self.id,
            flags,
            is_remote,
            TraceState::NONE,
        )
    }

    /// The finished span, for [`Traces::send`].
    pub(crate) fn finish(
        self,
        name: impl Into<Cow<'static, str>>,
        [start, end]: [SystemTime; 2],
        attributes: Vec<KeyValue>,
    ) -> SpanData {
        SpanData {
            span_context: self.context(TraceFlags::SAMPLED, false),
            parent_span_id: self.parent,
            parent_span_is_remote: false,
            span_kind: SpanKind::Internal,
            name: name.into(),
            start_time: start,
            end_time: end.max(start),
            attributes,
            dropped_attributes_count: 0,
            events: Default::default(),
            links: Default::default(),
            status: Status::Unset,
            instrumentation_scope: InstrumentationScope::builder("quorate").build(),
        }
    }
}

impl Traces {
    /// Reads the `OTEL_*` variables. Platforms set them for all processes, so a wrong one only
    /// leaves traces off.
    pub(crate) fn from_environment(server: &str) -> Self {
        let is_failing = Arc::new(AtomicBool::new(false));
        let processor = exporter::start(server, &is_failing).unwrap_or_else(|error| {
            tracing::error!(%error, "traces are off: correct the OTEL_* variables, and restart");
            is_failing.store(true, Ordering::Relaxed);
            None
        });
        Self {
            processor,
            config: Config::default(),
            is_failing,
            progress: Progress::default(),
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.processor.is_some()
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.is_failing.load(Ordering::Relaxed)
    }

    /// A span without a parent. The trace gets an id if it has none.
    pub(crate) fn root(&self, trace: TraceId) -> Span {
        let ids = &self.config.id_generator;
        let trace = match trace.0 {
            0 => TraceId(u128::from_be_bytes(ids.new_trace_id().to_bytes())),
            _ => trace,
        };
        Span {
            trace,
            id: ids.new_span_id(),
            parent: SpanId::INVALID,
        }
    }

    pub(crate) fn child(&self, parent: Span) -> Span {
        Span {
            parent: parent.id,
            ..self.root(parent.trace)
        }
    }

    /// Queues a span, or drops it if the queue is full.
    pub(crate) fn send(&self, span: SpanData) {
        if let Some(processor) = &self.processor {
            processor.on_end(span);
        }
    }

    /// Sends what waits. It blocks.
    pub(crate) fn stop(&self) {
        if let Some(processor) = &self.processor {
            drop(processor.shutdown_with_timeout(FLUSH_TIME));
        }
    }
}
