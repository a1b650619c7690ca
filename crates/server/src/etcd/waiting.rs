//! Wakes calls that wait for the deletion of a key, and sends changes below a prefix to their
//! followers. One table serves all calls of a server.
//!
//! It looks at each published version, off the apply path, and wakes exactly the waiters of the
//! changed keys. A waiter that was woken has to check for itself. A waiter costs one entry, and the
//! end of one in a queue of a thousand wakes one.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, Once, Weak};

use quorate_coord::kv::{Blob, KvChange, KvStore};
use tokio::sync::{Notify, mpsc};

use crate::lock;
use crate::publish::Publisher;
use crate::tasks;

/// Batches that a follower may lag. After that it is dropped, and has to catch up from a version.
const QUEUE_BATCHES: usize = 64;
/// A key with more slashes is compared with each followed prefix instead.
const LOOKUPS_MAX: usize = 16;
/// Changes that are looked up at a time. The network thread may wait for the table meanwhile.
const SLICE_CHANGES: usize = 1_024;
/// The changes of one version that are copied for a prefix, and for all prefixes together. Followers
/// that would get more are dropped too, since no budget counts these copies.
const BATCH_CHANGES_MAX: usize = 4_096;
const COPIED_CHANGES_MAX: usize = 65_536;

/// The table.
///
/// # Invariants
/// - Every change through revision `seen` was looked at. An entry gets every change after the
///   version that was newest when it was made, and may get some earlier ones.
/// - No key or prefix in it has an empty list.
pub(crate) struct Waiting {
    table: Mutex<Table>,
    publisher: Arc<Publisher>,
    started: Once,
}

#[derive(Default)]
struct Table {
    seen: u64,
    /// The id of the next entry.
    next: u64,
    /// Waiters for the deletion of a key.
    keys: HashMap<Blob, Vec<(u64, Arc<Notify>)>>,
    /// Followers of the keys below a prefix, which ends with a slash.
    prefixes: HashMap<Blob, Vec<(u64, mpsc::Sender<Changes>)>>,
}

/// Changes below one prefix, in order and in whole revisions. All followers share them.
pub(crate) type Changes = Arc<[KvChange]>;

/// The changes of one version, grouped by the prefixes that have followers.
#[derive(Default)]
struct Batches {
    /// `None` if the prefix had too many changes to copy.
    of: HashMap<Blob, Option<Vec<KvChange>>>,
    copied: usize,
}

impl Batches {
    fn add(&mut self, prefix: &Blob, change: &KvChange) {
        let entry = self.of.entry(prefix.clone()).or_insert(Some(Vec::new()));
        let Some(batch) = entry else { return };
        if batch.len() < BATCH_CHANGES_MAX && self.copied < COPIED_CHANGES_MAX {
            batch.push(change.clone());
            self.copied += 1;
        } else {
            self.copied -= batch.len();
            *entry = None;
        }
    }
}

impl Waiting {
    pub(crate) fn new(publisher: Arc<Publisher>) -> Arc<Self> {
        let table = Table {
            seen: publisher.version().state.kv().revision(),
            ..Table::default()
        };
        Arc::new(Self {
            table: Mutex::new(table),
            publisher,
            started: Once::new(),
        })
    }

    /// Registers a waiter for the deletion of any of some keys. Look at the newest version *after*
    /// this call: it shows earlier deletions, and later ones wake the waiter.
    pub(crate) fn for_deletion(self: &Arc<Self>, keys: Vec<Blob>) -> Wait {
        self.start();
        let woken = Arc::new(Notify::new());
        let mut table = lock(&self.table);
        let id = table.next;
        table.next += 1;
        for key in &keys {
            let entry = (id, Arc::clone(&woken));
            table.keys.entry(key.clone()).or_default().push(entry);
        }
        drop(table);
        Wait {
            waiting: Arc::clone(self),
            id,
            keys,
            woken,
        }
    }

    /// Follows the keys below a prefix. The newest version after this call shows the changes that
    /// the follower does not get.
    pub(crate) fn follow(self: &Arc<Self>, prefix: Blob) -> Follow {
        assert_eq!(prefix.last(), Some(&b'/'), "prefixes are found by slashes");
        self.start();
        let (sender, changes) = mpsc::channel(QUEUE_BATCHES);
        let mut table = lock(&self.table);
        let id = table.next;
        table.next += 1;
        let list = table.prefixes.entry(prefix.clone()).or_default();
        list.push((id, sender));
        drop(table);
        Follow {
            waiting: Arc::clone(self),
            id,
            prefix,
            changes,
        }
    }

