//! A drain that is granted without force says that its server is safe to stop
//! (docs/guides/members.md). So the other voters must form a quorum with one that can lead,
//! without drained ones, and without those whose disks have hung ever since the operator asked.

use quorate_consensus::Configuration;
use quorate_types::ReplicaId;

use super::{Verdict, Violation};
use crate::reference::Quorum;

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct Drains {
    /// Drains of voters that were granted without force.
    pub checked: u64,
}

impl Drains {
    /// The drain of `id` was granted, and has led to `members`.
    ///
    /// # Errors
    /// If stopping that server would stop all writes.
    pub fn on_granted(
        &mut self,
        id: ReplicaId,
        members: &Configuration,
        hung: &[ReplicaId],
    ) -> Verdict {
        if members.is_joint() || !members.is_voter(id) {
            return Ok(());
        }
        self.checked += 1;
        let stays = |voter| voter != id && !members.is_drained(voter) && !hung.contains(&voter);
        let mut may_lead = members.incoming.voters.difference(&members.witnesses);
        if Quorum::Commit.is_met(members, stays)
            && Quorum::Election.is_met(members, stays)
            && may_lead.any(|it| stays(*it))
        {
            return Ok(());
        }
        Err(Violation {
            checker: "drains_are_safe",
            guarantee: "7: the others go on without a server that is called safe to stop",
            what: format!("server {id} was drained in {members:?}, with hung disks at {hung:?}"),
        })
    }
}
