//! Opens, revokes and ends sessions. What that means for the other subsystems is in `apply`.

use std::sync::Arc;

use quorate_types::{
    Cause, DirectiveSeq, EPHEMERAL_LABEL, NodeAdmission, NodeName, Principal, SessionId, SessionKey,
};

use crate::context::Context;
use crate::event::Event;
use crate::level::{Now, Rule};
use crate::reply::Rejection;
use crate::sessions::spec::NodeSpec;
use crate::sessions::{Load, Node, Session, SessionStore};

impl SessionStore {
    /// The session, if it lives and is not revoked.
    pub(crate) fn unrevoked(&self, key: SessionKey) -> Result<&Session, Rejection> {
        let session = self.find(key)?;
        if session.revoked {
            Err(Rejection::SessionRevoked { session: key.id })
        } else {
            Ok(session)
        }
    }

    /// Opens a session with a TTL and a node that have been validated.
    pub(crate) fn open(
        &mut self,
        now: Now,
        cx: &mut Context<'_>,
        principal: &Principal,
        ttl_ms: u64,
        node: Option<&NodeSpec>,
    ) -> Result<SessionKey, Rejection> {
        if let Some(spec) = node
            && let Some(session) = self.session_of(&spec.name)
        {
            return Err(Rejection::NodeLive {
                node: spec.name.clone(),
                session,
            });
        }
        // Leases choose their ids: skip those in use.
        self.last = self.last.next();
        while self.by_id.contains_key(&self.last) {
            self.last = self.last.next();
        }
        let key = self.file_session(
            now,
            cx,
            self.last,
            principal,
            node.map(|spec| spec.name.clone()),
            ttl_ms,
        );
        if let Some(spec) = node {
            let admission = self.node(&spec.name).map(|node| node.admission);
            let filed = Node {
                spec: Arc::new(spec.clone()),
                session: Some(key.id),
                admission: admission.unwrap_or_default(),
                load: Load::default(),
            };
            self.nodes.insert(spec.name.clone(), Arc::new(filed));
            cx.emit(Event::NodeChanged {
                node: spec.name.clone(),
            });
        }
        Ok(key)
    }

    /// Adds a session under a free id.
    pub(crate) fn file_session(
        &mut self,
        now: Now,
        cx: &mut Context<'_>,
        id: SessionId,
        principal: &Principal,
        node: Option<NodeName>,
        ttl_ms: u64,
    ) -> SessionKey {
        let key = SessionKey {
            id,
            created: now.revision_next(),
        };
        // Most sessions are of the same caller as the one before: keep one copy of its name.
        let principal = match self.by_id.get_prev(&id) {
            Some((_, before)) if before.principal == *principal => &before.principal,
            _ => principal,
        };
        let session = Session {
            key,
            ttl_ms,
            node,
            revoked: false,
            directive_seq: DirectiveSeq::ZERO,
            request_seq: 0,
            request_outcome: None,
            opened_at: now.time,
            principal: principal.clone(),
            silent_ms: None,
        };
        let before = self.by_id.insert(id, Arc::new(session));
        assert!(before.is_none(), "session {id} was opened over another");
        cx.emit(Event::SessionOpened {
            session: key,
            ttl_ms,
        });
        key
    }

    /// A node that an order names.
    pub(crate) fn find_node(&self, name: &NodeName) -> Result<&Node, Rejection> {
        self.node(name)
            .ok_or_else(|| Rejection::UnknownNode { node: name.clone() })
    }

    /// The node of a session that lives and is not revoked.
    pub(crate) fn node_of(&self, key: SessionKey) -> Result<NodeName, Rejection> {
        let node = self.unrevoked(key)?.node.clone();
        node.ok_or(Rejection::NotANode { session: key.id })
    }

    /// Removes a live session, and returns it with the cause of its end. Its node stays until
    /// [`release_node`](Self::release_node).
    pub(crate) fn end(
        &mut self,
        cx: &mut Context<'_>,
        id: SessionId,
        cause: Cause,
    ) -> (Arc<Session>, Cause) {
        let session = self.by_id.remove(&id).expect("the caller found it live");
        // A revoked session ends by the same wait as its tenures.
        let cause = if session.revoked && cause == Cause::Expired {
            Cause::SessionRevoked
        } else {
            cause
        };
        cx.emit(Event::SessionEnded {
            session: session.key,
            cause,
        });
        (session, cause)
    }

    /// Forgets a node whose session and tenures have ended, unless an operator has closed it.
    pub(crate) fn release_node(&mut self, now: Now, cx: &mut Context<'_>, name: &NodeName) {
        let node = self.filed_node(name);
        assert_eq!(
            node.load,
            Load::default(),
            "node {name:?} carries something without a session"
        );
        let is_ephemeral =
            now.has(Rule::EphemeralNodes) && node.spec.labels.contains_key(EPHEMERAL_LABEL);
        if node.admission == NodeAdmission::Open || is_ephemeral {
            self.nodes.remove(name);
        } else {
            Arc::make_mut(&mut self.nodes[name]).session = None;
        }
        cx.emit(Event::NodeChanged { node: name.clone() });
    }

    /// Refuses a session's keep-alives from here on. False if it was revoked already.
    pub(crate) fn revoke(
        &mut self,
        cx: &mut Context<'_>,
        id: SessionId,
    ) -> Result<bool, Rejection> {
        let Some(session) = self.by_id.get_mut(&id) else {
            return Err(Rejection::UnknownSession { session: id });
        };
        if session.revoked {
            return Ok(false);
        }
        let revoked = Arc::make_mut(session);
        revoked.revoked = true;
        revoked.silent_ms = None;
        cx.emit(Event::SessionRevoked {
            session: session.key,
        });
        Ok(true)
    }

    /// The session, if it lives and is the one meant.
    pub(crate) fn find(&self, key: SessionKey) -> Result<&Session, Rejection> {
        self.live(key)
            .ok_or(Rejection::UnknownSession { session: key.id })
    }
}
