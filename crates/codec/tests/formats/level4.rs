//! The commands and the snapshot of feature level 4.

use quorate_codec::{decode_snapshot, encode_snapshot};
use quorate_coord::{Command, State};
use quorate_types::{ClusterIdentity, FeatureLevel};

use crate::level3::{self, apply};
use crate::values::meta;
use crate::{golden, hex};

const RAISE: Command = Command::RaiseFeatureLevel {
    level: FeatureLevel(4),
};

const IDENTIFY: Command = Command::Identify {
    identity: ClusterIdentity(0x0123_4567_89ab_cdef_fedc_ba98_7654_3210),
};

pub(crate) fn commands() -> Vec<Command> {
    vec![RAISE, IDENTIFY]
}

/// The state of level 3, with a value in each part that level 4 adds.
fn state() -> State {
    let mut state = level3::state();
    apply(&mut state, RAISE).unwrap();
    apply(&mut state, IDENTIFY).unwrap();
    state
}

#[test]
fn snapshots_of_level_4_are_written_and_read_as_ever() {
    let state = state();
    let bytes = encode_snapshot(&meta(), &state);
    let stored = golden("snapshot_v7", &bytes);
    assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 7));
    let (_, read) = decode_snapshot(&stored).unwrap();
    read.check_invariants();
    assert_eq!(read.digest(), state.digest());
}
