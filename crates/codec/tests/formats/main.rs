//! Golden bytes: what an earlier version wrote stays readable, and this version writes the same.
//!
//! For a format change, add a new file and keep the old one, which must still decode.
//! `UPDATE_EXPECT=1` writes missing files only.

#![expect(clippy::unwrap_used, reason = "in a test a panic is the report")]

mod commands;
mod every_command;
mod level2;
mod level3;
mod level4;
mod level5;
mod messages;
mod states;
mod values;
mod variants;

use std::fmt::Write as _;
use std::path::PathBuf;

use quorate_codec::{
    CodecError, decode_entry, decode_handshake, decode_peer, decode_snapshot, encode_entry,
    encode_handshake, encode_peer, encode_snapshot,
};
use quorate_consensus::{Body, Entry, Message, RoundId};

use quorate_coord::kv::Secret;
use quorate_coord::{AccessChange, Command, Decision, Envelope, RequestKey};
use quorate_keys::{PublicKey, Signature};
use quorate_replica::{PeerMessage, RecordPart, StateDigest};
use quorate_types::{
    AccessGrant, AccessRole, Action, ApprovalRule, ChangeNumber, ClusterTime, FeatureLevel,
    GroupName, LogIndex, OperationPlan, OperationStage, OperationStep, Principal, ReplicaId,
    ShardSpec, StepCondition, StepPlace, Term,
};

use crate::messages::messages;
use crate::states::{kept_state, marked_state};
use crate::values::{at, entries, entries_of, handshake, meta};

fn hex(bytes: &[u8]) -> String {
    let mut text = String::new();
    for line in bytes.chunks(32) {
        for byte in line {
            write!(text, "{byte:02x}").expect("writing to a string cannot fail");
        }
        text.push('\n');
    }
    text
}

fn unhex(text: &str) -> Vec<u8> {
    let digits: Vec<u32> = text
        .chars()
        .filter_map(|digit| digit.to_digit(16))
        .collect();
    digits
        .chunks(2)
        .map(|pair| u8::try_from(pair[0] * 16 + pair[1]).expect("two digits are a byte"))
        .collect()
}

fn golden_folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden")
}

/// Reads a golden file. With `UPDATE_EXPECT=1`, writes it first if it is missing.
fn golden_text(file: &str, written: &str) -> String {
    let path = golden_folder().join(file);
    if !path.exists() && std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&path, written).unwrap();
    }
    std::fs::read_to_string(&path)
        .unwrap_or_else(|error| panic!("read {}: {error}", path.display()))
}

/// The golden bytes of that name.
fn golden(name: &str, written: &[u8]) -> Vec<u8> {
    unhex(&golden_text(&format!("{name}.hex"), &hex(written)))
}

#[test]
fn entries_are_written_and_read_as_ever() {
    let entries = entries();
    let bytes: Vec<Vec<u8>> = entries.iter().map(encode_entry).collect();
    for (entry, bytes) in entries.iter().zip(&bytes) {
        let name = format!("entry_v4_{:02}", entry.index.0);
        let golden = golden(&name, bytes);
        assert_eq!(
            decode_entry(&golden).as_ref(),
            Ok(entry),
            "{name} no longer reads as it was meant"
        );
        assert_eq!(
            hex(bytes),
            hex(&golden),
            "{name} is written differently: give it a new format version"
        );
    }
}

#[test]
fn peer_messages_are_written_and_read_as_ever() {
    for (number, message) in messages().iter().enumerate() {
        let name = format!("peer_v4_{number:02}");
        let bytes = encode_peer(message);
        let golden = golden(&name, &bytes);
        assert_eq!(
            decode_peer(&golden).as_ref(),
            Ok(message),
            "{name} no longer reads as it was meant"
        );
        assert_eq!(
            hex(&bytes),
            hex(&golden),
            "{name} is written differently: give it a new format version"
        );
    }
}

