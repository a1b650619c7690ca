//! A record of each write that a node accepted, acknowledged or not. `quorate demo store` checks by
//! it that no two nodes led the same keys at once. The store itself never reads it.

use quorate_client::{FencingToken, NodeName, Slots};
use serde::{Deserialize, Serialize};

/// One line of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// The node.
    pub node: NodeName,
    /// The token under which it led.
    pub token: FencingToken,
    /// The key's slot.
    pub slot: u32,
    /// The slots of the shard.
    pub slots: Slots,
    /// The machine's boot time in nanoseconds, before and after the lease was checked.
    pub between: (u64, u64),
}
