//! Calls around replica sets.

use quorate_types::{GroupName, NodeName, ReplicaReport, Revision, SessionKey};
use quorate_wire::ApiClient;
use quorate_wire::api::{
    AcceptLoss, BlockedList, Done, Freshness, HostReplicas, ListBlocked, Moving, PageShards,
    ReleaseName, ReportReplicas, RequestDone, ResizeSet, SetHealth, ShardPage,
};

use super::Client;
use crate::error::Error;

impl Client {
    /// The groups that stay without a leader for lack of data: the one with this name, or the
    /// shards of the set with this name. It also shows what [`accept_loss`](Self::accept_loss)
    /// would do.
    ///
    /// # Errors
    /// `Invalid`: there is no such group or set. `Retry`: no server answered in time.
    pub async fn blocked_groups(&self, name: &GroupName) -> Result<BlockedList, Error> {
        let request = ListBlocked::new(Freshness::default(), name.clone());
        self.read("list blocked groups", ApiClient::list_blocked, request)
            .await
    }

    /// Elects the contender with the newest remaining data in each blocked group. **Acknowledged
    /// writes may be lost.** `seen` is the revision of [`blocked_groups`](Self::blocked_groups).
    ///
    /// # Errors
    /// `Conflict`: none is blocked, or each has had a leader since. `Denied`: it needs the right to
    /// a forced transfer, or approvals. `Unknown`: it may have been applied.
    pub async fn accept_loss(&self, name: &GroupName, seen: Revision) -> Result<Moving, Error> {
        let what = format!("accept the loss in {name:?}");
        let request = |mutation| AcceptLoss::new(mutation, name.clone(), seen);
        self.change(&what, ApiClient::accept_loss, request).await
    }

    /// Adds a named node to a set with one shard, or removes it, so that the set has `replicas`.
    /// Its other spare hosts are drained in the same change.
    ///
    /// # Errors
    /// `Invalid`: the set would have another number of replicas, or too few to confirm a write.
    pub async fn resize_set(
        &self,
        set: &GroupName,
        node: &NodeName,
        is_added: bool,
        replicas: u32,
    ) -> Result<Done, Error> {
        let (what, set, node) = (format!("resize {set:?}"), set.clone(), node.clone());
        let request = |mutation| ResizeSet::new(mutation, set, node, is_added, replicas);
        self.change(&what, ApiClient::resize_set, request).await
    }

    /// Frees the name of a node and of its agent, so that another user can take it.
    ///
    /// # Errors
    /// `Invalid`: nobody owns it. `Denied`: the caller is no administrator.
    pub async fn release_name(&self, node: &NodeName) -> Result<Done, Error> {
        let what = format!("release the name {node:?}");
        let request = |mutation| ReleaseName::new(mutation, node.clone());
        self.change(&what, ApiClient::release_name, request).await
    }

    /// How many shards of each set are without a leader, short of replicas, or stuck.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn shard_health(&self) -> Result<Vec<SetHealth>, Error> {
        Ok(self.page(None, 0).await?.health)
    }

    /// Reads up to 1,000 shards of a set, from the first that begins at `from_slot` or later.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn page_shards(&self, set: &GroupName, from_slot: u32) -> Result<ShardPage, Error> {
        self.page(Some(set), from_slot).await
    }

    async fn page(&self, set: Option<&GroupName>, from_slot: u32) -> Result<ShardPage, Error> {
        let request = PageShards::new(Freshness::default(), set.cloned(), from_slot);
        self.read("list shards", ApiClient::page_shards, request)
            .await
    }

    // These two are harmless to repeat, so they are retried like reads.
    pub(crate) async fn host_replicas(&self, request: &HostReplicas) -> Result<Done, Error> {
        let what = format!("host shards of {:?}", request.set);
        self.read(&what, ApiClient::host_replicas, request.clone())
            .await
    }

    pub(crate) async fn report_replicas(
        &self,
        session: SessionKey,
        reports: &[ReplicaReport],
    ) -> Result<RequestDone, Error> {
        let request = ReportReplicas::new(session, reports.to_vec());
        self.read("report about shards", ApiClient::report_replicas, request)
            .await
    }
}
