//! Feeds one database's [`Manager`], and carries out what it decides.

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::api::GroupDetail;
use quorate_client::{
    Cause, Client, FencingToken, GroupName, Leadership, LostCause, NodeName, NodeSpec,
    ReplicaDirective, ReplicaReport, Session, SessionEvent, SessionOptions, TenureId, Time,
    boot_time,
};
use quorate_failover::{
    Manager, Observation, Order, Outage, Output, Question, Role, SetOptions, Settings, Status,
    Stored,
};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};

use super::divergence::Saver;
use super::driver::Driver;
use super::host::this_host;
use super::hosting::{GroupAnswer, Hosting, Input, read_group};
use super::peers::{Asked, Peer};
use super::redis::{checkup, process};
use super::state_file::StateFile;
use super::{
    FIRST_PRIMARY_LABEL, Handle, PAUSED_LABEL, Published, WINNER_LABEL, setting, shard_of,
};
use crate::config::Config;
use crate::log::log;
use crate::resp::Login;
use crate::serve::AgentError;
use crate::session::{file_name, state_directories};

/// How often Redis is asked. It bounds how long its death goes unnoticed.
const REDIS_INTERVAL: Duration = Duration::from_millis(100);

/// What the runner's tasks send it.
struct Inputs {
    results: mpsc::UnboundedReceiver<Result<Observation, Outage>>,
    answers: mpsc::UnboundedReceiver<(Time, Status)>,
    questions: mpsc::Receiver<(Question, oneshot::Sender<Status>)>,
    groups: mpsc::UnboundedReceiver<GroupAnswer>,
    /// The database's process, and when that was last looked at.
    process: (watch::Receiver<Option<u32>>, Time),
    /// Which of the database's passwords does not work.
    redis_warning: watch::Receiver<Option<String>>,
}

/// The other agents.
struct Peers {
    login: Login,
    /// Each one's URL, and the task that asks it.
    tasks: BTreeMap<NodeName, (String, AbortHandle)>,
    asked: watch::Sender<Asked>,
    answers: mpsc::UnboundedSender<(Time, Status)>,
}

/// The servers' side.
struct Backbone {
    client: Client,
    options: SessionOptions,
    hosting: Option<Hosting>,
    session: Option<Session>,
    /// The session's last tenure as the leader.
    leadership: Option<Leadership>,
    /// The group's tenure at the last read, with its token.
    tenure: Option<(TenureId, FencingToken)>,
    has_group: bool,
    is_paused: bool,
    refuses_login: bool,
    group_changed: Arc<Notify>,
}

pub(crate) struct Runner {
    handle: Handle,
    node: NodeName,
    manager: Manager,
    state: Arc<StateFile>,
    orders: mpsc::UnboundedSender<Order>,
    inputs: Inputs,
    peers: Peers,
    backbone: Backbone,
    published: watch::Sender<Published>,
    tasks: JoinSet<()>,
}

fn describe(status: &Status) -> String {
    let role = match (&status.role, &status.serving) {
        (_, Some(serving)) if serving.is_on_promises => {
            "the primary, by its replicas' promises".into()
        }
        (_, Some(serving)) => format!("the primary, with token {}", serving.token),
        (
            Some(Role::Following {
                address,
                is_linked: true,
            }),
            _,
        ) => format!("a replica of {address}"),
        (Some(Role::Following { address, .. }), _) => format!("connecting to {address}"),
        (Some(Role::Parked), _) => "parked".into(),
        (Some(_), _) => "up".into(),
        (None, _) => "down".into(),
    };
    let problem = status.problem.as_ref().map(|it| format!("; {it}"));
    let warning = status.warning.as_ref().map(|it| format!("; warning: {it}"));
    let more = String::from_iter([problem, warning].into_iter().flatten());
    format!("the database is {role}{more}")
}

