//! The calls around replica sets.

use super::{Convert, Decoded, batch_size, decode, same_fields};
use crate::api::*;
use crate::proto;

same_fields! {
    HostReplicas <=> HostReplicasRequest { session, set, stored }
    ReportReplicas <=> ReportReplicasRequest if check_reports { session, reports }
    RequestDone <=> ReportReplicasReply { revision, refused }
    WatchRoutes <=> WatchRoutesRequest { set, min_revision }
    RouteUpdate <=> RouteUpdate { revision, routes, is_last }
    ListBlocked <=> ListBlockedRequest { freshness, name }
    BlockedGroup <=> BlockedGroup { group, reason, survivor, position }
    BlockedList <=> ListBlockedReply { revision, groups }
    AcceptLoss <=> AcceptLossRequest { mutation, name, seen }
    ReleaseName <=> ReleaseNameRequest { mutation, node }
    PageShards <=> PageShardsRequest { freshness, set, from_slot }
    SetHealth <=> SetHealth { set, leaderless, under_replicated, stuck }
    ShardPage <=> PageShardsReply { revision, shards, next_slot, health }
    ResizeSet <=> ResizeSetRequest { mutation, set, node, is_added, replicas }
}

fn check_reports(request: proto::ReportReplicasRequest) -> Decoded<proto::ReportReplicasRequest> {
    batch_size("reports", request.reports.len())?;
    Ok(request)
}

impl Convert<proto::ItemRefusal> for (u32, ApiError) {
    fn decode(item: proto::ItemRefusal) -> Decoded<Self> {
        Ok((item.position, decode(item.error)?))
    }

    fn encode(self) -> proto::ItemRefusal {
        let (position, error) = (self.0, self.1.encode());
        proto::ItemRefusal { position, error }
    }
}
