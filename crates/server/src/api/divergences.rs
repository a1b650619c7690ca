//! Lists divergences.

use quorate_types::Divergence;
use quorate_wire::api::{ApiError, DivergenceList, ListDivergences};

use super::{Caller, NativeApi};
use crate::access::may_view;

impl NativeApi {
    pub(super) async fn list_divergences(
        &self,
        caller: &Caller,
        request: ListDivergences,
    ) -> Result<DivergenceList, ApiError> {
        let version = self.view(caller, request.freshness, None).await?;
        let _permit = self.admit_list(caller).await?;
        let state = &version.state;
        let is_listed = |Divergence { tail, .. }: &&Divergence| {
            request.node.as_ref().is_none_or(|node| *node == tail.node)
                && may_view(state, &caller.principal, tail.shard.name.as_str())
        };
        let listed = state.divergences().iter().filter(is_listed);
        Ok(DivergenceList::new(listed.cloned().collect()))
    }
}
