//! The dry runs and questions of destructive commands. Those of `approvals`, `accept-loss`,
//! `certs`, `divergence`, `import` and `redis` are tested with their subjects.

use std::process::Command;

use serde_json::Value;

use crate::support::access::fed;
use crate::support::{Cluster, Process, Said, eventually, quorate, run};

/// Each command, and a part of what its dry run says.
const DRY_RUNS: [(&str, &str); 27] = [
    ("access disable", "leave access control off"),
    ("access enable", "these have one: ada"),
    ("access release-name n1", "a running node"),
    ("access remove-user ada", "viewer of the whole cluster"),
    ("access revoke ada viewer", "away from `ada`"),
    ("audit keep 1d", "for 1d instead of"),
    ("audit off", "items, which stay"),
    ("audit record-keys k/ --off", "stop recording"),
    ("group delete g", "make `n1` stop"),
    ("group transfer g --force", "by force"),
    ("kv compact 2", "discard the history"),
    ("kv del k/ --prefix", "2 keys: k/a, k/b"),
    ("kv del k/a", "1 key: k/a"),
    ("lease revoke LEASE", "its 1 key"),
    ("member drain s3", "would drain"),
    ("member remove s3", "would remove"),
    ("node drain n1", "leads 1 groups; it keeps 1 of them"),
    ("op abort 1", "undo 1 step (on n1)"),
    ("op cancel 1", "skip 1 step (on n1)"),
    ("op exclude 1 n1", "skip 1 step"),
    ("op forget n1", "its agent is running"),
    ("op skip 1 0", "`fail` on n1"),
    ("session revoke SESSION", "of node `n1`"),
    ("shards delete store", "2 shards"),
    ("shards drain a1", ""),
    ("shards merge store/0000", ""),
    ("shards undrain a1", "no replica moves"),
];

/// These name something that does not exist.
const REFUSED: [&str; 18] = [
    "access revoke bob viewer",
    "group delete none",
    "group delete g --if-revision 99999",
    "group transfer g --force --to none",
    "group transfer g --abort",
    "kv compact 99999",
    "lease revoke ffff",
    "member remove none",
    "node drain none",
    "op abort 9",
    "op cancel 9",
    "op exclude 1 none",
    "op forget none",
    "op skip 1 9",
    "redis remove none n1",
    "session revoke 99999",
    "shards delete none",
    "shards undrain none",
];

/// What the servers have, as far as those commands could change it.
const VIEWS: [&str; 10] = [
    "access list",
    "audit status",
    "group list",
    "kv get k/ --prefix --rev 1",
    "kv list",
    "lease list",
    "node list",
    "op show 1",
    "session list",
    "shards list store",
];

fn ask(cluster: &Cluster, words: &str) -> Said {
    cluster.run(&Vec::from_iter(words.split(' ')))
}

fn json(cluster: &Cluster, words: &str) -> Value {
    serde_json::from_str(&ask(cluster, &format!("{words} -o json")).ok()).unwrap()
}

/// Starts a node that leads `g`, its agent with a failed operation, and a host of shards.
fn populate(cluster: &Cluster) -> [Process; 3] {
    let store = "shards create store --count 2 --replicas 1";
    eventually("the servers know shards", || {
        (ask(cluster, store).code == 0).then_some(())
    });
    for words in [
        "audit on",
        "audit record-keys k/",
        "access grant ada viewer",
        "kv put k/a 1",
    ] {
        ask(cluster, words).ok();
    }
    let directory = cluster.directory().display();
    let agent = "node = 'n1'\nlabels.role = 'x'\n[commands.fail]\nrun = ['false']\nundo = ['true']";
    std::fs::write(cluster.directory().join("agent.toml"), agent).unwrap();
    let processes = [
        "contend g --create --name n1 --ttl 30s -- sleep 600".to_owned(),
        format!("agent --ttl 30s --config {directory}/agent.toml"),
        format!("__demo-store a1 a {directory}/a1"),
    ]
    .map(|words| Process::spawn(&mut cluster.quorate(&Vec::from_iter(words.split(' ')))));
    for group in ["g", "store/0000", "store/0001"] {
        let wait = format!("group wait {group}");
        eventually(&wait, || (ask(cluster, &wait).code == 0).then_some(()));
    }
    let start = "op run rolling fail --on role=x --no-drain --may-strand --tries 1";
    eventually(start, || (ask(cluster, start).code == 0).then_some(()));
    eventually("the step fails", || {
        (json(cluster, "op show 1")["status"] == "paused").then_some(())
    });
    processes
}

