//! Advice from the expiries of nodes' sessions: TTLs, and flapping nodes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::api::{NodeAdmission, NodeView};
use quorate_server::history::{Expiry, Report};
use quorate_types::{NodeName, SessionId};

use super::{Advice, EVENTS_MIN, covering, time};

/// A node that is back only after this long had an outage, which no TTL should cover.
const PAUSE_MS_MAX: u64 = 5_000;
/// So many expiries of one node within an hour are flapping.
const FLAPS_MIN: usize = 4;
const FLAP_WINDOW_MS: u64 = 3_600_000;
/// No TTL below this is advised, nor one that rests on fewer keep-alives.
const TTL_MS_MIN: u64 = 3_000;
const KEEP_ALIVES_MIN: u64 = 30;

/// The interval at which the SDK sends keep-alives.
fn interval_ms(ttl_ms: u64) -> u64 {
    (ttl_ms / 3).min(4_000)
}

/// The TTL in whole seconds that outlasts a silence. A third of it may be gone when that begins,
/// and `contend` stops its command a quarter before the end.
fn ttl_for(silent_ms: u64) -> u64 {
    (silent_ms * 5 / 2).next_multiple_of(1_000)
}

/// How long a node that had not crashed was silent.
fn pause_ms(expiry: &Expiry) -> Option<u64> {
    let away = expiry
        .back_after_ms
        .filter(|it| expiry.was_connected && *it <= PAUSE_MS_MAX)?;
    Some(expiry.ttl_ms + away)
}

/// Only the node's own server can tell a pause from a crash, and its history may be gone.
fn is_explained(expiry: &Expiry) -> bool {
    expiry.was_connected || expiry.was_closed || expiry.was_unhealthy
}

/// Each expiry once, the oldest first. Only one server had its stream.
fn merged(reports: &[Report]) -> Vec<Expiry> {
    let mut all = BTreeMap::new();
    for seen in reports.iter().flat_map(|it| &it.events.expiries) {
        let expiry = all.entry(seen.session).or_insert_with(|| seen.clone());
        expiry.was_connected |= seen.was_connected;
        expiry.was_closed |= seen.was_closed;
        expiry.back_after_ms = expiry
            .back_after_ms
            .into_iter()
            .chain(seen.back_after_ms)
            .min();
    }
    let mut all = Vec::from_iter(all.into_values());
    all.sort_by_key(|it| it.at_ms);
    all
}

fn names(expiries: &[&Expiry]) -> String {
    let all: BTreeSet<_> = expiries.iter().map(|it| it.node.as_str()).collect();
    let shown = Vec::from_iter(all.iter().copied().take(3)).join(", ");
    match all.len() {
        ..=3 => shown,
        count => format!("{shown} and {} more", count - 3),
    }
}

pub(super) fn set_ttl(ttl_ms: u64) -> String {
    format!(
        "quorate contend --ttl {}s ...   # or `ttl` in the SDK's options or in the files of all agents of a set",
        ttl_ms / 1_000
    )
}

fn too_short(ttl_ms: u64, expiries: &[&Expiry]) -> Option<Advice> {
    let needed: Vec<_> = expiries
        .iter()
        .filter_map(|it| pause_ms(it))
        .map(ttl_for)
        .collect();
    // One incident ends many sessions, and may never recur.
    let paused = Vec::from_iter(expiries.iter().copied().filter(|it| pause_ms(it).is_some()));
    let recurs = paused.last()?.at_ms - paused.first()?.at_ms > ttl_ms;
    let better = covering(needed.clone()).filter(|_| recurs)?;
    let avoided = needed.iter().filter(|it| **it <= better).count();
    Some(Advice {
        code: "ttl_too_short",
        problem: format!(
            "the TTL of {} is too short for {}",
            time(ttl_ms),
            names(&paused)
        ),
        evidence: format!(
            "{} times a node or its database was silent for the TTL, with its connection open, and soon came back",
            needed.len()
        ),
        effect: format!(
            "with a TTL of {}, {avoided} of these {} expiries would not have happened, if the same processes went on. Check their logs: one that hangs until it is restarted looks the same, and a longer TTL then lengthens the outage. A crash or a hang takes up to {} longer to notice",
            time(better),
            expiries.len(),
            time(better - ttl_ms)
        ),
        command: set_ttl(better),
    })
}

/// The nodes, and the newest session of each TTL.
struct TtlsInUse<'a> {
    nodes: BTreeMap<&'a NodeName, &'a NodeView>,
    newest: BTreeMap<u64, SessionId>,
}

