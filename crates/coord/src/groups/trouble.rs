//! What has gone wrong during a tenure: successors that failed, members that lag, and since when
//! the holder is unhealthy or cut off. It is forgotten with the tenure.
//!
//! Deliberately absent: what follows from it (`eligibility`, `succession`, `replacement`).

use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{ClusterTime, FencingToken, Lag, NodeName, SessionId};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::groups::tally::Electorate;
use crate::groups::{GroupId, GroupStore, GroupWriter};
use crate::level::Rule;

/// For how long other successors are preferred to one that has failed.
const PASSED_OVER_MS: u64 = 600_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Trouble {
    /// The successors of handovers that were declined or overdue, and when that was.
    failed: Vec<(SessionId, ClusterTime)>,
    /// The number of the holder's last report about its followers.
    lag_seq: u64,
    lagging: Vec<NodeName>,
    /// Since when the holder reaches no follower.
    pub(super) cut_off_since: Option<ClusterTime>,
    /// Since when its health command has failed in this tenure, without a pass.
    pub(super) failing_since: Option<ClusterTime>,
}

impl Trouble {
    pub(super) fn is_lagging(&self, node: &NodeName) -> bool {
        self.lagging.contains(node)
    }

    /// When a handover to this session failed, unless that is long ago.
    pub(super) fn failed_at(&self, session: SessionId, now: ClusterTime) -> Option<ClusterTime> {
        let (_, at) = self.failed.iter().find(|(of, _)| *of == session)?;
        (now.ms_since(*at) < PASSED_OVER_MS).then_some(*at)
    }
}

/// Most groups have no entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Troubles(
    #[serde(deserialize_with = "crate::snapshot::bounded::map")] OrdMap<GroupId, Arc<Trouble>>,
);

impl GroupStore {
    pub(super) fn trouble(&self, id: GroupId) -> Option<&Trouble> {
        self.troubles.0.get(&id).map(Arc::as_ref)
    }

    pub(super) fn trouble_mut(&mut self, id: GroupId) -> &mut Trouble {
        Arc::make_mut(self.troubles.0.entry(id).or_default())
    }

    pub(super) fn forget_trouble(&mut self, id: GroupId) {
        if self.troubles.0.contains_key(&id) {
            self.troubles.0.remove(&id);
        }
    }

    /// Whether a shard's leader has reported that a node's copy lags.
    pub(crate) fn is_lagging(&self, id: GroupId, node: &NodeName) -> bool {
        (self.trouble(id)).is_some_and(|trouble| trouble.is_lagging(node))
    }

    /// Whether a shard's leader has reported that it reaches no follower.
    pub(crate) fn is_cut_off(&self, id: GroupId) -> bool {
        (self.trouble(id)).is_some_and(|trouble| trouble.cut_off_since.is_some())
    }
}

impl GroupWriter<'_> {
    /// Records that the handover under way has failed. Call it while the successor is still named.
    pub(super) fn note_failed_successor(&mut self, id: GroupId) {
        let (group, now) = (self.groups.by_id(id).clone(), self.now.time);
        let successor = group.successor();
        let Some(successor) = successor.filter(|_| self.now.has(Rule::FailedSuccessorsWait)) else {
            return;
        };
        let failed = &mut self.groups.trouble_mut(id).failed;
        failed.retain(|(other, _)| {
            *other != successor.session && group.contenders.contains_key(other)
        });
        failed.push((successor.session, now));
    }

    /// Takes a leader's report about its followers. A stale one does nothing.
    pub(crate) fn note_lag(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        (session, token): (SessionId, FencingToken),
        lag: &Lag,
    ) {
        let group = self.groups.by_id(id);
        let Some(Electorate::Members { set, .. }) = self.shards.electorate(group) else {
            return;
        };
        let is_current = group.phase.is_believed()
            && (group.holder(), group.token_last) == (Some(session), token)
            && (self.groups.trouble(id)).is_none_or(|trouble| trouble.lag_seq < lag.seq);
        if !is_current {
            return;
        }
        let members = set.members.iter().map(|member| &member.node);
        let lagging =
            members.filter(|node| lag.nodes.contains(node) && group.holder_node() != Some(node));
        let (lagging, now) = (lagging.cloned().collect(), self.now.time);
        let trouble = self.groups.trouble_mut(id);
        (trouble.lag_seq, trouble.lagging) = (lag.seq, lagging);
        trouble.cut_off_since = (lag.is_cut_off).then(|| trouble.cut_off_since.unwrap_or(now));
        cx.changed = true;
        // A handover may have waited for a member that has caught up.
        cx.dirty.insert(id);
        self.groups.rebalance_leaders();
    }
}
