//! The ways into operations, with all that they may reach.

use std::sync::Arc;

use crate::access::Roles;
use crate::context::Context;
use crate::divergences::DivergenceStore;
use crate::draft::Trial;
use crate::groups::{GroupReader, GroupStore, GroupWriter};
use crate::level::Now;
use crate::nodes::Nodes;
use crate::operations::OperationStore;
use crate::operations::actions::OperationAction;
use crate::sessions::SessionStore;
use crate::shards::{ShardReader, ShardStore};

/// Answers the questions about operations that need more than their store.
#[derive(Clone, Copy)]
pub struct OperationReader<'a> {
    pub(crate) operations: &'a OperationStore,
    pub(crate) groups: &'a GroupStore,
    pub(crate) sessions: &'a SessionStore,
    pub(crate) shards: &'a ShardStore,
    pub(crate) divergences: &'a DivergenceStore,
    pub(crate) roles: Roles<'a>,
    pub(crate) now: Now,
}

/// Changes operations and agents, and orders the handovers that steps need. None of those ends a
/// tenure at once, so shards have nothing to follow meanwhile.
pub(crate) struct OperationWriter<'a> {
    pub(crate) operations: &'a mut Arc<OperationStore>,
    pub(crate) groups: &'a mut GroupStore,
    pub(crate) sessions: &'a mut SessionStore,
    pub(crate) shards: &'a ShardStore,
    pub(crate) divergences: &'a DivergenceStore,
    pub(crate) roles: Roles<'a>,
    pub(crate) now: Now,
}

/// Copies of what an [`OperationWriter`] changes, for the scheduler.
pub(crate) struct OperationTrial<'a> {
    operations: Arc<OperationStore>,
    groups: GroupStore,
    sessions: SessionStore,
    base: OperationReader<'a>,
}

impl<'a> OperationReader<'a> {
    pub(crate) fn nodes(&self) -> Nodes<'a> {
        Nodes {
            sessions: self.sessions,
            roles: self.roles,
            agents: &self.operations.agents,
            steps: self.operations,
        }
    }

    pub(crate) fn shard_reader(&self) -> ShardReader<'a> {
        ShardReader {
            shards: self.shards,
            groups: self.groups,
            sessions: self.sessions,
            nodes: self.nodes(),
            now: self.now,
        }
    }

    pub(crate) fn group_reader(&self) -> GroupReader<'a> {
        self.shard_reader().group_reader()
    }
}

impl OperationWriter<'_> {
    pub(super) fn reader(&self) -> OperationReader<'_> {
        OperationReader {
            operations: self.operations,
            groups: self.groups,
            sessions: self.sessions,
            shards: self.shards,
            divergences: self.divergences,
            roles: self.roles,
            now: self.now,
        }
    }

    pub(super) fn nodes(&self) -> Nodes<'_> {
        self.reader().nodes()
    }

    pub(super) fn group_writer(&mut self) -> GroupWriter<'_> {
        GroupWriter {
            groups: self.groups,
            sessions: self.sessions,
            roles: self.roles,
            agents: &self.operations.agents,
            steps: &**self.operations,
            shards: self.shards,
            now: self.now,
        }
    }
}

impl<'a> OperationTrial<'a> {
    pub(super) fn new(base: OperationReader<'a>) -> Self {
        Self {
            operations: Arc::new(base.operations.clone()),
            groups: base.groups.clone(),
            sessions: base.sessions.clone(),
            base,
        }
    }

    pub(super) fn reader(&self) -> OperationReader<'_> {
        OperationReader {
            operations: &self.operations,
            groups: &self.groups,
            sessions: &self.sessions,
            ..self.base
        }
    }
}

impl Trial for OperationTrial<'_> {
    type Action = OperationAction;

    fn apply(&mut self, cx: &mut Context<'_>, action: &OperationAction) -> bool {
        let mut writer = OperationWriter {
            operations: &mut self.operations,
            groups: &mut self.groups,
            sessions: &mut self.sessions,
            shards: self.base.shards,
            divergences: self.base.divergences,
            roles: self.base.roles,
            now: self.base.now,
        };
        writer.apply_operation_action(cx, action)
    }
}
