//! Calls about shards.

use std::collections::BTreeMap;

use quorate_types::{GroupName, Revision, SessionKey, ShardOrder, ShardSpec};
use quorate_wire::ApiClient;
use quorate_wire::api::{
    CreateShards, Done, FinishMerge, HostShards, ListShards, ShardList, ShardNews, ShardView,
    SteerShards, TakeShards,
};

use super::Client;
use crate::error::{Error, ErrorKind};

impl Client {
    /// Creates a set of shards, each with a group named `SET/NUMBER`.
    ///
    /// # Errors
    /// `Conflict`: the set exists already. `Invalid`: the spec is out of bounds. `Unknown`: it may
    /// have been created.
    pub async fn create_shards(
        &self,
        set: &GroupName,
        count: u32,
        spec: ShardSpec,
    ) -> Result<Done, Error> {
        let what = format!("create {count} shards {set:?}");
        let request = |mutation| CreateShards {
            mutation,
            set: set.clone(),
            count,
            spec,
        };
        self.change(&what, ApiClient::create_shards, request).await
    }

    /// Reads the sets and the nodes that host shards; with a set, also its shards. A large set is
    /// read in pages, which may be of different revisions.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn list_shards(&self, set: Option<&GroupName>) -> Result<ShardList, Error> {
        let at_once = |set: Option<&GroupName>| {
            let request = ListShards {
                set: set.cloned(),
                ..ListShards::default()
            };
            self.read("list shards", ApiClient::list_shards, request)
        };
        let Some(set) = set else {
            return at_once(None).await;
        };
        let mut page = self.page_shards(set, 0).await?;
        if page.next_slot.is_none() {
            // One page is read again, with its sets and nodes.
            return at_once(Some(set)).await;
        }
        let mut list = match at_once(None).await {
            // The caller may view only this set.
            Err(error) if *error.kind() == ErrorKind::Denied => return at_once(Some(set)).await,
            list => list?,
        };
        loop {
            list.shards.append(&mut page.shards);
            match page.next_slot {
                Some(slot) => page = self.page_shards(set, slot).await?,
                None => return Ok(list),
            }
        }
    }

    /// What an order would move, in [`ShardList::moves`].
    ///
    /// # Errors
    /// Those of [`steer_shards`](Self::steer_shards).
    pub async fn preview_shards(&self, order: &ShardOrder) -> Result<ShardList, Error> {
        let request = ListShards {
            preview: Some(order.clone()),
            ..ListShards::default()
        };
        self.read("steer shards", ApiClient::list_shards, request)
            .await
    }

    /// Reads one shard; none if there is no such shard.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn get_shard(&self, shard: &GroupName) -> Result<Option<ShardView>, Error> {
        let request = ListShards {
            shard: Some(shard.clone()),
            ..ListShards::default()
        };
        let list = self.read("get a shard", ApiClient::list_shards, request);
        Ok(list.await?.shards.into_iter().next())
    }

    /// Moves, splits, merges or deletes shards.
    ///
    /// # Errors
    /// `Invalid`: there is no such shard, set or node. `Conflict`: it is not possible now. `Unknown`:
    /// it may have been applied.
    pub async fn steer_shards(&self, order: ShardOrder) -> Result<Done, Error> {
        let request = |mutation| SteerShards { mutation, order };
        self.change("change shards", ApiClient::steer_shards, request)
            .await
    }

    pub(crate) async fn host_shards(
        &self,
        session: SessionKey,
        set: &GroupName,
        loads: &BTreeMap<GroupName, u32>,
    ) -> Result<Done, Error> {
        let what = format!("host shards of {set:?}");
        let request = |mutation| HostShards {
            mutation,
            session,
            set: set.clone(),
            loads: loads.clone(),
        };
        self.change(&what, ApiClient::host_shards, request).await
    }

    pub(crate) async fn take_shards(
        &self,
        session: SessionKey,
        known: Revision,
    ) -> Result<ShardNews, Error> {
        let (what, request) = ("take shards", TakeShards { session, known });
        self.read(what, ApiClient::take_shards, request).await
    }

    pub(crate) async fn finish_merge(
        &self,
        session: SessionKey,
        shard: &GroupName,
    ) -> Result<Done, Error> {
        let what = format!("finish the merge of shard {shard:?}");
        let request = |mutation| FinishMerge {
            mutation,
            session,
            shard: shard.clone(),
        };
        self.change(&what, ApiClient::finish_merge, request).await
    }
}
