//! Golden bytes for every command, and the check that none is forgotten.
//!
//! `golden/commands_v*.txt` has one encoded entry on each line.

use quorate_codec::{decode_entry, encode_entry};
use quorate_consensus::{Body, Entry};
use quorate_coord::Command;
use quorate_types::{LogIndex, OperationOrder, Term};

use crate::commands::envelope;
use crate::variants::missing_variants;
use crate::{golden_folder, golden_text, hex, level2, level3, level4, level5, unhex};

fn check_golden(file: &str, commands: Vec<Command>) {
    let entry = |command| Entry {
        index: LogIndex(1),
        term: Term(4),
        body: Body::Command(envelope(command).into()),
    };
    let entries: Vec<_> = commands.into_iter().map(entry).collect();
    let line = |entry| hex(&encode_entry(entry)).replace('\n', "");
    let written: String = entries.iter().map(|entry| line(entry) + "\n").collect();
    let stored = golden_text(file, &written);
    for (entry, stored) in entries.iter().zip(stored.lines()) {
        assert_eq!(decode_entry(&unhex(stored)).as_ref(), Ok(entry), "{file}");
        assert_eq!(line(entry), stored, "{file}: {entry:?}");
    }
    assert_eq!(entries.len(), stored.lines().count(), "{file}");
}

/// The commands in all golden files of entries.
fn golden_commands() -> Vec<Command> {
    let mut encoded = Vec::new();
    for file in std::fs::read_dir(golden_folder()).unwrap() {
        let file = file.unwrap();
        let name = file.file_name().into_string().unwrap();
        let text = || std::fs::read_to_string(file.path()).unwrap();
        if name.starts_with("entry_") {
            encoded.push(unhex(&text()));
        } else if name.starts_with("commands_") {
            encoded.extend(text().lines().map(unhex));
        }
    }
    let command = |bytes: &Vec<u8>| match decode_entry(bytes).unwrap().body {
        Body::Command(envelope) => Some(envelope.command.clone()),
        _ => None,
    };
    encoded.iter().filter_map(command).collect()
}

#[test]
fn commands_of_level_2_are_written_and_read_as_ever() {
    check_golden("commands_v5.txt", level2::commands());
}

#[test]
fn commands_of_level_3_are_written_and_read_as_ever() {
    check_golden("commands_v6.txt", level3::commands());
}

#[test]
fn commands_of_level_4_are_written_and_read_as_ever() {
    check_golden("commands_v7.txt", level4::commands());
}

#[test]
fn commands_of_level_5_are_written_and_read_as_ever() {
    check_golden("commands_v8.txt", level5::commands());
}

#[test]
fn every_command_and_nested_variant_has_golden_bytes() {
    let missing = missing_variants(&golden_commands());
    assert!(
        missing.is_empty(),
        "{missing:?} lack golden bytes: add them to the commands of the newest level"
    );
}

#[test]
fn forgotten_command_or_nested_variant_is_found() {
    let mut commands = golden_commands();
    commands.retain(|command| match command {
        Command::SteerOperation { order, .. } => *order != OperationOrder::Abort,
        other => *other != Command::Advance,
    });
    let missing = missing_variants(&commands);
    for name in ["advance", "abort"] {
        assert!(
            missing.iter().any(|it| it.eq_ignore_ascii_case(name)),
            "{missing:?}"
        );
    }
}
