//! `quorate redis status`: what the servers and each agent know of a set.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use quorate_client::api::{AgentDetail, ServerMember, Warning};
use quorate_client::{Client, DataPosition, NodeHealth, NodeName, ReplicaStatus};
use quorate_failover::Status;
use quorate_server::peer_unreachable;
use serde::Serialize;

use super::ports::PortArgs;
use super::{Set, is_healthy};
use crate::context::Context;
use crate::exit::Code;
use crate::output::{self, Table, or_dash};
use crate::verdict::Verdict;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct StatusArgs {
    /// The set's name, as in the agents' files.
    set: String,
    #[command(flatten)]
    ports: PortArgs,
}

#[derive(Serialize)]
struct Row {
    node: NodeName,
    address: Option<String>,
    role: &'static str,
    position: Option<DataPosition>,
    lag_bytes: Option<u64>,
    has_fence: Option<bool>,
    problem: Option<String>,
}

#[derive(Serialize)]
struct Report {
    replicas: Vec<Row>,
    /// No failover loses a write that so many replicas have confirmed.
    wait_replicas: u32,
    is_paused: bool,
    /// Whether it elects the newest data by itself once all have answered.
    recovers: bool,
    /// Whether its primary would go on taking writes without any agent.
    outlasts_agents: bool,
    warnings: Vec<String>,
    /// The set's part of the servers' list of problems.
    #[serde(skip)]
    listed: Vec<Warning>,
    /// Advice about `WAIT` and the fence does not fit other databases.
    #[serde(skip)]
    is_redis: bool,
}

#[derive(Serialize)]
struct Judged<'a> {
    verdict: Verdict,
    #[serde(flatten)]
    report: &'a Report,
}

impl Report {
    fn verdict(&self, set: &Set, is_elected: bool) -> Verdict {
        let with_role = |role| self.replicas.iter().find(|row| row.role == role);
        let of_row = |row: &Row| Some(format!("{}: {}", row.node, row.problem.as_ref()?));
        let mut problems = Vec::from_iter(self.replicas.iter().filter_map(of_row));
        problems.extend(self.warnings.iter().cloned());
        let paused = "it is paused, so a primary that fails is not replaced";
        problems.extend(self.is_paused.then(|| paused.to_owned()));
        problems.extend(self.listed.iter().map(|warning| warning.message.clone()));
        if let Some(primary) = with_role("primary") {
            let (name, count) = (&set.name, self.replicas.len());
            let summary = format!(
                "{} is the primary of `{name}`, which has {count} instances",
                primary.node
            );
            return Verdict::of(summary, problems);
        }
        // A primary can take writes without its agent, so silence proves no outage.
        let is_silent = self.replicas.iter().all(|row| row.role == "unknown");
        if is_elected || is_silent || with_role("replica").is_some() {
            problems.insert(0, "no primary is confirmed, so writes may fail".to_owned());
            return Verdict::of(String::new(), problems);
        }
        Verdict::unavailable(format!("`{}` has no primary", set.name), problems)
    }
}

fn row(node: NodeName, answer: Result<Status, String>, end: Option<DataPosition>) -> Row {
    let status = answer.as_ref().ok();
    let role = status.map_or("unknown", Status::role_name);
    let position = status.and_then(|it| it.position);
    Row {
        node,
        address: status.and_then(|it| it.address.clone()),
        role,
        position,
        lag_bytes: status.and_then(|it| it.lag_behind(end?)),
        has_fence: status.map(|it| it.has_fence),
        problem: answer.map_or_else(Some, |it| it.problem),
    }
}

/// The servers learn of a recovery a moment after the agent, and refuse a switch until then.
fn problem_at_servers(
    node: &NodeName,
    status: ReplicaStatus,
    agents: &[AgentDetail],
) -> Option<String> {
    if status == ReplicaStatus::Leaving {
        return Some("it is being removed".into());
    }
    (!is_healthy(agents, node)).then(|| "the servers do not know yet that it is healthy".into())
}

