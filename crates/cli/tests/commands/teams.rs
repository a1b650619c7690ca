//! Two teams in one cluster: each keeps to its prefix, and approvals have no detours.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use crate::support::access::fed;
use crate::support::audit::recorded;
use crate::support::{Cluster, Process, Said, eventually, get, http, quorate, run};

pub(crate) struct Teams(pub(crate) Cluster);

impl Teams {
    /// With users and roles, but access control is still off.
    pub(crate) fn start() -> Self {
        let teams = Self(Cluster::start_with(&["--bcrypt-cost", "4"]));
        recorded(&teams.0);
        for role in [
            "ada admin",
            "ann approver",
            "otto operator",
            "olga operator orders/",
            "db node orders/",
            "db node jobs/",
            "cron node jobs/",
        ] {
            teams.run("ada", &format!("access grant {role}")).ok();
            let user = role.split(' ').next().unwrap();
            fed(
                &mut teams.0.quorate(&["access", "set-password", user]),
                "pw",
            )
            .ok();
        }
        teams.run("ada", "group create orders/1 jobs/1").ok();
        teams
    }

    pub(crate) fn command(&self, user: &str, words: &str) -> Command {
        let mut command = self.0.quorate(&["--user", user]);
        command
            .env("QUORATE_PASSWORD", "pw")
            .args(words.split(' '))
            .current_dir(self.0.directory());
        command
    }

    pub(crate) fn run(&self, user: &str, words: &str) -> Said {
        run(&mut self.command(user, words))
    }

    pub(crate) fn spawn(&self, user: &str, words: &str) -> Process {
        Process::spawn(self.command(user, words).stdout(Stdio::null()))
    }

    #[track_caller]
    pub(crate) fn shows(&self, words: &str, part: &str) {
        eventually(part, || {
            self.run("ada", words).out.contains(part).then_some(())
        });
    }
}

#[test]
fn a_session_from_before_gets_an_owner_and_follows_its_roles_group_by_group() {
    let teams = Teams::start();
    let _node = teams.spawn(
        "db",
        "contend orders/1 jobs/1 --name n1 --ttl 10s -- sleep 600",
    );
    teams.shows("why jobs/1", "active, n1");
    teams.run("ada", "access enable").ok();
    let mut watch = teams.spawn("db", "group watch orders/");
    eventually("the name has an owner", || {
        let other = teams.run("cron", "contend jobs/1 --name n1 --once --ttl 1s -- true");
        other.err.contains("belongs to user \"db\"").then_some(())
    });
    teams.run("ada", "access revoke db node orders/").ok();
    teams.shows("why orders/1", "vacant");
    teams.shows("why orders/1", "lacks the role `node`");
    assert_ne!(teams.run("db", "proof show orders/1").code, 0);
    assert_eq!(watch.wait(), 1);
    teams.shows("why jobs/1", "active, n1 (tenure 1,");
    teams.run("ada", "access grant db node orders/").ok();
    teams.shows("why orders/1", "active, n1");
}

#[test]
fn a_team_sees_its_part_of_an_outage_of_many_groups() {
    let teams = Teams::start();
    let others = Vec::from_iter((2..30).map(|n| format!("jobs/{n}"))).join(" ");
    teams.run("ada", &format!("group create {others}")).ok();
    teams.run("ada", "access enable").ok();
    let words = format!("contend {others} orders/1 --name n1 --ttl 4s -- sleep 600");
    let mut node = teams.spawn("db", &words);
    teams.shows("why orders/1", "active, n1");
    node.kill();
    let endpoint = teams.0.endpoint(0);
    let login = r#"{"name":"olga","password":"pw"}"#;
    let answer = http(&endpoint, "POST /v3/auth/authenticate", "", login);
    let token = answer
        .split_once("\"token\":\"")
        .unwrap()
        .1
        .split('"')
        .next();
    let header = format!("authorization: {}\r\n", token.unwrap());
    let page = eventually("the team sees the crash", || {
        let page = http(&endpoint, "GET /api/v1/outages", &header, "");
        page.contains("node n1 crashed").then_some(page)
    });
    assert!(
        page.contains("; orders/1 had no leader") && !page.contains("jobs/"),
        "{page}"
    );
}

#[test]
fn only_its_team_hears_of_a_failed_leader() {
    let teams = Teams::start();
    teams.run("ada", "access enable").ok();
    assert_eq!(teams.run("db", "contend jobs/1 --name n1 -- false").code, 1);
    teams.shows("status", "the last leader of jobs/1");
    assert!(!teams.run("olga", "status").out.contains("has failed"));
}

