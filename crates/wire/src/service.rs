//! The server's side: serves an [`Api`] over gRPC.

use std::sync::Arc;
use std::time::Duration;

use quorate_types::{Principal, TraceId};
use tokio_stream::StreamExt;
use tonic::codec::CompressionEncoding;
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};

use crate::api::{self, Api, ApiError, ApiStream, Caller, MESSAGE_BYTES_MAX, NODE_DOWN_BYTES_MAX};
use crate::convert::{error_of, status_of};
use crate::proto;
use crate::proto::quorate_server::{Quorate, QuorateServer};

/// The routes of the API. [`into_axum_router`](Routes::into_axum_router) turns them into an axum
/// router.
///
/// An outer layer can put a [`Principal`] into a request's extensions; otherwise the caller is
/// `anonymous`.
pub fn routes(api: Arc<dyn Api>) -> Routes {
    let server = QuorateServer::new(Service { api });
    Routes::new(
        server
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .accept_compressed(CompressionEncoding::Gzip)
            .max_encoding_message_size(NODE_DOWN_BYTES_MAX),
    )
}

struct Service {
    api: Arc<dyn Api>,
}

fn caller<T>(request: &Request<T>) -> Caller {
    let text = |key: &str| {
        request
            .metadata()
            .get(key)
            .and_then(|value| value.to_str().ok())
    };
    let principal = request.extensions().get::<Principal>().cloned();
    Caller {
        principal: principal
            .unwrap_or_else(|| Principal::new("anonymous").expect("it is a valid name")),
        trace: text("traceparent").and_then(trace).unwrap_or_default(),
        timeout: text("grpc-timeout").and_then(grpc_timeout),
    }
}

/// The trace id in a W3C `traceparent`: `version-trace-parent-flags`.
fn trace(traceparent: &str) -> Option<TraceId> {
    let id = traceparent.split('-').nth(1)?;
    if id.len() != 32 {
        return None;
    }
    u128::from_str_radix(id, 16).ok().map(TraceId)
}

/// A gRPC timeout: up to eight digits and a unit.
#[must_use]
pub fn grpc_timeout(text: &str) -> Option<Duration> {
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(count * 3_600)),
        "M" => Some(Duration::from_secs(count * 60)),
        "S" => Some(Duration::from_secs(count)),
        "m" => Some(Duration::from_millis(count)),
        "u" => Some(Duration::from_micros(count)),
        "n" => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

type Answer<T> = Result<Response<T>, Status>;
type Down<T> = std::pin::Pin<Box<dyn tokio_stream::Stream<Item = Result<T, Status>> + Send>>;

fn down<T: 'static, P: From<T> + 'static>(items: ApiStream<T>) -> Answer<Down<P>> {
    let items = items.map(|item| item.map(P::from).map_err(status_of));
    Ok(Response::new(Box::pin(items)))
}

/// One unary call: decode, ask, encode.
macro_rules! unary {
    ($self:ident, $request:ident, $method:ident) => {{
        let caller = caller(&$request);
        let request = $request.into_inner().try_into().map_err(status_of)?;
        let answer = $self
            .api
            .$method(caller, request)
            .await
            .map_err(status_of)?;
        Ok(Response::new(answer.into()))
    }};
}

#[tonic::async_trait]
impl Quorate for Service {
    type NodeStream = Down<proto::NodeDown>;
    type WatchRoutesStream = Down<proto::RouteUpdate>;
    type WatchGroupsStream = Down<proto::WatchItem>;

    async fn node(&self, request: Request<Streaming<proto::NodeUp>>) -> Answer<Self::NodeStream> {
        let caller = caller(&request);
        let up = request.into_inner().map(|message| match message {
            Ok(message) => api::NodeUp::try_from(message),
            Err(status) => Err(error_of(&status)),
        });
        down(
            self.api
                .session(caller, Box::pin(up))
                .await
                .map_err(status_of)?,
        )
    }

