//! The thread that owns the replica: it takes inputs, steps the replica, and carries out its
//! outputs in order.
//!
//! It also holds back messages until a write is durable, and numbers the calls. Other threads and
//! tasks encode, sync and send, so that a step never waits.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use foldhash::HashMap;
use quorate_consensus::{FatalError, Laggard, Message, Role, WriteSeq};
use quorate_coord::Event;
use quorate_replica::{
    CallId, Compared, Input, Output, PeerMessage, Published, Refusal, Replica, Request, Response,
};
use quorate_types::{ReplicaId, Term};
use tokio::runtime::Runtime;
use tokio::sync::{oneshot, watch};

use crate::clock;
use crate::data::boot::SharedDataDir;
use crate::entry_label::EntryLabel;
use crate::inbox::{Call, Commands, Inbox, Responder, Round, Waiting, size_bytes};
use crate::membership::Known;
use crate::metrics::Metrics;
use crate::peer::{Levels, Link, Peers};
use crate::publish::Publisher;
use crate::stop::{Stop, StopReason};
use crate::threads::apply::{Work, WorkSender};
use crate::threads::audit;
use crate::threads::crowding::RunQueue;
use crate::threads::laggard::Alarm;
use crate::threads::planner::PlanSender;
use crate::threads::snapshot::{Job, JobSender};
use crate::threads::watchdog::Watched;
use crate::threads::writer::WriteSender;

/// Appends and snapshot pieces taken in one round, before vital inputs are checked again.
const LOG_PER_ROUND: usize = 16;

/// Maximum size of calls given to the replica together.
const CALL_BYTES_TOGETHER: usize = 4 * 1024 * 1024;

/// With this many calls unanswered, a round follows soon anyway, and new commands wait for it. The
/// larger batches share their system calls and syncs.
const BUSY_CALLS: usize = 8;
/// Commands wait like that only for this long after the last calls were taken.
const GATHER_TIME: Duration = Duration::from_millis(1);

/// Role, term and leader, as last announced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoleView {
    /// This server's role.
    pub role: Role,
    /// The term.
    pub term: Term,
    /// The leader of `term`, if known.
    pub leader: Option<ReplicaId>,
}

pub(crate) struct StepThread {
    replica: Replica,
    inbox: Arc<Inbox>,
    outputs: OutputSink,
    calls_taken: u64,
    /// Number of late steps, and whether the disk was stalled, as last logged.
    told: (u64, bool),
    alarm: Alarm,
    /// Result of comparing states, as last logged.
    compared: Compared,
}

impl StepThread {
    pub(crate) fn new(replica: Replica, inbox: Arc<Inbox>, handles: Handles) -> Self {
        let outputs = OutputSink {
            own: replica.id(),
            handles,
            held: VecDeque::new(),
            heartbeat_links: Vec::new(),
            responders: HashMap::default(),
            leaderless_since: Some(Instant::now()),
        };
        Self {
            replica,
            inbox,
            outputs,
            calls_taken: 0,
            told: (0, false),
            alarm: Alarm::default(),
            compared: Compared::default(),
        }
    }

    /// Starts the thread. It steps until the inbox is closed or the replica must stop, and runs the
    /// tasks of `peering` until `end`.
    pub(crate) fn spawn(
        self,
        peering: Runtime,
        end: oneshot::Receiver<()>,
    ) -> std::io::Result<std::thread::JoinHandle<()>> {
        super::spawn("quorate-step", move || {
            let _guard = self.outputs.handles.stop.guard("step");
            let inbox = Arc::clone(&self.inbox);
            peering.block_on(async {
                if let Err(ended) = tokio::spawn(self.run()).await {
                    resume_unwind(ended.into_panic());
                }
                inbox.refuse_all();
                // A removed member still sends its last messages.
                let _ = end.await;
            });
        })
    }

