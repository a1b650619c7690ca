//! Clusters on one machine, for demos, benchmarks, tests and trials: child processes, free ports,
//! and connections that can be cut. Servers and agents do not use this crate.

mod ensemble;
mod ports;
mod process;
pub mod relay;
mod servers;

pub use ensemble::{Ensemble, fetch_zookeeper};
pub use ports::{Port, free_ports};
pub use process::{Process, quorate_at, remove_variables};
pub use servers::{Layout, Member, Servers};
