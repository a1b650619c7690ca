//! A server: its replica, and the shell that carries out the replica's outputs in order.
//!
//! This file steps and pauses servers, and crashes them between any two outputs. The log writer is
//! in `writer.rs`, crashes and restarts in `restart.rs`, nodes' streams in `stream.rs`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use quorate_codec::decode_snapshot;
use quorate_consensus::{Configuration, FatalError, Message, Role, SnapshotMeta, WriteSeq};
use quorate_coord::{FEATURE_LEVEL_MAX, State};
use quorate_keys::MemberKey;
use quorate_replica::{
    CallId, Input, LargeEntry, Output, PeerMessage, Published, Replica, Request, StateDigest,
};
use quorate_storage::{FileLog, SimDisk, SnapshotStore};
use quorate_types::{FeatureLevel, LogIndex, ReplicaId};

use crate::checkers::Violation;
use crate::clock::{Clock, Moment};
use crate::faults::{CrashPoint, Rotten, Rotting};
use crate::plant::{Plant, rotten};
use crate::stream::{Origin, Stream};
use crate::trace::mix;
use crate::world::{Event, World};
use crate::writer::{Mirror, Writer};

/// How many steps pass between checks of a replica's invariants, without debug assertions.
const CHECK_EVERY: u64 = 64;
/// How many steps pass between checks of the state's invariants, which cost a pass over the state.
const CHECK_STATE_EVERY: u64 = 1_024;
/// How many entries pass between digests of the published state.
const DIGEST_EVERY: u64 = 32;

/// A background job of a server.
#[derive(Debug)]
pub(crate) enum Job {
    /// Encode and save a version.
    Save {
        meta: SnapshotMeta,
        state: Box<State>,
    },
    /// Digest a version.
    Digest { index: LogIndex, state: Box<State> },
    /// Apply a large entry, on a thread of its own.
    Apply {
        entry: Box<LargeEntry>,
        since: Moment,
    },
    /// Run the planners.
    Plan(Box<quorate_replica::PlanRequest>),
    /// Write a received piece of a snapshot.
    Receive {
        meta: SnapshotMeta,
        offset: u64,
        total: u64,
        data: Arc<[u8]>,
    },
}

#[derive(Debug)]
pub(crate) struct Server {
    pub(crate) index: usize,
    pub(crate) clock: Clock,
    pub(crate) disk: SimDisk,
    /// How many times it has started.
    pub(crate) boot: u32,
    pub(crate) running: Option<Box<Running>>,
    /// Events that wait while it is paused.
    pub(crate) paused: Option<VecDeque<Event>>,
    pub(crate) crash_at: Option<CrashAt>,
    /// The most by which its directives to nodes are delayed.
    pub(crate) directives_late: Duration,
    /// Its disk finishes no sync before this.
    pub(crate) disk_stalled_until: Moment,
    /// When that stall began.
    pub(crate) disk_stalled_since: Moment,
    /// Its log was created, so an empty disk now means a lost one.
    pub(crate) initialized: bool,
    pub(crate) restarting: bool,
    /// One of its writes landed in the wrong place.
    pub(crate) misdirected: bool,
    /// Where a leader last told this witness to start. It never had the entries up to there.
    pub(crate) told_start: LogIndex,
    /// A byte rotted while it was stopped.
    pub(crate) rotten: Option<Rotten>,
    /// A byte rotted while it was running.
    pub(crate) rotting: Option<Rotting>,
    /// When it was started from an old copy of its disk.
    pub(crate) restored: Option<Moment>,
    /// It has lost what it promised, and never returns.
    pub(crate) gone: bool,
    /// The highest feature level that its release supports.
    pub(crate) level_max: FeatureLevel,
}

/// The point at which a server will crash.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CrashAt {
    pub(crate) point: CrashPoint,
    /// How many times to pass it first.
    pub(crate) passes: u32,
    /// Whether the machine loses power, too.
    pub(crate) power: bool,
}

