//! Outages, and the graphs of the last hour.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_coord::Group;
use quorate_types::{Outage, SessionId};
use serde::Serialize;

use super::{Answer, Ask, Page};
use crate::history::Minute;
use crate::history::interruptions::{interrupted, led_again_at};

/// The most outages on the page of something else.
const SHOWN_MAX: usize = 10;

type ByHolder<'a> = BTreeMap<SessionId, Vec<&'a Group>>;

/// An outage as the caller may see it.
pub(super) struct Seen {
    pub(super) outage: Arc<Outage>,
    /// Whether it is still being measured.
    is_open: bool,
    /// False if the caller's part of the groups is not known.
    has_groups: bool,
}

#[derive(Serialize)]
pub(super) struct OutageRow {
    #[serde(flatten)]
    outage: Arc<Outage>,
    what: String,
    length_ms: u64,
    is_ongoing: bool,
}

impl Seen {
    pub(super) fn row(&self) -> OutageRow {
        let mut what = quorate_text::describe_outage(&self.outage);
        if let Some(end) = what.find("; ").filter(|_| !self.has_groups) {
            what.truncate(end);
        }
        OutageRow {
            outage: Arc::clone(&self.outage),
            what,
            length_ms: self.outage.length_ms(),
            is_ongoing: self.is_ongoing(),
        }
    }

    pub(super) fn is_ongoing(&self) -> bool {
        self.is_open && self.outage.groups_unled > 0
    }
}

/// The rows of the first few.
pub(super) fn newest_rows<'a>(outages: impl IntoIterator<Item = &'a Seen>) -> Vec<OutageRow> {
    outages.into_iter().take(SHOWN_MAX).map(Seen::row).collect()
}

impl Ask {
    /// The outages that a test accepts, the newest first. A team sees its part of each.
    pub(super) fn outages_where(&self, is_wanted: impl Fn(&Outage) -> bool) -> Vec<Seen> {
        let (history, state) = (&self.api.history, &self.version.state);
        let open = history.unfinished_outages(state);
        let recorded = (history.recorded_outages(state, &open).into_iter()).map(|it| (it, false));
        let all = recorded.chain(open.into_iter().map(|outage| (outage.into(), true)));
        let seen = all
            .filter(|(outage, _)| is_wanted(outage))
            .map(|(outage, is_open)| Seen {
                outage,
                is_open,
                has_groups: true,
            });
        let mut all = Vec::from_iter(seen);
        if self.allow("").is_err() {
            let prefixes = self.visible_prefixes("");
            let by_holder = self.groups_by_past_holder(&prefixes, &all);
            all.retain_mut(|seen| self.keep_own_part(seen, &by_holder));
        }
        all.sort_by_key(|seen| std::cmp::Reverse(seen.outage.began_ms));
        all
    }

    pub(super) fn all_outages(&self) -> Vec<Seen> {
        self.outages_where(|_| true)
    }

    /// The caller's groups that each session has led, for the records that name only some.
    fn groups_by_past_holder<'a>(
        &'a self,
        prefixes: &'a [String],
        outages: &[Seen],
    ) -> ByHolder<'a> {
        let large = (outages.iter().map(|seen| &seen.outage))
            .filter(|outage| outage.groups > outage.tenures.len() as u64);
        let mut found = ByHolder::from_iter(large.filter_map(|it| Some((it.id.session?, vec![]))));
        if found.is_empty() {
            return found;
        }
        for prefix in prefixes {
            for group in self.version.state.groups().with_prefix(prefix) {
                for holder in group.history.iter().filter_map(|past| past.holder) {
                    found.entry(holder).and_modify(|groups| groups.push(group));
                }
            }
        }
        found
    }

    /// Takes other teams' groups out of an outage, and returns whether anything is left.
    fn keep_own_part(&self, seen: &mut Seen, by_holder: &ByHolder<'_>) -> bool {
        let (state, whole) = (&self.version.state, Arc::clone(&seen.outage));
        let now_ms = crate::clock::wall().0;
        let date = |at| self.api.history.unix_ms(&self.version, at, now_ms);
        let named = (whole.tenures.iter()).filter(|it| self.allow(it.0.as_str()).is_ok());
        let mut own = BTreeMap::from_iter(named.cloned());
        let led = whole.id.session.and_then(|id| by_holder.get(&id));
        for group in led.into_iter().flatten() {
            own.extend(interrupted(&whole, group, date).map(|it| (group.key.name.clone(), it)));
        }
        if own.len() as u64 >= whole.groups {
            return true;
        }
        let part = Arc::make_mut(&mut seen.outage);
        (part.groups, part.groups_unled) = (0, 0);
        (part.leaderless_ms, part.leaderless_ms_max) = (0, 0);
        part.tenures.clear();
        // A lease that lapses with the servers leaves no trace in its group's history.
        seen.has_groups = whole.node.is_some();
        for (name, token) in own.into_iter().filter(|_| seen.has_groups) {
            let led_at = state.group(&name).and_then(|it| led_again_at(it, token));
            let ms = led_at.map_or(u64::MAX, |at| date(at).saturating_sub(whole.began_ms.0));
            let ms = ms.min(whole.leaderless_ms_max);
            part.groups += 1;
            part.groups_unled += u64::from(led_at.is_none() && whole.groups_unled > 0);
            part.leaderless_ms += ms;
            part.leaderless_ms_max = part.leaderless_ms_max.max(ms);
            if part.tenures.len() < Outage::TENURES_MAX {
                part.tenures.push((name, token));
            }
        }
        part.groups > 0 || !seen.has_groups
    }

    pub(super) fn last_hour(&self, outages: &[Seen]) -> Vec<Minute> {
        let outages = outages
            .iter()
            .map(|seen| Arc::clone(&seen.outage))
            .collect();
        let (api, now_ms) = (&self.api, crate::clock::wall().0);
        api.history.last_hour(&api.replica.metrics, outages, now_ms)
    }

    pub(super) fn outages(&self) -> Answer<Page<OutageRow>> {
        let (all, after) = (self.all_outages(), self.after_number()?);
        let rows = (0..).zip(&all).filter(|(place, _)| Some(*place) > after);
        let rows = rows.map(|(place, seen)| (place, seen.row()));
        let is_wanted = |OutageRow { outage, what, .. }: &OutageRow| {
            let trace = outage.trace.to_string();
            let names = (outage.tenures.iter().map(|(group, _)| group.as_str()))
                .chain(outage.node.iter().map(|node| node.as_str()));
            self.finds([what, outage.cause.name(), &trace].into_iter().chain(names))
        };
        Ok(self.page(rows.filter(|(_, row)| is_wanted(row))))
    }
}
