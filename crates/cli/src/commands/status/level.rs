//! The feature level: the one in force, the highest possible one, and which members hold it back.
//!
//! Computed from each server's own answer, so that it is right whichever release leads.

use quorate_client::api::ServerStatus;
use quorate_types::FeatureLevel;
use serde::Serialize;

#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct Level {
    in_force: FeatureLevel,
    /// The highest level that any server's release supports.
    possible: FeatureLevel,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    held_back_by: Vec<Hold>,
}

/// A member that holds the level back.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct Hold {
    member: String,
    why: Why,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Why {
    OlderRelease,
    /// Its setting `feature_level_max` is lower.
    Operator,
    NoAnswer,
}

impl Level {
    /// `best` lists the members, `answers` has their levels.
    pub(super) fn of<'a>(
        best: &ServerStatus,
        answers: impl Iterator<Item = &'a ServerStatus>,
    ) -> Self {
        let answers: Vec<_> = answers.collect();
        let known = answers.iter().map(|of| of.feature_level_known);
        let possible = known.max().unwrap_or(best.feature_level);
        let hold = |member| {
            let answer = answers.iter().find(|of| of.id == member);
            let why = match answer {
                None => Why::NoAnswer,
                Some(of) if of.feature_level_allowed < of.feature_level_known => Why::Operator,
                Some(of) if of.feature_level_known < possible => Why::OlderRelease,
                Some(_) => return None,
            };
            let member = super::name(best, member);
            Some(Hold { member, why })
        };
        let is_raised = best.feature_level >= possible;
        let members = best.members.iter().filter(|_| !is_raised);
        Self {
            in_force: best.feature_level,
            possible,
            held_back_by: members.filter_map(|member| hold(member.id)).collect(),
        }
    }

    pub(super) fn line(&self) -> String {
        let Self {
            in_force, possible, ..
        } = self;
        if in_force >= possible {
            return format!("feature level {in_force}");
        }
        let holds = self
            .held_back_by
            .iter()
            .map(|Hold { member, why }| match why {
                Why::OlderRelease => format!("{member} runs an older release"),
                Why::Operator => format!("{member} is limited by feature_level_max"),
                Why::NoAnswer => format!("{member} does not answer"),
            });
        let holds = match self.held_back_by.is_empty() {
            true => "the leader does not reach every member".to_owned(),
            false => crate::output::join(holds, ", "),
        };
        format!("feature level {in_force}; {possible} is possible, held back: {holds}")
    }
}
