//! `quorate proof`: who leads a group, proved to others.

use std::process::Command;
use std::time::{Duration, SystemTime};

use quorate_client::{
    ContenderSpec, ErrorKind, GroupName, GroupSpec, NodeName, NodeSpec, SessionEvent,
    SessionOptions,
};
use tokio::time::{sleep, timeout};

use crate::support::access::commands_by_users;
use crate::support::{Cluster, Process, eventually};

/// Contends for a group with a long lease, until it is dropped.
fn leader(cluster: &Cluster, group: &str) -> Process {
    let mut contend: Command = cluster.quorate(&["contend", group, "--create"]);
    Process::spawn(contend.args(["--name", "n1", "--ttl", "5m", "--", "sleep", "600"]))
}

#[test]
fn a_proof_of_who_leads_is_verified_with_or_without_a_server_and_a_changed_one_refused() {
    let cluster = Cluster::start();
    let mut holder = leader(&cluster, "orders/1");
    // Servers exchange their keys once all of them are there.
    let proof = eventually("the leader is proved", || {
        let shown = cluster.run(&["proof", "show", "orders/1"]);
        (shown.code == 0).then(|| shown.ok())
    });
    let proof = proof.trim();
    let said = cluster.run(&["proof", "verify", proof]).ok();
    assert!(
        said.starts_with("n1 leads orders/1 under tenure 1"),
        "{said}"
    );

    let keys = cluster.run(&["proof", "keys"]).ok();
    let saved = cluster.directory().join("keys.json");
    // As Windows' editors save it.
    std::fs::write(&saved, format!("\u{feff}{}", keys.replace('\n', "\r\n"))).unwrap();
    let saved = saved.to_str().unwrap();
    let offline = [
        "proof",
        "verify",
        proof,
        "--keys",
        saved,
        "--endpoints",
        "127.0.0.1:1",
    ];
    let said = cluster.run(&[&offline[..], &["-o", "json"]].concat()).ok();
    let proven: serde_json::Value = serde_json::from_str(&said).unwrap();
    assert_eq!(
        (&proven["sub"], &proven["group"]),
        (&"n1".into(), &"orders/1".into())
    );

    let (head, signature) = proof.rsplit_once('.').unwrap();
    let forged = format!("{head}.{}", signature.chars().rev().collect::<String>());
    let refused = cluster.run(&["proof", "verify", &forged, "--keys", saved]);
    refused.fails(4, "changed, or is forged");
    cluster
        .run(&["proof", "verify", "hello", "--keys", saved])
        .fails(2, "no proof of a tenure");
    cluster.run(&["group", "create", "orders/2"]).ok();
    cluster
        .run(&["proof", "show", "orders/2"])
        .fails(4, "nobody leads group \"orders/2\"");
    cluster
        .run(&["proof", "show", "orders/3"])
        .fails(3, "orders/3");
    holder.kill();
}

#[tokio::test]
async fn the_sdk_proves_a_tenure_as_long_as_it_is_the_current_one() {
    let cluster = Cluster::start();
    let client = cluster.client();
    let name = GroupName::new("orders/1").unwrap();
    let spec = (name.clone(), GroupSpec::default());
    client.create_groups(vec![spec]).await.unwrap();
    let node = NodeSpec::new(NodeName::new("store-1").unwrap());
    let options = SessionOptions::for_node(node);
    let (session, mut events) = client.open_session(options).await.unwrap();
    let contend = [(name, ContenderSpec::default())];
    session.contend(contend).await.unwrap();
    let leadership = loop {
        if let Some(SessionEvent::Active { leadership, .. }) = events.next().await {
            break leadership;
        }
    };
    // New servers exchange their keys first.
    let proof = async {
        loop {
            if let Ok(proof) = leadership.proof().await {
                break proof;
            }
            sleep(Duration::from_millis(10)).await;
        }
    };
    let proof = timeout(Duration::from_secs(20), proof).await.unwrap();
    let keys = client.proof_keys().await.unwrap();
    let proven = keys.verify(&proof, SystemTime::now()).unwrap();
    assert_eq!(proven.token, leadership.fencing_token());
    assert_eq!(proven.node, "store-1");
    leadership.release(None).await.unwrap();
    let over = leadership.proof().await.unwrap_err();
    assert!(
        matches!(over.kind(), ErrorKind::NotLeader { .. }),
        "{over:?}"
    );
}

#[test]
fn with_access_control_only_the_leader_itself_and_operators_get_a_proof() {
    let cluster = Cluster::start();
    let by = commands_by_users(&cluster);
    eventually("roles can be given", || {
        let given = cluster.run(&["access", "grant", "owner", "node", "orders/"]);
        (given.code == 0).then_some(())
    });
    cluster.run(&["access", "remove-user", "owner"]).ok();
    for (user, role) in [
        ("ada", "admin"),
        ("owner", "node"),
        ("other", "node"),
        ("viewer", "viewer"),
    ] {
        let mut add = cluster.quorate(&["access", "add-user", user]);
        crate::support::access::fed(&mut add, "pw").ok();
        cluster.run(&["access", "grant", user, role]).ok();
    }
    cluster.run(&["group", "create", "orders/1"]).ok();
    cluster.run(&["access", "enable"]).ok();
    let mut contend = cluster.quorate(&["contend", "orders/1", "--name", "n1", "--ttl", "5m"]);
    contend
        .args(["--user", "owner"])
        .env("QUORATE_PASSWORD", "pw");
    let mut holder = Process::spawn(contend.args(["--", "sleep", "600"]));
    let proof = eventually("the leader is proved", || {
        let shown = by("owner", &["proof", "show", "orders/1"]);
        (shown.code == 0).then(|| shown.ok())
    });
    for user in ["other", "viewer"] {
        by(user, &["proof", "show", "orders/1"]).fails(1, "is neither");
        by(user, &["proof", "verify", proof.trim()]).ok();
    }
    by("ada", &["proof", "show", "orders/1"]).ok();
    holder.kill();
}
