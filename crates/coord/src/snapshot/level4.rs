//! What feature level 4 adds to a snapshot. Released structs cannot grow, so the stores' new fields
//! are stored here.

use quorate_types::ClusterIdentity;
use serde::{Deserialize, Serialize};

use crate::state::State;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Level4 {
    identity: Option<ClusterIdentity>,
}

impl Level4 {
    pub(super) fn of(state: &State) -> Self {
        Self {
            identity: state.identity,
        }
    }

    pub(super) fn load(self, state: &mut State) {
        state.identity = self.identity;
    }
}
