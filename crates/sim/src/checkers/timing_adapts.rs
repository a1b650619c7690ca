//! Timeouts follow the leader's measurements (protocol, section 1): they fall slowly and only after
//! enough answers, measurements survive a change of leader, and voters use the leader's timing.
//! Safety does not depend on this, but false and slow elections do.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_consensus::{Configuration, Pace};
use quorate_types::ReplicaId;

use super::{Verdict, Violation};
use crate::clock::Moment;
use crate::reference::Quorum;

/// The minimum time between reductions of a timeout.
const LOWER_EVERY: Duration = Duration::from_millis(500);
/// How many probes a voter must have answered before its timeout falls.
const SAMPLES_MIN: u32 = 16;
/// How long a change may take to reach all voters in the calm.
const TOLD_WITHIN: Duration = Duration::from_secs(4);

/// The last known timing of a server.
#[derive(Debug)]
struct Seen {
    pace: Pace,
    /// Whether it led at the last check.
    led: bool,
    lowered_at: Option<Moment>,
}

/// All servers' timing.
#[derive(Debug, Default)]
pub struct Timing {
    seen: BTreeMap<usize, Seen>,
    /// The newest version of a leader's timing, and when it was first seen in the calm.
    newest: Option<(u64, Moment)>,
    /// How many changes were checked.
    pub checked: u64,
    /// How often a voter was found to use the leader's timing.
    pub followed: u64,
    /// Answers to heartbeats that asked for longer timeouts.
    pub asked: u64,
}

impl Timing {
    /// A server restarted, and has forgotten its timing.
    pub fn on_boot(&mut self, server: usize) {
        self.seen.remove(&server);
    }

    /// A server has stepped. `leads` is its id if it leads.
    ///
    /// # Errors
    /// If it changed the timing against the rules.
    pub fn on_step(
        &mut self,
        now: Moment,
        server: usize,
        leads: Option<ReplicaId>,
        pace: &Pace,
        heartbeat_max: Duration,
    ) -> Verdict {
        let seen = self.seen.entry(server).or_insert_with(|| Seen {
            pace: pace.clone(),
            led: leads.is_some(),
            lowered_at: None,
        });
        let led = std::mem::replace(&mut seen.led, leads.is_some());
        // Two leaders may use the same version number.
        if seen.pace == *pace {
            return Ok(());
        }
        let before = std::mem::replace(&mut seen.pace, pace.clone());
        let Some(own) = leads.filter(|_| led) else {
            seen.lowered_at = None;
            return Ok(());
        };
        self.checked += 1;
        let fail = |what: String| violated(format!("server {}: {what}", server + 1));
        let mut falls = false;
        for (id, voter) in pace.voters.iter().filter(|(id, _)| **id != own) {
            let Some(had) = before.voters.get(id) else {
                continue;
            };
            if voter.estimate.samples < had.estimate.samples {
                return fail(format!(
                    "what was measured of {id} is forgotten: {had:?} became {voter:?}"
                ));
            }
            if voter.election_timeout >= had.election_timeout {
                continue;
            }
            falls = true;
            if voter.estimate.samples < SAMPLES_MIN {
                return fail(format!(
                    "the timeout of {id} falls after few answers: {had:?} became {voter:?}"
                ));
            }
            // Rounding may take off a nanosecond.
            if voter.election_timeout + Duration::from_nanos(1) < had.election_timeout * 3 / 4 {
                return fail(format!(
                    "the timeout of {id} falls by more than a quarter: {had:?} became {voter:?}"
                ));
            }
        }
        if let Some(what) = beats_too_often(pace, heartbeat_max) {
            return fail(what);
        }
        if falls {
            // Allows for the drift of clocks.
            let least = LOWER_EVERY * 98 / 100;
            if let Some(at) = seen.lowered_at.replace(now)
                && now.since(at) < least
            {
                return fail(format!(
                    "timeouts fell at {at:?} and again at {now:?}: {before:?} became {pace:?}"
                ));
            }
        }
        Ok(())
    }

    /// In the calm: `newest` is the leader's version of the timing, `voters` holds theirs.
    ///
    /// # Errors
    /// If a voter uses an older version than it should know.
    pub fn on_calm(&mut self, now: Moment, newest: u64, voters: &[(usize, u64)]) -> Verdict {
        let since = match self.newest {
            Some((version, since)) if version == newest => since,
            _ => now,
        };
        self.newest = Some((newest, since));
        if now.since(since) < TOLD_WITHIN {
            return Ok(());
        }
        for (server, version) in voters {
            self.followed += 1;
            if *version != newest {
                return violated(format!(
                    "server {} uses version {version} of the timing, and {newest} is in force since {since:?}",
                    server + 1
                ));
            }
        }
        Ok(())
    }

