//! A team drains its own nodes, runs operations on them and reads their audit items, and no others.

use crate::support::Process;
use crate::support::access::fed;
use crate::teams::Teams;

/// `o1` and `o2` serve `orders/`, `j1` serves `jobs/`, and `both` may serve either.
fn start() -> (Teams, Vec<Process>) {
    let teams = Teams::start();
    teams.run("ada", "access grant shop node orders/").ok();
    fed(
        &mut teams.0.quorate(&["access", "set-password", "shop"]),
        "pw",
    )
    .ok();
    teams.run("ada", "access enable").ok();
    let mut processes = Vec::new();
    for (user, node, group) in [
        ("shop", "o1", "orders/1"),
        ("shop", "o2", "orders/1"),
        ("cron", "j1", "jobs/1"),
        ("db", "both", "jobs/1"),
    ] {
        let config = format!(
            "node = '{node}'\nstate_dir = '{node}'\nlabels.service = '{user}'\n\
             health.run = ['true']\ncommands.restart.run = ['touch', '{node}.restarted']"
        );
        std::fs::write(teams.0.directory().join(format!("{node}.toml")), config).unwrap();
        let contend = format!("contend {group} --name {node} --ttl 5s -- sleep 600");
        processes.push(teams.spawn(user, &contend));
        teams.shows(&format!("why {group}"), node);
        processes.push(teams.spawn(user, &format!("agent --config {node}.toml")));
        teams.shows("op agents", node);
    }
    (teams, processes)
}

#[test]
fn a_team_drains_and_restarts_only_its_own_nodes() {
    let (teams, _processes) = start();
    let drained = teams.run("olga", "node drain o1").ok();
    assert!(drained.contains("1 groups moved"), "{drained}");
    teams.run("olga", "node undrain o1").ok();
    teams
        .run("otto", "op run rolling restart --on service=cron")
        .ok();
    for words in [
        "node drain j1",
        "node drain both",
        "node cordon j1",
        "op forget j1",
        "op run rolling restart --on service=db",
        "op show 1",
        "op pause 1",
        "op cancel 1",
        "op exclude 1 j1",
    ] {
        teams.run("olga", words).fails(1, "lacks the role");
    }
    teams
        .run("shop", "node cordon o1")
        .fails(1, "lacks the role");
    let agents = teams.run("olga", "op agents").ok();
    assert!(agents.contains("o1") && !agents.contains("j1"), "{agents}");

    teams
        .run(
            "olga",
            "op run rolling restart --on service=shop --settle 0s",
        )
        .ok();
    teams.run("olga", "op watch 2").ok();
    let restarted = |node| {
        teams
            .0
            .directory()
            .join(format!("{node}.restarted"))
            .exists()
    };
    assert_eq!(["o1", "o2", "both"].map(restarted), [true, true, false]);
    assert_eq!(teams.run("olga", "op list").ok().lines().count(), 2);
    teams.run("cron", "op show 2").fails(1, "lacks the role");

    teams.run("ada", "access require drain --approvals 1").ok();
    teams.run("ada", "access grant shop approver orders/").ok();
    teams.run("ada", "access grant cron approver jobs/").ok();
    assert!(teams.run("olga", "node drain o2").err.contains("approv"));
    assert_ne!(teams.run("cron", "approvals approve 1").code, 0);
    teams.run("shop", "approvals approve 1").ok();
    teams.shows("node show o2", "draining");
}

#[test]
fn a_team_reads_only_its_own_part_of_the_audit_log() {
    let (teams, _processes) = start();
    teams.run("otto", "node drain o1").ok();
    teams.run("otto", "node cordon j1").ok();
    teams.run("otto", "group update jobs/1 --weight 2").ok();
    teams
        .run("olga", "op run rolling restart --on service=shop")
        .ok();
    teams.run("otto", "op cancel 1").ok();
    teams
        .run("otto", "op run rolling restart --on service=cron")
        .ok();
    teams.run("otto", "op cancel 2").ok();
    // One item then has the tenures of both teams.
    teams.run("ada", "audit off").ok();
    teams.run("ada", "audit on").ok();

    for words in ["audit group orders/1", "audit node o1", "audit elections"] {
        // One order has created the groups of both teams.
        let whole = teams.run("ann", words).ok();
        let own = whole.lines().filter(|line| !line.contains("jobs/1"));
        let seen = teams.run("olga", words).ok();
        assert_eq!(Vec::from_iter(seen.lines()), Vec::from_iter(own));
    }
    for words in ["audit all", "audit all --since 1h", "audit user otto"] {
        let log = teams.run("olga", &format!("{words} -o json")).ok();
        for own in ["o1", "cancel operation 1"] {
            assert!(log.contains(own), "{own} is not in {log}");
        }
        for foreign in ["jobs", r#""j1""#, "cron", "operation 2"] {
            assert!(!log.contains(foreign), "{foreign} is in {log}");
        }
    }
    for words in [
        "audit group jobs/1",
        "audit node j1",
        "audit key config/a",
        "audit export log.jsonl",
        "audit verify",
        "audit prove 0 item.jsonl",
    ] {
        teams.run("olga", words).fails(1, "lacks the role");
    }
}
