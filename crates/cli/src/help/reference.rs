//! Generates docs/reference/commands.md from the help. `UPDATE_EXPECT=1` writes it.

use std::collections::BTreeMap;
use std::path::Path;

use clap::{Arg, Command, CommandFactory as _};

use super::conventions::all_below;
use super::own_examples;
use crate::args::{Cli, GROUPS};
use crate::output::join;

const WIDTH: usize = 100;
/// The opening explains these, and a command's usage names them.
const CONVENTIONAL: [&str; 2] = ["dry-run", "yes"];
/// A command that shares more flags than this with an earlier one refers to that one.
const REPEATED_MAX: usize = 3;

const OPENING: &str = "\
# Commands

<!-- Generated from the help: UPDATE_EXPECT=1 cargo test --workspace --bin quorate reference -->

`quorate COMMAND --help` and the man pages have the same text.

## Conventions

- A command is a noun and a verb. `list` shows what exists, and `show` or `status` one of them.
- `undrain` undoes `drain`, and `uncordon` undoes `cordon`.
- Every destructive command takes `--dry-run`, which says what would happen and changes nothing.
- Many of them ask first if standard input is a terminal. All take `--yes` (`-y`), and never ask
  with it. Only `accept-loss`, and `certs create` over existing files, need `--yes` in a script.
- `status` and `redis status` open with a verdict: `healthy`, `needs attention` or `unavailable`.
  With `-o json`, `verdict.state` is `healthy`, `needs_attention` or `unavailable`.
- A flag can be set in the environment: `--state-dir` is `QUORATE_STATE_DIR`. `--yes`, `--force`,
  `--prefix`, `--from-key`, and the flags of `member add` and `member update` cannot. A command
  warns if `QUORATE_DRY_RUN` keeps it from acting.
- A `TIME` has a unit, such as `500ms`, `10s`, `5m` or `7d`.
- Results go to standard output, and notes and errors to standard error. [Errors](errors.md) lists
  the exit codes.

## Global flags

";

/// Breaks a paragraph into lines. Those after the first begin with `indent`.
fn wrap(text: &str, indent: &str) -> String {
    let (mut lines, mut line) = (String::new(), String::new());
    for word in text.split_whitespace() {
        if line.chars().count() + 1 + word.chars().count() > WIDTH {
            lines += &(std::mem::replace(&mut line, indent.to_owned()) + "\n");
        } else if !line.is_empty() {
            line.push(' ');
        }
        line += word;
    }
    lines + &line + "\n"
}

fn sentence(text: &impl ToString) -> String {
    let text = text.to_string();
    format!("{}.", text.trim_end_matches('.'))
}

/// Help text as Markdown. A paragraph with indented lines keeps its layout.
fn prose(text: &str) -> String {
    let paragraph = |text: &str| match text.lines().any(|line| line.starts_with(' ')) {
        true => format!("\n```text\n{text}\n```\n"),
        false => format!("\n{}", wrap(text, "")),
    };
    text.split("\n\n").map(paragraph).collect()
}

/// `--ttl TIME`, or `GROUP` for a positional argument.
fn spelling(arg: &Arg) -> String {
    let value = (arg.get_value_names()).map_or_else(String::new, |names| join(names, " "));
    let is_optional = arg
        .get_num_args()
        .is_some_and(|count| count.min_values() == 0);
    match arg.get_long() {
        None => value,
        Some(long) if !arg.get_action().takes_values() => format!("--{long}"),
        Some(long) if arg.is_require_equals_set() => format!("--{long}[={value}]"),
        Some(long) if is_optional => format!("--{long} [{value}]"),
        Some(long) => format!("--{long} {value}"),
    }
}

fn item(arg: &Arg) -> String {
    let help = arg.get_long_help().or(arg.get_help());
    let mut text = format!(
        "- `{}`: {}",
        spelling(arg),
        help.map(sentence).unwrap_or_default()
    );
    text.extend(arg.get_short().map(|short| format!(" Short: `-{short}`.")));
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values();
        let values = join(
            values.iter().map(|value| format!("`{}`", value.get_name())),
            ", ",
        );
        text.extend((!values.is_empty()).then(|| format!(" One of {values}.")));
        let default = join(
            arg.get_default_values().iter().map(|value| value.display()),
            ",",
        );
        text.extend((!default.is_empty()).then(|| format!(" Default: `{default}`.")));
    }
    wrap(&text, "  ")
}

