//! `quorate lock NAME [-- COMMAND]`: runs COMMAND only while the lock is held.
//!
//! The lock is a key bound to a session of this process; etcd's own clients take the same lock by
//! that name. As in `contend`, a separate process (`guard`) stops COMMAND before the session's
//! lease ends.

use std::time::Duration;

use quorate_agent::guard::{self, End, Margins};
use quorate_client::kv::{KeyRange, KvFault, KvWatchEvent, Read, WatchOptions, revision_of};
use quorate_client::{ErrorKind, Kv, Lock, Session, SessionEvent, SessionEvents, SessionOptions};
use serde::Serialize;

use crate::clock;
use crate::commands::guard::{MarginArgs, extension_timer};
use crate::context::Context;
use crate::exit::{self, Code, Failure};
use crate::flags::duration;
use crate::output;
use crate::signals::StopSignals;

pub(crate) const HELP: &str = "\
COMMAND finds QUORATE_LOCK_NAME, QUORATE_LOCK_KEY and QUORATE_FENCING_TOKEN in its environment; \
its standard input is empty. The token rises with each holder, so that the resource that COMMAND \
writes to can refuse smaller ones. When COMMAND exits, the lock is released, and this command exits \
with the same code. If the lock is lost, COMMAND is stopped before anybody else can take it, and \
the exit code is 7. Without COMMAND, this command itself exits by then.";

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LockArgs {
    /// Name of the lock.
    name: String,
    /// What to run; without it, the lock is held until this command is stopped.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
    /// Wait at most this long, then exit with code 4; `0s` takes the lock only if it is free.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    wait: Option<Duration>,
    /// How long the lock outlives this process if it is not released.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "5s")]
    ttl: Duration,
    #[command(flatten)]
    margins: MarginArgs,
}

#[derive(Serialize)]
struct Held<'a> {
    lock: &'a str,
    key: String,
    fencing_token: u64,
    session: u64,
}

