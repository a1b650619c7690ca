//! The way out of a blocked poll: an operator accepts that writes may be lost, and the contender
//! with the newest remaining data leads.

use quorate_text::Message;
use quorate_types::{DataPosition, GroupName, NodeName, Phase, Revision};

use super::elect::{Bid, best};
use super::group::{Criterion, Group};
use super::tally::{Electorate, PollBlock, Tally};
use crate::context::Context;
use crate::reply::{Outcome, Rejection, Reply};
use crate::state::State;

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

impl State {
    /// The group with this name, or the shards of the set with this name.
    fn groups_named(&self, name: &GroupName) -> Result<Vec<&Group>, Rejection> {
        let shards = self.shards().filter(|(_, shard)| shard.set == *name);
        let names = shards.map(|(name, _)| name).chain([name]);
        let groups: Vec<_> = names.filter_map(|name| self.group(name)).collect();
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
            Some(BlockedGroup {
                group: group.key.name.clone(),
                block: self.lasting_block(group)?,
                survivor: self.survivor(group).map(|(bid, at)| (bid.node, at)),
                awaited: self.awaited_copy(group, &self.tally(group, true)),
            })
        });
        Ok(blocked.collect())
    }

    /// A block that the poll's deadline does not lift.
    fn lasting_block(&self, group: &Group) -> Option<PollBlock> {
        self.poll_block(group)?;
        self.decide_poll(group, true).err()
    }

    /// A live node that may have newer data than every electable contender. Electing one of those
    /// would erase that data, although nobody has given it up.
    fn awaited_copy(&self, group: &Group, tally: &Tally) -> Option<NodeName> {
        let members = match self.shard_electorate(group) {
            Some(Electorate::Members { set, .. }) => &set.members[..],
            _ => &[],
        };
        // A member that lacks a required label follows, but cannot contend.
        // A copy that a node has brought back does not contend until it is open.
        let replicas = self
            .shard(&group.key.name)
            .into_iter()
            .flat_map(|it| &it.replicas);
        let copies = replicas.filter(|it| it.has_data()).map(|it| &it.node);
        let unheard = members
            .iter()
            .map(|it| &it.node)
            .chain(copies)
            .find(|node| {
                let session = self.node(node).and_then(|it| self.session(it.session?));
                session.is_some_and(|it| self.may_take_part(it.key.id, &group.key.name))
                    && tally.answers.iter().all(|it| it.node != **node)
            });
        let highest = tally.answers.iter().max_by_key(|it| {
            let is_electable = self.bid_for_its_data(group, it.session).is_some();
            (it.full.position, is_electable)
        });
        let unelectable = highest.filter(|it| self.bid_for_its_data(group, it.session).is_none());
        (tally
            .silent
            .first()
            .or(unheard)
            .or(unelectable.map(|it| &it.node)))
        .cloned()
    }

    /// The contender with the highest answer, whether or not that counts as a vote. There is none
    /// before all have answered: the first answer of a round may be of an empty disk.
    fn survivor(&self, group: &Group) -> Option<(Bid, DataPosition)> {
        let tally =
            Some(self.tally(group, true)).filter(|it| self.awaited_copy(group, it).is_none())?;
        self.check_tokens(group, &tally).ok()?;
        let bids = tally.answers.iter().filter_map(|answer| {
            let bid = self.bid_for_its_data(group, answer.session)?;
            Some((bid, answer.full.position))
        });
        let bids: Vec<_> = bids.collect();
        let highest = bids.iter().map(|(_, at)| *at).max()?;
        let fresh = bids.into_iter().filter(|(_, at)| *at == highest);
        let (bid, _) = best(fresh.map(|(bid, _)| bid).collect(), &group.key.name)?;
        Some((bid, highest))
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
        let groups = self.groups_named(name)?;
        let phase = groups.first().map_or(Phase::Vacant, |group| group.phase);
        let is_meant = |group: &&Group| {
            let memory = self.poll_memory(group.id);
            // No preview has printed a revision that is yet to come.
            seen <= self.revision
                && memory.is_none_or(|it| it.changed <= seen)
                && self.lasting_block(group).is_some()
        };
        let meant: Vec<_> = groups
            .into_iter()
            .filter(is_meant)
            .map(|it| it.id)
            .collect();
        let mut moves = 0;
        for id in meant {
            if let Some((bid, _)) = self.survivor(self.by_id(id)) {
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
        let revision = Revision::ZERO;
        Ok(Reply::Moving { revision, moves })
    }
}
