//! `quorate redis elect` and `restore`: an operator chooses whose data a set goes on with.
//!
//! A label makes all other agents park their instances and close their sessions. The chosen one is
//! then the only survivor, and `accept-loss` elects it, with the approvals that this needs.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use quorate_client::api::GroupDetail;
use quorate_client::{
    ApiErrorKind, Client, DataId, DataPosition, NodeHealth, NodeName, ReplicaStatus,
};
use quorate_failover::Status;

use super::ports::PortArgs;
use super::{LOOK_INTERVAL, NodeArgs, Set, check_not_paused};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::output;

/// How long a person may take to put a backup in place, and Redis to load it.
const RESTART_TIMEOUT: Duration = Duration::from_hours(2);
/// The other agents may have to wait out a promise first.
const PARK_TIMEOUT_MIN: Duration = Duration::from_mins(2);

#[derive(Clone, Debug, clap::Args)]
pub(super) struct WinnerArgs {
    #[command(flatten)]
    chosen: NodeArgs,
    /// Nodes whose Redis you have stopped, or whose host is off. One that still runs may stay a
    /// second primary.
    #[arg(long, value_name = "NODE,...", value_delimiter = ',')]
    stopped: Vec<String>,
    #[command(flatten)]
    ports: PortArgs,
}

struct Choice<'a> {
    args: &'a WinnerArgs,
    context: &'a Context,
    client: Client,
    set: Set,
    node: NodeName,
    /// Whether the operator has stopped its Redis.
    is_stopped: bool,
    /// The other replicas that may run.
    others: Vec<NodeName>,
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
        (choice.status(&group).await)
            .map_err(|why| choice.unreachable(&why, "start its Redis and its agent first"))?;
        let what = format!("replace the data of all instances of `{name}` by that of {node}");
        if choice.begin(&what).await? {
            return choice.finish().await;
        }
        Ok(0)
    }

    pub(super) async fn restore(&self, context: &Context) -> anyhow::Result<u8> {
        let choice = Choice::new(self, context).await?;
        let (name, node) = (&choice.set.name, &choice.node);
        let group = choice.set.group(&choice.client).await?;
        let before = match choice.status(&group).await {
            Ok(status) => Some(process_of(&status)),
            Err(_) if choice.is_stopped => None,
            Err(why) => {
                let hint =
                    format!("if its Redis is stopped, leave it so, and give `--stopped {node}`");
                return Err(choice.unreachable(&why, &hint));
            }
        };
        let what = format!(
            "park the other instances of `{name}`, and replace all its data by a backup on {node}"
        );
        if !choice.begin(&what).await? {
            return Ok(0);
        }
        output::note(format!(
            "the other instances are parked. Stop the Redis of {node}, put the backup in place of its files, and start it. \
             With `appendonly yes`, Redis loads only its append-only directory"
        ));
        choice.await_backup(before).await?;
        choice.finish().await
    }
}

/// Changes when a database restarts. A Redis that has lost nothing keeps the id of its copy.
#[derive(Clone, PartialEq)]
enum Process {
    Run(String),
    /// With the driver `exec`.
    Copy(Option<DataId>),
}

fn process_of(status: &Status) -> Process {
    (status.server_id.clone()).map_or(Process::Copy(status.data), Process::Run)
}

impl<'a> Choice<'a> {
    async fn new(args: &'a WinnerArgs, context: &'a Context) -> anyhow::Result<Self> {
        let (set, client) = (Set::new(&args.chosen.set.set)?, context.client()?);
        let node = set.node(&args.chosen.node)?;
        check_not_paused(&set, &client).await?;
        let replicas = set.replicas(&client).await?.into_iter();
        let mut others = Vec::from_iter(replicas.map(|(node, _)| node));
        let stopped = args.stopped.iter().map(|name| set.node(name));
        let stopped = stopped.collect::<Result<Vec<_>, _>>()?;
        if let Some(named) = (stopped.iter().chain([&node])).find(|named| !others.contains(named)) {
            let message = format!("`{}` has no replica on `{named}`", set.name);
            return Err(Failure::new(Code::NotFound, message).into());
        }
        others.retain(|other| *other != node && !stopped.contains(other));
        Ok(Self {
            args,
            context,
            client,
            set,
            is_stopped: stopped.contains(&node),
            node,
            others,
        })
    }