impl Runner {
    /// Starts the driver of one of the file's databases.
    pub(crate) fn new(client: &Client, config: &Config, name: &str) -> Result<Self, AgentError> {
        const CHECKED: &str = "`Config::parse` has checked it";
        let (database, own) = (&config.databases[name], config.for_database(name, None));
        let (node, set) = (
            NodeName::new(&own.node).expect(CHECKED),
            GroupName::new(name).expect(CHECKED),
        );
        let (port, ttl) = (config.sentinel.as_ref().expect(CHECKED), database.ttl());
        let directory = state_directories(config).into_iter().next();
        let directory = directory.ok_or_else(|| {
            AgentError::State("~/.local/state".into(), io::Error::other("HOME is not set"))
        })?;
        let path = directory.join(format!("databases/{}.json", file_name(&own.node)));
        let (state, stored) = StateFile::open(&path).map_err(|it| AgentError::State(path, it))?;
        let interval = if database.redis.is_some() {
            REDIS_INTERVAL
        } else {
            ttl / 4
        };
        let settings = Settings {
            node: node.clone(),
            port: port.url(),
            ttl,
            busy_timeout: database.busy_timeout(),
            host: this_host(&state, &port.address()),
            interval,
            seed: quorate_client::replica::new_data_id().0,
        };
        let ports = stored.ports.clone();
        let manager = Manager::new(settings, stored, boot_time());
        let published = watch::Sender::new(Published {
            view: manager.view(boot_time()),
            ports: Vec::new(),
            confirmed_until: Time::ZERO,
            is_paused: false,
        });
        let (orders, to_drive) = mpsc::unbounded_channel();
        let (result, results) = mpsc::unbounded_channel();
        let (answer, answers) = mpsc::unbounded_channel();
        let (question, questions) = mpsc::channel(16);
        let (group, groups) = mpsc::unbounded_channel();
        let (shard, group_changed) = (shard_of(&set).expect(CHECKED), Arc::default());
        let mut tasks = JoinSet::new();
        let tails = directory.join("tails").join(file_name(&own.node));
        let saver = Saver::start(
            client,
            database,
            &tails,
            shard.clone(),
            published.subscribe(),
        );
        let saver = saver.map_err(|it| AgentError::State(tails, it))?;
        let handle = Handle {
            set,
            shard: shard.clone(),
            ttl,
            published: published.subscribe(),
            questions: question,
            steps: Arc::default(),
        };
        let (driver, pid) = Driver::new(database, node.clone(), handle.clone());
        tasks.spawn(driver.run(saver, to_drive, result));
        let (warning, redis_warning) = watch::channel(None);
        if let Some(redis) = database.redis.clone() {
            tasks.spawn(checkup::check_forever(
                redis,
                published.subscribe(),
                warning,
            ));
        }
        tasks.spawn(super::lag::report_forever(
            client.clone(),
            shard.clone(),
            published.subscribe(),
        ));
        tasks.spawn(read_group(
            client.clone(),
            shard.clone(),
            Arc::clone(&group_changed),
            group,
        ));
        let mut spec = NodeSpec::new(node.clone());
        spec.labels = own.labels;
        let mut runner = Self {
            handle,
            node,
            manager,
            state: Arc::new(state),
            orders,
            inputs: Inputs {
                results,
                answers,
                questions,
                groups,
                process: (pid, Time::ZERO),
                redis_warning,
            },
            peers: Peers {
                login: port.login(),
                tasks: BTreeMap::new(),
                asked: watch::Sender::default(),
                answers: answer,
            },
            backbone: Backbone {
                client: client.clone(),
                options: SessionOptions {
                    ttl,
                    ..SessionOptions::for_node(spec)
                },
                hosting: None,
                session: None,
                leadership: None,
                tenure: None,
                has_group: false,
                is_paused: false,
                refuses_login: false,
                group_changed,
            },
            published,
            tasks,
        };
        for (node, url) in &ports {
            runner.add_peer(node, Some(url));
        }
        Ok(runner)
    }

