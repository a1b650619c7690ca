//! The times in which a group's last leaders served. `date` turns cluster time into Unix
//! milliseconds.

use std::ops::Range;

use quorate_coord::Group;
use quorate_types::{Cause, ClusterTime, FencingToken, NodeName, Outage, TenureNumber};
use serde::Serialize;

use super::outages::{OutageRow, Seen};
use crate::history::interruptions::{has_ended, interrupted};

/// A tenure that ends so soon after an outage has not served again.
const AFTERMATH_MS: u64 = 3_000;

/// A time of service. A tenure that has outlasted an outage has several.
#[derive(Serialize)]
pub(super) struct Leader {
    node: Option<NodeName>,
    tenure: TenureNumber,
    token: FencingToken,
    began_ms: u64,
    ended_ms: Option<u64>,
    cause: Option<Cause>,
    was_waited_out: bool,
    outage: Option<OutageRow>,
}

/// Leases last for a while after the servers have gone.
fn unserved_ms(outage: &Outage) -> Range<u64> {
    let from = outage.began_ms.0 + outage.servers_down_ms.saturating_sub(outage.length_ms());
    from..from + outage.length_ms()
}

impl Leader {
    /// Splits off the time before an outage, which the servers' own records do not show.
    fn split_at(&mut self, seen: &Seen) -> Option<Self> {
        let gap = unserved_ms(&seen.outage);
        let stopped_ms = gap.start.max(self.began_ms);
        let is_last = self.ended_ms.is_some_and(|ms| ms <= gap.end + AFTERMATH_MS);
        if is_last || seen.is_ongoing() {
            self.ended_ms = Some(stopped_ms.min(self.ended_ms.unwrap_or(u64::MAX)));
            self.outage = Some(seen.row());
            return None;
        }
        Some(Self {
            node: self.node.clone(),
            began_ms: std::mem::replace(&mut self.began_ms, gap.end.max(stopped_ms)),
            ended_ms: Some(stopped_ms),
            cause: None,
            was_waited_out: false,
            outage: Some(seen.row()),
            ..*self
        })
    }
}

/// `outages` are those of the group, the newest first.
pub(super) fn leaders_of(
    group: &Group,
    outages: &[Seen],
    date: impl Fn(ClusterTime) -> u64 + Copy,
) -> Vec<Leader> {
    let past = group.history.iter().filter_map(|past| {
        let began_ms = date(past.activated_at?);
        let seen = (outages.iter()).find(|seen| has_ended(&seen.outage, past, date));
        // The leader had stopped before the servers knew.
        let stopped_ms = seen.map_or(u64::MAX, |seen| unserved_ms(&seen.outage).start);
        Some(Leader {
            node: past.node.clone(),
            tenure: past.number,
            token: past.token,
            began_ms,
            ended_ms: Some(date(past.ended_at).min(stopped_ms).max(began_ms)),
            cause: Some(past.revoked_for.unwrap_or(past.cause)),
            was_waited_out: past.revoked_for.is_some(),
            outage: seen.map(Seen::row),
        })
    });
    let current = group.tenure.as_ref().and_then(|tenure| {
        Some(Leader {
            node: tenure.node.clone(),
            tenure: tenure.number,
            token: tenure.token,
            began_ms: date(tenure.activated_at?),
            ended_ms: None,
            cause: tenure.revoked_for,
            was_waited_out: false,
            outage: None,
        })
    });
    let mut leaders = Vec::new();
    for mut leader in past.chain(current) {
        for seen in outages.iter().rev() {
            let outage = &seen.outage;
            let is_unrecorded = outage.node.is_none() || outage.ending.is_none();
            if is_unrecorded && interrupted(outage, group, date) == Some(leader.token) {
                leaders.extend(leader.split_at(seen));
            }
        }
        leaders.push(leader);
    }
    leaders
}
