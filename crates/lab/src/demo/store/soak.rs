//! `demo store --soak`: random orders, each hit by a fault while it is under way.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use fastrand::Rng;
use quorate_client::api::ShardList;
use quorate_client::{ErrorKind, NodeAdmission, NodeName, ShardOrder};
use quorate_types::ReplicaId;
use rustix::process::Signal;
use tokio::time::sleep;

use super::check::Writers;
use super::stage::Stage;
use crate::demo::cluster::SERVERS;

pub(super) async fn play(
    stage: &mut Stage,
    writers: &mut Writers,
    lasts: Duration,
) -> anyhow::Result<()> {
    let (mut random, until) = (
        Rng::with_seed(quorate_client::boot_time().0),
        Instant::now() + lasts,
    );
    // Two nodes in each zone, so that replicas can move.
    for (name, zone) in [("n5", "b"), ("n6", "c")] {
        stage.join(name, zone).await?;
    }
    let mut list = stage
        .settle("all nodes host shards", |it| it.hosts.len() == 6)
        .await?;
    for round in 0.. {
        if Instant::now() >= until {
            break;
        }
        let names: Vec<_> = stage.nodes.keys().cloned().collect();
        let target = NodeName::new(&names[random.usize(..names.len())])?;
        let (order, undo) = order(stage, &list, &target, &mut random).await?;
        // Faults hit orders at all their stages.
        sleep(Duration::from_millis(random.u64(..300))).await;
        let fault = strike(
            stage,
            &names[random.usize(..names.len())],
            round,
            &mut random,
        )
        .await?;
        if undo && stage.nodes.contains_key(target.as_str()) {
            let admitted = stage.client.admit_node(&target, NodeAdmission::Open).await;
            // A node that is away has lost its cordon with its session.
            if let Err(error) = admitted
                && *error.kind() != ErrorKind::Invalid
            {
                return Err(error.into());
            }
            try_order(stage, ShardOrder::Fill { node: target }).await?;
        }
        let what = format!("{order}; {fault}");
        // By name: a node that is gone for good has its session, and then its replicas, for a
        // while.
        let nodes: BTreeSet<_> = stage.nodes.keys().cloned().collect();
        let is_whole = |it: &ShardList| {
            let present = it.hosts.iter().filter(|it| !it.is_away);
            let mut replicas = it.shards.iter().flat_map(|it| &it.replicas);
            present
                .map(|it| it.node.to_string())
                .collect::<BTreeSet<_>>()
                == nodes
                && replicas.all(|it| nodes.contains(it.node.as_str()))
        };
        list = stage.settle(&what, is_whole).await?;
        writers.say(&what);
    }
    Ok(())
}

/// An order may not fit the state any more; then nothing happens.
async fn try_order(stage: &Stage, order: ShardOrder) -> anyhow::Result<bool> {
    match stage.client.steer_shards(order).await {
        Err(error) if matches!(error.kind(), ErrorKind::Conflict | ErrorKind::Invalid) => Ok(false),
        done => Ok(done.map(|_| true)?),
    }
}

/// Gives a random order. Returns what it was, and whether `node` must be opened again.
async fn order(
    stage: &Stage,
    list: &ShardList,
    node: &NodeName,
    random: &mut Rng,
) -> anyhow::Result<(String, bool)> {
    let view = &list.shards[random.usize(..list.shards.len())];
    let shard = view.shard.clone();
    let (what, order) = match random.u8(..6) {
        0 | 1 if list.shards.len() < 12 + random.usize(..4) => {
            (format!("split {shard}"), ShardOrder::Split { shard })
        }
        0 | 1 => (format!("merge {shard}"), ShardOrder::Merge { shard }),
        2 => {
            let from = view.replicas[random.usize(..view.replicas.len())]
                .node
                .clone();
            let zone = stage.nodes.get(from.as_str()).map(|it| it.zone);
            let mut nodes = stage.nodes.iter();
            let to = nodes.find(|(name, it)| Some(it.zone) == zone && *name != from.as_str());
            let to = NodeName::new(to.context("a zone has a single node")?.0)?;
            (
                format!("move {shard} to {to}"),
                ShardOrder::Move { shard, from, to },
            )
        }
        3 => {
            try_order(stage, ShardOrder::Drain { node: node.clone() }).await?;
            return Ok((format!("move all shards off {node}"), true));
        }
        choice => {
            let (what, admission) = match choice {
                4 => ("cordon", NodeAdmission::Cordoned),
                _ => ("drain", NodeAdmission::Draining),
            };
            stage.client.admit_node(node, admission).await?;
            return Ok((format!("{what} {node}"), true));
        }
    };
    let refused = if try_order(stage, order).await? {
        ""
    } else {
        " (refused)"
    };
    Ok((what + refused, false))
}

