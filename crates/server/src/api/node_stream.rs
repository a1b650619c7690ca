//! The stream of one session: keep-alives and reports from the node, directives and answers to it.
//!
//! A node receives its directives in order and without a gap, or the full picture again. The SDK
//! decides what a node may believe. A server never keeps a session alive on a node's behalf
//! (protocol, section 2).

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use quorate_coord::{CONTRACT_VERSIONS, Command, DirectiveCursor, Place, Reply, RequestKey};
use quorate_replica::{Request, Response};
use quorate_types::{
    Action, ContractVersion, DirectiveSeq, Principal, RequestId, Revision, SessionKey,
};
use quorate_wire::api::{
    ApiError, ApiErrorKind, ApiStream, DirectiveKind, NodeDown, NodeUp, SessionDown,
};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;

use super::{Caller, NativeApi, convert, overdue, refusal};
use crate::access::StandingRight;
use crate::context::CallContext;
use crate::etcd::line::waits_in_vain;
use crate::publish::Batch;
use crate::replica::contact::lagging;
use crate::tasks;

/// The most deleted groups that one answer names.
const DELETED_TOLD_MAX: usize = 1_000;
/// Messages queued for a slow node. Beyond that, its stream falls behind in the ring, which is
/// bounded, too.
const QUEUE_ITEMS: usize = 256;
/// Answers waiting for room in that queue. Beyond that, nothing more is read from the node.
const ANSWERS_MAX: usize = 256;
/// Closes streams without a first message.
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of unanswered keep-alives of one stream; more are ignored.
const KEEP_ALIVES_MAX: usize = 64;
/// Maximum number of unanswered requests of one stream; a correct node has one.
const REQUESTS_MAX: usize = 16;

type Down = mpsc::Sender<Result<SessionDown, ApiError>>;
type Room<'a> = mpsc::Permit<'a, Result<SessionDown, ApiError>>;

/// The stream ends, because the node is gone or was told an error.
struct End;

/// Starts the stream.
pub(super) fn start(
    api: Arc<NativeApi>,
    caller: Caller,
    up: ApiStream<NodeUp>,
) -> ApiStream<SessionDown> {
    let (down, receiver) = mpsc::channel(QUEUE_ITEMS);
    let context = caller.context.clone();
    tasks::spawn(context.charge(async move {
        api.replica.metrics.node_streams.increment(1.0);
        tokio::select! {
            End = run(&api, caller, up, &down) => {}
            () = down.closed() => {}
        }
        api.replica.metrics.node_streams.decrement(1.0);
    }));
    Box::pin(ReceiverStream::new(receiver))
}

async fn send(down: &Down, message: NodeDown) -> Result<(), End> {
    down.send(Ok(SessionDown::Plain(message)))
        .await
        .map_err(|_| End)
}

async fn run(api: &NativeApi, caller: Caller, mut up: ApiStream<NodeUp>, down: &Down) -> End {
    let first = match tokio::time::timeout(FIRST_MESSAGE_TIMEOUT, up.next()).await {
        Ok(Some(Ok(first))) => first,
        Ok(Some(Err(error))) => return refuse(down, error).await,
        Ok(None) => return End,
        Err(_) => {
            let why = "the stream did not begin with `Open` or `Resume` in time";
            return refuse(down, ApiError::invalid(why)).await;
        }
    };
    match open_or_resume(api, &caller, first).await {
        Ok(Some((session, contract))) => {
            let mut stream = NodeStream::new(api, &caller, down, session, contract);
            let Err(End) = stream.serve(up).await;
            stream.note_end();
            End
        }
        Ok(None) => {
            let _ = send(down, NodeDown::SessionGone).await; // the stream ends either way
            End
        }
        // An unknown outcome is not a refusal: the stream breaks, and the node opens again with the
        // same id.
        Err(error) if error.kind.may_be_applied() => {
            let _ = down.send(Err(error)).await;
            End
        }
        Err(error) => {
            if error.kind == ApiErrorKind::PermissionDenied {
                api.replica.note_denied(&caller.principal, &error.message);
            }
            refuse(down, error).await
        }
    }
}

