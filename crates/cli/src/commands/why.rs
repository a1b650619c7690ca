//! `quorate why GROUP`: why this node leads, and why the others do not.

use quorate_client::api::{Explanation, Phase};
use quorate_client::{GroupName, NodeName};
use serde::Serialize;

use super::audit;
use crate::context::{Context, group_name, word};
use crate::output::{self, Table, or_dash};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct WhyArgs {
    /// Name of the group.
    group: String,
}

impl WhyArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let group = group_name(&self.group)?;
        let client = context.client()?;
        let why = client.explain_group(&group).await?;
        let recorded = audit::about_group(&client, &group).await;
        context.print(&Answer { why, recorded }, |Answer { why, recorded }| {
            print(why)?;
            (recorded.iter()).try_for_each(|recorded| print_recorded(&group, recorded))
        })
    }
}

#[derive(Serialize)]
struct Answer {
    #[serde(flatten)]
    why: Explanation,
    /// All that was recorded about the group, while the record was on.
    #[serde(skip_serializing_if = "Option::is_none")]
    recorded: Option<Vec<audit::Line>>,
}

/// The newest lines: the rest is a command away.
fn print_recorded(group: &GroupName, recorded: &[audit::Line]) -> anyhow::Result<()> {
    const LINES: usize = 20;
    output::paragraph("RECORDED (UTC)")?;
    let earlier = recorded.len().saturating_sub(LINES);
    if earlier > 0 {
        output::line(format!(
            "{earlier} earlier changes: quorate audit group {group}"
        ))?;
    }
    output::lines(recorded[earlier..].iter().map(audit::Line::text))
}

fn print(why: &Explanation) -> anyhow::Result<()> {
    let state = &why.state;
    let holder = state.node.as_ref().map_or("nobody", NodeName::as_str);
    output::line(format!(
        "{}: {}, {holder} (tenure {}, token {})",
        state.name,
        word(&state.phase),
        state.tenure,
        state.token
    ))?;
    output::line(&why.reason)?;
    for pending in &why.pending {
        output::line(format!("pending: {pending}"))?;
    }
    if state.phase == Phase::Revoking {
        for report in &why.fault_reports {
            output::line(format!("deposed: {} said {:?}", report.node, report.reason))?;
        }
    }
    if !why.contenders.is_empty() {
        let yes = |is| if is { "yes" } else { "no" };
        output::line("")?;
        Table::of(&why.contenders)
            .column("NODE", |contender| &contender.node)
            .column("HOLDER", |contender| yes(contender.holder))
            .column("ELIGIBLE", |contender| yes(contender.eligible))
            .column("PRIORITY", |contender| contender.priority)
            .column("VERDICT", |contender| &contender.verdict)
            .print()?;
    }
    if !why.history.is_empty() {
        let now = crate::clock::wall();
        let ago_ms = |ended_ms| why.cluster_time_ms.saturating_sub(ended_ms);
        output::line("")?;
        Table::of(&why.history)
            .column("TENURE", |past| past.number)
            .column("TOKEN", |past| past.token)
            .column("NODE", |past| or_dash(past.node.as_ref()))
            .column("LASTED", |past| {
                seconds(past.ended_ms.saturating_sub(past.began_ms))
            })
            .column("ENDED AGO", |past| seconds(ago_ms(past.ended_ms)))
            .column("ENDED AT (UTC)", |past| {
                super::approvals::at(now.0.saturating_sub(ago_ms(past.ended_ms)))
            })
            .column("ENDED BY", |past| match past.revoked_for {
                Some(why) => format!("{}, revoked: {}", word(&past.cause), word(&why)),
                None => word(&past.cause),
            })
            .print()?;
        // Who deposed the holder and why does not fit into the table.
        for past in &why.history {
            for report in &past.fault_reports {
                output::line(format!(
                    "tenure {} was deposed: {} said {:?}",
                    past.number, report.node, report.reason
                ))?;
            }
        }
    }
    Ok(())
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1_000, ms % 1_000)
}