    async fn status(&self, group: &GroupDetail) -> Result<Status, String> {
        let replica = (self.node.clone(), ReplicaStatus::Away);
        self.args
            .ports
            .ask(self.context, &self.set, group, &replica)
            .await
    }

    fn unreachable(&self, why: &str, hint: &str) -> anyhow::Error {
        let failure = Failure::new(
            Code::Failed,
            format!("{} does not answer: {why}", self.node),
        );
        failure
            .with_hint(format!("nothing was changed; {hint}"))
            .into()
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

    /// The other replicas whose agents have not confirmed that they are parked.
    async fn unparked(&self) -> anyhow::Result<Vec<&NodeName>> {
        let agents = self.set.agents(&self.client).await?;
        let parked = NodeHealth::Failing(Status::STANDS_ASIDE.into());
        let is_parked = |node: &NodeName| {
            (agents.iter()).any(|it| it.view.node == *node && it.is_present && it.health == parked)
        };
        Ok(self.others.iter().filter(|node| !is_parked(node)).collect())
    }

    /// Refuses to begin while an instance cannot be parked: it may be a primary without its agent.
    async fn check_others(&self) -> anyhow::Result<()> {
        let contenders = self.set.group(&self.client).await?.contenders;
        let mut silent = self.unparked().await?;
        silent.retain(|node| contenders.iter().all(|it| it.node != **node));
        if silent.is_empty() {
            return Ok(());
        }
        let silent = output::join(silent, ",");
        let message = format!("no agent can park the Redis of {silent}, which may take writes");
        let hint = format!(
            "nothing was changed; start that Redis and its agent, or make sure that it is stopped and give `--stopped {silent}`"
        );
        Err(Failure::new(Code::Conflict, message).with_hint(hint).into())
    }

    /// Takes the other instances out. Returns false for a dry run.
    async fn begin(&self, what: &str) -> anyhow::Result<bool> {
        self.check_others().await?;
        let careful = self.args.chosen.set.careful;
        if !self
            .context
            .proceeds(careful, async { Ok(what.to_owned()) })
            .await?
        {
            return Ok(false);
        }
        let winner = Some(self.node.clone());
        (self
            .set
            .change_options(&self.client, |options| options.winner = winner))
        .await?;
        let unparked = async |_| {
            let first = self.unparked().await?.into_iter().next();
            Ok(first.map(|node| format!("{node} is not parked; see its agent's log")))
        };
        let limit = self.context.timeout().max(PARK_TIMEOUT_MIN);
        self.wait(limit, unparked).await?;
        Ok(true)
    }

    async fn await_backup(&self, before: Option<Process>) -> anyhow::Result<()> {
        let noted = RefCell::new(before.clone());
        let no_backup = async |group: GroupDetail| {
            let status = self.status(&group).await.ok();
            if let Some(new) =
                status.filter(|it| it.position.is_some() && Some(process_of(it)) != before)
            {
                if new.position > Some(DataPosition::default()) {
                    return Ok(None);
                }
                if noted.replace(Some(process_of(&new))) != Some(process_of(&new)) {
                    output::note(format!(
                        "{} has restarted empty, so it has not found the backup; stop it, and try again",
                        self.node
                    ));
                }
            }
            Ok(Some(format!("{} has not loaded a backup", self.node)))
        };
        self.wait(RESTART_TIMEOUT, no_backup).await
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
        (self
            .set
            .change_options(&self.client, |options| options.winner = None))
        .await?;
        let said = format!(
            "{node} is the primary of `{name}`. The others save their data, and then copy it: see `quorate divergence list`"
        );
        self.context.done(&Chosen { primary: node }, &said)
    }
}
