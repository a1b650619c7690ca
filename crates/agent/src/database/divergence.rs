//! Saves and merges a database's tails (docs/guides/divergence.md). That waits for the disk, so it
//! runs on threads of its own, and delays no failover.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_client::divergence::Tails;
use quorate_client::{Client, DataPosition, GroupName, NodeName, ShardKey};
use quorate_failover::{Observation, Order, Role, Tail};
use tokio::sync::{oneshot, watch};

use super::config::DatabaseConfig;
use super::{Published, exec, redis};

/// The pause after a failed attempt doubles, because each may fork the database.
const RETRY_MIN: Duration = Duration::from_millis(200);
const RETRY_MAX: Duration = Duration::from_secs(30);

fn spawn<T>(work: impl AsyncFnOnce() -> T + Send + 'static) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let thread = std::thread::Builder::new().name("tails".into());
    thread
        .spawn(move || drop(runtime.block_on(work())))
        .map(drop)
}

/// What a merge needs to know of the primary.
pub(super) struct Primary {
    pub(super) address: String,
    /// The `run_id` of its Redis process, which changes at each restart.
    pub(super) server_id: Option<String>,
    pub(super) history: Vec<DataPosition>,
    /// How many replicas must confirm a merge.
    pub(super) acks: u32,
}

impl Primary {
    pub(super) fn of(published: &watch::Receiver<Published>, shard: &ShardKey) -> io::Result<Self> {
        let published = published.borrow();
        if published.view.own.shard.is_some_and(|it| it != shard.id) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "the tail is of a deleted set",
            ));
        }
        let known = published
            .primary()
            .zip(published.view.final_history.clone());
        let (address, (history, acks)) = known.ok_or_else(|| {
            io::Error::other(
                "no primary has enough replicas in sync, or this node is not in the set",
            )
        })?;
        let mut all = published.view.peers.iter().chain([&published.view.own]);
        let status = all.find(|it| it.serving.is_some() && it.address.as_deref() == Some(address));
        Ok(Self {
            address: address.into(),
            server_id: status.and_then(|it| it.server_id.clone()),
            history,
            acks,
        })
    }
}

/// One attempt to save a tail.
struct Attempt {
    tail: Tail,
    result: oneshot::Receiver<io::Result<()>>,
    /// Dropping it ends the attempt.
    cancel: Option<oneshot::Sender<()>>,
}

/// Carries out [`Order::Save`].
pub(super) struct Saver {
    config: DatabaseConfig,
    node: NodeName,
    shard: GroupName,
    tails: Arc<Tails>,
    attempt: Option<Attempt>,
    /// When the next attempt is due, and the last pause.
    retry: Option<(Instant, Duration)>,
}

impl Saver {
    /// Also starts to report and merge the tails in `directory`.
    pub(super) fn start(
        client: &Client,
        config: &DatabaseConfig,
        directory: &Path,
        shard: GroupName,
        published: watch::Receiver<Published>,
    ) -> io::Result<Self> {
        let node = published.borrow().view.own.node.clone();
        let tails = Arc::new(Tails::open(
            directory,
            node.clone(),
            config.tail_limit_bytes(directory),
        )?);
        let saver = Self {
            config: config.clone(),
            node: node.clone(),
            shard,
            tails: Arc::clone(&tails),
            attempt: None,
            retry: None,
        };
        let (client, config) = (client.clone(), config.clone());
        spawn(async move || {
            let rules = config.merge_rules.as_deref();
            match (config.redis, config.exec) {
                (Some(config), _) => {
                    let service = redis::merge::RedisService { config, published };
                    tails.reconcile(&client, &service, rules).await
                }
                (_, Some(config)) => {
                    let service = exec::tail::ExecService {
                        config,
                        node,
                        published,
                    };
                    tails.reconcile(&client, &service, rules).await
                }
                (None, None) => unreachable!("the file was checked"),
            }
        })?;
        Ok(saver)
    }

    /// Call it before each order. Data that is about to change can no longer be saved.
    pub(super) fn before(&mut self, order: &Order) {
        if matches!(order, Order::Follow { .. } | Order::Lead { .. }) {
            self.retry = None;
            self.attempt.iter_mut().for_each(|it| it.cancel = None);
        }
        if matches!(order, Order::Follow { .. }) {
            self.tails.note_resynced(&self.shard);
        }
    }

    /// Returns whether the tail is saved or given up. Otherwise it works on that in the background.
    pub(super) async fn save(&mut self, tail: &Tail, seen: &Observation) -> bool {
        let shard = ShardKey {
            name: self.shard.clone(),
            id: tail.shard,
        };
        if !self.config.saves_tails() {
            self.tails.note_dropped(&shard, tail.range);
        }
        if self.tails.may_resync(&shard, tail.range) {
            return true;
        }
        let result = match &mut self.attempt {
            Some(attempt) => match attempt.result.try_recv() {
                Err(oneshot::error::TryRecvError::Empty) => return false,
                ended => {
                    let is_current = attempt.tail == *tail && attempt.cancel.is_some();
                    self.attempt = None;
                    is_current.then(|| ended.unwrap_or_else(|it| Err(io::Error::other(it))))
                }
            },
            None if seen.role != Role::Parked
                || self.retry.is_some_and(|(at, _)| Instant::now() < at) =>
            {
                None
            }
            None => self
                .begin(shard.clone(), tail.clone(), seen.run.clone())
                .await
                .err()
                .map(Err),
        };
        if let Some(Err(why)) = &result {
            tracing::warn!("{}: cannot save the diverged writes: {why}", self.shard);
            // One failure may be a closed connection, which needs no alert.
            if self.retry.is_some() {
                self.tails.note_failure(&shard, tail.range, why);
            }
            let pause = self
                .retry
                .map_or(RETRY_MIN, |(_, it)| (2 * it).min(RETRY_MAX));
            self.retry = Some((Instant::now() + pause, pause));
        }
        matches!(result, Some(Ok(())))
    }

    /// Returns once the attempt no longer changes the database's role.
    async fn begin(&mut self, shard: ShardKey, tail: Tail, run: String) -> io::Result<()> {
        let (config, node, tails) = (
            self.config.clone(),
            self.node.clone(),
            Arc::clone(&self.tails),
        );
        let ((done, result), (cancel, cancelled)) = (oneshot::channel(), oneshot::channel());
        let (parks, parked) = oneshot::channel::<()>();
        let attempt = Attempt {
            tail: tail.clone(),
            result,
            cancel: Some(cancel),
        };
        spawn(async move || {
            let save = async {
                let mut writer = tails.begin(&shard, tail.range);
                match (&config.redis, &config.exec) {
                    (Some(config), _) => {
                        let source = redis::tail::Source::open(config, &run, &tail).await;
                        drop(parks);
                        source?.copy(&tail, &mut writer).await?;
                    }
                    (_, Some(config)) => {
                        drop(parks);
                        exec::tail::copy(config, &node, tail.range, &mut writer).await?;
                    }
                    (None, None) => unreachable!("the file was checked"),
                }
                writer.finish()
            };
            let result = tokio::select! {
                biased;
                _ = cancelled => Err(io::ErrorKind::Interrupted.into()),
                result = save => result,
            };
            done.send(result)
        })?;
        self.attempt = Some(attempt);
        // The thread drops `parks` once the database is parked again.
        let _ = parked.await;
        Ok(())
    }
}
