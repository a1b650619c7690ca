//! A process of a service: the SDK's lease logic on its own clock, and a simulated user of it.
//!
//! A node opens a session, stands in all groups, sends keep-alives, answers directives (or not),
//! retries requests under their keys, moves from server to server, and may die or pause. Checkers
//! learn each change of belief in true time.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_client::lease::{LeaseEvent, TenureId};
use quorate_coord::{Command, NodeSpec, Outcome, Rejection, Reply, RequestKey};
use quorate_replica::{Proposal, Request, Response};
use quorate_types::{
    ContenderSpec, ContractVersion, NodeName, Position, Principal, Report, RequestId, SessionKey,
    Time, TraceId, WallTime,
};

use crate::checkers::Violation;
use crate::checkers::believed_tenures_never_overlap::Process;
use crate::clock::{Clock, Moment};
use crate::cores::Lease;
use crate::plant::Plant;
use crate::resource::ResourceWrite;
use crate::stream::{Down, Sender, Up};
use crate::trace::hash_bytes;
use crate::world::{Event, World};

mod batches;
mod orders;
mod reports;
mod requests;
mod shards;
mod work;

use work::Work;

/// How long to wait for an answer before sending a request again.
const PATIENCE: Duration = Duration::from_millis(900);

/// What wakes a node, other than its session's stream.
#[derive(Clone, Debug)]
pub(crate) enum Timer {
    /// Keep-alives and housekeeping.
    Beat,
    /// Answer a directive.
    React {
        tenure: Box<TenureId>,
        reaction: Reaction,
    },
    /// Send a request again.
    Resend { tag: u64 },
    /// Answer the directives of the equal groups.
    Batch,
    /// A server has sent the node's shards, or refused to.
    ShardNews {
        tag: u64,
        news: Option<Box<quorate_wire::api::ShardNews>>,
    },
    /// A shard's data is loaded.
    ShardLoaded { group: usize },
}

/// Ways to answer a directive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reaction {
    Polled,
    Ready,
    Failed,
    Release,
    Decline,
}

/// A request without an answer so far.
#[derive(Debug)]
struct Outstanding {
    tag: u64,
    proposal: Proposal,
    sent_at: Time,
}

#[derive(Debug)]
pub(crate) struct Node {
    index: usize,
    pub(crate) clock: Clock,
    pub(crate) spec: NodeSpec,
    /// Counts its processes.
    pub(crate) life: u32,
    pub(crate) up: bool,
    paused: Option<VecDeque<Event>>,
    ttl_ms: u64,
    pub(crate) session: Option<SessionKey>,
    closing: bool,
    lease: Lease,
    /// Tenures that it believed in after the last event.
    believed: Vec<TenureId>,
    request_seq: u64,
    tag: u64,
    outstanding: Option<Outstanding>,
    wants: VecDeque<Command>,
    server: usize,
    /// Its stream, or zero.
    stream: u64,
    /// The stream on which it last sent something, and when that arrives.
    said: (u64, Moment),
    heard_at: Time,
    /// When it last had a keep-alive answered, or opened or lost a session.
    kept_at: Moment,
    beats: u64,
    /// How far its copy of each group's data has got.
    data: BTreeMap<usize, u64>,
    priorities: BTreeMap<usize, i32>,
    /// Work in flight, by tenure.
    work: BTreeMap<TenureId, Work>,
    /// Answers about equal groups that wait to be sent together.
    batch: Vec<(TenureId, Reaction)>,
    pub(crate) host: shards::Host,
}

impl Node {
    pub(crate) fn new(index: usize, clock: Clock, random: &mut fastrand::Rng) -> Self {
        let limited = random.u8(..6) == 0;
        let zone = ["a", "b"][index % 2];
        let spec = NodeSpec {
            name: NodeName::new(&format!("n{index}")).expect("a short name"),
            labels: [("zone".to_owned(), zone.to_owned())].into(),
            weight: random.u32(1..4),
            max_tenures: if limited { random.u32(1..12) } else { 0 },
            max_preparing: if random.bool() { random.u32(1..6) } else { 0 },
            contract_min: ContractVersion(1),
            contract_max: ContractVersion(1),
        };
        Self {
            index,
            clock,
            spec,
            life: 0,
            up: false,
            paused: None,
            ttl_ms: 0,
            session: None,
            closing: false,
            lease: Lease::new(quorate_types::DriftBound::default()),
            believed: Vec::new(),
            request_seq: 0,
            tag: 0,
            outstanding: None,
            wants: VecDeque::new(),
            server: 0,
            stream: 0,
            said: (0, Moment::default()),
            heard_at: Time::ZERO,
            kept_at: Moment::default(),
            beats: 0,
            data: BTreeMap::new(),
            priorities: BTreeMap::new(),
            work: BTreeMap::new(),
            batch: Vec::new(),
            host: shards::Host::default(),
        }
    }

    /// A group that it believes to lead.
    pub(crate) fn held_group(&self) -> Option<quorate_types::GroupName> {
        self.believed.first().map(|tenure| tenure.group.clone())
    }