impl<'a> TtlsInUse<'a> {
    fn of(nodes: &'a [NodeView]) -> Self {
        let mut newest = BTreeMap::new();
        for (ttl_ms, session) in nodes.iter().filter_map(|it| Some((it.ttl_ms, it.session?))) {
            let id = newest.entry(ttl_ms).or_insert(session.id);
            *id = session.id.max(*id);
        }
        let nodes = nodes.iter().map(|it| (&it.spec.name, it)).collect();
        Self { nodes, newest }
    }

    /// Whether the node of a past session may still have its TTL. If the name is gone, any later
    /// session may be the same service: a default name changes with each restart.
    fn covers(&self, ttl_ms: u64, node: &NodeName, session: SessionId) -> bool {
        let Some(newest) = self.newest.get(&ttl_ms) else {
            return false;
        };
        match self.nodes.get(node) {
            Some(node) => node.session.is_none() || node.ttl_ms == ttl_ms,
            None => *newest > session,
        }
    }
}

/// Pauses that end just in time cost no session, but `contend` has stopped its command by then.
fn nearly_expires(ttl_ms: u64, reports: &[Report], in_use: &TtlsInUse<'_>) -> Option<Advice> {
    let mut late: Vec<_> = (reports.iter().flat_map(|it| &it.events.late_keep_alives))
        .filter_map(|it| Some((it, it.node.as_ref()?)))
        .filter(|(it, node)| it.ttl_ms == ttl_ms && in_use.covers(ttl_ms, node, it.session))
        .collect();
    // One incident shows at all servers.
    late.sort_by_key(|(it, _)| it.at_ms);
    late.dedup_by(|(next, _), (one, _)| next.at_ms <= one.at_ms + next.gap_ms / 2);
    let gaps = Vec::from_iter(late.iter().map(|(it, node)| (it.gap_ms, node)));
    let better = ttl_for(covering(gaps.iter().map(|it| it.0).collect())?);
    Some(Advice {
        code: "ttl_too_short",
        problem: format!(
            "the TTL of {} is too short for nodes such as {}",
            time(ttl_ms),
            gaps.last()?.1
        ),
        evidence: format!(
            "{} times a node's keep-alive came after over three quarters of it",
            gaps.len()
        ),
        effect: format!(
            "with a TTL of {}, such pauses interrupt no leader; a crash takes up to {} longer to notice",
            time(better),
            time(better.saturating_sub(ttl_ms))
        ),
        command: set_ttl(better),
    })
}

fn too_long(ttl_ms: u64, expiries: &[&Expiry], reports: &[Report]) -> Option<Advice> {
    let seen = reports
        .iter()
        .flat_map(|it| &it.events.hours)
        .filter_map(|it| it.keep_alives.get(&ttl_ms));
    let (count, gap_ms) = seen.fold((0, 0), |(count, gap), it| {
        (count + it.count, it.gap_ms_max.max(gap))
    });
    let late_ms = gap_ms.saturating_sub(interval_ms(ttl_ms));
    let safe_ms = reports
        .iter()
        .map(|it| it.ttl_ms_min_safe.max(4 * it.detection_min_ms))
        .max()?;
    // Pauses under an earlier, shorter TTL may be the reason for this one.
    let pauses = merged(reports).iter().filter_map(pause_ms).max();
    let near_misses = reports.iter().flat_map(|it| &it.events.late_keep_alives);
    let paused_ms = near_misses.map(|it| it.gap_ms).chain(pauses).max();
    let better = ttl_for((2 * late_ms).max(safe_ms).max(paused_ms.unwrap_or(0))).max(TTL_MS_MIN);
    let costly = expiries.iter().filter(|it| it.groups > 0).count();
    let is_needless = count >= KEEP_ALIVES_MIN
        // Keep-alives come from the agent, and do not show its database's slow commands.
        && expiries.iter().all(|it| !it.has_agent)
        && better * 3 <= ttl_ms
        && expiries
            .iter()
            .all(|it| is_explained(it) && !it.was_connected);
    (is_needless && costly >= EVENTS_MIN).then(|| Advice {
        code: "ttl_too_long",
        problem: format!("the TTL of {} is needlessly long for {}", time(ttl_ms), names(expiries)),
        evidence: format!("{costly} leaders were gone, and their groups waited for the TTL; none of {count} keep-alives on unbroken connections was more than {} late", time(late_ms)),
        effect: format!("with a TTL of {}, each of these failovers would have been up to {} shorter; but then any pause, or outage of the network or the servers, of over {} can interrupt a leader", time(better), time(ttl_ms - better), time(better * 2 / 5)),
        command: set_ttl(better),
    })
}

