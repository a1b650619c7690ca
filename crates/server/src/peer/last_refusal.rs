//! Remembers the last process that was refused although it has a member's identity: a clone, one
//! with another disk, one that was not restored from the same snapshot, or one that cannot follow
//! the feature level. `quorate status` names it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use quorate_types::ReplicaId;

use super::handshake::RefusedPeer;

/// While such a process runs, it connects again much sooner.
const SHOWN: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct LastRefusal(ArcSwapOption<(Instant, String)>);

impl LastRefusal {
    pub(super) fn note(&self, member: ReplicaId, host: IpAddr, why: &RefusedPeer) {
        let text = format!("it refuses server {member} at {host}: {why}");
        self.0.store(Some(Arc::new((Instant::now(), text))));
    }

    /// The text of the warning, or `None` if no such process was refused within [`SHOWN`].
    pub(crate) fn describe(&self) -> Option<String> {
        let (at, text) = &*self.0.load_full()?;
        (at.elapsed() < SHOWN).then(|| text.clone())
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::FeatureLevel;

    use super::*;

    #[test]
    fn a_peer_that_is_held_too_low_is_named_with_the_upgrade_step() {
        let (member, known) = (ReplicaId(2), FeatureLevel::default());
        let last = LastRefusal::default();
        let why = RefusedPeer::BelowMinimum { member, known };
        last.note(member, [127, 0, 0, 1].into(), &why);
        let text = last.describe().unwrap();
        assert!(text.contains("first run 0.4.0"), "{text}");
    }
}
