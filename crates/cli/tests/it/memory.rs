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
use quorate_types::{GroupName, GroupSpec};
use quorate_wire::etcd::{etcdserverpb as pb, v3electionpb};
use rustix::process::Signal;

use crate::harness::{Cluster, Process, eventually};

const LIMIT_MIB: usize = 400;
const VALUE_BYTES: usize = 1 << 20;

#[derive(Message)]
struct ListGroupsRequest {
    #[prost(uint32, tag = "4")]
    limit: u32,
}

fn framed(request: &impl Message) -> Bytes {
    let length = u32::try_from(request.encoded_len()).unwrap().to_be_bytes();
    Bytes::from([&[0], &length[..], &request.encode_to_vec()].concat())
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
        let (sender, connection) = h2::client::handshake(socket).await.unwrap();
        tokio::spawn(connection);
        sender.ready().await.unwrap()
    }

    fn head(&self, path: &str) -> http::Request<()> {
        let head = http::Request::post(format!("http://{}/{path}", self.address));
        (head.header("content-type", "application/grpc").body(())).unwrap()
    }

    async fn is_refused(&self, path: &str, request: impl Message) -> bool {
        let mut sender = self.connect().await;
        let (response, mut up) = sender.send_request(self.head(path), false).unwrap();
        up.send_data(framed(&request), true).unwrap();
        tonic::Status::from_header_map(response.await.unwrap().headers())
            .is_some_and(|it| it.message() == "etcdserver: too many requests")
    }

    /// Sends twice as many calls as fit, all at once, and reads only their headers.
    async fn flood(
        &self,
        path: &str,
        request: impl Message,
    ) -> Vec<Result<http::Response<h2::RecvStream>, h2::Error>> {
        let (sender, body) = (self.connect().await, framed(&request));
        let call = async |_| {
            let mut sender = sender.clone().ready().await?;
            let (response, mut up) = sender.send_request(self.head(path), false)?;
            up.send_data(body.clone(), true)?;
            response.await
        };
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
    for n in 0..LIMIT_MIB {
        let name = format!("{n}{}", "x".repeat(VALUE_BYTES));
        let add = pb::AuthRoleAddRequest { name };
        if limited.is_refused("etcdserverpb.Auth/RoleAdd", add).await {
            let list = pb::AuthRoleListRequest {};
            assert!(limited.is_refused("etcdserverpb.Auth/RoleList", list).await);
            return limited.assert_within_limit();
        }
    }
    panic!("no role was refused");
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
    let flood = async |_| {
        let mut sender = limited.connect().await;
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
    // Each takes 10 MiB, of a budget of 50.
    let floods = FuturesUnordered::from_iter((0..10).map(flood));
    let closed = tokio::time::timeout(Duration::from_secs(120), floods.take(5).count());
    assert_eq!(closed.await, Ok(5));
    limited.assert_well().await;
    eventually("the closure is logged", || {
        let log = std::fs::read_to_string(limited.cluster.log_path(0)).unwrap();
        log.contains("waiting requests on streams").then_some(())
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
        let output = crate::harness::quorate().args(read).output().unwrap();
        output.status.success().then_some(())
    });
    limited.assert_within_limit();
}
