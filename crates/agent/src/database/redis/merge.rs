//! Merges a tail into the primary, by the script `merge.lua`.

mod fsync;
mod receipts;

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant, SystemTime};

use quorate_client::divergence::{
    Edit, Effect, KeyFilter, Outcome, Plan, Scope, Service, Step, Strategy, Target, Verdict, Write,
};
use quorate_client::{DataPosition, ShardKey};
use quorate_failover::Role;
use tokio::sync::watch;

use super::commands::{
    LEDGER_PREFIX, growth_bytes, is_linear, ledger_entry, ledger_field, ledger_key, merging,
};
use super::stream::{Stream, UNKNOWN_DB, backlog_start, make_unknown};
use super::{Info, in_time};
use crate::database::Published;
use crate::database::config::RedisConfig;
use crate::database::divergence::Primary;
use crate::resp::{Cause, Connection, Frame, Pipeline, text_of};

const SCRIPT: &str = include_str!("merge.lua");
/// A read deletes a key that has expired, which the stream then shows. Redis deletes none while
/// writes are paused, as for a switch; a script waits until that is over.
const DELETE_EXPIRED: &str = "redis.call('EXISTS', unpack(ARGV))";
/// Time limit for a batch that may be slow. Retrying a slower one could cause repeated failovers.
const BATCH_TIME_MAX: Duration = Duration::from_secs(1);
/// The ledger's field with its id. No write has this position. `merge.lua` names it too.
const ID_FIELD: &str = "0.0";
const REPLICATION_TIME: Duration = Duration::from_secs(5);
/// A merge leaves the rest of `maxmemory` to the service, and looks after sending so many bytes.
const MEMORY_PERCENT_MAX: u64 = 85;
const MEMORY_CHECK_BYTES: usize = 32 << 10;

pub(in crate::database) struct RedisService {
    pub(in crate::database) config: RedisConfig,
    pub(in crate::database) published: watch::Receiver<Published>,
}

/// One connection. A change of role closes it, so all its verdicts are of one history.
pub(in crate::database) struct RedisTarget {
    config: RedisConfig,
    primary: Primary,
    scope: Scope,
    connection: Connection,
    script: String,
    /// The primary's replication stream from the fork on, and the keys changed in it so far.
    since_fork: Option<(Stream, KeyFilter)>,
    published: watch::Receiver<Published>,
    /// What was sent since the last look at the primary's memory.
    unchecked_bytes: usize,
    /// The keys that a dry run would have written.
    previewed: KeyFilter,
    /// The ledger's id, which the script compares. A dry run has none.
    ledger_id: Option<u64>,
    has_receipts: bool,
}

/// Whether the script stores what it decides.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Dry,
    Real,
}

/// Trying again does not help against a missing right or a mistake in the check.
fn failure(cause: Cause, why: &str) -> io::Error {
    let why = match cause {
        // Redis' message could name a key.
        Cause::NoPermission => {
            "the agent's user lacks a permission on the primary; `ACL LOG` there names it".into()
        }
        Cause::ScriptSyntax => format!("`merge_check`: {why}").replace("user_script:", "line "),
        // Redis' message quotes the arguments.
        Cause::UnknownCommand => {
            "the primary lacks a command for scripts, functions or transactions; is one renamed?"
                .into()
        }
        Cause::UnknownDatabase => "the primary lacks a database of the tail".into(),
        Cause::Login | Cause::MasterDown | Cause::Other => {
            return io::Error::other(format!("the primary: {why}"));
        }
    };
    io::Error::new(io::ErrorKind::InvalidInput, why)
}

fn failed_call(error: &io::Error) -> io::Error {
    failure(Cause::of(error), &error.to_string())
}

fn failed_reply(reply: &Frame) -> io::Error {
    let why = text_of(reply);
    failure(Cause::parse(&why), &why)
}

