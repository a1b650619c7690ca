//! What the planners share: their input, and a plan in the making.

use std::collections::BTreeMap;

use quorate_types::{ClusterTime, SessionId, WallTime};

use crate::context::Context;

/// What the leader knows beside the state.
#[derive(Clone, Debug, Default)]
pub struct PlanInput {
    /// Its wall clock, for maintenance windows.
    pub wall: WallTime,
    /// When it last got a keep-alive of each of [`crate::OperationReader::sessions_to_hear`].
    pub heard: BTreeMap<SessionId, ClusterTime>,
}

/// Copies of the stores that a planner's actions change.
pub(crate) trait Trial {
    type Action;

    /// Takes an action as apply would, and says whether it fits.
    fn apply(&mut self, cx: &mut Context<'_>, action: &Self::Action) -> bool;
}

/// A plan in the making. Actions are tried on copies of the stores, so that each sees the effect of
/// the earlier ones, and the safety rules exist only once.
pub(crate) struct Draft<T: Trial> {
    pub(crate) trial: T,
    pub(crate) actions: Vec<T::Action>,
    pub(crate) wake_at: Option<ClusterTime>,
}

impl<T: Trial> Draft<T> {
    pub(crate) fn new(trial: T) -> Self {
        Self {
            trial,
            actions: Vec::new(),
            wake_at: None,
        }
    }

    /// Adds an action if apply would take it, and says whether it would.
    pub(crate) fn propose(&mut self, action: T::Action) -> bool {
        let fits = self
            .trial
            .apply(&mut Context::new(&mut Vec::new()), &action);
        if fits {
            self.actions.push(action);
        }
        fits
    }

    pub(crate) fn wake_by(&mut self, at: ClusterTime) {
        self.wake_at = Some(self.wake_at.map_or(at, |other| other.min(at)));
    }
}
