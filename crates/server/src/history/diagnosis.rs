//! Infers why a node lost its tenures, and when it stopped serving
//! (docs/internals/outages.md#causes). Times are Unix milliseconds.

use quorate_types::{Cause, FencingToken, NodeHealth, Outage, OutageCause};

/// Evidence this much older than the end of a tenure still explains it.
const RECENT_MS: u64 = 2_000;
/// Errors this soon before the end of a database's process were part of its crash.
const CRASH_MS: u64 = 1_000;

/// How a node lost its tenures, as all servers see it in the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Loss {
    pub(super) at_ms: u64,
    pub(super) ending: Cause,
    /// Whether the tenures were being handed over.
    pub(super) was_draining: bool,
    pub(super) ttl_ms: u64,
    /// Whether an agent held them for its database.
    pub(super) is_database: bool,
}

/// What only the server with a session's stream has seen.
#[derive(Clone, Copy, Debug)]
pub(super) enum Silence {
    /// The connection closed while the session lived.
    Closed { at_ms: u64 },
    /// Keep-alives stopped on an open connection.
    Open { kept_at_ms: u64, until_ms: u64 },
}

/// A time in which a node was reported as failing.
#[derive(Clone, Debug)]
pub(super) struct Trouble {
    pub(super) cause: OutageCause,
    pub(super) detail: String,
    pub(super) reported_ms: u64,
    pub(super) until_ms: Option<u64>,
    /// The token under which the node led when it began.
    pub(super) token: Option<FencingToken>,
}

/// A leader's report about itself, as `contend` sends when its command has failed.
#[derive(Clone, Debug)]
pub(super) struct Crash {
    pub(super) at_ms: u64,
    pub(super) reason: String,
}

