//! Decides a poll from feature level 3 on: whether enough copies have answered, and who has the
//! data (docs/internals/groups.md#who-must-answer-a-poll).

use quorate_types::{
    DataPosition, ElectionPolicy, FencingToken, Member, NodeAdmission, NodeName, Phase, PollAnswer,
    ReplicaSet, Revision, SessionId,
};

use super::elect::{Bid, best};
use super::group::{Criterion, Group};
use super::voters::PollMemory;
use crate::level::Rule;
use crate::state::State;

/// Whose answers count.
pub(crate) enum Electorate<'a> {
    /// The members of a replica set.
    Members {
        set: &'a ReplicaSet,
        /// While its session lasts, the last winner has every acknowledged write.
        last_winner: Option<&'a Member>,
        /// In a later session it has them only if it would have detected their loss.
        returned_winner: Option<&'a Member>,
        /// The token with which it won.
        last_token: FencingToken,
        /// The version that a restore brought back. The set may have changed after it.
        restored: Option<Revision>,
    },
    /// No replica set exists yet: these nodes must answer, and all contenders.
    Founders(Vec<NodeName>),
    /// The restored snapshot is older than the shard's first replica set.
    Unknown,
    /// These nodes may hold the data, and `spare` of them need not answer.
    Nodes { voters: Vec<NodeName>, spare: usize },
}

/// Why a poll elects nobody.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PollBlock {
    /// Too few copies have answered.
    Votes {
        /// How many count.
        counted: usize,
        /// How many must.
        needed: usize,
        /// Nodes that have not answered.
        silent: Vec<NodeName>,
        /// Nodes that answered without the data that they had.
        wiped: Vec<NodeName>,
    },
    /// These live contenders must answer too.
    Silent(Vec<NodeName>),
    /// Nobody has reached the position at which the last leader released the group.
    Behind {
        /// That position.
        released: u64,
    },
    /// This node has the newest data, and cannot lead.
    Unelectable(NodeName),
    /// This node confirmed a change that the restored snapshot lacks.
    ChangedAfterSnapshot(NodeName),
    /// The shard had no copies yet in the restored snapshot, so any node may have its data.
    NewAtSnapshot,
    /// This node's copy has a token that the cluster has not reached, so no copy could join a
    /// tenure.
    TokenAhead(NodeName),
    /// This node's answer has no token, but a higher offset than the highest one with a token.
    TokenMissing(NodeName),
}

#[derive(Clone)]
pub(super) struct Answer {
    pub(super) session: SessionId,
    pub(super) node: NodeName,
    pub(super) full: PollAnswer,
}

impl Answer {
    fn is_of(&self, member: &Member) -> bool {
        self.node == member.node && self.full.data == member.data
    }
}

/// A poll as it stands.
#[derive(Clone)]
pub(super) struct Tally {
    pub(super) answers: Vec<Answer>,
    pub(super) silent: Vec<NodeName>,
    is_overdue: bool,
}

impl Tally {
    fn highest(&self) -> DataPosition {
        let positions = self.answers.iter().map(|it| it.full.position);
        positions.max().unwrap_or_default()
    }

    fn position(&self, session: SessionId) -> Option<DataPosition> {
        let answer = self.answers.iter().find(|it| it.session == session);
        answer.map(|it| it.full.position)
    }

    fn has_answer(&self, node: &NodeName) -> bool {
        self.answers.iter().any(|it| it.node == *node)
    }

    /// A node that does not report tokens yet may have the newest data.
    fn check_comparable(&self) -> Result<(), PollBlock> {
        let offset = self.highest().offset;
        let is_longer = |at: DataPosition| at.token == FencingToken::ZERO && at.offset > offset;
        match self.answers.iter().find(|it| is_longer(it.full.position)) {
            Some(answer) => Err(PollBlock::TokenMissing(answer.node.clone())),
            None => Ok(()),
        }
    }

    /// Waits for all contenders, but only until the deadline.
    fn await_others(&self) -> Result<(), PollBlock> {
        match self.silent.is_empty() || self.is_overdue {
            true => Ok(()),
            false => Err(PollBlock::Silent(self.silent.clone())),
        }
    }

    fn await_all(&self) -> Result<(), PollBlock> {
        match self.silent.is_empty() {
            true => Ok(()),
            false => Err(PollBlock::Silent(self.silent.clone())),
        }
    }

