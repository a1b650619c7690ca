//! The answers to polls that the log has brought, so that they are not read from the state.

use std::collections::BTreeMap;

use quorate_coord::{Command, Event};
use quorate_types::{DirectiveKind, Phase, Position, Report, SessionId, TenureId};

/// For each open poll: the sessions that are asked, and their answers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answers(BTreeMap<TenureId, BTreeMap<SessionId, Option<Position>>>);

impl Answers {
    /// Notes the answers in a command that took effect. Deadlines fire before the command does, so
    /// these may come too late for an election in the same entry.
    pub(crate) fn on_command(&mut self, command: &Command) {
        let Command::Report { session, reports } = command else {
            return;
        };
        for (tenure, report) in reports {
            let asked = self.0.get_mut(tenure);
            if let Report::Polled { position } = report
                && let Some(answer) = asked.and_then(|it| it.get_mut(&session.id))
            {
                *answer = Some(*position);
            }
        }
    }

    /// Follows who is asked. Call it after judging the event.
    pub(crate) fn on_event(&mut self, event: &Event) {
        match event {
            Event::Directive { session, directive } => match *directive.kind {
                DirectiveKind::Poll { .. } => {
                    let asked = self.0.entry(directive.tenure.clone()).or_default();
                    asked.insert(session.id, None);
                }
                DirectiveKind::Ended { .. } => {
                    if let Some(asked) = self.0.get_mut(&directive.tenure) {
                        asked.remove(&session.id);
                    }
                }
                _ => {}
            },
            Event::SessionEnded { session, .. } | Event::SessionRevoked { session } => {
                for asked in self.0.values_mut() {
                    asked.remove(&session.id);
                }
            }
            Event::Transition {
                from: Phase::Polling,
                tenure,
                ..
            } => drop(self.0.remove(&tenure.key)),
            _ => {}
        }
    }

    pub(crate) fn of(&self, poll: &TenureId) -> impl Iterator<Item = (SessionId, Position)> {
        let asked = self.0.get(poll).into_iter().flatten();
        asked.filter_map(|(session, answer)| Some((*session, (*answer)?)))
    }
}
