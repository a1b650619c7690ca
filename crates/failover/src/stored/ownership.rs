//! Is this process the agent's database, and is its data the set's?
//! (docs/internals/failover.md#whose-database-it-is)

use quorate_types::{DataPosition, FencingToken};

use super::Stored;
use crate::driver::{Log, Observation, Role};

impl Stored {
    /// Why the process that has answered may be somebody else's. It must then get no order.
    pub(crate) fn doubt_about(&self, seen: &Observation) -> Option<String> {
        if !self.is_new_run(seen) {
            return None;
        }
        let address = &seen.address;
        if seen.site.is_elsewhere {
            return Some(format!(
                "the database at {address} is not on this host, so it gets no orders; correct \
                 the address, or set `redis.same_host = false`"
            ));
        }
        let (known, found) = self.directory.as_ref().zip(seen.site.directory.as_ref())?;
        let has_no_other_data = match &seen.log {
            Log::History { is_empty: true, .. } => true,
            Log::History {
                loaded: Some(file), ..
            } => self.position_in(&file.history, file.offset).is_some(),
            log => self.exact_position(log).is_some(),
        };
        let has_moved = seen.role == Role::Parked && has_no_other_data;
        (known != found && !has_moved).then(|| {
            format!(
                "the database at {address} has its files in {found}, not in {known}, so it gets \
                 no orders; correct the address, or if it is this node's, restart the agent \
                 without the folder `databases` of its `state_dir`"
            )
        })
    }

    /// Call it when the node is to join the set, for the first time or again.
    pub(crate) fn begin_joining(&mut self) {
        if !std::mem::replace(&mut self.is_outside, true)
            && let Some(copy) = &mut self.copy
        {
            (copy.followed, copy.saved) = (FencingToken::ZERO, None);
        }
    }

    /// Call it for a new process. Files without the fence's marks are not those of the last one.
    pub(super) fn check_files(&mut self, seen: &Observation) {
        let position = (self.exact_position(&seen.log)).or(self.loaded_rank(&seen.log));
        self.is_outside |= self.had_fence && seen.has_fence && position.is_none();
    }

    /// Whether a copy's past in the set says nothing about its data.
    pub(super) fn is_from_outside(&self, log: &Log) -> bool {
        let is_exact = self.loaded(log).is_some_and(|(_, file)| file.is_exact);
        self.is_outside && self.exact_position(log).is_none() && !is_exact
    }

    /// Whether the set's histories, or the one that the set began with, explain a log.
    pub(crate) fn knows_history(&self, log: &Log) -> bool {
        let Log::History { id, .. } = log else {
            return false;
        };
        let mut forks = self.lineages.iter().map(|lineage| &lineage.fork);
        self.exact_position(log).is_some() || forks.any(|fork| fork.adopted.as_ref() == Some(id))
    }

    /// Whether a tenure has all the data of a copy that is older than the set, as of a replica that
    /// the first primary had.
    pub(super) fn has_adopted(&self, token: FencingToken, log: &Log) -> bool {
        let Log::History {
            id,
            offset: Some(offset),
            ..
        } = log
        else {
            return false;
        };
        let mut forks = self.lineages.iter().map(|lineage| &lineage.fork);
        forks.any(|fork| {
            let start = DataPosition {
                token: fork.token,
                offset: fork.start,
            };
            fork.adopted.as_ref() == Some(id)
                && *offset <= fork.start
                && (fork.token == token || self.contains(token, start))
        })
    }
}