#[test]
fn handshakes_are_written_and_read_as_ever() {
    let bytes = encode_handshake(&handshake());
    let golden = golden("handshake_v1", &bytes);
    assert_eq!(decode_handshake(&golden), Ok(handshake()));
    assert_eq!(hex(&bytes), hex(&golden));
}

#[test]
fn every_message_may_be_relayed_and_a_relayed_one_not_again() {
    for message in messages() {
        let is_relayed = matches!(message, PeerMessage::Relayed { .. });
        let relayed = message.relayed(ReplicaId(3), ReplicaId(1));
        let read = decode_peer(&encode_peer(&relayed));
        assert_eq!(read.ok(), (!is_relayed).then_some(relayed));
    }
}

#[test]
fn snapshots_are_written_and_read_as_ever() {
    let state = marked_state();
    let meta = meta();
    let bytes = encode_snapshot(&meta, &state);
    let golden = golden("snapshot_v4", &bytes);
    let (meta_read, state_read) = decode_snapshot(&golden).unwrap();
    assert_eq!(meta_read, meta);
    assert_eq!(state_read.digest(), state.digest());
    state_read.check_invariants();
    assert_eq!(hex(&bytes), hex(&golden));
}

/// Bytes that need feature level 2 have their own format, so that a server at level 1 refuses them
/// by the first byte.
#[test]
fn what_needs_feature_level_2_is_written_in_format_5_and_all_else_in_format_4() {
    let raise = Command::RaiseFeatureLevel {
        level: FeatureLevel(2),
    };
    let mut entries = entries_of(vec![raise]);
    let raise = entries.pop().unwrap();
    let bytes = encode_entry(&raise);
    let stored = golden("entry_v5_03", &bytes);
    assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 5));
    assert_eq!(decode_entry(&stored).as_ref(), Ok(&raise));

    let calls = |entries: Vec<Entry<Envelope>>| {
        PeerMessage::Consensus(Message::Append {
            term: Term(4),
            previous: at(3, 2),
            entries,
            commit: LogIndex(2),
            round: RoundId(7),
        })
    };
    assert_eq!(encode_peer(&calls(entries.clone()))[0], 4);
    entries.push(raise.clone());
    let append = calls(entries);
    let bytes = encode_peer(&append);
    let stored = golden("peer_v5_00", &bytes);
    assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 5));
    assert_eq!(decode_peer(&stored).as_ref(), Ok(&append));

    let mut state = marked_state();
    let Body::Command(envelope) = &raise.body else {
        panic!("{raise:?}")
    };
    let envelope = Envelope {
        request: RequestKey::Internal,
        ..Envelope::clone(envelope)
    };
    let next = state.applied().0.next();
    state
        .apply(next, Term(4), &envelope, &mut Vec::new())
        .unwrap();
    assert_eq!(state.feature_level(), FeatureLevel(2));
    let ada = Principal::new("ada").unwrap();
    let grant = |role, prefix: &str| AccessChange::Grant {
        user: ada.clone(),
        grant: AccessGrant {
            role,
            prefix: prefix.to_owned(),
        },
    };
    let changes = [
        grant(AccessRole::Node, "orders/"),
        grant(AccessRole::Admin, ""),
        AccessChange::Enable {
            token_key: Secret::from(b"key".as_slice()),
        },
        AccessChange::Record { is_on: true },
        two_approvals(),
    ];
    let changes = changes.map(|change| Command::Access { change });
    let one = ReplicaId(1);
    let keys = Command::MemberKeys {
        keys: vec![(one, PublicKey([1; 32]))],
    };
    let elected = Command::Elected {
        leader: one,
        votes: vec![(one, signature())],
    };
    let waits = Command::Access {
        change: AccessChange::Disable,
    };
    let shards = Command::CreateShards {
        set: GroupName::new("store").unwrap(),
        count: 2,
        spec: ShardSpec::default(),
    };
    let step = OperationStep {
        on: StepPlace::Leader(GroupName::new("store/0000").unwrap()),
        run: "restart".to_owned(),
        arguments: vec!["now".to_owned()],
        after: StepCondition::Nothing,
    };
    let stage = OperationStage {
        steps: vec![step],
        ..OperationStage::default()
    };
    let operation = Command::StartOperation {
        plan: OperationPlan {
            title: "restart".to_owned(),
            stages: vec![stage],
            ..OperationPlan::default()
        },
    };
    let work = [shards, operation, keys, elected, waits];
    let mut next = next;
    for command in changes.into_iter().chain(work) {
        let envelope = Envelope {
            principal: ada.clone(),
            request: RequestKey::Unkeyed,
            command,
            ..envelope.clone()
        };
        next = next.next();
        // The last one is refused, because it waits for approvals.
        let _ = state.apply(next, Term(4), &envelope, &mut Vec::new());
    }
    assert_eq!(
        state
            .access()
            .waiting_changes(ClusterTime::default())
            .count(),
        1
    );
    assert_eq!(
        (
            state.shard_reader().iter().count(),
            state.operations().iter().count()
        ),
        (2, 1)
    );
    let bytes = encode_snapshot(&meta(), &state);
    let stored = golden("snapshot_v5", &bytes);
    assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 5));
    let (_, read) = decode_snapshot(&stored).unwrap();
    assert_eq!(StateDigest::of(&read), StateDigest::of(&state));
}

