//! Outages, and the graphs of the last hour.

use std::sync::Arc;

use quorate_types::Outage;
use serde_json::{Value, json};

use super::{Answer, Ask};

/// The most outages on the page of something else.
const SHOWN_MAX: usize = 10;

/// An outage as the caller may see it.
pub(super) struct Seen {
    pub(super) outage: Arc<Outage>,
    /// Whether it is still being measured.
    is_open: bool,
}

impl Seen {
    pub(super) fn row(&self) -> Value {
        let mut row = json!(self.outage);
        row["what"] = json!(quorate_text::describe_outage(&self.outage));
        row["length_ms"] = json!(self.outage.length_ms());
        row["is_ongoing"] = json!(self.is_open && self.outage.groups_unled > 0);
        row
    }
}

/// The rows of the first few.
pub(super) fn newest_rows<'a>(outages: impl IntoIterator<Item = &'a Seen>) -> Vec<Value> {
    outages.into_iter().take(SHOWN_MAX).map(Seen::row).collect()
}

impl Ask {
    /// The outages that a test accepts, the newest first, and without other teams' groups.
    pub(super) fn outages_where(&self, is_wanted: impl Fn(&Outage) -> bool) -> Vec<Seen> {
        let (history, state) = (&self.api.history, &self.version.state);
        let open = history.unfinished_outages(state);
        let recorded = (history.recorded_outages(state, &open).into_iter()).map(|it| (it, false));
        let all = recorded.chain(open.into_iter().map(|outage| (outage.into(), true)));
        let seen = all
            .filter(|(outage, _)| is_wanted(outage))
            .map(|(mut outage, is_open)| {
                if self.allow("").is_err() {
                    let tenures = &mut Arc::make_mut(&mut outage).tenures;
                    tenures.retain(|(group, _)| self.allow(group.as_str()).is_ok());
                }
                Seen { outage, is_open }
            });
        let mut all = Vec::from_iter(seen);
        all.sort_by_key(|seen| std::cmp::Reverse(seen.outage.began_ms));
        all
    }

    /// A team sees the outages of the servers, and those that name one of its groups.
    pub(super) fn all_outages(&self) -> Vec<Seen> {
        self.outages_where(|outage| {
            let mut groups = outage.tenures.iter().map(|(group, _)| group.as_str());
            outage.node.is_none() || groups.any(|group| self.allow(group).is_ok())
        })
    }

    pub(super) fn last_hour(&self, outages: &[Seen]) -> Value {
        let outages = outages
            .iter()
            .map(|seen| Arc::clone(&seen.outage))
            .collect();
        let (api, now_ms) = (&self.api, crate::clock::wall().0);
        json!(api.history.last_hour(&api.metrics, outages, now_ms))
    }

    pub(super) fn outages(&self) -> Answer {
        let (all, after) = (self.all_outages(), self.after_number()?);
        let rows = (0..).zip(&all).filter(|(place, _)| Some(*place) > after);
        let rows = rows.map(|(place, seen)| (place, seen.row()));
        let text = &self.query.q;
        let is_wanted = |row: &Value| row["what"].as_str().is_some_and(|what| what.contains(text));
        Ok(self.page(rows.filter(|(_, row)| is_wanted(row))))
    }
}
