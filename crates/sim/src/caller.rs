//! A caller without a session: an operator, or a service's tooling. It does one operation at a
//! time, and retries it under its request key until the outcome is known.
//!
//! Only one caller creates, changes and deletes each group, and so knows its state.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_consensus::Configuration;
use quorate_coord::kv::Range;
use quorate_coord::{Command, NodeSpec, Outcome, Rejection, Reply, RequestKey};
use quorate_replica::{Request, Response};
use quorate_types::{
    DeposeQuorum, ElectionPolicy, GroupSpec, LogIndex, NodeAdmission, NodeName, OverduePolicy,
    ReplicaId, RequestId, Revision, SessionKey, TraceId, TransferMode,
};

use crate::checkers::Violation;
use crate::checkers::acknowledged_writes_survive::Fate;
use crate::checkers::calm_is_served::SETTLED;
use crate::clock::Moment;
use crate::machine::replica_id;
use crate::node::{proposal, trace_of};
use crate::plant::Plant;
use crate::stream::{Sender, Up};
use crate::world::{Event, World};

mod access;
mod cleanup;
mod key_space;
pub(crate) mod keys;
mod leases;
mod operations;
pub(crate) mod shards;

use keys::KeyCall;
use leases::LeaseCall;

/// A pending operation.
#[derive(Debug)]
struct Operation {
    request: Request,
    trace: TraceId,
    floor: LogIndex,
    /// The group that this operation writes, if its caller owns it.
    writes: Option<usize>,
    /// The call on a shared key, if it is one.
    key: Option<KeyCall>,
    /// What it does with the caller's lease.
    lease: Option<LeaseCall>,
    /// The range of the key space that it reads.
    question: Option<Range>,
    /// The last attempt was refused, so nothing was applied and it may be sent again.
    refused: bool,
}

impl Operation {
    fn plain(request: Request, floor: LogIndex) -> Self {
        Self {
            request,
            trace: TraceId::default(),
            floor,
            writes: None,
            key: None,
            lease: None,
            question: None,
            refused: false,
        }
    }

    /// Whether it must not be retried: without a request id, a retry would be a new request.
    fn is_once(&self) -> bool {
        matches!(&self.request, Request::Propose(proposal) if proposal.request == RequestKey::Unkeyed)
    }
}

/// What a caller knows about a group that it owns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Known {
    Gone,
    /// It exists. `None`: the revision of its last change is unknown.
    Exists(Option<Revision>),
}

#[derive(Debug)]
pub(crate) struct Caller {
    /// Counts steps; events of earlier ones are outdated.
    operation: u64,
    current: Option<Operation>,
    known: BTreeMap<usize, Known>,
    specs: u64,
    /// Shared keys, with the revision at which it last saw each.
    keys_seen: BTreeMap<usize, Revision>,
    lease: Option<SessionKey>,
    /// When it last sent something.
    sent_at: Moment,
    /// When the current operation began.
    begun: Moment,
    /// Commands to send before anything else.
    pub(crate) tasks: VecDeque<Command>,
}

impl Caller {
    pub(crate) fn new() -> Self {
        Self {
            operation: 0,
            current: None,
            known: BTreeMap::new(),
            specs: 0,
            keys_seen: BTreeMap::new(),
            lease: None,
            sent_at: Moment::default(),
            begun: Moment::default(),
            tasks: VecDeque::new(),
        }
    }

    /// When the pending operation began.
    pub(crate) fn waits_since(&self) -> Option<Moment> {
        self.current.as_ref().map(|_| self.begun)
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.current.is_none()
    }
}

