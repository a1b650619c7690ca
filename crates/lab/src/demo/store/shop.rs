//! The store in its asynchronous mode sells on both sides of a partition.

use std::path::Path;

use anyhow::{Context as _, ensure};
use quorate_client::divergence::{DivergenceOrder, Listing, Outcome};
use quorate_store::client::Store;
use tokio::time::{sleep, timeout};

use super::stage::{LOOK, STEP, Stage};
use crate::output;
use crate::tails::{open, send_order};

/// Nodes are asynchronous if this file is beside their directories.
pub(super) const RULES_FILE: &str = "rules.toml";
const RULES: &str =
    "rule = [{ keys = 'stock', merge = 'add', min = 0 }, { keys = 'visits', merge = 'add' },
    { keys = 'price:*', merge = 'unchanged' }]";
const NODES: [(&str, &str); 3] = [("n1", "a"), ("n2", "b"), ("n3", "c")];

async fn sell(store: &mut Store, orders: std::ops::RangeInclusive<u32>) -> anyhow::Result<()> {
    for order in orders {
        store.add("visits", 1, "").await?;
        store.add("stock", -1, &format!("order {order}")).await?;
    }
    Ok(())
}

/// The leader sells without its followers, and then they sell without it.
async fn sell_apart(stage: &mut Stage, store: &mut Store) -> anyhow::Result<()> {
    store.put("stock", "50").await?;
    // A read waits until its value is replicated.
    store.get("stock").await?;
    let route = stage
        .client
        .router(&quorate_store::set())
        .await?
        .route(b"stock");
    let old = route.and_then(|it| it.leader).context("nobody leads")?.node;
    let others = || NODES.iter().map(|it| it.0).filter(|it| *it != old.as_str());
    others().try_for_each(|it| stage.kill(it))?;
    sell(store, 1..=30).await?;
    store.put("price:tea", "4").await?;
    store.put("price:cake", "6").await?;
    stage.kill(old.as_str())?;
    others().try_for_each(|it| stage.restart(it))?;
    store.put("price:cake", "7").await?;
    sell(store, 31..=55).await?;
    stage.restart(old.as_str())
}

pub(super) async fn play(directory: &Path) -> anyhow::Result<Stage> {
    std::fs::write(directory.join(RULES_FILE), RULES)?;
    let mut stage = Stage::start(directory, 1, STEP).await?;
    for (name, zone) in NODES {
        stage.join(name, zone).await?;
    }
    stage
        .settle("the shard has its replicas", |it| {
            it.hosts.iter().filter(|it| it.replicas > 0).count() == 3
        })
        .await?;
    let mut store = Store::new(stage.client.router(&quorate_store::set()).await?, STEP);
    sell_apart(&mut stage, &mut store).await?;
    output::progress(
        "A shop with 50 pieces in stock has accepted 55 orders, on both sides of a partition.",
    );
    let reported = async {
        loop {
            match stage.client.divergences(None).await.map(|mut it| it.pop()) {
                Ok(Some(found)) => return found,
                _ => sleep(LOOK).await,
            }
        }
    };
    let found = timeout(STEP, reported)
        .await
        .context("no divergence is reported")?;
    let merged = send_order(&stage.client, &found, DivergenceOrder::Merge, STEP).await?;
    output::progress(format!(
        "The former leader's writes: {}.",
        merged.tail.counts
    ));
    for (key, expected) in [
        ("visits", "55"),
        ("stock", "0"),
        ("price:tea", "4"),
        ("price:cake", "7"),
    ] {
        let value = store.get(key).await?.unwrap_or_default();
        ensure!(value == expected, "{key} is {value}, not {expected}");
        output::progress(format!("  {key} = {value}"));
    }
    output::progress("Held:");
    for item in open(&merged, Listing::Outcomes)? {
        let (write, verdict) = item?;
        if verdict.outcome == Outcome::Held {
            let words = Vec::from_iter(write.changes[0].command.iter().map(|it| it.text()));
            output::progress(format!("  {}: {}", words.join(" "), verdict.reason));
        }
    }
    Ok(stage)
}