    /// When a message arrives: at `at`, or behind earlier ones of its stream.
    pub(crate) fn said_last(&mut self, stream: u64, at: Moment) -> Moment {
        let (last, before) = self.said;
        let at = if last == stream { at.max(before) } else { at };
        self.said = (stream, at);
        at
    }

    /// Since when keep-alives go unanswered; `None` if down or without a session.
    pub(crate) fn unanswered_since(&self) -> Option<Moment> {
        let keeps = self.up && self.paused.is_none() && self.session.is_some() && !self.closing;
        keeps.then_some(self.kept_at)
    }

    fn process(&self) -> Process {
        Process {
            node: self.index,
            life: self.life,
        }
    }

    fn sender(&self) -> Sender {
        Sender::Node {
            node: self.index,
            life: self.life,
            stream: self.stream,
        }
    }
}

/// A request's trace id, derived from its key so that retries share it.
pub(crate) fn trace_of(key: &RequestKey) -> TraceId {
    let bytes = match key {
        RequestKey::Internal | RequestKey::Unkeyed => return TraceId::default(),
        RequestKey::Session { session, seq } => [session.id.0, session.created.0, *seq]
            .iter()
            .flat_map(|n| n.to_le_bytes())
            .collect(),
        RequestKey::Caller(id) => id.0.to_le_bytes().to_vec(),
    };
    TraceId(u128::from(hash_bytes(&bytes)) << 64 | 1)
}

/// Wraps a command for the log.
pub(crate) fn proposal(request: RequestKey, trace: TraceId, command: Command) -> Proposal {
    Proposal {
        principal: Principal::new("sim").expect("a short name"),
        request,
        trace,
        wall: WallTime(0),
        contract: ContractVersion(1),
        command,
    }
}

impl World {
    pub(crate) fn start_node(&mut self, node: usize) {
        if self.nodes[node].up {
            return;
        }
        let ttl_ms = self.random.u64(self.setup.ttl_ms.0..=self.setup.ttl_ms.1);
        let server = self.random.usize(..self.servers.len());
        let this = &mut self.nodes[node];
        this.up = true;
        this.life += 1;
        this.ttl_ms = ttl_ms;
        this.server = server;
        let (life, now) = (this.life, self.now);
        self.trace
            .note(now, 20, [node as u64, u64::from(life), 0], || {
                format!("n{node} starts")
            });
        self.at(
            now,
            Event::Node {
                node,
                life,
                timer: Timer::Beat,
            },
        );
    }

    pub(crate) fn kill_node(&mut self, node: usize, down: Duration) {
        let now = self.now;
        let this = &mut self.nodes[node];
        if !this.up {
            return;
        }
        self.trace
            .note(now, 21, [node as u64, 0, 0], || format!("n{node} dies"));
        this.up = false;
        this.paused = None;
        this.work.clear();
        self.checkers.beliefs.on_death(this.process());
        self.forget_session(node);
        self.at(now + down, Event::StartNode { node });
    }

    /// Pauses a node. Returns whether it was running until now.
    pub(crate) fn pause_node(&mut self, node: usize, lasts: Duration) -> bool {
        let this = &mut self.nodes[node];
        let pauses = this.up && this.paused.is_none();
        if pauses {
            this.paused = Some(VecDeque::new());
            let (life, at) = (this.life, self.now + lasts);
            self.at(at, Event::ResumeNode { node, life });
        }
        pauses
    }

    pub(crate) fn resume_node(&mut self, node: usize, life: u32) {
        let this = &mut self.nodes[node];
        if this.life != life {
            return;
        }
        let Some(waiting) = this.paused.take() else {
            return;
        };
        let now = self.now;
        self.trace
            .note(now, 22, [node as u64, waiting.len() as u64, 0], || {
                format!("n{node} goes on")
            });
        for event in waiting {
            self.at(now, event);
        }
    }

    /// Resumes all paused nodes.
    pub(crate) fn resume_nodes(&mut self) {
        for node in 0..self.nodes.len() {
            let life = self.nodes[node].life;
            self.resume_node(node, life);
        }
    }

    pub(crate) fn on_node_timer(&mut self, node: usize, life: u32, timer: Timer) {
        let this = &mut self.nodes[node];
        if !this.up || this.life != life {
            return;
        }
        if let Some(waiting) = &mut this.paused {
            waiting.push_back(Event::Node { node, life, timer });
            return;
        }
        match timer {
            Timer::Beat => self.beat(node),
            Timer::Batch => self.send_batch(node),
            Timer::ShardNews { tag, news } => self.on_shard_news(node, tag, news),
            Timer::ShardLoaded { group } => {
                self.stand_in(node, group..group + 1);
                self.next_request(node);
            }
            Timer::React { tenure, reaction } => self.react(node, &tenure, reaction),
            Timer::Resend { tag } => {
                if self.nodes[node]
                    .outstanding
                    .as_ref()
                    .is_some_and(|outstanding| outstanding.tag == tag)
                {
                    self.send_outstanding(node);
                }
            }
        }
    }

