//! The problems of the services that use the cluster: their sets, groups, nodes and operations.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::{Criterion, Group, Outage, ShardHealth, State};
use quorate_types::{Cause, GroupName, NodeAdmission, NodeHealth, NodeName, Phase, TailState};

use super::{Lister, Subject};
use crate::history::DeadNode;
use crate::history::interruptions::left_by_a_crash;
use crate::publish::serves_without_agent;

/// How long a recovery is named, if its tenure lasts.
const RECOVERY_SHOWN_MS: u64 = 3_600_000;

/// A group that nobody contends in is idle, unless its last leader has failed.
pub(crate) fn lacks_leader(group: &Group) -> bool {
    use Cause::{Deposed, Expired, Failed, Overdue, WaitedOut};
    let has_failed = || {
        (group.history.last()).is_some_and(|past| {
            matches!(past.cause, Expired | WaitedOut | Overdue | Failed | Deposed)
        })
    };
    !group.phase.is_believed() && !group.deleting && (!group.contenders.is_empty() || has_failed())
}

/// How a node is, for the list of problems and for the console's nodes alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeCondition<'a> {
    Healthy,
    /// A healthy database that its set does not need.
    Spare,
    /// It has no session, and nothing misses it: it was replaced, or has left.
    Gone,
    Revoked,
    /// Its session has expired, and no other node has taken its place.
    Expired,
    AgentAway,
    Unhealthy(Outage<'a>),
}

impl<'a> NodeCondition<'a> {
    pub(crate) fn of(state: &'a State, name: &NodeName, dead: Option<&DeadNode>) -> Self {
        let session = state
            .node(name)
            .and_then(|node| state.session(node.session?));
        let outage = (state.agents().knows(name)).then(|| state.nodes().outage_of(name));
        match (session, outage) {
            (Some(session), _) if session.revoked => Self::Revoked,
            (_, Some(Some(Outage::NoAgent))) => Self::AgentAway,
            (_, Some(Some(Outage::Unhealthy(why))))
                if why.starts_with(NodeHealth::DATABASE_SPARE) =>
            {
                Self::Spare
            }
            (_, Some(Some(outage))) => Self::Unhealthy(outage),
            (Some(_), _) | (None, Some(None)) => Self::Healthy,
            (None, None) if dead.is_some_and(|dead| dead.is_missed(state)) => Self::Expired,
            (None, None) => Self::Gone,
        }
    }

    pub(crate) fn is_problem(self) -> bool {
        !matches!(self, Self::Healthy | Self::Spare | Self::Gone)
    }

    pub(crate) fn reason(self) -> Option<String> {
        Some(match self {
            Self::Healthy | Self::Spare => return None,
            Self::Gone => "it has no session".into(),
            Self::Revoked => "its session is revoked".into(),
            Self::Expired => "its session has expired".into(),
            Self::AgentAway => Outage::NoAgent.to_string(),
            Self::Unhealthy(Outage::Unhealthy(why)) if !why.is_empty() => why.to_owned(),
            Self::Unhealthy(outage) => outage.to_string(),
        })
    }
}