async fn open_or_resume(
    api: &NativeApi,
    caller: &Caller,
    first: NodeUp,
) -> Result<Opened, ApiError> {
    match first {
        NodeUp::Open {
            request_id,
            ttl_ms,
            node,
            contract_min,
            contract_max,
        } => {
            let contract = common_contract(contract_min, contract_max)?;
            let node = node.map(|spec| convert::node_in(spec, contract_min, contract_max));
            let command = Command::OpenSession { ttl_ms, node };
            open(api, caller, request_id, contract, command).await
        }
        NodeUp::Resume {
            session,
            processed: _,
            contract_min,
            contract_max,
        } => {
            let contract = common_contract(contract_min, contract_max)?;
            let found = resume(api, caller, session).await?;
            Ok(found.map(|key| (key, contract)))
        }
        _ => Err(ApiError::invalid(
            "the first message of a stream is `Open` or `Resume`",
        )),
    }
}

async fn refuse(down: &Down, error: ApiError) -> End {
    let request_seq = None;
    // The stream ends either way.
    let _ = send(down, NodeDown::Refused { request_seq, error }).await;
    End
}

/// The highest contract version that both sides speak.
fn common_contract(
    min: ContractVersion,
    max: ContractVersion,
) -> Result<ContractVersion, ApiError> {
    let (ours_min, ours_max) = (*CONTRACT_VERSIONS.start(), *CONTRACT_VERSIONS.end());
    let highest = max.0.min(ours_max);
    if min <= max && highest >= min.0.max(ours_min) {
        return Ok(ContractVersion(highest));
    }
    let message = format!(
        "the node speaks contract versions {min} to {max}, this cluster {ours_min} to {ours_max}; upgrade the older side"
    );
    Err(ApiError::new(ApiErrorKind::NewerContract, message))
}

/// HTTP/2 closes a frozen process's connection only after this. A crash closes it sooner.
const SILENCE_MIN: Duration = Duration::from_secs(8);

const DOUBT_TIME: Duration = Duration::from_secs(1);

type Opened = Option<(SessionKey, ContractVersion)>;

async fn open(
    api: &NativeApi,
    caller: &Caller,
    request_id: RequestId,
    contract: ContractVersion,
    command: Command,
) -> Result<Opened, ApiError> {
    let (outcome, index) = api
        .propose(caller, RequestKey::Caller(request_id), contract, command)
        .await?;
    match outcome {
        Ok(Reply::SessionOpened { session, .. }) => {
            // Start the stream from a version with the session. The session is open in any case, so
            // if this server lags, the outcome is unknown: the node opens again elsewhere with the
            // same id.
            match api.replica.reach(index, Revision::ZERO).await {
                Ok(_) => Ok(Some((session, contract))),
                Err(_) => Err(ApiError::unknown_outcome(
                    "this server did not catch up with the opened session in time",
                )),
            }
        }
        Ok(reply) => Err(super::unexpected(&reply)),
        Err(rejection) => Err(refusal::of_rejection(&rejection)),
    }
}

/// Finds the session to resume, if necessary after catching up with everything committed. `None`:
/// it has ended.
async fn resume(
    api: &NativeApi,
    caller: &Caller,
    session: SessionKey,
) -> Result<Option<SessionKey>, ApiError> {
    if api.overdue.blocks(&api.replica.version().state, session.id) {
        return Err(lagging());
    }
    // A node that was accepted by a cut-off server would wait there for a third of its TTL.
    api.await_leader(caller).await?;
    if api.replica.role.borrow().leader != Some(api.replica.own)
        && api.replica.contact.check_lag(DOUBT_TIME).is_err()
    {
        // It may hear the leader without reaching it. Give the node time to find a better server.
        drop(tokio::time::timeout(DOUBT_TIME, api.replica.read_index(&caller.context)).await);
    }
    let mut version = api.replica.version();
    if version
        .state
        .session(session.id)
        .is_none_or(|found| found.key != session)
    {
        let index = api.replica.read_index(&caller.context).await?;
        let late = |_| {
            ApiError::new(ApiErrorKind::Behind, "this server did not catch up in time")
                .retry_after_ms(100)
        };
        version = api
            .replica
            .reach(index, Revision::ZERO)
            .await
            .map_err(late)?;
    }
    if version.state.lease_or_node_session(session.id).is_none() {
        return Ok(None);
    }
    if version.state.nodes().is_ownerless(session) {
        let adopt = Command::Names(quorate_coord::NameCommand::Adopt { session });
        api.propose_unkeyed(caller, adopt).await?;
    }
    match version.state.session(session.id) {
        Some(found) if found.key == session => {
            if may_resume(&version.state, &found.principal, &caller.principal) {
                return Ok(Some(session));
            }
            Err(ApiError::new(
                ApiErrorKind::PermissionDenied,
                format!(
                    "session {} was opened by {:?}, not by {:?}",
                    session.id, found.principal, caller.principal
                ),
            ))
        }
        _ => Ok(None),
    }
}

