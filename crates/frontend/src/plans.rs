//! The steps of each kind of operation, and the mistakes that a plan can have.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, stream};
use quorate_client::api::{AgentDetail, ReplicaStatus};
use quorate_client::{
    Client, GroupName, NodeName, OperationPlan, OperationStage, OperationStep, PRIMARY_ROLE,
    ROLE_LABEL, STEPS_DOWN_LABEL, StepCondition, StepPlace,
};

use crate::exit::{Code, Failure};
use crate::output;

/// How many groups to ask for at the same time.
const ASKED_AT_ONCE: usize = 64;

fn nothing(what: String, hint: &'static str) -> anyhow::Error {
    Failure::new(Code::NotFound, what).with_hint(hint).into()
}

fn plan(title: String, stages: Vec<OperationStage>) -> OperationPlan {
    OperationPlan {
        title,
        stages,
        ..OperationPlan::default()
    }
}

fn stage(name: &str, steps: Vec<OperationStep>) -> OperationStage {
    OperationStage {
        name: name.to_owned(),
        is_final: false,
        steps,
    }
}

/// Which nodes a rolling operation takes, and in which order.
pub struct Rolling<'a> {
    /// The labels that they have.
    pub on: &'a [(String, String)],
    /// The label whose values are the stages.
    pub by: Option<&'a str>,
    pub drains: bool,
    pub leaders_last: bool,
}

impl Default for Rolling<'_> {
    fn default() -> Self {
        Self {
            on: &[],
            by: None,
            drains: true,
            leaders_last: false,
        }
    }
}

/// One command on node after node, including those whose agent is away.
pub async fn rolling(
    client: &Client,
    rolling: &Rolling<'_>,
    command: &[String],
) -> anyhow::Result<OperationPlan> {
    let [run, arguments @ ..] = command else {
        return Err(Failure::usage("no command to run").into());
    };
    let mut agents = client.describe_operations(None).await?.agents;
    agents.retain(|it| {
        (rolling.on.iter()).all(|(name, value)| it.view.labels.get(name) == Some(value))
    });
    if agents.is_empty() {
        let what = "no agent works on a node with these labels".to_owned();
        return Err(nothing(
            what,
            "`quorate op agents` lists them; `quorate agent` starts one",
        ));
    }
    let mut stages: BTreeMap<String, Vec<OperationStep>> = BTreeMap::new();
    for agent in &agents {
        let name = match rolling.by {
            Some(label) => format!("{label}={}", label_of(agent, label)?),
            None => run.clone(),
        };
        stages.entry(name).or_default().push(OperationStep {
            on: StepPlace::Node(agent.view.node.clone()),
            run: run.clone(),
            arguments: arguments.to_vec(),
            after: match rolling.drains {
                true => StepCondition::Drained,
                false => StepCondition::Nothing,
            },
        });
    }
    let mut stages: Vec<_> = stages
        .into_iter()
        .map(|(name, steps)| stage(&name, steps))
        .collect();
    if rolling.leaders_last {
        // Within a stage the servers choose, by who leads at that time.
        let nodes = client.list_nodes().await?.nodes.into_iter();
        let mut led: BTreeMap<_, _> = nodes
            .map(|it| (StepPlace::Node(it.spec.name), it.tenures))
            .collect();
        for agent in &agents {
            let role = agent.view.labels.get(ROLE_LABEL);
            *led.entry(StepPlace::Node(agent.view.node.clone()))
                .or_default() += u32::from(role.is_some_and(|role| role == PRIMARY_ROLE));
        }
        stages.sort_by_key(|stage| {
            stage
                .steps
                .iter()
                .filter_map(|it| led.get(&it.on))
                .sum::<u32>()
        });
    }
    Ok(plan(format!("rolling {run}"), stages))
}

fn label_of<'a>(agent: &'a AgentDetail, label: &str) -> anyhow::Result<&'a String> {
    agent.view.labels.get(label).ok_or_else(|| {
        let what = format!(
            "the agent of node {} has no label `{label}`",
            agent.view.node
        );
        nothing(what, "`quorate op agents --all` lists the labels")
    })
}

