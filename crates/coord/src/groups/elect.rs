//! Elects a group's leader, as a pure function of a [`Contest`].
//!
//! Among the eligible contenders (`eligibility`), the best by `rank` wins. Positions filter
//! contenders before that; see `verdict`.

use std::cell::OnceCell;
use std::cmp::Ordering;

use quorate_types::{ClusterTime, GroupName, NodeName, SessionId, stable_hash};

use crate::groups::GroupReader;
use crate::groups::eligibility::{ContenderFacts, Purpose};
use crate::groups::group::{Cooldown, Criterion, Group, Successor};
use crate::groups::rank::Rank;
use crate::level::{Now, Rule};
use crate::nodes::facts::Condition;

/// The winner of an election, and the criterion that decided.
pub(crate) type Elected = (Bid, Criterion);

/// A group and the facts about its contenders: all that an election may read.
pub(crate) struct Contest<'a> {
    pub(super) group: &'a Group,
    pub(super) now: Now,
    /// In the order of their sessions.
    pub(super) contenders: Vec<ContenderFacts<'a>>,
    pub(super) has_replica_set: bool,
    /// Whether any contender's node has an agent, which reports its health.
    pub(super) has_agents: bool,
    /// The session that released the group in good order, unless another has led since.
    pub(super) released_by: Option<SessionId>,
}

impl<'a> GroupReader<'a> {
    pub(crate) fn contest(&self, group: &'a Group) -> Contest<'a> {
        let mut contenders = Vec::with_capacity(group.contenders.len());
        contenders.extend(self.contenders(group));
        Contest {
            group,
            now: self.now,
            has_replica_set: self.shards.has_replica_set(group.id),
            has_agents: contenders.iter().any(|facts| facts.health.has_agent),
            released_by: self.groups.released_by(group),
            contenders,
        }
    }
}

/// An eligible contender, with what the election compares.
#[derive(Clone, Debug)]
pub(crate) struct Bid {
    pub(crate) session: SessionId,
    pub(crate) node: NodeName,
    pub(super) rank: Rank,
    /// Computed when the ranks are equal.
    hash: OnceCell<u64>,
}

impl Bid {
    /// Whether this bid for a group is better than another (`Greater`), and by which criterion.
    pub(crate) fn compare(&self, other: &Self, group: &GroupName) -> (Ordering, Criterion) {
        self.rank.compare(&other.rank).unwrap_or_else(|| {
            let hashes = self.hash(group).cmp(&other.hash(group));
            let ordering = hashes.then_with(|| other.node.cmp(&self.node));
            (ordering, Criterion::Hash)
        })
    }

    fn hash(&self, group: &GroupName) -> u64 {
        *self.hash.get_or_init(|| hash(group, &self.node))
    }

    pub(super) fn to_successor(&self) -> Successor {
        Successor {
            session: self.session,
            node: self.node.clone(),
            ready: None,
        }
    }
}

fn hash(group: &GroupName, node: &NodeName) -> u64 {
    // The separator is a control character, which names cannot contain.
    let separated = group.as_str().bytes().chain([0]);
    stable_hash(separated.chain(node.as_str().bytes()))
}

impl<'a> Contest<'a> {
    pub(super) fn facts(&self, session: SessionId) -> Option<&ContenderFacts<'a>> {
        let at = self
            .contenders
            .binary_search_by_key(&session, |facts| facts.session);
        Some(&self.contenders[at.ok()?])
    }

    /// Whether a bid's contender also qualifies for another purpose.
    pub(super) fn may(&self, bid: &Bid, purpose: Purpose) -> bool {
        self.facts(bid.session)
            .is_some_and(|facts| facts.may(purpose))
    }

    pub(super) fn is_polled(&self) -> bool {
        self.group.is_polled(self.has_replica_set)
    }

    /// A contender's bid, if it qualifies for the purpose.
    pub(super) fn bid(&self, session: SessionId, purpose: Purpose) -> Option<Bid> {
        let facts = self.facts(session).filter(|facts| facts.may(purpose))?;
        Some(self.bid_of(facts, purpose))
    }

    /// The bids of all contenders that qualify for the purpose.
    pub(super) fn bids(&self, purpose: Purpose) -> Vec<Bid> {
        let eligible = self.contenders.iter().filter(|facts| facts.may(purpose));
        eligible.map(|facts| self.bid_of(facts, purpose)).collect()
    }

    /// The bids for a vacant group.
    pub(crate) fn bids_to_lead(&self) -> Vec<Bid> {
        let prepares = self.group.spec.readiness;
        self.bids(Purpose::Lead { prepares })
    }

    /// The holder's bid for its own group, whose load is counted once.
    pub(super) fn holder_bid(&self) -> Option<Bid> {
        let mut bid = self.bid_of(self.facts(self.group.holder()?)?, Purpose::Stand);
        bid.rank.load = bid
            .rank
            .load
            .saturating_sub(u64::from(self.group.spec.weight));
        Some(bid)
    }

    fn bid_of(&self, facts: &ContenderFacts<'_>, purpose: Purpose) -> Bid {
        Bid {
            session: facts.session,
            node: facts.name().clone(),
            rank: Rank::of(facts, purpose, self.is_unready(facts)),
            hash: OnceCell::new(),
        }
    }

    /// The rank of a node's contender, whether or not it is eligible.
    pub(crate) fn rank_on(&self, node: &NodeName) -> Option<Rank> {
        let facts = self.contenders.iter().find(|facts| facts.name() == node)?;
        Some(self.bid_of(facts, Purpose::Stand).rank)
    }