    pub(crate) fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Manages the database until `stop` is ready, and a primary has handed over.
    pub(crate) async fn run(mut self, stop: impl Future<Output = ()>) -> Result<(), AgentError> {
        let (mut stop, mut is_stopping) = (pin!(stop), false);
        self.step().await?;
        while !self.manager.has_left(boot_time()) {
            let wait = self.manager.wake_at(boot_time()).since(boot_time());
            let (hosting, mut reply) = (self.backbone.hosting.as_mut(), None);
            tokio::select! {
                Some(result) = self.inputs.results.recv() => self.manager.on_result(boot_time(), result),
                Some((at, status)) = self.inputs.answers.recv() => self.manager.on_answer(at, status),
                Some((question, to)) = self.inputs.questions.recv() => {
                    reply = Some((to, self.manager.on_question(boot_time(), question)));
                }
                Some(answer) = self.inputs.groups.recv() => self.on_answer(answer),
                Some(input) = async { Some(hosting?.inputs.recv().await) } => self.on_session(input),
                Some(ended) = self.tasks.join_next() => {
                    assert!(!ended.is_err_and(|it| it.is_panic()), "a task of the database has panicked");
                }
                () = &mut stop, if !is_stopping => {
                    is_stopping = true;
                    self.manager.on_leave(boot_time());
                }
                () = tokio::time::sleep(wait) => {}
            }
            self.step().await?;
            if let Some((to, mut status)) = reply {
                status.warning = self.warning();
                // The asker may be gone.
                let _ = to.send(status);
            }
        }
        // A primary that goes on keeps its session until that expires.
        if let Some(hosting) = self
            .backbone
            .hosting
            .take()
            .filter(|_| !self.manager.has_tenure())
        {
            drop(hosting.close().await);
        }
        std::mem::forget(self.backbone.session);
        Ok(())
    }

    fn withdraw(&mut self) {
        if let Some(session) = self.backbone.session.clone() {
            let shard = self.handle.shard.clone();
            self.tasks
                .spawn(async move { drop(session.withdraw([shard]).await) });
        }
    }

    fn suspect(&mut self, token: FencingToken) {
        let tenure = (self.backbone.tenure.clone()).filter(|tenure| tenure.1 == token);
        if let Some((session, (tenure, _))) = self.backbone.session.clone().zip(tenure) {
            let reason = "its agent does not answer this replica's agent";
            self.tasks
                .spawn(async move { drop(session.report_faulty(&tenure, reason).await) });
        }
    }

    fn warning(&self) -> Option<String> {
        let own =
            "the servers refuse the agent's login; correct `login.password`, and reload the agent";
        let database = self.inputs.redis_warning.borrow().clone();
        database.or_else(|| self.backbone.refuses_login.then(|| own.into()))
    }

    fn look_at_process(&mut self, now: Time) {
        let (pid, looked_at) = &mut self.inputs.process;
        let is_late = now >= self.published.borrow().view.checked_at + 2 * REDIS_INTERVAL;
        if is_late && now >= *looked_at + REDIS_INTERVAL {
            *looked_at = now;
            if pid.borrow().is_some_and(process::is_working) {
                self.manager.on_work(now);
            }
        }
    }

    fn on_answer(&mut self, answer: GroupAnswer) {
        self.backbone.refuses_login = matches!(answer, GroupAnswer::LoginFailed);
        match answer {
            GroupAnswer::Found(group) => self.on_group(*group),
            GroupAnswer::Missing => {
                self.backbone.has_group = false;
                self.manager.on_unfounded();
            }
            // A new password ends no session, so the tenure lasts as long as that does.
            GroupAnswer::LoginFailed if boot_time() < self.confirmed_until() => {}
            GroupAnswer::Denied | GroupAnswer::LoginFailed => self.on_denied(),
        }
    }

    /// Stops the primary. Otherwise its replicas' promises could keep it writable without a role.
    fn on_denied(&mut self) {
        if let Some(serving) = self.manager.view(boot_time()).own.serving {
            self.manager.on_ended(boot_time(), serving.token);
        }
    }

