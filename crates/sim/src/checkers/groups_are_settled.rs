//! No entry leaves possible work undone: a vacant group with an eligible contender is polled or
//! granted, a wanted handover begins once somebody can follow, deadlines are acted on, and nodes
//! that failed cool down as the spec says. Guarantee 9 only bounds the total time.

use quorate_coord::{Event, Group, Node, State, Step, StepPhase, TenureOf};
use quorate_replica::AppliedEntry;
use quorate_types::{
    Cause, ElectionPolicy, GroupKey, GroupSpec, NodeHealth, NodeName, Phase, SessionId,
};

use super::best_contender_leads::{eligible, surely_electable};
use super::{Verdict, Violation};
use crate::step_history::StepHistory;

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct Settled {
    /// Groups that were checked after an entry.
    pub checked: u64,
    /// Failures of nodes that were checked.
    pub failures: u64,
}

impl Settled {
    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If it left something undone.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        history: &StepHistory,
        before: &State,
        after: &State,
    ) -> Verdict {
        for event in &entry.events {
            let Event::Transition {
                group: key,
                from,
                to,
                cause,
                tenure,
            } = event
            else {
                continue;
            };
            let Some(group) = after.group(&key.name).filter(|group| group.key == *key) else {
                continue;
            };
            if *to == Phase::Vacant {
                let earlier = before.group(&key.name).map_or(group, |earlier| earlier);
                let specs = [&*earlier.spec, &*group.spec];
                self.on_ended(entry, group, specs, *from, *cause, tenure)?;
            }
        }
        // Check unchanged groups, too, since time has passed for them.
        for group in after.groups().iter() {
            let earlier = before.group(&group.key.name);
            self.checked += 1;
            if let Some(what) = undone(group, earlier, after, history) {
                return Err(violation(entry, &group.key, what));
            }
        }
        Ok(())
    }

    /// Checks that a failed node cools down: for the spec's time, doubled with each failure in a
    /// row, up to the maximum.
    fn on_ended(
        &mut self,
        entry: &AppliedEntry,
        group: &Group,
        specs: [&GroupSpec; 2],
        from: Phase,
        cause: Cause,
        tenure: &TenureOf,
    ) -> Verdict {
        let is_failure = match cause {
            Cause::Expired | Cause::WaitedOut | Cause::Failed | Cause::SessionRevoked => true,
            Cause::Overdue | Cause::Released => from == Phase::Preparing,
            _ => false,
        };
        let Some(node) = tenure.node.as_ref().filter(|_| is_failure) else {
            return Ok(());
        };
        self.failures += 1;
        let Some(cooldown) = group.cooldown(node) else {
            return Err(violation(
                entry,
                &group.key,
                "has no cool-down for the node that failed",
            ));
        };
        // The command itself may have changed the spec after the failure.
        let is_right = specs.into_iter().any(|spec| {
            let doubled = spec.cooldown_ms << cooldown.failures.saturating_sub(1).min(20);
            cooldown.until.0 == entry.cluster_time.0 + doubled.min(spec.cooldown_max_ms)
        });
        if cooldown.failures == 0 || !is_right {
            let what = format!(
                "has {cooldown:?} after a failure at {:?}",
                entry.cluster_time
            );
            return Err(violation(entry, &group.key, &what));
        }
        Ok(())
    }
}

/// Whether a node may hold one more tenure, and prepare for it.
fn has_room(node: &Node, state: &State) -> bool {
    let name = &node.spec.name;
    let tenures = state
        .groups()
        .iter()
        .filter_map(|group| group.tenure.as_ref());
    let held = tenures.filter(|tenure| {
        let next = tenure.successor.as_ref().map(|next| &next.node);
        tenure.node.as_ref() == Some(name) || next == Some(name)
    });
    let held = u32::try_from(held.count()).expect("a few groups");
    // It may be preparing for all of them.
    let limits = [node.spec.max_tenures, node.spec.max_preparing];
    limits.into_iter().all(|max| max == 0 || held < max)
}

