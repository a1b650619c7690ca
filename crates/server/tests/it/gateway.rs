//! etcd's API as JSON over plain HTTP/1.1.

use std::net::SocketAddr;

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::support::*;

/// The text of one request; `fields` are additional header lines.
pub(crate) fn request(path: &str, fields: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "POST {path} HTTP/1.1\r\nHost: quorate\r\nConnection: close\r\n{fields}Content-Length: {length}\r\n\r\n{body}"
    )
}

async fn begin(address: SocketAddr, path: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = request(path, "", body);
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

/// Status and body.
pub(crate) async fn post(address: SocketAddr, path: &str, body: &str) -> (u16, String) {
    answer_of(begin(address, path, body).await).await
}

/// Status and body of an answer, which is read to the end of the stream.
pub(crate) async fn answer_of(mut stream: impl AsyncRead + Unpin) -> (u16, String) {
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let status = answer.split(' ').nth(1).unwrap().parse().unwrap();
    let (_, body) = answer.split_once("\r\n\r\n").unwrap();
    (status, body.to_owned())
}

/// Finds a field by its name at any depth.
pub(crate) fn field<'a>(json: &'a str, name: &str) -> &'a str {
    let (_, rest) = json
        .split_once(&format!("\"{name}\":\""))
        .unwrap_or_else(|| panic!("no {name} in {json}"));
    rest.split('"').next().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_leases_and_transactions_work_without_grpc() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let at = cluster.server(0).client_address();
    let (status, put) = post(at, "/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"}"#).await;
    assert_eq!(status, 200, "{put}");
    let revision: u64 = field(&put, "revision").parse().unwrap();
    let (status, found) = post(at, "/v3/kv/range", r#"{"key":"Zm9v"}"#).await;
    assert_eq!(status, 200, "{found}");
    let expected = format!(
        "\"kvs\":[{{\"key\":\"Zm9v\",\"create_revision\":\"{revision}\",\"mod_revision\":\"{revision}\",\"version\":\"1\",\"value\":\"YmFy\"}}],\"count\":\"1\"}}"
    );
    assert!(found.ends_with(&expected), "{found}");
    let txn = r#"{"compare":[{"target":"VALUE","key":"Zm9v","value":"YmFy"}],"success":[{"requestPut":{"key":"Zm9v","value":"YmF6"}},{"request_range":{"key":"Zm9v"}}]}"#;
    let (status, txn) = post(at, "/v3/kv/txn", txn).await;
    assert_eq!(status, 200, "{txn}");
    assert!(
        txn.contains(r#""succeeded":true,"responses":[{"response_put":{"header":{"revision":"#),
        "{txn}"
    );
    let (status, granted) = post(at, "/v3/lease/grant", r#"{"TTL":"10","ID":"77"}"#).await;
    assert_eq!((status, field(&granted, "ID")), (200, "77"), "{granted}");
    let (_, kept) = post(at, "/v3/lease/keepalive", r#"{"ID":"77"}{"ID":78}"#).await;
    assert!(kept.contains(r#""ID":"77","TTL":"10"}}"#), "{kept}");
    assert!(kept.contains(r#""ID":"78"}}"#), "{kept}");

    for (path, body, status, said, code) in [
        (
            "/v3/kv/range",
            "{}",
            400,
            "etcdserver: key is not provided",
            3,
        ),
        ("/v3/kv/range", r#"{"key":"Zm"#, 400, "unexpected EOF", 3),
        (
            "/v3/kv/range",
            r#"{"key":"***"}"#,
            400,
            "illegal base64 data at input byte 0",
            3,
        ),
        (
            "/v3/kv/compaction",
            r#"{"revision":"100000"}"#,
            400,
            "etcdserver: mvcc: required revision is a future revision",
            11,
        ),
        (
            "/v3/lease/grant",
            r#"{"TTL":"10","ID":"77"}"#,
            400,
            "etcdserver: lease already exists",
            9,
        ),
        (
            "/v3/lease/revoke",
            r#"{"ID":"79"}"#,
            404,
            "etcdserver: requested lease not found",
            5,
        ),
        (
            "/v3/election/leader",
            r#"{"name":"bm8="}"#,
            500,
            "election: no leader",
            2,
        ),
    ] {
        let answered = post(at, path, body).await;
        let expected = format!(r#"{{"error":"{said}","message":"{said}","code":{code}}}"#);
        assert_eq!(answered, (status, expected), "{path} {body}");
    }
    let (status, found) = post(at, "/v3/kv/range", r#"{"key":"Zm9v","nope":1}"#).await;
    assert_eq!(status, 200, "{found}");
    assert_eq!(post(at, "/v3/nothing", "{}").await.0, 404);
    let (_, version) = get(at, "/version").await;
    assert!(version.contains(r#""etcdcluster":"3.7.0""#), "{version}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_is_a_stream_of_lines() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let at = cluster.server(0).client_address();
    let (_, put) = post(at, "/v3/kv/put", r#"{"key":"Zm9v","value":"MQ=="}"#).await;
    let revision = field(&put, "revision");
    let create = format!(r#"{{"create_request":{{"key":"Zm9v","start_revision":"{revision}"}}}}"#);
    let stream = begin(at, "/v3/watch", &create).await;
    let mut lines = BufReader::new(stream).lines();
    let mut next = async |needle: &str| loop {
        let line = tokio::time::timeout(PATIENCE, lines.next_line());
        let line = line.await.expect("told").unwrap().expect("it goes on");
        if line.contains(needle) {
            return line;
        }
    };
    next(r#""created":true"#).await;
    let line = next(r#""events""#).await;
    assert!(
        line.starts_with("{\"result\":{\"header\":") && line.contains(r#""value":"MQ==""#),
        "{line}"
    );
    post(at, "/v3/kv/put", r#"{"key":"Zm9v","value":"Mg=="}"#).await;
    next(r#""value":"Mg==""#).await;
    post(at, "/v3/kv/deleterange", r#"{"key":"Zm9v"}"#).await;
    next(r#""type":"DELETE""#).await;
}

/// A client's text frame: short, and masked with zeros, since the protocol requires a mask.
fn frame(text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len()).unwrap();
    assert!(length < 126, "a longer one has another form");
    let mut frame = vec![0x81, 0x80 | length, 0, 0, 0, 0];
    frame.extend_from_slice(text.as_bytes());
    frame
}

/// Reads the server's next text frame.
pub(crate) async fn next_text(stream: &mut TcpStream) -> String {
    let mut head = [0; 2];
    stream.read_exact(&mut head).await.unwrap();
    assert_eq!(head[0], 0x81, "one whole text");
    let length = match head[1] {
        126 => usize::from(stream.read_u16().await.unwrap()),
        length => usize::from(length),
    };
    let mut text = vec![0; length];
    stream.read_exact(&mut text).await.unwrap();
    String::from_utf8(text).unwrap()
}

pub(crate) async fn upgrade(address: SocketAddr, path: &str, fields: &str) -> (TcpStream, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = format!(
        "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n{fields}\r\n"
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await.unwrap());
    }
    (stream, String::from_utf8(head).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_go_both_ways_over_a_websocket() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let at = cluster.server(0).client_address();
    let (mut watch, head) = upgrade(at, "/v3/watch", "").await;
    assert!(head.starts_with("HTTP/1.1 101"), "{head}");
    let create = frame(r#"{"create_request":{"key":"Zm9v"}}"#);
    watch.write_all(&create).await.unwrap();
    let created = next_text(&mut watch).await;
    assert!(created.contains(r#""created":true"#), "{created}");
    post(at, "/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"}"#).await;
    let told = next_text(&mut watch).await;
    assert!(told.contains(r#""value":"YmFy""#), "{told}");
    let create = frame(r#"{"create_request":{"key":"YQ==","watch_id":"7"}}"#);
    watch.write_all(&create).await.unwrap();
    let created = next_text(&mut watch).await;
    assert!(created.contains(r#""watch_id":"7""#), "{created}");

    let (mut lease, head) = upgrade(at, "/v3/lease/keepalive", "").await;
    assert!(head.starts_with("HTTP/1.1 101"), "{head}");
    for id in ["5", "6"] {
        let asked = frame(&format!(r#"{{"ID":"{id}"}}"#));
        lease.write_all(&asked).await.unwrap();
        let answer = next_text(&mut lease).await;
        assert_eq!(field(&answer, "ID"), id, "{answer}");
    }
    let elsewhere = "Origin: http://elsewhere\r\n";
    let (_, head) = upgrade(at, "/v3/watch", elsewhere).await;
    assert!(head.starts_with("HTTP/1.1 403"), "{head}");
    assert_eq!(get(at, "/v3/watch").await.0, 405);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_of_another_origin_can_post_to_no_route() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let at = cluster.server(0).client_address();
    let post_from = async |origin: &str, path: &str| {
        let fields = format!("Origin: {origin}\r\nContent-Type: text/plain\r\n");
        let request = request(path, &fields, r#"{"key":"YQ=="}"#);
        let mut stream = TcpStream::connect(at).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        answer_of(stream).await
    };
    assert_eq!(post_from("http://quorate", "/v3/kv/put").await.0, 200);
    let routes = include_str!("../golden/policy.txt").lines();
    let paths = routes.filter_map(|line| line.split(' ').next());
    let paths: Vec<_> = paths.filter(|path| path.starts_with('/')).collect();
    assert!(paths.contains(&"/v3/kv/deleterange"));
    for path in paths {
        let (status, answer) = post_from("http://elsewhere", path).await;
        assert!(
            status == 403 && answer.contains("other origins"),
            "{path}: {status} {answer}"
        );
    }
    let (_, found) = post(at, "/v3/kv/range", r#"{"key":"YQ=="}"#).await;
    assert_eq!(field(&found, "version"), "1", "{found}");
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_calls_end_with_their_clients_whatever_those_sent_last() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let at = cluster.server(0).client_address();
    assert_eq!(post(at, "/v3/lock/lock", r#"{"name":"YQ=="}"#).await.0, 200);
    let await_connections = |count: f64| {
        let server = cluster.server(0);
        eventually("the number of connections", move || {
            (metric(&server.metrics_text(), "quorate_client_connections") == count).then_some(())
        })
    };
    let await_keys = |count: u64| {
        let server = cluster.server(0);
        eventually("the number of waiters", move || {
            (server.state().kv().key_count() == 1 + count).then_some(())
        })
    };
    for after in ["\r\n", "GET /health HTTP/1.1\r\nHost: x\r\n\r\n"] {
        let mut streams = Vec::new();
        for (path, body) in [
            ("/v3/watch", r#"{"create_request":{"key":"Yg=="}}"#),
            ("/v3/lock/lock", r#"{"name":"YQ=="}"#),
        ] {
            let mut stream = TcpStream::connect(at).await.unwrap();
            let text = request(path, "", body).replace("Connection: close\r\n", "") + after;
            stream.write_all(text.as_bytes()).await.unwrap();
            streams.push(BufReader::new(stream).lines());
        }
        // Unread data would turn the close into a reset.
        while !(streams[0].next_line().await.unwrap().unwrap()).contains("created") {}
        await_keys(1).await;
        await_connections(2.0).await;
        drop(streams);
        await_connections(0.0).await;
        await_keys(0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_has_a_size_to_divide_by() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let at = cluster.server(0).client_address();
    let (_, status) = post(at, "/v3/maintenance/status", "{}").await;
    assert_eq!(field(&status, "dbSize"), field(&status, "dbSizeInUse"));
    assert_ne!(field(&status, "dbSize"), "0");
}
