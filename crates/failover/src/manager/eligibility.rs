//! May this copy stand, vote or lead? One table lists the obstacles for each purpose.
//!
//! [`Manager::obstacle`] returns the first obstacle in a purpose's row. To change who is eligible,
//! change a row. The longer conditions are in `stand` and `lead`.

use quorate_types::{FencingToken, NodeHealth, ReplicaSet, Time};

use super::Manager;
use super::handover::HANDOVER_TIMEOUT;
use crate::driver::{Log, Role};
use crate::status::{NOT_IN_SYNC, Status};

/// What this copy is considered for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To have a session while it has no tenure. Without one it is passed over in elections and
    /// handovers, and operations count it as down.
    HoldSession,
    /// To be reported to the servers as a contender.
    Stand,
    /// To count among the members whose answers decide a poll.
    Vote,
    /// To go on as the primary of a tenure.
    Lead(FencingToken),
    /// To be promoted for a tenure.
    Promote(FencingToken),
    /// To count as able to replace another node. `quorate redis status` shows the obstacle.
    BeHealthy,
}

/// Why this copy does not qualify for a purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The database is dead or hung.
    Down,
    /// The same, or its last order has failed.
    Failing,
    /// It is down, and its tenure is not worth keeping until it comes back.
    DownForGood,
    /// It rejects writes, as with a full disk.
    RejectsWrites,
    /// It has done so for a TTL, and enough others are healthy.
    MakesWay,
    /// It replicates from another database.
    Follows,
    /// Another agent manages the same process.
    Twin,
    /// Its priority is no longer the one with which this session stands.
    PriorityChanged,

    /// The servers have assigned it no replica.
    NoReplica,
    /// The same, and the agent has never managed it. That also holds for the next three.
    Spare,
    /// The set has no members. Whoever stands first is elected, and the others copy its data.
    AwaitsFirstPrimary,
    /// It is to be the first primary, but is a replica.
    FirstPrimaryFollows,
    /// It is in use outside the set, as a primary or as another primary's replica.
    ForeignData,
    /// It has yet to join, and lacks something that the guarantee needs.
    Weak,
    /// An operator has chosen another node's data.
    PassedOver,
    /// Like `PassedOver`, and it is parked and bound by no promise.
    StandsAside,

    /// Its node is not a member.
    Outsider,
    /// The set does not list this copy's id.
    NoVote,
    /// No known history explains its data.
    NoPosition,
    /// Its last observation gave no position, or it is loading a full sync.
    NoData,
    /// It has writes that the primary lacks, and that are not saved.
    UnsavedTail,
    /// It does not keep up with a primary.
    Behind,

    /// The servers do not name it for this tenure, or it knows of a later one.
    NotElected,
    /// It has led under this token before. Its offsets may have begun anew since.
    TokenUsed,
    /// Its session is lost, its promises have run out, and it reaches the servers.
    Lapsed,
    /// Enough members are ready to elect a successor.
    Replaceable,
    /// Its session is lost, and the servers are ready to elect it again.
    MustRejoin,

    /// The primary that a dead agent has left is not parked yet.
    ParksForPredecessor,
    /// The agent is to exit.
    Leaving,
    /// The same, and its time for a handover is over.
    ExitOverdue,
}

impl Purpose {
    /// The purpose whose obstacles come first, and this one's own.
    #[rustfmt::skip]
    fn row(self) -> (Option<Self>, &'static [Obstacle]) {
        use Obstacle::*;
        use Purpose::*;
        match self {
            HoldSession => (None, &[
                Down, MakesWay, ParksForPredecessor, StandsAside, PriorityChanged,
            ]),
            Stand => (None, &[
                Failing, NoReplica, Weak, AwaitsFirstPrimary, FirstPrimaryFollows, ForeignData,
                Leaving,
            ]),
            Vote => (None, &[NoPosition, NoVote]),
            Lead(_) => (None, &[
                NotElected, NoVote, Follows, PassedOver, MakesWay, DownForGood, ExitOverdue,
                Lapsed, Replaceable, MustRejoin,
            ]),
            Promote(token) => (Some(Lead(token)), &[TokenUsed, NoData]),
            BeHealthy => (None, &[
                Failing, RejectsWrites, Twin, Weak,
                Spare, AwaitsFirstPrimary, FirstPrimaryFollows, ForeignData, StandsAside,
                NoReplica, UnsavedTail, Outsider, NoVote, Behind,
            ]),
        }
    }
}

impl Manager {
    /// The first obstacle to a purpose.
    pub(super) fn obstacle(&self, now: Time, purpose: Purpose) -> Option<Obstacle> {
        let token = match purpose {
            Purpose::Lead(token) | Purpose::Promote(token) => token,
            _ => FencingToken::ZERO,
        };
        let (base, own) = purpose.row();
        let applies = |obstacle: &Obstacle| self.has_obstacle(now, token, *obstacle);
        base.and_then(|base| self.obstacle(now, base))
            .or_else(|| own.iter().copied().find(applies))
    }

    pub(super) fn may(&self, now: Time, purpose: Purpose) -> bool {
        self.obstacle(now, purpose).is_none()
    }

