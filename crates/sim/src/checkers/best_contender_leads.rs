//! The best eligible contender is elected: the one that an order names, else by priority, locality,
//! and load for its weight (the lifecycle in `proto/quorate/v1/group.proto`). The previous holder
//! only wins if nobody else may lead.
//!
//! This has its own implementation of that order. It compares the winner only with rivals that
//! certainly may lead, without limits, cool-downs or missing labels. Positions come before all
//! this, and `polls_are_answered` checks them.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use quorate_coord::{Criterion, Event, Group, Node, State, TenureOf};
use quorate_replica::AppliedEntry;
use quorate_types::{Cause, GroupKey, NodeAdmission, NodeName, Phase, SessionId};

use super::{Verdict, Violation};
use crate::step_history::StepHistory;

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct Best {
    /// Elections with a rival to compare.
    pub checked: u64,
    /// Comparisons that load decided.
    pub by_load: u64,
}

/// The node of a contender that may certainly lead the group: it has no limits.
pub(crate) fn surely_eligible<'a>(
    state: &'a State,
    group: &Group,
    session: SessionId,
) -> Option<&'a Node> {
    let is_unlimited = |node: &&Node| node.spec.max_tenures == 0 && node.spec.max_preparing == 0;
    eligible(state, group, session).filter(is_unlimited)
}

/// Like [`surely_eligible`], but not a session that a step may have killed. Nor, where agents
/// run, a node that has lately failed to prepare. Both go last.
pub(super) fn surely_electable<'a>(
    state: &'a State,
    history: &StepHistory,
    group: &Group,
    session: SessionId,
) -> Option<&'a Node> {
    // The period is that of docs/internals/groups.md#health-and-elections. It shrinks when a
    // contender leaves or the spec changes, and a waiting handover looks for that only once a
    // second.
    let round_ms = group.spec.prepare_deadline_ms * history.contenders_ever(group) as u64;
    let period_ms = round_ms.max(group.spec.cooldown_max_ms) + 1_000;
    let has_failed = |node: &Node| {
        let mut cooldowns = group
            .cooldowns
            .iter()
            .filter(|it| it.node == node.spec.name);
        state.agents().known().next().is_some()
            && cooldowns.any(|it| it.strict && state.cluster_time() < it.until.plus_ms(period_ms))
    };
    surely_eligible(state, group, session)
        .filter(|node| !history.may_have_killed(node) && !has_failed(node))
}

/// The node of a contender that may lead the group if its limits allow.
pub(super) fn eligible<'a>(
    state: &'a State,
    group: &Group,
    session: SessionId,
) -> Option<&'a Node> {
    let contender = group.contenders.get(&session)?;
    let found = state.session(session).filter(|found| !found.revoked)?;
    let node = state.node(found.node.as_ref()?)?;
    let has_labels = group
        .spec
        .require
        .iter()
        .all(|(key, value)| node.spec.labels.get(key) == Some(value));
    let cools_down = group
        .cooldowns
        .iter()
        .any(|known| known.node == node.spec.name && known.until > state.cluster_time());
    (!contender.withdrawing && node.admission == NodeAdmission::Open && has_labels && !cools_down)
        .then_some(node)
}

