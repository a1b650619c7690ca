//! How fast an operation goes, and what agents tell about their nodes and steps.

use serde::{Deserialize, Serialize};

use crate::WallTime;

/// The label by which an agent tells the role of a database that elects its own primary.
pub const ROLE_LABEL: &str = "role";
/// The label of an agent that has its database step down before a step that drains.
pub const STEPS_DOWN_LABEL: &str = "steps-down";
/// The value of [`ROLE_LABEL`] for which a node counts as a leader.
pub const PRIMARY_ROLE: &str = "primary";

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

/// When an operation may take its next node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OperationPacing {
    /// Pause once this many steps are done; 0: do not.
    pub canary: u32,
    /// How long to wait after a step before another begins.
    pub delay_ms: u64,
    /// Begin with the nodes that lead the fewest groups.
    pub leaders_last: bool,
    /// When steps may begin; `None`: always.
    pub window: Option<MaintenanceWindow>,
    /// Pause after this long without progress.
    pub wait_max_ms: u64,
    /// Refuse the plan unless it has a step on the leader of each group with this prefix.
    pub covers: Option<String>,
    /// How long the first restarted node must stay well before another is taken, and so must a
    /// node that fails after its step; 0: do not wait.
    // The released encoding has no room for it, so commands and snapshots carry it apart.
    #[serde(skip)]
    pub settle_ms: u64,
}

impl Default for OperationPacing {
    fn default() -> Self {
        Self {
            canary: 0,
            delay_ms: 0,
            leaders_last: false,
            window: None,
            wait_max_ms: 10 * MINUTE_MS,
            covers: None,
            settle_ms: 0,
        }
    }
}

/// A time of day that recurs, in UTC. It may last past midnight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaintenanceWindow {
    /// The days on which it opens: the lowest bit is Monday.
    pub days: u8,
    /// When it opens, in minutes after midnight.
    pub opens_minute: u32,
    /// How many minutes it stays open, at most a day.
    pub minutes: u32,
}

impl MaintenanceWindow {
    /// The bits of all seven days.
    pub const EVERY_DAY: u8 = 0x7f;

    /// The current opening or else the next, with its end. `None` if it has no days.
    #[must_use]
    pub fn around(&self, now: WallTime) -> Option<(WallTime, WallTime)> {
        let today = now.0 / DAY_MS;
        // Day 0 was a Thursday.
        let days = (today.saturating_sub(1)..=today + 7)
            .filter(|day| self.days >> ((day + 3) % 7) & 1 == 1);
        days.map(|day| {
            let opens = day * DAY_MS + u64::from(self.opens_minute) * MINUTE_MS;
            let closes = opens + u64::from(self.minutes) * MINUTE_MS;
            (WallTime(opens), WallTime(closes))
        })
        .find(|(_, closes)| now < *closes)
    }
}

/// The result of the health command of a node's agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeHealth {
    /// The agent has no health command.
    #[default]
    Unchecked,
    /// It passes.
    Passing,
    /// It fails, with this output.
    Failing(String),
}

impl NodeHealth {
    /// How the report of a spare begins: a healthy database that its set does not need.
    pub const DATABASE_SPARE: &str = "the servers have given it no replica";
    /// The failure of a managed database that has been silent for a TTL.
    pub const DATABASE_SILENT: &str = "the database does not answer";
    /// How other failures begin if the database may still run, so that its agent waits for a TTL.
    pub const DATABASE_FAILS: &str = "the database fails: ";
    /// How the failure of a managed database begins whose process has ended.
    pub const DATABASE_STOPPED: &str = "the database has stopped: ";
}

/// How an order ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepOutcome {
    /// The step is done.
    Done,
    /// It failed, and may be tried again.
    Failed(String),
    /// It failed or its effect is unknown, and only an operator may have it tried again.
    NeedsOperator(String),
}

/// An agent's last report about an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StepReport {
    /// How it ended.
    pub outcome: StepOutcome,
    /// The end of the command's standard output.
    pub stdout: String,
    /// The end of its standard error.
    pub stderr: String,
}

impl From<StepOutcome> for StepReport {
    fn from(outcome: StepOutcome) -> Self {
        Self {
            outcome,
            stdout: String::new(),
            stderr: String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_lasts_past_midnight_and_then_waits_for_its_day() {
        // Saturday, 3 January 1970, from 23:00 to 01:00.
        let window = MaintenanceWindow {
            days: 1 << 5,
            opens_minute: 23 * 60,
            minutes: 120,
        };
        let hour = |hours: u64| WallTime(hours * 60 * MINUTE_MS);
        for now in [0, 71, 72] {
            assert_eq!(window.around(hour(now)), Some((hour(71), hour(73))));
        }
        assert_eq!(window.around(hour(73)), Some((hour(239), hour(241))));
    }
}
