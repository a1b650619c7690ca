//! The output and exit codes of the `quorate` program, against real servers.

#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests are tests, too, but clippy exempts only the functions themselves"
)]

#[path = "../support/lib.rs"]
mod support;

mod access;
mod audit;
mod audit_evidence;
mod certs;
mod configuration;
mod draining;
mod dry_runs;
mod expect;
mod import;
mod kv;
mod leading;
mod limits;
mod lock_sdk;
mod malformed;
mod proof;
mod released;
mod secrets;
mod shards;
mod slips;
mod team_nodes;
mod teams;
mod text;
mod tls;
mod traces;
mod unchecked_port;
mod usage;
mod verdict;
mod wrong_causes;

/// How many servers and nodes all running tests may have together.
const PROCESSES_MAX: usize = 30;
