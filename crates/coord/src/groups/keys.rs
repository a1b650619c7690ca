//! Each group's leader as a key: `/quorate/groups/<name>`. It can be read and watched like any key,
//! but only the state machine writes it.
//!
//! The key exists as long as its group. Its value is JSON without line breaks and with a fixed
//! order of fields, so that all replicas write the same bytes:
//!
//! ```json
//! {"group":"orders/42","incarnation":7,"phase":"active","tenure":3,"token":41,"session":12,
//!  "node":"node-a","endpoints":["10.0.0.1:6379"],"metadata":{"role":"primary"}}
//! ```
//!
//! `incarnation` is the revision that created the group. Without an elected contender the value is
//! shorter: it ends after `phase` while vacant, and after `token` while polling. The holder may
//! lead only in the phases `active`, `draining` and `revoking`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use quorate_types::{GroupName, ProposedConfiguration, Revision};

use crate::context::Context;
use crate::groups::GroupStore;
use crate::groups::alike::hash_of;
use crate::groups::group::{Group, GroupBody, Tenure};
use crate::kv::group_key::{GROUP_KEYS_PREFIX, push_text};
use crate::kv::{KvStore, Value};

/// What a change of such a key takes beside the holder's configuration.
const CHANGE_BYTES: u64 = 128;

pub(super) fn texts(configuration: &ProposedConfiguration) -> impl Iterator<Item = &String> {
    let pairs = (configuration.metadata.iter()).flat_map(|(name, value)| [name, value]);
    configuration.endpoints.iter().chain(pairs)
}

/// A configuration's size as JSON, with the escapes of [`push_text`], quotes and separators.
fn written_bytes(configuration: &ProposedConfiguration) -> usize {
    let escaped = |byte| match byte {
        b'"' | b'\\' => 2,
        ..b' ' => 6,
        _ => 1,
    };
    let written = |text: &String| 3 + text.bytes().map(escaped).sum::<usize>();
    texts(configuration).map(written).sum()
}

fn push_number(json: &mut String, field: &str, number: u64) {
    json.push_str(",\"");
    json.push_str(field);
    json.push_str("\":");
    write!(json, "{number}").expect("writing to a string cannot fail");
}

/// What follows the group's name.
fn describe(created: Revision, group: &GroupBody) -> Box<str> {
    let mut json = String::new();
    push_number(&mut json, "incarnation", created.0);
    json.push_str(",\"phase\":\"");
    json.push_str(group.phase.name());
    json.push('"');
    if let Some(tenure) = &group.tenure {
        push_tenure(&mut json, tenure);
    }
    json.push('}');
    json.into()
}

fn push_tenure(json: &mut String, tenure: &Tenure) {
    push_number(json, "tenure", tenure.number.0);
    push_number(json, "token", tenure.token.0);
    let (Some(session), Some(node)) = (tenure.holder, &tenure.node) else {
        return;
    };
    push_number(json, "session", session.0);
    json.push_str(",\"node\":");
    push_text(json, node.as_str());
    json.push_str(",\"endpoints\":[");
    for (at, endpoint) in tenure.configuration.endpoints.iter().enumerate() {
        json.push_str(if at == 0 { "" } else { "," });
        push_text(json, endpoint);
    }
    json.push_str("],\"metadata\":{");
    for (at, (name, value)) in tenure.configuration.metadata.iter().enumerate() {
        json.push_str(if at == 0 { "" } else { "," });
        push_text(json, name);
        json.push(':');
        push_text(json, value);
    }
    json.push('}');
}

/// How many descriptions are remembered.
const DESCRIBED: usize = 128;

/// What follows the groups' names in the values of their keys. Groups that share a body share it.
struct Descriptions<'a>(Vec<Option<Described<'a>>>);

struct Described<'a> {
    created: Revision,
    group: &'a Arc<GroupBody>,
    rest: Arc<Box<str>>,
}

impl<'a> Descriptions<'a> {
    /// For so many groups.
    fn new(groups: usize) -> Self {
        let mut places = Vec::new();
        places.resize_with(groups.clamp(1, DESCRIBED), || None);
        Self(places)
    }