impl World {
    /// Begins an operation, or sends the current one again.
    pub(crate) fn on_caller(&mut self, caller: usize, operation: u64) {
        if self.callers[caller].operation != operation {
            return;
        }
        if self.callers[caller].current.is_none() {
            if self.is_quiet() {
                return;
            }
            let begun = self.choose(caller);
            self.callers[caller].current = Some(begun);
            self.callers[caller].begun = self.now;
        } else if self.lets_go(caller) {
            let this = &mut self.callers[caller];
            this.operation += 1;
            let operation = this.operation;
            let at = self.now + self.think();
            self.at(at, Event::Caller { caller, operation });
            return;
        } else if self.is_planted(Plant::RetryWithNewKey) {
            self.rekey(caller);
        }
        self.key_sent_again(caller);
        let this = &mut self.callers[caller];
        this.operation += 1;
        let operation = this.operation;
        this.sent_at = self.now;
        let current = this.current.as_mut().expect("an operation is on its way");
        current.refused = false;
        let message = Up::Call {
            floor: current.floor,
            request: current.request.clone(),
        };
        let server = self.random.usize(..self.servers.len());
        let server = if self.is_calm() {
            self.serving_from(server)
        } else {
            self.member_from(server)
        };
        self.send_up(Sender::Caller { caller, operation }, server, message);
        let patience = Duration::from_millis(self.random.u64(600..2_600));
        let at = self.now + patience;
        self.at(at, Event::Caller { caller, operation });
    }

    /// The first member, counting from this server. Others refuse connections at once.
    fn member_from(&self, server: usize) -> usize {
        let members = self.checkers.memberships.current();
        self.first_from(server, |at| members.is_member(replica_id(at)))
    }

    /// The first server that serves clients, counting from this one. Like the SDK, callers skip
    /// witnesses and servers that have stopped for good.
    pub(crate) fn serving_from(&self, server: usize) -> usize {
        let members = self.checkers.memberships.current();
        self.first_from(server, |at| {
            let id = replica_id(at);
            members.is_member(id) && !members.is_witness(id) && !self.servers[at].gone
        })
    }

    fn first_from(&self, server: usize, is_it: impl Fn(usize) -> bool) -> usize {
        let all = self.servers.len();
        let mut from = (0..all).map(|n| (server + n) % all);
        from.find(|at| is_it(*at)).unwrap_or(server)
    }

    /// A planted mistake: the retry gets a new request key.
    fn rekey(&mut self, caller: usize) {
        let id = RequestId(self.random.u128(..));
        if let Some(Operation {
            request: Request::Propose(proposal),
            ..
        }) = &mut self.callers[caller].current
            && proposal.request != RequestKey::Unkeyed
        {
            proposal.request = RequestKey::Caller(id);
        }
    }

    /// Whether the link between a server and the leader is cut.
    fn is_cut_from_leader(&self, server: usize) -> bool {
        let leader = self.leader();
        leader.is_some_and(|leader| leader != server && !self.network.is_reachable(server, leader))
    }

    pub(crate) fn on_answer(
        &mut self,
        caller: usize,
        operation: u64,
        server: usize,
        response: Response,
    ) {
        let now = self.now;
        let this = &mut self.callers[caller];
        if this.operation != operation || this.current.is_none() {
            return;
        }
        self.trace.note(now, 30, [caller as u64, operation, 0], || {
            format!("c{caller} hears from s{}: {response:?}", server + 1)
        });
        if let Some(Operation {
            request: Request::TransferLeader { to: Some(to) },
            ..
        }) = this.current
        {
            self.transfer_answered(server, to, &response);
        }
        let is_served = !matches!(response, Response::Unknown | Response::Refused(_));
        if is_served && self.is_cut_from_leader(server) {
            self.stats.fault("served through others");
        }
        if response == Response::Unknown && self.is_calm_for(SETTLED) {
            let what = format!("c{caller}'s call {operation} to s{}", server + 1);
            let verdict = self.checkers.served.on_unknown(now, &what);
            self.judge(verdict);
        }
        let gives_up = self.key_gives_up(caller, &response);
        let this = &mut self.callers[caller];
        this.operation += 1;
        let operation = this.operation;
        if gives_up {
            this.current = None;
        }
        let retries = !gives_up
            && matches!(response, Response::Unknown | Response::Refused(_))
            && !matches!(
                this.current.as_ref().map(|c| &c.request),
                Some(Request::TransferLeader { .. })
            );
        if let Some(current) = this.current.as_mut() {
            current.refused = matches!(response, Response::Refused(_));
        }
        let wait = if retries {
            Duration::from_millis(self.random.u64(20..300))
        } else if let Some(done) = this.current.take() {
            self.stats.operations += 1;
            self.key_answered(caller, &done, &response);
            self.lease_answered(caller, &done, &response);
            if let Response::Applied { outcome, index } = response {
                let verdict = self.checkers.acknowledged.on_acknowledged(
                    index,
                    done.trace,
                    &self.checkers.log,
                );
                self.judge(verdict);
                self.learn(caller, &done, &outcome);
            }
            self.think()
        } else {
            self.think()
        };
        let at = self.now + wait;
        self.at(at, Event::Caller { caller, operation });
    }

