//! Holds every command to the conventions that docs/reference/commands.md opens with.

use clap::{Command, CommandFactory as _};

use super::{examples_below, own_examples};
use crate::args::Cli;

/// A command with one of these in its name is destructive.
const DESTRUCTIVE_WORDS: &str = "abort accept cancel compact del delete disable discard drain \
    elect exclude forget keep merge off override recover reject release remove replace restore \
    revoke skip";
/// So is one with one of these flags.
const DESTRUCTIVE_FLAGS: [&str; 4] = ["abandon", "force", "off", "replace"];
/// These only sound destructive.
const HARMLESS: [&str; 2] = ["quorate lease keep-alive", "quorate op run compact"];
/// These have subcommands, but the servers keep nothing of theirs that could be listed.
const WITHOUT_LIST: [&str; 8] = [
    "quorate",
    "quorate bench",
    "quorate demo",
    "quorate export",
    "quorate import",
    "quorate op run",
    "quorate proof",
    "quorate snapshot",
];

/// A command and the visible ones below it, each with its whole name.
pub(super) fn all_below(command: &Command, path: &str) -> Vec<(String, Command)> {
    let mut all = vec![(path.to_owned(), command.clone())];
    for below in command
        .get_subcommands()
        .filter(|below| !below.is_hide_set())
    {
        all.extend(all_below(below, &format!("{path} {}", below.get_name())));
    }
    all
}

fn all() -> Vec<(String, Command)> {
    all_below(&Cli::command(), "quorate")
}

fn has_flag(command: &Command, name: &str) -> bool {
    (command.get_arguments()).any(|arg| arg.get_long() == Some(name))
}

/// The arguments that a shell would pass, for the little syntax that examples use.
fn arguments(example: &str) -> Vec<String> {
    let lines = example.lines().filter(|line| !line.starts_with('#'));
    let line = String::from_iter(lines.map(|line| line.trim_end_matches('\\')));
    let mut words = Vec::new();
    for (at, part) in line.split(['\'', '"']).enumerate() {
        match at % 2 {
            0 => words.extend(part.split_whitespace()),
            _ => words.push(part),
        }
    }
    let passed = words
        .into_iter()
        .take_while(|word| !["<", ">"].contains(word));
    passed.map(str::to_owned).collect()
}

#[test]
fn destructive_commands_share_dry_run_and_yes() {
    for (path, command) in all() {
        let is_named = |word| command.get_name().split('-').any(|part| part == word);
        let is_destructive = DESTRUCTIVE_WORDS.split(' ').any(is_named)
            || DESTRUCTIVE_FLAGS
                .iter()
                .any(|flag| has_flag(&command, flag));
        if is_destructive && !HARMLESS.contains(&path.as_str()) || has_flag(&command, "yes") {
            let is_careful = command
                .get_groups()
                .any(|group| group.get_id() == "Careful");
            assert!(is_careful, "`{path}` must flatten `Careful`");
        }
    }
}

#[test]
fn every_drain_has_an_undrain_and_every_noun_a_list() {
    for (path, command) in all() {
        let has = |verb: &str| command.find_subcommand(verb).is_some();
        assert_eq!(has("drain"), has("undrain"), "{path}");
        let needs_list = command.has_subcommands() && !WITHOUT_LIST.contains(&path.as_str());
        assert_eq!(has("list"), needs_list, "{path}");
    }
}

#[test]
fn every_command_has_an_example() {
    for (path, command) in all() {
        let has_own = !own_examples(&command, &path).is_empty();
        assert!(
            has_own || command.is_subcommand_required_set(),
            "add an example of `{path}` to src/help/examples.txt"
        );
    }
}

#[test]
fn every_example_is_parsed() {
    let mut command = Cli::command();
    for example in examples_below("quorate") {
        assert!(example.starts_with("# "), "no comment explains {example}");
        if let Err(error) = command.try_get_matches_from_mut(arguments(example)) {
            panic!("{example}\n{error}");
        }
    }
    let paragraphs = include_str!("examples.txt").split("\n\n").skip(1);
    assert_eq!(paragraphs.count(), examples_below("quorate").count());
}
