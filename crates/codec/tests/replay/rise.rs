//! Raises a copy of a recorded state to the newest level. That must lose nothing.

use quorate_codec::{decode_snapshot, encode_snapshot};
use quorate_consensus::SnapshotMeta;
use quorate_coord::{Command, FEATURE_LEVEL_MAX, State};

use crate::probes::envelope;
use crate::run::Cluster;

fn reloaded(state: &State) -> State {
    let snapshot = encode_snapshot(&SnapshotMeta::default(), state);
    decode_snapshot(&snapshot).unwrap().1
}

pub(crate) fn check(cluster: &Cluster) {
    let before = &cluster.state;
    // A digest would miss a field that the newest format does not store.
    let mut loaded = reloaded(before);
    loaded.note_feature_level(FEATURE_LEVEL_MAX);
    let is_kept = format!("{loaded:?}") == format!("{:?}", reloaded(&loaded));
    assert!(is_kept, "a snapshot of the newest level has another state");

    let level = FEATURE_LEVEL_MAX;
    let raise = envelope(cluster, before, Command::RaiseFeatureLevel { level });
    let (mut after, (index, term)) = (before.clone(), before.applied());
    (after.apply(index.next(), term, &raise, &mut Vec::new())).unwrap();
    after.check_invariants();
    for (name, _) in after.shard_reader().iter() {
        let options = |state: &State| Some(state.shards().options_of(state.group(name)?));
        let Some(old) = options(before) else { continue };
        assert_eq!(options(&after), Some(old), "the options of {name}");
    }
}
