//! What a call takes along beside its request.

use std::sync::Arc;

use axum::http::Extensions;
use futures_util::future::Either;
use quorate_types::TraceId;

use crate::admission::backlog::Backlog;
use crate::admission::footprint::Footprint;
use crate::admission::{Origin, Overloaded, WeakIntake};
use crate::traces::CallSpan;

/// The client port makes one for each call, and puts it into the request's extensions. Pass it to
/// whatever works for the call. Other work passes [`NONE`](Self::NONE).
#[derive(Clone)]
pub(crate) struct CallContext {
    pub(crate) origin: Origin,
    /// `None` unless the call is traced.
    pub(crate) span: Option<CallSpan>,
    /// The memory of the call's connection.
    pub(crate) footprint: Option<Arc<Footprint>>,
    /// The memory of the call itself. `None` for a vital call.
    pub(crate) intake: Option<WeakIntake>,
}

impl CallContext {
    /// For the server's own work: it has no rate limit and no trace, and no client pays for it.
    pub(crate) const NONE: Self = Self::detached(Origin::SERVER);

    /// For work that goes on after its client has left. It keeps only the client's place in queues.
    pub(crate) const fn detached(origin: Origin) -> Self {
        Self {
            origin,
            span: None,
            footprint: None,
            intake: None,
        }
    }

    pub(crate) fn of(request: &Extensions) -> &Self {
        request.get().expect("the port gives each call a context")
    }

    /// The trace id for the call's commands, or 0.
    pub(crate) fn trace(&self) -> TraceId {
        self.span.map(CallSpan::trace).unwrap_or_default()
    }

    /// How many times the usual memory the answer takes. The gateway decodes it again, and writes
    /// it as text.
    pub(crate) fn answer_copies(&self) -> usize {
        if self.origin.is_json { 5 } else { 1 }
    }

    /// The unsent answers that the call's reads wait for. A vital call waits for none.
    pub(crate) fn backlog(&self) -> Option<&Backlog> {
        let footprint = self.footprint.as_ref().filter(|_| self.intake.is_some())?;
        Some(&footprint.backlog)
    }

    /// Counts the call as this large, if it has grown in decoding.
    pub(crate) fn grow_to(&self, bytes: usize) -> Result<(), Overloaded> {
        (self.intake.as_ref()).map_or(Ok(()), |intake| intake.grow_to(bytes))
    }

    /// Charges the call's connection for the buffers of a task that the call spawns.
    pub(crate) fn charge<F: Future>(&self, task: F) -> impl Future<Output = F::Output> + use<F> {
        match self.footprint.clone() {
            Some(footprint) => Either::Left(footprint.measure(task)),
            None => Either::Right(Box::pin(task)),
        }
    }
}
