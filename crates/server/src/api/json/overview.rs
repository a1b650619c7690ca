//! Is anything wrong? The counts cover only what the caller may see.

use quorate_replica::Status;
use quorate_types::Phase;
use quorate_wire::api::Warning;
use serde_json::{Value, json};

use super::outages::newest_rows;
use super::{Answer, Ask};
use crate::api::{overload, shards, warnings};
use crate::operation_watch::OperationHealth;
use crate::warnings::links;

/// As in the alert `QuorateKeySpaceFills`.
const QUOTA_PERCENT_MAX: u64 = 80;

impl Ask {
    fn quorum(&self, status: &Status) -> Value {
        json!({
            "has_leader": status.leader.is_some(),
            "can_commit": status.leader.is_some() && !self.are_commits_stalled(status),
            "term": status.term,
        })
    }

    /// How many groups there are, and how many of them have no leader.
    fn group_counts(&self) -> (usize, usize) {
        let state = &self.version.state;
        if self.allow("").is_ok() {
            let unled = Phase::ALL.into_iter().filter(|phase| !phase.is_believed());
            return (
                state.groups().count(),
                unled.map(|it| state.groups().count_in(it)).sum(),
            );
        }
        let prefixes = self.visible_prefixes("");
        let groups = prefixes
            .iter()
            .flat_map(|it| state.groups().with_prefix(it));
        groups.fold((0, 0), |(all, unled), group| {
            (all + 1, unled + usize::from(!group.phase.is_believed()))
        })
    }

    fn are_commits_stalled(&self, status: &Status) -> bool {
        status.commit < self.api.warnings.old_log_end().min(status.last)
    }

    fn replication_warnings(&self, status: &Status) -> Vec<Warning> {
        let stuck = "writes and failovers have waited over 3 s for a commit";
        let mut all = Vec::from_iter(
            self.are_commits_stalled(status)
                .then(|| Warning::new("commits_stalled", stuck.to_owned())),
        );
        let known = self.api.replica.membership.borrow().clone();
        for (id, member) in known.members() {
            let own = (*id == status.id && status.disk_stalled.is_some()).then(links::disk_stalled);
            for mut warning in self.api.warnings.reported_by(*id).chain(own) {
                warning.message = format!("server {}: {}", member.name, warning.message);
                all.push(warning);
            }
        }
        all
    }

    /// For a caller who may not see all agents: the nodes that are down in its own groups.
    fn unhealthy_team_nodes(&self) -> Option<Warning> {
        let state = &self.version.state;
        let down = state
            .agents()
            .known()
            .map(|it| it.0)
            .filter(|it| state.nodes().outage_of(it).is_some() && self.may_inspect(it));
        let names = Vec::from_iter(down.take(10).map(|it| it.as_str()));
        let message = format!(
            "these nodes are unhealthy, or lack their agent: {}",
            names.join(", ")
        );
        (!names.is_empty()).then(|| Warning::new("nodes_unhealthy", message))
    }

    fn paused_databases(&self) -> impl Iterator<Item = Warning> {
        let state = &self.version.state;
        let paused = warnings::first_shards(state).filter(|(set, group)| {
            state.shards().options_of(group).is_paused
                && shards::may_view_set(state, &self.caller, set)
        });
        paused.take(10).map(|(set, _)| {
            let message = format!("set {set} is paused, so a primary that fails is not replaced; see `quorate redis status {set}`");
            Warning::new("database_paused", message)
        })
    }

    fn filling_key_space(&self) -> Option<Warning> {
        let quota = self.api.history.quota_bytes?;
        let percent = self.version.state.data_bytes() / (quota / 100).max(1);
        let message =
            format!("keys and znodes have {percent} % of the quota; see `quorate advise`");
        (percent >= QUOTA_PERCENT_MAX).then(|| Warning::new("key_space_fills", message))
    }

    fn warnings(&self, status: &Status, operations: Option<OperationHealth>) -> Vec<Warning> {
        let mut all = self.api.warnings.for_console(status);
        for warning in &mut all {
            warning.message = format!("server {}: {}", self.api.replica.name, warning.message);
        }
        all.extend(self.replication_warnings(status));
        if operations.is_none() {
            all.extend(self.unhealthy_team_nodes());
        }
        let draining = self.version.state.sessions().nodes().filter(|it| {
            it.admission == quorate_types::NodeAdmission::Draining && it.load.tenures > 0
        });
        all.extend(draining.take(10).map(|it| {
            Warning::new(
                "node_draining",
                format!("node {} is being drained, and still leads", it.spec.name),
            )
        }));
        all.extend(warnings::of_failed_leaders(
            &self.version.state,
            &self.caller,
        ));
        all.extend(self.paused_databases());
        all.extend(warnings::of_recoveries(&self.version, |set| {
            shards::may_view_set(&self.version.state, &self.caller, set)
        }));
        all.extend(self.filling_key_space());
        all.extend(warnings::of_alarms(&self.version));
        all.extend(warnings::of_restore(&self.version));
        all.extend(
            operations
                .into_iter()
                .flat_map(|it| warnings::of_operations(OperationHealth { paused: 0, ..it })),
        );
        all
    }

    pub(super) async fn overview(&self) -> Answer {
        let (state, now) = (&self.version.state, self.version.cluster_time_now());
        let status = self.api.replica_status().await?;
        let (groups, leaderless) = self.group_counts();
        let outages = self.all_outages();
        let sets = state
            .shard_reader()
            .shard_health(now)
            .filter(|it| shards::may_view_set(state, &self.caller, it.0));
        let (short, stuck) = sets.fold((0, 0), |sum, (_, it)| {
            (sum.0 + it.under_replicated, sum.1 + it.stuck)
        });
        let operations = self.allow("").ok().map(|()| OperationHealth::of(state));
        let waiting = state
            .access()
            .waiting_changes(now)
            .filter(|it| !state.policy().has_lapsed(it.0, it.1, crate::clock::wall()))
            .filter(|(_, it)| it.by == self.caller.principal || self.allow(&it.on).is_ok());
        let open = state.divergences().iter().filter(|it| {
            it.tail.state.is_open() && self.allow(it.tail.shard.name.as_str()).is_ok()
        });
        Ok(json!({
            "servers": self.server_rows(&status).await,
            "quorum": self.quorum(&status),
            "version": crate::VERSION,
            "feature_level": state.feature_level(),
            "mode": state.overload().mode(),
            "mode_reasons": overload::reasons(state.overload()),
            "warnings": self.warnings(&status, operations),
            "groups": groups,
            "groups_leaderless": leaderless,
            "shards_under_replicated": short,
            "shards_stuck": stuck,
            "operations_running": operations.map(|it| it.running),
            "operations_paused": operations.map(|it| it.paused),
            "approvals_waiting": waiting.count(),
            "divergences_open": open.count(),
            "nodes_troubled": operations.map(|it| it.nodes_unhealthy + it.agents_missing),
            "outages": newest_rows(&outages),
            "last_hour": self.last_hour(&outages),
        }))
    }
}