    /// `missing` are the voters whose answers do not count.
    fn too_few(&self, counted: usize, needed: usize, missing: Vec<NodeName>) -> PollBlock {
        let (wiped, silent) = missing.into_iter().partition(|it| self.has_answer(it));
        PollBlock::Votes {
            counted,
            needed,
            silent,
            wiped,
        }
    }

    /// Keeps only the members' answers, if they are enough.
    fn count_members(
        &mut self,
        set: &ReplicaSet,
        last_winner: Option<&Member>,
        returned_winner: Option<&Member>,
        restored: Option<Revision>,
    ) -> Result<(), PollBlock> {
        let mut needed = set.answers_needed();
        if let Some(version) = restored {
            if let Some(later) = self.answers.iter().find(|it| it.full.confirmed > version) {
                return Err(PollBlock::ChangedAfterSnapshot(later.node.clone()));
            }
            needed = set.members.len();
        }
        let votes = |member: &Member| self.answers.iter().any(|it| it.is_of(member));
        let missing = set.members.iter().filter(|it| !votes(it));
        let missing: Vec<_> = missing.map(|it| it.node.clone()).collect();
        let counted = set.members.len() - missing.len();
        // It need not wait for the others, which were asked before it returned.
        let is_intact = |winner: &Member| {
            set.members.contains(winner)
                && (self.answers.iter()).any(|it| it.is_of(winner) && it.full.detects_loss)
        };
        if counted < needed && !returned_winner.is_some_and(is_intact) {
            if !last_winner.is_some_and(votes) {
                return Err(self.too_few(counted, needed, missing));
            }
            // Otherwise a faulty leader would always succeed itself.
            self.await_others()?;
        }
        self.answers
            .retain(|it| set.members.iter().any(|member| it.is_of(member)));
        Ok(())
    }

    fn count_founders(&self, mut nodes: Vec<NodeName>) -> Result<(), PollBlock> {
        let needed = nodes.len();
        nodes.retain(|node| !self.has_answer(node));
        match nodes.len() {
            0 => self.await_all(),
            missing => Err(self.too_few(needed - missing, needed, nodes)),
        }
    }

    /// Counts answers that do not say which copy gives them. One at position 0 may be of a new or
    /// wiped disk, so it counts only if the group has never shown data.
    fn count_nodes(
        &self,
        group: &Group,
        memory: Option<&PollMemory>,
        released_by: Option<SessionId>,
        voters: &[NodeName],
        spare: usize,
    ) -> Result<(), PollBlock> {
        let named = match group.spec.policy {
            ElectionPolicy::Freshest { answers_min } => answers_min.map(|it| it as usize),
            ElectionPolicy::Priority => None,
        };
        let least = named.unwrap_or(0);
        // The released position says what the successor needs.
        let is_known = group.has_complete_release() || !group.was_led();
        let is_empty = self.highest() == DataPosition::default();
        let has_no_data = is_empty && memory.is_none_or(|it| !it.has_seen_data);
        let counts = |it: &&Answer| {
            let is_voter = voters.is_empty() || voters.contains(&it.node);
            is_known
                || is_voter && (has_no_data || it.full.position > DataPosition::default())
                // Nodes that keep no positions always answer 0, and may change their names.
                || has_no_data && named.is_none()
        };
        let counted: Vec<_> = self.answers.iter().filter(counts).collect();
        // A leader that has released has all acknowledged writes while its session lasts. Without
        // this rule, one silent follower would turn a handover into an outage.
        if named.is_none()
            && self.is_overdue
            && counted.iter().any(|it| Some(it.session) == released_by)
        {
            return Ok(());
        }
        let needed = match is_known {
            true => least,
            false => least.max(voters.len().saturating_sub(spare)),
        };
        let has_seen_all = !voters.is_empty()
            && memory.is_none_or(|it| !it.has_displaced_voter())
            && voters.iter().all(|node| self.has_answer(node))
            && self.answers.len() >= least;
        if counted.len() < needed && !has_seen_all {
            let is_missing = |node: &&NodeName| counted.iter().all(|it| it.node != **node);
            let missing = voters.iter().filter(is_missing).cloned().collect();
            return Err(self.too_few(counted.len(), needed, missing));
        }
        match named {
            Some(_) if is_empty && !is_known => self.await_others(),
            Some(_) => Ok(()),
            None if group.has_complete_release() => self.await_others(),
            None => self.await_all(),
        }
    }
}

impl State {
    /// Whether a group's leader is chosen by a poll.
    pub(crate) fn is_polled(&self, group: &Group) -> bool {
        group.is_freshest() || self.has_replica_set(group.id)
    }

