//! Commands about operations from feature level 3 on, with all that the rest of the crate asks of them.

use quorate_record::Subject;
use quorate_text::Message;
use quorate_types::FeatureLevel;
use serde::{Deserialize, Serialize};

use super::actions::OperationAction;
use crate::access::permissions::Needs;
use crate::command::{Envelope, Subcommand};
use crate::context::Context;
use crate::level::FEATURE_LEVEL_OF_PLANNERS;
use crate::plan::actions_taken;
use crate::reply::Outcome;
use crate::state::State;

/// A command about operations. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationCommand {
    /// Actions of the leader's planner. Those that no longer fit are skipped.
    Planned(Vec<OperationAction>),
}

impl Subcommand for OperationCommand {
    fn feature_level(&self) -> FeatureLevel {
        match self {
            Self::Planned(_) => FEATURE_LEVEL_OF_PLANNERS,
        }
    }

    fn needs(&self) -> Needs<'_> {
        match self {
            Self::Planned(_) => Needs::Nothing,
        }
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        match self {
            Self::Planned(_) => None,
        }
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Planned(actions) => actions.iter().map(OperationAction::size_bytes).sum(),
        }
    }

    fn effort(&self, state: &State) -> usize {
        match self {
            Self::Planned(actions) => actions.iter().map(|it| it.effort(state)).sum(),
        }
    }

    fn apply(&self, state: &mut State, cx: &mut Context<'_>, _: &Envelope) -> Outcome {
        match self {
            Self::Planned(actions) => {
                let taken = actions
                    .iter()
                    .filter(|it| state.apply_operation_action(cx, it));
                actions_taken(taken.count())
            }
        }
    }
}
