//! The Sentinel port beside a real Sentinel, through the same faults.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use serde_json::Value;

use crate::support::redis_set::{Set, has_redis};
use crate::support::{Process, eventually, reserve_processes};

/// Their values are about Sentinel's own connections and elections, or are ids and offsets
/// (docs/reference/redis.md#the-sentinel-port).
const OWN_VALUES: [&str; 17] = [
    "config-epoch",
    "failover-timeout",
    "info-refresh",
    "last-hello-message",
    "last-ok-ping-reply",
    "last-ping-reply",
    "last-ping-sent",
    "link-pending-commands",
    "link-refcount",
    "master-link-down-time",
    "parallel-syncs",
    "role-reported-time",
    "runid",
    "s-down-time",
    "slave-repl-offset",
    "voted-leader",
    "voted-leader-epoch",
];
/// A dead replica's agent says nothing of its link, and Sentinel keeps its last words.
const OWN_IF_DOWN: [&str; 5] = [
    "master-host",
    "master-link-status",
    "master-port",
    "role-reported",
    "slave-priority",
];
/// The other events are steps of Sentinel's own election and reconfiguration.
const CHANNELS: [&str; 5] = ["+odown", "+sdown", "+slave", "+switch-master", "-sdown"];

type Fields = BTreeMap<String, String>;

fn start_sentinels() -> Set {
    let mut set = Set::prepare(3);
    let first = set.nodes[0].port;
    for n in 0..3 {
        let follows = format!("replicaof 127.0.0.1 {first}");
        set.configure_redis(n, if n > 0 { &follows } else { "" });
        set.start_redis(n);
    }
    eventually("both replicate", || {
        let info = set.redis(0, &["info", "replication"]);
        (info.matches("state=online").count() == 2).then_some(())
    });
    for node in &mut set.nodes {
        let text = format!(
            "bind 127.0.0.1\nport {}\nlogfile sentinel.log\nsentinel monitor db 127.0.0.1 {first} 2\n\
             sentinel down-after-milliseconds db 2000\nsentinel failover-timeout db 3000\n",
            node.sentinel
        );
        std::fs::write(node.home.join("sentinel.conf"), text).unwrap();
        let mut sentinel = Command::new("redis-server");
        sentinel.args(["sentinel.conf", "--sentinel"]);
        node.agent = Some(Process::spawn(sentinel.current_dir(&node.home)));
    }
    set
}

/// Puts the same words in place of each set's own ports.
fn without_ports(set: &Set, primary: usize, text: &str) -> String {
    let mut text = text.to_owned();
    for (n, node) in set.nodes.iter().enumerate() {
        let name = match n {
            0 => "FIRST",
            _ if n == primary => "SECOND",
            _ => "OTHER",
        };
        text = text.replace(&node.port.to_string(), name);
        text = text.replace(&node.sentinel.to_string(), "PORT");
    }
    text
}

/// The primary, the replicas and the other managers, as the last node's port lists them.
fn instances(set: &Set, primary: usize) -> Vec<Fields> {
    let mut all = Vec::new();
    for words in [&["masters"][..], &["replicas", "db"], &["sentinels", "db"]] {
        let words = [&["--json", "sentinel"], words].concat();
        let reply = set.cli(set.nodes[2].sentinel, &words);
        let listed: Vec<BTreeMap<String, Value>> = serde_json::from_str(&reply).unwrap_or_default();
        for fields in listed {
            let (is_down, flags) = (fields.contains_key("s-down-time"), fields["flags"].clone());
            let shown = |(name, value): (String, Value)| {
                let is_own = OWN_VALUES.contains(&&*name)
                    || is_down && OWN_IF_DOWN.contains(&&*name)
                    || name == "name" && flags == "sentinel";
                let value = without_ports(set, primary, value.as_str().unwrap());
                (name, if is_own { String::new() } else { value })
            };
            all.push(fields.into_iter().map(shown).collect());
        }
    }
    all.sort();
    all
}

fn subscribe(set: &Set) -> Process {
    let (node, mut client) = (&set.nodes[2], Command::new("redis-cli"));
    let path = node.home.join("events");
    client.args(["-p", &node.sentinel.to_string(), "--csv"]);
    client.args(["psubscribe", "[-+]?*"]);
    let subscriber = Process::spawn(client.stdout(std::fs::File::create(&path).unwrap()));
    eventually("it has subscribed", || {
        let heard = std::fs::read_to_string(&path).unwrap();
        heard.contains("psubscribe").then_some(())
    });
    subscriber
}

/// Each event on `CHANNELS`, without the count of votes.
fn events(set: &Set, primary: usize) -> BTreeSet<String> {
    let heard = std::fs::read_to_string(set.nodes[2].home.join("events")).unwrap();
    let event = |line: &str| {
        let words: Vec<_> = line.split(',').map(|it| it.trim_matches('"')).collect();
        let (channel, text) = (words.get(2)?, words.get(3)?.split(" #").next()?);
        let event = without_ports(set, primary, &format!("{channel} {text}"));
        CHANNELS.contains(channel).then_some(event)
    };
    heard.lines().filter_map(event).collect()
}

#[track_caller]
fn await_same_instances(sets: &[Set; 2], primaries: [usize; 2]) {
    eventually("both list the same", || {
        let [ours, theirs] = [0, 1].map(|at| instances(&sets[at], primaries[at]));
        if ours != theirs {
            println!("ours:   {ours:?}\ntheirs: {theirs:?}");
        }
        (ours == theirs && ours.len() == 5).then_some(())
    });
}

#[test]
fn replies_and_events_are_those_of_sentinel() {
    if !has_redis() {
        return;
    }
    reserve_processes(16);
    let mut sets = [Set::started(3), start_sentinels()];
    await_same_instances(&sets, [0, 0]);
    let _subscribers = sets.each_ref().map(subscribe);
    sets.iter_mut().for_each(|set| set.nodes[0].redis = None);
    let primaries = sets.each_ref().map(|set| set.wait_primary(0));
    await_same_instances(&sets, primaries);
    sets.iter_mut().for_each(|set| set.start_redis(0));
    eventually("we have sent all that Sentinel has", || {
        let [ours, theirs] = [0, 1].map(|at| events(&sets[at], primaries[at]));
        let is_over = theirs.iter().any(|it| it.starts_with("-sdown slave"));
        // An agent may hear of the successor before it hears that the primary is down.
        let mut missing = theirs
            .difference(&ours)
            .filter(|it| !it.contains("down master"));
        let missing = missing
            .next()
            .inspect(|it| println!("{it} is not in {ours:?}"));
        (is_over && missing.is_none()).then_some(())
    });
}
