//! Gets the diverged writes out of a parked server.

use std::io;

use quorate_client::divergence::{Blob, Change, TailRange, TailWriter, Write};
use quorate_client::{DataPosition, FencingToken};
use quorate_failover::{Role, Tail};

use super::commands::{LEDGER_PREFIX, ledger_entry};
use super::stream::{Stream, UNKNOWN_DB, backlog_start, make_unknown};
use super::{FENCE, Info, PAUSE, in_time};
use crate::database::config::RedisConfig;
use crate::resp::{Cause, Connection, Frame, Pipeline, text_of};

/// How far before the fork the stream is searched for its last `SELECT`.
const LOOK_BACK_BYTES: u64 = 4 << 20;
/// Expiry times are fetched in one round trip for each chunk of the stream.
const CHUNK_BYTES: u64 = 16 << 10;
const OPEN_TRIES: u32 = 4;
const LOOKUPS_TOGETHER: usize = 10_000;
/// Without the fence, only the pause keeps writes out if the agent dies before it parks the server.
const UNFENCED_PAUSE: std::time::Duration = std::time::Duration::from_hours(365 * 24);
/// `PEXPIRETIME` of a key that does not exist.
const MISSING: i64 = -2;

pub(in crate::database) struct Source {
    control: Connection,
    stream: Stream,
}

impl Source {
    /// Tries again at once if the fence closes the connections. It does so if its timer fires in the
    /// moment in which the server is a primary.
    pub(in crate::database) async fn open(
        config: &RedisConfig,
        run: &str,
        tail: &Tail,
    ) -> io::Result<Self> {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        for _ in 1..OPEN_TRIES {
            match Self::try_open(config, run, tail).await {
                Err(it) if matches!(it.kind(), BrokenPipe | ConnectionReset | UnexpectedEof) => {}
                opened => return opened,
            }
        }
        Self::try_open(config, run, tail).await
    }

    /// A parked server refuses `PSYNC`, so it becomes a primary for a moment. The pause keeps
    /// writes out, even without the fence, and keeps keys from expiring.
    async fn try_open(config: &RedisConfig, run: &str, tail: &Tail) -> io::Result<Self> {
        in_time(async {
            let login = config.login();
            let mut control = Connection::open(&config.address, &login).await?;
            let mut replica = Connection::open(&config.address, &login).await?;
            replica.call(&["REPLCONF", "capa", "eof"]).await?;
            let info = Info(text_of(
                &control.call(&["INFO", "server", "replication"]).await?,
            ));
            if info.text("run_id") != run || info.role()? != Role::Parked {
                return Err(io::Error::other(
                    "the server has restarted, or is not parked",
                ));
            }
            // Otherwise Valkey sends Redis' format, and fails on data that this cannot hold.
            let version = info.text("valkey_version");
            if !version.is_empty() {
                replica
                    .call_all(&[&["REPLCONF", "version", version]])
                    .await?;
            }
            let fork = tail.range.fork;
            // Redis clears its second replication id when it recreates the backlog. Writes made
            // without a backlog are not in the stream, so only a snapshot has them.
            let is_renewed = fork.offset > 0
                && backlog_start(&info) == Some(fork.offset)
                && info.text("second_repl_offset") == "-1";
            let has_range = fork.token > FencingToken::ZERO && !tail.has_gap && !is_renewed;
            let start = backlog_start(&info).filter(|it| has_range && *it <= fork.offset);
            let after = start.map(|it| it.max(fork.offset.saturating_sub(LOOK_BACK_BYTES)));
            let has_fence = control.call_all(&[&[FENCE, "0"]]).await?[0].is_ok();
            let ms = if has_fence { PAUSE } else { UNFENCED_PAUSE }
                .as_millis()
                .to_string();
            control
                .call_all(&[
                    &["CLIENT", "PAUSE", &ms, "WRITE"],
                    &["REPLICAOF", "NO", "ONE"],
                ])
                .await?;
            let stream = Stream::request(replica, &info, after).await;
            // The reply to `PSYNC` can take seconds, so do not wait for it. A `PING` gives the
            // server time to read the `PSYNC` before it is parked again.
            control.call_all(&[&["PING"]]).await?;
            control.call(&["REPLICAOF", "127.0.0.1", "0"]).await?;
            control.call(&["CLIENT", "UNPAUSE"]).await?;
            Ok(Self {
                control,
                stream: stream?,
            })
        })
        .await
    }