    /// The next leader of a vacant group, if positions do not count.
    pub(super) fn elect(&self) -> Option<Elected> {
        self.or_last_resort(best(self.bids_to_lead(), &self.group.key.name), |_| true)
    }

    /// Returns the `usual` winner if it is sound, and otherwise the first sound fallback.
    /// `is_fresh` says whether a contender has the newest data.
    pub(super) fn or_last_resort(
        &self,
        usual: Option<Elected>,
        is_fresh: impl Fn(SessionId) -> bool,
    ) -> Option<Elected> {
        let name = &self.group.key.name;
        let is_sound =
            |elected: &Option<Elected>| elected.as_ref().is_some_and(|(bid, _)| self.is_sound(bid));
        if is_sound(&usual) {
            return usual;
        }
        // 1. Another healthy contender, if only the best one is in doubt.
        let condition = usual.as_ref().map(|(bid, _)| bid.rank.condition);
        if condition == Some(Condition::Well) {
            let mut bids = self.bids_to_lead();
            bids.retain(|bid| !bid.rank.is_last_choice && self.is_sound(bid));
            if !bids.is_empty() {
                return best(bids, name);
            }
        }
        // 2. A healthier contender that only a step excludes.
        let prepares = self.group.spec.readiness;
        let mut reserve = self.bids(Purpose::LastResort { prepares });
        reserve.retain(|bid| is_fresh(bid.session) && Some(bid.rank.condition) > condition);
        let other = best(reserve, name).or(usual);
        if is_sound(&other) {
            return other;
        }
        // 3. The leader that has released.
        let back = self.bid_to_return();
        let back = back.filter(|bid| is_fresh(bid.session) && self.may(bid, Purpose::BeIntact));
        match back.map(|bid| (bid, Criterion::Only)).or(other.clone()) {
            Some((bid, _)) if self.would_replace_good_data(&bid) => {
                other.filter(|(bid, _)| bid.rank.condition > Condition::Unknown)
            }
            elected => elected,
        }
    }

    /// An election that ends a handover demands what the handover did. A poll's answer is enough.
    fn is_sound(&self, bid: &Bid) -> bool {
        bid.rank.condition == Condition::Well
            && (self.is_polled() || self.returning_holder(bid).is_none())
    }

    /// Whether a node may be empty, while a healthy contender was only slow to prepare.
    fn would_replace_good_data(&self, bid: &Bid) -> bool {
        let was_only_slow =
            |facts: &ContenderFacts<'_>| facts.may(Purpose::StandHealthy) && self.is_unready(facts);
        let health = self.facts(bid.session).map(|facts| facts.health.condition);
        health == Some(Condition::Failing)
            && !self.is_polled()
            && self.contenders.iter().any(was_only_slow)
    }

    /// The bid of the session that released, even if its node is cordoned, drained or at its
    /// limits. `None` in a group without agents.
    pub(super) fn bid_to_return(&self) -> Option<Bid> {
        let released_by = self.released_by.filter(|_| self.has_agents)?;
        self.bid(released_by, Purpose::Return)
    }

    /// Until when a node that failed to prepare gets no handover, in a group with agents. Its
    /// cool-down alone may end while the next node fails, so that the two take turns for ever. It
    /// stays electable, because the leader may die.
    fn unready_until(&self, cooldown: &Cooldown) -> Option<ClusterTime> {
        let (spec, count) = (&self.group.spec, self.group.contenders.len() as u64);
        let wait_ms = spec
            .prepare_deadline_ms
            .saturating_mul(count)
            .max(spec.cooldown_max_ms);
        (cooldown.strict && self.has_agents && self.now.has(Rule::UnreadyNodesWait))
            .then(|| cooldown.until.plus_ms(wait_ms))
    }

    fn is_unready(&self, facts: &ContenderFacts<'_>) -> bool {
        let cooldown = self.group.cooldown(facts.name());
        cooldown.and_then(|cooldown| self.unready_until(cooldown)) > Some(self.now.time)
    }

    /// When the first contender that is cooling down may be elected again, or succeed.
    pub(crate) fn cooldown_end(&self) -> Option<ClusterTime> {
        let contenders = self.contenders.iter();
        let cooldowns = contenders.filter_map(|facts| self.group.cooldown(facts.name()));
        let ends =
            cooldowns.flat_map(|cooldown| [Some(cooldown.until), self.unready_until(cooldown)]);
        ends.flatten().filter(|end| *end > self.now.time).min()
    }
}

/// The best bid for a group, and the criterion that decided.
pub(super) fn best(mut bids: Vec<Bid>, group: &GroupName) -> Option<Elected> {
    let highest = bids.iter().map(|bid| bid.rank.tier()).max()?;
    bids.retain(|bid| bid.rank.tier() == highest);
    // The comparison is reversed, so the minimum is the best bid.
    let winner = (0..bids.len()).min_by(|&a, &b| bids[b].compare(&bids[a], group).0)?;
    let winner = bids.swap_remove(winner);
    // The last criterion that was needed against any other contender.
    let needed = bids.iter().map(|other| winner.compare(other, group).1);
    let decided = match winner.rank.is_ordered {
        true => Criterion::Ordered,
        false => needed.max().unwrap_or(Criterion::Only),
    };
    Some((winner, decided))
}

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