#[test]
fn a_dry_run_reads_no_keys_outside_the_range_to_delete() {
    let teams = Teams::start();
    // From `/app/` to `/app0`.
    let right = r#"{"name":"app","perm":{"permType":2,"key":"L2FwcC8=","range_end":"L2FwcDA="}}"#;
    for (path, body) in [
        ("role/add", r#"{"name":"app"}"#),
        ("role/grant", right),
        ("user/grant", r#"{"user":"olga","role":"app"}"#),
    ] {
        let answer = http(
            &teams.0.endpoint(0),
            &format!("POST /v3/auth/{path}"),
            "",
            body,
        );
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    }
    teams.run("ada", "access enable").ok();
    teams.run("olga", "kv put /app/x 1").ok();
    let said = teams.run("olga", "kv del /app/ --prefix --dry-run").ok();
    assert!(said.contains("1 key: /app/x"), "{said}");
}

#[test]
fn a_team_runs_its_own_shards_and_sees_no_others() {
    let teams = Teams::start();
    teams.run("ada", "access enable").ok();
    teams.run("otto", "shards create jobs --count 2").ok();
    let _node = teams.spawn("cron", "contend jobs/1 --name n1 -- sleep 600");
    teams.shows("why jobs/1", "active, n1");
    teams.run("otto", "group update jobs/1 --weight 2").ok();
    teams.shows("status -o json", "jobs/1");
    for words in [
        "shards create orders --count 2",
        "shards list -o json",
        "shards list orders",
        "shards rebalance orders",
        "status -o json",
        "shards delete orders --yes",
    ] {
        assert!(!teams.run("olga", words).ok().contains("jobs"), "{words}");
    }
    teams
        .run("olga", "shards delete jobs")
        .fails(1, "lacks the role");
    teams.run("ada", "access check olga operate orders/").ok();
    teams.shows("audit user olga", "denied to \"olga\"");
    teams
        .run("ada", "access grant quorate viewer")
        .fails(2, "reserved");
    assert_ne!(
        fed(&mut teams.command("ada", "access add-user anonymous"), "pw").code,
        0
    );
}

#[test]
fn each_detour_waits_for_an_approver_who_sees_the_whole_change() {
    let teams = Teams::start();
    teams.run("ada", "access enable").ok();
    for action in ["forced-transfer", "drain", "revoke-session"] {
        teams
            .run("ada", &format!("access require {action} --approvals 1"))
            .ok();
    }
    let config = "node = 'n1'\n[commands.wipe]\nrun = ['sh', '-c', 'echo hunter2 >&2; false']";
    std::fs::write(teams.0.directory().join("agent.toml"), config).unwrap();
    let _agent = teams.spawn("db", "agent --config agent.toml");
    teams.shows("op agents", "n1");
    teams.run("otto", "shards create ledger --count 1").ok();
    let lease = teams.run("db", "lease grant 600s").ok();
    let revoke = format!("lease revoke {}", lease.split(' ').nth(2).unwrap());
    let detours = [
        (
            "otto",
            "group update orders/1 --handover-deadline 1ms --handover-overdue revoke",
            "handover_deadline_ms: 30000 -> 1;",
        ),
        (
            "otto",
            "op run rolling wipe all-tables",
            r#"["wipe","all-tables"]"#,
        ),
        ("otto", &revoke, r#"user: "db""#),
        ("otto", "shards change ledger --replicas 4", "W: 1 -> 2"),
        (
            "ada",
            "access require drain --approvals 0",
            "approvals: 1 -> null",
        ),
        ("ada", "access disable", "turn access control off"),
    ];
    for (number, (user, words, shown)) in (1..).zip(detours) {
        let asked = teams.run(user, words);
        assert!(asked.code != 0 && asked.err.contains("approv"), "{asked:?}");
        let change = teams.run("ann", &format!("approvals show {number}")).ok();
        assert!(change.contains(shown), "{change}");
        teams
            .run("ann", &format!("approvals approve {number}"))
            .ok();
        let log = teams.run("ann", "audit all").ok();
        assert!(
            log.lines()
                .any(|it| it.contains(shown) && it.contains("approved by ann")),
            "{log}"
        );
    }
    teams.shows("op show 1", "hunter2");
    assert!(!teams.run("ann", "audit all").ok().contains("hunter2"));
}

#[test]
fn an_approved_order_stands_under_what_it_changed_with_the_user_who_asked() {
    let teams = Teams::start();
    for words in [
        "access enable",
        "access grant bea admin",
        "audit record-keys config/",
        "access require revoke-session --approvals 1",
        "access require remove-member --approvals 1",
    ] {
        teams.run("ada", words).ok();
    }
    fed(&mut teams.command("ada", "access set-password bea"), "pw").ok();
    let lease = teams.run("bea", "lease grant 600s").ok();
    let lease = lease.split(' ').nth(2).unwrap();
    teams
        .run("bea", &format!("kv put config/a 1 --lease {lease}"))
        .ok();
    assert_ne!(teams.run("ada", &format!("lease revoke {lease}")).code, 0);
    teams.run("ann", "approvals approve 1").ok();
    teams.shows("audit key config/a", "was deleted  (by ada)");
    teams.shows("audit user bea", "ada asked for, approved by ann  (by ann)");

    teams
        .run("ada", "member add s4 127.0.0.1:9 127.0.0.1:10")
        .ok();
    assert_ne!(teams.run("ada", "member remove s4 --yes").code, 0);
    teams.run("bea", "approvals override 2 --reason late").ok();
    teams.shows("audit elections", "remove server 4: OVERRIDDEN");
}

#[test]
fn a_new_session_goes_on_without_the_group_whose_role_is_gone() {
    let teams = Teams::start();
    teams.run("ada", "access enable").ok();
    let node = teams.spawn(
        "db",
        "contend orders/1 jobs/1 --name n1 --ttl 5s -- sleep 600",
    );
    teams.shows("why orders/1", "active, n1");
    teams.run("ada", "access revoke db node orders/").ok();
    teams.shows("audit group orders/1", "somebody ordered it");
    node.signal(rustix::process::Signal::STOP);
    teams.shows("why jobs/1", "vacant");
    node.signal(rustix::process::Signal::CONT);
    teams.shows("why jobs/1", "active, n1");
    teams.run("ada", "access grant db node orders/").ok();
    teams.shows("why orders/1", "active, n1");
    teams.run("ada", "audit off").ok();
    teams.run("ada", "audit on").ok();
    assert!(
        teams
            .run("ada", "audit group jobs/1")
            .err
            .contains("turned off")
    );
}

#[test]
fn agents_from_before_access_control_go_on_but_only_for_their_team() {
    let teams = Teams::start();
    let mut processes = Vec::new();
    for (node, group, user) in [("n1", "orders/1", "cron"), ("n2", "jobs/1", "db")] {
        let config = format!("node = '{node}'\n[commands.m]\nrun = ['touch', '{node}.ran']");
        std::fs::write(teams.0.directory().join(node), config).unwrap();
        processes.push(teams.spawn(user, &format!("agent --config {node} --ttl 10s")));
        processes.push(teams.spawn("db", &format!("contend {group} --name {node} -- sleep 600")));
        teams.shows("op agents", node);
        teams.shows(&format!("why {group}"), "active");
    }
    teams.run("ada", "access enable").ok();
    for prefix in ["orders/", "jobs/"] {
        teams
            .run(
                "ada",
                &format!("op run migrate {prefix} --expand m --backfill m --contract m"),
            )
            .ok();
    }
    let has_run = |file| teams.0.directory().join(file).exists();
    eventually("the team's own agent runs", || {
        has_run("n2.ran").then_some(())
    });
    assert!(!has_run("n1.ran"));
}

#[test]
fn a_password_users_session_outlasts_the_end_of_access_control() {
    let mut teams = Teams::start();
    teams.run("ada", "access enable").ok();
    let _node = teams.spawn("db", "contend jobs/1 --name n1 --ttl 20s -- sleep 600");
    teams.shows("why jobs/1", "active, n1");
    teams.run("ada", "access disable").ok();
    (0..3).for_each(|n| teams.0.kill_server(n));
    (0..3).for_each(|n| teams.0.start_server(n));
    teams.0.wait_ready();
    // Only a node that has resumed its session can release the group.
    teams.run("ada", "group delete jobs/1").ok();
    teams.shows("audit group jobs/1", "the group was deleted");
}

#[test]
fn an_approval_counts_the_tenure_and_the_outage_that_came_meanwhile() {
    let mut teams = Teams::start();
    teams.run("ada", "access enable").ok();
    teams
        .run("ada", "access require revoke-session --approvals 1")
        .ok();
    teams
        .run(
            "ada",
            "access require forced-transfer --approvals 2 --within 5s",
        )
        .ok();
    let first = teams.spawn("db", "contend jobs/1 --name n2 --ttl 20s -- sleep 600");
    teams.shows("why jobs/1", "active, n2");
    let _node = teams.spawn("db", "contend jobs/1 --name n1 --ttl 20s -- sleep 600");
    teams.shows("why jobs/1", "n1");
    let nodes: serde_json::Value = teams.run("ada", "node list -o json").ok().parse().unwrap();
    let revoke = format!("session revoke {} --yes", nodes[0]["session"]["id"]);
    assert_ne!(teams.run("otto", &revoke).code, 0);
    first.signal(rustix::process::Signal::TERM);
    teams.shows("why jobs/1", "active, n1");
    teams.run("ann", "approvals approve 1").ok();
    teams.shows("approvals list", "session");
    assert!(
        teams
            .run("ada", "group delete jobs/1")
            .err
            .contains("approv")
    );
    (0..3).for_each(|n| teams.0.kill_server(n));
    // The outage must outlast the rule's time.
    std::thread::sleep(std::time::Duration::from_secs(6));
    (0..3).for_each(|n| teams.0.start_server(n));
    teams.shows("why jobs/1", "active, n1");
    assert_ne!(teams.run("ann", "approvals approve 2").code, 0);
}

#[test]
fn changes_of_the_servers_need_the_approvals_of_their_effect() {
    let teams = Teams::start();
    teams.run("ada", "access enable").ok();
    let changes = [
        ("reshape", "--region west", r#"region: "" -> "west""#),
        (
            "remove-member",
            "--peer-address 127.0.0.1:9",
            "peer_address: ",
        ),
    ];
    for (number, (action, flag, shown)) in (1..).zip(changes) {
        let require = format!("access require {action} --approvals 1");
        teams.run("ada", &require).ok();
        let asked = teams.run("ada", &format!("member update s2 {flag}"));
        assert!(asked.code != 0 && asked.err.contains("approv"), "{asked:?}");
        let change = teams.run("ann", &format!("approvals show {number}")).ok();
        assert!(change.contains(shown), "{change}");
    }
    teams.run("ada", "member update s2 --priority 3").ok();
    let stale = teams.run("ann", "approvals approve 1");
    assert!(stale.err.contains("has changed since"), "{stale:?}");
    teams
        .run("ada", "member update s2 --region west")
        .fails(4, "must approve it");
    teams.run("ann", "approvals approve 3").ok();
    teams.shows("member list", "west");
    let voter = teams.run("ada", "member add s4 127.0.0.1:9 127.0.0.1:10 --promote");
    voter.fails(4, "must approve it");
}

#[test]
fn a_restarted_server_serves_no_stranger_by_the_rights_of_its_snapshot() {
    let mut teams = Teams::start();
    teams.run("ada", "access enable --yes").ok();
    (0..3).for_each(|n| teams.0.kill_server(n));
    teams.0.start_server(0);
    let endpoint = teams.0.endpoint(0);
    let address = endpoint.trim_start_matches("http://");
    let mut stream = eventually("it listens", || TcpStream::connect(address).ok());
    let watch = r#"{"create_request":{"key":"YQ=="}}"#;
    let head = format!("host: {address}\r\ncontent-length: {}", watch.len());
    write!(stream, "POST /v3/watch HTTP/1.1\r\n{head}\r\n\r\n{watch}").unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.1 503");
    assert!(get(&endpoint, "/.well-known/jwks.json").contains("has not caught up"));
}

#[test]
fn an_imported_lease_belongs_to_the_first_client_that_renews_it() {
    let (source, teams) = (Cluster::start_with(&[]), Teams::start());
    let granted = source.run(&["lease", "grant", "10m"]).ok();
    let lease = granted.split_whitespace().nth(2).unwrap();
    teams.run("ada", "access enable").ok();
    run(quorate()
        .args("import etcd --cut-over --quiet 500ms --to-user ada --to-password pw".split(' '))
        .args(["--from", &source.endpoints().join(",")])
        .args(["--to", &teams.0.endpoints().join(",")]))
    .ok();
    let renew = format!("lease keep-alive --once {lease}");
    // Each renewal proposes its user as the owner, and the first proposal wins.
    teams.run("db", &renew).ok();
    teams.run("ada", "kv put later 1").ok();
    eventually("others are denied", || {
        (teams.run("cron", &renew).code != 0).then_some(())
    });
}
