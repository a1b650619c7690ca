//! What agents and keep-alives say about a node, as elections and handovers use it.

use quorate_types::{NodeHealth, NodeName};

use crate::state::State;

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

impl State {
    pub(crate) fn condition_of(&self, node: &NodeName) -> Condition {
        match self.last_health(node) {
            None => Condition::Well,
            Some(NodeHealth::Failing(_)) => Condition::Failing,
            Some(NodeHealth::Passing) if !self.passes_health(node) => Condition::Unknown,
            Some(_) if self.has_old_session(node) => Condition::Unknown,
            Some(_) => Condition::Well,
        }
    }

    /// Whether a step may rely on a node to lead in place of another. Nothing forces a step's
    /// handover, so this demands more than an election does.
    pub(crate) fn can_stand_in(&self, node: &NodeName) -> bool {
        self.condition_of(node) == Condition::Well
            && !self.is_unheard(node)
            && !self.is_restarting(node)
    }

    fn last_health(&self, node: &NodeName) -> Option<&NodeHealth> {
        let known = self.operations.known_agents.get(node)?;
        (!self.has_foreign_agent(node)).then_some(&known.health)
    }

    /// Whether the last health check failed, even if the agent has left since.
    pub(crate) fn fails_health(&self, node: &NodeName) -> bool {
        matches!(self.last_health(node), Some(NodeHealth::Failing(_)))
    }

    /// Whether the last health check passed, began after the service's session, and its agent is
    /// still there. Otherwise the service may have been restarted and wiped since.
    pub(super) fn passes_health(&self, node: &NodeName) -> bool {
        self.operations.known_agents.get(node).is_some_and(|known| {
            known.health == NodeHealth::Passing
                && self
                    .service_start(node)
                    .is_none_or(|it| it == known.service_start)
                && self.operations.agents.contains_key(node)
        })
    }
}
