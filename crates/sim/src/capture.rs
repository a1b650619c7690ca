//! Captures the log of a run, for the replay tests in `crates/codec/tests/replay/`.
//!
//! The log is kept per thread, so that a world needs only one call where it commits an entry.
//! Outside [`log_of`] those calls do nothing.

use std::cell::RefCell;

use quorate_codec::encode_entry;
use quorate_consensus::{Body, Entry};
use quorate_coord::{Envelope, State};

thread_local! {
    static LOG: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs a world, and returns its log: lines of `entry HEX` and `restore INDEX TTL_MS`.
pub fn log_of(run: impl FnOnce()) -> String {
    LOG.set(Some(String::new()));
    run();
    LOG.take().expect("captures are not nested")
}

fn append(line: impl FnOnce() -> String) {
    LOG.with_borrow_mut(|log| {
        if let Some(log) = log {
            log.push_str(&line());
            log.push('\n');
        }
    });
}

fn entry_line(entry: &Entry<Envelope>) -> String {
    let bytes = encode_entry(entry);
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("entry {hex}")
}

/// Captures a committed entry.
pub(crate) fn committed(entry: &Entry<Envelope>) {
    append(|| entry_line(entry));
}

/// Captures the command that `state` has just applied. Of several states, the last one counts.
pub(crate) fn applied(state: &State, envelope: &Envelope) {
    if state.applied().0.0 == 1 {
        LOG.with_borrow_mut(|log| log.iter_mut().for_each(String::clear));
    }
    append(|| {
        let (index, term) = state.applied();
        let body = Body::Command(envelope.clone().into());
        entry_line(&Entry { index, term, body })
    });
}

/// Captures that the cluster is restored from an earlier state.
pub(crate) fn restored(snapshot: &State, ttl_ms_longest: u64) {
    append(|| format!("restore {} {ttl_ms_longest}", snapshot.applied().0.0));
}
