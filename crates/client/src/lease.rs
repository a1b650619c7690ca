//! What a session may believe, and until when. Sans-IO: time comes in, events go out. The simulator
//! runs this code.
//!
//! Deliberately absent: clocks, streams, retries. On the holder's side, guarantee 3
//! (`docs/reference/guarantees.md`) rests on this file; its rules are sections 2 and 3 of the
//! protocol.

mod event;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use foldhash::fast::FixedState;
use indexmap::IndexMap;
use quorate_types::{DirectiveSeq, DriftBound, FencingToken, NodeName, Time};

pub use event::{LeaseEvent, LostCause};
pub use quorate_wire::api::{Cause, DirectiveKind, Part, Predecessor, StandingTenure, TenureId};

/// Most unanswered keep-alives remembered. Answers to older ones extend no more than newer ones.
pub const SENT_MAX: usize = 64;

/// Most answers that wait for directives. Dropping the oldest can only end belief earlier.
pub const CANDIDATES_MAX: usize = 64;

/// A session may take part in 100,000 tenures, and a sorted map would compare their long names. The
/// hasher has no random seed, so that simulated runs repeat.
type Tenures = IndexMap<TenureId, Held, FixedState>;

/// A session's part in one tenure. Fields for its announcement are boxed, to keep the map small.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Held {
    part: Part,
    token: FencingToken,
    /// Until it is announced.
    predecessor: Option<Box<Predecessor>>,
    /// The deadline and successor of a handover that is still to be announced.
    drain: Option<Box<(u64, Option<NodeName>)>>,
    /// The owner was told that it leads.
    announced: bool,
    /// The owner was last told that it is confirmed (by `Activated` or `Confirmed`).
    confirmed: bool,
}

impl Held {
    fn new(part: Part, token: FencingToken, predecessor: Option<Predecessor>) -> Self {
        Self {
            part,
            token,
            predecessor: predecessor.map(Box::new),
            drain: None,
            announced: false,
            confirmed: false,
        }
    }

    /// Announces a change in whether the tenure is believed.
    fn tell(&mut self, tenure: &TenureId, believed: bool, out: &mut Vec<LeaseEvent>) {
        if !matches!(self.part, Part::Active | Part::Draining) {
            return;
        }
        match (self.announced, self.confirmed, believed) {
            (false, _, true) => {
                self.announced = true;
                self.confirmed = true;
                out.push(LeaseEvent::Activated {
                    tenure: tenure.clone(),
                    token: self.token,
                    predecessor: self.predecessor.take().map(|boxed| *boxed),
                });
                if let Some(drain) = self.drain.take() {
                    let (deadline_ms, successor) = *drain;
                    out.push(LeaseEvent::Draining {
                        tenure: tenure.clone(),
                        deadline_ms,
                        successor,
                    });
                }
            }
            (true, true, false) => {
                self.confirmed = false;
                out.push(LeaseEvent::Unconfirmed {
                    tenure: tenure.clone(),
                });
            }
            (true, false, true) => {
                self.confirmed = true;
                out.push(LeaseEvent::Confirmed {
                    tenure: tenure.clone(),
                });
            }
            _ => {}
        }
    }
}

/// What one session may believe.
///
/// Pass in everything that happens. Call [`poll`](Self::poll) after each input and at
/// [`next_deadline`](Self::next_deadline). Call [`check`](Self::check) before acting as a leader.
///
/// # Invariants
/// - Nothing is believed at or after `valid_until`, and nothing at all before a keep-alive was
///   answered.
/// - `valid_until` and `processed` never decrease.
/// - A tenure in `ended` is never believed again.
/// - Every candidate names a directive that is not processed yet.
#[derive(Clone, Debug)]
pub struct LeaseCore {
    drift: DriftBound,
    /// When each unanswered keep-alive was sent.
    sent: BTreeMap<u64, Time>,
    seq_last: u64,
    /// All directives up to this one are processed.
    processed: DirectiveSeq,
    /// A directive is missing: nothing is extended before it, or the full list of tenures, arrives.
    resync: bool,
    valid_until: Option<Time>,
    /// Answers that extend `valid_until` once their directive is processed. Later ones last longer.
    candidates: BTreeMap<DirectiveSeq, Time>,
    held: Tenures,
    /// New leaderships since the last poll: checking all tenures each time is slow.
    fresh: Vec<TenureId>,
    /// What a session that is over took part in, until the next poll announces it.
    lost: Option<Tenures>,
    /// Whether the session was confirmed at the last poll.
    was_believed: bool,
    /// Tenures that this side stopped believing for good, because they were released or revoked.
    ended: BTreeSet<TenureId>,
    /// Why the session is over, if it is.
    gone: Option<LostCause>,
    events: VecDeque<LeaseEvent>,
}