    /// Checks that a server named as the cluster's next leader can lead.
    fn transfer_answered(&mut self, server: usize, to: ReplicaId, response: &Response) {
        let running = self.servers[server].running.as_ref();
        let known = running.map(|running| &**running.replica.configuration());
        let current = self.checkers.memberships.current();
        let can = |known: &Configuration| known.is_voter(to) && !known.is_witness(to);
        if *response != Response::Transferring || can(current) || known.is_some_and(can) {
            return;
        }
        self.judge(Err(Violation {
            checker: "changes_are_told",
            guarantee: "the cluster's leadership goes only to a voter that holds the state",
            what: format!("{to} is announced as the next leader, but cannot lead in {current:?}"),
        }));
    }

    /// Draws the pause before the next operation.
    fn think(&mut self) -> Duration {
        let most = u64::try_from(self.setup.think_max.as_micros()).expect("short");
        Duration::from_micros(self.random.u64(0..most))
    }

    /// Draws the next operation.
    fn choose(&mut self, caller: usize) -> Operation {
        let floor = self.checkers.acknowledged.newest();
        let plain = |request| Operation::plain(request, floor);
        if let Some(command) = self.callers[caller].tasks.pop_front() {
            return self.propose(command, floor, None);
        }
        if let Some(request) = self.answer_roll_call() {
            return plain(request);
        }
        if let Some(command) = self.feature_command(caller) {
            return self.propose(command, floor, None);
        }
        if self.setup.is_guarded {
            // The key space has users of its own making.
            if self.checkers.full.state().access().is_guarded()
                && !self.is_calm()
                && self.random.u8(..3) == 0
            {
                let change = self.access_change();
                return self.propose(change, floor, None);
            }
        } else {
            if self.random.u8(..5) == 0 {
                return self.key_operation(caller);
            }
            if self.random.u8(..8) == 0 {
                return self.lease_operation(caller);
            }
            if self.random.u8(..6) == 0 {
                return self.space_operation(caller);
            }
        }
        let owned: Vec<usize> = (0..self.setup.groups)
            .filter(|group| group % self.callers.len() == caller)
            .collect();
        if !owned.is_empty() && self.random.u8(..10) < 6 {
            let group = owned[self.random.usize(..owned.len())];
            let command = self.write_group(caller, group);
            if !matches!(command, Command::Advance) {
                return self.propose(command, floor, Some(group));
            }
        }
        let calm = self.is_calm();
        let violent = !calm && self.random.u32(..100) < self.setup.habits.violence;
        let group = self.draw_group();
        let group = self.groups[group].clone();
        let node = self.nodes[self.random.usize(..self.nodes.len())]
            .spec
            .name
            .clone();
        let to = self.random.bool().then(|| node.clone());
        let command = match self.random.u8(..20) {
            _ if calm => return plain(Request::Read),
            0..=1 if violent => Command::Transfer {
                group,
                to,
                mode: TransferMode::Force,
            },
            2 if violent => match self.random_session() {
                Some(session) => Command::RevokeSession {
                    session: session.id,
                },
                None => return plain(Request::Read),
            },
            3..=5 => Command::Transfer {
                group,
                to,
                mode: TransferMode::Handover,
            },
            6 => Command::AbortTransfer { group },
            7 => {
                let admission = [
                    NodeAdmission::Open,
                    NodeAdmission::Open,
                    NodeAdmission::Cordoned,
                    NodeAdmission::Draining,
                ][self.random.usize(..4)];
                Command::AdmitNode { node, admission }
            }
            8 => Command::Rebalance {
                prefix: String::new(),
                moves_max: self.random.u32(1..20),
            },
            9..=10 => {
                let ttl_ms = self.random.u64(200..2_000);
                // Users compete for a name that no simulated node needs.
                let node = (self.setup.is_guarded && ttl_ms.is_multiple_of(2)).then(|| NodeSpec {
                    name: NodeName::new("visitor").expect("a short name"),
                    ..self.nodes[0].spec.clone()
                });
                Command::OpenSession { ttl_ms, node }
            }
            11 if self.random.u8(..4) == 0 => {
                let to = replica_id(self.random.usize(..self.servers.len()));
                let to = self.random.bool().then_some(to);
                return plain(Request::TransferLeader { to });
            }
            _ => return plain(Request::Read),
        };
        self.propose(command, floor, None)
    }

