//! Problems that need an operator. `quorate status` prints each as a line.

use quorate_consensus::Role;
use quorate_coord::{Criterion, Group, Overload, ShardHealth, State};
use quorate_replica::Status;
use quorate_types::{ClusterMode, GroupName};
use quorate_wire::api::Warning;

use super::Caller;
use crate::history::interruptions::left_by_a_crash;
use crate::operation_watch::OperationHealth;
use crate::publish::Version;

/// How long a recovery is named, if its tenure lasts.
const RECOVERY_SHOWN_MS: u64 = 3_600_000;

/// Such a group still has its leader, so nothing else would show it. Every role may read a status,
/// so this names no group.
fn of_stalled_databases(api: &super::NativeApi, state: &State) -> Option<Warning> {
    let stalled = api.history.stalled_databases(state);
    let mut groups =
        (stalled.iter().flat_map(|it| &it.tenures)).filter_map(|it| state.group(&it.0));
    let way_out = match groups.any(|group| state.shards().options_of(group).is_paused) {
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
    let may_view =
        |name: &&GroupName| crate::access::may_view(state, &caller.principal, name.as_str());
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
    api: &super::NativeApi,
    status: &Status,
    version: &Version,
    caller: &Caller,
) -> Vec<Warning> {
    let mut warnings = api.warnings.of_server(status);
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
        let shard = set.shard(0).ok()?;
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
