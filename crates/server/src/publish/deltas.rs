//! The changes that watchers are told about a batch, computed once for all of them on first use.
//! They share configurations with the state, and a watcher copies only what it sends.

use std::collections::HashMap;

use quorate_coord::{Event, Group, State, TenureOf};
use quorate_replica::AppliedEntry;
use quorate_types::{
    Cause, FencingToken, GroupKey, GroupName, Phase, ProposedConfiguration, Revision, TenureNumber,
};
use quorate_wire::api::{GroupState, WatchItem};

/// Where a group's state comes from.
#[derive(Clone)]
pub(crate) enum Source {
    Created(GroupKey),
    Transition(Phase, Cause, TenureOf),
    /// The version before the batch.
    Before(Group),
}

pub(crate) struct Delta {
    revision: Revision,
    source: Source,
    deleted: bool,
}

impl Delta {
    pub(crate) fn name(&self) -> &GroupName {
        match &self.source {
            Source::Created(key) => &key.name,
            Source::Transition(_, _, tenure) => &tenure.key.group,
            Source::Before(group) => &group.key.name,
        }
    }

    fn state(&self) -> GroupState {
        match &self.source {
            Source::Created(key) => group_state_new(key),
            Source::Transition(to, cause, tenure) => group_state_after(*to, *cause, tenure),
            Source::Before(group) => group_state(group),
        }
    }

    pub(crate) fn to_item(&self) -> WatchItem {
        WatchItem::Delta {
            revision: self.revision,
            group: self.state(),
            deleted: self.deleted,
        }
    }
}

/// The groups that a batch deletes, from before the batch.
pub(crate) fn before_deletion(
    applied: &[AppliedEntry],
    before: &State,
) -> HashMap<GroupKey, Source> {
    let deleted = applied
        .iter()
        .flat_map(|entry| &entry.events)
        .filter_map(|event| match event {
            Event::GroupDeleted { group } => Some(group),
            _ => None,
        });
    deleted
        .filter_map(|key| {
            let group = before.group(&key.name).filter(|group| group.key == *key)?;
            Some((key.clone(), Source::Before(group.clone())))
        })
        .collect()
}

/// The deltas of a batch, in order.
pub(crate) fn of(applied: &[AppliedEntry], mut last: HashMap<GroupKey, Source>) -> Vec<Delta> {
    let mut deltas = Vec::new();
    for entry in applied {
        for event in &entry.events {
            let (key, source, deleted) = match event {
                Event::GroupCreated { group } => (group, Source::Created(group.clone()), false),
                Event::Transition {
                    group,
                    to,
                    cause,
                    tenure,
                    ..
                } => (
                    group,
                    Source::Transition(*to, *cause, tenure.clone()),
                    false,
                ),
                Event::GroupDeleted { group } => {
                    let was =
                        (last.remove(group)).unwrap_or_else(|| Source::Created(group.clone()));
                    (group, was, true)
                }
                _ => continue,
            };
            if let Some(known) = last.get_mut(key) {
                *known = source.clone();
            }
            deltas.push(Delta {
                revision: entry.revision,
                source,
                deleted,
            });
        }
    }
    deltas
}

pub(crate) fn group_state(group: &Group) -> GroupState {
    let tenure = group.tenure.as_ref();
    let ended = || group.history.last().map(|past| past.cause);
    GroupState {
        name: group.key.name.clone(),
        incarnation: group.key.created,
        phase: group.phase,
        tenure: group.number_last,
        token: group.token_last,
        node: tenure.and_then(|tenure| tenure.node.clone()),
        session: tenure.and_then(|tenure| tenure.holder),
        configuration: tenure
            .map(|tenure| (*tenure.configuration).clone())
            .unwrap_or_default(),
        vacancy: if group.phase == Phase::Vacant {
            ended()
        } else {
            None
        },
    }
}

/// The state of a group after a transition.
fn group_state_after(to: Phase, why: Cause, tenure: &TenureOf) -> GroupState {
    let vacant = to == Phase::Vacant;
    GroupState {
        name: tenure.key.group.clone(),
        incarnation: tenure.key.incarnation,
        phase: to,
        tenure: tenure.key.number,
        token: tenure.token,
        node: tenure.node.clone().filter(|_| !vacant),
        session: tenure.holder.filter(|_| !vacant),
        configuration: if vacant {
            ProposedConfiguration::default()
        } else {
            (*tenure.configuration).clone()
        },
        vacancy: vacant.then_some(why),
    }
}

/// The state of a new group.
fn group_state_new(group: &GroupKey) -> GroupState {
    GroupState {
        name: group.name.clone(),
        incarnation: group.created,
        phase: Phase::Vacant,
        tenure: TenureNumber::ZERO,
        token: FencingToken::ZERO,
        node: None,
        session: None,
        configuration: ProposedConfiguration::default(),
        vacancy: None,
    }
}
