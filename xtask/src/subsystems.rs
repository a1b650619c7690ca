//! The direction of calls inside `coord` and `server` (ARCHITECTURE.md, "Inside `coord`" and
//! "Inside `server`").
//!
//! A subsystem can call only what it imports, or what the stores in its reader and writer offer,
//! which it imports too. So it is enough to check paths.

use std::path::Path;

use crate::workspace;

/// A crate whose modules are ordered.
struct Layers {
    sources: &'static str,
    /// Each module may use those before it.
    order: &'static str,
    /// Data that all may use. These modules may name any other's types, but reach no store.
    shared: &'static [&'static str],
    /// The modules that may use all others.
    top: &'static [&'static str],
    /// Single items that all may use.
    common: &'static [&'static str],
}

const COORD: Layers = Layers {
    sources: "crates/coord/src",
    order: "kv members overload sessions tree access divergences nodes groups shards operations
        policy audit",
    shared: &["command", "context", "draft", "event", "level", "reply"],
    top: &["apply", "lib", "plan", "snapshot", "state"],
    common: &["snapshot::bounded", "snapshot::ensure"],
};

/// One line for each layer.
const SERVER: Layers = Layers {
    sources: "crates/server/src",
    order: "
        clock tasks throttle recent open_files entry_label audit_lines stop config tls metrics upkeep
        admission publish traces context
        inbox membership data peer threads
        replica policy witness audit member_changes
        http access
        etcd zookeeper
        overload slow_leader operation_watch warnings history problems
        api probes
        port server",
    shared: &[],
    top: &["lib"],
    common: &["VERSION", "lock"],
};

/// More would mean that a subsystem's behaviour has moved to `State`.
const STATE_METHODS_MAX: usize = 150;

pub(crate) fn problems(root: &Path) -> anyhow::Result<Vec<String>> {
    let mut problems = Vec::new();
    for layers in [COORD, SERVER] {
        let (sources, mut methods) = (root.join(layers.sources), 0);
        for path in workspace::files(&sources, ".rs")? {
            let file = workspace::shown(&path, &sources);
            if !file.split(['/', '.']).any(|part| part == "tests") {
                let text = workspace::read(&path)?;
                methods += state_methods(&text);
                problems.extend(layers.problems_of(&file, &text));
            }
        }
        if methods > STATE_METHODS_MAX {
            problems.push(format!(
                "{}: `State` has {methods} methods, at most {STATE_METHODS_MAX} are allowed; \
                 move some to their subsystems",
                layers.sources
            ));
        }
    }
    Ok(problems)
}

impl Layers {
    fn problems_of(&self, file: &str, text: &str) -> Vec<String> {
        let (sources, module) = (self.sources, file.split(['/', '.']).next().unwrap_or(file));
        if self.top.contains(&module) {
            return Vec::new();
        }
        let order = Vec::from_iter(self.order.split_whitespace());
        let rank = order.iter().position(|name| *name == module);
        if rank.is_none() && !self.shared.contains(&module) {
            return vec![format!(
                "{sources}/{file}: add `{module}` to xtask/src/subsystems.rs"
            )];
        }
        let lines = (text.lines().zip(1..)).take_while(|(line, _)| !line.ends_with("mod tests {"));
        let code = lines.filter(|(line, _)| !line.trim_start().starts_with("//"));
        let found = code.filter_map(|(line, number)| {
            let why = match rank {
                Some(rank) => self.upward_path(file, line, &order[..=rank]),
                None => store_in(line),
            };
            Some(format!(
                "{sources}/{file}:{number}: `{module}` may not use `{}`",
                why?
            ))
        });
        found.collect()
    }

    /// The first path in a line that leads outside the `allowed` modules and the shared ones.
    fn upward_path<'a>(&self, file: &str, line: &'a str, allowed: &[&str]) -> Option<&'a str> {
        // This many steps up would reach the crate's root without naming it.
        let to_root = "super::".repeat(file.split('/').count());
        let from_root = (line.split("crate::").skip(1)).chain(line.split(&to_root).skip(1));
        // A list that spans lines stays whole, and so is refused.
        let mut paths = from_root.flat_map(|path| {
            match path.strip_prefix('{').and_then(|it| it.strip_suffix("};")) {
                Some(list) => list.split(", ").collect(),
                None => vec![path],
            }
        });
        paths.find_map(|path| {
            let module = words(path)
                .next()
                .filter(|word| path.starts_with(word))
                .unwrap_or(path);
            let is_common = self.common.iter().any(|item| path.starts_with(item));
            let is_allowed = allowed.contains(&module) || self.shared.contains(&module);
            (!is_common && !is_allowed).then_some(module)
        })
    }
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
    fn calls_inside_coord_and_server_run_one_way() {
        assert_eq!(problems(&workspace::root()).unwrap(), [""; 0]);
    }

    #[test]
    fn a_subsystem_may_use_those_before_it_and_shared_data() {
        let text = "use crate::groups::GroupId;\nuse crate::reply::done;\nuse super::cannot;\n\
                    use crate::snapshot::bounded;\n/// See [`crate::State`].";
        assert_eq!(COORD.problems_of("shards/sets.rs", text), [""; 0]);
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
            assert_eq!(COORD.problems_of(file, line).len(), 1, "{file}: {line}");
        }
    }

    #[test]
    fn each_module_of_a_list_is_checked() {
        let count = |line| SERVER.problems_of("etcd/gate.rs", line).len();
        assert_eq!(count("use crate::{access, witness};"), 0);
        assert_eq!(count("use crate::{access, api};"), 1);
        assert_eq!(count("use crate::{\n    access, api,\n};"), 1);
    }

    #[test]
    fn only_functions_of_state_are_counted() {
        let text = "\nimpl State {\n    /// No fn.\n    pub fn a() {\n        fn b() {}\n    }\n\
                    \x20   fn c() {}\n}\n\nimpl Other {\n    fn d() {}\n}\n";
        assert_eq!(state_methods(text), 2);
    }
}
