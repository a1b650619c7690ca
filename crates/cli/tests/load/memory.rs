//! That no flood takes a server beyond its memory limit, or keeps a quiet client from writing.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use prost::Message;
use quorate_client::{Client, ClientOptions};
use quorate_record::Subject;
use quorate_types::{GroupName, GroupSpec};
use quorate_wire::etcd::{authpb, etcdserverpb as pb, v3electionpb};
use rustix::process::Signal;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::support::{Cluster, Process, eventually};

const LIMIT_MIB: usize = 400;
const VALUE_BYTES: usize = 1 << 20;

#[derive(Message)]
struct ListGroupsRequest {
    #[prost(uint32, tag = "4")]
    limit: u32,
}

#[derive(Message)]
struct ReadRecordRequest {
    #[prost(uint64, tag = "2")]
    from: u64,
}

fn framed(request: &impl Message) -> Bytes {
    let length = u32::try_from(request.encoded_len()).unwrap().to_be_bytes();
    Bytes::from([&[0], &length[..], &request.encode_to_vec()].concat())
}

fn put(key: &str, bytes: usize) -> pb::PutRequest {
    pb::PutRequest {
        key: key.to_owned().into(),
        value: vec![1; bytes].into(),
        ..Default::default()
    }
}

/// Empty for a success.
fn error_of<T>(response: &http::Response<T>) -> String {
    let status = tonic::Status::from_header_map(response.headers());
    status.map_or_else(String::new, |it| it.message().to_owned())
}

/// A cluster whose first server finds a limit in a mount namespace of its own.
struct Limited {
    server: Process,
    client: Client,
    address: String,
    cluster: Cluster,
}

impl Limited {
    async fn start() -> Option<Self> {
        let script = format!(
            "mount -t tmpfs limit /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && \
             echo {} | tee memory.max > memory/memory.limit_in_bytes && exec \"$@\"",
            LIMIT_MIB << 20
        );
        let limited = || {
            let mut command = Command::new("unshare");
            command.args(["-m", "sh", "-c", &script, "sh"]);
            command.stderr(Stdio::null());
            command
        };
        if !limited().arg("true").status().is_ok_and(|it| it.success()) {
            eprintln!("SKIPPED: cannot make a mount namespace");
            return None;
        }
        let mut cluster = Cluster::prepare();
        let plain = cluster.server_command(0);
        let log = std::fs::File::create(cluster.log_path(0)).unwrap();
        let server = Process::spawn(
            limited()
                .arg(plain.get_program())
                .args(plain.get_args())
                .stderr(log),
        );
        (1..3).for_each(|it| cluster.start_server(it));
        cluster.wait_ready();
        let client = Client::lazy([cluster.endpoint(0)], ClientOptions::default()).unwrap();
        client.kv().put("e/1", vec![0; VALUE_BYTES]).await.unwrap();
        Some(Self {
            server,
            client,
            address: cluster.endpoint(0).replace("http://", ""),
            cluster,
        })
    }

    /// Returns the connection that wrote the data.
    async fn fill_until_short(&self) -> h2::client::SendRequest<Bytes> {
        let writer = self.connect().await;
        for key in 0.. {
            let put = put(&format!("fill{key}"), 4 * VALUE_BYTES / 5);
            let answer = self
                .call(&writer, "etcdserverpb.KV/Put", framed(&put))
                .await;
            if error_of(&answer.unwrap()).contains("too many requests") {
                break;
            }
        }
        writer
    }

    fn metric(&self, name: &str) -> usize {
        let text = crate::support::get(&self.cluster.endpoint(0), "/metrics");
        let line = text.lines().find(|it| it.starts_with(name)).unwrap();
        line.rsplit(' ').next().unwrap().parse().unwrap()
    }

    async fn call(
        &self,
        sender: &h2::client::SendRequest<Bytes>,
        path: &str,
        body: Bytes,
    ) -> Result<http::Response<h2::RecvStream>, h2::Error> {
        let mut sender = sender.clone().ready().await?;
        let (response, mut up) = sender.send_request(self.head(path), false)?;
        up.send_data(body, true)?;
        response.await
    }

    async fn assert_well(&self) {
        self.client.kv().put("quiet", "1").await.unwrap();
        self.assert_within_limit();
    }

