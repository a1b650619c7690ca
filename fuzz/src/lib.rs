//! What each target does with an input. The binaries in `fuzz_targets/` only connect these
//! functions to libFuzzer.
//!
//! Targets run the shipping code. A target fails on a panic, a hang, one huge allocation, or when a
//! decoded value does not survive encoding and decoding.

pub mod input;
mod memory;
#[cfg(feature = "api")]
mod server_frames;

#[cfg(feature = "api")]
pub mod client_protocol;
pub mod log_entry;
#[cfg(feature = "api")]
pub mod peer_hello;
pub mod peer_message;
pub mod snapshot_image;
pub mod zookeeper_frame;

pub mod audit_item;
pub mod audit_proof;
#[cfg(feature = "api")]
pub mod tenure_proof;

pub mod data_dir;
pub mod forge;
pub mod log_files;
pub mod snapshot_files;

pub mod consensus_step;
pub mod coord_apply;
#[cfg(feature = "api")]
pub mod lease_core;
pub mod replica_step;