impl LockArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        // It would wait behind every key that begins with a slash, also the servers' own.
        if self.name.is_empty() {
            return Err(Failure::usage("the lock's name is empty").into());
        }
        let margins = self.margins.of(self.ttl)?;
        let kv = context.client()?.kv();
        let mut options = SessionOptions {
            ttl: self.ttl,
            ..SessionOptions::default()
        };
        if let Some(wait) = self.wait {
            options.open_timeout = options.open_timeout.min(wait.max(context.timeout()));
        }
        let (session, events) = kv.client().open_session(options).await?;
        let outcome = self
            .with_session(context, &kv, &session, events, margins)
            .await;
        // A failure is reported before the session can end. Without COMMAND, only the exit tells
        // that the lock is gone.
        let patience = match outcome {
            Ok(_) if !self.command.is_empty() => Duration::MAX,
            _ => time_left(&session, margins),
        };
        // Releases the lock, or the place in the queue, at once.
        if let Ok(Err(error)) = tokio::time::timeout(patience, session.close()).await {
            output::note(format!("note: {:#}", anyhow::Error::new(error)));
        }
        outcome
    }

    async fn with_session(
        &self,
        context: &Context,
        kv: &Kv,
        session: &Session,
        mut events: SessionEvents,
        margins: Margins,
    ) -> anyhow::Result<u8> {
        let mut stop = StopSignals::listen()?;
        let lock = tokio::select! {
            lock = self.take(kv, session, context.timeout()) => lock?,
            lost = session_end(&mut events) => return Err(lost.into()),
            code = stop.next() => return Ok(code),
        };
        let held = Held {
            lock: &self.name,
            key: lock.key().escape_ascii().to_string(),
            fencing_token: lock.fencing_token().0,
            session: session.key().id.0,
        };
        let lost = async {
            tokio::select! {
                lost = session_end(&mut events) => lost,
                lost = key_end(kv, &lock) => lost,
            }
        };
        if !self.command.is_empty() {
            let code = self
                .command_under(&lock, &held.key, lost, margins, &mut stop)
                .await?;
            if let Err(error) = lock.unlock().await {
                output::note(format!("note: {:#}", anyhow::Error::new(error)));
            }
            return Ok(code);
        }
        let Held {
            key, fencing_token, ..
        } = &held;
        let said = format!(
            "holds `{}` with token {fencing_token}; key {key}",
            self.name
        );
        context.event(&held, &said)?;
        let lost = tokio::select! {
            lost = lost => lost,
            lost = lapse(session, margins) => lost,
            code = stop.next() => {
                exit::force_after(time_left(session, margins) + margins.kill_before / 2, Code::Lost);
                return Ok(code);
            }
        };
        exit::force_after(margins.kill_before / 2, Code::Lost);
        Err(lost.into())
    }

    async fn take(&self, kv: &Kv, session: &Session, timeout: Duration) -> anyhow::Result<Lock> {
        let taken_by_another = |error: &quorate_client::Error| *error.kind() == ErrorKind::Conflict;
        let result = match self.wait {
            None => kv.lock(session, &self.name).await,
            Some(Duration::ZERO) => {
                let tried = tokio::time::timeout(timeout, kv.try_lock(session, &self.name));
                tried.await.map_err(|_| {
                    let message = format!("lock `{}`: no answer within {timeout:?}", self.name);
                    Failure::new(Code::Unavailable, message)
                        .with_hint("after a restore, servers grant no lock for a while")
                })?
            }
            Some(wait) => match tokio::time::timeout(wait, kv.lock(session, &self.name)).await {
                Ok(result) => result,
                Err(_) => return Err(self.not_granted(kv, session, wait).await.into()),
            },
        };
        match result {
            Err(error) if taken_by_another(&error) => {
                let hint = "without --wait, this command waits for the lock";
                Err(Failure::new(Code::Conflict, error.to_string())
                    .with_hint(hint)
                    .into())
            }
            decided => Ok(decided?),
        }
    }

    /// Why the wait was in vain. Only another's key in the queue proves a conflict.
    async fn not_granted(&self, kv: &Kv, session: &Session, wait: Duration) -> Failure {
        let name = &self.name;
        let queue = kv.range(Read::of(KeyRange::prefix(format!("{name}/"))).limit(2));
        let own = session.key().id.0;
        let message = match tokio::time::timeout(Duration::from_secs(1), queue).await {
            Ok(Ok(queue)) if queue.kvs.iter().any(|it| it.lease.cast_unsigned() != own) => {
                let message = format!("lock `{name}` was not free within {wait:?}");
                return Failure::new(Code::Conflict, message);
            }
            Ok(Ok(_)) => {
                format!("lock `{name}` is free, but the servers did not grant it within {wait:?}")
            }
            Ok(Err(_)) | Err(_) => format!(
                "lock `{name}` was not granted within {wait:?}, and no server says whether it is free"
            ),
        };
        Failure::new(Code::Unavailable, message)
            .with_hint("see `quorate status`; after a restore, servers grant no lock for a while")
    }

    async fn command_under(
        &self,
        lock: &Lock,
        key: &str,
        lost_by: impl Future<Output = Failure>,
        margins: Margins,
        stop: &mut StopSignals,
    ) -> anyhow::Result<u8> {
        let mut lost_by = std::pin::pin!(lost_by);
        let mut tick = extension_timer(self.ttl);
        let (term_at, kill_at) = loop {
            let Some(until) = lock.valid_until() else {
                return Err(lost("its session was over before COMMAND was started").into());
            };
            let deadlines = margins.deadlines(until);
            if clock::now() < deadlines.0 {
                break deadlines;
            }
            // The lease is about to end, so COMMAND would be stopped at once.
            tokio::select! {
                _ = tick.tick() => {}
                failure = &mut lost_by => return Err(failure.into()),
                code = stop.next() => return Ok(code),
            }
        };
        let environment = [
            ("QUORATE_LOCK_NAME", self.name.clone()),
            ("QUORATE_LOCK_KEY", key.to_owned()),
            ("QUORATE_FENCING_TOKEN", lock.fencing_token().to_string()),
        ];
        let (mut line, mut guarded) = guard::start(&self.command, term_at, kill_at, environment)?;
        let mut why_lost: Option<Failure> = None;
        let mut stopped_by: Option<u8> = None;
        loop {
            tokio::select! {
                end = guarded.end() => return match (end?, why_lost, stopped_by) {
                    // COMMAND finished while the lock was held.
                    (End::ByItself(code), ..) => Ok(code),
                    (End::Stopped, Some(failure), _) => Err(failure.into()),
                    (End::Stopped, None, Some(code)) => Ok(code),
                    // Stopped by the guard alone, which keeps the deadline even while this process
                    // is paused.
                    (End::Stopped, None, None) => {
                        Err(lost("its session was not confirmed in time").into())
                    }
                },
                failure = &mut lost_by, if why_lost.is_none() => {
                    why_lost = Some(failure);
                    line.stop();
                }
                code = stop.next(), if stopped_by.is_none() => {
                    stopped_by = Some(code);
                    line.stop();
                }
                _ = tick.tick() => {
                    if why_lost.is_none() && let Some(until) = lock.valid_until() {
                        let (term_at, kill_at) = margins.deadlines(until);
                        line.extend(term_at, kill_at);
                    }
                }
            }
        }
    }
}

