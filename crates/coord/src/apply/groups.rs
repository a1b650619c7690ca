//! Changes of many groups. A shard follows each change of its group before the next one is made.

use quorate_text::Quantity;
use quorate_types::{ContenderSpec, GroupName, Principal, Report, SessionKey, TenureId};

use crate::command::validate;
use crate::context::Context;
use crate::groups::commands::Candidacy;
use crate::reply::{Outcome, Rejection, batch_outcome};
use crate::state::State;

impl State {
    /// Elects, polls or hands over in all groups that have changed.
    pub(super) fn settle_all(&mut self, cx: &mut Context<'_>) {
        self.shard_writer().follow_groups(cx);
        self.group_writer().settle_heirs(cx);
        while let Some(id) = cx.dirty.pop_first() {
            self.group_writer().settle(cx, id);
            self.shard_writer().follow_groups(cx);
        }
    }

    /// For a raise of the level: an agent reports a failure only when it begins.
    pub(super) fn reconsider_failing_holders(&mut self, cx: &mut Context<'_>) {
        let nodes = self.operations.agents().known().map(|(node, _)| node);
        let failing = nodes.filter(|node| self.nodes().is_failing(node));
        for node in failing.cloned().collect::<Vec<_>>() {
            self.group_writer().reconsider_holder(cx, &node);
        }
    }

    /// Applies each item of a batch on its own, and lists those that were refused.
    fn apply_batch<T>(
        &mut self,
        cx: &mut Context<'_>,
        (quantity, items): (Quantity, &[T]),
        mut apply: impl FnMut(&mut Self, &mut Context<'_>, &T) -> Result<(), Rejection>,
    ) -> Outcome {
        validate::batch(quantity, items.len())?;
        let mut refused = Vec::new();
        for (at, item) in (0..).zip(items) {
            refused.extend(apply(self, cx, item).err().map(|why| (at, why)));
            self.shard_writer().follow_groups(cx);
        }
        batch_outcome(refused)
    }

    pub(super) fn contend_all(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        key: SessionKey,
        groups: &[(GroupName, ContenderSpec)],
    ) -> Outcome {
        let mut candidacy = Candidacy::new(&self.sessions, key)?;
        self.apply_batch(cx, (Quantity::Groups, groups), |state, cx, (name, spec)| {
            state
                .group_writer()
                .contend(cx, caller, &mut candidacy, (name, spec))
        })
    }

    pub(super) fn withdraw_all(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        groups: &[GroupName],
    ) -> Outcome {
        let node = self.sessions.find(key)?.node.clone();
        self.apply_batch(cx, (Quantity::Groups, groups), |state, cx, name| {
            let id = state.groups.find_any(name)?;
            if let Some(node) = &node {
                state.shard_writer().stop_leaving(cx, id, node);
            }
            state.group_writer().withdraw(cx, key, id);
            Ok(())
        })
    }

    pub(super) fn report_all(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        reports: &[(TenureId, Report)],
    ) -> Outcome {
        self.sessions.find(key)?;
        self.apply_batch(cx, (Quantity::Reports, reports), |state, cx, item| {
            let (tenure, report) = item;
            if let Report::Released { .. } = report
                && let Ok(id) = state.groups().reported(tenure)
                && state.groups().by_id(id).holder() == Some(key.id)
            {
                state.shard_writer().keep_needed_leader(cx, id);
            }
            state.group_writer().report(cx, key, tenure, *report)
        })
    }
}
