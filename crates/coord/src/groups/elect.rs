//! The election of a group's leader: a pure function of the state.
//!
//! First it excludes contenders that may not be elected. Then it takes the best by, in this order:
//! an operator's order that names it, priority, locality, load, rendezvous hash. Positions filter
//! contenders before all that; see `poll`.

use std::cell::OnceCell;
use std::cmp::Ordering;

use quorate_types::{ClusterTime, GroupName, NodeAdmission, NodeName, SessionId, stable_hash};
use serde::{Deserialize, Serialize};

use crate::groups::group::{Contender, Cooldown, Criterion, Group};
use crate::groups::tally::Electorate;
use crate::level::Rule;
use crate::operations::condition::Condition;
use crate::sessions::Node;
use crate::state::State;

/// Why a contender is not elected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exclusion {
    /// Its session is revoked.
    SessionRevoked,
    /// It has withdrawn.
    Withdrawing,
    /// Its node is cordoned or draining.
    NotOpen {
        /// Cordoned or draining.
        admission: NodeAdmission,
    },
    /// Its node lacks a required label.
    Label {
        /// The label.
        key: String,
        /// The value required.
        value: String,
    },
    /// It failed here and is cooling down.
    CoolingDown {
        /// Until when.
        until: ClusterTime,
        /// Failures in a row.
        failures: u32,
    },
    /// Its node holds as many tenures as it may.
    TenuresMax {
        /// The limit.
        limit: u32,
    },
    /// Its node prepares as many tenures as it may.
    PreparingMax {
        /// The limit.
        limit: u32,
    },
    /// It held the last tenure, so it is elected only if nobody else is eligible.
    HeldLast,
    /// It is eligible, but the holder is better.
    Outranked {
        /// The criterion that decides.
        by: Criterion,
    },
    /// It would win an election now, but leadership does not move for so little, or so soon.
    HolderStays {
        /// The criterion by which it would win.
        by: Criterion,
    },
    /// Its copy is not in the shard's replica set.
    NotAMember,
    /// A step of an operation needs its node to follow in this group.
    InStep,
    /// Its user lacks the role for this group, or it has no user yet.
    LacksRole,
}

/// An eligible contender, with what the election compares.
#[derive(Clone, Debug)]
pub(crate) struct Bid {
    pub(crate) session: SessionId,
    pub(crate) node: NodeName,
    pub(crate) priority: i32,
    pub(crate) locality: u64,
    /// The node's load including this group, and its weight. Their quotient is compared.
    load: u64,
    weight: u32,
    /// Computed when all else is equal.
    hash: OnceCell<u64>,
    ordered: bool,
    /// Loses to any other eligible contender in equal or better condition.
    pub(crate) last: bool,
    /// Compared before all other criteria, even an order: the node may have failed since.
    pub(crate) condition: Condition,
}

impl Bid {
    /// Whether this bid for a group is better than another (`Greater`), and by which criterion.
    pub(crate) fn compare(&self, other: &Self, group: &GroupName) -> (Ordering, Criterion) {
        let load = u128::from(self.load) * u128::from(other.weight);
        let other_load = u128::from(other.load) * u128::from(self.weight);
        let steps = [
            (self.ordered.cmp(&other.ordered), Criterion::Ordered),
            (self.priority.cmp(&other.priority), Criterion::Priority),
            (self.locality.cmp(&other.locality), Criterion::Locality),
            (other_load.cmp(&load), Criterion::Load),
        ];
        let decided = steps.into_iter().find(|(ordering, _)| ordering.is_ne());
        decided.unwrap_or_else(|| {
            let hashes = self.hash(group).cmp(&other.hash(group));
            let ordering = hashes.then_with(|| other.node.cmp(&self.node));
            (ordering, Criterion::Hash)
        })
    }

    fn hash(&self, group: &GroupName) -> u64 {
        *self.hash.get_or_init(|| hash(group, &self.node))
    }

    /// Whether an operator's order names this contender.
    pub(super) fn is_ordered(&self) -> bool {
        self.ordered
    }

    /// Whether its priority and locality are at least the other's.
    pub(super) fn is_ranked_at_least(&self, other: &Self) -> bool {
        (self.priority, self.locality) >= (other.priority, other.locality)
    }
}

fn hash(group: &GroupName, node: &NodeName) -> u64 {
    // The separator is a control character, which names cannot contain.
    let separated = group.as_str().bytes().chain([0]);
    stable_hash(separated.chain(node.as_str().bytes()))
}

