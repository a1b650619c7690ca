//! The beginning and the end of a session, which concern all subsystems.

use std::sync::Arc;

use quorate_types::{Cause, Principal, SessionKey};

use crate::access::owners::Name;
use crate::command::validate;
use crate::context::Context;
use crate::reply::{Outcome, Reply, done};
use crate::sessions::spec::NodeSpec;
use crate::state::State;

impl State {
    pub(super) fn open_session(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        ttl_ms: u64,
        node: Option<&NodeSpec>,
    ) -> Outcome {
        validate::ttl(ttl_ms)?;
        if let Some(spec) = node {
            validate::node(spec)?;
            self.roles()
                .check_owner(&Name::Node(spec.name.clone()), caller)?;
        }
        let session = self.sessions.open(self.now(), cx, caller, ttl_ms, node)?;
        if let Some(spec) = node {
            self.claim_name(Name::Node(spec.name.clone()), caller);
            self.operation_writer().note_service_start(cx, &spec.name);
        }
        Ok(Reply::SessionOpened { session, ttl_ms })
    }

    pub(super) fn close_session(&mut self, cx: &mut Context<'_>, key: SessionKey) -> Outcome {
        self.sessions.find(key)?;
        self.end_sessions(cx, &[key], Cause::Closed);
        done()
    }

    /// Ends the sessions first, then their tenures; elections follow after the command. So none of
    /// these sessions is elected, and no group is granted twice (protocol, section 4).
    pub(super) fn end_sessions(&mut self, cx: &mut Context<'_>, keys: &[SessionKey], cause: Cause) {
        let mut ended = Vec::new();
        for key in keys {
            if self.sessions.live(*key).is_some() {
                self.group_writer().note_voters_of(key.id, cause);
                ended.push(self.sessions.end(cx, key.id, cause));
            }
        }
        for (session, cause) in ended {
            let id = session.key.id;
            // One key-value revision for each session that had keys, before any new election.
            self.kv.end_lease(id.0);
            if self.tree.client(id).is_some() {
                Arc::make_mut(&mut self.tree).end_session(id, self.cluster_time, cx.events);
            }
            if let Some(node) = self.operations.agents().node_of(id) {
                self.access
                    .renew_name(self.now(), Name::Agent(node.clone()));
            }
            self.operation_writer().note_session_end(cx, &session);
            self.group_writer().vacate_seat(cx, id, cause);
            self.shard_writer().follow_groups(cx);
            if let Some(name) = &session.node {
                cx.notes.ended.push((name.clone(), cause));
                self.shard_writer().miss_host(name);
                self.access.renew_name(self.now(), Name::Node(name.clone()));
                self.sessions.release_node(self.now(), cx, name);
            }
        }
    }
}
