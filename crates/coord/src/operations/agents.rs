//! Agents that offer to run steps, leave, or are forgotten.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_text::Quantity;
use quorate_types::{NodeHealth, NodeName, Revision, SessionId, SessionKey};

use super::WORDS_MAX;
use crate::command::validate;
use crate::context::Context;
use crate::level::Rule;
use crate::nodes::agents::{Agent, AgentStore};
use crate::nodes::facts::Condition;
use crate::operations::OperationWriter;
use crate::operations::reports::head;
use crate::reply::{Outcome, Rejection, done};
use crate::sessions::Session;

/// An agent's offer to run steps: the fields of [`OperationCommand::Offer`](crate::OperationCommand).
pub(crate) struct Offer<'a> {
    pub(crate) session: SessionKey,
    pub(crate) node: &'a NodeName,
    pub(crate) labels: &'a BTreeMap<String, String>,
    pub(crate) commands: &'a BTreeSet<String>,
    pub(crate) health: &'a NodeHealth,
    pub(crate) service_start: Revision,
    pub(crate) seq: u64,
}

impl OperationWriter<'_> {
    /// Wakes the agent of a node that has opened a session, so that it checks the node's health.
    pub(crate) fn note_service_start(&mut self, cx: &mut Context<'_>, node: &NodeName) {
        if self.operations.agents.knows(node) {
            self.renew_probation(node);
            self.touch_operations(cx);
        }
    }

    /// Takes an agent's offer. False if a newer one of its session was applied already.
    pub(crate) fn take_offer(
        &mut self,
        cx: &mut Context<'_>,
        offer: &Offer<'_>,
    ) -> Result<bool, Rejection> {
        let (session, node) = (offer.session, offer.node);
        let (service_start, seq) = (offer.service_start, offer.seq);
        self.sessions.unrevoked(session)?;
        validate::at_most(Quantity::AgentCommands, offer.commands.len(), WORDS_MAX)?;
        let before = self.operations.agents.present_on(node);
        if let Some(other) = before.filter(|agent| agent.session != session.id) {
            return Err(Rejection::NodeLive {
                node: node.clone(),
                session: other.session,
            });
        }
        let agent = Agent {
            session: session.id,
            labels: offer.labels.clone(),
            commands: offer.commands.clone(),
        };
        let health = match offer.health {
            NodeHealth::Failing(problem) => NodeHealth::Failing(head(problem)),
            other => other.clone(),
        };
        let known = self.operations.agents.known_on(node);
        if before.is_some() && known.is_some_and(|known| known.offer_seq > seq) {
            return Ok(false);
        }
        let is_news = before != Some(&agent)
            || known.is_some_and(|known| {
                (&known.health, known.service_start, known.offer_seq)
                    != (&health, service_start, seq)
            });
        let fails = |health: &NodeHealth| matches!(health, NodeHealth::Failing(_));
        let is_unsteady =
            before.is_none() || fails(&health) || known.is_some_and(|known| fails(&known.health));
        // Waking all agents for each answer to a roll call would take quadratic time.
        let is_only_answer = self.now.has(Rule::RollCalls)
            && before == Some(&agent)
            && known.is_some_and(|known| known.health == health);
        cx.changed |= self.answer_by_offer(session.id, service_start);
        if is_news {
            if self.nodes().facts(node).condition < Condition::Well && !fails(&health) {
                self.group_writer().reconsider_node(cx, node);
            }
            // A session works on one node.
            self.remove_agent(session.id);
            if self.now.has(Rule::NodeHealth) {
                self.agents_mut()
                    .remember(node, &agent, (health, service_start), seq);
            }
            self.agents_mut().add(node, agent);
            if is_unsteady {
                self.renew_probation(node);
            }
            if is_only_answer {
                cx.changed = true;
            } else {
                self.touch_operations(cx);
            }
        }
        Ok(true)
    }

    pub(super) fn agents_mut(&mut self) -> &mut AgentStore {
        &mut Arc::make_mut(self.operations).agents
    }

    /// Removes a session's agent, and returns its node.
    fn remove_agent(&mut self, session: SessionId) -> Option<NodeName> {
        let node = self.operations.agents.node_of(session)?.clone();
        let now = self.now.time;
        self.agents_mut().remove(&node, now);
        Some(node)
    }

    /// A session has ended. It may have been an agent's, a node's, or both.
    pub(crate) fn note_session_end(&mut self, cx: &mut Context<'_>, session: &Session) {
        if let Some(node) = self.remove_agent(session.key.id) {
            self.renew_probation(&node);
            self.touch_operations(cx);
        }
        let node = session.node.as_ref();
        if let Some(node) = node.filter(|node| self.operations.agents.knows(node)) {
            self.agents_mut().expect_session(node, true);
            self.note_service_stopped(node, session.ttl_ms);
            self.renew_probation(node);
        }
    }

    /// For a restore, which ends the sessions of all nodes.
    pub(crate) fn expect_sessions(&mut self) {
        for (node, _) in self.operations.agents.clone().known() {
            if self.sessions.session_of(node).is_some() {
                self.agents_mut().expect_session(node, true);
            }
        }
    }

    /// Forgets an agent that is away. Of a present one, forgets that its node had a session.
    pub(super) fn forget_agent(&mut self, cx: &mut Context<'_>, node: &NodeName) -> Outcome {
        if !self.operations.agents.knows(node) {
            return Err(Rejection::UnknownNode { node: node.clone() });
        }
        let facts = self.nodes().facts(node);
        let is_taken = facts.steps().is_taken;
        if facts.condition < Condition::Well {
            self.group_writer().reconsider_node(cx, node);
        }
        let agents = self.agents_mut();
        if agents.present_on(node).is_none() {
            agents.forget(node);
        } else {
            agents.expect_session(node, false);
            // Keep the doubt during a step, or a killed process's session would count as back.
            if !is_taken {
                agents.end_doubt(node);
            }
        }
        self.touch_operations(cx);
        done()
    }
}
