//! Leaderships spread over the nodes that may hold them (`GroupSpec.spread` and `Rebalance` in the
//! API). When a node joins or is opened again, or a rebalance is ordered, moves that improve the
//! balance begin at once. Other moves do not happen.
//!
//! This only judges moves between nodes without limits, cool-downs or missing labels, and entries
//! in which nothing else moved.

use quorate_coord::{Command, Envelope, Event, Group, Node, Outcome, Reply, State};
use quorate_replica::AppliedEntry;
use quorate_types::{Cause, DirectiveKind, GroupKey, GroupName, NodeAdmission, Phase};

use super::best_contender_leads::surely_electable;
use super::groups_are_settled::may_await_answers;
use super::{Verdict, Violation};
use crate::step_history::StepHistory;

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct Spread {
    /// Moves that were checked.
    pub moves: u64,
    /// Entries after which no useful move may be left.
    pub checked: u64,
}

impl Spread {
    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If a group moved without need, or did not move although it should have.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        envelope: Option<&Envelope>,
        outcome: Option<&Outcome>,
        history: &StepHistory,
        before: &State,
        after: &State,
    ) -> Verdict {
        let mut moved = entry.events.iter().filter_map(|event| match event {
            Event::Transition { group, cause, .. } => Some((group, *cause)),
            _ => None,
        });
        let weight = |state: &State, key: &GroupKey| Some(state.group(&key.name)?.spec.weight);
        // A successor or a weight that another group got later in the entry changes the loads in
        // `after`, and a successor that was replaced was not chosen for balance.
        let is_alone = |group: &GroupKey| {
            !entry.events.iter().any(|event| match event {
                Event::Directive { directive, .. } => match *directive.kind {
                    DirectiveKind::CatchUp => directive.tenure.group != group.name,
                    DirectiveKind::StandBy => true,
                    _ => false,
                },
                Event::GroupUpdated { group } => weight(before, group) != weight(after, group),
                _ => false,
            })
        };
        match (moved.next(), moved.next()) {
            (Some((group, Cause::Rebalanced)), None) if is_alone(group) => {
                return self.on_moved(entry, group, before, after);
            }
            (Some(_), _) => return Ok(()),
            (None, _) if entry.events.iter().any(replaces_successor) => return Ok(()),
            (None, _) => {}
        }
        let Some((envelope, Ok(reply))) = envelope.zip(outcome) else {
            return Ok(());
        };
        let is_ordered = match (&envelope.command, reply) {
            (Command::Rebalance { moves_max, .. }, Reply::Moving { moves: 0, .. }) => {
                *moves_max > 0
            }
            (Command::AdmitNode { node, admission }, _) => {
                let known = before.node(node).filter(|node| node.session.is_some());
                let opens = known.is_some_and(|known| known.admission != NodeAdmission::Open);
                if !opens || *admission != NodeAdmission::Open {
                    return Ok(());
                }
                false
            }
            _ => return Ok(()),
        };
        self.checked += 1;
        let mut groups = after.groups().iter();
        let left = groups.find(|group| {
            (is_ordered || group.spec.spread)
                && !merges(&group.key.name, after)
                && !may_await_answers(group, after, history)
                && evens_out_by_moving(group, after, history).is_some()
        });
        left.map_or(Ok(()), |group| {
            let what = format!("{:?} should move, but does not", group.key);
            Err(violation(entry, &what))
        })
    }

    /// Checks a group that began to move by itself: to a higher priority, or a lower load.
    fn on_moved(
        &mut self,
        entry: &AppliedEntry,
        key: &GroupKey,
        before: &State,
        after: &State,
    ) -> Verdict {
        let Some(group) = after.group(&key.name).filter(|group| group.key == *key) else {
            return Ok(());
        };
        let Some((held, next)) = group
            .tenure
            .as_ref()
            .and_then(|held| Some((held, held.successor.as_ref()?)))
        else {
            return Ok(());
        };
        self.moves += 1;
        let holder = held.holder.expect("a draining tenure has a holder");
        let outranks = |group: &Group| {
            let priority = |session| group.contenders.get(&session).map(|c| c.priority);
            priority(next.session) > priority(holder)
        };
        // Deadlines fire before the entry's command, which may change the priorities.
        if outranks(group) || before.group(&key.name).is_some_and(outranks) {
            return Ok(());
        }
        let node = |name: Option<&_>| name.and_then(|name| after.node(name));
        let (Some(donor), Some(receiver)) = (node(held.node.as_ref()), node(Some(&next.node)))
        else {
            return Ok(());
        };
        // `after` counts the move as done.
        let (left, right) = (carried(donor), carried(receiver));
        if left * u64::from(receiver.spec.weight) >= right * u64::from(donor.spec.weight) {
            return Ok(());
        }
        let what = format!("{key:?} moves from a node with {left} to one that then has {right}");
        Err(violation(entry, &what))
    }
}

/// A handover that gets another successor changes the loads, after the moves were chosen.
fn replaces_successor(event: &Event) -> bool {
    matches!(event, Event::Directive { directive, .. } if *directive.kind == DirectiveKind::StandBy)
}

/// The weight that a node carries once pending handovers are done.
fn carried(node: &Node) -> u64 {
    node.load.weight + node.load.incoming_weight - node.load.outgoing_weight
}

/// Whether a group is one of two shards that merge, which stay where they are.
fn merges(name: &GroupName, state: &State) -> bool {
    let mut merges = state
        .shard_reader()
        .iter()
        .filter(|(_, it)| it.merges_into.is_some());
    merges.any(|(shard, it)| shard == name || it.merges_into.as_ref() == Some(name))
}

/// The node to which a group could move to improve the balance.
fn evens_out_by_moving<'a>(
    group: &Group,
    state: &'a State,
    history: &StepHistory,
) -> Option<&'a Node> {
    let holder = group.holder()?;
    let is_free = group.phase == Phase::Active
        && group.pending.is_none()
        && group.calm_until <= state.cluster_time();
    let donor = state.node(group.tenure.as_ref()?.node.as_ref()?)?;
    let open = state
        .sessions()
        .nodes()
        .filter(|node| node.admission == NodeAdmission::Open && node.session.is_some());
    let (load, weight) = open.fold((0, 0), |(load, weight), node| {
        (load + carried(node), weight + u64::from(node.spec.weight))
    });
    let has_more = carried(donor) * weight > load * u64::from(donor.spec.weight);
    if !is_free || !has_more || donor.admission != NodeAdmission::Open {
        return None;
    }
    let rank = |session, node: &Node| {
        let liked = group.spec.prefer.iter();
        let liked = liked.map(|(key, value)| node.spec.labels.get(key) == Some(value));
        (
            group.contenders[&session].priority,
            liked.collect::<Vec<_>>(),
        )
    };
    let moved = u64::from(group.spec.weight);
    let others = group.contenders.keys().filter(|other| **other != holder);
    others.into_iter().find_map(|session| {
        let receiver = surely_electable(state, history, group, *session)?;
        let left = carried(donor).saturating_sub(moved) * u64::from(receiver.spec.weight);
        let right = (carried(receiver) + moved) * u64::from(donor.spec.weight);
        (left >= right && rank(*session, receiver) >= rank(holder, donor)).then_some(receiver)
    })
}

fn violation(entry: &AppliedEntry, what: &str) -> Violation {
    Violation {
        checker: "leaderships_are_spread",
        guarantee: "the contract: leaderships move to nodes that carry less for their weight, and no further",
        what: format!("entry {}: {what}", entry.index),
    }
}
