//! The feature levels that this server supports: what it announces in the handshake, and which
//! peers it refuses (protocol, section 8).

use quorate_coord::{FEATURE_LEVEL_MAX, FEATURE_LEVEL_MIN};
use quorate_types::{FeatureLevel, ReplicaId};
use tokio::sync::watch;

use super::handshake::RefusedPeer;

/// The level in force, and the highest to which the cluster may be raised.
pub(crate) struct Levels {
    /// The highest level known to be in force, applied here or announced by a peer that is ahead.
    /// It never falls.
    in_force: watch::Sender<FeatureLevel>,
    /// The highest level that the operator allows.
    allowed: FeatureLevel,
}

impl Levels {
    pub(crate) fn new(in_force: FeatureLevel, allowed: FeatureLevel) -> Self {
        Self {
            in_force: watch::Sender::new(in_force),
            allowed,
        }
    }

    /// The range that this server announces. It supports the level in force even if the operator
    /// allows less, because the operator was asked before the level was raised.
    pub(crate) fn range(&self) -> (FeatureLevel, FeatureLevel) {
        let in_force = *self.in_force.borrow();
        (in_force, self.allowed.max(in_force))
    }

    /// Records that a level is in force.
    pub(crate) fn reached(&self, level: FeatureLevel) {
        let is_news = self.in_force.send_if_modified(|known| {
            let is_news = level > *known;
            *known = level.max(*known);
            is_news
        });
        if is_news {
            tracing::info!(
                feature_level = level.0,
                "a feature level is in force: servers that do not support it are refused"
            );
        }
    }

    /// Refuses a peer that does not support the minimum or the level in force, or whose level this
    /// server does not support.
    pub(super) fn check(
        &self,
        own: ReplicaId,
        peer: ReplicaId,
        theirs: (FeatureLevel, FeatureLevel),
    ) -> Result<(), RefusedPeer> {
        let older = |member, known, in_force| {
            Err(RefusedPeer::OlderRelease {
                member,
                known,
                in_force,
            })
        };
        if theirs.0 > FEATURE_LEVEL_MAX {
            return older(own, FEATURE_LEVEL_MAX, theirs.0);
        }
        if theirs.1 < FEATURE_LEVEL_MIN {
            let (member, known) = (peer, theirs.1);
            return Err(RefusedPeer::BelowMinimum { member, known });
        }
        self.reached(theirs.0);
        let in_force = *self.in_force.borrow();
        if theirs.1 < in_force {
            return older(peer, theirs.1, in_force);
        }
        Ok(())
    }

    /// Waits until a higher level than this is in force.
    pub(super) async fn above(&self, level: FeatureLevel) {
        let mut in_force = self.in_force.subscribe();
        let above = in_force.wait_for(|now| *now > level).await;
        drop(above.expect("self holds the sender"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: FeatureLevel = FeatureLevel(4);
    const NEW: FeatureLevel = FeatureLevel(5);
    const OWN: ReplicaId = ReplicaId(1);
    const PEER: ReplicaId = ReplicaId(3);

    #[test]
    fn the_previous_release_is_welcome_until_the_level_is_raised() {
        let levels = Levels::new(OLD, NEW);
        assert_eq!(levels.range(), (OLD, NEW));
        assert_eq!(levels.check(OWN, PEER, (OLD, OLD)), Ok(()));
        levels.reached(NEW);
        assert_eq!(levels.range(), (NEW, NEW));
        let refused = levels.check(OWN, PEER, (OLD, OLD)).unwrap_err();
        assert_eq!(
            refused.to_string(),
            "the cluster is at feature level 5, but the release of member 3 supports at most 4: start a newer release there"
        );
    }

    #[test]
    fn a_peer_may_be_below_the_minimum_only_if_it_can_rise_to_it() {
        let three = FeatureLevel(3);
        let levels = Levels::new(three, NEW);
        assert_eq!(levels.check(OWN, PEER, (three, OLD)), Ok(()));
        let refused = levels.check(OWN, PEER, (three, three)).unwrap_err();
        assert!(refused.to_string().contains("first run 0.4.0"), "{refused}");
    }

    #[test]
    fn what_is_in_force_is_followed_though_the_operator_allows_less() {
        let levels = Levels::new(OLD, OLD);
        assert_eq!(levels.range(), (OLD, OLD));
        // Learned from a peer that is ahead.
        assert_eq!(levels.check(OWN, PEER, (NEW, NEW)), Ok(()));
        assert_eq!(levels.range(), (NEW, NEW));
    }

    #[test]
    fn a_cluster_beyond_this_release_is_refused_in_the_same_words() {
        let levels = Levels::new(NEW, NEW);
        let ahead = FeatureLevel(FEATURE_LEVEL_MAX.0 + 1);
        let refused = levels.check(OWN, PEER, (ahead, ahead)).unwrap_err();
        let RefusedPeer::OlderRelease { member, .. } = refused else {
            panic!("{refused}")
        };
        assert_eq!(member, OWN);
    }
}
