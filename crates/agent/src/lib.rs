//! Works on a node. [`serve`] runs the steps of operations and manages [`database`]s; a [`guard`]
//! runs one command while a lease lasts.
//!
//! Both start children by running the current program again. That program must pass on:
//!
//! | Arguments | To |
//! |---|---|
//! | `--die-with PID`, before anything else | [`process::die_with`] |
//! | `__exec [--detach] -- COMMAND` | [`process::become_command`] |
//! | `__guard --term-at NS --kill-at NS -- COMMAND` | [`guard::run`] |
//! | `__guard --inner`, and the same | [`guard::run_inner`] |
//! | `__step JOB` | [`supervisor::run`] |
//!
//! Deliberately absent: flags, hints, and exit codes for errors. They are in `cli`.

mod config;
mod connection;
pub mod database;
pub mod guard;
mod health;
mod identity;
mod journal;
mod lease;
mod output;
pub mod process;
pub mod resp;
mod role;
mod sentinel;
mod serve;
mod session;
mod step;
pub mod supervisor;

pub use config::{Config, ConfigError, ServerLogin};
pub use connection::connection_hint;
pub use serve::{AgentError, serve};
