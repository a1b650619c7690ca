//! The audit log's settings and tree, and the last outages, in snapshots.

use std::collections::BTreeSet;

use quorate_record::{Frontier, KeyHistory};
use quorate_types::{ClusterTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::audit::RecordStore;
use crate::audit::outages::OutageList;

/// Version 1 of the section `audit`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    pub(crate) is_on: bool,
    pub(crate) tree: Frontier,
    pub(crate) prefixes: BTreeSet<String>,
    pub(crate) kept_ms: Option<u64>,
    pub(crate) clock: (ClusterTime, WallTime),
    pub(crate) keys: KeyHistory,
    pub(crate) expired_before: WallTime,
    pub(crate) outages: OutageList,
}

impl From<&RecordStore> for V1 {
    fn from(store: &RecordStore) -> Self {
        Self {
            is_on: store.is_on,
            tree: store.tree.clone(),
            prefixes: store.prefixes.clone(),
            kept_ms: store.kept_ms,
            clock: store.clock,
            keys: store.keys.clone(),
            expired_before: store.expired_before,
            outages: store.outages.clone(),
        }
    }
}

impl From<V1> for RecordStore {
    fn from(stored: V1) -> Self {
        Self {
            is_on: stored.is_on,
            tree: stored.tree,
            prefixes: stored.prefixes,
            kept_ms: stored.kept_ms,
            clock: stored.clock,
            keys: stored.keys,
            expired_before: stored.expired_before,
            outages: stored.outages,
        }
    }
}
