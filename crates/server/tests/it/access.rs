//! Access control on real servers: every call against every role, and rights that end.

use std::time::Duration;

use axum::body::Body;
use axum::http::{Request, StatusCode};
use quorate_server::{Needs, json_paths, permissions};
use quorate_types::{AccessGrant, AccessRole, Principal};
use quorate_wire::ApiClient;
use quorate_wire::api::{
    AccessChange, ApiErrorKind, ChangeAccess, ListGroups, UserRole, WatchGroups, WatchItem,
};
use tokio_stream::StreamExt;
use tonic::codegen::Service;
use tonic::transport::Channel;

use crate::auth::{User, start};
use crate::support::{Cluster, Node, TIMEOUT, create_names, group, mutation};

/// Where roles other than `admin` reach in most tests.
const ORDERS: &str = "orders/";

async fn change(client: &ApiClient, change: AccessChange) -> Result<(), ApiErrorKind> {
    let mutation = mutation();
    let changed = client.change_access(ChangeAccess { mutation, change }, TIMEOUT);
    changed.await.map(drop).map_err(|error| error.kind)
}

fn role(user: &str, role: AccessRole, prefix: &str) -> UserRole {
    let prefix = if role == AccessRole::Admin {
        ""
    } else {
        prefix
    };
    UserRole {
        user: Principal::new(user).unwrap(),
        grant: AccessGrant {
            role,
            prefix: prefix.to_owned(),
        },
    }
}

/// A cluster with access control, and a user with a password for each role, named like it, for the
/// groups below a prefix. `plain` has none.
async fn guarded(prefix: &str) -> (Cluster, User) {
    let cluster = start(1).await;
    let nobody = User::nobody(&cluster, 0).await;
    let client = cluster.client(0).await;
    create_names(&client, &[group("orders/1"), group("jobs/1")]).await;
    nobody.add_user("plain", "pw").await.unwrap();
    for of in AccessRole::ALL {
        nobody.add_user(of.name(), "pw").await.unwrap();
        let grant = AccessChange::Grant(role(of.name(), of, prefix));
        change(&client, grant).await.unwrap();
    }
    change(&client, AccessChange::Enable).await.unwrap();
    (cluster, nobody)
}

/// What a caller was told.
#[derive(Debug, PartialEq, Eq)]
enum Told {
    Refused,
    Served,
}

/// Sends an empty message, or for HTTP an empty object.
async fn call(channel: &Channel, token: Option<&str>, path: &str) -> Told {
    let is_grpc = path.matches('/').count() == 2 && path.contains("v1.") || path.contains("pb.");
    let is_json = path.starts_with("/v3");
    let (method, kind, body): (_, _, &[u8]) = match (is_grpc, is_json) {
        (true, _) => ("POST", "application/grpc", &[0; 5]),
        (_, true) => ("POST", "application/json", b"{}"),
        _ => ("GET", "text/plain", b""),
    };
    let mut request = Request::builder()
        .method(method)
        .uri(path)
        .header("content-type", kind)
        .header("te", "trailers");
    if let Some(token) = token {
        request = request.header("authorization", token);
    }
    let request = request
        .body(tonic::body::Body::new(Body::from(body.to_vec())))
        .unwrap();
    let mut channel = channel.clone();
    std::future::poll_fn(|cx| channel.poll_ready(cx))
        .await
        .unwrap();
    let answer = channel.call(request);
    // Some calls wait for something that never happens. They were not refused.
    let Ok(answer) = tokio::time::timeout(Duration::from_millis(500), answer).await else {
        return Told::Served;
    };
    let (head, body) = answer.unwrap().into_parts();
    let text = |name| {
        let value = head.headers.get(name);
        value.map_or("", |value| value.to_str().unwrap()).to_owned()
    };
    let status = text("grpc-status");
    let is_denied = matches!(status.as_str(), "7" | "16")
        || matches!(
            head.status,
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN
        );
    if is_denied {
        return Told::Refused;
    }
    if token.is_none() {
        // So etcd refuses strangers. To others it says this about their message.
        let mut said = text("grpc-message").replace("%20", " ");
        if is_json && head.status == StatusCode::BAD_REQUEST {
            let body = axum::body::to_bytes(Body::new(body), 4096).await.unwrap();
            said = String::from_utf8_lossy(&body).into_owned();
        }
        if said.contains("user name is empty") {
            return Told::Refused;
        }
    }
    Told::Served
}

/// What the table promises to a caller; `None` if it depends on rights to keys.
fn expected(needs: Needs, caller: Option<&str>) -> Option<Told> {
    let of = |name: &str| AccessRole::ALL.into_iter().find(|of| of.name() == name);
    let is_admin = caller.and_then(of) == Some(AccessRole::Admin);
    let served = match (needs, caller) {
        (Needs::Nothing, _) => true,
        (_, None) => false,
        (Needs::User, _) if !is_admin => return None,
        (Needs::User | Needs::Admin, _) => is_admin,
        (Needs::Role(action), Some(name)) => {
            of(name).is_some_and(|of| role(name, of, "").grant.allows(action, None))
        }
    };
    Some(if served { Told::Served } else { Told::Refused })
}

