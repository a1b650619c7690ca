//! The client's side: the API of one server over one channel, in plain types. The SDK adds retries.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use tokio_stream::{Stream, StreamExt};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity, Uri};
use tonic::{Request, Status};
use tower::{ServiceExt, service_fn};

use crate::ProofKeys;
use crate::api::{
    AbortTransfer, AcceptLoss, AccessList, AdmitNode, AgentOrders, ApiError, ApiErrorKind,
    ApiStream, BlockedList, CancelOperation, ChangeAccess, ChangeList, ChangeMembers, Contract,
    CreateGroups, CreateShards, DecideChange, Decided, DeleteGroup, DivergenceList, Done, EndStep,
    ExcludeNode, ExplainGroup, Explanation, FinishMerge, ForgetAgent, Freshness, GetGroup,
    GetHistory, GetOverload, GroupDetail, GroupPage, HistoryDocument, HostReplicas, HostShards,
    KeyHistory, LimitRate, ListAccess, ListBlocked, ListChanges, ListDivergences, ListGroups,
    ListKeys, ListOperations, ListSetAgents, ListShards, MESSAGE_BYTES_MAX, Membership, Moving,
    NODE_DOWN_BYTES_MAX, NodeDown, NodeList, NodeUp, OfferAgent, OfferSteps, OperationDetails,
    OperationList, OperationStarted, OverloadView, PageShards, PinMode, ProveRecord, ProveTenure,
    ReadRecord, Rebalance, RecordPage, RecordProof, ReleaseName, ReportLag, ReportReplicas,
    ReportStep, ReportTail, RequestDone, ResizeSet, RevokeSession, RouteUpdate, ServerStatus,
    SessionDown, SetAgents, ShardList, ShardNews, ShardPage, SignedProof, StartOperation,
    StartPacedOperation, SteerDivergence, SteerOperation, SteerShards, StepOrders, TakeShards,
    TakeSteps, TransferGroup, TransferLeader, UpdateGroup, Warning, WatchGroups, WatchItem,
    WatchRoutes,
};
use crate::convert::{bad_answer, error_of};
use crate::proto;
use crate::proto::quorate_client::QuorateClient;
use crate::resolver::Lookup;

/// The longest deadline that gRPC's header can carry; tonic panics beyond it.
pub const TIMEOUT_MAX: Duration = Duration::from_hours(99_999_999);
const TCP_KEEP_ALIVE: Duration = Duration::from_secs(10);
/// The connection's flow-control window, at HTTP/2's maximum. Unread streams use it up, so with a
/// small one, a few unread watches would block all other calls.
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;

/// PEM contents for TLS. For keys on curve P-521, the program must install a default provider of
/// rustls that supports them.
#[derive(Clone, Default)]
pub struct ClientTls {
    /// The CA certificate that verifies the servers.
    pub ca_pem: Vec<u8>,
    /// The client's certificate and key, if the servers ask for one.
    pub identity: Option<ClientIdentity>,
    /// The name in the servers' certificates, if it differs from the endpoint's host.
    pub server_name: Option<String>,
}

/// A client's certificate with its key, as PEM.
#[derive(Clone)]
pub struct ClientIdentity {
    /// The certificate with its chain.
    pub cert_pem: Vec<u8>,
    /// The private key.
    pub key_pem: Vec<u8>,
}

/// Connection options.
#[derive(Clone)]
pub struct ConnectOptions {
    /// `None` for plaintext.
    pub tls: Option<ClientTls>,
    /// Time limit for connecting.
    pub connect_timeout: Duration,
}

impl Default for ConnectOptions {
    fn default() -> Self {
        Self {
            tls: None,
            connect_timeout: Duration::from_secs(2),
        }
    }
}

/// The API of one server.
#[derive(Clone, Debug)]
pub struct ApiClient {
    inner: QuorateClient<Channel>,
    channel: Channel,
    token: Option<Token>,
    retry_age: Option<Duration>,
}

/// A user's token; not shown when the client is printed.
#[derive(Clone)]
struct Token(MetadataValue<Ascii>);

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(secret)")
    }
}

fn unreachable(address: &str, why: &dyn std::error::Error) -> ApiError {
    let mut message = format!("connect to {address}: {why}");
    let mut cause = why.source();
    while let Some(error) = cause {
        message = format!("{message}: {error}");
        cause = error.source();
    }
    ApiError::new(ApiErrorKind::Unreachable, message)
}

