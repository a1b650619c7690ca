//! Free ports for `dev --port 0` and the demo.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::net::TcpListener;
use std::ops::Range;
use std::sync::Mutex;

use anyhow::bail;

/// Below the kernel's range for outgoing connections, so that a restarted server finds its port
/// free.
const RANGE: Range<u64> = 20_000..32_000;

/// Finds ports that are free now.
pub(crate) fn free_ports(count: usize) -> anyhow::Result<Vec<u16>> {
    free_ports_in(&RANGE, count)
}

/// Never returns a port twice, since its server may not listen yet.
pub(crate) fn free_ports_in(range: &Range<u64>, count: usize) -> anyhow::Result<Vec<u16>> {
    static TAKEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    let mut taken = TAKEN.lock().expect("nothing panics under it");
    let mut found = BTreeSet::new();
    let random = RandomState::new();
    for attempt in 0..10_000_u64 {
        let port = range.start + random.hash_one(attempt) % (range.end - range.start);
        let port = u16::try_from(port).expect("the range is one of ports");
        if TcpListener::bind(("127.0.0.1", port)).is_ok() && taken.insert(port) {
            found.insert(port);
        }
        if found.len() == count {
            return Ok(found.into_iter().collect());
        }
    }
    bail!(
        "find {count} free ports between {} and {}: found {}",
        range.start,
        range.end,
        found.len()
    )
}