/// Without access control, only certificates keep callers apart: a password names its user just
/// while authentication is on and the token lasts.
fn may_resume(state: &quorate_coord::State, owner: &Principal, caller: &Principal) -> bool {
    let anonymous = crate::tls::anonymous();
    let may_change = |name: &Principal| {
        let user = state.auth().user(name.as_str());
        *name == anonymous || user.is_some_and(|it| it.password.is_some())
    };
    owner == caller
        || *owner == anonymous
        || !state.access().is_guarded() && (may_change(owner) || may_change(caller))
}

/// The next item for the node.
enum Next {
    Message(SessionDown),
    /// Nothing more for now.
    All,
    /// A directive is missing: start over from the current state.
    Gap,
    /// The session ended.
    Gone,
}

/// An answer of the step thread.
enum Answer {
    KeepAlive(Response),
    Request {
        seq: u64,
        closes: bool,
        response: Response,
    },
}

/// An open stream. It reads from the node even while messages to the node wait for room, so that a
/// node with a hundred thousand new directives is still kept alive.
struct NodeStream<'a> {
    api: &'a NativeApi,
    caller: &'a Caller,
    down: &'a Down,
    contract: ContractVersion,
    /// Also has the session.
    cursor: DirectiveCursor,
    /// Messages to send before further directives.
    ready: VecDeque<SessionDown>,
    /// The batch being sent, and the position among the session's directives in it.
    batch: Option<(Arc<Batch>, usize)>,
    /// Deleted groups of the session, for the next answers to keep-alives.
    deleted: VecDeque<quorate_types::GroupName>,
    answers: mpsc::UnboundedSender<Answer>,
    answered: mpsc::UnboundedReceiver<Answer>,
    keep_alives: usize,
    /// When a keep-alive was last confirmed.
    kept_at: Option<std::time::Instant>,
    requests: usize,
    /// A directive that the leader has, and by when this server must have applied it.
    expected: Option<(DirectiveSeq, Instant)>,
}

impl<'a> NodeStream<'a> {
    fn new(
        api: &'a NativeApi,
        caller: &'a Caller,
        down: &'a Down,
        session: SessionKey,
        contract: ContractVersion,
    ) -> Self {
        // Bounded by the number of open calls: `KEEP_ALIVES_MAX + REQUESTS_MAX`.
        let (answers, answered) = mpsc::unbounded_channel();
        Self {
            api,
            caller,
            down,
            contract,
            cursor: DirectiveCursor::new(session),
            ready: VecDeque::new(),
            batch: None,
            deleted: VecDeque::new(),
            answers,
            answered,
            keep_alives: 0,
            kept_at: None,
            requests: 0,
            expected: None,
        }
    }

    async fn serve(&mut self, mut up: ApiStream<NodeUp>) -> Result<std::convert::Infallible, End> {
        let down = self.down;
        let mut is_first = true;
        // Who may no longer contend gets no further keep-alives through, so the session ends.
        let mut right = StandingRight::new(self.caller.principal.clone(), Action::Contend, None);
        loop {
            let (version, mut batches) = self.api.node_hub.subscribe(self.cursor.session());
            if let Err(denied) = right.check(&version.state) {
                return Err(self.deny(&version.state, denied, !is_first).await);
            }
            self.tell_standing(&version.state, is_first).await?;
            drop(version);
            is_first = false;
            loop {
                let is_telling = !self.ready.is_empty() || self.batch.is_some();
                let expected = self.expected;
                let due = async move {
                    let (seq, deadline) = expected?;
                    sleep_until(deadline).await;
                    Some(seq)
                };
                tokio::select! {
                    biased;
                    Some(seq) = due => self.end_if_lacking(seq).await?,
                    answer = self.answered.recv() => {
                        self.on_answer(answer.expect("self holds a sender")).await?;
                    }
                    message = up.next(), if self.ready.len() < ANSWERS_MAX => match message {
                        Some(Ok(message)) => self.on_up(message).await?,
                        Some(Err(error)) => return Err(refuse(self.down, error).await),
                        None => return Err(End),
                    },
                    room = down.reserve(), if is_telling => {
                        if !self.tell(room.map_err(|_| End)?)? {
                            break;
                        }
                    }
                    next = batches.next(), if self.batch.is_none() => {
                        let Some(batch) = next else { break };
                        let version = self.api.replica.version();
                        if let Err(denied) = right.check(&version.state) {
                            return Err(self.deny(&version.state, denied, true).await);
                        }
                        let deleted = batch.deleted_groups(self.cursor.session());
                        self.deleted.extend(deleted.iter().cloned());
                        self.batch = Some((batch, 0));
                    }
                }
            }
            self.batch = None;
            self.api.replica.metrics.watch_resyncs.increment(1);
        }
    }

