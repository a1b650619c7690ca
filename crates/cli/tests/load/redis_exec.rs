//! The driver `exec`, with Redis in the part of any other database.

use crate::support::redis_set::has_redis;
use crate::support::{eventually, redis_exec};

#[test]
fn commands_switch_a_database_and_replace_its_dead_primary() {
    if !has_redis() {
        return;
    }
    let mut set = redis_exec::prepare();
    set.create();
    set.write(set.wait_well(), "first");
    set.run(&["switch", "db", "--to", "n2"]).ok();
    assert_eq!(set.wait_well(), 2);
    set.write(2, "second");
    set.nodes[2].redis = None;
    assert_eq!(
        set.redis(set.wait_primary(2), &["exists", "first", "second"]),
        "2"
    );
    set.start_redis(2);
    set.wait_well();
    assert_eq!(set.redis(2, &["exists", "first", "second"]), "2");
    // Its check hangs, but the database would go on taking writes.
    let primary = set.wait_well();
    set.redis(primary, &["acl", "setuser", "default", "-psync", "-sync"]);
    set.redis(primary, &["client", "kill", "type", "replica"]);
    assert_eq!(set.redis(primary, &["incr", "n"]), "1");
    std::fs::write(set.nodes[primary].home.join("hangs"), "").unwrap();
    set.wait_primary(primary);
    assert_ne!(set.redis(primary, &["set", "late", "1"]), "OK");
    // The write that it took alone goes through the commands.
    let home = &set.nodes[primary].home;
    std::fs::remove_file(home.join("hangs")).unwrap();
    eventually("the tail is merged", || {
        let listed = set.cluster.run(&["divergence", "list", "--all"]).out;
        let input = std::fs::read_to_string(home.join("merge.json")).ok()?;
        (listed.contains("resolved") && input.contains(r#""max":9.0"#)).then_some(())
    });
}
