//! Shards, databases, operations, approvals and divergences.

use std::collections::BTreeMap;

use quorate_coord::Shard;
use quorate_types::{Divergence, GroupName, NodeName, OperationNumber, ReplicaStatus};
use quorate_wire::api::{
    ApiError, ApiErrorKind, ListChanges, ListDivergences, ListOperations, ReplicaLag, ReplicaView,
    ShardView, Warning,
};
use serde::Serialize;

use super::commands::Commands;
use super::{Answer, Ask, LOCAL, Page};
use crate::api::shards;

#[derive(Serialize)]
pub(super) struct SetRow {
    name: GroupName,
    shards: u32,
    replicas: u32,
    moving: u32,
    stuck: u32,
    leaderless: u32,
    under_replicated: u32,
}

#[derive(Serialize)]
struct HostRow {
    node: NodeName,
    zone: Option<String>,
    is_away: bool,
    is_drained: bool,
}

#[derive(Serialize)]
pub(super) struct SetPage {
    #[serde(flatten)]
    page: Page<ShardView>,
    hosts: Vec<HostRow>,
    commands: Commands,
}

#[derive(Serialize)]
pub(super) struct DatabaseRow {
    set: GroupName,
    shard: GroupName,
    replicas: Vec<ReplicaView>,
    reported: Option<Vec<ReplicaLag>>,
    /// The problems of the set, and of its nodes.
    warnings: Vec<Warning>,
    commands: Commands,
}

/// An item of the native API, with the commands that the servers would accept for it.
#[derive(Serialize)]
pub(super) struct Offering<T> {
    #[serde(flatten)]
    item: T,
    commands: Commands,
}

#[derive(Serialize)]
struct OperationPage<Operation, Step> {
    #[serde(flatten)]
    steps: Page<Step>,
    operation: Operation,
    commands: Commands,
}

impl Ask {
    /// The shards after the cursor, by name. The state has them in the order of their creation.
    fn later_shards(
        &self,
        is_wanted: impl Fn(&Shard) -> bool,
    ) -> impl Iterator<Item = (&GroupName, &Shard)> {
        let all = self.version.state.shard_reader().iter();
        BTreeMap::from_iter(
            all.filter(|(name, it)| is_wanted(it) && *name.as_str() > *self.query.after),
        )
        .into_iter()
    }

    pub(super) fn sets(&self) -> Answer<Page<SetRow>> {
        let state = &self.version.state;
        self.api.check_overview(&self.caller, state)?;
        let health: BTreeMap<_, _> = state
            .shard_reader()
            .shard_health(self.version.cluster_time_now())
            .collect();
        let sets = shards::overview(state, &self.caller).0.into_iter();
        Ok(self.page(
            sets.filter(|it| *it.set.as_str() > *self.query.after)
                .map(|it| {
                    let health = health.get(&it.set).copied().unwrap_or_default();
                    let row = SetRow {
                        name: it.set.clone(),
                        shards: it.shards,
                        replicas: it.spec.replicas,
                        moving: it.moving,
                        stuck: health.stuck,
                        leaderless: health.leaderless,
                        under_replicated: health.under_replicated,
                    };
                    (it.set, row)
                }),
        ))
    }

    pub(super) fn shards(&self) -> Answer<SetPage> {
        let (state, set) = (&self.version.state, self.name(GroupName::new)?);
        self.allow(&format!("{set}/"))?;
        let Some((_, stored)) = state.shards().sets().find(|it| *it.0 == set) else {
            let message = format!("set {set:?} does not exist");
            return Err(ApiError::new(ApiErrorKind::UnknownGroup, message));
        };
        let spec = &stored.spec;
        let label = spec.spread.as_deref().unwrap_or("zone");
        let hosts = state.shards().hosts().filter(|it| it.1.sets.contains(&set));
        let hosts = hosts.map(|(node, it)| HostRow {
            node: node.clone(),
            zone: it.labels.get(label).cloned(),
            is_away: it.away_since.is_some(),
            is_drained: it.is_drained,
        });
        let found = self.later_shards(|it| it.set == set);
        let views = found
            .map(|(name, it)| (name, shards::view(state, name, it)))
            .filter(|(_, it)| {
                let count = |status| it.replicas.iter().filter(|it| it.status == status).count();
                let is_whole =
                    it.replicas.len() == spec.replicas as usize && it.waits_for.is_none();
                !(self.query.troubled
                    && is_whole
                    && count(ReplicaStatus::Leads) == 1
                    && count(ReplicaStatus::Ready) + 1 == it.replicas.len())
            });
        Ok(SetPage {
            page: self.page(views),
            hosts: hosts.collect(),
            commands: self.set_commands(&set),
        })
    }

