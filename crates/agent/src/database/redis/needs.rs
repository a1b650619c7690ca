//! What the guarantee needs of a Redis, and what an owner may do without
//! (docs/reference/redis.md#what-the-guarantee-needs).

use std::fmt;

use serde::{Deserialize, Serialize};

/// What a set keeps when all its hosts lose power.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Durability {
    /// Whatever Redis has saved, or nothing.
    Cache,
    /// All but the last seconds of writes.
    Everysec,
    /// Every confirmed write.
    #[default]
    Always,
}

impl Durability {
    /// From `aof_enabled` of `INFO`, and the setting `appendfsync`.
    #[must_use]
    pub fn of(aof_enabled: &str, appendfsync: &str) -> Self {
        match (aof_enabled, appendfsync) {
            ("1", "always") => Self::Always,
            ("1", "everysec") => Self::Everysec,
            _ => Self::Cache,
        }
    }
}

impl fmt::Display for Durability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Cache => "cache",
            Self::Everysec => "everysec",
            Self::Always => "always",
        })
    }
}

/// What protects a Redis' writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protection {
    /// Whether it has the fence.
    pub has_fence: bool,
    /// What its files keep.
    pub durability: Durability,
}

impl Protection {
    /// What it lacks of `wanted`, then the remedy, and how to do without.
    #[must_use]
    pub fn lack(self, wanted: Self) -> Option<String> {
        let of_fence = (wanted.has_fence && !self.has_fence).then(|| {
            [
                "without the fence, a dead agent leaves two primaries".to_owned(),
                "load the module of `quorate redis fence`".to_owned(),
                "`redis.fence = false`".to_owned(),
            ]
        });
        let of_files = (self.durability < wanted.durability).then(|| {
            [
                "a power cut loses confirmed writes".to_owned(),
                format!(
                    "put `appendonly yes` and `appendfsync {}` into `redis.conf` and restart, \
                     after `CONFIG SET appendonly yes` only if it has keys",
                    wanted.durability
                ),
                format!("`redis.durability = \"{}\"`", self.durability),
            ]
        });
        let lacks = Vec::from_iter(of_fence.into_iter().chain(of_files));
        let [risks, remedies, waivers] = [0, 1, 2]
            .map(|part| Vec::from_iter(lacks.iter().map(|lack| &*lack[part])).join(", and "));
        (!lacks.is_empty()).then(|| {
            format!("{risks}; for Redis, {remedies}; or accept that by {waivers} in Quorate's file")
        })
    }
}
