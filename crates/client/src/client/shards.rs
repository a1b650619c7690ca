//! Calls about shards.

use std::collections::BTreeMap;

use quorate_types::{GroupName, Revision, SessionKey, ShardOrder, ShardSpec};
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
        self.change(&what, |api, mutation, timeout| {
            let request = CreateShards {
                mutation,
                set: set.clone(),
                count,
                spec: spec.clone(),
            };
            async move { api.create_shards(request, timeout).await }
        })
        .await
    }

    /// Reads the sets and the nodes that host shards; with a set, also its shards. A large set is
    /// read in pages, which may be of different revisions.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn list_shards(&self, set: Option<&GroupName>) -> Result<ShardList, Error> {
        let at_once = |set: Option<&GroupName>| {
            let set = set.cloned();
            self.ask_for_shards("list shards", move |request| request.set.clone_from(&set))
        };
        let Some(set) = set else {
            return at_once(None).await;
        };
        let mut page = match self.page_shards(set, 0).await {
            Ok(page) if page.next_slot.is_some() => page,
            // One page is read again, with its sets and nodes. A server of 0.2.0 has no pages.
            Ok(_) => return at_once(Some(set)).await,
            Err(error) if *error.kind() == ErrorKind::Invalid => return at_once(Some(set)).await,
            Err(error) => return Err(error),
        };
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
        self.ask_for_shards("steer shards", |request| {
            request.preview = Some(order.clone());
        })
        .await
    }

    /// Reads one shard; none if there is no such shard.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn get_shard(&self, shard: &GroupName) -> Result<Option<ShardView>, Error> {
        let list = self.ask_for_shards("get a shard", |request| {
            request.shard = Some(shard.clone());
        });
        Ok(list.await?.shards.into_iter().next())
    }

    async fn ask_for_shards(
        &self,
        what: &str,
        for_what: impl Fn(&mut ListShards) + Sync,
    ) -> Result<ShardList, Error> {
        self.read(what, |api, timeout| {
            let mut request = ListShards::default();
            for_what(&mut request);
            async move { api.list_shards(request, timeout).await }
        })
        .await
    }

    /// Moves, splits, merges or deletes shards.
    ///
    /// # Errors
    /// `Invalid`: there is no such shard, set or node. `Conflict`: it is not possible now. `Unknown`:
    /// it may have been applied.
    pub async fn steer_shards(&self, order: ShardOrder) -> Result<Done, Error> {
        self.change("change shards", |api, mutation, timeout| {
            let request = SteerShards {
                mutation,
                order: order.clone(),
            };
            async move { api.steer_shards(request, timeout).await }
        })
        .await
    }

    pub(crate) async fn host_shards(
        &self,
        session: SessionKey,
        set: &GroupName,
        loads: &BTreeMap<GroupName, u32>,
    ) -> Result<Done, Error> {
        let what = format!("host shards of {set:?}");
        self.change(&what, |api, mutation, timeout| {
            let request = HostShards {
                mutation,
                session,
                set: set.clone(),
                loads: loads.clone(),
            };
            async move { api.host_shards(request, timeout).await }
        })
        .await
    }

    pub(crate) async fn take_shards(
        &self,
        session: SessionKey,
        known: Revision,
    ) -> Result<ShardNews, Error> {
        self.read("take shards", |api, timeout| async move {
            api.take_shards(TakeShards { session, known }, timeout)
                .await
        })
        .await
    }

    pub(crate) async fn finish_merge(
        &self,
        session: SessionKey,
        shard: &GroupName,
    ) -> Result<Done, Error> {
        let what = format!("finish the merge of shard {shard:?}");
        self.change(&what, |api, mutation, timeout| {
            let request = FinishMerge {
                mutation,
                session,
                shard: shard.clone(),
            };
            async move { api.finish_merge(request, timeout).await }
        })
        .await
    }
}
