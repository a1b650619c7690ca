//! Operations and agents in snapshots.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::{ClusterTime, GroupName, NodeName, OperationNumber, Revision, WallTime};
use serde::{Deserialize, Serialize};

use crate::nodes::agents;
use crate::operations::{Operation, OperationStore};

/// Version 1 of the section `operations`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    pub(crate) last: OperationNumber,
    pub(crate) by_number: BTreeMap<OperationNumber, Arc<Operation>>,
    pub(crate) agents: agents::V1,
    pub(crate) ordered_at: Revision,
    pub(crate) clocks: (ClusterTime, WallTime),
    pub(crate) barred: BTreeMap<NodeName, GroupName>,
}

impl From<&OperationStore> for V1 {
    fn from(store: &OperationStore) -> Self {
        Self {
            last: store.last,
            by_number: store.by_number.clone(),
            agents: (&store.agents).into(),
            ordered_at: store.ordered_at,
            clocks: store.clocks,
            barred: store.barred.clone(),
        }
    }
}

impl From<V1> for OperationStore {
    fn from(stored: V1) -> Self {
        Self {
            last: stored.last,
            by_number: stored.by_number,
            agents: stored.agents.into(),
            ordered_at: stored.ordered_at,
            clocks: stored.clocks,
            barred: stored.barred,
        }
    }
}

/// A pacing with its `settle_ms`. Its own encoding is part of commands, and leaves that out.
pub(super) mod pacing {
    use quorate_types::OperationPacing;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<S: Serializer>(
        pacing: &OperationPacing,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        (pacing, pacing.settle_ms).serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<OperationPacing, D::Error> {
        let (mut pacing, settle_ms) = <(OperationPacing, u64)>::deserialize(from)?;
        pacing.settle_ms = settle_ms;
        Ok(pacing)
    }
}
