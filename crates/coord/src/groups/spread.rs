//! Spreading: moves groups to nodes that joined with less load, and to contenders of higher
//! priority.
//!
//! These handovers are voluntary: they respect minimum tenures, and none undoes another. Each apply
//! does a bounded amount of work, so a round over all holders takes several entries. Applying
//! starts new handovers only while fewer than [`SPREAD_DRAINS_MAX`] are under way; a leader whose
//! nodes manage more orders them by `Rebalance`.

use quorate_types::{BATCH_MAX, ClusterTime, NodeAdmission, NodeName, Phase, SessionId};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::groups::elect::Bid;
use crate::groups::eligibility::Purpose;
use crate::groups::group::{Group, PendingKind};
use crate::groups::{GroupId, GroupReader, GroupStore, GroupWriter};
use crate::level::Rule;
use crate::nodes::facts::Condition;
use crate::sessions::Node;

/// Applying starts voluntary handovers by itself only while fewer than this are under way.
pub const SPREAD_DRAINS_MAX: usize = 64;
/// Most groups examined for spreading in one apply.
const EXAMINED_MAX: usize = 2_048;
/// Most groups examined again in one apply because a full node has room.
const SWEPT_MAX: usize = 512;
/// Shortest pause between two rounds that wait for minimum tenures, in milliseconds.
const ROUND_PAUSE_MS: u64 = 250;

/// The round over all holders that looks for groups to move.
///
/// # Invariants
/// - `cursor`, `young` and `again` are used only while `active`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Balance {
    active: bool,
    /// Whether to start another round after it.
    again: bool,
    /// The last holder and group examined.
    cursor: Option<(SessionId, GroupId)>,
    /// When the first group may move that only its minimum tenure keeps in place.
    young: Option<ClusterTime>,
    /// When the next round starts.
    due: Option<ClusterTime>,
}

impl Balance {
    pub(super) fn trigger(&mut self) {
        if self.active {
            self.again = true;
        } else {
            *self = Self {
                active: true,
                ..Self::default()
            };
        }
    }

    /// Ends the round. With `is_moving`, handovers are under way: moving groups could not be
    /// examined, and their new holders do not have them yet, so there may be more to even out.
    /// Another round follows.
    fn finish(&mut self, now: ClusterTime, is_moving: bool) {
        let first = if is_moving { Some(now) } else { self.young };
        let due = first.map(|at| at.max(now.plus_ms(ROUND_PAUSE_MS)));
        *self = Self {
            active: self.again,
            due: due.filter(|_| !self.again),
            ..Self::default()
        };
    }
}

/// The walk over groups that need a leader or a successor, once a full node has room again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sweep {
    /// The last group examined; `None` while no walk is under way.
    cursor: Option<GroupId>,
    /// Whether to start another walk after it.
    again: bool,
}

impl Sweep {
    pub(crate) fn start(&mut self) {
        if self.cursor.is_some() {
            self.again = true;
        } else {
            self.cursor = Some(GroupId(0));
        }
    }
}

/// Whether the donor stays at least as loaded as the receiver becomes, so that no move is undone.
fn evens_out(donor: (u64, u32), receiver: (u64, u32), moved: u64) -> bool {
    let left = u128::from(donor.0.saturating_sub(moved)) * u128::from(receiver.1);
    let right = u128::from(receiver.0 + moved) * u128::from(donor.1);
    left >= right
}

/// A node's load once the handovers under way are done, and its weight.
fn expected(node: &Node) -> (u64, u32) {
    (
        node.load.weight + node.load.incoming_weight - node.load.outgoing_weight,
        node.spec.weight,
    )
}

enum Movable {
    To(Box<Bid>),
    /// Only its minimum tenure keeps it in place, until this time.
    Young(ClusterTime),
    No,
}

impl GroupStore {
    /// Looks for groups to move, because a node can lead more of them.
    pub(crate) fn rebalance_leaders(&mut self) {
        self.balance.trigger();
    }

    /// Retries voluntary handovers that waited for a step. It visits all waiting groups, because
    /// the step's node may have left the ones that it held back.
    pub(crate) fn reconsider_handovers(&mut self) {
        self.sweep.start();
        self.rebalance_leaders();
    }

    /// The number of voluntary handovers under way.
    #[must_use]
    pub fn spreading(&self) -> usize {
        self.derived.spreading
    }
}

