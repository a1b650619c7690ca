//! Limits how often one user may try in vain to end a session. Rights and approvals are checked in
//! apply, and until then the session is not kept alive. So repeated tries would make it expire.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_coord::Command;
use quorate_types::{Principal, SessionKey, Time};

/// After so many refusals with less than `PAUSE` between them, the user must wait for that long.
const REFUSALS_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(2);

/// A session, and the name of who tries to end it.
type Attempt = (SessionKey, String);

pub(crate) fn attempt(session: SessionKey, principal: &Principal, command: &Command) -> Attempt {
    let user = match command {
        Command::RevokeLease {
            caller: Some(caller),
            ..
        } => &caller.user,
        _ => principal.as_str(),
    };
    (session, user.to_owned())
}

#[derive(Debug, Default)]
pub(crate) struct RefusedEnds {
    /// For each session and user: the number of refusals in a row, and when that count expires.
    recent: BTreeMap<Attempt, (u32, Time)>,
    sweep_at: Time,
}

impl RefusedEnds {
    pub(crate) fn note(&mut self, attempt: Attempt, now: Time) {
        if now >= self.sweep_at {
            self.recent.retain(|_, (_, until)| now < *until);
            self.sweep_at = now + PAUSE;
        }
        let earlier = self.recent.get(&attempt).filter(|(_, until)| now < *until);
        let count = earlier.map_or(0, |it| it.0).saturating_add(1);
        self.recent.insert(attempt, (count, now + PAUSE));
    }

    /// How long the user must wait before another try.
    pub(crate) fn pause_left(&self, attempt: &Attempt, now: Time) -> Option<Duration> {
        let (count, until) = self.recent.get(attempt)?;
        (*count >= REFUSALS_MAX && now < *until).then(|| until.since(now))
    }
}
