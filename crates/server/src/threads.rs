//! The threads of a server. The step thread alone drives the replica; the others work for it.
//!
//! All of them block, on the disk or for work, so they do not run on the network's runtime.

pub(crate) mod apply;
pub(crate) mod audit;
pub(crate) mod crowding;
pub(crate) mod laggard;
pub(crate) mod planner;
pub(crate) mod scrub;
pub(crate) mod snapshot;
pub(crate) mod step;
pub(crate) mod watchdog;
pub(crate) mod writer;

use std::thread::{Builder, JoinHandle};

fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> std::io::Result<JoinHandle<()>> {
    Builder::new().name(name.to_owned()).spawn(work)
}

/// Gives the calling thread about a quarter of another thread's time when processors are short.
fn lower_priority() {
    // On Linux this concerns one thread alone. Where it is forbidden, requests only wait longer.
    let _ = rustix::process::nice(5);
}
