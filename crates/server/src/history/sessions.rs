//! Follows the sessions of nodes: their expiries are the evidence for advice on TTLs, and their
//! beginnings and ends go into the nodes' timelines.

use foldhash::HashMap;
use quorate_coord::State;
use quorate_types::{Cause, GroupName, NodeAdmission, NodeName, Outage, OutageCause, SessionId};

use super::diagnosis::Loss;
use super::tracker::Moment;
use super::{Expiry, History, lock, outages};
use crate::clock;

struct NodeSession {
    node: NodeName,
    ttl_ms: u64,
    admission: NodeAdmission,
    /// As in [`Expiry`].
    place: Option<(GroupName, usize)>,
}

/// A node whose session has expired, and that has not come back.
pub(crate) struct DeadNode {
    pub(crate) at_ms: u64,
    place: Option<(GroupName, usize)>,
}

impl DeadNode {
    pub(super) fn of(expiry: &Expiry) -> Self {
        Self {
            at_ms: expiry.at_ms,
            place: expiry.place.clone(),
        }
    }

    /// Whether its group is still a contender short. Its successor may have another name, as a pod.
    pub(crate) fn is_missed(&self, state: &State) -> bool {
        self.place.as_ref().is_some_and(|(name, count)| {
            (state.group(name)).is_some_and(|group| group.contenders.len() < *count)
        })
    }
}

/// The live sessions of nodes. The state forgets a session at its end.
#[derive(Default)]
pub(super) struct NodeSessions(HashMap<SessionId, NodeSession>);

fn place_of(state: &State, session: SessionId) -> Option<(GroupName, usize)> {
    let group = state.groups().contended_by(session).next()?;
    Some((group.key.name.clone(), group.contenders.len()))
}

fn session_of(state: &State, name: &NodeName) -> Option<(SessionId, NodeSession)> {
    let node = state.node(name)?;
    let session = state.session(node.session?)?;
    let known = NodeSession {
        node: name.clone(),
        ttl_ms: session.ttl_ms,
        admission: node.admission,
        place: place_of(state, session.key.id),
    };
    Some((session.key.id, known))
}

/// How long after an entry a node's current session began.
fn opened_after_ms(at: &Moment<'_>, node: &NodeName) -> Option<u64> {
    let session = at.state.session(at.state.node(node)?.session?)?;
    Some(session.opened_at.ms_since(at.entry.cluster_time))
}

impl NodeSessions {
    pub(super) fn of(state: &State) -> Self {
        let nodes = state.sessions().nodes();
        Self((nodes.filter_map(|node| session_of(state, &node.spec.name))).collect())
    }

    /// Call it every second: no event says that a node contends, and its end leaves no trace.
    pub(super) fn note_places(&mut self, state: &State) {
        for (id, session) in (self.0.iter_mut()).filter(|(id, _)| state.session(**id).is_some()) {
            session.place = place_of(state, *id);
        }
    }

    pub(super) fn ttl_ms(&self, id: SessionId) -> u64 {
        self.0.get(&id).map_or(0, |session| session.ttl_ms)
    }

    pub(super) fn on_node_changed(&mut self, at: &Moment<'_>, name: &NodeName) {
        let Some((id, session)) = session_of(at.state, name) else {
            return;
        };
        let (admission, history) = (session.admission, at.history);
        let what = match (self.0.insert(id, session), admission) {
            (None, _) => {
                if let Some(last) = lock(&history.events).expiry_of_node(name) {
                    let opened_ms = opened_after_ms(at, name).map(|ms| at.now_ms + ms);
                    let away_ms = opened_ms.map(|ms| ms.saturating_sub(last.at_ms));
                    last.back_after_ms = last.back_after_ms.or(away_ms);
                }
                "it opened a session"
            }
            (Some(before), _) if before.admission == admission => return,
            (_, NodeAdmission::Open) => "it may be elected again",
            (_, NodeAdmission::Cordoned) => "it was cordoned",
            (_, NodeAdmission::Draining) => "it was drained",
        };
        history.note_node(name, what.to_owned(), false);
    }

    /// `groups`: how many it led.
    pub(super) fn on_session_ended(
        &mut self,
        at: &Moment<'_>,
        session: SessionId,
        cause: Cause,
        groups: u64,
    ) {
        let Some(NodeSession {
            node,
            ttl_ms,
            place,
            ..
        }) = self.0.remove(&session)
        else {
            return;
        };
        let what = match cause {
            Cause::Expired => "its session expired",
            Cause::Closed => "it closed its session",
            _ => "its session was revoked",
        };
        at.history
            .note_node(&node, what.to_owned(), cause != Cause::Closed);
        if cause != Cause::Expired {
            return;
        }
        if outages::leads(at.history) {
            tracing::info!(trace_id = %at.entry.trace, %node, ttl_ms, groups, "a node's session has expired");
        }
        let mut events = lock(&at.history.events);
        let expiry = Expiry {
            at_ms: at.now_ms,
            // After an older silence, the session went on through another server.
            was_connected: (events.connected.get(&session))
                .is_some_and(|at_ms| at_ms + ttl_ms >= at.now_ms),
            was_closed: (events.closed.get(&session))
                .is_some_and(|at_ms| at_ms + 2 * ttl_ms >= at.now_ms),
            back_after_ms: opened_after_ms(at, &node),
            was_unhealthy: false,
            was_failing: false,
            has_agent: at.state.agents().knows(&node),
            session,
            node,
            ttl_ms,
            groups,
            place,
        };
        events.push_expiry(expiry);
    }
}

/// An agent releases the tenure of a database that hangs or has crashed, so no session expires.
/// Advice counts that like an expiry.
pub(super) fn note_unhealthy_release(
    history: &History,
    session: SessionId,
    loss: &Loss,
    outage: &Outage,
) {
    use OutageCause::{DatabaseCrashed, DatabaseFailing, DatabaseHung, NodeUnhealthy};
    let is_unhealthy = matches!(
        outage.cause,
        DatabaseCrashed | DatabaseHung | DatabaseFailing | NodeUnhealthy
    );
    let is_release = matches!(loss.ending, Cause::Released | Cause::Closed);
    let Some(node) = (outage.node.clone()).filter(|_| is_unhealthy && is_release) else {
        return;
    };
    let current = session_of(&history.replica.version().state, &node);
    let is_back = current.is_some_and(|(id, _)| id != session);
    let mut events = lock(&history.events);
    if events.expiry_of_session(session).is_none() {
        events.push_expiry(Expiry {
            at_ms: loss.at_ms,
            session,
            node,
            ttl_ms: loss.ttl_ms,
            groups: outage.groups,
            was_connected: outage.cause == DatabaseHung,
            was_closed: false,
            back_after_ms: is_back.then(|| clock::wall().0.saturating_sub(loss.at_ms)),
            was_unhealthy: true,
            was_failing: outage.cause == DatabaseFailing,
            has_agent: true,
            place: None,
        });
    }
}