    /// `token` is the tenure in question, if the purpose has one.
    fn has_obstacle(&self, now: Time, token: FencingToken, obstacle: Obstacle) -> bool {
        let (last, set) = (self.database.last(), self.session.set());
        let is_new = !self.stored.is_managed;
        let is_founding = is_new && set.is_some_and(|set| set.members.is_empty());
        let is_first = || self.options.first_primary.as_ref() == Some(&self.settings.node);
        match obstacle {
            Obstacle::Down => self.database.is_down(now),
            Obstacle::Failing => self.database.current(now).is_none(),
            Obstacle::DownForGood => self.is_down_for_good(now) && self.may_resign(now),
            Obstacle::RejectsWrites => last.is_some_and(|seen| seen.refusal.is_some()),
            Obstacle::MakesWay => self.makes_way(now) && self.may_resign(now),
            Obstacle::Follows => {
                last.is_some_and(|seen| matches!(seen.role, Role::Following { .. }))
            }
            Obstacle::Twin => self.twin(now).is_some(),
            Obstacle::PriorityChanged => {
                last.is_some_and(|seen| !self.session.accepts_priority(self.priority(seen)))
            }
            Obstacle::NoReplica => set.is_none(),
            Obstacle::Spare => is_new && set.is_none(),
            Obstacle::AwaitsFirstPrimary => is_founding && !is_first(),
            Obstacle::FirstPrimaryFollows => {
                is_founding && last.is_some_and(|seen| seen.role.is_linked())
            }
            Obstacle::ForeignData => is_new && !is_founding && self.is_in_use_elsewhere(),
            Obstacle::Weak => {
                let is_newcomer =
                    |set: &ReplicaSet| is_new && set.member_on(&self.settings.node).is_none();
                last.is_some_and(|seen| seen.weakness.is_some()) && set.is_none_or(is_newcomer)
            }
            Obstacle::PassedOver => self.is_passed_over(),
            Obstacle::StandsAside => self.stands_aside(now),
            Obstacle::Outsider => {
                set.is_none_or(|set| set.member_on(&self.settings.node).is_none())
            }
            Obstacle::NoVote => !self.is_member(),
            Obstacle::NoPosition => self.position(now).is_none(),
            Obstacle::NoData => {
                last.is_none_or(|seen| self.stored.position_to_lead(seen).is_none())
            }
            Obstacle::UnsavedTail => self.unsaved_tail(now).is_some(),
            Obstacle::Behind => self.is_behind(now),
            Obstacle::NotElected => self.own_token() != Some(token) || token != self.stored.fence,
            Obstacle::TokenUsed => token <= self.stored.led,
            Obstacle::Lapsed => self.has_lapsed(now),
            Obstacle::Replaceable => self.can_replace(now, token),
            Obstacle::MustRejoin => self.must_rejoin(now, token),
            Obstacle::ParksForPredecessor => self.parks_for_predecessor(),
            Obstacle::Leaving => self.leaving_since.is_some(),
            Obstacle::ExitOverdue => {
                (self.leaving_since).is_some_and(|since| now >= since + HANDOVER_TIMEOUT * 3 / 2)
            }
        }
    }

    /// The obstacle to its health, for people. Peers and the command line know some of these texts.
    pub(super) fn problem(&self, now: Time) -> Option<String> {
        let text = match self.obstacle(now, Purpose::BeHealthy)? {
            Obstacle::Failing => return Some(self.database.failure()),
            Obstacle::RejectsWrites => {
                let why = self.database.last()?.refusal.as_ref()?;
                return Some(format!("{}{why}", NodeHealth::DATABASE_FAILS));
            }
            Obstacle::Twin => {
                let twin = self.twin(now)?;
                return Some(format!(
                    "{twin} manages the same database; correct the address in one agent's file"
                ));
            }
            Obstacle::Weak => {
                let what = self.database.last()?.weakness.as_ref()?;
                return Some(format!("{}{what}", Status::TOO_WEAK));
            }
            Obstacle::Spare | Obstacle::NoReplica => match self.database.last()?.log {
                Log::History {
                    is_empty: false, ..
                } => Status::NO_REPLICA_WITH_DATA,
                _ => Status::NO_REPLICA,
            },
            Obstacle::AwaitsFirstPrimary => "it waits for the first primary",
            Obstacle::FirstPrimaryFollows => {
                "it is to be the first primary, but replicates from another"
            }
            Obstacle::ForeignData => {
                "it is in use outside the set; \
                 to have its data saved and replaced, run `REPLICAOF 127.0.0.1 0` there"
            }
            Obstacle::StandsAside => Status::STANDS_ASIDE,
            Obstacle::UnsavedTail => "its diverged writes are not saved yet",
            Obstacle::Outsider => "it is not a member of the replica set",
            Obstacle::NoVote => {
                "it may have lost writes, and has no vote until a primary confirms it"
            }
            Obstacle::Behind => NOT_IN_SYNC,
            other => unreachable!("{other:?} is not in the row"),
        };
        Some(text.into())
    }
}
