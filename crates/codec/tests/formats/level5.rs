//! The commands and the snapshot of feature level 5, which has sections.

use quorate_codec::{CodecError, decode_snapshot, encode_snapshot};
use quorate_coord::{Command, ImageError, ShardCommand, State};
use quorate_types::{FeatureLevel, GroupName, Revision, SetOptions};

use crate::level3::apply;
use crate::values::{meta, node};
use crate::{golden, hex, level4};

const LEVEL: FeatureLevel = FeatureLevel(5);
const RAISE: Command = Command::RaiseFeatureLevel { level: LEVEL };

pub(crate) fn commands() -> Vec<Command> {
    let expire = quorate_coord::AuditCommand::Expire(quorate_types::WallTime(7));
    vec![
        RAISE,
        update_options(Some(Revision(7))),
        Command::Audit(expire),
    ]
}

fn update_options(expected: Option<Revision>) -> Command {
    let mut options = SetOptions::default();
    (options.recovers, options.is_paused) = (true, true);
    options.first_primary = Some(node().name);
    Command::Shards(ShardCommand::UpdateOptions {
        set: GroupName::new("logs").unwrap(),
        options,
        expected,
    })
}

/// The state of level 4, with a value in each field that level 5 adds.
fn state() -> State {
    let mut state = level4::state();
    apply(&mut state, RAISE).unwrap();
    apply(&mut state, update_options(None)).unwrap();
    state
}

#[test]
fn snapshots_of_level_5_are_written_and_read_as_ever() {
    let state = state();
    let bytes = encode_snapshot(&meta(), &state);
    let stored = golden("snapshot_v8", &bytes);
    assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 8));
    let (_, read) = decode_snapshot(&stored).unwrap();
    read.check_invariants();
    assert_eq!(read.digest(), state.digest());
}

#[test]
fn sections_keep_all_that_an_older_snapshot_holds() {
    for format in 4..=7 {
        let old = golden(&format!("snapshot_v{format}"), &[]);
        let (meta, mut state) = decode_snapshot(&old).unwrap();
        assert_eq!(hex(&encode_snapshot(&meta, &state)), hex(&old));
        // Unlike a raise, this changes nothing but the level.
        state.note_feature_level(LEVEL);
        let (_, read) = decode_snapshot(&encode_snapshot(&meta, &state)).unwrap();
        // A digest would miss a field that is not stored.
        assert_eq!(format!("{read:?}"), format!("{state:?}"), "format {format}");
    }
}

/// Decodes a snapshot in which the only occurrence of some bytes is replaced.
fn refusal_with(old: &[u8], new: &[u8]) -> CodecError {
    let mut bytes = encode_snapshot(&meta(), &state());
    let places = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(old));
    let [at] = places.collect::<Vec<_>>()[..] else {
        panic!("{old:?} does not occur once")
    };
    bytes.splice(at..at + old.len(), new.iter().copied());
    decode_snapshot(&bytes).unwrap_err()
}

#[test]
fn unknown_section_or_newer_version_is_refused_by_name() {
    let unknown = |tag: &str, version| {
        let tag = tag.to_owned();
        CodecError::State(ImageError::UnknownSection { tag, version })
    };
    let newer = refusal_with(b"\x06shards\x01", b"\x06shards\x02");
    assert_eq!(newer, unknown("shards", 2));
    assert_eq!(
        newer.to_string(),
        "the stored state has version 2 of section \"shards\", which this release cannot read: \
         upgrade this server"
    );
    let other = refusal_with(b"\x06shards\x01", b"\x06queues\x01");
    assert_eq!(other, unknown("queues", 1));
}

#[test]
fn missing_or_repeated_section_is_refused() {
    let without_last = refusal_with(b"\x0d\x07cluster", b"\x0c\x07cluster");
    // An empty section `cluster` comes before the real one.
    let repeated = refusal_with(b"\x0d\x07cluster", b"\x0e\x07cluster\x01\0\0\x07cluster");
    for error in [without_last, repeated] {
        assert_eq!(
            error.to_string(),
            "the stored state is inconsistent: a section is missing or repeated"
        );
    }
}
