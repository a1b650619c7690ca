//! The SDK's locks: a holder always has its key, whatever other users of its session or operators
//! do.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_client::{ErrorKind, KeyRange, Kv, Lock, Read, Session, SessionEvents, SessionOptions};

use crate::support::Cluster;

/// Far longer than anything here takes.
const PATIENCE: Duration = Duration::from_secs(30);

struct Holder {
    kv: Kv,
    session: Session,
    _events: SessionEvents,
}

impl Holder {
    async fn open(cluster: &Cluster) -> Self {
        Self::open_with(cluster, SessionOptions::default()).await
    }

    async fn open_with(cluster: &Cluster, options: SessionOptions) -> Self {
        let client = cluster.client();
        let options = SessionOptions {
            ttl: Duration::from_secs(20),
            ..options
        };
        let (session, events) = client.open_session(options).await.unwrap();
        Self {
            kv: client.kv(),
            session,
            _events: events,
        }
    }

    /// Waits for the lock `l` in a task.
    fn locking(&self) -> tokio::task::JoinHandle<Lock> {
        let (kv, session) = (self.kv.clone(), self.session.clone());
        tokio::spawn(async move { kv.lock(&session, "l").await.unwrap() })
    }

    /// The leases in the queue, in order.
    async fn line(&self) -> Vec<i64> {
        use quorate_client::kv::pb::range_request::{SortOrder, SortTarget};
        let read = Read::of(KeyRange::prefix("l/"));
        let read = read.sorted(SortTarget::Create, SortOrder::Ascend);
        let found = self.kv.range(read).await.unwrap();
        found.kvs.into_iter().map(|pair| pair.lease).collect()
    }

    fn lease(&self) -> i64 {
        i64::try_from(self.session.key().id.0).unwrap()
    }

