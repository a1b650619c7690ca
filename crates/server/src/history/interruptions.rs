//! Finds the groups that an outage affects. A record names only its first groups, so the others are
//! known by their histories. `date` turns cluster time into Unix milliseconds.

use quorate_coord::{Group, PastTenure, State};
use quorate_types::{Cause, ClusterTime, FencingToken, Outage, OutageCause};

/// How far the date of a change may be from that of its outage.
const DATING_MS: u64 = 1_000;

/// Whether an outage explains the end of a tenure.
pub(crate) fn has_ended(
    outage: &Outage,
    past: &PastTenure,
    date: impl Fn(ClusterTime) -> u64,
) -> bool {
    let until_ms = outage.began_ms.0 + outage.length_ms().max(outage.servers_down_ms);
    let span = outage.began_ms.0..=until_ms + 2 * DATING_MS;
    match &outage.node {
        Some(node) => {
            outage.id.session == past.holder
                && past.node.as_ref() == Some(node)
                && past.activated_at.is_some()
                && outage.ending.is_some()
                && span.contains(&(date(past.ended_at) + DATING_MS))
        }
        None => {
            outage.ending == Some(past.cause)
                && date(past.ended_at).abs_diff(until_ms) <= 2 * DATING_MS
        }
    }
}

/// The token of the group's tenure that an outage has interrupted, if any.
pub(crate) fn interrupted(
    outage: &Outage,
    group: &Group,
    date: impl Fn(ClusterTime) -> u64,
) -> Option<FencingToken> {
    if let Some((_, token)) = outage.tenures.iter().find(|it| it.0 == group.key.name) {
        return Some(*token);
    }
    let has_others = outage.groups > outage.tenures.len() as u64;
    let mut history = group.history.iter().filter(|_| has_others);
    Some(history.find(|past| has_ended(outage, past, &date))?.token)
}

/// When the first leader after a tenure became active.
pub(crate) fn led_again_at(group: &Group, token: FencingToken) -> Option<ClusterTime> {
    let past = group.history.iter().map(|it| (it.token, it.activated_at));
    let current = group.tenure.iter().map(|it| (it.token, it.activated_at));
    let later = past.chain(current).filter(|it| it.0 > token);
    later.filter_map(|(_, activated_at)| activated_at).min()
}

/// The groups whose last contender has reported its crash, and released them. Only the audit log
/// tells them from groups that were left on purpose.
pub(crate) fn left_by_a_crash(state: &State) -> impl Iterator<Item = &Group> {
    let crashes = (state.record().outages().iter())
        .filter(|it| it.cause == OutageCause::NodeCrashed && it.ending != Some(Cause::Expired));
    (crashes.flat_map(|outage| &outage.tenures)).filter_map(|(name, token)| {
        let group = state.group(name)?;
        let is_last = group.history.last()?.token == *token;
        (is_last && group.contenders.is_empty() && group.tenure.is_none()).then_some(group)
    })
}
