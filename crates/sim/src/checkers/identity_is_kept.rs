//! A cluster gets one identity, and keeps it through changes of leader, restarts, snapshots and
//! restores. Otherwise its clients would take it for another cluster (protocol, section 7).

use quorate_coord::State;
use quorate_types::{ClusterIdentity, LogIndex, OrNone};

use super::{Verdict, Violation};

/// The identity that servers have shown to clients.
#[derive(Clone, Copy, Debug, Default)]
pub struct Identity {
    /// With the earliest entry after which a server showed it.
    shown: Option<(ClusterIdentity, LogIndex)>,
}

impl Identity {
    /// A server published this version.
    ///
    /// # Errors
    /// If it shows another identity than before, or has lost it.
    pub fn on_state(&mut self, server: usize, state: &State) -> Verdict {
        self.on_shown(server, state.applied().0, state.identity())
    }

    fn on_shown(
        &mut self,
        server: usize,
        index: LogIndex,
        found: Option<ClusterIdentity>,
    ) -> Verdict {
        match (self.shown, found) {
            (None, _) => self.shown = found.map(|it| (it, index)),
            (Some((known, since)), Some(found)) if known == found => {
                self.shown = Some((known, since.min(index)));
            }
            (Some((_, since)), None) if index < since => {}
            (Some((known, since)), _) => {
                return Err(violation(format!(
                    "at index {index} server {} shows the identity {}, but it was {known} at {since}",
                    server + 1,
                    OrNone(&found)
                )));
            }
        }
        Ok(())
    }

    /// What still holds for a cluster that is restored from a snapshot of this entry.
    #[must_use]
    pub fn restored_at(self, index: LogIndex) -> Self {
        let shown = self.shown.filter(|(_, since)| *since <= index);
        Self { shown }
    }

    /// The servers have settled.
    ///
    /// # Errors
    /// If no server has shown an identity.
    pub fn on_end(&self) -> Verdict {
        if self.shown.is_none() {
            let what = "the cluster has settled without an identity".to_owned();
            return Err(violation(what));
        }
        Ok(())
    }
}

fn violation(what: String) -> Violation {
    Violation {
        checker: "identity_is_kept",
        guarantee: "4: clients can tell their cluster from every other one",
        what,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_that_is_missing_changed_or_lost_is_reported() {
        let mut checker = Identity::default();
        assert!(checker.on_end().is_err());
        let mut show = |index, found: Option<u128>| {
            let verdict = checker.on_shown(0, LogIndex(index), found.map(ClusterIdentity));
            verdict.is_ok()
        };
        assert!(show(5, Some(1)) && show(4, None) && show(9, Some(1)));
        assert!(!show(6, None) && !show(3, Some(2)));
    }
}
