//! The commands and the snapshot of feature level 4.

use quorate_codec::{decode_snapshot, encode_snapshot};
use quorate_coord::{Command, OperationCommand, ShardCommand, State};
use quorate_types::{
    ClusterIdentity, FeatureLevel, GroupName, Lag, OperationPacing, ReplicaReport, ShardKey,
};

use crate::level3::{self, apply};
use crate::values::{meta, node};
use crate::{golden, hex, level2};

const RAISE: Command = Command::RaiseFeatureLevel {
    level: FeatureLevel(4),
};

const IDENTIFY: Command = Command::Identify {
    identity: ClusterIdentity(0x0123_4567_89ab_cdef_fedc_ba98_7654_3210),
};

pub(crate) fn commands() -> Vec<Command> {
    vec![
        RAISE,
        IDENTIFY,
        report_lag(&level3::state()),
        start_settling(),
    ]
}

/// The leader of the replica set in the state of level 3 says that it is cut off.
fn report_lag(state: &State) -> Command {
    let name = GroupName::new("logs/0000").unwrap();
    let group = state.group(&name).unwrap();
    let id = state.shard_reader().membership(&name).unwrap().id;
    let reports = vec![ReplicaReport::Lag {
        token: group.token_last,
        shard: ShardKey { name, id },
        lag: Lag::new(2, vec![node().name], true),
    }];
    let session = state.session(group.holder().unwrap()).unwrap().key;
    Command::Shards(ShardCommand::Report { session, reports })
}

fn start_settling() -> Command {
    let mut pacing = OperationPacing::default();
    pacing.settle_ms = 30_000;
    Command::Operations(OperationCommand::start(level2::plan(), pacing))
}

/// The state of level 3, with a value in each part that level 4 adds.
fn state() -> State {
    let mut state = level3::state();
    apply(&mut state, RAISE).unwrap();
    apply(&mut state, IDENTIFY).unwrap();
    let lag = report_lag(&state);
    apply(&mut state, lag).unwrap();
    apply(&mut state, start_settling()).unwrap();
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