    async fn watch_groups(
        &self,
        request: Request<proto::WatchGroupsRequest>,
    ) -> Answer<Self::WatchGroupsStream> {
        let caller = caller(&request);
        let request = request.into_inner().try_into().map_err(status_of)?;
        down(
            self.api
                .watch_groups(caller, request)
                .await
                .map_err(status_of)?,
        )
    }

    async fn create_groups(
        &self,
        request: Request<proto::CreateGroupsRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, create_groups)
    }

    async fn update_group(
        &self,
        request: Request<proto::UpdateGroupRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, update_group)
    }

    async fn delete_group(
        &self,
        request: Request<proto::DeleteGroupRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, delete_group)
    }

    async fn get_group(
        &self,
        request: Request<proto::GetGroupRequest>,
    ) -> Answer<proto::GetGroupReply> {
        unary!(self, request, get_group)
    }

    async fn list_groups(
        &self,
        request: Request<proto::ListGroupsRequest>,
    ) -> Answer<proto::ListGroupsReply> {
        unary!(self, request, list_groups)
    }

    async fn explain_group(
        &self,
        request: Request<proto::ExplainGroupRequest>,
    ) -> Answer<proto::ExplainGroupReply> {
        unary!(self, request, explain_group)
    }

    async fn transfer_group(
        &self,
        request: Request<proto::TransferGroupRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, transfer_group)
    }

    async fn abort_transfer(
        &self,
        request: Request<proto::AbortTransferRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, abort_transfer)
    }

    async fn rebalance(
        &self,
        request: Request<proto::RebalanceRequest>,
    ) -> Answer<proto::RebalanceReply> {
        unary!(self, request, rebalance)
    }

    async fn list_nodes(
        &self,
        request: Request<proto::ListNodesRequest>,
    ) -> Answer<proto::ListNodesReply> {
        unary!(self, request, list_nodes)
    }

    async fn admit_node(
        &self,
        request: Request<proto::AdmitNodeRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, admit_node)
    }

    async fn revoke_session(
        &self,
        request: Request<proto::RevokeSessionRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, revoke_session)
    }

    async fn transfer_leader(
        &self,
        request: Request<proto::TransferLeaderRequest>,
    ) -> Answer<proto::TransferLeaderReply> {
        let caller = caller(&request);
        let request = request.into_inner().try_into().map_err(status_of)?;
        self.api
            .transfer_leader(caller, request)
            .await
            .map_err(status_of)?;
        Ok(Response::new(proto::TransferLeaderReply {}))
    }

    async fn change_members(
        &self,
        request: Request<proto::ChangeMembersRequest>,
    ) -> Answer<proto::ChangeMembersReply> {
        unary!(self, request, change_members)
    }

    async fn status(&self, request: Request<proto::StatusRequest>) -> Answer<proto::StatusReply> {
        let status = self.api.status(caller(&request)).await.map_err(status_of)?;
        Ok(Response::new(status.into()))
    }

    async fn list_warnings(
        &self,
        request: Request<proto::ListWarningsRequest>,
    ) -> Answer<proto::ListWarningsReply> {
        let warnings = self.api.list_warnings(caller(&request)).await;
        let warnings = warnings.map_err(status_of)?.into_iter().map(Into::into);
        Ok(Response::new(proto::ListWarningsReply {
            warnings: warnings.collect(),
        }))
    }

    async fn contract(
        &self,
        request: Request<proto::ContractRequest>,
    ) -> Answer<proto::ContractReply> {
        let contract = self
            .api
            .contract(caller(&request))
            .await
            .map_err(status_of)?;
        Ok(Response::new(contract.into()))
    }

    async fn change_access(
        &self,
        request: Request<proto::ChangeAccessRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, change_access)
    }

    async fn list_access(
        &self,
        request: Request<proto::ListAccessRequest>,
    ) -> Answer<proto::ListAccessReply> {
        unary!(self, request, list_access)
    }

    async fn list_changes(
        &self,
        request: Request<proto::ListChangesRequest>,
    ) -> Answer<proto::ListChangesReply> {
        unary!(self, request, list_changes)
    }

    async fn decide_change(
        &self,
        request: Request<proto::DecideChangeRequest>,
    ) -> Answer<proto::DecideChangeReply> {
        unary!(self, request, decide_change)
    }

    async fn prove_tenure(
        &self,
        request: Request<proto::ProveTenureRequest>,
    ) -> Answer<proto::ProveTenureReply> {
        unary!(self, request, prove_tenure)
    }

    async fn list_keys(
        &self,
        request: Request<proto::ListKeysRequest>,
    ) -> Answer<proto::ListKeysReply> {
        unary!(self, request, list_keys)
    }

    async fn list_key_history(
        &self,
        request: Request<proto::ListKeysRequest>,
    ) -> Answer<proto::ListKeyHistoryReply> {
        unary!(self, request, list_key_history)
    }

    async fn read_record(
        &self,
        request: Request<proto::ReadRecordRequest>,
    ) -> Answer<proto::ReadRecordReply> {
        unary!(self, request, read_record)
    }

    async fn prove_record(
        &self,
        request: Request<proto::ProveRecordRequest>,
    ) -> Answer<proto::ProveRecordReply> {
        unary!(self, request, prove_record)
    }

    async fn start_operation(
        &self,
        request: Request<proto::StartOperationRequest>,
    ) -> Answer<proto::StartOperationReply> {
        unary!(self, request, start_operation)
    }

    async fn list_operations(
        &self,
        request: Request<proto::ListOperationsRequest>,
    ) -> Answer<proto::ListOperationsReply> {
        unary!(self, request, list_operations)
    }

    async fn steer_operation(
        &self,
        request: Request<proto::SteerOperationRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, steer_operation)
    }

    async fn offer_steps(
        &self,
        request: Request<proto::OfferStepsRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, offer_steps)
    }

    async fn take_steps(
        &self,
        request: Request<proto::TakeStepsRequest>,
    ) -> Answer<proto::TakeStepsReply> {
        unary!(self, request, take_steps)
    }

    async fn report_step(
        &self,
        request: Request<proto::ReportStepRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, report_step)
    }

    async fn create_shards(
        &self,
        request: Request<proto::CreateShardsRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, create_shards)
    }

    async fn list_shards(
        &self,
        request: Request<proto::ListShardsRequest>,
    ) -> Answer<proto::ListShardsReply> {
        unary!(self, request, list_shards)
    }

    async fn steer_shards(
        &self,
        request: Request<proto::SteerShardsRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, steer_shards)
    }

    async fn host_shards(
        &self,
        request: Request<proto::HostShardsRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, host_shards)
    }

    async fn take_shards(
        &self,
        request: Request<proto::TakeShardsRequest>,
    ) -> Answer<proto::TakeShardsReply> {
        unary!(self, request, take_shards)
    }

    async fn finish_merge(
        &self,
        request: Request<proto::FinishMergeRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, finish_merge)
    }

    async fn host_replicas(
        &self,
        request: Request<proto::HostReplicasRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, host_replicas)
    }

    async fn report_replicas(
        &self,
        request: Request<proto::ReportReplicasRequest>,
    ) -> Answer<proto::ReportReplicasReply> {
        unary!(self, request, report_replicas)
    }

    async fn page_shards(
        &self,
        request: Request<proto::PageShardsRequest>,
    ) -> Answer<proto::PageShardsReply> {
        unary!(self, request, page_shards)
    }

    async fn list_blocked(
        &self,
        request: Request<proto::ListBlockedRequest>,
    ) -> Answer<proto::ListBlockedReply> {
        unary!(self, request, list_blocked)
    }

    async fn resize_set(
        &self,
        request: Request<proto::ResizeSetRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, resize_set)
    }

    async fn accept_loss(
        &self,
        request: Request<proto::AcceptLossRequest>,
    ) -> Answer<proto::RebalanceReply> {
        unary!(self, request, accept_loss)
    }

    async fn release_name(
        &self,
        request: Request<proto::ReleaseNameRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, release_name)
    }

    async fn get_overload(
        &self,
        request: Request<proto::GetOverloadRequest>,
    ) -> Answer<proto::GetOverloadReply> {
        unary!(self, request, get_overload)
    }

    async fn pin_mode(
        &self,
        request: Request<proto::PinModeRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, pin_mode)
    }

    async fn limit_rate(
        &self,
        request: Request<proto::LimitRateRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, limit_rate)
    }

    async fn list_divergences(
        &self,
        request: Request<proto::ListDivergencesRequest>,
    ) -> Answer<proto::ListDivergencesReply> {
        unary!(self, request, list_divergences)
    }

    async fn get_history(
        &self,
        request: Request<proto::GetHistoryRequest>,
    ) -> Answer<proto::GetHistoryReply> {
        unary!(self, request, get_history)
    }

    async fn report_lag(
        &self,
        request: Request<proto::ReportLagRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, report_lag)
    }

    async fn report_tail(
        &self,
        request: Request<proto::ReportTailRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, report_tail)
    }

    async fn steer_divergence(
        &self,
        request: Request<proto::SteerDivergenceRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, steer_divergence)
    }

    async fn start_paced_operation(
        &self,
        request: Request<proto::StartPacedOperationRequest>,
    ) -> Answer<proto::StartOperationReply> {
        unary!(self, request, start_paced_operation)
    }

    async fn describe_operations(
        &self,
        request: Request<proto::ListOperationsRequest>,
    ) -> Answer<proto::DescribeOperationsReply> {
        unary!(self, request, describe_operations)
    }

    async fn cancel_operation(
        &self,
        request: Request<proto::CancelOperationRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, cancel_operation)
    }

    async fn exclude_node(
        &self,
        request: Request<proto::ExcludeNodeRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, exclude_node)
    }

    async fn forget_agent(
        &self,
        request: Request<proto::ForgetAgentRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, forget_agent)
    }

    async fn list_set_agents(
        &self,
        request: Request<proto::ListSetAgentsRequest>,
    ) -> Answer<proto::ListSetAgentsReply> {
        unary!(self, request, list_set_agents)
    }

    async fn offer_agent(
        &self,
        request: Request<proto::OfferAgentRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, offer_agent)
    }

    async fn take_orders(
        &self,
        request: Request<proto::TakeStepsRequest>,
    ) -> Answer<proto::TakeOrdersReply> {
        unary!(self, request, take_orders)
    }

    async fn end_step(
        &self,
        request: Request<proto::EndStepRequest>,
    ) -> Answer<proto::MutationReply> {
        unary!(self, request, end_step)
    }

    async fn watch_routes(
        &self,
        request: Request<proto::WatchRoutesRequest>,
    ) -> Answer<Self::WatchRoutesStream> {
        let caller = caller(&request);
        let request = request.into_inner().try_into().map_err(status_of)?;
        let updates = self.api.watch_routes(caller, request).await;
        down(updates.map_err(status_of)?)
    }
}

/// The status for a request that was refused before it reached the API, such as an unknown path.
pub fn refusal(error: ApiError) -> Status {
    status_of(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_and_traces_are_read_as_their_formats_say() {
        assert_eq!(grpc_timeout("250m"), Some(Duration::from_millis(250)));
        assert_eq!(grpc_timeout("3S"), Some(Duration::from_secs(3)));
        assert_eq!(grpc_timeout("S"), None);
        assert_eq!(grpc_timeout(""), None);
        assert_eq!(grpc_timeout("999999999S"), None);
        assert_eq!(grpc_timeout("1é"), None);
        let id = "4bf92f3577b34da6a3ce929d0e0e4736";
        assert_eq!(
            trace(&format!("00-{id}-00f067aa0ba902b7-01")).map(|id| id.to_string()),
            Some(id.to_owned())
        );
        assert_eq!(trace("garbage"), None);
    }
}
