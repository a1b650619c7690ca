//! Frozen: how feature levels 1 and 2 decide a poll. Any contender's answer counts.

use quorate_types::{DataPosition, ElectionPolicy, FencingToken};

use crate::groups::elect::{Contest, Elected};

pub(super) fn decide_poll(contest: &Contest<'_>, at_deadline: bool) -> Option<Elected> {
    let group = contest.group;
    let tenure = group.tenure.as_ref()?;
    let answers = tenure.asked.values().flatten().count();
    let enough = match group.spec.policy {
        ElectionPolicy::Freshest {
            answers_min: Some(answers_min),
        } => answers >= answers_min as usize,
        // If the policy was changed meanwhile, requiring all answers is safe.
        ElectionPolicy::Freshest { answers_min: None } | ElectionPolicy::Priority => {
            answers == tenure.asked.len()
        }
    };
    // After a release at a known position a silent contender holds no acknowledged data beyond
    // it, so it is not waited for beyond the deadline
    // (docs/internals/groups.md#who-must-answer-a-poll). The number of answers that a policy
    // names is always required.
    let is_skipping = at_deadline
        && group.has_complete_release()
        && matches!(
            group.spec.policy,
            ElectionPolicy::Freshest { answers_min: None } | ElectionPolicy::Priority
        );
    let reached = |session| {
        let answer = tenure.asked.get(&session).copied().flatten();
        let offset = answer.filter(|at| Some(*at) >= group.required)?.0;
        let token = FencingToken::ZERO;
        Some(DataPosition { token, offset })
    };
    (enough || is_skipping).then(|| contest.freshest(group.has_complete_release(), reached))?
}