    fn lacks(&self, seq: DirectiveSeq) -> bool {
        overdue::lacks(
            &self.api.replica.version().state,
            self.cursor.session().id,
            seq,
        )
    }

    /// Sets a deadline for the leader's last directive to this session, if it is missing here.
    fn expect_directive(&mut self, seq: DirectiveSeq, ttl_ms: u64) {
        if self.expected.is_none() && self.lacks(seq) {
            let patience =
                Duration::from_millis(ttl_ms / 6).max(self.api.replica.contact.lease_patience());
            self.expected = Some((seq, Instant::now() + patience));
        }
    }

    async fn end_if_lacking(&mut self, seq: DirectiveSeq) -> Result<(), End> {
        self.expected = None;
        if !self.lacks(seq) {
            return Ok(());
        }
        let session = self.cursor.session().id;
        tracing::info!(
            session = session.0,
            "this server lags behind a session's directives: sending it elsewhere"
        );
        self.api.overdue.insert(session, seq);
        self.send_last().await;
        Err(refuse(self.down, lagging()).await)
    }

    /// Ends the stream of a caller that has lost its role. An open one first gets its standing: a
    /// managed database goes on without the servers, unless it hears that its tenure was revoked.
    async fn deny(&mut self, state: &quorate_coord::State, denied: ApiError, is_open: bool) -> End {
        let is_listed = state.session(self.cursor.session().id).is_some();
        if is_open && is_listed && self.tell_standing(state, false).await.is_err() {
            return End;
        }
        self.send_last().await;
        refuse(self.down, denied).await
    }

    /// Sends the waiting answers before the stream ends.
    async fn send_last(&mut self) {
        for message in self.ready.drain(..) {
            let _ = self.down.send(Ok(message)).await; // the stream ends either way
        }
    }

    /// Tells the history whether the node was silent with its connection open, or closed it.
    fn note_end(&self) {
        let (id, history) = (self.cursor.session().id, &self.api.history);
        let silence = self
            .kept_at
            .map(|it| it.elapsed())
            .filter(|it| *it > SILENCE_MIN);
        match (self.api.replica.version().state.session(id), silence) {
            (Some(_), None) => return history.note_closed(id),
            (Some(session), Some(silence)) => {
                history.note_keep_alive(id, session.ttl_ms, silence, || session.node.clone());
            }
            (None, _) => {}
        }
        history.note_connected_at_end(id, self.kept_at.map(|at| at.elapsed()));
    }

    /// Ends the stream of a session that has ended, after sending the waiting answers.
    async fn gone(&mut self) -> End {
        self.ready
            .push_back(SessionDown::Plain(NodeDown::SessionGone));
        self.send_last().await;
        End
    }

    async fn tell_standing(
        &mut self,
        state: &quorate_coord::State,
        is_first: bool,
    ) -> Result<(), End> {
        let Some(standing) = self.cursor.start(state.group_reader()) else {
            return Err(self.gone().await);
        };
        if is_first {
            let session = state.session(self.cursor.session().id).expect("it stands");
            let opened = NodeDown::Opened {
                session: self.cursor.session(),
                ttl_ms: session.ttl_ms,
                ttl_ms_min_safe: self.api.ttl_ms_min_safe,
                contract: self.contract,
                cluster: self.api.replica.cluster,
            };
            self.ready.push_back(SessionDown::Opened(
                opened,
                self.api.drift,
                session.node.clone(),
            ));
        }
        self.ready.push_back(SessionDown::Standing {
            directive_seq: standing.directive_seq,
            tenures: standing.parts,
            replicas: state
                .shard_reader()
                .replica_standing(self.cursor.session().id),
        });
        Ok(())
    }

