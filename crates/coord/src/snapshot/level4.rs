//! What feature level 4 adds to a snapshot. Released structs cannot grow, so the stores' new fields
//! are stored here.

use std::sync::Arc;

use quorate_types::ClusterIdentity;
use serde::{Deserialize, Serialize};

use crate::audit::outages::OutageList;
use crate::state::State;
use crate::tree::TreeStore;
use crate::{groups, operations};

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Level4 {
    identity: Option<ClusterIdentity>,
    groups: groups::stored::Level4Part,
    operations: operations::progress::Level4Part,
    tree: Arc<TreeStore>,
    outages: OutageList,
}

impl Level4 {
    pub(super) fn of(state: &State) -> Self {
        Self {
            identity: state.identity,
            groups: state.groups.level4_part(),
            operations: state.operations.level4_part(),
            tree: Arc::clone(&state.tree),
            outages: state.record.outages.clone(),
        }
    }

    pub(super) fn load(self, state: &mut State) {
        state.identity = self.identity;
        state.tree = self.tree;
        Arc::make_mut(&mut state.record).outages = self.outages;
        state.groups.load_level4_part(self.groups);
        Arc::make_mut(&mut state.operations).load_level4_part(self.operations);
    }
}