    pub(super) fn databases(&self) -> Page<DatabaseRow> {
        let state = &self.version.state;
        let problems = (self.api.problems).list(&self.version, Some(&self.caller.principal));
        let firsts = self.later_shards(|it| it.slots.from == 0);
        self.page(firsts.filter_map(|(name, shard)| {
            let reported = self.api.problems.reports.of(name);
            let is_database = reported.is_some() || state.shards().is_database(state.group(name)?);
            let replicas = shards::view(state, name, shard).replicas;
            (is_database && shards::may_view_set(state, &self.caller, &shard.set)).then(|| {
                let is_paused = state
                    .group(name)
                    .is_some_and(|group| state.shards().options_of(group).is_paused);
                let switch = (!is_paused && self.can_hand_over(name)).then_some("redis switch");
                let nodes = replicas.iter().map(|it| format!("node {}", it.node));
                let subjects = Vec::from_iter(nodes.chain([format!("set {}", shard.set)]));
                let own = (problems.warnings.iter()).filter(|it| subjects.contains(&it.subject));
                let row = DatabaseRow {
                    set: shard.set.clone(),
                    shard: name.clone(),
                    replicas,
                    reported,
                    warnings: own.cloned().collect(),
                    commands: ["redis status"].into_iter().chain(switch).collect(),
                };
                (name, row)
            })
        }))
    }

    /// A page of numbered items, the newest first.
    fn newest_first<T: Serialize>(
        &self,
        mut items: Vec<T>,
        number: impl Fn(&T) -> u64,
        commands: impl Fn(&T) -> Commands,
    ) -> Answer<Page<Offering<T>>> {
        let before = self.after_number()?.unwrap_or(u64::MAX);
        items.sort_by_key(&number);
        let earlier = items.into_iter().rev().filter(|item| number(item) < before);
        Ok(self.page(earlier.map(|item| {
            let commands = commands(&item);
            (number(&item), Offering { item, commands })
        })))
    }

    pub(super) async fn operations(&self) -> Answer<impl Serialize> {
        let request = ListOperations {
            freshness: LOCAL,
            number: None,
        };
        let list = self.api.describe_operations(&self.caller, request).await?;
        self.newest_first(list.operations, |it| it.view.number.0, |_| Commands::new())
    }

    pub(super) async fn operation(&self) -> Answer<impl Serialize> {
        let number = OperationNumber(self.name(str::parse)?);
        let request = ListOperations {
            freshness: LOCAL,
            number: Some(number),
        };
        let mut list = self.api.describe_operations(&self.caller, request).await?;
        let Some(mut operation) = list.operations.pop() else {
            let message = format!("there is no operation {number}");
            return Err(ApiError::new(ApiErrorKind::UnknownOperation, message));
        };
        let after = self.after_number()?;
        let steps = (0..).zip(std::mem::take(&mut operation.each));
        Ok(OperationPage {
            steps: self.page(steps.filter(|it| Some(it.0) > after)),
            operation,
            commands: self.operation_commands(number),
        })
    }

    pub(super) async fn approvals(&self) -> Answer<impl Serialize> {
        let list = self
            .api
            .list_changes(&self.caller, ListChanges(LOCAL))
            .await?;
        self.newest_first(
            list.waiting,
            |it| it.number.0,
            |it| self.approval_commands(it.number),
        )
    }

    pub(super) async fn divergences(&self) -> Answer<Page<Offering<Divergence>>> {
        let mut list = self
            .api
            .list_divergences(&self.caller, ListDivergences::new(LOCAL, None))
            .await?;
        list.divergences
            .retain(|it| !self.query.troubled || it.tail.state.is_open());
        self.newest_first(
            list.divergences,
            |it| it.id,
            |it| self.divergence_commands(it),
        )
    }
}
