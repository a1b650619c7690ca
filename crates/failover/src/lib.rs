//! Failover of one replicated database: the logic between an agent's session, its driver and the
//! other agents (docs/internals/failover.md). Start with [`Manager`].
//!
//! Deliberately absent: I/O, clocks and randomness, so that the simulator runs this code.

mod driver;
mod input;
mod manager;
mod status;
mod stored;

pub use driver::{
    LinkState, Links, Loaded, Log, Observation, Order, Outage, Resync, Role, Shutdown, Site, Tail,
};
pub use input::{Group, GroupAnswer, Input, Output};
pub use manager::{Host, Manager, Settings};
pub use status::{Promise, Question, Serving, Status, View};
pub use stored::{Lineage, Restart, Stored};
