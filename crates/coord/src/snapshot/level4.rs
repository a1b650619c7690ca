//! What feature level 4 adds to a snapshot. Released structs cannot grow, so the stores' new fields
//! are stored here.

use serde::{Deserialize, Serialize};

use crate::state::State;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Level4 {}

impl Level4 {
    pub(super) fn of(_state: &State) -> Self {
        Self {}
    }

    pub(super) fn load(self, _state: &mut State) {}
}
