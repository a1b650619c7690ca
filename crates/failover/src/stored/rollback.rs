//! Notices a host that was restored from an image of its disk, taken while it was shut down.
//!
//! The agent's file, the data and the record of the shutdown then agree with each other. So the
//! other agents remember each restart that a copy's id has survived, and no restart counts twice.

use quorate_types::{DataId, DataPosition, NodeName};
use serde::{Deserialize, Serialize};

use super::{Stored, Vote};
use crate::status::Status;

/// The last restart through which a copy has kept its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    data: DataId,
    /// How many restarts that id has survived.
    count: u32,
    /// The process that this one started.
    run: String,
}

impl Stored {
    pub(crate) fn last_restart(&self) -> Option<Restart> {
        let copy = self.copy.as_ref()?;
        Some(Restart {
            data: copy.vote.claim().unwrap_or(copy.data),
            count: copy.vote.proof()?.restarts,
            run: copy.run.clone(),
        })
    }

    /// Remembers a peer's restart, unless it repeats a known one.
    pub(crate) fn witness(&mut self, peer: &Status) {
        let (Some(restart), known) = (&peer.restart, self.witnessed.get(&peer.node)) else {
            return;
        };
        if known.is_none_or(|known| known.data != restart.data || known.count < restart.count) {
            self.witnessed.insert(peer.node.clone(), restart.clone());
        }
    }

    /// Whether a peer has seen this node's copy restart from the same shutdown before.
    pub(crate) fn is_rolled_back(&self, node: &NodeName, peer: &Status) -> bool {
        let restarts = self.last_restart().zip(peer.witnessed.get(node));
        restarts.is_some_and(|(own, seen)| {
            seen.data == own.data && seen.count >= own.count && *seen != own
        })
    }

    /// Whether the copy has kept its vote through a restart, and has not moved on since.
    pub(crate) fn has_restarted_at(&self, position: DataPosition) -> bool {
        let proof = self.copy.as_ref().and_then(|copy| copy.vote.proof());
        proof.is_some_and(|proof| proof.complete_at == position)
    }

    /// The id that this copy gets back once its peers have had the chance to object.
    pub(crate) fn claim(&self) -> Option<DataId> {
        self.copy.as_ref()?.vote.claim()
    }

    pub(crate) fn settle_claim(&mut self, is_granted: bool) {
        let Some(copy) = &mut self.copy else {
            return;
        };
        match copy.vote {
            Vote::Claimed(id, proof) if is_granted => {
                (copy.data, copy.vote) = (id, Vote::Valid(proof));
            }
            Vote::Claimed(_, proof) => copy.vote = Vote::Lost(proof.complete_at),
            Vote::New | Vote::Valid(_) | Vote::Lost(_) => {}
        }
    }
}
