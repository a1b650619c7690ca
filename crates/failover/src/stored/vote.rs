//! What a restart of its database has done to a copy's vote (docs/internals/failover.md#recovery).

use quorate_types::{DataId, DataPosition};
use serde::{Deserialize, Serialize};

/// A copy votes under an id that the set lists. This says whether it has kept its earlier id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "VoteFields", into = "VoteFields")]
pub(super) enum Vote {
    /// Its id is new, and counts once a primary has confirmed it as a member.
    #[default]
    New,
    /// No agent has watched its restart. It gets this id back once enough peers have been heard.
    Claimed(DataId, Proof),
    /// It has kept its id.
    Valid(Proof),
    /// Its claim was refused, so its id is new. It still has all writes up to this position.
    Lost(DataPosition),
}

/// A restart in which a copy has provably lost nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Proof {
    /// The position at which it has restarted.
    pub(super) complete_at: DataPosition,
    /// How many restarts its id has survived, with this one.
    pub(super) restarts: u32,
}

impl Vote {
    pub(super) fn proof(self) -> Option<Proof> {
        match self {
            Self::Claimed(_, proof) | Self::Valid(proof) => Some(proof),
            Self::New | Self::Lost(_) => None,
        }
    }

    pub(super) fn claim(self) -> Option<DataId> {
        match self {
            Self::Claimed(id, _) => Some(id),
            _ => None,
        }
    }

    pub(super) fn complete_at(self) -> Option<DataPosition> {
        match self {
            Self::Lost(at) => Some(at),
            _ => Some(self.proof()?.complete_at),
        }
    }

    /// The vote of the copy `id` after another restart, which has kept all writes up to `end`.
    pub(super) fn after_restart(self, id: DataId, end: DataPosition) -> Self {
        let proof = Proof {
            complete_at: self.complete_at().unwrap_or_default().max(end),
            restarts: (self.proof()).map_or(1, |proof| proof.restarts.saturating_add(1)),
        };
        Self::Claimed(self.claim().unwrap_or(id), proof)
    }
}

/// A vote in the agent's file.
#[derive(Serialize, Deserialize)]
struct VoteFields {
    complete_at: Option<DataPosition>,
    #[serde(default)]
    restarts: u32,
    claim: Option<DataId>,
}

impl From<VoteFields> for Vote {
    fn from(fields: VoteFields) -> Self {
        let Some(complete_at) = fields.complete_at else {
            return Self::New;
        };
        let proof = Proof {
            complete_at,
            restarts: fields.restarts,
        };
        match fields.claim {
            Some(id) => Self::Claimed(id, proof),
            None if proof.restarts > 0 => Self::Valid(proof),
            None => Self::Lost(complete_at),
        }
    }
}

impl From<Vote> for VoteFields {
    fn from(vote: Vote) -> Self {
        Self {
            complete_at: vote.complete_at(),
            restarts: vote.proof().map_or(0, |proof| proof.restarts),
            claim: vote.claim(),
        }
    }
}