/// Describes what should have been done in a group.
fn undone(
    group: &Group,
    earlier: Option<&Group>,
    state: &State,
    history: &StepHistory,
) -> Option<&'static str> {
    let now = state.cluster_time();
    let tenure = group.tenure.as_ref();
    let holder = group.holder();
    let mut others = group.contenders.keys().filter(|one| Some(**one) != holder);
    let pending = group.pending.as_ref();
    let leaves = |session| {
        let node = surely_electable(state, history, group, session)?;
        let is_left = pending.is_some_and(|p| p.from.as_ref() == Some(&node.spec.name));
        (!is_left).then_some(())
    };
    // After a grant and an end at one revision, the next grant has to wait for a higher token.
    let may_grant = group.token_last.0 < state.revision().0;
    let can_follow = may_grant && others.any(|session| leaves(*session).is_some());
    let fits = |session: &SessionId| {
        let node = eligible(state, group, *session);
        node.is_some_and(|node| has_room(node, state))
    };
    // The new half of a split waits for nodes that may still serve its slots.
    let is_splitting =
        (state.shard_reader().shard(&group.key.name)).is_some_and(|it| it.split_from.is_some());
    match group.phase {
        Phase::Vacant if is_splitting => None,
        Phase::Vacant if may_grant && group.contenders.keys().any(fits) => {
            Some("is vacant, though a contender has room for it")
        }
        Phase::Vacant if can_follow => Some("is vacant, though a contender could lead it"),
        Phase::Vacant if may_grant && earlier.is_some_and(|it| it.phase != Phase::Vacant) => {
            idle_in_vain(group, state, history)
        }
        Phase::Active
            if may_await_answers(group, state, history)
                || may_await_health(group, state, history) =>
        {
            None
        }
        Phase::Active if can_follow && pending.is_some_and(|p| p.not_before <= now) => {
            Some("should change hands, and has a possible successor")
        }
        Phase::Active if may_grant && pending.is_none() && group.calm_until <= now => {
            let led = holder.and_then(|holder| group.contenders.get(&holder));
            let better = group
                .contenders
                .iter()
                .filter(|(_, other)| led.is_some_and(|holder| other.priority > holder.priority));
            let mut better =
                better.filter_map(|(session, _)| surely_electable(state, history, group, *session));
            better
                .any(|node| group.cooldown(&node.spec.name).is_none())
                .then_some("is led by a contender of lower priority")
        }
        Phase::Polling | Phase::Preparing | Phase::Draining => {
            let deadline = tenure?.deadline;
            // An older deadline stays, even if the spec is shorter now.
            let known = earlier.and_then(|group| group.tenure.as_ref()?.deadline);
            let is_new = known != deadline;
            // The spec may have changed after the deadline was set.
            let specs = earlier.into_iter().chain([group]).map(|group| &group.spec);
            let longest = specs.map(|spec| match group.phase {
                // docs/reference/access.md#approvals
                Phase::Draining
                    if spec.handover_overdue == quorate_types::OverduePolicy::Revoke
                        && (state
                            .access()
                            .approval_rule(quorate_types::Action::ForcedTransfer))
                        .is_some() =>
                {
                    spec.handover_deadline_ms.max(1_000)
                }
                Phase::Draining => spec.handover_deadline_ms,
                _ => spec.prepare_deadline_ms,
            });
            let longest = longest.max().unwrap_or_default();
            match deadline {
                None => Some("waits without a deadline"),
                Some(at) if at <= now => Some("is overdue"),
                Some(at) if is_new && at.ms_since(now) > longest => {
                    Some("waits longer than its spec says")
                }
                Some(_) => None,
            }
        }
        _ => None,
    }
}

/// Finds a vacant group whose contender is well, and only closed by a step that runs no command.
fn idle_in_vain(group: &Group, state: &State, history: &StepHistory) -> Option<&'static str> {
    let steps = || state.operations().iter().flat_map(|(_, it)| &it.steps);
    let is_idle = |(session, contender): (&SessionId, &quorate_coord::Contender)| {
        let session = state.session(*session).filter(|it| !it.revoked)?;
        let node = state.node(session.node.as_ref()?)?;
        let own = || steps().filter(|it| it.node.as_ref() == Some(&node.spec.name));
        let is_fit = !contender.withdrawing
            && group.spec.require.is_empty()
            && group.cooldown(&node.spec.name).is_none()
            && has_room(node, state);
        let runs = own().any(|it| matches!(it.phase, StepPhase::Ordered { .. }));
        let mut agents = state.agents().known();
        let passes =
            agents.any(|(name, it)| *name == node.spec.name && it.health == NodeHealth::Passing);
        let is_well = !history.may_have_killed(node) && (passes || own().all(|it| it.attempt == 0));
        (is_fit && is_well && !runs && own().any(Step::has_closed_node)).then_some(())
    };
    group.contenders.iter().find_map(is_idle)?;
    Some("fell vacant, though a step that runs nothing has a contender")
}

fn violation(entry: &AppliedEntry, key: &GroupKey, what: &str) -> Violation {
    Violation {
        checker: "groups_are_settled",
        guarantee: "9: what can be done for a group is done at once, within the deadlines and cool-downs of its spec",
        what: format!("entry {}: {key:?} {what}", entry.index),
    }
}

/// Whether a handover may wait, because agents show that its poll could lack answers
/// (docs/reference/operations.md#steps-and-polls).
pub(super) fn may_await_answers(group: &Group, state: &State, history: &StepHistory) -> bool {
    let ElectionPolicy::Freshest { answers_min } = group.spec.policy else {
        return false;
    };
    let leader = group.tenure.as_ref().and_then(|it| it.node.as_ref());
    let is_in_step = |node: &NodeName| {
        let mut steps = state.operations().iter().flat_map(|(_, it)| &it.steps);
        steps.any(|it| it.node.as_ref() == Some(node) && it.attempt > 0 && !it.is_over())
    };
    let contends = |node: &NodeName| {
        let session = state.node(node).and_then(|it| it.session);
        session.is_some_and(|it| group.contenders.contains_key(&it))
    };
    let is_short = group.contenders.len() < answers_min.unwrap_or(3) as usize
        || history.has_silent_contender(group);
    state.agents().known().any(|(node, agent)| {
        let is_unhealthy = matches!(agent.health, NodeHealth::Failing(_))
            || state
                .node(node)
                .is_some_and(|it| history.may_have_killed(it));
        // A step may have stopped a follower, which then no longer contends.
        let is_down = contends(node) && is_unhealthy
            || history.has_contended(group, node) && is_in_step(node);
        is_short || Some(node) != leader && is_down
    })
}

/// Whether a step's handover may wait, because no other open contender is known to be well.
fn may_await_health(group: &Group, state: &State, history: &StepHistory) -> bool {
    let leader = group.tenure.as_ref().and_then(|it| it.node.as_ref());
    let mut steps = state.operations().iter().flat_map(|(_, it)| &it.steps);
    let is_well = |node: &Node| {
        let name = &node.spec.name;
        let mut agents = state.agents().known();
        !history.may_be_down(state, node)
            && !agents.any(|(of, it)| of == name && matches!(it.health, NodeHealth::Failing(_)))
    };
    let others = group
        .contenders
        .keys()
        .filter(|it| Some(**it) != group.holder());
    steps.any(|it| it.node.as_ref() == leader && !it.is_over())
        && !others
            .filter_map(|it| surely_electable(state, history, group, *it))
            .any(is_well)
}
