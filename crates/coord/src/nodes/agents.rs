//! The agents that work on nodes, and what is remembered of them and their services.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use quorate_types::{ClusterTime, NodeHealth, NodeName, Revision, SessionId};
use serde::{Deserialize, Serialize};

use crate::snapshot::bounded;

/// Most agents that are remembered. Beyond that, the one that left first is forgotten.
const KNOWN_AGENTS_MAX: usize = 10_000;

/// A process that carries out steps on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agent {
    /// Its session.
    pub session: SessionId,
    /// Labels of the node, by which steps are spread.
    pub labels: BTreeMap<String, String>,
    /// The names of the commands that it knows.
    pub commands: BTreeSet<String>,
}

/// What is remembered of a node's agent, also after its session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownAgent {
    /// The labels that it offered last.
    pub labels: Arc<BTreeMap<String, String>>,
    /// The commands that it offered last.
    pub commands: Arc<BTreeSet<String>>,
    /// The last result of its health command.
    pub health: NodeHealth,
    /// The check began after this revision: the start of the service, or a roll call.
    pub service_start: Revision,
    /// The number of its session's last offer.
    pub(crate) offer_seq: u64,
    /// A session of its node has ended, so the node is down while it has none.
    pub(crate) expects_session: bool,
    left_at: Option<ClusterTime>,
}

/// A service has stopped, or a step may have stopped it. Keep-alives end the doubt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Doubt {
    /// Earlier keep-alives do not count.
    pub(crate) since: ClusterTime,
    /// The session that it had when a step was reported.
    pub(crate) old_session: Option<SessionId>,
}

/// # Invariants
/// - `known` and `doubts` are empty below feature level 3. Only known agents' nodes are in doubt.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentStore {
    present: OrdMap<NodeName, Arc<Agent>>,
    /// The agents, also those that are away.
    known: OrdMap<NodeName, KnownAgent>,
    /// The nodes whose service must be heard before it counts.
    doubts: OrdMap<NodeName, Doubt>,
}

/// The agents in version 1 of the section `operations`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    pub(crate) present: bounded::Map<NodeName, Arc<Agent>>,
    pub(crate) known: bounded::Map<NodeName, KnownAgent>,
    pub(crate) doubts: bounded::Map<NodeName, Doubt>,
}

impl From<&AgentStore> for V1 {
    fn from(store: &AgentStore) -> Self {
        Self {
            present: bounded::Map(store.present.clone()),
            known: bounded::Map(store.known.clone()),
            doubts: bounded::Map(store.doubts.clone()),
        }
    }
}

impl From<V1> for AgentStore {
    fn from(stored: V1) -> Self {
        Self {
            present: stored.present.0,
            known: stored.known.0,
            doubts: stored.doubts.0,
        }
    }
}

impl AgentStore {
    /// The agents that have a session, by the node that they work on.
    pub fn present(&self) -> impl Iterator<Item = (&NodeName, &Agent)> {
        self.present.iter().map(|(node, agent)| (node, &**agent))
    }

    /// The agents, including those that are away. Empty below feature level 3.
    pub fn known(&self) -> impl Iterator<Item = (&NodeName, &KnownAgent)> {
        self.known.iter()
    }

    /// Whether a node has an agent, or had one that is still remembered.
    #[must_use]
    pub fn knows(&self, node: &NodeName) -> bool {
        self.known.contains_key(node)
    }

    /// The nodes whose agents have come, gone or reported since an earlier version. It skips what
    /// the two versions share.
    pub fn changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = &'a NodeName> {
        earlier.known.diff(&self.known).map(|change| match change {
            DiffItem::Add(node, _) | DiffItem::Remove(node, _) => node,
            DiffItem::Update { new, .. } => new.0,
        })
    }

    pub(crate) fn present_on(&self, node: &NodeName) -> Option<&Agent> {
        self.present.get(node).map(Arc::as_ref)
    }

    pub(crate) fn known_on(&self, node: &NodeName) -> Option<&KnownAgent> {
        self.known.get(node)
    }

    /// The node on which a session works as an agent.
    pub(crate) fn node_of(&self, session: SessionId) -> Option<&NodeName> {
        self.present()
            .find_map(|(node, agent)| (agent.session == session).then_some(node))
    }

    pub(crate) fn doubt_of(&self, node: &NodeName) -> Option<Doubt> {
        self.doubts.get(node).copied()
    }

    pub(crate) fn doubted(&self) -> impl Iterator<Item = &NodeName> {
        self.doubts.keys()
    }

    pub(crate) fn set_doubt(&mut self, node: &NodeName, doubt: Doubt) {
        self.doubts.insert(node.clone(), doubt);
    }

    pub(crate) fn end_doubt(&mut self, node: &NodeName) {
        self.doubts.remove(node);
    }

    pub(crate) fn add(&mut self, node: &NodeName, agent: Agent) {
        self.present.insert(node.clone(), Arc::new(agent));
    }

    /// Remembers an agent with its last offer, so that it is known while it is away.
    pub(crate) fn remember(
        &mut self,
        node: &NodeName,
        agent: &Agent,
        (health, service_start): (NodeHealth, Revision),
        offer_seq: u64,
    ) {
        if self.known.len() >= KNOWN_AGENTS_MAX && !self.knows(node) {
            let away = self
                .known()
                .filter_map(|(node, known)| Some((known.left_at?, node)));
            if let Some(first) = away.min().map(|(_, node)| node.clone()) {
                self.forget(&first);
            }
        }
        let known = KnownAgent {
            labels: Arc::new(agent.labels.clone()),
            commands: Arc::new(agent.commands.clone()),
            health,
            service_start,
            offer_seq,
            expects_session: self
                .known_on(node)
                .is_some_and(|known| known.expects_session),
            left_at: None,
        };
        self.known.insert(node.clone(), known);
    }

    pub(crate) fn remove(&mut self, node: &NodeName, now: ClusterTime) {
        self.present.remove(node);
        if let Some(known) = self.known.get_mut(node) {
            known.left_at = Some(now);
        }
    }

    pub(crate) fn forget(&mut self, node: &NodeName) {
        self.known.remove(node);
        self.doubts.remove(node);
    }

    /// Sets whether a known agent's node is down while it has no session.
    pub(crate) fn expect_session(&mut self, node: &NodeName, is_expected: bool) {
        self.known[node].expects_session = is_expected;
    }

    /// For a restore, which ends all agents' sessions.
    pub(crate) fn clear_present(&mut self) {
        self.present.clear();
    }
}
