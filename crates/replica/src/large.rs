//! Large entries, which are applied off the step thread (protocol, section 1, large entries).
//!
//! Owns: which entries these are, the order to apply one, and its result. Meanwhile the replica
//! goes on with its current state, and later committed entries wait. Deliberately absent: the
//! thread.
//!
//! The next entry of the log is applied *ahead*, before it is known to be committed, so that all
//! servers compute at the same time although the leader announces the commit only when it is done.
//! The result is used once that very entry is committed, and shown to nobody before.

use quorate_consensus::{Backlog, Body, Entry, LogPosition, Message, Output as Order};
use quorate_coord::kv::KvError;
use quorate_coord::{Envelope, Event, Outcome, Rejection, State};
use quorate_types::{LogIndex, Time};

use crate::output::Output;
use crate::replica::Replica;

/// How much log one unit of effort counts as.
const EFFORT_BYTES: usize = 4;
/// Caps the estimate of effort, because estimating scans the keys too.
const EFFORT_COUNTED_MAX: usize = 10_000_000;

/// An entry and the state to apply it to.
#[derive(Clone, Debug)]
pub struct LargeEntry {
    entry: Entry<Envelope>,
    state: State,
}

impl LargeEntry {
    /// Its index.
    #[must_use]
    pub fn index(&self) -> LogIndex {
        self.entry.index
    }

    /// The log entry.
    #[must_use]
    pub fn entry(&self) -> &Entry<Envelope> {
        &self.entry
    }

    fn of(entry: &Entry<Envelope>, state: &State) -> Box<Self> {
        Box::new(Self {
            entry: entry.clone(),
            state: state.clone(),
        })
    }

    /// Applies the entry. This is pure computation, but may take long.
    ///
    /// # Panics
    /// If the entry is not a command.
    #[must_use]
    pub fn apply(self) -> LargeApplied {
        let Self { entry, mut state } = self;
        let Body::Command(envelope) = &entry.body else {
            panic!("entry {} carries no command", entry.index)
        };
        let (before, mut events) = (state.clone(), Vec::new());
        let outcome = state.apply(entry.index, entry.term, envelope, &mut events);
        let effort = match outcome {
            // The estimate scans keys, so skip it for a command that was denied.
            Err(Rejection::Denied { .. } | Rejection::Kv(KvError::Auth(_))) => 0,
            _ => before
                .effort(envelope, EFFORT_COUNTED_MAX)
                .min(EFFORT_COUNTED_MAX),
        };
        LargeApplied {
            at: entry.position(),
            state,
            effort,
            outcome,
            events,
        }
    }
}

/// The result of a [`LargeEntry`].
#[derive(Clone, Debug)]
pub struct LargeApplied {
    at: LogPosition,
    state: State,
    effort: usize,
    outcome: Outcome,
    events: Vec<Event>,
}

/// A large entry that is applied ahead.
#[derive(Debug)]
pub(crate) struct Ahead {
    /// With the term, because another leader may put a different entry at the same index.
    at: LogPosition,
    /// `None` while it is being applied.
    result: Option<LargeApplied>,
}

impl Replica {
    /// Whether another thread is applying an entry for this replica.
    pub(crate) fn is_applying_large(&self) -> bool {
        let ahead = self.applied.ahead.as_ref();
        self.applied.under_way.is_some() || ahead.is_some_and(|it| it.result.is_none())
    }

    pub(crate) fn backlog(&self) -> Backlog {
        match self.applied.index < self.last_index() {
            _ if self.is_applying_large() => Backlog::Busy,
            true => Backlog::Waiting,
            false => Backlog::None,
        }
    }