/// A bit for each preferred label that the node has. The most important label is the highest bit.
fn locality(group: &Group, node: &Node) -> u64 {
    group.spec.prefer.iter().fold(0, |bits, (key, value)| {
        bits << 1 | u64::from(node.spec.labels.get(key) == Some(value))
    })
}

/// The first required label that the node lacks.
pub(super) fn missing_label<'a>(group: &'a Group, node: &Node) -> Option<(&'a String, &'a String)> {
    group
        .spec
        .require
        .iter()
        .find(|(key, value)| node.spec.labels.get(*key) != Some(*value))
}

impl State {
    /// The contender's node, unless a rule other than cool-downs and limits excludes it.
    pub(crate) fn admit(
        &self,
        group: &Group,
        session: SessionId,
        contender: &Contender,
    ) -> Result<&Node, Exclusion> {
        let found = self.session(session).expect("a contender's session lives");
        if found.revoked {
            return Err(Exclusion::SessionRevoked);
        }
        if !self.may_win(found, &group.key.name) {
            return Err(Exclusion::LacksRole);
        }
        if contender.withdrawing {
            return Err(Exclusion::Withdrawing);
        }
        let name = found.node.as_ref().expect("a contender is a node");
        let node = self.node(name).expect("a live session's node is filed");
        if node.admission != NodeAdmission::Open {
            return Err(Exclusion::NotOpen {
                admission: node.admission,
            });
        }
        if let Some((key, value)) = missing_label(group, node) {
            return Err(Exclusion::Label {
                key: self.excerpt(key),
                value: self.excerpt(value),
            });
        }
        if self.is_barred(name, &group.key.name) {
            return Err(Exclusion::InStep);
        }
        // Without a holder, the poll decides whose copy counts.
        if group.holder().is_some() && self.is_outsider(group.id, name) {
            return Err(Exclusion::NotAMember);
        }
        Ok(node)
    }

    /// The contender's bid, or the first rule that excludes it. `prepares`: it has to prepare.
    pub(super) fn bid(
        &self,
        group: &Group,
        session: SessionId,
        contender: &Contender,
        prepares: bool,
    ) -> Result<Bid, Exclusion> {
        let node = self.admit(group, session, contender)?;
        let name = &node.spec.name;
        let pending = group.pending.as_ref();
        let ordered = pending.is_some_and(|p| p.to.as_ref() == Some(name));
        let held_last = group.holder_last.as_ref() == Some(name);
        if let Some(cooldown) = group.cooldown(name).filter(|c| c.until > self.cluster_time) {
            // An order that names the node overrides its cool-down. So does having held the last
            // tenure: otherwise the group might stay without a leader although its only data are
            // there.
            if !(ordered || held_last && !cooldown.strict) {
                return Err(Exclusion::CoolingDown {
                    until: cooldown.until,
                    failures: cooldown.failures,
                });
            }
        }
        if !node.has_tenure_room() {
            return Err(Exclusion::TenuresMax {
                limit: node.spec.max_tenures,
            });
        }
        if prepares && !node.has_preparing_room() {
            return Err(Exclusion::PreparingMax {
                limit: node.spec.max_preparing,
            });
        }
        let left = pending.is_some_and(|p| p.from.as_ref() == Some(name));
        Ok(self.bid_of(
            group,
            session,
            contender,
            node,
            ordered,
            !ordered && (held_last || left),
        ))
    }

    /// The bid of a contender even if its node's limits, or a cool-down after it led, exclude it.
    /// `None` if anything else does. The freshest policy needs it when no contender within limits
    /// is as fresh: limits spread load, and must never cost data.
    pub(super) fn bid_beyond_limits(
        &self,
        group: &Group,
        session: SessionId,
        contender: &Contender,
    ) -> Option<Bid> {
        let node = self.admit(group, session, contender).ok()?;
        let cooldown = group.cooldown(&node.spec.name);
        // A contender that failed to prepare has reported that it cannot lead for now.
        if cooldown.is_some_and(|c| c.strict && c.until > self.cluster_time) {
            return None;
        }
        Some(self.bid_of(group, session, contender, node, false, false))
    }

    /// Whether a replica cools down after it led, or an operator has closed its node. Neither
    /// is a reason to leave its set without a leader.
    pub(super) fn has_reserve_replica(&self, group: &Group) -> bool {
        let may_serve_closed = |bid: Bid| {
            matches!(
                self.shard_electorate(group),
                Some(Electorate::Members { .. })
            ) && !self.is_drained_by_step(&bid.node)
        };
        let is_reserve = |(session, contender): (&SessionId, &Contender)| {
            let bid = || self.bid_for_its_data(group, *session);
            match self.bid(group, *session, contender, false) {
                Err(Exclusion::CoolingDown { .. }) => bid().is_some(),
                Err(Exclusion::NotOpen { .. }) => bid().is_some_and(may_serve_closed),
                _ => false,
            }
        };
        self.has_replica_set(group.id) && group.contenders.iter().any(is_reserve)
    }