/// Refuses a plan that could never finish, and warns of what may be a mistake.
pub async fn check(client: &Client, plan: &OperationPlan) -> anyhow::Result<()> {
    let found = client.describe_operations(None).await?;
    let agents: BTreeMap<_, _> = found.agents.iter().map(|it| (&it.view.node, it)).collect();
    let commands: BTreeSet<_> = agents.values().flat_map(|it| &it.view.commands).collect();
    let hint = "`quorate op agents --all` lists the agents and their commands";
    let (mut used, mut undrained) = (BTreeMap::new(), BTreeSet::new());
    for step in plan.steps() {
        let run = &step.run;
        match &step.on {
            StepPlace::Leader(_) if commands.contains(run) => {}
            StepPlace::Leader(_) => return Err(nothing(format!("no agent knows `{run}`"), hint)),
            StepPlace::Node(node) => {
                let agent = agents.get(node);
                let agent = agent
                    .ok_or_else(|| nothing(format!("no agent is known on node {node}"), hint))?;
                // An agent that is away may return with another file.
                if agent.is_present && !agent.view.commands.contains(run) {
                    let what = format!("the agent of node {node} knows no `{run}`");
                    return Err(nothing(
                        what,
                        "add it to the agent's file, and send the agent SIGHUP; restart one that manages databases",
                    ));
                }
                if step.after == StepCondition::Drained
                    && !agent.has_session
                    && !agent.view.labels.contains_key(STEPS_DOWN_LABEL)
                    && agent.unavailable.is_none()
                {
                    undrained.insert(node);
                }
                used.insert(node, *agent);
            }
        }
    }
    check_groups(client, plan).await?;
    if let Some((label, _)) = &plan.limits.per_label
        && !(agents.values()).any(|it| {
            it.view.labels.contains_key(label)
                && (used.is_empty() || used.contains_key(&it.view.node))
        })
    {
        return Err(nothing(
            format!("no agent of this operation has the label `{label}`"),
            "`quorate op agents --all` lists the labels",
        ));
    }
    if let Some((label, _)) = &plan.limits.per_label {
        let unlabelled = (used.values()).filter(|it| !it.view.labels.contains_key(label));
        warn(
            unlabelled.map(|it| &it.view.node),
            &format!("without the label `{label}`, and counted as one value of it"),
            "add it to their agents' files",
        );
    }
    let down = used.values().filter(|it| it.unavailable.is_some());
    warn(
        down.map(|it| &it.view.node),
        "unavailable",
        "see `quorate op agents --all`, `op exclude` and `op forget`",
    );
    warn(
        undrained.into_iter(),
        "not drained, because no process has a session by that name",
        "compare `quorate node list`, or pass `--no-drain`",
    );
    Ok(())
}

fn warn<'a>(nodes: impl Iterator<Item = &'a NodeName>, what: &str, way_out: &str) {
    let nodes: Vec<_> = nodes.map(NodeName::as_str).collect();
    if !nodes.is_empty() {
        let nodes = output::some_of(&nodes, nodes.len());
        output::note(format!("warning: {what}: {nodes}; {way_out}"));
    }
}

async fn check_groups(client: &Client, plan: &OperationPlan) -> anyhow::Result<()> {
    let named = plan.steps().flat_map(|step| {
        let led = match &step.on {
            StepPlace::Leader(group) => Some(group),
            StepPlace::Node(_) => None,
        };
        let followed = match &step.after {
            StepCondition::Follows(group) => Some(group),
            StepCondition::Nothing | StepCondition::Drained => None,
        };
        led.into_iter().chain(followed)
    });
    let mut named: BTreeSet<_> = named.collect();
    let (Some(first), Some(last)) = (named.first(), named.last()) else {
        return Ok(());
    };
    let same = first
        .as_str()
        .chars()
        .zip(last.as_str().chars())
        .take_while(|(a, b)| a == b);
    let prefix: String = same.map(|(a, _)| a).collect();
    for group in client.list_all_groups(&prefix).await?.groups {
        named.remove(&group.state.name);
    }
    match named.first() {
        Some(group) => Err(nothing(
            format!("group `{group}` does not exist"),
            "`quorate group list` lists them",
        )),
        None => Ok(()),
    }
}

