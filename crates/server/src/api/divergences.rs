//! Lists divergences, and counts those that need an operator.

use quorate_coord::State;
use quorate_types::{Action, Divergence, TailState};
use quorate_wire::api::{ApiError, DivergenceList, ListDivergences};

use super::{ApiState, Caller};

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

impl ApiState {
    pub(super) async fn list_divergences(
        &self,
        caller: &Caller,
        request: ListDivergences,
    ) -> Result<DivergenceList, ApiError> {
        let version = (self.read(caller, request.freshness, Action::View, None)).await?;
        let _permit = self.admit_list(caller).await?;
        let is_listed = |it: &&Divergence| {
            let shard = Some(it.tail.shard.name.as_str());
            request
                .node
                .as_ref()
                .is_none_or(|node| *node == it.tail.node)
                && version
                    .state
                    .roles()
                    .allow(&caller.principal, Action::View, shard)
                    .is_ok()
        };
        Ok(DivergenceList::new(
            version
                .state
                .divergences()
                .iter()
                .filter(is_listed)
                .cloned()
                .collect(),
        ))
    }
}
