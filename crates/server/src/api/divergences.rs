//! Lists divergences, and counts those that need an operator.

use quorate_coord::State;
use quorate_types::{Divergence, TailState};
use quorate_wire::api::{ApiError, DivergenceList, ListDivergences};

use super::{Caller, NativeApi};
use crate::access::may_view;

/// How many divergences are open, and how many of those are not saved.
pub(crate) fn count(state: &State) -> (u32, u32) {
    let states = state.divergences().iter().map(|it| it.tail.state);
    states.fold((0, 0), |(open, unsaved), it| {
        (
            open + u32::from(it.is_open()),
            unsaved + u32::from(it == TailState::Unsaved),
        )
    })
}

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
