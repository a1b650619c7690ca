//! `quorate redis`: daily work on a replicated database. It is a set with one shard, whose nodes
//! are agents (docs/guides/redis.md).

mod checks;
mod fence;
mod import;
mod init;
mod list;
mod members;
mod ports;
mod recovery;
mod run;
mod status;
mod waivers;
mod winner;

use std::time::{Duration, Instant};

use quorate_agent::database::{node_of, shard_of};
use quorate_client::api::{AgentDetail, Done, GroupDetail};
use quorate_client::{
    ApiErrorKind, Client, GroupName, NodeHealth, NodeName, ReplicaStatus, SetOptions, ShardSpec,
};

use quorate_frontend::sets::{new_spec, sized};

use crate::commands::group::TransferArgs;
use crate::context::{Context, group_name, node_name};
use crate::exit::{Code, Failure};
use crate::flags::Careful;

const LOOK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct RedisArgs {
    #[command(subcommand)]
    command: Command,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Command {
    /// Write the file for `run`, from the names of three hosts or from a `sentinel.conf`.
    Init(init::InitArgs),
    /// Manage this host's Redis, in place of its Sentinel. It needs no other servers.
    Run(run::RunArgs),
    /// Install the module that stops a replaced primary's writes, and print its `loadmodule` line.
    Fence(fence::FenceArgs),
    /// Put a set under Quorate. Start its agents first, and stop its Sentinels.
    Create(CreateArgs),
    /// List the sets, with their primaries.
    List,
    /// Say whether a set is healthy, and show each replica's role, lag and fence.
    ///
    /// The exit code is 1 if a replica has a problem, or if there is a warning.
    Status(status::StatusArgs),
    /// Make another replica the primary, without losing a write.
    Switch(SwitchArgs),
    /// Add a replica. Start its Redis and its agent first.
    Add(NodeArgs),
    /// Take a replica out of the set. Its Redis is parked, and keeps its data.
    Remove(NodeArgs),
    /// Pause failovers and handovers of a set, for manual maintenance.
    Pause(SetArgs),
    /// End a pause, or cancel `elect` or `restore`.
    Resume(SetArgs),
    /// Choose whether a set recovers by itself after most instances restart, as in a power cut.
    Recovery(recovery::RecoveryArgs),
    /// Force an instance to become the primary of a set that has none. Newer writes are lost.
    Elect(winner::WinnerArgs),
    /// Restore a set from a backup.
    ///
    /// It stops the set, and waits until you have restarted the Redis of NODE from the backup. The
    /// other instances then copy that data.
    Restore(winner::WinnerArgs),
    /// Print an agent's file for this host, from its `sentinel.conf`.
    Import(import::ImportArgs),
}

#[derive(Clone, Debug, clap::Args)]
struct SetArgs {
    /// The set's name, as in the agents' files.
    set: String,
    #[command(flatten)]
    careful: Careful,
}

#[derive(Clone, Debug, clap::Args)]
struct NodeArgs {
    #[command(flatten)]
    set: SetArgs,
    /// The `node` of its agent's file.
    node: String,
}

#[derive(Clone, Debug, clap::Args)]
struct SwitchArgs {
    #[command(flatten)]
    set: SetArgs,
    /// The next primary; by default the election chooses it.
    #[arg(long, value_name = "NODE")]
    to: Option<String>,
    #[command(flatten)]
    ports: ports::PortArgs,
}

#[derive(Clone, Debug, clap::Args)]
struct CreateArgs {
    #[command(flatten)]
    set: SetArgs,
    /// The node whose data the set begins with. The others save theirs, and copy it.
    #[arg(long, value_name = "NODE")]
    primary: String,
    /// How many instances the set has, including the primary.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(2..=16))]
    replicas: u32,
    /// No failover loses a write that `WAIT N` has confirmed.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..16))]
    wait_replicas: u32,
}

/// A set's names.
struct Set {
    name: GroupName,
    shard: GroupName,
}

impl Set {
    fn new(name: &str) -> anyhow::Result<Self> {
        let name = group_name(name)?;
        let shard = shard_of(&name).ok_or_else(|| Failure::usage("the set's name is too long"))?;
        Ok(Self { name, shard })
    }

    /// Takes an agent's name, or that of its database's node.
    fn node(&self, name: &str) -> anyhow::Result<NodeName> {
        let agent = name.strip_suffix(&node_of("", self.name.as_str()));
        node_name(&node_of(agent.unwrap_or(name), self.name.as_str()))
    }

    fn unknown(&self) -> anyhow::Error {
        let failure = Failure::new(Code::NotFound, format!("there is no set `{}`", self.name));
        failure
            .with_hint("`quorate redis list` lists the sets, and `quorate redis create` makes one")
            .into()
    }

    async fn group(&self, client: &Client) -> anyhow::Result<GroupDetail> {
        client
            .get_group(&self.shard)
            .await
            .map_err(|error| match error.api_kind() {
                Some(ApiErrorKind::UnknownGroup) => self.unknown(),
                _ => error.into(),
            })
    }

    async fn agents(&self, client: &Client) -> anyhow::Result<Vec<AgentDetail>> {
        Ok(client.list_set_agents(&self.name).await?.agents)
    }

    async fn spec(&self, client: &Client) -> anyhow::Result<ShardSpec> {
        let sets = client.list_shards(None).await?.sets.into_iter();
        let mut found = sets.filter(|it| it.set == self.name);
        found.next().map(|it| it.spec).ok_or_else(|| self.unknown())
    }

    async fn change_options(
        &self,
        client: &Client,
        change: impl FnOnce(&mut SetOptions),
    ) -> anyhow::Result<Done> {
        let group = self.group(client).await?.group;
        let (mut options, revision) = (group.options, Some(group.spec_revision));
        change(&mut options);
        Ok(client
            .update_set_options(&self.name, options, revision)
            .await?)
    }

    /// Waits until the shard's replicas satisfy `is_done`.
    async fn wait(
        &self,
        context: &Context,
        what: &str,
        is_done: impl Fn(&[(NodeName, ReplicaStatus)]) -> bool,
    ) -> anyhow::Result<()> {
        let client = context.client()?;
        let waited = tokio::time::timeout(context.timeout(), async {
            while !is_done(&self.replicas(&client).await?) {
                tokio::time::sleep(LOOK_INTERVAL).await;
            }
            Ok(())
        });
        waited.await.unwrap_or_else(|_| {
            let failure = Failure::new(Code::Failed, format!("it is ordered, but after {:?} {what}", context.timeout()));
            let hint = format!("it continues: see the agents' logs, `quorate redis status {}` and `quorate shards show {}`", self.name, self.shard);
            Err(failure.with_hint(hint).into())
        })
    }

    async fn replicas(&self, client: &Client) -> anyhow::Result<Vec<(NodeName, ReplicaStatus)>> {
        let shard = client
            .get_shard(&self.shard)
            .await?
            .ok_or_else(|| self.unknown())?;
        Ok(shard
            .replicas
            .into_iter()
            .map(|it| (it.node, it.status))
            .collect())
    }
}

fn is_member(status: ReplicaStatus) -> bool {
    matches!(status, ReplicaStatus::Leads | ReplicaStatus::Ready)
}

fn is_healthy(agents: &[AgentDetail], node: &NodeName) -> bool {
    let agent = agents.iter().find(|it| it.view.node == *node);
    agent.is_some_and(|it| it.is_present && it.health == NodeHealth::Passing)
}

/// Refuses a node that has no database for the set.
fn check_agent(agents: &[AgentDetail], node: &NodeName) -> anyhow::Result<()> {
    if agents
        .iter()
        .any(|it| it.is_present && it.view.node == *node)
    {
        return Ok(());
    }
    let failure = Failure::new(Code::NotFound, format!("no agent runs for node `{node}`"));
    Err(failure
        .with_hint("start it first (with access control, it needs the role `node` for the set); `quorate op agents` lists the agents, as NODE.SET")
        .into())
}

impl RedisArgs {
    pub(crate) fn is_service(&self) -> bool {
        matches!(self.command, Command::Run(_))
    }

    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match &self.command {
            Command::Init(args) => args.run(context).await,
            Command::Run(args) => args.run(context).await,
            Command::Fence(args) => args.run(context),
            Command::Create(args) => create(context, args).await,
            Command::List => list::run(context).await,
            Command::Status(args) => args.run(context).await,
            Command::Switch(args) => switch(context, args).await,
            Command::Add(args) => members::add(context, args).await,
            Command::Remove(args) => members::remove(context, args).await,
            Command::Pause(args) => pause(context, args, true).await,
            Command::Resume(args) => pause(context, args, false).await,
            Command::Recovery(args) => args.run(context).await,
            Command::Elect(args) => args.elect(context).await,
            Command::Restore(args) => args.restore(context).await,
            Command::Import(args) => args.run(),
        }
    }
}