fn signature() -> Signature {
    Signature::from_bytes(&[7; 64]).unwrap()
}

#[test]
fn signed_votes_and_parts_of_the_record_are_written_and_read_as_ever() {
    let messages = [
        PeerMessage::AskForVote {
            term: Term(4),
            last: at(3, 2),
        },
        PeerMessage::Vote {
            term: Term(4),
            signature: signature(),
        },
        PeerMessage::Key(PublicKey([3; 32])),
        PeerMessage::AskForRecord {
            part: RecordPart::Hashes,
            from: 7,
        },
        PeerMessage::Record {
            part: RecordPart::Items,
            from: 7,
            first: 9,
            pieces: vec![vec![1, 2], vec![3]],
        },
    ];
    for (number, message) in messages.iter().enumerate() {
        let name = format!("peer_v5_vote_{number}");
        let bytes = encode_peer(message);
        let stored = golden(&name, &bytes);
        assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 5), "{name}");
        assert_eq!(decode_peer(&stored).as_ref(), Ok(message), "{name}");
        let relayed = message.clone().relayed(ReplicaId(3), ReplicaId(1));
        assert_eq!(decode_peer(&encode_peer(&relayed)), Ok(relayed));
    }
}

#[test]
fn a_forward_that_names_the_applied_requests_needs_format_6_and_can_be_relayed() {
    let message = PeerMessage::ForwardAfter {
        requests_applied: 9,
        incarnation: 7,
        calls: Vec::new(),
    };
    assert_eq!(hex(&encode_peer(&message)), hex(&[6, 11, 9, 7, 0]));
    let relayed = message.relayed(ReplicaId(3), ReplicaId(1));
    assert_eq!(decode_peer(&encode_peer(&relayed)), Ok(relayed));
}

fn two_approvals() -> AccessChange {
    AccessChange::Require {
        action: Action::ChangeAccess,
        rule: Some(ApprovalRule {
            approvals: 2,
            from: AccessRole::Approver,
            within_ms: 900_000,
        }),
    }
}

