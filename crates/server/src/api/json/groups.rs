//! Groups, and the leaders of one.

use std::collections::BTreeSet;

use quorate_coord::Group;
use quorate_types::{Action, Cause, FencingToken, GroupName, NodeName, Phase, TenureNumber};
use quorate_wire::api::Explanation;
use serde::Serialize;

use super::commands::Commands;
use super::outages::{OutageRow, newest_rows};
use super::timeline::{Leader, leaders_of};
use super::{Answer, Ask, Page, parse};
use crate::api::{explain, no_group};
use crate::history::interruptions::{interrupted, left_by_a_crash};
use crate::problems::lacks_leader;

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

#[derive(Serialize)]
pub(super) struct GroupRow {
    name: GroupName,
    phase: Phase,
    leader: Option<NodeName>,
    tenure: TenureNumber,
    token: FencingToken,
    vacancy: Option<Cause>,
    contenders: usize,
}

#[derive(Serialize)]
pub(super) struct GroupList {
    #[serde(flatten)]
    page: Page<GroupRow>,
    /// How many match, on all pages.
    total: usize,
}

#[derive(Serialize)]
pub(super) struct GroupPage {
    group: GroupRow,
    why: Explanation,
    leaders: Vec<Leader>,
    now_ms: u64,
    outages: Vec<OutageRow>,
    commands: Commands,
}

pub(super) fn row(group: &Group) -> GroupRow {
    let state = crate::publish::deltas::group_state(group);
    GroupRow {
        leader: state.leader().cloned(),
        name: state.name,
        phase: state.phase,
        tenure: state.tenure,
        token: state.token,
        vacancy: state.vacancy,
        contenders: group.contenders.len(),
    }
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

    pub(super) fn groups(&self) -> Answer<GroupList> {
        let (state, query) = (&self.version.state, &self.query);
        let (after, prefixes) = (
            parse("after", &query.after, GroupName::new)?,
            self.visible_prefixes(&query.prefix),
        );
        let crashed = BTreeSet::from_iter(left_by_a_crash(state).map(|group| &group.key.name));
        let is_wanted = |group: &&Group| {
            let (name, tenure) = (&group.key.name, group.tenure.as_ref());
            let node = tenure.and_then(|tenure| tenure.node.as_ref());
            let node = node.map_or("", NodeName::as_str);
            (!query.troubled || lacks_leader(group) || crashed.contains(name))
                && (query.node.is_empty() || node == query.node.trim())
                && self.finds([name.as_str(), group.phase.name(), node])
        };
        let found = |after| {
            let all = (prefixes.iter()).flat_map(move |it| state.groups().after(it, after));
            with_pauses(all).filter(is_wanted)
        };
        let is_all =
            prefixes == [""] && !query.troubled && query.node.is_empty() && self.search.is_empty();
        Ok(GroupList {
            page: self.page(found(after.as_ref()).map(|group| (&group.key.name, row(group)))),
            total: if is_all {
                state.groups().count()
            } else {
                found(None).count()
            },
        })
    }

    pub(super) fn group(&self) -> Answer<GroupPage> {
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
        let commands = [
            self.can_hand_over(&name).then_some("group transfer"),
            // Without `--yes` it only looks.
            (group.phase == Phase::Polling).then_some("accept-loss"),
        ];
        Ok(GroupPage {
            group: row(group),
            why,
            leaders: leaders_of(group, &outages, date),
            now_ms,
            outages: newest_rows(&outages),
            commands: commands.into_iter().flatten().collect(),
        })
    }
}
