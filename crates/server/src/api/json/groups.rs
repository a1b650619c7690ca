//! Groups, and the leaders of one.

use quorate_coord::Group;
use quorate_types::{Action, GroupName, Phase};
use serde_json::{Value, json};

use super::outages::{Seen, newest_rows};
use super::{Answer, Ask, parse};
use crate::api::{explain, no_group};
use crate::history::interruptions::{has_ended, interrupted};

const CONTENDERS_MAX: usize = 200;

/// Interrupts a search about every 0.1 ms. Otherwise the kernel lets even a thread of low priority
/// finish its time slice, while keep-alives wait.
fn with_pauses<T>(groups: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    const GROUPS_BETWEEN_PAUSES: usize = 2_500;
    (1..).zip(groups).map(|(count, group)| {
        if count % GROUPS_BETWEEN_PAUSES == 0 {
            std::thread::sleep(std::time::Duration::from_micros(50));
        }
        group
    })
}

pub(super) fn row(group: &Group) -> Value {
    let state = crate::publish::deltas::group_state(group);
    json!({
        "name": state.name,
        "phase": state.phase,
        "leader": state.leader(),
        "tenure": state.tenure,
        "token": state.token,
        "vacancy": state.vacancy,
        "contenders": group.contenders.len(),
    })
}

impl Ask {
    /// The prefixes below `within` that the caller may see, sorted and without overlap.
    pub(super) fn visible_prefixes(&self, within: &str) -> Vec<String> {
        if self.allow(within).is_ok() {
            return vec![within.to_owned()];
        }
        let grants = self.version.state.roles().grants().filter(|(user, it)| {
            *user == self.caller.principal.as_str()
                && it.prefix.starts_with(within)
                && it.allows(Action::View, Some(&it.prefix))
        });
        let mut prefixes: Vec<_> = grants.map(|(_, it)| it.prefix).collect();
        prefixes.sort();
        prefixes.dedup_by(|longer, shorter| longer.starts_with(shorter.as_str()));
        prefixes
    }

    pub(super) fn groups(&self) -> Answer {
        let (state, query) = (&self.version.state, &self.query);
        let (after, prefixes) = (
            parse("after", &query.after, GroupName::new)?,
            self.visible_prefixes(&query.prefix),
        );
        let is_of_node = |it: &Group| {
            it.tenure
                .as_ref()
                .and_then(|it| it.node.as_ref())
                .is_some_and(|it| it.as_str() == query.node)
        };
        let all = prefixes
            .iter()
            .flat_map(|it| state.groups().after(it, after.as_ref()));
        let found = with_pauses(all).filter(|it| {
            !(query.troubled && it.phase.is_believed())
                && (query.node.is_empty() || is_of_node(it))
                && it.key.name.as_str().contains(&query.q)
        });
        Ok(self.page(found.map(|it| (&it.key.name, row(it)))))
    }

    pub(super) fn group(&self) -> Answer {
        let name = self.name(GroupName::new)?;
        self.allow(name.as_str())?;
        let found = self.version.state.group(&name).zip(explain::explain(
            &self.version,
            &self.api.history,
            &name,
        ));
        let (group, mut why) = found.ok_or_else(|| no_group(&name))?;
        why.contenders.truncate(CONTENDERS_MAX);
        let now_ms = crate::clock::wall().0;
        let date = |at| self.api.history.unix_ms(&self.version, at, now_ms);
        let outages = self.outages_where(|outage| interrupted(outage, group, date).is_some());
        let past = group.history.iter().filter_map(|it| {
            let (began_ms, cause) = (date(it.activated_at?), it.revoked_for.unwrap_or(it.cause));
            let seen = (outages.iter()).find(|seen| has_ended(&seen.outage, it, date));
            // The leader had stopped before the servers knew.
            let stopped_ms = seen.map(|seen| {
                let outage = &seen.outage;
                outage.began_ms.0 + outage.servers_down_ms.saturating_sub(outage.length_ms())
            });
            let ended_ms = date(it.ended_at).min(stopped_ms.unwrap_or(u64::MAX));
            Some(json!({
                "node": it.node, "tenure": it.number, "token": it.token,
                "began_ms": began_ms, "ended_ms": ended_ms.max(began_ms), "cause": cause,
                "was_waited_out": it.revoked_for.is_some(), "outage": seen.map(Seen::row),
            }))
        });
        let current = group.tenure.as_ref().and_then(|it| {
            Some(json!({
                "node": it.node, "tenure": it.number, "token": it.token,
                "began_ms": date(it.activated_at?), "ended_ms": null, "cause": it.revoked_for,
            }))
        });
        let leaders = Vec::from_iter(past.chain(current));
        let commands = [
            self.can_hand_over(&name).then_some("group transfer"),
            // Without `--yes` it only looks.
            (group.phase == Phase::Polling).then_some("accept-loss"),
        ];
        Ok(json!({
            "group": row(group), "why": why, "leaders": leaders, "now_ms": now_ms,
            "outages": newest_rows(&outages),
            "commands": Vec::from_iter(commands.into_iter().flatten()),
        }))
    }
}
