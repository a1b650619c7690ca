//! A read or a proposal that is repeated until it is answered. A connection has one at a time,
//! which keeps its requests in order.

use std::time::Duration;

use quorate_coord::{Reply, State};
use quorate_replica::{Refusal, Response};
use quorate_types::{LogIndex, Time};

use crate::connection::{Call, Closed, Output};

/// The pause before a call is repeated. The replica itself waits for a leader.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug)]
enum Progress {
    Due(Time),
    Sent,
    Answered(LogIndex, Result<Option<Reply>, Closed>),
}

/// The request key makes a repeated write take effect once.
#[derive(Debug)]
pub(super) struct Attempts {
    call: Call,
    progress: Progress,
    give_up_at: Time,
    refusal: Option<Refusal>,
}

impl Attempts {
    pub(super) fn new(call: Call, give_up_at: Time) -> Self {
        Self {
            call,
            progress: Progress::Due(Time::ZERO),
            give_up_at,
            refusal: None,
        }
    }

    pub(super) fn on_response(&mut self, now: Time, response: Response) {
        self.progress = match response {
            Response::ReadAt { index } => Progress::Answered(index, Ok(None)),
            Response::Applied { outcome, index } => {
                Progress::Answered(index, outcome.map(Some).map_err(Closed::from))
            }
            Response::Refused(refusal) => {
                self.refusal = Some(refusal);
                Progress::Due(match refusal {
                    Refusal::Overloaded { retry_after_ms } => {
                        now + Duration::from_millis(retry_after_ms)
                    }
                    _ => now + RETRY_PAUSE,
                })
            }
            _ => Progress::Due(now + RETRY_PAUSE),
        };
    }

    /// Sends the call if it is due. Returns its result once `state` shows its effect; a read's is
    /// `Some(None)`. Drop this after a result.
    pub(super) fn poll(
        &mut self,
        now: Time,
        state: &State,
        out: &mut Output,
    ) -> Result<Option<Option<Reply>>, Closed> {
        match &mut self.progress {
            Progress::Answered(index, result) if *index <= state.applied().0 => {
                return std::mem::replace(result, Ok(None)).map(Some);
            }
            _ if now >= self.give_up_at => {
                return Err(match self.refusal {
                    Some(level @ Refusal::FeatureLevel { .. }) => Closed::Refused(level),
                    other => Closed::Unanswered(other),
                });
            }
            Progress::Due(at) if *at <= now => {
                out.calls.push(self.call.clone());
                self.progress = Progress::Sent;
            }
            _ => {}
        }
        Ok(None)
    }

    pub(super) fn wake_at(&self) -> Time {
        match self.progress {
            Progress::Due(at) => at.min(self.give_up_at),
            _ => self.give_up_at,
        }
    }
}
