//! An agent's process: the shipping `Manager`, with simulated I/O and a model of the SDK's session.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_coord::{Command, NodeSpec, ShardCommand};
use quorate_failover::{
    Group, GroupAnswer, Host, Input, Manager, Order, Outage, Output, Settings, View,
};
use quorate_types::{
    Cause, ContractVersion, DirectiveKind, FencingToken, NodeName, ReplicaDirective, Report,
    SessionKey, SetOptions, TenureId, Time,
};

use super::access::Access;
use super::servers::{set, shard};
use super::{Client, Message, SERVERS, TTL_MS, World};

pub(super) enum Directive {
    Tenure(TenureId, DirectiveKind),
    Replica(ReplicaDirective),
}

struct Session {
    key: SessionKey,
    /// What is on its way down and up, each with its arrival.
    down: VecDeque<(u64, Directive)>,
    up: VecDeque<(u64, Command)>,
    lease: Time,
    /// The lease of the newest answer to a keep-alive. It is behind the directives in `down`.
    next_lease: Option<Time>,
    /// The tenure that it holds, and whether its lease counts.
    held: Option<(TenureId, FencingToken, bool)>,
}

pub(super) struct Agent {
    life: u64,
    pub(super) frozen_until_ms: u64,
    manager: Manager,
    /// While it is to open a session: the abandoned one that it closes first.
    opening: Option<Option<SessionKey>>,
    session: Option<Session>,
    /// The host of each peer that it asks.
    peers: BTreeMap<NodeName, usize>,
    /// The host that waits for its answer, with the life and the time of that host's question.
    asker: Option<(usize, u64, Time)>,
    /// When it last sent a keep-alive, or without a session a read.
    asked_ms: u64,
    /// Whether the servers have answered since it last looked.
    has_answer: bool,
    /// The driver's order, and when the database gets it.
    order: Option<(u64, Order)>,
    /// The run that the driver is connected to.
    run: u64,
    /// The history and the number of writes at the driver's last look.
    pub(super) last_seen: Option<(u64, usize)>,
}

impl World {
    /// Replaces a host's agent, which starts at the given time.
    pub(super) fn restart_agent(&mut self, at: usize, start_ms: u64) {
        self.cluster.disconnect(Client::Agent(at));
        let (life, host) = (self.new_id(), &mut self.hosts[at]);
        let settings = Settings {
            node: host.name.clone(),
            shard: shard(),
            port: at.to_string(),
            ttl: Duration::from_millis(TTL_MS),
            busy_timeout: Duration::from_millis(2 * TTL_MS),
            host: Host {
                lock_id: Some(host.booted_ms.to_string()),
                address: Some([10, 0, 0, at as u8].into()),
            },
            interval: Duration::from_millis(30),
            seed: life,
        };
        let manager = Manager::new(settings, host.stored.clone(), host.time(start_ms));
        host.agent = Some(Agent {
            life,
            frozen_until_ms: start_ms,
            manager,
            opening: None,
            session: None,
            peers: BTreeMap::new(),
            asker: None,
            asked_ms: 0,
            has_answer: false,
            order: None,
            run: 0,
            last_seen: None,
        });
    }

    /// Whether the last loss is repaired, as an operator would see it.
    pub(super) fn has_all_votes(&self) -> bool {
        let members = self.members();
        let mut hosts = self.hosts.iter().filter(|it| members.contains(&it.name));
        hosts.all(|host| {
            let view = host
                .agent
                .as_ref()
                .map(|it| it.manager.view(host.time(self.now_ms)));
            view.is_some_and(|it| it.own.problem.is_none() && it.own.data.is_some())
                && host
                    .agent
                    .as_ref()
                    .is_some_and(|it| it.run == host.redis.run)
        })
    }

    /// A running agent's life, and what it sees.
    pub(super) fn agent_view(&self, at: usize) -> Option<(u64, View)> {
        let host = &self.hosts[at];
        let agent = host
            .agent
            .as_ref()
            .filter(|it| it.frozen_until_ms <= self.now_ms)?;
        Some((agent.life, agent.manager.view(host.time(self.now_ms))))
    }

    fn agent(&mut self, at: usize) -> &mut Agent {
        self.hosts[at]
            .agent
            .as_mut()
            .expect("each host has one from the start")
    }

