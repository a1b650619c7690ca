//! A node of a store. It does what `replica.proto` demands and no more: followers copy slowly and
//! late, and leaders write whenever they may.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_client::lease::LeaseEvent;
use quorate_client::replica::ReplicaLog as _;
use quorate_coord::{Command, NodeSpec, ShardCommand, Standing};
use quorate_types::{
    ContenderSpec, ContractVersion, DataId, DataPosition, Directive, DirectiveSeq, DriftBound,
    FencingToken, GroupName, Member, NodeName, Position, ReplicaDirective, ReplicaReport, Report,
    SLOTS, SessionKey, ShardKey, TenureId, Time,
};

use super::checker::two_owners;
use super::log::{Change, Entry, Log, Write};
use super::sickness::LAG_CHECK_MS;
use super::{Client, Event, TTL_MS, World};
use crate::checkers::Verdict;
use crate::cores::{Lease, Replica};

/// Writes go to this many slots, so that each gets several.
const SLOTS_USED: u32 = 16;
const NO_FAULT: &str = "simulated disks do not fail";

#[derive(Debug)]
pub(super) enum Message {
    Opened(Option<SessionKey>),
    /// A message on a stream, with the stream's number.
    Down(u32, Box<Message>),
    /// A keep-alive of this node reaches the servers.
    KeepAlive(SessionKey, u64),
    KeptAlive(u64, DirectiveSeq),
    Directive(Directive),
    Replica(DirectiveSeq, ReplicaDirective),
    Standing(Standing, Vec<ReplicaDirective>),
    Gone,
    Pull {
        from: (usize, u32),
        shard: ShardKey,
        follower: Member,
        at: DataPosition,
    },
    Entries {
        shard: ShardKey,
        /// The copy that asked, and its position then.
        asked: (DataId, DataPosition),
        leader: DataPosition,
        kept: usize,
        entries: Vec<Entry>,
    },
}

/// What a process loses when it dies.
struct Process {
    session: Option<SessionKey>,
    is_opening: bool,
    lease: Lease,
    /// When the last message on its stream arrives, or `None` if the stream is broken.
    stream_ms: Option<u64>,
    cores: BTreeMap<ShardKey, Replica<Log>>,
    /// Its handovers, each with the time at which it declines.
    handovers: BTreeMap<TenureId, u64>,
    /// Writes that wait for followers.
    waiting: Vec<(ShardKey, DataPosition, Write)>,
    /// Commands that wait until the servers can be reached.
    outbox: Vec<Command>,
    /// When its leaders next check their followers.
    lag_check_ms: u64,
}

impl Default for Process {
    fn default() -> Self {
        Self {
            session: None,
            is_opening: false,
            lease: Lease::new(DriftBound::default()),
            stream_ms: None,
            cores: BTreeMap::new(),
            handovers: BTreeMap::new(),
            waiting: Vec::new(),
            outbox: Vec::new(),
            lag_check_ms: 0,
        }
    }
}

/// The faults of a node, each until a time.
#[derive(Default)]
pub(super) struct Faults {
    pub(super) down_ms: u64,
    pub(super) frozen_ms: u64,
    /// It cannot reach the servers.
    pub(super) cut_ms: u64,
    /// It cannot reach other nodes.
    pub(super) isolated_ms: u64,
    /// Its leaders hear from it, but their writes do not arrive.
    pub(super) lags_ms: u64,
}

pub(super) struct Node {
    pub(super) name: NodeName,
    pub(super) disk: BTreeMap<ShardKey, Log>,
    pub(super) faults: Faults,
    /// When another node last got a message from it.
    pub(super) heard_ms: u64,
    /// When it starts after a step. Unlike a fault, this goes on in the calm.
    pub(super) restarts_ms: u64,
    life: u32,
    stream: u32,
    process: Process,
}

