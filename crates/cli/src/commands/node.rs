//! `quorate node`: the processes of the service that Quorate coordinates.

use std::collections::BTreeSet;
use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::try_join_all;
use quorate_client::api::{GroupState, NodeAdmission, NodeView, Phase};
use quorate_client::{Client, ErrorKind};
use quorate_types::{GroupName, NodeName};
use serde::Serialize;

use crate::context::{Context, node_name, word};
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::moves::{Move, human, median_and_max};
use crate::output::{self, Table, labels, or_dash, text_or_dash};
use crate::watching::{Change, Watching};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct NodeArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// List nodes.
    List,
    /// Show a node.
    Show {
        /// Name of the node.
        node: String,
    },
    /// Hand over all groups that a node leads, and stop electing it.
    Drain(DrainArgs),
    /// Let a drained node lead again.
    Undrain(AdmitArgs),
    /// Stop electing a node. It keeps the groups that it leads.
    Cordon(AdmitArgs),
    /// Let a cordoned node be elected again.
    Uncordon(AdmitArgs),
}

#[derive(Clone, Debug, clap::Args)]
struct AdmitArgs {
    /// Name of the node.
    node: String,
    /// Show what would happen, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Debug, clap::Args)]
struct DrainArgs {
    /// Name of the node.
    node: String,
    /// Do not wait until the node leads nothing.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    careful: Careful,
}

impl NodeArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match &self.verb {
            Verb::List => list(context).await,
            Verb::Show { node } => show(context, node).await,
            Verb::Drain(args) => drain(context, args).await,
            Verb::Cordon(args) => admit(context, args, NodeAdmission::Cordoned).await,
            Verb::Undrain(args) | Verb::Uncordon(args) => {
                admit(context, args, NodeAdmission::Open).await
            }
        }
    }
}

async fn list(context: &Context) -> anyhow::Result<u8> {
    let nodes = context.client()?.list_nodes().await?.nodes;
    context.print(&nodes, |nodes| {
        Table::of(nodes)
            .column("NODE", |node| &node.spec.name)
            .column("ADMISSION", |node| match node.revoked {
                true => "revoked".to_owned(),
                false => word(&node.admission),
            })
            .column("SESSION", |node| or_dash(node.session.map(|key| key.id)))
            .column("TTL", |node| {
                or_dash(node.session.map(|_| format!("{} ms", node.ttl_ms)))
            })
            .column("LEADS", |node| node.tenures)
            .column("PREPARES", |node| node.preparing)
            .column("LOAD", |node| node.load)
            .column("WEIGHT", |node| node.spec.weight)
            .column("LABELS", |node| labels(&node.spec.labels, ","))
            .print()
    })
}

pub(super) async fn find(client: &Client, name: &NodeName) -> anyhow::Result<NodeView> {
    let nodes = client.list_nodes().await?.nodes;
    let found = nodes.into_iter().find(|node| node.spec.name == *name);
    found.ok_or_else(|| {
        let hint = "`quorate node list` lists nodes with a session, and those cordoned or draining";
        Failure::new(Code::NotFound, format!("node `{name}` does not exist"))
            .with_hint(hint)
            .into()
    })
}

async fn show(context: &Context, node: &str) -> anyhow::Result<u8> {
    let name = node_name(node)?;
    let node = find(&context.client()?, &name).await?;
    let session = or_dash(node.session.map(|key| key.id));
    let revoked = if node.revoked { " (revoked)" } else { "" };
    let labels = labels(&node.spec.labels, ",");
    let lines = [
        format!("name       {}", node.spec.name),
        format!("admission  {}", word(&node.admission)),
        format!("session    {session}{revoked}"),
        format!("ttl        {} ms", node.ttl_ms),
        format!("leads      {} groups, load {}", node.tenures, node.load),
        format!("prepares   {} groups", node.preparing),
        format!("weight     {}", node.spec.weight),
        format!("labels     {}", text_or_dash(&labels)),
    ];
    context.done_lines(&node, lines)
}

async fn admit(
    context: &Context,
    args: &AdmitArgs,
    admission: NodeAdmission,
) -> anyhow::Result<u8> {
    let name = node_name(&args.node)?;
    let client = context.client()?;
    if args.dry_run {
        let node = find(&client, &name).await?;
        return context.say(&format!(
            "would make node `{name}` {} (it is {})",
            word(&admission),
            word(&node.admission)
        ));
    }
    let done = client.admit_node(&name, admission).await?;
    context.done(
        &done,
        &format!(
            "node `{name}` is {} as of revision {}",
            word(&admission),
            done.revision
        ),
    )
}

