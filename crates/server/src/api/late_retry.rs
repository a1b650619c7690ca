//! Keeps a late attempt from being applied again after a flood has evicted its request id
//! (docs/reference/errors.md#late-retries).

use quorate_coord::{DEDUP_KEPT_MS_MIN, DEDUP_WINDOW_MS, Outcome, State};
use quorate_types::RequestId;
use quorate_wire::api::{ApiError, ApiErrorKind};

use super::NativeApi;
use crate::admission::Origin;
use crate::context::CallContext;

/// Allows for the time that an attempt takes from here to the log.
const TRANSIT_MS: u64 = 5_000;

/// The age of the call's first attempt, if this one was not delayed on its way.
fn stated_age_ms(origin: Origin) -> u64 {
    origin.retry_age_ms.unwrap_or(0).saturating_add(TRANSIT_MS)
}

/// Whether another attempt of a call may have been applied, and its id evicted since.
fn may_be_forgotten(state: &State, origin: Origin) -> bool {
    let stated_ms = stated_age_ms(origin);
    let delay_ms = (origin.sent_after).map_or(0, |sent| state.cluster_time().ms_since(sent));
    // An old stamp mostly means an idle client. So it counts only against ids evicted early.
    let delayed_ms = stated_ms.saturating_add(delay_ms).min(DEDUP_WINDOW_MS - 1);
    (state.sessions()).may_have_forgotten_request(state.now(), stated_ms.max(delayed_ms))
}

impl NativeApi {
    /// Returns the outcome of an earlier attempt, or `None` if the call may be proposed.
    pub(super) async fn recall_late_retry(
        &self,
        context: &CallContext,
        id: RequestId,
    ) -> Result<Option<Outcome>, ApiError> {
        // This server's state may be outdated. But then the leader refuses the forwarded call, if it
        // has evicted ids that this server has not seen.
        if stated_age_ms(context.origin) < DEDUP_KEPT_MS_MIN
            && !may_be_forgotten(&self.replica.version().state, context.origin)
        {
            return Ok(None);
        }
        let state = &self.replica.latest(context).await?.state;
        match state.sessions().request_outcome(id) {
            None if may_be_forgotten(state, context.origin) => Err(ApiError::new(
                ApiErrorKind::UnknownOutcome,
                "the servers may have forgotten another attempt of this request, so it is not applied again: check what was done",
            )),
            outcome => Ok(outcome.cloned()),
        }
    }
}
