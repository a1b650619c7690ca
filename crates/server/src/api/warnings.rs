//! Problems that need an operator. `quorate status` prints each as a line.

use std::time::Duration;

use quorate_consensus::Role;
use quorate_coord::{Criterion, Group, Overload, ShardHealth, State};
use quorate_replica::{PlannerFault, Status};
use quorate_types::{Action, ClusterMode, GroupName};
use quorate_wire::api::Warning;

use super::Caller;
use crate::history::interruptions::left_by_a_crash;
use crate::operation_watch::OperationHealth;
use crate::publish::Version;
use crate::upkeep;
use crate::witness::too_far_behind;

/// `quorate redis pause` puts this among the preferred labels of a set's group.
const PAUSED_LABEL: &str = "quorate/paused";
/// How long damage on the disk is named, even if it was repaired.
const DAMAGE_SHOWN: Duration = Duration::from_hours(24);
/// How long a full port is named after a connection last found it so.
const FULL_PORT_SHOWN: Duration = Duration::from_secs(10);
/// How long a recovery is named, if its tenure lasts.
const RECOVERY_SHOWN_MS: u64 = 3_600_000;

/// The problems of this server.
pub(crate) fn of_server(api: &super::ApiState, status: &Status) -> Vec<Warning> {
    let no_traces = "it cannot export traces; its log says why";
    let differs =
        "its state differs from another server's; see docs/reference/server.md#states-that-differ";
    let rots = "it has found damaged data on its disk, which may be failing; see docs/reference/server.md#rot";
    let damaged_at = api.metrics.scrub_damaged_at.load_full();
    let full = "its client port is full, so it closes new connections; raise its limit of open files, or of memory";
    let full_at = api.metrics.http_full_at.load_full();
    let known = std::sync::Arc::clone(&api.membership.borrow());
    let warnings = [
        (status.state_differs).then(|| Warning::new("state_differs", differs.to_owned())),
        (damaged_at.filter(|it| it.elapsed() < DAMAGE_SHOWN))
            .map(|_| Warning::new("disk_damaged", rots.to_owned())),
        status.planner_fault.map(of_planner),
        api.calls
            .admission
            .overload()
            .map(|why| Warning::new("overloaded", format!("it is overloaded: {why}"))),
        api.peers.memory.ledger().shortage().map(|why| {
            Warning::new(
                "memory_short",
                format!("it refuses some writes: {why}; see docs/guides/memory.md"),
            )
        }),
        (full_at.filter(|it| it.elapsed() < FULL_PORT_SHOWN))
            .map(|_| Warning::new("port_full", full.to_owned())),
        (api.introduction.probation.describe()).map(|it| Warning::new("not_founded", it)),
        (api.introduction.is_survivor())
            .then(|| Warning::new("majority_lost", crate::peer::SURVIVOR.to_owned())),
        (api.peers.impostor.describe()).map(|it| Warning::new("peer_refused", it)),
        (api.introduction.tls_rollout.describe(api.own, &known))
            .map(|it| Warning::new("peer_tls_pending", it)),
        api.record.is_damaged.borrow().then(of_audit_damage),
        api.calls
            .traces
            .is_failing()
            .then(|| Warning::new("trace_export_fails", no_traces.to_owned())),
    ];
    let links = super::links::warnings(api, status);
    let warnings = warnings.into_iter().flatten().chain(links);
    warnings.chain(of_zookeeper(api)).collect()
}

