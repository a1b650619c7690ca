//! The calls around replica sets.

use quorate_types::Revision;

use super::error::{info, info_to};
use super::replica::{key, key_to, position, position_to, report, report_to, route, route_to};
use super::shard::{group_name_or_none, text, view, view_to};
use super::tenure::{session, session_to};
use super::{
    Decoded, all, batch_size, both_ways, freshness, freshness_to, group_name, mutation,
    mutation_to, node_name, node_name_or_none,
};
use crate::api::{
    AcceptLoss, ApiError, BlockedGroup, BlockedList, HostReplicas, ListBlocked, PageShards,
    ReleaseName, ReportReplicas, RequestDone, ResizeSet, RouteUpdate, SetHealth, ShardPage,
    WatchRoutes,
};
use crate::proto;

both_ways!(
    HostReplicas,
    HostReplicasRequest,
    |it| Self {
        session: session(it.session)?,
        set: group_name(&it.set)?,
        stored: all(it.stored, |shard| key(Some(shard)))?,
    },
    |it| Self {
        session: session_to(it.session),
        set: it.set.into(),
        stored: it.stored.into_iter().map(key_to).collect(),
    }
);

both_ways!(
    ReportReplicas,
    ReportReplicasRequest,
    |it| {
        batch_size("reports", it.reports.len())?;
        Self::new(session(it.session)?, all(it.reports, report)?)
    },
    |it| Self {
        session: session_to(it.session),
        reports: it.reports.into_iter().map(report_to).collect(),
    }
);

both_ways!(
    RequestDone,
    ReportReplicasReply,
    |it| Self {
        revision: Revision(it.revision),
        refused: all(it.refused, |item| Ok((item.position, info(item.error)?)))?,
    },
    |it| {
        let refusal = |(position, error)| proto::ItemRefusal {
            position,
            error: Some(info_to(error)),
        };
        Self {
            revision: it.revision.0,
            refused: it.refused.into_iter().map(refusal).collect(),
        }
    }
);

both_ways!(
    WatchRoutes,
    WatchRoutesRequest,
    |it| Self::new(group_name(&it.set)?, Revision(it.min_revision)),
    |it| Self {
        set: it.set.into(),
        min_revision: it.min_revision.0,
    }
);

both_ways!(
    RouteUpdate,
    RouteUpdate,
    |it| Self::new(Revision(it.revision), all(it.routes, route)?, it.is_last),
    |it| Self {
        revision: it.revision.0,
        routes: it.routes.into_iter().map(route_to).collect(),
        is_last: it.is_last,
    }
);

both_ways!(
    ListBlocked,
    ListBlockedRequest,
    |it| Self::new(freshness(it.freshness), group_name(&it.name)?),
    |it| Self {
        freshness: freshness_to(it.freshness),
        name: it.name.into(),
    }
);

both_ways!(
    BlockedGroup,
    BlockedGroup,
    |it| Self {
        group: group_name(&it.group)?,
        reason: it.reason,
        survivor: node_name_or_none(&it.survivor)?,
        position: position(it.position),
    },
    |it| Self {
        group: it.group.into(),
        reason: it.reason,
        survivor: text(it.survivor),
        position: Some(position_to(it.position)),
    }
);

both_ways!(
    BlockedList,
    ListBlockedReply,
    |it| Self::new(Revision(it.revision), all(it.groups, TryInto::try_into)?),
    |it| Self {
        revision: it.revision.0,
        groups: it.groups.into_iter().map(Into::into).collect(),
    }
);

both_ways!(
    AcceptLoss,
    AcceptLossRequest,
    |it| Self::new(
        mutation(it.mutation)?,
        group_name(&it.name)?,
        Revision(it.seen)
    ),
    |it| Self {
        mutation: mutation_to(it.mutation),
        name: it.name.into(),
        seen: it.seen.0,
    }
);

both_ways!(
    ReleaseName,
    ReleaseNameRequest,
    |it| Self::new(mutation(it.mutation)?, node_name(&it.node)?),
    |it| Self {
        mutation: mutation_to(it.mutation),
        node: it.node.into(),
    }
);

both_ways!(
    PageShards,
    PageShardsRequest,
    |it| Self::new(
        freshness(it.freshness),
        group_name_or_none(&it.set)?,
        it.from_slot
    ),
    |it| Self {
        freshness: freshness_to(it.freshness),
        set: text(it.set),
        from_slot: it.from_slot,
    }
);

both_ways!(
    SetHealth,
    SetHealth,
    |it| Self::new(
        group_name(&it.set)?,
        it.leaderless,
        it.under_replicated,
        it.stuck
    ),
    |it| Self {
        set: it.set.into(),
        leaderless: it.leaderless,
        under_replicated: it.under_replicated,
        stuck: it.stuck,
    }
);

both_ways!(
    ShardPage,
    PageShardsReply,
    |it| Self {
        revision: Revision(it.revision),
        shards: all(it.shards, view)?,
        next_slot: it.next_slot,
        health: all(it.health, TryInto::try_into)?,
    },
    |it| Self {
        revision: it.revision.0,
        shards: it.shards.into_iter().map(view_to).collect(),
        next_slot: it.next_slot,
        health: it.health.into_iter().map(Into::into).collect(),
    }
);

both_ways!(
    ResizeSet,
    ResizeSetRequest,
    |it| Self::new(
        mutation(it.mutation)?,
        group_name(&it.set)?,
        node_name(&it.node)?,
        it.is_added,
        it.replicas
    ),
    |it| Self {
        mutation: mutation_to(it.mutation),
        set: it.set.into(),
        node: it.node.into(),
        is_added: it.is_added,
        replicas: it.replicas,
    }
);
