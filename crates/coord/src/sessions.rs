//! Sessions, their nodes, and the outcomes of recent requests.

mod commands;
pub(crate) mod dedup;
mod silence;
pub(crate) mod spec;
pub(crate) mod stored;

use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{
    ClusterTime, DirectiveSeq, NodeAdmission, NodeName, Principal, Revision, SessionId, SessionKey,
};
use serde::{Deserialize, Serialize};

use self::dedup::Dedup;
use self::spec::NodeSpec;
use crate::command::RequestKey;
use crate::reply::Outcome;

/// A node's liveness, and the last of its requests.
///
/// # Invariants
/// - `key.id` is the id under which it is stored. A lease may reuse the id of an earlier session;
///   then `key.created` differs.
/// - A session that names a node is that node's live session.
/// - `silent_ms` is at most the TTL, and `None` once the session is revoked: then its end no longer
///   depends on keep-alives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// Its identity.
    pub key: SessionKey,
    /// Its time to live.
    pub ttl_ms: u64,
    /// The node that it belongs to.
    pub node: Option<NodeName>,
    /// Whether it was revoked: its keep-alives are refused, and it will end.
    pub revoked: bool,
    /// The number of the last directive to it.
    pub directive_seq: DirectiveSeq,
    /// The number of its last request.
    pub request_seq: u64,
    /// That request's outcome.
    pub request_outcome: Option<Arc<Outcome>>,
    /// When it was opened.
    pub opened_at: ClusterTime,
    /// The caller that opened it.
    pub principal: Principal,
    /// The milliseconds left of its TTL when it was marked as silent; `None` while it is not.
    pub silent_ms: Option<u64>,
}

/// A node's load, counted from the groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// Tenures that it holds, including those it prepares.
    pub tenures: u32,
    /// Their weights.
    pub weight: u64,
    /// Tenures it prepares.
    pub preparing: u32,
    /// Tenures that it is to take over.
    pub incoming: u32,
    /// Their weights.
    pub incoming_weight: u64,
    /// How many of them it will have to prepare.
    pub incoming_preparing: u32,
    /// Weights of the tenures that it is handing over.
    pub outgoing_weight: u64,
}

/// A process of the service. It exists while its session lives, or while it is remembered as
/// cordoned or draining.
///
/// # Invariants
/// - `session` is `None` only if `admission` is not `Open`.
/// - `load` matches the groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The spec from when it last opened a session.
    pub spec: Arc<NodeSpec>,
    /// Its live session.
    pub session: Option<SessionId>,
    /// Whether it may be elected, as set by an operator.
    pub admission: NodeAdmission,
    /// Its load.
    #[serde(skip)]
    pub load: Load,
}

impl Node {
    pub(crate) fn has_tenure_room(&self) -> bool {
        self.spec.max_tenures == 0 || self.load.tenures + self.load.incoming < self.spec.max_tenures
    }

    pub(crate) fn has_preparing_room(&self) -> bool {
        self.spec.max_preparing == 0
            || self.load.preparing + self.load.incoming_preparing < self.spec.max_preparing
    }
}

/// Sessions, their nodes, and the outcomes of recent requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionStore {
    last: SessionId,
    by_id: OrdMap<SessionId, Arc<Session>>,
    nodes: OrdMap<NodeName, Arc<Node>>,
    dedup: Dedup,
}

impl SessionStore {
    /// The sessions by id. A clone is cheap, and can be iterated while the state changes.
    pub(crate) fn all(&self) -> &OrdMap<SessionId, Arc<Session>> {
        &self.by_id
    }

    /// A session.
    #[must_use]
    pub fn get(&self, id: SessionId) -> Option<&Session> {
        self.by_id.get(&id).map(Arc::as_ref)
    }

    /// All sessions, by id.
    pub fn iter(&self) -> impl Iterator<Item = &Session> {
        self.by_id.values().map(Arc::as_ref)
    }

    /// The number of sessions.
    #[must_use]
    pub fn count(&self) -> usize {
        self.by_id.len()
    }

    /// A node: live, or remembered as cordoned or draining.
    #[must_use]
    pub fn node(&self, name: &NodeName) -> Option<&Node> {
        self.nodes.get(name).map(Arc::as_ref)
    }

    /// The node of a live session.
    pub(crate) fn filed_node(&self, name: &NodeName) -> &Node {
        self.node(name).expect("a live session's node is filed")
    }

    /// Whether a node is known, and has this admission.
    pub(crate) fn has_admission(&self, name: &NodeName, admission: NodeAdmission) -> bool {
        self.node(name).map(|node| node.admission) == Some(admission)
    }

    /// All nodes, by name.
    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values().map(Arc::as_ref)
    }

    /// The outcome of a request that was already applied.
    #[must_use]
    pub fn dedup_lookup(&self, key: &RequestKey) -> Option<&Outcome> {
        match key {
            RequestKey::Internal | RequestKey::Unkeyed => None,
            RequestKey::Session { session, seq } => {
                let found = self.live(*session).filter(|s| s.request_seq == *seq)?;
                found.request_outcome.as_deref()
            }
            RequestKey::Caller(id) => self.dedup.outcome(*id),
        }
    }

    /// The session, if it lives and is the one meant.
    pub(crate) fn live(&self, key: SessionKey) -> Option<&Session> {
        self.get(key.id).filter(|s| s.key == key)
    }

    pub(crate) fn set_session_user(&mut self, id: SessionId, user: &Principal) {
        Arc::make_mut(&mut self.by_id[&id]).principal = user.clone();
    }

    /// Numbers the next directive to a session, if it lives.
    pub(crate) fn next_directive(&mut self, id: SessionId) -> Option<(SessionKey, DirectiveSeq)> {
        let session = Arc::make_mut(self.by_id.get_mut(&id)?);
        session.directive_seq = session.directive_seq.next();
        Some((session.key, session.directive_seq))
    }

    /// Changes a node's load, which the groups count.
    pub(crate) fn edit_load(&mut self, name: &NodeName, change: impl FnOnce(&mut Load)) {
        let node = self
            .nodes
            .get_mut(name)
            .expect("a node that carries something exists");
        change(&mut Arc::make_mut(node).load);
    }

    /// Sets a known node's admission. A node without a session is forgotten once it is open.
    pub(crate) fn set_admission(&mut self, name: &NodeName, admission: NodeAdmission) {
        let node = self.nodes.get_mut(name).expect("the caller knows the node");
        if node.session.is_none() && admission == NodeAdmission::Open {
            self.nodes.remove(name);
        } else {
            Arc::make_mut(node).admission = admission;
        }
    }

    /// The name of a session's node.
    pub(crate) fn node_name(&self, id: SessionId) -> Option<&NodeName> {
        self.get(id)?.node.as_ref()
    }

    /// The session of a node, unless it has none or that is just ending.
    pub(crate) fn of_node(&self, node: &NodeName) -> Option<&Session> {
        self.get(self.session_of(node)?)
    }

    /// The id of a node's session.
    pub(crate) fn session_of(&self, node: &NodeName) -> Option<SessionId> {
        self.node(node)?.session
    }

    /// The revision at which a node's service opened its session.
    #[must_use]
    pub fn service_start(&self, node: &NodeName) -> Option<Revision> {
        Some(self.of_node(node)?.key.created)
    }
}
