//! When a connection renews its session, and when it may send anything to its client
//! (docs/internals/zookeeper.md#belief).
//!
//! A client believes in its locks until it has heard nothing for two thirds of the timeout. Its
//! session lives for a whole timeout after a confirmed keep-alive was sent. So the connection must
//! fall silent within the first third.

use std::time::Duration;

use quorate_replica::Response;
use quorate_types::{SessionKey, Time};

use crate::connection::call::RETRY_PAUSE;
use crate::connection::{Call, Closed, Output};

/// What a connection could send.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ready {
    Nothing,
    Events,
    Replies,
}

#[derive(Debug)]
pub(super) struct Lease {
    session: SessionKey,
    timeout: Duration,
    /// When the newest confirmed keep-alive was sent.
    confirmed: Option<Time>,
    /// When the first keep-alive since the last confirmation was sent.
    waits_since: Option<Time>,
    /// No keep-alive is sent before this.
    pause_until: Time,
    is_gone: bool,
}

impl Lease {
    pub(super) fn new(session: SessionKey, timeout: Duration) -> Self {
        Self {
            session,
            timeout,
            confirmed: None,
            waits_since: None,
            pause_until: Time::ZERO,
            is_gone: false,
        }
    }

    /// A quarter leaves a twelfth of the timeout for the way to the client, and for clock drift.
    pub(super) fn may_send(&self, now: Time) -> bool {
        (self.confirmed).is_some_and(|sent_at| now < sent_at + self.timeout / 4)
    }

    /// Longer than a change of leader may take, and short enough to resume the session elsewhere.
    fn patience(&self) -> Duration {
        self.timeout * 3 / 8
    }

    pub(super) fn on_response(&mut self, now: Time, response: &Response) {
        match response {
            // Its number is the time at which it was sent.
            Response::KeptAlive { seq, .. } => {
                self.confirmed = self.confirmed.max(Some(Time(*seq)));
                self.waits_since = None;
                self.pause_until = Time::ZERO;
            }
            Response::SessionGone { .. } => self.is_gone = true,
            _ if self.waits_since.is_some() => {
                self.pause_until = self.pause_until.min(now + RETRY_PAUSE);
            }
            _ => {}
        }
    }

    pub(super) fn check(&self, now: Time) -> Result<(), Closed> {
        match self.waits_since {
            _ if self.is_gone => Err(Closed::SessionEnded),
            Some(since) if now >= since + self.patience() => Err(Closed::Unanswered(None)),
            _ => Ok(()),
        }
    }

    /// When a client that was heard needs its next keep-alive.
    ///
    /// The last one is sent a tenth of the timeout after the client fell silent, so that its next
    /// ping can be answered at once. kazoo's ping would time out during a slow change of leader.
    fn due_at(&self, heard_at: Time) -> Time {
        let last_at = heard_at + self.timeout / 10;
        match self.confirmed {
            None => Time::ZERO,
            Some(sent_at) if sent_at < last_at => last_at.min(sent_at + self.timeout / 8),
            Some(_) => Time::MAX,
        }
    }

    /// Sends a keep-alive if one is due, and returns when to look again.
    ///
    /// Only a client that was heard is kept alive. So is one that waits for replies, since some do
    /// not ping meanwhile. Events never end, so they count only if it was heard recently.
    pub(super) fn renew(
        &mut self,
        now: Time,
        heard_at: Time,
        ready: Ready,
        out: &mut Output,
    ) -> Time {
        let is_held = match ready {
            _ if self.may_send(now) => false,
            Ready::Nothing => false,
            Ready::Events => now < heard_at + self.patience(),
            Ready::Replies => true,
        };
        let due_at = if is_held { now } else { self.due_at(heard_at) };
        if now >= due_at.max(self.pause_until) {
            let (session, seq) = (self.session, now.0);
            out.calls.push(Call::KeepAlive { session, seq });
            self.waits_since.get_or_insert(now);
            // One that waits out an election is too old when it is confirmed.
            self.pause_until = now + self.timeout / 16;
        }
        let give_up_at = (self.waits_since).map_or(Time::MAX, |since| since + self.patience());
        give_up_at.min(due_at.max(self.pause_until))
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{DirectiveSeq, Revision, SessionId};

    use super::*;

    /// Whether a client that was last heard at the start is kept alive after some seconds. Its last
    /// keep-alive was sent at `confirmed_s`.
    fn is_renewed(confirmed_s: u64, ready: Ready, after_s: u64) -> bool {
        let (id, created) = (SessionId(1), Revision(1));
        let (session, start) = (SessionKey { id, created }, Time::ZERO);
        let mut lease = Lease::new(session, Duration::from_secs(20));
        let confirmation = Response::KeptAlive {
            session,
            seq: (start + Duration::from_secs(confirmed_s)).0,
            ttl_ms: 20_000,
            directive_seq: DirectiveSeq(0),
        };
        lease.on_response(start, &confirmation);
        let mut out = Output::default();
        lease.renew(start + Duration::from_secs(after_s), start, ready, &mut out);
        !out.calls.is_empty()
    }

    #[test]
    fn a_silent_client_is_kept_alive_only_for_what_it_waits_for() {
        assert!(!is_renewed(2, Ready::Nothing, 7));
        assert!(!is_renewed(2, Ready::Replies, 6), "they may still be sent");
        assert!(is_renewed(2, Ready::Replies, 7) && is_renewed(2, Ready::Replies, 19));
        assert!(is_renewed(2, Ready::Events, 7) && !is_renewed(2, Ready::Events, 8));
    }

    #[test]
    fn one_keep_alive_follows_a_tenth_of_the_timeout_after_the_last_request() {
        assert!(!is_renewed(0, Ready::Nothing, 1) && is_renewed(0, Ready::Nothing, 2));
        assert!(!is_renewed(2, Ready::Nothing, 5));
    }
}
