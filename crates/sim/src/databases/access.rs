//! Agents whose user loses its password, its role, or its existence.

use super::{TTL_MS, World};
use crate::checkers::Verdict;

/// What the servers let the agents' user do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Granted,
    /// Logins fail, but open sessions go on.
    NewPassword,
    /// Logins fail, and sessions are no longer kept alive.
    UserRemoved,
    /// It logs in, but all its calls are denied.
    RoleRevoked,
    /// It may only read the group.
    ViewOnly,
}

impl Access {
    pub(super) const LOSSES: [Self; 3] = [Self::UserRemoved, Self::RoleRevoked, Self::ViewOnly];

    pub(super) fn keeps_sessions(self) -> bool {
        !Self::LOSSES.contains(&self)
    }
}

impl World {
    pub(super) fn access(&self) -> Access {
        let (access, until_ms) = self.restriction;
        match self.now_ms < until_ms {
            true => access,
            false => Access::Granted,
        }
    }

    /// Ends a run, once no other fault can stop the primary. A new password must not stop it, a
    /// lost user or role must, and the set must come back with the access.
    pub(super) fn check_denials(&mut self) -> Verdict {
        self.run_while(6 * TTL_MS, |_| true)?;
        if !self.is_whole() || !self.has_all_votes() {
            return Ok(());
        }
        let is_writable = |world: &Self| world.writable().next().is_some();
        self.restriction = (Access::NewPassword, u64::MAX);
        if !self.run_while(TTL_MS, is_writable)? {
            return self.violation("writes_go_on", "a new password has stopped the primary");
        }
        let loss = Access::LOSSES[self.random.usize(..Access::LOSSES.len())];
        self.restriction = (loss, u64::MAX);
        self.run_while(3 * TTL_MS, |_| true)?;
        if is_writable(self) {
            let what = format!("a primary takes writes after {loss:?}");
            return self.violation("denied_primaries_stop", what);
        }
        self.count("primaries stopped by a denial");
        self.restriction = (Access::Granted, 0);
        match self.run_while(30 * TTL_MS, |world| !world.is_whole())? {
            true => self.violation("sets_recover", "the set is not whole after a denial"),
            false => Ok(()),
        }
    }
}