impl LeaseCore {
    /// A newly opened session. It believes nothing until a keep-alive is answered.
    #[must_use]
    pub fn new(drift: DriftBound) -> Self {
        Self {
            drift,
            sent: BTreeMap::new(),
            seq_last: 0,
            processed: DirectiveSeq::ZERO,
            resync: false,
            valid_until: None,
            candidates: BTreeMap::new(),
            held: Tenures::default(),
            fresh: Vec::new(),
            lost: None,
            was_believed: false,
            ended: BTreeSet::new(),
            gone: None,
            events: VecDeque::new(),
        }
    }

    /// Numbers a keep-alive, to be sent at `now` or later. Numbers continue over reconnects.
    pub fn keep_alive_sent(&mut self, now: Time) -> u64 {
        self.seq_last += 1;
        self.sent.insert(self.seq_last, now);
        while self.sent.len() > SENT_MAX {
            self.sent.pop_first();
        }
        self.seq_last
    }

    /// A keep-alive was answered. The TTL, less the drift bound, counts from the *send* of that
    /// very keep-alive (protocol, section 2). It extends tenures only once every directive up to
    /// `directive_seq` is processed; otherwise a session could extend a tenure that is being
    /// revoked (section 3).
    pub fn keep_alive_answered(&mut self, seq: u64, ttl: Duration, directive_seq: DirectiveSeq) {
        // Answered before, forgotten, or never sent: none of these may count.
        let Some(sent) = self.sent.remove(&seq) else {
            return;
        };
        if self.gone.is_some() {
            return;
        }
        let until = sent + self.drift.shrink(ttl);
        // A candidate is useless if another needs no more directives and lasts at least as long.
        if self
            .candidates
            .range(..=directive_seq)
            .any(|(_, known)| *known >= until)
        {
            return;
        }
        self.candidates
            .retain(|needs, known| *needs < directive_seq || *known > until);
        self.candidates.insert(directive_seq, until);
        while self.candidates.len() > CANDIDATES_MAX {
            self.candidates.pop_first();
        }
        self.extend();
    }

    /// The next directive of the stream. Repeated ones are ignored; a gap needs the full list.
    pub fn on_directive(&mut self, seq: DirectiveSeq, tenure: TenureId, kind: DirectiveKind) {
        if self.gone.is_some() || seq <= self.processed {
            return;
        }
        if seq != self.processed.next() {
            // Ending belief early is always safe. Everything else waits for the missing directives.
            if matches!(kind, DirectiveKind::Revoke) {
                self.end_belief(tenure);
            }
            return self.ask_for_resync();
        }
        self.process(tenure, kind);
        self.note_processed(seq);
    }

    /// The next directive, if it is not about a tenure. Returns whether to act on it.
    pub fn on_other_directive(&mut self, seq: DirectiveSeq) -> bool {
        if self.gone.is_some() || seq <= self.processed {
            return false;
        }
        let is_next = seq == self.processed.next();
        match is_next {
            true => self.note_processed(seq),
            false => self.ask_for_resync(),
        }
        is_next
    }

    /// Adopts the servers' bound on clock rates, if it is wider than this side's.
    pub fn widen_drift(&mut self, drift: DriftBound) {
        self.drift.ppm = self.drift.ppm.max(drift.ppm);
    }

    fn ask_for_resync(&mut self) {
        if !std::mem::replace(&mut self.resync, true) {
            self.events.push_back(LeaseEvent::NeedResync {
                processed: self.processed,
            });
        }
    }

    fn note_processed(&mut self, seq: DirectiveSeq) {
        self.processed = seq;
        self.resync = false;
        self.extend();
    }

