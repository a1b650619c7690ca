//! Shards.

use std::collections::BTreeMap;

use proto::shard_order::Order;
use quorate_types::{
    GroupName, HostedShard, ReplicaStatus, Revision, ShardMove, ShardOrder, ShardSpec, Slots,
};

use super::tenure::{session, session_to};
use super::{
    Coded, Decoded, all, freshness, freshness_to, group, group_name, mutation, mutation_to,
    node_name, node_name_or_none, required, same_variants,
};
use crate::api::{
    ApiError, CreateShards, FinishMerge, HostShards, ListShards, ReplicaView, ShardHostView,
    ShardList, ShardNews, ShardSetView, ShardView, SteerShards, TakeShards,
};
use crate::proto;

same_variants!(
    ReplicaStatus,
    "status",
    [Leads, Ready, Loading, Planned, Leaving, Away]
);

pub(super) fn group_name_or_none(name: &str) -> Decoded<Option<GroupName>> {
    match name {
        "" => Ok(None),
        name => group_name(name).map(Some),
    }
}

pub(super) fn text<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(String::new, |value| value.to_string())
}

pub(super) fn slots(slots: Option<proto::Slots>) -> Decoded<Slots> {
    let proto::Slots { from, to } = required(slots, "slots")?;
    Ok(Slots { from, to })
}

pub(super) fn slots_to(Slots { from, to }: Slots) -> Option<proto::Slots> {
    Some(proto::Slots { from, to })
}

fn spec(spec: Option<proto::ShardSpec>) -> Decoded<ShardSpec> {
    let spec = required(spec, "spec")?;
    Ok(ShardSpec {
        replicas: spec.replicas,
        spread: (!spec.spread.is_empty()).then_some(spec.spread),
        loads_max: spec.loads_max,
        away_max_ms: spec.away_max_ms,
        group: group::spec(spec.group)?,
    })
}

fn spec_to(spec: ShardSpec) -> Option<proto::ShardSpec> {
    Some(proto::ShardSpec {
        replicas: spec.replicas,
        spread: spec.spread.unwrap_or_default(),
        loads_max: spec.loads_max,
        away_max_ms: spec.away_max_ms,
        group: group::spec_to(spec.group),
    })
}

fn order(order: proto::ShardOrder) -> Decoded<ShardOrder> {
    Ok(match required(order.order, "order")? {
        Order::Move(moved) => ShardOrder::Move {
            shard: group_name(&moved.shard)?,
            from: node_name(&moved.from)?,
            to: node_name(&moved.to)?,
        },
        Order::Rebalance(set) => ShardOrder::Rebalance {
            set: group_name(&set)?,
        },
        Order::Drain(node) => ShardOrder::Drain {
            node: node_name(&node)?,
        },
        Order::Fill(node) => ShardOrder::Fill {
            node: node_name(&node)?,
        },
        Order::Split(shard) => ShardOrder::Split {
            shard: group_name(&shard)?,
        },
        Order::Merge(shard) => ShardOrder::Merge {
            shard: group_name(&shard)?,
        },
        Order::Delete(set) => ShardOrder::Delete {
            set: group_name(&set)?,
        },
        Order::Change(change) => ShardOrder::Change {
            set: group_name(&change.set)?,
            spec: spec(change.spec)?,
        },
    })
}

fn order_to(order: ShardOrder) -> proto::ShardOrder {
    let order = match order {
        ShardOrder::Move { shard, from, to } => Order::Move(proto::MoveReplica {
            shard: shard.to_string(),
            from: from.to_string(),
            to: to.to_string(),
        }),
        ShardOrder::Rebalance { set } => Order::Rebalance(set.to_string()),
        ShardOrder::Drain { node } => Order::Drain(node.to_string()),
        ShardOrder::Fill { node } => Order::Fill(node.to_string()),
        ShardOrder::Split { shard } => Order::Split(shard.to_string()),
        ShardOrder::Merge { shard } => Order::Merge(shard.to_string()),
        ShardOrder::Delete { set } => Order::Delete(set.to_string()),
        ShardOrder::Change { set, spec } => Order::Change(proto::ChangeShards {
            set: set.to_string(),
            spec: spec_to(spec),
        }),
    };
    proto::ShardOrder { order: Some(order) }
}

