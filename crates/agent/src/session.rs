//! The agent's session: offers its commands and its node's health, and takes the servers' orders.

use std::io;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::api::{AgentView, ApiErrorKind};
use quorate_client::{
    Client, Error, ErrorKind, FencingToken, NodeHealth, NodeName, ROLE_LABEL, Revision,
    STEPS_DOWN_LABEL, Session, SessionOptions, StepOutcome,
};
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::{sleep, timeout};

use crate::config::{Config, HealthCommand};
use crate::connection::{connection_hint, with_cause};
use crate::health::probe;
use crate::journal::Journal;
use crate::role::Member;
use crate::serve::AgentError;
use crate::step::run_step;

/// Pause before the agent tries again to open a session, or to make its offer.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const REFUSED_INTERVAL: Duration = Duration::from_secs(10);
/// Without a health command: how often to look whether the offer has to be made again.
const OFFER_INTERVAL: Duration = Duration::from_secs(2);
/// The least pause between two offers for a managed database, which makes one at each change.
const DATABASE_INTERVAL: Duration = Duration::from_millis(5);
const STILL_RUNS: &str = "the command of an earlier step still runs";
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// An agent, for the time of one session.
pub(crate) struct Agent {
    pub(crate) node: NodeName,
    pub(crate) journal: Journal,
    pub(crate) is_exiting: AtomicBool,
    /// Whether the servers have taken its offer.
    was_accepted: AtomicBool,
    /// Each step that is being carried out holds a clone.
    running: Arc<()>,
    /// Notified when a step's order was taken away.
    interrupted: Notify,
    pub(crate) session: Session,
    config: watch::Receiver<Arc<Config>>,
    /// What the servers surely know. The lock keeps an older result from overtaking a newer one.
    offered: Mutex<Option<((AgentView, Revision), NodeHealth)>>,
}

/// Triggers a new health check if a step is dropped before it finishes.
struct Interruption<'a>(&'a Notify);

impl Drop for Interruption<'_> {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

impl Agent {
    pub(crate) fn ttl(&self) -> Duration {
        self.session.ttl()
    }

    pub(crate) fn config(&self) -> Arc<Config> {
        Arc::clone(&self.config.borrow())
    }

    pub(crate) fn database(&self) -> Option<crate::database::Handle> {
        self.config.borrow().database.clone()
    }

    /// Runs the health command, and tells the servers what has changed. Returns the lowest token of
    /// later orders, if it made an offer.
    async fn refresh(&self) -> Result<Option<FencingToken>, Error> {
        let mut offered = self.offered.lock().await;
        let config = self.config();
        let service_start = *self.session.service_start().borrow();
        // A command that is being stopped, or cannot be, may still take the node down.
        let is_idle = Arc::strong_count(&self.running) == 1;
        let mut health = match &config.health {
            _ if is_idle && matches!(self.journal.is_in_use(), Ok(true)) => {
                NodeHealth::Failing(STILL_RUNS.into())
            }
            Some(command) => probe(command, &self.node).await,
            None => match &config.database {
                Some(database) => database.health().await,
                None => NodeHealth::Unchecked,
            },
        };
        let mut labels = config.labels.clone();
        if let Some(member) = Member::of(&config, &self.node) {
            if member.can_step_down() {
                labels.insert(STEPS_DOWN_LABEL.to_owned(), "true".to_owned());
            }
            match member.role().await {
                Ok(role) => drop(labels.insert(ROLE_LABEL.to_owned(), role)),
                // Otherwise a broken command would go unnoticed, and the primary go first.
                Err(why) if health == NodeHealth::Passing => health = NodeHealth::Failing(why),
                Err(_) => {}
            }
        }
        let view = AgentView {
            node: self.node.clone(),
            labels,
            commands: config.commands.keys().cloned().collect(),
        };
        let fails = |health: &NodeHealth| matches!(health, NodeHealth::Failing(_));
        let still_runs =
            |it: &NodeHealth| matches!(it, NodeHealth::Failing(why) if why == STILL_RUNS);
        // A message that differs each time must not become an entry in the log each time. Those of
        // a managed database are few.
        let is_same = |old: &NodeHealth| {
            let is_alike = fails(old) && fails(&health) && still_runs(old) == still_runs(&health);
            *old == health || is_alike && config.database.is_none()
        };
        let about = (view, service_start);
        if offered
            .as_ref()
            .is_some_and(|(old, was)| *old == about && is_same(was))
        {
            return Ok(None);
        }
        match (offered.take(), &health) {
            (Some((_, was)), NodeHealth::Failing(why)) if !fails(&was) => {
                tracing::warn!("this node counts as unhealthy: {why:?}");
            }
            (Some((_, was)), now) if fails(&was) && !fails(now) => {
                tracing::info!("this node no longer counts as unhealthy");
            }
            _ => {}
        }
        let answer = self
            .session
            .offer_agent(&about.0, &health, service_start)
            .await?;
        *offered = Some((about, health));
        Ok(Some(FencingToken(answer.revision.0)))
    }

