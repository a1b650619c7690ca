//! The benchmark: a session that leads all groups closes, and a fresh process of one SDK takes them
//! over. Then that process checks its lease while it is cut off from the servers.

use std::io::Write;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use quorate_client::{ContenderSpec, GroupName, NodeName, NodeSpec, SessionOptions};
use tokio::time::sleep;

use super::nodes::{Language, Node, Programs, Task};
use super::{Cluster, TIMEOUT, until};

/// How often a trial node checks for each line of input.
const CHECKS: u32 = 100_000;

/// How many times as long as the Rust SDK another may take.
fn ratio_max(language: Language) -> f64 {
    match language {
        Language::Python => 10.0,
        _ => 3.0,
    }
}

pub(super) async fn run(
    cluster: &Cluster,
    programs: &Programs,
    count: usize,
    runs: u16,
) -> anyhow::Result<()> {
    let languages = &programs.languages;
    ensure!(
        languages[0] == Language::Rust,
        "the first language must be rust"
    );
    let groups = cluster.create_groups(count).await?;
    let mut measured = vec![(Vec::new(), Vec::new()); languages.len()];
    for _ in 0..runs {
        for (language, (takeovers, checks)) in languages.iter().zip(&mut measured) {
            let (takeover, check) = measure(cluster, programs, *language, &groups).await?;
            takeovers.push(takeover);
            checks.push(check);
        }
    }
    let rust = median(&mut measured[0].0);
    println!("{count} groups, median of {runs} runs");
    println!("SDK     TAKEOVER  RATIO  TARGET  CHECK WHILE CUT OFF");
    for (language, (takeovers, checks)) in languages.iter().zip(&mut measured) {
        let (takeover, check) = (median(takeovers), median(checks));
        let (ratio, target) = (takeover.div_duration_f64(rust), ratio_max(*language));
        let missed = if ratio > target { "  MISSED" } else { "" };
        let (name, millis) = (language.name(), takeover.as_millis());
        println!("{name:<6} {millis:>6} ms {ratio:>6.2} {target:>7}  {check:?}{missed}");
    }
    Ok(())
}

fn median(times: &mut [Duration]) -> Duration {
    times.sort();
    times[times.len() / 2]
}

/// The time of the takeover, and of one check.
async fn measure(
    cluster: &Cluster,
    programs: &Programs,
    language: Language,
    groups: &[GroupName],
) -> anyhow::Result<(Duration, Duration)> {
    let task = Task {
        mode: "hold",
        groups: groups.len(),
        ttl: Duration::from_secs(20),
    };
    let options = SessionOptions {
        ttl: task.ttl,
        ..SessionOptions::for_node(NodeSpec::new(NodeName::new("holder")?))
    };
    let (holder, _) = cluster.client.open_session(options).await?;
    let entries = groups
        .iter()
        .map(|it| (it.clone(), ContenderSpec::default()));
    holder.contend(entries).await?;
    await_led(cluster, 1).await?;
    let mut node = Node::start(cluster, programs, language, task).await?;
    await_led(cluster, 2).await?;

    let began = Instant::now();
    let (closed, leading) = tokio::join!(holder.close(), async {
        next_line(&mut node)
            .await
            .map(|line| (line, began.elapsed()))
    });
    closed?;
    let (line, takeover) = leading?;
    ensure!(line == "leading", "{} printed `{line}`", node.name);

    node.link.cut(true);
    writeln!(node.process.stdin.as_mut().expect("it is piped"))?;
    let line = next_line(&mut node).await?;
    let nanos = line.strip_prefix(&format!("checked {CHECKS} "));
    let nanos = nanos.with_context(|| format!("{} printed `{line}` while cut off", node.name))?;
    node.link.cut(false);
    node.terminate().await?;
    Ok((takeover, Duration::from_nanos(nanos.parse()?) / CHECKS))
}

/// Waits until the holder leads all groups, and each has this many contenders.
async fn await_led(cluster: &Cluster, contenders: u32) -> anyhow::Result<()> {
    until("all contend in all groups", async || {
        // Listing is expensive, and the node's start is to be over before the takeover.
        sleep(Duration::from_millis(500)).await;
        let groups = cluster.client.list_all_groups("").await?.groups;
        Ok(groups.iter().all(|group| {
            let leader = group.state.leader();
            group.contenders == contenders && leader.is_some_and(|it| it.as_str() == "holder")
        }))
    })
    .await
}

async fn next_line(node: &mut Node) -> anyhow::Result<String> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(line) = node.next_line()? {
            return Ok(line);
        }
        node.check_running()?;
        ensure!(
            Instant::now() < deadline,
            "{} has printed nothing",
            node.name
        );
        sleep(Duration::from_millis(1)).await;
    }
}
