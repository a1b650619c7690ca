//! Plans which steps are next. It runs outside apply, so it can change without a feature level.

use quorate_types::{ClusterTime, NodeName, OperationNumber, PRIMARY_ROLE, ROLE_LABEL, WallTime};

use super::actions::OperationActionKind as Kind;
use super::budget::Obstacle;
use crate::draft::{Draft, PlanInput};
use crate::operations::actions::OperationAction;
use crate::operations::budget::{DisruptionBudget, Gate, Unavailable};
use crate::operations::handles::OperationTrial;
use crate::operations::{Operation, OperationReader, Step, StepPhase};

/// Most steps of one operation that one plan begins.
const BEGUN_MAX: usize = 64;
/// The wait before the first retry of a step. It doubles with each failure.
const RETRY_MS: u64 = 2_000;
const RETRY_MS_MAX: u64 = 60_000;
/// How often to look whether a session in doubt was heard.
const LISTEN_MS: u64 = 200;
/// Cluster time stands still without a leader, so a wait for the wall clock is checked this often.
const WALL_CHECK_MS: u64 = 60_000;

/// Why a step that the budget might admit does not begin yet.
#[derive(Clone, Copy, Debug)]
pub(super) enum Hold {
    Retry(ClusterTime),
    Delay(ClusterTime),
    /// The window opens in this many milliseconds.
    Window(u64),
    Canary,
    Degraded,
}

impl<'a> OperationReader<'a> {
    pub(crate) fn plan_operation_actions(&self, input: &PlanInput) -> Draft<OperationTrial<'a>> {
        let mut draft = Draft::new(OperationTrial::new(*self));
        let operations = self.operations.iter();
        let stopping = operations.flat_map(|(_, operation)| operation.progress.stopping.values());
        if let Some(until) = stopping.filter(|until| **until > self.now.time).min() {
            draft.wake_by(*until);
        }
        self.note_keep_alives(&mut draft, input);
        for (number, operation) in self.operations.running() {
            let mut scheduler = Scheduler {
                draft: &mut draft,
                input,
                number,
                undoes: operation.undoes,
            };
            scheduler.run(operation);
        }
        draft
    }

    fn note_keep_alives(&self, draft: &mut Draft<OperationTrial<'_>>, input: &PlanInput) {
        let awaited = self.operations.awaited_keep_alives();
        let awaited = awaited.filter(|(id, _)| self.sessions.get(*id).is_some());
        for (id, since) in self.nodes().unheard_sessions().chain(awaited) {
            // A keep-alive that the process sent before it died may still be on its way.
            let session = self.sessions.get(id);
            let in_flight_ms = session.map_or(0, |session| (session.ttl_ms / 10).min(1_000));
            let since = since.plus_ms(in_flight_ms);
            let Some(at) = input.heard.get(&id).filter(|at| **at >= since) else {
                draft.wake_by(since.max(self.now.time.plus_ms(LISTEN_MS)));
                continue;
            };
            draft.propose(OperationAction {
                operation: OperationNumber::default(),
                undoes: false,
                kind: Kind::Heard(id, ClusterTime(at.0 - in_flight_ms)),
            });
        }
    }

    /// How many groups a node leads. The primary of a database with its own elections leads one.
    fn leaderships(&self, node: &NodeName) -> u32 {
        let tenures = (self.sessions.node(node)).map_or(0, |found| found.load.tenures);
        let agent = self.operations.agents.present_on(node);
        let role = agent.and_then(|agent| agent.labels.get(ROLE_LABEL));
        tenures + u32::from(role.is_some_and(|role| role == PRIMARY_ROLE))
    }

    /// What holds a waiting step back. Pacing never holds a node that may be down, and neither the
    /// window nor the mode holds an undo.
    pub(super) fn hold_of(&self, operation: &Operation, at: usize, wall: WallTime) -> Option<Hold> {
        let (step, progress) = (&operation.steps[at], &operation.progress);
        if step.failed > 0 {
            let backoff = (RETRY_MS << (step.failed - 1).min(10)).min(RETRY_MS_MAX);
            let due = step.record.reported_at.plus_ms(backoff);
            return (due > self.now.time).then_some(Hold::Retry(due));
        }
        if step.record.is_unsettled {
            return None;
        }
        if operation.awaits_canary(at) {
            return Some(Hold::Canary);
        }
        if self.now.is_degraded && !operation.undoes {
            return Some(Hold::Degraded);
        }
        if let Some(due) = progress.rested_at().filter(|due| *due > self.now.time) {
            return Some(Hold::Delay(due));
        }
        let (opens, _) = progress.pacing.window?.around(wall)?;
        (opens > wall && !operation.undoes).then(|| Hold::Window(opens.0 - wall.0))
    }
}

