//! Sessions in snapshots: their stored type, the checks on loading, and what a restore ends.

use std::sync::Arc;

use quorate_types::{NodeAdmission, NodeName, SessionId};
use serde::{Deserialize, Serialize};

use crate::kv::KvStore;
use crate::level::Now;
use crate::sessions::dedup::Dedup;
use crate::sessions::spec::LEASE_ID_MAX;
use crate::sessions::{Load, Node, Session, SessionStore};
use crate::snapshot::bounded;
use crate::snapshot::ensure;

/// Version 1 of the section `sessions`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    pub(crate) last: SessionId,
    pub(crate) by_id: bounded::Map<SessionId, Arc<Session>>,
    pub(crate) nodes: bounded::Map<NodeName, Arc<Node>>,
    pub(crate) dedup: Dedup,
}

impl From<&SessionStore> for V1 {
    fn from(store: &SessionStore) -> Self {
        Self {
            last: store.last,
            by_id: bounded::Map(store.by_id.clone()),
            nodes: bounded::Map(store.nodes.clone()),
            dedup: store.dedup.clone(),
        }
    }
}

impl From<V1> for SessionStore {
    fn from(stored: V1) -> Self {
        Self {
            last: stored.last,
            by_id: stored.by_id.0,
            nodes: stored.nodes.0,
            dedup: stored.dedup,
        }
    }
}

impl SessionStore {
    /// Rebuilds the index of requests, and zeroes the nodes' loads for the groups to count again.
    pub(crate) fn reset_derived(&mut self) {
        self.dedup.rebuild();
        for (name, mut node) in std::mem::take(&mut self.nodes) {
            Arc::make_mut(&mut node).load = Load::default();
            self.nodes.insert(name, node);
        }
    }

    pub(crate) fn check_requests(&self) -> Result<(), String> {
        self.dedup.check()
    }

    pub(crate) fn check_sessions(&self, now: Now) -> Result<(), String> {
        for (id, session) in &self.by_id {
            // Native sessions are numbered up to `last`; leases may have any id.
            let is_numbered = *id <= self.last;
            let may_choose = session.node.is_none() && (1..=LEASE_ID_MAX).contains(&id.0);
            ensure(session.key.id == *id && (is_numbered || may_choose), || {
                format!("session {id} is misfiled")
            })?;
            ensure(session.key.created <= now.revision, || {
                format!("session {id} was opened in the future")
            })?;
            let may_be_left = |left_ms| left_ms <= session.ttl_ms && !session.revoked;
            ensure(session.silent_ms.is_none_or(may_be_left), || {
                format!("session {id} is wrongly marked as silent")
            })?;
            if let Some(name) = &session.node {
                let node = self
                    .nodes
                    .get(name)
                    .ok_or_else(|| format!("session {id} names no node {name:?}"))?;
                ensure(node.session == Some(*id), || {
                    format!("node {name:?} is not session {id}'s")
                })?;
            }
        }
        for (name, node) in &self.nodes {
            ensure(node.spec.name == *name && node.spec.weight >= 1, || {
                format!("node {name:?} is misfiled")
            })?;
            match node.session {
                None => ensure(node.admission != NodeAdmission::Open, || {
                    format!("node {name:?} is kept for nothing")
                })?,
                Some(id) => ensure(self.node_name(id) == Some(name), || {
                    format!("node {name:?} is not live under {id}")
                })?,
            }
        }
        Ok(())
    }

    /// Revokes the leases with a TTL of at most `ttl_ms_max`, without an event.
    pub(crate) fn revoke_leases(&mut self, ttl_ms_max: u64) {
        let leases =
            (self.iter()).filter(|lease| lease.node.is_none() && lease.ttl_ms <= ttl_ms_max);
        for id in Vec::from_iter(leases.map(|lease| lease.key.id)) {
            let lease = self.by_id.get_mut(&id).expect("it was just found");
            Arc::make_mut(lease).revoked = true;
        }
    }

    /// Skips the ids that a lost history may have used.
    pub(crate) fn raise_ids(&mut self, by: u64) {
        self.last.0 += by;
    }

    /// Ends revoked sessions, and those whose owners may believe in tenures.
    pub(crate) fn end_bound_sessions(&mut self, kv: &mut KvStore) {
        let over = (self.iter()).filter(|session| session.node.is_some() || session.revoked);
        for id in over.map(|session| session.key.id).collect::<Vec<_>>() {
            self.by_id.remove(&id);
            kv.end_lease(id.0);
        }
        for (name, mut node) in std::mem::take(&mut self.nodes) {
            if node.admission != NodeAdmission::Open {
                Arc::make_mut(&mut node).session = None;
                self.nodes.insert(name, node);
            }
        }
    }
}
