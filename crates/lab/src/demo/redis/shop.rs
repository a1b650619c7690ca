//! A shop sells on both sides of a partition. Its books are checked by what Redis and the exported
//! tails say.

mod speed;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use anyhow::{bail, ensure};
use quorate_agent::resp::{Frame, Pipeline, text_of};
use quorate_client::divergence::{Divergence, DivergenceOrder, Listing, Outcome, TailState};
use tokio::task::JoinSet;

use super::lab::{Lab, NODES, Part};
use super::network::Host;
use super::witness::{call, items, open};
use crate::output;
use crate::tails::{self, send_order};
pub(super) use speed::measure;

pub(super) const RULES: &str = "\
[[rule]]\nkeys = 'stock:*'\nmerge = 'add'\nmin = 0\n
[[rule]]\nkeys = 'sold:*'\nmerge = 'add'\n
[[rule]]\nkeys = 'orders:*'\nmerge = 'add'\n";
/// An order is a counter too, so that one that is applied twice shows.
const SELL: &str = "local item = ARGV[1]
    if tonumber(redis.call('GET', 'stock:' .. item)) < 1 then return 0 end
    redis.call('DECR', 'stock:' .. item)
    redis.call('INCR', 'sold:' .. item)
    return redis.call('HINCRBY', 'orders:' .. item, ARGV[2], 1)";
const ORDER_TIMEOUT: Duration = Duration::from_secs(90);

/// Returns the orders that were accepted.
async fn sell(port: u16, item: u32, orders: Range<u32>) -> anyhow::Result<Vec<u32>> {
    let mut pipeline = Pipeline::default();
    for order in orders.clone() {
        pipeline.push(&["EVAL", SELL, "0", &item.to_string(), &order.to_string()]);
    }
    let replies = open(port).await?.run(pipeline).await?;
    Ok(orders
        .zip(replies)
        .filter(|(_, it)| *it == Frame::Integer(1))
        .map(|(order, _)| order)
        .collect())
}

/// Keeps the primary's writes from its replicas. It leads until it loses the servers too.
async fn cut_replicas(lab: &Lab, primary: usize) -> anyhow::Result<()> {
    let mut pipeline = Pipeline::default();
    pipeline.push(&["PUBLISH", "shop", ""]);
    pipeline.push(&["WAIT", "2", "10000"]);
    open(lab.nodes[primary].redis.direct)
        .await?
        .run(pipeline)
        .await?;
    for other in (0..NODES).filter(|it| *it != primary) {
        lab.network.cut(Host::Node(primary), Host::Node(other));
    }
    Ok(())
}

/// Cuts the primary off, and returns its successor.
async fn depose(lab: &mut Lab, old: usize) -> anyhow::Result<usize> {
    lab.isolate(old);
    lab.until("a new primary", async |lab: &Lab| {
        for at in (0..NODES).filter(|it| *it != old) {
            let role = items(call(lab.nodes[at].redis.direct, &["ROLE"]).await.ok()?);
            if text_of(role.first()?) == "master" && !items(role.get(2)?.clone()).is_empty() {
                return Some(at);
            }
        }
        None
    })
    .await
}

/// Ends all faults, and returns the divergences that can be merged, once there is one.
async fn heal(lab: &mut Lab) -> anyhow::Result<Vec<Divergence>> {
    lab.repair()?;
    lab.settle().await?;
    lab.until("a saved tail", async |lab: &Lab| {
        let mut all = lab.client().divergences(None).await.ok()?;
        all.retain(|it| it.tail.state == TailState::Saved);
        Some(all).filter(|it| !it.is_empty())
    })
    .await
}

/// The sales of one item.
struct Sales {
    item: u32,
    stock: u32,
    /// The node that was cut off, and its successor.
    nodes: [usize; 2],
    /// The orders that these two accepted.
    accepted: Vec<u32>,
}

impl Sales {
    /// Sells 60 % of the stock on one side, and half of it on the other.
    async fn in_partition(lab: &mut Lab, item: u32, stock: u32) -> anyhow::Result<Self> {
        let old = lab.settle().await?;
        let (port, first) = (lab.nodes[old].redis.direct, stock * 6 / 10);
        call(port, &["SET", &format!("stock:{item}"), &stock.to_string()]).await?;
        cut_replicas(lab, old).await?;
        let mut accepted = sell(port, item, 1..first + 1).await?;
        let new = depose(lab, old).await?;
        accepted.extend(
            sell(
                lab.nodes[new].redis.direct,
                item,
                first + 1..first + 1 + stock / 2,
            )
            .await?,
        );
        Ok(Self {
            item,
            stock,
            nodes: [old, new],
            accepted,
        })
    }

