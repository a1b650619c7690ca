//! Who released each group in good order, as the log's events show it. That session has all
//! acknowledged writes, so some rules of elections make an exception for it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::Event;
use quorate_types::{Cause, GroupKey, Phase, SessionId};

/// The record, up to some event.
#[derive(Debug, Default)]
pub(crate) struct ReleasedBy {
    sessions: BTreeMap<GroupKey, SessionId>,
    /// Groups whose leader hands over because it has withdrawn.
    withdrawing: BTreeSet<GroupKey>,
}

impl ReleasedBy {
    pub(crate) fn on_event(&mut self, event: &Event) {
        let Event::Transition {
            group,
            to,
            cause,
            tenure,
            ..
        } = event
        else {
            return;
        };
        match to {
            Phase::Draining if *cause == Cause::Withdrawn => {
                self.withdrawing.insert(group.clone());
            }
            Phase::Active => {
                self.withdrawing.remove(group);
                self.sessions.remove(group);
            }
            Phase::Vacant => {
                let is_sound = !self.withdrawing.remove(group)
                    && *cause == Cause::Released
                    && tenure.activated_at.is_some()
                    && tenure.revoked_for != Some(Cause::Deposed);
                let holder = tenure.holder.filter(|_| is_sound);
                self.sessions.extend(holder.map(|it| (group.clone(), it)));
            }
            _ => {}
        }
    }

    /// The session that released a group, unless another has led since.
    pub(crate) fn session(&self, group: &GroupKey) -> Option<SessionId> {
        self.sessions.get(group).copied()
    }
}
