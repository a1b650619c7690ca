//! Shards.

use proto::shard_order::Order;
use quorate_types::{HostedShard, ShardMove, ShardOrder, ShardSpec, Slots};

use super::{Convert, Decoded, decode, required, required_field, same_fields, same_variants};
use crate::api::*;
use crate::proto;

same_variants!(
    ReplicaStatus,
    "status",
    [Leads, Ready, Loading, Planned, Leaving, Away]
);

same_fields! {
    Slots <=> Slots { from, to }
    ShardSpec <=> ShardSpec { replicas, spread, loads_max, away_max_ms, group }
    ReplicaView <=> ReplicaView { node, status }
    ShardView <=> ShardView { shard, slots, load, replicas, waits_for }
    ShardSetView <=> ShardSetView { set, spec, shards, moving, unled }
    ShardHostView <=> ShardHostView {
        node, labels, weight, replicas, leads, load, is_away, is_drained,
    }
    ShardMove <=> ShardMove { shard, from, to }
    HostedShard <=> HostedShard {
        shard, slots, nodes, split_from, merges_into, is_new, created, loads,
    }
    CreateShards <=> CreateShardsRequest { mutation, set, count, spec }
    ListShards <=> ListShardsRequest { freshness, set, preview, shard }
    ShardList <=> ListShardsReply { revision, sets, hosts, shards, moves, effect }
    SteerShards <=> SteerShardsRequest { mutation, order }
    HostShards <=> HostShardsRequest { mutation, session, set, loads }
    TakeShards <=> TakeShardsRequest { session, known }
    ShardNews <=> TakeShardsReply { hosted, others, count, revision }
    FinishMerge <=> FinishMergeRequest { mutation, session, shard }
}

required_field!(Slots, proto::Slots, "slots");
required_field!(ShardSpec, proto::ShardSpec, "spec");
required_field!(ShardOrder, proto::ShardOrder, "order");

impl Convert<proto::ShardOrder> for ShardOrder {
    fn decode(order: proto::ShardOrder) -> Decoded<Self> {
        Ok(match required(order.order, "order")? {
            Order::Move(moved) => Self::Move {
                shard: decode(moved.shard)?,
                from: decode(moved.from)?,
                to: decode(moved.to)?,
            },
            Order::Rebalance(set) => Self::Rebalance { set: decode(set)? },
            Order::Drain(node) => Self::Drain {
                node: decode(node)?,
            },
            Order::Fill(node) => Self::Fill {
                node: decode(node)?,
            },
            Order::Split(shard) => Self::Split {
                shard: decode(shard)?,
            },
            Order::Merge(shard) => Self::Merge {
                shard: decode(shard)?,
            },
            Order::Delete(set) => Self::Delete { set: decode(set)? },
            Order::Change(change) => Self::Change {
                set: decode(change.set)?,
                spec: decode(change.spec)?,
            },
        })
    }

    fn encode(self) -> proto::ShardOrder {
        let order = match self {
            Self::Move { shard, from, to } => Order::Move(proto::MoveReplica {
                shard: shard.encode(),
                from: from.encode(),
                to: to.encode(),
            }),
            Self::Rebalance { set } => Order::Rebalance(set.encode()),
            Self::Drain { node } => Order::Drain(node.encode()),
            Self::Fill { node } => Order::Fill(node.encode()),
            Self::Split { shard } => Order::Split(shard.encode()),
            Self::Merge { shard } => Order::Merge(shard.encode()),
            Self::Delete { set } => Order::Delete(set.encode()),
            Self::Change { set, spec } => Order::Change(proto::ChangeShards {
                set: set.encode(),
                spec: spec.encode(),
            }),
        };
        proto::ShardOrder { order: Some(order) }
    }
}
