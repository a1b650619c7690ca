//! The two ways into groups, with all that they may reach.

use crate::access::Roles;
use crate::groups::GroupStore;
use crate::groups::shard_facts::ShardFacts;
use crate::level::Now;
use crate::nodes::Nodes;
use crate::nodes::agents::AgentStore;
use crate::nodes::facts::StepFacts;
use crate::sessions::SessionStore;

/// Answers the questions about groups that need more than their store.
#[derive(Clone, Copy)]
pub struct GroupReader<'a> {
    pub(crate) groups: &'a GroupStore,
    pub(crate) sessions: &'a SessionStore,
    pub(crate) nodes: Nodes<'a>,
    pub(crate) shards: &'a dyn ShardFacts,
    pub(crate) now: Now,
}

/// Changes groups, and with them their nodes' loads and their sessions' directives.
///
/// A change marks its group in `cx.dirty`; `apply` settles those after the command. It may also
/// leave `cx.notices`, which shards must follow before the same group changes again.
pub(crate) struct GroupWriter<'a> {
    pub(crate) groups: &'a mut GroupStore,
    pub(crate) sessions: &'a mut SessionStore,
    pub(crate) roles: Roles<'a>,
    pub(crate) agents: &'a AgentStore,
    pub(crate) steps: &'a dyn StepFacts,
    pub(crate) shards: &'a dyn ShardFacts,
    pub(crate) now: Now,
}

impl GroupWriter<'_> {
    pub(super) fn nodes(&self) -> Nodes<'_> {
        Nodes {
            sessions: self.sessions,
            roles: self.roles,
            agents: self.agents,
            steps: self.steps,
        }
    }

    pub(super) fn reader(&self) -> GroupReader<'_> {
        GroupReader {
            groups: self.groups,
            sessions: self.sessions,
            nodes: self.nodes(),
            shards: self.shards,
            now: self.now,
        }
    }
}
