//! The audit log's settings, and the tree that seals its items (docs/guides/audit.md). `orders`
//! describes a command before it runs, and `writer` turns what an apply changed into items.
//!
//! Deliberately absent: the items themselves. Servers keep them in files.

pub(crate) mod command;

pub(crate) mod details;
pub(crate) mod item;
pub(crate) mod orders;
pub(crate) mod outages;
pub(crate) mod stored;
pub(crate) mod writer;
mod znodes;

use std::collections::{BTreeMap, BTreeSet};

use quorate_keys::PublicKey;
use quorate_record::{Change, Frontier, KeyHistory, Subject};
use quorate_text::{Message, Quantity};
use quorate_types::{ClusterTime, NAME_BYTES_MAX, ReplicaId, WallTime};

use crate::audit::outages::OutageList;
use crate::command::validate;
use crate::level::{Now, Rule};
use crate::reply::{Rejection, refuse};

/// Most prefixes of keys whose changes are recorded.
const PREFIXES_MAX: usize = 64;
/// Items are kept for an hour at least, so that a server that was away finds them at the others.
pub const RECORD_KEPT_MS_MIN: u64 = 3_600_000;
/// The retention of a new cluster. No item expires by its age, but only by [`AuditCommand::Expire`].
///
/// [`AuditCommand::Expire`]: crate::AuditCommand::Expire
pub const RECORD_KEPT_WHILE_ROOM: u64 = u64::MAX;

/// The audit log's settings, and the tree over its items.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordStore {
    is_on: bool,
    tree: Frontier,
    /// Changes of keys below these are recorded, too.
    prefixes: BTreeSet<String>,
    /// How long items are kept, in milliseconds. `None`: for good.
    kept_ms: Option<u64>,
    /// The last wall clock of a caller, and the cluster time then.
    clock: (ClusterTime, WallTime),
    keys: KeyHistory,
    /// Earlier settings of the retention have let older items be deleted.
    expired_before: WallTime,
    outages: OutageList,
}

impl RecordStore {
    /// The record of a new cluster that continues from this one's state. The old items stay with
    /// the old cluster's servers.
    pub(crate) fn of_new_cluster(&self) -> Self {
        Self {
            is_on: self.is_on,
            prefixes: self.prefixes.clone(),
            kept_ms: self.kept_ms,
            keys: self.keys.clone(),
            ..Self::default()
        }
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        match self.tree.is_consistent() {
            true => Ok(()),
            false => Err("the record's tree contradicts its size".into()),
        }
    }

    /// Whether changes are recorded.
    #[must_use]
    pub fn is_recorded(&self) -> bool {
        self.is_on
    }

    /// The tree over the record's items.
    #[must_use]
    pub fn tree(&self) -> &Frontier {
        &self.tree
    }

    /// The last outages. They are kept even while the audit log is off.
    #[must_use]
    pub fn outages(&self) -> &OutageList {
        &self.outages
    }

    /// The prefixes of keys whose changes are recorded.
    pub fn recorded_keys(&self) -> impl Iterator<Item = &str> {
        self.prefixes.iter().map(String::as_str)
    }

    /// How long items are kept, in milliseconds. `None`: for good.
    #[must_use]
    pub fn kept_ms(&self) -> Option<u64> {
        self.kept_ms
    }

    /// Items before this time may have been deleted, by the current retention or an earlier one.
    #[must_use]
    pub fn expired_before(&self, now: WallTime) -> WallTime {
        let by_current = self
            .kept_ms
            .map_or(0, |kept_ms| now.0.saturating_sub(kept_ms));
        WallTime(by_current).max(self.expired_before)
    }

    /// All keys that the servers have had since feature level 3.
    #[must_use]
    pub fn key_history(&self) -> &KeyHistory {
        &self.keys
    }

    /// The wall clock, estimated from that of the last caller.
    pub(crate) fn wall_now(&self, now: Now) -> WallTime {
        let (then, wall) = self.clock;
        match wall.0 {
            0 => wall,
            _ => WallTime(wall.0.saturating_add(now.time.ms_since(then))),
        }
    }

    pub(crate) fn turn_record(&mut self, is_on: bool) -> bool {
        std::mem::replace(&mut self.is_on, is_on) != is_on
    }

    pub(crate) fn keep_record(
        &mut self,
        now: Now,
        kept_ms: Option<u64>,
    ) -> Result<bool, Rejection> {
        if let Some(value) = kept_ms.filter(|kept| *kept < RECORD_KEPT_MS_MIN) {
            let found = Message::Milliseconds { value };
            return refuse(Quantity::Retention, found, Message::RetentionLimit);
        }
        let before = self.kept_ms;
        if before != kept_ms {
            if now.has(Rule::RetentionIsRemembered) {
                self.expired_before = self.expired_before(self.wall_now(now));
            }
            self.kept_ms = kept_ms;
        }
        Ok(before != kept_ms)
    }

    pub(crate) fn mark_keys(&mut self, prefix: &str, is_on: bool) -> Result<bool, Rejection> {
        let prefixes = &mut self.prefixes;
        if !is_on {
            return Ok(prefixes.remove(prefix));
        }
        validate::at_most(Quantity::RecordedPrefixSize, prefix.len(), NAME_BYTES_MAX)?;
        if !prefixes.contains(prefix) {
            validate::at_most(Quantity::RecordedPrefixes, prefixes.len() + 1, PREFIXES_MAX)?;
        }
        Ok(prefixes.insert(prefix.to_owned()))
    }

    /// Adds the servers' current keys to the history.
    pub(crate) fn extend_key_history(&mut self, now: Now, keys: &BTreeMap<ReplicaId, PublicKey>) {
        if now.has(Rule::KeyHistory) {
            for (member, key) in keys {
                self.keys.add(*member, *key);
            }
        }
    }
}

/// The change that records an order or a decision without approvals.
fn plain_order(what: Message, on: Vec<Subject>) -> Change {
    Change::Ordered {
        what: what.into(),
        on,
        approvals: None,
    }
}
