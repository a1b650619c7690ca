//! A host with a service and an agent. A restart kills the service, whose session lingers, and is
//! reported before the service is back. A service that is down may open sessions and crash again.

use std::collections::BTreeSet;

use quorate_coord::{Command, NodeSpec, OperationCommand, Outcome, Reply, State};
use quorate_types::{
    ContenderSpec, ContractVersion, NodeHealth, NodeName, OperationNumber, Part, Phase, Position,
    Report, Revision, SessionKey, StepOrder, StepOutcome,
};

use super::operator::SETTLE_MS;
use super::{Client, TICK_MS, TTL_MS, World, broken, groups};
use crate::checkers::Verdict;
use crate::cluster::Committed;

const HEALTH_INTERVAL_MS: u64 = 500;
const KEEP_ALIVE_MS: u64 = 3 * TICK_MS;
/// A failure that is younger need not be known: a TTL, and the ticks around it.
const DETECTION_MS: u64 = TTL_MS + 3 * TICK_MS;

/// A service that is really down.
#[derive(Clone, Copy, Debug)]
pub(super) struct Downtime {
    pub(super) since_ms: u64,
    /// From when operations have to know without asking.
    pub(super) known_from_ms: u64,
    pub(super) until_ms: u64,
    pub(super) is_by_step: bool,
    /// Whether it keeps starting meanwhile, and crashes before it serves.
    is_looping: bool,
}

/// A follower that is going to fail as soon as the servers can know it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    /// Its health command fails first.
    Reported,
    /// Its agent closes this session first, as in a reboot.
    WithoutAgent(SessionKey),
}

#[derive(Debug)]
struct Agent {
    session: SessionKey,
    /// Its last result, and the revision after which it has checked.
    offered: Option<(NodeHealth, Revision)>,
    /// The order that it works on, and when the command ends.
    running: Option<(StepOrder, u64)>,
    /// The last order whose end it has reported.
    ended: Option<StepOrder>,
}

#[derive(Debug)]
pub(super) struct Host {
    pub(super) name: NodeName,
    pub(super) zone: &'static str,
    pub(super) down: Option<Downtime>,
    /// When the version that a step has installed crashes.
    crashes_at_ms: Option<u64>,
    announced: Option<Failure>,
    /// Its service lags behind the leader until this time.
    lags_until_ms: u64,
    /// Whether its health command fails while it lags.
    shows_lag: bool,
    /// Its service has restarted without data, and its health command fails until this time.
    empty_until_ms: u64,
    /// Its health command hangs until this time, unless the service is down.
    unchecked_until_ms: u64,
    /// Its health command fails until this time, although its service keeps its session.
    pub(super) sick_until_ms: u64,
    /// Its service keeps its session, and follows no directive.
    pub(super) hangs: bool,
    session: Option<SessionKey>,
    agent: Option<Agent>,
    agent_down_until_ms: u64,
    pub(super) is_gone: bool,
    /// The steps whose effect is on its disk.
    pub(super) effects: BTreeSet<(OperationNumber, u32)>,
}

impl Host {
    pub(super) fn new(index: usize) -> Self {
        Self {
            name: NodeName::new(&format!("n{index}")).expect("a short name"),
            zone: ["a", "b"][index % 2],
            down: None,
            crashes_at_ms: None,
            announced: None,
            lags_until_ms: 0,
            shows_lag: false,
            empty_until_ms: 0,
            unchecked_until_ms: 0,
            sick_until_ms: 0,
            hangs: false,
            session: None,
            agent: None,
            agent_down_until_ms: 0,
            is_gone: false,
            effects: BTreeSet::new(),
        }
    }

    pub(super) fn runs_a_step(&self) -> bool {
        self.agent.iter().any(|agent| agent.running.is_some())
    }

    pub(super) fn runs_empty(&self, now_ms: u64) -> bool {
        self.session.is_some() && self.empty_until_ms > now_ms
    }

