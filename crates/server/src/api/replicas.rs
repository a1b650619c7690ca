//! Replica sets: the nodes' offers and reports, and accepting a loss.

use quorate_coord::{Command, NameCommand, Reply, RequestKey, ShardCommand};
use quorate_types::Action;
use quorate_wire::api::{
    AcceptLoss, ApiError, BlockedGroup, BlockedList, CONTRACT, Done, HostReplicas, ListBlocked,
    Moving, ReleaseName, ReportReplicas, RequestDone,
};

use super::{Caller, NativeApi, convert, explain, refusal};

impl NativeApi {
    /// Proposes a command that is harmless to repeat, so it takes no place among the request ids.
    async fn repeatable(
        &self,
        caller: &Caller,
        command: ShardCommand,
    ) -> Result<RequestDone, ApiError> {
        let command = Command::Shards(command);
        let proposed = self.propose(caller, RequestKey::Unkeyed, CONTRACT, command);
        convert::request_done(proposed.await?.0)
    }

    pub(super) async fn host_replicas(
        &self,
        caller: &Caller,
        request: HostReplicas,
    ) -> Result<Done, ApiError> {
        let command = ShardCommand::HostReplicas {
            session: request.session,
            set: request.set,
            stored: request.stored,
        };
        let revision = self.repeatable(caller, command).await?.revision;
        Ok(Done { revision })
    }

    pub(super) async fn report_replicas(
        &self,
        caller: &Caller,
        request: ReportReplicas,
    ) -> Result<RequestDone, ApiError> {
        let command = ShardCommand::Report {
            session: request.session,
            reports: request.reports,
        };
        self.repeatable(caller, command).await
    }

    pub(super) async fn list_blocked(
        &self,
        caller: &Caller,
        request: ListBlocked,
    ) -> Result<BlockedList, ApiError> {
        let version = self.view(caller, request.freshness, None).await?;
        let on = version.state.policy().scope_of(&request.name);
        crate::access::allow(&version.state, &caller.principal, Action::View, Some(&on))?;
        let blocked = version.state.group_reader().blocked_groups(&request.name);
        let blocked = blocked.map_err(|rejection| refusal::of_rejection(&rejection))?;
        let groups = blocked.into_iter().map(|it| {
            let (survivor, position) = it.survivor.unzip();
            let mut reason = explain::poll_block(&it.block);
            if let Some(node) = it.awaited {
                reason +=
                    &format!("; {node} is alive and may have newer data: let it lead, or stop it");
            }
            BlockedGroup::new(it.group, reason, survivor, position.unwrap_or_default())
        });
        Ok(BlockedList::new(version.state.revision(), groups.collect()))
    }

    pub(super) async fn accept_loss(
        &self,
        caller: &Caller,
        request: AcceptLoss,
    ) -> Result<Moving, ApiError> {
        let command = Command::Shards(ShardCommand::AcceptLoss {
            name: request.name,
            seen: request.seen,
        });
        match self.change(caller, request.mutation, command).await? {
            Reply::Moving { revision, moves } => Ok(Moving { revision, moves }),
            reply => Err(convert::unexpected(&reply)),
        }
    }

    pub(super) async fn release_name(
        &self,
        caller: &Caller,
        request: ReleaseName,
    ) -> Result<Done, ApiError> {
        let command = Command::Names(NameCommand::Release { node: request.node });
        self.done(caller, request.mutation, command).await
    }
}
