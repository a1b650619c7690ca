//! Managed Redis servers under access control.

use crate::support::access::fed;
use crate::support::{eventually, quorate, run};

#[test]
#[ignore = "variant"]
fn neither_a_waiting_removal_nor_a_new_password_harms_a_redis() {
    if !crate::support::redis_set::has_redis() {
        return;
    }
    let mut set = crate::support::redis_set::Set::prepare(4);
    set.environment = vec![("QUORATE_USER", "db"), ("QUORATE_PASSWORD", "pw")];
    for (user, role) in [("ada", "admin"), ("ann", "approver"), ("db", "node")] {
        set.cluster.run(&["access", "grant", user, role]).ok();
        fed(
            &mut set.cluster.quorate(&["access", "set-password", user]),
            "pw",
        )
        .ok();
    }
    let endpoints = set.cluster.endpoints().join(",");
    let by = |user, words: &str| {
        let mut command = quorate();
        command
            .args([
                "--endpoints",
                &endpoints,
                "--timeout",
                "30s",
                "--user",
                user,
            ])
            .args(words.split(' '))
            .env("QUORATE_PASSWORD", "pw");
        command
    };
    let until = |words, holds: &dyn Fn(&str) -> bool| {
        eventually(words, || {
            holds(&run(&mut by("ada", words)).ok()).then_some(())
        });
    };
    fed(&mut by("ada", "access add-user otto"), "pw").ok();
    run(&mut by("ada", "access grant otto operator db/")).ok();
    run(&mut by("ada", "access enable")).ok();
    let foreign = run(&mut by("otto", "redis create other --primary n0"));
    assert!(foreign.err.contains("viewer"), "{}", foreign.err);
    for n in 0..4 {
        if n == 3 {
            run(&mut by("otto", "redis create db --primary n0")).ok();
            eventually("all is well", || {
                (run(&mut by("otto", "redis status db")).code == 0).then_some(())
            });
            set.write(0, "first");
            run(&mut by("ada", "access require drain --approvals 1")).ok();
            assert_ne!(run(&mut by("otto", "redis remove db n2")).code, 0);
            for words in [
                "shards change db --replicas 4",
                "shards change db --freshest 0",
            ] {
                run(&mut by("ada", words)).fails(2, "must wait");
            }
            assert!(
                run(&mut by("ada", "shards change db --replicas 2 --freshest 1"))
                    .err
                    .contains("approve")
            );
        }
        set.start_redis(n);
        set.spawn_agent(n);
        until("op agents", &|it| it.contains(&format!("n{n}.db")));
    }
    until("node list", &|it| it.contains("n3.db"));
    fed(&mut by("ada", "access add-user olga"), "pw").ok();
    run(&mut by("ada", "access grant olga operator orders/")).ok();
    for words in ["shards drain n0.db", "shards drain n0.db --dry-run"] {
        let denied = run(&mut by("olga", words)).err;
        assert!(
            denied.contains("lacks the role") && !denied.contains("db/"),
            "{denied}"
        );
    }
    run(&mut by("ann", "approvals approve 1")).ok();
    until("shards show db/0000", &|it| !it.contains("n2.db"));
    assert_eq!(set.redis(3, &["get", "first"]), "");

    fed(&mut by("ada", "access set-password db"), "other").ok();
    until("op agents", &|it| !it.contains("n0.db"));
    // Outlast the primary's lease: if its agent had exited, the next write would fail.
    std::thread::sleep(std::time::Duration::from_secs(4));
    set.write(0, "second");

    // The agents cannot log in to hear of this.
    run(&mut by("ada", "access revoke db node")).ok();
    eventually("the primary is parked", || {
        set.redis(0, &["role"]).starts_with("slave").then_some(())
    });
}

#[test]
fn a_redis_primary_stops_if_its_agents_may_only_view_the_set() {
    if !crate::support::redis_set::has_redis() {
        return;
    }
    let mut set = crate::support::redis_set::Set::prepare(3);
    set.environment = vec![("QUORATE_USER", "db"), ("QUORATE_PASSWORD", "pw")];
    for (user, role) in [("ada", "admin"), ("db", "viewer")] {
        fed(
            &mut set.cluster.quorate(&["access", "add-user", user]),
            "pw",
        )
        .ok();
        set.cluster.run(&["access", "grant", user, role]).ok();
    }
    set.create();
    let primary = set.wait_well();
    set.cluster.run(&["access", "enable"]).ok();
    eventually("the primary is parked", || {
        set.redis(primary, &["role"])
            .starts_with("slave")
            .then_some(())
    });
}
