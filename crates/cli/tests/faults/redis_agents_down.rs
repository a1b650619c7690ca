//! A primary outlasts the agents for as long as its replicas acknowledge its stream.

use std::time::Duration;

use rustix::process::Signal;

use crate::support::eventually;
use crate::support::redis_set::{Set, has_redis};

fn field(set: &Set, n: usize, name: &str) -> i64 {
    let info = set.redis(n, &["info", "quorate"]);
    let value = info.lines().find_map(|line| line.strip_prefix(name));
    value.unwrap()[1..].parse().unwrap()
}

/// Writes until links have extended the fence beyond anything that an agent has ordered.
fn outlast_ttl(set: &Set, n: usize) {
    let start: i64 = set.redis(n, &["quorate.fence", "-1"]).parse().unwrap();
    eventually("links keep the fence open", || {
        assert_eq!(set.redis(n, &["set", "k", "1"]), "OK");
        (field(set, n, "quorate_linked_until") > start + 5_000_000_000).then_some(())
    });
}

#[test]
fn writes_go_on_without_any_agent_until_no_member_is_attached() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(4);
    set.wait_linked();
    (0..3).for_each(|n| set.nodes[n].agent = None);
    set.start_redis(3);
    let port = set.nodes[0].port.to_string();
    set.redis(3, &["replicaof", "127.0.0.1", &port]);
    set.redis(1, &["replicaof", "127.0.0.1", "0"]);
    outlast_ttl(&set, 0);
    set.write(0, "stranger");
    set.redis(2, &["replicaof", "127.0.0.1", "0"]);
    eventually("a stranger keeps no fence open", || {
        let reply = set.redis(0, &["set", "k", "2"]);
        reply.starts_with("READONLY").then_some(())
    });
}

#[test]
#[ignore = "variant"]
fn primary_without_its_agent_is_named_and_is_replaced_only_when_it_fails() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    set.wait_linked();
    set.nodes[0].agent = None;
    outlast_ttl(&set, 0);
    assert_eq!(set.wait_primary(usize::MAX), 0);
    set.write(0, "last");
    set.nodes[0].redis = None;
    assert_eq!(set.redis(set.wait_primary(0), &["get", "last"]), "1");
}

#[test]
#[ignore = "variant"]
fn agents_that_stop_together_or_one_by_one_leave_a_primary() {
    // Without a gap, each agent has ended before the next is stopped. The short ones meet a handover.
    let together = [0, 40, 100].map(|gap_ms| ([0, 1, 2], Some(gap_ms)));
    for (order, gap_ms) in together
        .into_iter()
        .chain([([0, 1, 2], None), ([2, 0, 1], None)])
    {
        if !has_redis() {
            return;
        }
        let mut set = Set::started(3);
        set.wait_linked();
        let mut agents = order.map(|n| set.nodes[n].agent.take().unwrap());
        for agent in &mut agents {
            agent.signal(Signal::TERM);
            match gap_ms {
                Some(gap_ms) => std::thread::sleep(Duration::from_millis(gap_ms)),
                None => _ = agent.wait(),
            }
        }
        for agent in &mut agents {
            agent.wait();
        }
        let primary = (0..3).find(|n| set.redis(*n, &["role"]).starts_with("master"));
        outlast_ttl(&set, primary.unwrap());
        (0..3).for_each(|n| set.spawn_agent(n));
        assert_eq!(set.redis(set.wait_well(), &["get", "k"]), "1");
    }
}

#[test]
#[ignore = "variant"]
fn agent_that_starts_without_the_servers_leaves_its_primary_serving() {
    if !has_redis() {
        return;
    }
    let mut set = Set::started(3);
    set.wait_linked();
    set.cluster.kill_server(0);
    (0..3).for_each(|n| set.nodes[n].agent = None);
    set.spawn_agent(0);
    outlast_ttl(&set, 0);
    assert_eq!(set.wait_primary(usize::MAX), 0);
}
