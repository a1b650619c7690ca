//! A change of members. The primary confirms it once enough new members have all earlier writes.

use quorate_types::{Assignment, DataPosition, NodeName, ReplicaSet, Revision, SetChange, Time};

use super::tenure::Facts;
use crate::status::Status;

#[derive(Debug)]
pub(super) struct MemberChange {
    /// The version of the assignment that asks for it.
    version: Revision,
    /// When it began, or was last suspended.
    since: Time,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Members that leave replicate again, because those that stay do not keep up.
    Suspended,
    /// Members that leave have yet to detach.
    Settling,
    /// The new members have yet to reach the barrier, or the primary has no lease.
    CatchingUp(Barrier),
    /// The fence is still open on the old members' promises, or may be extended by their links.
    Closing(Barrier),
    Confirmed,
}

/// The primary's position once only members of the new set replicated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Barrier {
    position: DataPosition,
    read_at: Time,
}

/// The members that an assignment asks for, if it changes them.
pub(super) fn next_set(assignment: &Assignment) -> Option<&ReplicaSet> {
    match &assignment.change {
        Some(SetChange::Members(next)) => Some(next),
        _ => None,
    }
}

/// The nodes that may replicate. `WAIT` counts every replica, so only members are admitted. A
/// member's node with a new copy is too, because a poll then needs all the other members. So are
/// the newcomers of a set that is too small to acknowledge a write.
pub(super) fn admitted(assignment: &Assignment, change: Option<&MemberChange>) -> Vec<NodeName> {
    let set = &assignment.set;
    let is_suspended =
        change.is_some_and(|change| change.phase == Phase::Suspended && change.is_for(assignment));
    let next = next_set(assignment).filter(|_| !is_suspended);
    let is_founding = set.members.len() <= set.acks as usize;
    let members = &next.unwrap_or(set).members;
    let nodes = members.iter().map(|member| &member.node);
    let nodes = nodes.filter(|node| is_founding || set.member_on(node).is_some());
    nodes.cloned().collect()
}

impl MemberChange {
    pub(super) fn new(now: Time, version: Revision) -> Self {
        Self {
            version,
            since: now,
            phase: Phase::Settling,
        }
    }

    pub(super) fn is_for(&self, assignment: &Assignment) -> bool {
        self.version == assignment.version
    }

    /// Whether it is confirmed or about to be, so that the new members' promises are needed too.
    pub(super) fn is_imminent(&self) -> bool {
        matches!(self.phase, Phase::Closing(_) | Phase::Confirmed)
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.phase == Phase::Confirmed
    }

    /// Returns whether to confirm the change. `is_covered` says that the lease or the promises of
    /// `next` last until the fence's deadline.
    pub(super) fn step(&mut self, facts: &Facts, next: &ReplicaSet, is_covered: bool) -> bool {
        let is_overdue = self.phase == Phase::Suspended || facts.now >= self.since + facts.ttl;
        let barrier = match self.phase {
            Phase::Confirmed => return false,
            _ if is_overdue && needs_leavers(facts, next) => {
                (self.since, self.phase) = (facts.now, Phase::Suspended);
                return false;
            }
            Phase::Suspended | Phase::Settling => self.read_barrier(facts, next),
            Phase::CatchingUp(barrier) | Phase::Closing(barrier) => Some(barrier),
        };
        // Without the servers, the primary could not learn which of the two sets is in force.
        let has_lease = facts.now < facts.lease;
        self.phase = match barrier {
            None => Phase::Settling,
            Some(barrier) if !has_lease || !barrier.is_reached(facts, next) => {
                Phase::CatchingUp(barrier)
            }
            Some(barrier) if !is_covered => Phase::Closing(barrier),
            Some(_) => Phase::Confirmed,
        };
        self.is_confirmed()
    }

    /// `None` until the members that leave have detached, since `WAIT` may count them.
    fn read_barrier(&self, facts: &Facts, next: &ReplicaSet) -> Option<Barrier> {
        let seen = facts.database.current_since(facts.now, self.since)?;
        let members = &facts.assignment.set.members;
        let shrinks = members
            .iter()
            .any(|old| next.member_on(&old.node).is_none());
        // A new copy on a member's node stays attached, and cannot join before this change ends.
        let stays = |peer: &&Status| next.member_on(&peer.node).is_some() && peer.is_linked();
        let staying = facts.peers.asked_since(self.since).filter(stays).count();
        let is_settled = !shrinks || seen.attached as usize <= staying;
        let position = facts
            .position
            .filter(|at| is_settled && at.token == facts.token)?;
        Some(Barrier {
            position,
            read_at: facts.now,
        })
    }
}

impl Barrier {
    fn is_reached(self, facts: &Facts, next: &ReplicaSet) -> bool {
        // A poll of a set that only grows still hears a member that has each confirmed write. Its
        // newcomer may be the only live follower, and cannot replicate before this.
        let set = &facts.assignment.set;
        let only_grows = set.members.len() > set.acks as usize
            && next.acks == set.acks
            && set.members.iter().all(|old| next.members.contains(old));
        let has_reached = |peer: &&Status| peer.position >= Some(self.position);
        let peers = facts.peers.asked_since(self.read_at);
        let followers = peers.filter(|peer| peer.has_vote(next));
        only_grows || followers.filter(has_reached).count() >= followers_needed(next)
    }
}

fn followers_needed(set: &ReplicaSet) -> usize {
    (set.acks as usize).min(set.members.len().saturating_sub(1))
}

/// Whether `WAIT` depends on a live member that is to leave.
fn needs_leavers(facts: &Facts, next: &ReplicaSet) -> bool {
    let set = &facts.assignment.set;
    let is_live = |peer: &&Status| peer.position.is_some() && set.member_on(&peer.node).is_some();
    let live = facts.peers.fresh(facts.now).filter(is_live);
    let (staying, leaving): (Vec<_>, Vec<_>) =
        live.partition(|peer| next.member_on(&peer.node).is_some());
    let keeps_up = |peer: &&Status| peer.is_linked() && !peer.is_behind();
    !leaving.is_empty() && staying.into_iter().filter(keeps_up).count() < followers_needed(next)
}
