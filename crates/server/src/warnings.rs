//! This server's own problems, and those that it sees of the other servers.

pub(crate) mod links;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_coord::FEATURE_LEVEL_MIN;
use quorate_replica::{PlannerFault, Status};
use quorate_types::LogIndex;
use quorate_wire::api::Warning;

use crate::audit::AuditView;
use crate::peer::{Introduction, Peers};
use crate::replica::ReplicaHandle;
use crate::threads::laggard::too_far_behind;
use crate::tls::Ports;
use crate::upkeep;
use crate::witness;
use crate::zookeeper::ZooKeeperPort;

/// How long damage on the disk is named, even if it was repaired.
const DAMAGE_SHOWN: Duration = Duration::from_hours(24);
/// How long a full port is named after a connection last found it so.
const FULL_PORT_SHOWN: Duration = Duration::from_secs(10);

pub(crate) struct ServerWarnings {
    pub(crate) replica: Arc<ReplicaHandle>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) introduction: Arc<Introduction>,
    pub(crate) certificates: Ports,
    pub(crate) audit: AuditView,
    pub(crate) zookeeper: Option<Arc<ZooKeeperPort>>,
    /// The end of the log in each of the last seconds.
    pub(crate) log_ends: Mutex<[LogIndex; 4]>,
}

impl ServerWarnings {
    /// The problems of this server.
    pub(crate) fn of_server(&self, status: &Status) -> Vec<Warning> {
        let no_traces = "it cannot export traces; its log says why";
        let differs = "its state differs from another server's; see docs/reference/server.md#states-that-differ";
        let rots = "it has found damaged data on its disk, which may be failing; see docs/reference/server.md#rot";
        let damaged_at = self.replica.metrics.scrub_damaged_at.load_full();
        let full = "its client port is full, so it closes new connections; raise its limit of open files, or of memory";
        let full_at = self.replica.metrics.http_full_at.load_full();
        let known = Arc::clone(&self.replica.membership.borrow());
        let warnings = [
            (status.state_differs).then(|| Warning::new("state_differs", differs.to_owned())),
            (damaged_at.filter(|it| it.elapsed() < DAMAGE_SHOWN))
                .map(|_| Warning::new("disk_damaged", rots.to_owned())),
            self.of_level(status),
            status.planner_fault.map(of_planner),
            self.replica
                .calls
                .admission
                .overload()
                .map(|why| Warning::new("overloaded", format!("it is overloaded: {why}"))),
            self.peers.memory.ledger().shortage().map(|why| {
                Warning::new(
                    "memory_short",
                    format!("it refuses some writes: {why}; see docs/guides/memory.md"),
                )
            }),
            (full_at.filter(|it| it.elapsed() < FULL_PORT_SHOWN))
                .map(|_| Warning::new("port_full", full.to_owned())),
            (self.introduction.probation.describe()).map(|it| Warning::new("not_founded", it)),
            (self.introduction.is_survivor())
                .then(|| Warning::new("majority_lost", crate::peer::SURVIVOR.to_owned())),
            (self.peers.last_refusal.describe()).map(|it| Warning::new("peer_refused", it)),
            (self
                .introduction
                .tls_rollout
                .describe(self.replica.own, &known))
            .map(|it| Warning::new("peer_tls_pending", it)),
            self.audit.is_damaged.borrow().then(of_audit_damage),
            self.replica
                .calls
                .traces
                .is_failing()
                .then(|| Warning::new("trace_export_fails", no_traces.to_owned())),
        ];
        let links = self.of_links(status);
        let warnings = warnings.into_iter().flatten().chain(links);
        warnings.chain(self.of_zookeeper()).collect()
    }

    /// A leader of this release raises the level at once, so only an older one keeps it this low.
    fn of_level(&self, status: &Status) -> Option<Warning> {
        let state = &self.replica.version().state;
        let (level, applied) = (state.feature_level(), state.applied().0);
        let is_current = status.leader.is_some() && applied >= status.commit;
        let has_state = witness::refusal(&self.replica).is_none();
        (level < FEATURE_LEVEL_MIN && is_current && has_state).then(|| {
            let message = format!(
                "it serves no client, because the cluster is at feature level {level}; see docs/guides/upgrading.md#older-clusters"
            );
            Warning::new("level_too_low", message)
        })
    }

    fn of_zookeeper(&self) -> Vec<Warning> {
        let Some(port) = &self.zookeeper else {
            return Vec::new();
        };
        let full = "its quota is used up, so ZooKeeper's clients cannot add data: delete znodes, compact the key space, or raise `quota_backend_bytes`";
        let state = &self.replica.version().state;
        let warnings = [
            (state.tree().is_incomplete()).then(|| {
                let message = quorate_coord::Rejection::TreeIncomplete.to_string();
                Warning::new("zookeeper_incomplete", message)
            }),
            port.is_full(state)
                .then(|| Warning::new("zookeeper_full", full.to_owned())),
            port.recent_refusal().map(|(age, why)| {
                let age = age.as_secs();
                let message = format!("{age} s ago it turned away a ZooKeeper client at {why}");
                Warning::new("zookeeper_refused", message)
            }),
        ];
        warnings.into_iter().flatten().collect()
    }

    /// Like [`of_server`](Self::of_server), with the problems that `quorate status` takes from the
    /// status itself.
    pub(crate) fn for_console(&self, status: &Status) -> Vec<Warning> {
        let mut warnings = self.of_server(status);
        for port in self.certificates.all() {
            if let Some(left) = upkeep::left(port).filter(|it| *it < upkeep::EXPIRY_NEAR) {
                let when = match left.as_secs() {
                    0 => "has expired".to_owned(),
                    seconds => format!("expires in {} days", seconds / (24 * 3_600)),
                };
                let message = format!("its {} certificate {when}: replace the file", port.name);
                warnings.push(Warning::new("certificate_ends", message));
            }
        }
        warnings.extend(too_far_behind(status.laggard).map(|it| {
            let (entries, id) = (it.entries, it.id);
            let message =
                format!("witnesses keep {entries} entries for server {id}; see `quorate status`");
            Warning::new("witnesses_keep_log", message)
        }));
        warnings
    }
}

fn of_planner(fault: PlannerFault) -> Warning {
    let (code, what, way_out) = match fault {
        PlannerFault::Failed => (
            "planner_fails",
            "its planner panics".to_owned(),
            "its log has the cause",
        ),
        PlannerFault::Stuck(lasts) => (
            "planner_stuck",
            format!("its planner has not finished for {} s", lasts.as_secs()),
            "restart it",
        ),
    };
    Warning::new(
        code,
        format!("{what}, so shard moves and operations wait; {way_out}"),
    )
}

fn of_audit_damage() -> Warning {
    let message = "its audit log is damaged or incomplete, and no other server has repaired it; see docs/guides/audit.md#damage";
    Warning::new("audit_damaged", message.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn planner_faults_have_the_documented_codes() {
        assert_eq!(of_planner(PlannerFault::Failed).code, "planner_fails");
        let stuck = of_planner(PlannerFault::Stuck(Duration::from_secs(42)));
        assert_eq!(stuck.code, "planner_stuck");
        assert!(stuck.message.contains("42 s"), "{stuck:?}");
    }
}
