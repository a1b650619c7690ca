//! Finds the database that a replication stream has selected at the fork. Redis names a database
//! only when that changes, so the tail's first writes often have none.
//!
//! Deliberately absent: guesses. The backlog may begin inside a value that looks like commands,
//! and a database may have had keys only while nobody looked.

use std::collections::BTreeSet;
use std::io;

use quorate_client::divergence::{Blob, Change, Effect};
use quorate_failover::Tail;

use super::commands::leaves_key;
use super::stream::{Stream, UNKNOWN_DB};
use super::{Info, in_time};
use crate::resp::{Connection, Frame, Pipeline};

/// How much of the stream before the fork is read at most.
const LOOK_BACK_BYTES: u64 = 4 << 20;
const KEYS_MAX: usize = 1_000;
const KEY_BYTES_MAX: usize = 1 << 10;

/// Where to begin reading: at the start of the fork's tenure if the backlog has that, or else at
/// the fork. Only at these offsets a command is known to begin.
pub(super) fn scan_start(tail: &Tail, backlog_start: u64) -> u64 {
    let fork = tail.range.fork.offset;
    let readable = backlog_start.max(fork.saturating_sub(LOOK_BACK_BYTES))..=fork;
    let starts = tail.tenures.iter().map(|end| end.offset).chain([0]);
    let start = starts.filter(|start| readable.contains(start)).max();
    start.unwrap_or(fork)
}

/// Keys that the unnamed database certainly has after the changes so far.
#[derive(Default)]
struct KnownKeys(BTreeSet<Blob>);

impl KnownKeys {
    /// A removal counts in any database, since that may be the unnamed one.
    fn note(&mut self, change: Change) {
        let fits = self.0.len() < KEYS_MAX && change.key.0.len() <= KEY_BYTES_MAX;
        match change.effect {
            Effect::Everything => self.0.clear(),
            Effect::Unknown => {
                for word in &change.command {
                    self.0.remove(word);
                }
            }
            _ if !leaves_key(&change) => drop(self.0.remove(&change.key)),
            _ if change.db == UNKNOWN_DB && fits => drop(self.0.insert(change.key)),
            _ => {}
        }
    }

    /// Unlike other reads, `MEMORY USAGE` finds a key that has expired but is not yet deleted. A
    /// refusal of it rules nothing out.
    async fn may_be_in(&self, db: u32, control: &mut Connection) -> io::Result<bool> {
        let mut pipeline = Pipeline::default();
        pipeline.push(&["SELECT", &db.to_string()]);
        for key in &self.0 {
            pipeline.push(&[b"MEMORY", &b"USAGE"[..], &key.0, b"SAMPLES", b"1"]);
        }
        let replies = in_time(control.run(pipeline)).await?;
        Ok(matches!(replies[0], Frame::Error(_)) || !replies.contains(&Frame::Null))
    }
}

/// The database that is selected at the fork, or [`UNKNOWN_DB`]. It is the last one that `scan`
/// names before the fork, or else the only one that has all keys which the unnamed writes leave.
///
/// `scan` begins at [`scan_start`]. `waiting` is only kept alive.
pub(super) async fn find_database(
    mut scan: Stream,
    waiting: &mut Stream,
    tail: &Tail,
    info: &Info,
    control: &mut Connection,
) -> io::Result<u32> {
    while scan.offset < tail.range.fork.offset {
        scan.next().await?;
        waiting.keep_alive().await?;
    }
    if scan.db != UNKNOWN_DB {
        return Ok(scan.db);
    }
    let mut keys = KnownKeys::default();
    while scan.offset < tail.range.end.offset && (scan.db == UNKNOWN_DB || !keys.0.is_empty()) {
        for change in scan.next().await? {
            keys.note(change);
        }
        waiting.keep_alive().await?;
    }
    let mut candidates = Vec::new();
    for db in info.databases().filter(|_| !keys.0.is_empty()) {
        if keys.may_be_in(db, control).await? {
            candidates.push(db);
        }
        waiting.keep_alive().await?;
    }
    Ok(match candidates[..] {
        [db] => db,
        _ => UNKNOWN_DB,
    })
}

#[cfg(test)]
mod tests {
    use super::super::commands::changes_of;
    use super::*;

    #[test]
    fn a_key_is_known_only_if_nothing_may_have_removed_it() {
        for (commands, expected) in [
            ("SET a x; INCR b; RPUSH c x; HSET d f x", "abcd"),
            ("DEL a; LPOP b; HDEL c f", ""),
            ("SET a x; SET b x; DEL a", "b"),
            ("SET a x; DEL a; SET a x", "a"),
            ("SET a x; SET b x; MOVE a 1", "b"),
            ("SET a x; SET b x; SELECT; DEL a; SET a x; SET c x", "b"),
            ("SET a x; SELECT; SWAPDB 0 1", ""),
        ] {
            let (mut keys, mut db) = (KnownKeys::default(), UNKNOWN_DB);
            for command in commands.split("; ") {
                if command == "SELECT" {
                    db = 0;
                    continue;
                }
                for mut change in changes_of(&Vec::from_iter(command.split(' ').map(Blob::from))) {
                    change.db = db;
                    keys.note(change);
                }
            }
            let known = String::from_iter(keys.0.iter().map(Blob::text));
            assert_eq!(known, expected, "{commands}");
        }
    }
}