#[test]
fn changes_of_roles_are_written_and_read_as_ever() {
    let user = Principal::new("ada").unwrap();
    let grant = AccessGrant {
        role: AccessRole::Operator,
        prefix: "orders/".to_owned(),
    };
    let changes = [
        AccessChange::Grant {
            user: user.clone(),
            grant: grant.clone(),
        },
        AccessChange::Revoke { user, grant },
        AccessChange::Enable {
            token_key: Secret::from(b"key".as_slice()),
        },
        AccessChange::Disable,
        two_approvals(),
        AccessChange::Record { is_on: true },
        AccessChange::RecordKeys {
            prefix: "config/".to_owned(),
            is_on: true,
        },
        AccessChange::KeepRecord {
            kept_ms: Some(7_776_000_000),
        },
    ];
    let changes = changes.map(|change| Command::Access { change });
    let change = ChangeNumber(7);
    let decisions = [
        Decision::Approve,
        Decision::Reject,
        Decision::Override {
            reason: "the disk is full".into(),
        },
    ];
    let decisions = decisions.map(|decision| Command::Decide { change, decision });
    let members = Command::AskForMembers {
        action: Action::RemoveMember,
        what: "remove server 3".into(),
        change: "{\"Remove\":{\"id\":3}}".into(),
    };
    let (one, two) = (ReplicaId(1), ReplicaId(2));
    let keys = vec![(one, PublicKey([1; 32])), (two, PublicKey([2; 32]))];
    let (leader, votes) = (one, vec![(two, signature())]);
    let election = [
        Command::MemberKeys { keys },
        Command::Elected { leader, votes },
    ];
    let commands = changes.into_iter().chain(decisions).chain([members]);
    let commands = commands.chain(election);
    let entries = entries_of(commands.collect());
    let is_command = |entry: &&Entry<Envelope>| matches!(entry.body, Body::Command(_));
    for (number, entry) in entries.iter().filter(is_command).enumerate() {
        let name = format!("entry_v5_access_{number}");
        let bytes = encode_entry(entry);
        let stored = golden(&name, &bytes);
        assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 5), "{name}");
        assert_eq!(decode_entry(&stored).as_ref(), Ok(entry), "{name}");
    }
}

/// An entry that raises the level to one of a later release is refused, as if it had that release's
/// format.
#[test]
fn a_raise_beyond_what_this_release_can_follow_is_refused() {
    let level = FeatureLevel(6);
    let raise = entries_of(vec![Command::RaiseFeatureLevel { level }]).pop();
    let mut bytes = encode_entry(&raise.unwrap());
    for found in [bytes[0], 5] {
        bytes[0] = found;
        assert_eq!(
            decode_entry(&bytes).unwrap_err(),
            CodecError::Version {
                what: "log entry",
                found: 9,
                supported: 8
            }
        );
    }
}

#[test]
fn what_is_cut_off_or_followed_by_more_is_refused() {
    for entry in entries() {
        let mut bytes = encode_entry(&entry);
        for length in 0..bytes.len() {
            assert!(
                decode_entry(&bytes[..length]).is_err(),
                "{length} bytes of {entry:?}"
            );
        }
        bytes.push(0);
        assert_eq!(
            decode_entry(&bytes),
            Err(CodecError::Trailing {
                what: "log entry",
                count: 1
            })
        );
    }
}

#[test]
fn a_newer_format_says_so() {
    let mut bytes = encode_handshake(&handshake());
    bytes[0] = 2;
    let error = decode_handshake(&bytes).unwrap_err();
    assert_eq!(
        error,
        CodecError::Version {
            what: "handshake",
            found: 2,
            supported: 1
        }
    );
    let mut bytes = encode_entry(&entries()[0]);
    bytes[0] = 9;
    assert_eq!(
        decode_entry(&bytes).unwrap_err(),
        CodecError::Version {
            what: "log entry",
            found: 9,
            supported: 8
        }
    );
}

#[test]
fn no_single_changed_byte_makes_a_decoder_panic() {
    let mut state = kept_state();
    let flat = encode_snapshot(&meta(), &state);
    state.note_feature_level(FeatureLevel(5));
    let others = messages();
    let all = others
        .iter()
        .map(encode_peer)
        .chain(entries().into_iter().map(|entry| encode_entry(&entry)))
        .chain([flat, encode_snapshot(&meta(), &state)]);
    for bytes in all {
        for at in 0..bytes.len() {
            for value in [0x00, 0x01, 0x7f, 0x80, 0xff] {
                let mut changed = bytes.clone();
                changed[at] = value;
                // Any result is fine, but no panic.
                let _ = decode_peer(&changed);
                let _ = decode_entry(&changed);
                if let Ok((_, state)) = decode_snapshot(&changed) {
                    state.check_invariants();
                }
            }
        }
    }
}