/// Plans one operation.
struct Scheduler<'a, 'b> {
    draft: &'a mut Draft<OperationTrial<'b>>,
    input: &'a PlanInput,
    number: OperationNumber,
    undoes: bool,
}

/// The result of looking for a step to begin.
#[derive(Default)]
struct Search {
    found: Option<usize>,
    /// The earliest time at which a held step is due.
    due: Option<ClusterTime>,
    /// When a contender that a step needs has cooled down. That changes no revision.
    cooled_at: Option<ClusterTime>,
}

impl Scheduler<'_, '_> {
    fn propose(&mut self, kind: Kind) -> bool {
        self.draft.propose(OperationAction {
            operation: self.number,
            undoes: self.undoes,
            kind,
        })
    }

    fn operation(&self) -> &Operation {
        &self.draft.trial.reader().operations.by_number[&self.number]
    }

    fn run(&mut self, before: &Operation) {
        for (at, step) in before.steps.under_way() {
            match step.phase {
                StepPhase::Returning => drop(self.propose(Kind::Finish(at as u32))),
                StepPhase::Clearing => self.await_handover(before, at),
                _ => {}
            }
        }
        if self.propose(Kind::End) || self.operation().paused.is_some() {
            return;
        }
        let now = self.draft.trial.reader().now.time;
        let ends = self.operation().probations().map(|(_, until)| until);
        if let Some(until) = ends.filter(|until| *until > now).min() {
            self.draft.wake_by(until);
        }
        if self.operation().is_stopped_by_failures() {
            self.propose(Kind::Pause);
            return;
        }
        if self.propose(Kind::PauseAfterCanary) {
            return;
        }
        for _ in 0..BEGUN_MAX {
            let search = self.next_step();
            if let Some(at) = search.cooled_at {
                self.draft.wake_by(at);
            }
            let begin = search.found.map(|at| Kind::Begin(at as u32));
            if !begin.is_some_and(|begin| self.propose(begin)) {
                return self.await_progress(search.due);
            }
        }
    }

    fn await_handover(&mut self, operation: &Operation, at: usize) {
        if self.propose(Kind::Order(at as u32)) {
            return;
        }
        let reader = self.draft.trial.reader();
        let stalled = reader.stalled_handover(operation, at);
        match stalled.map(|group| group.calm_until) {
            // Asking at once would loop with a holder that declines.
            Some(due) if due > reader.now.time => self.draft.wake_by(due),
            _ => drop(self.propose(Kind::HandOver(at as u32))),
        }
    }

    /// The first waiting step of the current stage that may begin; while undoing, the last.
    fn next_step(&self) -> Search {
        let (reader, operation) = (self.draft.trial.reader(), self.operation());
        let mut budget = DisruptionBudget::new(reader, self.number, Gate::Begin);
        let mut search = Search::default();
        if budget.is_spent() {
            return search;
        }
        let (stage, planned) = operation.current_stage();
        let waiting = stage
            .zip(planned)
            .filter(|(at, _)| operation.steps[*at].phase == StepPhase::Waiting);
        let mut ready = waiting.filter_map(|(at, planned)| {
            let held_until = match reader.hold_of(operation, at, self.input.wall) {
                None => {
                    let admitted = budget.admit(planned);
                    if let Err(Obstacle::Strands { group, .. }) = admitted {
                        let group = reader.groups.get(group);
                        let end = group
                            .and_then(|group| reader.group_reader().contest(group).cooldown_end());
                        search.cooled_at = search.cooled_at.into_iter().chain(end).min();
                    }
                    return Some((at, admitted.ok()?));
                }
                Some(Hold::Canary) => return None,
                Some(Hold::Retry(until) | Hold::Delay(until)) => until,
                // A change of mode causes a plan anyway. The time marks the wait as intended.
                Some(Hold::Degraded) => reader.now.time.plus_ms(WALL_CHECK_MS),
                Some(Hold::Window(ms)) => reader.now.time.plus_ms(ms.min(WALL_CHECK_MS)),
            };
            search.due = Some(search.due.map_or(held_until, |due| due.min(held_until)));
            None
        });
        let found = if operation.progress.pacing.leaders_last {
            ready.min_by_key(|(at, node)| {
                let place = if self.undoes { usize::MAX - at } else { *at };
                (reader.leaderships(node), place)
            })
        } else if self.undoes {
            ready.next_back()
        } else {
            ready.next()
        };
        search.found = found.map(|(at, _)| at);
        search
    }

