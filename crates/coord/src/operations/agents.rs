//! The agents, and what they show about their nodes' availability.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_text::Quantity;
use quorate_types::{
    ClusterTime, NodeHealth, NodeName, Principal, Revision, SessionId, SessionKey,
};
use serde::{Deserialize, Serialize};

use super::WORDS_MAX;
use super::condition::Condition;
use super::reports::head;
use crate::access::owners::Name;
use crate::command::validate;
use crate::context::Context;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection};
use crate::sessions::Session;
use crate::state::State;

/// Most agents that are remembered. Beyond that, the one that left first is forgotten.
const KNOWN_AGENTS_MAX: usize = 10_000;

/// A process that carries out steps on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agent {
    /// Its session.
    pub session: SessionId,
    /// Labels of the node, by which steps are spread.
    pub labels: BTreeMap<String, String>,
    /// The names of the commands that it knows.
    pub commands: BTreeSet<String>,
}

/// What is remembered of a node's agent, also after its session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownAgent {
    /// The labels that it offered last.
    pub labels: Arc<BTreeMap<String, String>>,
    /// The commands that it offered last.
    pub commands: Arc<BTreeSet<String>>,
    /// The last result of its health command.
    pub health: NodeHealth,
    /// The start of the service that this result is about.
    pub(super) service_start: Revision,
    /// The number of its session's last offer.
    offer_seq: u64,
    /// A session of its node has ended, so the node is down while it has none.
    pub(super) expects_session: bool,
    left_at: Option<ClusterTime>,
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

impl State {
    /// The agents, by the node that they work on.
    pub fn agents(&self) -> impl Iterator<Item = (&NodeName, &Agent)> {
        (self.operations.agents.iter()).map(|(node, agent)| (node, &**agent))
    }

    /// The agents, including those that are away. Empty below feature level 3.
    pub fn known_agents(&self) -> impl Iterator<Item = (&NodeName, &KnownAgent)> {
        self.operations.known_agents.iter()
    }

