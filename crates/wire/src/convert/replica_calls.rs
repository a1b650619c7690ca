//! The calls around replica sets.

use super::{Convert, Decoded, Malformed, decode, same_fields};
use crate::api::*;
use crate::proto;

same_fields! {
    HostReplicas <=> HostReplicasRequest { session, set, stored }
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

/// Decodes a request without its malformed reports.
pub(crate) fn sift_reports(
    request: proto::ReportReplicasRequest,
) -> Decoded<(ReportReplicas, Malformed)> {
    let mut malformed = Malformed::default();
    let reports = malformed.sift("reports", request.reports)?;
    let request = ReportReplicas::new(decode(request.session)?, reports);
    Ok((request, malformed))
}

impl Convert<proto::ReportReplicasRequest> for ReportReplicas {
    fn decode(request: proto::ReportReplicasRequest) -> Decoded<Self> {
        let (request, malformed) = sift_reports(request)?;
        malformed.check().map(|()| request)
    }

    fn encode(self) -> proto::ReportReplicasRequest {
        let (session, reports) = (self.session.encode(), self.reports.encode());
        proto::ReportReplicasRequest { session, reports }
    }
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