    /// Pauses an operation that nothing will advance, or sets the time to look again.
    fn await_progress(&mut self, due: Option<ClusterTime>) {
        if let Some(due) = due {
            self.draft.wake_by(due);
        }
        let (reader, operation) = (self.draft.trial.reader(), self.operation());
        let steps = &operation.steps;
        let is_idle = steps.under_way().next().is_none();
        let budget = DisruptionBudget::new(reader, self.number, Gate::Begin);
        let unavailable = budget.unavailable();
        let positions = steps.failed().iter();
        let failed = positions.filter_map(|at| steps[*at].node.as_ref());
        // Keep-alives end a doubt soon, or else the session ends.
        let stays_down = |why: &Unavailable<'_>| *why != Unavailable::Unheard;
        let failed = failed.filter(|node| unavailable.get(node).is_some_and(stays_down));
        let is_held_up = |at: &usize| steps.failed().contains(at) || operation.awaits_canary(*at);
        let has_failed_canary = !steps.failed().is_empty() && steps.open().iter().all(is_held_up);
        if is_idle
            && (has_failed_canary || failed.count() >= operation.plan.limits.at_once as usize)
        {
            self.propose(Kind::Pause);
            return;
        }
        // A running step has its agent's timeout, and another operation has its own deadline.
        let runs = |step: &Step| matches!(step.phase, StepPhase::Ordered { .. });
        let awaits_other = |why: &Unavailable<'_>| matches!(why, Unavailable::Busy(by) if reader.operations.by_number[by].paused.is_none());
        let has_failed = |(_, step): (usize, &Step)| step.phase == StepPhase::Failed;
        let is_paced = due.is_some() && steps.unsettled().all(has_failed);
        if steps.under_way().any(|(_, step)| runs(step))
            || is_idle && (is_paced || unavailable.values().any(awaits_other))
        {
            return;
        }
        let since = if is_idle {
            self.idle_since()
        } else {
            operation.progress.advanced_at
        };
        // One probation is no lack of progress, but a node that keeps failing renews its own.
        let pacing = &operation.progress.pacing;
        let has_probation = operation.probations().any(|(_, until)| until > since);
        let settle_ms = if has_probation { pacing.settle_ms } else { 0 };
        let deadline = since.plus_ms(settle_ms + pacing.wait_max_ms);
        if deadline > reader.now.time {
            self.draft.wake_by(deadline);
        } else {
            self.propose(Kind::PauseStalled);
        }
    }

    /// Since when neither pacing, the mode nor another operation on its nodes explains that nothing
    /// runs.
    fn idle_since(&self) -> ClusterTime {
        let (reader, operation) = (self.draft.trial.reader(), self.operation());
        let progress = &operation.progress;
        let shares_nodes = |other: &Operation| {
            let mut nodes = other.by_node.keys();
            nodes.any(|node| operation.by_node.contains_key(node))
        };
        let later = reader.operations.iter().filter(|(_, other)| {
            other.progress.advanced_at > progress.advanced_at && shares_nodes(other)
        });
        let (pacing, wall) = (&progress.pacing, self.input.wall);
        let window = pacing.window.and_then(|window| window.around(wall));
        let open = window.filter(|(opens, _)| *opens <= wall);
        let opened = open.map(|(opens, closes)| {
            let open_ms = wall.0 - opens.0;
            // A short window must not close before the deadline, night after night.
            let head_start_ms = pacing.wait_max_ms.saturating_sub((closes.0 - opens.0) / 2);
            ClusterTime(reader.now.time.0.saturating_sub(open_ms + head_start_ms))
        });
        let times = later
            .map(|(_, other)| other.progress.advanced_at)
            .chain(progress.rested_at())
            .chain(opened)
            .chain([reader.now.mode_changed_at]);
        times.fold(progress.advanced_at, ClusterTime::max)
    }
}
