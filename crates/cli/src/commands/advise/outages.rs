//! The first part of `quorate advise`: the outages by cause, and the last few in words.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use quorate_server::history::{Failovers, Hour, OutageSum, Report};
use quorate_text::{describe_outage, time_span};
use quorate_types::{Cause, Outage};
use serde::Serialize;

use crate::output::{self, Table};

/// How many outages are described. `-o json` has all that the servers have sent.
const DESCRIBED_MAX: usize = 10;

#[derive(Default, Serialize)]
pub(super) struct Outages {
    /// The groups that lost their leader unplanned, by how its tenure ended.
    failovers: BTreeMap<Cause, Failovers>,
    /// The same, by the real cause too.
    causes: Vec<OutageSum>,
    handovers: Failovers,
    /// The newest first.
    outages: Vec<Outage>,
    /// Failovers that an older release has counted, without their cause.
    #[serde(skip)]
    unexplained: BTreeMap<Cause, Failovers>,
}

/// All servers count the same, so each hour is taken from the one that missed least.
fn best_hours(reports: &[Report], count: impl Fn(&Hour) -> u64) -> Vec<&Hour> {
    let mut hours = Vec::from_iter(reports.iter().flat_map(|report| &report.events.hours));
    hours.sort_by_key(|hour| count(hour));
    let best = BTreeMap::from_iter(hours.into_iter().map(|hour| (hour.at_ms, hour)));
    best.into_values().collect()
}

impl Outages {
    pub(super) fn of(reports: &[Report]) -> Self {
        let mut found = Self::default();
        let weight = |hour: &Hour| {
            let outages = hour.outages.iter().map(|sum| sum.outages).sum::<u64>();
            outages + hour.failovers.values().map(|sum| sum.count).sum::<u64>()
        };
        for hour in best_hours(reports, weight) {
            (hour.outages.iter()).for_each(|sum| sum.add_to(&mut found.causes));
            for (ending, sum) in &hour.failovers {
                found.failovers.entry(*ending).or_default().add(*sum);
                if hour.outages.is_empty() {
                    found.unexplained.entry(*ending).or_default().add(*sum);
                }
            }
        }
        (found.causes).sort_by_key(|sum| (sum.cause, sum.ending));
        for hour in best_hours(reports, |hour| hour.handovers.count) {
            found.handovers.add(hour.handovers);
        }
        let mut all = Vec::from_iter(reports.iter().flat_map(|report| &report.outages));
        all.sort_by_key(|outage| (outage.id, !outage.is_over, Reverse(outage.length_ms())));
        all.dedup_by_key(|outage| outage.id);
        all.sort_by_key(|outage| Reverse(outage.began_ms));
        found.outages = all.into_iter().cloned().collect();
        found
    }

    fn print_causes(&self) -> anyhow::Result<()> {
        let explained = (self.causes.iter())
            .map(|sum| (sum.ending, sum.cause.name(), sum.groups, sum.longest_ms));
        let unexplained = (self.unexplained.iter())
            .map(|(ending, sum)| (Some(*ending), "unknown", *sum, sum.leaderless_ms_max));
        let rows = Vec::from_iter(explained.chain(unexplained));
        Table::of(&rows)
            .column("TENURE", |(ending, ..)| {
                let ending = serde_json::json!(ending);
                ending.as_str().unwrap_or("kept").to_owned()
            })
            .column("FAILOVERS", |(_, _, groups, _)| groups.count)
            .column("LEADERLESS", |(_, _, groups, _)| {
                time_span(groups.leaderless_ms)
            })
            .column("MEAN", |(_, _, groups, _)| {
                time_span(groups.leaderless_ms / groups.count.max(1))
            })
            .column("LONGEST", |(.., longest_ms)| time_span(*longest_ms))
            .column("CAUSE", |(_, cause, ..)| *cause)
            .print()
    }

    /// `observed`: the length of the history.
    pub(super) fn print(&self, observed: &str) -> anyhow::Result<()> {
        if !self.causes.is_empty() || !self.unexplained.is_empty() {
            output::line(format!(
                "outages in {observed} of history, counted by whole hours:"
            ))?;
            self.print_causes()?;
        } else if self.outages.is_empty() {
            output::line(format!("no outage in {observed} of history"))?;
        }
        if self.handovers.count > 0 {
            let (count, longest) = (self.handovers.count, self.handovers.leaderless_ms_max);
            let longest = time_span(longest);
            output::line(format!(
                "planned handovers: {count}; the longest took {longest}"
            ))?;
        }
        if !self.outages.is_empty() {
            output::paragraph("the last outages:")?;
        }
        output::lines(self.outages.iter().take(DESCRIBED_MAX).map(|outage| {
            let began = quorate_times::format_timestamp(outage.began_ms.0).unwrap_or_default();
            format!("{began}  {}", describe_outage(outage))
        }))
    }
}
