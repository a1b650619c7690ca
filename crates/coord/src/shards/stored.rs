//! Shards, their sets and their hosts in snapshots.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::{ClusterTime, GroupName, NodeName, Revision, SetOptions};
use serde::{Deserialize, Serialize};

use crate::groups::GroupId;
use crate::shards::flapping::Losses;
use crate::shards::index::Index;
use crate::shards::requests::Requests;
use crate::shards::sets::SetStore;
use crate::shards::{Shard, ShardHost, ShardSet, ShardStore};
use crate::snapshot::bounded;

/// Version 1 of the section `shards`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    pub(crate) sets: BTreeMap<GroupName, Arc<ShardSet>>,
    pub(crate) by_id: bounded::Map<GroupId, Arc<Shard>>,
    pub(crate) hosts: bounded::Map<NodeName, Arc<ShardHost>>,
    pub(crate) moving: Vec<GroupId>,
    pub(crate) changed_at: Revision,
    pub(crate) stuck_at: Option<ClusterTime>,
    pub(crate) requests: Requests,
    pub(crate) replica_sets: SetStore,
    pub(crate) removed: bounded::Map<GroupId, Vec<NodeName>>,
    pub(crate) losses: bounded::Map<NodeName, Losses>,
    options: bounded::Map<GroupName, SetOptions>,
}

impl From<&ShardStore> for V1 {
    fn from(store: &ShardStore) -> Self {
        Self {
            sets: store.sets.clone(),
            by_id: bounded::Map(store.by_id.clone()),
            hosts: bounded::Map(store.hosts.clone()),
            moving: store.moving.iter().copied().collect(),
            changed_at: store.changed_at,
            stuck_at: store.stuck_at,
            requests: store.requests.clone(),
            replica_sets: store.replica_sets.clone(),
            removed: bounded::Map(store.removed.clone()),
            losses: bounded::Map(store.losses.clone()),
            options: bounded::Map(store.options.clone()),
        }
    }
}

impl From<V1> for ShardStore {
    fn from(stored: V1) -> Self {
        Self {
            sets: stored.sets,
            by_id: stored.by_id.0,
            hosts: stored.hosts.0,
            moving: stored.moving.into_iter().collect(),
            changed_at: stored.changed_at,
            stuck_at: stored.stuck_at,
            requests: stored.requests,
            replica_sets: stored.replica_sets,
            removed: stored.removed.0,
            losses: stored.losses.0,
            options: stored.options.0,
            index: Index::default(),
        }
    }
}
