//! Decides a poll, as a pure function of a [`Poll`]: who has the newest data, or what is missing
//! (docs/internals/groups.md#who-must-answer-a-poll).

use quorate_types::{DataPosition, Member, NodeAdmission, NodeName, Phase, ReplicaSet, SessionId};

use crate::groups::GroupReader;
use crate::groups::elect::{Bid, Contest, Elected, best};
use crate::groups::eligibility::Purpose;
use crate::groups::group::{Criterion, Group};
use crate::groups::tally::{Answer, Electorate, PollBlock, Tally};
use crate::groups::voters::PollMemory;
use crate::level::Rule;

/// All that the decision of a poll may read.
pub(super) struct Poll<'a> {
    pub(super) contest: Contest<'a>,
    pub(super) tally: Tally,
    pub(super) electorate: Electorate<'a>,
    memory: Option<&'a PollMemory>,
    /// Whether the last poll's winner has failed as the leader since, or is not to lead.
    is_last_winner_unwanted: bool,
    /// The last leader, if the poll need not wait for it any longer.
    excused: Option<&'a NodeName>,
}

impl<'a> GroupReader<'a> {
    pub(super) fn poll(&self, group: &'a Group, is_overdue: bool) -> Poll<'a> {
        let electorate = self.electorate(group);
        Poll {
            contest: self.contest(group),
            tally: self.tally(group, is_overdue),
            memory: self.groups.poll_memory(group.id),
            is_last_winner_unwanted: matches!(electorate,
                Electorate::Members { last_winner: Some(winner), .. }
                if self.is_unwanted(group, &winner.node)),
            electorate,
            excused: self.failing_last_holder(group).filter(|_| is_overdue),
        }
    }

    /// The last leader, if its health command fails. It may never answer, though its session lives.
    pub(super) fn failing_last_holder(&self, group: &'a Group) -> Option<&'a NodeName> {
        let last = group.holder_last.as_ref();
        last.filter(|node| self.nodes.is_failing(node))
    }

    fn is_unwanted(&self, group: &Group, node: &NodeName) -> bool {
        let admission = self.sessions.node(node).map(|node| node.admission);
        let is_closed = admission.is_some_and(|admission| admission != NodeAdmission::Open)
            || self.nodes.steps.is_barred(node, &group.key.name);
        group.pending_to() != Some(node)
            && (is_closed || group.cooldown(node).is_some() || group.pending_from() == Some(node))
    }

    /// Why a group's poll elects nobody, if it polls.
    #[must_use]
    pub fn poll_block(&self, group: &Group) -> Option<PollBlock> {
        let polls = self.now.has(Rule::CountedPolls) && group.phase == Phase::Polling;
        polls.then(|| self.poll(group, false).decide().err())?
    }
}

impl Poll<'_> {
    /// The winner of a poll.
    pub(super) fn decide(&self) -> Result<Elected, PollBlock> {
        self.check_tokens()?;
        let (contest, group) = (&self.contest, self.contest.group);
        let mut tally = self.tally.clone();
        let mut released = group.required.map(|position| position.0);
        match self.electorate {
            Electorate::Nodes { ref voters, spare } => {
                tally.silent.retain(|node| Some(node) != self.excused);
                tally.count_nodes(group, self.memory, contest.released_by, voters, spare)?;
                tally.check_comparable()?;
            }
            Electorate::Unknown => return Err(PollBlock::NewAtSnapshot),
            Electorate::Founders(ref nodes) => {
                // The winner is the set's only member, and a step may be about to wipe it.
                let mut answered = tally
                    .answers
                    .iter()
                    .filter_map(|answer| contest.facts(answer.session));
                if let Some(facts) = answered.find(|facts| facts.health.steps().is_restarting) {
                    return Err(PollBlock::Silent(vec![facts.name().clone()]));
                }
                tally.count_founders(nodes.clone())?;
                released = None;
            }
            Electorate::Members {
                set,
                last_winner,
                returned_winner,
                last_token: token,
                restored,
            } => {
                tally.count_members(set, last_winner, returned_winner, restored)?;
                let handed_over = released.take().map(|offset| DataPosition { token, offset });
                if Some(tally.highest()) < handed_over {
                    tally.await_others()?;
                }
                let heir = self.heir();
                if heir.is_some_and(|heir| tally.answers.iter().all(|answer| answer.node != *heir))
                {
                    // Only the successor and the leader are known to have the last writes.
                    if last_winner.is_some_and(|last| tally.silent.contains(&last.node)) {
                        tally.await_others()?;
                    }
                } else if restored.is_none()
                    // A successor that lacks nothing need not wait for other members.
                    && !heir.is_some_and(|successor| self.can_succeed(&tally, successor))
                    && let Some(last) = last_winner.filter(|_| self.is_last_winner_unwanted)
                    && let Some(elected) = self.elect_without(&tally, set, last)?
                    && tally.position(elected.0.session) >= handed_over
                {
                    return Ok(elected);
                }
            }
        }
        if (released.is_none() || !group.has_complete_release())
            && Some(tally.highest().offset) >= released
            && let Some(heir) = self.awaited_heir(&tally)?
        {
            return Ok(heir);
        }
        if tally.answers.is_empty() {
            return Err(PollBlock::Silent(tally.silent));
        }
        self.choose_fresh(&tally, released)
    }

    /// Whether a node may lead, and has the newest data.
    fn can_succeed(&self, tally: &Tally, node: &NodeName) -> bool {
        let mut bids = self.contest.bids_to_lead().into_iter();
        bids.any(|bid| bid.node == *node && tally.position(bid.session) == Some(tally.highest()))
    }

    /// The bid of the contender that gave this answer, under the looser rules for a node that has
    /// the only copy of the newest data.
    pub(super) fn bid_with_only_copy(&self, answer: &Answer) -> Option<Bid> {
        self.contest.bid(answer.session, Purpose::LeadWithOnlyCopy)
    }

    /// The successor of the handover that has ended in this poll.
    fn heir(&self) -> Option<&NodeName> {
        self.memory?.heir.as_ref()
    }

    /// The winner among the other members, if they are enough without the last leader. A leader
    /// that is cut off from its followers is always ahead, but only by writes that nobody
    /// acknowledged.
    fn elect_without(
        &self,
        tally: &Tally,
        set: &ReplicaSet,
        last: &Member,
    ) -> Result<Option<Elected>, PollBlock> {
        let mut others = tally.clone();
        others.answers.retain(|answer| !answer.is_of(last));
        others
            .silent
            .retain(|node| *node != last.node && set.member_on(node).is_some());
        if others.answers.len() < set.answers_needed() {
            if others.answers.len() + others.silent.len() >= set.answers_needed() {
                others.await_others()?;
            }
            return Ok(None);
        }
        if let Some(heir) = self.awaited_heir(&others)? {
            return Ok(Some(heir));
        }
        let highest = others.highest();
        let reached = |session| others.position(session).filter(|at| *at == highest);
        Ok(self.contest.freshest(false, reached))
    }

    /// Notices a restore that reused an epoch. Other groups may answer with tokens of their own.
    pub(super) fn check_tokens(&self) -> Result<(), PollBlock> {
        let mut answers = self.tally.answers.iter();
        let ahead =
            answers.find(|answer| answer.full.position.token > self.contest.group.token_last);
        match ahead.filter(|_| self.contest.has_replica_set) {
            Some(answer) => Err(PollBlock::TokenAhead(answer.node.clone())),
            None => Ok(()),
        }
    }

    /// The successor that a handover chose, if it has the newest data. It and an operator's choice
    /// are waited for until the deadline.
    fn awaited_heir(&self, tally: &Tally) -> Result<Option<Elected>, PollBlock> {
        let ordered = self.contest.group.pending_to();
        let heir = self.heir();
        let awaited = ordered.or(heir);
        if awaited.is_some_and(|node| tally.silent.contains(node)) {
            tally.await_others()?;
        }
        let mut bids = self.contest.bids_to_lead();
        bids.retain(|bid| tally.position(bid.session) == Some(tally.highest()));
        let heir = heir.filter(|_| bids.iter().all(|bid| Some(&bid.node) != ordered));
        let found = bids.into_iter().find(|bid| Some(&bid.node) == heir);
        Ok(found.map(|bid| (bid, Criterion::Succession)))
    }

    /// The best contender that lacks nothing. The highest answer is a floor, whoever gave it: if
    /// only a cordoned or draining node has the data, it leads until another has caught up.
    fn choose_fresh(&self, tally: &Tally, released: Option<u64>) -> Result<Elected, PollBlock> {
        let group = self.contest.group;
        let is_complete = released.is_some() && group.has_complete_release();
        let reached = |session| {
            let position = tally.position(session)?;
            (Some(position.offset) >= released).then_some(position)
        };
        let is_fresh =
            |session| reached(session).is_some_and(|at| is_complete || at == tally.highest());
        let usual = self.contest.freshest(is_complete, reached);
        let usual = usual.filter(|(bid, _)| is_fresh(bid.session));
        if let Some(elected) =
            usual.and_then(|winner| self.contest.or_last_resort(Some(winner), is_fresh))
        {
            return Ok(elected);
        }
        let answers = tally.answers.iter();
        let fresh = answers.filter(|answer| is_fresh(answer.session));
        let Some(first) = fresh.clone().next() else {
            let released = released.unwrap_or(0);
            return Err(PollBlock::Behind { released });
        };
        tally.await_others()?;
        let bids = fresh.filter_map(|answer| self.bid_with_only_copy(answer));
        let (bid, _) = best(bids.collect(), &group.key.name)
            .ok_or_else(|| PollBlock::Unelectable(first.node.clone()))?;
        Ok((bid, Criterion::Position))
    }
}

impl Contest<'_> {
    /// The freshest open contender. `reached` gives the positions of those that may win.
    /// `is_complete`: the last tenure was released at a position that they all have reached.
    pub(super) fn freshest(
        &self,
        is_complete: bool,
        reached: impl Fn(SessionId) -> Option<DataPosition>,
    ) -> Option<Elected> {
        let group = self.group;
        let asked = &group.tenure.as_ref()?.asked;
        let position = |bid: &Bid| reached(bid.session);
        let reaches = |bid: &Bid| position(bid).is_some();
        let mut bids = self.bids_to_lead();
        bids.retain(reaches);
        // The old holder is a last resort only after a release at a known position: a contender
        // that has reached it lacks nothing. After any other end the old holder may have
        // acknowledged data that nobody else has.
        let pool: Vec<_> = if is_complete && bids.iter().any(|bid| !bid.rank.is_last_choice) {
            bids.into_iter()
                .filter(|bid| !bid.rank.is_last_choice)
                .collect()
        } else {
            // A node that is to hand over must lose ties, or it would be asked again for ever.
            let leaving = group
                .pending_from()
                .filter(|_| self.now.has(Rule::LeavingNodeLosesTies));
            for bid in &mut bids {
                bid.rank.is_last_choice &= Some(&bid.node) == leaving;
            }
            bids
        };
        // An ordered transfer may name any contender that has reached the released position, if no
        // data go beyond it.
        if let Some(named) = pool.iter().find(|bid| is_complete && bid.rank.is_ordered) {
            return Some((named.clone(), Criterion::Ordered));
        }
        // Positions count before limits and cool-downs (protocol, section 4): a contender whose
        // node is merely full leads if it has data that nobody else has. After a release at a known
        // position, no such data exist.
        let beyond: Vec<_> = if is_complete {
            Vec::new()
        } else {
            let answered = asked
                .keys()
                .filter_map(|session| self.bid(*session, Purpose::LeadAsFreshest));
            answered.filter(reaches).collect()
        };
        let highest = pool.iter().chain(&beyond).filter_map(&position).max()?;
        let count = pool.len().max(beyond.len());
        let is_fresh = |bid: &Bid| position(bid) == Some(highest);
        let source = if pool.iter().any(is_fresh) {
            pool
        } else {
            beyond
        };
        let fresh: Vec<_> = source.into_iter().filter(is_fresh).collect();
        let is_alone = fresh.len() == 1 && count > 1;
        match best(fresh, &group.key.name)? {
            (bid, _) if is_alone => Some((bid, Criterion::Position)),
            elected => Some(elected),
        }
    }
}
