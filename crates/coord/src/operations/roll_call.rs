//! Fresh evidence that the other nodes are up (docs/reference/operations.md#roll-calls).
//!
//! A dead host's sessions last for their TTL, and a health result until the next check. So a step
//! that may stop its node first asks the others, and counts those that stay silent as unavailable.
//! It asks before its node hands over, and again afterwards, since a handover can take long.

use std::collections::BTreeSet;

use imbl::OrdMap;
use quorate_types::{ClusterTime, NodeName, OperationNumber, OperationStep, Revision, SessionId};
use serde::{Deserialize, Serialize};

use crate::level::Rule;
use crate::operations::budget::{DisruptionBudget, Gate, may_restart};
use crate::operations::{OperationReader, OperationStore, OperationWriter, Step};

/// What a step does once enough nodes have answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Purpose {
    HandOver,
    Order,
}

/// How a session shows that its process is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Evidence {
    /// An offer, after a health check that began after the roll call.
    Offer,
    KeepAlives,
}

/// A clearing step's question to the other nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RollCall {
    purpose: Purpose,
    /// No handover has come before it, so putting the step off costs nothing.
    pub(super) is_first: bool,
    revision: Revision,
    at: ClusterTime,
    /// The sessions that have not answered, with their nodes.
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    awaited: OrdMap<SessionId, (NodeName, Evidence)>,
}

impl RollCall {
    fn awaits(&self, session: SessionId, evidence: Evidence) -> bool {
        (self.awaited.get(&session)).is_some_and(|(_, awaited)| *awaited == evidence)
    }
}

impl Step {
    pub(super) fn calls_roll_for(&self, purpose: Purpose) -> bool {
        (self.roll_call.as_ref()).is_some_and(|call| call.purpose == purpose)
    }
}

impl OperationStore {
    pub(super) fn roll_calls(&self) -> impl Iterator<Item = (OperationNumber, usize, &RollCall)> {
        self.running().flat_map(|(number, operation)| {
            let steps = operation.steps.under_way();
            steps.filter_map(move |(at, step)| Some((number, at, step.roll_call.as_ref()?)))
        })
    }

    /// The sessions whose keep-alives a roll call awaits, and after which time.
    pub(super) fn awaited_keep_alives(&self) -> impl Iterator<Item = (SessionId, ClusterTime)> {
        self.roll_calls().flat_map(|(_, _, call)| {
            let awaited = call.awaited.iter();
            awaited
                .filter(|(_, (_, evidence))| *evidence == Evidence::KeepAlives)
                .map(|(session, _)| (*session, call.at))
        })
    }
}

impl<'a> OperationReader<'a> {
    pub(super) fn needs_roll_call(&self, planned: &OperationStep) -> bool {
        self.now.has(Rule::RollCalls) && may_restart(planned)
    }

    /// The sessions whose keep-alives the planner needs to know of: [`crate::PlanInput::heard`].
    pub fn sessions_to_hear(self) -> impl Iterator<Item = SessionId> {
        let awaited = self.operations.awaited_keep_alives();
        (self.nodes().sessions_in_doubt()).chain(awaited.map(|(session, _)| session))
    }

    /// The revision after which an agent has to check its node's health, and offer again.
    ///
    /// Agents of 0.3.0 know this as the start of their service, and so answer roll calls too. It is
    /// never 0, so that an offer with 0 tells an agent that does not follow it.
    #[must_use]
    pub fn check_due(&self, agent: SessionId) -> Revision {
        let node = self.operations.agents.node_of(agent);
        let started = node.and_then(|node| self.sessions.service_start(node));
        if !self.now.has(Rule::RollCalls) {
            return started.unwrap_or_default();
        }
        let opened = self.sessions.get(agent).map(|session| session.key.created);
        let calls = self.operations.roll_calls().map(|(_, _, call)| call);
        let asked = calls.filter(|call| call.awaits(agent, Evidence::Offer));
        let due = asked.map(|call| call.revision).chain(started).chain(opened);
        due.max().unwrap_or_default()
    }

