//! Clients, nodes and agents stay with their cluster, and tokens never go back.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate_client::{
    ApiErrorKind, Client, ClientOptions, ClusterIdentity, ContenderSpec, ErrorKind, FencingToken,
    GroupName, NodeName, NodeSpec, SessionEvent, SessionOptions,
};

use crate::snapshots::server_options;
use crate::support::{Cluster, Process, Said, eventually, quorate, run};

fn identity_of(cluster: &Cluster) -> ClusterIdentity {
    eventually("the cluster has an identity", || {
        let status = cluster.run(&["status", "-o", "json"]).out;
        let status: serde_json::Value = serde_json::from_str(&status).ok()?;
        status["cluster_identity"].as_str()?.parse().ok()
    })
}

/// Kills the only server, and founds a cluster with the same configuration at its addresses.
fn found_again(old: &mut Cluster, flags: &[&str]) -> Cluster {
    old.kill_server(0);
    old.moved().started(flags)
}

fn spawn_logged(command: &mut Command, log: &Path) -> Process {
    Process(quorate_kit::Process::spawn_logged(command, log).unwrap())
}

fn await_text(path: &Path, needle: &str) {
    eventually(needle, || {
        std::fs::read_to_string(path)
            .ok()
            .filter(|it| it.contains(needle))
    });
}

fn save(cluster: &Cluster) -> String {
    let file = cluster.directory().join("saved");
    let file = file.to_str().unwrap();
    cluster.run(&["snapshot", "save", file]).ok();
    file.to_owned()
}

fn restore(file: &str, into: &Cluster, flags: &[&str]) -> Said {
    let mut command = quorate();
    command.args(["snapshot", "restore", file, "--ttl-longest", "0s"]);
    run(command.args(flags).args(server_options(into, 0)))
}

/// Leads the group `g` once, and returns the token.
async fn lead(client: &Client) -> Result<FencingToken, quorate_client::Error> {
    let options = SessionOptions {
        ttl: Duration::from_secs(30),
        ..SessionOptions::for_node(NodeSpec::new(NodeName::new("n").unwrap()))
    };
    let (session, mut events) = client.open_session(options).await?;
    let group = GroupName::new("g").unwrap();
    session.contend([(group, ContenderSpec::default())]).await?;
    loop {
        if let SessionEvent::Active { leadership, .. } = events.next().await.unwrap() {
            let token = leadership.fencing_token();
            return session.close().await.map(|()| token);
        }
    }
}

