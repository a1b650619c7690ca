//! Bounds the history of the groups' keys, which grows with each election although nobody writes.
//!
//! A compaction covers all keys, so it stops before the first change of a user's key.

use std::time::Duration;

use quorate_consensus::Role;
use quorate_coord::kv::{KvChange, OWN_PREFIX};

use super::Etcd;

/// Once the history has this size, or a quarter of the quota, its older half is dropped.
const BYTES_MAX: u64 = 64 << 20;
const INTERVAL: Duration = Duration::from_millis(500);

/// Runs until it is dropped.
pub(crate) async fn trim_group_history_forever(etcd: Etcd) {
    let bytes_max = BYTES_MAX.min(etcd.quota.bytes_max.unwrap_or(u64::MAX) / 4);
    let mut seen = (0, 0);
    loop {
        tokio::time::sleep(INTERVAL).await;
        let version = etcd.api.publisher.version();
        let kv = version.state.kv();
        let now = (kv.revision(), kv.compacted());
        let leads = etcd.api.role.borrow().role == Role::Leader;
        if !leads || kv.size_bytes() < bytes_max || std::mem::replace(&mut seen, now) == now {
            continue;
        }
        let changes = kv.changes(kv.compacted() + 1);
        let through = tokio::task::block_in_place(|| due(changes, bytes_max));
        drop(version);
        if let Some(through) = through {
            etcd.compact_through(through).await;
        }
    }
}

/// The revision through which to compact, if the oldest changes are own ones of `bytes_max`.
fn due<'a>(changes: impl Iterator<Item = &'a KvChange>, bytes_max: u64) -> Option<u64> {
    let (mut bytes, mut middle) = (0, None);
    for change in changes.take_while(|it| it.key().starts_with(OWN_PREFIX)) {
        bytes += change.footprint();
        if bytes >= bytes_max / 2 {
            middle.get_or_insert(change.mod_revision());
        }
        if bytes >= bytes_max {
            return middle;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_older_half_goes_but_no_change_of_a_user() {
        let change = |(mod_revision, key): (u64, &str)| KvChange::Delete {
            key: key.into(),
            mod_revision,
        };
        let own = "/quorate/groups/a";
        let bytes_max = 4 * change((1, own)).footprint();
        let due = |keys: &[&str]| {
            let changes: Vec<_> = (1..).zip(keys.iter().copied()).map(change).collect();
            due(changes.iter(), bytes_max)
        };
        assert_eq!(due(&[own; 3]), None);
        assert_eq!(due(&[own, own, own, own, "user"]), Some(2));
        assert_eq!(due(&["user", own, own, own, own]), None);
    }
}
