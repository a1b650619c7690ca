//! Keeps a retry from being applied again after a flood has evicted its request id
//! (docs/guides/overload.md#late-retries).

use quorate_coord::{DEDUP_KEPT_MS_MIN, Outcome};
use quorate_types::RequestId;
use quorate_wire::api::{ApiError, ApiErrorKind};

use super::ApiState;
use crate::context::CallContext;

/// Allows for the time that a retry takes from its client to the log.
const TRANSIT_MS: u64 = 5_000;

impl ApiState {
    /// Returns the outcome of an earlier attempt, or `None` if the call may be proposed.
    pub(super) async fn recall_late_retry(
        &self,
        context: &CallContext,
        id: RequestId,
    ) -> Result<Option<Outcome>, ApiError> {
        let age_ms = (context.origin.retry_age_ms.unwrap_or(0)).saturating_add(TRANSIT_MS);
        if age_ms < DEDUP_KEPT_MS_MIN {
            return Ok(None);
        }
        let state = &self.latest(context).await?.state;
        match state.sessions().request_outcome(id) {
            None if state
                .sessions()
                .may_have_forgotten_request(state.now(), age_ms) =>
            {
                Err(ApiError::new(
                    ApiErrorKind::UnknownOutcome,
                    "the servers may have forgotten this request's first attempt, so it is not applied again: check what was done",
                ))
            }
            outcome => Ok(outcome.cloned()),
        }
    }
}
