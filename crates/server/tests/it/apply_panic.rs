//! A panic in `apply` names its entry, on each thread that applies entries and in a recovery.

use quorate_consensus::{LogPosition, SnapshotMeta};
use quorate_server::{BootError, Rescued, StopReason};
use quorate_storage::DataDir;
use quorate_types::Term;

use crate::support::*;

/// Creates groups in one entry, and restarts the server so that this entry panics. No command is
/// known to panic, so the snapshot before it gets a state that claims a later term.
async fn check_panic_is_reported(groups: usize) {
    let mut cluster = Cluster::start(1).await;
    let client = cluster.client(cluster.leader().await).await;
    create_names(&client, &names("secret", groups)).await;
    cluster.kill(0);
    let path = cluster.configs[0].data_dir.clone();
    let data_dir = DataDir::open(&path).unwrap();
    let (_, log) = data_dir.open_log(Default::default()).unwrap();
    let has_name = |bytes: &[u8]| bytes.windows(6).any(|part| part == b"secret");
    let at = log
        .records
        .iter()
        .position(|it| has_name(&it.bytes))
        .unwrap();
    let (index, term) = (log.records[at - 1].index, log.records[at - 1].term);
    let mut state = quorate_coord::State::new();
    state.note_applied(index, Term(1_000));
    let meta = SnapshotMeta {
        last: LogPosition { term, index },
        configuration: cluster.configs[0].initial_configuration(),
    };
    let bytes = quorate_codec::encode_snapshot(&meta, &state);
    let stored = quorate_storage::SnapshotMeta { index, term };
    data_dir
        .open_snapshots()
        .unwrap()
        .save(stored, &bytes)
        .unwrap();
    drop(data_dir);

    let failing = index.next();
    let expected = format!("applying entry {failing} of term {term} (CreateGroups) panicked");
    cluster.restart(0);
    let stopped = tokio::time::timeout(PATIENCE, cluster.server(0).wait());
    let reason: StopReason = stopped.await.unwrap();
    assert_eq!(reason.to_string(), expected);
    assert!(reason.hint().unwrap().contains("recover --stop-before"));
    cluster.kill(0);

    assert_eq!(Rescued::read(&path).unwrap_err().to_string(), expected);
    let too_early = Rescued::read_before(&path, Some(index));
    assert!(matches!(too_early, Err(BootError::EntryInSnapshot { .. })));
    let rescued = Rescued::read_before(&path, Some(failing)).unwrap();
    assert_eq!(
        (rescued.summary.index, rescued.summary.groups),
        (index.0, 0)
    );
    assert_eq!(rescued.dropped.unwrap().kinds["CreateGroups"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_on_the_step_thread_names_its_entry() {
    check_panic_is_reported(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_on_the_thread_for_large_entries_names_its_entry() {
    check_panic_is_reported(1_000).await;
}
