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
use crate::output::{self, Table, or_dash};
use crate::plan::{BestLeader, Outage, Plan};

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
            .collect::<Result<_, _>>()?;
        if voters.len() > VOTERS_MAX {
            let message = format!("{} voters: at most {VOTERS_MAX} can vote", voters.len());
            return Err(Failure::usage(message).into());
        }
        let voters = Some(voters).filter(|voters| !voters.is_empty());
        let plan = Plan::new(&statuses, voters).expect("ask_members fails if nobody answers");
        context.print(&plan, |plan| print(plan, status))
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
    let name = |id| name(status, id);
    if !plan.round_trips.is_empty() {
        Table::of(&plan.round_trips)
            .column("SERVERS", |row| {
                format!("{} - {}", name(row.a), name(row.b))
            })
            .column("ROUND TRIP", |row| {
                or_dash(row.measured.map(|of| ms(of.typical_us)))
            })
            .column("RECENT WORST", |row| {
                or_dash(row.measured.map(|of| ms(of.worst_us)))
            })
            .column("MEASURED", |row| match row.measured {
                None => "never".to_owned(),
                Some(of) if of.is_old => format!("{} s ago: old", of.age_ms / 1_000),
                Some(of) => format!("{} s ago", of.age_ms / 1_000),
            })
            .print()?;
        output::line("")?;
    }
    let best = |best: BestLeader| format!("{}: {}", name(best.id), ms(best.commit_us));
    Table::of(&plan.shapes)
        .column("QUORUMS", |of| {
            shown(of.shape) + if of.is_current { " (now)" } else { "" }
        })
        .column("MAY LOSE", |of| {
            format!("{} / {}", of.losses_to_commit, of.losses_to_elect)
        })
        .column("ANY REGION", |of| match &of.regions_needed {
            None => "-",
            Some(needed) if needed.is_empty() => "yes",
            Some(_) => "no",
        })
        .column("COMMIT", |of| or_dash(of.commit_us.map(ms)))
        .column("BEST LEADER", |of| or_dash(of.best.map(best)))
        .column("LEADER LOST", |of| outage(of.leader_lost))
        .column("ITS REGION LOST", |of| or_dash(of.region_lost.map(outage)))
        .print()?;
    let leader = match plan.leader {
        Some(leader) => format!("under today's leader, {}", name(leader)),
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
        let silent = output::join(plan.silent.iter().copied().map(name), ", ");
        output::line(format!(
            "NOT ANSWERING NOW: {silent}. MAY LOSE assumes that all voters are up."
        ))?;
    }
    output::lines(plan.shapes.iter().filter_map(|of| {
        let needed = of.regions_needed.as_ref()?;
        let (shape, regions) = (shown(of.shape), output::join(needed, ", nor of "));
        (!needed.is_empty()).then(|| format!("{shape} does not survive the loss of {regions}"))
    }))
}
