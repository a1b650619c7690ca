//! Tests with real servers in one process, on loopback addresses of their own, with real clients.

#![expect(clippy::unwrap_used, reason = "helpers of tests may panic, too")]

mod support;

mod access;
mod apply_panic;
mod auth;
mod auth_recipes;
mod bypasses;
mod deleted;
mod elect;
mod election;
mod etcd;
mod every_route;
mod full_disk;
mod gateway;
mod idle;
mod kv_watch;
mod large;
mod late_retries;
mod levels;
mod limits;
mod probes;
mod quota;
mod refuse;
mod released;
mod restart;
mod rights;
mod rot;
mod shards;
mod shutdown;
mod snapshot;
mod tls;
mod transport;
mod watch;
