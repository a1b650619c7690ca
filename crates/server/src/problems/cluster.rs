//! The problems of the cluster itself.

use quorate_coord::Overload;
use quorate_types::ClusterMode;

use super::{Lister, Subject};

/// As in the alert `QuorateKeySpaceFills`.
const QUOTA_PERCENT_MAX: u64 = 80;

/// Why the mode is what it is: a pin first, then each overloaded server.
pub(crate) fn overload_reasons(overload: &Overload) -> Vec<String> {
    let pin = (overload.pin.iter()).map(|(_, by)| format!("{:?} has pinned it", by.as_str()));
    let reports = (overload.reports.iter())
        .map(|(server, report)| format!("server {server} is overloaded: {}", report.why));
    pin.chain(reports).collect()
}

impl Lister<'_> {
    /// What keeps the cluster from serving some calls at all.
    pub(super) fn add_stops(&mut self) {
        for (kind, member) in self.state().alarms() {
            let (name, member) = (crate::etcd::alarm_name(kind), member.0);
            let what = format!("member {member} has raised {name}, so puts are refused");
            self.add(
                "alarm",
                Subject::Cluster,
                what,
                "see docs/guides/key-space.md",
            );
        }
        let granting_from = self.state().groups().granting_from();
        if let Some(left_ms @ 1..) = self.version.ms_until(granting_from) {
            let left = left_ms.div_ceil(1_000);
            let what =
                format!("after a restore, groups and locks get no holder for about {left} s");
            let remedy = "see docs/guides/snapshots.md#restore";
            self.add("restore_wait", Subject::Cluster, what, remedy);
        }
    }

    /// What will stop it later, or holds background work up.
    pub(super) fn add_conditions(&mut self) {
        let overload = self.state().overload();
        let of_mode = match (overload.mode(), &overload.pin) {
            (ClusterMode::Normal, None) => None,
            (ClusterMode::Normal, Some(_)) => Some(("mode_pinned", "the mode stays normal")),
            _ => Some((
                "degraded",
                "the cluster is degraded, so rebalancing and operations wait",
            )),
        };
        if let Some((code, what)) = of_mode {
            let what = format!("{what}: {}", overload_reasons(overload).swap_remove(0));
            self.add(code, Subject::Cluster, what, "see `quorate overload`");
        }
        if let Some(quota) = self.sources.history.quota_bytes
            && let percent @ QUOTA_PERCENT_MAX.. = self.state().data_bytes() / (quota / 100).max(1)
        {
            let what = format!("keys and znodes have {percent} % of the quota");
            let remedy = "see `quorate advise`";
            self.add("key_space_fills", Subject::Cluster, what, remedy);
        }
        let known = self.sources.replica.membership.borrow().clone();
        for (id, member) in known.members().iter().filter(|(_, member)| member.drained) {
            let what = format!("server {id} ({}) is drained", member.name);
            let remedy = format!("`quorate member undrain {id}` lets it lead again");
            self.add("server_drained", Subject::Cluster, what, remedy);
        }
    }
}