/// The memory of a running server process.
pub(crate) struct Running {
    pub(crate) replica: Replica,
    pub(crate) log: FileLog<SimDisk>,
    pub(crate) snapshots: SnapshotStore<SimDisk>,
    pub(crate) writer: Writer,
    /// The entries that its log was told to hold.
    pub(crate) mirror: Mirror,
    /// Messages that wait for a write to be durable, in order.
    pub(crate) held: VecDeque<(WriteSeq, usize, PeerMessage)>,
    pub(crate) tick_at: Moment,
    pub(crate) calls: Vec<(CallId, Request)>,
    pub(crate) origins: BTreeMap<CallId, Origin>,
    pub(crate) streams: Vec<Stream>,
    /// Nodes' requests that wait for a change of any shard.
    pub(crate) shard_polls: Vec<crate::shard_polls::ShardPoll>,
    pub(crate) steps: u64,
    /// Recent events, for watchers.
    pub(crate) feed: crate::watch::Ring,
    /// Watches of keys.
    pub(crate) key_watches: crate::key_watch::Watches,
    /// A snapshot is being saved.
    pub(crate) saving: bool,
    /// This process has sent a snapshot, and so may defer its next one.
    pub(crate) has_sent_snapshot: bool,
    /// Messages sent to peers, counted since the given moment.
    pub(crate) sent: (Moment, u64),
    /// The membership that its replica last reported, and whether it is committed.
    pub(crate) members_told: Option<(Arc<Configuration>, bool)>,
    /// The connected peers' feature levels, as its replica was told.
    pub(crate) peer_levels: Vec<(ReplicaId, FeatureLevel)>,
}

impl std::fmt::Debug for Running {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Running")
            .field("status", &self.replica.status())
            .finish_non_exhaustive()
    }
}

impl Server {
    pub(crate) fn new(index: usize, clock: Clock, seed: u64) -> Self {
        Self {
            index,
            clock,
            disk: SimDisk::new(seed),
            boot: 0,
            running: None,
            paused: None,
            crash_at: None,
            directives_late: Duration::ZERO,
            disk_stalled_until: Moment::default(),
            disk_stalled_since: Moment::default(),
            initialized: false,
            restarting: false,
            misdirected: false,
            told_start: LogIndex(0),
            rotten: None,
            rotting: None,
            restored: None,
            gone: false,
            level_max: FEATURE_LEVEL_MAX,
        }
    }
}

pub(crate) fn replica_id(server: usize) -> ReplicaId {
    ReplicaId(server as u64 + 1)
}

/// A member's key, the same at every start.
pub(crate) fn member_key(id: ReplicaId) -> MemberKey {
    MemberKey::from_seed(&[u8::try_from(id.0).expect("few servers"); 32])
}

pub(crate) fn server_of(id: ReplicaId) -> usize {
    usize::try_from(id.0 - 1).expect("few servers")
}

impl World {
    pub(crate) fn running(&mut self, server: usize) -> Option<&mut Running> {
        self.servers[server].running.as_deref_mut()
    }

    /// Whether this boot of the server is running and not paused. If it is paused, `event` is
    /// queued until it resumes.
    fn is_up(&mut self, server: usize, boot: u32, event: impl FnOnce() -> Event) -> bool {
        let server = &mut self.servers[server];
        if server.boot != boot || server.running.is_none() {
            return false;
        }
        match &mut server.paused {
            Some(waiting) => {
                waiting.push_back(event());
                false
            }
            None => true,
        }
    }

    pub(crate) fn on_peer(
        &mut self,
        from: usize,
        to: usize,
        generation: u32,
        message: Box<PeerMessage>,
    ) {
        if self.network.generation(from, to) != generation {
            self.network.cut_off += 1;
            return;
        }
        let boot = self.servers[to].boot;
        // A crash clears `paused`, so this server is up.
        if let Some(waiting) = &mut self.servers[to].paused {
            waiting.push_back(Event::Peer {
                from,
                to,
                generation,
                message,
            });
            return;
        }
        if self.is_up(to, boot, || unreachable!("pauses were looked at")) {
            self.observe_read(to, &message);
            self.step(
                to,
                Input::Peer {
                    from: replica_id(from),
                    message: *message,
                },
            );
        }
    }