    /// The next command for the features that this world has.
    fn feature_command(&mut self, caller: usize) -> Option<Command> {
        let first = self
            .create_equal_groups(caller)
            .or_else(|| self.turn_record_on())
            .or_else(|| self.turn_access_on());
        first.or_else(|| {
            if self.is_calm() {
                self.cleanup_command(caller)
            } else {
                self.shard_command().or_else(|| self.operation_command())
            }
        })
    }

    fn create_equal_groups(&mut self, caller: usize) -> Option<Command> {
        let first = self.groups[self.equal_groups()].first()?;
        if caller > 0 || self.checkers.full.state().group(first).is_some() {
            return None;
        }
        let spec = GroupSpec {
            readiness: self.random.u8(..4) > 0,
            minimum_tenure_ms: self.random.u64(..500),
            ..self.draw_spec(caller)
        };
        let names = self.groups[self.equal_groups()].iter();
        let groups = names.map(|name| (name.clone(), spec.clone())).collect();
        Some(Command::CreateGroups { groups })
    }

    fn propose(&mut self, command: Command, floor: LogIndex, writes: Option<usize>) -> Operation {
        let key = RequestKey::Caller(RequestId(self.random.u128(..)));
        let trace = trace_of(&key);
        let principal = self.draw_caller(&command);
        let mut proposal = proposal(key, trace, command);
        proposal.principal = principal;
        let request = Request::Propose(Box::new(proposal));
        if let Some(group) = writes {
            self.checkers
                .acknowledged
                .on_fate(&self.groups[group], Fate::Unknown);
        }
        Operation {
            trace,
            writes,
            ..Operation::plain(request, floor)
        }
    }

    /// Proposes a command without a request id, which cannot be retried.
    fn propose_once(&mut self, command: Command, floor: LogIndex) -> Operation {
        let trace = TraceId(self.random.u128(..) | 1);
        let request = proposal(RequestKey::Unkeyed, trace, command);
        Operation {
            trace,
            ..Operation::plain(Request::Propose(Box::new(request)), floor)
        }
    }

    fn random_session(&mut self) -> Option<SessionKey> {
        let node = self.random.usize(..self.nodes.len());
        if self.random.bool() {
            return self.nodes[node].session;
        }
        let loose = &mut self.loose_sessions;
        (!loose.is_empty()).then(|| loose.swap_remove(self.random.usize(..loose.len())))
    }

    /// The next write to a group that this caller owns. `Advance` means that there is none.
    fn write_group(&mut self, caller: usize, group: usize) -> Command {
        let name = self.groups[group].clone();
        let known = self.callers[caller]
            .known
            .get(&group)
            .copied()
            .unwrap_or(Known::Gone);
        let spec = self.draw_spec(caller);
        match known {
            Known::Gone => Command::CreateGroups {
                groups: vec![(name, spec)],
            },
            Known::Exists(revision) => {
                let expected = revision.filter(|_| self.random.u8(..4) > 0);
                let deletes =
                    !self.is_calm() && self.random.u32(..300) < self.setup.habits.violence;
                match self.random.u8(..4) {
                    _ if deletes => Command::DeleteGroup {
                        group: name,
                        expected,
                    },
                    0 => Command::UpdateGroup {
                        group: name,
                        spec,
                        expected,
                    },
                    _ => Command::Advance,
                }
            }
        }
    }

