//! The states of this node's tenure, and what a primary keeps while it leads.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_types::{
    Assignment, DataId, DataPosition, FencingToken, Member, NodeName, Position, ReplicaSet,
    Revision, Time,
};

use super::database::Database;
use super::handover::{Handover, Outcome};
use super::links::LinkPromises;
use super::member_change::{MemberChange, admitted, next_set};
use super::peers::Peers;
use super::session::Session;
use crate::status::Status;

/// A duration on another clock may be shorter by this part: twice the bound on clock rates.
const DRIFT_DIVISOR: u32 = 50;

/// How long a promise that was timed by another clock lasts at least.
pub(super) fn without_drift(duration: Duration) -> Duration {
    duration - duration / DRIFT_DIVISOR
}

/// It goes from `Idle` to `Leading` to `Stopping`, and back to `Idle`.
#[derive(Debug)]
pub(super) enum Tenure {
    Idle,
    Leading(Box<Lead>),
    /// The tenure is over, but its database may take writes until the fence's deadline.
    Stopping {
        token: FencingToken,
        since: Time,
        fenced_at: Time,
        /// The last offset, if a successor has reached it.
        handed_over: Option<Position>,
    },
    /// As `Stopping`, after the agent's restart: the fence's deadline is unknown.
    Inherited {
        token: FencingToken,
        since: Time,
    },
}

#[derive(Debug, Default)]
pub(super) struct Lead {
    token: FencingToken,
    /// The latest deadline that the driver was given.
    deadline: Time,
    /// Each follower's copy, and until when it answers no poll.
    promises: BTreeMap<NodeName, (DataId, Time)>,
    links: LinkPromises,
    /// Whether its agent is to exit, and has asked the servers for a handover.
    is_withdrawn: bool,
    downtime: Option<Downtime>,
    handover: Option<Handover>,
    change: Option<MemberChange>,
}

/// When the database went down, and the end of the lease at that time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Downtime {
    pub(super) since: Time,
    pub(super) lease: Time,
}

/// What a handover and a change of members may read in one step.
pub(super) struct Facts<'a> {
    pub(super) now: Time,
    pub(super) ttl: Duration,
    pub(super) token: FencingToken,
    /// The end of the tenure's lease.
    pub(super) lease: Time,
    /// The primary's position.
    pub(super) position: Option<DataPosition>,
    pub(super) assignment: &'a Assignment,
    pub(super) database: &'a Database,
    pub(super) peers: &'a Peers,
}

impl Tenure {
    pub(super) fn lead(&self) -> Option<&Lead> {
        match self {
            Self::Leading(lead) => Some(lead),
            _ => None,
        }
    }

    pub(super) fn lead_mut(&mut self) -> Option<&mut Lead> {
        match self {
            Self::Leading(lead) => Some(lead),
            _ => None,
        }
    }

    pub(super) fn is_stopping(&self) -> bool {
        matches!(self, Self::Stopping { .. } | Self::Inherited { .. })
    }

    pub(super) fn become_leading(&mut self, token: FencingToken) {
        assert!(matches!(self, Self::Idle), "the last tenure has ended");
        *self = Self::Leading(Box::new(Lead {
            token,
            ..Lead::default()
        }));
    }

    /// Begins to stop, if it is `Leading`.
    pub(super) fn stop(
        &mut self,
        now: Time,
        ttl: Duration,
        has_fence: bool,
        handed_over: Option<Position>,
    ) {
        let Self::Leading(lead) = self else {
            return;
        };
        let fenced_at = if has_fence {
            lead.deadline + ttl / DRIFT_DIVISOR
        } else {
            // Only the order to park stops this database, so give that time.
            now + ttl
        };
        *self = Self::Stopping {
            token: lead.token,
            since: now,
            fenced_at,
            handed_over,
        };
    }

    /// Becomes `Idle` once no order lets the database take writes, and returns what to release.
    pub(super) fn finish_stopping(
        &mut self,
        now: Time,
        database: &Database,
    ) -> Option<(FencingToken, Option<Position>)> {
        let released = match *self {
            Self::Stopping {
                token,
                since,
                fenced_at,
                handed_over,
            } if now >= fenced_at || database.has_stopped_since(since) => (token, handed_over),
            Self::Inherited { token, since } if database.has_stopped_since(since) => (token, None),
            _ => return None,
        };
        *self = Self::Idle;
        Some(released)
    }
}