/// After this many looks without a change, 100 ms apart, stop waiting for groups without a holder.
const QUIET_MAX: u32 = 10;

#[derive(Debug, Serialize)]
struct Drained {
    node: NodeName,
    moved: usize,
    gap_median_ms: f64,
    gap_max_ms: f64,
    moves: Vec<Move>,
}

async fn drain(context: &Context, args: &DrainArgs) -> anyhow::Result<u8> {
    let name = node_name(&args.node)?;
    let client = context.client()?;
    let before = find(&client, &name).await?;
    if before
        .spec
        .labels
        .contains_key(quorate_client::EPHEMERAL_LABEL)
    {
        output::note(format!(
            "warning: node `{name}` has another name after a restart, and may lead again then; \
             give it a `--name`"
        ));
    }
    let groups = before.tenures;
    let action = async {
        let what = format!("drain node `{name}`, which leads {groups} groups");
        Ok(match led_alone(&client, &name).await? {
            0 => what,
            alone => format!("{what}; it keeps {alone} of them until another node contends"),
        })
    };
    if !context.proceeds(args.careful, action).await? {
        return Ok(0);
    }
    let what = || format!("drain node `{name}`");
    let mut watches = Vec::new();
    for prefix in prefixes_to_watch(&client, &name).await? {
        let mut watching = Watching::start(&client, &prefix);
        watching.until_synced().await.with_context(what)?;
        let mut led: BTreeSet<GroupName> = watching.follower().held_by(&name).into_iter().collect();
        let unsettled = unsettled_after(&client, &watching, &name).await;
        led.extend(unsettled.with_context(what)?);
        watches.push((watching, led));
    }
    let done = client.admit_node(&name, NodeAdmission::Draining).await?;
    if args.no_wait {
        return context.done(
            &done,
            &format!("node `{name}` is draining as of revision {}", done.revision),
        );
    }
    let deadline = Instant::now() + context.timeout();
    let follows = (watches.iter_mut())
        .map(|(watching, led)| follow_drain(&client, watching, &name, led.clone(), deadline));
    let followed = try_join_all(follows).await.with_context(what)?;
    let left: usize = followed.iter().map(|(_, left)| left).sum();
    let moves: Vec<_> = followed.into_iter().flat_map(|(moves, _)| moves).collect();
    let (median, max) = median_and_max(moves.iter().map(|moved| moved.gap).collect());
    if left > 0 {
        let message = format!(
            "{}: it still holds {left} groups, or may get them back, after {}; {} moved",
            what(),
            human(context.timeout()),
            moves.len()
        );
        let hint = format!(
            "the drain continues: `quorate status` shows its progress, `quorate why GROUP` what is missing, `quorate node undrain {name}` cancels it"
        );
        return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
    }
    let vacant = watches.iter().find_map(|(watching, led)| {
        let is_vacant = |state: &GroupState| state.phase == Phase::Vacant;
        (led.iter()).find(|group| watching.follower().get(group).is_some_and(is_vacant))
    });
    if let Some(group) = vacant {
        let message = format!("{}: it leads nothing, but `{group}` has no leader", what());
        let hint = format!("see `quorate why {group}`; `quorate node undrain {name}` lets it lead");
        return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
    }
    let ms = |gap: Duration| (gap.as_secs_f64() * 1e6).round() / 1e3;
    let sentence = format!(
        "node `{name}` is drained: {} groups moved, without a holder for {} (median), {} (maximum)",
        moves.len(),
        human(median),
        human(max)
    );
    let drained = Drained {
        node: name.clone(),
        moved: moves.len(),
        gap_median_ms: ms(median),
        gap_max_ms: ms(max),
        moves,
    };
    context.done(&drained, &sentence)
}

/// The number of a node's groups that have no other contender.
async fn led_alone(client: &Client, node: &NodeName) -> anyhow::Result<usize> {
    let mut count = 0;
    for prefix in prefixes_to_watch(client, node).await? {
        let groups = client.list_all_groups(&prefix).await?.groups;
        let led = groups
            .iter()
            .filter(|group| group.state.node.as_ref() == Some(node));
        count += led.filter(|group| group.contenders == 1).count();
    }
    Ok(count)
}