/// `expiries` are of one node.
fn flapping(expiries: &[&Expiry], now_ms: u64) -> Option<Advice> {
    let recent: Vec<_> = expiries
        .iter()
        .filter(|it| it.at_ms + FLAP_WINDOW_MS > now_ms)
        .filter(|it| is_explained(it) && pause_ms(it).is_none())
        .collect();
    let (node, groups) = (
        &recent.first()?.node,
        recent.iter().map(|it| it.groups).sum::<u64>(),
    );
    // Unlike a drain, a low priority leaves no group without a leader.
    (recent.len() >= FLAPS_MIN && groups > 0).then(|| Advice {
        code: "node_flaps",
        problem: format!("node {node} is flapping: it crashes or loses its network, and returns"),
        evidence: format!("it failed {} times in the last hour, which cost {groups} failovers", recent.len()),
        effect: "until it is repaired, give it a lower priority than the other contenders, so that it leads only where no other can. A group without another contender needs one on a second host".into(),
        command: "quorate contend --priority -1 ...   # or `priority` in the SDK's options, or a higher `replica-priority` for Redis".into(),
    })
}

fn one_for_all(one: Advice, others: usize) -> Advice {
    if others == 0 {
        return one;
    }
    Advice {
        problem: format!("{}; so do {others} more", one.problem),
        effect: "look for a common cause, such as a release or a network".into(),
        command: "quorate audit all --since 1h".into(),
        ..one
    }
}

/// `is_complete`: whether all servers have reported. Otherwise a pause may look like a crash.
pub(super) fn advise(reports: &[Report], nodes: &[NodeView], is_complete: bool) -> Vec<Advice> {
    let expiries = merged(reports);
    let in_use = TtlsInUse::of(nodes);
    let (mut by_ttl, mut by_node) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
    // Advice that has been followed is not given again.
    for expiry in &expiries {
        let node = in_use.nodes.get(&expiry.node);
        if in_use.newest.contains_key(&expiry.ttl_ms)
            && node.is_none_or(|it| it.session.is_none() || it.ttl_ms == expiry.ttl_ms)
        {
            by_ttl.entry(expiry.ttl_ms).or_default().push(expiry);
        }
        by_node.entry(&expiry.node).or_default().push(expiry);
    }
    let longer_ttl = |ttl_ms: &u64| {
        let is_open =
            |it: &&Expiry| pause_ms(it).is_some() && in_use.covers(it.ttl_ms, &it.node, it.session);
        (by_ttl.get(ttl_ms))
            .filter(|all| all.iter().any(is_open))
            .and_then(|all| too_short(*ttl_ms, all))
            .or_else(|| nearly_expires(*ttl_ms, reports, &in_use))
    };
    let mut advice: Vec<_> = in_use.newest.keys().filter_map(longer_ttl).collect();
    if is_complete {
        let now_ms = reports
            .iter()
            .flat_map(|it| &it.samples)
            .map(|it| it.at_ms)
            .max()
            .unwrap_or(0);
        advice.extend(
            by_ttl
                .iter()
                .filter_map(|(ttl, it)| too_long(*ttl, it, reports)),
        );
        let closed: BTreeSet<_> = nodes
            .iter()
            .filter(|it| it.admission != NodeAdmission::Open)
            .map(|it| &it.spec.name)
            .collect();
        by_node.retain(|node, _| !closed.contains(node));
        let mut flaps = by_node.values().filter_map(|it| flapping(it, now_ms));
        advice.extend(flaps.next().map(|it| one_for_all(it, flaps.count())));
    }
    advice
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_expiry_that_no_server_can_explain_is_no_crash() {
        let advised = |was_closed: bool| {
            let expiries = Vec::from_iter((1..=4).map(|n| Expiry {
                at_ms: n * 60_000,
                session: SessionId(n),
                node: NodeName::new("n1").unwrap(),
                ttl_ms: 15_000,
                groups: 1,
                was_connected: false,
                was_closed,
                back_after_ms: Some(2_000),
                was_unhealthy: false,
                was_failing: false,
                place: None,
                has_agent: false,
            }));
            let hour = json!({ "keep_alives": { "15000": { "count": 99, "gap_ms_max": 4_000 } } });
            let report = serde_json::from_value(json!({ "events": { "hours": [hour] } })).unwrap();
            let expiries = Vec::from_iter(&expiries);
            [
                too_long(15_000, &expiries, &[report]).is_some(),
                flapping(&expiries, 300_000).is_some(),
            ]
        };
        assert_eq!([advised(true), advised(false)], [[true; 2], [false; 2]]);
    }
}
