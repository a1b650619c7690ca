//! Feeds one database's [`Manager`], and carries out its outputs.
//!
//! Deliberately absent: rules. They belong in the manager, where the simulator runs them.

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::{
    Cause, Client, FencingToken, GroupName, Leadership, LostCause, NodeName, NodeSpec, Position,
    Session, SessionEvent, SessionKey, SessionOptions, TenureId, Time, boot_time,
};
use quorate_failover::{
    GroupAnswer, Input, Manager, Observation, Order, Outage, Output, Question, Role, Settings,
    Status, Stored,
};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::{AbortHandle, JoinSet};

use super::divergence::Saver;
use super::driver::Driver;
use super::host::this_host;
use super::hosting::{Event, Hosting, read_group};
use super::peers::{Asked, Peer};
use super::redis::{checkup, process};
use super::state_file::StateFile;
use super::{Handle, Published, shard_of};
use crate::config::Config;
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
    /// Who waits for the answer to the last question.
    asker: Option<oneshot::Sender<Status>>,
}

/// The session, and the reader of the group.
struct Servers {
    client: Client,
    options: SessionOptions,
    hosting: Option<Hosting>,
    session: Option<Session>,
    /// The session's last tenure as the leader.
    leadership: Option<Leadership>,
    group_changed: Arc<Notify>,
}