    fn on_group(&mut self, detail: GroupDetail) {
        let (group, contenders) = (detail.group, detail.contenders);
        self.backbone.has_group = true;
        self.backbone.tenure = Some((group.state.tenure_id(), group.state.token));
        self.manager.on_contact(boot_time());
        let node_in = |label| NodeName::new(setting(&group.spec, label)?).ok();
        self.backbone.is_paused = setting(&group.spec, PAUSED_LABEL).is_some();
        self.manager.on_settings(SetOptions {
            first_primary: node_in(FIRST_PRIMARY_LABEL),
            winner: node_in(WINNER_LABEL),
            is_paused: self.backbone.is_paused,
        });
        self.peers.tasks.retain(|node, (_, task)| {
            let is_gone =
                contenders.iter().all(|it| it.node != *node) && self.manager.forget_peer(node);
            is_gone.then(|| task.abort()).is_none()
        });
        for contender in &contenders {
            self.add_peer(
                &contender.node,
                contender.spec.configuration.endpoints.get(1),
            );
        }
    }

    fn add_peer(&mut self, node: &NodeName, url: Option<&String>) {
        let Some(url) = url.filter(|_| *node != self.node) else {
            return;
        };
        self.manager.on_peer(node, url);
        if (self.peers.tasks.get(node)).is_some_and(|(known, _)| known == url) {
            return;
        }
        let peer = Peer {
            node: node.clone(),
            url: url.clone(),
            set: self.handle.set.clone(),
            login: self.peers.login.clone(),
            ttl: self.handle.ttl,
        };
        let asking = peer.keep_asking(self.peers.asked.subscribe(), self.peers.answers.clone());
        let entry = (url.clone(), self.tasks.spawn(asking));
        if let Some((_, old)) = self.peers.tasks.insert(node.clone(), entry) {
            old.abort();
        }
    }

    fn end_session(&mut self) {
        (self.backbone.session, self.backbone.leadership) = (None, None);
        drop(self.backbone.hosting.take().map(Hosting::close));
    }

    fn on_session(&mut self, input: Option<Input>) {
        match input {
            Some(Input::Opened(session)) => {
                self.manager.on_opened(session.key());
                self.backbone.session = Some(session);
            }
            Some(Input::Event(event)) => self.on_event(event),
            Some(Input::Denied) => self.on_denied(),
            None => {
                log(&format!("{}: the session was lost", self.handle.set));
                self.manager.on_session_lost(boot_time());
                self.end_session();
            }
        }
    }

    fn on_event(&mut self, event: SessionEvent) {
        let (now, shard) = (boot_time(), &self.handle.shard);
        match event {
            SessionEvent::Replica { directive } => self.on_directive(directive),
            SessionEvent::ReplicaStanding { directives } => {
                if !directives
                    .iter()
                    .any(|it| matches!(it, ReplicaDirective::Host(_)))
                {
                    self.manager.on_unassigned(now);
                }
                directives.into_iter().for_each(|it| self.on_directive(it));
            }
            SessionEvent::Poll { leadership, .. } if leadership.group() == shard => {
                self.manager
                    .on_poll(now, leadership.tenure().clone(), leadership.fencing_token());
            }
            // The poll has shown that this copy lacks nothing.
            SessionEvent::Elected { leadership, .. } => {
                drop(leadership.ready(quorate_client::Position(0)));
            }
            SessionEvent::Active { leadership, .. } => self.backbone.leadership = Some(leadership),
            SessionEvent::HandoverRequested {
                leadership,
                successor,
                ..
            } => {
                self.manager
                    .on_handover(now, leadership.fencing_token(), successor);
                self.backbone.leadership = Some(leadership);
            }
            SessionEvent::Continue { leadership } => {
                self.manager.on_continue(leadership.fencing_token());
            }
            SessionEvent::Revoked { leadership } => {
                self.manager.on_revoked(now, leadership.fencing_token());
                self.backbone.leadership = Some(leadership);
            }
            // The session's end follows.
            SessionEvent::Lost {
                cause: LostCause::SessionGone | LostCause::Ended(Cause::Expired),
                ..
            } => {}
            SessionEvent::Lost { tenure, .. } => {
                if let Some(lost) = self
                    .backbone
                    .leadership
                    .take_if(|it| *it.tenure() == tenure)
                {
                    self.manager.on_ended(now, lost.fencing_token());
                }
            }
            _ => {}
        }
    }

