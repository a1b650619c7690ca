//! What the commands of `quorate` share with its demos and benchmarks: output, exit codes, logs,
//! and the client-side tasks that both run.

// These macros panic once the reader has gone; `output` does not.
#![warn(clippy::print_stdout, clippy::print_stderr)]
#![expect(
    missing_docs,
    reason = "only the program uses this crate; an item has a comment where its name is not enough"
)]

pub mod aside;
pub mod clock;
pub mod exit;
pub mod logging;
pub mod moves;
pub mod output;
pub mod plans;
pub mod sets;
pub mod signals;
pub mod tails;
pub mod watching;
