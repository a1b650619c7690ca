//! `quorate access`, from an open cluster to one where everybody needs a role, and back.

use crate::support::access::{commands_by_users, fed};
use crate::support::{Cluster, Said, eventually};

#[test]
fn a_cluster_asks_for_roles_from_when_it_is_told_to_until_it_is_told_not_to() {
    let cluster = Cluster::start();
    let by = commands_by_users(&cluster);
    cluster
        .run(&["access", "grant", "otto", "viewer", "jobs/"])
        .ok();
    cluster.run(&["group", "create", "orders/1", "jobs/1"]).ok();
    let locked = cluster.run(&["access", "enable"]);
    locked.fails(2, "lock everybody out");
    // Saved by an editor that ends lines as on Windows.
    let ada = fed(
        &mut cluster.quorate(&["access", "add-user", "ada"]),
        "pw\r\n",
    );
    assert_eq!(ada.ok(), "added user `ada`\n");
    cluster.run(&["access", "grant", "ada", "admin"]).ok();
    let wrong = cluster.run(&["access", "grant", "ada", "admin", "orders/"]);
    wrong.fails(2, "an administrator has the whole cluster");
    cluster
        .run(&["access", "grant", "otto", "boss"])
        .fails(2, "viewer, node, operator, approver, admin");

    cluster.run(&["access", "enable"]).ok();
    for command in [["group", "list"].as_slice(), &["status"]] {
        cluster.run(command).fails(1, "access control is on");
    }
    cluster
        .run(&["kv", "get", "a"])
        .fails(1, "user name is empty");
    // `otto` was added without a password; certificates would name him.
    let otto = by("otto", &["group", "list", "jobs/"]);
    assert_ne!(otto.code, 0);
    by("ada", &["access", "remove-user", "otto"]).ok();
    let mut add = cluster.quorate(&["access", "add-user", "otto", "--user", "ada"]);
    fed(add.env("QUORATE_PASSWORD", "pw"), "pw").ok();
    by("ada", &["access", "grant", "otto", "operator", "orders/"]).ok();

    by("otto", &["group", "list"]).fails(1, "lacks the role `viewer`");
    assert!(
        by("otto", &["group", "list", "orders/"])
            .ok()
            .contains("orders/1")
    );
    by("otto", &["group", "delete", "jobs/1"]).fails(1, "lacks the role `operator` for \"jobs/1\"");
    by("otto", &["group", "delete", "orders/1"]).ok();
    let list = by("ada", &["access", "list"]).ok();
    assert_eq!(
        list,
        "access control is on\nUSER  ROLE      GROUPS\nada   admin     all\notto  operator  orders/*\nroot  admin     all\n"
    );
    let may = by("ada", &["access", "check", "otto", "transfer", "orders/2"]);
    assert_eq!(may.ok(), "yes: `otto` is operator of `orders/`\n");
    let may = by("ada", &["access", "check", "otto", "change-members"]);
    assert_eq!(may.code, 1);
    assert_eq!(
        may.out,
        "no: that takes the role admin for the whole cluster\n"
    );

    by("ada", &["access", "disable"]).ok();
    cluster.run(&["group", "list"]).ok();
    cluster
        .run(&["kv", "get", "a"])
        .fails(3, "key `a` does not exist");
}

/// The number of the change that a refusal names.
fn waits(said: &Said) -> String {
    let (before, _) = said.err.split_once(" is not made yet").unwrap();
    before.rsplit(' ').next().unwrap().to_owned()
}

