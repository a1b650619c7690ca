//! One side of the comparison: its servers, and the tokens, leases and watches created so far.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::future::Future;
use std::time::Duration;

use anyhow::{Context, bail};
use futures_util::future::join_all;
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use super::ops::{ALIASES, Answer, Op, Step, Who};
use super::servers::{Program, Servers};
use super::stream::{Change, WatchStream};

/// Timeout of an answer.
const PATIENCE: Duration = Duration::from_secs(15);

/// How long a watch that starts at an old revision may take to catch up if it has no events.
const CATCH_UP: Duration = Duration::from_millis(500);

/// Attempts to start both sides.
const STARTS_MAX: usize = 3;

/// Concurrent reads.
const AT_ONCE: usize = 8;

/// Streams of watches. The first has a watch on all keys from the first revision on, which tells
/// what the other watches must receive.
pub(crate) const STREAMS: usize = 5;

/// The stream for watches of authenticated users.
pub(crate) const USERS_STREAM: usize = STREAMS - 1;

/// The password of `root`, which no operation changes.
pub(crate) const ROOT_PASSWORD: &str = "toor";

#[derive(Debug)]
pub(crate) struct Side {
    pub(crate) name: &'static str,
    servers: Servers,
    channels: Vec<Channel>,
    tokens: HashMap<&'static str, String>,
    /// Leases whose id the server chose; the first has the alias [`ALIASES`].
    chosen: Vec<i64>,
    streams: Vec<Option<WatchStream>>,
    /// All changes, from the watch on all keys.
    changes: Vec<Change>,
    /// The newest revision in any answer.
    revision: i64,
    compacted: i64,
    asked: usize,
    /// Whether authentication is on. Our watches end with their rights and etcd's do not, so none
    /// stays open meanwhile.
    is_guarded: bool,
    /// Whether one side is etcd 3.7 or later. It reports progress only once all watches caught up.
    is_progress_rare: bool,
}

impl Side {
    /// Starts the servers, and waits until they answer.
    pub(crate) async fn start(program: &Program, name: &'static str) -> anyhow::Result<Self> {
        let servers = Servers::start(program)?;
        let channels = servers
            .endpoints
            .iter()
            .map(|endpoint| {
                Ok(Endpoint::from_shared(endpoint.clone())?
                    .tcp_nodelay(true)
                    .connect_lazy())
            })
            .collect::<anyhow::Result<Vec<_>>>()?;
        let mut side = Self {
            name,
            servers,
            channels,
            tokens: HashMap::new(),
            chosen: Vec::new(),
            streams: (0..STREAMS).map(|_| None).collect(),
            changes: Vec::new(),
            revision: 1,
            compacted: 0,
            asked: 0,
            is_guarded: false,
            is_progress_rare: false,
        };
        side.wait_ready().await?;
        match side.watch_everything().await {
            Ok(_) => Ok(side),
            Err(refused) => bail!("{name}: the watch on all keys was refused: {refused}"),
        }
    }

    /// Opens the watch on all keys, after the changes that are known or compacted.
    async fn watch_everything(&mut self) -> Result<Answer, Status> {
        let known = self.changes.last().map_or(0, |change| change.revision);
        let everything = pb::WatchCreateRequest {
            key: vec![0].into(),
            range_end: vec![0].into(),
            start_revision: known.max(self.compacted) + 1,
            prev_kv: true,
            ..Default::default()
        };
        self.watch(0, &Who::Nobody, everything).await
    }

