//! The cluster's mode and the rate limits.

use quorate_types::Action;
use quorate_wire::api::{ApiError, GetOverload, OverloadView};

use super::{Caller, NativeApi};

impl NativeApi {
    pub(super) async fn get_overload(
        &self,
        caller: &Caller,
        request: GetOverload,
    ) -> Result<OverloadView, ApiError> {
        // No rate limit applies: this is how a limited user finds out why it is refused.
        let version = self
            .replica
            .version_at(&caller.context, request.freshness)
            .await?;
        crate::access::allow(&version.state, &caller.principal, Action::View, None)?;
        let overload = version.state.overload();
        Ok(OverloadView::new(
            overload.mode(),
            overload.pin.is_some(),
            crate::problems::overload_reasons(overload),
            overload.rate_limits.clone(),
        ))
    }
}