    pub(in crate::database) async fn copy(
        mut self,
        tail: &Tail,
        writer: &mut TailWriter<'_>,
    ) -> io::Result<()> {
        if !self.stream.has_commands().await? {
            return self.stream.copy_snapshot(writer).await;
        }
        let TailRange { fork, end, .. } = tail.range;
        let selected = self.stream.skip_to(fork.offset).await?;
        // Either can be wrong: a value can pass for a `SELECT`, and the agent can miss a database.
        let (selected, guess) = match (selected, tail.only_database) {
            (Some(one), Some(other)) if one != other => (None, None),
            both => both,
        };
        self.stream.db = selected.unwrap_or(UNKNOWN_DB);
        while self.stream.offset < end.offset {
            let (mut writes, until) =
                (Vec::new(), end.offset.min(self.stream.offset + CHUNK_BYTES));
            while self.stream.offset < until {
                let changes = self.stream.next().await?;
                let offset = self.stream.offset;
                let token = tail
                    .tenures
                    .iter()
                    .find(|it| it.offset >= offset)
                    .unwrap_or(&end)
                    .token;
                let mut write = Write::new(DataPosition { token, offset }, changes);
                write.is_merge = write.changes.iter().any(|it| ledger_entry(it).is_some());
                // No rule may repeat a ledger's deletion or eviction on the leader.
                (write.changes.iter_mut())
                    .filter(|it| !write.is_merge && it.key.0.starts_with(LEDGER_PREFIX.as_bytes()))
                    .for_each(make_unknown);
                writes.extend(Some(write).filter(|it| !it.changes.is_empty()));
            }
            let mut changes: Vec<_> = writes.iter_mut().flat_map(|it| &mut it.changes).collect();
            // Redis sends `SELECT` only when the database changes, so a `SELECT` in the tail
            // suggests that several are in use.
            if let Some(db) = guess.filter(|_| self.stream.db == UNKNOWN_DB) {
                changes.iter_mut().for_each(|it| it.db = db);
            }
            self.add_expiry_times(&mut changes).await?;
            writes.iter().try_for_each(|it| writer.push(it))?;
        }
        Ok(())
    }

    /// Each key's `PEXPIRETIME`. `None` if the server serves no stale data.
    async fn expiry_times(
        &mut self,
        keys: impl Iterator<Item = (u32, &Blob)>,
    ) -> io::Result<Vec<Option<i64>>> {
        let mut pipeline = Pipeline::default();
        for (db, key) in keys {
            pipeline.push(&["SELECT", &db.to_string()]);
            pipeline.push(&[b"PEXPIRETIME", key.0.as_slice()]);
        }
        let time = |pair: &[Frame]| match pair {
            [_, Frame::Error(why)] if Cause::parse(why) == Cause::MasterDown => Ok(None),
            [Frame::SimpleString(_), Frame::Integer(time)] => Ok(Some(*time)),
            _ => Err(io::Error::other(
                "the agent's user needs `~* +select +pexpiretime`",
            )),
        };
        in_time(self.control.run(pipeline))
            .await?
            .chunks(2)
            .map(time)
            .collect()
    }

    async fn add_expiry_times(&mut self, changes: &mut [&mut Change]) -> io::Result<()> {
        let (unknown, changes) =
            changes.split_at_mut(changes.partition_point(|it| it.db == UNKNOWN_DB));
        unknown.iter_mut().for_each(|it| make_unknown(it));
        let mut times = Vec::new();
        // One transaction may have more keys than Redis can look up within a timeout.
        for part in changes.chunks(LOOKUPS_TOGETHER) {
            let keys = part.iter().map(|it| (it.db, &it.key));
            times.extend(self.expiry_times(keys).await?);
        }
        for (change, time) in changes.iter_mut().zip(times) {
            match time {
                None => make_unknown(change),
                Some(_) if change.command[0].0 == b"DEL" => {}
                Some(MISSING) => change.expires_at_ms = Some(0),
                Some(time) => {
                    let own = change.expires_at_ms.unwrap_or(0);
                    change.expires_at_ms = u64::try_from(time).ok().map(|last| last.max(own));
                }
            }
        }
        Ok(())
    }
}
