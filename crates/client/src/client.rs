//! A client of the whole cluster. Any server will do; it finds one that answers.

mod admin;
mod divergences;
mod endpoint;
mod identity;
mod insight;
pub(crate) mod operations;
mod options;
mod overload;
mod replicas;
mod shards;
mod survey;
mod tree;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_types::DriftBound;
use quorate_wire::api::{ApiError, ApiErrorKind, CONTRACT, Mutation};
use quorate_wire::{ApiClient, ClientTls, ConnectOptions, ExpectedCluster};
use tokio::time::Instant;

use self::endpoint::Endpoint;
pub use self::endpoint::TlsFiles;
pub(crate) use self::endpoint::Traffic;
use crate::backoff::{Backoff, request_id};
use crate::deadline::Deadline;
use crate::erased::{self, Answer, Pending, erase, restore};
use crate::error::{Error, ErrorKind};
use crate::login::Login;
use crate::tokens::Tokens;

/// Longest wait for one server. A little longer than a server waits for a leader, so that the
/// server can still report that there was none.
const ATTEMPT_MAX: Duration = Duration::from_secs(4);

/// Longest wait for a sign of life from an untested server, before a request that is sent once.
const PROOF_MAX: Duration = Duration::from_secs(1);

/// After this long without an answer the next server is asked too: the first may be cut off.
const ASK_NEXT_AFTER: Duration = Duration::from_millis(500);

/// A session or watch logs a warning after this many failed attempts in a row at every server.
const WARNING_ROUNDS: usize = 8;

type Call<'a> = erased::Call<'a, ApiClient, Duration, ApiError>;

/// A method of [`ApiClient`] that sends a request `Q`, and is answered with a `T`.
pub(crate) trait Method<'a, Q, T>:
    Fn(&'a ApiClient, Q, Duration) -> Self::Sent + Copy + Send + Sync
{
    type Sent: Future<Output = Result<T, ApiError>> + Send;
}

impl<'a, Q, T, F, Fut> Method<'a, Q, T> for F
where
    F: Fn(&'a ApiClient, Q, Duration) -> Fut + Copy + Send + Sync,
    Fut: Future<Output = Result<T, ApiError>> + Send,
{
    type Sent = Fut;
}

/// The call that sends a copy of `request` in each attempt.
fn sending<'a, Q: Clone + Send + Sync + 'a, T: Send + 'static>(
    method: impl for<'api> Method<'api, Q, T> + 'a,
    request: Q,
) -> Call<'a> {
    erase(move |api, timeout| {
        let request = request.clone();
        async move { method(&api, request, timeout).await }
    })
}

/// The comma-separated endpoints in `QUORATE_ENDPOINTS`, or else that of `quorate dev`.
#[must_use]
pub fn default_endpoints() -> Vec<String> {
    let listed = std::env::var("QUORATE_ENDPOINTS").unwrap_or_default();
    let listed = listed.split(',').map(str::trim).filter(|it| !it.is_empty());
    let mut endpoints: Vec<_> = listed.map(str::to_owned).collect();
    if endpoints.is_empty() {
        endpoints.push("http://127.0.0.1:2379".to_owned());
    }
    endpoints
}

/// How to reach the cluster.
#[derive(Clone)]
pub struct ClientOptions {
    /// TLS. With `None`, the system's roots verify endpoints that begin with `https://`, and other
    /// endpoints get plaintext.
    pub tls: Option<ClientTls>,
    /// How long a call may take, retries included.
    pub timeout: Duration,
    /// How long connecting to one server may take.
    pub connect_timeout: Duration,
    /// The bound on clock rates; at most the one that the servers are configured with.
    pub drift: DriftBound,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            tls: None,
            timeout: Duration::from_secs(10),
            connect_timeout: Duration::from_secs(1),
            drift: DriftBound::default(),
        }
    }
}

