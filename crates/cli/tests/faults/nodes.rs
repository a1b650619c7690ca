//! Nodes that are frozen, transferred and drained never lead a group together.

use rustix::process::Signal;

use crate::support::nodes::{check_records, fleet, led_by, tenures};
use crate::support::{Cluster, eventually};

#[test]
fn a_holder_that_was_stopped_past_its_ttl_answers_no_first_and_another_leads() {
    let cluster = Cluster::single();
    let mut nodes = fleet(&cluster, 2, 10, 1_000);
    let stopped = &mut nodes[0];
    stopped.tell("check 4");
    let checked = stopped.answer();
    assert_eq!(checked.len(), 1 + 4, "{checked:?}");
    stopped.process.signal(Signal::STOP);
    eventually("the other leads all", || {
        (led_by(&cluster).get("n2").map(Vec::len) == Some(10)).then_some(())
    });
    // The order waits in the pipe, and is the first thing that the node reads after the pause.
    stopped.tell("act");
    stopped.process.signal(Signal::CONT);
    let acted = stopped.answer();
    assert_eq!(
        (acted[0].as_str(), acted[1].as_str()),
        ("acted", "0"),
        "a check was true after the lease had passed on: {acted:?}"
    );
    // It acted on its old checks, and nothing fenced it here. This is what tokens are for.
    assert_eq!(acted[2], "4");
    eventually("it leads again, under a new session", || {
        led_by(&cluster).contains_key("n1").then_some(())
    });
    check_records(&nodes);
}

#[test]
fn transfers_and_a_drain_under_load_never_have_two_holders_and_print_the_gap() {
    let cluster = Cluster::start();
    let nodes = fleet(&cluster, 3, 60, 10_000);
    for n in 0..10 {
        let group = format!("g/{:04}", n * 6);
        let to = format!("n{}", n % 3 + 1);
        let holder = tenures(&cluster)
            .into_iter()
            .find(|(name, ..)| *name == group)
            .unwrap()
            .1;
        if holder == to {
            continue;
        }
        let mut transfer = vec!["group", "transfer", &group, "--to", &to];
        if n % 4 == 3 {
            transfer.extend(["--force", "--yes"]);
        }
        let said = cluster.run(&transfer).ok();
        assert!(
            said.contains(&format!("{holder} -> {to}")) && said.contains("without a holder for"),
            "{said}"
        );
    }
    let held = led_by(&cluster)[&nodes[1].name].len();
    let said = cluster
        .run(&["node", "drain", "n2", "--timeout", "20s"])
        .ok();
    assert!(
        said.contains("`n2` is drained") && said.contains("(median)") && said.contains("(maximum)"),
        "{said}"
    );
    assert!(held > 0 && !led_by(&cluster).contains_key("n2"));
    let status = cluster.run(&["status"]).ok();
    assert!(status.contains("n2 (draining, 0 groups left)"), "{status}");
    cluster.run(&["node", "uncordon", "n2"]).ok();
    eventually("it is given leaderships again", || {
        cluster.run(&["group", "rebalance"]).ok();
        led_by(&cluster).contains_key("n2").then_some(())
    });
    assert!(check_records(&nodes) > 60);
}