impl Node {
    pub(super) fn new(index: usize) -> Self {
        Self {
            name: NodeName::new(&format!("n{index}")).expect("a valid name"),
            disk: BTreeMap::new(),
            faults: Faults::default(),
            heard_ms: 0,
            restarts_ms: 0,
            life: 0,
            stream: 0,
            process: Process::default(),
        }
    }

    pub(super) fn kill(&mut self) {
        self.life += 1;
        self.process = Process::default();
    }

    pub(super) fn break_stream(&mut self) {
        self.stream += 1;
        self.process.stream_ms = None;
    }

    fn core_named(&mut self, name: &GroupName) -> Option<&mut Replica<Log>> {
        let mut cores = self.process.cores.iter_mut();
        let found = cores.find(|(key, core)| key.name == *name && core.assignment().is_some());
        found.map(|(_, core)| core)
    }

    /// The copies that would accept a write to a slot.
    fn serving(&self, slot: u32, now: Time) -> impl Iterator<Item = (&ShardKey, FencingToken)> {
        let Process { lease, cores, .. } = &self.process;
        cores.iter().filter_map(move |(key, core)| {
            let token = core.token().filter(|_| core.serves(slot))?;
            let mut tenures = lease.tenures().map(|(tenure, _)| tenure);
            let is_leased = |it| lease.token(it) == Some(token) && lease.check(now, it);
            tenures
                .any(|it| it.group == key.name && is_leased(it))
                .then_some((key, token))
        })
    }
}

impl World {
    fn now(&self) -> Time {
        Time(self.now_ms * 1_000_000)
    }

    /// Sends a message on a session's stream, behind the earlier ones.
    pub(super) fn send_down(&mut self, session: SessionKey, message: Message) {
        let arrives_ms = self.now_ms + self.delay_ms();
        let index = self
            .nodes
            .iter()
            .position(|it| it.process.session == Some(session));
        let Some((index, node)) = index.map(|index| (index, &mut self.nodes[index])) else {
            return;
        };
        if let Some(last_ms) = &mut node.process.stream_ms {
            *last_ms = arrives_ms.max(*last_ms).max(node.faults.frozen_ms);
            let event = Event::Message(
                index,
                node.life,
                Message::Down(node.stream, Box::new(message)),
            );
            let delay_ms = *last_ms - self.now_ms;
            self.after(delay_ms, event);
        }
    }

    fn send_to_peer(&mut self, from: usize, (to, life): (usize, u32), message: Message) {
        let is_isolated = |node: usize| self.nodes[node].faults.isolated_ms > self.now_ms;
        if !is_isolated(from) && !is_isolated(to) {
            let delay_ms = self.delay_ms();
            self.after(delay_ms, Event::Message(to, life, message));
        }
    }

    fn report(&mut self, node: usize, report: ReplicaReport) {
        let process = &mut self.nodes[node].process;
        let reports = vec![report];
        let command = process
            .session
            .map(|session| ShardCommand::Report { session, reports });
        process.outbox.extend(command.map(Command::Shards));
    }

    fn report_tenure(&mut self, node: usize, tenure: TenureId, report: Report) {
        let process = &mut self.nodes[node].process;
        let reports = vec![(tenure, report)];
        let command = process
            .session
            .map(|session| Command::Report { session, reports });
        process.outbox.extend(command);
    }

    pub(super) fn on_node_tick(&mut self, node: usize) -> Verdict {
        let next_ms = self.random.u64(10..70);
        self.after(next_ms, Event::NodeTick(node));
        let Node {
            faults,
            restarts_ms,
            ..
        } = &self.nodes[node];
        if faults.down_ms.max(faults.frozen_ms).max(*restarts_ms) > self.now_ms {
            return Ok(());
        }
        if faults.cut_ms <= self.now_ms {
            self.keep_session(node);
        }
        if !self.is_calm() && self.random.u16(..1_000) == 0 {
            self.change_endpoints(node);
        }
        self.pull(node);
        self.check_followers(node);
        self.write(node)?;
        self.settle(node)
    }