    /// The bid of a polled contender that must lead because no other has its data, even if it is
    /// cordoned or draining.
    pub(super) fn bid_for_its_data(&self, group: &Group, session: SessionId) -> Option<Bid> {
        let found = self
            .session(session)
            .filter(|it| self.may_win(it, &group.key.name))?;
        let node = self.node(found.node.as_ref()?)?;
        let cooldown = group.cooldown(&node.spec.name);
        let is_failing = cooldown.is_some_and(|it| it.strict && it.until > self.cluster_time);
        let contender = group.contenders.get(&session)?;
        let last = !self.is_last_resort(node, group);
        (!is_failing && missing_label(group, node).is_none())
            .then(|| self.bid_of(group, session, contender, node, false, last))
    }

    /// Returns `usual` if it is well. Otherwise prefers a healthier contender that only a step
    /// excludes. If nobody is well, the leader that released returns. `is_fresh` says whether a
    /// contender has the newest data.
    pub(super) fn or_last_resort(
        &self,
        group: &Group,
        usual: Option<(Bid, Criterion)>,
        is_fresh: impl Fn(SessionId) -> bool,
    ) -> Option<(Bid, Criterion)> {
        let condition = usual.as_ref().map(|(bid, _)| bid.condition);
        // An election that ends a handover demands what the handover did. A poll's answer is enough.
        let is_well = |bid: &Bid| {
            bid.condition == Condition::Well
                && (self.is_polled(group) || self.returning_holder(group, bid).is_none())
        };
        if usual.as_ref().is_some_and(|(bid, _)| is_well(bid)) {
            return usual;
        }
        if condition == Some(Condition::Well) {
            // Only the best contender may be in doubt.
            let mut bids = self.bids(group, group.spec.readiness, None);
            bids.retain(|bid| !bid.last && is_well(bid));
            if !bids.is_empty() {
                return best(bids, &group.key.name);
            }
        }
        let fresh = group.contenders.iter().filter(|(it, _)| is_fresh(**it));
        let bids = fresh.filter_map(|(session, contender)| {
            let found = self.session(*session).filter(|it| !it.revoked)?;
            let node = self.node(found.node.as_ref()?)?;
            let has_room =
                node.has_tenure_room() && (node.has_preparing_room() || !group.spec.readiness);
            let may = has_room && !contender.withdrawing && self.is_last_resort(node, group);
            may.then(|| self.bid_for_its_data(group, *session))?
        });
        let better = bids.filter(|bid| Some(bid.condition) > condition);
        let other = best(better.collect(), &group.key.name).or(usual);
        if other.as_ref().is_some_and(|(bid, _)| is_well(bid)) {
            return other;
        }
        let back = self
            .bid_to_return(group)
            .filter(|it| is_fresh(it.session) && self.is_spared(&it.node, group));
        let elected = back.map(|bid| (bid, Criterion::Only)).or(other.clone());
        match &elected {
            Some((bid, _)) if self.would_replace_good_data(group, bid) => {
                other.filter(|(it, _)| it.condition > Condition::Unknown)
            }
            _ => elected,
        }
    }

    /// Whether a node may be empty, while a healthy contender was only slow to prepare.
    fn would_replace_good_data(&self, group: &Group, bid: &Bid) -> bool {
        let is_healthy = |(session, contender): (&SessionId, &Contender)| {
            self.admit(group, *session, contender).is_ok_and(|it| {
                self.condition_of(&it.spec.name) == Condition::Well
                    && self.is_unready(group, &it.spec.name)
            })
        };
        self.fails_health(&bid.node)
            && !self.is_polled(group)
            && group.contenders.iter().any(is_healthy)
    }

    fn bid_of(
        &self,
        group: &Group,
        session: SessionId,
        contender: &Contender,
        node: &Node,
        ordered: bool,
        last: bool,
    ) -> Bid {
        Bid {
            session,
            node: node.spec.name.clone(),
            priority: contender.priority,
            locality: locality(group, node),
            load: node.load.weight + node.load.incoming_weight + u64::from(group.spec.weight),
            weight: node.spec.weight,
            hash: OnceCell::new(),
            ordered,
            last,
            condition: match &node.spec.name {
                name if !ordered && self.is_unsteady(name) && self.has_replica_set(group.id) => {
                    Condition::Failing
                }
                name if !ordered && self.is_unready(group, name) => {
                    self.condition_of(name).min(Condition::Unready)
                }
                name => self.condition_of(name),
            },
        }
    }

