//! Records an orderly shutdown, so that the restarted server can show that it has lost nothing
//! (docs/internals/failover.md#recovery).
//!
//! The record is one line in Redis' directory: `RUN_ID HISTORY FILED_OFFSET STREAM_OFFSET`. It only
//! says what the files should contain. The agent compares that with what was loaded.

use std::ffi::CString;
use std::fs::File;
use std::io::Write as _;

use crate::api::Server;
use crate::marker::Markers;

/// Several instances may share a directory.
fn file_name(server: &Server) -> Option<String> {
    let port = server.field(c"server", c"tcp_port")?;
    Some(format!("quorate-shutdown-{port}"))
}

/// Writes the record if the files have all writes. Without it, the copy only loses its vote.
pub(crate) fn record(server: &Server, markers: &Markers) -> Option<()> {
    let is_zero = |name| server.field(c"persistence", name).as_deref() == Some("0");
    let (history, filed, offset) = if server.appends() {
        is_zero(c"aof_buffer_length").then(|| markers.ends(server))??
    } else {
        let is_saved = is_zero(c"rdb_changes_since_last_save") && !server.is_loading();
        let (history, offset) = server.position().filter(|_| is_saved)?;
        (history, offset, offset)
    };
    let run = server.field(c"server", c"run_id")?;
    let mut file = File::create(file_name(server)?).ok()?;
    let line = format!("{run} {history} {filed} {offset}\n");
    file.write_all(line.as_bytes()).ok()?;
    file.sync_all().ok()?;
    File::open(".").ok()?.sync_all().ok()
}

/// The record of an earlier process, for `INFO`. One that was cut short has no line end.
pub(crate) fn last_record(server: &Server) -> Option<CString> {
    let text = std::fs::read_to_string(file_name(server)?).ok()?;
    CString::new(text.split_once('\n')?.0).ok()
}
