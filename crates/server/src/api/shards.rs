//! Shards: creating and moving them, and what their hosts ask for.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_coord::{Command, Shard, State};
use quorate_types::{GroupName, LogIndex, NodeName, ReplicaStatus, Revision};
use quorate_wire::api::{
    ApiError, CreateShards, Done, FinishMerge, HostShards, ListShards, Mutation, PAGE_MAX,
    PageShards, ReplicaView, SetHealth, ShardHostView, ShardList, ShardNews, ShardPage,
    ShardSetView, ShardView, SteerShards, TakeShards,
};

use super::{Caller, NativeApi, PAGE_BYTES, refusal};
use crate::access::may_view;

/// How long the answer to an order waits for its placement.
const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn view(state: &State, name: &GroupName, shard: &Shard) -> ShardView {
    let replica = |replica| ReplicaView {
        status: state.shard_reader().replica_status(name, replica),
        node: replica.node.clone(),
    };
    ShardView {
        shard: name.clone(),
        slots: shard.slots,
        load: shard.load,
        replicas: shard.replicas.iter().map(replica).collect(),
        waits_for: state.shard_reader().shard_waits_for(name, shard),
    }
}

pub(super) fn may_view_set(state: &State, caller: &Caller, set: &GroupName) -> bool {
    may_view(state, &caller.principal, &format!("{set}/"))
}

/// The sets that the caller may see and their nodes, counted in one walk over all shards.
pub(super) fn overview(state: &State, caller: &Caller) -> (Vec<ShardSetView>, Vec<ShardHostView>) {
    let is_visible = |set: &GroupName| may_view_set(state, caller, set);
    let sets = state
        .shards()
        .sets()
        .filter(|it| is_visible(it.0))
        .map(|(name, _)| {
            let view = ShardSetView {
                set: name.clone(),
                spec: (state.shards().labelled_spec(name)).expect("it was just listed"),
                shards: 0,
                moving: 0,
                unled: 0,
            };
            (name, view)
        });
    let hosts = state
        .shards()
        .hosts()
        .filter(|it| it.1.sets.iter().any(is_visible))
        .map(|(name, host)| {
            let view = ShardHostView {
                node: name.clone(),
                labels: host.labels.clone(),
                weight: host.weight,
                replicas: 0,
                leads: 0,
                load: 0,
                is_away: host.away_since.is_some(),
                is_drained: host.is_drained,
            };
            (name, view)
        });
    let mut sets: BTreeMap<&GroupName, ShardSetView> = sets.collect();
    let mut hosts: BTreeMap<&NodeName, ShardHostView> = hosts.collect();
    for (name, shard) in state.shard_reader().iter() {
        let Some(set) = sets.get_mut(&shard.set) else {
            continue;
        };
        set.shards += 1;
        set.moving += u32::from(shard.is_moving() || state.shards().awaits_placement(&shard.set));
        let mut is_led = false;
        for replica in &shard.replicas {
            let status = state.shard_reader().replica_status(name, replica);
            let leads = status == ReplicaStatus::Leads;
            is_led |= leads;
            let Some(host) = hosts.get_mut(&replica.node) else {
                continue;
            };
            host.leads += u32::from(leads);
            host.replicas += 1;
            if replica.is_wanted() {
                host.load += u64::from(shard.load);
            }
        }
        set.unled += u32::from(!is_led);
    }
    (sets.into_values().collect(), hosts.into_values().collect())
}

impl NativeApi {
    /// Checks that an [`overview`] fits in memory.
    pub(super) fn check_overview(&self, caller: &Caller, state: &State) -> Result<(), ApiError> {
        let sets = state.shards().sets().map(|it| (Some(it), None));
        self.check_answer(
            caller,
            sets.chain(state.shards().hosts().map(|it| (None, Some(it)))),
        )
    }

    /// Commits an order and waits briefly for the planner, so that the caller's next read shows the
    /// moves. If that takes longer, reads show the whole set as moving meanwhile.
    async fn order_shards(
        &self,
        caller: &Caller,
        mutation: Mutation,
        command: Command,
    ) -> Result<Done, ApiError> {
        let done = self.done(caller, mutation, command).await?;
        let placed = async {
            let mut revision = done.revision;
            loop {
                let version = self
                    .replica
                    .publisher
                    .reached(LogIndex::ZERO, revision)
                    .await;
                let state = &version.state;
                if state.revision() < revision
                    || !state
                        .shards()
                        .sets()
                        .any(|(set, _)| state.shards().awaits_placement(set))
                {
                    return;
                }
                revision = state.revision().next();
            }
        };
        let _ = tokio::time::timeout(PLACEMENT_TIMEOUT, placed).await;
        Ok(done)
    }

    pub(super) async fn create_shards(
        &self,
        caller: &Caller,
        request: CreateShards,
    ) -> Result<Done, ApiError> {
        let command = Command::CreateShards {
            set: request.set,
            count: request.count,
            spec: request.spec,
        };
        self.order_shards(caller, request.mutation, command).await
    }

