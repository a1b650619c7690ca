//! Keeps a node's sessions open, and feeds their events to the driver.

use std::collections::BTreeMap;
use std::pin::{Pin, pin};
use std::sync::{Arc, RwLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use quorate_types::{ContenderSpec, GroupName, NodeName, ReplicaReport, ShardKey, Slots};
use quorate_wire::api::NodeSpec;
use tokio::sync::mpsc;

use super::driver::{Driver, Input};
use super::{Replica, ReplicaStorage};
use crate::client::Client;
use crate::error::{Error, ErrorKind};
use crate::session::{Session, SessionEvents, SessionOptions};

/// Pause before opening a session is tried again.
const RETRY: Duration = Duration::from_millis(200);
/// How often deadlines are checked.
const TICK: Duration = Duration::from_millis(250);
/// Most inputs in one turn of the driver, and most reports in one request.
const BATCH_MAX: usize = 1_000;

/// How a node hosts a set.
#[derive(Clone)]
#[non_exhaustive]
pub struct HostOptions {
    /// The set of shards.
    pub set: GroupName,
    /// The node, its TTL and its health check.
    pub session: SessionOptions,
    /// The node's priority, and the addresses that followers and routers get.
    pub contender: ContenderSpec,
    /// How long handing over may take when the node stops.
    pub leave_timeout: Duration,
}

impl HostOptions {
    /// Options for a node that listens at `endpoint`.
    pub fn new(set: GroupName, node: NodeSpec, endpoint: impl Into<String>) -> Self {
        let mut contender = ContenderSpec::default();
        contender.configuration.endpoints.push(endpoint.into());
        Self {
            set,
            session: SessionOptions::for_node(node),
            contender,
            leave_timeout: Duration::from_secs(10),
        }
    }
}

/// What a store may want to start a task for.
#[derive(Debug)]
#[non_exhaustive]
pub enum HostEvent<L> {
    /// A session began: at the start, and after each one that was lost.
    Session(Session),
    /// A copy was opened. Keep it following its [`source`](Replica::source) until it
    /// [is closed](Replica::is_closed).
    Replica(Arc<Replica<L>>),
}

/// The open copies.
pub(super) struct Replicas<L> {
    pub(super) by_key: BTreeMap<ShardKey, Arc<Replica<L>>>,
    /// The assigned ones that own slots, by their first slot.
    pub(super) by_slot: BTreeMap<u32, (Slots, Arc<Replica<L>>)>,
}

pub(super) struct Hosting<S: ReplicaStorage> {
    pub(super) storage: S,
    pub(super) options: HostOptions,
    pub(super) replicas: RwLock<Replicas<S::Log>>,
}

/// Hosts a set's shards on one node. Cheap to clone.
pub struct ReplicaHost<S: ReplicaStorage> {
    hosting: Arc<Hosting<S>>,
}

impl<S: ReplicaStorage> Clone for ReplicaHost<S> {
    fn clone(&self) -> Self {
        Self {
            hosting: Arc::clone(&self.hosting),
        }
    }
}

pub(super) type Listener<L> = Arc<dyn Fn(HostEvent<L>) + Send + Sync>;

impl<S: ReplicaStorage> ReplicaHost<S> {
    /// A host that does nothing until it [runs](Self::run).
    pub fn new(storage: S, options: HostOptions) -> Self {
        let replicas = RwLock::new(Replicas {
            by_key: BTreeMap::new(),
            by_slot: BTreeMap::new(),
        });
        let hosting = Arc::new(Hosting {
            storage,
            options,
            replicas,
        });
        Self { hosting }
    }

    /// The copy of a shard.
    #[must_use]
    pub fn replica(&self, shard: &ShardKey) -> Option<Arc<Replica<S::Log>>> {
        self.hosting.read().by_key.get(shard).cloned()
    }

    /// The copy of the shard that has a slot.
    #[must_use]
    pub fn replica_for(&self, slot: u32) -> Option<Arc<Replica<S::Log>>> {
        let replicas = self.hosting.read();
        let (_, (slots, replica)) = replicas.by_slot.range(..=slot).next_back()?;
        slots.contains(slot).then(|| Arc::clone(replica))
    }

    /// All open copies.
    #[must_use]
    pub fn replicas(&self) -> Vec<Arc<Replica<S::Log>>> {
        self.hosting.read().by_key.values().cloned().collect()
    }

    /// Hosts until `stop` completes, then hands over what it leads. It waits for servers that are
    /// away, and opens a new session whenever one is lost. Call it once.
    ///
    /// # Errors
    /// `Storage`: the disk failed. `Invalid`: there is no such set, or the cluster is below feature
    /// level 3. `Conflict`: nodes without replica sets host the set. `Denied`: the caller lacks the
    /// role `node`, or the node's name is another user's.
    pub async fn run(
        &self,
        client: &Client,
        on_event: impl Fn(HostEvent<S::Log>) + Send + Sync + 'static,
        stop: impl Future<Output = ()>,
    ) -> Result<(), Error> {
        let node = self.hosting.options.session.node.as_ref();
        let node = node.ok_or_else(|| Error::new(ErrorKind::Invalid, "host shards without a node"));
        let (node, stop) = (node?.name.clone(), pin!(stop));
        let result = self.host(client, node, Arc::new(on_event), stop).await;
        for replica in self.replicas() {
            super::driver::close(&replica);
        }
        result
    }

    async fn host(
        &self,
        client: &Client,
        node: NodeName,
        listener: Listener<S::Log>,
        mut stop: Pin<&mut impl Future<Output = ()>>,
    ) -> Result<(), Error> {
        let (wake, mut woken) = mpsc::unbounded_channel();
        loop {
            let (session, events) = tokio::select! {
                opened = self.open(client) => opened?,
                () = &mut stop => return Ok(()),
            };
            listener(HostEvent::Session(session.clone()));
            let (reports, to_send) = mpsc::unbounded_channel();
            let driver = Driver::new(
                Arc::clone(&self.hosting),
                node.clone(),
                session.clone(),
                Arc::clone(&listener),
                (wake.clone(), reports),
            );
            let (leaves, is_leaving) = mpsc::unbounded_channel();
            let mut driven = pin!(async {
                tokio::select! {
                    ended = drive(driver, events, &mut woken, is_leaving) => ended,
                    error = send_reports(&session, to_send) => Err(error),
                }
            });
            let ended = tokio::select! {
                ended = &mut driven => ended,
                () = &mut stop => {
                    let _ = leaves.send(());
                    let left = session.clone().leave(self.hosting.options.leave_timeout);
                    let (left, ended) = tokio::join!(left, driven);
                    return ended.and(left);
                }
            };
            if ended.is_err() {
                // Others need not wait for the TTL.
                let _ = session.clone().close().await;
                return ended;
            }
            tracing::warn!(%node, "the session was lost; opening a new one");
        }
    }

    async fn open(&self, client: &Client) -> Result<(Session, SessionEvents), Error> {
        let options = &self.hosting.options;
        loop {
            let hosting = Arc::clone(&self.hosting);
            let stored = blocking(move || hosting.storage.list()).await?;
            let error = match client.open_session(options.session.clone()).await {
                Ok((session, events)) => match session.host_replicas(&options.set, stored).await {
                    Ok(()) => return Ok((session, events)),
                    Err(error) if !session.is_over() && is_final(&error) => return Err(error),
                    Err(error) => error,
                },
                // A conflict is the node's last session, which has yet to expire.
                Err(error) if is_final(&error) && *error.kind() != ErrorKind::Conflict => {
                    return Err(error);
                }
                Err(error) => error,
            };
            tracing::warn!(
                error = error.as_logged(),
                "cannot host shards yet; retrying"
            );
            tokio::time::sleep(RETRY).await;
        }
    }
}

impl<S: ReplicaStorage> Hosting<S> {
    pub(super) fn read(&self) -> std::sync::RwLockReadGuard<'_, Replicas<S::Log>> {
        self.replicas.read().expect("no holder of this lock panics")
    }

    pub(super) fn write(&self) -> std::sync::RwLockWriteGuard<'_, Replicas<S::Log>> {
        self.replicas
            .write()
            .expect("no holder of this lock panics")
    }
}

