//! Unary calls and their answers.

use quorate_types::GroupName;

use super::{Convert, Decoded, batch_size, decode, missing, prefix, same_fields};
use crate::api::*;
use crate::proto;

same_fields! {
    Done <=> MutationReply { revision }
    CreateGroups <=> CreateGroupsRequest if check_creation { groups, mutation }
    UpdateGroup <=> UpdateGroupRequest {
        mutation, group = name, spec, expected = expected_revision,
    }
    DeleteGroup <=> DeleteGroupRequest { mutation, group = name, expected = expected_revision }
    GetGroup <=> GetGroupRequest { freshness, group = name }
    GroupDetail <=> GetGroupReply { revision, group, contenders }
    GroupPage <=> ListGroupsReply { revision, groups, more }
    ExplainGroup <=> ExplainGroupRequest { freshness, group = name }
    Explanation <=> ExplainGroupReply {
        revision, state, reason, contenders, pending, history, cluster_time_ms, fault_reports,
        fault_reports_needed,
    }
    ContenderVerdict <=> ContenderVerdict {
        session, node, priority, holder, eligible, verdict, cooldown_left_ms,
    }
    PastTenure <=> PastTenure {
        number, token, node, began_ms, ended_ms, cause, revoked_for, fault_reports,
    }
    TransferGroup <=> TransferGroupRequest { mutation, group = name, to, mode = force }
    AbortTransfer <=> AbortTransferRequest { mutation, group = name }
    Moving <=> RebalanceReply { revision, moves }
    NodeList <=> ListNodesReply { revision, nodes }
    AdmitNode <=> AdmitNodeRequest { mutation, node = name, admission }
    RevokeSession <=> RevokeSessionRequest if check_revocation { mutation, session }
    TransferLeader <=> TransferLeaderRequest if check_transfer { to }
    Contract <=> ContractReply { version_min, version_max, transitions }
    Transition <=> Transition { from, to, cause, initiator, requires, approval }
}

fn check_creation(request: proto::CreateGroupsRequest) -> Decoded<proto::CreateGroupsRequest> {
    batch_size("groups", request.groups.len())?;
    Ok(request)
}

fn check_revocation(request: proto::RevokeSessionRequest) -> Decoded<proto::RevokeSessionRequest> {
    match request.session {
        0 => Err(missing("session")),
        _ => Ok(request),
    }
}

fn check_transfer(request: proto::TransferLeaderRequest) -> Decoded<proto::TransferLeaderRequest> {
    match request.to {
        Some(0) => Err(missing("to")),
        _ => Ok(request),
    }
}

impl Convert<proto::NamedSpec> for (GroupName, GroupSpec) {
    fn decode(entry: proto::NamedSpec) -> Decoded<Self> {
        let name = GroupName::decode(entry.name)?;
        let in_group = |why| ApiError::invalid(format!("group {name:?}: {why}"));
        let spec = decode(entry.spec).map_err(in_group)?;
        Ok((name, spec))
    }

    fn encode(self) -> proto::NamedSpec {
        let (name, spec) = (self.0.encode(), self.1.encode());
        proto::NamedSpec { name, spec }
    }
}

impl Convert<proto::ListGroupsRequest> for ListGroups {
    fn decode(request: proto::ListGroupsRequest) -> Decoded<Self> {
        let after = decode(request.after)?;
        let limit = match request.limit {
            0 => PAGE_MAX,
            limit => limit.min(PAGE_MAX),
        };
        Ok(Self {
            freshness: decode(request.freshness)?,
            prefix: prefix(request.prefix)?,
            after,
            limit,
        })
    }

    fn encode(self) -> proto::ListGroupsRequest {
        proto::ListGroupsRequest {
            freshness: self.freshness.encode(),
            prefix: self.prefix,
            after: self.after.encode(),
            limit: self.limit,
        }
    }
}

impl Convert<bool> for TransferMode {
    fn decode(force: bool) -> Decoded<Self> {
        Ok(if force { Self::Force } else { Self::Handover })
    }

    fn encode(self) -> bool {
        self == Self::Force
    }
}

impl Convert<proto::RebalanceRequest> for Rebalance {
    fn decode(request: proto::RebalanceRequest) -> Decoded<Self> {
        Ok(Self {
            mutation: decode(request.mutation)?,
            prefix: prefix(request.prefix)?,
            moves_max: request.moves_max,
        })
    }

    fn encode(self) -> proto::RebalanceRequest {
        proto::RebalanceRequest {
            mutation: self.mutation.encode(),
            prefix: self.prefix,
            moves_max: self.moves_max,
        }
    }
}

impl Convert<proto::ListNodesRequest> for Freshness {
    fn decode(request: proto::ListNodesRequest) -> Decoded<Self> {
        decode(request.freshness)
    }

    fn encode(self) -> proto::ListNodesRequest {
        let freshness = self.encode();
        proto::ListNodesRequest { freshness }
    }
}