pub(super) fn view(view: proto::ShardView) -> Decoded<ShardView> {
    let replica = |replica: proto::ReplicaView| {
        Ok(ReplicaView {
            node: node_name(&replica.node)?,
            status: ReplicaStatus::decode(replica.status)?,
        })
    };
    Ok(ShardView {
        shard: group_name(&view.shard)?,
        slots: slots(view.slots)?,
        load: view.load,
        replicas: all(view.replicas, replica)?,
        waits_for: (!view.waits_for.is_empty()).then_some(view.waits_for),
    })
}

pub(super) fn view_to(view: ShardView) -> proto::ShardView {
    let replica = |replica: ReplicaView| proto::ReplicaView {
        node: replica.node.to_string(),
        status: replica.status.encode(),
    };
    proto::ShardView {
        shard: view.shard.to_string(),
        slots: slots_to(view.slots),
        load: view.load,
        replicas: view.replicas.into_iter().map(replica).collect(),
        waits_for: view.waits_for.unwrap_or_default(),
    }
}

impl TryFrom<proto::CreateShardsRequest> for CreateShards {
    type Error = ApiError;
    fn try_from(request: proto::CreateShardsRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: mutation(request.mutation)?,
            set: group_name(&request.set)?,
            count: request.count,
            spec: spec(request.spec)?,
        })
    }
}

impl From<CreateShards> for proto::CreateShardsRequest {
    fn from(request: CreateShards) -> Self {
        Self {
            mutation: mutation_to(request.mutation),
            set: request.set.to_string(),
            count: request.count,
            spec: spec_to(request.spec),
        }
    }
}

impl TryFrom<proto::ListShardsRequest> for ListShards {
    type Error = ApiError;
    fn try_from(request: proto::ListShardsRequest) -> Decoded<Self> {
        Ok(Self {
            freshness: freshness(request.freshness),
            set: group_name_or_none(&request.set)?,
            preview: request.preview.map(order).transpose()?,
            shard: group_name_or_none(&request.shard)?,
        })
    }
}

impl From<ListShards> for proto::ListShardsRequest {
    fn from(request: ListShards) -> Self {
        Self {
            freshness: freshness_to(request.freshness),
            set: text(request.set),
            preview: request.preview.map(order_to),
            shard: text(request.shard),
        }
    }
}

impl TryFrom<proto::ListShardsReply> for ShardList {
    type Error = ApiError;
    fn try_from(reply: proto::ListShardsReply) -> Decoded<Self> {
        let set = |set: proto::ShardSetView| {
            Ok(ShardSetView {
                set: group_name(&set.set)?,
                spec: spec(set.spec)?,
                shards: set.shards,
                moving: set.moving,
                unled: set.unled,
            })
        };
        let host = |host: proto::ShardHostView| {
            Ok(ShardHostView {
                node: node_name(&host.node)?,
                labels: host.labels.into_iter().collect(),
                weight: host.weight,
                replicas: host.replicas,
                leads: host.leads,
                load: host.load,
                is_away: host.is_away,
                is_drained: host.is_drained,
            })
        };
        let moved = |moved: proto::ShardMove| {
            Ok(ShardMove {
                shard: group_name(&moved.shard)?,
                from: node_name_or_none(&moved.from)?,
                to: node_name_or_none(&moved.to)?,
            })
        };
        Ok(Self {
            revision: Revision(reply.revision),
            sets: all(reply.sets, set)?,
            hosts: all(reply.hosts, host)?,
            shards: all(reply.shards, view)?,
            moves: all(reply.moves, moved)?,
            effect: (!reply.effect.is_empty()).then_some(reply.effect),
        })
    }
}

impl From<ShardList> for proto::ListShardsReply {
    fn from(list: ShardList) -> Self {
        let set = |set: ShardSetView| proto::ShardSetView {
            set: set.set.to_string(),
            spec: spec_to(set.spec),
            shards: set.shards,
            moving: set.moving,
            unled: set.unled,
        };
        let host = |host: ShardHostView| proto::ShardHostView {
            node: host.node.to_string(),
            labels: host.labels.into_iter().collect(),
            weight: host.weight,
            replicas: host.replicas,
            leads: host.leads,
            load: host.load,
            is_away: host.is_away,
            is_drained: host.is_drained,
        };
        let moved = |moved: ShardMove| proto::ShardMove {
            shard: moved.shard.to_string(),
            from: text(moved.from),
            to: text(moved.to),
        };
        Self {
            revision: list.revision.0,
            sets: list.sets.into_iter().map(set).collect(),
            hosts: list.hosts.into_iter().map(host).collect(),
            shards: list.shards.into_iter().map(view_to).collect(),
            moves: list.moves.into_iter().map(moved).collect(),
            effect: list.effect.unwrap_or_default(),
        }
    }
}