    /// The full list of the session's tenures at `directive_seq`. One that is older than
    /// `processed` is ignored: it comes from a server that lags, and would revive tenures that have
    /// ended.
    pub fn on_standing(&mut self, directive_seq: DirectiveSeq, tenures: Vec<StandingTenure>) {
        if self.gone.is_some() || directive_seq < self.processed {
            return;
        }
        let mut before = std::mem::take(&mut self.held);
        for standing in tenures {
            let known = before.swap_remove(&standing.tenure);
            self.adopt(standing, known);
        }
        for (tenure, _) in before {
            self.events.push_back(LeaseEvent::Lost {
                tenure,
                cause: LostCause::Superseded,
            });
        }
        // A tenure that is not listed is over everywhere, and its number is never reused.
        self.ended.retain(|tenure| self.held.contains_key(tenure));
        self.note_processed(directive_seq);
    }

    /// Ends belief in a tenure for good, before its `Released` report is sent (protocol, section
    /// 3). A release of the current tenure always applies, even if the handover was called off
    /// meanwhile.
    pub fn begin_release(&mut self, tenure: &TenureId) {
        if self.held.contains_key(tenure) {
            self.ended.insert(tenure.clone());
        }
    }

    /// The session is over, or about to be: everything is lost for good.
    pub fn session_gone(&mut self) {
        self.end_all(LostCause::SessionGone);
    }

    /// The owner closes the session. Ends all belief before `Close` is sent.
    pub fn close(&mut self) {
        self.end_all(LostCause::Closed);
    }

    /// Whether this session may act as the leader of `tenure` at `now`.
    #[must_use]
    pub fn check(&self, now: Time, tenure: &TenureId) -> bool {
        self.believed_until(tenure).is_some_and(|until| now < until)
    }

    /// Until when the tenure is believed, unless it ends earlier. `None` if it is not led here.
    #[must_use]
    pub fn believed_until(&self, tenure: &TenureId) -> Option<Time> {
        if self.leads(tenure) {
            self.valid_until
        } else {
            None
        }
    }

    /// Whether the last directive lets this session lead, and nothing has ended its belief. It may
    /// act only while the session is confirmed too: see [`check`](Self::check).
    #[must_use]
    pub fn leads(&self, tenure: &TenureId) -> bool {
        self.token_and_lead(tenure).is_some_and(|(_, leads)| leads)
    }

    /// The fencing token of a tenure that this session takes part in, and whether it
    /// [leads](Self::leads).
    pub(crate) fn token_and_lead(&self, tenure: &TenureId) -> Option<(FencingToken, bool)> {
        let held = self.held.get(tenure)?;
        let leads = matches!(held.part, Part::Active | Part::Draining)
            && self.gone.is_none()
            && !self.ended.contains(tenure);
        Some((held.token, leads))
    }

    /// Whether this session takes part in the tenure.
    #[must_use]
    pub fn takes_part(&self, tenure: &TenureId) -> bool {
        self.held.contains_key(tenure)
    }

    /// Until when the session is confirmed. `None` before the first answer, and when it is over.
    #[must_use]
    pub fn valid_until(&self) -> Option<Time> {
        if self.gone.is_some() {
            None
        } else {
            self.valid_until
        }
    }

    /// The fencing token of a tenure that this session takes part in.
    #[must_use]
    pub fn token(&self, tenure: &TenureId) -> Option<FencingToken> {
        self.held.get(tenure).map(|held| held.token)
    }

    /// The tenures that this session takes part in, with its part.
    pub fn tenures(&self) -> impl Iterator<Item = (&TenureId, Part)> {
        self.held.iter().map(|(tenure, held)| (tenure, held.part))
    }

    /// Tenures that this side stopped believing but that are still open. Their `Released` reports
    /// are sent again until they are applied.
    pub fn releasing(&self) -> impl Iterator<Item = &TenureId> {
        self.ended
            .iter()
            .filter(|tenure| self.held.contains_key(*tenure))
    }

    /// The newest directive up to which none is missing.
    #[must_use]
    pub fn processed(&self) -> DirectiveSeq {
        self.processed
    }

    /// Whether the full list of tenures is needed.
    #[must_use]
    pub fn needs_resync(&self) -> bool {
        self.resync
    }

