//! Whether a step may take its node down. Apply, the scheduler and `op show` all ask here.
//!
//! The budget counts unavailable nodes, whatever made them so
//! (docs/reference/operations.md#the-budget).

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{
    Cause, ClusterTime, GroupName, NodeName, OperationNumber, OperationStep, Phase, StepCondition,
    StepPlace, TailState,
};

use crate::groups::eligibility::Purpose;
use crate::groups::group::{Group, PastTenure};
use crate::nodes::Outage;
use crate::nodes::facts::{Condition, NodeFacts};
use crate::operations::roll_call::RollCall;
use crate::operations::{Operation, OperationReader, OperationStore, StepPhase};

/// Nodes with the same value of this label count against each other's operations.
const SERVICE_LABEL: &str = "service";

/// Why a step cannot begin. Never stored.
#[derive(Clone, Copy, Debug)]
pub(super) enum Obstacle<'a> {
    NoLeader(&'a GroupName),
    NoAgent(&'a NodeName),
    ForeignAgent(&'a NodeName),
    /// The node serves groups beyond those of the team that started the operation.
    OutOfScope(&'a NodeName),
    UnknownCommand(&'a NodeName, &'a str),
    NodeBusy(&'a NodeName, OperationNumber),
    /// The node has the only copy of this divergence's writes, in memory.
    UnsavedTail(&'a NodeName, u64),
    /// As many other nodes as allowed are unavailable.
    Exhausted(&'a NodeName),
    /// The same, among the nodes with this label and value.
    LabelExhausted(&'a str, Option<&'a str>),
    /// This restarted node has to stay well, at least until then.
    Probation(&'a NodeName, ClusterTime),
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
    /// It has not answered the step's roll call.
    Silent,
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
    /// Nodes that a step may have taken down, or that are silent. Their sessions may be dead.
    disrupted: BTreeSet<&'a NodeName>,
    /// Nodes that have not answered the roll call of the step in question.
    silent: BTreeSet<&'a NodeName>,
    /// Operations whose agents may take a node down at any moment.
    commanding: BTreeSet<OperationNumber>,
}

impl<'a> Claims<'a> {
    fn new(reader: OperationReader<'a>, gate: Gate) -> Self {
        let mut claims = Self::default();
        for (number, operation) in reader.operations.running() {
            let steps = &operation.steps;
            for (at, step) in steps.under_way().chain(steps.unsettled()) {
                let Some(node) = &step.node else { continue };
                if step.is_under_way() && (gate == Gate::Begin || step.phase != StepPhase::Clearing)
                {
                    claims.busy.insert(node, number);
                } else if step.keeps_node(reader.nodes().facts(node).passes_health) {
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
        for (number, operation) in reader.operations.iter() {
            let stopping = operation.progress.stopping.iter();
            for (node, _) in stopping.filter(|(_, until)| **until > reader.now.time) {
                claims.unsettled.insert(node, number);
                claims.disrupted.insert(node);
            }
        }
        claims
    }
}

/// The nodes that one operation counts, and those of them that are unavailable.
struct Account<'a> {
    reader: OperationReader<'a>,
    operation: &'a Operation,
    counted: BTreeSet<&'a NodeName>,
    unavailable: BTreeMap<&'a NodeName, Unavailable<'a>>,
}

impl<'a> Account<'a> {
    fn new(reader: OperationReader<'a>, number: OperationNumber, claims: &Claims<'a>) -> Self {
        let operation = reader.operations.by_number[&number].as_ref();
        let busy = claims.busy.iter();
        let own = busy.filter_map(|(node, by)| (*by == number).then_some(*node));
        let counted: BTreeSet<_> = own
            .chain(operation.nodes())
            .chain(reader.operations.service_of(operation))
            .collect();
        let unavailable = counted.iter().filter_map(|&node| {
            let why = match (claims.busy.get(node), claims.unsettled.get(node)) {
                (Some(by), _) => Unavailable::Busy(*by),
                _ if operation.progress.excluded.contains(node) => return None,
                (_, Some(by)) => Unavailable::Unsettled(*by),
                _ => match reader.nodes().outage_of(node) {
                    Some(outage) => Unavailable::Down(outage),
                    None if reader.nodes().is_unheard(node) => Unavailable::Unheard,
                    None if claims.silent.contains(node) => Unavailable::Silent,
                    None => return None,
                },
            };
            Some((node, why))
        });
        Self {
            reader,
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
                None if !self.reader.operations.agents.knows(other) => true,
                theirs => theirs == value,
            };
            let alike =
                (self.unavailable.keys()).filter(|other| **other != node && is_alike(other));
            if alike.count() >= *most as usize {
                return Err(Obstacle::LabelExhausted(label, value.map(String::as_str)));
            }
        }
        Ok(())
    }

    fn label_of(&self, node: &NodeName, label: &str) -> Option<&'a String> {
        match self.reader.operations.agents.known_on(node) {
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
    reader: OperationReader<'a>,
    claims: Claims<'a>,
    own: Account<'a>,
    /// A running command was ordered within its operation's budget, which must still hold when it
    /// takes its node down.
    others: Vec<(OperationNumber, Account<'a>)>,
    /// Nodes whose service has lost its session, even if this operation does not count them.
    absent: Vec<&'a NodeName>,
    /// Nodes with an unsaved divergence, and its id.
    unsaved: BTreeMap<&'a NodeName, u64>,
    /// The nodes on probation, with its earliest end.
    probations: Vec<(&'a NodeName, ClusterTime)>,
    /// Results of `strands`, which visits all groups of a node. The borrowed state cannot change.
    stranded: BTreeMap<(&'a NodeName, Needs), Option<Obstacle<'a>>>,
}

impl<'a> DisruptionBudget<'a> {
    pub(super) fn new(reader: OperationReader<'a>, number: OperationNumber, gate: Gate) -> Self {
        Self::with_claims(reader, number, Claims::new(reader, gate))
    }

    /// The budget for a clearing step, which also counts the nodes that have not answered it.
    pub(super) fn after_roll_call(
        reader: OperationReader<'a>,
        number: OperationNumber,
        call: &'a RollCall,
    ) -> Self {
        let mut claims = Claims::new(reader, Gate::Order);
        claims.silent.extend(reader.silent_nodes(call));
        claims.disrupted.extend(&claims.silent);
        Self::with_claims(reader, number, claims)
    }

    fn with_claims(
        reader: OperationReader<'a>,
        number: OperationNumber,
        claims: Claims<'a>,
    ) -> Self {
        let others = claims.commanding.iter().filter(|other| **other != number);
        let absent = (reader.operations.agents.known()).filter(|(node, known)| {
            known.expects_session && reader.sessions.session_of(node).is_none()
        });
        Self {
            reader,
            own: Account::new(reader, number, &claims),
            others: others
                .map(|other| (*other, Account::new(reader, *other, &claims)))
                .collect(),
            claims,
            absent: absent.map(|(node, _)| node).collect(),
            unsaved: reader
                .divergences
                .iter()
                .filter(|divergence| divergence.tail.state == TailState::Unsaved)
                .map(|divergence| (&divergence.tail.node, divergence.id))
                .collect(),
            probations: (reader.on_probation(&reader.operations.by_number[&number])).collect(),
            stranded: BTreeMap::new(),
        }
    }

    /// The nodes that it counts.
    pub(super) fn into_counted(self) -> BTreeSet<&'a NodeName> {
        self.own.counted
    }

    /// The probation that a node's restart has to wait for. A node that this operation may have
    /// left down does not wait.
    fn probation_before(&self, node: &NodeName) -> Option<(&'a NodeName, ClusterTime)> {
        let others = self.probations.iter().filter(|(other, _)| *other != node);
        let last = others.max_by_key(|(_, until)| *until).copied();
        let operation = self.own.operation;
        let mut unsettled = operation.steps.unsettled();
        last.filter(|_| !unsettled.any(|(_, step)| step.node.as_ref() == Some(node)))
    }

    pub(super) fn unavailable(&self) -> &BTreeMap<&'a NodeName, Unavailable<'a>> {
        &self.own.unavailable
    }

    /// Whether steps under way use all of it.
    pub(super) fn is_spent(&self) -> bool {
        let reasons = self.own.unavailable.values();
        let busy = reasons.filter(|why| matches!(why, Unavailable::Busy(_)));
        busy.count() >= self.own.operation.plan.limits.at_once as usize
    }

    /// Whether only failing health commands of others keep a node, or the probation that follows
    /// them, and no group needs it meanwhile.
    pub(super) fn awaits_only_health(&self, node: &'a NodeName) -> bool {
        let unavailable = self.own.unavailable.iter();
        let mut others = unavailable.filter(|(other, _)| **other != node);
        let needs = Needs {
            others: true,
            deposes: false,
        };
        (self.own.allow(node).is_err() || self.probation_before(node).is_some())
            && others.all(|(_, why)| matches!(why, Unavailable::Down(Outage::Unhealthy(_))))
            && strands(self.reader, node, needs, &self.claims.disrupted).is_none()
    }

    /// The node on which a step may begin, or why it may not.
    pub(super) fn admit(
        &mut self,
        planned: &'a OperationStep,
    ) -> Result<&'a NodeName, Obstacle<'a>> {
        let (reader, limits) = (self.reader, &self.own.operation.plan.limits);
        let node = reader.node_of_step(planned)?;
        let agent = reader.nodes().trusted_agent(node);
        let agent = agent.ok_or(Obstacle::NoAgent(node))?;
        if !reader.nodes().may_take_step(agent.session, node, planned) {
            return Err(Obstacle::ForeignAgent(node));
        }
        if !reader.is_in_scope(self.own.operation, node) {
            return Err(Obstacle::OutOfScope(node));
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
        if let Some((other, until)) = self.probation_before(node).filter(|_| may_restart(planned)) {
            return Err(Obstacle::Probation(other, until));
        }
        let objects =
            |account: &Account<'a>| account.counted.contains(node) && account.allow(node).is_err();
        if let Some((other, _)) = self.others.iter().find(|(_, account)| objects(account)) {
            return Err(Obstacle::OtherBudget(*other));
        }
        let stays_in_office =
            matches!(planned.on, StepPlace::Leader(_)) && planned.after == StepCondition::Nothing;
        if limits.may_strand || stays_in_office {
            return Ok(node);
        }
        let disrupted = &self.claims.disrupted;
        // While another node is down, a lone contender may be the last of several.
        let service = reader.operations.service_label(node);
        let is_unrelated = |other: &&NodeName| {
            let both = service.zip(reader.operations.service_label(other));
            *other == node || both.is_some_and(|(ours, theirs)| ours != theirs)
        };
        let is_alone = self.own.unavailable.keys().all(|other| *other == node)
            && disrupted.iter().chain(&self.absent).all(is_unrelated);
        let needs = Needs {
            others: planned.after != StepCondition::Nothing || !is_alone,
            deposes: may_restart(planned),
        };
        if let StepCondition::Follows(name) = &planned.after
            && let Some(group) = reader.groups.get(name)
            && cannot_hand_over(reader, group, node)
        {
            return Err(Obstacle::PollWouldBlock(name));
        }
        let stranded = self
            .stranded
            .entry((node, needs))
            .or_insert_with(|| strands(reader, node, needs, disrupted));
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
fn cannot_hand_over(reader: OperationReader<'_>, group: &Group, node: &NodeName) -> bool {
    group.holder().is_some()
        && group.holder() == reader.sessions.session_of(node)
        && reader.group_reader().poll_would_wait(group)
}

/// Whether a poll waits for a node's answer, or is about to. Steps keep clear of such a node, and
/// `poll_would_wait` keeps handovers clear of steps.
fn poll_needs(reader: OperationReader<'_>, group: &Group, node: &NodeName) -> bool {
    let is_due = matches!(
        group.phase,
        Phase::Draining | Phase::Revoking | Phase::Polling | Phase::Preparing
    );
    // An unhealthy node may just be lagging, and still answer. Only after a round of the poll has
    // timed out do we assume that it is down, and let a step restart it.
    let is_overdue = |past: &PastTenure| past.cause == Cause::Overdue && past.node.is_none();
    let is_stuck = group.phase == Phase::Polling && group.history.last().is_some_and(is_overdue);
    let is_down =
        |facts: NodeFacts<'_>| facts.condition == Condition::Failing || facts.steps().is_taken;
    let may_mend = is_stuck && is_down(reader.nodes().facts(node));
    is_due && reader.group_reader().has_inferred_voters(group) && !may_mend
        || reader.shards.awaits_all_members(group.id)
}

fn strands<'a>(
    reader: OperationReader<'a>,
    node: &'a NodeName,
    needs: Needs,
    disrupted: &BTreeSet<&NodeName>,
) -> Option<Obstacle<'a>> {
    let session = reader.sessions.session_of(node);

    // A member that is down may have the only other copy of a write, and a step may wipe it.
    let mut groups = (session.into_iter())
        .flat_map(|id| reader.groups.contended_by(id))
        .chain(reader.shard_reader().shards_with_member(node));
    groups.find_map(|group| {
        if poll_needs(reader, group, node) {
            return Some(Obstacle::PollIsDue(&group.key.name));
        }
        if needs.deposes && cannot_hand_over(reader, group, node) {
            return Some(Obstacle::PollWouldBlock(&group.key.name));
        }
        // Without a handover, the only copy of something may be restarted in place.
        let shard = reader.shard_reader().shard(&group.key.name);
        if !needs.others && shard.map_or(group.contenders.len(), |shard| shard.replicas.len()) == 1
        {
            return None;
        }
        let needed = reader.shard_reader().others_needed(&group.key.name);
        let others = group.contenders.keys().filter(|id| Some(**id) != session);
        let able = others
            .filter_map(|id| reader.group_reader().contender(group, *id))
            .filter(|other| {
                other.may(Purpose::CoverForStep)
                    && !disrupted.contains(other.name())
                    && (group.holder() != session || other.cooldown().is_none())
                    && !reader
                        .shards
                        .is_flapping_in(reader.now, group.id, other.name())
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

impl OperationStore {
    fn service_label(&self, node: &NodeName) -> Option<&String> {
        self.agents.known_on(node)?.labels.get(SERVICE_LABEL)
    }

    /// All nodes of the services that an operation's nodes belong to.
    fn service_of<'a>(&'a self, operation: &'a Operation) -> impl Iterator<Item = &'a NodeName> {
        let nodes = operation.nodes();
        let services: BTreeSet<_> = nodes.filter_map(|node| self.service_label(node)).collect();
        let all = (!services.is_empty()).then(|| self.agents.known());
        all.into_iter().flatten().filter_map(move |(node, known)| {
            let service = known.labels.get(SERVICE_LABEL)?;
            services.contains(service).then_some(node)
        })
    }
}

impl<'a> OperationReader<'a> {
    /// The node on which a step belongs.
    pub(super) fn node_of_step(
        &self,
        planned: &'a OperationStep,
    ) -> Result<&'a NodeName, Obstacle<'a>> {
        match &planned.on {
            StepPlace::Node(node) => Ok(node),
            StepPlace::Leader(name) => {
                let group = self
                    .groups
                    .get(name)
                    .filter(|group| group.phase.is_believed());
                let leader = group.and_then(|group| group.holder_node());
                leader.ok_or(Obstacle::NoLeader(name))
            }
        }
    }
}
