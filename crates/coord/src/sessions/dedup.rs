//! The outcomes of recent requests, so that retries take effect once (protocol, section 7).

use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{ClusterTime, RequestId, SessionId};
use serde::{Deserialize, Serialize};

use crate::command::RequestKey;
use crate::level::Now;
use crate::reply::{Outcome, Rejection, Reply};
use crate::sessions::SessionStore;
use crate::snapshot::ensure;

/// How long a request without a session is remembered, in milliseconds of cluster time.
pub const DEDUP_WINDOW_MS: u64 = 600_000;
/// Most such requests remembered. A reply that lists refusals counts each of them.
pub const DEDUP_ENTRIES_MAX: usize = 100_000;
/// Entries younger than this, in milliseconds, are never evicted: new requests are refused instead.
pub const DEDUP_KEPT_MS_MIN: u64 = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Remembered {
    serial: u64,
    at: ClusterTime,
    outcome: Arc<Outcome>,
}

impl Remembered {
    fn cost(&self) -> usize {
        match &*self.outcome {
            Ok(Reply::Partly { refused, .. }) => 1 + refused.len(),
            _ => 1,
        }
    }
}

/// Recent requests without a session.
///
/// # Invariants
/// - `by_age` lists the entries by serial, which rises with time; `cost` is their sum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Dedup {
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    entries: OrdMap<RequestId, Remembered>,
    serial_last: u64,
    #[serde(skip)]
    by_age: OrdMap<u64, RequestId>,
    #[serde(skip)]
    cost: usize,
}

impl Dedup {
    pub(crate) fn outcome(&self, id: RequestId) -> Option<&Outcome> {
        self.entries.get(&id).map(|entry| entry.outcome.as_ref())
    }

    pub(crate) fn rebuild(&mut self) {
        let entries = self.entries.iter();
        self.by_age = entries.map(|(id, entry)| (entry.serial, *id)).collect();
        self.cost = self.entries.values().map(Remembered::cost).sum();
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        let (last, requests, serials) = (self.serial_last, self.entries.len(), self.by_age.len());
        for (id, Remembered { serial, .. }) in &self.entries {
            ensure(*serial <= last, || {
                format!("request {id} has serial {serial}, the last is {last}")
            })?;
        }
        ensure(serials == requests, || {
            format!("{requests} requests have {serials} serials")
        })
    }

    fn drop_oldest(&mut self) {
        let Some(&(serial, id)) = self.by_age.get_min() else {
            return;
        };
        self.by_age.remove(&serial);
        let entry = self.entries.remove(&id);
        self.cost -= entry.expect("an entry listed by age exists").cost();
    }

    /// The age of the oldest entry.
    fn oldest_ms(&self, now: ClusterTime) -> Option<u64> {
        let (_, id) = self.by_age.get_min()?;
        Some(now.ms_since(self.entries.get(id)?.at))
    }

    fn forget_old(&mut self, now: ClusterTime) {
        while self.oldest_ms(now).is_some_and(|ms| ms >= DEDUP_WINDOW_MS) {
            self.drop_oldest();
        }
    }

    /// Makes room for one more entry, if the limits allow it.
    fn make_room(&mut self, now: ClusterTime) -> Result<(), Rejection> {
        self.forget_old(now);
        while self.cost >= DEDUP_ENTRIES_MAX {
            if self.oldest_ms(now).is_some_and(|ms| ms < DEDUP_KEPT_MS_MIN) {
                return Err(Rejection::DedupWindowFull {
                    count: self.entries.len() as u64,
                });
            }
            self.drop_oldest();
        }
        Ok(())
    }

    fn remember(&mut self, now: ClusterTime, id: RequestId, outcome: &Outcome) {
        self.serial_last += 1;
        let entry = Remembered {
            serial: self.serial_last,
            at: now,
            outcome: Arc::new(outcome.clone()),
        };
        self.cost += entry.cost();
        self.by_age.insert(entry.serial, id);
        let before = self.entries.insert(id, entry);
        assert!(
            before.is_none(),
            "request {id} was remembered already and yet applied again"
        );
    }
}