    /// Merges all tails, and checks the books. Returns the stock, and the held orders with reasons.
    async fn settle(&self, lab: &mut Lab) -> anyhow::Result<(i64, BTreeMap<u32, String>)> {
        let (mut held, orders_key) = (BTreeMap::new(), format!("orders:{}", self.item));
        for found in heal(lab).await? {
            let merged =
                send_order(lab.client(), &found, DivergenceOrder::Merge, ORDER_TIMEOUT).await?;
            for item in tails::open(&merged, Listing::Outcomes)? {
                let (write, verdict) = item?;
                let order = write
                    .changes
                    .iter()
                    .find(|it| it.key.text() == orders_key)
                    .and_then(|it| it.field.as_ref());
                if let (Some(order), Outcome::Held) = (order, verdict.outcome) {
                    held.insert(order.text().parse()?, verdict.reason);
                }
            }
            if merged.tail.state.is_open() {
                send_order(
                    lab.client(),
                    &merged,
                    DivergenceOrder::Discard,
                    ORDER_TIMEOUT,
                )
                .await?;
            }
        }
        let primary = lab.settle().await?;
        Ok((
            self.check(lab.nodes[primary].redis.direct, &held).await?,
            held,
        ))
    }

    async fn check(&self, port: u16, held: &BTreeMap<u32, String>) -> anyhow::Result<i64> {
        let read =
            async |command, name| call(port, &[command, &format!("{name}:{}", self.item)]).await;
        let mut orders: BTreeSet<u32> = BTreeSet::new();
        for pair in items(read("HGETALL", "orders").await?).chunks(2) {
            let (order, times) = (text_of(&pair[0]), text_of(&pair[1]));
            ensure!(times == "1", "order {order} was applied {times} times");
            orders.insert(order.parse()?);
        }
        if let Some(order) = self
            .accepted
            .iter()
            .find(|it| orders.contains(it) == held.contains_key(it))
        {
            bail!("order {order} must be either in the data or listed as held");
        }
        let left: i64 = text_of(&read("GET", "stock").await?).parse()?;
        let sold: i64 = text_of(&read("GET", "sold").await?).parse()?;
        let adds_up = sold == orders.len() as i64 && left + sold == i64::from(self.stock);
        ensure!(
            adds_up && left >= 0,
            "of {} pieces, {sold} are sold in {} orders, and {left} are left",
            self.stock,
            orders.len()
        );
        Ok(left)
    }
}

/// One partition, told in sentences.
pub(super) async fn show(lab: &mut Lab) -> anyhow::Result<String> {
    let sales = Sales::in_partition(lab, 0, 50).await?;
    let (left, held) = sales.settle(lab).await?;
    let mut text = format!(
        "A shop with {} pieces in stock has accepted {} orders, on both sides of a partition.\n\
         After the merge, the counters add up: {} are sold, and {left} are left. Oversold, and held:",
        sales.stock,
        sales.accepted.len(),
        i64::from(sales.stock) - left
    );
    for (order, reason) in held {
        text += &format!("\n  order {order}: {reason}");
    }
    Ok(text)
}

/// Starts a merge under load, and interrupts it. Returns whether it was under way by then.
async fn interrupt(lab: &mut Lab, sales: &Sales) -> anyhow::Result<bool> {
    let ([old, new], item) = (sales.nodes, sales.item);
    let tails = heal(lab).await?;
    let (mut load, port, first) = (JoinSet::new(), lab.nodes[new].redis.direct, 2 * sales.stock);
    load.spawn(async move {
        for order in first..first + first / 20 {
            drop(sell(port, item, order..order + 1).await);
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    });
    for tail in tails {
        lab.client()
            .steer_divergence(&tail, DivergenceOrder::Merge)
            .await?;
    }
    let is_merged = async |order: u32| {
        let found = call(
            port,
            &["HEXISTS", &format!("orders:{item}"), &order.to_string()],
        )
        .await;
        found.is_ok_and(|it| it == Frame::Integer(1))
    };
    lab.until("the merge to begin", async |_: &Lab| {
        is_merged(1).await.then_some(())
    })
    .await?;
    let is_under_way = !is_merged(sales.stock * 4 / 10).await;
    if item.is_multiple_of(2) {
        lab.kill(old, Part::Manager);
        lab.run(old, Part::Manager)?;
    }
    match item % 5 {
        0 | 1 => drop(depose(lab, new).await?),
        2 => lab.kill(new, Part::Redis),
        3 => lab.kill(new, Part::Manager),
        _ => lab.switch_from(new).await?,
    }
    load.shutdown().await;
    Ok(is_under_way)
}

/// Many partitions, each with a failover during its merge.
pub(super) async fn soak(lab: &mut Lab, count: u32) -> anyhow::Result<String> {
    let (mut orders, mut held, mut interrupted) = (0, 0, 0);
    for item in 0..count {
        output::note(format!("partition {} of {count}", item + 1));
        let sales = Sales::in_partition(lab, item, 3_000).await?;
        interrupted += u32::from(interrupt(lab, &sales).await?);
        held += sales.settle(lab).await?.1.len();
        orders += sales.accepted.len();
    }
    Ok(format!(
        "{count} partitions, {interrupted} with a fault in the middle of the merge: of {orders} orders, {held} are \
         listed as held, and all others are in the data once; no stock is negative"
    ))
}