fn is_final(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::Invalid | ErrorKind::Conflict | ErrorKind::Denied
    )
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, Error> {
    let done = tokio::task::spawn_blocking(work).await;
    let done = done.unwrap_or_else(|panic| Err(std::io::Error::other(panic)));
    done.map_err(|error| Error::new(ErrorKind::Storage, format!("host shards: {error}")))
}

/// Runs the driver off the async threads, until the session is over.
async fn drive<S: ReplicaStorage>(
    mut driver: Driver<S>,
    mut events: SessionEvents,
    woken: &mut mpsc::UnboundedReceiver<ShardKey>,
    mut is_leaving: mpsc::UnboundedReceiver<()>,
) -> Result<(), Error> {
    let mut tick = tokio::time::interval(TICK);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let first = tokio::select! {
            Some(()) = is_leaving.recv() => Input::Leave,
            event = events.next() => event.map_or(Input::End, Input::Event),
            Some(shard) = woken.recv() => Input::Wake(shard),
            _ = tick.tick() => Input::Tick,
        };
        let is_over = matches!(first, Input::End);
        let waiting = std::iter::from_fn(|| match events.next().now_or_never() {
            Some(Some(event)) => Some(Input::Event(event)),
            _ => woken.try_recv().ok().map(Input::Wake),
        });
        let inputs: Vec<_> = [first].into_iter().chain(waiting).take(BATCH_MAX).collect();
        driver = blocking(move || driver.step(inputs).map(|()| driver)).await?;
        if is_over {
            return Ok(());
        }
    }
}

/// Sends reports in order. Returns only if the servers refuse the node for good.
async fn send_reports(
    session: &Session,
    mut to_send: mpsc::UnboundedReceiver<ReplicaReport>,
) -> Error {
    let mut batch = Vec::new();
    while to_send.recv_many(&mut batch, BATCH_MAX).await > 0 {
        let (lags, others): (Vec<_>, Vec<_>) = batch.drain(..).partition(ReplicaReport::is_lag);
        if let Err(error) = send(session, &others).await {
            return error;
        }
        // A failure is harmless: the leader repeats these while members lag.
        if let Err(error) = send(session, &lags).await {
            tracing::debug!(%error, "cannot report the members that lag");
        }
    }
    std::future::pending().await
}

/// Repeats a request until it is answered, refused for good, or the session is over.
async fn send(session: &Session, reports: &[ReplicaReport]) -> Result<(), Error> {
    while !reports.is_empty() && !session.is_over() {
        match session.report_replicas(reports).await {
            Ok(refused) => {
                for (_, error) in refused {
                    tracing::error!(%error, "this node may not contend for a shard that it hosts");
                }
                break;
            }
            Err(error) if is_final(&error) && !session.is_over() => return Err(error),
            Err(_) => tokio::time::sleep(RETRY).await,
        }
    }
    Ok(())
}