impl GroupReader<'_> {
    /// When spreading or the walk needs the next entry.
    pub(crate) fn balance_deadline(&self) -> Option<ClusterTime> {
        let has_slot = self.groups.derived.spreading < SPREAD_DRAINS_MAX && !self.now.is_degraded;
        let is_waiting = self.groups.balance.active || !self.groups.derived.preempting.is_empty();
        if self.groups.sweep.cursor.is_some() || has_slot && is_waiting {
            return Some(self.now.time);
        }
        self.groups.balance.due
    }

    /// How many groups [`Command::Rebalance`](crate::Command::Rebalance) should move in addition to
    /// those that applying moves by itself; at most `wanted`.
    ///
    /// `Rebalance` ignores whether groups want to be spread, and searches until it has found as
    /// many as it should move. So this examines a bounded number of groups first. If one of them
    /// opts out, it returns 0; otherwise half of the groups found, since some may be moving by the
    /// time the command is applied.
    #[must_use]
    pub fn spread_ahead(&self, wanted: usize) -> u32 {
        // Contenders of higher priority come first, and use the slots that applying fills.
        if !self.groups.balance.active
            || !self.groups.derived.preempting.is_empty()
            || self.now.is_degraded
        {
            return 0;
        }
        let total = self.total();
        let sessions = self.sessions.all().keys();
        let donors = sessions.filter(|session| self.is_donor(**session, total));
        let held = donors.flat_map(|session| self.groups.seated(*session, |seat| &seat.held));
        let mut found = 0;
        for id in held.take(EXAMINED_MAX) {
            let group = self.groups.by_id(id);
            if !group.spec.spread {
                return 0;
            }
            found += u32::from(matches!(self.movable(group), Movable::To(_)));
            if found as usize == wanted * 2 {
                break;
            }
        }
        found / 2
    }

    /// The total load and weight of all nodes that may be elected.
    fn total(&self) -> (u64, u64) {
        self.sessions
            .nodes()
            .filter(|node| node.admission == NodeAdmission::Open && node.session.is_some())
            .fold((0, 0), |(load, weight), node| {
                (
                    load + expected(node).0,
                    weight + u64::from(node.spec.weight),
                )
            })
    }

    /// Whether a session's node carries more than its share.
    fn is_donor(&self, session: SessionId, (load, weight): (u64, u64)) -> bool {
        let node = self
            .sessions
            .node_name(session)
            .and_then(|name| self.sessions.node(name));
        node.is_some_and(|node| {
            let (own, own_weight) = expected(node);
            node.admission == NodeAdmission::Open
                && u128::from(own) * u128::from(weight) > u128::from(load) * u128::from(own_weight)
        })
    }

    /// The contender to which a group should move for balance, if any.
    fn movable(&self, group: &Group) -> Movable {
        if group.phase != Phase::Active || group.pending.is_some() {
            return Movable::No;
        }
        let moved = u64::from(group.spec.weight);
        let contest = self.contest(group);
        let Some(holder) = contest.holder_bid() else {
            return Movable::No;
        };
        let donor = expected(self.sessions.filed_node(&holder.node));
        let mut bids = contest.followers();
        bids.retain(|bid| {
            let receiver = expected(self.sessions.filed_node(&bid.node));
            bid.rank.condition == Condition::Well
                && contest.may(bid, Purpose::CatchUp)
                && bid.rank.is_at_least(&holder.rank)
                && evens_out(donor, receiver, moved)
        });
        match contest.best_successor(bids) {
            None => Movable::No,
            Some(_) if group.calm_until > self.now.time => Movable::Young(group.calm_until),
            Some(_) if self.poll_would_wait(group) => Movable::No,
            Some(bid) => Movable::To(Box::new(bid)),
        }
    }
}

