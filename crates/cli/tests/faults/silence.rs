//! Sessions of dead nodes end in time, even if the cluster changes its leader every two seconds,
//! which is less than their TTL.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use quorate_client::{Client, ClientOptions};
use rustix::process::Signal;

use crate::support::Cluster;
use crate::support::nodes::fleet;

const TTL: Duration = Duration::from_secs(4);
/// How much a change of leaders may add (docs/reference/guarantees.md, 9).
const LATE_MAX: Duration = Duration::from_secs(3);
const EVERY: Duration = Duration::from_secs(2);

/// How much an overloaded machine may add. No other test has bounds this tight.
const BUSY_MAX: Duration = Duration::from_secs(3);

/// Keeps moving the leadership, and counts the terms it has seen.
async fn change_leaders(client: Client, stop: Arc<AtomicBool>) -> usize {
    let mut terms = BTreeSet::new();
    while !stop.load(Ordering::Relaxed) {
        let began = Instant::now();
        // Refused while another transfer is in progress.
        let _ = client.transfer_leader(None).await;
        if let Ok(status) = client.status().await {
            terms.insert(status.term);
        }
        tokio::time::sleep(EVERY.saturating_sub(began.elapsed())).await;
    }
    terms.len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_of_killed_nodes_and_leases_end_though_the_leader_changes_every_two_seconds() {
    let cluster = tokio::task::block_in_place(Cluster::start_timed);
    let ttl_ms = u64::try_from(TTL.as_millis()).unwrap();
    let nodes = tokio::task::block_in_place(|| fleet(&cluster, 3, 3, ttl_ms));
    let options = ClientOptions {
        timeout: Duration::from_secs(20),
        ..ClientOptions::default()
    };
    let client = Client::lazy(cluster.endpoints(), options).unwrap();
    let kv = client.kv();
    let stop = Arc::new(AtomicBool::new(false));
    let changing = tokio::spawn(change_leaders(client.clone(), Arc::clone(&stop)));

    // Deaths and leases at all distances from the changes of leader.
    let (mut died, mut granted) = (BTreeMap::new(), BTreeMap::new());
    for node in &nodes {
        tokio::time::sleep(Duration::from_millis(1_300)).await;
        node.process.signal(Signal::KILL);
        died.insert(node.name.clone(), Instant::now());
        // Retry after any error. If an earlier grant was applied after all, that lease ends, too.
        let lease = loop {
            if let Ok((lease, _)) = kv.grant_lease(0, 4).await {
                break lease;
            }
        };
        granted.insert(lease, Instant::now());
    }
    let mut late = Vec::new();
    while !(died.is_empty() && granted.is_empty()) {
        let live = client.list_nodes().await.unwrap().nodes;
        let leases = kv.leases().await.unwrap();
        let seen = Instant::now();
        let is_over = |name: &String| {
            let found = live.iter().find(|node| node.spec.name.as_str() == name);
            found.is_none_or(|node| node.session.is_none())
        };
        let over = died.extract_if(.., |name, _| is_over(name));
        late.extend(over.map(|(name, at)| (name, seen - at)));
        let over = granted.extract_if(.., |lease, _| !leases.contains(lease));
        late.extend(over.map(|(lease, at)| (format!("lease {lease}"), seen - at)));
        let oldest = died.values().chain(granted.values()).min();
        if let Some(oldest) = oldest {
            assert!(
                seen - *oldest < TTL * 4,
                "they never end: {died:?} {granted:?}, ended {late:?}"
            );
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    stop.store(true, Ordering::Relaxed);
    let changes = changing.await.unwrap();
    println!("ended after {late:?}, through {changes} terms");
    assert!(changes >= 2, "the leader never changed");
    for (what, after) in late {
        assert!(
            after <= TTL + LATE_MAX + BUSY_MAX,
            "{what} ended {after:?} after its death, with a TTL of {TTL:?}"
        );
        // The last keep-alive may have been a third of a TTL old when the node died.
        assert!(
            after >= TTL * 6 / 10,
            "{what} ended after {after:?} already"
        );
    }
}
