//! Measures a large merge, and what it costs ordinary writes.

use std::io;
use std::time::{Duration, Instant};

use anyhow::ensure;
use futures_util::future::try_join_all;
use quorate_agent::resp::Pipeline;
use quorate_client::divergence::DivergenceOrder;

use super::{Lab, ORDER_TIMEOUT, cut_replicas, depose, heal, open, send_order};

const WRITERS: usize = 16;
const COUNTERS: u32 = 1_000;
const BASELINE: Duration = Duration::from_secs(3);

/// Runs `work` beside ordinary writers, and also returns their p99.
async fn beside_writers<T>(
    port: u16,
    work: impl Future<Output = T>,
) -> anyhow::Result<(T, Duration)> {
    let mut times = vec![Vec::new(); WRITERS];
    let write = async |times: &mut Vec<Duration>| -> io::Result<()> {
        let mut connection = open(port).await?;
        loop {
            let since = Instant::now();
            connection.call(&["INCR", "sold:0"]).await?;
            times.push(since.elapsed());
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let done = tokio::select! {
        done = work => done,
        Err(error) = try_join_all(times.iter_mut().map(write)) => return Err(error.into()),
    };
    let mut times = times.concat();
    times.sort_unstable();
    Ok((
        done,
        times
            .get(times.len() * 99 / 100)
            .copied()
            .unwrap_or_default(),
    ))
}

pub(in crate::demo::redis) async fn measure(lab: &mut Lab, writes: u32) -> anyhow::Result<String> {
    let old = lab.settle().await?;
    cut_replicas(lab, old).await?;
    let mut pipeline = Pipeline::default();
    (0..writes).for_each(|it| pipeline.push(&["INCR", &format!("stock:{}", it % COUNTERS)]));
    open(lab.nodes[old].redis.direct)
        .await?
        .run(pipeline)
        .await?;
    let before_kib = lab.manager_peak_kib(old);
    let new = depose(lab, old).await?;
    let (tail, port) = (heal(lab).await?.remove(0), lab.nodes[new].redis.direct);
    let ((), quiet) = beside_writers(port, tokio::time::sleep(BASELINE)).await?;
    let since = Instant::now();
    let (merged, busy) = beside_writers(
        port,
        send_order(
            lab.client(),
            &tail,
            DivergenceOrder::Merge,
            10 * ORDER_TIMEOUT,
        ),
    )
    .await?;
    let (lasted, counts) = (since.elapsed(), merged?.tail.counts);
    ensure!(
        counts.merged == u64::from(writes),
        "of {writes} writes: {counts}"
    );
    Ok(format!(
        "merged {writes} writes in {lasted:.1?}; the agent's peak memory rose by {} KiB\n\
         p99 of ordinary writes: {quiet:.2?} before, {busy:.2?} meanwhile; ratio {:.2}",
        lab.manager_peak_kib(old).saturating_sub(before_kib),
        busy.div_duration_f64(quiet)
    ))
}