/// Whether a set was made by `redis create`.
pub(super) fn is_managed(spec: &ShardSpec) -> bool {
    spec.group.is_database()
}

async fn create(context: &Context, args: &CreateArgs) -> anyhow::Result<u8> {
    let (set, client) = (Set::new(&args.set.set)?, context.client()?);
    let primary = set.node(&args.primary)?;
    let spec = new_spec(&primary, args.replicas, args.wait_replicas)?;
    let agents = set.agents(&client).await?;
    check_agent(&agents, &primary)?;
    let count = agents.iter().filter(|it| it.is_present).count();
    if count > args.replicas as usize {
        // The servers would choose among them, and might leave the primary out.
        let message = format!(
            "{count} agents have a database `{}`, but --replicas is {}",
            set.name, args.replicas
        );
        return Err(Failure::usage(message)
            .with_hint(format!("give --replicas {count}, or stop the others"))
            .into());
    }
    checks::check_strength(&agents)?;
    if let Some(other) = checks::overlooked_data(&agents, &primary)
        && !args.set.careful.yes
    {
        let message = format!("{primary} is empty, but {other} has data");
        let hint = format!(
            "give --primary {other}; or --yes to begin empty, with that data saved as a snapshot"
        );
        return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
    }
    let what = format!(
        "create `{}` with the data of {primary}; the others save theirs, and copy it",
        set.name
    );
    if !context
        .proceeds(args.set.careful, async { Ok(what) })
        .await?
    {
        return Ok(0);
    }
    let done = client.create_shards(&set.name, 1, spec).await?;
    let is_whole = |all: &[(NodeName, ReplicaStatus)]| {
        all.iter().filter(|(_, it)| is_member(*it)).count() >= args.replicas as usize
            && all.iter().any(|(_, it)| *it == ReplicaStatus::Leads)
    };
    let late = "not all replicas have joined; `quorate op agents` says why. If the primary is the wrong one and was not elected, run `quorate shards delete` and begin again";
    set.wait(context, late, is_whole).await?;
    context.done(&done, &format!("`{0}` is under Quorate; `quorate redis status {0}` shows when its replicas are in sync", set.name))
}