    async fn make_offer(&self) -> Result<FencingToken, Error> {
        let mut has_told = false;
        loop {
            match self.refresh().await {
                // Its own last session, if it was killed.
                Err(error) if error.api_kind() == Some(ApiErrorKind::NodeLive) => {
                    if !std::mem::replace(&mut has_told, true) {
                        tracing::warn!(
                            "another agent works on node {}; waiting until its session ends. \
                             If that agent still runs, give this one another `node`",
                            self.node
                        );
                    }
                }
                offered => return offered.map(|token| token.expect("nothing was offered before")),
            }
            sleep((self.ttl() / 10).min(RETRY_INTERVAL)).await;
        }
    }

    async fn keep_offer_fresh(
        &self,
        mut service_start: watch::Receiver<Revision>,
    ) -> Result<(), Error> {
        let mut config = self.config.clone();
        loop {
            let health = config.borrow().health.clone();
            let interval = health
                .as_ref()
                .map_or(OFFER_INTERVAL, HealthCommand::interval);
            let database = config.borrow().database.clone();
            let known = self.offered.lock().await.as_ref().map(|it| it.1.clone());
            let interval = match &known {
                Some(NodeHealth::Failing(why)) if why == STILL_RUNS => RETRY_INTERVAL,
                _ => interval,
            };
            let database_changed = async {
                database?.health_changed(known).await;
                sleep(DATABASE_INTERVAL).await;
                Some(())
            };
            tokio::select! {
                () = self.interrupted.notified() => {}
                () = sleep(interval) => {}
                Some(()) = database_changed => {}
                Ok(()) = config.changed() => {}
                Ok(()) = service_start.changed() => {}
            }
            self.refresh().await?;
        }
    }

    /// Works until the session is over, or a call is refused.
    async fn work(self: &Arc<Self>) -> Result<(), Error> {
        // Kills what a lost supervisor has left, which could still take the node down.
        drop(self.journal.is_in_use());
        let since = self.make_offer().await?;
        self.was_accepted.store(true, Ordering::SeqCst);
        if let Err(error) = self.journal.begin_at(since) {
            tracing::warn!("write the journal: {error}");
        }
        tracing::info!("working on node {}", self.node);
        let orders = self.session.serve_orders(|order, progress| {
            let agent = Arc::clone(self);
            async move {
                let config = agent.config();
                let Some(recipe) = config.commands.get(&order.order.run) else {
                    let why = format!("the agent knows no {:?}", order.order.run);
                    return StepOutcome::NeedsOperator(why).into();
                };
                let running = Arc::clone(&agent.running);
                let interruption = Interruption(&agent.interrupted);
                let report = run_step(&agent, recipe, &order, progress).await;
                std::mem::forget(interruption);
                drop(running);
                // The servers must not judge the node by its health before the step.
                while agent.refresh().await.is_err() {
                    sleep(RETRY_INTERVAL).await;
                }
                report
            }
        });
        tokio::select! {
            ended = orders => ended,
            ended = self.keep_offer_fresh(self.session.service_start()) => ended,
        }
    }

    /// Ends the session, unless a command runs: its step must not be ordered again before it ends.
    /// Then the caller has to exit without dropping the session, which would close it.
    async fn leave(self: Arc<Self>) {
        if let Ok(Some(_lock)) = self.journal.try_lock() {
            drop(timeout(CLOSE_TIMEOUT, self.session.clone().close()).await);
        } else {
            tracing::info!("the running command goes on until the session ends");
            std::mem::forget(self);
        }
    }
}

/// Where journals may be kept: in the file's directory, or else in systemd's or the user's.
pub(crate) fn state_directories(config: &Config) -> Vec<PathBuf> {
    if let Some(directory) = &config.state_dir {
        return vec![directory.clone()];
    }
    let variable = |name| {
        std::env::var_os(name)
            .filter(|it| !it.is_empty())
            .map(PathBuf::from)
    };
    let user = variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")));
    let own = variable("STATE_DIRECTORY")
        .into_iter()
        .chain(user.map(|it| it.join("quorate-agent")));
    own.collect()
}