    pub(crate) fn on_tick(&mut self, server: usize, boot: u32) {
        if !self.is_up(server, boot, || Event::Tick { server, boot }) {
            return;
        }
        let now = self.now;
        let clock = self.servers[server].clock;
        let running = self.running(server).expect("it is up");
        if running.tick_at > now {
            // Outdated: an earlier tick has scheduled a later one.
            return;
        }
        let due = clock.moment_of(running.replica.deadline());
        running.tick_at = Moment::NEVER;
        if due > now {
            // The deadline has moved since this tick was scheduled.
            running.tick_at = due;
            self.at(due, Event::Tick { server, boot });
            return;
        }
        self.step(server, Input::Tick);
    }

    pub(crate) fn on_calls(&mut self, server: usize, boot: u32) {
        if !self.is_up(server, boot, || Event::Calls { server, boot }) {
            return;
        }
        let calls = std::mem::take(&mut self.running(server).expect("it is up").calls);
        self.step(server, Input::Calls(calls));
    }

    /// Queues a call, which the replica receives in a batch with others.
    pub(crate) fn call(&mut self, server: usize, origin: Origin, request: Request) {
        self.call_next += 1;
        let call = CallId(self.call_next);
        let wait = Duration::from_micros(self.random.u64(1..500));
        let boot = self.servers[server].boot;
        let Some(running) = self.running(server) else {
            return;
        };
        if origin != Origin::Nobody {
            running.origins.insert(call, origin);
        }
        running.calls.push((call, request));
        if running.calls.len() == 1 {
            let at = self.now + wait;
            self.at(at, Event::Calls { server, boot });
        }
    }

    /// Steps the replica and carries out its outputs. The server may crash before any of them.
    pub(crate) fn step(&mut self, server: usize, input: Input) {
        let now = self.now;
        let boot = self.servers[server].boot;
        let reading = self.servers[server].clock.reading(now);
        let mut outputs = std::mem::take(&mut self.outputs);
        self.observe_input(server, &input);
        let check = {
            let Some(running) = self.running(server) else {
                return;
            };
            running.replica.step(reading, input, &mut outputs);
            running.replica.publish(&mut outputs);
            running.steps += 1;
            cfg!(debug_assertions) || running.steps.is_multiple_of(CHECK_EVERY)
        };
        self.stats.steps += 1;
        self.observe_commit(server);
        if check {
            let running = self.running(server).expect("it just stepped");
            running.replica.check_invariants();
            if running.steps.is_multiple_of(CHECK_STATE_EVERY) {
                running.replica.state().check_invariants();
            }
        }
        for output in outputs.drain(..) {
            if self.servers[server].boot != boot || self.servers[server].running.is_none() {
                break;
            }
            if self.dies_at(server, CrashPoint::Order) {
                break;
            }
            self.carry_out(server, output);
        }
        outputs.clear();
        self.outputs = outputs;
        self.observe_step(server);
        self.schedule_tick(server);
    }

    /// Crashes the server if it was meant to die at this point. Returns whether it did.
    pub(crate) fn dies_at(&mut self, server: usize, point: CrashPoint) -> bool {
        if self.is_quiet_now().is_some() {
            // An old disk was just put back. Crashes drawn before wait like all other faults.
            return false;
        }
        let Some(crash) = &mut self.servers[server].crash_at else {
            return false;
        };
        if crash.point != point {
            return false;
        }
        if let Some(left) = crash.passes.checked_sub(1) {
            crash.passes = left;
            return false;
        }
        let power = crash.power;
        self.stats.fault(point.kind());
        let down = Duration::from_millis(self.random.u64(1..3_000));
        self.crash(server, power, down);
        true
    }