async fn switch(context: &Context, args: &SwitchArgs) -> anyhow::Result<u8> {
    let set = Set::new(&args.set.set)?;
    check_not_paused(&set, &context.client()?).await?;
    let to = args
        .to
        .as_ref()
        .map(|it| set.node(it))
        .transpose()?
        .map(String::from);
    TransferArgs::handover(set.shard.to_string(), to, args.set.careful)
        .run_and_verify(context, async |node| {
            await_promotion(context, args, &set, node).await
        })
        .await
}

/// An election says nothing of the database: its promotion can still fail.
async fn await_promotion(
    context: &Context,
    args: &SwitchArgs,
    set: &Set,
    node: &NodeName,
) -> anyhow::Result<()> {
    let (client, began) = (context.client()?, Instant::now());
    let replica = (node.clone(), ReplicaStatus::Leads);
    let why = loop {
        let group = set.group(&client).await?;
        let is_elected = group.group.state.leader() == Some(node);
        match args.ports.ask(context, set, &group, &replica).await {
            Ok(status) if status.serving.is_some() => return Ok(()),
            _ if !is_elected => break "it has lost its tenure again".into(),
            Err(why) => {
                crate::output::note(format!(
                    "note: {node} is elected, but its promotion is not confirmed: {why}"
                ));
                return Ok(());
            }
            Ok(status) if began.elapsed() >= context.timeout() => {
                break (status.problem).unwrap_or_else(|| "it is not promoted yet".into());
            }
            Ok(_) => tokio::time::sleep(LOOK_INTERVAL / 10).await,
        }
    };
    let message = format!("{node} was elected, but takes no writes: {why}");
    let hint = format!(
        "see its agent's log, and `quorate redis status {}`",
        set.name
    );
    Err(Failure::new(Code::Failed, message).with_hint(hint).into())
}

async fn check_not_paused(set: &Set, client: &Client) -> anyhow::Result<()> {
    if !set.group(client).await?.group.options.is_paused {
        return Ok(());
    }
    let failure = Failure::new(Code::Failed, format!("`{}` is paused", set.name));
    Err(failure
        .with_hint(format!("`quorate redis resume {}` ends that", set.name))
        .into())
}

async fn pause(context: &Context, args: &SetArgs, is_paused: bool) -> anyhow::Result<u8> {
    let (set, client) = (Set::new(&args.set)?, context.client()?);
    set.group(&client).await?;
    let what = if is_paused { "pause" } else { "resume" };
    if args.careful.dry_run {
        return context.say(&format!("would {what} `{}`", set.name));
    }
    let change = |options: &mut SetOptions| {
        options.is_paused = is_paused;
        if !is_paused {
            options.winner = None;
        }
    };
    let done = set.change_options(&client, change).await?;
    context.done(
        &done,
        &format!("the agents of `{}` {what} within a second", set.name),
    )
}