    fn keep_session(&mut self, index: usize) {
        let (now, delay_ms) = (self.now(), self.delay_ms());
        let node = &mut self.nodes[index];
        let Some(session) = node.process.session else {
            if !std::mem::replace(&mut node.process.is_opening, true) {
                let spec = NodeSpec {
                    name: node.name.clone(),
                    labels: [("zone".to_owned(), (index % 4).to_string())].into(),
                    weight: 1,
                    max_tenures: 0,
                    max_preparing: 0,
                    contract_min: ContractVersion(1),
                    contract_max: ContractVersion(1),
                };
                let open = Command::OpenSession {
                    ttl_ms: TTL_MS,
                    node: Some(spec),
                };
                let event = Event::Command(Client::Opening(index, node.life), Box::new(open));
                self.after(delay_ms, event);
            }
            return;
        };
        let (seq, life) = (node.process.lease.keep_alive_sent(now), node.life);
        if node.process.stream_ms.is_none() || node.process.lease.needs_resync() {
            node.break_stream();
            node.process.stream_ms = Some(0);
            let state = self.cluster.state();
            let standing = quorate_coord::DirectiveCursor::new(session).start(state.group_reader());
            let message = standing.map_or(Message::Gone, |it| {
                Message::Standing(it, state.shard_reader().replica_standing(session.id))
            });
            self.send_down(session, message);
        }
        self.after(
            delay_ms,
            Event::Message(index, life, Message::KeepAlive(session, seq)),
        );
    }

    /// Stands again with each copy, at a new address. That ends the tenures of this node.
    fn change_endpoints(&mut self, index: usize) {
        let mut spec = ContenderSpec::default();
        spec.configuration.endpoints = vec![format!("n{index}:{}", self.now_ms)];
        let stands = self.nodes[index].process.cores.iter().map(|(shard, core)| {
            let (shard, data, spec) = (shard.clone(), core.member().data, spec.clone());
            ReplicaReport::Stand { shard, data, spec }
        });
        for report in stands.collect::<Vec<_>>() {
            self.count("stands with new endpoints");
            self.report(index, report);
        }
    }

    fn check_followers(&mut self, index: usize) {
        let process = &mut self.nodes[index].process;
        if !self.reports_lag || self.now_ms < process.lag_check_ms {
            return;
        }
        process.lag_check_ms = self.now_ms + LAG_CHECK_MS;
        let reports = (process.cores.values_mut()).filter_map(Replica::check_followers);
        for report in reports.collect::<Vec<_>>() {
            self.count("reports of lag");
            self.report(index, report);
        }
    }

    fn pull(&mut self, index: usize) {
        let node = &self.nodes[index];
        let mut pulls = Vec::new();
        for (shard, core) in &node.process.cores {
            let leader = core
                .source()
                .and_then(|it| self.nodes.iter().position(|node| node.name == it.node));
            if let Some(leader) = leader.filter(|_| self.random.u8(..4) > 0) {
                let pull = Message::Pull {
                    from: (index, node.life),
                    shard: shard.clone(),
                    follower: core.member().clone(),
                    at: core.log().position(),
                };
                pulls.push(((leader, self.nodes[leader].life), pull));
            }
        }
        for (to, pull) in pulls {
            self.send_to_peer(index, to, pull);
        }
    }