    pub(crate) fn schedule_tick(&mut self, server: usize) {
        let now = self.now;
        let (clock, boot) = (self.servers[server].clock, self.servers[server].boot);
        let Some(running) = self.running(server) else {
            return;
        };
        let due = clock.moment_of(running.replica.deadline()).max(now);
        if due < running.tick_at {
            running.tick_at = due;
            self.at(due, Event::Tick { server, boot });
        }
    }

    fn carry_out(&mut self, server: usize, output: Output) {
        let now = self.now;
        let note = |tag: u64, a: u64, b: u64| (100 + tag, [server as u64, a, b]);
        match output {
            Output::Persist(write) => {
                let (tag, numbers) = note(0, write.seq.0, write.entries.len() as u64);
                self.trace.note(now, tag, numbers, || {
                    format!("s{} persist {write:?}", server + 1)
                });
                if !self.dies_at(server, CrashPoint::BeforeWrite) {
                    self.persist(server, write);
                }
            }
            Output::Send { to, message } => {
                // A witness's snapshot has no data, and is sent like any message.
                if matches!(
                    message,
                    PeerMessage::Consensus(Message::SnapshotChunk { .. })
                ) {
                    let running = self.running(server).expect("it is running");
                    running.has_sent_snapshot = true;
                }
                self.send(server, server_of(to), message);
            }
            Output::SendAfterPersist { write, to, message } => {
                let acknowledges = matches!(
                    message,
                    PeerMessage::Consensus(Message::AppendResponse { .. })
                );
                let at_once = self.is_planted(Plant::SendBeforePersist)
                    || self.is_planted(Plant::VoteBeforePersist) && !acknowledges;
                let running = self.running(server).expect("it is running");
                if at_once || write <= running.writer.durable {
                    self.send(server, server_of(to), message);
                } else {
                    running.held.push_back((write, server_of(to), message));
                }
            }
            Output::Answer { call, response } => {
                self.observe_answer(server, &response);
                self.answer(server, call, response);
            }
            Output::Publish(published) => self.publish(server, published),
            Output::SaveSnapshot { meta, state } => {
                let (tag, numbers) = note(2, meta.last.index.0, 0);
                self.trace.note(now, tag, numbers, || {
                    format!("s{} save snapshot {:?}", server + 1, meta.last)
                });
                self.running(server).expect("it is running").saving = true;
                self.later(server, Job::Save { meta, state });
            }
            Output::SendSnapshotChunk {
                to,
                term,
                request,
                meta,
                offset,
                through,
            } => {
                self.running(server)
                    .expect("it is running")
                    .has_sent_snapshot = true;
                let (tag, numbers) = note(3, meta.last.index.0, offset);
                self.trace.note(now, tag, numbers, || {
                    format!("s{} send snapshot to {to} from {offset}", server + 1)
                });
                let bytes_max = self.setup.chunk_bytes;
                let running = self.running(server).expect("it is running");
                // The replica will be asked again if a newer snapshot has replaced this one.
                let read = running
                    .snapshots
                    .read_chunk(stored(&meta), offset, bytes_max);
                if let Ok((data, total)) = read {
                    let midway = offset + (data.len() as u64) < total;
                    let message =
                        Message::snapshot_chunk((term, request), meta, offset, total, data.into());
                    let message = PeerMessage::Consensus(message);
                    match through {
                        None => self.send(server, server_of(to), message),
                        Some(next) => {
                            let message = message.relayed(replica_id(server), to);
                            self.send(server, server_of(next), message);
                        }
                    }
                    self.stats.fault("snapshot piece sent");
                    if midway {
                        self.snapshot_is_midway(server, server_of(to));
                    }
                }
            }
            Output::SendUnloaded {
                to,
                suffix,
                through,
            } => self.send_unloaded(server, (to, through), suffix),
            Output::WriteSnapshotChunk {
                meta,
                offset,
                total,
                data,
                ..
            } => {
                self.later(
                    server,
                    Job::Receive {
                        meta,
                        offset,
                        total,
                        data,
                    },
                );
            }
            Output::Free(_) | Output::FreeOutcome(_) => {}
            Output::DigestState { index, state } => {
                self.later(server, Job::Digest { index, state });
            }
            Output::Plan(request) => self.start_planning(server, request),
            Output::Apply(entry) => {
                let (tag, numbers) = note(6, entry.index().0, 0);
                self.trace.note(now, tag, numbers, || {
                    format!(
                        "s{} applies {} on another thread",
                        server + 1,
                        entry.index()
                    )
                });
                self.apply_apart(server, entry);
            }
            Output::RoleChanged { role, term, leader } => {
                let (tag, numbers) = note(5, term.0, role as u64);
                self.trace.note(now, tag, numbers, || {
                    format!("s{} {role:?} {term:?} leader {leader:?}", server + 1)
                });
                self.observe_role(role, term);
                if role == Role::Leader {
                    self.checkers.ends.on_elected(now, server, term);
                    let boot = self.servers[server].boot;
                    let verdict = self.checkers.leaders.on_leader(term, server, boot);
                    self.judge(verdict);
                    if let Some(running) = &self.servers[server].running {
                        let by = running.replica.configuration();
                        let verdict = self.checkers.memberships.on_leader(replica_id(server), by);
                        let votes = self.observe_elected(server);
                        self.judge(verdict);
                        self.judge(votes);
                    }
                    self.on_winner(server);
                }
            }
            Output::Membership {
                configuration,
                committed,
            } => {
                let running = self.running(server).expect("it just stepped");
                running.members_told = Some((configuration, committed));
            }
            Output::Fatal(FatalError::Removed { .. }) if self.is_removed(server) => {
                self.checkers.ends.on_removed(self.now);
                self.stop_for_good(server, "removed member stopped");
            }
            Output::Fatal(FatalError::RolledBack { .. })
                if self.servers[server].restored.is_some() || self.servers[server].misdirected =>
            {
                self.stop_for_good(server, "an old disk was told by its peers");
            }
            Output::Fatal(
                error @ (FatalError::StateDiffers { .. } | FatalError::NoMajorityState { .. }),
            ) => {
                self.judge(Err(Violation {
                    checker: "states_compared",
                    guarantee: "2: a member stops when it is alone with its state",
                    what: format!("server {} stops: {error}", server + 1),
                }));
            }
            Output::Fatal(error) => {
                // No fault explains the stop, since this disk was never rolled back.
                self.judge(Err(Violation {
                    checker: "no_false_alarm",
                    guarantee: "5: a member stops only when its disk was rolled back or a log is corrupt",
                    what: format!("server {} stops: {error}", server + 1),
                }));
            }
        }
    }

