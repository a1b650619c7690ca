//! Finds the enum variants that a set of commands leaves out, at any depth. The fuzzer's test of
//! its generator uses this, too.
//!
//! No list of enums has to be maintained: if a variant's name is misspelled in a command's JSON,
//! serde's error lists all variants of that enum.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::Command;

/// The variants that no command uses, of `Command` and of every enum that occurs inside.
pub(crate) fn missing_variants(commands: &[Command]) -> Vec<String> {
    // By the enum's list of variants.
    let mut used = BTreeMap::<String, BTreeSet<String>>::new();
    for command in commands {
        let json = serde_json::to_string(command).expect("a command has a JSON form");
        serde_json::from_str::<Command>(&json).expect("the JSON form is readable");
        let mut pieces: Vec<_> = json.split('"').collect();
        for at in (1..pieces.len()).step_by(2) {
            let word = std::mem::replace(&mut pieces[at], "?");
            if let Some(variants) = expected_variants(&pieces.join("\"")) {
                used.entry(variants).or_default().insert(word.to_owned());
            }
            pieces[at] = word;
        }
    }
    assert!(!used.is_empty(), "serde's error lists no variants");
    let mut missing = Vec::new();
    for (variants, used) in &used {
        let all = variants.split('`').skip(1).step_by(2);
        missing.extend(all.filter(|it| !used.contains(*it)).map(str::to_owned));
    }
    missing
}

fn expected_variants(json: &str) -> Option<String> {
    let error = serde_json::from_str::<Command>(json).err()?.to_string();
    let list = error.strip_prefix("unknown variant `?`, expected ")?;
    Some(list.split_once(" at line ")?.0.to_owned())
}
