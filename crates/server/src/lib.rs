//! A server: threads, timers, peer transport, gRPC and metrics around the replica.
//! Several can run in one process.
//!
//! The rules of the protocol and of the state machine are not here, but in the cores, which the
//! simulator also runs.
//!
//! Begin with [`Server`], which wires everything, and the step thread, which drives the replica.
//! ARCHITECTURE.md, "Inside `server`", has the layers of the modules.

pub mod audit_lines;
pub mod config;
pub mod history;

mod access;
mod admission;
mod api;
mod audit;
mod clock;
mod context;
mod data;
mod entry_label;
mod etcd;
mod http;
mod inbox;
mod member_changes;
mod membership;
mod metrics;
mod open_files;
mod operation_watch;
mod overload;
mod peer;
mod policy;
mod port;
mod probes;
mod problems;
mod publish;
mod recent;
mod replica;
mod server;
mod slow_leader;
mod stop;
mod tasks;
mod threads;
mod throttle;
mod tls;
mod traces;
mod upkeep;
mod warnings;
mod witness;
mod zookeeper;

use std::sync::{Mutex, MutexGuard};

pub use config::{ConfigError, ConfigFile, Joined, ServerConfig};
pub use data::boot::{BootError, identity_in};
pub use data::recover::{Dropped, Rescued};
pub use data::rescued_log::RescuedLog;
pub use data::saved::{Restored, Saved, SavedError, SavedSummary};
pub use entry_label::EntryLabel;
pub use policy::{Needs, json_paths, permissions};
pub use quorate_coord::RECORD_KEPT_WHILE_ROOM;
pub use quorate_storage::{BackupCheck, backup_identity, past_owner, read_kept};
pub use server::{Listeners, RunningServer, Server, StartError};
pub use stop::StopReason;
pub use threads::step::RoleView;
pub use tls::{TlsError, certificate_expiry, provider as crypto_provider};
pub use warnings::links::{peer_unreachable, server_lags};

/// The version of this software.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no holder of this lock panics")
}