    async fn wait_ready(&mut self) -> anyhow::Result<()> {
        let began = std::time::Instant::now();
        for at in 0..self.channels.len() {
            loop {
                let read = pb::RangeRequest {
                    key: b"a".to_vec().into(),
                    ..Default::default()
                };
                let mut client = pb::kv_client::KvClient::new(self.channels[at].clone());
                let refused = match timeout(Duration::from_secs(2), client.range(read)).await {
                    Ok(Ok(_)) => break,
                    Ok(Err(refused)) => refused.to_string(),
                    Err(_) => "no answer".to_owned(),
                };
                if let Some(words) = self.servers.last_words() {
                    bail!("{}: {words}", self.name);
                }
                if began.elapsed() > Duration::from_secs(30) {
                    bail!(
                        "{}: server {at} does not answer after 30 s: {refused}",
                        self.name
                    );
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
        Ok(())
    }

    /// The last output of a server that has died, if one has.
    pub(crate) fn last_words(&mut self) -> Option<String> {
        let words = self.servers.last_words();
        words.map(|words| format!("{}: {words}", self.name))
    }

    /// Runs operations in order, but adjacent reads concurrently.
    pub(crate) async fn run(&mut self, steps: &[Step]) -> Vec<Answer> {
        let mut answers = Vec::with_capacity(steps.len());
        while answers.len() < steps.len() {
            let rest = &steps[answers.len()..];
            let reads = rest
                .iter()
                .take(AT_ONCE)
                .take_while(|step| step.op.only_reads());
            let reads = reads.count();
            if reads > 1 {
                let this = &*self;
                let first = self.asked;
                let calls = rest[..reads].iter().enumerate();
                let calls =
                    calls.map(|(at, step)| this.call(step.op.clone(), &step.who, first + at));
                let found = join_all(calls).await;
                self.asked += reads;
                answers.extend(found.into_iter().map(|answer| self.note(answer)));
            } else {
                answers.push(self.step(&rest[0]).await);
            }
        }
        answers
    }

    async fn step(&mut self, step: &Step) -> Answer {
        self.asked += 1;
        let Step { op, who } = step.clone();
        let actual = |id: i64| match usize::try_from(id - ALIASES) {
            Ok(at) if at < self.chosen.len() => self.chosen[at],
            _ => id,
        };
        let op = op.with_leases(&actual);
        let answer = match op {
            Op::Watch(stream, create) => or_refused(self.watch(stream, &who, create).await),
            Op::CancelWatch(stream, id) => or_refused(self.cancel_watch(stream, id).await),
            Op::Progress(stream) => or_refused(self.progress(stream).await),
            Op::CloseStream(stream) => {
                self.streams[stream] = None;
                Answer::Done
            }
            Op::KeepAlive(id) => or_refused(self.keep_alive(id, &who).await),
            Op::AwaitExpiry(id) => or_refused(self.await_expiry(id).await),
            Op::Barrier => or_refused(self.barrier().await),
            Op::Compact(compact) => {
                // Let watches catch up: otherwise the compaction might cancel one on one side only.
                let synced = self.sync().await;
                self.let_catch_up().await;
                match synced {
                    Ok(()) => self.call(Op::Compact(compact), &who, 0).await,
                    Err(refused) => Answer::refused(&refused),
                }
            }
            op => self.call(op, &who, self.asked).await,
        };
        let name = step.op.name();
        if ["Auth", "User", "Role"]
            .iter()
            .any(|of| name.starts_with(of))
        {
            self.spread().await;
        }
        let was_guarded = self.is_guarded;
        match answer {
            Answer::AuthEnable(_) => self.is_guarded = true,
            Answer::AuthDisable(_) => self.is_guarded = false,
            _ => {}
        }
        if self.is_guarded {
            self.streams.fill_with(|| None);
        } else if was_guarded && let Err(refused) = self.watch_everything().await {
            return Answer::refused(&refused);
        }
        match (&step.op, &answer) {
            (Op::Compact(compact), Answer::Compact(_)) => {
                self.compacted = self.compacted.max(compact.revision);
            }
            (Op::Grant(grant), Answer::Grant(granted)) if grant.id == 0 => {
                self.chosen.push(granted.id);
            }
            (Op::Authenticate(_), Answer::Authenticate(answer)) => {
                if let Who::User(name) = &step.who {
                    self.tokens.insert(name, answer.token.clone());
                }
            }
            _ => {}
        }
        self.note(answer)
    }

    /// Waits until all servers have applied a change of users or roles. It has no revision that a
    /// serializable read on any server could wait for.
    async fn spread(&self) {
        for at in 1..self.channels.len() {
            let read = pb::RangeRequest {
                key: b"a".to_vec().into(),
                ..Default::default()
            };
            // The read waits even if it is not permitted.
            self.call(Op::Range(read), &Who::Nobody, at).await;
        }
    }

    /// Records an answer's revision, and makes the answer comparable.
    fn note(&mut self, answer: Answer) -> Answer {
        self.revision = self.revision.max(answer.revision().unwrap_or(0));
        let alias = |id: i64| {
            let at = self.chosen.iter().position(|chosen| *chosen == id);
            at.map_or(id, |at| ALIASES + i64::try_from(at).expect("few leases"))
        };
        answer.comparable(&alias)
    }

    fn request<T>(&self, message: T, who: &Who) -> Request<T> {
        let mut request = Request::new(message);
        let token = match who {
            Who::Nobody => None,
            Who::User(name) => self.tokens.get(name).map(String::as_str),
            Who::Forger => Some("forged.1"),
        };
        if let Some(token) = token.and_then(|token| token.parse().ok()) {
            request.metadata_mut().insert("token", token);
        }
        request
    }

    async fn call(&self, op: Op, who: &Who, asked: usize) -> Answer {
        // Authenticate without the user's old token.
        let nobody = Who::Nobody;
        macro_rules! call {
            ($service:ident :: $client:ident, $method:ident, $kind:ident, $message:expr) => {{ call!($service::$client, $method, $kind, $message, 0, who, false) }};
            ($service:ident :: $client:ident, $method:ident, $kind:ident, $message:expr, $at:expr, $who:expr, $newest:expr) => {{
                let channel = self.channels[$at % self.channels.len()].clone();
                let mut client = pb::$service::$client::new(channel)
                    .max_decoding_message_size(usize::MAX)
                    .max_encoding_message_size(usize::MAX);
                let mut request = self.request($message, $who);
                if $newest && self.channels.len() > 1 {
                    let revision = self.revision.to_string().parse().expect("digits are ASCII");
                    request
                        .metadata_mut()
                        .insert("quorate-min-revision", revision);
                }
                match timeout(PATIENCE, client.$method(request)).await {
                    Ok(Ok(answer)) => Answer::$kind(answer.into_inner()),
                    Ok(Err(refused)) => Answer::refused(&refused),
                    Err(_) => Answer::refused(&Status::deadline_exceeded("no answer in time")),
                }
            }};
        }
        match op {
            Op::Range(m) => {
                // Reads go to any server. A serializable one does not ask the leader, so it must
                // name the revision that it needs.
                let newest = m.serializable;
                call!(kv_client::KvClient, range, Range, m, asked, who, newest)
            }
            Op::Put(m) => call!(kv_client::KvClient, put, Put, m),
            Op::DeleteRange(m) => call!(kv_client::KvClient, delete_range, DeleteRange, m),
            Op::Txn(m) => call!(kv_client::KvClient, txn, Txn, m),
            Op::Compact(m) => call!(kv_client::KvClient, compact, Compact, m),
            Op::Grant(m) => call!(lease_client::LeaseClient, lease_grant, Grant, m),
            Op::Revoke(m) => call!(lease_client::LeaseClient, lease_revoke, Revoke, m),
            Op::TimeToLive(m) => {
                call!(lease_client::LeaseClient, lease_time_to_live, TimeToLive, m)
            }
            Op::Leases(m) => call!(lease_client::LeaseClient, lease_leases, Leases, m),
            Op::HashKv(m) => call!(maintenance_client::MaintenanceClient, hash_kv, HashKv, m),
            Op::Alarm(m) => call!(maintenance_client::MaintenanceClient, alarm, Alarm, m),
            Op::AuthEnable(m) => call!(auth_client::AuthClient, auth_enable, AuthEnable, m),
            Op::AuthDisable(m) => call!(auth_client::AuthClient, auth_disable, AuthDisable, m),
            Op::Authenticate(m) => {
                call!(
                    auth_client::AuthClient,
                    authenticate,
                    Authenticate,
                    m,
                    0,
                    &nobody,
                    false
                )
            }
            Op::UserAdd(m) => call!(auth_client::AuthClient, user_add, UserAdd, m),
            Op::UserGet(m) => call!(auth_client::AuthClient, user_get, UserGet, m),
            Op::UserList(m) => call!(auth_client::AuthClient, user_list, UserList, m),
            Op::UserDelete(m) => call!(auth_client::AuthClient, user_delete, UserDelete, m),
            Op::UserPassword(m) => {
                call!(
                    auth_client::AuthClient,
                    user_change_password,
                    UserPassword,
                    m
                )
            }
            Op::UserGrant(m) => call!(auth_client::AuthClient, user_grant_role, UserGrant, m),
            Op::UserRevoke(m) => call!(auth_client::AuthClient, user_revoke_role, UserRevoke, m),
            Op::RoleAdd(m) => call!(auth_client::AuthClient, role_add, RoleAdd, m),
            Op::RoleGet(m) => call!(auth_client::AuthClient, role_get, RoleGet, m),
            Op::RoleList(m) => call!(auth_client::AuthClient, role_list, RoleList, m),
            Op::RoleDelete(m) => call!(auth_client::AuthClient, role_delete, RoleDelete, m),
            Op::RoleGrant(m) => {
                call!(auth_client::AuthClient, role_grant_permission, RoleGrant, m)
            }
            Op::RoleRevoke(m) => {
                call!(
                    auth_client::AuthClient,
                    role_revoke_permission,
                    RoleRevoke,
                    m
                )
            }
            Op::Watch(..)
            | Op::CancelWatch(..)
            | Op::Progress(..)
            | Op::CloseStream(..)
            | Op::KeepAlive(..)
            | Op::AwaitExpiry(..)
            | Op::Barrier => unreachable!("these are more than one call, see `step`"),
        }
    }

    fn stream(&mut self, at: usize, who: &Who) -> &WatchStream {
        if self.streams[at].is_none() {
            let client = pb::watch_client::WatchClient::new(self.channels[0].clone())
                .max_decoding_message_size(usize::MAX);
            let dressed = self.request((), who);
            let opened = WatchStream::open(client, |requests| dressed.map(|()| requests));
            self.streams[at] = Some(opened);
        }
        self.streams[at].as_ref().expect("just opened")
    }

    async fn watch(
        &mut self,
        at: usize,
        who: &Who,
        create: pb::WatchCreateRequest,
    ) -> Result<Answer, Status> {
        let compacted = self.compacted;
        let start = create.start_revision;
        let stream = self.stream(at, who);
        if stream.told().spent.contains(&create.watch_id) {
            return Ok(Answer::Done);
        }
        stream.send(RequestUnion::CreateRequest(create)).await;
        let created = in_time(stream.answer()).await?;
        if start > 0 && start <= compacted && !created.canceled {
            // The server soon cancels the watch. Later operations must find it cancelled.
            let id = created.watch_id;
            let ended = stream.until(|told| {
                let watched = told.watches.get(&id)?;
                (watched.seen.canceled.is_some() || start == compacted && watched.revision > 0)
                    .then_some(())
            });
            // At the compacted revision itself it may be cancelled or not; barriers ignore that.
            let patience = if start == compacted {
                Duration::from_millis(300)
            } else {
                PATIENCE
            };
            let _ = timeout(patience, ended).await;
        }
        Ok(Answer::Watch(created))
    }

    async fn cancel_watch(&mut self, at: usize, id: i64) -> Result<Answer, Status> {
        // Both sides must have received all events before the cancellation.
        self.sync().await?;
        let Some(stream) = &self.streams[at] else {
            return Ok(Answer::Done);
        };
        let lives = |told: &super::stream::Told| {
            let watched = told.watches.get(&id);
            watched.is_some_and(|watched| watched.seen.canceled.is_none())
        };
        let lives = lives(&stream.told());
        let cancel = pb::WatchCancelRequest { watch_id: id };
        stream.send(RequestUnion::CancelRequest(cancel)).await;
        if lives {
            // Only watches that exist get an answer.
            in_time(stream.until(|told| {
                let watched = told.watches.get(&id)?;
                watched.seen.canceled.is_some().then_some(())
            }))
            .await?;
        }
        Ok(Answer::Done)
    }

    async fn progress(&mut self, at: usize) -> Result<Answer, Status> {
        self.sync().await?;
        let Some(stream) = &self.streams[at] else {
            return Ok(Answer::Done);
        };
        if self.is_progress_rare {
            self.let_catch_up().await;
            let told = stream.told();
            let lives = told.watches.values();
            let mut lives = lives
                .filter(|watch| watch.seen.canceled.is_none())
                .peekable();
            if lives.peek().is_none()
                || !told.spent.is_empty()
                || lives.any(|watch| watch.create.start_revision > self.revision)
            {
                return Ok(Answer::Done);
            }
        }
        let ask = pb::WatchProgressRequest {};
        stream.send(RequestUnion::ProgressRequest(ask)).await;
        Ok(Answer::Watch(in_time(stream.answer()).await?))
    }

    async fn keep_alive(&mut self, id: i64, who: &Who) -> Result<Answer, Status> {
        let mut client = pb::lease_client::LeaseClient::new(self.channels[0].clone());
        let ask = tokio_stream::iter([pb::LeaseKeepAliveRequest { id }]);
        let request = self.request(ask, who);
        let answer = async {
            let mut answers = client.lease_keep_alive(request).await?.into_inner();
            let answer = answers.message().await?;
            answer.ok_or_else(|| Status::cancelled("the server ended the stream"))
        };
        Ok(Answer::KeepAlive(in_time(answer).await?))
    }

    async fn await_expiry(&mut self, id: i64) -> Result<Answer, Status> {
        let gone = async {
            let mut client = pb::lease_client::LeaseClient::new(self.channels[0].clone());
            loop {
                let leases = client
                    .lease_leases(pb::LeaseLeasesRequest {})
                    .await?
                    .into_inner();
                if leases.leases.iter().all(|lease| lease.id != id) {
                    return Ok(Answer::Done);
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        in_time(gone).await
    }

    /// Waits until every watch has received all its events.
    async fn sync(&mut self) -> Result<(), Status> {
        let newest = self.revision;
        let Some(everything) = &self.streams[0] else {
            return Ok(());
        };
        let fresh = in_time(everything.until(|told| {
            let watched = told.watches.get(&0)?;
            let reached = watched.revision.max(watched.create.start_revision - 1);
            if reached < newest && newest > 1 && watched.seen.canceled.is_none() {
                return None;
            }
            Some(
                watched
                    .seen
                    .events
                    .iter()
                    .filter_map(Change::of)
                    .collect::<Vec<_>>(),
            )
        }))
        .await
        .map_err(|status| {
            Status::new(
                status.code(),
                format!(
                    "the watch on all keys has not received revision {newest}: {}",
                    status.message()
                ),
            )
        })?;
        let known = self.changes.last().map_or(0, |change| change.revision);
        self.changes
            .extend(fresh.into_iter().filter(|change| change.revision > known));
        for (at, stream) in self.streams.iter().enumerate() {
            let Some(stream) = stream else { continue };
            let changes = &self.changes;
            let compacted = self.compacted;
            let mut lagging = HashSet::new();
            let caught_up = stream.until(|told| {
                let lags = told.watches.iter().filter(|(_, watched)| {
                    let must = changes.iter().rev().find(|change| {
                        change.revision < watched.create.start_revision
                            || change.concerns(&watched.create)
                    });
                    let must = must.map_or(0, |change| change.revision);
                    // Events of the compacted revision itself may be missing.
                    must >= watched.create.start_revision.max(compacted + 1)
                        && must > watched.revision
                        && watched.seen.canceled.is_none()
                });
                lagging = lags.map(|(id, _)| *id).collect();
                lagging.is_empty().then_some(())
            });
            if let Err(status) = in_time(caught_up).await {
                let text = format!(
                    "stream {at}: watches {lagging:?} have not received all events up to revision {newest}: {}",
                    status.message()
                );
                return Err(Status::new(status.code(), text));
            }
        }
        Ok(())
    }

    /// Waits until watches that started at an old revision have surely caught up. etcd checks them
    /// ten times a second, and until then a compaction cancels even those without events.
    async fn let_catch_up(&self) {
        let streams = self.streams.iter().flatten();
        let youngest = streams.filter_map(|stream| {
            let told = stream.told();
            told.watches
                .values()
                .filter_map(|watch| watch.catching_up_since)
                .max()
        });
        if let Some(since) = youngest.max() {
            tokio::time::sleep(CATCH_UP.saturating_sub(since.elapsed())).await;
        }
    }

    async fn barrier(&mut self) -> Result<Answer, Status> {
        self.sync().await?;
        let mut watched = BTreeMap::new();
        for (at, stream) in self.streams.iter().enumerate() {
            let Some(stream) = stream else { continue };
            let mut told = stream.told();
            for (id, watch) in &mut told.watches {
                let mut seen = std::mem::take(&mut watch.seen);
                watch.seen.canceled.clone_from(&seen.canceled);
                // Ignore events of the compacted revision itself: they are sent until the
                // compaction is finished.
                let open = watch.create.start_revision.min(self.compacted);
                seen.events
                    .retain(|event| event.kv.as_ref().is_none_or(|kv| kv.mod_revision != open));
                watched.insert((at, *id), seen);
            }
            told.watches
                .retain(|_, watch| watch.seen.canceled.is_none());
        }
        Ok(Answer::Watched(watched))
    }
}

fn or_refused(answer: Result<Answer, Status>) -> Answer {
    answer.unwrap_or_else(|refused| Answer::refused(&refused))
}

async fn in_time<T>(wanted: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    let waited = timeout(PATIENCE, wanted).await;
    waited.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer in time")))
}

/// Starts both sides. Retries, because a free port may be taken before a server binds it.
pub(crate) async fn start_both(left: &Program, right: &Program) -> anyhow::Result<(Side, Side)> {
    let mut tries = 1;
    loop {
        match start_once(left, right).await {
            Err(_) if tries < STARTS_MAX => tries += 1,
            started_or_not => return started_or_not,
        }
    }
}

async fn start_once(left: &Program, right: &Program) -> anyhow::Result<(Side, Side)> {
    let is_progress_rare = left.is_newer() || right.is_newer();
    let names = if left.name() == right.name() {
        ("left", "right")
    } else {
        (left.name(), right.name())
    };
    let (left, right) = tokio::join!(Side::start(left, names.0), Side::start(right, names.1));
    let mut left = left.context("start one side")?;
    let mut right = right.context("start the other side")?;
    left.is_progress_rare = is_progress_rare;
    right.is_progress_rare = is_progress_rare;
    Ok((left, right))
}