/// One unary call: encode, send, decode.
macro_rules! unary {
    ($(#[$doc:meta])* $method:ident($request:ty) -> $answer:ty) => {
        $(#[$doc])*
        ///
        /// # Errors
        /// [`ApiError`]: its kind says what to do, and whether the call may have been applied.
        pub async fn $method(&self, request: $request, timeout: Duration) -> Result<$answer, ApiError> {
            let request = self.request(within_limit(request.into())?, timeout);
            let answer = self.inner.clone().$method(request).await.map_err(|status| error_of(&status))?;
            <$answer>::try_from(answer.into_inner()).map_err(|why| bad_answer(&why))
        }
    };
}

/// gRPC would break off a larger request halfway, which leaves its outcome unknown.
fn within_limit<M: prost::Message>(message: M) -> Result<M, ApiError> {
    match message.encoded_len() {
        ..=MESSAGE_BYTES_MAX => Ok(message),
        bytes => Err(ApiError::invalid(format!(
            "the request has {bytes} bytes, and the limit is {MESSAGE_BYTES_MAX}: send it in parts"
        ))),
    }
}

impl ApiClient {
    /// Creates a channel to `address` (`host:port`, or with `http://` or `https://`). It connects
    /// on first use, and again whenever the connection is lost.
    ///
    /// # Errors
    /// `Invalid`: the address or the certificates cannot be used.
    pub fn lazy(address: &str, options: &ConnectOptions) -> Result<Self, ApiError> {
        Self::lazy_observed(address, options, None, |_, _| {})
    }

    /// Like [`lazy`](Self::lazy). Calls `connected` with the time that each look-up and TCP
    /// connection took, and the address reached. Of a name's addresses, it tries `after` last.
    ///
    /// # Errors
    /// `Invalid`: the address or the certificates cannot be used.
    pub fn lazy_observed(
        address: &str,
        options: &ConnectOptions,
        after: Option<IpAddr>,
        connected: impl Fn(Duration, Option<IpAddr>) + Clone + Send + 'static,
    ) -> Result<Self, ApiError> {
        let endpoint = Self::endpoint(address, options)?;
        if address.starts_with("unix:") {
            return Ok(Self::over(endpoint.connect_lazy()));
        }
        // A session that has to change its server has no time for a first look-up.
        let lookup = Lookup::start(endpoint.uri().host().unwrap_or_default());
        let mut tcp = HttpConnector::new_with_resolver(service_fn(move |name: Name| async move {
            (Lookup::start(name.as_str()).live_addresses(after).await).map(Vec::into_iter)
        }));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(TCP_KEEP_ALIVE));
        // The endpoint's own timeout would include the look-up.
        tcp.set_connect_timeout(Some(options.connect_timeout));
        let connector = service_fn(move |uri: Uri| {
            let (tcp, connected, began) = (tcp.clone(), connected.clone(), Instant::now());
            let moved = lookup.clone().moved();
            async move {
                let stream = tokio::select! {
                    stream = tcp.clone().oneshot(uri.clone()) => stream,
                    // The former address of a restarted pod never answers.
                    () = moved => tcp.oneshot(uri).await,
                };
                stream.inspect(|it| {
                    let reached = it.inner().peer_addr().ok();
                    connected(began.elapsed(), reached.map(|it| it.ip()));
                })
            }
        });
        Ok(Self::over(endpoint.connect_with_connector_lazy(connector)))
    }

    /// Connects to `address` now.
    ///
    /// # Errors
    /// `Unreachable`: try another server. `Invalid`: the address or the certificates cannot be
    /// used.
    pub async fn connect(address: &str, options: &ConnectOptions) -> Result<Self, ApiError> {
        let endpoint = Self::endpoint(address, options)?.connect_timeout(options.connect_timeout);
        let channel = endpoint.connect().await;
        Ok(Self::over(
            channel.map_err(|why| unreachable(address, &why))?,
        ))
    }

    fn over(channel: Channel) -> Self {
        let inner = QuorateClient::new(channel.clone());
        Self {
            channel,
            token: None,
            retry_age: None,
            inner: inner
                .max_decoding_message_size(NODE_DOWN_BYTES_MAX)
                .max_encoding_message_size(MESSAGE_BYTES_MAX),
        }
    }

    /// Whether its calls show a user's token.
    #[must_use]
    pub fn has_token(&self) -> bool {
        self.token.is_some()
    }

    /// The same client on behalf of the user to whom servers gave this token.
    #[must_use]
    pub fn with_token(mut self, token: &str) -> Self {
        self.token = token.parse().ok().map(Token);
        self
    }

    /// The same client for a retry. `age` is the time since the first attempt was sent that may have
    /// been applied.
    #[must_use]
    pub fn with_retry_age(mut self, age: Option<Duration>) -> Self {
        self.retry_age = age;
        self
    }

    /// A request that shows who calls.
    fn signed<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(Token(token)) = &self.token {
            request.metadata_mut().insert("token", token.clone());
        }
        request
    }

    fn request<T>(&self, message: T, timeout: Duration) -> Request<T> {
        let mut request = self.signed(message);
        request.set_timeout(timeout.min(TIMEOUT_MAX));
        if let Some(age) = self.retry_age {
            let age_ms = age.as_millis() as u64;
            (request.metadata_mut()).insert("quorate-retry-age-ms", age_ms.into());
        }
        request
    }

    /// The underlying channel, for etcd's services on the same port.
    #[must_use]
    pub fn channel(&self) -> Channel {
        self.channel.clone()
    }

    fn endpoint(address: &str, options: &ConnectOptions) -> Result<Endpoint, ApiError> {
        let bad =
            |why: &dyn std::fmt::Display| ApiError::invalid(format!("endpoint `{address}`: {why}"));
        let uri = match (address.contains("://"), &options.tls) {
            (true, _) => address.to_owned(),
            (false, Some(_)) => format!("https://{address}"),
            (false, None) => format!("http://{address}"),
        };
        let mut endpoint = Endpoint::from_shared(uri)
            .map_err(|why| bad(&why))?
            .tcp_nodelay(true)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .tcp_keepalive(Some(TCP_KEEP_ALIVE))
            .http2_keep_alive_interval(Duration::from_secs(5))
            .keep_alive_timeout(Duration::from_secs(5));
        if let Some(tls) = &options.tls {
            let mut config = ClientTlsConfig::new()
                .ca_certificate(Certificate::from_pem(crate::strip_bom(&*tls.ca_pem)));
            if let Some(identity) = &tls.identity {
                config = config.identity(Identity::from_pem(
                    crate::strip_bom(&*identity.cert_pem),
                    crate::strip_bom(&*identity.key_pem),
                ));
            }
            if let Some(name) = &tls.server_name {
                config = config.domain_name(name.clone());
            }
            endpoint = endpoint.tls_config(config).map_err(|error| {
                // The error itself only says "transport error".
                let why = std::error::Error::source(&error).unwrap_or(&error);
                bad(&format!("the certificates cannot be used: {why}"))
            })?;
        }
        Ok(endpoint)
    }

    /// Opens a session's stream. The first message of `up` must be `Open` or `Resume`.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn node(
        &self,
        up: impl Stream<Item = NodeUp> + Send + 'static,
    ) -> Result<ApiStream<NodeDown>, ApiError> {
        let down = self.session(up).await?;
        let plain = down.filter_map(|it| it.map(SessionDown::into_plain).transpose());
        Ok(Box::pin(plain))
    }

    /// [`node`](Self::node) with the messages about replica sets.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn session(
        &self,
        up: impl Stream<Item = NodeUp> + Send + 'static,
    ) -> Result<ApiStream<SessionDown>, ApiError> {
        let mut inner = self.inner.clone();
        let answer = inner.node(self.signed(up.map(proto::NodeUp::from))).await;
        let down = answer.map_err(|status| error_of(&status))?.into_inner();
        Ok(Box::pin(down.map(decode)))
    }

    /// Watches the routes of a set.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn watch_routes(
        &self,
        request: WatchRoutes,
    ) -> Result<ApiStream<RouteUpdate>, ApiError> {
        let request = self.signed(proto::WatchRoutesRequest::from(request));
        let answer = self.inner.clone().watch_routes(request).await;
        let updates = answer.map_err(|status| error_of(&status))?.into_inner();
        Ok(Box::pin(updates.map(decode)))
    }

    /// Watches groups.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn watch_groups(
        &self,
        request: WatchGroups,
    ) -> Result<ApiStream<WatchItem>, ApiError> {
        let answer = self
            .inner
            .clone()
            .watch_groups(self.signed(proto::WatchGroupsRequest::from(request)))
            .await;
        let items = answer.map_err(|status| error_of(&status))?.into_inner();
        Ok(Box::pin(items.map(decode)))
    }

    unary! {
        /// Creates groups: all of them, or none if one fails.
        create_groups(CreateGroups) -> Done
    }
    unary! {
        /// Replaces a group's spec.
        update_group(UpdateGroup) -> Done
    }
    unary! {
        /// Deletes a group.
        delete_group(DeleteGroup) -> Done
    }
    unary! {
        /// Reads one group.
        get_group(GetGroup) -> GroupDetail
    }
    unary! {
        /// Reads a page of groups.
        list_groups(ListGroups) -> GroupPage
    }
    unary! {
        /// Explains who leads a group, and why.
        explain_group(ExplainGroup) -> Explanation
    }
    unary! {
        /// Moves a group's leadership.
        transfer_group(TransferGroup) -> Done
    }
    unary! {
        /// Cancels a pending handover.
        abort_transfer(AbortTransfer) -> Done
    }
    unary! {
        /// Starts handovers from nodes that hold more than their share.
        rebalance(Rebalance) -> Moving
    }
    unary! {
        /// Reads all nodes.
        list_nodes(Freshness) -> NodeList
    }
    unary! {
        /// Opens, cordons or drains a node.
        admit_node(AdmitNode) -> Done
    }
    unary! {
        /// Ends a node's session.
        revoke_session(RevokeSession) -> Done
    }
    unary! {
        /// Changes users' roles, or turns access control on or off.
        change_access(ChangeAccess) -> Done
    }
    unary! {
        /// Reads all users' roles.
        list_access(ListAccess) -> AccessList
    }
    unary! {
        /// Reads the changes that wait for approvals.
        list_changes(ListChanges) -> ChangeList
    }
    unary! {
        /// Decides about a change that waits for approvals.
        decide_change(DecideChange) -> Decided
    }
    unary! {
        /// Asks for a proof that a group's leader leads it.
        prove_tenure(ProveTenure) -> SignedProof
    }
    unary! {
        /// Reads the keys that verify proofs.
        list_keys(ListKeys) -> ProofKeys
    }
    unary! {
        /// Lists all keys that the servers have had.
        list_key_history(ListKeys) -> KeyHistory
    }
    unary! {
        /// Reads the record of who led what, when and why.
        read_record(ReadRecord) -> RecordPage
    }
    unary! {
        /// Proves that an item is in the record, or that the record continues an earlier one.
        prove_record(ProveRecord) -> RecordProof
    }
    unary! {
        /// Starts an operation.
        start_operation(StartOperation) -> OperationStarted
    }
    unary! {
        /// Lists operations and agents.
        list_operations(ListOperations) -> OperationList
    }
    unary! {
        /// Steers an operation.
        steer_operation(SteerOperation) -> Done
    }
    unary! {
        /// Offers to carry out steps on a node.
        offer_steps(OfferSteps) -> Done
    }
    unary! {
        /// Returns what an agent is to do, once that has changed, or after about a second.
        take_steps(TakeSteps) -> StepOrders
    }
    unary! {
        /// Reports what became of a step.
        report_step(ReportStep) -> Done
    }
    unary! {
        /// Creates a set of shards.
        create_shards(CreateShards) -> Done
    }
    unary! {
        /// Lists sets, hosts and shards.
        list_shards(ListShards) -> ShardList
    }
    unary! {
        /// Moves, splits, merges or deletes shards.
        steer_shards(SteerShards) -> Done
    }
    unary! {
        /// Offers a session's node as a host.
        host_shards(HostShards) -> Done
    }
    unary! {
        /// Returns what a node is to host, once that has changed, or after about a second.
        take_shards(TakeShards) -> ShardNews
    }
    unary! {
        /// Ends a shard that was merged.
        finish_merge(FinishMerge) -> Done
    }
    unary! {
        /// Offers a session's node as a host that keeps the rules of replica sets.
        host_replicas(HostReplicas) -> Done
    }
    unary! {
        /// Reports about a node's copies.
        report_replicas(ReportReplicas) -> RequestDone
    }
    unary! {
        /// Reads a page of a set's shards, or the health of all sets.
        page_shards(PageShards) -> ShardPage
    }
    unary! {
        /// Lists the groups that stay without a leader for lack of data.
        list_blocked(ListBlocked) -> BlockedList
    }
    unary! {
        /// Elects a leader in blocked groups, although it may lack acknowledged writes.
        accept_loss(AcceptLoss) -> Moving
    }
    unary! {
        /// Adds a named node to a set with one shard, or removes it.
        resize_set(ResizeSet) -> Done
    }
    unary! {
        /// Frees the name of a node and of its agent.
        release_name(ReleaseName) -> Done
    }
    unary! {
        /// The mode and the rate limits.
        get_overload(GetOverload) -> OverloadView
    }
    unary! {
        /// Fixes the mode, or lets it follow the load.
        pin_mode(PinMode) -> Done
    }
    unary! {
        /// Sets or removes a user's rate limit.
        limit_rate(LimitRate) -> Done
    }
    unary! {
        /// The open divergences, and the latest closed ones.
        list_divergences(ListDivergences) -> DivergenceList
    }
    unary! {
        /// What this server has seen of failovers, pauses and growth.
        get_history(GetHistory) -> HistoryDocument
    }
    unary! {
        /// Shows a database's replicas in this server's console.
        report_lag(ReportLag) -> Done
    }
    unary! {
        /// Records a tail, or what has become of it.
        report_tail(ReportTail) -> Done
    }
    unary! {
        /// Gives a tail's node an order.
        steer_divergence(SteerDivergence) -> Done
    }
    unary! {
        /// Starts an operation with pacing.
        start_paced_operation(StartPacedOperation) -> OperationStarted
    }
    unary! {
        /// Operations with times and output, and all known agents.
        describe_operations(ListOperations) -> OperationDetails
    }
    unary! {
        /// Ends an operation without undoing it. A second call also stops its running steps.
        cancel_operation(CancelOperation) -> Done
    }
    unary! {
        /// Leaves a node out of an operation, and out of its budget.
        exclude_node(ExcludeNode) -> Done
    }
    unary! {
        /// Forgets an agent that is gone, or that its node had a session.
        forget_agent(ForgetAgent) -> Done
    }
    unary! {
        /// The agents of a managed database.
        list_set_agents(ListSetAgents) -> SetAgents
    }
    unary! {
        /// Offers to run steps on a node, with the node's health. Call it again when either
        /// changes.
        offer_agent(OfferAgent) -> Done
    }
    unary! {
        /// An agent's orders, with their history. Answers once they changed, or after some seconds.
        take_orders(TakeSteps) -> AgentOrders
    }
    unary! {
        /// Reports how an order ended, with its output.
        end_step(EndStep) -> Done
    }

    /// Reads this server's status.
    ///
    /// # Errors
    /// [`ApiError`]: the server cannot tell.
    pub async fn status(&self, timeout: Duration) -> Result<ServerStatus, ApiError> {
        let request = self.request(proto::StatusRequest {}, timeout);
        let answer = self
            .inner
            .clone()
            .status(request)
            .await
            .map_err(|status| error_of(&status))?;
        ServerStatus::try_from(answer.into_inner()).map_err(|why| bad_answer(&why))
    }

    /// Reads this server's problems that need an operator.
    ///
    /// # Errors
    /// [`ApiError`]: the server cannot tell. `Invalid`: it is older than 0.3.0.
    pub async fn list_warnings(&self, timeout: Duration) -> Result<Vec<Warning>, ApiError> {
        let request = self.request(proto::ListWarningsRequest {}, timeout);
        let answer = self.inner.clone().list_warnings(request).await;
        let warnings = answer
            .map_err(|status| error_of(&status))?
            .into_inner()
            .warnings;
        Ok(warnings.into_iter().map(Into::into).collect())
    }

    /// Makes another server the leader of the backbone.
    ///
    /// # Errors
    /// [`ApiError`]: its kind says what to do.
    pub async fn transfer_leader(
        &self,
        request: TransferLeader,
        timeout: Duration,
    ) -> Result<(), ApiError> {
        let request = self.request(proto::TransferLeaderRequest::from(request), timeout);
        self.inner
            .clone()
            .transfer_leader(request)
            .await
            .map_err(|status| error_of(&status))?;
        Ok(())
    }

    /// Changes the membership.
    ///
    /// # Errors
    /// [`ApiError`]: its kind says what to do.
    pub async fn change_members(
        &self,
        request: ChangeMembers,
        timeout: Duration,
    ) -> Result<Membership, ApiError> {
        let request = self.request(proto::ChangeMembersRequest::from(request), timeout);
        let answer = self
            .inner
            .clone()
            .change_members(request)
            .await
            .map_err(|status| error_of(&status))?;
        Membership::try_from(answer.into_inner()).map_err(|why| bad_answer(&why))
    }

    /// Reads the transitions of the lifecycle.
    ///
    /// # Errors
    /// [`ApiError`]: try another server.
    pub async fn contract(&self, timeout: Duration) -> Result<Contract, ApiError> {
        let request = self.request(proto::ContractRequest {}, timeout);
        let answer = self
            .inner
            .clone()
            .contract(request)
            .await
            .map_err(|status| error_of(&status))?;
        Contract::try_from(answer.into_inner()).map_err(|why| bad_answer(&why))
    }
}

fn decode<P, T: TryFrom<P, Error = ApiError>>(item: Result<P, Status>) -> Result<T, ApiError> {
    match item {
        Ok(item) => T::try_from(item).map_err(|why| bad_answer(&why)),
        Err(status) => Err(error_of(&status)),
    }
}
