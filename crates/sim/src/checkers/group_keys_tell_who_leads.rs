//! The key of each group shows etcd's clients who leads it: its JSON matches the group's state
//! (docs/reference/etcd-compatibility.md).

use quorate_coord::{GROUP_KEYS_PREFIX, Group, State};
use quorate_replica::AppliedEntry;
use quorate_types::Phase;
use serde_json::{Value, json};

use super::{Verdict, Violation};

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct GroupKeys {
    /// Keys of changed groups that were read.
    pub checked: u64,
}

impl GroupKeys {
    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If a key differs from its group.
    pub fn on_committed(&mut self, entry: &AppliedEntry, before: &State, after: &State) -> Verdict {
        for group in after.groups().iter() {
            let name = group.key.name.as_str();
            if before.group(&group.key.name) == Some(group) {
                continue;
            }
            self.checked += 1;
            let key = format!("{GROUP_KEYS_PREFIX}{name}");
            let told = after
                .kv()
                .get(key.as_bytes())
                .map(|kv| kv.value().into_owned());
            let found = told.and_then(|told| serde_json::from_slice::<Value>(&told).ok());
            let expected = expected(group);
            if found.as_ref() != Some(&expected) {
                return Err(Violation {
                    checker: "group_keys_tell_who_leads",
                    guarantee: "2: what is read of a group is what holds at that revision",
                    what: format!("entry {}: {key} is {found:?}, not {expected}", entry.index),
                });
            }
        }
        Ok(())
    }
}

fn expected(group: &Group) -> Value {
    let mut all = json!({
        "group": group.key.name.as_str(),
        "incarnation": group.key.created.0,
        "phase": match group.phase {
            Phase::Vacant => "vacant",
            Phase::Polling => "polling",
            Phase::Preparing => "preparing",
            Phase::Active => "active",
            Phase::Draining => "draining",
            Phase::Revoking => "revoking",
        },
    });
    if let Some(tenure) = &group.tenure {
        all["tenure"] = json!(tenure.number.0);
        all["token"] = json!(tenure.token.0);
        if let (Some(holder), Some(node)) = (tenure.holder, &tenure.node) {
            all["session"] = json!(holder.0);
            all["node"] = json!(node.as_str());
            all["endpoints"] = json!(tenure.configuration.endpoints);
            all["metadata"] = json!(tenure.configuration.metadata);
        }
    }
    all
}
