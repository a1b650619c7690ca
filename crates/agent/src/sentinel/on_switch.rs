//! Runs a database's command `on_switch`, the counterpart of Sentinel's `client-reconfig-script`.

use std::path::PathBuf;
use std::time::Duration;

use crate::database::{Handle, Published};
use crate::health::run_command;
use crate::resp::split_address;

/// Sentinel's limits.
const TIMEOUT: Duration = Duration::from_secs(60);
const TRIES_MAX: u32 = 10;
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// Runs `command` after each change of the primary, one at a time. `path` keeps the primary that
/// the command last heard of, so that it also hears of a change while the agent was down.
pub(super) async fn run_forever(mut database: Handle, command: Vec<String>, path: PathBuf) {
    let mut known = std::fs::read_to_string(&path).ok();
    while let Some(new) = next_primary(&mut database, known.as_deref()).await {
        if let Some(old) = &known {
            announce(&mut database, &command, old, &new).await;
        }
        if let Err(error) = std::fs::write(&path, &new) {
            tracing::warn!("write `{}`: {error}", path.display());
        }
        known = Some(new);
    }
}

async fn next_primary(database: &mut Handle, known: Option<&str>) -> Option<String> {
    let mut found = None;
    let is_new = |published: &Published| {
        let other = published.primary().filter(|it| Some(*it) != known);
        found = other.map(String::from);
        found.is_some()
    };
    drop(database.published.wait_for(is_new).await);
    found
}

/// Tries until the command succeeds, or the primary has changed again.
async fn announce(database: &mut Handle, command: &[String], old: &str, new: &str) {
    let is_own = database.published.borrow().view.own.address.as_deref() == Some(new);
    let role = if is_own { "leader" } else { "observer" };
    let mut words = command.to_vec();
    words.extend([database.set.as_str(), role, "start"].map(String::from));
    for (host, port) in [old, new].map(|it| split_address(it).unwrap_or(("?", 0))) {
        words.extend([host.into(), port.to_string()]);
    }
    for tried in 0..TRIES_MAX {
        let Err(why) = run_command(&words, &[], TIMEOUT).await else {
            return;
        };
        tracing::warn!("{}: `on_switch` fails: {why}", database.set);
        let changed = next_primary(database, Some(new));
        if (tokio::time::timeout(FIRST_PAUSE * (1 << tried), changed).await).is_ok() {
            return;
        }
    }
}
