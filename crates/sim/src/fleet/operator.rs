//! An operator who starts operations, meddles with them while faults last, and checks on the hosts
//! what each reports.

use std::collections::BTreeSet;

use quorate_coord::{Command, Operation, OperationCommand, PendingKind, Reply, Step, StepPhase};
use quorate_text::Message;
use quorate_types::{
    NodeAdmission, NodeName, OperationLimits, OperationNumber, OperationOrder, OperationPacing,
    OperationPlan, OperationStage, OperationStep, Phase, StepCondition, StepPlace, TransferMode,
};

use super::evidence::Timeline;
use super::{Client, World, broken, groups};
use crate::checkers::Verdict;
use crate::cluster::Committed;

const WAIT_MAX_MS: u64 = 6_000;
pub(super) const SETTLE_MS: u64 = 2_500;

/// What the operator asked of an operation.
pub(super) struct Ordered {
    pub(super) plan: OperationPlan,
    pub(super) drains: bool,
    pub(super) settle_ms: u64,
    pub(super) timeline: Timeline,
    /// The nodes that the operator has told it to go on without.
    pub(super) excused: BTreeSet<NodeName>,
}

fn node_of(step: &OperationStep) -> &NodeName {
    match &step.on {
        StepPlace::Node(node) => node,
        StepPlace::Leader(_) => unreachable!("these plans name their nodes"),
    }
}

impl World {
    pub(super) fn tick_operator(&mut self) -> Verdict {
        if self.ordered.len() < 2 && self.strikes(30) {
            self.start_operation();
        }
        self.has_transfer &= self
            .cluster
            .state()
            .groups()
            .iter()
            .any(|it| it.pending.is_some());
        // A host that has just restarted empty is the worst successor to name.
        let empty = (self.hosts.iter()).position(|host| host.runs_empty(self.now_ms));
        let one_in = if empty.is_some() { 10 } else { 300 };
        if self.has_health && !self.has_sidecars && self.strikes(one_in) {
            let at = empty.unwrap_or_else(|| self.random.usize(..self.hosts.len()));
            let transfer = Command::Transfer {
                group: groups()[0].clone(),
                to: Some(self.hosts[at].name.clone()),
                mode: TransferMode::Handover,
            };
            self.cluster.propose(Client::Operator, transfer);
        }
        if self.has_sidecars && self.freshest().phase == Phase::Active && self.strikes(150) {
            let transfer = Command::Transfer {
                group: groups()[1].clone(),
                to: None,
                mode: TransferMode::Handover,
            };
            self.cluster.propose(Client::Operator, transfer);
        }
        for number in self.ordered.keys().copied().collect::<Vec<_>>() {
            let found = self
                .cluster
                .state()
                .operations()
                .iter()
                .find(|(it, _)| *it == number);
            let operation = found.expect("it is remembered").1.clone();
            if operation.is_over {
                self.confirm(number, &operation)?;
                self.ordered.remove(&number);
                self.check_orders_ended()?;
            } else if operation.paused.is_some() && self.random.u8(..10) == 0 {
                self.decide(number, &operation);
            } else if self.strikes(150) && self.cluster.is_serving() {
                self.meddle(number, &operation);
            }
        }
        Ok(())
    }

