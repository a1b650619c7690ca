//! The way out of a blocked poll: an operator accepts that writes may be lost, now or in advance,
//! and the contender with the newest remaining data leads.

use quorate_record::{Change, Subject};
use quorate_text::Message;
use quorate_types::{DataPosition, GroupName, NodeName, Phase, Revision};

use crate::context::Context;
use crate::groups::elect::{Bid, best};
use crate::groups::group::{Criterion, Group};
use crate::groups::tally::{Answer, Electorate, PollBlock};
use crate::groups::verdict::Poll;
use crate::groups::{GroupId, GroupReader, GroupWriter};
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, moving};

/// A group that stays without a leader unless missing data returns or its loss is accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedGroup {
    /// The group.
    pub group: GroupName,
    /// Why it elects nobody.
    pub block: PollBlock,
    /// The contender that would lead, and its position.
    pub survivor: Option<(NodeName, DataPosition)>,
    /// A live node whose data may be the newest, and that cannot lead or has not answered. No loss
    /// is accepted while there is one.
    pub awaited: Option<NodeName>,
}

impl<'a> GroupReader<'a> {
    /// The group with this name, or the shards of the set with this name.
    fn groups_named(&self, name: &GroupName) -> Result<Vec<&'a Group>, Rejection> {
        let ids = self.shards.shards_of(name);
        let shards = ids.into_iter().map(|id| self.groups.by_id(id));
        let groups: Vec<_> = shards.chain(self.groups.get(name)).collect();
        match groups.is_empty() {
            true => Err(Rejection::UnknownGroup {
                group: name.clone(),
            }),
            false => Ok(groups),
        }
    }

    /// The blocked groups among a set's shards, or the group with this name if it is blocked.
    ///
    /// # Errors
    /// `UnknownGroup`: there is neither.
    pub fn blocked_groups(&self, name: &GroupName) -> Result<Vec<BlockedGroup>, Rejection> {
        let blocked = self.groups_named(name)?.into_iter().filter_map(|group| {
            let block = self.lasting_block(group)?;
            let poll = self.poll(group, true);
            Some(BlockedGroup {
                group: group.key.name.clone(),
                block,
                survivor: self.survivor(&poll).map(|(bid, at)| (bid.node, at)),
                awaited: self.awaited_copy(&poll),
            })
        });
        Ok(blocked.collect())
    }

    /// A block that the poll's deadline does not lift.
    fn lasting_block(&self, group: &Group) -> Option<PollBlock> {
        self.poll_block(group)?;
        self.poll(group, true).decide().err()
    }

    /// A live node that may have newer data than every electable contender. Electing one of those
    /// would erase that data, although nobody has given it up.
    fn awaited_copy(&self, poll: &Poll<'_>) -> Option<NodeName> {
        let (group, tally) = (poll.contest.group, &poll.tally);
        let members = match poll.electorate {
            Electorate::Members { set, .. } => &set.members[..],
            _ => &[],
        };
        // A member that lacks a required label follows, but cannot contend.
        // A copy that a node has brought back does not contend until it is open.
        let copies = self.shards.nodes_with_data(group.id);
        let takes_part = |node| {
            let session = self.sessions.session_of(node);
            session.is_some_and(|session| self.nodes.may_take_part(session, &group.key.name))
        };
        let mut nodes = members.iter().map(|member| &member.node).chain(copies);
        let unheard = nodes.find(|node| takes_part(node) && !tally.has_answer(node));
        let is_electable = |answer: &Answer| poll.bid_with_only_copy(answer).is_some();
        let answers = tally.answers.iter();
        let highest = answers.max_by_key(|answer| (answer.full.position, is_electable(answer)));
        let unelectable = highest.filter(|answer| !is_electable(answer));
        let awaited = tally.silent.first().or(unheard);
        awaited.or(unelectable.map(|answer| &answer.node)).cloned()
    }

    /// The contender with the highest answer, whether or not that counts as a vote. There is none
    /// before all have answered: the first answer of a round may be of an empty disk.
    fn survivor(&self, poll: &Poll<'_>) -> Option<(Bid, DataPosition)> {
        if self.awaited_copy(poll).is_some() || poll.check_tokens().is_err() {
            return None;
        }
        let bid_of =
            |answer: &Answer| Some((poll.bid_with_only_copy(answer)?, answer.full.position));
        let bids: Vec<_> = poll.tally.answers.iter().filter_map(bid_of).collect();
        let highest = bids.iter().map(|(_, at)| *at).max()?;
        let fresh = bids.into_iter().filter(|(_, at)| *at == highest);
        let fresh = fresh.map(|(bid, _)| bid).collect();
        let (bid, _) = best(fresh, &poll.contest.group.key.name)?;
        Some((bid, highest))
    }

    /// The survivor of a replica set that recovers by itself, once waiting can gain nothing: every
    /// node that may have acknowledged a write has answered, with a position that it trusts.
    pub(super) fn recovers_by(&self, group: &'a Group) -> Option<Bid> {
        if !self.shards.recovers(group) || !self.now.has(Rule::SetsRecover) {
            return None;
        }
        let poll = self.poll(group, true);
        // After a restore, the members may be others than the servers know.
        let Electorate::Members {
            set,
            restored: None,
            ..
        } = poll.electorate
        else {
            return None;
        };
        // The newcomers of a set that is too small to acknowledge a write replicate already.
        let nodes = match set.members.len() <= set.acks as usize {
            true => self.shards.nodes_with_replica(group.id),
            false => set.members.iter().map(|member| &member.node).collect(),
        };
        let has_answered = |node: &&NodeName| {
            let mut answers = poll.tally.answers.iter();
            answers.any(|answer| answer.node == **node && answer.full.detects_loss)
        };
        let lacks_votes = matches!(poll.decide(), Err(PollBlock::Votes { .. }));
        let survivor =
            (lacks_votes && nodes.iter().all(has_answered)).then(|| self.survivor(&poll));
        survivor.flatten().map(|(bid, _)| bid)
    }
}