impl TryFrom<proto::SteerShardsRequest> for SteerShards {
    type Error = ApiError;
    fn try_from(request: proto::SteerShardsRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: mutation(request.mutation)?,
            order: order(required(request.order, "order")?)?,
        })
    }
}

impl From<SteerShards> for proto::SteerShardsRequest {
    fn from(request: SteerShards) -> Self {
        Self {
            mutation: mutation_to(request.mutation),
            order: Some(order_to(request.order)),
        }
    }
}

impl TryFrom<proto::HostShardsRequest> for HostShards {
    type Error = ApiError;
    fn try_from(request: proto::HostShardsRequest) -> Decoded<Self> {
        let loads = request.loads.into_iter();
        let loads = loads.map(|(shard, load)| Ok((group_name(&shard)?, load)));
        Ok(Self {
            mutation: mutation(request.mutation)?,
            session: session(request.session)?,
            set: group_name(&request.set)?,
            loads: loads.collect::<Decoded<BTreeMap<_, _>>>()?,
        })
    }
}

impl From<HostShards> for proto::HostShardsRequest {
    fn from(request: HostShards) -> Self {
        let loads = request.loads.into_iter();
        Self {
            mutation: mutation_to(request.mutation),
            session: session_to(request.session),
            set: request.set.to_string(),
            loads: loads
                .map(|(shard, load)| (shard.to_string(), load))
                .collect(),
        }
    }
}

impl TryFrom<proto::TakeShardsRequest> for TakeShards {
    type Error = ApiError;
    fn try_from(request: proto::TakeShardsRequest) -> Decoded<Self> {
        Ok(Self {
            session: session(request.session)?,
            known: Revision(request.known),
        })
    }
}

impl From<TakeShards> for proto::TakeShardsRequest {
    fn from(request: TakeShards) -> Self {
        Self {
            session: session_to(request.session),
            known: request.known.0,
        }
    }
}

impl TryFrom<proto::TakeShardsReply> for ShardNews {
    type Error = ApiError;
    fn try_from(reply: proto::TakeShardsReply) -> Decoded<Self> {
        let hosted = |hosted: proto::HostedShard| {
            Ok(HostedShard {
                shard: group_name(&hosted.shard)?,
                slots: slots(hosted.slots)?,
                nodes: all(hosted.nodes, |name| node_name(&name))?,
                split_from: group_name_or_none(&hosted.split_from)?,
                merges_into: group_name_or_none(&hosted.merges_into)?,
                is_new: hosted.is_new,
                created: Revision(hosted.created),
                loads: hosted.loads,
            })
        };
        Ok(Self {
            hosted: all(reply.hosted, hosted)?,
            others: all(reply.others, |name| group_name(&name))?,
            count: reply.count,
            revision: Revision(reply.revision),
        })
    }
}

impl From<ShardNews> for proto::TakeShardsReply {
    fn from(news: ShardNews) -> Self {
        let hosted = |hosted: HostedShard| proto::HostedShard {
            shard: hosted.shard.to_string(),
            slots: slots_to(hosted.slots),
            nodes: hosted.nodes.iter().map(ToString::to_string).collect(),
            split_from: text(hosted.split_from),
            merges_into: text(hosted.merges_into),
            is_new: hosted.is_new,
            created: hosted.created.0,
            loads: hosted.loads,
        };
        Self {
            hosted: news.hosted.into_iter().map(hosted).collect(),
            others: news.others.iter().map(ToString::to_string).collect(),
            count: news.count,
            revision: news.revision.0,
        }
    }
}

impl TryFrom<proto::FinishMergeRequest> for FinishMerge {
    type Error = ApiError;
    fn try_from(request: proto::FinishMergeRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: mutation(request.mutation)?,
            session: session(request.session)?,
            shard: group_name(&request.shard)?,
        })
    }
}

impl From<FinishMerge> for proto::FinishMergeRequest {
    fn from(request: FinishMerge) -> Self {
        Self {
            mutation: mutation_to(request.mutation),
            session: session_to(request.session),
            shard: request.shard.to_string(),
        }
    }
}
