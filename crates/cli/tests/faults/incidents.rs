//! During each incident, `status`, `redis status`, the console and the metrics behind the alerts
//! agree with what a client sees. Afterwards all say that it is healthy.

use rustix::process::Signal;
use serde_json::Value;

use crate::support::redis_set::{Set, has_redis, module};
use crate::support::{Process, eventually, get, http};

struct Site {
    set: Set,
    /// The contenders of the group `jobs`.
    nodes: [Option<Process>; 2],
}

struct Incident {
    /// In the list of problems.
    code: &'static str,
    /// Part of its line in `status`, and in the console.
    words: &'static str,
    /// Whether `redis status` must report it too.
    is_of_set: bool,
    /// Whether a client's write succeeds meanwhile.
    takes_writes: bool,
    /// Begins it, or with `false` ends it.
    plant: fn(&mut Site, bool),
}

fn freeze(process: Option<&Process>, is_on: bool) {
    (process.unwrap()).signal(if is_on { Signal::STOP } else { Signal::CONT });
}

impl Site {
    fn run(&self, words: &str) -> String {
        self.set.cluster.run(&Vec::from_iter(words.split(' '))).out
    }

    fn set_node(&mut self, n: usize, runs: bool) {
        self.nodes[n] = runs.then(|| {
            let words = format!("contend jobs --create --name w{n} --ttl 3s -- sleep 600");
            Process::spawn(&mut self.set.cluster.quorate(&Vec::from_iter(words.split(' '))))
        });
        if runs {
            eventually("it contends", || {
                self.run("why jobs")
                    .contains(&format!("w{n}"))
                    .then_some(())
            });
        }
    }

    fn configure_all(&self, setting: &str, value: &str) {
        for n in 0..3 {
            assert_eq!(self.set.redis(n, &["config", "set", setting, value]), "OK");
        }
    }

    fn pause(&self, is_on: bool) {
        (self
            .set
            .run(&[if is_on { "pause" } else { "resume" }, "db"]))
        .ok();
        eventually("the primary's agent knows", || {
            let answer =
                (self.set).cli(self.set.nodes[0].sentinel, &["sentinel", "ckquorum", "db"]);
            (answer.contains("pause") == is_on).then_some(())
        });
    }