impl From<Crash> for Diagnosis {
    fn from(crash: Crash) -> Self {
        Self::Outage {
            cause: OutageCause::NodeCrashed,
            began_ms: crash.at_ms,
            detail: crash.reason,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    pub(super) silence: Option<Silence>,
    pub(super) trouble: Option<Trouble>,
    /// Whether this server had no quorum until just before.
    pub(super) follows_servers_outage: bool,
    /// The beginning and the end of the last outage of the servers.
    pub(super) servers_outage: Option<[u64; 2]>,
    /// When the last leading server that was lost fell silent.
    pub(super) leader_lost_ms: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Diagnosis {
    /// The leader left on purpose.
    Handover,
    /// The leader had stopped while the servers were down. That outage counts the time.
    Aftermath,
    Outage {
        cause: OutageCause,
        began_ms: u64,
        detail: String,
    },
}

impl From<&Outage> for Diagnosis {
    fn from(record: &Outage) -> Self {
        Self::Outage {
            cause: record.cause,
            began_ms: record.began_ms.0,
            detail: record.detail.clone(),
        }
    }
}

impl Trouble {
    /// `is_database`: such a node is also unhealthy while it merely lags, which stops no leader.
    pub(super) fn of(problem: &str, is_database: bool, at_ms: u64) -> Option<Self> {
        let prefixed = |prefix, cause| Some((cause, problem.strip_prefix(prefix)?));
        let (cause, detail) = prefixed(NodeHealth::DATABASE_SILENT, OutageCause::DatabaseHung)
            .or_else(|| prefixed(NodeHealth::DATABASE_STOPPED, OutageCause::DatabaseCrashed))
            .or_else(|| prefixed(NodeHealth::DATABASE_FAILS, OutageCause::DatabaseFailing))
            .or((!is_database).then_some((OutageCause::NodeUnhealthy, problem)))?;
        Some(Self {
            cause,
            detail: detail.to_owned(),
            reported_ms: at_ms,
            until_ms: None,
            token: None,
        })
    }

    /// A crash first shows as errors, for a moment. Otherwise the first report names the cause.
    pub(super) fn update(&mut self, later: Self) {
        if (self.cause, later.cause) == (OutageCause::DatabaseFailing, OutageCause::DatabaseCrashed)
            && later.reported_ms < self.reported_ms + CRASH_MS
        {
            (self.cause, self.detail) = (later.cause, later.detail);
        }
    }

    /// An agent reports a hang only after a TTL without an answer.
    pub(super) fn began_ms(&self, ttl_ms: u64) -> u64 {
        match self.cause {
            OutageCause::DatabaseHung => self.reported_ms.saturating_sub(ttl_ms),
            _ => self.reported_ms,
        }
    }
}

/// The likely moment at which a node stopped, somewhere between this keep-alive and the next. This
/// point keeps the outage's error within a fifth, even if the failover itself takes no time.
fn stopped_after(kept_at_ms: u64, ttl_ms: u64) -> u64 {
    kept_at_ms + (ttl_ms / 3).min(4_000) * 3 / 5
}

/// How long after the servers' return a session without keep-alives has expired, also on a busy
/// machine.
pub(super) fn expired_within_ms(ttl_ms: u64) -> u64 {
    ttl_ms + ttl_ms / 50 + RECENT_MS
}

fn outage(cause: OutageCause, began_ms: u64) -> Diagnosis {
    Diagnosis::Outage {
        cause,
        began_ms,
        detail: String::new(),
    }
}

impl Loss {
    /// The beginning of an outage of the servers that has hidden this loss until after its end.
    fn servers_down_since(&self, evidence: &Evidence) -> Option<u64> {
        let [began_ms, end_ms] = evidence.servers_outage?;
        let is_recent = end_ms + expired_within_ms(self.ttl_ms) >= self.at_ms;
        ((self.ending == Cause::Expired || self.is_database) && is_recent).then_some(began_ms)
    }

    /// The evidence of a stream, unless the session has gone on through another server since.
    pub(super) fn relevant(&self, evidence: &Evidence) -> Option<Silence> {
        let earliest_ms = self.earliest_ms(evidence);
        let has_expired = self.ending == Cause::Expired;
        evidence.silence.filter(|silence| match *silence {
            Silence::Closed { at_ms } => has_expired && at_ms >= earliest_ms,
            Silence::Open {
                kept_at_ms,
                until_ms,
            } => {
                let is_long = until_ms.saturating_sub(kept_at_ms) >= self.ttl_ms / 4 * 3;
                until_ms + RECENT_MS >= self.at_ms && (has_expired || is_long)
            }
        })
    }

    /// Since when the node can have been gone without losing its session.
    fn earliest_ms(&self, evidence: &Evidence) -> u64 {
        let noticed_ms = self.servers_down_since(evidence).unwrap_or(self.at_ms);
        noticed_ms.saturating_sub(2 * self.ttl_ms)
    }

    pub(super) fn diagnose(&self, evidence: &Evidence) -> Diagnosis {
        let trouble = (evidence.trouble.clone()).filter(|trouble| {
            (trouble.until_ms).is_none_or(|until_ms| until_ms + RECENT_MS >= self.at_ms)
        });
        let hidden_since = self
            .servers_down_since(evidence)
            .filter(|_| !self.was_draining);
        match (self.ending, trouble) {
            (Cause::Expired, _) => self.of_silence(evidence),
            (Cause::Ordered | Cause::SessionRevoked, _) => outage(OutageCause::Forced, self.at_ms),
            // No report of a database arrives while the servers are down.
            (_, Some(trouble)) if let Some(began_ms) = hidden_since => Diagnosis::Outage {
                cause: trouble.cause,
                began_ms,
                detail: "at most: it happened while the servers were down".to_owned(),
            },
            (_, None) if let Some(began_ms) = hidden_since => {
                outage(OutageCause::NodeSilent, began_ms)
            }
            // Agents report a primary after a TTL without its writes.
            (Cause::Deposed, _) if self.is_database => {
                outage(OutageCause::Deposed, self.at_ms.saturating_sub(self.ttl_ms))
            }
            (Cause::Deposed, _) => outage(OutageCause::Deposed, self.at_ms),
            (Cause::Overdue, _) => outage(OutageCause::HandoverOverdue, self.at_ms),
            (Cause::Released | Cause::Closed, _) if self.was_draining => Diagnosis::Handover,
            (_, Some(trouble)) => self.of_trouble(trouble),
            (Cause::Failed, None) => outage(OutageCause::NodeUnhealthy, self.at_ms),
            _ if self.is_database => outage(OutageCause::AgentGaveUp, self.at_ms),
            _ if evidence.follows_servers_outage => Diagnosis::Aftermath,
            // `contend` gives a tenure up that a pause has nearly cost it.
            _ if self.relevant(evidence).is_some() => self.of_silence(evidence),
            _ => Diagnosis::Handover,
        }
    }

    /// For a database that has served without its agent until `at_ms`, when its replicas began to
    /// answer the poll.
    pub(super) fn after_serving_on(&self, is_agent_back: bool) -> Diagnosis {
        match is_agent_back {
            true => Diagnosis::Outage {
                cause: OutageCause::AgentGaveUp,
                began_ms: self.at_ms,
                detail: "the database had served on without it".to_owned(),
            },
            // The replicas have waited for a TTL after its last write.
            false => outage(
                OutageCause::NodeSilent,
                self.at_ms.saturating_sub(self.ttl_ms),
            ),
        }
    }

    fn of_silence(&self, evidence: &Evidence) -> Diagnosis {
        let began_ms = match (self.relevant(evidence), self.servers_down_since(evidence)) {
            (Some(Silence::Closed { at_ms }), _) => return outage(OutageCause::NodeCrashed, at_ms),
            (Some(Silence::Open { kept_at_ms, .. }), _) => stopped_after(kept_at_ms, self.ttl_ms),
            // It has not come back with the servers, as after a power cut.
            (None, Some(began_ms)) => began_ms,
            // Its server is gone too, so only the expiry dates its last keep-alive.
            (None, None) => {
                let by_ttl = stopped_after(self.at_ms.saturating_sub(self.ttl_ms), self.ttl_ms);
                // If that server led, its successor began to count the TTL anew.
                let with_leader = evidence
                    .leader_lost_ms
                    .filter(|at_ms| at_ms + self.ttl_ms + RECENT_MS >= self.at_ms);
                by_ttl.min(with_leader.unwrap_or(u64::MAX))
            }
        };
        outage(
            OutageCause::NodeSilent,
            began_ms.max(self.earliest_ms(evidence)),
        )
    }

    fn of_trouble(&self, trouble: Trouble) -> Diagnosis {
        let mut began_ms = trouble.began_ms(self.ttl_ms).min(self.at_ms);
        // An agent that does not give up at once waits for a TTL from the last good answer.
        if self.is_database && began_ms + self.ttl_ms / 8 < self.at_ms {
            began_ms = began_ms.min(self.at_ms.saturating_sub(self.ttl_ms));
        }
        Diagnosis::Outage {
            cause: trouble.cause,
            began_ms,
            detail: trouble.detail,
        }
    }
}

#[cfg(test)]
mod tests {
    use OutageCause::*;

    use super::*;

    const AT_MS: u64 = 100_000;

    fn loss(ending: Cause) -> Loss {
        Loss {
            at_ms: AT_MS,
            ending,
            was_draining: false,
            ttl_ms: 3_000,
            is_database: false,
        }
    }

    /// The cause, and for how long the node had not served.
    fn found(loss: Loss, evidence: &Evidence) -> Option<(OutageCause, u64)> {
        match loss.diagnose(evidence) {
            Diagnosis::Outage {
                cause, began_ms, ..
            } => Some((cause, AT_MS - began_ms)),
            Diagnosis::Handover | Diagnosis::Aftermath => None,
        }
    }

    fn seen(silence: Silence) -> Evidence {
        Evidence {
            silence: Some(silence),
            ..Evidence::default()
        }
    }

    fn reported(problem: &str, ago_ms: u64) -> Evidence {
        Evidence {
            trouble: Trouble::of(problem, true, AT_MS - ago_ms),
            ..Evidence::default()
        }
    }

    #[test]
    fn an_expiry_is_a_crash_only_if_the_connection_had_just_closed() {
        let expired = |evidence| found(loss(Cause::Expired), &evidence);
        let closed = |ago_ms| {
            seen(Silence::Closed {
                at_ms: AT_MS - ago_ms,
            })
        };
        assert_eq!(expired(closed(2_100)), Some((NodeCrashed, 2_100)));
        assert_eq!(expired(closed(60_000)), Some((NodeSilent, 2_400)));
        assert_eq!(expired(Evidence::default()), Some((NodeSilent, 2_400)));
    }

    #[test]
    fn a_node_that_does_not_return_with_the_servers_has_been_gone_since_their_outage() {
        let after = |ago_ms: u64| Evidence {
            servers_outage: Some([AT_MS - ago_ms - 9_000, AT_MS - ago_ms]),
            ..Evidence::default()
        };
        let expired = |evidence| found(loss(Cause::Expired), &evidence);
        assert_eq!(expired(after(3_000)), Some((NodeSilent, 12_000)));
        assert_eq!(expired(after(4_500)), Some((NodeSilent, 13_500)));
        assert_eq!(expired(after(6_000)), Some((NodeSilent, 2_400)));
        for ending in [Cause::Closed, Cause::Deposed, Cause::Failed] {
            let of_database = Loss {
                is_database: true,
                ..loss(ending)
            };
            assert_eq!(found(of_database, &after(500)), Some((NodeSilent, 9_500)));
        }
    }

    #[test]
    fn a_node_that_is_lost_with_the_leading_server_has_been_gone_as_long() {
        let lost = |ago_ms| Evidence {
            leader_lost_ms: Some(AT_MS - ago_ms),
            ..Evidence::default()
        };
        let expired = |evidence| found(loss(Cause::Expired), &evidence);
        assert_eq!(expired(lost(3_500)), Some((NodeSilent, 3_500)));
        assert_eq!(expired(lost(60_000)), Some((NodeSilent, 2_400)));
    }

    #[test]
    fn a_release_is_a_handover_unless_something_explains_it() {
        let released = loss(Cause::Released);
        assert_eq!(released.diagnose(&Evidence::default()), Diagnosis::Handover);
        let orderly_end = seen(Silence::Open {
            kept_at_ms: AT_MS - 900,
            until_ms: AT_MS,
        });
        assert_eq!(found(loss(Cause::Closed), &orderly_end), None);
        let pause = seen(Silence::Open {
            kept_at_ms: AT_MS - 2_900,
            until_ms: AT_MS,
        });
        assert_eq!(found(released, &pause), Some((NodeSilent, 2_300)));
        let after_outage = Evidence {
            follows_servers_outage: true,
            ..pause
        };
        assert_eq!(released.diagnose(&after_outage), Diagnosis::Aftermath);
    }

    #[test]
    fn a_database_is_down_from_before_its_agent_gives_up() {
        let released = Loss {
            is_database: true,
            ..loss(Cause::Released)
        };
        let stopped = format!("{}gone", NodeHealth::DATABASE_STOPPED);
        let fails = format!("{}full", NodeHealth::DATABASE_FAILS);
        for (problem, ago_ms, expected) in [
            (stopped.as_str(), 5, (DatabaseCrashed, 5)),
            (NodeHealth::DATABASE_SILENT, 0, (DatabaseHung, 3_000)),
            (NodeHealth::DATABASE_SILENT, 9_000, (DatabaseHung, 12_000)),
            (&fails, 1_000, (DatabaseFailing, 3_000)),
            ("it lags", 1_000, (AgentGaveUp, 0)),
        ] {
            assert_eq!(found(released, &reported(problem, ago_ms)), Some(expected));
        }
        let switch = Loss {
            was_draining: true,
            ..released
        };
        assert_eq!(found(switch, &reported(&stopped, 0)), None);
    }
}