    /// Sends what there is room for. `false`: a directive is missing, so start over.
    fn tell(&mut self, first: Room<'a>) -> Result<bool, End> {
        let mut room = Some(first);
        while let Some(free) = room {
            match self.next_down() {
                Next::Message(message) => free.send(Ok(message)),
                Next::All => break,
                Next::Gap => return Ok(false),
                Next::Gone => {
                    free.send(Ok(SessionDown::Plain(NodeDown::SessionGone)));
                    return Err(End);
                }
            }
            room = self.down.try_reserve().ok();
        }
        Ok(true)
    }

    /// The next message: answers first, then the session's directives in the batch.
    fn next_down(&mut self) -> Next {
        match self.ready.pop_front() {
            Some(SessionDown::Plain(answer @ NodeDown::KeptAlive { .. }))
                if !self.deleted.is_empty() =>
            {
                let groups = self
                    .deleted
                    .drain(..self.deleted.len().min(DELETED_TOLD_MAX));
                return Next::Message(SessionDown::Deleted(answer, groups.collect()));
            }
            Some(message) => return Next::Message(message),
            None => {}
        }
        let Some((batch, next)) = &mut self.batch else {
            return Next::All;
        };
        while let Some((seq, message)) = batch.directive(self.cursor.session(), *next) {
            *next += 1;
            match self.cursor.place(seq) {
                Place::Known => {}
                Place::Next => return Next::Message(with_shard_id(self.api, message)),
                Place::Gap => return Next::Gap,
            }
        }
        let is_over = batch.ended(self.cursor.session());
        self.batch = None;
        if is_over { Next::Gone } else { Next::All }
    }

    /// A stream that was resumed before access control came on has not adopted its session, so its
    /// user's roles would not count for that.
    async fn adopt_if_ownerless(&mut self) -> Result<(), End> {
        let session = self.cursor.session();
        let is_due = {
            let (state, user) = (&self.api.replica.version().state, &self.caller.principal);
            state.nodes().is_ownerless(session)
                && *user != crate::tls::anonymous()
                && state.roles().admit(user, Action::Contend, None).is_ok()
        };
        if is_due && let Err(error) = resume(self.api, self.caller, session).await {
            return Err(refuse(self.down, error).await);
        }
        Ok(())
    }

    async fn on_up(&mut self, message: NodeUp) -> Result<(), End> {
        let session = self.cursor.session();
        match message {
            NodeUp::Open { .. } | NodeUp::Resume { .. } => {
                let error = ApiError::invalid("`Open` and `Resume` come first, and once");
                return Err(refuse(self.down, error).await);
            }
            NodeUp::KeepAlive {
                seq,
                healthy,
                clock_ms: _,
            } => {
                if waits_in_vain(&self.api.replica, session.id) {
                    return Err(refuse(self.down, lagging()).await);
                }
                // An unhealthy process is not kept alive, as otherwise happened in tikv/pd#11106.
                if healthy {
                    self.keep_alive(seq);
                    self.adopt_if_ownerless().await?;
                }
            }
            NodeUp::Contend {
                request_seq,
                entries: groups,
            } => self.request(request_seq, Command::Contend { session, groups }),
            NodeUp::Withdraw {
                request_seq,
                groups,
            } => self.request(request_seq, Command::Withdraw { session, groups }),
            NodeUp::Report {
                request_seq,
                reports,
            } => self.request(request_seq, Command::Report { session, reports }),
            NodeUp::ReportFaulty {
                request_seq,
                tenure,
                reason,
            } => {
                let state = &self.api.replica.version().state;
                (self.api.history).note_fault_report(state, session.id, &tenure, &reason);
                let command = Command::ReportFaulty {
                    session,
                    tenure,
                    reason,
                };
                self.request(request_seq, command);
            }
            NodeUp::WithdrawReport {
                request_seq,
                tenure,
            } => self.request(request_seq, Command::WithdrawReport { session, tenure }),
            NodeUp::Close { request_seq } => {
                self.request(request_seq, Command::CloseSession { session });
            }
        }
        Ok(())
    }

