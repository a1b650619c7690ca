//! Real servers, nodes, agents and databases that are killed, frozen, cut off or damaged.
//!
//! One test for each kind of fault runs by default. `.ci/full variants` runs the ignored ones.

#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests are tests, too, but clippy exempts only the functions themselves"
)]

#[path = "../support/lib.rs"]
mod support;

mod advise;
mod agent;
mod audit;
mod audit_damage;
mod contend;
mod crashes;
mod deposing;
mod disk;
mod divergence;
mod example;
mod exec_driver;
mod founding;
mod hosts;
mod identity;
mod incidents;
mod kv_truth;
mod kv_watch;
mod lagging;
mod lock;
mod members;
mod merge_safety;
mod nodes;
mod only_copy;
mod op;
mod op_safeguards;
mod outages;
mod recover;
mod redis;
mod redis_access;
mod redis_agents_down;
mod redis_import;
mod redis_loading;
mod redis_recovery;
mod redis_run;
mod redis_serving;
mod sentinel_port;
mod shard_hosts;
mod sick_nodes;
mod silence;
mod snapshots;
mod zookeeper;

/// How many servers, nodes, agents and databases all running tests may have together.
const PROCESSES_MAX: usize = 30;
