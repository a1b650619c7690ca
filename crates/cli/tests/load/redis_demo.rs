//! `quorate demo redis`.

use serde_json::Value;

use crate::support::redis_set::has_redis;
use crate::support::{quorate, reserve_processes, run};

fn demo(flags: &[&str]) -> Vec<Value> {
    let said = run(quorate().args(["demo", "redis", "--json"]).args(flags));
    assert_eq!(said.code, 0, "{said:?}");
    serde_json::from_str(&said.out).unwrap()
}

#[test]
fn demo_sees_sentinel_lose_what_quorate_keeps() {
    reserve_processes(9);
    if has_redis() {
        let runs = demo(&["--events", "restarted-empty,switch"]);
        assert!(runs[0]["lost_confirmed"].as_u64() > Some(0), "{runs:?}");
        assert!(runs[3]["two_primaries_s"].as_f64() > Some(0.0), "{runs:?}");
        assert_eq!(
            (&runs[5]["manager"], &runs[5]["lost"]),
            (&"quorate".into(), &0.into())
        );
    }
}

#[test]
fn primary_that_reaches_only_the_servers_is_replaced() {
    reserve_processes(9);
    if has_redis() {
        let runs = demo(&["--events", "cut-from-replicas", "--without-sentinel"]);
        assert_eq!(runs[0]["lost_confirmed"], 0, "{runs:?}");
    }
}

#[test]
fn demo_says_how_to_install_redis() {
    reserve_processes(9);
    let said = run(quorate().args(["demo", "redis", "--redis-server", "no-such-redis"]));
    said.fails(2, "no-such-redis");
    said.hints("apt install redis-server");
}

#[test]
fn random_faults_lose_no_confirmed_write_and_switches_none() {
    reserve_processes(9);
    if has_redis() {
        for flags in [
            &["--faults", "15"][..],
            &["--faults", "10", "--without-files"],
        ] {
            assert!(demo(flags)[0]["writes"].as_u64() > Some(0));
        }
        let run = &demo(&["--switches", "10"])[0];
        assert_eq!(
            (&run["lost"], &run["switches"]["full_syncs"]),
            (&0.into(), &0.into())
        );
    }
}

#[test]
fn merges_that_a_failover_interrupts_keep_the_books() {
    reserve_processes(9);
    if has_redis() {
        let said = run(quorate().args(["demo", "redis", "--partitions", "2"]));
        assert!(
            said.code == 0 && said.out.contains("2 partitions"),
            "{said:?}"
        );
    }
}
