//! When the leader runs the planners, and how it proposes their commands (protocol, section 10).
//!
//! One plan is made or proposed at a time, and one of its entries is in the log unapplied, so
//! clients' writes never queue behind a whole plan. Deliberately absent: the thread.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_consensus::Output as Order;
use quorate_coord::{Command, Envelope, Plan, PlanInput, State};
use quorate_types::{ClusterTime, LogIndex, Revision, SessionId, Term, Time, WallTime};

use crate::output::Output;
use crate::replica::Replica;

/// After a plan, the planners rest this many times as long as it took.
const REST_FACTOR: u32 = 4;
/// The same after an empty plan: most changes of the state do not concern the planners.
const IDLE_REST_FACTOR: u32 = 20;
const REST_MIN: Duration = Duration::from_millis(5);
const REST_MAX: Duration = Duration::from_millis(500);
/// How long to wait after a planner failed.
const RETRY_AFTER: Duration = Duration::from_secs(5);
/// A plan that takes this long is reported. The largest take some seconds.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// Why a leader makes no plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlannerFault {
    /// The last run of the planners panicked.
    Failed,
    /// The current run has taken this long.
    Stuck(Duration),
}

/// A version of the state to run the planners on.
#[derive(Clone, Debug)]
pub struct PlanRequest {
    term: Term,
    state: State,
    heard: BTreeMap<SessionId, ClusterTime>,
}

impl PlanRequest {
    /// Runs the planners. This is pure computation, but may take long.
    #[must_use]
    pub fn run(&self, wall: WallTime) -> Planned {
        let heard = self.heard.clone();
        Planned {
            term: self.term,
            plan: Some(self.state.plan(&PlanInput { wall, heard })),
        }
    }

    /// The result if [`run`](Self::run) panicked.
    #[must_use]
    pub fn failed(&self) -> Planned {
        Planned {
            term: self.term,
            plan: None,
        }
    }
}

/// The result of a [`PlanRequest`].
#[derive(Clone, Debug)]
pub struct Planned {
    pub(crate) term: Term,
    /// `None` if a planner failed.
    pub plan: Option<Plan>,
}

/// A serving leader's progress with its plans.
#[derive(Debug, Default)]
pub(crate) struct Planning {
    /// Since when a request is out.
    requested: Option<Time>,
    /// Commands of the last plan that are not yet proposed.
    queue: VecDeque<Command>,
    /// The last entry that was proposed for a plan.
    proposed: LogIndex,
    /// The revision that the last request had, unless its plan left work to do.
    seen: Option<Revision>,
    wake_at: Option<ClusterTime>,
    rest_until: Time,
    has_failed: bool,
}

impl Planning {
    pub(crate) fn fault(&self, now: Time, state: &State) -> Option<PlannerFault> {
        match self.requested.map(|at| now.since(at)) {
            Some(lasts) if lasts >= STUCK_AFTER => Some(PlannerFault::Stuck(lasts)),
            _ => (self.has_failed && state.needs_planning()).then_some(PlannerFault::Failed),
        }
    }

    /// The cluster time that the planners wait for. The leader has to advance the state to it.
    pub(crate) fn awaited_time(&self, state: &State) -> Option<ClusterTime> {
        self.wake_at.filter(|at| *at > state.cluster_time())
    }

    /// When to propose the next command, or to request the next plan.
    pub(crate) fn next_due(&self, state: &State) -> Option<Time> {
        if self.requested.is_some() || state.applied().0 < self.proposed {
            return None;
        }
        if !self.queue.is_empty() {
            return Some(Time::ZERO);
        }
        let is_outdated = self.seen != Some(state.revision())
            || self.wake_at.is_some_and(|at| at <= state.cluster_time());
        (is_outdated && state.needs_planning()).then_some(self.rest_until)
    }
}

impl Replica {
    pub(crate) fn plan(
        &mut self,
        now: Time,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        let may_propose = self.may_propose(now);
        let lead = self.lead.as_mut().expect("only a leader plans");
        let planning = &mut lead.serving.as_mut().expect("it serves").planning;
        if !may_propose || planning.next_due(&self.state).is_none_or(|at| at > now) {
            return;
        }
        let Some(command) = planning.queue.front().cloned() else {
            planning.requested = Some(now);
            planning.seen = Some(self.state.revision());
            let serving = lead.serving.as_ref().expect("it serves");
            let heard = self
                .state
                .operation_reader()
                .sessions_to_hear()
                .filter_map(|id| {
                    let at = serving.leases.alive_at(self.state.session(id)?.key)?;
                    Some((id, serving.stamp_at(at)))
                });
            out.push(Output::Plan(Box::new(PlanRequest {
                heard: heard.collect(),
                term: lead.term,
                state: self.state.clone(),
            })));
            return;
        };
        if let Ok(index) = self.propose_own(now, command, orders) {
            let planning = &mut self.serving_mut().expect("it still serves").planning;
            planning.queue.pop_front();
            planning.proposed = index;
        }
    }

    pub(crate) fn on_planned(&mut self, now: Time, planned: Planned) {
        let lead = self.lead.as_mut().filter(|lead| lead.term == planned.term);
        let Some(planning) = lead
            .and_then(|it| it.serving.as_mut())
            .map(|it| &mut it.planning)
        else {
            return;
        };
        let Some(requested) = planning.requested.take() else {
            return;
        };
        planning.has_failed = planned.plan.is_none();
        let Some(plan) = planned.plan else {
            planning.seen = None;
            planning.rest_until = now + RETRY_AFTER;
            return;
        };
        let factor = if plan.commands.is_empty() {
            IDLE_REST_FACTOR
        } else {
            planning.seen = None;
            REST_FACTOR
        };
        planning.rest_until = now + (now.since(requested) * factor).clamp(REST_MIN, REST_MAX);
        planning.wake_at = plan.wake_at;
        planning.queue = plan.commands.into();
    }
}
