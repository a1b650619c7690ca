//! What an operation finds out before it stops a node: roll calls, probation and databases' roles.

use std::path::PathBuf;

use crate::support::{Cluster, Process, eventually};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
/// A service is up unless it has a file `down`. While the file `crashes` exists, one that was
/// restarted is down every other second.
const SERVICE: &str = r#"
labels.service = "db"
health.run = ["sh", "-c", """test ! -e $QUORATE_NODE.down &&
    ! { test -e crashes && grep -qs $QUORATE_NODE log && test $(($(date +%s) % 2)) = 1; }"""]
commands.restart.run = ["sh", "-c", "echo $QUORATE_NODE >> log"]
"#;
/// Only a roll call runs the health command again.
const RARELY: &str = "health.interval = '1h'";

struct Service {
    cluster: Cluster,
    agents: [Process; 3],
}

impl Service {
    fn start(more: &str) -> Self {
        let cluster = Cluster::single();
        std::fs::write(cluster.directory().join("primary"), "n1").unwrap();
        let agents = NODES.map(|name| {
            let file = format!("{name}.toml");
            let config = format!("node = '{name}'\nstate_dir = '{name}'{SERVICE}{more}\n");
            std::fs::write(cluster.directory().join(&file), config).unwrap();
            let mut agent = cluster.quorate(&["agent", "--config", &file]);
            Process::spawn(agent.current_dir(cluster.directory()))
        });
        eventually("all nodes are healthy", || {
            let agents = cluster.run(&["op", "agents"]).out;
            (agents.matches(" healthy").count() == 3).then_some(())
        });
        Self { cluster, agents }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.cluster.directory().join(name)
    }

    fn run(&self, words: &str) -> String {
        self.cluster.run(&Vec::from_iter(words.split(' '))).ok()
    }

    fn log(&self) -> Vec<String> {
        let log = std::fs::read_to_string(self.path("log")).unwrap_or_default();
        log.lines().map(str::to_owned).collect()
    }

    #[track_caller]
    fn shows(&self, words: &str, part: &str) {
        eventually(part, || self.run(words).contains(part).then_some(()));
    }
}

#[test]
#[ignore = "variant"]
fn no_node_is_stopped_just_after_another_host_has_died() {
    let mut service = Service::start("");
    service.agents[2].kill();
    service.run("op run rolling restart --no-drain --settle 0s");
    service.shows("op show 1", r#"unavailable: "n3" (its agent is away)"#);
    assert_eq!(service.log(), [""; 0]);
    service.run("op exclude 1 n3");
    service.run("op watch 1");
    assert_eq!(service.log(), ["n1", "n2"]);
}

#[test]
#[ignore = "variant"]
fn a_health_result_from_before_the_step_does_not_count() {
    let service = Service::start(RARELY);
    std::fs::write(service.path("n3.down"), "").unwrap();
    service.run("op run rolling restart --settle 0s");
    // The node that is down may go first, since that takes no other.
    eventually("a step runs", || service.log().pop());
    service.shows("op show 1", "its health command fails");
    assert_eq!(service.log(), ["n3"]);
}

#[test]
fn a_version_that_keeps_crashing_stays_on_its_first_node() {
    let service = Service::start("health.interval = '100ms'");
    std::fs::write(service.path("crashes"), "").unwrap();
    service.run("op run rolling restart --settle 5s --wait-max 3s");
    // On a busy machine, the short wait may also end during the first roll call.
    eventually("a step runs", || {
        let first = service.log().pop();
        if first.is_none() {
            service.cluster.run(&["op", "resume", "1"]);
        }
        first
    });
    service.shows("op show 1", "is paused");
    assert_eq!(service.log(), ["n1"]);

    std::fs::remove_file(service.path("crashes")).unwrap();
    eventually("the others are done", || {
        service.cluster.run(&["op", "resume", "1"]);
        service.run("op show 1").contains("is done").then_some(())
    });
    assert_eq!(service.log(), NODES);
}

#[test]
#[ignore = "variant"]
fn a_primary_goes_last_and_only_after_it_has_stepped_down() {
    let service = Service::start(
        r#"role.run = ["sh", "-c", "grep -q $QUORATE_NODE primary && echo PRIMARY || echo secondary"]
role.step_down = ["sh", "-c", "test -e willing || { echo no successor; exit 1; }; echo n2 > primary; echo down >> log"]"#,
    );
    service.run("op run rolling restart --leaders-last --tries 1 --settle 0s");
    service.shows("op show 1", "`step_down` fails: no successor");
    assert_eq!(service.log(), ["n2", "n3"]);
    std::fs::write(service.path("willing"), "").unwrap();
    service.run("op retry 1");
    service.run("op watch 1");
    assert_eq!(service.log()[2..], ["down", "n1"]);

    eventually("the new role is known", || {
        let plan = service.run("op run rolling restart --on role=secondary --dry-run");
        (!plan.contains("n2")).then_some(())
    });
    service.run("op run rolling restart --leaders-last --no-drain --settle 0s");
    service.run("op watch 2");
    assert_eq!(service.log()[4..], ["n1", "n3", "n2"]);
}
