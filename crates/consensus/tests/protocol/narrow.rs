//! A snapshot over a link on which each piece takes longer than a heartbeat's timeout.

use std::collections::VecDeque;
use std::time::Duration;

use quorate_consensus::{Message, Role};
use quorate_types::{LogIndex, ReplicaId};

use crate::cluster::{CHUNK_BYTES, Cluster, Word, configuration, settings};

const ENTRIES: u64 = 200;
const TICK: Duration = Duration::from_millis(10);
const TICKS_PER_PIECE: usize = 20;

#[test]
fn repeated_pieces_do_not_fill_a_narrow_link() {
    let mut cluster = Cluster::new(configuration(&[1, 2, 3], None, &[]), settings(1));
    let (leader, follower) = (ReplicaId(1), ReplicaId(3));
    cluster.cut.insert(follower);
    while cluster.core(leader).role() != Role::Leader {
        cluster.timeout(leader);
        cluster.settle();
    }
    for _ in 0..ENTRIES {
        let words = vec![Word("w".to_owned())];
        (cluster.step(leader, |core, now, out| core.propose(now, words, out))).unwrap();
        cluster.settle();
    }
    cluster.snapshot(leader, LogIndex(ENTRIES), 0);
    cluster.cut.clear();

    let mut link = VecDeque::new();
    let pieces = ENTRIES as usize / CHUNK_BYTES;
    for tick in 0..pieces * TICKS_PER_PIECE * 3 / 2 {
        cluster.now = cluster.now + TICK;
        cluster.step(leader, |core, now, out| core.on_tick(now, out));
        if tick % TICKS_PER_PIECE == 0
            && let Some(piece) = link.pop_front()
        {
            cluster.network.insert(0, piece);
            cluster.deliver(0);
        }
        while let Some(next) = cluster.network.first() {
            match next.message {
                Message::SnapshotChunk { .. } => link.push_back(cluster.network.remove(0)),
                _ => drop(cluster.deliver(0)),
            }
            (1..=3).for_each(|id| cluster.persist(ReplicaId(id), usize::MAX));
        }
    }
    assert!(cluster.replica(follower).applied.len() as u64 >= ENTRIES);
}
