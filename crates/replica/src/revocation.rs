//! Waits after revocations: the leader may end a revoked tenure or session a stretched TTL after
//! *this* replica applied the revocation (protocol, section 3).
//!
//! Every replica records when it applied the revocation, so that a new leader need not start the
//! wait again. That is safe: every answer to a keep-alive without the revocation was given before
//! this replica applied it. For a serving leader applies it first, its later answers include it,
//! and the rounds of a deposed leader fail.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_coord::{Event, State, TenureOf};
use quorate_types::{
    Cause, DriftBound, Phase, SessionId, SessionKey, TenureId, TenureNumber, Time,
};

/// What the wait is for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Revoked {
    /// A tenure in phase `Revoking`.
    Tenure(TenureId),
    /// A session whose keep-alives are refused.
    Session(SessionKey),
}

/// All waits of one replica.
///
/// # Invariants
/// - `by_due` has exactly the entries of `due_of` that are not in `proposed`.
#[derive(Debug)]
pub(crate) struct Revocations {
    drift: DriftBound,
    due_of: BTreeMap<Revoked, Time>,
    by_due: BTreeSet<(Time, Revoked)>,
    /// Ends that this leader has appended in its term but not yet applied.
    proposed: BTreeSet<Revoked>,
}

impl Revocations {
    /// Finds the revocations in a state loaded at `now`. Their waits start again, because it is
    /// unknown when they began.
    pub(crate) fn from_state(drift: DriftBound, state: &State, now: Time) -> Self {
        let mut revocations = Self {
            drift,
            due_of: BTreeMap::new(),
            by_due: BTreeSet::new(),
            proposed: BTreeSet::new(),
        };
        for session in state.sessions().iter().filter(|session| session.revoked) {
            revocations.begin(Revoked::Session(session.key), session.ttl_ms, now);
        }
        for group in state
            .groups()
            .iter()
            .filter(|group| group.phase == Phase::Revoking)
        {
            let tenure = group
                .tenure
                .as_ref()
                .expect("a group that is being revoked has a tenure");
            let key = group.key.tenure(tenure.number);
            revocations.begin(Revoked::Tenure(key), ttl_ms_of(state, tenure.holder), now);
        }
        revocations
    }

    fn begin(&mut self, what: Revoked, ttl_ms: u64, now: Time) {
        let due = now + self.drift.stretch(Duration::from_millis(ttl_ms));
        if let Some(before) = self.due_of.insert(what.clone(), due) {
            self.by_due.remove(&(before, what.clone()));
        }
        self.by_due.insert((due, what));
    }

    fn end(&mut self, what: &Revoked) {
        if let Some(due) = self.due_of.remove(what) {
            self.by_due.remove(&(due, what.clone()));
            self.proposed.remove(what);
        }
    }

    /// Handles an event that was applied at `now`. `state` is the state after it.
    pub(crate) fn on_event(&mut self, event: &Event, state: &State, now: Time) {
        match event {
            Event::SessionRevoked { session } => {
                let ttl_ms = state
                    .session(session.id)
                    .map_or(0, |session| session.ttl_ms);
                self.begin(Revoked::Session(*session), ttl_ms, now);
            }
            Event::SessionEnded { session, .. } => self.end(&Revoked::Session(*session)),
            Event::Transition {
                from,
                to,
                tenure,
                cause,
                ..
            } => {
                if *to == Phase::Revoking {
                    self.begin(
                        Revoked::Tenure(tenure.key.clone()),
                        ttl_ms_of(state, tenure.holder),
                        now,
                    );
                } else if *from == Phase::Revoking {
                    assert_ne!(*cause, Cause::Aborted, "a revocation is never called off");
                    self.end_revoking(tenure);
                }
            }
            _ => {}
        }
    }

    /// A transition out of `Revoking` names the tenure that ended, or the next one of the same
    /// group.
    fn end_revoking(&mut self, tenure: &TenureOf) {
        // A range, since the end of a node may end a hundred thousand waits at once.
        let first = Revoked::Tenure(TenureId {
            number: TenureNumber::ZERO,
            ..tenure.key.clone()
        });
        let last = Revoked::Tenure(tenure.key.clone());
        let ended: Vec<Revoked> = self
            .due_of
            .range(first..=last)
            .map(|(what, _)| what.clone())
            .collect();
        for what in ended {
            self.end(&what);
        }
    }

    /// Waits that are over, at most `max` of each kind.
    pub(crate) fn due(&self, now: Time, max: usize) -> (Vec<SessionKey>, Vec<TenureId>) {
        let mut sessions = Vec::new();
        let mut tenures = Vec::new();
        for (_, what) in self.by_due.iter().take_while(|(due, _)| *due <= now) {
            match what {
                Revoked::Session(session) if sessions.len() < max => sessions.push(*session),
                Revoked::Tenure(tenure) if tenures.len() < max => tenures.push(tenure.clone()),
                Revoked::Session(_) | Revoked::Tenure(_) => {}
            }
        }
        (sessions, tenures)
    }

    /// The end of this wait is appended in the leader's term.
    pub(crate) fn end_appended(&mut self, what: Revoked) {
        if let Some(due) = self.due_of.get(&what) {
            self.by_due.remove(&(*due, what.clone()));
            self.proposed.insert(what);
        }
    }

    /// Leadership was lost. Appended ends may never commit, so a later term must be able to append
    /// them again.
    pub(crate) fn forget_appended(&mut self) {
        for what in std::mem::take(&mut self.proposed) {
            let due = *self
                .due_of
                .get(&what)
                .expect("what is proposed is waited for");
            self.by_due.insert((due, what));
        }
    }

    pub(crate) fn next_due(&self) -> Option<Time> {
        self.by_due.first().map(|(due, _)| *due)
    }

    pub(crate) fn check_invariants(&self) {
        assert_eq!(
            self.by_due.len() + self.proposed.len(),
            self.due_of.len(),
            "waits and their order disagree"
        );
    }
}

fn ttl_ms_of(state: &State, holder: Option<SessionId>) -> u64 {
    // If the session is gone, the revoked tenure has already ended, so the value does not matter.
    holder
        .and_then(|holder| state.session(holder))
        .map_or(0, |session| session.ttl_ms)
}
