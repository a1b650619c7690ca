//! What the three test programs share.

#![allow(dead_code, reason = "each test program uses a part")]

pub(crate) mod access;
pub(crate) mod audit;
pub(crate) mod certificates;
pub(crate) mod cluster;
pub(crate) mod collector;
pub(crate) mod etcd;
pub(crate) mod nodes;
pub(crate) mod process;
pub(crate) mod redis_exec;
pub(crate) mod redis_set;
pub(crate) mod released;
pub(crate) mod resources;
pub(crate) mod servers;
pub(crate) mod shard_host;

pub(crate) use self::{cluster::*, process::*, resources::*};