    /// Why a node is down, if it is.
    #[must_use]
    pub fn outage_of(&self, node: &NodeName) -> Option<Outage<'_>> {
        if !self.operations.agents.contains_key(node) {
            return Some(Outage::NoAgent);
        }
        let known = self.operations.known_agents.get(node)?;
        if let NodeHealth::Failing(problem) = &known.health {
            return Some(Outage::Unhealthy(problem));
        }
        if known.health == NodeHealth::Passing && !self.passes_health(node) {
            return Some(Outage::NotChecked);
        }
        (known.expects_session && self.session_of(node).is_none()).then_some(Outage::NoSession)
    }

    /// Whether a node has an agent, or had one that is still remembered.
    #[must_use]
    pub fn knows_agent(&self, node: &NodeName) -> bool {
        self.operations.known_agents.contains_key(node)
    }

    pub(super) fn session_of(&self, node: &NodeName) -> Option<SessionId> {
        self.node(node)?.session
    }

    /// The revision at which a node's service opened its session.
    #[must_use]
    pub fn service_start(&self, node: &NodeName) -> Option<Revision> {
        Some(self.session(self.session_of(node)?)?.key.created)
    }

    /// Wakes the agent of a node that has opened a session, so that it checks the node's health.
    pub(crate) fn note_service_start(&mut self, cx: &mut Context<'_>, node: &NodeName) {
        if self.knows_agent(node) {
            self.touch_operations(cx);
        }
    }

    /// A node's agent, unless its session is revoked.
    pub(crate) fn trusted_agent(&self, node: &NodeName) -> Option<&Agent> {
        let agent = &**self.operations.agents.get(node)?;
        (!self.session(agent.session)?.revoked).then_some(agent)
    }

    pub(crate) fn offer_steps(
        &mut self,
        cx: &mut Context<'_>,
        by: &Principal,
        (session, node): (SessionKey, &NodeName),
        (labels, commands): (&BTreeMap<String, String>, &BTreeSet<String>),
        (health, service_start, seq): (&NodeHealth, Revision, u64),
    ) -> Outcome {
        let name = Name::Agent(node.clone());
        self.check_owner(&name, by)?;
        self.unrevoked(session)?;
        validate::at_most(Quantity::AgentCommands, commands.len(), WORDS_MAX)?;
        let before = self.operations.agents.get(node).map(Arc::as_ref);
        if let Some(other) = before.filter(|agent| agent.session != session.id) {
            return Err(Rejection::NodeLive {
                node: node.clone(),
                session: other.session,
            });
        }
        let agent = Agent {
            session: session.id,
            labels: labels.clone(),
            commands: commands.clone(),
        };
        let health = match health {
            NodeHealth::Failing(problem) => NodeHealth::Failing(head(problem)),
            other => other.clone(),
        };
        let known = self.operations.known_agents.get(node);
        if before.is_some() && known.is_some_and(|it| it.offer_seq > seq) {
            // A delayed offer: a newer one from this session was applied already.
            return Self::done();
        }
        if before != Some(&agent)
            || known.is_some_and(|it| {
                (&it.health, it.service_start, it.offer_seq) != (&health, service_start, seq)
            })
        {
            if self.condition_of(node) < Condition::Well
                && !matches!(health, NodeHealth::Failing(_))
            {
                self.reconsider_node(cx, node);
            }
            // A session works on one node.
            self.remove_agent(session.id);
            self.remember_agent(node, &agent, (health, service_start), seq);
            let store = Arc::make_mut(&mut self.operations);
            store.agents.insert(node.clone(), Arc::new(agent));
            self.touch_operations(cx);
        }
        self.claim_name(name, by);
        Self::done()
    }

    pub(super) fn remember_agent(
        &mut self,
        node: &NodeName,
        agent: &Agent,
        (health, service_start): (NodeHealth, Revision),
        offer_seq: u64,
    ) {
        if !self.has(Rule::NodeHealth) {
            return;
        }
        let store = Arc::make_mut(&mut self.operations);
        let all = &mut store.known_agents;
        if all.len() >= KNOWN_AGENTS_MAX && !all.contains_key(node) {
            let away = all
                .iter()
                .filter_map(|(node, it)| Some((it.left_at?, node)));
            if let Some(first) = away.min().map(|(_, node)| node.clone()) {
                all.remove(&first);
                store.doubts.remove(&first);
            }
        }
        let known = KnownAgent {
            labels: Arc::new(agent.labels.clone()),
            commands: Arc::new(agent.commands.clone()),
            health,
            service_start,
            offer_seq,
            expects_session: all.get(node).is_some_and(|it| it.expects_session),
            left_at: None,
        };
        all.insert(node.clone(), known);
    }

    /// Removes a session's agent, and returns its node.
    fn remove_agent(&mut self, session: SessionId) -> Option<NodeName> {
        let (node, _) = self.agents().find(|(_, agent)| agent.session == session)?;
        let (node, now) = (node.clone(), self.cluster_time);
        let store = Arc::make_mut(&mut self.operations);
        store.agents.remove(&node);
        if let Some(known) = store.known_agents.get_mut(&node) {
            known.left_at = Some(now);
        }
        Some(node)
    }

    /// A session has ended. It may have been an agent's, a node's, or both.
    pub(crate) fn note_session_end(&mut self, cx: &mut Context<'_>, session: &Session) {
        if let Some(node) = self.remove_agent(session.key.id) {
            self.renew_name(Name::Agent(node));
            self.touch_operations(cx);
        }
        let node = session.node.as_ref();
        if let Some(node) = node.filter(|it| self.knows_agent(it)) {
            Arc::make_mut(&mut self.operations).known_agents[node].expects_session = true;
            self.note_service_stopped(node, session.ttl_ms);
        }
    }

    /// For a restore, which ends the sessions of all nodes.
    pub(crate) fn expect_sessions(&mut self) {
        for node in self.operations.known_agents.clone().keys() {
            if self.session_of(node).is_some() {
                Arc::make_mut(&mut self.operations).known_agents[node].expects_session = true;
            }
        }
    }

    /// Forgets an agent that is away. Of a present one, forgets that its node had a session.
    pub(super) fn forget_agent(&mut self, cx: &mut Context<'_>, node: &NodeName) -> Outcome {
        if !self.knows_agent(node) {
            return Err(Rejection::UnknownNode { node: node.clone() });
        }
        if self.condition_of(node) < Condition::Well {
            self.reconsider_node(cx, node);
        }
        // Keep the doubt during a step, or a killed process's session would count as back.
        let is_taken = self.is_taken(node);
        let store = Arc::make_mut(&mut self.operations);
        let is_present = store.agents.contains_key(node);
        if is_present {
            store.known_agents[node].expects_session = false;
        } else {
            store.known_agents.remove(node);
        }
        if !(is_present && is_taken) {
            store.doubts.remove(node);
        }
        self.touch_operations(cx);
        Self::done()
    }
}
