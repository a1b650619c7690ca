//! `quorate shards`: which nodes host which part of the keys.

use std::time::Duration;

use quorate_client::api::{
    ApiErrorKind, ElectionPolicy, ReplicaStatus, ReplicaView, SetHealth, ShardHostView, ShardList,
    ShardView,
};
use quorate_client::{GroupName, ShardMove, ShardOrder, ShardSpec};
use serde::Serialize;

use crate::context::{Context, group_name, node_name, word};
use crate::exit::{Code, Failure};
use crate::flags::{Careful, duration};
use crate::output::{self, Table, or_dash};

/// How long the longest bar is.
const BAR: u64 = 30;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ShardsArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Create a set of shards, each with a group `SET/NUMBER`.
    Create(CreateArgs),
    /// Change how a set's shards are placed and led.
    Change(ChangeArgs),
    /// List the sets and the load of each node, or the shards of a set.
    List {
        /// The set.
        set: Option<String>,
    },
    /// Show a shard, its replicas, and what it waits for.
    Show {
        /// The shard.
        shard: String,
    },
    /// Move a replica of a shard to another node.
    Move {
        /// The shard.
        shard: String,
        /// The node that hosts it.
        from: String,
        /// The node that is to host it.
        to: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Move all replicas away from a node, and place no new ones there.
    Drain {
        /// The node.
        node: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Let a drained node host shards again.
    Undrain {
        /// The node.
        node: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Spread the replicas of a set evenly over its nodes.
    ///
    /// It corrects even a small imbalance. After a restore, it also deletes the spare copies;
    /// --dry-run lists them.
    Rebalance {
        /// The set.
        set: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Split a shard in two. The new shard gets the upper half of the slots, on the same nodes.
    Split {
        /// The shard.
        shard: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Merge the next shard, with its slots and data, into this one.
    ///
    /// This also cancels a split that waits for the shard's leader.
    Merge {
        /// The shard that stays.
        shard: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Delete a set with all its shards.
    Delete {
        /// The set.
        set: String,
        #[command(flatten)]
        careful: Careful,
    },
}

#[derive(Clone, Debug, clap::Args)]
struct CreateArgs {
    /// Name of the set.
    set: String,
    /// Number of shards. All keys are spread over them by hash.
    #[arg(long, value_name = "N")]
    count: u32,
    #[command(flatten)]
    placing: PlacingArgs,
}

#[derive(Clone, Debug, clap::Args)]
struct ChangeArgs {
    /// Name of the set.
    set: String,
    #[command(flatten)]
    placing: PlacingArgs,
    #[command(flatten)]
    careful: Careful,
}

/// What is not given stays as it is; for a new set, the default applies.
#[derive(Clone, Debug, PartialEq, Eq, clap::Args)]
struct PlacingArgs {
    /// How many nodes host each shard [default: 3].
    #[arg(long, value_name = "N")]
    replicas: Option<u32>,
    /// No two replicas of a shard go to nodes with the same value of this label. Empty: any nodes.
    #[arg(long, value_name = "LABEL")]
    spread: Option<String>,
    /// How many replicas a node loads at the same time [default: 4].
    #[arg(long, value_name = "N")]
    loads_max: Option<u32>,
    /// How long a node may be away before others get its replicas [default: 10m].
    #[arg(long, value_name = "TIME", value_parser = duration)]
    away_max: Option<Duration>,
    /// How many replicas must report their position before the newest is elected. A write must then
    /// reach REPLICAS - ANSWERS replicas besides the leader. With 0, a write must reach a majority;
    /// nodes that do not use replica sets then report nothing, and any of them may be elected.
    #[arg(long, value_name = "ANSWERS")]
    freshest: Option<u32>,
    /// Refuse to split or merge its shards, for nodes that cannot move keys between them.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    fixed_slots: Option<bool>,
}

impl PlacingArgs {
    fn apply(&self, mut spec: ShardSpec) -> ShardSpec {
        spec.replicas = self.replicas.unwrap_or(spec.replicas);
        spec.loads_max = self.loads_max.unwrap_or(spec.loads_max);
        if let Some(label) = &self.spread {
            spec.spread = Some(label.clone()).filter(|label| !label.is_empty());
        }
        if let Some(most) = self.away_max {
            spec.away_max_ms = u64::try_from(most.as_millis()).unwrap_or(u64::MAX);
        }
        if let Some(is_fixed) = self.fixed_slots {
            spec.set_fixed_slots(is_fixed);
        }
        if let Some(answers) = self.freshest {
            spec.group.policy = match answers {
                0 => ElectionPolicy::default(),
                _ => ElectionPolicy::Freshest {
                    answers_min: Some(answers),
                },
            };
        }
        spec
    }
}

impl ShardsArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let (order, careful) = match &self.verb {
            Verb::Create(args) => return create(context, args).await,
            Verb::Change(args) => return change(context, args).await,
            Verb::List { set: None } => return list_sets(context).await,
            Verb::List { set: Some(set) } => return list_shards(context, &group_name(set)?).await,
            Verb::Show { shard } => return show(context, &group_name(shard)?).await,
            Verb::Move {
                shard,
                from,
                to,
                careful,
            } => {
                let shard = group_name(shard)?;
                let (from, to) = (node_name(from)?, node_name(to)?);
                (ShardOrder::Move { shard, from, to }, careful)
            }
            Verb::Drain { node, careful } => {
                let node = node_name(node)?;
                (ShardOrder::Drain { node }, careful)
            }
            Verb::Undrain { node, careful } => {
                let node = node_name(node)?;
                (ShardOrder::Fill { node }, careful)
            }
            Verb::Rebalance { set, careful } => {
                let set = group_name(set)?;
                (ShardOrder::Rebalance { set }, careful)
            }
            Verb::Split { shard, careful } => {
                let shard = group_name(shard)?;
                (ShardOrder::Split { shard }, careful)
            }
            Verb::Merge { shard, careful } => {
                let shard = group_name(shard)?;
                (ShardOrder::Merge { shard }, careful)
            }
            Verb::Delete { set, careful } => {
                let set = group_name(set)?;
                (ShardOrder::Delete { set }, careful)
            }
        };
        steer(context, order, *careful).await
    }
}

async fn create(context: &Context, args: &CreateArgs) -> anyhow::Result<u8> {
    let set = group_name(&args.set)?;
    let spec = args.placing.apply(ShardSpec::default());
    let client = context.client()?;
    let done = client.create_shards(&set, args.count, spec).await?;
    let said = format!(
        "{} shards {set:?} as of revision {}",
        args.count, done.revision
    );
    context.done(&done, &said)
}

async fn change(context: &Context, args: &ChangeArgs) -> anyhow::Result<u8> {
    let set = group_name(&args.set)?;
    let list = context.client()?.list_shards(None).await?;
    let found = list.sets.into_iter().find(|found| found.set == set);
    let before = found.ok_or_else(|| unknown(&set))?.spec;
    let spec = args.placing.apply(before.clone());
    if spec == before {
        return Err(Failure::usage("nothing to change")
            .with_hint("name an option with another value; `--help` lists them")
            .into());
    }
    let changes_acks = match args.placing.freshest {
        Some(answers) => answers == 0,
        None => spec.replicas != before.replicas,
    };
    if changes_acks && super::redis::is_managed(&before) {
        let message =
            format!("that could change for how many replicas the clients of {set} must wait");
        return Err(Failure::usage(message)
            .with_hint("`quorate redis add` and `remove` keep that number; to change it, give `--freshest` the number of replicas minus W")
            .into());
    }
    if args.placing.freshest.is_none() && spec.replicas > 1 && spec.acks() == 0 && before.acks() > 0
    {
        let message = format!(
            "with {} replicas, the `--freshest` of {set} gives W = 0: an acknowledged write would have one copy",
            spec.replicas
        );
        return Err(Failure::usage(message)
            .with_hint("give `--freshest` too: the number of replicas minus W, or 0 for a majority")
            .into());
    }
    if let Some(label) = &spec.spread
        && !list.hosts.iter().any(|it| it.labels.contains_key(label))
    {
        output::note(format!(
            "warning: no node has the label `{label}`, so all count as one zone and no lost \
             replica is replaced; `quorate shards list` shows the labels"
        ));
    }
    steer(context, ShardOrder::Change { set, spec }, args.careful).await
}

/// What `--dry-run` prints as JSON.
#[derive(Serialize)]
struct Preview {
    moves: Vec<ShardMove>,
    #[serde(skip_serializing_if = "Option::is_none")]
    effect: Option<String>,
}

async fn steer(context: &Context, order: ShardOrder, careful: Careful) -> anyhow::Result<u8> {
    let client = context.client()?;
    let mut preview = client.preview_shards(&order).await.map_err(|error| {
        let is_unknown = error.api_kind() == Some(ApiErrorKind::UnknownGroup);
        let error = anyhow::Error::new(error);
        if !is_unknown {
            return error;
        }
        let unknown = Failure::new(Code::NotFound, format!("{error:#}"));
        let hint = "`quorate shards list` lists the sets, `quorate shards list SET` their shards";
        unknown.with_hint(hint).into()
    })?;
    if let ShardOrder::Delete { set } = &order {
        careful.require_consent(&format!("deleting `{set}` with its data"))?;
    }
    if let ShardOrder::Delete { set } = &order
        && preview.effect.is_none()
        && (careful.dry_run || careful.asks())
    {
        let shards = shards_of(context, set).await?;
        let replicas = shards.iter().map(|shard| shard.replicas.len()).sum();
        preview.effect = Some(format!(
            "deletes {}, and the data of {}",
            output::counted(shards.len(), "shard"),
            output::counted(replicas, "replica")
        ));
    }
    let deleted = (preview.moves.iter().filter(|moved| moved.to.is_none())).count();
    let moves = preview.moves.len() - deleted;
    if careful.dry_run {
        let ShardList { moves, effect, .. } = preview;
        return context.print(&Preview { moves, effect }, print_preview);
    }
    let what = match &order {
        ShardOrder::Move { shard, from, to } => format!("Move {shard} from {from} to {to}"),
        ShardOrder::Drain { node } => format!("Move {moves} replicas away from {node}"),
        ShardOrder::Fill { node } => format!("Move {moves} replicas so that {node} has its share"),
        ShardOrder::Rebalance { set } => format!("Move {moves} replicas of {set}"),
        ShardOrder::Split { shard } => format!("Split {shard}"),
        ShardOrder::Merge { shard } => format!("Merge {shard} with the next shard"),
        ShardOrder::Delete { set } => format!("Delete all shards of {set}"),
        ShardOrder::Change { set, .. } => format!("Change {set}, move {moves} replicas"),
    };
    let what = match deleted {
        0 => what,
        _ => format!("{what}, and delete {deleted} replicas"),
    };
    let effect = preview.effect.map(|effect| format!(" ({effect})"));
    let what = what + &effect.unwrap_or_default();
    context.confirm(careful, &format!("{what}?")).await?;
    let done = client.steer_shards(order).await?;
    let said = format!("begun as of revision {}: {what}", done.revision);
    context.done(&done, &said)
}

fn print_preview(preview: &Preview) -> anyhow::Result<()> {
    if preview.moves.is_empty() {
        output::line("no replica moves")?;
    } else {
        Table::of(&preview.moves)
            .column("SHARD", |moved| &moved.shard)
            .column("FROM", |moved| or_dash(moved.from.as_ref()))
            .column("TO", |moved| or_dash(moved.to.as_ref()))
            .print()?;
    }
    if preview.moves.iter().any(|moved| moved.to.is_none()) {
        output::line("a replica without a node under TO is deleted")?;
    }
    output::lines(&preview.effect)?;
    output::note("note: this was a dry run, which has changed nothing");
    Ok(())
}

async fn list_sets(context: &Context) -> anyhow::Result<u8> {
    #[derive(Serialize)]
    struct Shown<'a> {
        #[serde(flatten)]
        list: &'a ShardList,
        health: &'a [SetHealth],
    }
    let client = context.client()?;
    let list = client.list_shards(None).await?;
    let health = client.shard_health().await?;
    let (list, health) = (&list, &health[..]);
    context.print(&Shown { list, health }, |_| {
        print_sets(list, health)?;
        output::line("")?;
        print_hosts(list)
    })
}

fn print_sets(list: &ShardList, health: &[SetHealth]) -> anyhow::Result<()> {
    let count = |set: &GroupName, of: fn(&SetHealth) -> u32| {
        or_dash(health.iter().find(|health| health.set == *set).map(of))
    };
    Table::of(&list.sets)
        .column("SET", |set| &set.set)
        .column("SHARDS", |set| match set.spec.has_fixed_slots() {
            true => format!("{} (fixed)", set.shards),
            false => set.shards.to_string(),
        })
        .column("REPLICAS", |set| set.spec.replicas)
        .column("SPREAD", |set| or_dash(set.spec.spread.as_ref()))
        .column("MOVING", |set| set.moving)
        .column("WITHOUT LEADER", |set| set.unled)
        .column("SHORT OF REPLICAS", |set| {
            count(&set.set, |health| health.under_replicated)
        })
        .column("STUCK", |set| count(&set.set, |health| health.stuck))
        .print()
}

fn print_hosts(list: &ShardList) -> anyhow::Result<()> {
    let relative = |host: &ShardHostView| host.load * BAR / u64::from(host.weight.max(1));
    let most = list.hosts.iter().map(relative).max().unwrap_or(0).max(1);
    Table::of(&list.hosts)
        .column("NODE", |host| &host.node)
        .column("LABELS", |host| output::labels(&host.labels, " "))
        .column("HOSTS", |host| host.replicas)
        .column("LEADS", |host| host.leads)
        .column("LOAD", |host| host.load)
        .column("FOR ITS WEIGHT", |host| {
            let bar = usize::try_from(relative(host) * BAR / most).unwrap_or(0);
            let state = match (host.is_away, host.is_drained) {
                (true, _) => " away",
                (_, true) => " drained",
                _ => "",
            };
            "█".repeat(bar) + state
        })
        .print()
}

async fn shards_of(context: &Context, set: &GroupName) -> anyhow::Result<Vec<ShardView>> {
    let list = context.client()?.list_shards(Some(set)).await?;
    if list.sets.iter().any(|found| found.set == *set) {
        return Ok(list.shards);
    }
    Err(unknown(set).into())
}

fn unknown(set: &GroupName) -> Failure {
    let unknown = Failure::new(Code::NotFound, format!("there are no shards `{set}`"));
    unknown.with_hint("`quorate shards list` lists all sets")
}

fn leads(replica: &&ReplicaView) -> bool {
    replica.status == ReplicaStatus::Leads
}

fn other_replicas(shard: &ShardView) -> String {
    let others = shard.replicas.iter().filter(|replica| !leads(replica));
    let shown = others.map(|replica| match replica.status {
        ReplicaStatus::Ready => replica.node.to_string(),
        status => format!("{} ({})", replica.node, word(&status)),
    });
    output::join(shown, " ")
}

async fn list_shards(context: &Context, set: &GroupName) -> anyhow::Result<u8> {
    let shards = shards_of(context, set).await?;
    context.print(&shards, |shards| {
        Table::of(shards)
            .column("SHARD", |shard| &shard.shard)
            .column("SLOTS", |shard| shard.slots)
            .column("LOAD", |shard| shard.load)
            .column("LEADER", |shard| {
                or_dash(shard.replicas.iter().find(leads).map(|leader| &leader.node))
            })
            .column("OTHER REPLICAS", other_replicas)
            .column("WAITS FOR", |shard| or_dash(shard.waits_for.as_ref()))
            .print()
    })
}

async fn show(context: &Context, name: &GroupName) -> anyhow::Result<u8> {
    let shard = context.client()?.get_shard(name).await?;
    let shard = shard.ok_or_else(|| {
        let unknown = Failure::new(Code::NotFound, format!("there is no shard `{name}`"));
        unknown.with_hint("`quorate shards list SET` lists the shards of a set")
    })?;
    context.print(&shard, |shard| {
        output::line(format!("shard      {}", shard.shard))?;
        output::line(format!("slots      {}", shard.slots))?;
        output::line(format!("load       {}", shard.load))?;
        output::line(format!("waits for  {}", or_dash(shard.waits_for.as_ref())))?;
        output::line("")?;
        Table::of(&shard.replicas)
            .column("NODE", |replica| &replica.node)
            .column("STATUS", |replica| word(&replica.status))
            .print()
    })
}
