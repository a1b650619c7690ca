//! Floods, benchmarks, soaks, demos and tight deadlines. They need the processors for themselves,
//! so `cargo test --workspace` leaves them out: run `cargo test --workspace --test load`.

#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests are tests, too, but clippy exempts only the functions themselves"
)]

#[path = "../support/lib.rs"]
mod support;

mod bench;
mod demo;
mod kv_leases;
mod late_attempts;
mod many_groups;
mod memory;
mod op_mongodb;
mod op_redis;
mod overload;
mod postgresql;
mod queues;
mod redis_demo;
mod redis_exec;

/// One test runs at a time.
const PROCESSES_MAX: usize = 1;
