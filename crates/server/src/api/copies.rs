//! Refuses calls whose copies of specs and labels would not fit in memory
//! (docs/guides/overload.md#memory).

use quorate_coord::Command;
use quorate_types::{ShardOrder, heap_bytes};
use quorate_wire::api::{ApiError, Freshness};
use serde::Serialize;

use super::{ApiState, refusal};
use crate::admission::answer_copies;

impl ApiState {
    /// The refusal is final: waiting does not make such a command fit.
    pub(super) async fn check_copies(&self, command: &Command) -> Result<(), ApiError> {
        if let Command::SteerShards {
            order: ShardOrder::Change { .. },
        } = command
        {
            // This server may not know the set yet.
            self.version_at(Freshness::default()).await?;
        }
        let bytes = self.publisher.version().state.copied_bytes(command);
        let bytes_max = self.calls.admission.copy_budget();
        if bytes <= bytes_max {
            return Ok(());
        }
        Err(ApiError::invalid(format!(
            "this change copies labels for each shard or step, {} MiB in all, and the server's \
             memory allows {} MiB; use fewer or shorter labels, or fewer shards or steps",
            bytes.div_ceil(1 << 20),
            bytes_max >> 20
        )))
    }

    /// Checks that an answer with these parts fits, as a copy and encoded.
    pub(super) fn check_answer(
        &self,
        parts: impl Iterator<Item = impl Serialize>,
    ) -> Result<(), ApiError> {
        let bytes: usize = parts.map(|it| heap_bytes(&it)).sum();
        let checked = (self.calls.admission).check_answer((1 + answer_copies()) * bytes);
        checked.map_err(refusal::of)
    }
}