    /// Has the next entry applied ahead if it is a large one. Looks at each entry once.
    pub(crate) fn apply_ahead(&mut self, out: &mut Vec<Output>) {
        let next = self.applied.index.next();
        if next <= self.applied.looked_at
            || next > self.consensus.last().index
            || self.applied.under_way.is_some()
            || self.is_witness()
        {
            return;
        }
        self.applied.looked_at = next;
        let entry = &self.consensus.entries(next, next)[0];
        let Body::Command(envelope) = &entry.body else {
            return;
        };
        let most = self.config.apply_effort_max;
        self.applied.is_applying = true;
        let effort = self.state.effort(envelope, most.saturating_add(1));
        self.applied.is_applying = false;
        if effort > most {
            self.applied.ahead = Some(Ahead {
                at: entry.position(),
                result: None,
            });
            out.push(Output::Apply(LargeEntry::of(entry, &self.state)));
        }
    }

    /// Handles a committed entry that was applied ahead, or is being applied. Returns whether it
    /// was.
    pub(crate) fn use_ahead(
        &mut self,
        now: Time,
        entry: &Entry<Envelope>,
        out: &mut Vec<Output>,
    ) -> bool {
        let found = self.applied.ahead.take();
        match found.filter(|ahead| ahead.at == entry.position()) {
            None => return false,
            Some(Ahead { at, result: None }) => self.applied.under_way = Some((at, now)),
            Some(Ahead {
                result: Some(applied),
                ..
            }) => self.adopt(now, entry, applied, out),
        }
        true
    }

    /// Hands an entry over if it exceeds the effort left in this step. For ordinary entries this
    /// costs one look at their size.
    pub(crate) fn hand_over_large(
        &mut self,
        now: Time,
        entry: &Entry<Envelope>,
        envelope: &Envelope,
        out: &mut Vec<Output>,
    ) -> bool {
        let left = self.applied.effort_left;
        let effort = self.state.effort(envelope, left.saturating_add(1));
        if effort <= left {
            self.applied.effort_left = left - effort;
            return false;
        }
        self.applied.under_way = Some((entry.position(), now));
        out.push(Output::Apply(LargeEntry::of(entry, &self.state)));
        true
    }

    /// A large entry was applied. If it is committed, its state becomes the current one, and the
    /// entries behind it follow.
    pub(crate) fn on_large_applied(
        &mut self,
        now: Time,
        applied: LargeApplied,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        let at = applied.at;
        if let Some(ahead) = self.applied.ahead.as_mut().filter(|ahead| ahead.at == at) {
            ahead.result = Some(applied);
            return;
        }
        let Some((_, since)) = self.applied.under_way.take_if(|(of, _)| *of == at) else {
            // A snapshot has replaced the state meanwhile, or another leader the entry.
            return;
        };
        if let Some(lead) = self.lead.as_mut().filter(|lead| lead.serving.is_none()) {
            // Keep-alives to this leader since its election have waited for this.
            lead.note_stall(now.since(since.max(lead.elected_at)));
        }
        let entry = self.consensus.entries(at.index, at.index)[0].clone();
        self.adopt(now, &entry, applied, out);
        self.apply_committed(now, out);
        if self.lead.is_some() {
            // Until now they knew of no commit beyond what was applied here.
            self.consensus.repeat_commit(now, orders);
        }
    }

    fn adopt(
        &mut self,
        now: Time,
        entry: &Entry<Envelope>,
        applied: LargeApplied,
        out: &mut Vec<Output>,
    ) {
        // A restart repeats its work, so it brings the next snapshot nearer.
        let bytes = applied.effort * EFFORT_BYTES;
        self.applied.pace.applied(bytes as u64, now);
        let Body::Command(envelope) = &entry.body else {
            unreachable!("only commands are handed over")
        };
        self.state = applied.state;
        self.follow_command(now, entry, envelope, applied.outcome, applied.events, out);
    }

    /// Tells other replicas of no commit beyond what this serving leader has applied. Otherwise
    /// their wait for a revoked tenure could begin before this leader's answers to keep-alives
    /// include the revocation.
    pub(crate) fn hold_commit_back(&self, message: &mut Message<Envelope>) {
        let serves = self
            .lead
            .as_ref()
            .is_some_and(|lead| lead.serving.is_some());
        if serves && self.applied.under_way.is_some() {
            message.limit_commit(self.applied.index);
        }
    }
}
