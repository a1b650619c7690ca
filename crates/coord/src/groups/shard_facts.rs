//! The boundary to shards, which are built on groups: what groups ask, and what they tell.

use std::collections::BTreeSet;

use quorate_types::{DataId, GroupName, NodeName, PollAnswer, SessionId};

use crate::groups::group::Group;
use crate::groups::tally::Electorate;
use crate::groups::{GroupId, GroupStore};
use crate::level::Now;

/// What groups need to know about shards.
pub(crate) trait ShardFacts {
    fn is_shard(&self, id: GroupId) -> bool;

    fn has_replica_set(&self, id: GroupId) -> bool;

    /// Whether a shard's replica set may elect the newest remaining data by itself.
    fn recovers(&self, group: &Group) -> bool;

    /// The shards of a set, in order of creation.
    fn shards_of(&self, set: &GroupName) -> Vec<GroupId>;

    /// Whether a shard has a move, a split or a merge under way.
    fn is_moving(&self, id: GroupId) -> bool;

    /// Whether a shard waits for another node to lead it, so that both can merge.
    fn merges(&self, id: GroupId) -> bool;

    /// Both shards of each merge, and shards that give slots away in a split. Their leadership does
    /// not move for balance.
    fn merging(&self, groups: &GroupStore) -> BTreeSet<GroupId>;

    /// For the new half of a split: its parent, and the nodes that have yet to load it.
    fn split_of(&self, id: GroupId) -> Option<(&GroupName, Vec<&NodeName>)>;

    /// Whose answers count in a shard's poll.
    fn electorate(&self, group: &Group) -> Option<Electorate<'_>>;

    /// The nodes whose copy of a shard was complete at some time.
    fn nodes_with_data(&self, id: GroupId) -> Vec<&NodeName>;

    /// The nodes that have a replica of a shard, in whatever state.
    fn nodes_with_replica(&self, id: GroupId) -> Vec<&NodeName>;

    /// The copy that a node's session has reported, in a shard with a replica set.
    fn copy_of(&self, id: GroupId, node: &NodeName, session: SessionId) -> Option<CopyFacts>;

    /// Whether a node's session may contend for a group: for a shard only if it hosts it.
    fn may_host(
        &self,
        now: Now,
        id: GroupId,
        node: &NodeName,
        session: SessionId,
        is_contending: bool,
    ) -> bool;

    /// Whether a node's replica waits for the planner to remove it or to keep it.
    fn is_leaving(&self, now: Now, id: GroupId, node: &NodeName) -> bool;

    /// Whether a host has lost several sessions in a row, even if that began only a moment ago.
    fn is_unsteady(&self, now: Now, node: &NodeName) -> bool;
}

#[derive(Clone, Copy)]
pub(crate) struct CopyFacts {
    pub(crate) data: DataId,
    /// Whether this very copy is in the replica set.
    pub(crate) is_member: bool,
}

/// What has happened in a shard's group. The shard must learn of it before that group changes
/// again, since it changes the facts.
pub(crate) enum GroupNotice {
    /// A node contends, or has changed its spec.
    Contending(NodeName),
    /// A poll has its winner. `is_loss`: it may lack acknowledged writes.
    PollWon {
        node: NodeName,
        answer: PollAnswer,
        is_loss: bool,
    },
    /// The group got a leader, or lost it.
    LeaderChanged,
}
