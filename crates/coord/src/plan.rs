//! Planners: pure functions from a version of the state to commands (protocol, section 10).
//!
//! The leader calls [`State::plan`] off its step thread, proposes the commands in order, and plans
//! again. Apply never calls a planner, so servers whose planners differ still agree.

use std::collections::BTreeMap;

use quorate_types::{ClusterTime, Revision, SessionId, WallTime};

use crate::command::Command;
use crate::context::Context;
use crate::level::Rule;
use crate::operations::command::OperationCommand;
use crate::reply::{Outcome, Reply};
use crate::shards::command::ShardCommand;
use crate::state::State;

/// Most actions in one entry, because clients' writes wait behind it.
const ACTIONS_PER_ENTRY: usize = 32;

/// What the leader knows beside the state.
#[derive(Clone, Debug, Default)]
pub struct PlanInput {
    /// Its wall clock, for maintenance windows.
    pub wall: WallTime,
    /// When it last got a keep-alive of each of [`State::sessions_in_doubt`].
    pub heard: BTreeMap<SessionId, ClusterTime>,
}

/// What the planners want done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The commands to propose, in order.
    pub commands: Vec<Command>,
    /// How many actions they contain.
    pub actions: usize,
    /// When to plan again, even if nothing changes.
    pub wake_at: Option<ClusterTime>,
}

/// A plan in the making. Actions are tried on a copy of the state, so that each sees the effect of
/// the earlier ones, and the safety rules exist only once.
pub(crate) struct Draft<A> {
    pub(crate) state: State,
    pub(crate) actions: Vec<A>,
    wake_at: Option<ClusterTime>,
    apply: fn(&mut State, &mut Context<'_>, &A) -> bool,
}

impl<A> Draft<A> {
    pub(crate) fn new(state: &State, apply: fn(&mut State, &mut Context<'_>, &A) -> bool) -> Self {
        Self {
            state: state.clone(),
            actions: Vec::new(),
            wake_at: None,
            apply,
        }
    }

    /// Adds an action if apply would take it, and says whether it would.
    pub(crate) fn propose(&mut self, action: A) -> bool {
        let fits = (self.apply)(&mut self.state, &mut Context::new(&mut Vec::new()), &action);
        if fits {
            self.actions.push(action);
        }
        fits
    }

    pub(crate) fn wake_by(&mut self, at: ClusterTime) {
        self.wake_at = Some(self.wake_at.map_or(at, |other| other.min(at)));
    }
}

/// The outcome of a planner's command.
pub(crate) fn actions_taken(count: usize) -> Outcome {
    Ok(Reply::Moving {
        revision: Revision::ZERO,
        moves: count as u32,
    })
}

impl State {
    /// Whether the planners have anything to look at.
    #[must_use]
    pub fn needs_planning(&self) -> bool {
        self.has(Rule::Planners)
            && (self.shard_sets().next().is_some()
                || !self.operations.is_idle()
                || self.sessions_in_doubt().next().is_some())
    }

    /// Runs the planners, which takes time in proportion to the shards and steps. An empty plan
    /// stays empty until the revision changes or its `wake_at` has come.
    #[must_use]
    pub fn plan(&self, input: &PlanInput) -> Plan {
        if !self.needs_planning() {
            return Plan::default();
        }
        let (operations, shards) = (
            self.plan_operation_actions(input),
            self.plan_shard_actions(),
        );
        let steps = operations
            .actions
            .chunks(ACTIONS_PER_ENTRY)
            .map(|it| Command::Operations(OperationCommand::Planned(it.to_vec())));
        let moves = shards
            .actions
            .chunks(ACTIONS_PER_ENTRY)
            .map(|it| Command::Shards(ShardCommand::Planned(it.to_vec())));
        Plan {
            commands: steps.chain(moves).collect(),
            actions: operations.actions.len() + shards.actions.len(),
            wake_at: operations.wake_at.into_iter().chain(shards.wake_at).min(),
        }
    }
}