    /// The nodes that have not answered. A session that has ended is an outage instead.
    pub(super) fn silent_nodes(self, call: &'a RollCall) -> impl Iterator<Item = &'a NodeName> {
        let awaited = call.awaited.iter();
        awaited
            .filter(move |(session, _)| self.sessions.get(**session).is_some())
            .map(|(_, (node, _))| node)
    }

    /// The nodes on which a step relies: those of its budget, and those in its node's groups.
    fn nodes_to_call(&self, number: OperationNumber, node: &NodeName) -> BTreeSet<&'a NodeName> {
        let own = self.sessions.session_of(node).into_iter();
        let groups = own.flat_map(|id| self.groups.contended_by(id));
        let contenders: BTreeSet<_> = groups.flat_map(|group| group.contenders.keys()).collect();
        let mut nodes = DisruptionBudget::new(*self, number, Gate::Order).into_counted();
        nodes.extend((contenders.into_iter()).filter_map(|id| self.sessions.node_name(*id)));
        nodes.remove(node);
        nodes
    }

    /// What a node has to show. A health check may not look at the process with the session.
    fn evidence_from(&self, node: &NodeName) -> Vec<(SessionId, Evidence)> {
        let agents = &self.operations.agents;
        let agent = agents.present_on(node).map(|agent| agent.session);
        let known = agent.and(agents.known_on(node));
        let answers = known.is_some_and(|known| known.service_start > Revision::ZERO);
        let of_agent = match answers {
            true => Evidence::Offer,
            false => Evidence::KeepAlives,
        };
        let service = (self.sessions.session_of(node)).filter(|id| Some(*id) != agent);
        let of_service = service.map(|id| (id, Evidence::KeepAlives));
        let of_agent = agent.map(|id| (id, of_agent));
        of_agent.into_iter().chain(of_service).collect()
    }
}

impl OperationWriter<'_> {
    /// Opens a roll call for a clearing step. The caller wakes the agents.
    pub(super) fn call_roll(
        &mut self,
        number: OperationNumber,
        at: usize,
        purpose: Purpose,
        is_first: bool,
    ) {
        let reader = self.reader();
        let own = self.operations.by_number[&number].steps[at].node.as_ref();
        let mut awaited = OrdMap::new();
        for node in reader.nodes_to_call(number, own.expect("it has begun")) {
            for (session, evidence) in reader.evidence_from(node) {
                awaited.insert(session, (node.clone(), evidence));
            }
        }
        let call = RollCall {
            purpose,
            is_first,
            revision: self.now.revision_next(),
            at: self.now.time,
            awaited,
        };
        self.step_mut(number, at).roll_call = Some(call);
    }

    /// Takes an agent's offer as its answer to the roll calls up to the revision `checked`.
    pub(super) fn answer_by_offer(&mut self, agent: SessionId, checked: Revision) -> bool {
        self.answer(agent, |call| call.revision <= checked)
    }

    /// Takes a session that was alive at `at` as the answer to earlier roll calls.
    pub(super) fn answer_by_keep_alive(&mut self, session: SessionId, at: ClusterTime) -> bool {
        self.answer(session, |call| {
            call.at <= at && call.awaits(session, Evidence::KeepAlives)
        })
    }

    fn answer(&mut self, session: SessionId, is_answered: impl Fn(&RollCall) -> bool) -> bool {
        let answered: Vec<_> = (self.operations.roll_calls())
            .filter(|(_, _, call)| call.awaited.contains_key(&session) && is_answered(call))
            .map(|(number, at, _)| (number, at))
            .collect();
        for (number, at) in &answered {
            if let Some(call) = &mut self.step_mut(*number, *at).roll_call {
                call.awaited.remove(&session);
            }
        }
        !answered.is_empty()
    }
}
