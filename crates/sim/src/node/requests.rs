//! A node's requests: opening and closing sessions, standing, and retries under the same key.

use super::*;

impl World {
    /// Stands in all groups. Those that do not exist yet are refused one by one.
    pub(super) fn stand(&mut self, node: usize) {
        self.stand_in(node, 0..self.groups.len());
    }

    /// Stands in these groups, except for shards that the node has not loaded.
    pub(super) fn stand_in(&mut self, node: usize, groups: std::ops::Range<usize>) {
        let this = &self.nodes[node];
        let groups: Vec<_> = groups
            .filter(|at| self.may_contend(node, *at))
            .map(|at| {
                let spec = ContenderSpec {
                    priority: this.priorities.get(&at).copied().unwrap_or(0),
                    ..ContenderSpec::default()
                };
                (self.groups[at].clone(), spec)
            })
            .collect();
        if let Some(session) = this.session.filter(|_| !groups.is_empty()) {
            self.nodes[node]
                .wants
                .push_back(Command::Contend { session, groups });
        }
    }

    pub(super) fn open(&mut self, node: usize) {
        let id = RequestId(self.random.u128(..));
        let this = &mut self.nodes[node];
        let key = RequestKey::Caller(id);
        let command = Command::OpenSession {
            ttl_ms: this.ttl_ms,
            node: Some(this.spec.clone()),
        };
        this.tag += 1;
        this.outstanding = Some(Outstanding {
            tag: this.tag,
            proposal: proposal(key, trace_of(&key), command),
            sent_at: Time::ZERO,
        });
        self.connect(node);
        self.send_outstanding(node);
    }

    /// Opens a new stream, usually to another server.
    pub(super) fn connect(&mut self, node: usize) {
        self.stream_next += 1;
        let server = self.random.usize(..self.servers.len());
        let server = self.serving_from(server);
        let reading = self.nodes[node].clock.reading(self.now);
        let this = &mut self.nodes[node];
        this.server = server;
        this.stream = self.stream_next;
        this.heard_at = reading;
        let (sender, session) = (this.sender(), this.session);
        self.send_up(sender, server, Up::Attach { session });
    }

    pub(super) fn send_outstanding(&mut self, node: usize) {
        let reading = self.nodes[node].clock.reading(self.now);
        if self.nodes[node].stream == 0 {
            self.connect(node);
        }
        let this = &mut self.nodes[node];
        let Some(outstanding) = &mut this.outstanding else {
            return;
        };
        outstanding.sent_at = reading;
        let message = Up::Ask {
            tag: outstanding.tag,
            request: Request::Propose(Box::new(outstanding.proposal.clone())),
        };
        let (sender, server) = (this.sender(), this.server);
        self.send_up(sender, server, message);
    }

    /// Sends the next request unless one is pending, since a session has one at a time. Waiting
    /// reports are sent together.
    pub(super) fn next_request(&mut self, node: usize) {
        let this = &mut self.nodes[node];
        let Some(session) = this.session else { return };
        if this.outstanding.is_some() {
            return;
        }
        let Some(mut command) = this.wants.pop_front() else {
            return;
        };
        if let Command::Report { reports, .. } = &mut command {
            while let Some(Command::Report { reports: more, .. }) = this.wants.front_mut() {
                reports.append(more);
                this.wants.pop_front();
            }
        }
        this.request_seq += 1;
        this.tag += 1;
        let key = RequestKey::Session {
            session,
            seq: this.request_seq,
        };
        this.outstanding = Some(Outstanding {
            tag: this.tag,
            proposal: proposal(key, trace_of(&key), command),
            sent_at: Time::ZERO,
        });
        self.send_outstanding(node);
    }

    pub(super) fn close(&mut self, node: usize) {
        let this = &mut self.nodes[node];
        let Some(session) = this.session else { return };
        this.closing = true;
        this.lease.close();
        this.wants.clear();
        this.wants.push_back(Command::CloseSession { session });
        self.on_lease_changed(node);
    }

    /// Drops everything that belongs to the session.
    pub(super) fn forget_session(&mut self, node: usize) {
        let this = &mut self.nodes[node];
        if let Some(session) = this.session.take() {
            self.checkers.sessions.on_abandoned(session);
        }
        this.lease.session_gone();
        this.lease.poll(Time::ZERO);
        this.work.clear();
        this.batch.clear();
        this.host.forget_session();
        this.closing = false;
        this.wants.clear();
        this.outstanding = None;
        this.stream = 0;
        let (now, process) = (self.now, this.process());
        for tenure in std::mem::take(&mut this.believed) {
            // This only ends a belief, so it cannot overlap with another one.
            let verdict = self.checkers.beliefs.on_belief(now, process, &tenure, now);
            self.judge(verdict);
        }
    }

    pub(super) fn on_request_answered(&mut self, node: usize, tag: u64, response: Response) {
        let this = &mut self.nodes[node];
        let Some(outstanding) = this
            .outstanding
            .take_if(|outstanding| outstanding.tag == tag)
        else {
            return;
        };
        match response {
            Response::Applied { outcome, index } => {
                self.stats.operations += 1;
                let trace = outstanding.proposal.trace;
                let verdict =
                    self.checkers
                        .acknowledged
                        .on_acknowledged(index, trace, &self.checkers.log);
                self.judge(verdict);
                self.on_outcome(node, &outstanding.proposal, outcome);
            }
            // Refused, or unknown whether applied: ask again under the same key.
            _ => {
                this.outstanding = Some(outstanding);
                let (life, wait) = (this.life, Duration::from_millis(self.random.u64(20..300)));
                let at = self.now + wait;
                self.at(
                    at,
                    Event::Node {
                        node,
                        life,
                        timer: Timer::Resend { tag },
                    },
                );
            }
        }
    }

    pub(super) fn on_outcome(&mut self, node: usize, asked: &Proposal, outcome: Outcome) {
        let drift = self.setup.drift;
        let this = &mut self.nodes[node];
        match (&asked.command, outcome) {
            (Command::OpenSession { .. }, Ok(Reply::SessionOpened { session, .. })) => {
                this.session = Some(session);
                this.kept_at = self.now;
                this.lease = Lease::new(drift);
                this.request_seq = 0;
                self.connect(node);
                self.stand(node);
                let reading = self.nodes[node].clock.reading(self.now);
                self.keep_alive(node, session, reading);
            }
            // The old session must end first. The next beat asks again.
            (Command::OpenSession { .. }, _) => {}
            (Command::HostShards { .. }, Ok(_)) => self.on_hosting(node),
            (Command::CloseSession { .. }, _) => self.forget_session(node),
            (_, Err(Rejection::UnknownSession { .. })) => self.forget_session(node),
            (_, Err(rejection @ Rejection::RequestOutOfOrder { .. })) => {
                self.judge(Err(Violation {
                    checker: "exactly_once",
                    guarantee: "retries: deduplicated by (session, sequence) (protocol, section 7)",
                    what: format!(
                        "n{node} sent {:?} in order, but was refused: {rejection}",
                        asked.request
                    ),
                }));
            }
            _ => {}
        }
    }
}