pub(crate) struct Runner {
    handle: Handle,
    manager: Manager,
    state: Arc<StateFile>,
    orders: mpsc::UnboundedSender<Order>,
    inputs: Inputs,
    peers: Peers,
    servers: Servers,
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
        let shard = shard_of(&set).expect(CHECKED);
        let settings = Settings {
            node: node.clone(),
            shard: shard.clone(),
            port: port.url(),
            ttl,
            busy_timeout: database.busy_timeout(),
            host: this_host(&state, &port.address()),
            interval,
            seed: quorate_client::replica::new_data_id().0,
        };
        let manager = Manager::new(settings, stored, boot_time());
        let published = watch::Sender::new(Published {
            view: manager.view(boot_time()),
            ports: Vec::new(),
            confirmed_until: Time::ZERO,
        });
        let (orders, to_drive) = mpsc::unbounded_channel();
        let (result, results) = mpsc::unbounded_channel();
        let (answer, answers) = mpsc::unbounded_channel();
        let (question, questions) = mpsc::channel(16);
        let (group, groups) = mpsc::unbounded_channel();
        let group_changed = Arc::default();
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
            shard,
            Arc::clone(&group_changed),
            group,
        ));
        let mut spec = NodeSpec::new(node);
        spec.labels = own.labels;
        Ok(Self {
            handle,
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
                asker: None,
            },
            servers: Servers {
                client: client.clone(),
                options: SessionOptions {
                    ttl,
                    ..SessionOptions::for_node(spec)
                },
                hosting: None,
                session: None,
                leadership: None,
                group_changed,
            },
            published,
            tasks,
        })
    }

    pub(crate) fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Manages the database until `stop` is ready, and a primary has handed over.
    pub(crate) async fn run(mut self, stop: impl Future<Output = ()>) -> Result<(), AgentError> {
        let (mut stop, mut is_stopping) = (pin!(stop), false);
        let closes_session = loop {
            if let Some(closes_session) = self.step().await? {
                break closes_session;
            }
            let input = tokio::select! {
                input = self.next_input() => input,
                () = &mut stop, if !is_stopping => {
                    is_stopping = true;
                    Some(Input::Leave)
                }
            };
            if let Some(input) = input {
                self.manager.on_input(boot_time(), input);
            }
        };
        if let Some(hosting) = self.servers.hosting.take().filter(|_| closes_session) {
            drop(hosting.close().await);
        }
        // Dropping it would close it.
        std::mem::forget(self.servers.session);
        Ok(())
    }

    /// `None` if the manager only has to step. Cancelling it loses nothing.
    async fn next_input(&mut self) -> Option<Input> {
        let wait = self.manager.wake_at(boot_time()).since(boot_time());
        let (inputs, hosting) = (&mut self.inputs, self.servers.hosting.as_mut());
        tokio::select! {
            Some(result) = inputs.results.recv() => Some(Input::Result(Box::new(result))),
            Some((at, status)) = inputs.answers.recv() => Some(Input::Answer(at, Box::new(status))),
            Some((question, asker)) = inputs.questions.recv() => {
                self.peers.asker = Some(asker);
                Some(Input::Question(question))
            }
            Some(mut answer) = inputs.groups.recv() => {
                if let GroupAnswer::LoginFailed { confirmed_until } = &mut answer {
                    *confirmed_until = self.servers.confirmed_until();
                }
                Some(Input::Group(answer))
            }
            Some(event) = async { Some(hosting?.events.recv().await) } => {
                if event.is_none() {
                    tracing::warn!("{}: the session was lost", self.handle.set);
                }
                self.servers.input_of(event)
            }
            Some(ended) = self.tasks.join_next() => {
                let has_panicked = ended.is_err_and(|error| error.is_panic());
                assert!(!has_panicked, "a task of the database has panicked");
                None
            }
            () = tokio::time::sleep(wait) => None,
        }
    }

    /// Once the agent may exit, returns whether to close the session.
    async fn step(&mut self) -> Result<Option<bool>, AgentError> {
        let (now, mut exit) = (boot_time(), None);
        if let Some(leadership) = &self.servers.leadership {
            let until = leadership.valid_until().unwrap_or_default();
            (self.manager).on_input(now, Input::Lease(leadership.fencing_token(), until));
        }
        if self.is_process_working(now) {
            self.manager.on_input(now, Input::Working);
        }
        for output in self.manager.step(boot_time()) {
            let servers = &mut self.servers;
            match output {
                Output::Store(stored) => self.store(*stored).await?,
                Output::Order(order) => drop(self.orders.send(order)),
                Output::Exit { closes_session } => exit = Some(closes_session),
                Output::Dial(node, url) => self.dial(node, url),
                Output::HangUp(node) => self.hang_up(&node),
                Output::Ask(question) => self.peers.asked.send_modify(|(last, news)| {
                    (*last, *news) = (question, *news + u64::from(question.has_news));
                }),
                Output::Answer(mut status) => {
                    self.add_warning(&mut status);
                    if let Some(asker) = self.peers.asker.take() {
                        // It may be gone.
                        let _ = asker.send(*status);
                    }
                }
                Output::ReadGroup => servers.group_changed.notify_one(),
                Output::OpenSession { abandoned } => servers.open(&self.handle.set, abandoned),
                Output::CloseSession => servers.close(),
                Output::Report(report) => {
                    if let Some(hosting) = &servers.hosting {
                        // The session may be over.
                        let _ = hosting.reports.send(report);
                    }
                }
                Output::Release(token, at) => {
                    drop(servers.leadership(token).map(|held| held.release(at)));
                }
                Output::Decline(token) => drop(servers.leadership(token).map(Leadership::decline)),
                Output::Suspect(tenure) => self.suspect(tenure),
                Output::Withdraw => self.withdraw(),
            }
        }
        self.publish();
        Ok(exit)
    }

    /// Looks at the database's process while its answer is late, once in an interval.
    fn is_process_working(&mut self, now: Time) -> bool {
        let (pid, looked_at) = &mut self.inputs.process;
        let is_late = now >= self.published.borrow().view.checked_at + 2 * REDIS_INTERVAL;
        if !is_late || now < *looked_at + REDIS_INTERVAL {
            return false;
        }
        *looked_at = now;
        pid.borrow().is_some_and(process::is_working)
    }

    async fn store(&self, stored: Stored) -> Result<(), AgentError> {
        let state = Arc::clone(&self.state);
        let written = tokio::task::spawn_blocking(move || state.write(&stored)).await;
        let written = written.unwrap_or_else(|panic| Err(io::Error::other(panic)));
        written.map_err(|error| AgentError::State(self.state.path.clone(), error))
    }

    fn dial(&mut self, node: NodeName, url: String) {
        self.hang_up(&node);
        let peer = Peer {
            node: node.clone(),
            url: url.clone(),
            set: self.handle.set.clone(),
            login: self.peers.login.clone(),
            ttl: self.handle.ttl,
        };
        let asking = peer.keep_asking(self.peers.asked.subscribe(), self.peers.answers.clone());
        let task = self.tasks.spawn(asking);
        self.peers.tasks.insert(node, (url, task));
    }

    fn hang_up(&mut self, node: &NodeName) {
        if let Some((_, task)) = self.peers.tasks.remove(node) {
            task.abort();
        }
    }

    fn withdraw(&mut self) {
        if let Some(session) = self.servers.session.clone() {
            let shard = self.handle.shard.clone();
            self.tasks
                .spawn(async move { drop(session.withdraw([shard]).await) });
        }
    }

    fn suspect(&mut self, tenure: TenureId) {
        if let Some(session) = self.servers.session.clone() {
            let reason = "its agent does not answer this replica's agent";
            self.tasks
                .spawn(async move { drop(session.report_faulty(&tenure, reason).await) });
        }
    }

    /// The database's warning replaces the manager's.
    fn add_warning(&self, status: &mut Status) {
        let warning = self.inputs.redis_warning.borrow().clone();
        status.warning = warning.or(status.warning.take());
    }

    fn publish(&self) {
        let mut next = Published {
            view: self.manager.view(boot_time()),
            ports: Vec::from_iter(self.peers.tasks.values().map(|(url, _)| url.clone())),
            confirmed_until: self.servers.confirmed_until(),
        };
        self.add_warning(&mut next.view.own);
        let state = describe(&next.view.own);
        if describe(&self.published.send_replace(next).view.own) != state {
            tracing::info!("{}: {state}", self.handle.set);
        }
    }
}