    /// Checks the longest answer of a commit quorum, which a leader passes to the next one.
    ///
    /// # Errors
    /// If it is shorter than any answer can be.
    pub fn on_settled(
        &mut self,
        leader: ReplicaId,
        pace: &Pace,
        current: &Configuration,
        round_trip: Duration,
    ) -> Verdict {
        let measured = |id| {
            pace.voters
                .get(&id)
                .is_some_and(|of| of.estimate.samples > 0)
        };
        let has_measured = Quorum::Commit.is_met(current, |id| id == leader || measured(id))
            && !Quorum::Commit.is_met(current, |id| id == leader);
        let own = pace.voters.get(&leader);
        match own.map(|voter| voter.estimate.peak) {
            Some(peak) if has_measured && peak < round_trip => violated(format!(
                "the longest answer of a quorum took {peak:?} by {pace:?}, and none takes less than {round_trip:?}"
            )),
            _ => Ok(()),
        }
    }
}

/// Checks that the shortest timeout does not contain too many heartbeats. There may be slightly
/// more than needed for all to be lost once in a million times.
fn beats_too_often(pace: &Pace, heartbeat_max: Duration) -> Option<String> {
    if pace.heartbeat_interval >= heartbeat_max {
        return None;
    }
    let voters = pace.voters.values();
    let shortest = voters.clone().map(|voter| voter.election_timeout).min()?;
    let estimates = voters.map(|voter| voter.estimate);
    let loss = estimates.clone().map(|of| of.loss_ppm).max()?;
    // The last heartbeat still has to arrive.
    let travels = estimates.map(|of| of.mean + 4 * of.deviation).max()?;
    let needed = match loss {
        0 => 1.0,
        ppm => (1e-6_f64.ln() / (f64::from(ppm) / 1e6).ln()).ceil(),
    };
    let beats =
        shortest.saturating_sub(travels).as_secs_f64() / pace.heartbeat_interval.as_secs_f64();
    (beats > (needed * 1.5).max(5.0) + 1.0)
        .then(|| format!("{beats} heartbeats in a timeout, and {needed} are enough: {pace:?}"))
}

fn violated(what: String) -> Verdict {
    Err(Violation {
        checker: "timing_adapts",
        guarantee: "7: a lost leader is replaced as fast as the network allows, and a healthy one is not",
        what,
    })
}

#[cfg(test)]
mod tests {
    use quorate_consensus::{Estimate, VoterPace};

    use super::*;

    fn pace(version: u64, timeout_ms: u64, samples: u32) -> Pace {
        let voter = VoterPace {
            election_timeout: Duration::from_millis(timeout_ms),
            estimate: Estimate {
                samples,
                ..Estimate::default()
            },
        };
        Pace {
            version,
            voters: [(ReplicaId(2), voter)].into(),
            ..Pace::default()
        }
    }

    fn follow(paces: &[(u64, Pace)]) -> Verdict {
        let mut timing = Timing::default();
        paces.iter().try_for_each(|(ms, pace)| {
            let now = Moment::default() + Duration::from_millis(*ms);
            timing.on_step(now, 0, Some(ReplicaId(1)), pace, Duration::ZERO)
        })
    }

    #[test]
    fn timeouts_that_fall_too_fast_or_on_few_answers_are_reported() {
        let first = (0, pace(1, 400, 20));
        assert!(
            follow(&[
                first.clone(),
                (0, pace(2, 300, 21)),
                (500, pace(3, 225, 22))
            ])
            .is_ok()
        );
        assert!(
            follow(&[
                first.clone(),
                (0, pace(2, 300, 21)),
                (400, pace(3, 225, 22))
            ])
            .is_err()
        );
        assert!(follow(&[first.clone(), (0, pace(2, 299, 21))]).is_err());
        assert!(follow(&[(0, pace(1, 400, 3)), (0, pace(2, 300, 4))]).is_err());
        assert!(follow(&[first, (0, pace(2, 400, 0))]).is_err(), "forgotten");
    }

    #[test]
    fn who_does_not_follow_for_long_is_reported() {
        let mut timing = Timing::default();
        let mut at = |ms, version| {
            let now = Moment::default() + Duration::from_millis(ms);
            timing.on_calm(now, 7, &[(0, version)])
        };
        assert!(at(0, 6).is_ok());
        assert!(at(3_900, 6).is_ok());
        assert!(at(4_000, 7).is_ok());
        assert!(at(4_000, 6).is_err());
    }
}
