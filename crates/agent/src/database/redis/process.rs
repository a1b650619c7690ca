//! What `/proc` says of a server's process.

use std::io;
use std::time::Duration;

const EXIT_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The state of the Redis or Valkey process with this id, if one lives here. `Err` if `/proc` is
/// unreadable.
fn state(pid: u32) -> io::Result<Option<char>> {
    let stat = match std::fs::read_to_string(format!("/proc/{pid}/stat")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let (name, rest) = stat.rsplit_once(") ").ok_or(io::ErrorKind::InvalidData)?;
    let is_server = name.contains("redis") || name.contains("valkey");
    let state = rest.chars().next();
    Ok(state.filter(|state| is_server && !matches!(state, 'Z' | 'X')))
}

/// `None` if that is not known.
pub(super) fn is_running(pid: u32) -> Option<bool> {
    state(pid).ok().map(|state| state.is_some())
}

/// Whether it uses a processor, or waits for one. A process that is frozen, or waits for a disk,
/// does not.
pub(in crate::database) fn is_working(pid: u32) -> bool {
    state(pid).is_ok_and(|state| state == Some('R'))
}

/// Waits for a server's death. A child that saves its data keeps its connections open.
pub(super) async fn exited(pid: Option<u32>) {
    loop {
        tokio::time::sleep(EXIT_CHECK_INTERVAL).await;
        if pid.and_then(is_running) == Some(false) {
            return;
        }
    }
}
