//! Operators choose where the leader runs, stop a server without interrupting writes, and learn in
//! advance what a loss would cost.

use rustix::process::Signal;
use serde_json::Value;

use crate::support::{Cluster, eventually};

fn json(cluster: &Cluster, arguments: &[&str]) -> Value {
    let mut words = arguments.to_vec();
    words.extend(["-o", "json"]);
    let said = cluster.run(&words).ok();
    serde_json::from_str(&said).unwrap_or_else(|error| panic!("{arguments:?}: {error}: {said}"))
}

/// The leader's position and the term, once all servers agree.
fn leadership(cluster: &Cluster) -> (usize, u64) {
    eventually("all servers follow one leader", || {
        let status = json(cluster, &["status"]);
        let servers = status["servers"].as_array()?;
        let first = &servers[0]["status"];
        let is_agreed = servers.iter().all(|server| {
            let status = &server["status"];
            status["leader"].is_u64()
                && (&status["leader"], &status["term"]) == (&first["leader"], &first["term"])
        });
        let leader = usize::try_from(first["leader"].as_u64()?).ok()?;
        is_agreed.then(|| Some((leader - 1, first["term"].as_u64()?)))?
    })
}

#[test]
fn a_drained_leader_is_followed_at_once_may_be_stopped_and_comes_back_without_leading() {
    let mut cluster = Cluster::start();
    let (old, _) = leadership(&cluster);
    let name = format!("s{}", old + 1);
    let said = cluster.run(&["member", "drain", &name, "--dry-run"]).ok();
    assert!(said.contains("would drain"), "{said}");
    assert_eq!(leadership(&cluster).0, old);
    let said = cluster.run(&["member", "drain", &name, "--yes"]).ok();
    assert!(said.contains("safe to stop"), "{said}");
    let (new, term) = leadership(&cluster);
    assert_ne!(new, old);
    let listed = cluster.run(&["member", "list"]).ok();
    assert!(listed.contains("voter, drained"), "{listed}");
    let status = cluster.run(&["status"]).ok();
    assert!(status.contains("is drained"), "{status}");
    // A drained server cannot be made the leader, and stopping it causes no election.
    let refused = cluster.run(&["transfer-leader", "--to", &name, "--yes"]);
    assert_ne!(refused.code, 0, "{refused:?}");
    let mut stopped = cluster.take_server(old);
    stopped.signal(Signal::TERM);
    assert_eq!(stopped.wait(), 0);
    cluster.run(&["kv", "put", "while", "away"]).ok();
    cluster.start_server(old);
    // Repeating the drain succeeds, as after a lost answer.
    eventually("it is safe to stop again", || {
        let said = cluster.run(&["member", "drain", &name, "--yes"]);
        (said.code == 0).then_some(())
    });
    cluster.run(&["member", "undrain", &name, "--yes"]).ok();
    cluster.run(&["member", "undrain", &name, "--yes"]).ok();
    assert_eq!(leadership(&cluster), (new, term));
}

#[test]
fn a_server_without_which_there_is_no_quorum_is_drained_by_force_only() {
    let mut cluster = Cluster::start();
    let (leader, _) = leadership(&cluster);
    let (silent, other) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill_server(silent);
    let (silent, other) = (format!("s{}", silent + 1), format!("s{}", other + 1));
    let said = eventually("the leader misses it", || {
        let said = cluster.run(&["member", "drain", &other, "--yes"]);
        if said.code == 0 {
            cluster.run(&["member", "undrain", &other, "--yes"]).ok();
        }
        (said.code != 0).then_some(said)
    });
    said.fails(4, &format!("(`{silent}`) does not answer"));
    said.hints("--force");
    // A drain that began before the silence was noticed is taken back.
    let listed = cluster.run(&["member", "list"]).ok();
    assert!(!listed.contains("drained"), "{listed}");
    // The silent server can be drained, because that changes nothing for the others.
    eventually("the other one is heard", || {
        let said = cluster.run(&["member", "drain", &silent, "--yes"]);
        (said.code == 0).then_some(())
    });
    let said = cluster
        .run(&["member", "drain", &other, "--yes", "--force"])
        .ok();
    assert!(said.contains("not safe to stop"), "{said}");
}

#[test]
fn a_plan_names_every_round_trip_and_what_each_shape_survives() {
    let cluster = Cluster::start();
    for (name, region) in [("s1", "north"), ("s2", "south"), ("s3", "south")] {
        let update = ["member", "update", name, "--region", region, "--yes"];
        eventually("the member is changed", || {
            (cluster.run(&update).code == 0).then_some(())
        });
    }
    // Followers measure the round trip between them, too.
    let plan = eventually("all pairs are measured", || {
        let plan = json(&cluster, &["member", "plan"]);
        let pairs = plan["round_trips"].as_array()?;
        assert_eq!(pairs.len(), 3);
        let is_known = |pair: &Value| pair["measured"]["typical_us"].as_u64() > Some(0);
        pairs.iter().all(is_known).then_some(plan)
    });
    let shapes = plan["shapes"].as_array().expect("shapes");
    assert_eq!(shapes.len(), 3, "{plan}");
    let now = &shapes[0];
    assert_eq!(now["shape"], "majority");
    assert_eq!(now["is_current"], true);
    assert_eq!(
        (&now["losses_to_commit"], &now["losses_to_elect"]),
        (&1.into(), &1.into())
    );
    assert_eq!(now["regions_needed"], serde_json::json!(["south"]));
    assert_eq!(now["leader_lost"]["outcome"], "ends", "{plan}");
    assert!(now["commit_us"].as_u64() > Some(0), "{plan}");
    assert_eq!(shapes[1]["leader_lost"]["outcome"], "lasts");
    let text = cluster.run(&["member", "plan"]).ok();
    assert!(
        text.contains("majority does not survive the loss of south"),
        "{text}"
    );
    let widest = text.lines().map(|line| line.chars().count()).max();
    assert!(widest <= Some(100), "{text}");
    let one = json(&cluster, &["member", "plan", "--voters", "s2"]);
    assert_eq!(one["shapes"][0]["losses_to_commit"], 0);
    cluster
        .run(&["member", "plan", "--voters", "s1,s9"])
        .fails(3, "`s9` is not a member");
}

#[test]
fn preferred_regions_are_kept_in_their_order_and_cleared_by_none() {
    let cluster = Cluster::start();
    let said = cluster
        .run(&["member", "prefer", "south,north", "--yes"])
        .ok();
    assert!(said.contains("regions south, then north"), "{said}");
    let listed = cluster.run(&["member", "list"]).ok();
    assert!(
        listed.contains("the leader is preferred in regions south, then north"),
        "{listed}"
    );
    let refused = cluster.run(&["member", "prefer", "south,south", "--yes"]);
    refused.fails(4, "`south` cannot be preferred");
    let none = json(&cluster, &["member", "prefer", "", "--yes"]);
    assert_eq!(none["preferred_regions"], serde_json::json!([]));
}
