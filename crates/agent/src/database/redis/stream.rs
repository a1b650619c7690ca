//! Reads a server's replication stream. It never acknowledges an offset, so `WAIT` does not count
//! it.

use std::io;
use std::time::{Duration, Instant};

use quorate_client::divergence::{Blob, Change, Effect, TailWriter};
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _,
    BufReader,
};

use super::commands::changes_of;
use super::{Info, in_time};
use crate::resp::Connection;

/// The database of the commands before the stream's first `SELECT`.
pub(super) const UNKNOWN_DB: u32 = u32::MAX;
const LINE_BYTES_MAX: u64 = 1024;
/// Within any usual `repl-timeout`.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
const MARK_BYTES: usize = 40;

pub(super) struct Stream {
    reader: Box<dyn AsyncBufRead + Unpin>,
    /// Sends keep-alives; the time is that of the last one.
    writer: (Box<dyn AsyncWrite + Unpin>, Instant),
    /// The offset of the last byte that was read.
    pub(super) offset: u64,
    pub(super) db: u32,
}

fn malformed() -> io::Error {
    io::Error::other("the replication stream is malformed, or has ended")
}

/// The lowest offset after which a server's backlog has all commands.
pub(super) fn backlog_start(info: &Info) -> Option<u64> {
    let first = info
        .number("repl_backlog_first_byte_offset")
        .ok()?
        .checked_sub(1);
    first.filter(|_| info.text("repl_backlog_active") == "1")
}

impl Stream {
    /// Asks for the commands after an offset, or without one for an RDB file.
    pub(super) async fn request(
        mut connection: Connection,
        info: &Info,
        after: Option<u64>,
    ) -> io::Result<Self> {
        let (id, first) = after.map_or(("?", "-1".into()), |it| {
            (info.text("master_replid"), (it + 1).to_string())
        });
        connection.send(&[&["PSYNC", id, &first]]).await?;
        let (reader, writer) = tokio::io::split(connection.into_stream());
        Ok(Self {
            reader: Box::new(BufReader::new(reader)),
            writer: (Box::new(writer), Instant::now()),
            offset: after.unwrap_or(0),
            db: UNKNOWN_DB,
        })
    }

    async fn line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        (&mut self.reader)
            .take(LINE_BYTES_MAX)
            .read_line(&mut line)
            .await?;
        Some(line)
            .filter(|it| it.ends_with('\n'))
            .ok_or_else(malformed)
    }

    /// A server that prepares an RDB file sends an empty line each second.
    async fn reply(&mut self) -> io::Result<String> {
        loop {
            match in_time(self.line()).await?.trim() {
                "" => {}
                line if line.starts_with('-') => {
                    return Err(io::Error::other(format!("PSYNC: {}", &line[1..])));
                }
                line => return Ok(line.into()),
            }
        }
    }

    /// Reads the server's answer: true if commands follow, false for an RDB file.
    pub(super) async fn has_commands(&mut self) -> io::Result<bool> {
        Ok(self.reply().await?.starts_with("+CONTINUE"))
    }

    async fn length(&mut self, kind: char) -> io::Result<u64> {
        let line = self.line().await?;
        self.offset += line.len() as u64;
        line.strip_prefix(kind)
            .and_then(|it| it.trim_end().parse().ok())
            .ok_or_else(malformed)
    }

    async fn bytes(&mut self, length: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        (&mut self.reader)
            .take(length)
            .read_to_end(&mut bytes)
            .await?;
        self.offset += bytes.len() as u64;
        Some(bytes)
            .filter(|it| it.len() as u64 == length)
            .ok_or_else(malformed)
    }

    async fn command(&mut self) -> io::Result<Vec<Blob>> {
        let mut words = Vec::new();
        for _ in 0..self.length('*').await? {
            let length = self.length('$').await?;
            let mut word = self.bytes(length.saturating_add(2)).await?;
            word.truncate(word.len() - 2);
            words.push(Blob(word));
        }
        words
            .first_mut()
            .ok_or_else(malformed)?
            .0
            .make_ascii_uppercase();
        Ok(words)
    }

    /// An empty line keeps the server from closing the stream, and acknowledges nothing.
    pub(super) async fn keep_alive(&mut self) -> io::Result<()> {
        let (writer, at) = &mut self.writer;
        if at.elapsed() >= KEEP_ALIVE_INTERVAL {
            *at = Instant::now();
            in_time(writer.write_all(b"\n")).await?;
            in_time(writer.flush()).await?;
        }
        Ok(())
    }

    /// Reads a command or a transaction. Some change nothing.
    pub(super) async fn next(&mut self) -> io::Result<Vec<Change>> {
        self.keep_alive().await?;
        let (mut changes, mut is_in_transaction) = (Vec::new(), false);
        loop {
            let words = in_time(self.command()).await?;
            match words[0].0.as_slice() {
                b"MULTI" => is_in_transaction = true,
                b"EXEC" => is_in_transaction = false,
                b"SELECT" => {
                    self.db = words
                        .get(1)
                        .and_then(|it| it.text().parse().ok())
                        .ok_or_else(malformed)?;
                }
                b"PING" | b"REPLCONF" | b"PUBLISH" | b"SPUBLISH" => {}
                _ => changes.extend(changes_of(&words).into_iter().map(|mut it| {
                    it.db = self.db;
                    it
                })),
            }
            if !is_in_transaction {
                return Ok(changes);
            }
        }
    }

    /// Copies an RDB file. It comes with its length, or between two random marks.
    pub(super) async fn copy_snapshot(&mut self, writer: &mut TailWriter<'_>) -> io::Result<()> {
        let header = self.reply().await?;
        let Some(mark) = header.strip_prefix("$EOF:") else {
            let mut left: u64 = header
                .trim_start_matches('$')
                .parse()
                .map_err(|_| malformed())?;
            while left > 0 {
                let part = in_time(self.bytes(left.min(1 << 16))).await?;
                left -= part.len() as u64;
                writer.push_snapshot(&part)?;
            }
            return Ok(());
        };
        let mut buffer = Vec::with_capacity(1 << 16);
        while buffer != mark.as_bytes() {
            if in_time(self.reader.read_buf(&mut buffer)).await? == 0 {
                return Err(malformed());
            }
            writer.push_snapshot(
                buffer
                    .drain(..buffer.len().saturating_sub(MARK_BYTES))
                    .as_slice(),
            )?;
        }
        Ok(())
    }
}

/// Marks a change as one that cannot be merged, and that may touch its keys in any database.
pub(super) fn make_unknown(change: &mut Change) {
    if change.effect != Effect::Everything {
        change.effect = Effect::Unknown;
    }
}