    async fn run(mut self) {
        let metrics = Arc::clone(&self.outputs.handles.metrics);
        let watched = Arc::clone(&self.outputs.handles.watched);
        watched.run_queue.get_or_init(RunQueue::of_this_thread);
        let mut out = Vec::new();
        if self
            .step(Input::WallClock(clock::wall()), &mut out)
            .is_break()
        {
            return;
        }
        let (mut log_left, mut gather_until) = (0, Instant::now());
        loop {
            let wait = if log_left > 0 {
                Duration::ZERO
            } else {
                self.replica.deadline().since(clock::now())
            };
            let left = gather_until.saturating_duration_since(Instant::now());
            if self.outputs.responders.len() >= BUSY_CALLS && !left.is_zero() {
                self.inbox.arrived(wait.min(left), Commands::Gather).await;
            } else {
                self.inbox.arrived(wait, Commands::Wake).await;
            }
            let round = self.inbox.take(LOG_PER_ROUND);
            if round.closed
                || self
                    .outputs
                    .handles
                    .stop
                    .reason()
                    .is_some_and(|reason| !reason.is_asked())
            {
                return;
            }
            let begun = Instant::now();
            watched.step.begin();
            log_left = round.log_left;
            if !round.calls.is_empty() {
                gather_until = begun + GATHER_TIME;
            }
            metrics.queue_vital.set(round.vital.len() as f64);
            metrics
                .queue_log
                .set((round.log.len() + round.log_left) as f64);
            metrics.queue_calls.set(round.calls.len() as f64);
            let flow = self.round(round, &mut out);
            for link in self.outputs.heartbeat_links.drain(..) {
                link.wake();
            }
            if flow.is_break() {
                return;
            }
            watched.step.end();
            metrics.step_seconds.record(begun.elapsed());
            self.tell_stalls(&metrics);
            self.tell_laggard();
            self.tell_compared(&metrics);
        }
    }

    /// Processes one round. Breaks if the replica must stop.
    fn round(&mut self, round: Round, out: &mut Vec<Output>) -> ControlFlow<()> {
        // Calls first: a keep-alive that waited while this thread was held up must be processed
        // before a tick expires sessions.
        let mut calls = round.calls.into_iter().peekable();
        while calls.peek().is_some() {
            let mut together = Vec::new();
            let mut bytes = 0;
            // One input becomes one message to the leader, whose length is limited.
            while bytes < CALL_BYTES_TOGETHER
                && let Some(call) = calls.next()
            {
                bytes += size_bytes(&call.request);
                together.push(self.number(call));
            }
            self.step(Input::Calls(together), out)?;
        }
        for Waiting { input, .. } in round.vital.into_iter().chain(round.log) {
            if let Input::Persisted { through } = input {
                self.outputs.release_held(through);
            }
            self.step(input, out)?;
        }
        if clock::now() >= self.replica.deadline() {
            self.step(Input::Tick, out)?;
            self.step(Input::WallClock(clock::wall()), out)?;
        }
        // Once for the whole round: each version costs copies of what the next entries change.
        self.replica.publish(out);
        self.carry_out(out)?;
        for answer in round.status {
            let _ = answer.send(self.replica.status()); // the asker may have given up
        }
        ControlFlow::Continue(())
    }

    /// Logs stalls of this thread and of the disk.
    fn tell_stalls(&mut self, metrics: &Metrics) {
        let (count, late) = self.replica.step_stalls();
        let disk = self.replica.disk_stalled();
        let before = std::mem::replace(&mut self.told, (count, disk.is_some()));
        if count > before.0 {
            metrics.step_stalls.increment(count - before.0);
            metrics.step_stalled_seconds.set(late.as_secs_f64());
            tracing::debug!(
                count,
                seconds_in_all = late.as_secs_f64(),
                "the step thread ran late"
            );
        }
        if disk.is_some() != before.1 {
            metrics.disk_stalled.set(u8::from(disk.is_some()));
        }
        match disk {
            Some(lasts) if !before.1 => tracing::warn!(
                seconds = lasts.as_secs_f64(),
                leads = self.replica.role() == Role::Leader,
                "disk stalled: not standing for election; a leader hands over if the others commit quickly"
            ),
            None if before.1 => tracing::info!("the disk is writing again"),
            _ => {}
        }
    }

    /// Warns about a member that makes the witnesses' logs grow too long.
    fn tell_laggard(&mut self) {
        let laggard = self.replica.consensus().laggard();
        if let Some(Laggard { id, entries }) = laggard.filter(|_| self.alarm.rings(laggard)) {
            tracing::warn!(
                member = id.0,
                entries,
                "the witnesses' logs are growing because this member lacks their entries: bring it back, or run `quorate member replace {id} --with MEMBER`"
            );
        }
    }

    /// Reports up to where the servers' states are known to be equal.
    fn tell_compared(&mut self, metrics: &Metrics) {
        let compared = self.replica.compared();
        let before = std::mem::replace(&mut self.compared, compared);
        if compared == before {
            return;
        }
        metrics.state_agreed_index.set(compared.agreed.0 as f64);
        metrics
            .state_differs
            .set(u8::from(compared.differs.is_some()));
        if compared.differs != before.differs
            && let Some((other, index)) = compared.differs
        {
            tracing::error!(
                other = other.0,
                index = index.0,
                "this server and another have different states after the same entry: a member whose state no other shares will stop"
            );
        }
    }