/// Injects a fault, ends it, and says what it was. Each kind comes in turn.
async fn strike(
    stage: &mut Stage,
    name: &str,
    round: u64,
    random: &mut Rng,
) -> anyhow::Result<String> {
    // Up to well beyond the TTL, and beyond the time after which replicas move.
    let absence = Duration::from_millis(random.u64(200..6_000));
    let disk = stage.directory.join(name);
    let what = match round % 11 {
        0 => {
            stage.kill(name)?;
            stage.restart(name)?;
            "is killed and restarted at once"
        }
        1 => {
            stage.signal(name, Signal::TERM)?;
            sleep(absence).await;
            "gets SIGTERM"
        }
        2 => {
            stage.signal(name, Signal::STOP)?;
            sleep(absence).await;
            stage.signal(name, Signal::CONT)?;
            "is frozen"
        }
        3 => {
            stage.nodes[name].link.cut(true);
            sleep(absence).await;
            stage.nodes[name].link.cut(false);
            "is cut off from the servers"
        }
        4 => {
            stage.kill(name)?;
            // While its session lives the shards look whole, and the next fault would take a second
            // copy.
            stage.until_replaced(name).await?;
            std::fs::remove_dir_all(&disk)?;
            stage.restart(name)?;
            "is restarted with an empty disk"
        }
        5 => {
            stage.kill(name)?;
            // Its stale answers would count, so others must have been elected without them.
            stage.until_replaced(name).await?;
            roll_back(&disk)?;
            stage.restart(name)?;
            "is restarted with an old disk"
        }
        6 => {
            stage.kill(name)?;
            let zone = stage.nodes.remove(name).context("the node is known")?.zone;
            stage.join(&format!("n{}", round + 2), zone).await?;
            "is gone for good, and another joins"
        }
        7 => {
            let mut twin = stage.spawn(name)?;
            let status = tokio::task::spawn_blocking(move || twin.wait()).await??;
            ensure!(!status.success(), "a second {name} ran on the same disk");
            "is started twice"
        }
        8 | 9 => {
            let leader = stage.client.status().await?.leader.unwrap_or(ReplicaId(1));
            stage.cluster.kill(leader);
            stage.kill(name)?;
            sleep(absence).await;
            stage.cluster.start_one(leader)?;
            stage.restart(name)?;
            "is killed with the leading server"
        }
        _ => {
            (1..=SERVERS).for_each(|id| stage.cluster.kill(ReplicaId(id)));
            stage.kill(name)?;
            stage.restart(name)?;
            // Once for a whole minute.
            sleep(if round == 43 {
                Duration::from_secs(60)
            } else {
                absence
            })
            .await;
            (1..=SERVERS).try_for_each(|id| stage.cluster.start_one(ReplicaId(id)))?;
            "starts while all servers are away"
        }
    };
    Ok(format!("{name} {what}"))
}

/// Drops the second half of each log.
fn roll_back(disk: &std::path::Path) -> anyhow::Result<()> {
    for file in std::fs::read_dir(disk)? {
        let path = file?.path();
        if path.extension().is_some_and(|it| it == "log") {
            let text = std::fs::read_to_string(&path)?;
            let lines: Vec<_> = text.split_inclusive('\n').collect();
            std::fs::write(&path, lines[..lines.len().div_ceil(2)].concat())?;
        }
    }
    Ok(())
}