    fn of(&mut self, group: &'a Group) -> &Arc<Box<str>> {
        let (created, body) = (group.key.created, &group.body);
        let place = hash_of(body) % self.0.len();
        // Compares all inputs of `describe`.
        let known = self.0[place].take();
        let known = known.filter(|it| it.created == created && it.group == body);
        let known = known.unwrap_or_else(|| Described {
            created,
            group: body,
            rest: Arc::new(describe(created, body)),
        });
        &self.0[place].insert(known).rest
    }
}

/// Writes the keys of these groups, and deletes those of others.
fn write(kv: &mut KvStore, groups: &[&Group], gone: &[GroupName]) {
    let mut descriptions = Descriptions::new(groups.len());
    let mut changes = Vec::with_capacity(gone.len() + groups.len());
    changes.extend(gone.iter().map(|name| (name.as_str(), None)));
    changes.extend(
        groups
            .iter()
            .map(|group| (group.key.name.as_str(), Some(*group))),
    );
    kv.write_own_as(GROUP_KEYS_PREFIX, changes, |group| {
        Value::of_group(Arc::clone(descriptions.of(group)))
    });
}

impl GroupStore {
    /// About the most bytes that one change of each group's key adds. It visits all contenders.
    #[must_use]
    pub fn group_keys_bytes_max(&self) -> u64 {
        // Most nodes stand in all their groups with one configuration.
        let mut measured = BTreeMap::new();
        let mut sum = 0;
        for group in self.by_id.iter() {
            let sizes = group.contenders.iter().map(|(session, contender)| {
                let own = &contender.configuration;
                let last = (measured.entry(*session)).or_insert_with(|| (own, written_bytes(own)));
                if last.0 != own {
                    *last = (own, written_bytes(own));
                }
                last.1 as u64
            });
            sum += sizes.max().map_or(0, |it| it + CHANGE_BYTES);
        }
        sum
    }

    /// Writes the keys of all groups that changed, at one key-value revision.
    pub(super) fn write_group_keys(&self, cx: &mut Context<'_>, kv: &mut KvStore) {
        if cx.moved.is_empty() && cx.gone.is_empty() {
            return;
        }
        // Most groups change more than once within an apply: one tenure ends, and the next begins.
        // That makes two sorted runs, which the stable sort only has to merge.
        cx.moved.sort();
        cx.moved.dedup();
        let mut groups = Vec::with_capacity(cx.moved.len());
        let moved = cx.moved.drain(..);
        groups.extend(moved.filter_map(|id| self.by_id.get(id).map(Arc::as_ref)));
        write(kv, &groups, &cx.gone);
        cx.gone.clear();
    }

    /// Writes all groups' keys again, after a restore.
    pub(crate) fn write_all_group_keys(&self, kv: &mut KvStore) {
        let groups: Vec<&Group> = self.by_id.iter().map(Arc::as_ref).collect();
        write(kv, &groups, &[]);
    }

    /// Whether the keys below [`GROUP_KEYS_PREFIX`] match the groups exactly.
    pub(crate) fn check_group_keys(&self, kv: &KvStore) -> Result<(), String> {
        let mut keys = kv.starting_with(GROUP_KEYS_PREFIX.as_bytes());
        let mut descriptions = Descriptions::new(self.count());
        // Both are in the order of the names.
        for group in self.iter() {
            let name = group.key.name.as_str();
            let kv = keys.next();
            let is_right = kv.is_some_and(|kv| {
                kv.key[GROUP_KEYS_PREFIX.len()..] == *name.as_bytes()
                    && kv.rest_of_group() == Some(&***descriptions.of(group))
                    && kv.lease == 0
            });
            if !is_right {
                return Err(format!("the key of group {name:?} is {kv:?}"));
            }
        }
        match keys.next() {
            None => Ok(()),
            Some(kv) => Err(format!("{:?} is the key of no group", kv.key)),
        }
    }
}
