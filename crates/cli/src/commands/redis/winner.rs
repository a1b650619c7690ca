//! `quorate redis elect` and `restore`: an operator chooses whose data a set goes on with.
//!
//! A label makes all other agents park their instances and close their sessions. The chosen one is
//! then the only survivor, and `accept-loss` elects it, with the approvals that this needs.

use std::time::{Duration, Instant};

use quorate_agent::database::WINNER_LABEL;
use quorate_client::api::GroupDetail;
use quorate_client::{ApiErrorKind, Client, DataId, NodeName, ReplicaStatus};
use quorate_failover::Status;

use super::ports::PortArgs;
use super::{LOOK_INTERVAL, NodeArgs, Set, check_not_paused};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::output;

/// How long a person may take to put a backup in place, and Redis to load it.
const RESTART_TIMEOUT: Duration = Duration::from_hours(2);

#[derive(Clone, Debug, clap::Args)]
pub(super) struct WinnerArgs {
    #[command(flatten)]
    chosen: NodeArgs,
    #[command(flatten)]
    ports: PortArgs,
}

struct Choice<'a> {
    args: &'a WinnerArgs,
    context: &'a Context,
    client: Client,
    set: Set,
    node: NodeName,
}

#[derive(serde::Serialize)]
struct Chosen<'a> {
    primary: &'a NodeName,
}

impl WinnerArgs {
    pub(super) async fn elect(&self, context: &Context) -> anyhow::Result<u8> {
        let choice = Choice::new(self, context).await?;
        let (name, node) = (&choice.set.name, &choice.node);
        let group = choice.set.group(&choice.client).await?;
        if let Some(leader) = group.group.state.leader() {
            let failure =
                Failure::new(Code::Conflict, format!("`{name}` has the primary {leader}"));
            let hint = format!("`quorate redis switch {name} --to {node}` moves it without a loss");
            return Err(failure.with_hint(hint).into());
        }
        choice.check_reachable(&group).await?;
        let what = format!("replace the data of all instances of `{name}` by that of {node}");
        if choice.begin(&what).await? {
            return choice.finish().await;
        }
        context.say(&format!("would {what}"))
    }

    pub(super) async fn restore(&self, context: &Context) -> anyhow::Result<u8> {
        let choice = Choice::new(self, context).await?;
        let (name, node) = (&choice.set.name, &choice.node);
        let group = choice.set.group(&choice.client).await?;
        let before = choice.check_reachable(&group).await?.data;
        let what =
            format!("stop all writes to `{name}`, and replace its data by a backup on {node}");
        if !choice.begin(&what).await? {
            return context.say(&format!("would {what}"));
        }
        output::note(format!(
            "the other instances are parked. Stop the Redis of {node}, put the backup in place of its files, and start it. \
             With `appendonly yes`, Redis loads only its append-only directory"
        ));
        choice.await_new_copy(before).await?;
        choice.finish().await
    }
}

impl<'a> Choice<'a> {
    async fn new(args: &'a WinnerArgs, context: &'a Context) -> anyhow::Result<Self> {
        let (set, client) = (Set::new(&args.chosen.set.set)?, context.client()?);
        let node = set.node(&args.chosen.node)?;
        check_not_paused(&set, &client).await?;
        if (set.replicas(&client).await?.iter()).all(|(other, _)| *other != node) {
            let message = format!("`{}` has no replica on `{node}`", set.name);
            return Err(Failure::new(Code::NotFound, message).into());
        }
        Ok(Self {
            args,
            context,
            client,
            set,
            node,
        })
    }

    async fn status(&self, group: &GroupDetail) -> Result<Status, String> {
        let replica = (self.node.clone(), ReplicaStatus::Away);
        self.args
            .ports
            .ask(self.context, &self.set, group, &replica)
            .await
    }

    async fn check_reachable(&self, group: &GroupDetail) -> anyhow::Result<Status> {
        self.status(group).await.map_err(|why| {
            let failure = Failure::new(
                Code::Failed,
                format!("{} does not answer: {why}", self.node),
            );
            let hint = "nothing was changed; start its Redis and its agent first";
            failure.with_hint(hint).into()
        })
    }

    /// Looks until there is no obstacle, which `look` describes.
    async fn wait(
        &self,
        limit: Duration,
        look: impl AsyncFn(GroupDetail) -> anyhow::Result<Option<String>>,
    ) -> anyhow::Result<()> {
        let began = Instant::now();
        while let Some(obstacle) = look(self.set.group(&self.client).await?).await? {
            if began.elapsed() >= limit {
                let (name, node) = (&self.set.name, &self.node);
                let hint = format!(
                    "the other instances stay parked: `quorate redis elect {name} {node}` goes on, and `quorate redis resume {name}` calls this off"
                );
                let failure = Failure::new(Code::Failed, format!("after {limit:?}, {obstacle}"));
                return Err(failure.with_hint(hint).into());
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
        Ok(())
    }

    /// Takes the other instances out. Returns false for a dry run.
    async fn begin(&self, what: &str) -> anyhow::Result<bool> {
        let careful = self.args.chosen.set.careful;
        if careful.dry_run {
            return Ok(false);
        }
        (self
            .context
            .confirm(careful, &format!("Do you want to {what}?")))
        .await?;
        let label = (WINNER_LABEL, Some(self.node.as_str()));
        self.set.set_labels(&self.client, &[label]).await?;
        let other = async |group: GroupDetail| {
            let other = group.contenders.iter().find(|it| it.node != self.node);
            Ok(other.map(|it| format!("{} still takes part; see its agent's log", it.node)))
        };
        self.wait(self.context.timeout(), other).await?;
        Ok(true)
    }

    async fn await_new_copy(&self, before: Option<DataId>) -> anyhow::Result<()> {
        let old_copy = async |group: GroupDetail| {
            let status = self.status(&group).await;
            let is_new = status.is_ok_and(|status| status.role.is_some() && status.data != before);
            Ok((!is_new).then(|| format!("{} has not restarted from other files", self.node)))
        };
        self.wait(RESTART_TIMEOUT, old_copy).await
    }

    /// Accepts the loss, if the chosen node is the survivor.
    async fn accept_loss(&self) -> anyhow::Result<()> {
        let blocked = self.client.blocked_groups(&self.set.name).await?;
        if (blocked.groups.iter()).all(|group| group.survivor.as_ref() != Some(&self.node)) {
            return Ok(());
        }
        match (self.client.accept_loss(&self.set.name, blocked.revision)).await {
            // The poll has changed meanwhile.
            Err(error) if error.api_kind() == Some(ApiErrorKind::WrongPhase) => Ok(()),
            result => Ok(result.map(drop)?),
        }
    }

    /// Elects the chosen node, and lets the others copy it.
    async fn finish(&self) -> anyhow::Result<u8> {
        let (name, node, shard) = (&self.set.name, &self.node, &self.set.shard);
        let no_primary = async |group: GroupDetail| {
            if (self.status(&group).await).is_ok_and(|status| status.serving.is_some()) {
                return Ok(None);
            }
            self.accept_loss().await?;
            Ok(Some(format!(
                "{node} is not the primary; see `quorate why {shard}`"
            )))
        };
        self.wait(self.context.timeout(), no_primary).await?;
        (self.set.set_labels(&self.client, &[(WINNER_LABEL, None)])).await?;
        let said = format!(
            "{node} is the primary of `{name}`. The others save their data, and then copy it: see `quorate divergence list`"
        );
        self.context.done(&Chosen { primary: node }, &said)
    }
}