    /// Servers without a leader detect nothing, and a new leader counts each TTL anew. So the
    /// detection of a failure that was too young to be known begins again.
    pub(super) fn restart_detection(&mut self, now_ms: u64, disturbed_ms: u64) {
        let is_young = |down: &&mut Downtime| down.known_from_ms.saturating_add(TICK_MS) > now_ms;
        if let Some(down) = self.down.as_mut().filter(is_young) {
            down.known_from_ms = down.known_from_ms.max(disturbed_ms + DETECTION_MS);
        }
    }

    /// No step accounts for the service any more, so the servers have to find out about it anew.
    pub(super) fn forget_cause(&mut self, detected_ms: u64) {
        if let Some(down) = &mut self.down {
            down.known_from_ms = detected_ms;
        }
    }
}

fn down_health() -> NodeHealth {
    NodeHealth::Failing("down".into())
}

impl World {
    pub(super) fn sees_services(&self) -> bool {
        self.has_sessions || self.has_health
    }

    /// From when the servers must know of a service that fails at this moment.
    pub(super) fn detected_ms(&self) -> u64 {
        if self.sees_services() {
            self.now_ms + DETECTION_MS
        } else {
            u64::MAX
        }
    }

    pub(super) fn tick_host(&mut self, at: usize) -> Verdict {
        let now_ms = self.now_ms;
        if self.has_sidecars {
            self.trouble_follower(at);
            self.tick_service(at);
            return self.tick_agent(at);
        }
        self.note_relapse(at);
        let crashes = self.hosts[at]
            .crashes_at_ms
            .take_if(|ms| *ms <= now_ms)
            .is_some();
        if crashes {
            self.count("services that crash after their step");
        }
        let is_untimely = self.is_beside_handover(at) && self.strikes(100);
        if is_untimely {
            self.count("services that fail during a handover");
        }
        if crashes || is_untimely || self.strikes(400) {
            let until_ms = now_ms + self.random.u64(..8_000);
            self.stop_service(at, self.detected_ms(), until_ms);
        }
        if self.has_health && self.strikes(600) {
            self.restart_empty(at);
        }
        if self.has_health && self.leads(at, &[]) && self.strikes(600) {
            self.count("hosts that fall sick");
            self.hosts[at].sick_until_ms = now_ms + self.random.u64(..20_000);
        }
        let group = self.state().group(&groups()[0]);
        let named = group.and_then(|group| group.pending.as_ref()?.to.as_ref());
        // An order must not force a handover when no successor has data.
        if named == Some(&self.hosts[at].name) && self.strikes(20) {
            (0..self.hosts.len()).for_each(|host| self.restart_empty(host));
        }
        let is_lost = self.strikes(8_000);
        if is_lost || self.strikes(400) {
            self.trace(|| format!("n{at} loses its agent; for good: {is_lost}"));
            self.stop_agent(at);
            self.hosts[at].agent_down_until_ms = now_ms + self.random.u64(..6_000);
        }
        if is_lost {
            self.hosts[at].is_gone = true;
            self.stop_service(at, self.detected_ms(), u64::MAX);
        }
        if self.hosts[at].is_gone {
            return Ok(());
        }
        self.tick_service(at);
        self.tick_agent(at)
    }

    fn stop_agent(&mut self, at: usize) -> Option<SessionKey> {
        if self.hosts[at].runs_a_step() {
            self.count("steps interrupted");
        }
        self.cluster.disconnect(Client::Agent(at));
        self.hosts[at].agent.take().map(|agent| agent.session)
    }

    /// A follower closes its session and opens the next one sooner than its agent can notice.
    fn restart_empty(&mut self, at: usize) {
        if let Some(session) = self.hosts[at].session.filter(|_| !self.leads(at, &[])) {
            self.trace(|| format!("n{at} restarts empty"));
            self.count("services that restart empty");
            self.cluster
                .propose_valid(Client::Service(at), Command::CloseSession { session });
            self.hosts[at].session = None;
            self.hosts[at].empty_until_ms = self.now_ms + self.random.u64(..4_000);
            self.hosts[at].unchecked_until_ms = self.now_ms + self.random.u64(..2_000);
        }
    }