    fn later(&mut self, server: usize, job: Job) {
        // Pieces of a snapshot are written without a sync; the sync after the last one makes all of
        // them durable. With a sync for each, the leader could drop the log behind the snapshot
        // before the transfer ends, and would have to send one snapshot after another.
        let syncs = match &job {
            Job::Save { .. } => true,
            Job::Digest { .. } | Job::Apply { .. } | Job::Plan(_) => false,
            Job::Receive {
                offset,
                total,
                data,
                ..
            } => offset + data.len() as u64 >= *total,
        };
        let sync = self.setup.sync * self.random.u32(1..8);
        let wait = Duration::from_micros(self.random.u64(10..5_000))
            + if syncs { sync } else { Duration::ZERO };
        self.after(server, wait, job);
    }

    pub(crate) fn after(&mut self, server: usize, wait: Duration, job: Job) {
        let (at, boot) = (self.now + wait, self.servers[server].boot);
        self.at(
            at,
            Event::Job {
                server,
                boot,
                job: Box::new(job),
            },
        );
    }

    /// Shows a new version to the checkers, and sends its directives to the nodes connected here.
    fn publish(&mut self, server: usize, published: Published) {
        if self.is_witness(server) {
            // A witness applies nothing.
            return;
        }
        let now = self.now;
        let Published {
            state,
            applied,
            reset,
            clocks: _,
        } = published;
        for entry in &applied {
            let verdict = self.observe_applied(server, entry);
            let numbers = [
                server as u64,
                entry.index.0,
                mix(entry.revision.0 ^ entry.events.len() as u64),
            ];
            self.trace.note(now, 4, numbers, || {
                format!(
                    "s{} applied {} {:?} {:?}",
                    server + 1,
                    entry.index,
                    entry.term,
                    entry.events
                )
            });
            self.judge(verdict);
        }
        let digest_every = DIGEST_EVERY * u64::from(self.setup.digest_rarity);
        if state.applied().0.0.is_multiple_of(digest_every) || reset {
            let verdict = self.checkers.digests.on_state(server, &state);
            self.judge(verdict);
        }
        let verdict = self.checkers.identity.on_state(server, &state);
        self.judge(verdict);
        self.checkers.ends.on_state(now, server, &state, reset);
        self.tap_version(server, &state, &applied, reset);
        self.tell_nodes(server, &applied, reset);
        self.wake_shard_polls(server);
        let Some(running) = self.running(server) else {
            return;
        };
        if reset {
            running.feed.reset();
        } else {
            let events = applied.iter().map(|entry| entry.events.len()).sum();
            running.feed.push(applied.into(), events);
        }
        self.dispatch_keys(server, false);
        self.leave_older(server, state.feature_level());
    }

