//! The spec of a node, and the limits of TTLs and leases.

use std::collections::BTreeMap;

use quorate_types::{ContractVersion, NodeName};
use serde::{Deserialize, Serialize};

/// Shortest session TTL in milliseconds.
pub const TTL_MS_MIN: u64 = 100;
/// Longest session TTL in milliseconds: one day.
pub const TTL_MS_MAX: u64 = 86_400_000;
/// Shortest TTL of a lease in milliseconds: shorter ones are raised to it.
pub const LEASE_TTL_MS_MIN: u64 = 1_000;
/// Longest TTL of a lease in milliseconds: etcd's 9,000,000,000 seconds.
pub const LEASE_TTL_MS_MAX: u64 = 9_000_000_000_000;
/// Greatest id of a lease: etcd's are signed.
pub const LEASE_ID_MAX: u64 = i64::MAX as u64;
/// A process of the service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSpec {
    /// Unique among live sessions: opening a second one with the same name is refused.
    pub name: NodeName,
    /// For example `region` and `zone`.
    pub labels: BTreeMap<String, String>,
    /// Its capacity relative to other nodes, at least 1. Loads are compared after dividing by it.
    pub weight: u32,
    /// Most tenures it may hold; 0: no limit.
    pub max_tenures: u32,
    /// Most tenures it may prepare at once; 0: no limit.
    pub max_preparing: u32,
    /// Lowest contract version it speaks.
    pub contract_min: ContractVersion,
    /// Highest contract version it speaks.
    pub contract_max: ContractVersion,
}