/// Runs commands, and returns the last reply.
async fn run(connection: &mut Connection, pipeline: Pipeline) -> io::Result<Frame> {
    let replies = in_time(connection.run(pipeline)).await;
    let mut replies = replies.map_err(|error| failed_call(&error))?;
    match replies
        .iter()
        .find(|reply| matches!(reply, Frame::Error(_)))
    {
        Some(error) => Err(failed_reply(error)),
        None => Ok(replies.pop().expect("each command has a reply")),
    }
}

async fn info(connection: &mut Connection, sections: &[&str]) -> io::Result<Info> {
    let mut pipeline = Pipeline::default();
    pipeline.push(&[&["INFO"], sections].concat());
    Ok(Info(text_of(&run(connection, pipeline).await?)))
}

/// Other agents name a restarted Redis as the primary for up to a TTL. Writes merged into it would
/// be lost, and it may lack the ledger. A restart closes the connection, so one check is enough.
async fn check_is_primary(connection: &mut Connection, primary: &Primary) -> io::Result<()> {
    let info = info(connection, &["server", "replication"]).await?;
    let is_same = primary.server_id.as_deref() == Some(info.text("run_id"));
    if is_same && info.role()? == Role::Primary {
        return Ok(());
    }
    let why = format!(
        "{} has restarted, or is no longer the primary",
        primary.address
    );
    Err(io::Error::other(why))
}

impl Service for RedisService {
    type Target = RedisTarget;

    async fn history(&self, shard: &ShardKey) -> io::Result<Vec<DataPosition>> {
        Ok(Primary::of(&self.published, shard)?.history)
    }

    async fn connect(&self, mut scope: Scope) -> io::Result<RedisTarget> {
        let primary = Primary::of(&self.published, &scope.shard)?;
        let view = self.published.borrow().view.clone();
        let hung = view.peers.iter().chain([&view.own]).find(|it| it.is_hung);
        if let Some(hung) = hung.filter(|_| self.config.merge_check.is_some()) {
            let why = format!("{} hangs, and `merge_check` may be the cause", hung.node);
            return Err(io::Error::other(why));
        }
        // After a cold start, the fork's offset can be one of another stream.
        scope.fork.take_if(|fork| !fork.is_in(&primary.history));
        // The check comes first, so that errors have its own line numbers.
        let script = match self.config.read_check()? {
            Some(check) => {
                format!("local check = function(changes, redis, server, _G) {check}\nend\n{SCRIPT}")
            }
            None => format!("local check\n{SCRIPT}"),
        };
        let opened = in_time(Connection::open(&primary.address, &self.config.login())).await;
        let (mut connection, mut load) = (
            opened.map_err(|error| failed_call(&error))?,
            Pipeline::default(),
        );
        load.push(&["SCRIPT", "LOAD", &script]);
        let script = text_of(&run(&mut connection, load).await?);
        check_is_primary(&mut connection, &primary).await?;
        Ok(RedisTarget {
            config: self.config.clone(),
            primary,
            scope,
            connection,
            script,
            since_fork: None,
            published: self.published.clone(),
            unchecked_bytes: MEMORY_CHECK_BYTES,
            previewed: KeyFilter::default(),
            ledger_id: None,
            has_receipts: false,
        })
    }
}

fn push_edit(words: &mut Vec<Vec<u8>>, edit: &Edit, previewed: &KeyFilter) {
    let (change, command) = (&edit.change, merging(&edit.change));
    let action = match (edit.merge, change.effect) {
        // The leader's own writes to the key must not expire sooner.
        (merge, Effect::Expire) if merge != Strategy::Unchanged && command[0].0 == b"PEXPIREAT" => {
            "extend"
        }
        (_, Effect::Add(_)) => "add",
        (Strategy::Max, _) => "max",
        (Strategy::Union, _) => "union",
        _ => "repeat",
    };
    let mut expires = (change.expires_at_ms.map(|it| it.to_string())).unwrap_or_default();
    if edit.merge == Strategy::Unchanged {
        expires.insert(0, 'u');
    }
    // Any number tells the script that the key would exist.
    let would_exist = change.effect == Effect::Expire && previewed.contains(change);
    let assumed = edit.assumed.or(would_exist.then_some(0.0));
    let numbers = [edit.operand(), edit.min, edit.max, assumed]
        .map(|it| it.map(|it| it.to_string()).unwrap_or_default());
    let head = [action.into(), change.db.to_string()];
    words.extend(
        head.into_iter()
            .chain(numbers)
            .chain([expires])
            .chain([command.len().to_string()])
            .map(String::into_bytes),
    );
    words.extend(command.iter().map(|it| it.0.clone()));
}