impl Best {
    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If a better contender was not elected.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        history: &StepHistory,
        before: &State,
        after: &State,
    ) -> Verdict {
        let changed: BTreeSet<_> = entry.events.iter().filter_map(changed_group).collect();
        let is_alone = changed.len() == 1;
        for event in &entry.events {
            if let Event::Transition {
                group,
                from: Phase::Vacant,
                to: Phase::Preparing | Phase::Active,
                cause: Cause::Elected,
                tenure,
            } = event
            {
                self.on_elected(entry, group, tenure, history, (before, after), is_alone)?;
            }
        }
        Ok(())
    }

    fn on_elected(
        &mut self,
        entry: &AppliedEntry,
        key: &GroupKey,
        tenure: &TenureOf,
        history: &StepHistory,
        (before, after): (&State, &State),
        is_alone: bool,
    ) -> Verdict {
        let Some(group) = after.group(&key.name).filter(|group| group.key == *key) else {
            return Ok(());
        };
        let Some((held, winner)) = group
            .tenure
            .as_ref()
            .filter(|held| held.number == tenure.key.number)
            .and_then(|held| Some((held, held.node.as_ref()?)))
        else {
            return Ok(());
        };
        let earlier = before.group(&key.name).filter(|group| group.key == *key);
        if held.won_by == Some(Criterion::Succession) {
            return Ok(());
        }
        let named = earlier.and_then(|group| group.pending.as_ref()?.to.as_ref());
        if held.won_by == Some(Criterion::Ordered) || named.is_some() {
            // An order in the same entry does not show in `before`.
            return Ok(());
        }
        let heir =
            earlier.and_then(|group| after.node(&group.tenure.as_ref()?.successor.as_ref()?.node));
        let has_returned = earlier.and_then(|it| it.holder()) == held.holder;
        if has_returned && heir.is_some_and(|it| history.may_be_down(after, it)) {
            return Ok(());
        }
        let left = left_by(entry, earlier, key);
        let former = earlier.and_then(|it| {
            let leader = it.tenure.as_ref().filter(|it| it.activated_at.is_some());
            leader.map_or(it.holder_last.as_ref(), |it| it.node.as_ref())
        });
        let holder = held.holder.expect("an elected tenure has a holder");
        for session in group.contenders.keys().filter(|other| **other != holder) {
            let Some(rival) = surely_electable(after, history, group, *session) else {
                continue;
            };
            // A rival that became eligible by this entry may have been too late.
            let was = earlier.and_then(|group| surely_electable(before, history, group, *session));
            // So may a priority: deadlines fire before the entry's command.
            let is_reranked = |session| {
                let priority = |group: &Group| Some(group.contenders.get(session)?.priority);
                (earlier.and_then(priority)).is_some_and(|old| Some(old) != priority(group))
            };
            let is_late = was.is_none() || is_reranked(session) || is_reranked(&holder);
            if is_late || left.contains(&rival.spec.name) {
                continue;
            }
            // A step does not leave a group to a node that may be down.
            let mut steps = after.operations().iter().flat_map(|(_, it)| &it.steps);
            if steps.any(|it| former.is_some() && it.node.as_ref() == former && !it.is_over())
                && history.may_be_down(after, rival)
            {
                continue;
            }
            self.checked += 1;
            let held_last = |group: &Group| {
                has_returned && group.phase.is_believed()
                    || group.holder_last.as_ref() == Some(winner)
            };
            if earlier.is_some_and(held_last) {
                let what = format!("{winner:?}, which held it last, though {session} was there");
                return Err(violation(entry, key, &what));
            }
            let ours = after.node(winner).expect("a holder's node is filed");
            let rank = |session: &SessionId, node: &Node| {
                let contender = &group.contenders[session];
                let liked =
                    |(name, value): &(String, String)| node.spec.labels.get(name) == Some(value);
                let liked: Vec<bool> = group.spec.prefer.iter().map(liked).collect();
                (contender.priority, liked)
            };
            let (ours_rank, rival_rank) = (rank(&holder, ours), rank(session, rival));
            let worse = match rival_rank.cmp(&ours_rank) {
                Ordering::Greater => true,
                Ordering::Equal if is_alone => {
                    self.by_load += 1;
                    let carried = |node: &Node| carried(after, key, &node.spec.name);
                    let weight = u64::from(group.spec.weight);
                    let (ours_load, rival_load) = (carried(ours), carried(rival));
                    (ours_load + weight) * u64::from(rival.spec.weight)
                        > (rival_load + weight) * u64::from(ours.spec.weight)
                }
                Ordering::Equal | Ordering::Less => false,
            };
            if worse {
                let what = format!("{winner:?} {ours_rank:?}, though {session} has {rival_rank:?}");
                return Err(violation(entry, key, &what));
            }
        }
        Ok(())
    }
}

fn changed_group(event: &Event) -> Option<GroupKey> {
    match event {
        Event::Transition { group, .. } => Some(group.clone()),
        // A new successor is chosen without a transition.
        Event::Directive { directive, .. } => Some(directive.tenure.group_key()),
        _ => None,
    }
}

/// Nodes that held the group last, prepared to, or had to leave it.
fn left_by(entry: &AppliedEntry, earlier: Option<&Group>, key: &GroupKey) -> BTreeSet<NodeName> {
    let ended = entry.events.iter().filter_map(|event| match event {
        Event::Transition {
            group,
            to: Phase::Vacant,
            tenure,
            ..
        } if group == key => tenure.node.clone(),
        _ => None,
    });
    let known = earlier.into_iter().flat_map(|group| {
        let pending = group.pending.as_ref().and_then(|p| p.from.clone());
        group.holder_last.clone().into_iter().chain(pending)
    });
    ended.chain(known).collect()
}

/// The weight of the groups that a node holds or will take over, without `save`.
fn carried(state: &State, save: &GroupKey, node: &NodeName) -> u64 {
    let others = state.groups().iter().filter(|group| group.key != *save);
    others
        .filter_map(|group| {
            let tenure = group.tenure.as_ref()?;
            let successor = tenure.successor.as_ref().map(|next| &next.node);
            let parts = [tenure.node.as_ref(), successor];
            let count = parts.into_iter().filter(|part| *part == Some(node)).count();
            Some(count as u64 * u64::from(group.spec.weight))
        })
        .sum()
}

fn violation(entry: &AppliedEntry, key: &GroupKey, what: &str) -> Violation {
    Violation {
        checker: "best_contender_leads",
        guarantee: "the contract: an order decides who is elected, then the highest priority, the most preferred labels, the lightest load",
        what: format!("entry {}: {key:?} elects {what}", entry.index),
    }
}