    /// Makes followers lag or fail. The servers hear of a failure before the next handover, so the
    /// group must keep a leader.
    fn trouble_follower(&mut self, at: usize) {
        let name = groups()[1].to_string();
        if self.leads(at, std::slice::from_ref(&name)) {
            self.hosts[at].lags_until_ms = 0;
            if self.strikes(100) {
                self.count("followers that lag");
                let until_ms = self.now_ms + self.random.u64(..8_000);
                for (_, host) in (self.hosts.iter_mut().enumerate()).filter(|(it, _)| *it != at) {
                    (host.lags_until_ms, host.shows_lag) = (until_ms, self.random.u8(..4) == 0);
                }
            }
        } else if self.strikes(600) && self.freshest().phase == Phase::Active {
            if let Some(agent) = self.hosts[at].agent.as_mut().filter(|_| self.random.bool()) {
                agent.offered = None;
                self.hosts[at].announced = Some(Failure::Reported);
                return self.offer(at);
            }
            self.hosts[at].agent_down_until_ms = self.now_ms + self.random.u64(..8_000);
            if let Some(session) = self.stop_agent(at) {
                self.hosts[at].announced = Some(Failure::WithoutAgent(session));
                self.cluster
                    .propose_valid(Client::Agent(at), Command::CloseSession { session });
            }
        }
    }

    /// Stops the followers of whose failure the servers have just learnt, unless a handover has
    /// begun meanwhile. `committed` is the entry that may have told them.
    pub(super) fn fail_announced(&mut self, committed: &Committed) {
        for at in 0..self.hosts.len() {
            let is_known = match (self.hosts[at].announced, committed.accepted()) {
                (Some(Failure::WithoutAgent(session)), _) => {
                    self.state().session(session.id).is_none()
                }
                (
                    Some(Failure::Reported),
                    Some(Command::Operations(OperationCommand::Offer { node, health, .. })),
                ) => *node == self.hosts[at].name && *health == down_health(),
                _ => false,
            };
            let Some(failure) = self.hosts[at].announced.take_if(|_| is_known) else {
                continue;
            };
            let follows = !self.leads(at, &[groups()[1].to_string()]);
            if self.freshest().phase != Phase::Active || !follows {
                continue;
            }
            if self.freshest().pending.is_some() {
                self.count("followers that fail before a handover");
            }
            if failure != Failure::Reported {
                self.count("followers that fail without their agent");
            }
            let until_ms = self.now_ms + self.random.u64(..8_000);
            self.stop_service(at, self.detected_ms(), until_ms);
        }
    }

    /// Nothing forces a handover, so no leader may be stopped for an empty host, or replaced by one.
    /// Where sessions never end, none may be replaced by a host that is down.
    pub(super) fn check_successor(&mut self, before: &State) -> Verdict {
        let holder = |state: &State| state.group(&groups()[0])?.holder();
        let host = |session| {
            self.hosts
                .iter()
                .find(|it| it.session.map(|it| it.id) == session)
        };
        let successor = |state: &State| {
            let tenure = state.group(&groups()[0])?.tenure.as_ref()?;
            Some(tenure.successor.as_ref()?.session)
        };
        let chosen = successor(self.state()).filter(|_| successor(before).is_none());
        if let Some(to) = chosen
            .and(host(chosen))
            .filter(|to| to.runs_empty(self.now_ms))
        {
            let what = format!("a handover to {} begins, which is empty", to.name);
            return broken("handovers_keep_data", what);
        }
        let (old, new) = (holder(before), holder(self.state()));
        let (Some(from), Some(to)) = (old.and(host(old)), new.and(host(new))) else {
            return Ok(());
        };
        if old != new && to.empty_until_ms > self.now_ms {
            let what = format!("{} hands over to {}, which is empty", from.name, to.name);
            return broken("handovers_keep_data", what);
        }
        if self.has_sidecars && old != new {
            if to.down.is_some() {
                let what = format!("{} hands over to {}, which is down", from.name, to.name);
                return broken("steps_leave_a_leader", what);
            }
            self.count("successors of handovers");
        }
        Ok(())
    }

