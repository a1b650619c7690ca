//! Counts a poll's answers: whose count, and whether they are enough
//! (docs/internals/groups.md#who-must-answer-a-poll).

use quorate_types::{
    DataId, DataPosition, ElectionPolicy, FencingToken, Member, NodeName, PollAnswer, ReplicaSet,
    Revision, SessionId,
};

use crate::groups::eligibility::Purpose;
use crate::groups::group::Group;
use crate::groups::turnover::Origin;
use crate::groups::voters::PollMemory;
use crate::groups::{GroupId, GroupReader};
use crate::level::Rule;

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
    origin: Origin,
}

impl Answer {
    pub(super) fn is_of(&self, member: &Member) -> bool {
        self.node == member.node && self.full.data == member.data
    }
}

/// A poll as it stands.
#[derive(Clone)]
pub(super) struct Tally {
    pub(super) answers: Vec<Answer>,
    pub(super) silent: Vec<NodeName>,
    is_overdue: bool,
    /// The displaced voters that may have data, if all are known.
    displaced: Option<Vec<NodeName>>,
}

impl Tally {
    pub(super) fn highest(&self) -> DataPosition {
        let positions = self.answers.iter().map(|answer| answer.full.position);
        positions.max().unwrap_or_default()
    }

    pub(super) fn position(&self, session: SessionId) -> Option<DataPosition> {
        let answer = self.answers.iter().find(|answer| answer.session == session);
        answer.map(|answer| answer.full.position)
    }

    pub(super) fn has_answer(&self, node: &NodeName) -> bool {
        self.answers.iter().any(|answer| answer.node == *node)
    }

    /// A node that does not report tokens yet may have the newest data.
    pub(super) fn check_comparable(&self) -> Result<(), PollBlock> {
        let offset = self.highest().offset;
        let is_longer = |at: DataPosition| at.token == FencingToken::ZERO && at.offset > offset;
        let mut answers = self.answers.iter();
        match answers.find(|answer| is_longer(answer.full.position)) {
            Some(answer) => Err(PollBlock::TokenMissing(answer.node.clone())),
            None => Ok(()),
        }
    }

