//! Turns a restored snapshot into the first state of a new cluster (protocol, section 7).
//!
//! Everything after the snapshot is lost, but clients may still rely on it: they have tokens and
//! revisions, and some believe that they lead. So numbers continue far above the old ones, tenures
//! are void, and no group gets a leader until every lost belief has ended.

use std::sync::Arc;
use std::time::Duration;

use quorate_types::{
    Cause, ClusterTime, DriftBound, GroupKey, NodeAdmission, Phase, Predecessor, Revision,
    SessionId,
};

use crate::groups::alike::Alike;
use crate::groups::group::{Group, GroupBody};
use crate::groups::keys::GROUP_KEYS_PREFIX;
use crate::groups::spread::{Balance, Sweep};
use crate::kv::commands::Alarms;
use crate::state::State;

/// How much a restore raises both revisions: more than the lost history can have used.
pub const RESTORE_RAISE: u64 = 1 << 40;

/// Prefix of keys that record that a cluster continued from one member's data, the others being
/// lost.
pub const RECOVERED_KEYS_PREFIX: &str = "/quorate/recovered/";

/// What a restore needs to know beside the snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restore {
    /// The longest TTL of any session opened after the snapshot, according to the operator.
    /// Sessions in the snapshot are taken into account anyway.
    pub ttl_ms_longest: u64,
    /// The servers' bound on clock rates.
    pub drift: DriftBound,
}

impl State {
    /// Records a recovery in the key space, below [`RECOVERED_KEYS_PREFIX`], for later reference.
    /// Only for a state that is saved, never for one that is served, because the log does not
    /// contain the change.
    pub fn record_recovery(&mut self, name: &str, record: String) {
        let change = (name, Some(record.into_bytes().into()));
        self.kv.write_own(RECOVERED_KEYS_PREFIX, vec![change]);
    }

    /// The first state of a new cluster that continues from this one.
    ///
    /// Sessions without a node stay, with their keys; their TTL begins again when a leader is
    /// elected. Sessions of nodes are over. No group has a leader until the longest TTL, stretched,
    /// has passed in the new cluster's time.
    #[must_use]
    pub fn restored(mut self, restore: &Restore) -> Self {
        let nodes = self.sessions().filter(|session| session.node.is_some());
        let longest = nodes.map(|session| session.ttl_ms).max().unwrap_or(0);
        let longest = Duration::from_millis(longest.max(restore.ttl_ms_longest));
        let wait = restore
            .drift
            .stretch(longest)
            .as_nanos()
            .div_ceil(1_000_000);
        let wait_ms = u64::try_from(wait).unwrap_or(u64::MAX);
        self.granting_from = self.cluster_time.plus_ms(wait_ms);
        self.revision = Revision(self.revision.0 + RESTORE_RAISE);
        // First, because everything written below belongs to the new history.
        self.kv.raise(RESTORE_RAISE);
        self.void_groups();
        self.end_bound_sessions();
        self.forget_marks();
        // These are about the old cluster's servers and tenures.
        self.alarms = Alarms::new();
        self.members = Arc::default();
        self.record = Arc::new(self.record.of_new_cluster());
        self.operations = Arc::new(self.operations.restored());
        self.shards = Arc::new(self.shards.restored(self.cluster_time));
        self.balance = Balance::default();
        self.sweep = Sweep::default();
        self.rebuild();
        self.write_all_group_keys();
        self
    }

    /// Until this cluster time no group gets a leader.
    #[must_use]
    pub fn granting_from(&self) -> ClusterTime {
        self.granting_from
    }

    /// Ends revoked sessions, and those whose owners may believe in tenures.
    fn end_bound_sessions(&mut self) {
        let is_bound = |id: &SessionId| {
            let session = self.session(*id).expect("a listed session exists");
            session.node.is_some() || session.revoked
        };
        let over: Vec<SessionId> = self.sessions.keys().copied().filter(is_bound).collect();
        for id in over {
            self.sessions.remove(&id);
            self.kv.end_lease(id.0);
        }
        for (name, mut node) in std::mem::take(&mut self.nodes) {
            if node.admission != NodeAdmission::Open {
                Arc::make_mut(&mut node).session = None;
                self.nodes.insert(name, node);
            }
        }
    }

    fn void_groups(&mut self) {
        let created = self.revision;
        let mut alike = Alike::default();
        for group in self.groups.clone().iter() {
            let id = group.id;
            if group.deleting {
                let change = (group.key.name.clone(), None);
                self.kv.write_own(GROUP_KEYS_PREFIX, vec![change]);
                self.groups.remove(id);
            } else {
                let mut body = GroupBody::clone(&group.body);
                void(&mut body, created);
                // A new incarnation, so that no tenure of the lost history is taken for one of this
                // group.
                let name = group.key.name.clone();
                let key = GroupKey { name, created };
                let body = alike.share(body);
                self.groups.insert(id, Arc::new(Group { id, key, body }));
            }
        }
    }
}

fn void(group: &mut GroupBody, created: Revision) {
    group.spec_revision = created;
    group.phase = Phase::Vacant;
    let holder_last = group.tenure.take().filter(|t| t.activated_at.is_some());
    if let Some(node) = holder_last.and_then(|tenure| tenure.node.clone()) {
        group.holder_last = Some(node);
    }
    group.contenders.clear();
    group.pending = None;
    group.wake = None;
    group.preempting = false;
    group.heir = None;
    // Even if the last known tenure was released: a lost one may have acknowledged more.
    group.predecessor = Some(Predecessor {
        number: group.number_last,
        outcome: Cause::Expired,
        position: group.required,
    });
}
