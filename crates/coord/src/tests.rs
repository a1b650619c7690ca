//! Tests of the rules. All use one harness that checks every apply.

mod access;
mod approvals;
mod copies;
mod deposing;
mod effort;
mod elections;
mod floors;
mod handovers;
mod keys;
mod leases;
mod operations;
mod owners;
mod polls;
mod random;
mod recording;
mod restoring;
mod sessions;
mod shards;
mod silence;
mod spreading;
mod timing;
mod turnover;
mod world;