    pub(super) fn deliver_messages(&mut self) {
        for (arrival_ms, from, to, message) in std::mem::take(&mut self.messages) {
            if !self.is_linked(from, to) {
                continue;
            }
            if self.now_ms < arrival_ms.max(self.agent(to).frozen_until_ms) {
                self.messages.push((arrival_ms, from, to, message));
                continue;
            }
            match message {
                Message::Question {
                    life,
                    asked_at,
                    question,
                } => {
                    self.agent(to).asker = Some((from, life, asked_at));
                    self.give(to, Input::Question(question));
                    self.step(to);
                }
                Message::Answer {
                    life,
                    asked_at,
                    status,
                } if life == self.agent(to).life => {
                    self.give(to, Input::Answer(asked_at, status));
                    self.step(to);
                }
                Message::Answer { .. } => {}
            }
        }
    }

    pub(super) fn tick_agent(&mut self, at: usize) {
        if self.now_ms < self.agent(at).frozen_until_ms {
            return;
        }
        self.drive(at);
        self.step(at);
        if self.is_linked(at, SERVERS) {
            self.tick_servers(at);
        }
    }

    fn drive(&mut self, at: usize) {
        let (now_ms, host) = (self.now_ms, &self.hosts[at]);
        let (run, is_frozen) = (
            host.redis.run,
            host.redis.run > 0 && !host.redis.runs(now_ms),
        );
        // Half of the databases that stall are only busy.
        if is_frozen && host.redis.stopped_until_ms.is_multiple_of(2) {
            self.give(at, Input::Working);
        }
        let Some((_, order)) = self
            .agent(at)
            .order
            .take_if(|(due_ms, _)| *due_ms <= now_ms && !is_frozen)
        else {
            return;
        };
        if let Some(run) = self.stranger_run(at) {
            let is_known = std::mem::replace(&mut self.agent(at).run, run) == run;
            let seen = self.ask_stranger(at, if is_known { &order } else { &Order::Observe });
            return self.give(at, Input::Result(Box::new(Ok(seen))));
        }
        let result = match std::mem::replace(&mut self.agent(at).run, run) {
            _ if run == 0 => Err(Outage::Stopped("refused".into())),
            known if known == run => Ok(self.carry_out(at, &order)),
            _ => Ok(self.carry_out(at, &Order::Observe)),
        };
        let redis = &self.hosts[at].redis;
        let seen = (redis.history, redis.writes.len());
        self.agent(at).last_seen = Some(seen);
        self.give(at, Input::Result(Box::new(result)));
    }

    fn give(&mut self, at: usize, input: Input) {
        let now = self.hosts[at].time(self.now_ms);
        self.agent(at).manager.on_input(now, input);
    }

    fn step(&mut self, at: usize) {
        if let Some(session) = &self.agent(at).session
            && let Some((_, token, counts)) = session.held
        {
            let until = if counts { session.lease } else { Time::ZERO };
            self.give(at, Input::Lease(token, until));
        }
        let now = self.hosts[at].time(self.now_ms);
        for output in self.agent(at).manager.step(now) {
            let is_routine = matches!(
                output,
                Output::Ask(_)
                    | Output::Answer(_)
                    | Output::ReadGroup
                    | Output::Order(Order::Observe)
            );
            if !is_routine {
                self.trace(|| format!("  n{at} {output:?} {:?}", self.hosts[at].redis.mode));
            }
            self.carry_out_output(at, now, output);
        }
    }

    fn carry_out_output(&mut self, at: usize, now: Time, output: Output) {
        let (arrival_ms, agent) = (self.arrival_ms(), self.agent(at));
        match output {
            Output::Store(stored) => self.hosts[at].stored = *stored,
            Output::Order(order) => agent.order = Some((arrival_ms, order)),
            Output::Dial(node, url) => {
                agent.peers.insert(node, url.parse().expect("a host"));
            }
            Output::HangUp(node) => drop(agent.peers.remove(&node)),
            Output::Ask(question) => {
                let (life, asked_at) = (agent.life, now);
                for to in Vec::from_iter(agent.peers.values().copied()) {
                    let message = Message::Question {
                        life,
                        asked_at,
                        question,
                    };
                    let arrival_ms = self.arrival_ms();
                    self.messages.push((arrival_ms, at, to, message));
                }
            }
            Output::Answer(status) => {
                let (to, life, asked_at) = agent.asker.take().expect("it was asked");
                let message = Message::Answer {
                    life,
                    asked_at,
                    status,
                };
                self.messages.push((arrival_ms, at, to, message));
            }
            Output::ReadGroup => agent.asked_ms = 0,
            Output::OpenSession { abandoned } => agent.opening = Some(abandoned),
            Output::CloseSession => self.close_session(at),
            Output::Exit { .. } | Output::Withdraw => unreachable!("no agent is told to stop"),
            Output::Report(_) | Output::Release(..) | Output::Decline(_) | Output::Suspect(_) => {
                if let Some(session) = &mut agent.session
                    && let Some(command) = session.command_of(output)
                {
                    session.up.push_back((arrival_ms, command));
                }
            }
        }
    }

