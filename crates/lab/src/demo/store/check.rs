//! What `demo store` checks from the outside: each acknowledged write is there, and no two nodes
//! accepted writes for the same keys at once.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use quorate_client::{Client, SLOTS};
use quorate_store::client::Store;
use quorate_store::journal::Accepted;
use tokio::task::JoinSet;

use super::stage::STEP;
use crate::moves::human;
use crate::output;

const WRITERS: u64 = 4;
/// The pause between two writes of a writer, which keeps the logs of a long run small.
const PAUSE: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
struct Progress {
    is_over: AtomicBool,
    count: AtomicU64,
    /// The longest write since the last report, in microseconds.
    longest_us: AtomicU64,
}

/// Writers that run until they are checked.
pub(super) struct Writers {
    progress: Arc<Progress>,
    tasks: JoinSet<anyhow::Result<u64>>,
    reported_at: Instant,
}

impl Writers {
    pub(super) async fn start(client: &Client) -> anyhow::Result<Self> {
        let router = client.router(&quorate_store::set()).await?;
        let (progress, mut tasks) = (Arc::<Progress>::default(), JoinSet::new());
        for writer in 0..WRITERS {
            let store = Store::new(router.clone(), 2 * STEP);
            tasks.spawn(write_and_read_back(store, writer, Arc::clone(&progress)));
        }
        let reported_at = Instant::now();
        Ok(Self {
            progress,
            tasks,
            reported_at,
        })
    }

    /// Reports a step, and the longest write during it.
    pub(super) fn say(&mut self, what: &str) {
        let longest = self.progress.longest_us.swap(0, Ordering::Relaxed);
        let count = self.progress.count.swap(0, Ordering::Relaxed);
        let took = std::mem::replace(&mut self.reported_at, Instant::now()).elapsed();
        let longest = human(Duration::from_micros(longest));
        output::progress(format!(
            "{what}: {}; {count} writes, the slowest in {longest}",
            human(took)
        ));
    }

    /// Stops writing, reads each acknowledged write back, and returns their number.
    pub(super) async fn check(mut self) -> anyhow::Result<u64> {
        self.progress.is_over.store(true, Ordering::Relaxed);
        let mut count = 0;
        while let Some(ended) = self.tasks.join_next().await {
            count += ended??;
        }
        Ok(count)
    }
}

/// Each write has a key of its own, so that no later write hides its loss.
async fn write_and_read_back(
    mut store: Store,
    writer: u64,
    progress: Arc<Progress>,
) -> anyhow::Result<u64> {
    let key = |number: u64| format!("{writer}/{number}");
    let mut count = 0;
    while !progress.is_over.load(Ordering::Relaxed) {
        let begun = Instant::now();
        store.put(&key(count), &count.to_string()).await?;
        let took = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
        progress.longest_us.fetch_max(took, Ordering::Relaxed);
        progress.count.fetch_add(1, Ordering::Relaxed);
        count += 1;
        // Something for compactions to drop.
        store
            .put(&format!("{writer}/last"), &count.to_string())
            .await?;
        tokio::time::sleep(PAUSE).await;
    }
    for number in 0..count {
        let found = store.get(&key(number)).await?;
        let is_there = found == Some(number.to_string());
        ensure!(
            is_there,
            "the write of {} was acknowledged, and reads as {found:?}",
            key(number)
        );
    }
    Ok(count)
}

/// Checks the journals of all nodes that ever ran, and returns the number of tenures in them.
pub(super) fn check_leaders(directory: &Path) -> anyhow::Result<usize> {
    let mut writes = Vec::new();
    for file in std::fs::read_dir(directory)? {
        let path = file?.path();
        if path.extension().is_some_and(|it| it == "journal") {
            for line in std::fs::read_to_string(&path)?.lines() {
                let write = serde_json::from_str(line);
                writes.push(write.with_context(|| format!("read `{}`", path.display()))?);
            }
        }
    }
    check_intervals(&writes)
}

/// From a leader's first write on, no earlier leader may accept a write in its slots.
fn check_intervals(writes: &[Accepted]) -> anyhow::Result<usize> {
    let mut by_end: Vec<_> = writes.iter().collect();
    by_end.sort_by_key(|it| it.between.1);
    let mut seen = BTreeSet::new();
    by_end.retain(|it| seen.insert((it.token, &it.node, it.slots.from, it.slots.to)));
    let mut firsts = by_end.into_iter().peekable();
    let mut by_start: Vec<_> = writes.iter().collect();
    by_start.sort_by_key(|it| it.between.0);
    let mut owners: Vec<Option<&Accepted>> = vec![None; SLOTS as usize];
    for write in by_start {
        while let Some(first) = firsts.next_if(|it| it.between.1 < write.between.0) {
            for owner in &mut owners[first.slots.from as usize..first.slots.to as usize] {
                if owner.is_none_or(|it| it.token < first.token) {
                    *owner = Some(first);
                }
            }
        }
        if let Some(owner) = owners[write.slot as usize]
            && (owner.token > write.token || owner.token == write.token && owner.node != write.node)
        {
            bail!(
                "two nodes led slot {} at once: {write:?} came after {owner:?}",
                write.slot
            );
        }
    }
    Ok(seen.len())
}

#[cfg(test)]
mod tests {
    use quorate_client::{FencingToken, NodeName, Slots};

    use super::*;

    #[test]
    fn a_write_after_the_first_of_a_later_owner_is_found() {
        let write = |node: &str, token, slot, from, at| Accepted {
            node: NodeName::new(node).unwrap(),
            token: FencingToken(token),
            slot,
            slots: Slots { from, to: 100 },
            between: (at, at + 1),
        };
        let split = [write("a", 7, 60, 0, 10), write("b", 9, 70, 50, 20)];
        let with = |last| check_intervals(&[&split[..], &[last]].concat());
        assert_eq!(with(write("a", 7, 10, 0, 30)).unwrap(), 2);
        assert!(with(write("a", 7, 60, 0, 30)).is_err());
        assert!(with(write("c", 9, 60, 50, 30)).is_err());
    }
}
