//! The values that a change sets, for approvers and the audit log.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One value of a change. Values are JSON, so a user's text cannot pass for another field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Field {
    /// What it sets.
    pub name: String,
    /// The value that it replaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old: Option<String>,
    /// The new value.
    pub new: String,
}

fn value_of(value: &impl Serialize) -> Value {
    let mut value = serde_json::to_value(value).expect("plain data has a JSON form");
    // The order must not depend on the features with which `serde_json` is built.
    value.sort_all_objects();
    value
}

fn members(value: &impl Serialize) -> BTreeMap<String, Value> {
    match value_of(value) {
        Value::Object(members) => members.into_iter().collect(),
        _ => BTreeMap::new(),
    }
}

impl Field {
    /// A value that replaces none.
    pub fn new(name: impl Into<String>, value: &impl Serialize) -> Self {
        Self {
            name: name.into(),
            old: None,
            new: value_of(value).to_string(),
        }
    }

    /// A value and the one that it replaces.
    pub fn replacing<T: Serialize>(name: &str, old: &T, new: &T) -> Self {
        Self {
            old: Some(value_of(old).to_string()),
            ..Self::new(name, new)
        }
    }

    /// The fields in which two structs differ.
    pub fn changed<T: Serialize>(old: &T, new: &T) -> Vec<Self> {
        let (old, new) = (members(old), members(new));
        let names: BTreeSet<_> = old.keys().chain(new.keys()).collect();
        let differing = names.into_iter().filter(|it| old.get(*it) != new.get(*it));
        differing
            .map(|it| Self::replacing(it, &old.get(it), &new.get(it)))
            .collect()
    }

    /// The fields of a struct that do not have their default.
    pub fn chosen<T: Serialize + Default>(value: &T) -> Vec<Self> {
        let changed = Self::changed(&T::default(), value).into_iter();
        changed.map(|it| Self { old: None, ..it }).collect()
    }
}