    fn number(&mut self, Call { request, responder }: Call) -> (CallId, Request) {
        let metrics = &self.outputs.handles.metrics;
        match request {
            Request::Propose(_) => metrics.proposals.increment(1),
            Request::KeepAlive { .. } => metrics.keep_alives.increment(1),
            Request::Read => metrics.reads.increment(1),
            Request::TransferLeader { .. }
            | Request::SessionAge { .. }
            | Request::ChangeMembers { .. } => {}
        }
        self.calls_taken += 1;
        let id = CallId(self.calls_taken);
        self.outputs.responders.insert(id, responder);
        (id, request)
    }

    fn step(&mut self, input: Input, out: &mut Vec<Output>) -> ControlFlow<()> {
        let traced = self.outputs.handles.traces.progress.begin();
        let step = AssertUnwindSafe(|| self.replica.step(clock::now(), input, out));
        if let Err(panic) = catch_unwind(step) {
            let Some(entry) = self.replica.interrupted_entry() else {
                resume_unwind(panic)
            };
            let reason = StopReason::ApplyPanicked(EntryLabel::of(&entry));
            self.outputs.handles.stop.leave(reason);
            return ControlFlow::Break(());
        }
        if let Some(began) = traced {
            self.outputs
                .handles
                .traces
                .progress
                .note(began, &self.replica);
        }
        self.carry_out(out)
    }

    fn carry_out(&mut self, out: &mut Vec<Output>) -> ControlFlow<()> {
        out.drain(..)
            .try_for_each(|output| self.outputs.carry_out(output))
    }
}

/// The receivers of the outputs.
pub(crate) struct Handles {
    pub(crate) writer: WriteSender,
    pub(crate) snapshots: JobSender,
    pub(crate) apply: WorkSender,
    pub(crate) planner: PlanSender,
    pub(crate) audit: audit::Feed,
    pub(crate) peers: Arc<Peers>,
    pub(crate) publisher: Arc<Publisher>,
    pub(crate) levels: Arc<Levels>,
    pub(crate) role: watch::Sender<RoleView>,
    pub(crate) membership: watch::Sender<Arc<Known>>,
    pub(crate) data_dir: SharedDataDir,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) watched: Arc<Watched>,
    pub(crate) traces: Arc<crate::traces::Traces>,
    pub(crate) stop: Stop,
}

/// Carries out the replica's outputs.
///
/// # Invariants
/// - `held` is in the order of writes, none of which is known to be durable.
/// - The replica knows each call in `responders` and will answer it.
struct OutputSink {
    own: ReplicaId,
    handles: Handles,
    held: VecDeque<(WriteSeq, ReplicaId, PeerMessage)>,
    /// The links with a heartbeat of this round. Links send in the order in which they are woken.
    heartbeat_links: Vec<Arc<Link>>,
    responders: HashMap<CallId, Responder>,
    leaderless_since: Option<Instant>,
}

impl OutputSink {
    /// Sends the messages that waited for writes that are now durable. Such messages are sent
    /// nowhere else (docs/internals/consensus.md#raft-driven-from-outside).
    fn release_held(&mut self, through: WriteSeq) {
        while let Some((_, to, message)) = self.held.pop_front_if(|(write, ..)| *write <= through) {
            self.handles.peers.send(to, message);
        }
    }

    /// A commit is announced to all followers, but the one that waits for an answer goes first.
    fn send(&mut self, to: ReplicaId, message: PeerMessage) {
        if matches!(message, PeerMessage::Consensus(Message::Heartbeat { .. })) {
            let link = self.handles.peers.queue(to, message);
            self.heartbeat_links.extend(link);
        } else {
            self.handles.peers.send(to, message);
        }
    }