impl Lead {
    pub(super) fn token(&self) -> FencingToken {
        self.token
    }

    pub(super) fn extend_deadline(&mut self, until: Time) {
        self.deadline = self.deadline.max(until);
    }

    pub(super) fn note_promise(&mut self, asked_at: Time, status: &Status) {
        let promise = status.promise.filter(|promise| promise.token == self.token);
        if let (Some(promise), Some(data)) = (promise, status.data) {
            let until = asked_at + without_drift(promise.duration());
            self.promises.insert(status.node.clone(), (data, until));
        }
        self.links.note(self.token, status);
    }

    pub(super) fn link_promises(&self) -> &LinkPromises {
        &self.links
    }

    /// Whether the members are about to change. The fence knows only one list of them, so links do
    /// not count meanwhile.
    pub(super) fn is_changing(&self) -> bool {
        self.change.as_ref().is_some_and(MemberChange::is_imminent)
    }

    pub(super) fn is_withdrawn(&self) -> bool {
        self.is_withdrawn
    }

    pub(super) fn withdraw(&mut self) {
        self.is_withdrawn = true;
    }

    /// Until when too few members of a set can answer a poll.
    fn promised_until(&self, set: &ReplicaSet) -> Time {
        let end_of = |member: &Member| {
            let (data, until) = *self.promises.get(&member.node)?;
            (data == member.data).then_some(until)
        };
        let mut ends: Vec<_> = set.members.iter().filter_map(end_of).collect();
        ends.sort_unstable_by(|a, b| b.cmp(a));
        let needed = set.acks.max(1) as usize;
        ends.get(needed - 1).copied().unwrap_or_default()
    }

    /// Until when nobody else can be elected.
    pub(super) fn safe_until(&self, session: &Session, database: &Database) -> Time {
        let assignment = session.assignment().expect("a leader has one");
        let mut promised = self.promised_until(&assignment.set);
        promised = match next_set(assignment).filter(|_| self.is_changing()) {
            Some(next) => promised.min(self.promised_until(next)),
            None => promised.max(database.extended_until().unwrap_or_default()),
        };
        session.lease(self.token).max(promised)
    }

    pub(super) fn admitted(&self, assignment: &Assignment) -> Vec<NodeName> {
        admitted(assignment, self.change.as_ref())
    }

    /// Keeps the start of a downtime for as long as that lasts.
    pub(super) fn note_downtime(&mut self, current: Option<Downtime>) {
        self.downtime = current.map(|current| self.downtime.unwrap_or(current));
    }

    pub(super) fn downtime(&self) -> Option<Downtime> {
        self.downtime
    }

    pub(super) fn handover(&self) -> Option<&Handover> {
        self.handover.as_ref()
    }

    pub(super) fn set_handover(&mut self, handover: Option<Handover>) {
        self.handover = handover;
    }

    pub(super) fn extend_handover(&mut self, since: Time) {
        if let Some(handover) = &mut self.handover {
            handover.extend(since);
        }
    }

    pub(super) fn step_handover(&mut self, facts: &Facts, is_leaving: bool) -> Option<Outcome> {
        let outcome = self.handover.as_mut()?.step(facts, is_leaving)?;
        self.handover = None;
        Some(outcome)
    }

    /// Returns whether to confirm the assignment's change of members.
    pub(super) fn step_member_change(&mut self, facts: &Facts) -> bool {
        let (now, assignment) = (facts.now, facts.assignment);
        let known = self.change.take().filter(|known| known.is_for(assignment));
        let Some(next) = next_set(assignment) else {
            return false;
        };
        let is_covered = self.deadline <= facts.lease.max(self.promised_until(next))
            && !facts.database.may_extend();
        let change = known.unwrap_or(MemberChange::new(now, assignment.version));
        self.change.insert(change).step(facts, next, is_covered)
    }

    /// Holds after each step. `confirmed` is the last change of members in the agent's file.
    pub(super) fn check_invariants(&self, now: Time, assignment: &Assignment, confirmed: Revision) {
        if let Some(handover) = &self.handover {
            assert!(!handover.is_overdue(now), "a handover ends by its deadline");
        }
        if let Some(change) = &self.change {
            let is_current = change.is_for(assignment) && next_set(assignment).is_some();
            assert!(is_current, "a change of members ends with its assignment");
            let is_stored = confirmed >= assignment.version;
            assert!(
                !change.is_confirmed() || is_stored,
                "a confirmed change is stored"
            );
        }
    }
}
