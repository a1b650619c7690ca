//! Rolling operations over the stores. Their steps restart nodes or wipe their disks, and the agents
//! know nothing of the service's health.

use std::collections::BTreeSet;

use quorate_coord::{Command, OperationCommand};
use quorate_types::{
    NodeHealth, OperationLimits, OperationOrder, OperationPacing, OperationPlan, OperationStage,
    OperationStep, SessionKey, StepCondition, StepOrder, StepOutcome, StepPlace,
};

use super::log::Log;
use super::{CALM_MS, Client, Event, FAULTY_MS, TTL_MS, World};
use crate::checkers::{Verdict, Violation};

const TICK_MS: u64 = 50;
const KEEP_ALIVE_MS: u64 = 3 * TICK_MS;
/// After this the last fault is over and known.
const QUIET_FROM_MS: u64 = FAULTY_MS + 6 * TTL_MS;

#[derive(Default)]
pub(super) struct Agent {
    session: Option<SessionKey>,
    /// Its order, and when the command runs.
    due: Option<(StepOrder, u64)>,
}

fn broken(checker: &'static str, what: String) -> Violation {
    Violation {
        checker,
        guarantee: "11: an operation leaves each shard enough replicas, and ends",
        what,
    }
}

impl World {
    pub(super) fn start_agents(&mut self) {
        self.agents.resize_with(self.nodes.len(), Agent::default);
        self.after(0, Event::AgentsTick);
    }

    /// An agent has got a session.
    pub(super) fn offer_steps(&mut self, index: usize, session: SessionKey) {
        self.agents[index].session = Some(session);
        let offer = OperationCommand::Offer {
            session,
            node: self.nodes[index].name.clone(),
            labels: Default::default(),
            commands: ["restart", "wipe"].map(str::to_owned).into(),
            health: NodeHealth::Unchecked,
            service_start: Default::default(),
            seq: 1,
        };
        self.cluster
            .propose_valid(Client::Agent(index), Command::Operations(offer));
    }

    /// An agent's session, unless the agent waits for the servers. Keeps it alive, or opens one.
    fn keep_agent_session(&mut self, index: usize) -> Option<SessionKey> {
        let (client, state) = (Client::Agent(index), self.cluster.state());
        let session = self.agents[index].session;
        let session = session.filter(|key| state.session(key.id).is_some());
        let is_idle = self.cluster.is_idle(client);
        match session {
            Some(session) if self.now_ms.is_multiple_of(KEEP_ALIVE_MS) => {
                self.cluster.keep_alive(client, session, self.now_ms);
            }
            None if is_idle => {
                let open = Command::OpenSession {
                    ttl_ms: TTL_MS,
                    node: None,
                };
                self.cluster.propose_valid(client, open);
            }
            _ => {}
        }
        session.filter(|_| is_idle)
    }

    pub(super) fn on_agents_tick(&mut self) -> Verdict {
        self.after(TICK_MS, Event::AgentsTick);
        if self.cluster.is_idle(Client::Operator) {
            self.steer_operations();
        }
        for index in 0..self.agents.len() {
            let Some(session) = self.keep_agent_session(index) else {
                continue;
            };
            let due = self.agents[index].due.take();
            let Some(order) = self
                .cluster
                .state()
                .operations()
                .orders_for(session.id)
                .pop()
            else {
                continue;
            };
            let due_ms = match due.filter(|(old, _)| *old == order) {
                Some((_, due_ms)) => due_ms,
                None => self.now_ms + self.random.u64(..TTL_MS),
            };
            if due_ms > self.now_ms {
                self.agents[index].due = Some((order, due_ms));
            } else {
                self.run_step(index, session, &order)?;
            }
        }
        Ok(())
    }

    fn steer_operations(&mut self) {
        let operations = self.cluster.state().operations().iter();
        let running: Vec<_> = operations
            .filter(|(_, it)| !it.is_over)
            .map(|(number, it)| (number, it.paused.is_some()))
            .collect();
        for (operation, _) in running.iter().copied().filter(|(_, is_paused)| *is_paused) {
            let order = OperationOrder::Resume;
            self.order(Command::SteerOperation { operation, order });
        }
        // Steps must also meet shards that have yet to be founded.
        let one_in = if self.now_ms < TTL_MS { 6 } else { 40 };
        if running.len() < 2 && !self.is_calm() && self.random.u8(..one_in) == 0 {
            self.start_operation();
        }
    }