impl GroupWriter<'_> {
    /// Elects the survivor that [`GroupReader::recovers_by`] has named, and records that.
    pub(super) fn recover(&mut self, cx: &mut Context<'_>, id: GroupId, bid: &Bid) {
        let (name, node) = (self.groups.by_id(id).key.name.clone(), bid.node.clone());
        cx.notes.decisions.push(Change::Ordered {
            on: vec![Subject::Group(name.clone()), Subject::Node(node.clone())],
            what: Message::Recovered { name, node }.into(),
            approvals: None,
        });
        self.elect_polled(cx, id, bid, Criterion::Recovery, true);
    }

    /// Elects the survivor of each blocked group that has been in the same poll, and lost no
    /// contender or copy, since the revision `seen`. So an approval that comes late cannot accept a
    /// greater loss, or that of a group which the preview did not list.
    pub(crate) fn accept_loss(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        seen: Revision,
    ) -> Outcome {
        let groups = self.reader().groups_named(name)?;
        let phase = groups.first().map_or(Phase::Vacant, |group| group.phase);
        let is_meant = |group: &&Group| {
            let memory = self.groups.poll_memory(group.id);
            // No preview has printed a revision that is yet to come.
            seen <= self.now.revision
                && memory.is_none_or(|memory| memory.changed <= seen)
                && self.reader().lasting_block(group).is_some()
        };
        let meant: Vec<_> = groups
            .into_iter()
            .filter(is_meant)
            .map(|group| group.id)
            .collect();
        let mut moves = 0;
        for id in meant {
            let poll = self.reader().poll(self.groups.by_id(id), true);
            if let Some((bid, _)) = self.reader().survivor(&poll) {
                self.edit(id, |group| group.required = None);
                self.elect_polled(cx, id, &bid, Criterion::Position, true);
                moves += 1;
            }
        }
        if moves == 0 {
            return Err(Rejection::WrongPhase {
                group: name.clone(),
                phase,
                needed: Message::NoLossToAccept.into(),
            });
        }
        moving(moves)
    }
}
