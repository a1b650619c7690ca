//! The running COMMANDs, each behind its own guard.

use std::collections::BTreeMap;

use anyhow::Context as _;
use quorate_agent::guard::{self, End, Line, Margins};
use quorate_agent::process::ProcessError;
use quorate_client::{GroupName, Leadership, TenureId};
use tokio::task::JoinSet;

use crate::clock;

/// Why COMMAND ended. Of the reasons to stop it, the worst is last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Ended {
    /// It exited by itself.
    ByItself(u8),
    /// It was stopped for a handover.
    Handover,
    /// It was stopped because its tenure was revoked.
    Revoked,
    /// It was stopped because its lease was not confirmed in time, or the leadership was lost.
    LeaseRanOut,
}

struct Run {
    leadership: Leadership,
    line: Line,
    /// Why it was asked to stop.
    asked: Option<Ended>,
}

/// All running COMMANDs.
///
/// # Invariants
/// - At most one runs for each group, and only one is ever started for each tenure.
/// - `ends` has one task for each entry of `runs`.
pub(super) struct Runs {
    command: Vec<String>,
    margins: Margins,
    runs: BTreeMap<GroupName, Run>,
    /// The last tenure of each group for which COMMAND was started.
    served: BTreeMap<GroupName, TenureId>,
    /// Leaderships whose COMMAND cannot start yet: the lease is about to end, or the COMMAND of an
    /// earlier tenure still runs.
    waiting: BTreeMap<GroupName, Leadership>,
    ends: JoinSet<(GroupName, Result<End, ProcessError>)>,
}

impl Runs {
    pub(super) fn new(command: &[String], margins: Margins) -> Self {
        Self {
            command: command.to_vec(),
            margins,
            runs: BTreeMap::new(),
            served: BTreeMap::new(),
            waiting: BTreeMap::new(),
            ends: JoinSet::new(),
        }
    }

    /// Starts COMMAND for a leadership as soon as possible, unless its tenure had one.
    pub(super) fn start(&mut self, leadership: &Leadership) -> anyhow::Result<()> {
        let group = leadership.group();
        let Some(until) = leadership.valid_until() else {
            return Ok(());
        };
        if self.served.get(group) == Some(leadership.tenure()) {
            return Ok(());
        }
        let (term_at, kill_at) = self.margins.deadlines(until);
        if self.runs.contains_key(group) || clock::now() >= term_at {
            // No event reports when it can start, so `extend` tries again.
            self.waiting.insert(group.clone(), leadership.clone());
            return Ok(());
        }
        let environment = [
            ("QUORATE_GROUP", group.to_string()),
            ("QUORATE_TENURE", leadership.tenure().number.to_string()),
            (
                "QUORATE_FENCING_TOKEN",
                leadership.fencing_token().to_string(),
            ),
        ];
        let (line, mut guarded) = guard::start(&self.command, term_at, kill_at, environment)?;
        self.served
            .insert(group.clone(), leadership.tenure().clone());
        self.runs.insert(
            group.clone(),
            Run {
                leadership: leadership.clone(),
                line,
                asked: None,
            },
        );
        let group = group.clone();
        self.ends.spawn(async move { (group, guarded.end().await) });
        Ok(())
    }

    /// Asks COMMAND to stop; false if none runs for this tenure.
    pub(super) fn stop(&mut self, tenure: &TenureId, why: Ended) -> bool {
        self.waiting
            .retain(|_, leadership| leadership.tenure() != tenure);
        match self.runs.get_mut(&tenure.group) {
            Some(run) if run.leadership.tenure() == tenure => {
                // Keep the worst reason.
                run.asked = run.asked.max(Some(why));
                run.line.stop();
                true
            }
            _ => false,
        }
    }

    /// Sends every guard its new deadlines, and starts COMMANDs that could not start before.
    pub(super) fn extend(&mut self) -> anyhow::Result<()> {
        for (_, leadership) in std::mem::take(&mut self.waiting) {
            self.start(&leadership)?;
        }
        for run in self.runs.values_mut() {
            if let Some(until) = run.leadership.valid_until() {
                let (term_at, kill_at) = self.margins.deadlines(until);
                run.line.extend(term_at, kill_at);
            }
        }
        Ok(())
    }

    /// Waits until a COMMAND has ended. Pending while none runs.
    pub(super) async fn next_end(&mut self) -> anyhow::Result<(Leadership, Ended)> {
        let Some(joined) = self.ends.join_next().await else {
            return std::future::pending().await;
        };
        let (group, end) = joined.context("wait for the guard of COMMAND")?;
        let run = self
            .runs
            .remove(&group)
            .expect("a run for each task that waits");
        let ended = match end? {
            End::ByItself(code) => Ended::ByItself(code),
            // The guard also stops COMMAND unasked, at the deadline.
            End::Stopped => run.asked.unwrap_or(Ended::LeaseRanOut),
        };
        Ok((run.leadership, ended))
    }

    /// Stops all COMMANDs and waits for them; the guards make sure that this ends before their
    /// leases do. Returns the exit codes of those that had exited by themselves.
    pub(super) async fn stop_all(&mut self) -> Vec<(GroupName, u8)> {
        self.waiting.clear();
        for run in self.runs.values_mut() {
            run.line.stop();
        }
        let mut done = Vec::new();
        while !self.ends.is_empty() {
            match self.next_end().await {
                Ok((leadership, Ended::ByItself(code))) => {
                    done.push((leadership.group().clone(), code));
                }
                Ok(_) => {}
                Err(error) => crate::output::note(format!("note: {error:#}")),
            }
        }
        done
    }
}