/// What an agent that takes no part in elections has told the servers.
fn reported_problem(node: &NodeName, agents: &[AgentDetail]) -> Option<String> {
    let agent = (agents.iter()).find(|agent| agent.view.node == *node && agent.is_present)?;
    match &agent.health {
        NodeHealth::Failing(why) => Some(why.clone()),
        _ => None,
    }
}

/// Under `redis run` each host has a server too, which counts in elections until it is removed.
async fn missing_servers(client: &Client, warnings: &[Warning]) -> anyhow::Result<Vec<String>> {
    let status = client.status().await?;
    let is_missing = |member: &&ServerMember| {
        let message = peer_unreachable(member.id, &member.name).message;
        warnings.iter().any(|warning| warning.message == message)
    };
    let warning = |ServerMember { name, .. }: &ServerMember| {
        format!(
            "host {name} is out of reach, and a failover needs most hosts; if it is gone for good, run `quorate member remove {name}`"
        )
    };
    Ok(status
        .members
        .iter()
        .filter(is_missing)
        .map(warning)
        .collect())
}

fn warnings(
    set: &Set,
    rows: &[Row],
    primary: Option<&Status>,
    elected: Option<&NodeName>,
    wanted: u32,
) -> Vec<String> {
    let mut warnings = Vec::new();
    let followers = rows
        .iter()
        .filter(|it| it.role != "primary" && it.role != "parked")
        .count();
    match primary {
        None if let Some(node) = elected => warnings.push(format!(
            "{node} is elected, but its agent has not said that it serves"
        )),
        None if rows.iter().any(|it| it.role == "replica") => warnings.push(
            "no primary has answered, but a replica follows one; it may take writes while its agent is down, or out of the servers' reach".into(),
        ),
        None => warnings.push(format!(
            "no primary has answered; see `quorate why {}`, and if instances are lost for good, and stopped, `quorate accept-loss {}`",
            set.shard, set.name
        )),
        Some(primary) if primary.attached as usize > followers => warnings.push(
            "the primary has replicas outside the set; a write that only they confirm to `WAIT` can be lost".into(),
        ),
        Some(_) => {}
    }
    let mut seen = BTreeSet::new();
    let mut addresses = rows.iter().filter_map(|it| it.address.as_ref());
    if let Some(address) = addresses.find(|it| !seen.insert(*it)) {
        warnings.push(format!(
            "several nodes announce {address:?}; give each an address that the others can reach"
        ));
    }
    if rows.len() < wanted as usize {
        warnings.push(format!(
            "only {} of {wanted} nodes have come; see their agents' logs",
            rows.len()
        ));
    }
    warnings
}

