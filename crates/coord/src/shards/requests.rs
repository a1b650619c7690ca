//! Which sets wait for a placement, and why. The planner decides when to answer.
//!
//! Requests are replicated, so that an operator's order survives a change of the leading server.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{ClusterTime, GroupName, Revision};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::level::Rule;
use crate::shards::{ShardStore, ShardWriter};

/// Why a set needs a placement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Trigger {
    Created,
    /// An operator changed the spec, or drained or filled a node.
    Order,
    /// An operator wants even small differences evened out.
    Rebalance,
    /// A node joined or changed, or became free to host a shard.
    Hosts,
    Loads,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Request {
    pub(super) since: ClusterTime,
    /// When it was last repeated. Only a plan that saw this revision answers it.
    revision: Revision,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SetRequests {
    pub(super) open: BTreeMap<Trigger, Request>,
    /// The time of the state that the last placement saw.
    pub(super) placed_at: ClusterTime,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Requests(
    #[serde(deserialize_with = "crate::snapshot::bounded::map")] OrdMap<GroupName, SetRequests>,
);

impl Requests {
    pub(super) fn sets(&self) -> impl Iterator<Item = &GroupName> {
        self.0.keys()
    }

    pub(super) fn of(&self, set: &GroupName) -> Option<&SetRequests> {
        self.0.get(set)
    }

    pub(super) fn has(&self, set: &GroupName, trigger: Trigger) -> bool {
        self.of(set)
            .is_some_and(|requests| requests.open.contains_key(&trigger))
    }

    pub(super) fn forget(&mut self, set: &GroupName) {
        self.0.remove(set);
    }
}

impl ShardStore {
    /// Whether an operator's order about a set has yet to be turned into moves.
    #[must_use]
    pub fn awaits_placement(&self, set: &GroupName) -> bool {
        let orders = [Trigger::Created, Trigger::Order, Trigger::Rebalance];
        orders
            .into_iter()
            .any(|trigger| self.requests.has(set, trigger))
    }
}

impl ShardWriter<'_> {
    pub(super) fn request_placement(
        &mut self,
        cx: &mut Context<'_>,
        set: &GroupName,
        trigger: Trigger,
    ) {
        if !self.now.has(Rule::Planners) {
            return self.place_at_level2(cx, set, trigger);
        }
        let (since, revision) = (self.now.time, self.now.revision_next());
        let request = self.requests_mut(set).open.entry(trigger);
        request.or_insert(Request { since, revision }).revision = revision;
        cx.changed = true;
    }

    /// Closes the requests that a plan has seen. Those repeated since then begin to wait anew.
    pub(super) fn close_requests(&mut self, set: &GroupName, seen: Revision, at: ClusterTime) {
        let requests = self.requests_mut(set);
        requests.placed_at = at;
        requests.open.retain(|_, request| {
            request.since = request.since.max(at);
            request.revision > seen
        });
    }

    fn requests_mut(&mut self, set: &GroupName) -> &mut SetRequests {
        let requests = &mut Arc::make_mut(self.shards).requests;
        requests.0.entry(set.clone()).or_default()
    }
}
