//! Nodes: those with a session, those that only have an agent, and those that have died lately.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::Outage as NodeProblem;
use quorate_types::{NodeAdmission, NodeName};
use quorate_wire::api::{ApiError, ApiErrorKind};
use serde_json::{Value, json};

use super::outages::newest_rows;
use super::{Answer, Ask};

/// How long a node stays in the list after its session has expired.
const DEAD_SHOWN_MS: u64 = 24 * 3_600_000;
const HISTORY_MAX: usize = 50;
const GROUPS_MAX: usize = 20;

/// The nodes whose session has expired, with when.
type Dead = BTreeMap<NodeName, u64>;

impl Ask {
    fn dead_nodes(&self) -> Dead {
        let since_ms = crate::clock::wall().0.saturating_sub(DEAD_SHOWN_MS);
        self.api.history.expired_nodes(since_ms)
    }

    /// Whether the caller may read what a node's agent says.
    pub(super) fn may_inspect(&self, name: &NodeName) -> bool {
        let state = &self.version.state;
        let session = state.node(name).and_then(|node| node.session);
        let mut groups = (session.into_iter()).flat_map(|id| state.groups().contended_by(id));
        self.allow("").is_ok() || groups.any(|group| self.allow(group.key.name.as_str()).is_ok())
    }

    /// A node's health, and the reason unless it is healthy.
    fn health_of(&self, name: &NodeName, dead: &Dead) -> (&'static str, Option<String>) {
        let state = &self.version.state;
        let node = state.node(name);
        let session = node.and_then(|node| state.session(node.session?));
        let problem = (state.agents().knows(name)).then(|| state.nodes().outage_of(name));
        let down = |why: &str| ("down", Some(why.to_owned()));
        match (session, problem) {
            (Some(session), _) if session.revoked => down("its session is revoked"),
            (None, _) if dead.contains_key(name) => down("its session has expired"),
            (None, Some(Some(NodeProblem::NoAgent))) => down("its agent is away"),
            (None, Some(Some(NodeProblem::NoSession)) | None) => down("it has no session"),
            (_, Some(Some(_))) if !self.may_inspect(name) => ("unhealthy", None),
            (_, Some(Some(NodeProblem::Unhealthy(why)))) if !why.is_empty() => {
                ("unhealthy", Some(why.to_owned()))
            }
            (_, Some(Some(problem))) => ("unhealthy", Some(problem.to_string())),
            (_, Some(None) | None) => ("healthy", None),
        }
    }

    fn node_row(&self, name: &NodeName, dead: &Dead) -> Value {
        let state = &self.version.state;
        let (node, (health, reason)) = (state.node(name), self.health_of(name, dead));
        let session = node.and_then(|node| state.session(node.session?));
        json!({
            "name": name,
            "labels": node.map(|node| node.spec.labels.clone()).unwrap_or_default(),
            "admission": node.map_or(NodeAdmission::Open, |node| node.admission),
            "is_live": session.is_some_and(|session| !session.revoked),
            "ttl_ms": session.map_or(0, |session| session.ttl_ms),
            "tenures": node.map_or(0, |node| node.load.tenures),
            "has_agent": state.agents().knows(name),
            "health": health,
            "reason": reason,
            "down_since_ms": dead.get(name).filter(|_| session.is_none()),
        })
    }

    pub(super) fn nodes(&self) -> Value {
        let (state, query, dead) = (&self.version.state, &self.query, self.dead_nodes());
        let mut names = BTreeSet::from_iter(dead.keys());
        names.extend(state.sessions().nodes().map(|node| &node.spec.name));
        if self.allow("").is_ok() {
            names.extend(state.agents().known().map(|(name, _)| name));
        }
        let has_label = |name| {
            let mut labels = state
                .node(name)
                .into_iter()
                .flat_map(|node| &node.spec.labels);
            labels.any(|(key, value)| format!("{key}={value}").contains(&query.q))
        };
        let found = names.into_iter().filter(|name| {
            *name.as_str() > *query.after
                && (name.as_str().contains(&query.q) || has_label(name))
                && !(query.troubled && self.health_of(name, &dead).0 == "healthy")
        });
        self.page(found.map(|name| (name, self.node_row(name, &dead))))
    }

    pub(super) fn node(&self) -> Answer {
        let (state, name) = (&self.version.state, self.name(NodeName::new)?);
        let mut history = self.api.history.of_node(&name, HISTORY_MAX);
        let dead = self.dead_nodes();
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
        Ok(json!({
            "node": self.node_row(&name, &dead),
            "groups": Vec::from_iter(held.take(GROUPS_MAX).map(super::groups::row)),
            "history": history,
            "outages": newest_rows(outages.iter().filter(|seen| seen.outage.node.as_ref() == Some(&name))),
            "commands": self.node_commands(&name),
        }))
    }
}