#[test]
fn a_grave_change_waits_for_another_persons_approval() {
    let cluster = Cluster::start();
    let by = commands_by_users(&cluster);
    eventually("roles can be given", || {
        let given = cluster.run(&["access", "grant", "ada", "admin"]);
        (given.code == 0).then_some(())
    });
    cluster.run(&["group", "create", "orders/1", "jobs/1"]).ok();
    cluster.run(&["access", "remove-user", "ada"]).ok();
    for (user, role) in [("ada", "admin"), ("otto", "operator"), ("amy", "approver")] {
        fed(&mut cluster.quorate(&["access", "add-user", user]), "pw").ok();
        cluster.run(&["access", "grant", user, role]).ok();
    }
    cluster.run(&["access", "enable"]).ok();
    by("ada", &["access", "require", "view", "--approvals", "1"]).fails(2, "delete-group");
    for action in ["delete-group", "remove-member"] {
        let rule = [
            "access",
            "require",
            action,
            "--approvals",
            "1",
            "--within",
            "15m",
        ];
        assert_eq!(
            by("ada", &rule).ok(),
            format!("{action} needs 1 approval with the role approver within 15m\n")
        );
    }
    let contract = by("otto", &["contract"]).ok();
    assert!(
        contract.contains("delete-group: 1 from approver"),
        "{contract}"
    );

    let asked = by("otto", &["group", "delete", "orders/1"]);
    asked.fails(4, "1 more must approve it");
    let number = waits(&asked);
    by("otto", &["approvals", "approve", &number]).fails(1, "nobody approves his own change");
    let shown = by("amy", &["approvals", "show", &number]).ok();
    assert!(shown.contains("delete group \"orders/1\""), "{shown}");
    assert!(shown.contains("asked for by otto"), "{shown}");
    by("amy", &["approvals", "approve", &number]).ok();
    by("otto", &["group", "show", "orders/1"]).fails(3, "does not exist");
    by("amy", &["approvals", "approve", &number]).fails(2, "no change");

    // A change of the members is made by the server that takes the last approval.
    let asked = by("ada", &["member", "remove", "3"]);
    asked.fails(4, "1 more must approve it");
    let members = || by("ada", &["member", "list", "-o", "json"]).ok();
    assert!(members().contains("\"id\": 3") || members().contains("\"id\":3"));
    by("amy", &["approvals", "approve", &waits(&asked)]).ok();
    let left = members();
    assert!(
        !left.contains("\"id\": 3") && !left.contains("\"id\":3"),
        "{left}"
    );

    let asked = by("otto", &["group", "delete", "jobs/1"]);
    let number = waits(&asked);
    let now = [
        "approvals",
        "override",
        &number,
        "--reason",
        "it fills the disk",
    ];
    for words in [&now[..], &["approvals", "reject", &number]] {
        let said = by("ada", &[words, &["--dry-run"]].concat()).ok();
        assert!(
            said.starts_with("would") && said.contains("jobs/1"),
            "{said}"
        );
    }
    by("amy", &now).fails(1, "lacks the role `admin`");
    by("ada", &now).ok();
    let status = by("otto", &["status"]).ok();
    assert!(
        status.contains("OVERRIDDEN: ada allowed change"),
        "{status}"
    );
    assert!(status.contains("it fills the disk"), "{status}");
}

#[test]
fn a_restarted_server_refuses_nobody_for_rights_that_it_does_not_know_yet() {
    let mut cluster = Cluster::start();
    fed(&mut cluster.quorate(&["access", "add-user", "ada"]), "pw").ok();
    cluster.run(&["access", "grant", "ada", "admin"]).ok();
    cluster.run(&["access", "enable"]).ok();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _inside = runtime.enter();
    let options = quorate_client::ClientOptions {
        timeout: std::time::Duration::from_secs(60),
        ..Default::default()
    };
    let client = quorate_client::Client::lazy([cluster.endpoint(0)], options).unwrap();
    let client = client.with_user("ada", "pw");
    runtime.block_on(client.overload()).unwrap();
    (0..3).for_each(|at| cluster.kill_server(at));
    cluster.start_server(0);
    let asked = runtime.spawn(async move { client.overload().await });
    let first = cluster.endpoint(0);
    eventually("the first server is up", || {
        std::net::TcpStream::connect(first.trim_start_matches("http://")).ok()
    });
    cluster.start_server(1);
    runtime.block_on(asked).unwrap().unwrap();
}

#[test]
fn a_revocation_says_if_another_grant_gives_the_same_rights() {
    let cluster = Cluster::start();
    let access = |verb, role, prefix| cluster.run(&["access", verb, "db", role, prefix]).ok();
    for (other, revoked, keeps) in [
        (("node", "orders"), "node", true),
        (("operator", "orders/"), "viewer", true),
        (("operator", "orders/"), "node", false),
        (("node", "orders/1"), "node", false),
    ] {
        access("grant", other.0, other.1);
        access("grant", revoked, "orders/");
        let said = access("revoke", revoked, "orders/");
        assert_eq!(said.contains("KEEPS"), keeps, "{other:?}: {said}");
        access("revoke", other.0, other.1);
    }
}