    fn set_alarm(&self, is_on: bool) {
        let action = if is_on { "ACTIVATE" } else { "DEACTIVATE" };
        let body = format!(r#"{{"action":"{action}","memberID":99,"alarm":"NOSPACE"}}"#);
        let endpoint = self.set.cluster.endpoint(0);
        http(&endpoint, "POST /v3/maintenance/alarm", "", &body);
        let put = self.set.cluster.run(&["kv", "put", "probe", "1"]);
        assert_eq!(put.code != 0, is_on, "{put:?}");
    }

    fn console(&self) -> Value {
        let page = get(&self.set.cluster.endpoint(0), "/api/v1/overview");
        let json = page.find('{').map(|at| serde_json::from_str(&page[at..]));
        json.and_then(Result::ok).unwrap_or_default()
    }

    /// The codes that the alerts see.
    fn alerting(&self) -> Vec<String> {
        let text = get(&self.set.cluster.endpoint(0), "/metrics");
        let lines = text.lines().filter(|line| !line.ends_with(" 0"));
        let codes = lines.filter_map(|line| line.strip_prefix("quorate_problems{code=\""));
        codes
            .map(|rest| rest.split('"').next().unwrap().into())
            .collect()
    }

    fn await_incident(&self, incident: &Incident) {
        let Incident { code, words, .. } = *incident;
        eventually(&format!("status: {words}"), || {
            let status = self.run("status --timeout 2s");
            (!status.starts_with("healthy") && status.contains(words)).then_some(())
        });
        eventually(&format!("console: {code}"), || {
            let is_it = |warning: &Value| warning["code"] == code && warning["remedy"] != "";
            self.console()["warnings"]
                .as_array()?
                .iter()
                .any(is_it)
                .then_some(())
        });
        // The servers' own alerts go by the scrapes that fail.
        if !["server_down", "no_quorum"].contains(&code) {
            eventually(&format!("alert: {code}"), || {
                self.alerting().contains(&code.into()).then_some(())
            });
        }
        if incident.is_of_set {
            let said = self.run("redis status db");
            assert!(said.starts_with("needs attention"), "{words}: {said}");
        }
        let answer = self.set.redis(0, &["set", "probe", "1"]);
        assert_eq!(answer == "OK", incident.takes_writes, "{words}: {answer}");
    }

    fn await_health(&self, after: &str) {
        eventually(&format!("all is healthy after {after}"), || {
            let is_well = self.run("status --timeout 2s").starts_with("healthy")
                && self.run("redis status db").starts_with("healthy")
                && self.console()["warnings"] == Value::Array(Vec::new())
                && self.alerting().is_empty();
            is_well.then_some(())
        });
        assert_eq!(self.set.redis(0, &["set", "probe", "1"]), "OK");
    }
}

#[rustfmt::skip]
const INCIDENTS: [Incident; 13] = [
    Incident { code: "database_warning", words: "min-replicas-to-write", is_of_set: true, takes_writes: false,
        plant: |site, is_on| site.configure_all("min-replicas-to-write", if is_on { "3" } else { "0" }) },
    Incident { code: "database_warning", words: "maxmemory", is_of_set: true, takes_writes: false,
        plant: |site, is_on| site.configure_all("maxmemory", if is_on { "100kb" } else { "0" }) },
    Incident { code: "database_warning", words: "a power cut loses", is_of_set: true, takes_writes: true,
        plant: |site, is_on| site.configure_all("appendfsync", if is_on { "no" } else { "always" }) },
    Incident { code: "alarm", words: "puts are refused", is_of_set: false, takes_writes: true,
        plant: |site, is_on| site.set_alarm(is_on) },
    Incident { code: "database_paused", words: "is paused", is_of_set: true, takes_writes: true,
        plant: |site, is_on| site.pause(is_on) },
    Incident { code: "nodes_unhealthy", words: "n2.db is unhealthy", is_of_set: true, takes_writes: true,
        plant: |site, is_on| freeze(site.set.nodes[2].redis.as_ref(), is_on) },
    Incident { code: "agents_missing", words: "n1.db is out of reach", is_of_set: true, takes_writes: true,
        plant: |site, is_on| freeze(site.set.nodes[1].agent.as_ref(), is_on) },
    Incident { code: "node_down", words: "node w1 is down", is_of_set: false, takes_writes: true,
        plant: |site, is_on| site.set_node(1, !is_on) },
    Incident { code: "group_leaderless", words: "jobs has no leader", is_of_set: false, takes_writes: true,
        plant: |site, is_on| (0..2).rev().for_each(|n| site.set_node(n, !is_on)) },
    Incident { code: "server_drained", words: "is drained", is_of_set: false, takes_writes: true,
        plant: |site, is_on| drop(site.run(if is_on { "member drain s3" } else { "member undrain s3" })) },
    Incident { code: "server_down", words: "(s3) does not answer", is_of_set: false, takes_writes: true,
        plant: |site, is_on| freeze(Some(site.set.cluster.server(2)), is_on) },
    Incident { code: "primary_down", words: "the primary is down", is_of_set: true, takes_writes: false,
        plant: |site, is_on| {
            if is_on { site.pause(true); }
            freeze(site.set.nodes[0].redis.as_ref(), is_on);
            if !is_on {
                eventually("it serves", || site.run("redis status db").contains(" primary ").then_some(()));
                site.pause(false);
            }
        } },
    Incident { code: "no_quorum", words: "unavailable", is_of_set: false, takes_writes: true,
        plant: |site, is_on| (1..3).for_each(|n| freeze(Some(site.set.cluster.server(n)), is_on)) },
];

#[test]
fn every_view_agrees_with_the_clients_during_and_after_each_incident() {
    if !has_redis() {
        return;
    }
    let mut set = Set::prepare_with_servers(3, 3);
    set.is_strict = true;
    for (n, node) in set.nodes.iter().enumerate() {
        // The lower number keeps the primary where the probes go.
        let priority = if n == 0 { 1 } else { 100 };
        let durable = format!("appendonly yes\nappendfsync always\nreplica-priority {priority}");
        set.configure_redis(n, &(module() + &durable));
        set.configure_agent(n, "", &format!("redis.address = '127.0.0.1:{}'", node.port));
    }
    set.create();
    let mut site = Site {
        set,
        nodes: [None, None],
    };
    (0..2).for_each(|n| site.set_node(n, true));
    site.await_health("the start");
    for incident in &INCIDENTS {
        (incident.plant)(&mut site, true);
        site.await_incident(incident);
        (incident.plant)(&mut site, false);
        eventually("n0 is the primary", || {
            (site.set.wait_primary(usize::MAX) == 0).then_some(())
        });
        site.await_health(incident.words);
    }
}
