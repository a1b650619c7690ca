//! The task behind a session: finds a server, sends keep-alives, and carries messages both ways.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use quorate_types::{ClusterId, RequestId};
use quorate_wire::api::{
    ApiError, ApiErrorKind, CONTRACT, NodeDown, NodeUp, SessionDown, SessionKey,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::connect::{Connected, Hedge, Stream, ask_servers};
use super::pace::Pace;
use super::requests::{Requests, Work};
use super::{Opened, SessionEvent, SessionOptions, Shared, instant_of};
use crate::backoff::{Backoff, request_id};
use crate::client::Client;
use crate::clock;
use crate::error::{Error, ErrorKind};
use crate::tokens::Floor;

/// Most messages or calls taken in before events are announced, so that a burst costs one pass.
const BURST_MAX: usize = 512;
/// Most untaken events before the owner counts as unhealthy, unless it keeps taking some.
const BACKLOG_MAX: usize = 100_000;
/// Attempts to resume at a single endpoint that give up early.
const HASTY_ATTEMPTS: usize = 5;
/// While an agent's keep-alives are held back: how often to look whether they may go on.
const ORDERS_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// How long one server may take to open a session.
const OPEN_ATTEMPT_MAX: Duration = Duration::from_secs(3);
/// How long the driver tries to close a dropped session.
const ABANDON_MAX: Duration = Duration::from_secs(2);

type Connecting = Pin<Box<dyn Future<Output = Connected> + Send>>;

enum Link {
    Waiting { until: Instant },
    Connecting(Connecting),
    Up(Stream),
}

enum Step {
    Connected(Connected),
    Down(Option<Result<SessionDown, ApiError>>),
}

impl Link {
    /// The next step. Dropping the future loses nothing.
    async fn next(&mut self) -> Step {
        match self {
            Self::Waiting { .. } => std::future::pending().await,
            Self::Connecting(connecting) => Step::Connected(connecting.await),
            Self::Up(stream) => Step::Down(stream.down.next().await),
        }
    }
}

pub(super) struct Driver {
    client: Client,
    options: SessionOptions,
    shared: Arc<Shared>,
    work: mpsc::UnboundedReceiver<Work>,
    /// All handles are dropped.
    abandoned: bool,
    events: mpsc::UnboundedSender<SessionEvent>,
    /// Until the session is open: the waiting caller, its deadline, and the request id.
    opening: Option<oneshot::Sender<Result<Opened, Error>>>,
    open_deadline: Instant,
    open_id: RequestId,
    /// The last refusal because the node's name is in use, and when it came.
    name_in_use: Option<(Instant, ApiError)>,
    /// Why the last attempt to open the session failed.
    last_failure: Option<String>,
    session: Option<(SessionKey, ClusterId)>,
    floor: Floor,
    ttl: Duration,
    /// The server in use, or the next to try. Wraps around the list.
    at: usize,
    failures: usize,
    backoff: Backoff,
    /// When the last attempt to connect began.
    asked_at: Instant,
    link: Link,
    pace: Pace,
    keep_alive_at: Instant,
    healthy: bool,
    /// How many events the owner had taken at the last keep-alive.
    taken_last: u64,
    requests: Requests,
    /// While closing: who waits for it, and the deadline.
    closing: Option<(Vec<oneshot::Sender<()>>, Instant)>,
    over: bool,
}

impl Driver {
    pub(super) fn new(
        client: Client,
        options: SessionOptions,
        shared: Arc<Shared>,
        work: mpsc::UnboundedReceiver<Work>,
        events: mpsc::UnboundedSender<SessionEvent>,
        opening: oneshot::Sender<Result<Opened, Error>>,
    ) -> Self {
        let now = Instant::now();
        Self {
            at: client.preferred(),
            floor: client.tokens.floor(),
            client,
            shared,
            work,
            abandoned: false,
            events,
            opening: Some(opening),
            open_deadline: now + options.open_timeout,
            open_id: request_id(),
            name_in_use: None,
            last_failure: None,
            session: None,
            ttl: options.ttl,
            failures: 0,
            asked_at: now,
            backoff: Backoff::new(Duration::from_millis(20), Duration::from_millis(500)),
            link: Link::Waiting { until: now },
            pace: Pace::new(options.ttl),
            keep_alive_at: now,
            healthy: true,
            taken_last: 0,
            requests: Requests::new(),
            closing: None,
            over: false,
            options,
        }
    }

    pub(super) async fn run(mut self) {
        self.on_time();
        while !self.over {
            let timer = self.timer();
            tokio::select! {
                step = self.link.next() => self.on_step(step),
                work = self.work.recv(), if !self.abandoned => {
                    self.on_work(work);
                    // An owner that hands over a thousand groups sends a thousand reports.
                    for _ in 0..BURST_MAX {
                        let Ok(work) = self.work.try_recv() else { break };
                        self.on_work(Some(work));
                    }
                }
                () = tokio::time::sleep_until(timer) => {}
            }
            self.on_time();
        }
        // Dropping the queued requests here tells their waiters that the session is over.
    }

    /// When something is due without any input.
    fn timer(&self) -> Instant {
        let now = Instant::now();
        let mut timer = now + Duration::from_secs(60);
        let mut due = |at: Option<Instant>| timer = at.map_or(timer, |at| timer.min(at));
        due(self.shared.next_deadline().map(instant_of));
        due(self.closing.as_ref().map(|(_, until)| *until));
        due(self.opening.as_ref().map(|_| self.open_deadline));
        match &self.link {
            Link::Waiting { until } => due(Some(*until)),
            Link::Connecting(_) => {}
            Link::Up(_) => {
                due(Some(self.keep_alive_at));
                due(self.pace.silent_at().map(instant_of));
                due(self.requests.retry_at());
            }
        }
        timer
    }

    /// Does everything that is due.
    fn on_time(&mut self) {
        let now = Instant::now();
        if self
            .closing
            .as_ref()
            .is_some_and(|(_, until)| now >= *until)
        {
            self.over = true;
        }
        if self.opening.is_some() && now >= self.open_deadline {
            let cause = self.last_failure.take().map(|it| format!("; {it}"));
            let what = format!(
                "open a session: no server answered within {:?}{}",
                self.options.open_timeout,
                cause.unwrap_or_default()
            );
            // The last attempts may have gone to servers that are down.
            let in_use = self.name_in_use.take();
            self.open_failed(
                match in_use.filter(|(at, _)| now - *at < OPEN_ATTEMPT_MAX) {
                    Some((_, error)) => Error::api("open a session", error),
                    None => Error::new(ErrorKind::Retry, what),
                },
            );
        }
        if self.over {
            return self.tell();
        }
        if let Link::Waiting { until } = &self.link
            && now >= *until
        {
            (self.link, self.asked_at) = (Link::Connecting(self.connect()), now);
        }
        if matches!(self.link, Link::Up(_)) {
            if self.pace.silent_at().is_some_and(|at| clock::now() >= at) {
                self.broken(&ApiError::new(
                    ApiErrorKind::Unreachable,
                    "keep-alives are not answered",
                ));
            } else {
                if now >= self.keep_alive_at {
                    self.keep_alive(now);
                }
                while let Some(up) = self.requests.next(now) {
                    self.send(up);
                }
            }
        }
        self.tell();
    }

    /// Announces events to the owner.
    fn tell(&mut self) {
        if self.shared.announce_new(&self.events) {
            self.broken(&ApiError::new(
                ApiErrorKind::Behind,
                "a directive is missing; asking for the full picture",
            ));
        }
    }

    fn on_step(&mut self, step: Step) {
        match step {
            Step::Connected((at, Ok((stream, opened)))) => {
                self.at = at;
                self.on_opened(stream, opened);
            }
            Step::Connected((_, Err(error))) => self.on_refused(error),
            Step::Down(down) => {
                self.on_received(down);
                for _ in 0..BURST_MAX {
                    let Link::Up(stream) = &mut self.link else {
                        break;
                    };
                    match stream.down.next().now_or_never() {
                        Some(down) => self.on_received(down),
                        None => break,
                    }
                }
            }
        }
    }

    fn on_received(&mut self, down: Option<Result<SessionDown, ApiError>>) {
        match down {
            Some(Ok(down)) => self.on_down(down),
            Some(Err(error)) => self.broken(&error),
            None => self.broken(&ApiError::new(
                ApiErrorKind::ShuttingDown,
                "the server ended the stream",
            )),
        }
    }

    fn on_work(&mut self, work: Option<Work>) {
        match work {
            Some(Work::Close { waiter }) => self.begin_close(waiter, self.client.options().timeout),
            Some(work) if self.closing.is_none() => self.requests.push(work),
            // Dropping it tells its waiter that the session is over.
            Some(_) => {}
            None => {
                self.abandoned = true;
                self.shared.close();
                if self.session.is_some() {
                    self.begin_close(None, ABANDON_MAX);
                } else {
                    self.over = true;
                }
            }
        }
    }

    fn begin_close(&mut self, waiter: Option<oneshot::Sender<()>>, timeout: Duration) {
        if self.closing.is_none() {
            self.requests.close();
        }
        let (waiters, _) = self
            .closing
            .get_or_insert((Vec::new(), Instant::now() + timeout));
        waiters.extend(waiter);
    }

    fn closed(&mut self) {
        for waiter in self
            .closing
            .take()
            .into_iter()
            .flat_map(|(waiters, _)| waiters)
        {
            // The waiter may be gone.
            let _ = waiter.send(());
        }
        self.over = true;
    }

    /// Opens or resumes the session at the next server.
    fn connect(&self) -> Connecting {
        let hello = match self.session {
            None => NodeUp::Open {
                request_id: self.open_id,
                ttl_ms: u64::try_from(self.options.ttl.as_millis()).unwrap_or(u64::MAX),
                node: self.options.node.clone(),
                contract_min: CONTRACT,
                contract_max: CONTRACT,
            },
            Some((session, _)) => NodeUp::Resume {
                session,
                processed: self.shared.processed(),
                contract_min: CONTRACT,
                contract_max: CONTRACT,
            },
        };
        // Long enough for an answer through the leader, short enough for another try.
        let timeout = match self.session {
            None => OPEN_ATTEMPT_MAX,
            // A load balancer may choose the silent server again, and the lease is running out.
            Some(_) if self.client.server_count() == 1 && self.failures <= HASTY_ATTEMPTS => {
                self.pace.hasty_timeout()
            }
            Some(_) => (self.ttl / 3).clamp(Duration::from_millis(200), Duration::from_secs(2)),
        };
        let hedge = match self.session {
            None => Hedge::None,
            Some(_) if self.failures >= self.client.server_count().min(3) => Hedge::All,
            Some(_) => Hedge::After(self.pace.hasty_timeout() / 2),
        };
        Box::pin(ask_servers(
            self.client.clone(),
            self.at,
            hello,
            timeout,
            hedge,
        ))
    }

    fn on_opened(&mut self, mut stream: Stream, opened: Opened) {
        if let Some((session, cluster)) = self.session
            && (session, cluster) != (opened.session, opened.cluster)
        {
            let message = format!(
                "asked for {session:?} of {cluster}, got {:?} of {}",
                opened.session, opened.cluster
            );
            return self.on_refused(ApiError::new(ApiErrorKind::Internal, message));
        }
        let own = self.options.node.as_ref().map(|it| &it.name);
        if stream.node.as_ref() != own {
            // Servers that start again from empty disks give out the same keys.
            let message = "the session's key belongs to another node";
            return self.on_refused(ApiError::new(ApiErrorKind::UnknownSession, message));
        }
        if own.is_some()
            && let Err(error) = self.floor.admit(opened.session)
        {
            // Only this server may be left from an earlier epoch.
            if self.failures + 1 < self.client.server_count() {
                return self.broken(&ApiError::new(ApiErrorKind::Behind, error.to_string()));
            }
            return self.open_failed(error);
        }
        if self.client.identity().is_none() {
            let learning = self.client.clone().learn_identity(self.at);
            stream.learning.spawn(learning);
        }
        let (address, _) = self.client.server(self.at);
        tracing::debug!(
            server = address,
            session = opened.session.id.0,
            "session attached"
        );
        self.client.prefer(self.at);
        self.shared.widen_drift(stream.drift);
        self.failures = 0;
        self.backoff.reset();
        if let Some(opening) = self.opening.take() {
            self.session = Some((opened.session, opened.cluster));
            self.ttl = opened.ttl;
            self.pace = Pace::new(opened.ttl);
            if opened.ttl < opened.ttl_min_safe {
                let (ttl, safe) = (opened.ttl, opened.ttl_min_safe);
                tracing::warn!(
                    ?ttl,
                    ?safe,
                    "this session's ttl is short: electing a cluster leader may interrupt its tenures"
                );
            }
            // A caller that stopped waiting has dropped its handle too, which ends this task.
            let _ = opening.send(Ok(opened));
        }
        self.keep_alive_at = Instant::now();
        self.link = Link::Up(stream);
    }

    /// Opening or resuming failed.
    fn on_refused(&mut self, error: ApiError) {
        if self.client.renews_token(&error) {
            return self.broken(&error);
        }
        let is_over = matches!(
            error.kind,
            ApiErrorKind::UnknownSession | ApiErrorKind::SessionRevoked
        );
        let is_final = !error.kind.is_transient() && error.kind != ApiErrorKind::Internal;
        if self.session.is_some() {
            // An open stream may merely have begun before authentication was turned on.
            let is_final = is_final && matches!(self.link, Link::Connecting(_));
            if is_over {
                return self.gone();
            }
            if error.kind == ApiErrorKind::OtherCluster
                || is_final && self.shared.ends_when_refused.load(Ordering::Relaxed)
            {
                return self.give_up(&error);
            }
        } else if is_over {
            // An earlier attempt opened it, and it expired before its answer arrived.
            self.open_id = request_id();
        } else if error.kind == ApiErrorKind::NodeLive {
            // The refusal is remembered under its request id, so a new attempt needs a new id.
            self.open_id = request_id();
            self.name_in_use = Some((Instant::now(), error.clone()));
        } else if is_final {
            return self.open_failed(Error::api("open a session", error));
        }
        self.broken(&error);
    }

    fn open_failed(&mut self, error: Error) {
        if let Some(opening) = self.opening.take() {
            // The caller may have stopped waiting.
            let _ = opening.send(Err(error));
        }
        self.over = true;
    }

    /// The stream, or the attempt at one, failed: go to the next server, at first without a wait.
    fn broken(&mut self, error: &ApiError) {
        let (address, _) = self.client.server(self.at);
        tracing::debug!(server = address, kind = error.kind.code(), %error, "session detached");
        if error.kind != ApiErrorKind::NodeLive {
            (self.client).warn_if_unserved("session", self.failures + 1, self.at, error);
            self.last_failure = (self.opening.as_ref()).map(|_| format!("{address}: {error}"));
        }
        self.client.note_failure(self.at, error.kind);
        self.pace.broken();
        self.requests.stream_broken();
        self.at += 1;
        self.failures += 1;
        // Wait only once all servers have failed in a row, or as long as a refusal says.
        let mut wait = Duration::ZERO;
        if let Some(retry_after_ms) = error.retry_after_ms {
            wait = Duration::from_millis(retry_after_ms);
        } else if self.failures >= self.client.server_count() {
            wait = self.backoff.next().saturating_sub(self.asked_at.elapsed());
        }
        if error.kind == ApiErrorKind::NodeLive {
            wait = wait.max(Duration::from_millis(100));
        }
        self.link = Link::Waiting {
            until: Instant::now() + wait,
        };
    }

    /// Ends the session although its cluster has not. Events have no room for the reason.
    fn give_up(&mut self, error: &dyn std::fmt::Display) {
        tracing::warn!(target: "quorate_client::unreachable", %error, "giving up the session");
        self.gone();
    }

    fn gone(&mut self) {
        self.shared.session_gone();
        self.closed();
    }

    fn on_down(&mut self, down: SessionDown) {
        match down {
            SessionDown::Replica(seq, directive) => {
                // First the events of earlier directives.
                self.tell();
                if self.shared.on_other_directive(seq) {
                    self.shared.tell(SessionEvent::Replica { directive });
                }
            }
            SessionDown::Standing {
                directive_seq,
                tenures,
                replicas: directives,
            } => {
                if self.shared.hosts_replicas.load(Ordering::SeqCst)
                    && directive_seq >= self.shared.processed()
                {
                    self.shared.announce_new(&self.events);
                    self.shared
                        .tell(SessionEvent::ReplicaStanding { directives });
                }
                self.on_plain(NodeDown::Standing {
                    directive_seq,
                    tenures,
                });
            }
            SessionDown::Deleted(kept_alive, groups) => {
                self.on_plain(kept_alive);
                for group in groups {
                    self.shared.tell(SessionEvent::GroupDeleted { group });
                }
            }
            other => other
                .into_plain()
                .into_iter()
                .for_each(|it| self.on_plain(it)),
        }
    }

    fn on_plain(&mut self, down: NodeDown) {
        if let Err(error) = self.client.tokens.admit(self.floor, &down) {
            return self.give_up(&error);
        }
        if let NodeDown::KeptAlive { seq, .. } = &down {
            self.pace.answered(*seq, clock::now());
        }
        self.shared.on_down(&down);
        match down {
            NodeDown::SessionGone => self.gone(),
            NodeDown::RequestDone {
                request_seq,
                outcome,
            } => {
                let gone =
                    matches!(&outcome, Err(error) if error.kind == ApiErrorKind::UnknownSession);
                if self.requests.done(request_seq, outcome) {
                    self.closed();
                } else if gone {
                    self.gone();
                }
            }
            NodeDown::RequestUnknown { request_seq } => {
                self.requests.again(request_seq, None, Instant::now());
            }
            NodeDown::Refused {
                request_seq: Some(seq),
                error,
            } => {
                tracing::debug!(request = seq, kind = error.kind.code(), %error, "request not accepted; retrying");
                self.requests
                    .again(seq, error.retry_after_ms, Instant::now());
            }
            NodeDown::Refused {
                request_seq: None,
                error,
            } => self.on_refused(error),
            NodeDown::Opened { .. }
            | NodeDown::KeptAlive { .. }
            | NodeDown::Directive(_)
            | NodeDown::Standing { .. } => {}
        }
    }

    fn keep_alive(&mut self, now: Instant) {
        self.keep_alive_at = now + self.pace.interval();
        // A closing session still needs its stream, but no belief.
        let taken_last = self.shared.taken.load(Ordering::Relaxed);
        let is_taking = std::mem::replace(&mut self.taken_last, taken_last) != taken_last;
        let taken = is_taking || self.shared.backlog.load(Ordering::Relaxed) < BACKLOG_MAX;
        let healthy = taken && (self.options.health)();
        if healthy != self.healthy {
            let session = self.session.map(|(session, _)| session.id.0);
            tracing::warn!(
                session,
                healthy,
                events_taken = taken,
                "the health of this session's owner changed"
            );
            self.healthy = healthy;
        }
        if !healthy {
            return;
        }
        // A node's tenures must not end because its steps are slow. It refuses late orders instead.
        if self.options.node.is_none() && self.shared.has_missed_orders(self.ttl / 4) {
            // Check again soon: after an outage of the servers, little of the TTL is left.
            self.keep_alive_at = now + ORDERS_CHECK_INTERVAL;
            return;
        }
        // The clock is read before sending, so belief can only end too early.
        let sent = clock::now();
        let seq = self.shared.keep_alive_sent(sent);
        self.pace.sent(seq, sent);
        self.send(NodeUp::KeepAlive {
            seq,
            clock_ms: sent.0 / 1_000_000,
            healthy: true,
        });
    }

    fn send(&mut self, up: NodeUp) {
        let Link::Up(stream) = &self.link else { return };
        if stream.up.try_send(up).is_err() {
            self.broken(&ApiError::new(
                ApiErrorKind::Unreachable,
                "the stream does not take messages",
            ));
        }
    }
}
