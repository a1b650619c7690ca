//! Manages replicated databases (docs/internals/failover.md). `quorate-failover` decides; this has
//! its I/O.

pub(crate) mod config;
mod divergence;
mod driver;
mod exec;
mod host;
mod hosting;
mod lag;
mod peers;
mod redis;
mod runner;
mod state_file;

use std::sync::Arc;
use std::time::Duration;

pub use peers::{ask, open_port};
use quorate_client::{GroupName, NodeHealth, Time};
use quorate_failover::{Question, Status, View};
pub use redis::needs::{Durability, Protection};
pub(crate) use runner::Runner;
use tokio::sync::{OwnedRwLockReadGuard, RwLock, mpsc, oneshot, watch};

/// How long a step waits for its node to hear of a primary.
const PRIMARY_TIMEOUT: Duration = Duration::from_secs(10);

/// The node that stands for one database of an agent.
#[must_use]
pub fn node_of(agent: &str, set: &str) -> String {
    format!("{agent}.{set}")
}

/// The only shard of a database's set, if that name is valid.
#[must_use]
pub fn shard_of(set: &GroupName) -> Option<GroupName> {
    set.shard(0).ok()
}

/// What a runner shows.
#[derive(Clone, Debug)]
pub(crate) struct Published {
    pub(crate) view: View,
    /// The URLs of the other agents' ports.
    pub(crate) ports: Vec<String>,
    /// Until when the servers have confirmed the session.
    pub(crate) confirmed_until: Time,
}

impl Published {
    fn health(&self) -> NodeHealth {
        (self.view.own.problem.clone()).map_or(NodeHealth::Passing, NodeHealth::Failing)
    }

    pub(crate) fn primary(&self) -> Option<&str> {
        let (address, until) = self.view.primary.as_ref()?;
        (quorate_client::boot_time() < *until).then_some(address)
    }
}

/// A managed database, for the rest of the agent.
#[derive(Clone, Debug)]
pub(crate) struct Handle {
    pub(crate) set: GroupName,
    pub(crate) shard: GroupName,
    pub(crate) ttl: Duration,
    pub(crate) published: watch::Receiver<Published>,
    questions: mpsc::Sender<(Question, oneshot::Sender<Status>)>,
    /// Each running command of a step has it for reading.
    steps: Arc<RwLock<()>>,
}

impl Handle {
    pub(crate) async fn ask(&self, question: Question) -> Option<Status> {
        let (answer, answered) = oneshot::channel();
        self.questions.send((question, answer)).await.ok()?;
        answered.await.ok()
    }

    /// Keep the result while a step's command runs.
    pub(crate) async fn begin_step(&self) -> OwnedRwLockReadGuard<()> {
        Arc::clone(&self.steps).read_owned().await
    }

    fn has_running_step(&self) -> bool {
        self.steps.try_write().is_err()
    }

    /// Waits for a new look at the database, which a step may just have restarted.
    pub(crate) async fn health(&self) -> NodeHealth {
        let (mut published, since) = (self.published.clone(), quorate_client::boot_time());
        let is_checked =
            published.wait_for(|it| it.view.checked_at >= since || it.view.own.is_hung);
        // After a TTL, the silence itself is the problem.
        drop(tokio::time::timeout(self.ttl.mul_f32(1.1), is_checked).await);
        self.published.borrow().health()
    }

    /// Waits until a restart would lose no diverged writes. False if some are unsaved after `limit`.
    pub(crate) async fn await_saved(&self, limit: Duration) -> bool {
        let (mut published, since) = (self.published.clone(), quorate_client::boot_time());
        // A node that has just returned finds its tail only once it hears of the primary. A set
        // without one may need the restart, so that wait is short.
        let is_known = published.wait_for(|it| {
            it.view.checked_at >= since && (it.primary().is_some() || it.view.own.role.is_none())
        });
        drop(tokio::time::timeout(PRIMARY_TIMEOUT, is_known).await);
        let is_saved = published.wait_for(|it| !it.view.has_unsaved_tail);
        tokio::time::timeout(limit, is_saved).await.is_ok()
    }

    /// Waits until the health is another than `known`.
    pub(crate) async fn health_changed(&self, known: Option<NodeHealth>) {
        let mut published = self.published.clone();
        drop(published.wait_for(|it| Some(it.health()) != known).await);
    }
}
