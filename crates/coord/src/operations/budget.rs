//! Whether a step may begin. Apply, the scheduler and `op show` all ask here.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{
    GroupName, NodeName, OperationNumber, OperationStep, Phase, StepCondition, StepPlace,
};

use super::{Agent, Operation, StepPhase};
use crate::state::State;

/// Why a step cannot begin. Never stored.
#[derive(Clone, Copy, Debug)]
pub(super) enum Obstacle<'a> {
    NoLeader(&'a GroupName),
    NoAgent(&'a NodeName),
    UnknownCommand(&'a NodeName, &'a str),
    NodeBusy(&'a NodeName, OperationNumber),
    /// As many nodes as allowed are busy or away.
    Exhausted,
    /// The same, among the nodes with this label and value.
    LabelExhausted(&'a str, Option<&'a str>),
    /// Without the node, too few others could lead a group.
    Strands {
        group: &'a GroupName,
        needed: usize,
        able: usize,
    },
}

/// The nodes that one operation may still take, in one version of the state.
pub(super) struct DisruptionBudget<'a> {
    state: &'a State,
    operation: &'a Operation,
    /// Nodes on which a step of any operation is under way.
    busy: BTreeMap<&'a NodeName, OperationNumber>,
    /// Nodes that count towards the limits: busy with this operation, or without their agent.
    pub(super) taken: BTreeSet<&'a NodeName>,
    taken_by_label: BTreeMap<Option<&'a String>, u32>,
    /// Results of [`strands`], which visits all groups of a node. The borrowed state cannot change.
    stranded: BTreeMap<&'a NodeName, Option<Obstacle<'a>>>,
}

impl<'a> DisruptionBudget<'a> {
    pub(super) fn new(state: &'a State, operation: &'a Operation) -> Self {
        let mut busy = BTreeMap::new();
        for (number, other) in state.running_operations() {
            busy.extend(
                other
                    .steps
                    .under_way()
                    .filter_map(|(_, step)| Some((step.node.as_ref()?, number))),
            );
        }
        let away = operation
            .by_node
            .iter()
            .filter(|(node, _)| !state.operations.agents.contains_key(*node));
        let away = away.filter_map(|(node, steps)| {
            let mut steps = steps.iter().map(|at| &operation.steps[*at]);
            Some((node, steps.find(|it| it.phase != StepPhase::Skipped)?))
        });
        let own = operation
            .steps
            .under_way()
            .filter_map(|(_, step)| Some((step.node.as_ref()?, step)));
        let (mut taken, mut taken_by_label) = (BTreeSet::new(), BTreeMap::new());
        for (node, step) in own.chain(away) {
            if taken.insert(node) {
                let value = state
                    .limit_label(&operation.plan, node)
                    .or(step.label.as_ref());
                *taken_by_label.entry(value).or_default() += 1;
            }
        }
        Self {
            state,
            operation,
            busy,
            taken,
            taken_by_label,
            stranded: BTreeMap::new(),
        }
    }

    pub(super) fn is_exhausted(&self) -> bool {
        self.taken.len() >= self.operation.plan.limits.at_once as usize
    }

    /// The node on which a step may begin, or why it may not.
    pub(super) fn admit(
        &mut self,
        planned: &'a OperationStep,
    ) -> Result<&'a NodeName, Obstacle<'a>> {
        let (state, plan) = (self.state, &self.operation.plan);
        let node = state.node_of_step(planned)?;
        let agent = state.trusted_agent(node).ok_or(Obstacle::NoAgent(node))?;
        if !agent.commands.contains(&planned.run) {
            return Err(Obstacle::UnknownCommand(node, &planned.run));
        }
        if let Some(other) = self.busy.get(node) {
            return Err(Obstacle::NodeBusy(node, *other));
        }
        if self.is_exhausted() {
            return Err(Obstacle::Exhausted);
        }
        if let Some((label, most)) = &plan.limits.per_label {
            let recorded = || {
                self.operation.steps[*self.operation.by_node.get(node)?.first()?]
                    .label
                    .as_ref()
            };
            let value = agent.labels.get(label).or_else(recorded);
            if self
                .taken_by_label
                .get(&value)
                .is_some_and(|count| count >= most)
            {
                return Err(Obstacle::LabelExhausted(label, value.map(String::as_str)));
            }
        }
        if planned.after == StepCondition::Nothing
            || self.operation.undoes
            || plan.limits.may_strand
        {
            return Ok(node);
        }
        let stranded = self
            .stranded
            .entry(node)
            .or_insert_with(|| strands(state, node));
        stranded.map_or(Ok(node), Err)
    }
}

fn strands<'a>(state: &'a State, node: &NodeName) -> Option<Obstacle<'a>> {
    let session = state.node(node)?.session?;
    state.groups_contended(session).find_map(|group| {
        let needed = state.others_needed(&group.key.name);
        let able = group
            .contenders
            .iter()
            .filter(|(id, it)| **id != session && state.admit(group, **id, it).is_ok());
        let able = able.take(needed).count();
        (able < needed).then_some(Obstacle::Strands {
            group: &group.key.name,
            needed,
            able,
        })
    })
}

impl State {
    /// The node on which a step belongs.
    pub(super) fn node_of_step<'a>(
        &'a self,
        planned: &'a OperationStep,
    ) -> Result<&'a NodeName, Obstacle<'a>> {
        match &planned.on {
            StepPlace::Node(node) => Ok(node),
            StepPlace::Leader(name) => self
                .group(name)
                .filter(|it| matches!(it.phase, Phase::Active | Phase::Draining))
                .and_then(|it| it.tenure.as_ref()?.node.as_ref())
                .ok_or(Obstacle::NoLeader(name)),
        }
    }

    /// A node's agent, unless its session is revoked.
    pub(super) fn trusted_agent(&self, node: &NodeName) -> Option<&Agent> {
        let agent = self.operations.agents.get(node)?;
        (!self.session(agent.session)?.revoked).then_some(agent)
    }
}