    fn close_session(&mut self, at: usize) {
        self.agent(at).opening = None;
        if let Some(Session { key: session, .. }) = self.agent(at).session.take()
            && self.is_linked(at, SERVERS)
            && self.access() == Access::Granted
        {
            self.cluster
                .propose(Client::Agent(at), Command::CloseSession { session });
        }
    }

    fn open_session(&mut self, at: usize) {
        let node = Some(NodeSpec {
            name: self.hosts[at].name.clone(),
            labels: [].into(),
            weight: 1,
            max_tenures: 0,
            max_preparing: 0,
            contract_min: ContractVersion(1),
            contract_max: ContractVersion(1),
        });
        let ttl_ms = TTL_MS;
        self.cluster
            .propose(Client::Agent(at), Command::OpenSession { ttl_ms, node });
    }

    pub(super) fn on_opened(&mut self, at: usize, key: SessionKey) {
        let host = ShardCommand::HostReplicas {
            session: key,
            set: set(),
            stored: Vec::new(),
        };
        let (now_ms, agent) = (self.now_ms, self.agent(at));
        // An attempt that was given up leaves its session to expire.
        if agent.opening.take().is_none() {
            return;
        }
        agent.asked_ms = 0;
        agent.session = Some(Session {
            key,
            down: VecDeque::new(),
            up: [(now_ms, Command::Shards(host))].into(),
            lease: Time::ZERO,
            next_lease: None,
            held: None,
        });
        self.give(at, Input::Opened(key));
    }

    /// A keep-alive is answered. Its number is the time at which it was sent.
    pub(super) fn on_kept_alive(&mut self, at: usize, key: SessionKey, sent_ms: u64) {
        let lease = self.hosts[at].time(sent_ms) + Duration::from_millis(TTL_MS * 99 / 100);
        let agent = self.agent(at);
        agent.has_answer = true;
        if let Some(session) = agent.session.as_mut().filter(|session| session.key == key) {
            session.next_lease = session.next_lease.max(Some(lease));
        }
    }

    pub(super) fn on_read(&mut self, at: usize) {
        self.agent(at).has_answer = true;
    }

    pub(super) fn send_down(&mut self, to: SessionKey, directive: Directive) {
        let arrival_ms = self.arrival_ms();
        let agents = self.hosts.iter_mut().filter_map(|host| host.agent.as_mut());
        let mut sessions = agents.filter_map(|agent| agent.session.as_mut());
        if let Some(session) = sessions.find(|session| session.key == to) {
            session.down.push_back((arrival_ms, directive));
        }
    }

    /// Any answer of the servers stands for a read of the group.
    fn read_group(&mut self, at: usize) {
        let (access, session) = (self.access(), self.agent(at).session.as_ref());
        let confirmed_until = session.map_or(Time::ZERO, |session| session.lease);
        let answer = match access {
            Access::Granted | Access::ViewOnly => GroupAnswer::Found(Box::new(self.group())),
            Access::NewPassword | Access::UserRemoved => {
                GroupAnswer::LoginFailed { confirmed_until }
            }
            Access::RoleRevoked => GroupAnswer::Denied,
        };
        self.give(at, Input::Group(answer));
        if access == Access::ViewOnly {
            self.give(at, Input::Denied);
        }
    }

    fn group(&self) -> Group {
        let state = self.cluster.state();
        let group = state.group(&shard()).expect("it is never deleted");
        let contenders = group.contenders.iter().filter_map(|(session, contender)| {
            let node = state.session(*session)?.node.clone()?;
            Some((node, contender.configuration.endpoints.clone()))
        });
        let mut options = SetOptions::default();
        options.first_primary = Some(self.hosts[0].name.clone());
        Group {
            options,
            tenure: group.tenure_key().map(|tenure| (tenure, group.token_last)),
            contenders: contenders.collect(),
        }
    }

