//! Is anything wrong? The counts cover only what the caller may see.

use quorate_replica::Status;
use quorate_types::{ClusterMode, FeatureLevel, Term};
use quorate_wire::api::Warning;
use serde::Serialize;

use super::outages::{OutageRow, newest_rows};
use super::servers::ServerRow;
use super::{Answer, Ask};
use crate::history::Minute;
use crate::problems::overload_reasons;
use crate::warnings::links;

#[derive(Serialize)]
struct Quorum {
    has_leader: bool,
    can_commit: bool,
    term: Term,
}

#[derive(Serialize)]
pub(super) struct Overview {
    servers: Vec<ServerRow>,
    quorum: Quorum,
    version: &'static str,
    feature_level: FeatureLevel,
    mode: ClusterMode,
    mode_reasons: Vec<String>,
    warnings: Vec<Warning>,
    groups: usize,
    groups_leaderless: u64,
    shards_under_replicated: u64,
    shards_stuck: u64,
    operations_running: Option<usize>,
    operations_paused: u64,
    approvals_waiting: usize,
    divergences_open: u64,
    nodes_troubled: u64,
    outages: Vec<OutageRow>,
    last_hour: Vec<Minute>,
}

fn of_server(name: &str, mut warning: Warning) -> Warning {
    warning.message = format!("server {name}: {}", warning.message);
    warning.subject = format!("server {name}");
    warning
}

impl Ask {
    fn group_count(&self) -> usize {
        let groups = self.version.state.groups();
        if self.allow("").is_ok() {
            return groups.count();
        }
        let prefixes = self.visible_prefixes("");
        (prefixes.iter().map(|it| groups.with_prefix(it).count())).sum()
    }

    fn are_commits_stalled(&self, status: &Status) -> bool {
        status.commit < self.api.warnings.old_log_end().min(status.last)
    }

    /// The servers' problems as this one sees them. `quorate status` asks each of them instead.
    fn server_warnings(&self, status: &Status, rows: &[ServerRow], is_stale: bool) -> Vec<Warning> {
        let (own, mut all) = (&self.api.replica.name, Vec::new());
        let unconfirmed =
            "no quorum confirms its state; ask another server, or run `quorate status`";
        let stuck = "writes and failovers have waited over 3 s for a commit; run `quorate status`";
        for (is_so, code, message) in [
            (is_stale, "no_quorum", unconfirmed),
            (self.are_commits_stalled(status), "commits_stalled", stuck),
        ] {
            all.extend(is_so.then(|| of_server(own, Warning::new(code, message))));
        }
        for row in rows.iter().filter(|row| !row.is_up) {
            let down = "it does not answer; start it, or repair its network";
            all.push(of_server(&row.name, Warning::new("server_down", down)));
        }
        let warnings = self.api.warnings.for_console(status).into_iter();
        all.extend(warnings.map(|warning| of_server(own, warning)));
        let known = self.api.replica.membership.borrow().clone();
        for (id, member) in known.members() {
            let own = (*id == status.id && status.disk_stalled.is_some()).then(links::disk_stalled);
            let reported = self.api.warnings.reported_by(*id).chain(own);
            all.extend(reported.map(|warning| of_server(&member.name, warning)));
        }
        all
    }

    pub(super) async fn overview(&self, is_stale: bool) -> Answer<Overview> {
        let (state, now) = (&self.version.state, self.version.cluster_time_now());
        let status = self.api.replica_status().await?;
        let (servers, outages) = (self.server_rows(&status).await, self.all_outages());
        let problems = (self.api.problems).list(&self.version, Some(&self.caller.principal));
        let mut warnings = self.server_warnings(&status, &servers, is_stale);
        warnings.extend_from_slice(&problems.warnings);
        let waiting = state
            .access()
            .waiting_changes(now)
            .filter(|it| !state.policy().has_lapsed(it.0, it.1, crate::clock::wall()))
            .filter(|(_, it)| it.by == self.caller.principal || self.allow(&it.on).is_ok());
        let leaderless = [
            "group_leaderless",
            "leader_failed",
            "shards_leaderless",
            "no_primary",
        ];
        Ok(Overview {
            servers,
            quorum: Quorum {
                has_leader: status.leader.is_some(),
                can_commit: status.leader.is_some() && !self.are_commits_stalled(&status),
                term: status.term,
            },
            version: crate::VERSION,
            feature_level: state.feature_level(),
            mode: state.overload().mode(),
            mode_reasons: overload_reasons(state.overload()),
            warnings,
            groups: self.group_count(),
            groups_leaderless: problems.count(&leaderless),
            shards_under_replicated: problems.count(&["shards_under_replicated"]),
            shards_stuck: problems.count(&["shards_stuck"]),
            operations_running: (self.allow("").ok())
                .map(|()| crate::operation_watch::count_running(state)),
            operations_paused: problems.count(&["operations_paused"]),
            approvals_waiting: waiting.count(),
            divergences_open: problems.count(&["divergences_open", "divergences_unsaved"]),
            nodes_troubled: problems.count(&["node_down", "agents_missing", "nodes_unhealthy"]),
            outages: newest_rows(&outages),
            last_hour: self.last_hour(&outages),
        })
    }
}