/// The prefixes of a node's groups, none of which begins with another. A team may watch no others.
async fn prefixes_to_watch(client: &Client, node: &NodeName) -> anyhow::Result<Vec<String>> {
    let mut prefixes = match client.list_node_prefixes(node).await {
        Ok(found) => found.prefixes,
        Err(error) if *error.kind() == ErrorKind::Denied => return Err(error.into()),
        // Watch all groups. If the error persists, the watch fails with it.
        Err(_) => vec![String::new()],
    };
    prefixes.sort();
    prefixes.dedup_by(|later, earlier| later.starts_with(earlier.as_str()));
    Ok(prefixes)
}

/// The groups without a leader that may return to a node that led them.
async fn unsettled_after(
    client: &Client,
    watching: &Watching,
    node: &NodeName,
) -> anyhow::Result<Vec<GroupName>> {
    let mut groups = Vec::new();
    for state in watching
        .follower()
        .states()
        .filter(|it| it.leader().is_none())
    {
        let why = client.explain_group(&state.name).await?;
        // The history does not say who led, and failed elections push that tenure out of it.
        let may_have_led = why.history.iter().any(|it| it.node.as_ref() == Some(node))
            || why.history.last().is_some_and(|it| it.number.0 > 1);
        let own = why.contenders.iter().find(|it| it.node == *node);
        let may_return =
            may_have_led && own.is_some_and(|it| is_electing(state) || it.cooldown_left_ms > 0);
        groups.extend(may_return.then(|| state.name.clone()));
    }
    Ok(groups)
}

fn is_electing(group: &GroupState) -> bool {
    matches!(group.phase, Phase::Polling | Phase::Preparing)
}

/// Waits until the node holds nothing, or the deadline passes. Returns the moves, and how many
/// groups are left.
async fn follow_drain(
    client: &Client,
    watching: &mut Watching,
    node: &NodeName,
    mut held: BTreeSet<GroupName>,
    deadline: Instant,
) -> anyhow::Result<(Vec<Move>, usize)> {
    let mut moves = Vec::new();
    let mut progress = Progress::new(held.len());
    let mut quiet = 0;
    loop {
        let left = watching.follower().held_by(node).len();
        progress.show(left);
        // A group may be without a holder for a moment; its move is part of the drain.
        if left == 0 && held.is_empty() {
            // The node's own count decides; the watch may lag.
            let listed = find(client, node).await?;
            if listed.tenures == 0 && listed.preparing == 0 {
                progress.end();
                return Ok((moves, 0));
            }
        }
        let wait = deadline.saturating_duration_since(Instant::now());
        if wait.is_zero() {
            progress.end();
            // Between two tenures of a group that keeps coming back, the node holds nothing.
            return Ok((moves, left.max(held.len())));
        }
        // Wake up regularly, in case the last change came before the node's count.
        match tokio::time::timeout(wait.min(Duration::from_millis(100)), watching.next()).await {
            Err(_) => {
                // The node holds nothing, but some groups have no holder. Do not wait for them if
                // nothing happens: perhaps nobody else can lead them.
                quiet += 1;
                if left == 0 && quiet >= QUIET_MAX {
                    // An election that is under way may give its group back to this node.
                    let follower = watching.follower();
                    held.retain(|name| follower.get(name).is_some_and(is_electing));
                }
            }
            Ok(change) => {
                quiet = 0;
                let moved = match change? {
                    Change::Group { moved, state } => {
                        if state.node.as_ref() == Some(node) {
                            held.insert(state.name.clone());
                        }
                        moved.into_iter().collect()
                    }
                    Change::Synced { moved, .. } => moved,
                    Change::Deleted(state) => {
                        held.remove(&state.name);
                        Vec::new()
                    }
                    Change::Resync(_) => Vec::new(),
                };
                for moved in moved {
                    if moved.to != *node && held.remove(&moved.group) {
                        moves.push(moved);
                    }
                }
            }
        }
    }
}

/// A progress line on the terminal, overwritten while a drain runs.
struct Progress {
    total: usize,
    shown: Option<usize>,
    tty: bool,
}

impl Progress {
    fn new(total: usize) -> Self {
        Self {
            total,
            shown: None,
            tty: std::io::stderr().is_terminal(),
        }
    }

    fn show(&mut self, left: usize) {
        self.total = self.total.max(left);
        if self.tty && self.shown != Some(left) {
            self.shown = Some(left);
            // Progress is not worth an error.
            let _ = write!(
                std::io::stderr(),
                "\r{} of {} groups handed over ",
                self.total - left,
                self.total
            );
        }
    }

    fn end(&self) {
        if self.tty {
            output::note("");
        }
    }
}