    fn start_operation(&mut self) {
        let (mut kind, zone) = (self.random.u8(..4), self.random.choice(["a", "b", ""]));
        // Runs with sidecars must always have a leader, so their restarts drain first.
        kind += u8::from(kind == 1 && self.has_sidecars);
        let group = groups()[usize::from(self.has_sidecars)].clone();
        let hosts = self
            .hosts
            .iter()
            .filter(|it| zone == Some("") || zone == Some(it.zone));
        let steps = hosts.map(|host| OperationStep {
            on: StepPlace::Node(host.name.clone()),
            run: if kind == 0 { "compact" } else { "restart" }.into(),
            arguments: (kind == 0).then(|| group.to_string()).into_iter().collect(),
            after: match kind {
                0 => StepCondition::Follows(group.clone()),
                1 => StepCondition::Nothing,
                _ => StepCondition::Drained,
            },
        });
        let plan = OperationPlan {
            title: "fleet".into(),
            stages: vec![OperationStage {
                steps: steps.collect(),
                ..OperationStage::default()
            }],
            limits: OperationLimits {
                at_once: self.random.u32(1..=2),
                per_label: (self.random.u8(..4) == 0).then(|| ("zone".to_owned(), 1)),
                tries: self.random.u32(1..=2),
                failures: self.random.u32(..3),
                may_strand: !self.has_sidecars && self.random.u8(..4) == 0,
            },
        };
        let mut pacing = OperationPacing::default();
        pacing.wait_max_ms = WAIT_MAX_MS;
        pacing.canary = u32::from(self.random.u8(..4) == 0);
        pacing.delay_ms = if self.random.u8(..4) == 0 { 800 } else { 0 };
        pacing.leaders_last = self.random.bool();
        pacing.settle_ms = if self.random.bool() { SETTLE_MS } else { 0 };
        let start = OperationCommand::start(plan, pacing);
        self.cluster
            .propose_valid(Client::Operator, Command::Operations(start));
    }

    /// Takes note of the operator's orders as they take effect.
    pub(super) fn follow_order(&mut self, committed: &Committed) {
        match committed.accepted() {
            Some(Command::Transfer { .. }) => self.has_transfer = true,
            Some(Command::Operations(
                command @ (OperationCommand::Start(start)
                | OperationCommand::StartSettling(start, _)),
            )) => {
                let Ok(Reply::OperationStarted { number, .. }) = committed.outcome else {
                    unreachable!("an operation has started");
                };
                let plan = start.0.clone();
                let drains = plan
                    .steps()
                    .any(|step| step.after == StepCondition::Drained);
                let ordered = Ordered {
                    plan,
                    drains,
                    settle_ms: match command {
                        OperationCommand::StartSettling(_, settle_ms) => *settle_ms,
                        _ => 0,
                    },
                    timeline: Timeline::default(),
                    excused: BTreeSet::new(),
                };
                self.ordered.insert(number, ordered);
            }
            Some(Command::Operations(OperationCommand::Exclude(number, node))) => {
                self.count("nodes excluded");
                self.give_up(*number, std::slice::from_ref(node));
            }
            Some(Command::Operations(OperationCommand::Cancel(number))) => {
                let steps = self.ordered[number].plan.steps();
                self.give_up(*number, &Vec::from_iter(steps.map(node_of).cloned()));
            }
            Some(Command::SteerOperation {
                operation,
                order: OperationOrder::Skip(at),
            }) => {
                let step = self.ordered[operation].plan.steps().nth(*at as usize);
                let node = node_of(step.expect("one of its steps")).clone();
                self.give_up(*operation, &[node]);
            }
            _ => {}
        }
    }

    fn steer(&mut self, operation: OperationNumber, order: OperationOrder) {
        self.cluster.propose(
            Client::Operator,
            Command::SteerOperation { operation, order },
        );
    }

    /// The operator has dropped steps on these nodes, and accepts that they may be down.
    fn give_up(&mut self, number: OperationNumber, nodes: &[NodeName]) {
        let detected_ms = self.detected_ms();
        for host in self.hosts.iter_mut().filter(|it| nodes.contains(&it.name)) {
            host.forget_cause(detected_ms);
        }
        let ordered = self.ordered.get_mut(&number).expect("it is under way");
        ordered.excused.extend(nodes.iter().cloned());
    }

    fn exclude(&mut self, number: OperationNumber, node: NodeName) {
        let exclude = Command::Operations(OperationCommand::Exclude(number, node));
        self.cluster.propose(Client::Operator, exclude);
    }

    fn cancel(&mut self, number: OperationNumber) {
        let cancel = Command::Operations(OperationCommand::Cancel(number));
        self.cluster.propose(Client::Operator, cancel);
    }

