//! What gRPC clients do to a connection: many small frames, cancelled calls, gzip, deadlines.

use std::time::Duration;

use bytes::Bytes;
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::kv_client::KvClient;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::codec::CompressionEncoding;
use tonic::transport::Channel;

use crate::support::*;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;

fn frame(kind: u8, flags: u8, stream: u32, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), body].concat()
}

fn call(stream: u32, path: &str, more: &[(&str, &str)]) -> Vec<u8> {
    let fields = [
        (":method", "POST"),
        (":scheme", "http"),
        (":path", path),
        ("content-type", "application/grpc"),
    ];
    let text = |it: &str| [&[u8::try_from(it.len()).unwrap()], it.as_bytes()].concat();
    let fields = fields.iter().chain(more);
    let block = fields.flat_map(|(name, value)| [vec![0], text(name), text(value)].concat());
    frame(HEADERS, 4, stream, &block.collect::<Vec<_>>())
}

fn message(stream: u32, body: &[u8], is_last: bool) -> Vec<u8> {
    let length = u32::try_from(body.len()).unwrap().to_be_bytes();
    frame(
        DATA,
        is_last.into(),
        stream,
        &[&[0], &length[..], body].concat(),
    )
}

fn put(stream: u32) -> Vec<u8> {
    let body = message(stream, b"\x0a\x01k", true);
    [call(stream, "/etcdserverpb.KV/Put", &[]), body].concat()
}

/// Sends all frames at once. Returns whether `stream` was answered before the connection closed.
async fn is_answered(cluster: &Cluster, frames: Vec<u8>, stream: u32) -> bool {
    let address = cluster.server(0).client_address();
    let (mut from, mut to) = TcpStream::connect(address).await.unwrap().into_split();
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    let all = [preface, frame(SETTINGS, 0, 0, &[]), frames].concat();
    let reading = async {
        let mut head = [0; 9];
        while from.read_exact(&mut head).await.is_ok() && head[3] != GOAWAY {
            if head[3] == HEADERS && head[5..] == stream.to_be_bytes() {
                return true;
            }
            let mut body = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
            from.read_exact(&mut body).await.unwrap();
        }
        false
    };
    let both = async { tokio::join!(to.write_all(&all), reading).1 };
    tokio::time::timeout(PATIENCE, both).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn many_keep_alives_or_cancelled_calls_do_not_close_a_connection() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let keep_alives = [
        call(1, "/etcdserverpb.Lease/LeaseKeepAlive", &[]),
        message(1, b"\x08\x07", false).repeat(9_000),
        put(3),
    ];
    assert!(is_answered(&cluster, keep_alives.concat(), 3).await);
    let cancel = |stream| frame(RESET, 0, stream, &8_u32.to_be_bytes());
    let cancelled = (1..2_001)
        .step_by(2)
        .flat_map(|it| [put(it), cancel(it)].concat());
    assert!(is_answered(&cluster, cancelled.chain(put(2_001)).collect(), 2_001).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_beyond_a_limit_is_closed_and_counted() {
    let cluster = Cluster::start(1).await;
    let empty = frame(DATA, 0, 1, &[]).repeat(1_000);
    let frames = [call(1, "/etcdserverpb.KV/Put", &[]), empty].concat();
    assert!(!is_answered(&cluster, frames, 3).await);
    eventually("it is counted", || {
        let text = cluster.server(0).metrics_text();
        (metric(&text, "quorate_client_connections_over_limit_total") == 1.0).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vital_calls_are_refused_once_their_announced_sizes_do_not_fit() {
    let cluster = Cluster::start(1).await;
    // Each announces 4 MiB, and sends none of it.
    let begin = |stream| {
        let head = call(stream, "/quorate.v1.Quorate/ReportReplicas", &[]);
        [head, frame(DATA, 0, stream, &[0, 0, 64, 0, 0])].concat()
    };
    let calls = (1..=20_001).step_by(2).flat_map(begin);
    assert!(is_answered(&cluster, calls.collect(), 20_001).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_ends_at_its_deadline_although_its_client_does_not_cancel_it() {
    let cluster = Cluster::start(1).await;
    let waiting = call(1, "/v3lockpb.Lock/Lock", &[("grpc-timeout", "50m")]);
    assert!(is_answered(&cluster, waiting, 1).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn compressed_requests_are_served_up_to_the_usual_size() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let address = format!("http://{}", cluster.server(0).client_address());
    let channel = Channel::from_shared(address)
        .unwrap()
        .timeout(Duration::from_secs(30));
    let mut kv = KvClient::new(channel.connect_lazy()).send_compressed(CompressionEncoding::Gzip);
    for (bytes, fits) in [(100_000, true), (10_000_000, false)] {
        let request = pb::PutRequest {
            key: Bytes::from("k"),
            value: vec![0; bytes].into(),
            ..Default::default()
        };
        assert_eq!(kv.put(request).await.is_ok(), fits);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_health_service_answers_and_an_unknown_method_is_unimplemented() {
    use tonic_health::pb::health_check_response::ServingStatus;
    use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

    let cluster = Cluster::start(1).await;
    let channel = cluster.client(0).await.channel();
    let mut health = HealthClient::new(channel.clone());
    let answer = health.check(HealthCheckRequest::default()).await.unwrap();
    assert_eq!(answer.get_ref().status(), ServingStatus::Serving);

    let mut grpc = tonic::client::Grpc::new(channel);
    grpc.ready().await.unwrap();
    let request = tonic::Request::new(Box::new(()) as quorate_wire::AnyMessage);
    let path = "/etcdserverpb.KV/Unknown".parse().unwrap();
    let answer = grpc.unary(request, path, quorate_wire::Erased).await;
    assert_eq!(answer.unwrap_err().code(), tonic::Code::Unimplemented);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_with_an_older_format_is_told_to_upgrade() {
    let cluster = Cluster::start(1).await;
    let (server, level) = (cluster.server(0), quorate_coord::FEATURE_LEVEL_MIN);
    let status = cluster.client(0).await.status(PATIENCE).await.unwrap();
    let handshake = quorate_codec::encode_handshake(&quorate_codec::Handshake {
        cluster: status.cluster,
        epoch: status.cluster_epoch,
        from: quorate_types::ReplicaId(9),
        to: server.id(),
        disk_id: 1,
        format: 4,
        features: (level, level),
    });
    let length = u32::try_from(1 + handshake.len()).unwrap().to_be_bytes();
    let hello = [b"QUORATE\x01".as_slice(), &length, &[0], &handshake].concat();
    let mut peer = TcpStream::connect(server.peer_address()).await.unwrap();
    peer.write_all(&hello).await.unwrap();
    let mut answer = Vec::new();
    peer.read_to_end(&mut answer).await.unwrap();
    let answer = String::from_utf8_lossy(&answer);
    assert!(answer.contains("upgrade it to 0.4.0 first"), "{answer}");
}
