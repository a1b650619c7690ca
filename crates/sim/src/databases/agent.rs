//! An agent's process: the shipping `Manager`, with a simple session and simulated I/O.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_coord::{Command, NodeSpec, ShardCommand};
use quorate_failover::{Host, Manager, Order, Outage, Output, SetOptions, Settings, View};
use quorate_types::{
    ContractVersion, DirectiveKind, FencingToken, ReplicaDirective, Report, SessionKey, TenureId,
    Time,
};

use super::servers::{set, shard};
use super::{Client, HOSTS, Message, SERVERS, TTL_MS, World};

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
    session: Option<Session>,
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
            session: None,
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
            let now = self.hosts[to].time(self.now_ms);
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
                    let status = Box::new(self.agent(to).manager.on_question(now, question));
                    self.step(to);
                    let answer = (
                        self.arrival_ms(),
                        to,
                        from,
                        Message::Answer {
                            life,
                            asked_at,
                            status,
                        },
                    );
                    self.messages.push(answer);
                }
                Message::Answer {
                    life,
                    asked_at,
                    status,
                } if life == self.agent(to).life => {
                    self.agent(to).manager.on_answer(asked_at, *status);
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
            self.tick_session(at);
        }
    }

    fn drive(&mut self, at: usize) {
        let (now_ms, host) = (self.now_ms, &self.hosts[at]);
        let (now, run, is_frozen) = (
            host.time(now_ms),
            host.redis.run,
            host.redis.run > 0 && !host.redis.runs(now_ms),
        );
        // Half of the databases that stall are only busy.
        if is_frozen && host.redis.stopped_until_ms.is_multiple_of(2) {
            self.agent(at).manager.on_work(now);
        }
        let Some((_, order)) = self
            .agent(at)
            .order
            .take_if(|(due_ms, _)| *due_ms <= now_ms && !is_frozen)
        else {
            return;
        };
        let result = match std::mem::replace(&mut self.agent(at).run, run) {
            _ if run == 0 => Err(Outage::Stopped("refused".into())),
            known if known == run => Ok(self.carry_out(at, &order)),
            _ => Ok(self.carry_out(at, &Order::Observe)),
        };
        let redis = &self.hosts[at].redis;
        let seen = (redis.history, redis.writes.len());
        self.agent(at).last_seen = Some(seen);
        self.agent(at).manager.on_result(now, result);
    }

    fn step(&mut self, at: usize) {
        let options = SetOptions {
            first_primary: Some(self.hosts[0].name.clone()),
            ..SetOptions::default()
        };
        let (now, agent) = (self.hosts[at].time(self.now_ms), self.agent(at));
        if let Some(Session {
            held: Some((_, token, counts)),
            lease,
            ..
        }) = &agent.session
        {
            agent
                .manager
                .on_lease(*token, if *counts { *lease } else { Time::ZERO });
        }
        agent.manager.on_settings(options);
        for output in agent.manager.step(now) {
            if !matches!(output, Output::Ask(_) | Output::Order(Order::Observe)) {
                self.trace(|| format!("  n{at} {output:?} {:?}", self.hosts[at].redis.mode));
            }
            self.carry_out_output(at, now, output);
        }
        let agent = self.agent(at);
        if !agent.manager.wants_session(now)
            && let Some(session) = agent.session.take()
        {
            agent.manager.on_unassigned(now);
            if self.is_linked(at, SERVERS) {
                let session = session.key;
                self.cluster
                    .propose(Client::Agent(at), Command::CloseSession { session });
            }
        }
    }

    fn carry_out_output(&mut self, at: usize, now: Time, output: Output) {
        let (arrival_ms, life) = (self.arrival_ms(), self.agent(at).life);
        let (token, report) = match output {
            Output::Store(stored) => return self.hosts[at].stored = *stored,
            Output::Order(order) => return self.agent(at).order = Some((arrival_ms, order)),
            Output::Ask(question) => {
                for to in (0..HOSTS).filter(|it| *it != at) {
                    let message = (
                        self.arrival_ms(),
                        at,
                        to,
                        Message::Question {
                            life,
                            asked_at: now,
                            question,
                        },
                    );
                    self.messages.push(message);
                }
                return;
            }
            Output::Report(report) => {
                if let Some(session) = &mut self.agent(at).session {
                    let report = ShardCommand::Report {
                        session: session.key,
                        reports: vec![report],
                    };
                    session.up.push_back((arrival_ms, Command::Shards(report)));
                }
                return;
            }
            Output::Release(token, position) => (token, Report::Released { position }),
            Output::Decline(token) => (token, Report::Declined),
            Output::Suspect(token) => return self.report_faulty(at, token, arrival_ms),
            Output::Withdraw => unreachable!("no agent is told to stop"),
        };
        if let Some(session) = &mut self.agent(at).session
            && let Some((tenure, ..)) = session.held.clone().filter(|it| it.1 == token)
        {
            let report = Command::Report {
                session: session.key,
                reports: vec![(tenure, report)],
            };
            session.up.push_back((arrival_ms, report));
        }
    }

    fn report_faulty(&mut self, at: usize, token: FencingToken, arrival_ms: u64) {
        let group = self.cluster.state().group(&shard());
        let tenure = group.filter(|group| group.token_last == token);
        if let Some(tenure) = tenure.and_then(|group| group.tenure_key())
            && let Some(session) = &mut self.agent(at).session
        {
            let report = Command::ReportFaulty {
                session: session.key,
                tenure,
                reason: "out of reach".into(),
            };
            session.up.push_back((arrival_ms, report));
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
        agent.asked_ms = 0;
        agent.manager.on_opened(key);
        agent.session = Some(Session {
            key,
            down: VecDeque::new(),
            up: [(now_ms, Command::Shards(host))].into(),
            lease: Time::ZERO,
            next_lease: None,
            held: None,
        });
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

    fn tick_session(&mut self, at: usize) {
        let (now_ms, now) = (self.now_ms, self.hosts[at].time(self.now_ms));
        let (client, host) = (Client::Agent(at), &mut self.hosts[at]);
        let agent = host
            .agent
            .as_mut()
            .expect("each host has one from the start");
        if std::mem::take(&mut agent.has_answer) {
            agent.manager.on_contact(now);
        }
        let (state, is_due) = (self.cluster.state(), now_ms >= agent.asked_ms + TTL_MS / 4);
        let Some(session) = &mut agent.session else {
            let is_free = (state.node(&host.name)).is_none_or(|node| node.session.is_none());
            let abandoned = agent.manager.abandoned_session();
            let abandoned = abandoned.filter(|key| state.session(key.id).is_some());
            if is_due {
                agent.asked_ms = now_ms;
                self.cluster.read(client);
            }
            if !agent.manager.wants_session(now) || !self.cluster.is_idle(client) {
                return;
            }
            if let Some(session) = abandoned {
                self.cluster
                    .propose(client, Command::CloseSession { session });
                self.count("sessions closed by a restarted agent");
            } else if is_free {
                self.open_session(at);
            }
            return;
        };
        if state.session(session.key.id).is_none() {
            agent.session = None;
            agent.manager.on_session_lost(now);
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
            agent.on_directive(now, directive);
            self.step(at);
        }
    }
}

impl Agent {
    fn on_directive(&mut self, now: Time, directive: Directive) {
        let (manager, session) = (
            &mut self.manager,
            self.session.as_mut().expect("it came by one"),
        );
        let (tenure, kind) = match directive {
            Directive::Tenure(tenure, kind) => (tenure, kind),
            Directive::Replica(ReplicaDirective::Host(it)) => {
                return manager.on_assignment(now, *it);
            }
            Directive::Replica(ReplicaDirective::Delete(it)) => {
                return manager.on_deleted(now, it.id);
            }
            Directive::Replica(_) => return,
        };
        match (kind, session.held.as_mut().filter(|it| it.0 == tenure)) {
            (DirectiveKind::Poll { token, .. }, _) => manager.on_poll(now, tenure, token),
            (DirectiveKind::Activate { token, .. }, _) => {
                session.held = Some((tenure, token, true));
            }
            (DirectiveKind::Drain { successor, .. }, Some(held)) => {
                manager.on_handover(now, held.1, successor);
            }
            (DirectiveKind::Continue, Some(held)) => manager.on_continue(held.1),
            (DirectiveKind::Revoke, Some(held)) => {
                held.2 = false;
                manager.on_revoked(now, held.1);
            }
            (DirectiveKind::Ended { .. }, Some(held)) => {
                manager.on_ended(now, held.1);
                session.held = None;
            }
            _ => {}
        }
    }
}
