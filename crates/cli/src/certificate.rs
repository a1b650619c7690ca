//! Warns of an expired client certificate. With TLS 1.3, a client that is refused often sees only a
//! closed connection.
//!
//! Expiry is no error, since the servers' clocks decide, and the file may be renewed in time.

use std::path::{Path, PathBuf};
use std::sync::Once;
use std::time::Duration;

use quorate_server::certificate_expiry;
use quorate_times::format_timestamp;
use quorate_types::WallTime;

use crate::{clock, output};

/// Warns once: at the start, or when the certificate expires while the command runs.
pub(crate) fn warn_on_expiry(path: &Path, pem: &[u8]) {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| match certificate_expiry(pem) {
        Some(end) if end < clock::wall() => warn(path, end),
        Some(end) => drop(tokio::spawn(warn_unless_renewed(path.to_owned(), end))),
        None => {}
    });
}

async fn warn_unless_renewed(path: PathBuf, mut end: WallTime) {
    while let Some(left_ms) = end.0.checked_sub(clock::wall().0) {
        tokio::time::sleep(Duration::from_millis(left_ms)).await;
        // A pipe can be read only once.
        let pem = path.is_file().then(|| std::fs::read(&path).ok()).flatten();
        end = pem.and_then(|it| certificate_expiry(&it)).unwrap_or(end);
    }
    warn(&path, end);
}

fn warn(path: &Path, end: WallTime) {
    if let Some(end) = format_timestamp(end.0) {
        let path = path.display();
        output::note(format!(
            "warning: certificate `{path}` expired at {end}, so servers refuse it: renew it"
        ));
    }
}
