//! Input beyond a limit gets that limit's error, on every way into the server.

use std::net::SocketAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_wire::api::{ApiErrorKind, ChangeMembers, MemberChange, MemberUpdate};
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::kv_client::KvClient;
use quorate_wire::{AnyMessage, Encoded, Erased};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

use crate::gateway::{answer_of, next_text, post, upgrade};
use crate::support::*;

const TOO_LARGE: &str = "etcdserver: request is too large";
const MIB: usize = 1 << 20;

async fn start() -> (Cluster, SocketAddr, Channel) {
    let cluster = Cluster::start(1).await;
    let at = cluster.server(cluster.leader().await).client_address();
    let channel = Channel::from_shared(format!("http://{at}")).unwrap();
    (cluster, at, channel.connect().await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn json_beyond_a_limit_gets_its_error() {
    let (_cluster, at, _) = start().await;
    let text = |bytes| "A".repeat(bytes);
    let nested = |depth| format!(r#"{{"x":{}{}}}"#, "[".repeat(depth), "]".repeat(depth));
    let large = format!(r#"{{"x":"{}"}}"#, text(20 * MIB));
    let name = |bytes| format!(r#"{{"name":"{}","password":"p"}}"#, text(bytes));
    let url = format!(r#"{{"peerURLs":["http://{}:1"]}}"#, text(600));
    let key = STANDARD.encode(format!("/quorate/{}", text(MIB)));
    for (path, body, status, said) in [
        ("kv/put", large.clone(), 400, TOO_LARGE),
        ("watch", large.clone(), 400, TOO_LARGE),
        ("lease/keepalive", large.clone(), 400, TOO_LARGE),
        ("watch", format!("{{}}{large}"), 200, TOO_LARGE),
        ("lease/keepalive", format!("{{}}{large}"), 200, TOO_LARGE),
        ("lease/leases", nested(126), 200, "header"),
        ("lease/leases", nested(127), 400, "nested 127 deep"),
        ("watch", nested(100_000), 400, "nested 127 deep"),
        ("auth/user/add", name(512), 200, "header"),
        ("auth/user/add", name(513), 400, "at most 512"),
        ("auth/role/add", name(513), 400, "at most 512"),
        ("cluster/member/add", url, 400, "at most 512"),
        ("lock/lock", name(100_000), 400, "at most 65536"),
        ("election/campaign", name(100_000), 400, "at most 65536"),
        (
            "election/campaign",
            format!(r#"{{"value":"{}"}}"#, text(2 * MIB + 400)),
            400,
            TOO_LARGE,
        ),
        ("kv/put", format!(r#"{{"key":"{key}"}}"#), 403, "read-only"),
    ] {
        let (found, answer) = post(at, &format!("/v3/{path}"), &body).await;
        assert!(answer.len() < 8_192, "{path}: {} bytes", answer.len());
        assert!(
            found == status && answer.contains(said),
            "{path}: {found} {answer}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_announced_size_is_refused_before_anything_arrives() {
    let (_cluster, at, _) = start().await;
    let head = "POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 5000000\r\n";
    let mut stream = TcpStream::connect(at).await.unwrap();
    stream
        .write_all(format!("{head}\r\n").as_bytes())
        .await
        .unwrap();
    let mut status = [0; 12];
    let read = tokio::time::timeout(PATIENCE, stream.read_exact(&mut status)).await;
    assert!(read.is_ok() && &status == b"HTTP/1.1 400");

    let mut stream = TcpStream::connect(at).await.unwrap();
    let asking = format!("{head}Expect: 100-continue\r\n\r\n");
    stream.write_all(asking.as_bytes()).await.unwrap();
    let (status, answer) = answer_of(stream).await;
    assert!(status == 400 && answer.contains(TOO_LARGE), "{answer}");

    let (mut socket, _) = upgrade(at, "/v3/watch", "").await;
    let frame = [&[0x81, 0xff][..], &5_000_000_u64.to_be_bytes(), &[0; 4]].concat();
    socket.write_all(&frame).await.unwrap();
    assert!(next_text(&mut socket).await.contains(TOO_LARGE));
}

/// The error that a gRPC call gets for one message of this size.
async fn refusal_of(channel: &Channel, path: &'static str, bytes: usize) -> Status {
    let mut client = tonic::client::Grpc::new(channel.clone());
    client.ready().await.unwrap();
    let message: AnyMessage = Box::new(Encoded(vec![0; bytes]));
    let request = Request::new(tokio_stream::once(message));
    match client
        .streaming(request, path.parse().unwrap(), Erased)
        .await
    {
        Ok(answers) => answers.into_inner().message().await.unwrap_err(),
        Err(status) => status,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_beyond_a_limit_gets_its_error() {
    let (cluster, _, channel) = start().await;
    for path in [
        "/etcdserverpb.KV/Range",
        "/etcdserverpb.Watch/Watch",
        "/etcdserverpb.Lease/LeaseKeepAlive",
    ] {
        let status = refusal_of(&channel, path, 3 * MIB).await;
        assert_eq!(status.code(), Code::ResourceExhausted, "{path}: {status}");
        assert!(status.message().ends_with("vs. 2097152)"), "{status}");
    }
    for path in [
        "/quorate.v1.Quorate/CreateGroups",
        "/quorate.v1.Quorate/WatchGroups",
    ] {
        let error = quorate_wire::error_of(&refusal_of(&channel, path, 5 * MIB).await);
        assert_eq!(error.kind, ApiErrorKind::Invalid, "{path}: {error}");
        assert!(error.message.contains("4194304 bytes"), "{error}");
    }

    let deep = (0..60).fold(pb::TxnRequest::default(), |inner, _| pb::TxnRequest {
        success: vec![pb::RequestOp {
            request: Some(pb::request_op::Request::RequestTxn(inner)),
        }],
        ..Default::default()
    });
    let status = KvClient::new(channel.clone()).txn(deep).await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument, "{status}");
    assert!(status.message().contains("nested 49 deep"), "{status}");

    // The error quotes the key, and must still fit into a header.
    let put = pb::PutRequest {
        key: format!("/quorate/{}", "é".repeat(100_000)).into(),
        ..Default::default()
    };
    let status = KvClient::new(channel).put(put).await.unwrap_err();
    assert_eq!(status.code(), Code::PermissionDenied, "{status}");

    let client = cluster.client(0).await;
    let (id, long) = (cluster.server(0).id(), "x".repeat(513));
    let update = |update| MemberChange::Update { id, update };
    for change in [
        update(MemberUpdate {
            region: Some(long.clone()),
            ..MemberUpdate::default()
        }),
        update(MemberUpdate {
            client_address: Some(long.clone()),
            ..MemberUpdate::default()
        }),
        MemberChange::Prefer {
            regions: vec![long],
        },
    ] {
        let dry_run = true;
        let changed = client.change_members(ChangeMembers { change, dry_run }, TIMEOUT);
        let error = changed.await.unwrap_err();
        assert!(error.message.contains("at most 512"), "{error}");
    }
}