fn of_zookeeper(api: &super::ApiState) -> Vec<Warning> {
    let Some(port) = &api.zookeeper else {
        return Vec::new();
    };
    let full = "its quota is used up, so ZooKeeper's clients cannot add data: delete znodes, compact the key space, or raise `quota_backend_bytes`";
    let state = &api.publisher.version().state;
    let warnings = [
        (state.tree().is_incomplete()).then(|| {
            let message = quorate_coord::Rejection::TreeIncomplete.to_string();
            Warning::new("zookeeper_incomplete", message)
        }),
        crate::zookeeper::is_full(api, state)
            .then(|| Warning::new("zookeeper_full", full.to_owned())),
        port.recent_refusal().map(|(age, why)| {
            let age = age.as_secs();
            let message = format!("{age} s ago it turned away a ZooKeeper client at {why}");
            Warning::new("zookeeper_refused", message)
        }),
    ];
    warnings.into_iter().flatten().collect()
}

/// Like [`of_server`], with the problems that `quorate status` takes from the status itself.
pub(crate) fn for_console(api: &super::ApiState, status: &Status) -> Vec<Warning> {
    let mut warnings = of_server(api, status);
    for port in api.certificates.all() {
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

pub(super) fn is_paused(group: &Group) -> bool {
    group.spec.prefer.iter().any(|it| it.0 == PAUSED_LABEL)
}

/// Such a group still has its leader, so nothing else would show it. Every role may read a status,
/// so this names no group.
fn of_stalled_databases(api: &super::ApiState, state: &State) -> Option<Warning> {
    let stalled = api.history.stalled_databases(state);
    let mut groups =
        (stalled.iter().flat_map(|it| &it.tenures)).filter_map(|it| state.group(&it.0));
    let way_out = match groups.any(is_paused) {
        true => "a paused set does not fail over; see `quorate redis list`",
        false => "see `quorate redis list`",
    };
    let message = format!(
        "the primary is down, and not replaced, in {} of the databases: {way_out}",
        stalled.len()
    );
    (!stalled.is_empty()).then(|| Warning::new("primary_down", message))
}

/// Such a group looks idle. Names the first ten that the caller may see.
pub(super) fn of_failed_leaders(state: &State, caller: &Caller) -> impl Iterator<Item = Warning> {
    let may_view = |name: &&GroupName| {
        crate::access::allow(state, &caller.principal, Action::View, Some(name.as_str())).is_ok()
    };
    let names = left_by_a_crash(state).map(|group| &group.key.name);
    names.filter(may_view).take(10).map(|name| {
        let message = format!(
            "the last leader of {name} has failed, and nobody contends: start the service, or delete the group"
        );
        Warning::new("leader_failed", message)
    })
}

pub(super) fn of_alarms(version: &Version) -> impl Iterator<Item = Warning> {
    version.state.alarms().map(|(kind, member)| {
        let name = crate::etcd::alarm_name(kind);
        let way_out = "see docs/guides/key-space.md";
        Warning::new(
            "alarm",
            format!(
                "member {} has raised {name}, so puts are refused; {way_out}",
                member.0
            ),
        )
    })
}

pub(super) fn of(
    api: &super::ApiState,
    status: &Status,
    version: &Version,
    caller: &Caller,
) -> Vec<Warning> {
    let mut warnings = of_server(api, status);
    // All servers know this, and one line is enough.
    if status.role == Role::Leader {
        warnings.extend(of_stalled_databases(api, &version.state));
        warnings.extend(of_failed_leaders(&version.state, caller));
        warnings.extend(of_alarms(version));
        warnings.extend(of_restore(version));
        warnings.extend(of_recoveries(version, |set| {
            super::shards::may_view_set(&version.state, caller, set)
        }));
        warnings.extend(of_mode(version.state.overload()));
        warnings.extend(of_shards(version.shard_health()));
        warnings.extend(of_divergences(super::divergences::count(&version.state)));
        warnings.extend(of_operations(OperationHealth::of(&version.state)));
    }
    warnings
}

pub(super) fn of_restore(version: &Version) -> Option<Warning> {
    let left_ms = version.ms_until(version.state.groups().granting_from())?;
    (left_ms > 0).then(|| {
        let message = format!(
            "after a restore, groups and locks get no holder for about {} s; see docs/guides/snapshots.md#restore",
            left_ms.div_ceil(1_000)
        );
        Warning::new("restore_wait", message)
    })
}

/// Each set with its first shard, which is the only one of a managed database.
pub(super) fn first_shards(state: &State) -> impl Iterator<Item = (&GroupName, &Group)> {
    state.shards().sets().filter_map(|(set, _)| {
        let shard = GroupName::new(&format!("{set}/0000")).ok()?;
        Some((set, state.group(&shard)?))
    })
}

/// The sets that have recently recovered without an operator.
pub(crate) fn recovered_sets(version: &Version) -> impl Iterator<Item = &GroupName> {
    first_shards(&version.state).filter_map(|(set, group)| {
        let tenure = group.tenure.as_ref()?;
        let left_ms = version.ms_until(tenure.granted_at.plus_ms(RECOVERY_SHOWN_MS))?;
        (tenure.won_by == Some(Criterion::Recovery) && left_ms > 0).then_some(set)
    })
}

/// Names the first ten recovered sets that the caller may see.
pub(super) fn of_recoveries(
    version: &Version,
    is_visible: impl Fn(&GroupName) -> bool,
) -> impl Iterator<Item = Warning> {
    let visible = recovered_sets(version).filter(move |set| is_visible(set));
    visible.take(10).map(|set| {
        let message = format!(
            "set {set} has recovered from its newest remaining data, so its last writes may be lost; see `quorate divergence list`"
        );
        Warning::new("set_recovered", message)
    })
}

fn of_mode(overload: &Overload) -> Option<Warning> {
    let (code, what) = match (overload.mode(), &overload.pin) {
        (ClusterMode::Normal, None) => return None,
        (ClusterMode::Normal, Some(_)) => ("mode_pinned", "the mode stays normal"),
        _ => (
            "degraded",
            "the cluster is degraded, so rebalancing and operations wait",
        ),
    };
    let why = super::overload::reasons(overload).swap_remove(0);
    let message = format!("{what}: {why}; see `quorate overload`");
    Some(Warning::new(code, message))
}

/// "3 shards are stuck; see `quorate shards list`", or `None` if the count is 0.
fn of_count(code: &str, count: u32, noun: &str, state: &str, command: &str) -> Option<Warning> {
    let are = if count == 1 { " is" } else { "s are" };
    (count > 0).then(|| {
        Warning::new(
            code,
            format!("{count} {noun}{are} {state}; see `quorate {command}`"),
        )
    })
}

fn of_shards(health: ShardHealth) -> impl Iterator<Item = Warning> {
    let counts = [
        ("shards_leaderless", health.leaderless, "without a leader"),
        (
            "shards_under_replicated",
            health.under_replicated,
            "short of replicas",
        ),
        ("shards_stuck", health.stuck, "stuck in a move"),
    ];
    counts
        .into_iter()
        .filter_map(|(code, count, state)| of_count(code, count, "shard", state, "shards list"))
}

fn of_divergences((open, unsaved): (u32, u32)) -> impl Iterator<Item = Warning> {
    let counts = [
        ("divergences_open", open, "open"),
        (
            "divergences_unsaved",
            unsaved,
            "not saved, which keeps a replica out",
        ),
    ];
    counts.into_iter().filter_map(|(code, count, state)| {
        of_count(code, count, "divergence", state, "divergence list")
    })
}

pub(super) fn of_operations(health: OperationHealth) -> impl Iterator<Item = Warning> {
    let warnings = [
        of_count(
            "operations_paused",
            health.paused,
            "operation",
            "paused",
            "op list",
        ),
        of_count(
            "agents_missing",
            health.agents_missing,
            "agent",
            "missing",
            "op agents --all",
        ),
        of_count(
            "nodes_unhealthy",
            health.nodes_unhealthy,
            "node",
            "unhealthy",
            "op agents",
        ),
    ];
    warnings.into_iter().flatten()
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