impl StatusArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let (set, client) = (Set::new(&self.set)?, context.client()?);
        let group = set.group(&client).await.inspect_err(|error| {
            if crate::hint::code_of(error) == Code::Unavailable {
                output::note(format!(
                    "note: Redis goes on without the servers; `redis-cli -p 26379 sentinel \
                     get-master-addr-by-name {}` asks an agent for its primary",
                    set.name
                ));
            }
        })?;
        let spec = set.spec(&client).await?;
        let mut nodes = set.replicas(&client).await?;
        nodes.sort_by(|a, b| a.0.cmp(&b.0));
        let answers = join_all(
            nodes
                .iter()
                .map(|it| self.ports.ask(context, &set, &group, it)),
        )
        .await;
        let primary = answers
            .iter()
            .flatten()
            .find(|it| it.serving.is_some())
            .cloned();
        let end = primary.as_ref().and_then(|it| it.position);
        let agents = set.agents(&client).await?;
        let of_agents = answers.iter().flatten().flat_map(|status| {
            let warnings = status.warning.iter().chain(&status.weakness);
            warnings.map(|warning| format!("{}: {warning}", status.node))
        });
        let of_agents = Vec::from_iter(of_agents);
        let is_redis = (answers.iter().flatten()).any(|status| status.server_id.is_some());
        let rows = nodes
            .into_iter()
            .zip(answers)
            .map(|((node, status), answer)| {
                let is_asked = group.contenders.iter().any(|it| it.node == node);
                let reported = reported_problem(&node, &agents).filter(|_| !is_asked);
                let mut row = row(node, answer.map_err(|why| reported.unwrap_or(why)), end);
                row.problem =
                    (row.problem).or_else(|| problem_at_servers(&row.node, status, &agents));
                row
            });
        let replicas: Vec<_> = rows.collect();
        let of_choice = group.group.options.winner.as_ref().map(|node| {
            format!(
                "all instances but {node} stay parked; `quorate redis elect {0} {node}` makes it the primary, and `quorate redis resume {0}` calls that off",
                set.name
            )
        });
        let mut listed = client.warnings().await?;
        let of_servers = match context.is_on_host {
            true => missing_servers(&client, &listed).await?,
            false => Vec::new(),
        };
        let serving = primary.as_ref().and_then(|it| it.serving.as_ref());
        // It has the pause and the agents' warnings at first hand.
        let subject = format!("set {}", set.name);
        listed
            .retain(|warning| warning.subject == subject && !warning.code.starts_with("database_"));
        let report = Report {
            listed,
            is_redis,
            outlasts_agents: serving.is_some_and(|serving| serving.outlasts_agents),
            warnings: [
                Vec::from_iter(of_choice),
                of_agents,
                of_servers,
                warnings(
                    &set,
                    &replicas,
                    primary.as_ref(),
                    group.group.state.leader(),
                    spec.replicas,
                ),
            ]
            .concat(),
            replicas,
            wait_replicas: spec.acks(),
            recovers: group.group.options.recovers,
            is_paused: group.group.options.is_paused,
        };
        let verdict = report.verdict(&set, group.group.state.leader().is_some());
        let judged = Judged {
            verdict,
            report: &report,
        };
        context.print(&judged, |judged| {
            output::lines([judged.verdict.line().as_str(), ""])?;
            print(&set, &report)
        })?;
        let is_well =
            report.warnings.is_empty() && report.replicas.iter().all(|it| it.problem.is_none());
        Ok(u8::from(!is_well))
    }
}

fn print(set: &Set, report: &Report) -> anyhow::Result<()> {
    let yes_or_no = |is| if is { "yes" } else { "no" };
    Table::of(&report.replicas)
        .column("NODE", |row| &row.node)
        .column("ADDRESS", |row| or_dash(row.address.as_ref()))
        .column("ROLE", |row| row.role)
        .column("LAG (BYTES)", |row| or_dash(row.lag_bytes))
        .column("FENCE", |row| or_dash(row.has_fence.map(yes_or_no)))
        .column("PROBLEM", |row| or_dash(row.problem.as_ref()))
        .print()?;
    let count = report.wait_replicas;
    output::paragraph(match report.is_redis {
        true => format!("no failover loses a write that `WAIT {count}` has confirmed"),
        false => format!("no failover loses a write that {count} of the replicas have confirmed"),
    })?;
    if report.is_redis && report.replicas.iter().any(|row| row.role == "primary") {
        output::line(match report.outlasts_agents {
            true => "writes go on if all agents stop",
            false => {
                "writes end a TTL after all agents stop; see docs/internals/failover.md#without-agents"
            }
        })?;
    }
    if !report.recovers {
        output::line(format!(
            "after a power cut it waits for a person; `quorate redis recovery {} automatic` changes that",
            set.name
        ))?;
    }
    if report.is_paused {
        output::line(format!(
            "paused: a primary that fails is not replaced; `quorate redis resume {}` ends that",
            set.name
        ))?;
    }
    output::lines(report.listed.iter().map(|warning| &warning.message))?;
    if report.is_redis && report.replicas.iter().any(|it| it.has_fence == Some(false)) {
        output::line(
            "without the fence, a primary goes on taking writes beside its successor while its agent is dead or frozen, and for a moment \
             after it was frozen itself; they are lost. If it restarts without `replicaof 127.0.0.1 0`, its replicas may copy its empty data. \
             `quorate redis fence` installs it",
        )?;
    }
    output::lines(report.warnings.iter().map(|it| format!("warning: {it}")))
}
