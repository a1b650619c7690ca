//! Calls around replica sets.

use quorate_types::{GroupName, NodeName, ReplicaReport, Revision, SessionKey};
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
        self.read("list blocked groups", |api, timeout| {
            let request = ListBlocked::new(Freshness::default(), name.clone());
            async move { api.list_blocked(request, timeout).await }
        })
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
        self.change(&what, |api, mutation, timeout| {
            let request = AcceptLoss::new(mutation, name.clone(), seen);
            async move { api.accept_loss(request, timeout).await }
        })
        .await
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
        self.change(&format!("resize {set:?}"), |api, mutation, timeout| {
            let request = ResizeSet::new(mutation, set.clone(), node.clone(), is_added, replicas);
            async move { api.resize_set(request, timeout).await }
        })
        .await
    }

    /// Frees the name of a node and of its agent, so that another user can take it.
    ///
    /// # Errors
    /// `Invalid`: nobody owns it. `Denied`: the caller is no administrator.
    pub async fn release_name(&self, node: &NodeName) -> Result<Done, Error> {
        let what = format!("release the name {node:?}");
        self.change(&what, |api, mutation, timeout| {
            let request = ReleaseName::new(mutation, node.clone());
            async move { api.release_name(request, timeout).await }
        })
        .await
    }

    /// How many shards of each set are without a leader, short of replicas, or stuck.
    ///
    /// # Errors
    /// `Retry`: no server answered in time. `Invalid`: the server is older than 0.3.0.
    pub async fn shard_health(&self) -> Result<Vec<SetHealth>, Error> {
        Ok(self.page(None, 0).await?.health)
    }

    /// Reads up to 1,000 shards of a set, from the first that begins at `from_slot` or later.
    ///
    /// # Errors
    /// `Retry`: no server answered in time. `Invalid`: the server is older than 0.3.0.
    pub async fn page_shards(&self, set: &GroupName, from_slot: u32) -> Result<ShardPage, Error> {
        self.page(Some(set), from_slot).await
    }

    async fn page(&self, set: Option<&GroupName>, from_slot: u32) -> Result<ShardPage, Error> {
        self.read("list shards", |api, timeout| {
            let request = PageShards::new(Freshness::default(), set.cloned(), from_slot);
            async move { api.page_shards(request, timeout).await }
        })
        .await
    }

    // These two are harmless to repeat, so they are retried like reads.
    pub(crate) async fn host_replicas(&self, request: &HostReplicas) -> Result<Done, Error> {
        let what = format!("host shards of {:?}", request.set);
        self.read(&what, |api, timeout| {
            let request = request.clone();
            async move { api.host_replicas(request, timeout).await }
        })
        .await
    }

    pub(crate) async fn report_replicas(
        &self,
        session: SessionKey,
        reports: &[ReplicaReport],
    ) -> Result<RequestDone, Error> {
        self.read("report about shards", |api, timeout| {
            let request = ReportReplicas::new(session, reports.to_vec());
            async move { api.report_replicas(request, timeout).await }
        })
        .await
    }
}