#[tokio::test]
async fn every_call_asks_for_the_role_in_its_row() {
    let (_cluster, nobody) = guarded("").await;
    let callers = [None, Some("plain")]
        .into_iter()
        .chain(AccessRole::ALL.map(|of| Some(of.name())));
    for caller in callers {
        let user = match caller {
            None => nobody.clone(),
            Some(name) => nobody.log_in(name, "pw").await.unwrap(),
        };
        let token = user.token.as_deref();
        for (path, needs) in permissions() {
            let asked = path
                .replace("/leader/", "/leader/orders/1")
                .replace("/api/", "/api/v1/overview")
                .replace("/record/", "/record/checkpoint");
            let told = call(&user.channel, token, &asked).await;
            let expected = expected(needs, caller);
            assert!(expected.is_none_or(|of| of == told), "{caller:?}: {path}");
        }
        for (json, grpc) in json_paths() {
            let (_, needs) = permissions().find(|(path, _)| *path == grpc).unwrap();
            let told = call(&user.channel, token, &json).await;
            let expected = expected(needs, caller);
            assert!(expected.is_none_or(|of| of == told), "{caller:?}: {json}");
        }
    }
}

async fn client_of(cluster: &Cluster, nobody: &User, name: &str) -> ApiClient {
    let user = nobody.log_in(name, "pw").await.unwrap();
    let client = cluster.client(0).await;
    client.with_token(user.token.as_deref().unwrap())
}

#[tokio::test]
async fn a_role_shows_the_groups_below_its_prefix_and_no_others() {
    let (cluster, nobody) = guarded(ORDERS).await;
    let viewer = client_of(&cluster, &nobody, "viewer").await;
    let list = |prefix: &str| ListGroups {
        prefix: prefix.to_owned(),
        limit: 10,
        ..ListGroups::default()
    };
    let seen = viewer.list_groups(list(ORDERS), TIMEOUT).await.unwrap();
    assert_eq!(seen.groups.len(), 1);
    // A shorter prefix, and one without an end, would show others' groups, too.
    for prefix in ["", "orders", "jobs/"] {
        let error = viewer.list_groups(list(prefix), TIMEOUT).await.unwrap_err();
        assert_eq!(error.kind, ApiErrorKind::PermissionDenied, "{prefix}");
        let watch = WatchGroups {
            prefix: prefix.to_owned(),
            min_revision: quorate_types::Revision::ZERO,
        };
        let error = viewer
            .watch_groups(watch)
            .await
            .err()
            .expect("it is denied");
        assert_eq!(error.kind, ApiErrorKind::PermissionDenied, "{prefix}");
    }
}

#[tokio::test]
async fn a_watch_ends_when_its_right_does() {
    let (cluster, nobody) = guarded(ORDERS).await;
    let viewer = client_of(&cluster, &nobody, "viewer").await;
    let admin = client_of(&cluster, &nobody, "admin").await;
    let watch = WatchGroups {
        prefix: ORDERS.to_owned(),
        min_revision: quorate_types::Revision::ZERO,
    };
    let mut items = viewer.watch_groups(watch).await.unwrap();
    while !matches!(
        items.next().await.unwrap().unwrap(),
        WatchItem::SnapshotEnd { .. }
    ) {}
    let revoke = AccessChange::Revoke(role("viewer", AccessRole::Viewer, ORDERS));
    change(&admin, revoke).await.unwrap();
    let ended = loop {
        match items.next().await.expect("it ends with a reason") {
            Ok(WatchItem::Progress { .. }) => {}
            other => break other,
        }
    };
    assert_eq!(ended.unwrap_err().kind, ApiErrorKind::PermissionDenied);
}

#[tokio::test]
async fn the_stream_of_an_idle_node_ends_when_its_right_does() {
    let (cluster, nobody) = guarded(ORDERS).await;
    let node = Node::open(&client_of(&cluster, &nobody, "node").await, "idle", 10_000).await;
    let admin = client_of(&cluster, &nobody, "admin").await;
    let revoke = AccessChange::Revoke(role("node", AccessRole::Node, ORDERS));
    change(&admin, revoke).await.unwrap();
    let told = node.until("the end of the stream", |told| told.ended).await;
    assert_eq!(told.refused.unwrap().kind, ApiErrorKind::PermissionDenied);
}

#[tokio::test]
async fn nobody_appoints_an_administrator_but_administrators() {
    let (cluster, nobody) = guarded(ORDERS).await;
    let admin = || AccessChange::Grant(role("operator", AccessRole::Admin, ""));
    for name in ["viewer", "node", "operator"] {
        let client = client_of(&cluster, &nobody, name).await;
        let denied = change(&client, admin()).await;
        assert_eq!(denied, Err(ApiErrorKind::PermissionDenied), "{name}");
    }
    let stranger = cluster.client(0).await;
    assert!(change(&stranger, AccessChange::Disable).await.is_err());
    let client = client_of(&cluster, &nobody, "admin").await;
    change(&client, admin()).await.unwrap();
    change(&client, AccessChange::Disable).await.unwrap();
    // Off again: nobody has to log in.
    assert_eq!(change(&stranger, AccessChange::Enable).await, Ok(()));
    let denied = stranger.status(TIMEOUT).await.unwrap_err();
    assert_eq!(denied.kind, ApiErrorKind::PermissionDenied);
    let garbage = stranger.with_token("q1.00.1.1.1.00");
    let denied = garbage.status(TIMEOUT).await.unwrap_err();
    assert_eq!(denied.kind, ApiErrorKind::Unauthenticated);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_is_stopped_records_the_denials_that_wait() {
    let (mut cluster, nobody) = guarded(ORDERS).await;
    let admin = client_of(&cluster, &nobody, "admin").await;
    change(&admin, AccessChange::Record(true)).await.unwrap();
    let mut server = cluster.servers[0].take().unwrap();
    let items = |server: &quorate_server::RunningServer| server.state().record().tree().size();
    let before = items(&server);
    nobody.get("first").await.unwrap_err();
    // The next denial then waits for the end of the interval.
    crate::support::eventually("a denial is recorded", || {
        (items(&server) > before).then_some(())
    })
    .await;
    let before = items(&server);
    nobody.delete("second", "", false).await.unwrap_err();
    server.leave().await;
    assert!(items(&server) > before);
}
