//! A planned switch of the primary: hold back writes until a successor has them all.

use std::time::Duration;

use quorate_types::{DataPosition, NodeName, Position, Time};

use super::tenure::Facts;
use crate::driver::Role;
use crate::status::Status;

/// How long a handover waits for its successor. Clients' writes may wait as long.
pub(super) const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Handover {
    successor: Option<NodeName>,
    deadline: Time,
    phase: Phase,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// Writes go on, until the successor has reached the primary's position at the start.
    CatchingUp { start: Option<DataPosition> },
    /// Writes are held back.
    Quiescing { since: Time },
}

pub(super) enum Outcome {
    /// The tenure ends. It names its last offset if a successor has reached that.
    Release(Option<Position>),
    /// The tenure goes on.
    Decline,
}

impl Handover {
    pub(super) fn new(now: Time, successor: Option<NodeName>, start: Option<DataPosition>) -> Self {
        Self {
            successor,
            deadline: now + HANDOVER_TIMEOUT,
            phase: Phase::CatchingUp { start },
        }
    }

    /// Allows the full time from `since` on.
    pub(super) fn extend(&mut self, since: Time) {
        self.deadline = self.deadline.max(since + HANDOVER_TIMEOUT);
    }

    pub(super) fn is_quiescing(&self) -> bool {
        matches!(self.phase, Phase::Quiescing { .. })
    }

    pub(super) fn is_overdue(&self, now: Time) -> bool {
        now >= self.deadline
    }

    /// Returns the outcome, once there is one. An agent that `is_leaving` cannot decline.
    pub(super) fn step(&mut self, facts: &Facts, is_leaving: bool) -> Option<Outcome> {
        let (now, reached) = (facts.now, self.successor_position(facts));
        let must_end = is_leaving || self.successor.is_none();
        match self.phase {
            Phase::CatchingUp { start } => {
                // A successor that needs half of the time to get here would only stall clients.
                let is_early = now + HANDOVER_TIMEOUT / 2 <= self.deadline;
                if must_end || is_early && reached.is_some() && reached >= start {
                    self.phase = Phase::Quiescing { since: now };
                }
            }
            Phase::Quiescing { since } => {
                let seen = facts.database.current_since(now, since);
                let is_quiet = seen.is_some_and(|seen| seen.role == Role::Quiesced);
                if is_quiet && reached.is_some() && reached >= facts.position {
                    let last = facts.position.map(|last| Position(last.offset));
                    return Some(Outcome::Release(last));
                }
            }
        }
        let outcome = if must_end {
            Outcome::Release(None)
        } else {
            Outcome::Decline
        };
        self.is_overdue(now).then_some(outcome)
    }

    /// The highest position in this tenure that a possible successor has reached.
    fn successor_position(&self, facts: &Facts) -> Option<DataPosition> {
        // If the servers name no successor, their poll may still elect any member.
        let may_succeed = |peer: &&Status| match &self.successor {
            Some(node) => peer.node == *node,
            None => peer.has_vote(&facts.assignment.set),
        };
        let successors = facts.peers.fresh(facts.now).filter(may_succeed);
        let positions = successors
            .filter(|peer| peer.is_linked())
            .filter_map(|peer| peer.position);
        positions.filter(|at| at.token == facts.token).max()
    }
}
