//! `quorate member plan`: compares quorum shapes by what they survive and how long commits take,
//! from the round trips that all servers measured.

use std::collections::BTreeSet;

use quorate_client::api::{QuorumShape, ServerStatus};
use quorate_types::ReplicaId;

use super::find;
use crate::commands::status::{ask_members, name};
use crate::context::Context;
use crate::exit::Failure;
use crate::input::{List, words};
use crate::output::{self, Format, Table, or_dash};
use crate::plan::{Between, Outage, Plan, ShapePlan};

/// The largest number of voters.
const VOTERS_MAX: usize = 7;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct PlanArgs {
    /// Plan for these members, by id or name, instead of the current voters.
    #[arg(long, value_parser = words, value_name = "MEMBER,...")]
    voters: Vec<List<String>>,
}

impl PlanArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let statuses = ask_members(context).await?;
        let status = statuses
            .iter()
            .max_by_key(|status| (status.config_epoch, status.term))
            .expect("ask_members fails if nobody answers");
        let voters: BTreeSet<ReplicaId> = List::all(&self.voters)
            .iter()
            .map(|text| find(status, text).map(|member| member.id))
            .collect::<anyhow::Result<_>>()?;
        if voters.len() > VOTERS_MAX {
            let message = format!("{} voters: at most {VOTERS_MAX} can vote", voters.len());
            return Err(Failure::usage(message).into());
        }
        let voters = Some(voters).filter(|voters| !voters.is_empty());
        let plan = Plan::new(&statuses, voters).expect("ask_members fails if nobody answers");
        match context.format() {
            Format::Json => output::json(&plan)?,
            Format::Table => print(&plan, status)?,
        }
        Ok(0)
    }
}

fn ms(us: u64) -> String {
    let ms = us as f64 / 1e3;
    if ms < 100.0 {
        format!("{ms:.1} ms")
    } else {
        format!("{ms:.0} ms")
    }
}

fn shown(shape: QuorumShape) -> String {
    match shape {
        QuorumShape::Majority => "majority".to_owned(),
        QuorumShape::Flexible { election, commit } => format!("{election}/{commit}"),
        QuorumShape::Regions => "regions".to_owned(),
    }
}

fn outage(outage: Outage) -> String {
    match outage {
        Outage::Ends {
            first_us,
            at_most_us,
        } => format!(
            "{:.0}-{:.0} ms",
            first_us as f64 / 1e3,
            at_most_us as f64 / 1e3
        ),
        Outage::Lasts => "until back".to_owned(),
        Outage::Unknown => "unknown".to_owned(),
    }
}

fn print(plan: &Plan, status: &ServerStatus) -> anyhow::Result<()> {
    let mut table = Table::new(&["SERVERS", "ROUND TRIP", "RECENT WORST", "MEASURED"]);
    for Between { a, b, measured } in &plan.round_trips {
        table.row([
            format!("{} - {}", name(status, *a), name(status, *b)),
            or_dash(measured.map(|of| ms(of.typical_us))),
            or_dash(measured.map(|of| ms(of.worst_us))),
            match measured {
                None => "never".to_owned(),
                Some(of) if of.is_old => format!("{} s ago: old", of.age_ms / 1_000),
                Some(of) => format!("{} s ago", of.age_ms / 1_000),
            },
        ]);
    }
    if !plan.round_trips.is_empty() {
        output::table(&table)?;
        output::line("")?;
    }
    let mut table = Table::new(&[
        "QUORUMS",
        "MAY LOSE",
        "ANY REGION",
        "COMMIT",
        "BEST LEADER",
        "LEADER LOST",
        "ITS REGION LOST",
    ]);
    for of in &plan.shapes {
        let now = if of.is_current { " (now)" } else { "" };
        table.row([
            format!("{}{now}", shown(of.shape)),
            format!("{} / {}", of.losses_to_commit, of.losses_to_elect),
            or_dash(of.regions_needed.as_ref().map(|needed| {
                let survives = if needed.is_empty() { "yes" } else { "no" };
                survives.to_owned()
            })),
            or_dash(of.commit_us.map(ms)),
            or_dash(
                of.best
                    .map(|best| format!("{}: {}", name(status, best.id), ms(best.commit_us))),
            ),
            outage(of.leader_lost),
            or_dash(of.region_lost.map(outage)),
        ]);
    }
    output::table(&table)?;
    let leader = match plan.leader {
        Some(leader) => format!("under today's leader, {}", name(status, leader)),
        None if status.leader.is_none() => "there is no leader now".to_owned(),
        None => "today's leader is not among these voters".to_owned(),
    };
    output::lines([
        "",
        "MAY LOSE: how many voters, whichever they are, can fail while a leader can commit / be elected.",
        &format!("COMMIT: {leader}."),
        "LOST: how long writes stop if the first in line takes over - if the slowest voter does.",
    ])?;
    if !plan.silent.is_empty() {
        let silent: Vec<String> = plan.silent.iter().map(|id| name(status, *id)).collect();
        output::line(format!(
            "NOT ANSWERING NOW: {}. MAY LOSE assumes that all voters are up.",
            silent.join(", ")
        ))?;
    }
    for of in &plan.shapes {
        needed(of)?;
    }
    Ok(())
}

/// Prints the regions that a shape cannot lose.
fn needed(of: &ShapePlan) -> anyhow::Result<()> {
    let Some(needed) = of
        .regions_needed
        .as_ref()
        .filter(|needed| !needed.is_empty())
    else {
        return Ok(());
    };
    let needed: Vec<&str> = needed.iter().map(String::as_str).collect();
    output::line(format!(
        "{} does not survive the loss of {}",
        shown(of.shape),
        needed.join(", nor of ")
    ))
}
