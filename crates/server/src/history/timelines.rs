//! What this server has seen happen to each node and each server, for their pages in the console.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use quorate_coord::{AgentStore, Group, Outage as NodeProblem, State};
use quorate_replica::Status;
use quorate_types::{NodeName, REASON_BYTES_MAX, ReplicaId, SessionId, TenureId};
use quorate_wire::api::Warning;
use serde::{Deserialize, Serialize};

use super::diagnosis::{Crash, Trouble};
use super::{EVENTS_MAX, History, lock, outages, push_bounded};
use crate::clock;
use crate::warnings::ServerWarnings;

/// The least pause between two looks at the agents.
const HEALTH_INTERVAL: Duration = Duration::from_millis(10);
/// How long a node's trouble is remembered after its end.
const TROUBLE_KEPT_MS: u64 = 60_000;

/// Something that happened to a node or a server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Happening {
    /// When.
    pub at_ms: u64,
    /// The name of the node or server.
    pub name: String,
    /// What, for people.
    pub what: String,
    /// Whether it is a fault.
    pub is_bad: bool,
}

pub(super) fn add(timeline: &mut VecDeque<Happening>, name: &str, what: String, is_bad: bool) {
    let happening = Happening {
        at_ms: clock::wall().0,
        name: name.to_owned(),
        what,
        is_bad,
    };
    push_bounded(timeline, happening, EVENTS_MAX);
}

fn newest_first(timeline: &VecDeque<Happening>, name: &str, max: usize) -> Vec<Happening> {
    let own = timeline.iter().rev().filter(|event| event.name == name);
    own.take(max).cloned().collect()
}

impl History {
    pub(crate) fn of_node(&self, name: &NodeName, max: usize) -> Vec<Happening> {
        newest_first(&lock(&self.events).nodes, name.as_str(), max)
    }

    pub(crate) fn of_server(&self, name: &str, max: usize) -> Vec<Happening> {
        newest_first(&lock(&self.events).servers, name, max)
    }

    /// Keeps a leader's report about itself for the end of its tenure. Only this server sees it.
    pub(crate) fn note_fault_report(
        &self,
        state: &State,
        by: SessionId,
        tenure: &TenureId,
        reason: &str,
    ) {
        let is_own =
            |it: &Group| it.holder() == Some(by) && it.tenure_key().as_ref() == Some(tenure);
        if state.group(&tenure.group).is_some_and(is_own) {
            let crash = Crash {
                at_ms: clock::wall().0,
                reason: reason[..reason.floor_char_boundary(REASON_BYTES_MAX)].to_owned(),
            };
            lock(&self.crashes).insert(tenure.clone(), crash);
        }
    }

    pub(super) fn note_node(&self, name: &NodeName, what: String, is_bad: bool) {
        add(&mut lock(&self.events).nodes, name.as_str(), what, is_bad);
    }
}

/// Whether an agent manages a database as this node.
fn is_database(state: &State, node: &NodeName) -> bool {
    let session = state.node(node).and_then(|node| node.session);
    let mut groups = (session.into_iter()).flat_map(|id| state.groups().contended_by(id));
    groups
        .next()
        .is_some_and(|group| state.shards().is_database(group))
}

/// Follows the health that agents report.
#[derive(Default)]
struct HealthWatch {
    agents: AgentStore,
    /// The nodes with a problem, in words.
    problems: BTreeMap<NodeName, String>,
}

impl HealthWatch {
    fn look(&mut self, history: &History, state: &State) {
        let earlier = std::mem::replace(&mut self.agents, state.agents().clone());
        for node in state.agents().changed_since(&earlier) {
            let (problem, failure) = match state.nodes().outage_of(node) {
                Some(NodeProblem::Unhealthy(why)) => (Some(format!("unhealthy: {why}")), Some(why)),
                Some(NodeProblem::NoAgent) => (Some("its agent is away".to_owned()), None),
                _ => (None, None),
            };
            if problem.as_ref() == self.problems.get(node) {
                continue;
            }
            let (what, is_bad) = (problem.clone(), problem.is_some());
            history.note_node(node, what.unwrap_or_else(|| "healthy".into()), is_bad);
            match problem {
                Some(problem) => self.problems.insert(node.clone(), problem),
                None => self.problems.remove(node),
            };
            note_failure(history, state, node, failure);
        }
    }
}

