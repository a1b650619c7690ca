//! The commands: one noun per file. Each parses its arguments, calls the SDK and prints.

// These macros panic once the reader has gone; `output` does not.
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub(crate) mod accept_loss;
pub(crate) mod access;
pub(crate) mod advise;
pub(crate) mod agent;
pub(crate) mod approvals;
pub(crate) mod audit;
pub(crate) mod completion;
pub(crate) mod contend;
pub(crate) mod contract;
pub(crate) mod dev;
pub(crate) mod divergence;
pub(crate) mod group;
pub(crate) mod guard;
pub(crate) mod import;
pub(crate) mod kv;
pub(crate) mod lease;
pub(crate) mod lock;
pub(crate) mod member;
pub(crate) mod moves;
pub(crate) mod node;
pub(crate) mod op;
pub(crate) mod overload;
pub(crate) mod ports;
pub(crate) mod proof;
pub(crate) mod recover;
pub(crate) mod redis;
pub(crate) mod server;
pub(crate) mod session;
pub(crate) mod shards;
pub(crate) mod snapshot;
pub(crate) mod status;
pub(crate) mod version;
pub(crate) mod why;