/// A key grows once, however often a batch changes it.
fn growth_of(steps: &[Step]) -> usize {
    let mut by_key = BTreeMap::new();
    for Edit { change, .. } in steps.iter().flat_map(Step::edits) {
        let bytes = by_key.entry((change.db, &change.key)).or_default();
        *bytes = growth_bytes(change).max(*bytes);
    }
    by_key.values().sum()
}

/// The script answers with a letter, and the reason or the values.
fn verdict_of(reply: &Frame) -> Verdict {
    let text = text_of(reply).replace('\u{1}', "*");
    match text.split_at_checked(1).unwrap_or_default() {
        ("m", values) => {
            let mut verdict = Verdict::new(Outcome::Merged, "");
            verdict.values = values
                .split_terminator(' ')
                .map(|it| it.parse().ok())
                .collect();
            verdict
        }
        ("s", _) => Verdict::new(
            Outcome::Superseded,
            "the leader's value or expiry time is higher",
        ),
        ("d", reason) => Verdict::new(Outcome::Discarded, reason.trim()),
        (_, reason) => Verdict::new(Outcome::Held, reason),
    }
}

impl RedisTarget {
    /// Watches the keys of the rule `unchanged`, and reads the primary's writes up to that moment.
    async fn watch(&mut self, steps: &[Step]) -> io::Result<()> {
        let mut by_db = BTreeMap::<u32, Vec<&[u8]>>::new();
        let edits = steps.iter().flat_map(Step::edits);
        for Edit { change, .. } in edits
            .filter(|it| it.merge == Strategy::Unchanged && self.is_unchanged(it) != Some(false))
        {
            by_db.entry(change.db).or_default().push(&change.key.0);
        }
        let mut pipeline = Pipeline::default();
        for (db, keys) in &by_db {
            pipeline.push(&["SELECT", &db.to_string()]);
            for command in [&["WATCH"][..], &["EVAL", DELETE_EXPIRED, "0"]] {
                let words = command.iter().map(|it| it.as_bytes());
                pipeline.push(&Vec::from_iter(words.chain(keys.iter().copied())));
            }
        }
        // An open stream is always read, or the primary would buffer it.
        let Some(fork) = self
            .scope
            .fork
            .filter(|_| !pipeline.is_empty() || self.since_fork.is_some())
        else {
            return Ok(());
        };
        pipeline.push(&["INFO", "replication"]);
        let info = Info(text_of(&run(&mut self.connection, pipeline).await?));
        let end = info.number("master_repl_offset")?;
        // An offset outside the backlog would start a full sync. A backlog that begins at the fork
        // may be a new one, after writes that raised no offset.
        if self.since_fork.is_none()
            && backlog_start(&info).is_some_and(|it| (it + 1..=end).contains(&fork.offset))
        {
            let connection = in_time(Connection::open(
                &self.primary.address,
                &self.config.login(),
            ))
            .await?;
            let mut stream = Stream::request(connection, &info, Some(fork.offset)).await?;
            self.since_fork = stream
                .has_commands()
                .await?
                .then(|| (stream, KeyFilter::default()));
        }
        let Some((stream, changed)) = &mut self.since_fork else {
            self.scope.fork = None;
            return Ok(());
        };
        stream.keep_alive().await?;
        while stream.offset < end {
            // The script records each write in the ledger before it applies it. With a check, it
            // also marks the write's end there.
            let mut is_own = false;
            for mut change in stream.next().await? {
                if change.key.0.starts_with(LEDGER_PREFIX.as_bytes()) {
                    is_own = ledger_entry(&change).is_some_and(|it| self.scope.contains(it));
                }
                if change.db == UNKNOWN_DB {
                    make_unknown(&mut change);
                }
                if !is_own {
                    changed.insert(&change);
                }
            }
        }
        Ok(())
    }