impl GroupWriter<'_> {
    /// Examines groups that need a leader or a successor, after a full node got room.
    pub(crate) fn run_sweep(&mut self, cx: &mut Context<'_>) {
        let Some(cursor) = self.groups.sweep.cursor else {
            return;
        };
        let wanting = self.groups.derived.wanting.clone();
        let swept: Vec<_> = wanting.after(cursor).take(SWEPT_MAX).collect();
        for id in &swept {
            self.settle(cx, *id);
        }
        let sweep = &mut self.groups.sweep;
        sweep.cursor = if swept.len() == SWEPT_MAX {
            swept.last().copied()
        } else {
            (std::mem::take(&mut sweep.again) && !wanting.is_empty()).then_some(GroupId(0))
        };
    }

    /// Starts voluntary handovers while slots are free.
    pub(crate) fn run_balance(&mut self, cx: &mut Context<'_>) {
        let balance = &mut self.groups.balance;
        if balance.due.take_if(|due| *due <= self.now.time).is_some() {
            balance.trigger();
        }
        if self.now.is_degraded {
            return;
        }
        self.run_preempting(cx);
        if !self.groups.balance.active || self.groups.derived.spreading >= SPREAD_DRAINS_MAX {
            return;
        }
        let mut budget = EXAMINED_MAX;
        let merging = self.shards.merging(self.groups);
        let total = self.reader().total();
        let sessions = self.sessions.all().clone();
        let (start, last) = self.groups.balance.cursor.unwrap_or_default();
        for (session, _) in sessions.range(start..) {
            let Some(seat) = self.groups.derived.seats.get(session) else {
                continue;
            };
            let after = if *session == start { last } else { GroupId(0) };
            for id in seat.held.clone().after(after) {
                if !self.reader().is_donor(*session, total) {
                    break;
                }
                if budget == 0 || self.groups.derived.spreading >= SPREAD_DRAINS_MAX {
                    return;
                }
                budget -= 1;
                self.groups.balance.cursor = Some((*session, id));
                let group = self.groups.by_id(id);
                if !group.spec.spread || merging.contains(&id) {
                    continue;
                }
                match self.reader().movable(group) {
                    Movable::To(bid) => self.start_drain(cx, id, Some(&bid), PendingKind::Spread),
                    Movable::Young(at) => {
                        let young = self.groups.balance.young.map_or(at, |young| young.min(at));
                        self.groups.balance.young = Some(young);
                    }
                    Movable::No => {}
                }
            }
        }
        let is_moving = self.groups.derived.spreading > 0;
        self.groups.balance.finish(self.now.time, is_moving);
    }

    /// Looks again for voluntary handovers in the groups of a node that is back.
    pub(crate) fn reconsider_node(&mut self, cx: &mut Context<'_>, node: &NodeName) {
        let Some(session) = self.sessions.session_of(node) else {
            return;
        };
        let contended = self.groups.seated(session, |seat| &seat.contending);
        cx.dirty
            .extend(contended.filter(|id| self.groups.derived.wanting.contains(*id)));
        self.groups.rebalance_leaders();
    }

    fn run_preempting(&mut self, cx: &mut Context<'_>) {
        for _ in 0..EXAMINED_MAX {
            if self.groups.derived.spreading >= SPREAD_DRAINS_MAX {
                return;
            }
            let Some(id) = self.groups.derived.preempting.iter().next() else {
                return;
            };
            self.edit(id, |group| group.preempting = false);
            let group = self.groups.by_id(id);
            if group.phase != Phase::Active
                || group.pending.is_some()
                || group.calm_until > self.now.time
            {
                continue;
            }
            if let Some(bid) = self.reader().outranking(group) {
                self.start_drain(cx, id, Some(&bid), PendingKind::Spread);
            } else if self.now.has(Rule::PreemptionRetries) {
                // Earlier groups have filled the better node. Wake up when another one has cooled down.
                self.settle_active(cx, id);
            }
        }
    }

    /// Moves groups with a prefix, even if `spread` is off, by at most `moves_max` handovers.
    pub(crate) fn rebalance(
        &mut self,
        cx: &mut Context<'_>,
        prefix: &str,
        moves_max: u32,
    ) -> usize {
        let moves_max = BATCH_MAX.min(moves_max as usize);
        let total = self.reader().total();
        let merging = self.shards.merging(self.groups);
        let mut moves = 0;
        let sessions = self.sessions.all().clone();
        for session in sessions.keys() {
            let Some(seat) = self.groups.derived.seats.get(session) else {
                continue;
            };
            for id in seat.held.clone().iter() {
                if moves == moves_max {
                    return moves;
                }
                if !self.reader().is_donor(*session, total) {
                    break;
                }
                let group = self.groups.by_id(id);
                if !group.key.name.as_str().starts_with(prefix) || merging.contains(&id) {
                    continue;
                }
                if let Movable::To(bid) = self.reader().movable(group) {
                    self.start_drain(cx, id, Some(&bid), PendingKind::Spread);
                    moves += 1;
                }
            }
        }
        moves
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_that_would_be_undone_is_not_made() {
        assert!(
            !evens_out((1, 1), (0, 1), 1),
            "one group back and forth for ever"
        );
        assert!(evens_out((2, 1), (0, 1), 1));
        assert!(!evens_out((3, 1), (2, 1), 1));
        assert!(
            evens_out((3, 1), (3, 3), 1),
            "the receiver carries less for its weight"
        );
        assert!(
            !evens_out((5, 1), (0, 1), 5),
            "a group heavier than the difference stays"
        );
    }
}