/// A client of the cluster. Cheap to clone; clones share connections.
///
/// ```no_run
/// use quorate_client::{Client, ClientOptions, GroupName, GroupSpec};
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let endpoints = ["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"];
/// let client = Client::connect(endpoints, ClientOptions::default()).await?;
/// client.create_groups(vec![(GroupName::new("orders/1")?, GroupSpec::default())]).await?;
/// let group = client.get_group(&GroupName::new("orders/1")?).await?;
/// println!("led by {:?}", group.group.state.leader());
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
    login: Option<Arc<Login>>,
    tls_files: Option<Arc<TlsFiles>>,
    cluster: Arc<ExpectedCluster>,
    /// The fencing tokens that its sessions have seen.
    pub(crate) tokens: Arc<Tokens>,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let servers = self.inner.servers.iter().map(|server| &server.address);
        f.debug_list().entries(servers).finish()
    }
}

struct Inner {
    servers: Vec<Endpoint>,
    /// The server that answered last: the next call starts there.
    preferred: AtomicUsize,
    seen_time: quorate_wire::SeenTime,
    survey: std::sync::Mutex<Option<survey::Survey>>,
    options: ClientOptions,
}

impl Client {
    /// Prepares connections to all endpoints (`host:port`), and waits until one answers.
    ///
    /// # Errors
    /// `Invalid`: an endpoint or certificate cannot be used. `Retry`: no server answered in time.
    pub async fn connect<E: Into<String>>(
        endpoints: impl IntoIterator<Item = E>,
        options: ClientOptions,
    ) -> Result<Self, Error> {
        let client = Self::lazy(endpoints, options)?;
        let status = |api: ApiClient, timeout| async move { api.status(timeout).await };
        client.read_with("connect", status).await?;
        Ok(client)
    }

