//! Gets the diverged writes out of a parked server.

use std::io;

use quorate_client::divergence::{Blob, Change, Doubt, TailWriter, Write};
use quorate_client::{DataPosition, FencingToken};
use quorate_failover::{Role, Tail};

use super::commands::{LEDGER_PREFIX, ledger_entry};
use super::selection::{find_database, scan_start};
use super::stream::{Stream, UNKNOWN_DB, backlog_start, make_unknown};
use super::{FENCE, Info, PAUSE, in_time};
use crate::database::config::RedisConfig;
use crate::resp::{Cause, Connection, Frame, Pipeline, text_of};

/// Expiry times are fetched in one round trip for each chunk of the stream.
const CHUNK_BYTES: u64 = 16 << 10;
const OPEN_TRIES: u32 = 4;
const LOOKUPS_TOGETHER: usize = 10_000;
/// Without the fence, only the pause keeps writes out if the agent dies before it parks the server.
const UNFENCED_PAUSE: std::time::Duration = std::time::Duration::from_hours(365 * 24);
/// `PEXPIRETIME` of a key that does not exist.
const MISSING: i64 = -2;
/// `HPEXPIRETIME` of a field that exists, and does not expire.
const NO_TIME: i64 = -1;

pub(in crate::database) struct Source {
    control: Connection,
    /// The server's state while it is parked.
    info: Info,
    stream: Stream,
    /// The same commands, for a first pass that finds their database. A snapshot has none.
    scan: Option<Stream>,
}

/// Whether a server may have evicted a key since its start.
fn may_have_evicted(info: &Info) -> bool {
    let [limit, peak] =
        ["maxmemory", "used_memory_peak"].map(|name| info.number(name).unwrap_or(0));
    // `CONFIG RESETSTAT` clears the counter, but not the peak, which is only sampled.
    let was_full = limit > 0 && peak >= limit / 10 * 9;
    info.text("evicted_keys") != "0" || was_full && info.text("maxmemory_policy") != "noeviction"
}

/// Whether any hash of a database has a field with an expiry time, even a past one.
fn has_expiring_fields(info: &Info, db: u32) -> bool {
    let counts = info.text(&format!("db{db}")).split(',');
    let mut counts = counts.filter_map(|count| count.split_once('='));
    // Redis' name, and Valkey's.
    counts.any(|(name, count)| {
        matches!(name, "subexpiry" | "keys_with_volatile_items") && count != "0"
    })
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
            let words = [
                "INFO",
                "server",
                "replication",
                "stats",
                "memory",
                "keyspace",
            ];
            let info = Info(text_of(&control.call(&words).await?));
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
            let scanner = match start {
                Some(_) => Some(Connection::open(&config.address, &login).await?),
                None => None,
            };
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
            let stream = Stream::request(replica, &info, start.map(|_| fork.offset)).await;
            let after = start.map(|start| scan_start(tail, start));
            let scan = match scanner {
                Some(scanner) => Some(Stream::request(scanner, &info, after).await),
                None => None,
            };
            // The reply to `PSYNC` can take seconds, so do not wait for it. A `PING` gives the
            // server time to read the `PSYNC` before it is parked again.
            control.call_all(&[&["PING"]]).await?;
            control.call(&["REPLICAOF", "127.0.0.1", "0"]).await?;
            control.call(&["CLIENT", "UNPAUSE"]).await?;
            Ok(Self {
                control,
                info,
                stream: stream?,
                scan: scan.transpose()?,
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
        if let Some(mut scan) = self.scan.take()
            && scan.has_commands().await?
        {
            let (stream, control) = (&mut self.stream, &mut self.control);
            stream.db = find_database(scan, stream, tail, &self.info, control).await?;
        }
        let (end, has_evicted) = (tail.range.end, may_have_evicted(&self.info));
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
                // Redis replicates an eviction as a deletion of one key, outside any transaction.
                // Only the server that was the primary knows whether it has evicted.
                if let [change] = &mut write.changes[..]
                    && change.command[0].0 == b"DEL"
                    && (has_evicted || tail.led != Some(token))
                {
                    change.doubt = Some(Doubt::Eviction);
                }
                writes.extend(Some(write).filter(|it| !it.changes.is_empty()));
            }
            let mut changes: Vec<_> = writes.iter_mut().flat_map(|it| &mut it.changes).collect();
            self.add_expiry_times(&mut changes).await?;
            self.mark_expiring_fields(&mut changes).await?;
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

    /// Redis replicates `HINCRBY` without its field's expiry time. Repeated after that time, it
    /// would create the field anew, for good. Some versions replicate `HINCRBYFLOAT` so as `HSET`.
    async fn mark_expiring_fields(&mut self, changes: &mut [&mut Change]) -> io::Result<()> {
        let dbs = self.info.databases();
        let dbs = Vec::from_iter(dbs.filter(|db| has_expiring_fields(&self.info, *db)));
        let mut of_fields = Vec::from_iter(changes.iter_mut().filter(|change| {
            let is_hash = matches!(&change.command[0].0[..], b"HSET" | b"HINCRBY");
            is_hash && dbs.contains(&change.db) && change.expires_at_ms != Some(0)
        }));
        for part in of_fields.chunks_mut(LOOKUPS_TOGETHER) {
            let mut pipeline = Pipeline::default();
            for change in &*part {
                let field = change.field.as_ref().map_or(&[][..], |field| &field.0);
                pipeline.push(&["SELECT", &change.db.to_string()]);
                pipeline.push(&[b"HPEXPIRETIME", &change.key.0[..], b"FIELDS", b"1", field]);
            }
            let replies = in_time(self.control.run(pipeline)).await?;
            for (change, pair) in part.iter_mut().zip(replies.chunks(2)) {
                if !matches!(&pair[1], Frame::Array(times) if times[..] == [Frame::Integer(NO_TIME)])
                {
                    change.doubt = Some(Doubt::FieldExpiry);
                }
            }
        }
        Ok(())
    }
}
