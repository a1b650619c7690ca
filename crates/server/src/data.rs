//! The data directory: starting from it, saved snapshots, and recovery after the loss of a
//! majority.

pub(crate) mod audit_hashes;
pub(crate) mod boot;
pub(crate) mod presence;
pub(crate) mod recover;
pub(crate) mod rescued_log;
pub(crate) mod saved;