    fn beat(&mut self, node: usize) {
        let reading = self.nodes[node].clock.reading(self.now);
        self.nodes[node].beats += 1;
        if let Some(session) = self.nodes[node].session {
            let this = &self.nodes[node];
            let silence = reading.since(this.heard_at);
            let silent = silence
                > Duration::from_millis(this.ttl_ms * 2 / 5).max(Duration::from_millis(250));
            if this.stream == 0 || silent || this.lease.needs_resync() {
                self.connect(node);
            }
            if !self.nodes[node].closing {
                self.keep_alive(node, session, reading);
                self.act(node, reading);
                self.tend_shards(node, session);
            }
        } else if self.nodes[node].outstanding.is_none() {
            self.open(node);
        }
        if let Some(outstanding) = &self.nodes[node].outstanding
            && reading.since(outstanding.sent_at) > PATIENCE
        {
            self.connect(node);
            self.send_outstanding(node);
        }
        self.next_request(node);
        self.on_lease_changed(node);
        let this = &self.nodes[node];
        let interval = Duration::from_millis(this.ttl_ms) / 4;
        let interval = this
            .clock
            .true_duration(interval.min(Duration::from_millis(600)));
        let jitter = self
            .random
            .u64(0..=u64::try_from(interval.as_nanos()).expect("short") / 4);
        let (life, at) = (
            this.life,
            self.now + interval + Duration::from_nanos(jitter),
        );
        self.at(
            at,
            Event::Node {
                node,
                life,
                timer: Timer::Beat,
            },
        );
    }

    fn keep_alive(&mut self, node: usize, session: SessionKey, reading: Time) {
        let this = &mut self.nodes[node];
        let seq = this.lease.keep_alive_sent(reading);
        let (sender, mut server) = (this.sender(), this.server);
        let stray = self.setup.habits.wander && self.random.u8(..4) == 0;
        if stray {
            server = self.random.usize(..self.servers.len());
        }
        self.send_up(
            sender,
            server,
            Up::KeepAlive {
                session,
                seq,
                stray,
            },
        );
    }

    /// Spontaneous actions of a node.
    fn act(&mut self, node: usize, reading: Time) {
        let habits = self.setup.habits;
        let calm = self.is_calm();
        let per_cent =
            |world: &mut Self, chance: u32| !calm && chance > 0 && world.random.u32(..100) < chance;
        if self.nodes[node].wants.is_empty() && self.nodes[node].beats.is_multiple_of(6) {
            self.stand(node);
        }
        self.claim_equal_groups(node);
        if per_cent(self, habits.close) {
            self.close(node);
            return;
        }
        if per_cent(self, habits.restand) {
            let group = self.draw_group();
            let priority = self.random.i32(0..3);
            self.nodes[node].priorities.insert(group, priority);
            let session = self.nodes[node]
                .session
                .expect("only who has a session acts");
            let name = self.groups[group].clone();
            let command = if self.random.bool() || !self.may_contend(node, group) {
                Command::Withdraw {
                    session,
                    groups: vec![name],
                }
            } else {
                Command::Contend {
                    session,
                    groups: vec![(
                        name,
                        ContenderSpec {
                            priority,
                            ..ContenderSpec::default()
                        },
                    )],
                }
            };
            self.nodes[node].wants.push_back(command);
        }
        if self.nodes[node].wants.is_empty() && self.nodes[node].beats.is_multiple_of(2) {
            self.report_holder(node);
        }
        if self.is_planted(Plant::ExpireEarly) && self.nodes[node].beats.is_multiple_of(8) {
            self.expire_early(node);
        }
        for tenure in self.nodes[node].believed.clone() {
            let this = &self.nodes[node];
            // Work would give the equal groups different positions.
            if !this.lease.check(reading, &tenure) || self.is_batched(&tenure) {
                continue;
            }
            if self.random.u8(..3) > 0 {
                self.work(node, &tenure, reading);
            } else if per_cent(self, habits.resign) {
                self.react(node, &tenure, Reaction::Release);
            }
        }
    }

    /// A planted mistake: a client proposes a leader's command, which no API allows.
    fn expire_early(&mut self, node: usize) {
        let Some(session) = self.nodes[node].session else {
            return;
        };
        let leader = self.servers.iter().filter_map(|server| {
            let replica = &server.running.as_ref()?.replica;
            (replica.role() == quorate_consensus::Role::Leader)
                .then_some((server.index, replica.term()))
        });
        let Some((server, term)) = leader.max_by_key(|(_, term)| *term) else {
            return;
        };
        let command = Command::ExpireSessions {
            term,
            sessions: vec![session],
        };
        let key = RequestKey::Caller(RequestId(self.random.u128(..)));
        let request = Request::Propose(Box::new(proposal(key, TraceId::default(), command)));
        self.call(server, crate::stream::Origin::Nobody, request);
    }
}