    fn on_directive(&mut self, directive: ReplicaDirective) {
        match directive {
            ReplicaDirective::Host(assignment) if assignment.shard.name == self.handle.shard => {
                if let Some(leader) = &assignment.leader {
                    self.add_peer(&leader.node, leader.endpoints.get(1));
                }
                self.manager.on_assignment(boot_time(), *assignment);
                self.backbone.group_changed.notify_one();
            }
            // The data stays: only an operator deletes a database.
            ReplicaDirective::Delete(shard) => {
                if shard.name == self.handle.shard {
                    self.manager.on_deleted(boot_time(), shard.id);
                }
                self.report(ReplicaReport::Deleted { shard });
            }
            _ => {}
        }
    }

    fn report(&self, report: ReplicaReport) {
        if let Some(hosting) = &self.backbone.hosting {
            // The session may be over.
            let _ = hosting.reports.send(report);
        }
    }

    fn leadership(&self, token: FencingToken) -> Option<&Leadership> {
        let leadership = self.backbone.leadership.as_ref();
        leadership.filter(|it| it.fencing_token() == token)
    }

    async fn step(&mut self) -> Result<(), AgentError> {
        if let Some(leadership) = &self.backbone.leadership {
            let until = leadership.valid_until().unwrap_or_default();
            self.manager.on_lease(leadership.fencing_token(), until);
        }
        self.look_at_process(boot_time());
        for output in self.manager.step(boot_time()) {
            match output {
                Output::Store(stored) => self.store(*stored).await?,
                Output::Order(order) => drop(self.orders.send(order)),
                Output::Report(report) => self.report(report),
                Output::Release(token, at) => drop(self.leadership(token).map(|it| it.release(at))),
                Output::Decline(token) => drop(self.leadership(token).map(Leadership::decline)),
                Output::Suspect(token) => self.suspect(token),
                Output::Withdraw => self.withdraw(),
                Output::Ask(question) => self.peers.asked.send_modify(|(last, news)| {
                    (*last, *news) = (question, *news + u64::from(question.has_news));
                }),
            }
        }
        let backbone = &mut self.backbone;
        match (self.manager.wants_session(boot_time()), &backbone.hosting) {
            (true, None) if backbone.has_group => {
                let (client, options) = (backbone.client.clone(), backbone.options.clone());
                let (set, abandoned) = (self.handle.set.clone(), self.manager.abandoned_session());
                backbone.hosting = Some(Hosting::start(client, options, set, abandoned));
            }
            (false, Some(_)) => {
                self.manager.on_unassigned(boot_time());
                self.end_session();
            }
            _ => {}
        }
        self.publish();
        Ok(())
    }

    async fn store(&self, stored: Stored) -> Result<(), AgentError> {
        let state = Arc::clone(&self.state);
        let written = tokio::task::spawn_blocking(move || state.write(&stored)).await;
        let written = written.unwrap_or_else(|panic| Err(io::Error::other(panic)));
        written.map_err(|error| AgentError::State(self.state.path.clone(), error))
    }

    fn confirmed_until(&self) -> Time {
        let session = self.backbone.session.as_ref();
        session.and_then(Session::valid_until).unwrap_or_default()
    }

    fn publish(&self) {
        let mut next = Published {
            view: self.manager.view(boot_time()),
            ports: self
                .peers
                .tasks
                .values()
                .map(|(url, _)| url.clone())
                .collect(),
            confirmed_until: self.confirmed_until(),
            is_paused: self.backbone.is_paused,
        };
        next.view.own.warning = self.warning();
        let state = describe(&next.view.own);
        if describe(&self.published.send_replace(next).view.own) != state {
            log(&format!("{}: {state}", self.handle.set));
            // A primary that has gone down waits to hear that the servers are there.
            self.backbone.group_changed.notify_one();
        }
    }
}
