//! `quorate advise`: what outages have cost, and what to change (docs/guides/advice.md).

mod growth;
mod nodes;
mod outages;
mod servers;

use std::collections::BTreeMap;

use futures_util::future::join_all;
use quorate_server::history::Report;
use quorate_text::time_span as time;
use quorate_types::WallTime;
use serde::Serialize;

use self::outages::Outages;
use crate::context::Context;
use crate::exit::Failure;
use crate::output;

/// Fewer events of a kind may be chance.
const EVENTS_MIN: usize = 3;
/// With a shorter history, the absence of advice says little.
const OBSERVED_S_MIN: u64 = 3_600;
const CLOCK_SKEW_MS_MAX: u64 = 60_000;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AdviseArgs {
    /// Use only the history from then on: `1d` ago, or `2026-12-01T10:00`, in UTC or with an offset.
    #[arg(long, value_name = "TIME", default_value = "7d", value_parser = super::audit::moment)]
    since: WallTime,
}

#[derive(Debug, Serialize)]
struct Advice {
    code: &'static str,
    problem: String,
    evidence: String,
    effect: String,
    command: String,
}

#[derive(Serialize)]
struct Findings {
    observed_s: u64,
    has_enough_data: bool,
    /// Why servers' histories are missing.
    missing: Vec<String>,
    #[serde(flatten)]
    outages: Outages,
    advice: Vec<Advice>,
}

/// The least value that covers nine in ten, so that one outlier does not decide a setting.
fn covering(mut values: Vec<u64>) -> Option<u64> {
    values.sort_unstable();
    (values.len() >= EVENTS_MIN).then(|| values[(values.len() * 9).div_ceil(10) - 1])
}

fn observed_s(report: &Report) -> u64 {
    report.events.hours.iter().map(|it| it.observed_s).sum()
}

/// Histories are merged by their times, so with skewed clocks events count twice.
fn clock_skew(reports: &[Report]) -> Option<String> {
    let now = || {
        reports
            .iter()
            .filter_map(|it| Some(it.samples.last()?.at_ms))
    };
    let skew_ms = now().max()? - now().min()?;
    (skew_ms > CLOCK_SKEW_MS_MAX).then(|| {
        format!(
            "clocks that agree: the servers' differ by {}, so counts and times are wrong",
            time(skew_ms)
        )
    })
}

impl AdviseArgs {
    /// The servers' histories, and why others are missing.
    async fn gather(&self, context: &Context) -> anyhow::Result<(Vec<Report>, Vec<String>)> {
        let (members, silent) = super::status::members_with_state(context).await?;
        let ask = async |endpoint: &String| {
            anyhow::ensure!(!silent.contains(endpoint), "{endpoint} does not answer");
            let document = context
                .client_of(std::slice::from_ref(endpoint))?
                .history(self.since.0)
                .await?;
            anyhow::Ok(serde_json::from_str::<Report>(&document.json)?)
        };
        // An endpoint may be a load balancer, so only a report says which server it is from.
        let (mut reports, mut error) = (BTreeMap::new(), None);
        let mut take = |answers: Vec<anyhow::Result<Report>>| {
            for answer in answers {
                match answer {
                    Ok(report) => drop(reports.insert(report.id, report)),
                    Err(failed) => error = Some(failed),
                }
            }
            let lacking = members.iter().filter(|it| !reports.contains_key(&it.0));
            Vec::from_iter(lacking)
        };
        let lacking = take(join_all(context.endpoints().iter().map(ask)).await);
        let own = lacking.iter().filter_map(|it| it.1.as_ref());
        let own = own.filter(|it| !context.endpoints().contains(it));
        let lacking = take(join_all(own.map(ask)).await);
        if let Some(error) = error.filter(|_| reports.is_empty()) {
            return Err(error);
        }
        let missing = lacking.iter().map(|(id, endpoint)| {
            let at = endpoint.as_deref().unwrap_or("an unknown address");
            format!("server {id} at {at}, which has sent no history")
        });
        Ok((reports.into_values().collect(), missing.collect()))
    }

    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let Some(asked_ms) = crate::clock::wall().0.checked_sub(self.since.0) else {
            return Err(Failure::usage("--since is in the future").into());
        };
        let (reports, mut missing) = self.gather(context).await?;
        missing.extend(clock_skew(&reports));
        let (mut advice, mut ttl_ms_min) = (Vec::new(), None);
        match context.client()?.list_nodes().await {
            Ok(list) => {
                advice = nodes::advise(&reports, &list.nodes, missing.is_empty());
                ttl_ms_min = list
                    .nodes
                    .iter()
                    .filter_map(|it| it.session.map(|_| it.ttl_ms))
                    .min();
            }
            Err(error) => missing.push(format!("a quorum: {error}")),
        }
        advice.extend(servers::advise(&reports, ttl_ms_min));
        // A longer election timeout needs longer TTLs.
        if advice
            .iter()
            .any(|it| it.code == "election_timeout_too_short")
        {
            advice.retain(|it| it.code != "ttl_too_long");
        }
        advice.extend(growth::advise(&reports));
        let observed_s = reports.iter().map(observed_s).max().unwrap_or(0);
        // The servers report whole hours.
        let observed_s = observed_s.min(asked_ms / 1_000);
        let findings = Findings {
            observed_s,
            has_enough_data: observed_s >= OBSERVED_S_MIN && missing.is_empty(),
            missing,
            outages: Outages::of(&reports),
            advice,
        };
        context.print(&findings, print)
    }
}

fn print(findings: &Findings) -> anyhow::Result<()> {
    findings.outages.print(&time(findings.observed_s * 1_000))?;
    for (number, it) in (1..).zip(&findings.advice) {
        output::paragraph(format!("{number}. {}", it.problem))?;
        let parts = [
            ("evidence:", &it.evidence),
            ("effect:", &it.effect),
            ("command:", &it.command),
        ];
        output::lines(parts.map(|(name, text)| format!("   {name:10}{text}")))?;
    }
    for why in &findings.missing {
        output::note(format!("note: advice may be incomplete without {why}"));
    }
    match (findings.has_enough_data, findings.advice.is_empty()) {
        (true, true) => output::paragraph(
            "no advice: the history shows none of the problems in docs/guides/advice.md",
        ),
        (true, false) => Ok(()),
        (false, _) => output::paragraph(
            "too little data to rule out further problems: that takes an hour of usual load, and all servers",
        ),
    }
}
