//! `quorate recover --stop-before`: drops the end of the log without breaking a guarantee.

use std::time::Duration;

use quorate_client::{
    ContenderSpec, GroupName, Leadership, NodeName, NodeSpec, Session, SessionEvent, SessionEvents,
    SessionOptions,
};

use crate::snapshots::server_options;
use crate::support::{Cluster, quorate, run};

/// Contends for the group `g`, and waits until the node leads.
async fn lead(cluster: &Cluster, node: &str) -> (Leadership, Session, SessionEvents) {
    let options = SessionOptions {
        ttl: Duration::from_secs(12),
        ..SessionOptions::for_node(NodeSpec::new(NodeName::new(node).unwrap()))
    };
    let (session, mut events) = cluster.client().open_session(options).await.unwrap();
    let group = (GroupName::new("g").unwrap(), ContenderSpec::default());
    session.contend([group]).await.unwrap();
    loop {
        let event = tokio::time::timeout(Duration::from_secs(60), events.next());
        if let SessionEvent::Active { leadership, .. } = event.await.unwrap().unwrap() {
            return (leadership, session, events);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_tenure_ends_before_the_next_begins_and_tokens_rise() {
    let mut old = Cluster::start();
    let data = old.data_dir(0).to_owned();
    let recover = |words: &[&str]| {
        run(quorate()
            .args(["recover", "--data-dir"])
            .arg(&data)
            .args(words))
    };
    let endpoint = old.endpoint(0);
    // After a linearizable read, the server has everything that it returned.
    let catch_up = |key| run(quorate().args(["--endpoints", &endpoint, "kv", "get", key])).ok();
    old.run(&["group", "create", "g"]).ok();
    old.run(&["kv", "put", "kept", "1"]).ok();
    catch_up("kept");
    old.kill_server(0);
    let found: serde_json::Value = serde_json::from_str(&recover(&["-o", "json"]).ok()).unwrap();
    let first = (found["index"].as_u64().unwrap() + 1).to_string();
    let beyond = recover(&["--stop-before", &first]);
    beyond.fails(4, "the log ends at entry");
    beyond.hints("leave out --stop-before");
    old.start_server(0);
    old.wait_ready();

    let (dropped, _session, _events) = lead(&old, "old").await;
    old.run(&["kv", "put", "dropped", "secret"]).ok();
    catch_up("dropped");
    assert!(dropped.check());
    (0..3).for_each(|n| old.kill_server(n));
    let preview = recover(&["--stop-before", &first]).ok();
    for part in [
        &format!("drops entry {first} "),
        " OpenSession",
        " 1 Kv",
        "at least 12",
    ] {
        assert!(preview.contains(part), "{preview}");
    }
    assert!(!preview.contains("secret"), "{preview}");
    let file = old.directory().join("saved");
    let file = file.to_str().unwrap();
    let save = [
        "--out",
        file,
        "--i-accept-data-loss",
        "--endpoints",
        &endpoint,
    ];
    recover(&[&["--stop-before", &first], &save[..]].concat()).ok();

    // At other addresses, so that the old holder never learns that its session is gone.
    let mut new = Cluster::prepare();
    for n in 0..3 {
        let restore = [
            "snapshot",
            "restore",
            "--epoch=1",
            file,
            "--ttl-longest",
            "1s",
        ];
        run(quorate().args(restore).args(server_options(&new, n))).ok();
        new.start_server(n);
    }
    new.wait_ready();
    let (next, _session, _events) = lead(&new, "new").await;
    assert!(!dropped.check(), "two nodes lead");
    assert!(next.fencing_token() > dropped.fencing_token());
    new.run(&["kv", "get", "kept"]).ok();
    new.run(&["kv", "get", "dropped"])
        .fails(3, "does not exist");
    let record = new.run(&["kv", "get", "--prefix", "/quorate/recovered/"]);
    assert!(record.ok().contains(&format!("\"index\":{first}")));
}