fn note_failure(history: &History, state: &State, node: &NodeName, failure: Option<&str>) {
    let now_ms = clock::wall().0;
    let found = failure.and_then(|why| Trouble::of(why, is_database(state, node), now_ms));
    let mut troubles = lock(&history.troubles);
    let current = (troubles.get_mut(node)).filter(|trouble| trouble.until_ms.is_none());
    match (current, found) {
        (Some(current), Some(found)) => current.update(found),
        (Some(current), None) => {
            current.until_ms = Some(now_ms);
            let ended = current.clone();
            drop(troubles);
            outages::on_recovery(history, state, node, &ended);
        }
        (None, Some(found)) => {
            let session = state.node(node).and_then(|node| node.session);
            let mut held = (session.into_iter()).flat_map(|id| state.groups().held_by(id));
            let token = held.find_map(|group| Some(group.tenure.as_ref()?.token));
            troubles.insert(node.clone(), Trouble { token, ..found });
        }
        (None, None) => {}
    }
}

pub(super) fn forget_old_troubles(history: &History, now_ms: u64) {
    lock(&history.crashes).retain(|_, crash| crash.at_ms + TROUBLE_KEPT_MS > now_ms);
    lock(&history.troubles).retain(|_, trouble| {
        (trouble.until_ms).is_none_or(|until_ms| until_ms + TROUBLE_KEPT_MS > now_ms)
    });
}

pub(super) async fn follow_health(history: Arc<History>) {
    while history.replica.contact.caught_up().await.is_err() {}
    let (mut changes, mut watch) = (
        history.replica.publisher.assignments(),
        HealthWatch::default(),
    );
    loop {
        watch.look(&history, &history.replica.version().state);
        tokio::time::sleep(HEALTH_INTERVAL).await;
        if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Follows the other servers as this one sees them, and this one's warnings.
#[derive(Default)]
pub(super) struct ServerWatch {
    leader: Option<ReplicaId>,
    /// What is wrong with each server, by a code and in words.
    problems: BTreeMap<(String, String), String>,
}

impl ServerWatch {
    pub(super) fn look(
        &mut self,
        history: &History,
        warnings: &ServerWarnings,
        status: &Status,
        own: &[Warning],
    ) {
        let known = history.replica.membership.borrow().clone();
        let mut problems = BTreeMap::new();
        for (id, member) in known
            .members()
            .iter()
            .filter(|(id, _)| **id != history.replica.own)
        {
            for warning in warnings.seen_from_here(status, *id) {
                problems.insert((member.name.clone(), warning.code), warning.message);
            }
        }
        for Warning { code, message, .. } in own {
            problems.insert(
                (history.replica.name.clone(), code.clone()),
                message.clone(),
            );
        }
        let timeline = &mut lock(&history.events).servers;
        for (key, message) in &self.problems {
            if !problems.contains_key(key) {
                add(timeline, &key.0, format!("over: {message}"), false);
            }
        }
        for (key, message) in &problems {
            if !self.problems.contains_key(key) {
                add(timeline, &key.0, message.clone(), true);
            }
        }
        self.problems = problems;
        if std::mem::replace(&mut self.leader, status.leader) != status.leader {
            match status.leader.and_then(|id| known.members().get(&id)) {
                Some(leader) => {
                    let what = format!("leads in term {}", status.term);
                    add(timeline, &leader.name, what, false);
                }
                None => add(
                    timeline,
                    &history.replica.name,
                    "it has lost its leader".into(),
                    true,
                ),
            }
        }
    }
}
