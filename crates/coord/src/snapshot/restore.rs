//! Turns a restored snapshot into the first state of a new cluster (protocol, section 7).
//!
//! Everything after the snapshot is lost, but clients may still rely on it: they have tokens and
//! revisions, and some believe that they lead. So numbers continue far above the old ones, tenures
//! are void, and no group gets a leader until every lost belief has ended.

use std::sync::Arc;
use std::time::Duration;

use quorate_record::Frontier;
use quorate_text::Message;
use quorate_types::{ClusterIdentity, DriftBound, Revision};

use crate::apply::kv::Alarms;
use crate::kv::group_key::GROUP_KEYS_PREFIX;
use crate::level::Rule;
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

    /// Raises revisions, change numbers, the zxid and session ids by one epoch. To skip epochs, call
    /// this before [`restored`](Self::restored): repeating that would forget the TTLs of the ended
    /// sessions.
    pub fn skip_epoch(&mut self) {
        self.revision = Revision(self.revision.0 + RESTORE_RAISE);
        self.kv.raise(RESTORE_RAISE);
        if self.has(Rule::RestoreRaisesAllNumbers) {
            self.auth.raise(RESTORE_RAISE);
            self.access.raise_change_numbers();
        }
        if self.has(Rule::Tree) {
            Arc::make_mut(&mut self.tree).raise(RESTORE_RAISE);
            // ZooKeeper's recipes know a new session, and the owner of a lock, by the id alone.
            self.sessions.raise_ids(RESTORE_RAISE);
        }
    }

    /// Gives a state without an identity this one, and the level that stores it. Says whether it
    /// did: below level 3 the rise has effects, which only apply can make. Call it before
    /// [`restored`](Self::restored).
    pub fn identify_saved(&mut self, identity: ClusterIdentity) -> bool {
        let may_rise = self.identity.is_none() && self.has(Rule::Planners);
        if may_rise {
            self.note_feature_level(Rule::ClusterIdentity.level());
            self.identity = Some(identity);
        }
        may_rise
    }

    /// The first state of a new cluster that continues from this one.
    ///
    /// Sessions without a node stay, with their keys; their TTL begins again when a leader is
    /// elected. Those of ZooKeeper's clients cannot be resumed, and end after that TTL.
    /// Sessions of nodes are over. No group has a leader, and the tree no new session,
    /// until the longest TTL, stretched,
    /// has passed in the new cluster's time.
    #[must_use]
    pub fn restored(mut self, restore: &Restore) -> Self {
        let sessions = self.sessions.iter();
        let holders = sessions
            .filter(|session| session.node.is_some() || self.tree.client(session.key.id).is_some());
        let longest = holders.map(|session| session.ttl_ms).max().unwrap_or(0);
        let longest = Duration::from_millis(longest.max(restore.ttl_ms_longest));
        let wait = restore.drift.stretch(longest);
        let wait_ms = u64::try_from(wait.as_nanos().div_ceil(1_000_000)).unwrap_or(u64::MAX);
        let granting_from = self.cluster_time.plus_ms(wait_ms);
        // First, because everything written below belongs to the new history.
        self.skip_epoch();
        for name in self.group_writer().void_groups(granting_from) {
            self.kv.write_own(GROUP_KEYS_PREFIX, vec![(name, None)]);
        }
        self.operation_writer().expect_sessions();
        self.sessions.end_bound_sessions(&mut self.kv);
        self.sessions.forget_marks();
        self.tree_writer().revoke_sessions();
        // These are about the old cluster's servers and tenures.
        self.alarms = Alarms::new();
        self.members = Arc::default();
        Arc::make_mut(&mut self.divergences).forget_open();
        // They may have been rejected or made after the snapshot.
        self.access.drop_waiting_changes();
        self.overload = Arc::new(self.overload.restored());
        self.record = Arc::new(self.record.of_new_cluster());
        self.operations = Arc::new(self.operations.restored(
            &self.now().text(Message::ClusterRestored),
            self.has(Rule::Planners).then_some(self.revision),
        ));
        self.shards = Arc::new(self.shards.restored(self.now()));

        self.group_writer().rebuild();
        self.groups.write_all_group_keys(&mut self.kv);
        self
    }

    /// Revokes the leases with a TTL of at most `ttl_ms_max`: they cannot be renewed, and end after
    /// that TTL. Only for a [restored](Self::restored) state.
    ///
    /// Any of them may have taken a lock after the snapshot. Its owner would never learn that the
    /// lock's key is lost, since it only checks that its keep-alives are answered.
    pub fn revoke_leases(&mut self, ttl_ms_max: u64) {
        self.sessions.revoke_leases(ttl_ms_max);
    }

    /// Grants no tenure for at least `ms` from the state's time, because a session that this state
    /// does not know may lead for so long. Only for a state that is saved, never for a served one.
    pub fn delay_granting(&mut self, ms: u64) {
        self.groups.delay_granting(self.cluster_time.plus_ms(ms));
    }

    /// Begins a restored cluster's audit log with the old one's checkpoint, and returns that item.
    /// It has no time, because each server restores on its own, and all must make the same bytes.
    pub fn record_restore(&mut self, old: &Frontier) -> Vec<u8> {
        self.audit_writer().record_restore(old)
    }
}
