//! The ways into shards, with all that they may reach.

use std::sync::Arc;

use crate::access::Roles;
use crate::context::Context;
use crate::draft::Trial;
use crate::groups::{GroupReader, GroupStore, GroupWriter};
use crate::level::Now;
use crate::nodes::Nodes;
use crate::nodes::agents::AgentStore;
use crate::nodes::facts::StepFacts;
use crate::sessions::SessionStore;
use crate::shards::ShardStore;
use crate::shards::actions::ShardAction;

/// Answers the questions about shards that need more than their store.
#[derive(Clone, Copy)]
pub struct ShardReader<'a> {
    pub(crate) shards: &'a ShardStore,
    pub(crate) groups: &'a GroupStore,
    pub(crate) sessions: &'a SessionStore,
    pub(crate) nodes: Nodes<'a>,
    pub(crate) now: Now,
}

/// Changes shards, and their groups.
pub(crate) struct ShardWriter<'a> {
    pub(crate) shards: &'a mut Arc<ShardStore>,
    pub(crate) groups: &'a mut GroupStore,
    pub(crate) sessions: &'a mut SessionStore,
    pub(crate) roles: Roles<'a>,
    pub(crate) agents: &'a AgentStore,
    pub(crate) steps: &'a dyn StepFacts,
    pub(crate) now: Now,
}

/// Copies of what a [`ShardWriter`] changes, for the planner and for previews.
#[derive(Clone)]
pub(crate) struct ShardTrial<'a> {
    shards: Arc<ShardStore>,
    groups: GroupStore,
    sessions: SessionStore,
    base: ShardReader<'a>,
}

impl<'a> ShardReader<'a> {
    pub(crate) fn group_reader(&self) -> GroupReader<'a> {
        GroupReader {
            groups: self.groups,
            sessions: self.sessions,
            nodes: self.nodes,
            shards: self.shards,
            now: self.now,
        }
    }
}

impl ShardWriter<'_> {
    pub(super) fn nodes(&self) -> Nodes<'_> {
        Nodes {
            sessions: self.sessions,
            roles: self.roles,
            agents: self.agents,
            steps: self.steps,
        }
    }

    pub(super) fn reader(&self) -> ShardReader<'_> {
        ShardReader {
            shards: self.shards,
            groups: self.groups,
            sessions: self.sessions,
            nodes: self.nodes(),
            now: self.now,
        }
    }

    pub(super) fn group_writer(&mut self) -> GroupWriter<'_> {
        GroupWriter {
            groups: self.groups,
            sessions: self.sessions,
            roles: self.roles,
            agents: self.agents,
            steps: self.steps,
            shards: &**self.shards,
            now: self.now,
        }
    }
}

impl<'a> ShardTrial<'a> {
    pub(super) fn new(base: ShardReader<'a>) -> Self {
        Self {
            shards: Arc::new(base.shards.clone()),
            groups: base.groups.clone(),
            sessions: base.sessions.clone(),
            base,
        }
    }

    pub(super) fn reader(&self) -> ShardReader<'_> {
        let sessions = &self.sessions;
        ShardReader {
            shards: &self.shards,
            groups: &self.groups,
            sessions,
            nodes: Nodes {
                sessions,
                ..self.base.nodes
            },
            now: self.base.now,
        }
    }

    pub(super) fn writer(&mut self) -> ShardWriter<'_> {
        ShardWriter {
            shards: &mut self.shards,
            groups: &mut self.groups,
            sessions: &mut self.sessions,
            roles: self.base.nodes.roles,
            agents: self.base.nodes.agents,
            steps: self.base.nodes.steps,
            now: self.base.now,
        }
    }
}

impl Trial for ShardTrial<'_> {
    type Action = ShardAction;

    fn apply(&mut self, cx: &mut Context<'_>, action: &ShardAction) -> bool {
        self.writer().apply_shard_action(cx, action)
    }
}
