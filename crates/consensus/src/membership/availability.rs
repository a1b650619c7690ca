//! Whether the available voters of a configuration form its quorums.

use std::collections::BTreeMap;

use quorate_types::ReplicaId;

use super::MemberError;
use crate::Configuration;

impl Configuration {
    /// Whether these voters can elect one of them, and commit. Witnesses alone cannot.
    #[must_use]
    pub fn can_serve(&self, counts: impl Fn(ReplicaId) -> bool) -> bool {
        self.has_commit_quorum(&counts)
            && self.has_election_quorum(&counts)
            && (self.incoming.voters.iter()).any(|id| counts(*id) && self.may_lead(*id))
    }

    /// Checks that the drained voters of this final configuration are safe to stop.
    pub(super) fn check_drains(
        &self,
        is_available: impl Fn(ReplicaId) -> bool,
    ) -> Result<(), MemberError> {
        let is_safe = self.can_serve(|id| is_available(id) && !self.is_drained(id));
        match self.voters().into_iter().find(|id| self.is_drained(*id)) {
            Some(id) if !is_safe => Err(MemberError::NeedsDrained { id }),
            _ => Ok(()),
        }
    }

    pub(super) fn check_quorum(
        &self,
        is_available: impl Fn(ReplicaId) -> bool,
    ) -> Result<(), MemberError> {
        if self.can_serve(&is_available) {
            return Ok(());
        }
        let voters = self.incoming.voters.clone();
        let heard = (voters.iter().copied().filter(|id| is_available(*id))).collect();
        Err(MemberError::WouldLoseQuorum { voters, heard })
    }

    /// If the available voters form no quorum without `id`, the other voters that are unavailable.
    /// Drained ones count as such, since their operators may stop them.
    pub(super) fn missing_without(
        &self,
        id: ReplicaId,
        is_available: impl Fn(ReplicaId) -> bool,
    ) -> Option<BTreeMap<ReplicaId, String>> {
        let stays = |voter| voter != id && is_available(voter) && !self.is_drained(voter);
        if self.can_serve(stays) {
            return None;
        }
        let name = |id| self.members.get(&id).map(|of| of.name.clone());
        let voters = self.voters().into_iter();
        let missing = voters.filter(|voter| *voter != id && !stays(*voter));
        Some(
            missing
                .map(|voter| (voter, name(voter).unwrap_or_default()))
                .collect(),
        )
    }
}