#[test]
fn a_leader_stops_when_its_address_passes_to_another_cluster() {
    let mut old = Cluster::single();
    identity_of(&old);
    let (tokens, log) = (old.directory().join("tokens"), old.directory().join("log"));
    let script = format!(
        "echo $QUORATE_FENCING_TOKEN >>{}; exec sleep 100",
        tokens.display()
    );
    let contend = [
        "contend", "g", "--create", "--ttl", "30s", "--", "sh", "-c", &script,
    ];
    let mut node = spawn_logged(&mut old.quorate(&contend), &log);
    await_text(&tokens, "\n");
    let new = found_again(&mut old, &[]);
    new.run(&["group", "create", "g"]).ok();
    assert_eq!(node.wait(), 2);
    await_text(&log, "belongs to another cluster");
    assert_eq!(std::fs::read_to_string(tokens).unwrap().lines().count(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "variant"]
async fn no_call_of_either_api_reaches_another_cluster() {
    let mut old = Cluster::single();
    let (identity, client) = (identity_of(&old), old.client());
    client.kv().put("old", "").await.unwrap();
    assert_eq!(client.identity(), Some(identity));
    // After a restart, the server finds its identity only in its log.
    old.kill_server(0);
    old.start_server(0);
    client.list_all_groups("").await.unwrap();

    let old = found_again(&mut old, &[]);
    let group = (GroupName::new("g").unwrap(), Default::default());
    let errors = [
        client.list_all_groups("").await.err(),
        client.create_groups(vec![group]).await.err(),
        client.kv().put("new", "").await.err(),
        client.open_session(SessionOptions::default()).await.err(),
    ];
    for error in errors.map(Option::unwrap) {
        assert_eq!(
            error.api_kind(),
            Some(ApiErrorKind::OtherCluster),
            "{error:?}"
        );
    }
    assert!(client.watch_groups("").next().await.is_none());
    assert_eq!(old.run(&["kv", "get", "new"]).code, 3);
    assert_eq!(old.run(&["group", "show", "g"]).code, 3);
    let given = format!("--cluster-identity={identity}");
    old.run(&["status", &given])
        .fails(2, "belongs to another cluster");
    old.run(&["kv", "put", "k", "v", &given])
        .fails(2, "belongs to another cluster");
    old.run(&["status", "--cluster-identity=abc"])
        .fails(2, "32 hexadecimal digits");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "variant"]
async fn an_endpoint_of_another_cluster_is_passed_over() {
    let (ours, other) = (Cluster::single(), Cluster::single());
    let (identity, endpoints) = (identity_of(&ours), [other.endpoint(0), ours.endpoint(0)]);
    // Each client begins at a random endpoint.
    for n in 0..10 {
        let client = Client::lazy(&endpoints, ClientOptions::default()).unwrap();
        let client = client.with_identity(identity);
        client.kv().put(n.to_string(), "").await.unwrap();
        ours.run(&["kv", "get", &n.to_string()]).ok();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_session_of_two_of_three_founders_learns_their_identity() {
    let mut cluster = Cluster::prepare().incomplete();
    (0..2).for_each(|n| cluster.start_server(n));
    let client = cluster.client();
    let options = SessionOptions {
        ttl: Duration::from_secs(30),
        ..SessionOptions::default()
    };
    let _session = client.open_session(options).await.unwrap();
    let learned = tokio::time::timeout(Duration::from_secs(60), client.learned_identity());
    assert_eq!(learned.await.unwrap(), identity_of(&cluster));
}

#[test]
fn an_agent_remembers_its_cluster_until_it_is_given_another() {
    let mut old = Cluster::single();
    identity_of(&old);
    let (config, log) = (
        old.directory().join("agent.toml"),
        old.directory().join("log"),
    );
    let state_dir = old.directory().join("agent");
    let text = format!("node = 'n'\nstate_dir = {state_dir:?}\ncommands = {{}}\n");
    std::fs::write(&config, text).unwrap();
    let agent = ["agent", "--config", config.to_str().unwrap()];
    let mut first = spawn_logged(&mut old.quorate(&agent), &log);
    await_text(&log, "working on node n");
    let new = found_again(&mut old, &[]);
    assert_eq!(first.wait(), 2);
    let said = new.run(&agent);
    said.fails(2, "belongs to another cluster");
    said.hints("--cluster-identity");

    let given = format!("--cluster-identity={}", identity_of(&new));
    for (n, flags) in [&[given][..], &[]].into_iter().enumerate() {
        let log = new.directory().join(format!("log{n}"));
        let mut moved = spawn_logged(new.quorate(&agent).args(flags), &log);
        await_text(&log, "working on node n");
        moved.signal(rustix::process::Signal::TERM);
        moved.wait();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_is_the_same_cluster_and_a_node_refuses_an_epoch_that_is_reused() {
    let mut old = Cluster::single();
    let (identity, client) = (identity_of(&old), old.client());
    old.run(&["group", "create", "g"]).ok();
    let file = save(&old);
    let mut highest = lead(&client).await.unwrap();
    old.kill_server(0);
    let other = format!("--cluster-identity={}", ClusterIdentity(1));
    restore(&file, &old.moved(), &[&other]).fails(2, "snapshot is of another cluster");

    restore(&file, &old.moved(), &[]).fails(2, "the snapshot has epoch 0");
    for epoch in ["1", "2"] {
        let new = old.moved();
        restore(&file, &new, &[]).hints(&format!("--epoch {epoch} if"));
        restore(&file, &new, &["--epoch", epoch]).ok();
        let new = new.started(&[]);
        assert_eq!(identity_of(&new), identity);
        let token = lead(&client).await.unwrap();
        assert!(token > highest, "{token} after {highest}");
        highest = token;
    }
    let new = old.moved();
    restore(&file, &new, &["--epoch=1"]).hints("--epoch 3");
    // Nodes refuse a token that goes back, even if no evidence has stopped the restore.
    std::fs::remove_file(old.directory().join(".quorate-restores")).unwrap();
    restore(&file, &new, &["--epoch=1"]).ok();
    let _new = new.started(&[]);
    let error = lead(&client).await.unwrap_err();
    assert_eq!(*error.kind(), ErrorKind::Fenced, "{error}");
}

#[test]
#[ignore = "variant"]
fn a_restore_finds_the_epoch_of_a_running_server_and_of_a_former_directory() {
    let mut old = Cluster::single();
    identity_of(&old);
    let file = save(&old);
    old.kill_server(0);
    let first = old.moved();
    restore(&file, &first, &["--epoch=5"]).ok();
    std::fs::remove_file(old.directory().join(".quorate-restores")).unwrap();
    let mut first = first.started(&[]);
    restore(&file, &old.moved(), &[]).hints("--epoch 6 if");

    first.kill_server(0);
    std::fs::rename(first.data_dir(0), first.directory().join("before")).unwrap();
    let said = restore(&file, &first, &[]);
    said.fails(2, "before` has run in epoch 5");
    said.hints("--epoch 6 if");
}

#[test]
#[ignore = "variant"]
fn a_restore_finds_the_epoch_of_other_members_and_of_a_survivor() {
    let mut old = Cluster::single();
    identity_of(&old);
    let file = save(&old);
    old.kill_server(0);
    restore(&file, &old.moved(), &["--epoch=1"]).ok();
    let three = Cluster::prepare();
    for n in 0..3 {
        let mut command = quorate();
        command.args(["snapshot", "restore", &file]);
        command.args((n == 0).then_some("--epoch=2"));
        let said = run(command.args(server_options(&three, n)));
        assert!(said.ok().contains("epoch 2;"));
    }
    std::fs::remove_file(old.directory().join(".quorate-restores")).unwrap();

    let mut three = three.started(&[]);
    three.kill_server(0);
    three.kill_server(1);
    eventually("the survivor has no leader", || {
        let said = restore(&file, &three.moved(), &[]);
        // It takes the survivor for a fellow while that believes in a leader.
        let _ = std::fs::remove_file(old.directory().join(".quorate-restores"));
        said.err.contains("--epoch 3 if").then_some(())
    });
}

#[test]
fn a_snapshot_from_before_the_identity_is_restored_with_the_given_one() {
    let mut old = Cluster::single();
    old.kill_server(0);
    let file = old.directory().join("saved").display().to_string();
    std::fs::write(&file, include_bytes!("../released/level3.snapshot")).unwrap();
    let (new, identity) = (old.moved(), ClusterIdentity(7));
    let given = format!("--cluster-identity={identity}");
    assert!(
        restore(&file, &new, &[&given, "--epoch=1"])
            .ok()
            .contains("epoch 1;")
    );
    let mut new = new.started(&[]);
    assert_eq!(identity_of(&new), identity);
    new.kill_server(0);

    // The first restore counts, although it gave an identity.
    restore(&file, &new.moved(), &[]).hints("--epoch 2 if");
    let back = restore(&file, &new.moved(), &["--epoch=2"]);
    assert!(back.err.contains("has no cluster identity"), "{back:?}");
    assert!(back.ok().contains("epoch 2;"));
}

#[test]
#[ignore = "variant"]
fn a_backup_is_replaced_only_by_one_of_its_own_cluster() {
    let mut old = Cluster::single();
    identity_of(&old);
    save(&old);
    let file = save(&old);
    let before = std::fs::read(&file).unwrap();
    let said = found_again(&mut old, &[]).run(&["snapshot", "save", &file]);
    said.fails(4, "a snapshot of another cluster");
    assert_eq!(std::fs::read(&file).unwrap(), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "variant"]
async fn a_new_client_takes_the_cluster_of_most_endpoints_and_refuses_a_tie() {
    let (ours, other) = (Cluster::single(), Cluster::single());
    let (identity, _) = (identity_of(&ours), identity_of(&other));
    let endpoints = [other.endpoint(0), ours.endpoint(0), ours.endpoint(0)];
    for _ in 0..10 {
        let client = Client::lazy(&endpoints, ClientOptions::default()).unwrap();
        client.list_nodes().await.unwrap();
        assert_eq!(client.identity(), Some(identity));
    }
    let tied = endpoints[..2].join(",");
    for command in [
        &["kv", "get", "k"][..],
        &["kv", "put", "k", "v"],
        &["node", "list"],
    ] {
        let said = run(quorate().args(["--endpoints", &tied]).args(command));
        said.fails(2, "the endpoints lead to different clusters");
    }
}

#[test]
#[ignore = "variant"]
fn a_member_that_missed_a_restore_shares_its_epoch_only_for_an_hour() {
    let old = Cluster::single();
    identity_of(&old);
    let (file, three) = (save(&old), Cluster::prepare());
    let restore = |n: usize, flags: &[&str]| {
        let mut command = quorate();
        command.args(["snapshot", "restore", &file]).args(flags);
        run(command.args(server_options(&three, n)))
    };
    restore(0, &["--epoch", "4"]).ok();
    let soon = restore(1, &[]);
    assert!(soon.err.contains("epoch 4 of member s1"), "{soon:?}");
    assert!(soon.ok().contains("epoch 4;"));

    let record = old.directory().join(".quorate-restores");
    let backdate = |line: &str| {
        let mut words: Vec<_> = line.split(' ').collect();
        words[2] = "1000000000";
        words.join(" ") + "\n"
    };
    let lines = std::fs::read_to_string(&record).unwrap();
    std::fs::write(record, lines.lines().map(backdate).collect::<String>()).unwrap();
    restore(2, &[]).hints("--epoch 5 if");
}