    /// Waits for all contenders, but only until the deadline.
    pub(super) fn await_others(&self) -> Result<(), PollBlock> {
        match self.is_overdue {
            true => Ok(()),
            false => self.await_all(),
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
        let (wiped, silent) = missing.into_iter().partition(|node| self.has_answer(node));
        PollBlock::Votes {
            counted,
            needed,
            silent,
            wiped,
        }
    }

    /// Keeps only the members' answers, if they are enough.
    pub(super) fn count_members(
        &mut self,
        set: &ReplicaSet,
        last_winner: Option<&Member>,
        returned_winner: Option<&Member>,
        restored: Option<Revision>,
    ) -> Result<(), PollBlock> {
        let mut needed = set.answers_needed();
        if let Some(version) = restored {
            let is_later = |answer: &&Answer| answer.full.confirmed > version;
            if let Some(later) = self.answers.iter().find(is_later) {
                return Err(PollBlock::ChangedAfterSnapshot(later.node.clone()));
            }
            needed = set.members.len();
        }
        let votes = |member: &Member| self.answers.iter().any(|answer| answer.is_of(member));
        let missing = set.members.iter().filter(|member| !votes(member));
        let missing: Vec<_> = missing.map(|member| member.node.clone()).collect();
        let counted = set.members.len() - missing.len();
        // It need not wait for the others, which were asked before it returned.
        let is_intact = |winner: &Member| {
            set.members.contains(winner)
                && (self.answers.iter())
                    .any(|answer| answer.is_of(winner) && answer.full.detects_loss)
        };
        if counted < needed && !returned_winner.is_some_and(is_intact) {
            if !last_winner.is_some_and(votes) {
                return Err(self.too_few(counted, needed, missing));
            }
            // Otherwise a faulty leader would always succeed itself.
            self.await_others()?;
        }
        self.answers
            .retain(|answer| set.members.iter().any(|member| answer.is_of(member)));
        Ok(())
    }

    pub(super) fn count_founders(&self, mut nodes: Vec<NodeName>) -> Result<(), PollBlock> {
        let needed = nodes.len();
        nodes.retain(|node| !self.has_answer(node));
        match nodes.len() {
            0 => self.await_all(),
            missing => Err(self.too_few(needed - missing, needed, nodes)),
        }
    }

    /// Counts answers that do not say which copy gives them. One at position 0 may be of a new or
    /// wiped disk, so it counts only if the group has never shown data, and by its [`Origin`].
    pub(super) fn count_nodes(
        &self,
        group: &Group,
        memory: Option<&PollMemory>,
        released_by: Option<SessionId>,
        voters: &[NodeName],
        spare: usize,
    ) -> Result<(), PollBlock> {
        let named = match group.spec.policy {
            ElectionPolicy::Freshest { answers_min } => answers_min.map(|count| count as usize),
            ElectionPolicy::Priority => None,
        };
        let least = named.unwrap_or(0);
        // The released position says what the successor needs.
        let is_known = group.has_complete_release() || !group.was_led();
        let is_empty = self.highest() == DataPosition::default();
        let has_no_data = is_empty && memory.is_none_or(|memory| !memory.has_seen_data);
        let counts = |answer: &&Answer| {
            let is_voter = voters.is_empty() || voters.contains(&answer.node);
            let has_no_writes = has_no_data
                && match answer.origin {
                    Origin::Follower => is_voter,
                    Origin::Unknown => voters.is_empty(),
                    Origin::Anonymous => is_voter || named.is_none(),
                };
            is_known || has_no_writes || is_voter && answer.full.position > DataPosition::default()
        };
        let counted: Vec<_> = self.answers.iter().filter(counts).collect();
        // A leader that has released has all acknowledged writes while its session lasts. Without
        // this rule, one silent follower would turn a handover into an outage.
        if named.is_none()
            && self.is_overdue
            && counted
                .iter()
                .any(|answer| Some(answer.session) == released_by)
        {
            return Ok(());
        }
        let needed = match is_known {
            true => least,
            false => least.max(voters.len().saturating_sub(spare)),
        };
        let have_answered = |nodes: &[NodeName]| nodes.iter().all(|node| self.has_answer(node));
        let has_seen_all = !voters.is_empty()
            && (memory.is_none_or(|memory| !memory.has_displaced_voter())
                || self.displaced.as_deref().is_some_and(have_answered))
            && have_answered(voters)
            && self.answers.len() >= least;
        if counted.len() < needed && !has_seen_all {
            let is_missing = |node: &&NodeName| counted.iter().all(|answer| answer.node != **node);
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

impl<'a> GroupReader<'a> {
    pub(super) fn tally(&self, group: &Group, is_overdue: bool) -> Tally {
        let memory = self.groups.poll_memory(group.id);
        let full = memory.map_or(&[][..], |memory| &memory.answers);
        let mut tally = Tally {
            answers: Vec::new(),
            silent: Vec::new(),
            is_overdue,
            displaced: self.groups.displaced_voters(group.id),
        };
        for (session, position) in group.tenure.iter().flat_map(|tenure| tenure.asked.iter()) {
            // Sessions that end together leave the poll one after the other.
            let Some(node) = self.sessions.node_name(*session).cloned() else {
                continue;
            };
            let found = full.iter().find(|(by, _)| by == session);
            // An answer is void once its copy is lost.
            let is_void = found.is_some_and(|(_, answer)| {
                !self.may_answer_for(group.id, &node, *session, answer.data)
            });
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
                origin: self.origin(group, *session),
            });
        }
        tally
    }

    pub(super) fn electorate(&self, group: &Group) -> Electorate<'a> {
        self.shards.electorate(group).unwrap_or_else(|| {
            let memory = self.groups.poll_memory(group.id);
            let voters = memory.map(|memory| memory.voters()).unwrap_or_default();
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

    /// Whether a step may be about to wipe a node that would be a new set's only member. Its answer
    /// must not be kept until that step has ended.
    pub(super) fn may_be_wiped_founder(&self, id: GroupId, session: SessionId) -> bool {
        let group = self.groups.by_id(id);
        self.now.has(Rule::RestartingFoundersAnswerLater)
            && (self.contender(group, session)).is_some_and(|facts| !facts.may(Purpose::Found))
            && matches!(self.electorate(group), Electorate::Founders(_))
    }

    /// Whether a session may answer a group's poll for this copy.
    pub(super) fn may_answer_for(
        &self,
        id: GroupId,
        node: &NodeName,
        session: SessionId,
        data: DataId,
    ) -> bool {
        let copy = self.shards.copy_of(id, node, session);
        !self.shards.has_replica_set(id) || copy.is_some_and(|copy| copy.data == data)
    }
}
