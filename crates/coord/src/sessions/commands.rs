//! Sessions: opening, closing, revoking, expiring, and what their end means for their tenures.

use std::sync::Arc;

use quorate_types::{
    Cause, DirectiveSeq, EPHEMERAL_LABEL, NodeAdmission, NodeName, Principal, SessionId,
    SessionKey, Term,
};

use crate::access::owners::Name;
use crate::command::validate;
use crate::context::Context;
use crate::event::Event;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, Reply};
use crate::sessions::spec::NodeSpec;
use crate::sessions::{Load, Node, Session};

use crate::state::State;

impl State {
    /// The session, if it lives and is not revoked.
    pub(crate) fn unrevoked(&self, key: SessionKey) -> Result<&Session, Rejection> {
        let session = self
            .live(key)
            .ok_or(Rejection::UnknownSession { session: key.id })?;
        if session.revoked {
            Err(Rejection::SessionRevoked { session: key.id })
        } else {
            Ok(session)
        }
    }

    pub(crate) fn open_session(
        &mut self,
        cx: &mut Context<'_>,
        principal: &Principal,
        ttl_ms: u64,
        node: Option<&NodeSpec>,
    ) -> Outcome {
        validate::ttl(ttl_ms)?;
        if let Some(spec) = node {
            validate::node(spec)?;
            self.check_owner(&Name::Node(spec.name.clone()), principal)?;
            if let Some(session) = self.node(&spec.name).and_then(|n| n.session) {
                return Err(Rejection::NodeLive {
                    node: spec.name.clone(),
                    session,
                });
            }
        }
        // Leases choose their ids: skip those in use.
        self.sessions.last = self.sessions.last.next();
        while self.sessions.by_id.contains_key(&self.sessions.last) {
            self.sessions.last = self.sessions.last.next();
        }
        let key = self.file_session(
            cx,
            self.sessions.last,
            principal,
            node.map(|spec| spec.name.clone()),
            ttl_ms,
        );
        if let Some(spec) = node {
            let admission = self
                .node(&spec.name)
                .map(|n| n.admission)
                .unwrap_or_default();
            let filed = Node {
                spec: Arc::new(spec.clone()),
                session: Some(key.id),
                admission,
                load: Load::default(),
            };
            self.sessions
                .nodes
                .insert(spec.name.clone(), Arc::new(filed));
            cx.emit(Event::NodeChanged {
                node: spec.name.clone(),
            });
            self.claim_name(Name::Node(spec.name.clone()), principal);
            self.note_service_start(cx, &spec.name);
        }
        Ok(Reply::SessionOpened {
            session: key,
            ttl_ms,
        })
    }

    /// Adds a session under a free id.
    pub(crate) fn file_session(
        &mut self,
        cx: &mut Context<'_>,
        id: SessionId,
        principal: &Principal,
        node: Option<NodeName>,
        ttl_ms: u64,
    ) -> SessionKey {
        let key = SessionKey {
            id,
            created: self.revision_next(),
        };
        // Most sessions are of the same caller as the one before: keep one copy of its name.
        let before = self
            .sessions
            .by_id
            .get_prev(&id)
            .map(|(_, it)| &it.principal);
        let principal = before.filter(|it| *it == principal).unwrap_or(principal);
        let session = Session {
            key,
            ttl_ms,
            node,
            revoked: false,
            directive_seq: DirectiveSeq::ZERO,
            request_seq: 0,
            request_outcome: None,
            opened_at: self.cluster_time,
            principal: principal.clone(),
            silent_ms: None,
        };
        let before = self.sessions.by_id.insert(id, Arc::new(session));
        assert!(before.is_none(), "session {id} was opened over another");
        cx.emit(Event::SessionOpened {
            session: key,
            ttl_ms,
        });
        key
    }

    pub(crate) fn close_session(&mut self, cx: &mut Context<'_>, key: SessionKey) -> Outcome {
        if self.live(key).is_none() {
            return Err(Rejection::UnknownSession { session: key.id });
        }
        self.end_sessions(cx, &[key], Cause::Closed);
        Self::done()
    }

    pub(crate) fn expire_sessions(
        &mut self,
        cx: &mut Context<'_>,
        entry: Term,
        stamp: Term,
        sessions: &[SessionKey],
    ) -> Outcome {
        // The leader that decided this may have been deposed, and its successor may have answered
        // keep-alives since (protocol, section 2).
        if entry != stamp {
            return Err(Rejection::StaleTerm);
        }
        self.end_sessions(cx, sessions, Cause::Expired);
        Self::done()
    }

    /// Ends the sessions first, then their tenures; elections follow after the command. So none of
    /// these sessions is elected, and no group is granted twice (protocol, section 4).
    pub(crate) fn end_sessions(&mut self, cx: &mut Context<'_>, keys: &[SessionKey], cause: Cause) {
        let mut ended = Vec::new();
        for key in keys {
            if self.live(*key).is_none() {
                continue;
            }
            self.note_voters_of(key.id);
            let session = self
                .sessions
                .by_id
                .remove(&key.id)
                .expect("the session was found live just above");
            // A revoked session ends by the same wait as its tenures.
            let cause = if session.revoked && cause == Cause::Expired {
                Cause::SessionRevoked
            } else {
                cause
            };
            cx.emit(Event::SessionEnded {
                session: *key,
                cause,
            });
            ended.push((session, cause));
        }
        let forgets_ephemeral = self.has(Rule::EphemeralNodes);
        for (session, cause) in ended {
            let id = session.key.id;
            // One key-value revision for each session that had keys, before any new election.
            self.kv.end_lease(id.0);
            self.note_session_end(cx, &session);
            self.vacate_seat(cx, id, cause);
            if let Some(name) = &session.node {
                cx.notes.ended.push((name.clone(), cause));
                self.miss_host(name);
                self.renew_name(Name::Node(name.clone()));
                let node = self
                    .sessions
                    .nodes
                    .get_mut(name)
                    .expect("a live session's node is filed");
                assert_eq!(
                    node.load,
                    Load::default(),
                    "node {name:?} carries something without a session"
                );
                let is_ephemeral =
                    forgets_ephemeral && node.spec.labels.contains_key(EPHEMERAL_LABEL);
                if node.admission == NodeAdmission::Open || is_ephemeral {
                    self.sessions.nodes.remove(name);
                } else {
                    Arc::make_mut(node).session = None;
                }
                cx.emit(Event::NodeChanged { node: name.clone() });
            }
        }
    }

    /// Ends somebody else's session: its tenures are revoked and waited out (protocol, section 3).
    pub(crate) fn revoke_session(&mut self, cx: &mut Context<'_>, id: SessionId) -> Outcome {
        let Some(session) = self.sessions.by_id.get_mut(&id) else {
            return Err(Rejection::UnknownSession { session: id });
        };
        if session.revoked {
            return Self::done();
        }
        let revoked = Arc::make_mut(session);
        revoked.revoked = true;
        revoked.silent_ms = None;
        cx.emit(Event::SessionRevoked {
            session: session.key,
        });
        self.revoke_seat(cx, id);
        Self::done()
    }
}