#[test]
fn dry_runs_say_what_would_happen_fail_like_the_command_and_change_nothing() {
    let cluster = Cluster::start();
    let _processes = populate(&cluster);
    let granted = json(&cluster, "lease grant 600s");
    let lease = granted["lease"].as_str().unwrap();
    ask(&cluster, &format!("kv put k/b 2 --lease {lease}")).ok();
    let session = json(&cluster, "node show n1")["session"]["id"].to_string();
    // The audit log counts every change, also those of members.
    let look = || VIEWS.map(|view| ask(&cluster, view).ok());
    let before = look();
    for (words, part) in DRY_RUNS {
        let words = words.replace("LEASE", lease).replace("SESSION", &session);
        let said = ask(&cluster, &format!("{words} --yes --dry-run"));
        assert!(
            said.code == 0 && said.out.contains(part),
            "{words}: {said:?}"
        );
    }
    assert_eq!(look(), before);
    for words in REFUSED {
        let (dry, real) = (
            ask(&cluster, &format!("{words} --dry-run")),
            ask(&cluster, words),
        );
        assert!(
            dry.code == real.code && dry.code > 1,
            "{words}: {dry:?} {real:?}"
        );
    }
    for flag in ["--dry-run", "--yes"] {
        ask(&cluster, &format!("kv del / --prefix {flag}")).fails(1, "only the servers write");
    }
}

#[test]
fn a_script_needs_yes_to_delete_a_range_of_keys_or_a_set() {
    let cluster = Cluster::single();
    for words in ["kv put a 1", "kv put b 2", "shards create s --count 2"] {
        ask(&cluster, words).ok();
    }
    let look = || ["kv list", "shards list s"].map(|view| ask(&cluster, view).ok());
    let before = look();
    let deletions = [
        "kv del  --prefix",
        "kv del a --from-key",
        "kv del a z",
        "shards delete s",
    ];
    for words in deletions {
        ask(&cluster, words).fails(2, "needs --yes");
    }
    assert_eq!(look(), before);
    for words in ["kv del a --from-key --yes", "shards delete s --yes"] {
        ask(&cluster, words).ok();
    }
    assert_eq!(ask(&cluster, "kv get b").code, 3);
}

#[test]
fn only_a_terminal_is_asked_and_the_environment_does_nothing_silently() {
    let cluster = Cluster::single();
    let at_terminal = |words: &str, answer: &str| {
        let (program, endpoint) = (env!("CARGO_BIN_EXE_quorate"), cluster.endpoint(0));
        let line = format!("'{program}' --endpoints {endpoint} {words}");
        let mut script = Command::new("script");
        fed(
            script
                .args(["-qec", &line, "/dev/null"])
                .env("QUORATE_YES", "true"),
            answer,
        )
    };
    for key in ["a", "b", "c", "d"] {
        cluster.run(&["kv", "put", key, "1"]).ok();
    }
    let refused = at_terminal("kv del a --prefix", "n\n");
    assert!(
        refused.code == 1 && refused.out.contains("delete 1 key: a. Go on?"),
        "{refused:?}"
    );
    let inherited = run(cluster
        .quorate(&["kv", "del", "a"])
        .env("QUORATE_DRY_RUN", "true"));
    assert!(
        inherited.err.contains("QUORATE_DRY_RUN is set"),
        "{inherited:?}"
    );
    at_terminal("kv del b --prefix", "y\n").ok();
    at_terminal("kv del c --prefix --yes", "").ok();
    let hidden = at_terminal("kv del d --prefix 2>/dev/null", "n\n");
    assert_eq!(hidden.code, 1, "a redirection skips no question");
    // Released scripts do this at terminals.
    at_terminal("kv del d", "").ok();
    assert_eq!(json(&cluster, "kv list")["count"], 1);
    ask(&cluster, "kv get a").ok();
}

#[test]
fn dry_runs_of_recover_and_restore_write_nothing() {
    let mut cluster = Cluster::single();
    let directory = cluster.directory().to_owned();
    let offline = |words: &str| run(quorate().current_dir(&directory).args(words.split(' ')));
    ask(&cluster, "kv put a 1").ok();
    ask(
        &cluster,
        &format!("snapshot save {}/saved", directory.display()),
    )
    .ok();
    cluster.kill_server(0);
    let (data, endpoint) = (cluster.data_dir(0).display(), cluster.endpoint(0));
    let address = endpoint.trim_start_matches("http://");
    let peer = crate::support::free_ports(1)[0];
    let flags = format!("--endpoints {endpoint} --dry-run");
    let restore = format!(
        "snapshot restore saved --epoch 1 {flags} --name s1 --initial-cluster s1=127.0.0.1:{peer}/{address}"
    );
    let names = || std::fs::read_dir(&directory).unwrap().count();
    let before = names();
    assert!(
        offline(&format!("{restore} --data-dir new"))
            .ok()
            .contains("1 keys")
    );
    offline(&format!("{restore} --data-dir {data}")).fails(4, "data of a server");
    let recover = format!("recover {flags} --data-dir {data} --out rescued");
    assert!(offline(&recover).ok().starts_with("would save"));
    assert_eq!(names(), before);
    cluster.start_server(0);
    ask(&cluster, "kv get a").ok();
}
