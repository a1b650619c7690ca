//! `quorate demo` and `quorate bench`: they start clusters on this machine, break them, and
//! measure.
//!
//! No server, agent or other command uses this crate.

// These macros panic once the reader has gone; `output` does not.
#![warn(clippy::print_stdout, clippy::print_stderr)]
#![expect(
    missing_docs,
    reason = "clap would print the comments of argument types as the commands' help"
)]

mod bench;
mod demo;

use quorate_frontend::{
    aside, clock, exit, logging, moves, output, plans, sets, signals, tails, watching,
};

pub use bench::{BenchArgs, HELP as BENCH_HELP};
pub use demo::node::NodeProcessArgs;
pub use demo::store::StoreNodeArgs;
pub use demo::{DemoArgs, DemoCheckArgs};

/// The program's global options, as far as they apply here.
pub struct Context {
    pub endpoints: Vec<String>,
    /// The name and the password.
    pub user: Option<(String, String)>,
    pub format: output::Format,
}