    /// Serves a random slot, if this node may: checks what a reader would find, then writes.
    fn write(&mut self, index: usize) -> Verdict {
        let slot = self.random.u32(..SLOTS_USED) * (SLOTS / SLOTS_USED);
        let now = self.now();
        let Some((shard, token)) = self.nodes[index].serving(slot, now).next() else {
            return Ok(());
        };
        let (shard, name) = (shard.clone(), self.nodes[index].name.clone());
        let owners = self
            .nodes
            .iter()
            .flat_map(|node| node.serving(slot, now).map(|it| (&node.name, it)));
        let owners: Vec<_> = owners.collect();
        if owners.len() > 1 {
            return two_owners(format!("slot {slot} is served by {owners:?}"));
        }
        let writes = self.nodes[index].disk[&shard].writes();
        let found =
            (self.checker).on_serving(|| format!("{name} with {shard:?}"), slot, token, &writes)?;
        *self
            .counts
            .entry("writes found at later leaders")
            .or_default() += found;
        if self.is_calm() && !self.is_in_trial {
            return Ok(());
        }
        let write = Write {
            slot,
            id: u32::try_from(self.queued).expect("a short run"),
        };
        self.checker.on_accepted(write, token)?;
        let process = &mut self.nodes[index].process;
        let core = process.cores.get_mut(&shard).expect("it serves");
        let written = core.write(slot, |log| {
            log.push(Change::Put(write));
            Ok(())
        });
        let at = written.expect(NO_FAULT).expect("it serves");
        process.waiting.push((shard, at, write));
        Ok(())
    }

    /// Has each leader on a node delete the keys outside its slots, as soon as it may.
    fn remove_garbage(&mut self, index: usize) -> Verdict {
        let mut removed = Vec::new();
        for (shard, core) in &mut self.nodes[index].process.cores {
            let done = core.remove_garbage(|log, slots| {
                removed.push((shard.clone(), log.keep_only(slots)));
                Ok(())
            });
            done.expect(NO_FAULT);
        }
        for (shard, garbage) in removed.iter().filter(|(_, it)| !it.is_empty()) {
            self.count("garbage removed");
            // The shard's followers will delete it too.
            let logs = self.nodes.iter().flat_map(|it| &it.disk);
            let others = logs.filter(|(key, _)| *key != shard);
            let left = others.flat_map(|(_, log)| log.writes()).collect();
            self.checker.on_deleted(garbage, &left)?;
        }
        Ok(())
    }

    pub(super) fn on_message(&mut self, index: usize, life: u32, message: Message) -> Verdict {
        let node = &mut self.nodes[index];
        if let Message::KeepAlive(session, seq) = message {
            self.cluster.keep_alive(Client::Node(index), session, seq);
            return Ok(());
        }
        if node.life != life {
            return Ok(());
        }
        if node.faults.frozen_ms > self.now_ms {
            let wait_ms = node.faults.frozen_ms - self.now_ms;
            self.after(wait_ms, Event::Message(index, life, message));
            return Ok(());
        }
        match message {
            Message::Opened(session) => {
                node.process.is_opening = false;
                node.process.session = session;
                let (set, stored) = (super::set(), node.disk.keys().cloned().collect());
                let host = session.map(|session| ShardCommand::HostReplicas {
                    session,
                    set,
                    stored,
                });
                node.process.outbox.extend(host.map(Command::Shards));
            }
            Message::Down(stream, message) if stream == node.stream => {
                self.on_down(index, *message)?;
            }
            Message::Pull {
                from,
                shard,
                follower,
                at,
            } => {
                self.nodes[from.0].heard_ms = self.now_ms;
                let most = match self.nodes[from.0].faults.lags_ms > self.now_ms {
                    true => 0,
                    false => self.random.usize(1..40),
                };
                let core = self.nodes[index].process.cores.get_mut(&shard);
                if let Some(core) = core.filter(|it| it.token().is_some()) {
                    core.note_follower(&follower, at);
                    let (kept, entries) = core.log().after(at, most);
                    let (asked, leader) = ((follower.data, at), core.log().position());
                    let answer = Message::Entries {
                        shard,
                        asked,
                        leader,
                        kept,
                        entries,
                    };
                    self.send_to_peer(index, from, answer);
                }
            }
            Message::Entries {
                shard,
                asked,
                leader,
                kept,
                entries,
            } => {
                let core = node.process.cores.get_mut(&shard);
                if let Some(core) =
                    core.filter(|it| (it.member().data, it.log().position()) == asked)
                {
                    let followed = core.follow(leader.token, leader.offset, |log| {
                        log.replace_tail(kept, entries);
                        Ok(())
                    });
                    followed.expect(NO_FAULT);
                }
            }
            _ => {}
        }
        self.settle(index)
    }

