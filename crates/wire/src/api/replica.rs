//! Replica sets, routes, and the calls around them. These types can grow: build them with `new`.

use quorate_types::{
    DataPosition, DirectiveSeq, DriftBound, GroupName, NodeName, ReplicaDirective, ReplicaReport,
    Revision, Route, SessionKey, SetOptions, ShardId, ShardKey, StandingTenure,
};
use serde::Serialize;

use super::extensible::extensible;
use super::{Freshness, Mutation, NodeDown, ShardView};

/// Messages to a node, including those that [`NodeDown`] has no place for.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SessionDown {
    /// A message with nothing added.
    Plain(NodeDown),
    /// [`NodeDown::Opened`], with the servers' bound on clock rates and the session's node.
    Opened(NodeDown, DriftBound, Option<NodeName>),
    /// [`NodeDown::KeptAlive`], with groups of the session that were deleted since the last one.
    Deleted(NodeDown, Vec<GroupName>),
    /// The full state of a session.
    Standing {
        /// The newest directive that it includes.
        directive_seq: DirectiveSeq,
        /// All tenures in which the session takes part.
        tenures: Vec<StandingTenure>,
        /// All its assignments, and the deletions that it has not reported.
        replicas: Vec<ReplicaDirective>,
    },
    /// The next directive, which is about a shard.
    Replica(DirectiveSeq, ReplicaDirective),
    /// A directive that polls a replica set, with the shard's id. It is decoded as
    /// [`Plain`](Self::Plain), which is what released clients expect.
    ShardPoll(NodeDown, ShardId),
}

impl SessionDown {
    /// The message for a node that knows no replica sets.
    #[must_use]
    pub fn into_plain(self) -> Option<NodeDown> {
        match self {
            Self::Plain(message)
            | Self::Opened(message, ..)
            | Self::ShardPoll(message, _)
            | Self::Deleted(message, _) => Some(message),
            Self::Standing {
                directive_seq,
                tenures,
                ..
            } => Some(NodeDown::Standing {
                directive_seq,
                tenures,
            }),
            Self::Replica(..) => None,
        }
    }
}

extensible! {
    /// Offers a session's node as a host that keeps the rules of replica sets.
    HostReplicas {
        /// The session.
        session: SessionKey,
        /// The set of shards.
        set: GroupName,
        /// The copies on the node's disk.
        stored: Vec<ShardKey>,
    }
}

extensible! {
    /// A node's reports about its copies.
    ReportReplicas {
        /// The session.
        session: SessionKey,
        /// The reports.
        reports: Vec<ReplicaReport>,
    }
}

extensible! {
    /// Watches the routes of a set.
    WatchRoutes {
        /// The set of shards.
        set: GroupName,
        /// Wait for a state at least this new.
        min_revision: Revision,
    }
}

extensible! {
    /// A part of an update of routes. Each route replaces all that overlap its slots.
    RouteUpdate {
        /// The revision of the routes.
        revision: Revision,
        /// The routes that changed.
        routes: Vec<Route>,
        /// Whether the update is complete with this part.
        is_last: bool,
    }
}

extensible! {
    /// Asks which groups stay without a leader for lack of data.
    ListBlocked {
        /// How fresh the answer must be.
        freshness: Freshness,
        /// A group, or a set of shards.
        name: GroupName,
    }
}

extensible! {
    /// A group that stays without a leader unless missing data returns, or its loss is accepted.
    #[derive(Serialize)]
    BlockedGroup {
        /// The group.
        group: GroupName,
        /// Why, for people.
        reason: String,
        /// The node that would lead, if any can.
        survivor: Option<NodeName>,
        /// That node's position. Writes after it would be lost.
        position: DataPosition,
    }
}

extensible! {
    /// The answer to [`ListBlocked`].
    #[derive(Serialize)]
    BlockedList {
        /// The revision that it is from.
        revision: Revision,
        /// The groups.
        groups: Vec<BlockedGroup>,
    }
}

extensible! {
    /// Elects a leader in blocked groups, although it may lack acknowledged writes.
    AcceptLoss {
        /// The part that all changes have.
        mutation: Mutation,
        /// A group, or a set of shards.
        name: GroupName,
        /// The revision of the [`BlockedList`]. Groups that had a leader since are left alone.
        seen: Revision,
    }
}

extensible! {
    /// Frees the name of a node and of its agent for their next user.
    ReleaseName {
        /// The part that all changes have.
        mutation: Mutation,
        /// The name.
        node: NodeName,
    }
}

extensible! {
    /// Asks for a page of a set's shards, or without a set for the health of all sets.
    PageShards {
        /// How fresh the answer must be.
        freshness: Freshness,
        /// The set.
        set: Option<GroupName>,
        /// Only shards that begin at this slot or later.
        from_slot: u32,
    }
}

extensible! {
    /// How many shards of a set are in trouble. One shard may count several times.
    #[derive(Serialize)]
    SetHealth {
        /// The set.
        set: GroupName,
        /// Shards without a leader.
        leaderless: u32,
        /// Shards with fewer usable replicas than the set asks for.
        under_replicated: u32,
        /// Shards whose move makes no progress.
        stuck: u32,
    }
}

extensible! {
    /// The answer to [`PageShards`].
    ShardPage {
        /// The revision that it is from.
        revision: Revision,
        /// The shards, by their slots.
        shards: Vec<ShardView>,
        /// `from_slot` for the next page, if there is one.
        next_slot: Option<u32>,
        /// The health of all sets, if none was named.
        health: Vec<SetHealth>,
    }
}

extensible! {
    /// Adds a named node to a set with one shard, or removes it.
    ResizeSet {
        /// The part that all changes have.
        mutation: Mutation,
        /// The set.
        set: GroupName,
        /// The node, which hosts no other set.
        node: NodeName,
        /// Whether it joins or leaves.
        is_added: bool,
        /// How many replicas the set has afterwards.
        replicas: u32,
    }
}

extensible! {
    /// Replaces the options of a set.
    UpdateSetOptions {
        /// The part that all changes have.
        mutation: Mutation,
        /// The set.
        set: GroupName,
        /// Its new options.
        options: SetOptions,
        /// If given, the spec of the set's first shard must have this revision.
        expected: Option<Revision>,
    }
}
