//! What the agents of managed databases have lately told this server. None of it is replicated.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use quorate_types::{GroupName, NodeName};
use quorate_wire::api::ReplicaLag;

use crate::lock;

/// Three of an agent's intervals.
const KEPT: Duration = Duration::from_secs(7);

/// The last report of each agent of a shard, with its arrival.
type ByAgent = BTreeMap<NodeName, (Instant, Vec<ReplicaLag>)>;

#[derive(Default)]
pub(crate) struct DatabaseReports(Mutex<BTreeMap<GroupName, ByAgent>>);

impl DatabaseReports {
    /// The newest report of a primary's agent, or else of any. One that is cut off from its peers
    /// calls them all down.
    pub(crate) fn of(&self, shard: &GroupName) -> Option<Vec<ReplicaLag>> {
        let reports = lock(&self.0);
        let fresh = (reports.get(shard)?.values()).filter(|(at, _)| at.elapsed() < KEPT);
        let best = fresh.max_by_key(|(at, replicas)| (replicas[0].role == "primary", *at));
        Some(best?.1.clone())
    }

    pub(crate) fn note(&self, shard: GroupName, replicas: Vec<ReplicaLag>) {
        let Some(reporter) = replicas.first().map(|own| own.node.clone()) else {
            return;
        };
        let mut reports = lock(&self.0);
        let by_agent = reports.entry(shard).or_default();
        if (by_agent.insert(reporter, (Instant::now(), replicas))).is_none() {
            reports.retain(|_, by_agent| {
                by_agent.retain(|_, (at, _)| at.elapsed() < KEPT);
                !by_agent.is_empty()
            });
        }
    }
}
