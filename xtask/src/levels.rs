//! Feature levels below the minimum are only replayed, so most code must not know of them
//! (protocol, section 8).

use std::path::Path;

use anyhow::Context;

use crate::workspace;

const TABLE: &str = "crates/coord/src/level.rs";

/// The code that may know older levels.
const ALLOWED: &[&str] = &[
    // They apply old entries, or fuzz that.
    "crates/coord/",
    "crates/text/",
    "fuzz/",
    // The first election of a cluster precedes its first raise, and so has no signed votes.
    "crates/replica/src/ballots.rs",
    "crates/sim/src/observe.rs",
    // Each entry and message is encoded in the format of the level that introduced it.
    "crates/codec/",
    "crates/replica/src/call.rs",
    "crates/replica/src/level.rs",
    "crates/replica/src/peer.rs",
];

pub(crate) fn problems(root: &Path) -> anyhow::Result<Vec<String>> {
    let table = workspace::read(&root.join(TABLE))?;
    let banned = banned(&table).with_context(|| format!("find the minimum level in {TABLE}"))?;
    let mut problems = Vec::new();
    for path in workspace::files(root, ".rs")? {
        let text = workspace::read(&path)?;
        problems.extend(problems_of(&workspace::shown(&path, root), &text, &banned));
    }
    Ok(problems)
}

/// Code that names a level below the minimum, or a rule that is always in force.
fn banned(table: &str) -> Option<Vec<String>> {
    let (_, rest) = table.split_once("FEATURE_LEVEL_MIN: FeatureLevel = FeatureLevel(")?;
    let min: u32 = rest.split_once(')')?.0.parse().ok()?;
    let rules = table.lines().filter_map(|line| {
        let (name, level) = line.trim().strip_suffix(',')?.split_once(" = ")?;
        (level.parse::<u32>().ok()? <= min).then(|| format!("Rule::{name}"))
    });
    let levels = (1..min).map(|level| format!("FeatureLevel({level})"));
    // A comparison with a plain number would hide a level from this check.
    let comparisons = ["level.0", "level().0"]
        .into_iter()
        .flat_map(|number| ["<", ">", "=="].map(|operator| format!("{number} {operator}")));
    let first = "FEATURE_LEVEL_FIRST".to_owned();
    Some(
        rules
            .chain(levels)
            .chain(comparisons)
            .chain([first])
            .collect(),
    )
}

fn problems_of(path: &str, text: &str, banned: &[String]) -> Vec<String> {
    let is_tests = path.ends_with("/tests.rs") || path.contains("/tests/");
    if is_tests || path == file!() || ALLOWED.iter().any(|place| path.starts_with(place)) {
        return Vec::new();
    }
    let has = |line: &str, word: &str| {
        let mut rests = line.split(word).skip(1);
        rests.any(|rest| !rest.starts_with(char::is_alphanumeric))
    };
    let code = (1..).zip(text.lines().take_while(|line| *line != "mod tests {"));
    code.filter(|(_, line)| !line.trim_start().starts_with("//"))
        .filter_map(|(number, line)| {
            let word = banned.iter().find(|word| has(line, word))?;
            Some(format!(
                "{path}:{number}: `{word}`: no client is served below the minimum feature level, so delete the older case"
            ))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_replaying_code_knows_older_levels() {
        assert_eq!(problems(&workspace::root()).unwrap(), [""; 0]);
    }

    #[test]
    fn old_rules_and_levels_are_found_outside_the_allowed_places() {
        let table =
            "FEATURE_LEVEL_MIN: FeatureLevel = FeatureLevel(4);\nTree = 4,\nTreeOptions = 5,";
        let banned = banned(table).unwrap();
        let count = |path, text| problems_of(path, text, &banned).len();
        let old = "has(Rule::Tree)\nFeatureLevel(3)\nif level.0 < 3\nFEATURE_LEVEL_FIRST";
        assert_eq!(count("crates/server/src/api.rs", old), 4);
        assert_eq!(count("crates/coord/src/apply.rs", old), 0);
        let new = "has(Rule::TreeOptions)\nFeatureLevel(4)\n// Rule::Tree";
        assert_eq!(count("crates/server/src/api.rs", new), 0);
    }
}