    fn keep_alive(&mut self, seq: u64) {
        if self.keep_alives == KEEP_ALIVES_MAX {
            return;
        }
        self.keep_alives += 1;
        let answers = self.answers.clone();
        let request = Request::KeepAlive {
            session: self.cursor.session(),
            seq,
        };
        // Sending fails if the stream has ended.
        self.api.replica.calls.submit(
            request,
            Box::new(move |response| drop(answers.send(Answer::KeepAlive(response)))),
        );
    }

    fn request(&mut self, seq: u64, command: Command) {
        if self.requests == REQUESTS_MAX {
            let error = ApiError::new(
                ApiErrorKind::Overloaded,
                format!("{REQUESTS_MAX} requests of this session are waiting"),
            );
            self.ready.push_back(SessionDown::Plain(NodeDown::Refused {
                request_seq: Some(seq),
                error: error.retry_after_ms(100),
            }));
            return;
        }
        self.requests += 1;
        let closes = matches!(command, Command::CloseSession { .. });
        let key = match seq {
            // A process that closes its dead predecessor's session does not know that session's
            // last sequence number, so it sends `u64::MAX`.
            u64::MAX if closes => RequestKey::Unkeyed,
            seq => RequestKey::Session {
                session: self.cursor.session(),
                seq,
            },
        };
        let request = self.api.proposal(self.caller, key, self.contract, command);
        let (calls, answers) = (self.api.replica.calls.clone(), self.answers.clone());
        let context = CallContext::detached(self.caller.context.origin);
        let mut calling = Box::pin(async move {
            let response = calls.call(&context, request).await;
            drop(answers.send(Answer::Request {
                seq,
                closes,
                response,
            }));
        });
        // It begins here, in the stream's order. It ends in a task of its own, because a node that
        // stops reading must not keep a permit.
        if (&mut calling).now_or_never().is_none() {
            tasks::spawn(calling);
        }
    }

    async fn on_answer(&mut self, answer: Answer) -> Result<(), End> {
        let message = match answer {
            Answer::KeepAlive(response) => {
                self.keep_alives -= 1;
                if let Response::KeptAlive { ttl_ms, .. } = response
                    && let Some(before) = self.kept_at.replace(std::time::Instant::now())
                {
                    let (id, api) = (self.cursor.session().id, &self.api);
                    let node = || api.replica.version().state.session(id)?.node.clone();
                    api.history
                        .note_keep_alive(id, ttl_ms, before.elapsed(), node);
                }
                match response {
                    Response::KeptAlive {
                        seq,
                        ttl_ms,
                        directive_seq,
                        ..
                    } => {
                        self.expect_directive(directive_seq, ttl_ms);
                        NodeDown::KeptAlive {
                            seq,
                            ttl_ms,
                            directive_seq,
                        }
                    }
                    Response::SessionGone { .. } => return Err(self.gone().await),
                    // Not answered in time: ignored, since the next one follows.
                    _ => return Ok(()),
                }
            }
            Answer::Request {
                seq,
                closes,
                response,
            } => {
                self.requests -= 1;
                match response {
                    Response::Applied { outcome, .. } => {
                        if closes && (outcome.is_ok() || is_unknown_session(&outcome)) {
                            return Err(self.gone().await);
                        }
                        self.api
                            .replica
                            .note_denied_items(&self.caller.principal, &outcome);
                        NodeDown::RequestDone {
                            request_seq: seq,
                            outcome: convert::request_done(outcome),
                        }
                    }
                    Response::Refused(why) => NodeDown::Refused {
                        request_seq: Some(seq),
                        error: refusal::of(why),
                    },
                    Response::Unknown => NodeDown::RequestUnknown { request_seq: seq },
                    other => unreachable!("a proposal was answered with {other:?}"),
                }
            }
        };
        self.ready.push_back(SessionDown::Plain(message));
        Ok(())
    }
}

/// Names the shard in a poll of a replica set.
fn with_shard_id(api: &NativeApi, message: SessionDown) -> SessionDown {
    if let SessionDown::Plain(poll @ NodeDown::Directive(directive)) = &message
        && matches!(directive.kind, DirectiveKind::Poll { .. })
        && let Some(shard) =
            (api.replica.version().state.shard_reader()).shard_id(&directive.tenure)
    {
        return SessionDown::ShardPoll(poll.clone(), shard);
    }
    message
}

fn is_unknown_session(outcome: &quorate_coord::Outcome) -> bool {
    matches!(
        outcome,
        Err(quorate_coord::Rejection::UnknownSession { .. })
    )
}
