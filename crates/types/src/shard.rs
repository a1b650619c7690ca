//! Shards: groups that only some of the nodes host, each with a part of the keys.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{ElectionPolicy, GroupName, GroupSpec, NodeName, Revision, SetOptions};

/// How many slots all keys are spread over.
pub const SLOTS: u32 = 1 << 16;

/// FNV-1a with the final mix of splitmix64: the same on all platforms and in all releases.
#[must_use]
pub fn stable_hash(bytes: impl Iterator<Item = u8>) -> u64 {
    // Not a loop: for bytes from several places, that is much slower.
    let mut hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

/// The slot of a key, by which its shard is found.
#[must_use]
pub fn slot_of(key: &[u8]) -> u32 {
    let high = stable_hash(key.iter().copied()) >> 48;
    u32::try_from(high).expect("16 bits")
}

/// The slots of a shard: from `from` until before `to`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slots {
    /// The first one.
    pub from: u32,
    /// The one after the last.
    pub to: u32,
}

impl Slots {
    /// Whether a slot is among them.
    #[must_use]
    pub fn contains(self, slot: u32) -> bool {
        (self.from..self.to).contains(&slot)
    }
}

impl fmt::Display for Slots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.from, self.to.saturating_sub(1))
    }
}

/// How the shards of a set are placed and led.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ShardSpec {
    /// How many nodes host each shard.
    pub replicas: u32,
    /// No two of them have the same value of this label.
    pub spread: Option<String>,
    /// How many replicas a node loads at the same time.
    pub loads_max: u32,
    /// Milliseconds for which a node may be away before others get its replicas.
    pub away_max_ms: u64,
    /// How each shard is led.
    pub group: GroupSpec,
}

impl ShardSpec {
    /// W: how many followers must confirm a write before it is acknowledged. By default they and
    /// the leader are a majority. With `answers_min`, it is `replicas` minus that number.
    #[must_use]
    pub fn acks(&self) -> u32 {
        match self.group.policy {
            ElectionPolicy::Freshest {
                answers_min: Some(answers),
            } => self.replicas.saturating_sub(answers),
            _ => self.replicas / 2,
        }
    }

    /// Whether its shards are never split or merged, so that its nodes need not move keys between
    /// them.
    #[must_use]
    pub fn has_fixed_slots(&self) -> bool {
        SetOptions::from_labels(&self.group).has_fixed_slots
    }

    /// Forbids or allows splits and merges. One that is under way goes on.
    pub fn set_fixed_slots(&mut self, is_fixed: bool) {
        let mut options = SetOptions::from_labels(&self.group);
        options.has_fixed_slots = is_fixed;
        options.write_labels(&mut self.group);
    }
}

impl Default for ShardSpec {
    fn default() -> Self {
        Self {
            replicas: 3,
            spread: None,
            loads_max: 4,
            away_max_ms: 600_000,
            group: GroupSpec::default(),
        }
    }
}

/// What an operator orders about shards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ShardOrder {
    /// Move a replica to another node.
    Move {
        /// The shard.
        shard: GroupName,
        /// The node that hosts it.
        from: NodeName,
        /// The node that is to host it.
        to: NodeName,
    },
    /// Even out what the nodes host, however small the difference.
    Rebalance {
        /// The set.
        set: GroupName,
    },
    /// Move all replicas away from a node, and give it none.
    Drain {
        /// The node.
        node: NodeName,
    },
    /// Let a node host shards again.
    Fill {
        /// The node.
        node: NodeName,
    },
    /// Give the upper half of a shard's slots to a new shard on the same nodes.
    Split {
        /// The shard.
        shard: GroupName,
    },
    /// Give a shard the slots and the data of the next one, which then ends.
    Merge {
        /// The shard that stays.
        shard: GroupName,
    },
    /// Delete a set with all its shards.
    Delete {
        /// The set.
        set: GroupName,
    },
    /// Change how a set is placed and led.
    Change {
        /// The set.
        set: GroupName,
        /// How from here on.
        spec: ShardSpec,
    },
}

/// What a node learns of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostedShard {
    /// The shard, which is a group.
    pub shard: GroupName,
    /// When it was created. A shard that was deleted and created again is another one.
    pub created: Revision,
    /// Its slots.
    pub slots: Slots,
    /// All nodes that host it, with those that still load it.
    pub nodes: Vec<NodeName>,
    /// Whether nobody has led it yet, so that there is nothing to load.
    pub is_new: bool,
    /// Whether the servers wait for this node to load it. Data that it has from before may be old.
    pub loads: bool,
    /// The shard whose upper half it was, until all nodes have split that off.
    pub split_from: Option<GroupName>,
    /// The shard that is to take over its slots and data. Who leads both moves the data.
    pub merges_into: Option<GroupName>,
}

/// One replica that changes its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardMove {
    /// The shard.
    pub shard: GroupName,
    /// The node that gives it up; none if the shard has too few replicas.
    pub from: Option<NodeName>,
    /// The node that gets it; none if the shard has too many.
    pub to: Option<NodeName>,
}

/// How a replica of a shard stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReplicaStatus {
    /// Its node leads the shard.
    Leads,
    /// It has caught up, and can lead.
    Ready,
    /// Its node loads the data.
    Loading,
    /// It waits until its node has loaded others.
    Planned,
    /// It goes once the others suffice.
    Leaving,
    /// Its node is away.
    Away,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_of_a_key_never_changes_and_keys_spread() {
        // The vectors of docs/guides/shards.md.
        for (key, slot) in [
            ("", 62_762),
            ("a", 704),
            ("user/1", 39_540),
            ("größe", 48_784),
        ] {
            assert_eq!(slot_of(key.as_bytes()), slot, "{key:?}");
        }
        let mut quarters = [0; 4];
        for key in 0..4_000 {
            let slot = slot_of(format!("user/{key}").as_bytes());
            quarters[(slot / (SLOTS / 4)) as usize] += 1;
        }
        assert!(quarters.iter().all(|keys| (900..1_100).contains(keys)));
    }
}