    fn draw_spec(&mut self, caller: usize) -> GroupSpec {
        let this = &mut self.callers[caller];
        this.specs += 1;
        let specs = this.specs;
        // A group whose deadline is shorter than a commit is never led.
        let deadline_min_ms = 20 * self.setup.sync.as_millis() as u64;
        let random = &mut self.random;
        let policy = match random.u8(..4) {
            0 => ElectionPolicy::Freshest {
                answers_min: random.bool().then(|| random.u32(1..3)),
            },
            _ => ElectionPolicy::Priority,
        };
        let zoned = |random: &mut fastrand::Rng| {
            ("zone".to_owned(), ["a", "b"][random.usize(..2)].to_owned())
        };
        let cooldown_ms = random.u64(0..800);
        GroupSpec {
            require: if random.u8(..6) == 0 {
                [zoned(random)].into()
            } else {
                Default::default()
            },
            prefer: if random.u8(..3) == 0 {
                vec![zoned(random)]
            } else {
                Vec::new()
            },
            policy,
            readiness: random.bool(),
            prepare_deadline_ms: random.u64(400..2_000).max(deadline_min_ms),
            handover_deadline_ms: random.u64(200..3_000) + specs,
            handover_overdue: if random.bool() {
                OverduePolicy::Abort
            } else {
                OverduePolicy::Revoke
            },
            minimum_tenure_ms: random.u64(0..3_000),
            cooldown_ms,
            cooldown_max_ms: cooldown_ms + random.u64(0..2_500),
            spread: random.bool(),
            weight: random.u32(1..4),
            depose_quorum: match random.u8(..4) {
                0 => DeposeQuorum::Off,
                1 => DeposeQuorum::Reports {
                    min: random.u32(1..4),
                },
                _ => DeposeQuorum::Majority,
            },
            depose_window_ms: random.u64(1_000..10_000),
        }
    }

    /// Compares the outcome of a write with what the group's only writer knows.
    fn learn(&mut self, caller: usize, done: &Operation, outcome: &Outcome) {
        let Request::Propose(proposal) = &done.request else {
            return;
        };
        if let Ok(Reply::SessionOpened { session, .. }) = outcome {
            self.loose_sessions.push(*session);
        }
        let Some(group) = done.writes else { return };
        if matches!(outcome, Err(Rejection::NeedsApproval { .. })) {
            self.shared_groups.insert(group);
        }
        let is_shared = self.shared_groups.contains(&group);
        let before = self.callers[caller]
            .known
            .get(&group)
            .copied()
            .unwrap_or(Known::Gone);
        let surprise = |what: String| {
            Err(Violation {
                checker: "acknowledged_writes_survive",
                guarantee: "5: what was acknowledged survives; conditional writes are linearizable (2)",
                what,
            })
        };
        let after = match (&proposal.command, outcome) {
            (_, Err(Rejection::UnknownGroup { .. })) if is_shared => Known::Gone,
            (_, Err(Rejection::GroupExists { .. } | Rejection::RevisionMismatch { .. }))
                if is_shared =>
            {
                Known::Exists(None)
            }
            (
                Command::CreateGroups { .. } | Command::UpdateGroup { .. },
                Ok(Reply::Done { revision }),
            ) => Known::Exists(Some(*revision)),
            (Command::DeleteGroup { .. }, Ok(_)) => Known::Gone,
            (Command::CreateGroups { .. }, Err(Rejection::GroupExists { .. }))
                if before == Known::Gone =>
            {
                let what = format!(
                    "group {:?} exists, though its only writer deleted or never created it",
                    self.groups[group]
                );
                self.judge(surprise(what));
                before
            }
            // The group's last tenure is still being waited out.
            (_, Err(Rejection::GroupDeleting { .. })) => before,
            (
                Command::UpdateGroup { .. } | Command::DeleteGroup { .. },
                Err(
                    rejection @ (Rejection::UnknownGroup { .. }
                    | Rejection::RevisionMismatch { .. }),
                ),
            ) => {
                self.judge(surprise(format!(
                    "its only writer expects {before:?}, but was refused: {rejection}"
                )));
                before
            }
            (_, _) => before,
        };
        self.callers[caller].known.insert(group, after);
        let fate = match after {
            _ if is_shared => Fate::Unknown,
            Known::Gone => Fate::Gone,
            Known::Exists(Some(revision)) => Fate::Exists { revision },
            Known::Exists(None) => Fate::Unknown,
        };
        self.checkers
            .acknowledged
            .on_fate(&self.groups[group], fate);
    }
}
