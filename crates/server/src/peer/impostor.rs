//! Remembers the last process that was refused although it has a member's identity: a clone, one
//! with another disk, or one that was not restored from the same snapshot. `quorate status` names
//! it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use quorate_types::ReplicaId;

use super::handshake::RefusedPeer;

/// While such a process runs, it connects again much sooner.
const SHOWN: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct Impostor(ArcSwapOption<(Instant, String)>);

impl Impostor {
    pub(super) fn note(&self, member: ReplicaId, host: IpAddr, why: &RefusedPeer) {
        use RefusedPeer::{Clone, DiskChanged, OtherEpoch, OtherOrigin};
        if matches!(
            why,
            Clone { .. } | DiskChanged { .. } | OtherEpoch { .. } | OtherOrigin
        ) {
            let text = format!("it refuses server {member} at {host}: {why}");
            self.0.store(Some(Arc::new((Instant::now(), text))));
        }
    }

    /// The text of the warning, or `None` if no such process was refused within [`SHOWN`].
    pub(crate) fn describe(&self) -> Option<String> {
        let (at, text) = &*self.0.load_full()?;
        (at.elapsed() < SHOWN).then(|| text.clone())
    }
}
