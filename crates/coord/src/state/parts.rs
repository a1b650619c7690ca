//! Hands out the subsystems: each store, and the readers and writers that join it with the stores
//! below it. This file shows all that a subsystem can reach.

use std::sync::Arc;

use quorate_types::{ClusterMode, GroupName, NodeName, SessionId};

use crate::access::{AccessStore, AccessWriter, Roles};
use crate::audit::RecordStore;
use crate::audit::orders::AuditReader;
use crate::audit::writer::AuditWriter;
use crate::divergences::DivergenceStore;
use crate::groups::group::Group;
use crate::groups::{GroupReader, GroupStore, GroupWriter};
use crate::level::Now;
use crate::members::MemberStore;
use crate::nodes::Nodes;
use crate::nodes::agents::AgentStore;
use crate::operations::{OperationReader, OperationStore, OperationWriter};
use crate::policy::Policy;
use crate::sessions::{Node, Session, SessionStore};
use crate::shards::{ShardReader, ShardStore, ShardWriter};
use crate::state::State;
use crate::tree::{TreeStore, TreeWriter};

impl State {
    /// Sessions, their nodes, and recent requests.
    #[must_use]
    pub fn sessions(&self) -> &SessionStore {
        &self.sessions
    }

    /// The groups.
    #[must_use]
    pub fn groups(&self) -> &GroupStore {
        &self.groups
    }

    /// The shards, their sets and their hosts.
    #[must_use]
    pub fn shards(&self) -> &ShardStore {
        &self.shards
    }

    /// The operations.
    #[must_use]
    pub fn operations(&self) -> &OperationStore {
        &self.operations
    }

    /// The agents that carry out steps.
    #[must_use]
    pub fn agents(&self) -> &AgentStore {
        self.operations.agents()
    }

    /// Whether access control is on, and the changes that wait for approvals.
    #[must_use]
    pub fn access(&self) -> &AccessStore {
        &self.access
    }

    /// The audit log's settings and tree.
    #[must_use]
    pub fn record(&self) -> &RecordStore {
        &self.record
    }

    /// The servers' keys, and their last election.
    #[must_use]
    pub fn members(&self) -> &MemberStore {
        &self.members
    }

    /// The diverged writes.
    #[must_use]
    pub fn divergences(&self) -> &DivergenceStore {
        &self.divergences
    }

    /// The tree of ZooKeeper's protocol.
    #[must_use]
    pub fn tree(&self) -> &TreeStore {
        &self.tree
    }

    /// The bytes of keys and znodes, which share the quota.
    #[must_use]
    pub fn data_bytes(&self) -> u64 {
        self.kv.size_bytes() + self.tree.size_bytes()
    }

    pub(crate) fn tree_writer(&mut self) -> TreeWriter<'_> {
        TreeWriter {
            granting_from: self.groups.granting_from(),
            now: self.now(),
            tree: Arc::make_mut(&mut self.tree),
            sessions: &mut self.sessions,
        }
    }

    /// A group.
    #[must_use]
    pub fn group(&self, name: &GroupName) -> Option<&Group> {
        self.groups.get(name)
    }

    /// A session.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.get(id)
    }

    /// A session, unless it is a ZooKeeper client's, which only that port may use.
    #[must_use]
    pub fn lease_or_node_session(&self, id: SessionId) -> Option<&Session> {
        self.tree.lease_or_node_session(&self.sessions, id)
    }

    /// A node: live, or remembered as cordoned or draining.
    #[must_use]
    pub fn node(&self, name: &NodeName) -> Option<&Node> {
        self.sessions.node(name)
    }

    /// This version's time, revision, level and mode.
    #[must_use]
    pub fn now(&self) -> Now {
        Now {
            time: self.cluster_time,
            revision: self.revision,
            level: self.feature_level,
            is_degraded: self.overload.mode() == ClusterMode::Degraded,
            mode_changed_at: self.overload.changed_at,
        }
    }

    /// Who may do what.
    #[must_use]
    pub fn roles(&self) -> Roles<'_> {
        Roles::new(&self.access, &self.auth, self.now())
    }

    /// The health and the users of nodes.
    #[must_use]
    pub fn nodes(&self) -> Nodes<'_> {
        self.operation_reader().nodes()
    }

    /// Why groups are led as they are.
    #[must_use]
    pub fn group_reader(&self) -> GroupReader<'_> {
        self.operation_reader().group_reader()
    }

    /// Where shards are, and what they wait for.
    #[must_use]
    pub fn shard_reader(&self) -> ShardReader<'_> {
        self.operation_reader().shard_reader()
    }

    /// What steps wait for.
    #[must_use]
    pub fn operation_reader(&self) -> OperationReader<'_> {
        OperationReader {
            operations: &self.operations,
            groups: &self.groups,
            sessions: &self.sessions,
            shards: &self.shards,
            divergences: &self.divergences,
            roles: self.roles(),
            now: self.now(),
        }
    }

    /// The roles and approvals that commands need.
    #[must_use]
    pub fn policy(&self) -> Policy<'_> {
        Policy {
            roles: self.roles(),
            nodes: self.nodes(),
            groups: &self.groups,
            shards: &self.shards,
            operations: self.operation_reader(),
            now: self.now(),
        }
    }

    /// What commands would do, for people.
    #[must_use]
    pub fn audit_reader(&self) -> AuditReader<'_> {
        AuditReader {
            record: &self.record,
            policy: self.policy(),
            access: &self.access,
            operations: &self.operations,
            kv: &self.kv,
            now: self.now(),
        }
    }

    pub(crate) fn access_writer(&mut self) -> AccessWriter<'_> {
        AccessWriter {
            now: self.now(),
            access: &mut self.access,
            auth: &mut self.auth,
        }
    }

    pub(crate) fn group_writer(&mut self) -> GroupWriter<'_> {
        let now = self.now();
        GroupWriter {
            groups: &mut self.groups,
            sessions: &mut self.sessions,
            roles: Roles::new(&self.access, &self.auth, now),
            agents: self.operations.agents(),
            steps: &*self.operations,
            shards: &*self.shards,
            now,
        }
    }

    pub(crate) fn shard_writer(&mut self) -> ShardWriter<'_> {
        let now = self.now();
        ShardWriter {
            shards: &mut self.shards,
            groups: &mut self.groups,
            sessions: &mut self.sessions,
            roles: Roles::new(&self.access, &self.auth, now),
            agents: self.operations.agents(),
            steps: &*self.operations,
            now,
        }
    }

    pub(crate) fn operation_writer(&mut self) -> OperationWriter<'_> {
        let now = self.now();
        OperationWriter {
            operations: &mut self.operations,
            groups: &mut self.groups,
            sessions: &mut self.sessions,
            shards: &self.shards,
            divergences: &self.divergences,
            roles: Roles::new(&self.access, &self.auth, now),
            now,
        }
    }

    pub(crate) fn audit_writer(&mut self) -> AuditWriter<'_> {
        AuditWriter {
            now: self.now(),
            record: &mut self.record,
            groups: &self.groups,
            shards: &self.shards,
            kv: &self.kv,
            tree: &self.tree,
            applied: (self.applied_index, self.applied_term),
        }
    }
}
