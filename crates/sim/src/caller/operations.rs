//! Operations, and agents that come and go: sessions offer to work on nodes, and what they report is
//! drawn. They answer roll calls by keep-alives during the faults, and by offers afterwards.

use quorate_coord::{Command, OperationCommand, State, StepPhase};
use quorate_replica::Request;
use quorate_types::{
    NodeHealth, OperationLimits, OperationNumber, OperationOrder, OperationPlan, OperationStage,
    OperationStep, SessionKey, StepCondition, StepPlace, StepResult,
};

use crate::world::World;

/// The TTL of agents that start after the faults.
const CALM_TTL_MS: u64 = 600_000;

impl World {
    /// The next command of who runs operations, in worlds that have any.
    pub(super) fn operation_command(&mut self) -> Option<Command> {
        let state = self.checkers.full.state().clone();
        let is_due = self.setup.operates && self.call_next.is_multiple_of(2);
        if !is_due {
            return None;
        }
        let operations = state.operations().iter();
        let (over, under_way): (Vec<_>, Vec<_>) = operations.partition(|(_, it)| it.is_over);
        // Mostly one that can be steered, since a paused or stuck one blocks all further work.
        let steered = if self.random.u8(..8) == 0 {
            &over
        } else {
            &under_way
        };
        let number = (self.random.choice(steered)).map_or(OperationNumber(1), |it| it.0);
        Some(match self.random.u8(..10) {
            0 | 1 if under_way.len() < 2 => Command::StartOperation {
                plan: self.draw_plan(),
            },
            2 => Command::SteerOperation {
                operation: number,
                order: [
                    OperationOrder::Pause,
                    OperationOrder::Resume,
                    OperationOrder::Retry,
                    OperationOrder::Retry,
                    OperationOrder::Skip(0),
                    OperationOrder::Abort,
                ][self.random.usize(..6)],
            },
            3..6 => {
                let node = self.random.usize(..self.nodes.len());
                self.start_agent(node)
            }
            _ => {
                let result = match self.random.u8(..8) {
                    0 => StepResult::Running("40 %".into()),
                    1 | 2 => StepResult::Failed("no".into()),
                    _ => StepResult::Done,
                };
                self.report_step(result)?
            }
        })
    }

    /// The next command that gives a node an agent. In the calm, its session outlasts the run.
    pub(super) fn start_agent(&mut self, node: usize) -> Command {
        let state = self.checkers.full.state();
        let is_taken = |id| {
            state
                .agents()
                .present()
                .any(|(_, agent)| agent.session == id)
        };
        let free = state.sessions().iter().find(|session| {
            let lasts = !self.is_calm() || session.ttl_ms == CALM_TTL_MS;
            lasts && session.node.is_none() && !session.revoked && !is_taken(session.key.id)
        });
        let Some(session) = free.map(|session| session.key) else {
            let ttl_ms = if self.is_calm() {
                CALM_TTL_MS
            } else {
                self.random.u64(2_000..20_000)
            };
            return Command::OpenSession { ttl_ms, node: None };
        };
        if self.is_calm() {
            return self.offer(state, session, node);
        }
        Command::OfferSteps {
            session,
            node: self.nodes[node].spec.name.clone(),
            labels: self.nodes[node].spec.labels.clone(),
            commands: ["restart".to_owned()].into(),
        }
    }

    fn offer(&self, state: &State, session: SessionKey, node: usize) -> Command {
        let service_start = state.operation_reader().check_due(session.id);
        Command::Operations(OperationCommand::Offer {
            session,
            node: self.nodes[node].spec.name.clone(),
            labels: self.nodes[node].spec.labels.clone(),
            commands: ["restart".to_owned()].into(),
            health: NodeHealth::Unchecked,
            service_start,
            seq: service_start.0,
        })
    }

    /// The next offer that the servers ask of an agent which started after the faults.
    pub(super) fn repeat_offer(&self) -> Option<Command> {
        let state = self.checkers.full.state();
        state.agents().present().find_map(|(name, agent)| {
            let session = state.session(agent.session)?;
            let (_, known) = state.agents().known().find(|(node, _)| *node == name)?;
            let node = self.nodes.iter().position(|it| it.spec.name == *name)?;
            let is_due = known.service_start < state.operation_reader().check_due(agent.session);
            (is_due && session.ttl_ms == CALM_TTL_MS).then(|| self.offer(state, session.key, node))
        })
    }

    /// At times, a keep-alive of an agent that a roll call awaits. After the faults it would only
    /// put off the agent's death.
    pub(super) fn answer_roll_call(&mut self) -> Option<Request> {
        if self.is_calm() {
            return None;
        }
        let state = self.checkers.full.state();
        let awaited = (state.operation_reader().sessions_to_hear())
            .filter_map(|id| state.session(id))
            .filter(|session| session.node.is_none() && !session.revoked);
        let session = self.random.choice(awaited.collect::<Vec<_>>())?.key;
        (self.random.u8(..4) > 0).then_some(Request::KeepAlive { session, seq: 1 })
    }

    /// An agent's report about any step that is ordered, at times about its order before this one.
    pub(super) fn report_step(&mut self, result: StepResult) -> Option<Command> {
        let state = self.checkers.full.state();
        let ordered = state.operations().iter().flat_map(|(number, operation)| {
            let steps = (0..).zip(&operation.steps);
            steps.filter_map(move |(at, step)| match step.phase {
                StepPhase::Ordered { session, .. } => Some((number, at, step.attempt, session)),
                _ => None,
            })
        });
        let (operation, step, attempt, session) =
            self.random.choice(ordered.collect::<Vec<_>>())?;
        let session = state.session(session)?.key;
        let is_late = attempt > 1 && !self.is_calm() && self.random.u8(..4) == 0;
        let attempt = attempt - u32::from(is_late);
        Some(Command::ReportStep {
            session,
            operation,
            step,
            attempt,
            result,
        })
    }

    fn draw_plan(&mut self) -> OperationPlan {
        let drains = self.random.bool();
        let nodes = self.random.usize(1..=self.nodes.len().min(4));
        let steps = self.nodes[..nodes].iter().map(|node| OperationStep {
            on: StepPlace::Node(node.spec.name.clone()),
            run: "restart".into(),
            arguments: Vec::new(),
            after: match drains {
                true => StepCondition::Drained,
                false => StepCondition::Nothing,
            },
        });
        let leader = OperationStep {
            on: StepPlace::Leader(self.groups[0].clone()),
            run: "restart".into(),
            arguments: Vec::new(),
            after: StepCondition::Nothing,
        };
        let stage = |steps| OperationStage {
            steps,
            ..OperationStage::default()
        };
        OperationPlan {
            title: "sim".into(),
            stages: vec![stage(steps.collect()), stage(vec![leader])],
            limits: OperationLimits {
                at_once: self.random.u32(1..=3),
                tries: self.random.u32(1..=3),
                failures: self.random.u32(..2),
                may_strand: self.random.bool(),
                per_label: self.random.bool().then(|| ("zone".to_owned(), 1)),
            },
        }
    }
}