    fn assert_within_limit(&self) {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.server.id())).unwrap();
        let mut words = status.split_whitespace().skip_while(|it| *it != "VmHWM:");
        let peak_kib: usize = words.nth(1).unwrap().parse().unwrap();
        assert!(peak_kib >> 10 < LIMIT_MIB, "{peak_kib} KiB");
    }

    async fn connect(&self) -> h2::client::SendRequest<Bytes> {
        let socket = tokio::net::TcpStream::connect(&self.address).await.unwrap();
        // `h2` never refunds this budget for dropped calls, and closes the connection at zero.
        let (sender, connection) = h2::client::Builder::new()
            .data_frame_budget(1 << 30)
            .handshake(socket)
            .await
            .unwrap();
        tokio::spawn(connection);
        sender.ready().await.unwrap()
    }

    /// Reads 128 KiB a second behind wide windows, so that answers pile up at the server.
    async fn connect_slow_reader(&self) -> h2::client::SendRequest<Bytes> {
        let socket = tokio::net::TcpStream::connect(&self.address).await.unwrap();
        let (mut from_server, to_server) = socket.into_split();
        let (throttled, mut relay) = tokio::io::duplex(1 << 20);
        let (sender, connection) = h2::client::Builder::new()
            .initial_window_size(64 << 20)
            .initial_connection_window_size(64 << 20)
            .handshake(tokio::io::join(throttled, to_server))
            .await
            .unwrap();
        tokio::spawn(connection);
        let (mut caller, head) = (sender.clone(), self.head("etcdserverpb.KV/Range"));
        tokio::spawn(async move {
            let (mut buffer, mut calls) = (vec![0; 64 << 10], Vec::new());
            while let Ok(read @ 1..) = from_server.read(&mut buffer).await {
                drop(relay.write_all(&buffer[..read]).await);
                // Keep sending, or the server's HTTP/2 ping timeout closes this connection.
                calls.push(caller.send_request(head.clone(), true));
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        });
        sender
    }

    fn head(&self, path: &str) -> http::Request<()> {
        let head = http::Request::post(format!("http://{}/{path}", self.address));
        (head.header("content-type", "application/grpc").body(())).unwrap()
    }

    async fn is_refused(&self, path: &str, request: impl Message) -> bool {
        let answer = self
            .call(&self.connect().await, path, framed(&request))
            .await;
        error_of(&answer.unwrap()) == "etcdserver: too many requests"
    }

    /// Sends twice as many calls as fit, all at once, and reads only their headers.
    async fn flood(
        &self,
        path: &str,
        request: impl Message,
    ) -> Vec<Result<http::Response<h2::RecvStream>, h2::Error>> {
        let (sender, body) = (self.connect().await, framed(&request));
        let call = |_| self.call(&sender, path, body.clone());
        join_all((0..2 * LIMIT_MIB).map(call)).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn large_requests_are_refused_before_they_have_arrived() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let request = pb::PutRequest {
        key: "k".into(),
        value: vec![0; VALUE_BYTES].into(),
        lease: 7,
        ..Default::default()
    };
    let answers = limited.flood("etcdserverpb.KV/Put", request).await;
    let status = |it: &http::Response<_>| tonic::Status::from_header_map(it.headers());
    let mut refusals = answers.iter().flatten().filter_map(status);
    assert!(refusals.any(|it| it.message() == "etcdserver: too many requests"));
    limited.assert_well().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_transactions_count_with_their_decoded_size() {
    use pb::request_op::Request::{RequestRange, RequestTxn};
    let Some(limited) = Limited::start().await else {
        return;
    };
    let txn = |op| pb::TxnRequest {
        failure: vec![pb::RequestOp { request: Some(op) }; 60],
        ..Default::default()
    };
    let read = pb::RangeRequest {
        key: "k".into(),
        ..Default::default()
    };
    let request = txn(RequestTxn(txn(RequestRange(read))));
    limited.flood("etcdserverpb.KV/Txn", request).await;
    limited.assert_well().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_answers_of_calls_and_streams_stay_within_the_limit() {
    for method in ["Leader", "Observe"] {
        let Some(limited) = Limited::start().await else {
            return;
        };
        let request = v3electionpb::LeaderRequest { name: "e".into() };
        let path = format!("v3electionpb.Election/{method}");
        let _unread = limited.flood(&path, request).await;
        limited.assert_well().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn roles_count_as_data() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let add = pb::AuthRoleAddRequest { name: "r".into() };
    assert!(!limited.is_refused("etcdserverpb.Auth/RoleAdd", add).await);
    for n in 0..LIMIT_MIB {
        let grant = pb::AuthRoleGrantPermissionRequest {
            name: "r".into(),
            perm: Some(authpb::Permission {
                key: format!("{n}{}", "x".repeat(VALUE_BYTES)).into(),
                ..authpb::Permission::default()
            }),
        };
        let path = "etcdserverpb.Auth/RoleGrantPermission";
        if limited.is_refused(path, grant).await {
            let get = pb::AuthRoleGetRequest { role: "r".into() };
            assert!(limited.is_refused("etcdserverpb.Auth/RoleGet", get).await);
            return limited.assert_within_limit();
        }
    }
    panic!("no permission was refused");
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_answers_of_native_reads_stay_within_the_limit() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let spec = GroupSpec {
        require: [("zone".to_owned(), "x".repeat(60_000))].into(),
        ..GroupSpec::default()
    };
    let named = |it| (GroupName::new(&format!("g{it}")).unwrap(), spec.clone());
    let groups = (0..20).map(named).collect();
    limited.client.create_groups(groups).await.unwrap();
    let request = ListGroupsRequest { limit: 20 };
    let _unread = limited
        .flood("quorate.v1.Quorate/ListGroups", request)
        .await;
    limited.assert_well().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_with_unread_answers_gets_no_more_calls() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let (sender, mut unread) = (limited.connect().await, Vec::new());
    let url = format!("http://{}/metrics", limited.address);
    loop {
        let head = http::Request::get(&url).body(()).unwrap();
        let sent = sender
            .clone()
            .ready()
            .await
            .unwrap()
            .send_request(head, true);
        let response = sent.unwrap().0.await.unwrap();
        if response.status() == 429 {
            break;
        }
        unread.push(response);
        assert!(unread.len() < 10_000);
    }
    let mut other = limited.connect().await;
    let head = http::Request::get(&url).body(()).unwrap();
    let scraped = other.send_request(head, true).unwrap().0.await.unwrap();
    assert_eq!(scraped.status(), 200);
    limited.assert_within_limit();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_native_list_of_empty_entries_is_refused_before_it_is_decoded() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let groups = [0x12, 0].repeat(2_000_000);
    let length = u32::try_from(groups.len()).unwrap().to_be_bytes();
    let head = limited.head("quorate.v1.Quorate/CreateGroups");
    let (response, mut up) = limited.connect().await.send_request(head, false).unwrap();
    (up.send_data([&[0], &length[..], &groups].concat().into(), true)).unwrap();
    let status = tonic::Status::from_header_map(response.await.unwrap().headers()).unwrap();
    assert!(status.message().contains("send it in parts"), "{status}");
    limited.assert_well().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_that_send_on_streams_without_reading_are_closed() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let flood = async |mut sender: h2::client::SendRequest<Bytes>| {
        let head = limited.head("etcdserverpb.Lease/LeaseKeepAlive");
        let (_unread, mut up) = sender.send_request(head, false).unwrap();
        let request = framed(&pb::LeaseKeepAliveRequest { id: i64::MAX });
        for _ in 0..100_000 {
            if up.send_data(request.clone(), false).is_err() {
                return;
            }
        }
        drop(std::future::poll_fn(|cx| up.poll_reset(cx)).await);
    };
    limited.fill_until_short().await;
    // Each takes 5 to 10 MiB, of a budget of 50.
    let senders = join_all((0..16).map(|_| limited.connect())).await;
    let floods = FuturesUnordered::from_iter(senders.into_iter().map(flood));
    let closed = tokio::time::timeout(Duration::from_secs(120), floods.take(2).count());
    assert_eq!(closed.await, Ok(2));
    limited.assert_within_limit();
    eventually("the closure is logged", || {
        let log = std::fs::read_to_string(limited.cluster.log_path(0)).unwrap();
        log.contains("connections hold too much memory")
            .then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gateway_refuses_an_upload_that_does_not_fit_and_says_when_to_retry() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let begin = |_| {
        let mut socket = TcpStream::connect(&limited.address).unwrap();
        let head = "POST /v3/kv/put HTTP/1.1\r\nhost: q\r\ncontent-length: 2000000\r\n\r\n{";
        socket.write_all(head.as_bytes()).unwrap();
        socket
    };
    let mut uploads = Vec::from_iter((0..100).map(begin));
    let mut head = [0; 200];
    uploads[99].read_exact(&mut head).unwrap();
    let head = String::from_utf8_lossy(&head);
    assert!(
        head.contains(" 429 ") && head.contains("retry-after: 1"),
        "{head}"
    );
    limited.assert_well().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_restarts_in_place_for_a_snapshot_that_fits_only_alone() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let other = Client::lazy([limited.cluster.endpoint(1)], ClientOptions::default()).unwrap();
    let fill = async |keys: std::ops::Range<usize>| {
        for key in keys {
            // A put may be lost in an election.
            let put = async || {
                other
                    .kv()
                    .put(format!("k{key}"), vec![1; VALUE_BYTES])
                    .await
            };
            assert!(put().await.is_ok() || put().await.is_ok());
        }
    };
    fill(0..130).await;
    limited.assert_well().await;
    limited.server.signal(Signal::STOP);
    fill(130..230).await;
    limited.server.signal(Signal::CONT);
    eventually("the server restarts", || {
        let log = std::fs::read_to_string(limited.cluster.log_path(0)).unwrap();
        log.contains("restarting in place").then_some(())
    });
    let read = ["--endpoints", &limited.address, "kv", "get", "quiet"];
    eventually("it has caught up", || {
        let output = crate::support::quorate().args(read).output().unwrap();
        output.status.success().then_some(())
    });
    limited.assert_within_limit();
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_connections_are_closed_for_their_buffers_but_a_writer_not_for_its_data() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let (writer, mut idle) = (limited.fill_until_short().await, Vec::new());
    while limited.metric("quorate_client_connections_over_limit_total") == 0 {
        let mut sender = limited.connect().await;
        let mut burst = Vec::new();
        for _ in 0..1_100 {
            let head = limited.head("etcdserverpb.Lease/LeaseKeepAlive");
            burst.extend(sender.send_request(head, false));
        }
        join_all(burst.iter_mut().map(|(response, _)| response)).await;
        idle.push(sender);
        limited.assert_within_limit();
    }
    assert!(idle.len() > 10, "{}", idle.len());
    let status = limited.call(&writer, "etcdserverpb.Maintenance/Status", framed(&()));
    assert_eq!(error_of(&status.await.unwrap()), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_whose_answer_outgrows_its_estimate_says_that_it_was_applied() {
    use pb::request_op::Request::{RequestPut, RequestRange};
    let Some(limited) = Limited::start().await else {
        return;
    };
    let get = RequestRange(pb::RangeRequest {
        key: "grows".into(),
        ..Default::default()
    });
    let sender = limited.connect().await;
    let call = async |number: usize| {
        let key = format!("w{number}");
        let ops = match number {
            // Grows the value after the transactions queued behind it have been estimated.
            100 => vec![RequestPut(put("grows", 1_400_000))],
            _ => [vec![RequestPut(put(&key, 1))], vec![get.clone(); 127]].concat(),
        };
        let success = ops
            .into_iter()
            .map(|it| pb::RequestOp { request: Some(it) })
            .collect();
        let txn = framed(&pb::TxnRequest {
            success,
            ..Default::default()
        });
        (
            key,
            limited
                .call(&sender, "etcdserverpb.KV/Txn", txn)
                .await
                .unwrap(),
        )
    };
    // Further ones follow as the first are answered.
    let answers = futures_util::stream::iter(0..2_000)
        .map(call)
        .buffer_unordered(100);
    let errors: Vec<_> = answers
        .map(|(key, answer)| (key, error_of(&answer)))
        .collect()
        .await;
    let (key, _) = errors
        .iter()
        .find(|it| it.1.contains("the write was applied"))
        .unwrap();
    assert!(limited.cluster.run(&["kv", "get", key]).ok().contains(key));
    limited.assert_well().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unread_watch_does_not_keep_compacted_values() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let create = pb::WatchCreateRequest {
        key: "fill".into(),
        range_end: "film".into(),
        prev_kv: true,
        filters: vec![pb::watch_create_request::FilterType::Noput.into()],
        ..Default::default()
    };
    let watch = framed(&pb::WatchRequest {
        request_union: Some(pb::watch_request::RequestUnion::CreateRequest(create)),
    });
    let watcher = limited.connect().await;
    let answer = limited.call(&watcher, "etcdserverpb.Watch/Watch", watch);
    let mut events = answer.await.unwrap().into_body();
    let _created = events.data().await.unwrap().unwrap();
    limited.fill_until_short().await;
    let delete = ["kv", "del", "fill", "--prefix", "--yes"];
    limited.cluster.run(&delete).ok();
    let _first_piece = events.data().await.unwrap().unwrap();
    let kv = limited.client.kv();
    let revision = kv.put("later", "").await.unwrap();
    kv.compact(revision, true).await.unwrap();
    eventually("the watch is reset", || {
        (limited.metric("quorate_client_slow_streams_total") == 1).then_some(())
    });
    // The values took two thirds of the limit, so half of them fit only once they are freed.
    let deadline = std::time::Instant::now() + Duration::from_secs(60);
    for key in 0..LIMIT_MIB / 3 {
        while let Err(error) = kv.put(format!("new{key}"), vec![0; VALUE_BYTES]).await {
            assert!(std::time::Instant::now() < deadline, "{error}");
        }
    }
    let reset = loop {
        match events.data().await.unwrap() {
            Ok(piece) => drop(events.flow_control().release_capacity(piece.len())),
            Err(error) => break error.reason(),
        }
    };
    // The code on which etcd's clients resume.
    assert_eq!(reset, Some(h2::Reason::INTERNAL_ERROR));
}

#[tokio::test(flavor = "multi_thread")]
async fn observers_at_the_gateway_do_not_all_copy_a_new_value_at_once() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let observe = |_| {
        let mut socket = TcpStream::connect(&limited.address).unwrap();
        let head = "POST /v3/election/observe HTTP/1.1\r\nhost: q\r\ncontent-length: 15\r\n\r\n";
        write!(socket, r#"{head}{{"name":"Zg=="}}"#).unwrap();
        let mut status = [0; 12];
        socket.read_exact(&mut status).unwrap();
        assert_eq!(&status, b"HTTP/1.1 200");
        socket
    };
    let observers = Vec::from_iter((0..LIMIT_MIB).map(observe));
    let kv = limited.client.kv();
    kv.put("f/1", vec![0; VALUE_BYTES]).await.unwrap();
    // Each gets its value, or is closed.
    let read = |mut socket: TcpStream| {
        socket
            .set_read_timeout(Some(Duration::from_secs(120)))
            .unwrap();
        tokio::task::spawn_blocking(move || socket.read_exact(&mut [0; 1_000]).is_ok())
    };
    let served = join_all(observers.into_iter().map(read)).await;
    assert!(served.into_iter().any(Result::unwrap));
    limited.assert_within_limit();
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_answers_do_not_keep_memory_short() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let request = framed(&v3electionpb::LeaderRequest { name: "e".into() });
    let (reader, mut unread) = (limited.connect().await, Vec::new());
    for _ in 0..LIMIT_MIB / 4 {
        let answer = limited.call(&reader, "v3electionpb.Election/Leader", request.clone());
        unread.push(answer.await.unwrap());
    }
    // These do not fit below 65 % together with the answers.
    let deadline = std::time::Instant::now() + Duration::from_secs(120);
    for key in 0..LIMIT_MIB * 2 / 5 {
        while let Err(error) = limited
            .client
            .kv()
            .put(format!("new{key}"), vec![0; VALUE_BYTES])
            .await
        {
            assert!(std::time::Instant::now() < deadline, "{error}");
        }
    }
    assert_eq!(
        limited.metric("quorate_client_connections_over_limit_total"),
        1
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn open_streams_are_bounded_before_memory_is_short_and_leave_room_for_others() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let request = framed(&v3electionpb::LeaderRequest { name: "f".into() });
    let observe = async |sender| {
        let answer = limited.call(sender, "v3electionpb.Election/Observe", request.clone());
        Some(answer.await.unwrap()).filter(|it| error_of(it).is_empty())
    };
    let (flooder, other) = (limited.connect().await, limited.connect().await);
    let mut open = Vec::new();
    while let Some(stream) = observe(&flooder).await {
        open.push(stream);
        // An eighth of the limit, at 8 KiB each.
        assert!(open.len() <= LIMIT_MIB * 16);
    }
    for _ in 0..100 {
        open.push(observe(&other).await.unwrap());
    }
    let bulk = put("bulk", VALUE_BYTES);
    assert!(!limited.is_refused("etcdserverpb.KV/Put", bulk).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn small_unread_messages_count_too() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let sender = limited.connect_slow_reader().await;
    let request = framed(&v3electionpb::LeaderRequest { name: "f".into() });
    let observe = |_| limited.call(&sender, "v3electionpb.Election/Observe", request.clone());
    let _unread = join_all((0..100).map(observe)).await;
    let kv = limited.client.kv();
    for _ in 0..100 {
        kv.put("f/1", vec![0; 3_500]).await.unwrap();
    }
    limited.fill_until_short().await;
    // Freed memory can end the shortage for a moment.
    let deadline = std::time::Instant::now() + Duration::from_secs(120);
    for key in 0.. {
        if limited.metric("quorate_client_connections_over_limit_total") > 0 {
            break;
        }
        assert!(std::time::Instant::now() < deadline, "it is not closed");
        let _ = kv.put(format!("new{key}"), vec![0; VALUE_BYTES]).await;
    }
    limited.assert_well().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_recorded_keys_does_not_copy_all_their_names_at_once() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    let (cluster, kv) = (&limited.cluster, limited.client.kv());
    let (lease, _) = kv.grant_lease(0, 3_600).await.unwrap();
    for n in 0..LIMIT_MIB {
        let key = format!("k/{n}{}", "x".repeat(VALUE_BYTES));
        let put = pb::PutRequest {
            lease,
            ..put(&key, 0)
        };
        if limited.is_refused("etcdserverpb.KV/Put", put).await {
            break;
        }
        // Also beyond gRPC's default limit for an answer.
        if n == 4 {
            let left = kv.lease_time_to_live(lease, true).await.unwrap();
            assert_eq!(left.keys.len(), 5);
        }
    }
    cluster.run(&["audit", "on"]).ok();
    cluster.run(&["audit", "record-keys", "k/"]).ok();
    // It may time out on a slow machine.
    drop(kv.revoke_lease(lease).await);
    let deadline = std::time::Instant::now() + Duration::from_secs(120);
    while !kv.leases().await.is_ok_and(|it| it.is_empty()) {
        assert!(std::time::Instant::now() < deadline, "the lease is left");
    }
    limited.assert_within_limit();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_page_of_the_audit_log_is_refused_while_memory_is_short() {
    let Some(limited) = Limited::start().await else {
        return;
    };
    limited.cluster.run(&["audit", "on"]).ok();
    limited.cluster.run(&["audit", "record-keys", "k/"]).ok();
    let key = format!("k/{}", "x".repeat(VALUE_BYTES));
    limited.client.kv().put(key.clone(), "").await.unwrap();
    // The put's index in the audit log varies: an election or a change of mode may precede it.
    let about = Subject::Key(key.into());
    let page = limited.client.read_record(0, 1, Some(&about)).await;
    let from = page.unwrap().items[0].0;
    let sender = limited.connect().await;
    let deadline = std::time::Instant::now() + Duration::from_secs(240);
    // A slow server may also refuse because it is behind.
    let read = async || {
        let request = framed(&ReadRecordRequest { from });
        let answer = limited.call(&sender, "quorate.v1.Quorate/ReadRecord", request);
        let error = error_of(&answer.await.unwrap());
        assert!(
            std::time::Instant::now() < deadline,
            "the last answer was {error:?}, with {} bytes resident",
            limited.metric("process_resident_memory_bytes")
        );
        error
    };
    while !read().await.is_empty() {}
    limited.fill_until_short().await;
    // Memory may dip below the threshold again. Small writes go on beyond it.
    let mut keys = 0..;
    while !read().await.contains("short memory") {
        for key in keys.by_ref().take(100) {
            let put = framed(&put(&format!("small{key}"), 15_000));
            drop(limited.call(&sender, "etcdserverpb.KV/Put", put).await);
        }
    }
}
