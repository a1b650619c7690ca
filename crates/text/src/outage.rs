//! One sentence for an outage, which `quorate advise`, the audit log and the console all show.

use quorate_types::{Outage, OutageCause};

use crate::word;

/// A length of time, rounded for people: `80 ms`, `2.4 s`, `5 minutes`.
#[must_use]
pub fn time_span(ms: u64) -> String {
    let ms = ms as f64;
    let units = [(86_400e3, "days"), (3_600e3, "hours"), (60e3, "minutes")];
    match units.iter().find(|(size, _)| ms >= 2.0 * size) {
        Some((size, unit)) => format!("{:.0} {unit}", ms / size),
        None if ms >= 1e3 => format!("{} s", (ms / 100.0).round() / 10.0),
        None => format!("{ms} ms"),
    }
}

fn cause(outage: &Outage) -> String {
    let node = (outage.node.as_ref()).map_or_else(String::new, |node| word(node.as_str()));
    match outage.cause {
        OutageCause::NodeCrashed => format!("node {node} crashed"),
        OutageCause::NodeSilent => format!("node {node} was frozen or unreachable"),
        OutageCause::NodeUnhealthy => format!("node {node} was unhealthy"),
        OutageCause::DatabaseCrashed => format!("the database of {node} crashed or was stopped"),
        OutageCause::DatabaseHung => format!("the database of {node} hung"),
        OutageCause::DatabaseFailing => format!("the database of {node} gave errors"),
        OutageCause::AgentGaveUp => format!("the agent of {node} gave up without a handover"),
        OutageCause::ServersDown => format!(
            "the servers had no quorum for {}",
            time_span(outage.servers_down_ms)
        ),
        OutageCause::Forced => format!("an order deposed node {node}"),
        OutageCause::Deposed => format!("the other contenders reported node {node} as faulty"),
        OutageCause::HandoverOverdue => format!("node {node} missed the deadline of a handover"),
        OutageCause::NoSuccessor => format!("node {node} left, and no successor was ready"),
    }
}

fn effect(outage: &Outage) -> String {
    let groups = match (outage.groups, outage.tenures.first()) {
        (0, _) => return "that alone stopped no leader".to_owned(),
        (1, Some((group, _))) => word(group.as_str()),
        (1, None) => "a group".to_owned(),
        (count, _) => format!("{count} groups"),
    };
    let bound = match (outage.groups_unled, outage.groups) {
        (0, 1) => "",
        (0, _) => "up to ",
        _ => "at least ",
    };
    let time = time_span(outage.leaderless_ms_max);
    format!("{groups} had no leader for {bound}{time}")
}

/// What happened, and what it cost.
#[must_use]
pub fn describe_outage(outage: &Outage) -> String {
    let (cause, effect) = (cause(outage), effect(outage));
    match outage.detail.as_str() {
        "" => format!("{cause}; {effect}"),
        detail => format!("{cause}; {effect} ({})", crate::printable(detail)),
    }
}