impl SessionStore {
    /// The remembered outcome of a request without a session.
    #[must_use]
    pub fn request_outcome(&self, id: RequestId) -> Option<&Outcome> {
        self.dedup.outcome(id)
    }

    /// Whether a request that was applied up to `age_ms` ago may have been forgotten.
    #[must_use]
    pub fn may_have_forgotten_request(&self, now: Now, age_ms: u64) -> bool {
        let dedup = &self.dedup;
        // Evicting one reply with many refusals can free two thirds of the table.
        let is_crowded = dedup.cost >= DEDUP_ENTRIES_MAX / 4;
        let kept_ms = match dedup.oldest_ms(now.time) {
            Some(oldest_ms) if is_crowded => oldest_ms,
            _ => DEDUP_WINDOW_MS,
        };
        age_ms >= kept_ms.max(DEDUP_KEPT_MS_MIN)
    }

    /// How many requests without a session have ever been remembered.
    #[must_use]
    pub fn requests_applied(&self) -> u64 {
        self.dedup.serial_last
    }

    /// Whether the id of any request after the first `count` has been evicted, or may be soon.
    /// The margin covers the time from proposing a command to applying it.
    #[must_use]
    pub fn may_forget_requests_after(&self, now: Now, count: u64) -> bool {
        let dedup = &self.dedup;
        count < dedup.serial_last
            && dedup.by_age.get(&(count + 1)).is_none_or(|id| {
                let age_ms = now.time.ms_since(dedup.entries[id].at);
                self.may_have_forgotten_request(now, age_ms + DEDUP_KEPT_MS_MIN / 2)
            })
    }

    /// Uses up the next number of a live session's requests, and returns it. A session has one
    /// request under way at most, so any that was sent before is refused from here on.
    pub(crate) fn skip_request(&mut self, id: SessionId) -> u64 {
        let session = Arc::make_mut(&mut self.by_id[&id]);
        session.request_seq = session.request_seq.saturating_add(1);
        session.request_outcome = None;
        session.request_seq
    }

    /// The answer to a request that was applied before, or must not be applied. `None`: it is new.
    pub(crate) fn recall(&mut self, now: Now, request: &RequestKey) -> Option<Outcome> {
        match *request {
            RequestKey::Internal | RequestKey::Unkeyed => None,
            RequestKey::Session { session, seq } => {
                let found = match self.find(session) {
                    Ok(found) => found,
                    Err(unknown) => return Some(Err(unknown)),
                };
                if let Some(outcome) = &found.request_outcome
                    && found.request_seq == seq
                {
                    return Some((**outcome).clone());
                }
                let expected = found.request_seq.saturating_add(1);
                (seq != expected).then_some(Err(Rejection::RequestOutOfOrder {
                    session: session.id,
                    seq,
                    expected,
                }))
            }
            RequestKey::Caller(id) => {
                self.dedup.forget_old(now.time);
                if let Some(outcome) = self.dedup.outcome(id) {
                    return Some(outcome.clone());
                }
                self.dedup.make_room(now.time).err().map(Err)
            }
        }
    }

    /// Remembers a request's outcome, unless the request ended its own session.
    pub(crate) fn remember(&mut self, now: Now, request: &RequestKey, outcome: &Outcome) {
        match request {
            RequestKey::Internal | RequestKey::Unkeyed => {}
            RequestKey::Session { session, seq } => {
                if self.live(*session).is_some() {
                    let found = Arc::make_mut(&mut self.by_id[&session.id]);
                    found.request_seq = *seq;
                    found.request_outcome = Some(Arc::new(outcome.clone()));
                }
            }
            RequestKey::Caller(id) => self.dedup.remember(now.time, *id, outcome),
        }
    }
}