    pub(super) fn tally(&self, group: &Group, is_overdue: bool) -> Tally {
        let full = self.poll_memory(group.id).map_or(&[][..], |it| &it.answers);
        let mut tally = Tally {
            answers: Vec::new(),
            silent: Vec::new(),
            is_overdue,
        };
        for (session, position) in group.tenure.iter().flat_map(|it| it.asked.iter()) {
            // Sessions that end together leave the poll one after the other.
            let Some(node) = self.session(*session).and_then(|it| it.node.clone()) else {
                continue;
            };
            let found = full.iter().find(|(by, _)| by == session);
            // An answer is void once its copy is lost.
            let is_void =
                found.is_some_and(|(_, it)| !self.may_answer_for(group.id, &node, it.data));
            let Some(position) = position.filter(|_| !is_void) else {
                tally.silent.push(node);
                continue;
            };
            let plain = PollAnswer::at(DataPosition {
                token: FencingToken::ZERO,
                offset: position.0,
            });
            tally.answers.push(Answer {
                session: *session,
                node,
                full: found.map_or(plain, |(_, answer)| *answer),
            });
        }
        tally
    }

    fn electorate(&self, group: &Group) -> Electorate<'_> {
        self.shard_electorate(group).unwrap_or_else(|| {
            let memory = self.poll_memory(group.id);
            let voters = memory.map(|it| it.voters()).unwrap_or_default();
            let spare = match group.spec.policy {
                ElectionPolicy::Freshest {
                    answers_min: Some(_),
                } => voters.len(),
                // Assume that a majority has each write.
                _ => voters.len() / 2,
            };
            Electorate::Nodes { voters, spare }
        })
    }

    /// The winner of a poll.
    pub(super) fn decide_poll(
        &self,
        group: &Group,
        is_overdue: bool,
    ) -> Result<(Bid, Criterion), PollBlock> {
        let mut tally = self.tally(group, is_overdue);
        self.check_tokens(group, &tally)?;
        let mut released = group.required.map(|it| it.0);
        match self.electorate(group) {
            Electorate::Nodes { voters, spare } => {
                let (memory, released_by) = (self.poll_memory(group.id), self.released_by(group));
                tally.count_nodes(group, memory, released_by, &voters, spare)?;
                tally.check_comparable()?;
            }
            Electorate::Unknown => return Err(PollBlock::NewAtSnapshot),
            Electorate::Founders(nodes) => {
                // The winner is the set's only member, and a step may be about to wipe it.
                let mut answered = tally.answers.iter().map(|it| &it.node);
                if let Some(node) = answered.find(|it| self.is_restarting(it)) {
                    return Err(PollBlock::Silent(vec![node.clone()]));
                }
                tally.count_founders(nodes)?;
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
                let heir = self.poll_memory(group.id).and_then(|it| it.heir.as_ref());
                if heir.is_some_and(|heir| tally.answers.iter().all(|it| it.node != *heir)) {
                    // Only the successor and the leader are known to have the last writes.
                    if last_winner.is_some_and(|it| tally.silent.contains(&it.node)) {
                        tally.await_others()?;
                    }
                } else if restored.is_none()
                    // A successor that lacks nothing need not wait for other members.
                    && !heir.is_some_and(|it| self.can_succeed(group, &tally, it))
                    && let Some(last) = last_winner.filter(|it| self.is_unwanted(group, &it.node))
                    && let Some(elected) = self.elect_without(group, &tally, set, last)?
                    && tally.position(elected.0.session) >= handed_over
                {
                    return Ok(elected);
                }
            }
        }
        if (released.is_none() || !group.has_complete_release())
            && Some(tally.highest().offset) >= released
            && let Some(heir) = self.awaited_heir(group, &tally)?
        {
            return Ok(heir);
        }
        if tally.answers.is_empty() {
            return Err(PollBlock::Silent(tally.silent));
        }
        self.choose_fresh(group, &tally, released)
    }

    /// Whether a node may lead, and has the newest data.
    fn can_succeed(&self, group: &Group, tally: &Tally, node: &NodeName) -> bool {
        let mut bids = self.bids(group, group.spec.readiness, None).into_iter();
        bids.any(|it| it.node == *node && tally.position(it.session) == Some(tally.highest()))
    }

    /// Whether a node has failed as the leader, or is not to lead.
    fn is_unwanted(&self, group: &Group, node: &NodeName) -> bool {
        let pending = group.pending.as_ref();
        let is_closed = (self.node(node)).is_some_and(|it| it.admission != NodeAdmission::Open)
            || self.is_barred(node, &group.key.name);
        pending.is_none_or(|it| it.to.as_ref() != Some(node))
            && (is_closed
                || group.cooldown(node).is_some()
                || pending.is_some_and(|it| it.from.as_ref() == Some(node)))
    }

    /// The winner among the other members, if they are enough without the last leader. A leader
    /// that is cut off from its followers is always ahead, but only by writes that nobody
    /// acknowledged.
    fn elect_without(
        &self,
        group: &Group,
        tally: &Tally,
        set: &ReplicaSet,
        last: &Member,
    ) -> Result<Option<(Bid, Criterion)>, PollBlock> {
        let mut others = tally.clone();
        others.answers.retain(|it| !it.is_of(last));
        others
            .silent
            .retain(|it| *it != last.node && set.member_on(it).is_some());
        if others.answers.len() < set.answers_needed() {
            if others.answers.len() + others.silent.len() >= set.answers_needed() {
                others.await_others()?;
            }
            return Ok(None);
        }
        if let Some(heir) = self.awaited_heir(group, &others)? {
            return Ok(Some(heir));
        }
        let reached = |session| {
            others
                .position(session)
                .filter(|at| *at == others.highest())
        };
        Ok(self.freshest(group, false, reached))
    }

    /// Notices a restore that reused an epoch. Other groups may answer with tokens of their own.
    pub(super) fn check_tokens(&self, group: &Group, tally: &Tally) -> Result<(), PollBlock> {
        let mut answers = tally.answers.iter();
        let ahead = answers.find(|it| it.full.position.token > group.token_last);
        match ahead.filter(|_| self.has_replica_set(group.id)) {
            Some(answer) => Err(PollBlock::TokenAhead(answer.node.clone())),
            None => Ok(()),
        }
    }

    /// The successor that a handover chose, if it has the newest data. It and an operator's choice
    /// are waited for until the deadline.
    fn awaited_heir(
        &self,
        group: &Group,
        tally: &Tally,
    ) -> Result<Option<(Bid, Criterion)>, PollBlock> {
        let ordered = group.pending.as_ref().and_then(|it| it.to.as_ref());
        let heir = self.poll_memory(group.id).and_then(|it| it.heir.as_ref());
        if ordered.or(heir).is_some_and(|it| tally.silent.contains(it)) {
            tally.await_others()?;
        }
        let mut bids = self.bids(group, group.spec.readiness, None);
        bids.retain(|bid| tally.position(bid.session) == Some(tally.highest()));
        let heir = heir.filter(|_| bids.iter().all(|bid| Some(&bid.node) != ordered));
        let found = bids.into_iter().find(|bid| Some(&bid.node) == heir);
        Ok(found.map(|bid| (bid, Criterion::Succession)))
    }

    /// The best contender that lacks nothing. The highest answer is a floor, whoever gave it: if
    /// only a cordoned or draining node has the data, it leads until another has caught up.
    fn choose_fresh(
        &self,
        group: &Group,
        tally: &Tally,
        released: Option<u64>,
    ) -> Result<(Bid, Criterion), PollBlock> {
        let is_complete = released.is_some() && group.has_complete_release();
        let reached = |session| {
            let position = tally.position(session)?;
            (Some(position.offset) >= released).then_some(position)
        };
        let is_fresh =
            |session| reached(session).is_some_and(|at| is_complete || at == tally.highest());
        let usual = self.freshest(group, is_complete, reached);
        let usual = usual.filter(|(bid, _)| is_fresh(bid.session));
        if let Some(elected) = usual.and_then(|it| self.or_last_resort(group, Some(it), is_fresh)) {
            return Ok(elected);
        }
        let fresh = || tally.answers.iter().filter(|it| is_fresh(it.session));
        let Some(first) = fresh().next() else {
            let released = released.unwrap_or(0);
            return Err(PollBlock::Behind { released });
        };
        tally.await_others()?;
        let bids = fresh().filter_map(|it| self.bid_for_its_data(group, it.session));
        let (bid, _) = best(bids.collect(), &group.key.name)
            .ok_or_else(|| PollBlock::Unelectable(first.node.clone()))?;
        Ok((bid, Criterion::Position))
    }

    /// Why a group's poll elects nobody, if it polls.
    #[must_use]
    pub fn poll_block(&self, group: &Group) -> Option<PollBlock> {
        let polls = self.has(Rule::CountedPolls) && group.phase == Phase::Polling;
        polls.then(|| self.decide_poll(group, false).err())?
    }
}