    /// Carries out one output. Breaks if the replica must stop.
    fn carry_out(&mut self, output: Output) -> ControlFlow<()> {
        match output {
            Output::Persist(write) => return go_on(&self.handles.writer.send(write)),
            Output::Send { to, message } => self.send(to, message),
            Output::SendAfterPersist { write, to, message } => {
                self.held.push_back((write, to, message));
            }
            Output::Answer { call, response } => self.answer(call, response),
            Output::Apply(entry) => return go_on(&self.handles.apply.send(Work::Apply(entry))),
            Output::Plan(request) => return go_on(&self.handles.planner.send(request)),
            Output::Publish(published) => return self.publish(published),
            Output::SaveSnapshot { meta, state } => {
                return self.snapshot_job(Job::Save { meta, state });
            }
            Output::SendSnapshotChunk {
                to,
                term,
                request,
                meta,
                offset,
                through,
            } => {
                return self.snapshot_job(Job::SendChunk {
                    to,
                    through,
                    term,
                    request,
                    meta,
                    offset,
                });
            }
            Output::SendUnloaded {
                to,
                suffix,
                through,
            } => {
                return self.snapshot_job(Job::SendUnloaded {
                    to,
                    through,
                    suffix,
                });
            }
            Output::WriteSnapshotChunk {
                from: _,
                meta,
                offset,
                total,
                data,
            } => {
                return self.snapshot_job(Job::WriteChunk {
                    meta,
                    offset,
                    total,
                    data,
                });
            }
            Output::Free(entries) => return self.snapshot_job(Job::Free(entries)),
            Output::FreeOutcome(outcome) => {
                return go_on(&self.handles.apply.send(Work::FreeOutcome(outcome)));
            }
            Output::DigestState { index, state } => {
                return self.snapshot_job(Job::Digest { index, state });
            }
            Output::RoleChanged { role, term, leader } => {
                self.role_changed(RoleView { role, term, leader });
            }
            Output::Membership {
                configuration,
                committed,
            } => self.handles.membership.send_modify(|known| {
                if known.configuration.epoch != configuration.epoch {
                    tracing::info!(
                        version = configuration.epoch.0,
                        voters = ?configuration.voters(),
                        learners = ?configuration.learners,
                        joint = configuration.is_joint(),
                        "the membership changed"
                    );
                }
                *known = Arc::new(known.followed_by(configuration, committed));
            }),
            Output::Fatal(error) => {
                let marked = match &error {
                    FatalError::Removed { epoch } => self.handles.data_dir.mark_removed(*epoch),
                    FatalError::StateDiffers { index, .. }
                    | FatalError::NoMajorityState { index, .. } => {
                        self.handles.data_dir.mark_differs(*index)
                    }
                    FatalError::RolledBack { .. } | FatalError::CommittedConflict { .. } => Ok(()),
                };
                if let Err(failed) = marked {
                    tracing::error!(%failed, "cannot mark the data directory as unusable: do not start this member again");
                }
                self.handles.stop.leave(StopReason::Replica(error));
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    }

    fn snapshot_job(&self, job: Job) -> ControlFlow<()> {
        go_on(&self.handles.snapshots.send(job))
    }

    fn publish(&self, published: Published) -> ControlFlow<()> {
        let metrics = &self.handles.metrics;
        metrics
            .applied_index
            .set(published.state.applied().0.0 as f64);
        metrics.revision.set(published.state.revision().0 as f64);
        metrics
            .applied_entries
            .increment(published.applied.len() as u64);
        for event in published.applied.iter().flat_map(|entry| &entry.events) {
            match event {
                Event::HolderReported { .. } => metrics.fault_reports.increment(1),
                Event::HolderDeposed { .. } => metrics.deposed.increment(1),
                _ => {}
            }
        }
        self.handles.audit.published(&published);
        self.handles.levels.reached(published.state.feature_level());
        match self.handles.publisher.publish(published) {
            Some(retired) => go_on(&self.handles.apply.send(Work::Free(retired))),
            None => ControlFlow::Continue(()),
        }
    }

    fn answer(&mut self, call: CallId, response: Response) {
        let metrics = &self.handles.metrics;
        match response {
            Response::Refused(Refusal::Overloaded { .. }) => {
                metrics.refused_overloaded.increment(1);
            }
            Response::Refused(Refusal::NoLeader | Refusal::NotLeader { .. }) => {
                metrics.refused_no_leader.increment(1);
            }
            Response::Unknown => metrics.unknown_outcomes.increment(1),
            _ => {}
        }
        // The replica answers each call once; a second answer would have no effect.
        if let Some(responder) = self.responders.remove(&call) {
            responder(response);
        }
    }

    fn role_changed(&mut self, now: RoleView) {
        let RoleView { role, term, leader } = now;
        let metrics = &self.handles.metrics;
        let before = self.handles.role.send_replace(now);
        metrics.has_leader.set(u8::from(leader.is_some()));
        metrics.is_leader.set(u8::from(role == Role::Leader));
        metrics.term.set(term.0 as f64);
        if role == Role::Candidate && before.role != Role::Candidate {
            metrics.elections.increment(1);
            tracing::info!(term = term.0, "standing for election");
        }
        if leader == before.leader {
            return;
        }
        match leader {
            Some(leader) if leader == self.own => {
                tracing::info!(term = term.0, "leading the cluster");
            }
            Some(leader) => tracing::info!(
                term = term.0,
                leader = leader.0,
                "following the cluster's leader"
            ),
            None => tracing::warn!(term = term.0, "no leader of the cluster is known"),
        }
        if leader.is_some() {
            metrics.leader_changes.increment(1);
            if let Some(since) = self.leaderless_since.take() {
                metrics.leaderless_seconds.record(since.elapsed());
            }
        } else {
            self.leaderless_since = Some(Instant::now());
        }
    }
}

/// The other threads end early only because of a failure, which they have reported to `stop`.
fn go_on<T>(sent: &Result<(), T>) -> ControlFlow<()> {
    if sent.is_ok() {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}
