//! Whether a step may take its node down. Apply, the scheduler and `op show` all ask here.
//!
//! The budget counts unavailable nodes, whatever made them so
//! (docs/guides/operations.md#the-budget).

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{
    Cause, GroupName, NodeName, OperationNumber, OperationStep, Phase, StepCondition, StepPlace,
    TailState,
};

use super::agents::Outage;
use super::{Operation, Step, StepPhase};
use crate::groups::group::Group;
use crate::state::State;

/// Nodes with the same value of this label count against each other's operations.
const SERVICE_LABEL: &str = "service";

/// Why a step cannot begin. Never stored.
#[derive(Clone, Copy, Debug)]
pub(super) enum Obstacle<'a> {
    NoLeader(&'a GroupName),
    NoAgent(&'a NodeName),
    ForeignAgent(&'a NodeName),
    UnknownCommand(&'a NodeName, &'a str),
    NodeBusy(&'a NodeName, OperationNumber),
    /// The node has the only copy of this divergence's writes, in memory.
    UnsavedTail(&'a NodeName, u64),
    /// As many other nodes as allowed are unavailable.
    Exhausted(&'a NodeName),
    /// The same, among the nodes with this label and value.
    LabelExhausted(&'a str, Option<&'a str>),
    /// This operation runs a step, and its limits would be exceeded.
    OtherBudget(OperationNumber),
    /// Without the node, too few others could lead a group.
    Strands {
        group: &'a GroupName,
        needed: usize,
        able: usize,
    },
    /// The node leads a group whose next poll would lack answers.
    PollWouldBlock(&'a GroupName),
    /// A poll needs the node's answer, or is about to.
    PollIsDue(&'a GroupName),
}

/// Why a node counts against a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unavailable<'a> {
    /// A step of this operation is under way there.
    Busy(OperationNumber),
    /// A step of this operation has failed or was interrupted there.
    Unsettled(OperationNumber),
    Down(Outage<'a>),
    /// Its service has a session, which may be that of a dead process.
    Unheard,
}

/// The moment at which the budget is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Gate {
    Begin,
    /// After the handover, during which other nodes may have failed. Nodes that only hand over do
    /// not count, or two of them could wait for each other.
    Order,
}

/// What steps do to nodes, in all operations.
#[derive(Default)]
struct Claims<'a> {
    /// Nodes on which a step is under way.
    busy: BTreeMap<&'a NodeName, OperationNumber>,
    unsettled: BTreeMap<&'a NodeName, OperationNumber>,
    /// Nodes that a step may have taken down. Their sessions may be dead.
    disrupted: BTreeSet<&'a NodeName>,
    /// Operations whose agents may take a node down at any moment.
    commanding: BTreeSet<OperationNumber>,
}

impl<'a> Claims<'a> {
    fn new(state: &'a State, gate: Gate) -> Self {
        let mut claims = Self::default();
        for (number, operation) in state.running_operations() {
            for (at, step) in operation
                .steps
                .under_way()
                .chain(operation.steps.unsettled())
            {
                let Some(node) = &step.node else { continue };
                if step.is_under_way() && (gate == Gate::Begin || step.phase != StepPhase::Clearing)
                {
                    claims.busy.insert(node, number);
                } else if state.keeps_node(step) {
                    claims.unsettled.insert(node, number);
                } else {
                    continue;
                }
                if may_restart(operation.planned_at(at)) {
                    claims.disrupted.insert(node);
                    let is_ordered = matches!(step.phase, StepPhase::Ordered { .. });
                    claims.commanding.extend(is_ordered.then_some(number));
                }
            }
        }
        for (number, operation) in state.operations() {
            let stopping = operation.progress.stopping.iter();
            for (node, _) in stopping.filter(|(_, until)| **until > state.cluster_time) {
                claims.unsettled.insert(node, number);
                claims.disrupted.insert(node);
            }
        }
        claims
    }
}

/// The nodes that one operation counts, and those of them that are unavailable.
struct Account<'a> {
    state: &'a State,
    operation: &'a Operation,
    counted: BTreeSet<&'a NodeName>,
    unavailable: BTreeMap<&'a NodeName, Unavailable<'a>>,
}

impl<'a> Account<'a> {
    fn new(state: &'a State, number: OperationNumber, claims: &Claims<'a>) -> Self {
        let operation = state.operations.operations[&number].as_ref();
        let own = claims
            .busy
            .iter()
            .filter(|(_, by)| **by == number)
            .map(|(node, _)| *node);
        let counted: BTreeSet<_> = own
            .chain(operation.nodes())
            .chain(state.service_of(operation))
            .collect();
        let unavailable = counted.iter().filter_map(|&node| {
            let why = match (claims.busy.get(node), claims.unsettled.get(node)) {
                (Some(by), _) => Unavailable::Busy(*by),
                _ if operation.progress.excluded.contains(node) => return None,
                (_, Some(by)) => Unavailable::Unsettled(*by),
                _ => (state.outage_of(node).map(Unavailable::Down))
                    .or_else(|| state.unheard_session(node).map(|_| Unavailable::Unheard))?,
            };
            Some((node, why))
        });
        Self {
            state,
            operation,
            unavailable: unavailable.collect(),
            counted,
        }
    }

    fn allow(&self, node: &'a NodeName) -> Result<(), Obstacle<'a>> {
        let limits = &self.operation.plan.limits;
        // The node counts once, also if it is down already: it may have recovered unnoticed.
        let others = self.unavailable.len() - usize::from(self.unavailable.contains_key(node));
        if others >= limits.at_once as usize {
            return Err(Obstacle::Exhausted(node));
        }
        if let Some((label, most)) = &limits.per_label {
            let value = self.label_of(node, label);
            let is_alike = |other: &NodeName| match self.label_of(other, label) {
                // A forgotten node may have had any value.
                None if !self.state.knows_agent(other) => true,
                theirs => theirs == value,
            };
            let alike = (self.unavailable.keys()).filter(|it| **it != node && is_alike(it));
            if alike.count() >= *most as usize {
                return Err(Obstacle::LabelExhausted(label, value.map(String::as_str)));
            }
        }
        Ok(())
    }

    fn label_of(&self, node: &NodeName, label: &str) -> Option<&'a String> {
        match self.state.operations.known_agents.get(node) {
            Some(known) => known.labels.get(label),
            // The agent left at level 2, or was forgotten.
            None => self.operation.steps[*self.operation.by_node.get(node)?.first()?]
                .label
                .as_ref(),
        }
    }
}

/// The nodes that one operation may still take, in one version of the state.
pub(super) struct DisruptionBudget<'a> {
    state: &'a State,
    claims: Claims<'a>,
    own: Account<'a>,
    /// A running command was ordered within its operation's budget, which must still hold when it
    /// takes its node down.
    others: Vec<(OperationNumber, Account<'a>)>,
    /// Nodes whose service has lost its session, even if this operation does not count them.
    absent: Vec<&'a NodeName>,
    /// Nodes with an unsaved divergence, and its id.
    unsaved: BTreeMap<&'a NodeName, u64>,
    /// Results of `strands`, which visits all groups of a node. The borrowed state cannot change.
    stranded: BTreeMap<(&'a NodeName, Needs), Option<Obstacle<'a>>>,
}

impl<'a> DisruptionBudget<'a> {
    pub(super) fn new(state: &'a State, number: OperationNumber, gate: Gate) -> Self {
        let claims = Claims::new(state, gate);
        let others = claims.commanding.iter().filter(|it| **it != number);
        let absent = (state.known_agents())
            .filter(|(node, it)| it.expects_session && state.session_of(node).is_none());
        Self {
            state,
            own: Account::new(state, number, &claims),
            others: others
                .map(|it| (*it, Account::new(state, *it, &claims)))
                .collect(),
            claims,
            absent: absent.map(|(node, _)| node).collect(),
            unsaved: (state.divergences())
                .filter(|it| it.tail.state == TailState::Unsaved)
                .map(|it| (&it.tail.node, it.id))
                .collect(),
            stranded: BTreeMap::new(),
        }
    }

    pub(super) fn unavailable(&self) -> &BTreeMap<&'a NodeName, Unavailable<'a>> {
        &self.own.unavailable
    }

    /// Whether steps under way use all of it.
    pub(super) fn is_spent(&self) -> bool {
        let busy = self
            .unavailable()
            .values()
            .filter(|it| matches!(it, Unavailable::Busy(_)));
        busy.count() >= self.own.operation.plan.limits.at_once as usize
    }

    /// Whether only failing health commands of others keep a node, and no group needs it meanwhile.
    pub(super) fn awaits_only_health(&self, node: &'a NodeName) -> bool {
        let mut others = self.unavailable().iter().filter(|(it, _)| **it != node);
        let needs = Needs {
            others: true,
            deposes: false,
        };
        self.own.allow(node).is_err()
            && others.all(|(_, why)| matches!(why, Unavailable::Down(Outage::Unhealthy(_))))
            && strands(self.state, node, needs, &self.claims.disrupted).is_none()
    }

    /// The node on which a step may begin, or why it may not.
    pub(super) fn admit(
        &mut self,
        planned: &'a OperationStep,
    ) -> Result<&'a NodeName, Obstacle<'a>> {
        let (state, limits) = (self.state, &self.own.operation.plan.limits);
        let node = state.node_of_step(planned)?;
        let agent = state.trusted_agent(node).ok_or(Obstacle::NoAgent(node))?;
        if !state.may_take_step(agent.session, node, planned) {
            return Err(Obstacle::ForeignAgent(node));
        }
        if !agent.commands.contains(&planned.run) {
            return Err(Obstacle::UnknownCommand(node, &planned.run));
        }
        if let Some(other) = self.claims.busy.get(node) {
            return Err(Obstacle::NodeBusy(node, *other));
        }
        if let Some(id) = self.unsaved.get(node).filter(|_| may_restart(planned)) {
            return Err(Obstacle::UnsavedTail(node, *id));
        }
        self.own.allow(node)?;
        let mut others = self
            .others
            .iter()
            .filter(|(_, it)| it.counted.contains(node));
        if let Some((other, _)) = others.find(|(_, it)| it.allow(node).is_err()) {
            return Err(Obstacle::OtherBudget(*other));
        }
        let stays_in_office =
            matches!(planned.on, StepPlace::Leader(_)) && planned.after == StepCondition::Nothing;
        if limits.may_strand || stays_in_office {
            return Ok(node);
        }
        let disrupted = &self.claims.disrupted;
        // While another node is down, a lone contender may be the last of several.
        let service = state.service_label(node);
        let is_unrelated = |it: &&NodeName| {
            let both = service.zip(state.service_label(it));
            *it == node || both.is_some_and(|(ours, theirs)| ours != theirs)
        };
        let is_alone = self.own.unavailable.keys().all(|it| *it == node)
            && disrupted.iter().chain(&self.absent).all(is_unrelated);
        let needs = Needs {
            others: planned.after != StepCondition::Nothing || !is_alone,
            deposes: may_restart(planned),
        };
        if let StepCondition::Follows(name) = &planned.after
            && state
                .group(name)
                .is_some_and(|it| cannot_hand_over(state, it, node))
        {
            return Err(Obstacle::PollWouldBlock(name));
        }
        let stranded = self
            .stranded
            .entry((node, needs))
            .or_insert_with(|| strands(state, node, needs, disrupted));
        stranded.map_or(Ok(node), Err)
    }
}

/// Whether a step may restart its node's process. Steps that depend on the node's role in a group
/// are work inside that process.
pub(super) fn may_restart(planned: &OperationStep) -> bool {
    matches!(planned.on, StepPlace::Node(_)) && !matches!(planned.after, StepCondition::Follows(_))
}

/// What a step asks of its node's groups.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Needs {
    /// Each group needs another contender, even one that has only this node.
    others: bool,
    /// The step ends all the node's tenures, by a drain or a restart.
    deposes: bool,
}

/// Whether a node leads a group that it cannot hand over yet.
fn cannot_hand_over(state: &State, group: &Group, node: &NodeName) -> bool {
    group.holder().is_some()
        && group.holder() == state.session_of(node)
        && state.poll_would_wait(group)
}

/// Whether a poll waits for a node's answer, or is about to. Steps keep clear of such a node, and
/// `poll_would_wait` keeps handovers clear of steps.
fn poll_needs(state: &State, group: &Group, node: &NodeName) -> bool {
    let is_due = matches!(
        group.phase,
        Phase::Draining | Phase::Revoking | Phase::Polling | Phase::Preparing
    );
    // An unhealthy node may just be lagging, and still answer. Only after a round of the poll has
    // timed out do we assume that it is down, and let a step restart it.
    let is_stuck = group.phase == Phase::Polling
        && group
            .history
            .last()
            .is_some_and(|it| it.cause == Cause::Overdue && it.node.is_none());
    let may_mend = is_stuck && (state.fails_health(node) || state.is_taken(node));
    is_due && state.has_inferred_voters(group) && !may_mend || state.awaits_all_members(group.id)
}

fn strands<'a>(
    state: &'a State,
    node: &'a NodeName,
    needs: Needs,
    disrupted: &BTreeSet<&NodeName>,
) -> Option<Obstacle<'a>> {
    let session = state.session_of(node);
    let is_up = |name: &NodeName| !disrupted.contains(name) && state.can_stand_in(name);
    // A member that is down may have the only other copy of a write, and a step may wipe it.
    let mut groups = (session.into_iter())
        .flat_map(|it| state.groups_contended(it))
        .chain(state.shards_with_member(node));
    groups.find_map(|group| {
        if poll_needs(state, group, node) {
            return Some(Obstacle::PollIsDue(&group.key.name));
        }
        if needs.deposes && cannot_hand_over(state, group, node) {
            return Some(Obstacle::PollWouldBlock(&group.key.name));
        }
        // Without a handover, the only copy of something may be restarted in place.
        let shard = state.shard(&group.key.name);
        if !needs.others && shard.map_or(group.contenders.len(), |it| it.replicas.len()) == 1 {
            return None;
        }
        let needed = state.others_needed(&group.key.name);
        let able = group.contenders.iter().filter(|(id, it)| {
            Some(**id) != session
                && state.admit(group, **id, it).is_ok_and(|other| {
                    let name = &other.spec.name;
                    let cooldown = group.cooldown(name).filter(|_| group.holder() == session);
                    is_up(name)
                        && cooldown.is_none_or(|it| it.until <= state.cluster_time)
                        && !state.is_outsider(group.id, name)
                        && !state.is_flapping_in(group.id, name)
                })
        });
        let able = able.take(needed).count();
        (able < needed).then_some(Obstacle::Strands {
            group: &group.key.name,
            needed,
            able,
        })
    })
}

impl Operation {
    /// The nodes that it works on.
    fn nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.by_node.keys().chain(&self.progress.leaders)
    }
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

    /// Whether a step's command may take a node down, or has. A shard must not come to rely on that
    /// node, since the step was admitted for the shards that it had then.
    pub(crate) fn is_restarting(&self, node: &NodeName) -> bool {
        self.running_operations().any(|(_, operation)| {
            operation.steps.under_way().any(|(at, step)| {
                step.node.as_ref() == Some(node)
                    && (matches!(step.phase, StepPhase::Ordered { .. })
                        || step.phase == StepPhase::Returning && self.has_old_session(node))
                    && may_restart(operation.planned_at(at))
            })
        })
    }

    /// Whether a step that may restart a node is under way there, or may be tried again.
    pub(crate) fn may_be_restarted(&self, node: &NodeName) -> bool {
        self.is_restarting(node)
            || self.running_operations().any(|(_, operation)| {
                operation.steps.unsettled().any(|(at, step)| {
                    step.node.as_ref() == Some(node) && may_restart(operation.planned_at(at))
                })
            })
    }

    /// Whether a step's command was ordered, and its node has not been seen back since.
    fn keeps_node(&self, step: &Step) -> bool {
        let has_failed = step.phase == StepPhase::Failed || step.record.had_failed;
        let has_recovered =
            |node| has_failed && !step.record.is_in_doubt && self.passes_health(node);
        step.record.is_unsettled && step.node.as_ref().is_some_and(|it| !has_recovered(it))
    }

    /// Whether a step may keep a node from answering polls. Even a compaction can.
    pub(crate) fn is_taken(&self, node: &NodeName) -> bool {
        let mut steps = (self.running_operations()).flat_map(|(_, it)| it.steps.unsettled());
        steps.any(|(_, it)| it.node.as_ref() == Some(node) && self.keeps_node(it))
    }

    fn service_label(&self, node: &NodeName) -> Option<&String> {
        self.operations
            .known_agents
            .get(node)?
            .labels
            .get(SERVICE_LABEL)
    }

    /// All nodes of the services that an operation's nodes belong to.
    fn service_of<'a>(&'a self, operation: &'a Operation) -> impl Iterator<Item = &'a NodeName> {
        let known = &self.operations.known_agents;
        let services = operation
            .nodes()
            .filter_map(|node| self.service_label(node));
        let services: BTreeSet<_> = services.collect();
        let all = known
            .iter()
            .take(if services.is_empty() { 0 } else { known.len() });
        all.filter(move |(_, it)| {
            it.labels
                .get(SERVICE_LABEL)
                .is_some_and(|it| services.contains(it))
        })
        .map(|(node, _)| node)
    }
}