    fn meddle(&mut self, number: OperationNumber, operation: &Operation) {
        let at = self.random.usize(..operation.steps.len());
        let node = node_of(operation.plan.steps().nth(at).expect("one of its steps")).clone();
        let hands_over = (operation.steps.iter()).any(|it| it.phase == StepPhase::Clearing);
        let is_untouched = |it: &Step| it.attempt == 0 || it.phase == StepPhase::Done;
        if self.has_sidecars && hands_over && operation.steps.iter().all(is_untouched) {
            self.count("cancels during a handover");
            return self.cancel(number);
        }
        // With sidecars, drop no step that has run: a stopped node could then be elected.
        match self
            .random
            .u8(if self.has_sidecars { 3..12 } else { 0..12 })
        {
            0 => self.cancel(number),
            1 => self.exclude(number, node),
            2 if operation.steps[at].phase != StepPhase::Done => {
                self.steer(number, OperationOrder::Skip(at as u32));
            }
            3 | 4 => self.steer(number, OperationOrder::Pause),
            _ => self.steer(number, OperationOrder::Abort),
        }
    }

    /// Goes on after a pause, without the hosts that are gone for good.
    fn decide(&mut self, number: OperationNumber, operation: &Operation) {
        let has_stalled = operation.paused == Some(Message::NoProgress { ms: WAIT_MAX_MS }.into());
        if has_stalled {
            self.count("pauses without progress");
        }
        let gone = self
            .hosts
            .iter()
            .filter(|it| it.is_gone)
            .map(|it| it.name.clone());
        let gone: Vec<_> = gone.collect();
        // Two operations can each hold a node that the other needs, and lost hosts strand groups.
        let is_led =
            (self.cluster.state().group(&groups()[1])).is_some_and(|it| it.holder().is_some());
        let is_stranded = self.hosts.len() - gone.len() < self.answers_min.max(3) || !is_led;
        let is_hopeless = self.ordered.len() > 1 || !gone.is_empty() && is_stranded;
        for node in gone {
            self.exclude(number, node);
        }
        if has_stalled && is_hopeless && self.random.u8(..4) == 0 {
            self.cancel(number);
        } else {
            self.steer(number, OperationOrder::Retry);
            self.steer(number, OperationOrder::Resume);
        }
    }

    /// Looks on the hosts for what an operation that is over reports.
    fn confirm(&mut self, number: OperationNumber, operation: &Operation) -> Verdict {
        for (at, (step, planned)) in (0..).zip(operation.steps.iter().zip(operation.plan.steps())) {
            let node = node_of(planned);
            let host = self
                .hosts
                .iter()
                .find(|it| it.name == *node)
                .expect("a host");
            let has_effect = host.effects.contains(&(number, at));
            let is_right = match step.phase {
                StepPhase::Done => has_effect && !operation.undoes,
                StepPhase::Undone => !has_effect,
                StepPhase::Skipped => {
                    self.ordered[&number].excused.contains(node) || operation.undoes && !has_effect
                }
                _ => false,
            };
            if !is_right {
                let what = format!(
                    "step {at} of {number} is {:?}; its effect: {has_effect}",
                    step.phase
                );
                return broken("reports_are_true", what);
            }
            self.count("steps confirmed");
        }
        Ok(())
    }

    /// Once no operation runs, no handover that a step ordered may be pending.
    fn check_orders_ended(&self) -> Verdict {
        let led = self
            .cluster
            .state()
            .groups()
            .iter()
            .filter(|it| it.holder().is_some());
        let pending = led.filter_map(|it| it.pending.as_ref());
        let mut ordered =
            pending.filter(|it| !matches!(it.kind, PendingKind::Spread | PendingKind::Unhealthy));
        match ordered.find(|_| self.ordered.is_empty() && !self.has_transfer) {
            Some(left) => broken("operations_end", format!("{left:?} stays")),
            None => Ok(()),
        }
    }

    /// Once all operations are over, no node is left drained.
    pub(super) fn check_admissions(&self) -> Verdict {
        match self
            .cluster
            .state()
            .sessions()
            .nodes()
            .find(|it| it.admission != NodeAdmission::Open)
        {
            Some(node) => broken(
                "operations_end",
                format!("{} stays drained", node.spec.name),
            ),
            None => Ok(()),
        }
    }
}