    /// Runs the merge script. If it is slow, and a command or `merge_check` may be the cause,
    /// returns an error that stops retries: they could hang one primary after another.
    async fn run_script(&mut self, pipeline: Pipeline, steps: &[Step]) -> io::Result<Frame> {
        let since = Instant::now();
        let reply = run(&mut self.connection, pipeline).await;
        let mut edits = steps.iter().flat_map(Step::edits);
        let remedy = match self.config.merge_check {
            _ if since.elapsed() < BATCH_TIME_MAX => return reply,
            Some(_) => "correct `merge_check`, or hold the keys of slow commands",
            None if edits.any(|it| is_linear(&it.change)) => "hold the keys of slow commands",
            None => return reply,
        };
        let why = format!(
            "{} took over {BATCH_TIME_MAX:?} for a few writes; if it was stalled or cut off, merge again; otherwise {remedy}",
            self.primary.address
        );
        Err(io::Error::new(io::ErrorKind::InvalidInput, why))
    }

    /// Ends the order before writes and their ledger fill a primary that may find nothing to evict.
    async fn check_memory(&mut self, bytes: usize) -> io::Result<()> {
        self.unchecked_bytes += bytes;
        if self.scope.is_dry_run || self.unchecked_bytes < MEMORY_CHECK_BYTES {
            return Ok(());
        }
        self.unchecked_bytes = 0;
        let info = info(&mut self.connection, &["memory"]).await?;
        let (limit, exempt) = (
            info.number("maxmemory")?,
            info.number("mem_not_counted_for_evict")?,
        );
        let used = info.number("used_memory")?.saturating_sub(exempt) + bytes as u64;
        if limit == 0
            || info.text("maxmemory_policy").starts_with("allkeys")
            || used < limit / 100 * MEMORY_PERCENT_MAX
        {
            return Ok(());
        }
        let why = format!(
            "the primary would use over {MEMORY_PERCENT_MAX} % of `maxmemory`; some writes may be applied: raise that or free memory, and order again; `discard --force` needs none"
        );
        Err(io::Error::new(io::ErrorKind::InvalidInput, why))
    }

    fn is_unchanged(&self, edit: &Edit) -> Option<bool> {
        self.since_fork
            .as_ref()
            .map(|(_, changed)| !changed.contains(&edit.change))
    }

    fn call_of(&self, steps: &[Step], mode: Mode) -> Vec<Vec<u8>> {
        let mode = if mode == Mode::Dry { "dry" } else { "real" };
        let id = self.ledger_id.map(|id| id.to_string()).unwrap_or_default();
        let ledger = ledger_key(self.scope.shard.id);
        let head = ["EVALSHA", &self.script, "0", mode, &ledger, &id];
        let mut words = Vec::from(head.map(Vec::from));
        for step in steps {
            let edits = step.edits();
            let conflict = edits
                .iter()
                .find_map(|it| it.check_unchanged(self.is_unchanged(it)).err());
            let verdict = match &step.plan {
                Plan::Discard => "d".into(),
                Plan::Hold(reason) => format!("h{reason}"),
                Plan::Apply(_) => conflict
                    .map(|reason| format!("h{reason}"))
                    .unwrap_or_default(),
            };
            let head = [
                ledger_field(step.position),
                verdict,
                edits.len().to_string(),
            ];
            words.extend(head.map(String::into_bytes));
            edits
                .iter()
                .for_each(|it| push_edit(&mut words, it, &self.previewed));
        }
        words
    }

