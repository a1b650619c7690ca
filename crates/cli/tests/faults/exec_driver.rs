//! What the agent owes to the commands of the driver `exec`.

use crate::support::redis_set::has_redis;
use crate::support::{eventually, redis_exec};

#[test]
fn follow_is_repeated_for_a_replica_that_passes_its_check_but_is_stuck() {
    if !has_redis() {
        return;
    }
    let mut set = redis_exec::prepare();
    set.create();
    let primary = set.wait_well();
    let stuck = (primary + 1) % 3;
    assert_eq!(set.redis(stuck, &["replicaof", "127.0.0.1", "0"]), "OK");
    assert_eq!(set.redis(primary, &["set", "missed", "1"]), "OK");
    eventually("it is reported", || {
        let status = set.run(&["status", "db"]).out;
        status.contains("not in sync").then_some(())
    });
    eventually("it follows again", || {
        (set.redis(stuck, &["get", "missed"]) == "1").then_some(())
    });
    assert_eq!(set.wait_well(), primary);
}
