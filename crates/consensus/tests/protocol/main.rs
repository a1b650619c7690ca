//! Tests of the whole protocol: scripts, random faults, and invalid messages.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod cluster;
mod placement;
mod print;

mod boot;
mod garbage;
mod narrow;
mod random;
mod scripts;
mod series;