impl Servers {
    fn open(&mut self, set: &GroupName, abandoned: Option<SessionKey>) {
        let (client, options) = (self.client.clone(), self.options.clone());
        self.hosting = Some(Hosting::start(client, options, set.clone(), abandoned));
    }

    fn close(&mut self) {
        (self.session, self.leadership) = (None, None);
        drop(self.hosting.take().map(Hosting::close));
    }

    fn confirmed_until(&self) -> Time {
        let session = self.session.as_ref();
        session.and_then(Session::valid_until).unwrap_or_default()
    }

    fn leadership(&self, token: FencingToken) -> Option<&Leadership> {
        (self.leadership.as_ref()).filter(|held| held.fencing_token() == token)
    }

    /// Keeps the handle, and returns its token.
    fn hold(&mut self, leadership: Leadership) -> FencingToken {
        self.leadership.insert(leadership).fencing_token()
    }

    /// Translates an event of the session, or its end, and keeps the handles that come with it.
    fn input_of(&mut self, event: Option<Event>) -> Option<Input> {
        match event {
            Some(Event::Opened(session)) => Some(Input::Opened(self.session.insert(session).key())),
            Some(Event::Session(event)) => self.input_of_session(event),
            Some(Event::Denied) => Some(Input::Denied),
            None => {
                self.close();
                Some(Input::SessionLost)
            }
        }
    }

    fn input_of_session(&mut self, event: SessionEvent) -> Option<Input> {
        Some(match event {
            SessionEvent::Replica { directive } => Input::Directive(directive),
            SessionEvent::ReplicaStanding { directives } => Input::Directives(directives),
            SessionEvent::Poll { leadership, .. } => {
                Input::Poll(leadership.tenure().clone(), leadership.fencing_token())
            }
            // There is nothing to prepare: the poll has shown that this copy lacks no data.
            SessionEvent::Elected { leadership, .. } => {
                drop(leadership.ready(Position(0)));
                return None;
            }
            SessionEvent::Active { leadership, .. } => {
                self.hold(leadership);
                return None;
            }
            SessionEvent::HandoverRequested {
                leadership,
                successor,
                ..
            } => Input::Handover(self.hold(leadership), successor),
            SessionEvent::Continue { leadership } => Input::Continue(leadership.fencing_token()),
            SessionEvent::Revoked { leadership } => Input::Revoked(self.hold(leadership)),
            SessionEvent::Lost { tenure, cause, .. } => {
                let lost = self.leadership.take_if(|held| *held.tenure() == tenure)?;
                match cause {
                    LostCause::SessionGone | LostCause::Ended(Cause::Expired) => {
                        Input::Expired(lost.fencing_token())
                    }
                    _ => Input::Ended(lost.fencing_token()),
                }
            }
            _ => return None,
        })
    }
}
