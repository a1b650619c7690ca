//! Collects the servers' commits and answers for a small world.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;

use quorate_consensus::{Body, Entry};
use quorate_coord::{Command, Envelope, Event, OperationCommand, Outcome, RequestKey, State};
use quorate_replica::{AppliedEntry, Response};
use quorate_types::{RequestId, Term};

use crate::checkers::{Checkers, Verdict};
use crate::world::World;

/// A committed command, and its effect.
#[derive(Debug)]
pub(crate) struct Committed {
    pub(crate) envelope: Arc<Envelope>,
    pub(crate) outcome: Outcome,
    /// Whether an earlier entry had the same request. Then the outcome is only remembered.
    pub(crate) is_retry: bool,
    pub(crate) events: Vec<Event>,
    pub(crate) before: State,
    pub(crate) after: State,
}

impl Committed {
    /// The command, if it took effect in this entry.
    pub(crate) fn accepted(&self) -> Option<&Command> {
        (self.outcome.is_ok() && !self.is_retry).then_some(&self.envelope.command)
    }

    /// Whether nothing excuses a refusal: the command is the leader's own, or ends a current order.
    fn must_be_accepted(&self) -> bool {
        let Command::Operations(OperationCommand::EndStep {
            session,
            operation,
            step,
            attempt,
            ..
        }) = &self.envelope.command
        else {
            return self.envelope.request == RequestKey::Internal;
        };
        let mut orders = self.before.operations().orders_for(session.id).into_iter();
        !self.is_retry
            && orders.any(|order| {
                (order.operation, order.step, order.attempt) == (*operation, *step, *attempt)
            })
    }
}

impl fmt::Display for Committed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Envelope {
            principal, command, ..
        } = &*self.envelope;
        let (revision, outcome) = (self.after.revision(), &self.outcome);
        let retry = if self.is_retry { " (retry)" } else { "" };
        write!(
            f,
            "r{revision} {principal}{retry}: {command:?} -> {outcome:?}"
        )?;
        for event in &self.events {
            if let Event::Transition {
                to, cause, tenure, ..
            } = event
            {
                let (group, token, node) = (&tenure.key.group, tenure.token, &tenure.node);
                write!(f, "\n         {group} {to:?} {cause:?} {token:?} {node:?}")?;
            }
        }
        Ok(())
    }
}

/// A version of one server.
#[derive(Debug)]
pub(crate) struct Published {
    pub(crate) server: usize,
    pub(crate) state: State,
    pub(crate) events: Vec<Event>,
    /// Whether the events since its last version are unknown.
    pub(crate) is_reset: bool,
}

#[derive(Debug)]
pub(super) enum Tapped {
    Published(Box<Published>),
    Committed(Box<Committed>),
    /// A call's number, and a server's answer.
    Answer(u64, Response),
}

/// What the servers have done since the small world last looked.
#[derive(Debug, Default)]
pub(crate) struct Tap {
    tapped: VecDeque<Tapped>,
    requests: BTreeSet<RequestId>,
    pub(super) follows_versions: bool,
}

impl Tap {
    /// Takes the place of [`Checkers::on_applied`], whose checkers of coordination need the main
    /// world's nodes and callers. All servers must still agree with the whole log.
    pub(crate) fn on_applied(
        &mut self,
        checkers: &mut Checkers,
        server: usize,
        entry: &AppliedEntry,
        logged: Option<(Term, u64)>,
        body: Option<&Entry<Envelope>>,
    ) -> Verdict {
        if !checkers.log.on_applied(server, entry, logged)? {
            return Ok(());
        }
        let body = body.expect("the first server to apply an entry holds it in memory");
        let before = checkers.full.state().clone();
        let outcome = checkers.full.on_committed(entry, body)?;
        let (Body::Command(envelope), Some(outcome)) = (&body.body, outcome) else {
            return Ok(());
        };
        let is_retry = match envelope.request {
            RequestKey::Caller(id) => !self.requests.insert(id),
            _ => false,
        };
        let committed = Committed {
            envelope: Arc::clone(envelope),
            outcome,
            is_retry,
            events: entry.events.clone(),
            before,
            after: checkers.full.state().clone(),
        };
        assert!(
            committed.outcome.is_ok() || !committed.must_be_accepted(),
            "wrongly refused: {committed}"
        );
        self.tapped
            .push_back(Tapped::Committed(Box::new(committed)));
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tapped.is_empty()
    }

    pub(super) fn pop(&mut self) -> Option<Tapped> {
        self.tapped.pop_front()
    }
}

impl World {
    pub(crate) fn tap_version(
        &mut self,
        server: usize,
        state: &State,
        applied: &[AppliedEntry],
        is_reset: bool,
    ) {
        if let Some(tap) = self.tap.as_mut().filter(|tap| tap.follows_versions) {
            let events = applied.iter().flat_map(|entry| entry.events.clone());
            tap.tapped.push_back(Tapped::Published(Box::new(Published {
                server,
                state: state.clone(),
                events: events.collect(),
                is_reset,
            })));
        }
    }

    pub(crate) fn tap_answer(&mut self, call: u64, response: Response) {
        let tap = self.tap.as_mut().expect("a small world has called");
        tap.tapped.push_back(Tapped::Answer(call, response));
    }
}