    /// Until when a node that failed to prepare gets no handover, in a group with agents. Its
    /// cool-down alone may end while the next node fails, so that the two take turns for ever. It
    /// stays electable, because the leader may die.
    fn unready_until(&self, group: &Group, cooldown: &Cooldown) -> Option<ClusterTime> {
        let round = (group.spec.prepare_deadline_ms).saturating_mul(group.contenders.len() as u64);
        (cooldown.strict && self.has(Rule::UnreadyNodesWait) && self.has_agents(group)).then(|| {
            cooldown
                .until
                .plus_ms(round.max(group.spec.cooldown_max_ms))
        })
    }

    fn is_unready(&self, group: &Group, node: &NodeName) -> bool {
        let until = (group.cooldown(node)).and_then(|it| self.unready_until(group, it));
        until > Some(self.cluster_time)
    }

    /// The holder's bid for its own group, whose load is counted once.
    pub(super) fn holder_bid(&self, group: &Group) -> Option<Bid> {
        let holder = group.holder()?;
        let contender = group.contenders.get(&holder).expect("a holder stands");
        let name = self
            .session(holder)
            .and_then(|s| s.node.as_ref())
            .expect("a holder is a node");
        let node = self.node(name).expect("a live session's node is filed");
        let mut bid = self.bid_of(group, holder, contender, node, false, false);
        bid.load = bid.load.saturating_sub(u64::from(group.spec.weight));
        Some(bid)
    }

    /// The bids of all eligible contenders except one.
    pub(super) fn bids(&self, group: &Group, prepares: bool, save: Option<SessionId>) -> Vec<Bid> {
        let mut bids = Vec::with_capacity(group.contenders.len());
        for (session, contender) in group.contenders.iter() {
            if Some(*session) != save
                && let Ok(bid) = self.bid(group, *session, contender, prepares)
            {
                bids.push(bid);
            }
        }
        bids
    }

    /// The best contender, and the criterion that decided.
    pub(crate) fn choose(
        &self,
        group: &Group,
        prepares: bool,
        save: Option<SessionId>,
    ) -> Option<(Bid, Criterion)> {
        best(self.bids(group, prepares, save), &group.key.name)
    }

    /// When the first contender that is cooling down here may be elected again, or succeed.
    pub(crate) fn cooldown_end(&self, group: &Group) -> Option<ClusterTime> {
        let standing = |node: &NodeName| {
            let session = self.node(node).and_then(|n| n.session);
            session.is_some_and(|s| group.contenders.contains_key(&s))
        };
        let cooldowns = group.cooldowns.iter().filter(|c| standing(&c.node));
        let ends = cooldowns.flat_map(|c| [Some(c.until), self.unready_until(group, c)]);
        ends.flatten().filter(|it| *it > self.cluster_time).min()
    }
}

/// The best bid for a group, and the criterion that decided.
pub(super) fn best(mut bids: Vec<Bid>, group: &GroupName) -> Option<(Bid, Criterion)> {
    let rank = |bid: &Bid| (bid.condition, !bid.last);
    let highest = bids.iter().map(rank).max()?;
    bids.retain(|bid| rank(bid) == highest);
    let (winner, _) = bids.iter().enumerate().reduce(|a, b| {
        if b.1.compare(a.1, group).0.is_gt() {
            b
        } else {
            a
        }
    })?;
    let winner = bids.swap_remove(winner);
    // The last criterion that was needed against any other contender.
    let decided = bids
        .iter()
        .map(|other| winner.compare(other, group).1)
        .max();
    let decided = if winner.ordered {
        Some(Criterion::Ordered)
    } else {
        decided
    };
    Some((winner, decided.unwrap_or(Criterion::Only)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rendezvous_hash_is_stable_and_spreads() {
        let node = |n: &str| NodeName::new(n).expect("a name");
        let nodes = [node("a"), node("b"), node("c")];
        let mut wins = [0; 3];
        for shard in 0..3_000 {
            let group = GroupName::new(&format!("orders/{shard:04}")).expect("a name");
            let best = (0..3)
                .max_by_key(|n| hash(&group, &nodes[*n]))
                .expect("three nodes");
            wins[best] += 1;
        }
        assert!(
            wins.iter().all(|w| (900..1_100).contains(w)),
            "uneven: {wins:?}"
        );
        let group = GroupName::new("orders/0042").expect("a name");
        assert_eq!(hash(&group, &nodes[0]), hash(&group, &node("a")));
    }
}
