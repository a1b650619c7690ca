//! Waits until the primary's append-only file has a merge on disk. A recovery then keeps it
//! (docs/internals/failover.md#recovery).
//!
//! It reads only `INFO`: Redis 7.0 has no `WAITAOF`, and that never returns with `appendfsync no`.

use std::io;
use std::time::Duration;

use super::info;
use crate::resp::Connection;

/// With `appendfsync everysec`, Redis begins a sync a second after it began the last one.
const SYNC_INTERVAL: Duration = Duration::from_millis(1_200);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(20);
/// A child process puts syncs off if `no-appendfsync-on-rewrite` is set.
const OBSTACLES: [&str; 5] = [
    "aof_pending_bio_fsync",
    "aof_rewrite_in_progress",
    "aof_rewrite_scheduled",
    "rdb_bgsave_in_progress",
    "module_fork_in_progress",
];

/// Waits for a moment in which no sync runs, and nothing keeps one from beginning.
async fn await_idle(connection: &mut Connection) -> io::Result<()> {
    loop {
        let info = info(connection, &["persistence"]).await?;
        let is_clear = |name: &&str| info.number(name).unwrap_or(0) == 0;
        if OBSTACLES.iter().all(is_clear) && info.text("aof_last_write_status") == "ok" {
            return Ok(());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns once the writes before this call are synced, or at once without an append-only file.
pub(super) async fn await_synced(connection: &mut Connection) -> io::Result<()> {
    if info(connection, &["persistence"])
        .await?
        .text("aof_enabled")
        != "1"
    {
        return Ok(());
    }
    let synced = async {
        // A running sync may have begun before the writes. Any later one covers them.
        await_idle(connection).await?;
        tokio::time::sleep(SYNC_INTERVAL).await;
        // One is due, so it begins before this reply at the latest, and ends before the next.
        await_idle(connection).await?;
        await_idle(connection).await
    };
    tokio::time::timeout(TIMEOUT, synced).await.map_err(|_| {
        io::Error::other(
            "the primary has not synced its append-only file; it saves, or its disk is slow",
        )
    })?
}