    /// Prepares connections to all endpoints without trying any.
    ///
    /// # Errors
    /// `Invalid`: an endpoint or certificate cannot be used.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    pub fn lazy<E: Into<String>>(
        endpoints: impl IntoIterator<Item = E>,
        options: ClientOptions,
    ) -> Result<Self, Error> {
        let connect = ConnectOptions {
            tls: options.tls.clone(),
            connect_timeout: options.connect_timeout,
        };
        let servers: Vec<Endpoint> = endpoints
            .into_iter()
            .map(|address| Endpoint::new(address.into(), connect.clone()))
            .collect::<Result<_, _>>()
            .map_err(|error| Error::api("connect", error))?;
        if servers.is_empty() {
            return Err(Error::new(
                ErrorKind::Invalid,
                "connect: no endpoint was given",
            ));
        }
        // Clients with the same list start at different servers.
        let preferred = AtomicUsize::new(crate::backoff::random().usize(..servers.len()));
        let addresses = servers.iter().map(|it| it.address.clone()).collect();
        Ok(Self {
            cluster: ExpectedCluster::new(None, addresses),
            tokens: Arc::default(),
            inner: Arc::new(Inner {
                servers,
                preferred,
                seen_time: quorate_wire::SeenTime::default(),
                survey: std::sync::Mutex::default(),
                options,
            }),
            login: None,
            tls_files: None,
        })
    }

    /// The same client on behalf of a user with a password. Without one, servers know the caller by
    /// its certificate.
    #[must_use]
    pub fn with_user(self, name: impl Into<String>, password: impl Into<String>) -> Self {
        let login = Login::new(name.into(), password.into());
        Self {
            login: Some(Arc::new(login)),
            ..self
        }
    }

    /// Gives this client and its clones another password for their next login. It does nothing
    /// without [`with_user`](Self::with_user).
    pub fn use_password(&self, password: impl Into<String>) {
        if let Some(login) = self.login() {
            login.use_password(password.into());
        }
    }

    /// The same client, which reads its certificates again from these files when a connection
    /// fails. So they can be renewed while it runs.
    #[must_use]
    pub fn with_tls_files(self, files: TlsFiles) -> Self {
        Self {
            tls_files: Some(Arc::new(files)),
            ..self
        }
    }

    pub(crate) fn login(&self) -> Option<&Login> {
        self.login.as_deref()
    }

    /// The server at a position, called on behalf of this client's user.
    pub(crate) async fn server_as_user(&self, at: usize) -> Result<ApiClient, ApiError> {
        self.connection_as_user(at, Traffic::Calls).await
    }

    pub(crate) async fn connection_as_user(
        &self,
        at: usize,
        traffic: Traffic,
    ) -> Result<ApiClient, ApiError> {
        self.choose_cluster().await?;
        let api = self.api(at, traffic);
        let Some(login) = self.login() else {
            return Ok(api);
        };
        match login.token(api.channel()).await {
            Ok(Some(token)) => Ok(api.with_token(&token)),
            Ok(None) => Ok(api),
            // Asking for a token changes nothing.
            Err(status) => Err(quorate_wire::error_of(&status).of_read()),
        }
    }

    /// Whether the call failed because the token had ended. If so, the next one gets a new token.
    pub(crate) fn renews_token(&self, error: &ApiError) -> bool {
        match self.login() {
            Some(login) if error.kind == ApiErrorKind::Unauthenticated => {
                login.forget();
                true
            }
            _ => false,
        }
    }

    /// The endpoints, in the order given.
    pub fn endpoints(&self) -> impl Iterator<Item = &str> {
        self.inner
            .servers
            .iter()
            .map(|server| server.address.as_str())
    }

    /// The options that it was created with.
    #[must_use]
    pub fn options(&self) -> &ClientOptions {
        &self.inner.options
    }

    pub(crate) fn server_count(&self) -> usize {
        self.inner.servers.len()
    }

    pub(crate) fn preferred(&self) -> usize {
        self.inner.preferred.load(Ordering::Relaxed)
    }

    /// Notes that a server has answered: the next call starts there.
    pub(crate) fn prefer(&self, at: usize) {
        self.endpoint(at).note_answer();
        self.inner
            .preferred
            .store(at % self.server_count(), Ordering::Relaxed);
    }

    /// Has the next call start at the server after this one.
    pub(crate) fn pass_over(&self, at: usize) {
        let next = (at + 1) % self.server_count();
        self.inner.preferred.store(next, Ordering::Relaxed);
    }

    /// Positions wrap around the list.
    fn endpoint(&self, at: usize) -> &Endpoint {
        &self.inner.servers[at % self.server_count()]
    }

    /// The server at a position.
    pub(crate) fn server(&self, at: usize) -> (&str, ApiClient) {
        (&self.endpoint(at).address, self.api(at, Traffic::Calls))
    }

    /// Reconnects if a failure may be due to the server behind an endpoint, or to a certificate.
    pub(crate) fn note_failure(&self, at: usize, kind: ApiErrorKind) {
        use ApiErrorKind::{Behind, NoLeader, Unreachable, Witness};
        let is_refusal = matches!(kind, Behind | NoLeader | Witness);
        if is_refusal {
            self.endpoint(at).note_answer();
        }
        if is_refusal || kind == Unreachable || kind.may_be_applied() {
            self.endpoint(at).renew(self.tls_files.as_deref());
        }
    }

    /// Logs why a session or a watch finds no server, once it has failed at each for a while.
    /// `failures` counts its attempts since one succeeded.
    pub(crate) fn warn_if_unserved(
        &self,
        what: &str,
        failures: usize,
        at: usize,
        error: &dyn std::fmt::Display,
    ) {
        if failures == WARNING_ROUNDS * self.server_count() {
            let server = self.endpoint(at).address.as_str();
            tracing::warn!(target: "quorate_client::unreachable", server, %error, "no server takes the {what}; still trying");
        }
    }

    /// Whether a server answers. Probes it if that is not known: the kernel accepts connections and
    /// requests even for a process that is stopped.
    pub(crate) async fn answers(&self, at: usize, left: Duration) -> bool {
        let server = self.endpoint(at);
        if !server.answers.load(Ordering::Relaxed) {
            // The cheapest call; `status`, for one, counts all groups.
            let api = self.api(at, Traffic::Calls);
            let asked = api.contract(2 * PROOF_MAX);
            let is_there = match tokio::time::timeout(PROOF_MAX.min(left), asked).await {
                // An etcd server does not know the call, but it answers.
                Ok(Err(error)) => match error.kind {
                    ApiErrorKind::Unreachable => false,
                    // The answer did not confirm the identity, so this server must get no write.
                    ApiErrorKind::UnknownOutcome => self.identity().is_none(),
                    _ => true,
                },
                answer => answer.is_ok(),
            };
            server.answers.store(is_there, Ordering::Relaxed);
        }
        server.answers.load(Ordering::Relaxed)
    }

    /// Marks a server as not answering, until it is probed again.
    pub(crate) fn doubt(&self, at: usize) {
        let server = self.endpoint(at);
        server.answers.store(false, Ordering::Relaxed);
    }

    /// Sends a read to one server after another until one answers.
    pub(crate) async fn read<Q: Clone + Send + Sync, T: Send + 'static>(
        &self,
        what: &str,
        method: impl for<'api> Method<'api, Q, T>,
        request: Q,
    ) -> Result<T, Error> {
        let call = sending(method, request);
        self.read_erased(what, call).await.map(restore)
    }

    /// Like [`read`](Self::read), for a call that is not one method with a request.
    async fn read_with<T: Send + 'static, Fut>(
        &self,
        what: &str,
        call: impl Fn(ApiClient, Duration) -> Fut + Send + Sync,
    ) -> Result<T, Error>
    where
        Fut: Future<Output = Result<T, ApiError>> + Send,
    {
        self.read_erased(what, erase(call)).await.map(restore)
    }

    fn read_erased<'a>(&'a self, what: &'a str, call: Call<'a>) -> Pending<'a, Error> {
        Box::pin(async move {
            // A read has no effect, so one with an unknown outcome is simply repeated.
            let result = self.attempts(call).await;
            result.map_err(|(error, _)| Error::api(what, error.of_read()))
        })
    }

    /// Sends a change to one server after another, under one request id, until it is decided. Its
    /// outcome stays unknown only if the deadline passes.
    async fn change<Q: Clone + Send + Sync, T: Send + 'static>(
        &self,
        what: &str,
        method: impl for<'api> Method<'api, Q, T>,
        request: impl FnOnce(Mutation) -> Q,
    ) -> Result<T, Error> {
        let mutation = Mutation {
            request_id: request_id(),
            contract: CONTRACT,
        };
        let call = sending(method, request(mutation));
        self.change_erased(what, call).await.map(restore)
    }

    fn change_erased<'a>(&'a self, what: &'a str, call: Call<'a>) -> Pending<'a, Error> {
        Box::pin(async move {
            self.attempts(call).await.map_err(|(error, maybe_applied)| {
                // A later definite refusal decides the request, since the id was the same. A server
                // that could not try it decides nothing.
                let is_undecided = error.kind.is_transient()
                    || matches!(
                        error.kind,
                        ApiErrorKind::Internal | ApiErrorKind::OtherCluster
                    );
                if maybe_applied && is_undecided {
                    Error::maybe_applied(what, error)
                } else {
                    Error::api(what, error)
                }
            })
        })
    }

    /// Asks one server after another, the next one also while a slow one may still answer.
    ///
    /// Fails with the last error, and whether any attempt may have been applied.
    async fn attempts(&self, call: Call<'_>) -> Result<Answer, (ApiError, bool)> {
        let mut deadline = Deadline::new(Instant::now(), self.inner.options.timeout);
        let mut backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));
        // When the first attempt began that may have been applied.
        let mut unknown_since: Option<Instant> = None;
        let mut at = self.preferred();
        let mut tried = 0;
        let mut under_way = FuturesUnordered::new();
        // Servers with a request outstanding; they are not asked again.
        let mut is_asked = vec![false; self.server_count()];
        let mut wait = Duration::ZERO;
        loop {
            let has_time = deadline.allows_retry(Instant::now() + wait);
            let may_ask =
                under_way.is_empty() || (under_way.len() < self.server_count() && has_time);
            tokio::select! {
                Some((from, began, answer)) = under_way.next() => {
                    is_asked[from % self.server_count()] = false;
                    let error: ApiError = match answer {
                        Ok(answer) => {
                            self.prefer(from);
                            return Ok(answer);
                        }
                        Err(error) => error,
                    };
                    self.note_failure(from, error.kind);
                    if error.kind.may_be_applied() {
                        unknown_since = Some(unknown_since.unwrap_or(began).min(began));
                    } else {
                        deadline.note_refusal(Instant::now() - began);
                    }
                    let maybe_applied = unknown_since.is_some();
                    if !error.kind.is_transient() {
                        return Err((error, maybe_applied));
                    }
                    let (address, _) = self.server(from);
                    tracing::debug!(server = address, kind = error.kind.code(), %error, "call failed; retrying");
                    // Try the others at once; wait only after a round in which no server answered.
                    wait = if let Some(retry_after_ms) = error.retry_after_ms {
                        Duration::from_millis(retry_after_ms)
                    } else if tried % self.server_count() == 0 {
                        backoff.next()
                    } else {
                        Duration::ZERO
                    };
                    if under_way.is_empty() && !deadline.allows_retry(Instant::now() + wait) {
                        return Err((error, maybe_applied));
                    }
                }
                () = tokio::time::sleep(wait), if may_ask => {
                    let timeout = deadline.left(Instant::now()).min(ATTEMPT_MAX);
                    while is_asked[at % self.server_count()] {
                        at += 1;
                    }
                    is_asked[at % self.server_count()] = true;
                    under_way.push(self.attempt(at, timeout, unknown_since, &call));
                    tried += 1;
                    at += 1;
                    wait = ASK_NEXT_AFTER;
                }
            }
        }
    }

    /// One attempt at the server at position `at`. Also returns that position and the start.
    async fn attempt(
        &self,
        at: usize,
        timeout: Duration,
        unknown_since: Option<Instant>,
        call: &Call<'_>,
    ) -> (usize, Instant, Result<Answer, ApiError>) {
        let (address, _) = self.server(at);
        let began = Instant::now();
        let call = |api: ApiClient, timeout| {
            let age = unknown_since.map(|since| since.elapsed());
            let api = api.with_seen_time(self.inner.seen_time.clone());
            call(api.with_retry_age(age), timeout)
        };
        let ask = async {
            let api = self.server_as_user(at).await?;
            // Access control may be turned on while the call is under way.
            let lacked_token = self.login().is_some() && !api.has_token();
            let answer = call(api, timeout).await;
            match &answer {
                Err(error)
                    if self.renews_token(error)
                        || lacked_token && error.kind == ApiErrorKind::PermissionDenied =>
                {
                    call(self.server_as_user(at).await?, timeout).await
                }
                _ => answer,
            }
        };
        let answer = match tokio::time::timeout(timeout, ask).await {
            Ok(Err(error)) if error.kind == ApiErrorKind::Unreachable => Err(ApiError {
                message: format!("{address}: {}", error.message),
                ..error
            }),
            Ok(answer) => answer,
            Err(_) => Err(ApiError::unknown_outcome(format!(
                "{address} did not answer within {timeout:.1?}"
            ))),
        };
        (at, began, answer)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use quorate_types::{GroupName, RequestId, Revision};
    use quorate_wire::api::{CreateGroups, Done, GroupSpec};

    use super::*;
    use crate::fake::Fake;

    fn groups() -> Vec<(GroupName, GroupSpec)> {
        vec![(GroupName::new("a").unwrap(), GroupSpec::default())]
    }

    /// A server that answers by script, and the request ids that it has seen.
    async fn scripted(
        mut answers: Vec<Result<Done, ApiError>>,
        last: Result<Done, ApiError>,
    ) -> (Fake, Arc<Mutex<Vec<RequestId>>>) {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let fake = Fake::creating({
            let seen = seen.clone();
            move |request: CreateGroups| {
                seen.lock().unwrap().push(request.mutation.request_id);
                if answers.is_empty() {
                    last.clone()
                } else {
                    answers.remove(0)
                }
            }
        })
        .await;
        (fake, seen)
    }

    fn client(fakes: &[&Fake], timeout_ms: u64) -> Client {
        let timeout = Duration::from_millis(timeout_ms);
        let options = ClientOptions {
            timeout,
            ..ClientOptions::default()
        };
        let client = Client::lazy(fakes.iter().map(|fake| fake.address.clone()), options).unwrap();
        client.prefer(0);
        client
    }

    #[tokio::test]
    async fn an_unknown_outcome_is_settled_under_the_same_request_id() {
        let done = Done {
            revision: Revision(4),
        };
        let unknown = || Err(ApiError::unknown_outcome("the leader was lost"));
        let (fake, seen) = scripted(vec![unknown(), unknown()], Ok(done)).await;
        assert_eq!(
            client(&[&fake], 5_000)
                .create_groups(groups())
                .await
                .unwrap(),
            done
        );
        let seen = seen.lock().unwrap().clone();
        assert_eq!(seen.len(), 3);
        assert!(seen.iter().all(|id| *id == seen[0]), "{seen:?}");
    }

    #[tokio::test]
    async fn an_outcome_that_stays_unknown_says_so_whatever_came_last() {
        let unknown = Err(ApiError::unknown_outcome("the leader was lost"));
        let no_leader = Err(ApiError::new(ApiErrorKind::NoLeader, "no leader"));
        let (fake, _) = scripted(vec![unknown], no_leader).await;
        let error = client(&[&fake], 300)
            .create_groups(groups())
            .await
            .unwrap_err();
        assert_eq!(*error.kind(), ErrorKind::Unknown);
        assert!(
            error.to_string().contains("may have been applied"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn what_was_certainly_not_applied_is_to_be_retried() {
        let no_leader = Err(ApiError::new(ApiErrorKind::NoLeader, "no leader"));
        let (fake, seen) = scripted(vec![], no_leader).await;
        let error = client(&[&fake], 300)
            .create_groups(groups())
            .await
            .unwrap_err();
        assert_eq!(*error.kind(), ErrorKind::Retry);
        assert!(seen.lock().unwrap().len() > 1);
    }

    #[tokio::test]
    async fn a_server_that_is_gone_is_passed_over_and_the_one_that_answered_is_remembered() {
        let (gone, _) = scripted(vec![], Err(ApiError::invalid("unused"))).await;
        let (lives, _) = scripted(
            vec![],
            Ok(Done {
                revision: Revision(4),
            }),
        )
        .await;
        let client = client(&[&gone, &lives], 5_000);
        drop(gone);
        client.create_groups(groups()).await.unwrap();
        assert_eq!(client.preferred(), 1);
    }

    #[tokio::test]
    async fn a_server_that_says_nothing_is_not_waited_for_alone() {
        // The kernel accepts connections to it, but nobody serves them.
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let done = Done {
            revision: Revision(4),
        };
        let (lives, seen) = scripted(vec![], Ok(done)).await;
        let addresses = [
            silent.local_addr().unwrap().to_string(),
            lives.address.clone(),
        ];
        let client = Client::lazy(addresses, ClientOptions::default()).unwrap();
        client.prefer(0);
        let began = Instant::now();
        assert_eq!(client.create_groups(groups()).await.unwrap(), done);
        assert!(began.elapsed() >= ASK_NEXT_AFTER && began.elapsed() < ATTEMPT_MAX);
        // The next call begins with the server that answered.
        assert_eq!(client.preferred(), 1);
        client.create_groups(groups()).await.unwrap();
        assert_eq!(seen.lock().unwrap().len(), 2);
    }

    #[tokio::test]
    async fn a_definite_refusal_is_not_retried_and_decides_an_unknown_outcome() {
        let unknown = Err(ApiError::unknown_outcome("the leader was lost"));
        let exists = Err(ApiError::new(ApiErrorKind::GroupExists, "group a exists"));
        let (fake, seen) = scripted(vec![unknown], exists).await;
        let error = client(&[&fake], 5_000)
            .create_groups(groups())
            .await
            .unwrap_err();
        assert_eq!(
            (error.kind(), error.api_kind()),
            (&ErrorKind::Conflict, Some(ApiErrorKind::GroupExists))
        );
        assert_eq!(seen.lock().unwrap().len(), 2);
    }

    #[tokio::test]
    async fn a_cluster_that_does_not_exist_is_reported_in_time() {
        let options = ClientOptions {
            timeout: Duration::from_millis(200),
            ..ClientOptions::default()
        };
        let error = Client::connect(["127.0.0.1:1"], options)
            .await
            .err()
            .unwrap();
        assert_eq!(
            (error.kind(), error.api_kind()),
            (&ErrorKind::Retry, Some(ApiErrorKind::Unreachable))
        );
        let error = Client::connect(Vec::<String>::new(), ClientOptions::default())
            .await
            .err()
            .unwrap();
        assert_eq!(*error.kind(), ErrorKind::Invalid);
    }

    #[tokio::test]
    async fn futures_of_the_client_may_move_between_threads() {
        fn check<T: Send>(_: T) {}
        let client = Client::lazy(["127.0.0.1:1"], ClientOptions::default()).unwrap();
        check(client.create_groups(Vec::new()));
        check(client.list_all_groups(""));
        check(client.status_of_all(Duration::ZERO));
        check(client.open_session(crate::SessionOptions::default()));
    }
}
