//! Bounds the history of the groups' keys, which grows with each election although nobody writes.

use std::time::Duration;

use quorate_consensus::Role;
use quorate_coord::OverloadCommand;
use quorate_coord::kv::KvChange;

use super::Etcd;

/// Once the history has this size, or a quarter of the quota, its older half is dropped.
const BYTES_MAX: u64 = 64 << 20;
const INTERVAL: Duration = Duration::from_millis(500);
/// Changes that one entry drops, so that it holds up no other for long. It ends with a revision.
const PIECE_CHANGES: usize = 4_096;

/// Runs until it is dropped.
pub(crate) async fn trim_group_history_forever(etcd: Etcd) {
    let bytes_max = BYTES_MAX.min(etcd.quota.bytes_max.unwrap_or(u64::MAX) / 4);
    let mut seen = None;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let version = etcd.replica.version();
        let kv = version.state.kv();
        let leads = etcd.replica.role.borrow().role == Role::Leader;
        // Users' writes do not raise this revision.
        let now = Some(version.state.revision());
        if !leads || kv.size_bytes() < bytes_max || std::mem::replace(&mut seen, now) == now {
            continue;
        }
        let pieces = tokio::task::block_in_place(|| due(kv.own_changes(), bytes_max));
        drop(version);
        for before in pieces {
            (etcd
                .replica
                .report_load(OverloadCommand::TrimOwnKeys { before }))
            .await;
        }
    }
}

/// The revisions before which to trim, one after the other. None if the changes are within bounds.
fn due<'a>(changes: impl Iterator<Item = &'a KvChange>, bytes_max: u64) -> Vec<u64> {
    let sizes: Vec<_> = changes
        .map(|it| (it.mod_revision(), it.footprint()))
        .collect();
    let mut left: u64 = sizes.iter().map(|(_, bytes)| bytes).sum();
    if left < bytes_max {
        return Vec::new();
    }
    let dropped = sizes.iter().take_while(|(_, bytes)| {
        left -= bytes;
        left >= bytes_max / 2
    });
    let dropped = &sizes[..dropped.count()];
    let ends = dropped.chunks(PIECE_CHANGES).filter_map(<[_]>::last);
    let mut pieces: Vec<_> = ends.map(|(revision, _)| revision + 1).collect();
    pieces.dedup();
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_but_half_of_the_bound_goes_in_pieces() {
        let change = |mod_revision| KvChange::Delete {
            key: "/quorate/groups/a".into(),
            mod_revision,
        };
        let bytes_max = 4 * change(1).footprint();
        let due = |count| due(Vec::from_iter((1..=count).map(change)).iter(), bytes_max);
        assert!(due(3).is_empty());
        assert_eq!(due(4), [3]);
        assert_eq!(due(5_000), [4_097, 4_999]);
    }
}