impl Lister<'_> {
    pub(super) fn add_sets(&mut self) {
        let (state, now) = (self.state(), self.version.cluster_time_now());
        let stalled = self.sources.history.stalled_databases(state);
        let stalled =
            BTreeSet::from_iter(stalled.iter().flat_map(|it| &it.tenures).map(|it| &it.0));
        for (set, mut health) in state.shard_reader().shard_health(now) {
            let first = set.shard(0).ok().and_then(|shard| state.group(&shard));
            if let Some(group) = first.filter(|group| state.shards().is_database(group)) {
                self.add_database(set, group, stalled.contains(&group.key.name));
                health.leaderless = 0;
            }
            self.add_shards(set, health);
            if let Some(tenure) = first.and_then(|group| group.tenure.as_ref())
                && tenure.won_by == Some(Criterion::Recovery)
                && let Some(1..) =
                    (self.version).ms_until(tenure.granted_at.plus_ms(RECOVERY_SHOWN_MS))
            {
                let what = format!(
                    "set {set} has recovered from its newest remaining data, so its last writes may be lost"
                );
                let remedy = "see `quorate divergence list`";
                self.add("set_recovered", Subject::Set(set), what, remedy);
            }
        }
    }

    fn add_shards(&mut self, set: &GroupName, health: ShardHealth) {
        for (code, count, state) in [
            ("shards_leaderless", health.leaderless, "without a leader"),
            (
                "shards_under_replicated",
                health.under_replicated,
                "short of replicas",
            ),
            ("shards_stuck", health.stuck, "stuck in a move"),
        ] {
            let are = if count == 1 { " is" } else { "s are" };
            let what = format_args!("{count} shard{are} {state} in set {set}");
            let remedy = format_args!("see `quorate shards list {set}`");
            self.add_several(code, count.into(), Subject::Set(set), what, remedy);
        }
    }

    /// `is_stalled`: its primary is down, but keeps its tenure.
    fn add_database(&mut self, set: &GroupName, group: &Group, is_stalled: bool) {
        let (state, on) = (self.state(), Subject::Set(set));
        let see_status = format!("see `quorate redis status {set}`");
        let reported = self.sources.reports.of(&group.key.name);
        if is_stalled {
            let what = format!("the primary is down, and not replaced, in set {set}");
            self.add("primary_down", on, what, &see_status);
        } else if !group.phase.is_believed() && !serves_without_agent(state, group) {
            // A primary can take writes without any agent.
            let (code, what) = match reported.is_some() || !group.contenders.is_empty() {
                true => ("no_primary", format!("set {set} has no primary")),
                false => (
                    "primary_unknown",
                    format!("no agent of set {set} reports, so its primary is unknown"),
                ),
            };
            self.add(code, on, what, &see_status);
        }
        if state.shards().options_of(group).is_paused {
            let what = format!("set {set} is paused, so a primary that fails is not replaced");
            let remedy = format!("`quorate redis resume {set}` ends that");
            self.add("database_paused", on, what, remedy);
        }
        let mut nodes_by_warning = BTreeMap::<&String, Vec<&str>>::new();
        for replica in reported.iter().flatten() {
            for warning in &replica.warnings {
                let nodes = nodes_by_warning.entry(warning).or_default();
                nodes.push(replica.node.as_str());
            }
        }
        for (warning, mut nodes) in nodes_by_warning {
            nodes.sort_unstable();
            let (what, remedy) = warning.split_once("; ").unwrap_or((warning, &see_status));
            let what = format!("{}: {what}", nodes.join(", "));
            self.add("database_warning", on, what, remedy);
        }
    }

    pub(super) fn add_groups(&mut self) {
        let state = self.state();
        let mut unled = Phase::ALL.into_iter().filter(|phase| !phase.is_believed());
        if unled.all(|phase| state.groups().count_in(phase) == 0) {
            return;
        }
        let is_plain = |group: &&Group| state.shard_reader().shard(&group.key.name).is_none();
        for group in (state.groups().iter().filter(|group| lacks_leader(group))).filter(is_plain) {
            let name = &group.key.name;
            let what = format_args!("group {name} has no leader");
            let remedy = format_args!("see `quorate why {name}`");
            self.add("group_leaderless", Subject::Group(name), what, remedy);
        }
        for name in left_by_a_crash(state).map(|group| &group.key.name) {
            let what = format_args!("the last leader of {name} has failed, and nobody contends");
            let remedy = "start the service, or delete the group";
            self.add("leader_failed", Subject::Group(name), what, remedy);
        }
    }

    pub(super) fn add_nodes(&mut self) {
        let (state, dead) = (self.state(), self.sources.history.dead_nodes());
        let mut names = BTreeSet::from_iter(dead.keys());
        names.extend(state.agents().known().map(|(name, _)| name));
        names.extend(state.sessions().nodes().map(|node| &node.spec.name));
        for name in names {
            let condition = NodeCondition::of(state, name, dead.get(name));
            let (code, is, remedy) = match condition {
                NodeCondition::Healthy | NodeCondition::Spare | NodeCondition::Gone => continue,
                NodeCondition::Revoked | NodeCondition::Expired => (
                    "node_down",
                    "is down",
                    "start it again, or another node in its place".to_owned(),
                ),
                NodeCondition::AgentAway => (
                    "agents_missing",
                    "is out of reach",
                    format!(
                        "start its agent, or if it is gone for good, run `quorate op forget {name}`"
                    ),
                ),
                NodeCondition::Unhealthy(_) => (
                    "nodes_unhealthy",
                    "is unhealthy",
                    "see `quorate op agents`".to_owned(),
                ),
            };
            let what = format!(
                "node {name} {is}: {}",
                condition.reason().unwrap_or_default()
            );
            self.add(code, Subject::Node(name), what, remedy);
        }
        for node in state.sessions().nodes() {
            let name = &node.spec.name;
            if node.admission == NodeAdmission::Draining && node.load.tenures > 0 {
                let what = format_args!("node {name} is being drained, and still leads");
                let remedy = "its groups need another contender that may lead";
                self.add("node_draining", Subject::Node(name), what, remedy);
            }
        }
    }

    pub(super) fn add_divergences(&mut self) {
        let state = self.state();
        for divergence in state.divergences().iter() {
            let (id, tail) = (divergence.id, &divergence.tail);
            let shard = state.shard_reader().shard(&tail.shard.name);
            let on = shard.map_or(Subject::Group(&tail.shard.name), |it| Subject::Set(&it.set));
            let (code, is) = match tail.state {
                TailState::Unsaved => ("divergences_unsaved", "not saved, which keeps it out"),
                other if other.is_open() => ("divergences_open", "open"),
                _ => continue,
            };
            let what = format_args!("divergence {id} of {} is {is}", tail.node);
            self.add(
                code,
                on,
                what,
                format_args!("see `quorate divergence show {id}`"),
            );
        }
    }

    pub(super) fn add_operations(&mut self) {
        for (number, operation) in self.state().operations().iter() {
            if let Some(why) = operation.paused.as_ref().filter(|_| !operation.is_over) {
                let what = format!("operation {number} is paused: {}", why.render());
                let remedy = format!("see `quorate op show {number}`");
                self.add(
                    "operations_paused",
                    Subject::Operation(number),
                    what,
                    remedy,
                );
            }
        }
    }
}
