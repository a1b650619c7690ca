//! A node answers the directives of the equal groups together, in one report.
//!
//! A uniform batch keeps the groups' states equal. In a mixed one, some groups are ready, some are
//! not, and some fail, so a shortcut for equal groups must tell them apart.

use super::*;

impl World {
    pub(super) fn is_batched(&self, tenure: &TenureId) -> bool {
        self.equal_groups()
            .contains(&self.group_index[&tenure.group])
    }

    pub(super) fn send_batch(&mut self, node: usize) {
        let batch = std::mem::take(&mut self.nodes[node].batch);
        let has_ready = batch
            .iter()
            .any(|(_, reaction)| *reaction == Reaction::Ready);
        let odds = if has_ready { 3 } else { 12 };
        let is_mixed = batch.len() > 1 && !self.is_calm() && self.random.u8(..odds) == 0;
        if is_mixed {
            self.stats.fault("mixed batch over equal groups");
        }
        for (tenure, reaction) in batch {
            let reaction = match self.random.u8(..10) {
                0..4 if is_mixed => continue,
                4 if is_mixed && reaction == Reaction::Release => Reaction::Decline,
                4 if is_mixed => Reaction::Failed,
                _ => reaction,
            };
            self.queue_report(node, &tenure, reaction);
        }
        self.on_lease_changed(node);
        self.next_request(node);
    }

    /// Sometimes takes a priority above all earlier ones, so that the holders hand over all equal
    /// groups at once.
    pub(super) fn claim_equal_groups(&mut self, node: usize) {
        let groups = self.equal_groups();
        if groups.is_empty() || self.is_calm() || self.random.u8(..40) > 0 {
            return;
        }
        let priorities = self
            .nodes
            .iter()
            .filter_map(|it| it.priorities.get(&groups.start));
        let priority = priorities.max().map_or(1, |highest| highest + 1);
        self.nodes[node]
            .priorities
            .extend(groups.clone().map(|group| (group, priority)));
        self.stand_in(node, groups);
    }
}