    fn stop_service(&mut self, at: usize, known_from_ms: u64, until_ms: u64) {
        self.trace(|| format!("n{at} is down until {until_ms}"));
        let is_by_step = known_from_ms == self.now_ms;
        let host = &mut self.hosts[at];
        let known_from_ms = host
            .down
            .map_or(known_from_ms, |it| it.known_from_ms.min(known_from_ms));
        host.down = Some(Downtime {
            since_ms: (host.down).map_or(self.cluster.now_ms(), |down| down.since_ms),
            is_by_step: is_by_step || host.down.is_some_and(|down| down.is_by_step),
            known_from_ms,
            until_ms,
            is_looping: !self.has_sidecars && until_ms < u64::MAX && self.random.u8(..4) == 0,
        });
        if !self.has_sidecars {
            host.session = None;
            self.cluster.disconnect(Client::Service(at));
        }
    }

    pub(super) fn on_answer(&mut self, client: Client, outcome: &Outcome) {
        match (client, outcome) {
            (Client::Service(at), Ok(Reply::SessionOpened { session, .. })) => {
                self.start_service(at, *session);
            }
            (Client::Agent(at), Ok(Reply::SessionOpened { session, .. })) => {
                self.hosts[at].agent = Some(Agent {
                    session: *session,
                    offered: None,
                    running: None,
                    ended: None,
                });
                self.offer(at);
            }
            // The offer may be refused while the last agent's session lingers.
            (Client::Agent(at), Err(_)) => {
                if let Some(agent) = &mut self.hosts[at].agent {
                    agent.offered = None;
                }
            }
            _ => {}
        }
    }

    /// Asks for a session, unless the client still waits for an answer.
    fn open(&mut self, client: Client, node: Option<NodeSpec>) {
        if self.cluster.is_idle(client) {
            let ttl_ms = TTL_MS;
            self.cluster
                .propose(client, Command::OpenSession { ttl_ms, node });
        }
    }

    fn keep_alive(&mut self, client: Client, session: SessionKey) {
        if self.now_ms.is_multiple_of(KEEP_ALIVE_MS) {
            self.cluster.keep_alive(client, session, self.now_ms);
        }
    }

    fn tick_service(&mut self, at: usize) {
        let down = self.hosts[at].down.filter(|it| it.until_ms > self.now_ms);
        let state = self.cluster.state();
        self.hosts[at]
            .session
            .take_if(|session| state.session(session.id).is_none());
        if self.has_sessions && self.hosts[at].session.is_none() {
            // It serves only once the old session has ended, and it has a new one.
            if down.is_none_or(|down| down.is_looping) {
                let node = NodeSpec {
                    name: self.hosts[at].name.clone(),
                    labels: Default::default(),
                    weight: 1,
                    max_tenures: 0,
                    max_preparing: 0,
                    contract_min: ContractVersion(1),
                    contract_max: ContractVersion(1),
                };
                self.open(Client::Service(at), Some(node));
            }
            return;
        }
        self.hosts[at].down = down;
        if let Some(session) = self.hosts[at].session {
            self.keep_alive(Client::Service(at), session);
            let host = &self.hosts[at];
            if host.hangs {
                return;
            }
            // A compaction blocks its service.
            let is_busy = self.has_sidecars && host.runs_a_step();
            let position = Position(2 - u64::from(host.lags_until_ms > self.now_ms));
            self.follow_directives(
                at,
                session,
                (down.is_none() && !is_busy).then_some(position),
            );
        }
    }

    /// The service has got a session.
    fn start_service(&mut self, at: usize, session: SessionKey) {
        // The first host takes back whatever it may.
        let spec = ContenderSpec {
            priority: i32::from(at == 0),
            ..ContenderSpec::default()
        };
        let groups = groups().map(|name| (name, spec.clone())).to_vec();
        self.cluster
            .propose_valid(Client::Service(at), Command::Contend { session, groups });
        let host = &mut self.hosts[at];
        if host.down.is_some_and(|down| down.until_ms > self.now_ms) && !self.has_sidecars {
            return self.count("sessions of crashing services");
        }
        host.down.take_if(|down| down.until_ms <= self.now_ms);
        host.session = Some(session);
    }

