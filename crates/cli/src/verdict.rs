//! The first line of `status` and `redis status`: whether somebody has to act.

use serde::Serialize;

/// How many problems the line names. The rest of the output has them all.
const PROBLEMS_SHOWN: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Healthy,
    NeedsAttention,
    Unavailable,
}

#[derive(Debug, Serialize)]
pub(crate) struct Verdict {
    state: State,
    /// What follows the state on the line.
    summary: String,
    /// The most urgent first.
    problems: Vec<String>,
}

impl Verdict {
    /// For a service that works. `if_healthy` is its summary if there are no problems.
    pub(crate) fn of(if_healthy: String, problems: Vec<String>) -> Self {
        let (state, summary) = match problems.is_empty() {
            true => (State::Healthy, if_healthy),
            false => (State::NeedsAttention, summarize(&problems)),
        };
        Self {
            state,
            summary,
            problems,
        }
    }

    pub(crate) fn unavailable(why: String, mut problems: Vec<String>) -> Self {
        problems.insert(0, why);
        Self {
            state: State::Unavailable,
            summary: summarize(&problems),
            problems,
        }
    }

    pub(crate) fn line(&self) -> String {
        let state = match self.state {
            State::Healthy => "healthy",
            State::NeedsAttention => "needs attention",
            State::Unavailable => "unavailable",
        };
        format!("{state}: {}", self.summary)
    }
}

/// Names the first problems, without the advice that follows a semicolon in each.
fn summarize(problems: &[String]) -> String {
    let shown = problems.iter().take(PROBLEMS_SHOWN);
    let shown = shown.filter_map(|problem| problem.split("; ").next());
    let shown = crate::output::join(shown, "; ");
    match problems.len().saturating_sub(PROBLEMS_SHOWN) {
        0 => shown,
        more => format!("{shown}; and {more} more"),
    }
}