    fn on_down(&mut self, index: usize, message: Message) -> Verdict {
        let process = &mut self.nodes[index].process;
        match message {
            Message::KeptAlive(seq, directive_seq) => {
                (process.lease).keep_alive_answered(
                    seq,
                    Duration::from_millis(TTL_MS),
                    directive_seq,
                );
            }
            Message::Directive(it) => process.lease.on_directive(it.seq, it.tenure, it.kind),
            Message::Replica(seq, directive) if process.lease.on_other_directive(seq) => {
                self.on_replica_directive(index, directive)?;
            }
            Message::Standing(standing, directives)
                if standing.directive_seq >= process.lease.processed() =>
            {
                process
                    .lease
                    .on_standing(standing.directive_seq, standing.parts);
                let is_listed = |key: &ShardKey| {
                    let mut all = directives.iter();
                    all.any(|it| matches!(it, ReplicaDirective::Host(it) if it.shard == *key))
                };
                let others = process.cores.iter_mut().filter(|(key, _)| !is_listed(key));
                others.for_each(|(_, core)| core.unassign());
                for directive in directives {
                    self.on_replica_directive(index, directive)?;
                }
            }
            Message::Gone => {
                let mut cores = std::mem::take(&mut process.cores);
                cores.values_mut().for_each(Replica::unassign);
                *process = Process {
                    cores,
                    ..Process::default()
                };
                self.nodes[index].break_stream();
            }
            _ => {}
        }
        Ok(())
    }

    fn on_replica_directive(&mut self, index: usize, directive: ReplicaDirective) -> Verdict {
        self.trace(|| format!("n{index} {directive:?}"));
        let node = &mut self.nodes[index];
        match directive {
            ReplicaDirective::Host(assignment) => {
                let (shard, data) = (assignment.shard.clone(), DataId(self.random.u64(1..)));
                let log = node
                    .disk
                    .entry(shard.clone())
                    .or_insert_with(|| Log::new(data));
                let core = node.process.cores.entry(shard);
                let core = core.or_insert_with(|| Replica::new(node.name.clone(), log.clone()));
                core.assign(*assignment).expect(NO_FAULT);
            }
            ReplicaDirective::Delete(shard) => {
                node.process.cores.remove(&shard);
                if let Some(log) = node.disk.remove(&shard) {
                    self.count("copies deleted");
                    let logs = self.nodes.iter().flat_map(|it| it.disk.values());
                    let left: BTreeSet<_> = logs.flat_map(Log::writes).collect();
                    self.checker.on_deleted(&log.writes(), &left)?;
                }
                self.report(index, ReplicaReport::Deleted { shard });
            }
            other => unreachable!("simulated nodes do not handle {other:?}"),
        }
        Ok(())
    }

    fn on_lease_event(&mut self, index: usize, event: LeaseEvent) {
        let decline_ms = self.now_ms + self.random.u64(100..800);
        let node = &mut self.nodes[index];
        match event {
            LeaseEvent::Poll { tenure, token, .. } => {
                if let Some(answer) = node.core_named(&tenure.group).map(|core| core.poll(token)) {
                    self.report(index, ReplicaReport::Answer { tenure, answer });
                }
            }
            LeaseEvent::Elected { tenure, .. } => {
                self.report_tenure(
                    index,
                    tenure,
                    Report::Ready {
                        position: Position(0),
                    },
                );
            }
            LeaseEvent::Draining {
                tenure, successor, ..
            } => {
                if let Some(token) = node.process.lease.token(&tenure)
                    && let Some(core) = node.core_named(&tenure.group)
                {
                    core.drain(token, successor);
                    node.process.handovers.insert(tenure, decline_ms);
                }
            }
            LeaseEvent::Continue { tenure } => {
                node.core_named(&tenure.group)
                    .into_iter()
                    .for_each(Replica::resume);
                node.process.handovers.remove(&tenure);
            }
            LeaseEvent::Revoked { tenure } => self.release(index, tenure),
            LeaseEvent::Lost { tenure, .. } => drop(node.process.handovers.remove(&tenure)),
            _ => {}
        }
    }

