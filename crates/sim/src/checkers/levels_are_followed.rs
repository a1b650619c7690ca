//! No server is given data that its release cannot read, the feature level is only raised as far as
//! the members support it, and no client is served below the minimum (protocol, section 8).

use quorate_coord::FEATURE_LEVEL_MIN;
use quorate_types::{ClusterIdentity, FeatureLevel, OrNone, ReplicaId};

use super::{Verdict, Violation};

const CHECKER: &str = "levels_are_followed";

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct Levels {
    /// Messages and entries that servers read.
    pub read: u64,
    /// How often the level was raised.
    pub raised: u64,
    /// Clusters that began without one of their founders.
    pub began_without_founder: u64,
}

/// A leader logs a higher feature level.
#[derive(Debug)]
pub struct Raise {
    /// The new level.
    pub level: FeatureLevel,
    /// Whether a new cluster begins with it.
    pub is_first: bool,
    /// The highest level that each member supports; `None` if it is not connected to the leader.
    pub members: Vec<(ReplicaId, Option<FeatureLevel>)>,
}

impl Levels {
    /// A server reads something that needs `level`, and supports levels up to `most`.
    ///
    /// # Errors
    /// If its release cannot read that.
    pub fn on_read(&mut self, server: usize, level: FeatureLevel, most: FeatureLevel) -> Verdict {
        self.read += 1;
        if level <= most {
            return Ok(());
        }
        Err(Violation {
            checker: CHECKER,
            guarantee: "5: servers of two releases that work together can read all that they are sent",
            what: format!(
                "server {} supports feature level {most}, but was given data that needs {level}",
                server + 1
            ),
        })
    }

    /// Checks a raise.
    ///
    /// # Errors
    /// If a member does not support it, or is away from a cluster that is not new. Also if a new
    /// cluster begins lower than its connected founders allow.
    pub fn on_raise(&mut self, raise: &Raise) -> Verdict {
        let Raise {
            level,
            is_first,
            members,
        } = raise;
        self.raised += 1;
        let is_any_away = members.iter().any(|(_, most)| most.is_none());
        self.began_without_founder += u64::from(*is_first && is_any_away);
        let follows = |most: Option<FeatureLevel>| most.map_or(*is_first, |most| most >= *level);
        if let Some((member, _)) = members.iter().find(|(_, most)| !follows(*most)) {
            return Err(Violation {
                checker: CHECKER,
                guarantee: "5: a member is never locked out by an upgrade that did not wait for it",
                what: format!(
                    "the feature level is raised to {level}, but server {member} is not known to support it"
                ),
            });
        }
        let possible = members.iter().filter_map(|(_, most)| *most).min();
        if *is_first && possible > Some(*level) {
            return Err(Violation {
                checker: CHECKER,
                guarantee: "5: a new cluster has all features that its founders support",
                what: format!(
                    "the cluster begins at level {level}, not {}",
                    OrNone(&possible)
                ),
            });
        }
        Ok(())
    }

    /// A server whose state has this level and identity gives an answer other than a refusal.
    ///
    /// # Errors
    /// If the level is below the minimum, or the identity is missing.
    pub fn on_served(
        &self,
        server: usize,
        level: FeatureLevel,
        identity: Option<ClusterIdentity>,
    ) -> Verdict {
        if level >= FEATURE_LEVEL_MIN && identity.is_some() {
            return Ok(());
        }
        Err(Violation {
            checker: CHECKER,
            guarantee: "5: levels below the minimum are only replayed",
            what: format!(
                "server {} serves a client at feature level {level}, with the identity {}",
                server + 1,
                OrNone(&identity)
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use quorate_coord::{FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX};

    use super::*;

    const OLD: FeatureLevel = FEATURE_LEVEL_MIN;
    const NEW: FeatureLevel = FEATURE_LEVEL_MAX;

    #[test]
    fn data_that_is_too_new_and_service_that_is_too_early_are_reported() {
        let mut levels = Levels::default();
        assert!(levels.on_read(0, OLD, OLD).is_ok());
        assert!(levels.on_read(0, NEW, OLD).is_err());
        let identity = Some(ClusterIdentity(1));
        assert!(levels.on_served(0, OLD, identity).is_ok());
        assert!(levels.on_served(0, OLD, None).is_err());
        assert!(levels.on_served(0, FEATURE_LEVEL_FIRST, identity).is_err());
    }

    #[test]
    fn only_the_first_raise_may_ignore_a_member_that_is_away() {
        let is_right = |level, is_first, other| {
            let members = vec![(ReplicaId(1), Some(NEW)), (ReplicaId(2), other)];
            let raise = Raise {
                level,
                is_first,
                members,
            };
            Levels::default().on_raise(&raise).is_ok()
        };
        assert!(is_right(NEW, false, Some(NEW)));
        assert!(!is_right(NEW, false, Some(OLD)) && !is_right(NEW, false, None));
        assert!(is_right(NEW, true, None) && is_right(OLD, true, Some(OLD)));
        assert!(!is_right(NEW, true, Some(OLD)) && !is_right(OLD, true, None));
    }
}
