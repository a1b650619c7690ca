//! Authentication holds on every route of the client port, whichever API has turned it on.

use std::net::SocketAddr;

use quorate_wire::api::{AccessChange, ChangeAccess};
use quorate_wire::etcd::etcdserverpb as pb;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tonic::Code;

use crate::auth::{User, put, set_up, start};
use crate::gateway::{answer_of, field};
use crate::support::{Node, TIMEOUT, mutation};

const NO_USER: &str = "user name is empty";

async fn http(at: SocketAddr, request: &str, token: Option<&str>) -> (u16, String) {
    let token = token.map_or_else(String::new, |token| format!("token: {token}\r\n"));
    let text = format!(
        "{request} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{token}Content-Length: 2\r\n\r\n{{}}"
    );
    let mut stream = TcpStream::connect(at).await.unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    answer_of(stream).await
}

/// `Err` has the answer of a route that did not refuse the caller.
async fn refuses(at: SocketAddr, user: &User, path: &str) -> Result<(), String> {
    let token = user.token.as_deref();
    if !path.contains("pb.") && !path.starts_with("/quorate.") {
        let method = if path.starts_with("/v3") {
            "POST"
        } else {
            "GET"
        };
        let (status, body) = http(at, &format!("{method} {path}"), token).await;
        let is_refusal = matches!(status, 401 | 403) || body.contains(NO_USER);
        // The table also lists paths that do not exist.
        let is_refusal = is_refusal || status == 404 && body.contains("not found");
        return is_refusal.then_some(()).ok_or(format!("{status} {body}"));
    }
    let mut grpc = tonic::client::Grpc::new(user.channel.clone());
    grpc.ready().await.unwrap();
    let codec = tonic_prost::ProstCodec::<(), ()>::default();
    let answer = grpc.server_streaming(user.request(()), path.parse().unwrap(), codec);
    match answer.await {
        Err(status)
            if matches!(
                status.code(),
                Code::PermissionDenied | Code::Unauthenticated
            ) =>
        {
            Ok(())
        }
        Err(status) if status.message().contains(NO_USER) => Ok(()),
        other => Err(format!("{other:?}")),
    }
}

/// The paths that need a user, each with its line of the table.
fn guarded_routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    include_str!("../golden/policy.txt")
        .lines()
        .filter_map(|line| {
            let mut words = line.split_whitespace();
            let (path, needs) = (words.next()?, words.next()?);
            (path.starts_with('/') && !["-", "Nothing"].contains(&needs)).then_some((path, line))
        })
}

#[tokio::test(flavor = "multi_thread")]
async fn no_route_serves_a_stranger_or_a_removed_user() {
    let cluster = start(1).await;
    let (at, nobody) = (
        cluster.server(0).client_address(),
        User::nobody(&cluster, 0).await,
    );
    let node = Node::open(&cluster.client(0).await, "early", 10_000).await;
    let root = set_up(&nobody).await;
    node.until("its stream ends", |told| told.ended).await;
    root.add_user("leaver", "pw").await.unwrap();
    root.grant_role("leaver", "root").await.unwrap();
    let leaver = nobody.log_in("leaver", "pw").await.unwrap();
    leaver.put(put("a")).await.unwrap();
    let name = "leaver".to_owned();
    let removal = root.request(pb::AuthUserDeleteRequest { name });
    root.auth().user_delete(removal).await.unwrap();
    let app = nobody.log_in("app", "apppw").await.unwrap();
    assert!(guarded_routes().count() > 100);

    // etcd's own calls keep etcd's rules until access control is on: `rights.rs` has them.
    let is_of_etcd = |(path, line): &(&str, &str)| {
        path.starts_with("/v3") || path.contains("pb.") || line.contains("open-in-etcd")
    };
    for (path, _) in guarded_routes().filter(|route| !is_of_etcd(route)) {
        for user in [&nobody, &leaver, &app] {
            assert_eq!(refuses(at, user, path).await, Ok(()), "{path}");
        }
    }

    let client = cluster
        .client(0)
        .await
        .with_token(root.token.as_ref().unwrap());
    let enable = ChangeAccess {
        mutation: mutation(),
        change: AccessChange::Enable,
    };
    client.change_access(enable, TIMEOUT).await.unwrap();
    for (path, _) in guarded_routes() {
        for user in [&nobody, &leaver] {
            assert_eq!(refuses(at, user, path).await, Ok(()), "{path}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_of_the_console_only_reads_and_ends_at_log_out() {
    let cluster = start(1).await;
    let at = cluster.server(0).client_address();
    let root = set_up(&User::nobody(&cluster, 0).await).await;
    let (_, login) = http(at, "POST /api/v1/login", root.token.as_deref()).await;
    let token = Some(field(&login, "token"));
    for (request, status) in [
        ("GET /api/v1/groups", 200),
        ("GET /leader/orders", 401),
        ("POST /api/v1/login", 401),
        ("POST /api/v1/logout", 204),
        ("GET /api/v1/groups", 401),
    ] {
        assert_eq!(http(at, request, token).await.0, status, "{request}");
    }
}
