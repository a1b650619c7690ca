//! All tenures in which a session takes part, for the SDK to start from after a reconnect.

use quorate_types::{DirectiveSeq, Part, Phase, SessionId, SessionKey, StandingTenure};
use serde::{Deserialize, Serialize};

use crate::groups::GroupReader;

/// The complete list of a session's parts at a directive number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The number of the last directive to the session.
    pub directive_seq: DirectiveSeq,
    /// Its parts, in the order in which the groups were created.
    pub parts: Vec<StandingTenure>,
}

/// One session's stream of directives at one server. Call [`start`](Self::start) first, then
/// [`place`](Self::place) for each directive that is applied. At a gap, start again.
///
/// # Invariants
/// - Every directive up to `told` was sent, or is contained in a list that was sent.
#[derive(Clone, Debug)]
pub struct DirectiveCursor {
    session: SessionKey,
    told: DirectiveSeq,
}

/// What to do with a directive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// Nothing: the session has it already.
    Known,
    /// Send it.
    Next,
    /// Start again: earlier directives are missing here.
    Gap,
}

impl DirectiveCursor {
    /// A cursor for a session that was sent nothing yet.
    #[must_use]
    pub const fn new(session: SessionKey) -> Self {
        Self {
            session,
            told: DirectiveSeq::ZERO,
        }
    }

    /// The session.
    #[must_use]
    pub const fn session(&self) -> SessionKey {
        self.session
    }

    /// The complete list, from which the stream continues. `None` if the session is unknown here.
    pub fn start(&mut self, groups: GroupReader<'_>) -> Option<Standing> {
        groups.sessions.live(self.session)?;
        let mut standing = groups.standing(self.session.id)?;
        for found in &mut standing.parts {
            // Ask again even if the poll was answered: repeating the answer is harmless.
            if found.part == Part::Answered {
                found.part = Part::Polled;
            }
        }
        self.told = standing.directive_seq;
        Some(standing)
    }

    /// What to do with a directive to this session. If it is the next one, it counts as sent.
    pub fn place(&mut self, seq: DirectiveSeq) -> Place {
        if seq <= self.told {
            Place::Known
        } else if seq == self.told.next() {
            self.told = seq;
            Place::Next
        } else {
            Place::Gap
        }
    }
}

impl GroupReader<'_> {
    /// All tenures in which a session takes part.
    #[must_use]
    pub fn standing(&self, session: SessionId) -> Option<Standing> {
        let directive_seq = self.sessions.get(session)?.directive_seq;
        let seat = self.groups.seat_of(session);
        let mut ids: Vec<_> = seat.held.iter().chain(seat.aside.iter()).collect();
        ids.sort();
        let parts = ids.into_iter().map(|id| {
            let group = self.groups.by_id(id);
            let (tenure, key) = self.groups.tenure_of(id);
            let part = match group.phase {
                Phase::Polling if tenure.asked.get(&session).is_some_and(Option::is_some) => {
                    Part::Answered
                }
                Phase::Polling => Part::Polled,
                Phase::Draining if tenure.holder != Some(session) => Part::Successor,
                Phase::Preparing => Part::Preparing,
                Phase::Active => Part::Active,
                Phase::Draining => Part::Draining,
                Phase::Revoking => Part::Revoking,
                Phase::Vacant => unreachable!("a vacant group has no tenure"),
            };
            StandingTenure {
                tenure: key,
                part,
                token: tenure.token,
                predecessor: group.predecessor,
                deadline_ms: tenure.deadline.map(|at| at.ms_since(self.now.time)),
                successor: tenure.successor.as_ref().map(|s| s.node.clone()),
            }
        });
        Some(Standing {
            directive_seq,
            parts: parts.collect(),
        })
    }
}