    pub(super) async fn list_shards(
        &self,
        caller: &Caller,
        request: ListShards,
    ) -> Result<ShardList, ApiError> {
        let set = request.set.as_ref().map(|it| format!("{it}/"));
        let on = request
            .shard
            .as_ref()
            .map(GroupName::as_str)
            .or(set.as_deref());
        let version = self.view(caller, request.freshness, on).await?;
        let state = &version.state;
        if let Some(name) = &request.shard {
            let shard = state.shard_reader().shard(name);
            return Ok(ShardList {
                revision: state.revision(),
                shards: shard.map(|it| view(state, name, it)).into_iter().collect(),
                ..ShardList::default()
            });
        }
        let _permit = self.admit_list(caller).await?;
        self.check_overview(caller, state)?;
        let (sets, hosts) = overview(state, caller);
        let mut shards = Vec::new();
        if let Some(set) = &request.set {
            let all = state
                .shard_reader()
                .iter()
                .filter(|(_, shard)| shard.set == *set);
            shards.extend(all.map(|(name, shard)| view(state, name, shard)));
            shards.sort_by_key(|shard| shard.slots.from);
        }
        let mut preview = match &request.preview {
            Some(order) => {
                let allowed = state.policy().allow_preview(&caller.principal, order);
                allowed.map_err(|rejection| refusal::of_rejection(&rejection))?;
                let preview = state.shard_reader().preview_shards(order);
                preview.map_err(|rejection| refusal::of_rejection(&rejection))?
            }
            None => Default::default(),
        };
        preview
            .moves
            .retain(|it| may_view(state, &caller.principal, it.shard.as_str()));
        let effects: Vec<_> = preview.effect.into_iter().chain(preview.losses).collect();
        Ok(ShardList {
            revision: state.revision(),
            sets,
            hosts,
            shards,
            moves: preview.moves,
            effect: (!effects.is_empty()).then(|| effects.join("; ")),
        })
    }

    pub(super) async fn page_shards(
        &self,
        caller: &Caller,
        request: PageShards,
    ) -> Result<ShardPage, ApiError> {
        let on = request.set.as_ref().map(|it| format!("{it}/"));
        let version = self.view(caller, request.freshness, on.as_deref()).await?;
        let state = &version.state;
        let _permit = self.admit_list(caller).await?;
        let mut page = ShardPage::new(state.revision(), Vec::new(), None, Vec::new());
        let Some(set) = &request.set else {
            for (set, it) in state
                .shard_reader()
                .shard_health(version.cluster_time_now())
            {
                let health =
                    SetHealth::new(set.clone(), it.leaderless, it.under_replicated, it.stuck);
                page.health
                    .extend(may_view_set(state, caller, set).then_some(health));
            }
            return Ok(page);
        };
        let is_asked = |it: &Shard| it.set == *set && it.slots.from >= request.from_slot;
        let mut shards: Vec<_> = state
            .shard_reader()
            .iter()
            .filter(|(_, it)| is_asked(it))
            .collect();
        shards.sort_by_key(|(_, shard)| shard.slots.from);
        let mut bytes = 0;
        for (name, shard) in shards {
            if bytes >= PAGE_BYTES || page.shards.len() == PAGE_MAX as usize {
                page.next_slot = Some(shard.slots.from);
                break;
            }
            let view = view(state, name, shard);
            let nodes = view.replicas.iter().map(|it| it.node.as_str().len() + 8);
            bytes += name.as_str().len() + nodes.sum::<usize>();
            bytes += view.waits_for.as_ref().map_or(0, String::len);
            page.shards.push(view);
        }
        Ok(page)
    }

    pub(super) async fn steer_shards(
        &self,
        caller: &Caller,
        request: SteerShards,
    ) -> Result<Done, ApiError> {
        let command = Command::SteerShards {
            order: request.order,
        };
        self.order_shards(caller, request.mutation, command).await
    }

    pub(super) async fn host_shards(
        &self,
        caller: &Caller,
        request: HostShards,
    ) -> Result<Done, ApiError> {
        let command = Command::HostShards {
            session: request.session,
            set: request.set,
            loads: request.loads.into_iter().collect(),
        };
        self.done(caller, request.mutation, command).await
    }

    pub(super) async fn take_shards(
        &self,
        caller: &Caller,
        request: TakeShards,
    ) -> Result<ShardNews, ApiError> {
        let (session, known) = (request.session, request.known);
        let mut version = self
            .after(caller, session, known, |state| state.shards().changed_at())
            .await?;
        let is_live = version
            .state
            .session(session.id)
            .is_some_and(|it| it.key == session);
        if !is_live || known == Revision::ZERO || version.state.shards().changed_at() > known {
            // Nodes delete data by this answer, and give up on an error. A lagging server may not
            // know the session yet, or a shard that another server has already assigned.
            version = self.replica.latest(&caller.context).await?;
        }
        let state = &version.state;
        crate::access::allow_waiter(state, &caller.principal, session)?;
        let assigned = state
            .shard_reader()
            .shards_for(session, known)
            .map_err(|rejection| refusal::of_rejection(&rejection))?;
        Ok(ShardNews {
            hosted: assigned.hosted,
            others: assigned.others,
            count: assigned.count,
            revision: assigned.revision,
        })
    }

    pub(super) async fn finish_merge(
        &self,
        caller: &Caller,
        request: FinishMerge,
    ) -> Result<Done, ApiError> {
        let command = Command::ShardMerged {
            session: request.session,
            shard: request.shard,
        };
        self.done(caller, request.mutation, command).await
    }
}