    /// `position` is the answer to polls, or `None` if the service cannot answer.
    fn follow_directives(&mut self, at: usize, session: SessionKey, position: Option<Position>) {
        let standing = self
            .cluster
            .state()
            .group_reader()
            .standing(session.id)
            .expect("a live session");
        // Release and answer late, so that failures and steps can happen during handovers and
        // polls.
        let releases = self.random.u8(..12) == 0;
        let answers = self.now_ms.is_multiple_of(3 * TICK_MS);
        let mut reports = Vec::new();
        for found in standing.parts {
            let report = match (found.part, position) {
                (Part::Draining, _) if releases => Report::Released { position: None },
                (Part::Polled, Some(position)) if answers => Report::Polled { position },
                _ => continue,
            };
            reports.push((found.tenure, report));
        }
        if !reports.is_empty() && self.cluster.is_idle(Client::Service(at)) {
            self.cluster
                .propose_valid(Client::Service(at), Command::Report { session, reports });
        }
    }

    /// Offers the agent with the service's present health, if that is news.
    fn offer(&mut self, at: usize) {
        let host = &self.hosts[at];
        let agent = host.agent.as_ref().expect("it runs");
        let health = match host.down {
            _ if !self.has_health => NodeHealth::Unchecked,
            Some(_) => down_health(),
            None if host.announced == Some(Failure::Reported) => down_health(),
            None if host.empty_until_ms > self.now_ms => NodeHealth::Failing("empty".into()),
            None if host.sick_until_ms > self.now_ms => NodeHealth::Failing("sick".into()),
            None if host.shows_lag && host.lags_until_ms > self.now_ms => {
                NodeHealth::Failing("lags".into())
            }
            None => NodeHealth::Passing,
        };
        let service_start = match self.has_mute_agents {
            true => Revision::ZERO,
            false => self.state().operation_reader().check_due(agent.session.id),
        };
        let result = (health.clone(), service_start);
        if agent.offered.as_ref() == Some(&result) {
            return;
        }
        self.offers += 1;
        let labels = [("service", "db"), ("zone", host.zone)];
        let offer = OperationCommand::Offer {
            session: agent.session,
            node: host.name.clone(),
            labels: labels
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
            commands: ["restart", "compact"].map(str::to_owned).into(),
            health,
            service_start,
            seq: self.offers,
        };
        self.cluster
            .propose(Client::Agent(at), Command::Operations(offer));
        self.hosts[at].agent.as_mut().expect("it runs").offered = Some(result);
    }

    fn tick_agent(&mut self, at: usize) -> Verdict {
        let agent = self.hosts[at].agent.as_ref();
        if agent.is_some_and(|agent| self.state().session(agent.session.id).is_none()) {
            self.stop_agent(at);
        }
        if self.hosts[at].agent.is_none() && self.hosts[at].agent_down_until_ms <= self.now_ms {
            self.open(Client::Agent(at), None);
        }
        let Some(agent) = &mut self.hosts[at].agent else {
            return Ok(());
        };
        let (session, running, ended) = (agent.session, agent.running.take(), agent.ended.clone());
        let is_new = agent.offered.is_none();
        let host = &self.hosts[at];
        let hangs = host.down.is_none() && self.now_ms < host.unchecked_until_ms;
        if is_new || !hangs && self.now_ms.is_multiple_of(HEALTH_INTERVAL_MS) {
            self.offer(at);
        }
        self.keep_alive(Client::Agent(at), session);
        let order = self
            .cluster
            .state()
            .operations()
            .orders_for(session.id)
            .pop();
        let Some(order) = order.filter(|order| ended.as_ref() != Some(order)) else {
            return Ok(());
        };
        let ends_ms = match running.filter(|(old, _)| *old == order) {
            Some((_, ends_ms)) => ends_ms,
            None => {
                self.begin_command(at, &order)?;
                self.now_ms + self.random.u64(..1_500)
            }
        };
        if order.run == "compact" && self.leads(at, &order.arguments) {
            return broken(
                "steps_spare_leaders",
                format!("n{at} leads during {order:?}"),
            );
        }
        if ends_ms > self.now_ms {
            self.hosts[at].agent.as_mut().expect("it runs").running = Some((order, ends_ms));
        } else {
            self.end_command(at, session, &order);
        }
        Ok(())
    }

