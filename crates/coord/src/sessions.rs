//! Sessions, their nodes, and the outcomes of recent requests.

mod commands;
pub(crate) mod dedup;
mod silence;
pub(crate) mod spec;
