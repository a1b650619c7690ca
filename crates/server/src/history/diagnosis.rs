//! Tells from a server's evidence why a node lost its tenures, and when it stopped serving
//! (docs/internals/outages.md#causes). Times are Unix milliseconds.

use quorate_types::{Cause, NodeHealth, OutageCause};

/// Evidence this much older than the end of a tenure still explains it.
const RECENT_MS: u64 = 2_000;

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

/// A time in which a node's agent reported it as failing.
#[derive(Clone, Debug)]
pub(super) struct Trouble {
    pub(super) cause: OutageCause,
    pub(super) detail: String,
    pub(super) reported_ms: u64,
    pub(super) until_ms: Option<u64>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    pub(super) silence: Option<Silence>,
    pub(super) trouble: Option<Trouble>,
    /// Whether the servers had no quorum until just before.
    pub(super) follows_servers_outage: bool,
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
        })
    }

    /// A crash first shows as errors. A database that hung has hung, even if it is killed for that.
    pub(super) fn update(&mut self, later: Self) {
        if self.cause != OutageCause::DatabaseHung && later.cause != OutageCause::DatabaseHung {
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

fn outage(cause: OutageCause, began_ms: u64) -> Diagnosis {
    Diagnosis::Outage {
        cause,
        began_ms,
        detail: String::new(),
    }
}

impl Loss {
    /// The evidence of a stream, unless the session has gone on through another server since.
    pub(super) fn relevant(&self, silence: Option<Silence>) -> Option<Silence> {
        silence.filter(|silence| match *silence {
            Silence::Closed { at_ms } => {
                self.ending == Cause::Expired && at_ms + 2 * self.ttl_ms >= self.at_ms
            }
            Silence::Open { until_ms, .. } => until_ms + RECENT_MS >= self.at_ms,
        })
    }

    pub(super) fn diagnose(&self, evidence: Evidence) -> Diagnosis {
        let trouble = (evidence.trouble).filter(|trouble| {
            (trouble.until_ms).is_none_or(|until_ms| until_ms + RECENT_MS >= self.at_ms)
        });
        let silence = self.relevant(evidence.silence);
        match (self.ending, trouble) {
            (Cause::Expired, _) => self.of_silence(silence),
            (Cause::Ordered | Cause::SessionRevoked, _) => outage(OutageCause::Forced, self.at_ms),
            (Cause::Deposed, _) => outage(OutageCause::Deposed, self.at_ms),
            (Cause::Overdue, _) => outage(OutageCause::HandoverOverdue, self.at_ms),
            (Cause::Released | Cause::Closed, _) if self.was_draining => Diagnosis::Handover,
            (_, Some(trouble)) => self.of_trouble(trouble),
            (Cause::Failed, None) => outage(OutageCause::NodeUnhealthy, self.at_ms),
            _ if self.is_database => outage(OutageCause::AgentGaveUp, self.at_ms),
            _ if evidence.follows_servers_outage => Diagnosis::Aftermath,
            // `contend` gives a tenure up that a pause has nearly cost it.
            _ if silence.is_some() => self.of_silence(silence),
            _ => Diagnosis::Handover,
        }
    }

    fn of_silence(&self, silence: Option<Silence>) -> Diagnosis {
        let kept_at_ms = match silence {
            Some(Silence::Closed { at_ms }) => return outage(OutageCause::NodeCrashed, at_ms),
            Some(Silence::Open { kept_at_ms, .. }) => kept_at_ms,
            // Its server is gone too, so only the expiry dates its last keep-alive.
            None => self.at_ms.saturating_sub(self.ttl_ms),
        };
        // Any earlier time belongs to an outage of the servers.
        let earliest_ms = self.at_ms.saturating_sub(2 * self.ttl_ms);
        let began_ms = stopped_after(kept_at_ms, self.ttl_ms).max(earliest_ms);
        outage(OutageCause::NodeSilent, began_ms)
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
    fn found(loss: Loss, evidence: Evidence) -> Option<(OutageCause, u64)> {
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
        let expired = |evidence| found(loss(Cause::Expired), evidence);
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
    fn a_release_is_a_handover_unless_something_explains_it() {
        let released = loss(Cause::Released);
        assert_eq!(released.diagnose(Evidence::default()), Diagnosis::Handover);
        let pause = seen(Silence::Open {
            kept_at_ms: AT_MS - 2_900,
            until_ms: AT_MS,
        });
        assert_eq!(found(released, pause.clone()), Some((NodeSilent, 2_300)));
        let after_outage = Evidence {
            follows_servers_outage: true,
            ..pause
        };
        assert_eq!(released.diagnose(after_outage), Diagnosis::Aftermath);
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
            assert_eq!(found(released, reported(problem, ago_ms)), Some(expected));
        }
        let switch = Loss {
            was_draining: true,
            ..released
        };
        assert_eq!(found(switch, reported(&stopped, 0)), None);
    }
}