    /// Starts the waking task with the first waiter. The task ends with the table.
    fn start(self: &Arc<Self>) {
        self.started.call_once(|| {
            // Earlier changes concern nobody, and there may be millions.
            lock(&self.table).seen = self.publisher.version().state.kv().revision();
            let mut changes = self.publisher.changes();
            let table = Arc::downgrade(self);
            tasks::spawn(async move {
                loop {
                    changes.borrow_and_update();
                    // On a blocking thread, since one version may have a hundred thousand changes.
                    let table = Weak::clone(&table);
                    let looked = tasks::spawn_blocking(move || {
                        let waiting = table.upgrade()?;
                        let version = waiting.publisher.version();
                        waiting.look(version.state.kv());
                        Some(())
                    });
                    let looked = looked.await.expect("looking does not panic");
                    if looked.is_none() || changes.changed().await.is_err() {
                        return;
                    }
                }
            });
        });
    }

    /// Wakes the waiters of all changes since the last call.
    fn look(&self, store: &KvStore) {
        let mut batches = Batches::default();
        let from = lock(&self.table).first_wanted(store);
        let mut changes = from.into_iter().flat_map(|from| store.changes(from));
        loop {
            let slice = Vec::from_iter(changes.by_ref().take(SLICE_CHANGES));
            if slice.is_empty() {
                break;
            }
            lock(&self.table).look(&slice, &mut batches);
        }
        let share = |(prefix, batch): (_, Option<_>)| (prefix, batch.map(Changes::from));
        let batches = Vec::from_iter(batches.of.into_iter().map(share));
        let mut table = lock(&self.table);
        for (prefix, batch) in &batches {
            match batch {
                Some(batch) => table.send(prefix, batch),
                None => drop(table.prefixes.remove(prefix)),
            }
        }
        table.seen = table.seen.max(store.revision());
    }
}

impl Table {
    /// The followed prefixes of a key.
    fn prefixes_of(&self, key: &[u8]) -> Vec<&Blob> {
        let ends = || (0..key.len()).filter(|n| key[*n] == b'/');
        // Each look-up hashes the key from its start, so many would take quadratic time.
        if ends().nth(LOOKUPS_MAX).is_some() {
            return Vec::from_iter(self.prefixes.keys().filter(|it| key.starts_with(it)));
        }
        let found = ends().filter_map(|n| self.prefixes.get_key_value(&key[..=n]));
        found.map(|(prefix, _)| prefix).collect()
    }

    /// The first revision to look at. `None` if there is none, or nobody waits.
    fn first_wanted(&mut self, store: &KvStore) -> Option<u64> {
        let from = self.seen + 1;
        if store.revision() < from || self.keys.is_empty() && self.prefixes.is_empty() {
            return None;
        }
        if store.own_compacted() > from {
            // A snapshot was installed, and the changes before it are unknown: wake everybody.
            let all = self.keys.values().flatten();
            all.for_each(|(_, woken)| woken.notify_one());
            self.prefixes.clear();
            return None;
        }
        Some(from)
    }

    /// Wakes the waiters of these changes, and adds each change to its followed prefixes' batches.
    fn look(&self, changes: &[&KvChange], batches: &mut Batches) {
        for &change in changes {
            if let KvChange::Delete { key, .. } = change
                && let Some(list) = self.keys.get(key)
            {
                list.iter().for_each(|(_, woken)| woken.notify_one());
            }
            if self.prefixes.is_empty() {
                continue;
            }
            for prefix in self.prefixes_of(change.key()) {
                batches.add(prefix, change);
            }
        }
    }

    /// Sends a batch to a prefix's followers, and drops those that lag too far.
    fn send(&mut self, prefix: &Blob, batch: &Changes) {
        let Some(list) = self.prefixes.get_mut(prefix) else {
            return;
        };
        list.retain(|(_, sender)| sender.try_send(Arc::clone(batch)).is_ok());
        if list.is_empty() {
            self.prefixes.remove(prefix);
        }
    }
}

/// Removes an entry from its list, and the list if it is empty.
fn strike<T>(lists: &mut HashMap<Blob, Vec<(u64, T)>>, name: &Blob, id: u64) {
    if let Some(list) = lists.get_mut(name) {
        list.retain(|(other, _)| *other != id);
        if list.is_empty() {
            lists.remove(name);
        }
    }
}

/// A registered waiter; dropping it removes the entry.
pub(crate) struct Wait {
    waiting: Arc<Waiting>,
    id: u64,
    keys: Vec<Blob>,
    woken: Arc<Notify>,
}