    /// Whether a host leads one of these groups, or any if there are none.
    pub(super) fn leads(&self, at: usize, names: &[String]) -> bool {
        let mut held = self.hosts[at]
            .session
            .into_iter()
            .flat_map(|it| self.cluster.state().groups().held_by(it.id));
        held.any(|it| names.is_empty() || names.iter().any(|name| name == it.key.name.as_str()))
    }

    fn begin_command(&mut self, at: usize, order: &StepOrder) -> Verdict {
        if order.run == "compact" {
            self.count("compactions");
            return Ok(());
        }
        if self.hosts[at].down.is_none() {
            self.check_budget(at, order)?;
            self.check_probation(at, order)?;
        }
        let until_ms = self.now_ms + self.random.u64(TICK_MS..4_000);
        if self.strikes(6) {
            self.hosts[at].crashes_at_ms = Some(until_ms + self.random.u64(..2 * SETTLE_MS));
        }
        self.stop_service(at, self.now_ms, until_ms);
        Ok(())
    }

    /// A step is about to stop a service that is really up.
    fn check_budget(&mut self, at: usize, order: &StepOrder) -> Verdict {
        let ordered = &self.ordered[&order.operation];
        let asked_ms = self.asked_ms(order);
        let is_down = |host: &&Host| {
            host.down
                .is_some_and(|it| it.known_from_ms <= self.now_ms || it.since_ms < asked_ms)
                && !ordered.excused.contains(&host.name)
        };
        let down: Vec<_> = self.hosts.iter().filter(is_down).collect();
        let in_zone = down
            .iter()
            .filter(|it| it.zone == self.hosts[at].zone)
            .count();
        let limits = &ordered.plan.limits;
        if down.len() >= limits.at_once as usize || limits.per_label.is_some() && in_zone > 0 {
            let down: Vec<_> = down.iter().map(|it| &it.name).collect();
            return broken(
                "budget_is_kept",
                format!("{order:?} stops n{at} while {down:?} are down"),
            );
        }
        // A node that had no session when its step was ordered is not drained.
        let had_session = (self.hosts[at].session).is_some_and(|it| it.created.0 < order.token.0);
        if ordered.drains && had_session && self.leads(at, &[]) {
            return broken(
                "steps_spare_leaders",
                format!("{order:?} stops n{at}, which leads"),
            );
        }
        let events = [
            (true, "services stopped by steps"),
            (!down.is_empty(), "services stopped beside a failed one"),
            (order.undoes, "services stopped by an undo"),
        ];
        events
            .into_iter()
            .filter(|(happens, _)| *happens)
            .for_each(|(_, what)| self.count(what));
        Ok(())
    }

    fn end_command(&mut self, at: usize, session: SessionKey, order: &StepOrder) {
        let step = (order.operation, order.step);
        let outcome = if self.strikes(10) {
            StepOutcome::Failed("no".into())
        } else if self.strikes(30) {
            StepOutcome::NeedsOperator("unknown".into())
        } else {
            if !self.sees_services() {
                self.hosts[at].forget_cause(u64::MAX);
            }
            let effects = &mut self.hosts[at].effects;
            if order.undoes {
                effects.remove(&step)
            } else {
                effects.insert(step)
            };
            StepOutcome::Done
        };
        self.offer(at);
        let end = OperationCommand::EndStep {
            session,
            operation: order.operation,
            step: order.step,
            attempt: order.attempt,
            report: Box::new(outcome.into()),
        };
        self.cluster
            .propose(Client::Agent(at), Command::Operations(end));
        self.hosts[at].agent.as_mut().expect("it runs").ended = Some(order.clone());
    }
}