pub async fn groups(client: &Client, prefix: &str) -> anyhow::Result<Vec<GroupName>> {
    let groups = client.list_all_groups(prefix).await?.groups;
    if groups.is_empty() {
        let what = format!("there is no group below `{prefix}`");
        return Err(nothing(what, "`quorate group list` lists them"));
    }
    Ok(groups.into_iter().map(|group| group.state.name).collect())
}

/// One command on each replica of each group: first on those that follow, so that each group's
/// leadership moves once. No two replicas of a group are in one stage.
pub async fn compact(
    client: &Client,
    prefix: &str,
    command: &str,
) -> anyhow::Result<OperationPlan> {
    let groups = stream::iter(groups(client, prefix).await?);
    let groups = groups.map(|group| async move {
        let found = tokio::try_join!(client.get_group(&group), client.get_shard(&group));
        (found, group)
    });
    let agents = client.describe_operations(None).await?.agents;
    let known: BTreeSet<_> = agents.iter().map(|it| &it.view.node).collect();
    let mut groups = groups.buffered(ASKED_AT_ONCE);
    let mut rounds: Vec<Vec<OperationStep>> = Vec::new();
    while let Some((found, group)) = groups.next().await {
        let (found, shard) = found?;
        let leader = found.group.state.node.clone();
        let mut nodes: Vec<_> = found.contenders.into_iter().map(|it| it.node).collect();
        let replicas = shard.into_iter().flat_map(|it| it.replicas);
        // A node that has restarted counts as loading until it has opened its copy.
        let away = replicas.filter(|it| {
            matches!(it.status, ReplicaStatus::Away | ReplicaStatus::Loading)
                && known.contains(&it.node)
        });
        nodes.extend(away.map(|it| it.node));
        nodes.sort_by_key(|node| (Some(node) == leader.as_ref(), node.clone()));
        nodes.dedup();
        for (round, node) in nodes.into_iter().enumerate() {
            if rounds.len() == round {
                rounds.push(Vec::new());
            }
            rounds[round].push(OperationStep {
                on: StepPlace::Node(node),
                run: command.to_owned(),
                arguments: vec![group.to_string()],
                after: StepCondition::Follows(group.clone()),
            });
        }
    }
    if rounds.is_empty() {
        let what = format!("no node stands in a group below `{prefix}`");
        return Err(nothing(what, "`quorate group list` lists them"));
    }
    let planned: BTreeSet<_> = rounds.iter().flatten().map(|it| &it.on).collect();
    let missed = agents.iter().filter(|it| {
        it.unavailable.is_some()
            && it.view.commands.contains(command)
            && !planned.contains(&StepPlace::Node(it.view.node.clone()))
    });
    warn(
        missed.map(|it| &it.view.node),
        "left out, because they are down and contend in none of these groups",
        "if they are replicas, compact again when they are back",
    );
    let stages = (1..).zip(rounds);
    let stages = stages.map(|(round, steps)| stage(&format!("replica {round}"), steps));
    Ok(plan(format!("{command} below {prefix}"), stages.collect()))
}

/// Expand, backfill group by group, contract: each on a group's leader.
pub async fn migrate(
    client: &Client,
    prefix: &str,
    by: Option<GroupName>,
    [expand, backfill, contract]: [&String; 3],
) -> anyhow::Result<OperationPlan> {
    let groups = groups(client, prefix).await?;
    let by = by.unwrap_or_else(|| groups[0].clone());
    let on_leader = |group: &GroupName, run: &str, arguments: Vec<String>| OperationStep {
        on: StepPlace::Leader(group.clone()),
        run: run.to_owned(),
        arguments,
        after: StepCondition::Nothing,
    };
    let each = groups.iter();
    let each = each.map(|group| on_leader(group, backfill, vec![group.to_string()]));
    let mut last = stage("contract", vec![on_leader(&by, contract, Vec::new())]);
    last.is_final = true;
    let stages = vec![
        stage("expand", vec![on_leader(&by, expand, Vec::new())]),
        stage("backfill", each.collect()),
        last,
    ];
    Ok(plan(format!("migrate {prefix}"), stages))
}
