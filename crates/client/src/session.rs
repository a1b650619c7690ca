//! A session: one node's liveness, and its part in groups.

mod connect;
mod driver;
mod event;
mod pace;
mod predecessor;
mod requests;
mod shared;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_types::{ClusterId, GroupName, Time};
use quorate_wire::api::{
    ApiError, BATCH_MAX, ContenderSpec, NodeSpec, REASON_BYTES_MAX, SessionKey, TenureId,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::client::Client;
use crate::error::{Error, ErrorKind};

use driver::Driver;
pub use event::SessionEvent;
use requests::{Refused, Work};
pub(crate) use shared::Shared;

/// Most groups, and roughly most bytes, in one request to contend. Longer lists are split.
pub(crate) const CONTEND_MAX: usize = 1_000;
const CONTEND_BYTES_MAX: usize = 1024 * 1024;
const _: () = assert!(CONTEND_MAX <= BATCH_MAX);

/// How to open a session.
#[derive(Clone)]
pub struct SessionOptions {
    /// How long the session outlives its last keep-alive, so how long a dead node's groups wait for
    /// another leader. If it is below [`Session::ttl_min_safe`], an election among the servers may
    /// leave the session unconfirmed for a while.
    pub ttl: Duration,
    /// The node that opens it. Without one it cannot contend.
    pub node: Option<NodeSpec>,
    /// Called before each keep-alive. While it returns false, none is sent, and the session ends
    /// after its TTL. It must not block, since that delays the keep-alives.
    pub health: Arc<dyn Fn() -> bool + Send + Sync>,
    /// How long opening may take. It waits while an earlier session of the same node lives.
    pub open_timeout: Duration,
}

impl SessionOptions {
    /// A session for a node, with a TTL of five seconds, always healthy.
    #[must_use]
    pub fn for_node(node: NodeSpec) -> Self {
        Self {
            node: Some(node),
            ..Self::default()
        }
    }
}

impl Default for SessionOptions {
    /// A session without a node, with a TTL of five seconds.
    fn default() -> Self {
        Self {
            ttl: Duration::from_secs(5),
            node: None,
            health: Arc::new(|| true),
            open_timeout: Duration::from_secs(15),
        }
    }
}

/// What the server agreed to on opening.
#[derive(Clone, Copy, Debug)]
struct Opened {
    session: SessionKey,
    ttl: Duration,
    ttl_min_safe: Duration,
    cluster: ClusterId,
}

/// A session. Cheap to clone. When the last clone is dropped, belief ends and the session is closed
/// in the background. [`close`](Self::close) waits for that.
#[derive(Clone, Debug)]
pub struct Session {
    opened: Opened,
    shared: Arc<Shared>,
    work: mpsc::UnboundedSender<Work>,
    pub(crate) is_node: bool,
}

/// The events of one session, in order. If they pile up, the session counts as unhealthy.
#[derive(Debug)]
pub struct SessionEvents {
    events: mpsc::UnboundedReceiver<SessionEvent>,
    shared: Arc<Shared>,
}

impl SessionEvents {
    /// The next event, or `None` once the session is over.
    pub async fn next(&mut self) -> Option<SessionEvent> {
        let event = self.events.recv().await?;
        self.shared.backlog.fetch_sub(1, Ordering::Relaxed);
        self.shared.taken.fetch_add(1, Ordering::Relaxed);
        Some(event)
    }
}

/// The groups that a session contends for.
#[derive(Clone, Debug)]
pub struct Contention {
    session: Session,
    groups: Vec<GroupName>,
    refused: Vec<(GroupName, ApiError)>,
}

impl Contention {
    /// The groups that it contends for.
    #[must_use]
    pub fn groups(&self) -> &[GroupName] {
        &self.groups
    }

    /// The groups that it may not contend for, each with the reason.
    #[must_use]
    pub fn refused(&self) -> &[(GroupName, ApiError)] {
        &self.refused
    }

    /// Stops contending. Tenures that the session holds there are handed over first, by the usual
    /// events.
    ///
    /// # Errors
    /// Those of [`Session::withdraw`].
    pub async fn withdraw(self) -> Result<(), Error> {
        self.session.withdraw(self.groups).await
    }
}

impl Client {
    /// Opens a session and keeps it alive, over reconnects, until it is closed, dropped or lost.
    ///
    /// # Errors
    /// `Conflict`: another live process has the node's name. `Invalid`: the TTL or the node's spec
    /// is out of bounds. `Retry`: no server answered in time.
    pub async fn open_session(
        &self,
        options: SessionOptions,
    ) -> Result<(Session, SessionEvents), Error> {
        let (work, work_rx) = mpsc::unbounded_channel();
        let (events_tx, events) = mpsc::unbounded_channel();
        let (opened_tx, opened) = oneshot::channel();
        let shared = Arc::new(Shared::new(
            self.clone(),
            work.downgrade(),
            events_tx.downgrade(),
        ));
        let is_node = options.node.is_some();
        let driver = Driver::new(
            self.clone(),
            options,
            shared.clone(),
            work_rx,
            events_tx,
            opened_tx,
        );
        tokio::spawn(driver.run());
        // Dropping this future drops `work`, which ends the driver.
        let opened = opened
            .await
            .unwrap_or_else(|_| Err(Error::new(ErrorKind::Internal, "open a session: stopped")))?;
        let session = Session {
            opened,
            shared: shared.clone(),
            work,
            is_node,
        };
        Ok((session, SessionEvents { events, shared }))
    }
}

impl Session {
    /// Its identity.
    #[must_use]
    pub fn key(&self) -> SessionKey {
        self.opened.session
    }

    pub(crate) fn client(&self) -> &Client {
        &self.shared.client
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// The cluster that it belongs to.
    #[must_use]
    pub fn cluster(&self) -> ClusterId {
        self.opened.cluster
    }

    /// Its time to live.
    #[must_use]
    pub fn ttl(&self) -> Duration {
        self.opened.ttl
    }

    /// The smallest TTL that should outlast a change of the cluster's leader, by its timing.
    #[must_use]
    pub fn ttl_min_safe(&self) -> Duration {
        self.opened.ttl_min_safe
    }

    /// Until when the session is confirmed, on [`boot_time`](crate::boot_time).
    #[must_use]
    pub fn valid_until(&self) -> Option<Time> {
        let until = self.shared.valid_until.load(Ordering::SeqCst);
        (until > 0 && self.shared.pid == std::process::id()).then_some(Time(until))
    }

    /// Whether the session is over.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.shared.is_gone()
    }

    /// Contends for groups, or changes how it contends for them. Waits until that is decided, over
    /// reconnects. Calls at the same time, such as one for each shard, share requests.
    ///
    /// # Errors
    /// `SessionLost`: open a new one. `Invalid`: the session has no node. Errors of single groups,
    /// such as one that does not exist, are in [`Contention::refused`].
    pub async fn contend(
        &self,
        entries: impl IntoIterator<Item = (GroupName, ContenderSpec)>,
    ) -> Result<Contention, Error> {
        let mut batches: Vec<(usize, Vec<(GroupName, ContenderSpec)>)> = Vec::new();
        for (group, spec) in entries {
            let size = entry_bytes(&group, &spec);
            match batches.last_mut() {
                Some((bytes, batch))
                    if *bytes + size <= CONTEND_BYTES_MAX && batch.len() < CONTEND_MAX =>
                {
                    *bytes += size;
                    batch.push((group, spec));
                }
                _ => batches.push((size, vec![(group, spec)])),
            }
        }
        let mut waiting = Vec::new();
        for (bytes, entries) in batches {
            let (waiter, decided) = oneshot::channel();
            let names: Vec<GroupName> = entries.iter().map(|(group, _)| group.clone()).collect();
            self.push(Work::Contend {
                entries,
                bytes,
                waiter,
            })?;
            waiting.push((names, decided));
        }
        let mut contention = Contention {
            session: self.clone(),
            groups: Vec::new(),
            refused: Vec::new(),
        };
        for (names, decided) in waiting {
            self.shared.standing().extend(names.iter().cloned());
            let mut refused = self.decided("contend for groups", decided).await?;
            for (at, name) in (0_u32..).zip(names) {
                match refused.iter().position(|(position, _)| *position == at) {
                    Some(found) => {
                        self.shared.standing().swap_remove(&name);
                        let (_, error) = refused.swap_remove(found);
                        contention.refused.push((name, error));
                    }
                    None => contention.groups.push(name),
                }
            }
        }
        Ok(contention)
    }

    /// Stops contending for these groups. Tenures that the session holds there are handed over
    /// first, by the usual events.
    ///
    /// # Errors
    /// `SessionLost`: the session is over anyway. `Unknown`: no server confirmed it within the
    /// client's [`timeout`](crate::ClientOptions::timeout). The SDK keeps asking while the session
    /// lives.
    pub async fn withdraw(&self, groups: impl IntoIterator<Item = GroupName>) -> Result<(), Error> {
        let groups: Vec<GroupName> = groups.into_iter().collect();
        for groups in groups.chunks(CONTEND_MAX) {
            let (waiter, decided) = oneshot::channel();
            self.push(Work::Withdraw {
                groups: groups.to_vec(),
                waiter,
            })?;
            let timeout = self.client().options().timeout;
            let decided = tokio::time::timeout(timeout, self.decided("withdraw", decided)).await;
            let Ok(decided) = decided else {
                let what =
                    format!("withdraw: no server confirmed it within {timeout:?}; still trying");
                return Err(Error::new(ErrorKind::Unknown, what));
            };
            // A group that is gone needs no withdrawal.
            drop(decided?);
            let mut standing = self.shared.standing();
            for group in groups {
                standing.swap_remove(group);
            }
        }
        Ok(())
    }

    /// Shuts down in order: stops contending, waits until all its groups are handed over, and
    /// closes. For a process that was asked to end.
    ///
    /// Meanwhile the owner must keep taking events, and release groups on
    /// [`SessionEvent::HandoverRequested`]. Groups that are not handed over within `patience` end
    /// with the session, as by [`close`](Self::close).
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use tokio::signal::unix::Signal;
    /// # async fn run(session: quorate_client::Session, mut terminate: Signal) {
    /// terminate.recv().await;
    /// if let Err(error) = session.leave(Duration::from_secs(10)).await {
    ///     eprintln!("{error}");
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    /// Those of [`close`](Self::close).
    pub async fn leave(self, patience: Duration) -> Result<(), Error> {
        let handed_over = async {
            let mut groups: Vec<GroupName> = self.shared.standing().iter().cloned().collect();
            groups.sort();
            // Without an answer, close all the same.
            if self.withdraw(groups).await.is_ok() {
                self.shared.idle().await;
            }
        };
        // Close even if the handover took too long.
        let _ = tokio::time::timeout(patience, handed_over).await;
        self.close().await
    }

    /// Reports that a group's holder keeps its session but does not do its work. A quorum of such
    /// reports, by the group's spec, revokes the tenure; one alone does nothing.
    ///
    /// The report is a vote, so report only what this process saw itself, for example by probing
    /// the holder. It counts for the spec's `depose_window_ms` (10 s by default): repeat it while
    /// the fault lasts; repeated reports count once. It ends with this session, with its standing
    /// in the group, or by [`withdraw_report`](Self::withdraw_report). `reason` is for people: at
    /// most 256 bytes without control characters. `quorate why` shows it, and it is kept with the
    /// tenure's history.
    ///
    /// A holder's report about itself is no vote, and is refused. If the holder then releases the
    /// group, that is recorded as a crash with this reason, not as a handover.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # use quorate_client::{Client, Error, GroupName, Session};
    /// # async fn probe(_: &str) -> bool { true }
    /// # async fn watch(client: Client, session: Session, group: GroupName) -> Result<(), Error> {
    /// loop {
    ///     tokio::time::sleep(Duration::from_secs(2)).await;
    ///     let state = client.get_group(&group).await?.group.state;
    ///     let holder_is_me = state.session == Some(session.key().id);
    ///     if state.leader().is_none() || holder_is_me {
    ///         continue;
    ///     }
    ///     for endpoint in &state.configuration.endpoints {
    ///         if !probe(endpoint).await {
    ///             // Names the tenure: another may hold the group by the time the report arrives.
    ///             let reported = session.report_faulty(&state.tenure_id(), "probe failed").await;
    ///             if let Err(error) = reported {
    ///                 eprintln!("{error}");
    ///             }
    ///         }
    ///     }
    /// }
    /// # }
    /// ```
    ///
    /// # Errors
    /// `NotLeader`: the tenure is over anyway. `Conflict`: the elected contender does not lead yet.
    /// `Denied`: this session does not contend for the group or holds it itself, or the spec does
    /// not let contenders depose. `Invalid`: the reason is empty or too long. `SessionLost`: open a
    /// new one.
    pub async fn report_faulty(&self, tenure: &TenureId, reason: &str) -> Result<(), Error> {
        if !(1..=REASON_BYTES_MAX).contains(&reason.len()) {
            let len = reason.len();
            let what = format!("the reason has {len} bytes; allowed: 1 to {REASON_BYTES_MAX}");
            return Err(Error::new(ErrorKind::Invalid, what));
        }
        let (waiter, decided) = oneshot::channel();
        self.push(Work::ReportFaulty {
            tenure: tenure.clone(),
            reason: reason.to_owned(),
            waiter,
        })?;
        self.decided("report a holder", decided).await.map(drop)
    }

    /// Withdraws this session's report about a holder, if there is one. A revocation cannot be
    /// withdrawn.
    ///
    /// # Errors
    /// `NotLeader`: the tenure is over anyway. `Conflict`: the holder is being revoked already.
    /// `SessionLost`: open a new one.
    pub async fn withdraw_report(&self, tenure: &TenureId) -> Result<(), Error> {
        let (waiter, decided) = oneshot::channel();
        self.push(Work::WithdrawReport {
            tenure: tenure.clone(),
            waiter,
        })?;
        self.decided("withdraw a report", decided).await.map(drop)
    }

    /// Ends all belief, then the session, and waits until other nodes can lead its groups.
    ///
    /// # Errors
    /// `Unknown`: no server confirmed it in time; the session ends after its TTL at the latest.
    pub async fn close(self) -> Result<(), Error> {
        self.shared.close();
        let (waiter, closed) = oneshot::channel();
        let waiter = Some(waiter);
        if self.push(Work::Close { waiter }).is_err() {
            return Ok(());
        }
        if let Ok(Ok(())) = tokio::time::timeout(self.client().options().timeout, closed).await {
            return Ok(());
        }
        let (session, ttl) = (self.key().id, self.ttl());
        let what = format!(
            "close session {session}: no server confirmed it; it ends after {ttl:?} at the latest"
        );
        Err(Error::new(ErrorKind::Unknown, what))
    }

    /// Queues a request to contend at once, so that it keeps its place among later ones.
    pub(crate) fn queue_contend(
        &self,
        group: GroupName,
        spec: ContenderSpec,
    ) -> impl Future<Output = Result<(), Error>> + use<> {
        let (waiter, decided) = oneshot::channel();
        // If the session is over, the waiter is dropped, which says so.
        drop(self.push(Work::Contend {
            bytes: entry_bytes(&group, &spec),
            entries: vec![(group.clone(), spec)],
            waiter,
        }));
        async move {
            let what = || format!("contend for group {group:?}");
            let over = |_| Error::new(ErrorKind::SessionLost, what());
            match decided.await.map_err(over)??.pop() {
                Some((_, refusal)) => Err(Error::api(what(), refusal)),
                None => Ok(()),
            }
        }
    }

    /// Queues a withdrawal at once. It is sent until it is decided, or the session is over.
    pub(crate) fn queue_withdraw(&self, groups: &[GroupName]) {
        for groups in groups.chunks(CONTEND_MAX) {
            let (groups, (waiter, _)) = (groups.to_vec(), oneshot::channel());
            drop(self.push(Work::Withdraw { groups, waiter }));
        }
    }

    fn push(&self, work: Work) -> Result<(), Error> {
        let over = || format!("session {} is over", self.key().id);
        (self.work.send(work)).map_err(|_| Error::new(ErrorKind::SessionLost, over()))
    }

    async fn decided(
        &self,
        what: &str,
        decided: oneshot::Receiver<Result<Refused, Error>>,
    ) -> Result<Refused, Error> {
        decided.await.unwrap_or_else(|_| {
            let what = format!("{what}: session {} is over", self.key().id);
            Err(Error::new(ErrorKind::SessionLost, what))
        })
    }
}

/// About how long an entry of a request to contend is.
fn entry_bytes(group: &GroupName, spec: &ContenderSpec) -> usize {
    let configuration = &spec.configuration;
    let endpoints = configuration.endpoints.iter().map(String::len);
    let metadata = (configuration.metadata.iter()).map(|(key, value)| key.len() + value.len());
    group.as_str().len() + endpoints.chain(metadata).map(|len| len + 8).sum::<usize>() + 32
}

/// The timer instant for a reading of the boot-time clock.
fn instant_of(at: Time) -> Instant {
    // Timers run on another clock than belief. One more millisecond makes up for rounding; a
    // wake-up that is still too early is followed by another.
    Instant::now() + at.since(crate::clock::now()) + Duration::from_millis(1)
}

#[cfg(test)]
mod tests;
