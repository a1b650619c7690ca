//! The fencing tokens that a client's sessions have seen, so that no later session leads under a
//! lower one. Tokens go back if a restore reuses an epoch, or if servers of an earlier epoch run.

use std::sync::{Mutex, MutexGuard};

use foldhash::HashMap;
use quorate_types::{FencingToken, GroupName};
use quorate_wire::api::{Directive, DirectiveKind, NodeDown, SessionKey};

use crate::error::{Error, ErrorKind};

/// Most groups that are remembered one by one: twice as many as a session can take part in.
const GROUPS_MAX: usize = 200_000;

#[derive(Default)]
struct Seen {
    highest: FencingToken,
    by_group: HashMap<GroupName, FencingToken>,
}

#[derive(Default)]
pub(crate) struct Tokens(Mutex<Seen>);

impl Tokens {
    fn lock(&self) -> MutexGuard<'_, Seen> {
        self.0.lock().expect("no holder of this lock panics")
    }

    /// Read it before a session is opened: all tokens up to it are older than that session.
    pub(crate) fn floor(&self) -> Floor {
        Floor(self.lock().highest)
    }

    /// Notes the tokens in a message to a session with this floor.
    ///
    /// # Errors
    /// A group's token is lower than one from before the session. A new session can join an old
    /// poll, so [`Floor::admit`] alone does not rule that out.
    pub(crate) fn admit(&self, floor: Floor, down: &NodeDown) -> Result<(), Error> {
        match down {
            NodeDown::Directive(Directive {
                tenure,
                kind:
                    DirectiveKind::Poll { token, .. }
                    | DirectiveKind::Prepare { token, .. }
                    | DirectiveKind::Activate { token, .. },
                ..
            }) => self.lock().admit(floor, &tenure.group, *token),
            NodeDown::Standing { tenures, .. } => {
                let mut seen = self.lock();
                // A successor has no token yet.
                let mut held = tenures.iter().filter(|it| it.token != FencingToken::ZERO);
                held.try_for_each(|it| seen.admit(floor, &it.tenure.group, it.token))
            }
            _ => Ok(()),
        }
    }
}

impl Seen {
    fn admit(&mut self, floor: Floor, group: &GroupName, token: FencingToken) -> Result<(), Error> {
        self.highest = self.highest.max(token);
        if self.by_group.len() >= GROUPS_MAX {
            self.by_group.clear();
        }
        let seen = self.by_group.entry(group.clone()).or_default();
        // Above the floor, another session of this client has merely heard of a successor sooner.
        if token < *seen && *seen <= floor.0 {
            let what = format!("lead group {group:?} under token {token}");
            return Err(gone_back(&what, *seen));
        }
        *seen = token.max(*seen);
        Ok(())
    }
}

/// The highest token that a client had seen before it opened a session.
#[derive(Clone, Copy)]
pub(crate) struct Floor(FencingToken);

impl Floor {
    /// Refuses a node's session that begins below the floor. Tokens are revisions, so those of its
    /// tenures would be lower too.
    pub(crate) fn admit(self, session: SessionKey) -> Result<(), Error> {
        if session.created.0 < self.0.0 {
            let what = format!("open a session at revision {}", session.created);
            return Err(gone_back(&what, self.0));
        }
        Ok(())
    }
}

fn gone_back(what: &str, seen: FencingToken) -> Error {
    let message = format!(
        "{what}: this node has seen token {seen}, so the cluster's tokens have gone back; restore it again with a higher --epoch"
    );
    Error::new(ErrorKind::Fenced, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_token_below_one_from_before_the_session_is_refused() {
        let mut seen = Seen::default();
        let mut admits = |floor, group, token| {
            let (floor, group) = (Floor(FencingToken(floor)), GroupName::new(group).unwrap());
            seen.admit(floor, &group, FencingToken(token)).is_ok()
        };
        assert!(admits(0, "a", 7));
        assert!(admits(0, "a", 5), "a session that hears late");
        assert!(admits(7, "b", 5), "an older poll of another group");
        assert!(admits(7, "a", 7), "the same poll");
        assert!(!admits(7, "a", 6));
    }
}
