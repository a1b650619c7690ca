//! What agents, keep-alives and steps say about a node, gathered once for all who judge it.

use std::cell::OnceCell;

use quorate_types::{GroupName, NodeHealth, NodeName, OperationNumber};

use crate::level::Rule;
use crate::nodes::Nodes;

/// How fit a node is to lead. The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    /// Its health command fails, so it may lack data.
    Failing,
    /// Its last pass may be out of date, or a step may have killed its process.
    Unknown,
    /// It is well, but has lately failed to prepare in the group in question. Only bids have this.
    Unready,
    /// No problem is known. This includes every node that never had an agent.
    Well,
}

/// What the steps of operations do to one node.
#[derive(Clone, Copy, Default)]
pub(crate) struct StepClaims {
    /// A step's command may take it down, or has. A shard must not come to rely on it, since the
    /// step was admitted for the shards that it had then.
    pub(crate) is_restarting: bool,
    /// It is restarting, or a step that restarts it may be tried again.
    pub(crate) may_be_restarted: bool,
    /// A step may keep it from answering polls. Even a compaction can.
    pub(crate) is_taken: bool,
    /// A step keeps it drained, and no operator has decided about it since.
    pub(crate) is_drained: bool,
    /// The same, and it was not cordoned before.
    pub(crate) is_closed: bool,
}

/// What groups and shards need to know about operations, which are built on them.
pub(crate) trait StepFacts {
    fn claims_on(&self, node: &NodeFacts<'_>) -> StepClaims;

    /// Whether a step that is under way needs this node to follow in this group.
    fn is_barred(&self, node: &NodeName, group: &GroupName) -> bool;

    /// An operation that works on a group's data, if any.
    fn operation_on(&self, group: &GroupName) -> Option<OperationNumber>;
}

pub(crate) struct NodeFacts<'a> {
    pub(crate) name: &'a NodeName,
    /// It has an agent, or had one that is still remembered.
    pub(crate) has_agent: bool,
    pub(crate) condition: Condition,
    /// The last health check passed, began after the service's session, and its agent is still
    /// there. Otherwise the service may have been restarted and wiped since.
    pub(crate) passes_health: bool,
    /// It has the session that it had when a step was reported, not heard since. The step's
    /// command may have killed that process.
    pub(crate) has_old_session: bool,
    /// Its service has a session that counts only after more keep-alives.
    pub(crate) is_unheard: bool,
    operations: &'a dyn StepFacts,
    /// Gathered on first use: that visits all steps under way, and most elections do not ask.
    claims: OnceCell<StepClaims>,
}

impl NodeFacts<'_> {
    pub(crate) fn steps(&self) -> StepClaims {
        *self.claims.get_or_init(|| self.operations.claims_on(self))
    }
}

impl<'a> Nodes<'a> {
    /// Whether a node's health command fails, at a level that acts on that. The last result of an
    /// agent that is gone may be outdated.
    pub(crate) fn is_failing(&self, name: &NodeName) -> bool {
        self.agents.present_on(name).is_some()
            && self.roles.now.has(Rule::SickHoldersAreReplaced)
            && self.facts(name).condition == Condition::Failing
    }

    pub(crate) fn facts(&self, name: &'a NodeName) -> NodeFacts<'a> {
        let known = self.agents.known_on(name);
        let passes_health = known.is_some_and(|known| {
            let started = self.sessions.service_start(name);
            // Roll calls have agents check again, at later revisions.
            let is_current = |started| match self.roles.now.has(Rule::RollCalls) {
                true => started <= known.service_start,
                false => started == known.service_start,
            };
            known.health == NodeHealth::Passing
                && started.is_none_or(is_current)
                && self.agents.present_on(name).is_some()
        });
        let doubt = self.agents.doubt_of(name);
        let session = doubt.and_then(|_| self.sessions.session_of(name));
        let has_old_session =
            session.is_some() && session == doubt.and_then(|doubt| doubt.old_session);
        // Another team's agent has no say in the node's elections.
        let trusted = known.filter(|_| !self.has_foreign_agent(name));
        let condition = match trusted.map(|known| &known.health) {
            None => Condition::Well,
            Some(NodeHealth::Failing(_)) => Condition::Failing,
            Some(NodeHealth::Passing) if !passes_health => Condition::Unknown,
            Some(_) if has_old_session => Condition::Unknown,
            Some(_) => Condition::Well,
        };
        NodeFacts {
            name,
            has_agent: known.is_some(),
            condition,
            passes_health,
            has_old_session,
            is_unheard: session.is_some(),
            operations: self.steps,
            claims: OnceCell::new(),
        }
    }
}