    async fn decide(&mut self, steps: &[Step], mode: Mode) -> io::Result<Vec<Verdict>> {
        // Each conflict takes a key out of the watched ones, unless another node merges this tail.
        for _ in 0..=steps.iter().flat_map(Step::edits).count() {
            self.watch(steps).await?;
            let call = self.call_of(steps, mode);
            self.check_memory(call.iter().map(Vec::len).sum::<usize>() + growth_of(steps))
                .await?;
            let mut pipeline = Pipeline::default();
            pipeline.push(&["MULTI"]);
            pipeline.push(&call);
            pipeline.push(&["EXEC"]);
            let Frame::Array(mut replies) = self.run_script(pipeline, steps).await? else {
                continue;
            };
            if self.scope.is_dry_run {
                steps
                    .iter()
                    .flat_map(Step::edits)
                    .for_each(|it| self.previewed.insert(&it.change));
            }
            return match replies.pop().unwrap_or(Frame::Null) {
                Frame::Array(verdicts) => Ok(verdicts.iter().map(verdict_of).collect()),
                error => Err(failed_reply(&error)),
            };
        }
        Err(io::Error::other("another node merges the same keys"))
    }

    /// Returns the ledger's id. Only a dry run does not create a missing ledger.
    async fn open_ledger(&mut self) -> io::Result<u64> {
        if let Some(id) = self.ledger_id {
            return Ok(id);
        }
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        // Readers of JSON would round nanoseconds.
        let new = now.as_micros() as u64;
        let (key, mut pipeline) = (ledger_key(self.scope.shard.id), Pipeline::default());
        pipeline.push(&["SELECT", "0"]);
        if !self.scope.is_dry_run {
            self.check_memory(0).await?;
            self.unchecked_bytes = MEMORY_CHECK_BYTES;
            pipeline.push(&["HSETNX", &key, ID_FIELD, &new.to_string()]);
        }
        pipeline.push(&["HGET", &key, ID_FIELD]);
        let stored = text_of(&run(&mut self.connection, pipeline).await?).parse();
        if self.scope.is_dry_run {
            return Ok(stored.unwrap_or(new));
        }
        let id = stored.map_err(|_| failure(Cause::Other, &format!("`{key}` has no valid id")))?;
        Ok(*self.ledger_id.insert(id))
    }

    /// Asks the members' agents, because `WAIT` also counts replicas outside the set.
    async fn await_replicas(&mut self) -> io::Result<()> {
        let info = info(&mut self.connection, &["replication"]).await?;
        let offset = info.number("master_repl_offset")?;
        let token = self.primary.history.last().map(|it| it.token);
        let has_merge = |it: DataPosition| Some(it.token) == token && it.offset >= offset;
        let reached = self
            .published
            .wait_for(|it| it.view.replicated.is_some_and(has_merge));
        match tokio::time::timeout(REPLICATION_TIME, reached).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err(io::Error::other(
                "too few replicas have confirmed the merge",
            )),
        }
    }
}

impl Target for RedisTarget {
    /// Other clients wait while the script runs.
    const BATCH_CHANGES: usize = 8;

    fn is_slow(write: &Write) -> bool {
        write.changes.iter().any(is_linear)
    }

    async fn apply(&mut self, steps: &[Step]) -> io::Result<Vec<Verdict>> {
        if !self.has_receipts {
            // An order that only holds writes leaves no receipt, so it can do without its ledger.
            let verdicts = self.decide(steps, Mode::Dry).await?;
            let is_held = |verdict: &Verdict| verdict.outcome == Outcome::Held;
            if self.scope.is_dry_run || verdicts.iter().all(is_held) {
                return Ok(verdicts);
            }
            let id = self.open_ledger().await?;
            receipts::write(&mut self.connection, &self.scope, id).await?;
            self.has_receipts = true;
        }
        self.decide(steps, Mode::Real).await
    }

    async fn ledger_id(&mut self) -> io::Result<Option<u64>> {
        let id = self.open_ledger().await?;
        receipts::check(&mut self.connection, &self.scope, id).await?;
        if !self.scope.is_dry_run {
            self.await_replicas().await?;
        }
        Ok(Some(id))
    }

    async fn replicated(&mut self) -> io::Result<()> {
        self.since_fork = None;
        self.await_replicas().await?;
        fsync::await_synced(&mut self.connection).await
    }
}
