//! Nodes: those with a session, those that only have an agent, and those that have died lately.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{NodeAdmission, NodeName};
use quorate_wire::api::{ApiError, ApiErrorKind};
use serde::Serialize;

use super::commands::Commands;
use super::groups::GroupRow;
use super::outages::{OutageRow, newest_rows};
use super::{Answer, Ask, Page};
use crate::history::{DeadNode, Happening};
use crate::problems::{NodeCondition, may_inspect};

const HISTORY_MAX: usize = 50;
const GROUPS_MAX: usize = 20;

#[derive(Serialize)]
pub(super) struct NodeRow {
    name: NodeName,
    labels: BTreeMap<String, String>,
    admission: NodeAdmission,
    is_live: bool,
    ttl_ms: u64,
    tenures: u32,
    has_agent: bool,
    health: &'static str,
    reason: Option<String>,
    down_since_ms: Option<u64>,
    /// Whether it is among the caller's problems.
    #[serde(skip)]
    is_troubled: bool,
}

#[derive(Serialize)]
pub(super) struct NodePage {
    node: NodeRow,
    groups: Vec<GroupRow>,
    history: Vec<Happening>,
    outages: Vec<OutageRow>,
    commands: Commands,
}

impl NodeRow {
    fn texts(&self) -> impl Iterator<Item = String> {
        let labels = (self.labels.iter()).map(|(key, value)| format!("{key}={value}"));
        let admission = format!("{:?}", self.admission);
        let own = [self.name.to_string(), self.health.into(), admission];
        own.into_iter().chain(self.reason.clone()).chain(labels)
    }
}

impl Ask {
    fn may_inspect(&self, name: &NodeName) -> bool {
        may_inspect(&self.version.state, &self.caller.principal, name)
    }

    fn node_row(&self, name: &NodeName, dead: Option<&DeadNode>) -> NodeRow {
        let state = &self.version.state;
        let (node, condition) = (state.node(name), NodeCondition::of(state, name, dead));
        let session = node.and_then(|node| state.session(node.session?));
        let is_own = self.may_inspect(name);
        let health = match condition {
            NodeCondition::Healthy => "healthy",
            NodeCondition::Spare => "spare",
            NodeCondition::Gone => "gone",
            NodeCondition::Revoked | NodeCondition::Expired => "down",
            _ if session.is_none() && dead.is_some() => "down",
            NodeCondition::AgentAway if session.is_none() => "down",
            NodeCondition::AgentAway | NodeCondition::Unhealthy(_) => "unhealthy",
        };
        let is_secret = !is_own && matches!(condition, NodeCondition::Unhealthy(_));
        NodeRow {
            name: name.clone(),
            labels: node
                .map(|node| node.spec.labels.clone())
                .unwrap_or_default(),
            admission: node.map_or(NodeAdmission::Open, |node| node.admission),
            is_live: session.is_some_and(|session| !session.revoked),
            ttl_ms: session.map_or(0, |session| session.ttl_ms),
            tenures: node.map_or(0, |node| node.load.tenures),
            has_agent: state.agents().knows(name),
            health,
            reason: condition.reason().filter(|_| !is_secret),
            down_since_ms: dead.filter(|_| session.is_none()).map(|dead| dead.at_ms),
            is_troubled: is_own && condition.is_problem(),
        }
    }

    pub(super) fn nodes(&self) -> Page<NodeRow> {
        let (state, query, dead) = (
            &self.version.state,
            &self.query,
            self.api.history.dead_nodes(),
        );
        let mut names = BTreeSet::from_iter(dead.keys());
        names.extend(state.sessions().nodes().map(|node| &node.spec.name));
        let agents = state.agents().known().map(|(name, _)| name);
        names.extend(agents.filter(|name| self.may_inspect(name)));
        let later = names
            .into_iter()
            .filter(|name| *name.as_str() > *query.after);
        let rows = later.map(|name| (name, self.node_row(name, dead.get(name))));
        self.page(
            rows.filter(|(_, row)| (row.is_troubled || !query.troubled) && self.finds(row.texts())),
        )
    }

    pub(super) fn node(&self) -> Answer<NodePage> {
        let (state, name) = (&self.version.state, self.name(NodeName::new)?);
        let mut history = self.api.history.of_node(&name, HISTORY_MAX);
        let dead = self.api.history.dead_nodes();
        let is_known = state.node(&name).is_some() || state.agents().knows(&name);
        if !is_known && history.is_empty() && !dead.contains_key(&name) {
            let message = format!("this server knows no node {name:?}");
            return Err(ApiError::new(ApiErrorKind::UnknownNode, message));
        }
        if !self.may_inspect(&name) {
            history.clear();
        }
        let session = state.node(&name).and_then(|node| node.session);
        let held = (session.into_iter()).flat_map(|id| state.groups().held_by(id));
        let held = held.filter(|group| self.allow(group.key.name.as_str()).is_ok());
        let outages = self.all_outages();
        let own = (outages.iter()).filter(|seen| seen.outage.node.as_ref() == Some(&name));
        Ok(NodePage {
            node: self.node_row(&name, dead.get(&name)),
            groups: held.take(GROUPS_MAX).map(super::groups::row).collect(),
            history,
            outages: newest_rows(own),
            commands: self.node_commands(&name),
        })
    }
}