/// A node's name may contain slashes and dots, and be longer than a file's.
pub(crate) fn file_name(node: &str) -> String {
    let plain = node.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
    format!(
        "{plain:.100}-{:04x}",
        quorate_client::slot_of(node.as_bytes())
    )
}

fn open_journal(config: &Config, session: &Session) -> Result<Journal, AgentError> {
    let name = format!("{}/{}", session.cluster(), file_name(&config.node));
    let mut failure =
        AgentError::Journal("~/.local/state".into(), io::Error::other("HOME is not set"));
    for directory in state_directories(config) {
        match Journal::open(directory.join(&name)) {
            Ok(journal) => return Ok(journal),
            Err(error) => failure = AgentError::Journal(directory, error),
        }
    }
    if config.state_dir.is_none() {
        // As in a container without a writable home: docs/reference/agent.md#the-file.
        let temporary = tempfile::Builder::new().prefix("quorate-agent-").tempdir();
        if let Ok(journal) = temporary.and_then(|it| Journal::open(it.keep())) {
            tracing::warn!("cannot {failure}; every interrupted step will need an operator");
            return Ok(journal);
        }
    }
    Err(failure)
}

/// Whether trying again may help: the servers are away, or have only just started.
fn is_transient(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::Retry | ErrorKind::Unknown | ErrorKind::SessionLost
    ) || error.api_kind() == Some(ApiErrorKind::NewerContract)
}

/// Runs the steps that the servers order, until `stop` is ready.
/// It waits for servers that are away, and replaces a lost session. `config` may change meanwhile.
pub(crate) async fn serve_steps(
    client: &Client,
    config: watch::Receiver<Arc<Config>>,
    ttl: Duration,
    stop: impl Future<Output = ()>,
) -> Result<(), AgentError> {
    let first = Arc::clone(&config.borrow());
    let node = NodeName::new(&first.node).expect("`Config::parse` has checked it");
    let (mut stop, mut was_accepted) = (pin!(stop), false);
    loop {
        let options = SessionOptions {
            ttl,
            ..SessionOptions::default()
        };
        let opened = tokio::select! {
            opened = client.open_session(options) => opened,
            () = &mut stop => return Ok(()),
        };
        let ended = match opened {
            Err(error) => Err(error),
            Ok((session, mut events)) => {
                let agent = Arc::new(Agent {
                    node: node.clone(),
                    journal: open_journal(&first, &session)?,
                    is_exiting: AtomicBool::new(false),
                    was_accepted: AtomicBool::new(false),
                    running: Arc::default(),
                    interrupted: Notify::new(),
                    session,
                    config: config.clone(),
                    offered: Mutex::default(),
                });
                let exit = async {
                    (&mut stop).await;
                    agent.is_exiting.store(true, Ordering::SeqCst);
                };
                let ended = tokio::select! {
                    ended = agent.work() => ended,
                    // The events end with the session.
                    () = async { while events.next().await.is_some() {} } => Ok(()),
                    () = exit => Ok(()),
                };
                was_accepted |= agent.was_accepted.load(Ordering::SeqCst);
                match ended {
                    _ if agent.is_exiting.load(Ordering::SeqCst) => {
                        agent.leave().await;
                        return Ok(());
                    }
                    Err(error) if !agent.session.is_over() && !is_transient(&error) => {
                        agent.leave().await;
                        Err(error)
                    }
                    _ => Ok(()),
                }
            }
        };
        let mut pause = RETRY_INTERVAL;
        match ended {
            Ok(()) => tracing::warn!("the session was lost; opening another one"),
            Err(error) if is_transient(&error) => {
                let said = with_cause(&error);
                tracing::warn!("waiting for the servers: {said}");
                if let Some(hint) = connection_hint(&said) {
                    tracing::warn!("hint: {hint}");
                }
            }
            // Exiting would stop the primary too, whose session may outlast a changed password.
            Err(error) if was_accepted && first.database.is_some() => {
                let said = with_cause(&error);
                tracing::warn!("{said}; correct that, and restart this agent");
                pause = REFUSED_INTERVAL;
            }
            Err(error) => return Err(AgentError::Refused(error)),
        }
        tokio::select! {
            () = sleep(pause) => {}
            () = &mut stop => return Ok(()),
        }
    }
}