fn is_conventional(arg: &Arg) -> bool {
    (arg.get_long()).is_some_and(|long| CONVENTIONAL.contains(&long))
}

fn shown_arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| !arg.is_hide_set())
}

fn usage(command: &Command, name: &str) -> String {
    let mut words = vec![name.to_owned()];
    let mut arguments = Vec::from_iter(shown_arguments(command));
    arguments.sort_by_key(|arg| {
        (
            arg.is_last_set(),
            !arg.is_positional(),
            is_conventional(arg),
        )
    });
    for arg in arguments {
        let is_many = arg.is_positional() && matches!(arg.get_action(), clap::ArgAction::Append);
        let word = match arg.get_long() {
            Some(long) if is_conventional(arg) => format!("--{long}"),
            _ if arg.is_last_set() => format!("-- {}...", spelling(arg)),
            _ => spelling(arg) + if is_many { "..." } else { "" },
        };
        if arg.is_required_set() {
            words.push(word);
        } else if arg.is_positional() || is_conventional(arg) {
            words.push(format!("[{word}]"));
        }
    }
    words.join(" ")
}

fn link(name: &str) -> String {
    format!("[{name}](#{})", name.replace(' ', "-"))
}

#[derive(Default)]
struct Page {
    text: String,
    /// For each flag's text, the command that first had it.
    described: BTreeMap<String, String>,
}

impl Page {
    fn add_command(&mut self, command: &Command, path: &str) {
        let name = path.trim_start_matches("quorate ");
        let level = if name.contains(' ') { "###" } else { "##" };
        self.text += &format!("\n{level} {name}\n");
        let about = command.get_long_about().or(command.get_about());
        self.text += &prose(&about.map(sentence).unwrap_or_default());
        if !command.is_subcommand_required_set() {
            let aliases = command
                .get_visible_aliases()
                .map(|alias| format!(" (also `{alias}`)"));
            let usage = format!(
                "Usage: `{}`{}",
                usage(command, name),
                String::from_iter(aliases)
            );
            self.text += &prose(&usage);
        }
        self.add_arguments(command, name);
        (self.text).extend(
            command
                .get_after_help()
                .map(|text| prose(&text.to_string())),
        );
        let examples = own_examples(command, path);
        if !examples.is_empty() {
            self.text += &format!("\n```sh\n{}\n```\n", examples.join("\n"));
        }
    }

    fn add_arguments(&mut self, command: &Command, name: &str) {
        let mut by_owner: BTreeMap<String, Vec<&Arg>> = BTreeMap::new();
        let own = || shown_arguments(command).filter(|arg| !is_conventional(arg));
        for arg in own().filter(|arg| !arg.is_positional()) {
            let owner = self.described.entry(item(arg)).or_insert(name.to_owned());
            by_owner.entry(owner.clone()).or_default().push(arg);
        }
        by_owner.retain(|owner, flags| owner != name && flags.len() > REPEATED_MAX);
        let is_repeated = |arg: &&Arg| by_owner.values().any(|flags| flags.contains(arg));
        let mut list = String::from_iter(own().filter(|arg| !is_repeated(arg)).map(item));
        for (owner, flags) in &by_owner {
            let flags = flags.iter().filter_map(|flag| flag.get_long());
            let flags = join(flags.map(|long| format!("`--{long}`")), ", ");
            list += &wrap(&format!("- As for {}: {flags}.", link(owner)), "  ");
        }
        self.text
            .extend((!list.is_empty()).then(|| format!("\n{list}")));
    }
}

fn generate() -> String {
    let root = Cli::command();
    let mut page = Page::default();
    page.text += OPENING;
    page.text.extend(shown_arguments(&root).map(item));
    page.text += "\n## All commands\n\n";
    for (title, names) in GROUPS {
        let links = join(names.iter().map(|name| link(name)), ", ");
        page.text += &wrap(&format!("- {title}: {links}"), "  ");
    }
    for name in GROUPS.iter().flat_map(|(_, names)| *names) {
        let top = root.find_subcommand(name).expect("a test checks the names");
        for (path, command) in all_below(top, &format!("quorate {name}")) {
            page.add_command(&command, &path);
        }
    }
    page.text
}

#[test]
fn the_reference_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/commands.md");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&path, generate()).unwrap();
    }
    assert!(
        std::fs::read_to_string(&path).is_ok_and(|page| page == generate()),
        "docs/reference/commands.md is stale: run `UPDATE_EXPECT=1 cargo test --workspace --bin quorate reference`"
    );
}