impl Wait {
    /// Returns when one of the keys may be gone, also for a deletion before this call.
    pub(crate) async fn woken(&self) {
        self.woken.notified().await;
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        let mut table = lock(&self.waiting.table);
        for key in &self.keys {
            strike(&mut table.keys, key, self.id);
        }
    }
}

/// A registered follower; dropping it removes the entry.
pub(crate) struct Follow {
    waiting: Arc<Waiting>,
    id: u64,
    prefix: Blob,
    changes: mpsc::Receiver<Changes>,
}

impl Follow {
    /// The next changes. `None` if the follower lagged or had too many changes at once. The caller
    /// must then follow again, and catch up from the history.
    pub(crate) async fn next(&mut self) -> Option<Changes> {
        self.changes.recv().await
    }
}

impl Drop for Follow {
    fn drop(&mut self) {
        strike(
            &mut lock(&self.waiting.table).prefixes,
            &self.prefix,
            self.id,
        );
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::publish::space::{Space, delete, put};

    const PATIENCE: Duration = Duration::from_secs(20);

    fn wait(waiting: &Arc<Waiting>, keys: &[&str]) -> Wait {
        waiting.for_deletion(keys.iter().map(|key| Blob::from(*key)).collect())
    }

    async fn is_woken(wait: &Wait) {
        let woken = tokio::time::timeout(PATIENCE, wait.woken()).await;
        woken.expect("it is woken");
    }

    /// Whether a waiter was woken by the versions published so far.
    async fn was_woken(waiting: &Waiting, space: &Space, wait: &Wait) -> bool {
        let newest = space.version().state.kv().revision();
        let looked = async {
            while lock(&waiting.table).seen < newest {
                tokio::task::yield_now().await;
            }
        };
        let looked = tokio::time::timeout(PATIENCE, looked).await;
        looked.expect("what is published is looked at");
        futures_util::FutureExt::now_or_never(wait.woken()).is_some()
    }

    /// Changes as text: `+key` put, `-key` deleted, each with its revision.
    fn short(changes: &Changes) -> Vec<String> {
        let short = |change: &KvChange| {
            let sign = match change {
                KvChange::Put(_) => '+',
                KvChange::Delete { .. } => '-',
            };
            let key = String::from_utf8_lossy(change.key());
            format!("{sign}{key}@{}", change.mod_revision())
        };
        changes.iter().map(short).collect()
    }

    async fn next(follow: &mut Follow) -> Option<Vec<String>> {
        let next = tokio::time::timeout(PATIENCE, follow.next()).await;
        next.expect("it goes on").as_ref().map(short)
    }

    #[tokio::test]
    async fn a_key_with_a_million_slashes_reaches_its_followers() {
        let mut space = Space::default();
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let mut follow = waiting.follow(Blob::from("a/"));
        space.put(&format!("b{}", "/".repeat(20)), "");
        space.put(&format!("a{}", "/".repeat(1 << 20)), "");
        let changes = next(&mut follow).await.unwrap();
        assert!(changes.len() == 1 && changes[0].starts_with("+a//"));
    }

    #[tokio::test]
    async fn a_version_of_several_slices_reaches_a_follower_in_one_batch() {
        let mut space = Space::default();
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let (mut follow, waiter) = (waiting.follow("p/".into()), wait(&waiting, &["p/0"]));
        for n in 0..2 * SLICE_CHANGES {
            space.apply(put(&format!("p/{n}"), ""));
        }
        space.delete("p/0");
        assert_eq!(
            next(&mut follow).await.unwrap().len(),
            2 * SLICE_CHANGES + 1
        );
        is_woken(&waiter).await;
    }

    #[tokio::test]
    async fn followers_of_too_many_changes_begin_again_and_others_do_not() {
        let mut space = Space::default();
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let follow = |depth| waiting.follow("p/".repeat(depth).as_str().into());
        let mut nested = Vec::from_iter((1..=40).map(follow));
        let mut narrow = waiting.follow("q/".into());
        for n in 0..=BATCH_CHANGES_MAX {
            space.apply(put(&format!("{}{n}", "p/".repeat(40)), ""));
        }
        space.put("q/a", "");
        for follow in &mut nested {
            assert_eq!(next(follow).await, None);
        }
        assert_eq!(next(&mut narrow).await.unwrap().len(), 1);
    }

    #[tokio::test]
    async fn a_deletion_wakes_all_who_wait_for_the_key_and_nobody_else() {
        let mut space = Space::default();
        for key in ["a", "ab", "b"] {
            space.put(key, "");
        }
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let (first, second) = (wait(&waiting, &["a"]), wait(&waiting, &["b", "a"]));
        let others = [wait(&waiting, &["ab"]), wait(&waiting, &["b"])];
        space.put("a", "again");
        for waiter in [&first, &second] {
            assert!(
                !was_woken(&waiting, &space, waiter).await,
                "it is still there"
            );
        }
        space.delete("a");
        is_woken(&first).await;
        is_woken(&second).await;
        for waiter in &others {
            assert!(!was_woken(&waiting, &space, waiter).await);
        }
        // It is woken once for each of its keys.
        assert!(!was_woken(&waiting, &space, &second).await);
        space.delete("b");
        is_woken(&second).await;
        is_woken(&others[1]).await;
    }

    #[tokio::test]
    async fn who_is_dropped_leaves_nothing_behind_and_takes_nobody_else_along() {
        let mut space = Space::default();
        space.put("a", "");
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let (gone, stays) = (wait(&waiting, &["a", "x"]), wait(&waiting, &["a"]));
        let (unfollowed, mut follows) = (waiting.follow("p/".into()), waiting.follow("p/".into()));
        drop((gone, unfollowed));
        space.put("p/a", "");
        assert_eq!(next(&mut follows).await.unwrap(), ["+p/a@3"]);
        space.delete("a");
        is_woken(&stays).await;
        drop((stays, follows));
        let table = lock(&waiting.table);
        assert!(table.keys.is_empty() && table.prefixes.is_empty());
    }

    #[tokio::test]
    async fn a_deletion_between_entering_and_waiting_wakes() {
        let mut space = Space::default();
        space.put("a", "");
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let waiter = wait(&waiting, &["a"]);
        space.delete("a");
        space.put("a", "another");
        assert!(was_woken(&waiting, &space, &waiter).await);
    }

    #[tokio::test]
    async fn after_a_snapshot_that_skipped_history_everybody_looks_and_followers_begin_again() {
        let mut space = Space::default();
        space.put("a", "");
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let waiter = wait(&waiting, &["a"]);
        let mut follow = waiting.follow("p/".into());
        // As after a snapshot: the deletion is compacted before this server sees it.
        for command in [delete("a"), put("p/a", ""), put("p/b", "")] {
            space.apply(command);
        }
        let newest = i64::try_from(space.version().state.kv().revision() + 3).unwrap();
        space.apply(quorate_coord::Command::CompactKv {
            caller: None,
            revision: newest,
        });
        space.publish(true);
        is_woken(&waiter).await;
        assert_eq!(next(&mut follow).await, None);
        // A new follower gets later changes.
        let mut follow = waiting.follow("p/".into());
        space.put("p/c", "");
        assert_eq!(next(&mut follow).await.unwrap(), ["+p/c@6"]);
    }

    #[tokio::test]
    async fn followers_are_told_whole_versions_of_their_own_prefix_in_order() {
        let mut space = Space::default();
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let (mut outer, mut inner) = (waiting.follow("p/".into()), waiting.follow("p/q/".into()));
        for command in [
            put("p/a", ""),
            put("p/q/b", ""),
            put("p", ""),
            put("pq/", ""),
        ] {
            space.apply(command);
        }
        space.apply(delete("p/a"));
        space.publish(false);
        assert_eq!(
            next(&mut outer).await.unwrap(),
            ["+p/a@2", "+p/q/b@3", "-p/a@6"]
        );
        assert_eq!(next(&mut inner).await.unwrap(), ["+p/q/b@3"]);
    }

    #[tokio::test]
    async fn a_follower_that_does_not_keep_up_is_let_go_and_others_are_not() {
        let mut space = Space::default();
        let waiting = Waiting::new(Arc::clone(&space.publisher));
        let (mut slow, mut quick) = (waiting.follow("p/".into()), waiting.follow("p/".into()));
        for n in 0..QUEUE_BATCHES + 1 {
            space.put("p/a", &n.to_string());
            let told = next(&mut quick).await.unwrap();
            assert_eq!(told, [format!("+p/a@{}", n + 2)]);
        }
        // It gets the batches that it was sent, and then has to begin again.
        for n in 0..QUEUE_BATCHES {
            assert_eq!(next(&mut slow).await.unwrap(), [format!("+p/a@{}", n + 2)]);
        }
        assert_eq!(next(&mut slow).await, None);
        drop(slow);
        space.put("p/a", "");
        next(&mut quick).await.unwrap();
    }
}
