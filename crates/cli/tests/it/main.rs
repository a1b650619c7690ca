//! Tests of the `quorate` program: real processes on free ports, killed and stopped.

#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests are tests, too, but clippy exempts only the functions themselves"
)]

mod access;
mod advise;
mod agent;
mod audit;
mod audit_damage;
mod audit_evidence;
mod bench;
mod commands;
mod configuration;
mod contend;
mod demo;
mod deposing;
mod disk;
mod divergence;
mod draining;
mod etcd;
mod example;
mod faults;
mod harness;
mod hosts;
mod import;
mod kv;
mod kv_leases;
mod kv_truth;
mod kv_watch;
mod lock;
mod lock_sdk;
mod many_groups;
mod members;
mod memory;
mod nodes;
mod op;
mod op_redis;
mod overload;
mod proof;
mod queues;
mod recover;
mod redis;
mod redis_demo;
mod redis_exec;
mod redis_set;
mod released;
mod servers;
mod shard_hosts;
mod shards;
mod silence;
mod snapshot;
mod snapshots;
mod teams;
mod text;
mod tls;
mod traces;
