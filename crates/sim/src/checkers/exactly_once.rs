//! A request that is retried under its key takes effect once, across leader changes, restarts and
//! snapshots. The key is a session and sequence number, or a request id (protocol, section 7).
//!
//! A request may be in the log more than once. Its outcome must be the same each time, and only the
//! first one may have an effect.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::{Envelope, Event, Outcome, Rejection, RequestKey};
use quorate_replica::AppliedEntry;
use quorate_types::{LogIndex, TraceId};

use super::{Verdict, Violation};

/// Where each request took effect, by trace id, which is derived from the request's key.
#[derive(Debug, Default)]
pub struct Once {
    seen: BTreeSet<RequestKey>,
    effects: BTreeMap<TraceId, LogIndex>,
    outcomes: BTreeMap<RequestKey, (LogIndex, Outcome)>,
    /// Repeated requests of sessions in the log.
    pub session_repeats: u64,
    /// Repeated requests of other callers in the log.
    pub caller_repeats: u64,
}

impl Once {
    /// Notes a committed request. Returns whether it is in the log for the first time.
    pub fn note_request(&mut self, request: RequestKey) -> bool {
        is_unkeyed(&request) || self.seen.insert(request)
    }

    /// Checks an entry when a server first applies it. `outcome` is that on the whole log.
    ///
    /// # Errors
    /// If its request already took effect elsewhere, or had another outcome.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        envelope: &Envelope,
        outcome: &Outcome,
    ) -> Verdict {
        if let Some((before, first)) = self.outcomes.get(&envelope.request) {
            let (before, first) = (*before, first.clone());
            return self.on_repeated(entry, envelope, (before, &first), outcome);
        }
        if !is_unkeyed(&envelope.request) && !is_passing(outcome) {
            self.outcomes
                .insert(envelope.request, (entry.index, outcome.clone()));
        }
        self.on_effect(entry)
    }

    fn on_repeated(
        &mut self,
        entry: &AppliedEntry,
        envelope: &Envelope,
        (before, first): (LogIndex, &Outcome),
        outcome: &Outcome,
    ) -> Verdict {
        let stale = match envelope.request {
            RequestKey::Session { .. } => {
                self.session_repeats += 1;
                // A retry after the session has moved on or ended is refused.
                matches!(
                    outcome,
                    Err(Rejection::RequestOutOfOrder { .. } | Rejection::UnknownSession { .. })
                )
            }
            RequestKey::Caller(_) | RequestKey::Internal | RequestKey::Unkeyed => {
                self.caller_repeats += 1;
                false
            }
        };
        if !stale && first != outcome {
            return Err(violation(format!(
                "request {:?} had the outcome {first:?} at index {before}, but {outcome:?} at {}",
                envelope.request, entry.index
            )));
        }
        self.on_effect(entry)
    }

    fn on_effect(&mut self, entry: &AppliedEntry) -> Verdict {
        // Only callers' commands have these effects, not deadlines that fire in the same apply.
        let has_effect = entry.events.iter().any(|event| {
            matches!(
                event,
                Event::SessionOpened { .. }
                    | Event::GroupCreated { .. }
                    | Event::GroupUpdated { .. }
                    | Event::SessionRevoked { .. }
            )
        });
        if !has_effect || entry.trace == TraceId::default() {
            return Ok(());
        }
        match self.effects.insert(entry.trace, entry.index) {
            None => Ok(()),
            Some(before) => Err(violation(format!(
                "request {:?} had its effect at index {before} and again at {}",
                entry.trace, entry.index
            ))),
        }
    }

    /// How many effects were checked.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.effects.len() as u64
    }
}

/// Whether the request has no key, and so is never retried.
fn is_unkeyed(request: &RequestKey) -> bool {
    matches!(request, RequestKey::Internal | RequestKey::Unkeyed)
}

/// Whether a retry may have another outcome, because the request was not remembered.
fn is_passing(outcome: &Outcome) -> bool {
    matches!(
        outcome,
        Err(Rejection::DedupWindowFull { .. }
            | Rejection::RequestOutOfOrder { .. }
            | Rejection::UnknownSession { .. })
    )
}

fn violation(what: String) -> Violation {
    Violation {
        checker: "exactly_once",
        guarantee: "retries: deduplicated by session and sequence, or by request id (protocol, section 7)",
        what,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_coord::{Command, Reply};
    use quorate_types::SessionKey;
    use quorate_types::{
        ClusterTime, ContractVersion, Principal, RequestId, Revision, SessionId, Term, WallTime,
    };

    fn entry(index: u64, effect: bool) -> AppliedEntry {
        let opened = Event::SessionOpened {
            session: session(index),
            ttl_ms: 100,
        };
        AppliedEntry {
            index: LogIndex(index),
            term: Term(1),
            revision: Revision(index),
            cluster_time: ClusterTime(0),
            trace: TraceId(7),
            events: effect.then_some(opened).into_iter().collect(),
        }
    }

    fn session(id: u64) -> SessionKey {
        SessionKey {
            id: SessionId(id),
            created: Revision(id),
        }
    }

    fn asked(request: RequestKey) -> Envelope {
        Envelope {
            principal: Principal::new("t").unwrap(),
            request,
            trace: TraceId(7),
            wall: WallTime(0),
            cluster_time: ClusterTime(0),
            contract: ContractVersion(1),
            command: Command::Advance,
        }
    }

    fn done(revision: u64) -> Outcome {
        Ok(Reply::Done {
            revision: Revision(revision),
        })
    }

    #[test]
    fn a_second_effect_of_one_request_is_reported() {
        let asked = asked(RequestKey::Caller(RequestId(1)));
        let mut once = Once::default();
        assert!(once.on_committed(&entry(1, true), &asked, &done(1)).is_ok());
        assert!(
            once.on_committed(&entry(2, false), &asked, &done(1))
                .is_ok()
        );
        assert_eq!(once.caller_repeats, 1);
        assert!(
            once.on_committed(&entry(3, true), &asked, &done(1))
                .is_err()
        );
    }

    #[test]
    fn a_repetition_that_comes_to_something_else_is_reported() {
        let key = RequestKey::Session {
            session: session(1),
            seq: 4,
        };
        let mut once = Once::default();
        assert!(
            once.on_committed(&entry(1, false), &asked(key), &done(1))
                .is_ok()
        );
        assert!(
            once.on_committed(&entry(2, false), &asked(key), &done(2))
                .is_err()
        );
        let late = Err(Rejection::RequestOutOfOrder {
            session: SessionId(1),
            seq: 4,
            expected: 6,
        });
        assert!(
            once.on_committed(&entry(3, false), &asked(key), &late)
                .is_ok()
        );
        assert_eq!(once.session_repeats, 2);
    }
}
