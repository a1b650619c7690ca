//! The direction of calls inside `coord` (ARCHITECTURE.md, "Inside `coord`").
//!
//! A subsystem can call only what it imports, or what the stores in its reader and writer offer,
//! which it imports too. So it is enough to check paths.

use std::path::Path;

use crate::workspace;

const SOURCES: &str = "crates/coord/src";

/// Each subsystem may use those before it.
const SUBSYSTEMS: &[&str] = &[
    "kv",
    "members",
    "overload",
    "sessions",
    "tree",
    "access",
    "divergences",
    "nodes",
    "groups",
    "shards",
    "operations",
    "policy",
    "audit",
];

/// Data that all may use. These modules may name any subsystem's types, but reach no store.
const SHARED: &[&str] = &["command", "context", "draft", "event", "level", "reply"];

/// The modules that know `State`, and so all subsystems.
const TOP: &[&str] = &["apply", "lib", "plan", "snapshot", "state"];

/// Helpers for stored forms, which know no store.
const STORAGE_HELPERS: &[&str] = &["snapshot::bounded", "snapshot::ensure"];

/// More would mean that a subsystem's behaviour has moved to `State`.
const STATE_METHODS_MAX: usize = 150;

pub(crate) fn problems(root: &Path) -> anyhow::Result<Vec<String>> {
    let (mut problems, mut methods) = (Vec::new(), 0);
    let sources = root.join(SOURCES);
    for path in workspace::files(&sources, ".rs")? {
        let file = workspace::shown(&path, &sources);
        if !file.split(['/', '.']).any(|part| part == "tests") {
            let text = workspace::read(&path)?;
            methods += state_methods(&text);
            problems.extend(problems_of(&file, &text));
        }
    }
    if methods > STATE_METHODS_MAX {
        problems.push(format!(
            "{SOURCES}: `State` has {methods} methods, at most {STATE_METHODS_MAX} are allowed; \
             move some to their subsystems"
        ));
    }
    Ok(problems)
}

fn problems_of(file: &str, text: &str) -> Vec<String> {
    let module = file.split(['/', '.']).next().unwrap_or(file);
    if TOP.contains(&module) {
        return Vec::new();
    }
    let rank = SUBSYSTEMS.iter().position(|name| *name == module);
    if rank.is_none() && !SHARED.contains(&module) {
        return vec![format!(
            "{SOURCES}/{file}: add `{module}` to xtask/src/subsystems.rs"
        )];
    }
    let shipped = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or(text);
    let lines = shipped.lines().zip(1..);
    let code = lines.filter(|(line, _)| !line.trim_start().starts_with("//"));
    let found = code.filter_map(|(line, number)| {
        let why = match rank {
            Some(rank) => upward_path(file, line, &SUBSYSTEMS[..=rank]),
            None => store_in(line),
        };
        Some(format!(
            "{SOURCES}/{file}:{number}: `{module}` may not use `{}`",
            why?
        ))
    });
    found.collect()
}

/// The first path in a line that leads outside the `allowed` subsystems and the shared modules.
fn upward_path<'a>(file: &str, line: &'a str, allowed: &[&str]) -> Option<&'a str> {
    // This many steps up would reach the crate's root without naming it.
    let to_root = "super::".repeat(file.split('/').count());
    let mut paths = line
        .split("crate::")
        .skip(1)
        .chain(line.split(&to_root).skip(1));
    paths.find_map(|path| {
        let module = words(path)
            .next()
            .filter(|word| path.starts_with(word))
            .unwrap_or(path);
        let is_helper = STORAGE_HELPERS
            .iter()
            .any(|helper| path.starts_with(helper));
        (!is_helper && !allowed.contains(&module) && !SHARED.contains(&module)).then_some(module)
    })
}

fn store_in(line: &str) -> Option<&str> {
    let ends = ["Store", "Reader", "Writer"];
    words(line).find(|word| *word == "State" || ends.iter().any(|end| word.ends_with(end)))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words.filter(|word| !word.is_empty())
}

/// Counts the functions in `impl State` blocks, as rustfmt lays them out.
fn state_methods(text: &str) -> usize {
    let blocks = text.split("\nimpl State {\n").skip(1);
    let lines = blocks.flat_map(|block| block.lines().take_while(|line| *line != "}"));
    let items = lines.filter_map(|line| line.strip_prefix("    "));
    let items = items.filter(|item| !item.starts_with([' ', '/']));
    items
        .filter(|item| words(item).any(|word| word == "fn"))
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_inside_coord_run_one_way() {
        assert_eq!(problems(&workspace::root()).unwrap(), [""; 0]);
    }

    #[test]
    fn a_subsystem_may_use_those_before_it_and_shared_data() {
        let text = "use crate::groups::GroupId;\nuse crate::reply::done;\nuse super::cannot;\n\
                    use crate::snapshot::bounded;\n/// See [`crate::State`].";
        assert_eq!(problems_of("shards/sets.rs", text), [""; 0]);
    }

    #[test]
    fn every_way_up_is_found() {
        for (file, line) in [
            ("groups/poll.rs", "use crate::shards::ShardStore;"),
            ("groups/poll.rs", "use crate::state::State;"),
            ("groups/poll.rs", "fn f(state: &crate::State) {}"),
            (
                "groups/poll.rs",
                "use crate::{groups::GroupId, shards::Shard};",
            ),
            ("groups/poll.rs", "use super::super::shards::Shard;"),
            ("groups.rs", "use super::shards::Shard;"),
            ("context.rs", "use crate::shards::ShardWriter;"),
            ("queues.rs", ""),
        ] {
            assert_eq!(problems_of(file, line).len(), 1, "{file}: {line}");
        }
    }

    #[test]
    fn only_functions_of_state_are_counted() {
        let text = "\nimpl State {\n    /// No fn.\n    pub fn a() {\n        fn b() {}\n    }\n\
                    \x20   fn c() {}\n}\n\nimpl Other {\n    fn d() {}\n}\n";
        assert_eq!(state_methods(text), 2);
    }
}
