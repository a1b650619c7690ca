//! A deterministic simulator around shipping code: replicas, their files, and the SDK's lease
//! and shard logic.
//!
//! One seed decides everything: clocks, network, disks, faults and client behaviour. The same seed
//! gives the same trace. Only the surroundings of the service are simulated.
//!
//! Start with [`World`](world::World), the event loop. `machine.rs` is a server's shell, `node.rs`
//! a process of a service, `caller.rs` an operator. `faults.rs` lists what goes wrong, `checkers`
//! what must never happen. The small worlds, such as `stores` and `zookeeper`, bring their own
//! clients and checkers, and run them against the same servers through `cluster.rs`.

pub mod caller;
pub mod calm;
pub mod capture;
pub mod case;
pub mod checkers;
pub mod clock;
mod cluster;
mod connection;
pub mod cores;
pub mod databases;
mod elections;
pub mod faults;
pub mod fleet;
pub mod floods;
mod forger;
pub mod key_watch;
mod lapses;
mod large;
mod machine;
pub mod model;
pub mod network;
pub mod node;
pub mod observe;
mod operator;
pub mod options;
mod planners;
pub mod plant;
mod poll_answers;
pub mod rebuild;
pub mod reference;
mod released_by;
mod releases;
pub mod resource;
pub mod restart;
pub mod run;
pub mod scenarios;
pub mod setup;
mod shard_polls;
pub mod shrink;
pub mod stats;
pub mod step_history;
pub mod stores;
pub mod stream;
pub mod summary;
pub mod teams;
pub mod trace;
pub mod watch;
mod witness;
pub mod world;
pub mod writer;
pub mod zookeeper;