    pub(crate) fn on_job(&mut self, server: usize, boot: u32, job: Box<Job>) {
        // Queueing moves the job, so look before `is_up` does.
        if let Some(waiting) = &mut self.servers[server].paused {
            waiting.push_back(Event::Job { server, boot, job });
            return;
        }
        if !self.is_up(server, boot, || unreachable!("pauses were looked at")) {
            return;
        }
        match *job {
            Job::Save { meta, state } => {
                let bytes = if self.is_planted(Plant::SnapshotIsEmpty) {
                    let mut empty = State::new();
                    empty.note_applied(meta.last.index, meta.last.term);
                    quorate_codec::encode_snapshot(&meta, &empty)
                } else {
                    quorate_codec::encode_snapshot(&meta, &state)
                };
                let running = self.running(server).expect("it is up");
                running.saving = false;
                let saved = meta.last.index;
                let starts = saved > running.replica.commit();
                match running.snapshots.save(stored(&meta), &bytes) {
                    Ok(()) => {
                        self.stats.fault("snapshot saved");
                        self.step(server, Input::SnapshotSaved { meta });
                        if !self.is_witness(server) {
                            self.observe_saved(server);
                            self.maybe_rebuild(server);
                        } else if starts {
                            self.servers[server].told_start = saved;
                            self.stats.fault("witness told where to start");
                        } else {
                            self.observe_dropped(server, saved);
                        }
                    }
                    Err(error) => self.storage_failed(server, &error),
                }
            }
            Job::Digest { index, mut state } => {
                if self.is_planted(Plant::StateRots) && server == 0 {
                    *state = rotten(&state);
                }
                let digest = StateDigest::of(&state);
                self.stats.fault("state digested");
                self.step(server, Input::StateDigested { index, digest });
            }
            Job::Plan(request) => self.finish_planning(server, &request),
            Job::Apply { entry, since } => self.applied_apart(server, *entry, since),
            Job::Receive {
                meta,
                offset,
                total,
                data,
            } => self.receive(server, meta, offset, total, &data),
        }
    }

