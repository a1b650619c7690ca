//! `quorate why GROUP`: why this node leads, and why the others do not.

use quorate_client::GroupName;
use quorate_client::api::{Explanation, Phase};
use serde::Serialize;

use super::audit;
use crate::context::{Context, group_name, word};
use crate::output::{self, Format, Table, or_dash};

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
        match context.format() {
            Format::Json => output::json(&Answer { why, recorded })?,
            Format::Table => {
                print(&why)?;
                if let Some(recorded) = recorded {
                    print_recorded(&group, &recorded)?;
                }
            }
        }
        Ok(0)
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
    for line in &recorded[earlier..] {
        output::line(line.text())?;
    }
    Ok(())
}

fn print(why: &Explanation) -> anyhow::Result<()> {
    let state = &why.state;
    let holder = state
        .node
        .as_ref()
        .map_or_else(|| "nobody".to_owned(), ToString::to_string);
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
        let mut table = Table::new(&["NODE", "HOLDER", "ELIGIBLE", "PRIORITY", "VERDICT"]);
        for contender in &why.contenders {
            let yes = |is| if is { "yes" } else { "no" }.to_owned();
            table.row([
                contender.node.to_string(),
                yes(contender.holder),
                yes(contender.eligible),
                contender.priority.to_string(),
                contender.verdict.clone(),
            ]);
        }
        output::line("")?;
        output::table(&table)?;
    }
    if !why.history.is_empty() {
        let mut table = Table::new(&[
            "TENURE",
            "TOKEN",
            "NODE",
            "LASTED",
            "ENDED AGO",
            "ENDED AT (UTC)",
            "ENDED BY",
        ]);
        let now = crate::clock::wall();
        for past in &why.history {
            let ago_ms = why.cluster_time_ms.saturating_sub(past.ended_ms);
            table.row([
                past.number.to_string(),
                past.token.to_string(),
                or_dash(past.node.as_ref()),
                seconds(past.ended_ms.saturating_sub(past.began_ms)),
                seconds(ago_ms),
                super::approvals::at(now.0.saturating_sub(ago_ms)),
                match past.revoked_for {
                    Some(why) => format!("{}, revoked: {}", word(&past.cause), word(&why)),
                    None => word(&past.cause),
                },
            ]);
        }
        output::line("")?;
        output::table(&table)?;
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