    fn start_operation(&mut self) {
        let run = self.random.choice(["restart", "wipe", "wipe"]);
        // Without a drain, a shard's only replica may be taken.
        let has_spares =
            (self.cluster.state().shard_reader().iter()).all(|(_, it)| it.replicas.len() > 1);
        let after = match self.random.u8(..3) {
            0 if has_spares => StepCondition::Nothing,
            _ => StepCondition::Drained,
        };
        let steps = self.nodes.iter().map(|node| OperationStep {
            on: StepPlace::Node(node.name.clone()),
            run: run.expect("not empty").into(),
            arguments: Vec::new(),
            after: after.clone(),
        });
        let mut steps: Vec<_> = steps.collect();
        self.random.shuffle(&mut steps);
        // Nodes outside the plan are outside its budget, so only the shards' guard protects them.
        steps.truncate(self.random.usize(1..=steps.len()));
        let plan = OperationPlan {
            title: "stores".into(),
            stages: vec![OperationStage {
                steps,
                ..OperationStage::default()
            }],
            limits: OperationLimits {
                at_once: self.random.u32(1..=4),
                ..OperationLimits::default()
            },
        };
        let start = OperationCommand::Start(Box::new((plan, OperationPacing::default())));
        self.order(Command::Operations(start));
    }

    /// Kills a node, and reports success before it is back.
    fn run_step(&mut self, index: usize, session: SessionKey, order: &StepOrder) -> Verdict {
        self.trace(|| format!("STEP {} of n{index}", order.run));
        if self.now_ms >= QUIET_FROM_MS {
            self.check_others_are_up(index)?;
        }
        if self.nodes[index].faults.down_ms > self.now_ms {
            self.count("steps on nodes that are down");
        }
        let back_ms = self.now_ms + self.random.u64(..2 * TTL_MS);
        let node = &mut self.nodes[index];
        node.kill();
        node.restarts_ms = back_ms;
        if order.run == "wipe" {
            let logs = std::mem::take(&mut node.disk);
            let left = self.nodes.iter().flat_map(|it| it.disk.values());
            let left: BTreeSet<_> = left.flat_map(Log::writes).collect();
            let wiped = logs.values().flat_map(Log::writes).collect();
            let name = &self.nodes[index].name;
            self.checker.on_wiped_by_step(name, wiped, &left)?;
            self.count("disks wiped by steps");
        } else {
            self.count("nodes restarted by steps");
        }
        let end = OperationCommand::EndStep {
            session,
            operation: order.operation,
            step: order.step,
            attempt: order.attempt,
            report: Box::new(StepOutcome::Done.into()),
        };
        self.cluster
            .propose(Client::Agent(index), Command::Operations(end));
        Ok(())
    }

    /// Without faults, most copies of each shard stay up. Of two, one does.
    fn check_others_are_up(&self, index: usize) -> Verdict {
        let state = self.cluster.state();
        let (_, set) = state.shards().sets().next().expect("it is never deleted");
        for (name, _) in state.shard_reader().iter() {
            let key = self.key_of(name);
            let holders =
                (self.nodes.iter().enumerate()).filter(|(_, it)| it.disk.contains_key(&key));
            let (own, others): (Vec<_>, Vec<_>) = holders.partition(|(at, _)| *at == index);
            let copies = (others.len() + 1).min(set.spec.replicas as usize);
            let up = others
                .iter()
                .filter(|(_, it)| it.restarts_ms <= self.now_ms);
            if !own.is_empty() && up.count() < (copies / 2 + 1).min(copies - 1) {
                let what = format!("a step stops n{index}, and too few copies of {name} are up");
                return Err(broken("steps_spare_shards", what));
            }
        }
        Ok(())
    }

    /// Asked once all shards are whole.
    pub(super) fn are_operations_over(&self) -> Result<bool, Violation> {
        let state = self.cluster.state();
        match state.operations().iter().find(|(_, it)| !it.is_over) {
            None => Ok(true),
            Some(_) if self.now_ms < FAULTY_MS + CALM_MS => Ok(false),
            Some((number, _)) => {
                let waits = state
                    .operation_reader()
                    .steps_wait_for(number, Default::default());
                Err(broken(
                    "operations_end",
                    format!("{number} waits: {waits:?}"),
                ))
            }
        }
    }
}
