//! The calls around divergences. These types can grow: build them with `new`.

use quorate_types::{Divergence, DivergenceOrder, GroupName, NodeName, TailReport};

use super::extensible::extensible;
use super::{Freshness, Mutation};

extensible! {
    /// Asks for the divergences of the shards that the caller may view.
    ListDivergences {
        /// How fresh the answer must be.
        freshness: Freshness,
        /// Only those of this node.
        node: Option<NodeName>,
    }
}

extensible! {
    /// The open divergences, and the latest closed ones.
    DivergenceList {
        /// The oldest first.
        divergences: Vec<Divergence>,
    }
}

extensible! {
    /// Records a tail, or what has become of it.
    ReportTail {
        /// The part that all changes have.
        mutation: Mutation,
        /// The tail.
        tail: TailReport,
    }
}

extensible! {
    /// Gives a tail's node an order.
    SteerDivergence {
        /// The part that all changes have.
        mutation: Mutation,
        /// The divergence.
        id: u64,
        /// Its shard.
        shard: GroupName,
        /// The order.
        order: DivergenceOrder,
    }
}
