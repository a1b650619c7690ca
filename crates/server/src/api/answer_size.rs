//! Refuses an answer before it is built, if its copy of the state would not fit in memory.

use quorate_replica::admission::Use;
use quorate_types::heap_bytes;
use quorate_wire::api::ApiError;
use serde::Serialize;

use super::{Caller, NativeApi, refusal};

impl NativeApi {
    /// Checks that an answer with these parts fits, as a copy and encoded.
    pub(super) fn check_answer(
        &self,
        caller: &Caller,
        parts: impl Iterator<Item = impl Serialize>,
    ) -> Result<(), ApiError> {
        let bytes: usize = parts.map(|it| heap_bytes(&it)).sum();
        let checked = (self.replica.calls.admission)
            .check(Use::Answer((1 + caller.context.answer_copies()) * bytes));
        checked.map_err(refusal::of)
    }
}