    fn release(&mut self, index: usize, tenure: TenureId) {
        let node = &mut self.nodes[index];
        if let Some(token) = node.process.lease.token(&tenure)
            && let Some(core) = node.core_named(&tenure.group)
        {
            core.stop(token);
        }
        node.process.lease.begin_release(&tenure);
        node.process.handovers.remove(&tenure);
        self.report_tenure(index, tenure, Report::Released { position: None });
    }

    /// Does all that has become possible.
    fn settle(&mut self, index: usize) -> Verdict {
        let now = self.now();
        for event in self.nodes[index].process.lease.poll(now) {
            self.on_lease_event(index, event);
        }
        for (tenure, decline_ms) in self.nodes[index].process.handovers.clone() {
            let node = &mut self.nodes[index];
            match node.core_named(&tenure.group) {
                Some(core) if core.is_drained() => self.release(index, tenure),
                Some(core) if decline_ms <= self.now_ms => {
                    core.resume();
                    node.process.handovers.remove(&tenure);
                    self.report_tenure(index, tenure, Report::Declined);
                }
                _ => {}
            }
        }
        let mut reports = Vec::new();
        let cores = &mut self.nodes[index].process.cores;
        let gives = cores
            .iter()
            .filter_map(|(key, core)| Some((key.clone(), core.receiver()?.clone())));
        for (from, to) in gives.collect::<Vec<_>>() {
            if let Some(mut receiver) = cores.remove(&to) {
                let giver = cores.get_mut(&from).expect("it was found above");
                // Faults are short here, so a leader's patience is too.
                let hurried = Time(now.0 * 10);
                giver.give(&mut receiver, hurried).expect(NO_FAULT);
                cores.insert(to, receiver);
            }
        }
        for core in cores.values_mut() {
            reports.extend(std::iter::from_fn(|| core.next_report().expect(NO_FAULT)));
        }
        reports
            .into_iter()
            .for_each(|report| self.report(index, report));
        self.acknowledge(index);
        self.send_outbox(index);
        if self.random.u8(..8) == 0 {
            self.remove_garbage(index)?;
        }
        Ok(())
    }

    fn acknowledge(&mut self, index: usize) {
        let Process { cores, waiting, .. } = &mut self.nodes[index].process;
        waiting.retain(|(shard, at, _)| {
            cores.get(shard).and_then(|core| core.token()) == Some(at.token)
        });
        let done = waiting.extract_if(.., |(shard, at, _)| {
            cores[&*shard].acknowledged() >= Some(*at)
        });
        for (shard, at, write) in done.collect::<Vec<_>>() {
            self.trace(|| format!("n{index} acknowledges {write:?} in {} at {at}", shard.name));
            self.checker.on_acknowledged(write, at.token);
            self.count("writes acknowledged");
        }
    }

    /// Sends the commands in order. A retry may arrive much later.
    fn send_outbox(&mut self, index: usize) {
        if self.nodes[index].faults.cut_ms > self.now_ms {
            return;
        }
        let mut delay_ms = 0;
        for command in std::mem::take(&mut self.nodes[index].process.outbox) {
            delay_ms = self.delay_ms().max(delay_ms);
            if !self.is_calm() && self.random.u8(..20) == 0 {
                let late_ms = self.random.u64(..3_000);
                self.after(
                    late_ms,
                    Event::Command(Client::Stray, Box::new(command.clone())),
                );
            }
            self.after(
                delay_ms,
                Event::Command(Client::Node(index), Box::new(command)),
            );
        }
    }
}