    /// Whether the session is over for this side.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.gone.is_some()
    }

    /// When [`poll`](Self::poll) may return events without any input.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Time> {
        let is_told = self.was_believed && !self.held.is_empty();
        self.valid_until().filter(|_| is_told)
    }

    /// What happened, in order. A tenure is announced as `Activated` once it can be believed. After
    /// that, `Unconfirmed` and `Confirmed` follow the session's confirmation.
    pub fn poll(&mut self, now: Time) -> Vec<LeaseEvent> {
        let mut out = Vec::from(std::mem::take(&mut self.events));
        if let Some(cause) = self.gone {
            if let Some(lost) = self.lost.take() {
                let lost = lost.into_keys();
                out.extend(lost.map(|tenure| LeaseEvent::Lost { tenure, cause }));
                out.push(LeaseEvent::SessionLost { cause });
            }
            return out;
        }
        let believed = self.valid_until.is_some_and(|until| now < until);
        let fresh = std::mem::take(&mut self.fresh);
        if std::mem::replace(&mut self.was_believed, believed) == believed {
            for tenure in fresh {
                if let Some(held) = self.held.get_mut(&tenure)
                    && !self.ended.contains(&tenure)
                {
                    held.tell(&tenure, believed, &mut out);
                }
            }
        } else {
            for (tenure, held) in &mut self.held {
                if !self.ended.contains(tenure) {
                    held.tell(tenure, believed, &mut out);
                }
            }
        }
        out
    }

    /// Checks the invariants; the simulator calls it after every input.
    ///
    /// # Panics
    /// When an invariant is broken, which is a bug.
    pub fn check_invariants(&self) {
        assert!(
            self.sent.len() <= SENT_MAX,
            "{} send times are remembered",
            self.sent.len()
        );
        assert!(
            self.candidates.len() <= CANDIDATES_MAX,
            "{} candidates are held",
            self.candidates.len()
        );
        let rising = self
            .candidates
            .values()
            .zip(self.candidates.values().skip(1))
            .all(|(a, b)| a < b);
        assert!(
            rising,
            "candidates do not rise with their directives: {:?}",
            self.candidates
        );
        if !self.resync
            && let Some((needs, _)) = self.candidates.first_key_value()
        {
            assert!(
                *needs > self.processed,
                "candidate {needs:?} waits, though {:?} is processed",
                self.processed
            );
        }
        for (tenure, held) in &self.held {
            assert!(
                !held.confirmed || held.announced,
                "{tenure:?} is confirmed before it was announced"
            );
        }
        assert!(
            self.gone.is_none() || self.held.is_empty(),
            "a session that is gone still takes part in tenures"
        );
    }

    fn extend(&mut self) {
        if self.resync || self.gone.is_some() {
            return;
        }
        while let Some(entry) = self.candidates.first_entry() {
            if *entry.key() > self.processed {
                break;
            }
            let until = entry.remove();
            // The answer to an older keep-alive never shortens what a newer one gave.
            self.valid_until = self.valid_until.max(Some(until));
        }
    }

    fn process(&mut self, tenure: TenureId, kind: DirectiveKind) {
        match kind {
            DirectiveKind::Poll { token, deadline_ms } => {
                self.held
                    .insert(tenure.clone(), Held::new(Part::Polled, token, None));
                self.events.push_back(LeaseEvent::Poll {
                    tenure,
                    token,
                    deadline_ms,
                });
            }
            DirectiveKind::Prepare {
                token,
                deadline_ms,
                predecessor,
            } => {
                self.held.insert(
                    tenure.clone(),
                    Held::new(Part::Preparing, token, predecessor),
                );
                self.events.push_back(LeaseEvent::Elected {
                    tenure,
                    token,
                    deadline_ms,
                    predecessor,
                });
            }
            DirectiveKind::Activate { token, predecessor } => {
                self.fresh.push(tenure.clone());
                self.held
                    .insert(tenure, Held::new(Part::Active, token, predecessor));
            }
            DirectiveKind::CatchUp => {
                self.held.insert(
                    tenure.clone(),
                    Held::new(Part::Successor, FencingToken::ZERO, None),
                );
                self.events.push_back(LeaseEvent::CatchUp { tenure });
            }
            DirectiveKind::StandBy => {
                self.held.swap_remove(&tenure);
                self.events.push_back(LeaseEvent::StandBy { tenure });
            }
            DirectiveKind::Drain {
                deadline_ms,
                successor,
            } => self.drain(tenure, deadline_ms, successor),
            DirectiveKind::Continue => self.go_on(tenure),
            DirectiveKind::Revoke => {
                self.end_belief(tenure.clone());
                if let Some(held) = self.held.get_mut(&tenure) {
                    held.part = Part::Revoking;
                }
            }
            DirectiveKind::Ended { cause } => {
                self.held.swap_remove(&tenure);
                self.ended.remove(&tenure);
                self.events.push_back(LeaseEvent::Lost {
                    tenure,
                    cause: LostCause::Ended(cause),
                });
            }
        }
    }

    fn drain(&mut self, tenure: TenureId, deadline_ms: u64, successor: Option<NodeName>) {
        let Some(held) = self.held.get_mut(&tenure) else {
            return;
        };
        held.part = Part::Draining;
        if held.announced {
            self.events.push_back(LeaseEvent::Draining {
                tenure,
                deadline_ms,
                successor,
            });
        } else {
            held.drain = Some(Box::new((deadline_ms, successor)));
        }
    }

    fn go_on(&mut self, tenure: TenureId) {
        let Some(held) = self.held.get_mut(&tenure) else {
            return;
        };
        held.part = Part::Active;
        held.drain = None;
        if held.announced {
            self.events.push_back(LeaseEvent::Continue { tenure });
        }
    }

    /// Stops believing a tenure for good, and announces that once.
    fn end_belief(&mut self, tenure: TenureId) {
        if self.held.contains_key(&tenure) && self.ended.insert(tenure.clone()) {
            self.events.push_back(LeaseEvent::Revoked { tenure });
        }
    }

    /// Takes over one tenure of the full list, and announces what is new about it.
    fn adopt(&mut self, standing: StandingTenure, known: Option<Held>) {
        let StandingTenure {
            tenure,
            part,
            token,
            predecessor,
            deadline_ms,
            successor,
        } = standing;
        let deadline_ms = deadline_ms.unwrap_or(0);
        let part_before = known.as_ref().map(|held| held.part);
        let led_before = matches!(
            part_before,
            Some(Part::Active | Part::Draining | Part::Revoking)
        );
        let mut held = Held::new(part, token, predecessor);
        if let (true, Some(known)) = (led_before, known) {
            (held.announced, held.confirmed, held.drain) =
                (known.announced, known.confirmed, known.drain);
        }
        let announced = held.announced;
        if part == Part::Draining && !announced {
            held.drain = Some(Box::new((deadline_ms, successor.clone())));
        } else if part != Part::Draining {
            held.drain = None;
        }
        self.held.insert(tenure.clone(), held);
        self.fresh.push(tenure.clone());
        if part_before == Some(part) {
            return;
        }
        match part {
            Part::Polled => self.events.push_back(LeaseEvent::Poll {
                tenure,
                token,
                deadline_ms,
            }),
            Part::Preparing => self.events.push_back(LeaseEvent::Elected {
                tenure,
                token,
                deadline_ms,
                predecessor,
            }),
            Part::Active if announced && part_before == Some(Part::Draining) => {
                self.events.push_back(LeaseEvent::Continue { tenure });
            }
            Part::Draining if announced => {
                self.events.push_back(LeaseEvent::Draining {
                    tenure,
                    deadline_ms,
                    successor,
                });
            }
            // `Answered` needs no reaction. `poll` announces the others once they can be believed.
            Part::Answered | Part::Active | Part::Draining => {}
            Part::Revoking => self.end_belief(tenure),
            Part::Successor => self.events.push_back(LeaseEvent::CatchUp { tenure }),
        }
    }

    fn end_all(&mut self, cause: LostCause) {
        if self.gone.is_some() {
            return;
        }
        self.gone = Some(cause);
        self.sent.clear();
        self.candidates.clear();
        self.ended.clear();
        self.fresh.clear();
        self.lost = Some(std::mem::take(&mut self.held));
    }
}

#[cfg(test)]
mod tests;