    /// Waits until exactly these are in the queue.
    async fn until_line(&self, expected: &[&Self]) {
        let expected: Vec<i64> = expected.iter().map(|holder| holder.lease()).collect();
        let stands = async {
            while self.line().await != expected {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        if tokio::time::timeout(PATIENCE, stands).await.is_err() {
            panic!("{:?} stand in line, not {expected:?}", self.line().await);
        }
    }

    /// Asserts that this session holds the lock, with the key that matches its token.
    async fn assert_holds(&self, lock: &Lock) {
        assert!(lock.check());
        let pair = self.kv.get(lock.key().clone()).await.unwrap();
        let created = pair.map(|pair| pair.create_revision.unsigned_abs());
        assert_eq!(created, Some(lock.fencing_token().0), "it has no key");
        assert_eq!(self.line().await.first(), Some(&self.lease()));
    }
}

async fn finished<T>(task: tokio::task::JoinHandle<T>) -> T {
    let task = tokio::time::timeout(PATIENCE, task);
    task.await.expect("it ends").unwrap()
}

#[tokio::test]
async fn a_lock_that_was_given_up_and_is_wanted_again_is_held_with_its_key() {
    let cluster = Cluster::start();
    let (first, second) = (Holder::open(&cluster).await, Holder::open(&cluster).await);
    for round in 0..10 {
        let held = first.kv.lock(&first.session, "l").await.unwrap();
        let given_up = second.kv.lock(&second.session, "l");
        let given_up = tokio::time::timeout(Duration::from_millis(10 * round), given_up);
        assert!(given_up.await.is_err());
        let wanted = second.locking();
        second.until_line(&[&first, &second]).await;
        held.unlock().await.unwrap();
        let lock = finished(wanted).await;
        second.assert_holds(&lock).await;
        lock.unlock().await.unwrap();
    }
}

#[tokio::test]
async fn whoever_gives_up_leaves_the_line_even_before_it_stands_there_and_outside_of_a_runtime() {
    let cluster = Cluster::start();
    let (first, second) = (Holder::open(&cluster).await, Holder::open(&cluster).await);
    let held = first.kv.lock(&first.session, "l").await.unwrap();
    // Polled once, which sends the request, then dropped.
    let mut asked = Box::pin(second.kv.lock(&second.session, "l"));
    assert!(futures_util::poll!(asked.as_mut()).is_pending());
    tokio::time::sleep(Duration::from_millis(1)).await;
    drop(asked);
    // The server handles the dropped request before it answers this one.
    let taken = second.kv.try_lock(&second.session, "l").await.unwrap_err();
    assert_eq!(*taken.kind(), ErrorKind::Conflict);
    second.until_line(&[&first]).await;

    let (kv, session) = (second.kv.clone(), second.session.clone());
    let mut waits = Box::pin(async move { kv.lock(&session, "l").await.map(drop) });
    let stands = async { second.until_line(&[&first, &second]).await };
    tokio::select! {
        _ = &mut waits => panic!("another holds it"),
        () = stands => {}
    }
    std::thread::spawn(move || drop(waits)).join().unwrap();
    second.until_line(&[&first]).await;
    held.unlock().await.unwrap();
}

#[tokio::test]
async fn tasks_of_one_session_share_a_place_that_only_the_last_one_gives_up() {
    let cluster = Cluster::start();
    let (first, second) = (Holder::open(&cluster).await, Holder::open(&cluster).await);
    let held = first.kv.lock(&first.session, "l").await.unwrap();
    let waits = second.locking();
    second.until_line(&[&first, &second]).await;
    let taken = second.kv.try_lock(&second.session, "l").await.unwrap_err();
    assert_eq!(*taken.kind(), ErrorKind::Conflict);
    let given_up = second.kv.lock(&second.session, "l");
    let given_up = tokio::time::timeout(Duration::from_millis(100), given_up);
    assert!(given_up.await.is_err());
    second.until_line(&[&first, &second]).await;
    held.unlock().await.unwrap();
    let lock = finished(waits).await;
    second.assert_holds(&lock).await;

    // The session holds the lock already and gets the same one, which any handle can release.
    let same = second.kv.try_lock(&second.session, "l").await.unwrap();
    assert_eq!(same.fencing_token(), lock.fencing_token());
    second.assert_holds(&same).await;
    same.unlock().await.unwrap();
    assert!(!lock.check());
    let next = first.kv.try_lock(&first.session, "l").await.unwrap();
    first.assert_holds(&next).await;
    // Releasing a lock that has ended has no effect.
    lock.unlock().await.unwrap();
    first.assert_holds(&next).await;
}

#[tokio::test]
async fn a_waiter_whose_key_was_deleted_stands_in_line_again_and_one_at_a_time_holds_the_lock() {
    let cluster = Cluster::start();
    let holder = Holder::open(&cluster).await;
    let waiters = [Holder::open(&cluster).await, Holder::open(&cluster).await];
    holder.kv.lock(&holder.session, "l").await.unwrap();
    let mut waiting = Vec::new();
    for (n, waiter) in waiters.iter().enumerate() {
        waiting.push(waiter.locking());
        let line: Vec<&Holder> = std::iter::once(&holder).chain(&waiters[..=n]).collect();
        holder.until_line(&line).await;
    }
    cluster.run(&["kv", "del", "l/", "--prefix", "--yes"]).ok();
    let mut tokens = Vec::new();
    while !waiting.is_empty() {
        let all = futures_util::future::select_all(waiting);
        let (lock, at, rest) = tokio::time::timeout(PATIENCE, all)
            .await
            .expect("one has it");
        waiting = rest;
        let lock = lock.unwrap();
        let waiter = waiters.iter().find(|waiter| {
            lock.key()
                .ends_with(format!("/{:x}", waiter.lease()).as_bytes())
        });
        waiter.unwrap().assert_holds(&lock).await;
        assert!(
            !waiting.iter().any(|other| other.is_finished()),
            "{at}: two at once"
        );
        tokens.push(lock.fencing_token());
        lock.unlock().await.unwrap();
    }
    assert!(tokens.is_sorted_by(|one, next| one < next), "{tokens:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_waits_for_the_first_confirmation_of_its_session() {
    let cluster = tokio::task::block_in_place(Cluster::start);
    let was_asked = AtomicBool::new(false);
    let options = SessionOptions {
        // This skips the first keep-alive.
        health: Arc::new(move || was_asked.swap(true, Ordering::SeqCst)),
        ..SessionOptions::default()
    };
    let holder = Holder::open_with(&cluster, options).await;
    holder.assert_holds(&finished(holder.locking()).await).await;
}