fn lost(why: &str) -> Failure {
    Failure::new(Code::Lost, format!("the lock is lost: {why}"))
}

/// For how long the session is still confirmed, less the margin before its end.
fn time_left(session: &Session, margins: Margins) -> Duration {
    let left = |until| margins.deadlines(until).1.since(clock::now());
    session.valid_until().map_or(Duration::ZERO, left)
}

/// Waits until the session's lease is about to run out by the local clock.
async fn lapse(session: &Session, margins: Margins) -> Failure {
    while !time_left(session, margins).is_zero() {
        // In short steps, since timers stop while the machine is suspended.
        tokio::time::sleep(time_left(session, margins).min(Duration::from_millis(100))).await;
    }
    lost("its session was not confirmed in time")
}

/// Waits until the session has ended.
async fn session_end(events: &mut SessionEvents) -> Failure {
    loop {
        match events.next().await {
            Some(SessionEvent::SessionLost { cause }) => {
                return lost(&format!("its session is over: {cause}"));
            }
            None => return lost("its session is over"),
            Some(_) => {}
        }
    }
}

/// Waits until the lock's key is deleted while the session lives. Another process can then get the
/// lock at once.
async fn key_end(kv: &Kv, lock: &Lock) -> Failure {
    let mut from = lock.fencing_token().0 + 1;
    loop {
        let mut options = WatchOptions::of(KeyRange::key(lock.key().clone()));
        options.no_puts = true;
        options.start_revision = from;
        let ended = match kv.watch(options).await {
            Ok(mut watch) => loop {
                match watch.next().await {
                    Some(Ok(KvWatchEvent::Changes { .. })) | None => break None,
                    Some(Ok(_)) => {}
                    Some(Err(error)) => break Some(error),
                }
            },
            Err(error) => Some(error),
        };
        let Some(error) = ended else {
            return lost("its key was deleted");
        };
        if error.kv_fault() != Some(KvFault::Compacted) && *error.kind() != ErrorKind::Retry {
            return lost(&format!("its key cannot be watched: {error}"));
        }
        // History was compacted, or no server could watch: does the key still exist?
        match kv.range(Read::of(KeyRange::key(lock.key().clone()))).await {
            Ok(answer) => {
                let token = lock.fencing_token().0;
                let created = answer
                    .kvs
                    .first()
                    .map(|pair| pair.create_revision.unsigned_abs());
                if created != Some(token) {
                    return lost("its key was deleted");
                }
                from = revision_of(answer.header.as_ref()) + 1;
            }
            // The session decides whether the lock is still held.
            Err(error) => tracing::debug!(%error, "the lock's key could not be read"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
