//! One server is cut off, lags or catches up, and its clients lose nothing.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::{Client, ClientOptions, ErrorKind, Kv};
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::auth_client::AuthClient;
use quorate_wire::etcd::etcdserverpb::kv_client::KvClient;
use tokio::task::block_in_place;
use tonic::transport::Endpoint;
use tonic::{Code, Request};

use crate::disk::Freezable;
use crate::support::{Cluster, Process, eventually, free_ports, get, metrics};

fn kv_at(endpoints: &[String]) -> Kv {
    let client = Client::lazy(endpoints, ClientOptions::default());
    client.unwrap().kv()
}

/// Bytes that a snapshot cannot compress.
fn noise(bytes: usize) -> Vec<u8> {
    std::iter::repeat_with(|| fastrand::u8(..))
        .take(bytes)
        .collect()
}

/// The error of a put with the metadata of etcd's Go client.
async fn refusal_for_go(endpoint: String) -> (Code, String) {
    let mut put = Request::new(pb::PutRequest {
        key: "refused".into(),
        ..Default::default()
    });
    (put.metadata_mut()).insert("client-api-version", "3.7".parse().unwrap());
    let channel = Endpoint::from_shared(endpoint).unwrap().connect_lazy();
    let status = KvClient::new(channel).put(put).await.unwrap_err();
    (status.code(), status.message().to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_that_is_cut_off_refuses_writes_so_that_clients_repeat_them_elsewhere() {
    let mut cluster = block_in_place(Cluster::start);
    let retried_by_go = (
        Code::Unavailable,
        "there is no connection available".to_owned(),
    );
    // It comes back where its peers do not look for it.
    cluster.kill_server(2);
    let client = cluster.endpoint(2).replace("http://", "");
    let peer = format!("127.0.0.1:{}", free_ports(1)[0]);
    let mut command = cluster.server_command_on(2, &client, &peer);
    let _restarted = Process::spawn(command.stderr(std::process::Stdio::null()));
    block_in_place(|| {
        eventually("it listens", || std::net::TcpStream::connect(&client).ok());
        cluster.wait_ready();
    });
    assert_eq!(refusal_for_go(cluster.endpoint(2)).await, retried_by_go);
    // Each client begins at a random server.
    for _ in 0..20 {
        kv_at(&cluster.endpoints()).put("a", "1").await.unwrap();
    }
    let options = ClientOptions {
        timeout: Duration::from_secs(3),
        ..ClientOptions::default()
    };
    let alone = Client::lazy([cluster.endpoint(2)], options).unwrap().kv();
    let refused = alone.put("refused", "1").await.unwrap_err();
    assert_eq!(*refused.kind(), ErrorKind::Retry, "{refused}");

    // A server that had caught up loses the others.
    cluster.kill_server(1);
    block_in_place(|| {
        eventually("it has no leader", || {
            let ready = get(&cluster.endpoint(0), "/readyz");
            ready.contains("no leader is known").then_some(())
        });
    });
    assert_eq!(refusal_for_go(cluster.endpoint(0)).await, retried_by_go);
    cluster.start_server(1);
    block_in_place(|| cluster.wait_ready());
    let refused = kv_at(&cluster.endpoints()).get("refused").await;
    assert_eq!(refused.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_catches_up_although_snapshots_are_due_faster_than_one_is_sent() {
    let flags = ["--snapshot-entries", "5", "--snapshot-retain", "1"];
    let mut cluster = block_in_place(|| Cluster::start_with(&flags));
    cluster.kill_server(2);
    block_in_place(|| cluster.wait_ready());
    let others = kv_at(&cluster.endpoints()[..2]);
    for number in 0..20 {
        let key = format!("large/{number}");
        others.put(key, noise(1 << 20)).await.unwrap();
    }
    let has_caught_up = AtomicBool::new(false);
    let endpoints = cluster.endpoints();
    let writing = async {
        while !has_caught_up.load(Ordering::Relaxed) {
            others.put("busy", "1").await.unwrap();
        }
    };
    let returning = async {
        cluster.start_server(2);
        let returned = kv_at(&endpoints[2..]);
        let read = async { while returned.get("busy").await.is_err() {} };
        let read = tokio::time::timeout(Duration::from_secs(90), read).await;
        has_caught_up.store(true, Ordering::Relaxed);
        read.expect("it catches up while the writes go on");
    };
    tokio::join!(writing, returning);
    // A snapshot that was being saved at its return may replace the first.
    let installed = metrics(&cluster, "quorate_snapshots_installed_total")[2];
    assert!((1..=2).contains(&installed), "{installed} snapshots");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "variant"]
async fn a_client_with_a_password_keeps_its_leases_at_a_server_that_lags() {
    let mut cluster = Cluster::prepare().incomplete();
    let [place, image] = ["frozen", "image"].map(|it| cluster.directory().join(it));
    let Some(disk) = Freezable::mount(&image, &place) else {
        eprintln!("SKIPPED: freezing a file system needs root, loop devices and mkfs.ext4");
        return;
    };
    cluster.place(0, &place.join("s1"));
    cluster.flags.push("--bcrypt-cost=4".to_owned());
    (1..3).for_each(|at| cluster.start_server(at));
    block_in_place(|| cluster.wait_ready());
    cluster.start_server(0);
    let endpoints = cluster.endpoints();
    let others = kv_at(&endpoints[1..]);
    for user in ["root", "app"] {
        others.add_user(user, "pw").await.unwrap();
    }
    let channel = Endpoint::from_shared(cluster.endpoint(1)).unwrap();
    let mut auth = AuthClient::new(channel.connect_lazy());
    let (user, role) = ("root".to_owned(), "root".to_owned());
    let grant = pb::AuthUserGrantRoleRequest { user, role };
    auth.user_grant_role(grant).await.unwrap();
    auth.auth_enable(pb::AuthEnableRequest {}).await.unwrap();
    let root = others.with_user("root", "pw");
    // Each of these clients logs in anew, as etcd's Go client does for each stream.
    let app = || kv_at(&endpoints[..1]).with_user("app", "pw");
    let (older, _) = app().grant_lease(0, 600).await.unwrap();

    assert!(disk.freeze(), "it froze before");
    // Once its window of appends is full, the leader sends it no more.
    for _ in 0..24 {
        root.put("large", vec![0; 1 << 20]).await.unwrap();
    }
    let (newer, _) = app().grant_lease(0, 600).await.unwrap();
    for lease in [newer, older] {
        assert_eq!(app().keep_lease(lease).await.unwrap(), Some(600));
    }

    // The server does not learn of the new password, and must not accept the old one.
    root.change_password("app", "other").await.unwrap();
    let login = pb::AuthenticateRequest {
        name: "app".to_owned(),
        password: "pw".to_owned(),
    };
    let channel = Endpoint::from_shared(cluster.endpoint(0)).unwrap();
    let refused = AuthClient::new(channel.connect_lazy())
        .authenticate(login)
        .await;
    assert_eq!(refused.unwrap_err().code(), Code::Unavailable);
}
