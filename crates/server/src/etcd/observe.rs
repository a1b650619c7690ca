//! Observing an election: the current leader, then each change.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use quorate_coord::kv::{Blob, KeyValue, KvChange, KvError, KvOp, KvStore, Range};
use quorate_replica::admission::Use;
use quorate_types::Principal;
use quorate_wire::etcd::v3electionpb as election;
use tonic::Status;

use super::kv::MANY_KEYS;
use super::line::below;
use super::reading_right::ReadingRight;
use super::waiting::Follow;
use super::{Caller, Etcd, convert, errors};
use crate::admission::blocking::read_aside;
use crate::admission::{Admission, Origin};

/// The candidates that each observer remembers. Thousands may observe, and as many stand.
const CANDIDATES_MAX: usize = 32;
/// The leaders that each observer queues. It reads further ones from the history later.
const UNTOLD_MAX: usize = 256;
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Longer than a connection may keep memory short with unread answers.
const MEMORY_WAIT_MAX: Duration = Duration::from_secs(30);

/// Waits while unsent answers fill memory, because all observers copy a new value at once.
async fn await_memory(admission: &Admission, value_bytes: usize) -> Result<(), Status> {
    let began = tokio::time::Instant::now();
    while let Err(refusal) = admission.check(Use::Outgoing(value_bytes)) {
        if began.elapsed() >= MEMORY_WAIT_MAX {
            return Err(errors::of_refused_stream(refusal));
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    Ok(())
}

pub(super) struct Observer {
    etcd: Etcd,
    user: Principal,
    right: ReadingRight,
    leaders: Leaders,
    follow: Option<Follow>,
}

impl Observer {
    pub(super) async fn new(
        etcd: Etcd,
        caller: &Caller,
        right: ReadingRight,
        prefix: Blob,
    ) -> Result<Self, Status> {
        let publisher = Arc::clone(&etcd.replica.publisher);
        let scan = KvOp::Range(below(&prefix));
        let is_long = (publisher.version().state.kv().read_bytes(&scan, MANY_KEYS)).is_none();
        let find = move || Leaders::new(prefix, publisher.version().state.kv());
        let leaders = match is_long {
            true => etcd.aside(caller, || Ok((find(), 0))).await?.into_inner(),
            false => find(),
        };
        Ok(Self {
            etcd,
            user: caller.sharer(),
            right,
            leaders,
            follow: None,
        })
    }

    /// The next leader to report.
    pub(super) async fn next(&mut self) -> Result<election::LeaderResponse, Status> {
        loop {
            if let Some((revision, leader)) = self.leaders.tell.pop_front() {
                await_memory(
                    &self.etcd.replica.calls.admission,
                    convert::size_bytes(&leader),
                )
                .await?;
                let version = self.etcd.replica.version();
                (self.right).check(version.state.auth(), [&leader.key].into_iter())?;
                return Ok(election::LeaderResponse {
                    header: Some(self.etcd.header(revision)),
                    kv: Some(convert::key_value(&leader)),
                });
            }
            self.leaders.tell.shrink_to(1);
            if self.leaders.is_behind {
                self.follow = None;
            }
            match &mut self.follow {
                Some(follow) => match follow.next().await {
                    Some(changes) => {
                        // Nothing earlier was missed, so a catch-up needs no older history.
                        let first = changes.first().map_or(0, KvChange::mod_revision);
                        self.leaders.next = self.leaders.next.max(first);
                        let count = changes.len();
                        self.update(count, move |it, store| it.take(changes.iter(), store))
                            .await?;
                    }
                    None => self.follow = None,
                },
                None => {
                    // Follow first, so that no change is missed between the version and the
                    // follower's first batch.
                    let prefix = self.leaders.prefix.clone();
                    self.follow = Some(self.etcd.waiting.follow(prefix));
                    let version = self.etcd.replica.version();
                    let missed = version.state.kv().changes(self.leaders.next);
                    let count = missed.take(CANDIDATES_MAX + 1).count();
                    drop(version);
                    self.update(count, Leaders::catch_up).await?;
                }
            }
        }
    }

    /// Processes `count` changes. If they may use up the remembered candidates, the prefix is
    /// scanned again, which must not hold up the network thread.
    async fn update(
        &mut self,
        count: usize,
        work: impl FnOnce(&mut Leaders, &KvStore) -> Result<(), KvError> + Send + 'static,
    ) -> Result<(), Status> {
        let (replica, known) = (&self.etcd.replica, self.leaders.candidates.len());
        let admission = Arc::clone(&replica.calls.admission);
        // New candidates take memory in every observer, long after the port has admitted it.
        let entries = known + count;
        let check_memory =
            move || (admission.check(Use::Observer { entries })).map_err(errors::of_refused_stream);
        check_memory()?;
        if count < known || !self.leaders.has_more && known + count <= CANDIDATES_MAX {
            let done = work(&mut self.leaders, replica.version().state.kv());
            return done.map_err(|error| errors::of_kv(&error));
        }
        let (publisher, mut leaders) = (Arc::clone(&replica.publisher), self.leaders.clone());
        let update = move || {
            check_memory()?;
            let done = work(&mut leaders, publisher.version().state.kv());
            done.map(|()| leaders)
                .map_err(|error| errors::of_kv(&error))
        };
        let admission = Arc::clone(&replica.calls.admission);
        let updated = read_aside(admission, self.user.clone(), Origin::SERVER, update).await;
        match updated {
            Ok(leaders) => self.leaders = leaders?,
            // Like a watch, an observer lines up again.
            Err(_) => {
                self.leaders.is_behind = true;
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
        Ok(())
    }
}

/// The leaders of a name, worked out from the changes below its prefix.
///
/// # Invariants
/// - `candidates` holds the first of the keys below the prefix after revision `next - 1`: all of
///   them, unless `has_more`.
#[derive(Clone)]
struct Leaders {
    prefix: Blob,
    /// By creation, then key, since one transaction may create several.
    candidates: BTreeMap<(u64, Blob), KeyValue>,
    has_more: bool,
    next: u64,
    /// Whether changes were left unprocessed, so that it has to catch up.
    is_behind: bool,
    told: Option<(Blob, u64)>,
    /// Leaders that are not reported yet, each with a revision at which it led.
    tell: VecDeque<(u64, KeyValue)>,
}

impl Leaders {
    fn new(prefix: Blob, store: &KvStore) -> Self {
        let mut leaders = Self {
            prefix,
            candidates: BTreeMap::new(),
            has_more: true,
            next: store.revision() + 1,
            is_behind: false,
            told: None,
            tell: VecDeque::new(),
        };
        let settled = leaders.settle(store.revision(), store);
        settled.expect("the newest revision is there");
        leaders
    }

    /// Queues the leader after a revision if it changed.
    fn settle(&mut self, revision: u64, store: &KvStore) -> Result<(), KvError> {
        if self.candidates.is_empty() && self.has_more {
            let past = Some(revision).filter(|it| *it < store.revision());
            let found = store.range(&Range {
                revision: past.map_or(0, convert::signed),
                limit: CANDIDATES_MAX as i64,
                ..below(&self.prefix)
            })?;
            let by_creation = |kv: KeyValue| ((kv.create_revision, kv.key.clone()), kv);
            self.candidates = found.kvs.into_iter().map(by_creation).collect();
            self.has_more = found.more;
        }
        let Some(leader) = self.candidates.values().next() else {
            return Ok(());
        };
        let is = (leader.key.clone(), leader.mod_revision);
        if self.told.as_ref() != Some(&is) {
            self.tell.push_back((revision, leader.clone()));
            self.told = Some(is);
        }
        Ok(())
    }

    /// Processes changes: whole revisions, in order, until the queue of leaders is full.
    fn take<'a>(
        &mut self,
        changes: impl Iterator<Item = &'a KvChange>,
        store: &KvStore,
    ) -> Result<(), KvError> {
        let next = self.next;
        let mut changes = changes.filter(|it| it.mod_revision() >= next).peekable();
        while let Some(change) = changes.next() {
            let revision = change.mod_revision();
            match change {
                KvChange::Put(kv) => {
                    let place = (kv.create_revision, kv.key.clone());
                    let last = self.candidates.keys().next_back();
                    if !self.has_more || Some(&place) <= last {
                        self.candidates.insert(place, kv.clone());
                    }
                    if self.candidates.len() > CANDIDATES_MAX {
                        self.candidates.pop_last();
                        self.has_more = true;
                    }
                }
                KvChange::Delete { key, .. } => self.candidates.retain(|_, kv| kv.key != *key),
            }
            if changes
                .peek()
                .is_none_or(|next| next.mod_revision() != revision)
            {
                self.settle(revision, store)?;
                self.next = revision + 1;
                if self.tell.len() >= UNTOLD_MAX {
                    self.is_behind = true;
                    break;
                }
            }
        }
        Ok(())
    }

    /// Processes the changes that a version has since the last ones.
    ///
    /// # Errors
    /// [`KvError::Compacted`]: some of them are gone.
    fn catch_up(&mut self, store: &KvStore) -> Result<(), KvError> {
        let compacted = store.compacted_in(&below(&self.prefix).range);
        if compacted > self.next {
            let asked = self.next;
            return Err(KvError::Compacted { asked, compacted });
        }
        let (missed, prefix) = (store.changes(self.next), self.prefix.clone());
        let missed = missed.filter(|change| change.key().starts_with(&prefix));
        self.is_behind = false;
        self.take(missed, store)?;
        if !self.is_behind {
            self.next = self.next.max(store.revision() + 1);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::publish::space::Space;

    /// Leaders still to be reported, as value and revision.
    fn told(leaders: &mut Leaders) -> Vec<String> {
        let told = leaders.tell.drain(..);
        told.map(|(revision, kv)| format!("{}@{revision}", String::from_utf8_lossy(&kv.value())))
            .collect()
    }

    fn following(space: &Space) -> Leaders {
        Leaders::new(Blob::from("e/"), space.version().state.kv())
    }

    fn catch_up(leaders: &mut Leaders, space: &Space) -> Result<(), KvError> {
        leaders.catch_up(space.version().state.kv())
    }

    #[test]
    fn the_first_created_leads_and_each_change_of_it_is_told_once() {
        let mut space = Space::default();
        let mut leaders = following(&space);
        assert!(told(&mut leaders).is_empty(), "nobody leads");
        space.put("e/b", "b1"); // 2
        space.put("e/a", "a1"); // 3: before it by name, behind it by creation
        space.put("e/a", "a2");
        space.put("e/b", "b2"); // 5
        space.put("elsewhere", "x");
        space.delete("e/b"); // 7
        space.delete("e/a");
        space.put("e/c", "c1"); // 9
        catch_up(&mut leaders, &space).unwrap();
        assert_eq!(told(&mut leaders), ["b1@2", "b2@5", "a2@7", "c1@9"]);
        catch_up(&mut leaders, &space).unwrap();
        assert!(told(&mut leaders).is_empty(), "it was told");
        assert_eq!(told(&mut following(&space)), ["c1@9"]);
    }

    #[test]
    fn a_key_that_is_made_anew_stands_behind_the_others() {
        let mut space = Space::default();
        space.put("e/a", "a1");
        space.put("e/b", "b1");
        let mut leaders = following(&space);
        space.delete("e/a"); // 4
        space.put("e/a", "a2");
        space.delete("e/b"); // 6
        catch_up(&mut leaders, &space).unwrap();
        assert_eq!(told(&mut leaders), ["a1@3", "b1@4", "a2@6"]);
    }

    #[test]
    fn each_leader_of_a_long_line_is_told_though_few_are_remembered() {
        let mut space = Space::default();
        let mut leaders = following(&space);
        for number in 0..100 {
            space.put(&format!("e/{number}"), &number.to_string());
        }
        catch_up(&mut leaders, &space).unwrap();
        assert_eq!(told(&mut leaders), ["0@2"]);
        assert_eq!(leaders.candidates.len(), CANDIDATES_MAX);
        for number in 0..100 {
            space.delete(&format!("e/{number}"));
        }
        catch_up(&mut leaders, &space).unwrap();
        let expected = Vec::from_iter((1..100).map(|it| format!("{it}@{}", 101 + it)));
        assert_eq!(told(&mut leaders), expected);
    }

    #[test]
    fn a_long_backlog_is_told_whole_but_queued_in_pieces() {
        let mut space = Space::default();
        let mut leaders = following(&space);
        for number in 0..600 {
            space.put("e/a", &number.to_string());
        }
        let mut all = Vec::new();
        for is_behind in [true, true, false] {
            catch_up(&mut leaders, &space).unwrap();
            assert!(leaders.tell.len() <= UNTOLD_MAX && leaders.is_behind == is_behind);
            all.extend(told(&mut leaders));
        }
        assert_eq!(
            all,
            Vec::from_iter((0..600).map(|it| format!("{it}@{}", it + 2)))
        );
    }

    #[test]
    fn what_comes_twice_counts_once() {
        let mut space = Space::default();
        space.put("e/a", "a1");
        let mut leaders = following(&space);
        space.delete("e/a");
        space.put("e/b", "b1");
        let changes: Vec<_> = space.version().state.kv().changes(2).cloned().collect();
        catch_up(&mut leaders, &space).unwrap();
        // A follower's first batch may repeat changes of the version.
        leaders
            .take(changes.iter(), space.version().state.kv())
            .unwrap();
        assert_eq!(told(&mut leaders), ["a1@2", "b1@4"]);
        space.delete("e/b");
        catch_up(&mut leaders, &space).unwrap();
        space.put("e/c", "c1");
        catch_up(&mut leaders, &space).unwrap();
        assert_eq!(told(&mut leaders), ["c1@6"]);
    }

    #[test]
    fn a_gap_that_a_compaction_made_is_an_error_and_the_compacted_revision_itself_is_none() {
        let mut space = Space::default();
        space.put("e/a", "a1");
        let (mut in_time, mut late) = (following(&space), following(&space));
        space.delete("e/a"); // 3
        space.compact(3);
        catch_up(&mut in_time, &space).unwrap();
        space.put("e/b", "b1"); // 4
        catch_up(&mut in_time, &space).unwrap();
        assert_eq!(told(&mut in_time), ["a1@2", "b1@4"]);
        space.compact(4);
        let error = KvError::Compacted {
            asked: 3,
            compacted: 4,
        };
        assert_eq!(catch_up(&mut late, &space), Err(error));
    }
}