    fn tick_servers(&mut self, at: usize) {
        if std::mem::take(&mut self.agent(at).has_answer) {
            self.read_group(at);
        }
        let (now_ms, access, client) = (self.now_ms, self.access(), Client::Agent(at));
        let agent = self.agent(at);
        let (is_due, opening) = (now_ms >= agent.asked_ms + TTL_MS / 4, agent.opening);
        // A session that is denied keeps trying in silence.
        if agent.session.is_some() && access.keeps_sessions() {
            return self.tick_session(at, is_due);
        }
        if is_due {
            agent.asked_ms = now_ms;
            self.cluster.read(client);
        }
        let may_open = access == Access::Granted && self.cluster.is_idle(client);
        let Some(abandoned) = opening.filter(|_| may_open) else {
            return;
        };
        let state = self.cluster.state();
        if let Some(session) = abandoned.filter(|key| state.session(key.id).is_some()) {
            self.cluster
                .propose(client, Command::CloseSession { session });
            self.count("sessions closed by a restarted agent");
        } else if (state.node(&self.hosts[at].name)).is_none_or(|node| node.session.is_none()) {
            self.open_session(at);
        }
    }

    fn tick_session(&mut self, at: usize, is_due: bool) {
        let (now_ms, client) = (self.now_ms, Client::Agent(at));
        let agent = self.hosts[at].agent.as_mut().expect("it has a session");
        let session = agent.session.as_mut().expect("the caller has checked it");
        if self.cluster.state().session(session.key.id).is_none() {
            if let Some((_, token, _)) = agent.session.take().and_then(|session| session.held) {
                self.give(at, Input::Expired(token));
                self.step(at);
            }
            self.give(at, Input::SessionLost);
            return self.step(at);
        }
        let command = session.up.pop_front_if(|(due_ms, _)| *due_ms <= now_ms);
        let directive = session.down.pop_front_if(|(due_ms, _)| *due_ms <= now_ms);
        // As in the SDK, an answer counts only once all earlier directives are known.
        if session.down.is_empty() && directive.is_none() {
            session.lease = session
                .lease
                .max(session.next_lease.take().unwrap_or(Time::ZERO));
            if is_due {
                agent.asked_ms = now_ms;
                self.cluster.keep_alive(client, session.key, now_ms);
            }
        }
        match command {
            Some((_, host @ Command::Shards(ShardCommand::HostReplicas { .. }))) => {
                self.cluster.propose_valid(client, host);
            }
            Some((_, report)) => self.cluster.propose(client, report),
            None => {}
        }
        if let Some((_, directive)) = directive {
            if let Some(input) = session.input_of(directive) {
                self.give(at, input);
            }
            self.step(at);
        }
    }
}

impl Session {
    fn input_of(&mut self, directive: Directive) -> Option<Input> {
        let (tenure, kind) = match directive {
            Directive::Tenure(tenure, kind) => (tenure, kind),
            Directive::Replica(directive) => return Some(Input::Directive(directive)),
        };
        let held = self.held.as_mut().filter(|held| held.0 == tenure);
        Some(match (kind, held) {
            (DirectiveKind::Poll { token, .. }, _) => Input::Poll(tenure, token),
            (DirectiveKind::Activate { token, .. }, _) => {
                self.held = Some((tenure, token, true));
                return None;
            }
            (DirectiveKind::Drain { successor, .. }, Some(held)) => {
                Input::Handover(held.1, successor)
            }
            (DirectiveKind::Continue, Some(held)) => Input::Continue(held.1),
            (DirectiveKind::Revoke, Some(held)) => {
                held.2 = false;
                Input::Revoked(held.1)
            }
            (DirectiveKind::Ended { cause }, Some(_)) => match (cause, self.held.take()?.1) {
                (Cause::Expired, token) => Input::Expired(token),
                (_, token) => Input::Ended(token),
            },
            _ => return None,
        })
    }

    fn command_of(&self, output: Output) -> Option<Command> {
        let session = self.key;
        let (token, report) = match output {
            Output::Report(report) => {
                let reports = vec![report];
                return Some(Command::Shards(ShardCommand::Report { session, reports }));
            }
            Output::Suspect(tenure) => {
                let reason = "out of reach".into();
                return Some(Command::ReportFaulty {
                    session,
                    tenure,
                    reason,
                });
            }
            Output::Release(token, position) => (token, Report::Released { position }),
            Output::Decline(token) => (token, Report::Declined),
            _ => return None,
        };
        let (tenure, ..) = self.held.clone().filter(|held| held.1 == token)?;
        let reports = vec![(tenure, report)];
        Some(Command::Report { session, reports })
    }
}