    fn receive(&mut self, server: usize, meta: SnapshotMeta, offset: u64, total: u64, data: &[u8]) {
        use quorate_storage::StorageError;
        let running = self.running(server).expect("it is up");
        let next = offset + data.len() as u64;
        let begun = if offset == 0 {
            running.snapshots.begin_incoming(stored(&meta))
        } else {
            Ok(())
        };
        let written = begun.and_then(|()| {
            running
                .snapshots
                .write_incoming(stored(&meta), offset, data)
        });
        let finished = match written {
            Ok(_) if next < total => {
                self.step(server, Input::SnapshotChunkWritten { meta, next });
                return;
            }
            Ok(_) => running.snapshots.finish_incoming(stored(&meta)),
            Err(error) => Err(error),
        };
        match finished {
            Ok(bytes) => {
                let decoded = decode_snapshot(&bytes);
                let (found, state) = decoded.expect("a verified snapshot decodes");
                assert_eq!(
                    found, meta,
                    "the snapshot's metadata differs from what was announced"
                );
                self.stats.fault("snapshot installed");
                let leader = self.leader().and_then(|leader| self.running(leader));
                if leader
                    .is_some_and(|it| it.replica.consensus().log_start().index <= meta.last.index)
                    && !self.is_calm()
                {
                    self.stats
                        .fault("snapshot installed before the next replaced it");
                }
                let running = self.running(server).expect("it is up");
                if running.replica.role() == Role::PreCandidate {
                    // Without a leader, it takes over a log because others refused its own.
                    self.stats.fault("snapshot adopted");
                }
                self.step(
                    server,
                    Input::SnapshotArrived {
                        meta,
                        state: Box::new(state),
                    },
                );
            }
            Err(
                StorageError::IncomingOutOfOrder { .. }
                | StorageError::IncomingRotten { .. }
                | StorageError::SnapshotUnknown { .. },
            ) => self.step(server, Input::SnapshotBroken { meta }),
            Err(error) => self.storage_failed(server, &error),
        }
    }

    /// Pauses a server. Returns whether it was running until now.
    pub(crate) fn pause_server(&mut self, server: usize, lasts: Duration) -> bool {
        let pauses =
            self.servers[server].running.is_some() && self.servers[server].paused.is_none();
        if pauses {
            self.servers[server].paused = Some(VecDeque::new());
            let at = self.now + lasts;
            self.at(at, Event::ResumeServer { server });
        }
        pauses
    }

    pub(crate) fn resume_server(&mut self, server: usize) {
        let Some(waiting) = self.servers[server].paused.take() else {
            return;
        };
        let now = self.now;
        self.trace
            .note(now, 9, [server as u64, waiting.len() as u64, 0], || {
                format!("s{} goes on", server + 1)
            });
        // It reads what has waited at once, in order of arrival.
        for event in waiting {
            let (at, event) = self.outlive_connection(event);
            self.at(at, event);
        }
    }

    /// The leader of the highest term, unless it is paused.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leads = |server: &Server| {
            let replica = &server.running.as_ref()?.replica;
            (server.paused.is_none() && replica.role() == Role::Leader)
                .then(|| (replica.term(), server.index))
        };
        let newest = self.servers.iter().filter_map(leads).max();
        newest.map(|(_, server)| server)
    }

    /// Tells the leader to hand over. Returns whether there is a leader.
    pub(crate) fn hand_over(&mut self) -> bool {
        let leader = self.leader();
        if let Some(server) = leader {
            self.step(server, Input::HandOver);
        }
        leader.is_some()
    }

    /// Sends many reads whose answers nobody awaits.
    pub(crate) fn burst(&mut self, server: usize, calls: usize) {
        for _ in 0..calls {
            self.call(server, Origin::Nobody, Request::Read);
        }
    }
}

/// Converts a snapshot's metadata for storage.
pub(crate) fn stored(meta: &SnapshotMeta) -> quorate_storage::SnapshotMeta {
    quorate_storage::SnapshotMeta {
        index: meta.last.index,
        term: meta.last.term,
    }
}
