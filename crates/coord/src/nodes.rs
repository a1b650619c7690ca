//! What is known about nodes beside their sessions: their agents, health, users and steps.

pub(crate) mod agents;
pub(crate) mod facts;
mod users;

use std::fmt;

use quorate_types::{ClusterTime, NodeHealth, NodeName, SessionId};

use crate::access::Roles;
use crate::sessions::SessionStore;
use agents::{Agent, AgentStore};
use facts::StepFacts;

/// Answers questions about nodes, in one version of the state.
#[derive(Clone, Copy)]
pub struct Nodes<'a> {
    pub(crate) sessions: &'a SessionStore,
    pub(crate) roles: Roles<'a>,
    pub(crate) agents: &'a AgentStore,
    pub(crate) steps: &'a dyn StepFacts,
}

/// Why a node is down, apart from steps. Never stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage<'a> {
    /// Its agent has no session.
    NoAgent,
    /// Its health command fails, with this output.
    Unhealthy(&'a str),
    /// Its service has lost its session.
    NoSession,
    /// Its service has a new session, and its health command has not run since.
    NotChecked,
}

impl fmt::Display for Outage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoAgent => f.write_str("its agent is away"),
            Self::Unhealthy(problem) => write!(f, "its health command fails: {problem}"),
            Self::NotChecked => {
                f.write_str("its health command has not run since its service started")
            }
            Self::NoSession => f.write_str("its service has no session"),
        }
    }
}

impl<'a> Nodes<'a> {
    /// Why a node is down, if it is.
    #[must_use]
    pub fn outage_of(&self, node: &NodeName) -> Option<Outage<'a>> {
        if self.agents.present_on(node).is_none() {
            return Some(Outage::NoAgent);
        }
        let known = self.agents.known_on(node)?;
        if let NodeHealth::Failing(problem) = &known.health {
            return Some(Outage::Unhealthy(problem));
        }
        if known.health == NodeHealth::Passing && !self.facts(node).passes_health {
            return Some(Outage::NotChecked);
        }
        (known.expects_session && self.sessions.session_of(node).is_none())
            .then_some(Outage::NoSession)
    }

    /// A node's agent, unless its session is revoked.
    pub(crate) fn trusted_agent(&self, node: &NodeName) -> Option<&'a Agent> {
        let agent = self.agents.present_on(node)?;
        (!self.sessions.get(agent.session)?.revoked).then_some(agent)
    }

    /// A node's session if it needs keep-alives to count, and after which time.
    pub(crate) fn unheard_session(&self, node: &NodeName) -> Option<(SessionId, ClusterTime)> {
        Some((
            self.sessions.session_of(node)?,
            self.agents.doubt_of(node)?.since,
        ))
    }

    /// Whether a node's service has a session that counts only after more keep-alives.
    #[must_use]
    pub fn is_unheard(&self, node: &NodeName) -> bool {
        self.unheard_session(node).is_some()
    }

    pub(crate) fn unheard_sessions(self) -> impl Iterator<Item = (SessionId, ClusterTime)> {
        (self.agents.doubted()).filter_map(move |node| self.unheard_session(node))
    }

    /// The sessions of services that count only after more keep-alives.
    pub fn sessions_in_doubt(self) -> impl Iterator<Item = SessionId> {
        self.unheard_sessions().map(|(session, _)| session)
    }

    /// Whether a step keeps a node drained.
    #[must_use]
    pub fn is_drained_by_step(&self, node: &NodeName) -> bool {
        self.facts(node).steps().is_drained
    }
}
