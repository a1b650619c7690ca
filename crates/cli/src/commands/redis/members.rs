//! `quorate redis add` and `remove`.

use std::time::Instant;

use quorate_client::api::AgentDetail;
use quorate_client::{NodeName, ReplicaStatus};

use super::checks::check_strength;
use super::{
    LOOK_INTERVAL, NodeArgs, Set, check_agent, check_not_paused, is_healthy, is_member, sized,
};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::host::HOSTS;

/// Refuses to remove a healthy server without which `WAIT` could confirm nothing.
fn check_dispensable(
    agents: &[AgentDetail],
    node: &NodeName,
    replicas: &[(NodeName, ReplicaStatus)],
    acks: u32,
) -> anyhow::Result<()> {
    let others = replicas
        .iter()
        .filter(|it| it.0 != *node && is_member(it.1));
    let healthy = others.filter(|it| is_healthy(agents, &it.0)).count();
    if !is_healthy(agents, node) || healthy > acks as usize {
        return Ok(());
    }
    let message = format!(
        "`WAIT {acks}` needs {} healthy instances, but only {healthy} would be left without `{node}`",
        acks + 1
    );
    let hint = "repair the others or add one first; `quorate op agents --all` shows their health";
    Err(Failure::new(Code::Failed, message).with_hint(hint).into())
}

/// Adds or removes a node. The command may be repeated.
async fn resize(
    context: &Context,
    args: &NodeArgs,
    is_added: bool,
) -> anyhow::Result<Option<(Set, NodeName)>> {
    let (set, client) = (Set::new(&args.set.set)?, context.client()?);
    let (node, spec) = (set.node(&args.node)?, set.spec(&client).await?);
    check_not_paused(&set, &client).await?;
    let replicas = set.replicas(&client).await?;
    if is_added {
        let agents = set.agents(&client).await?;
        check_agent(&agents, &node)?;
        check_strength(agents.iter().filter(|agent| agent.view.node == node))?;
    } else if replicas.iter().all(|(it, _)| *it != node) {
        let message = format!("`{}` has no replica on `{node}`", set.name);
        return Err(Failure::new(Code::NotFound, message).into());
    }
    let others = replicas
        .iter()
        .filter(|(it, status)| *it != node && *status != ReplicaStatus::Leaving);
    let count = others.count() as u32 + u32::from(is_added);
    sized(spec.clone(), count, spec.acks())?;
    if !is_added {
        check_dispensable(&set.agents(&client).await?, &node, &replicas, spec.acks())?;
    }
    let what = format!(
        "give `{}` {count} instances, {} {node}",
        set.name,
        if is_added { "with" } else { "without" }
    );
    if !context
        .proceeds(args.set.careful, async { Ok(what) })
        .await?
    {
        return Ok(None);
    }
    // An agent that has just started is listed a moment before it offers its database.
    let began = Instant::now();
    while is_added && began.elapsed() < context.timeout() {
        let hosts = client.list_shards(None).await?.hosts;
        if hosts.iter().any(|it| it.node == node && !it.is_away) {
            break;
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
    client.resize_set(&set.name, &node, is_added, count).await?;
    Ok(Some((set, node)))
}

#[derive(serde::Serialize)]
struct Resized<'a> {
    node: &'a NodeName,
    is_member: bool,
}

pub(super) async fn add(context: &Context, args: &NodeArgs) -> anyhow::Result<u8> {
    let Some((set, node)) = resize(context, args, true).await? else {
        return Ok(0);
    };
    let has_joined = |all: &[(NodeName, ReplicaStatus)]| {
        all.iter()
            .any(|(it, status)| *it == node && is_member(*status))
    };
    set.wait(context, "it has not joined", has_joined).await?;
    let said = format!(
        "{node} is a member; `quorate redis status {}` shows when it is in sync",
        set.name
    );
    context.done(
        &Resized {
            node: &node,
            is_member: true,
        },
        &said,
    )
}

pub(super) async fn remove(context: &Context, args: &NodeArgs) -> anyhow::Result<u8> {
    let Some((set, node)) = resize(context, args, false).await? else {
        return Ok(0);
    };
    let has_left = |all: &[(NodeName, ReplicaStatus)]| all.iter().all(|(it, _)| *it != node);
    set.wait(
        context,
        "it has not left: the others must be in sync, and if its agent is down, its Redis must be stopped",
        has_left,
    )
    .await?;
    let tails = context.client()?.divergences(Some(&node)).await;
    let first = match tails.map(|all| all.into_iter().find(|it| it.tail.state.is_open())) {
        Ok(Some(open)) => format!(
            "it has the writes of divergence {0}, so see `quorate divergence show {0}` first, then ",
            open.id
        ),
        Ok(None) => String::new(),
        // The removal is done all the same.
        Err(_) => {
            "it may have diverged writes, so see `quorate divergence list` first, then ".into()
        }
    };
    let host = node.as_str().strip_suffix(&format!(".{}", set.name));
    let next = match host.filter(|_| context.is_on_host) {
        None => format!("stop its agent and its Redis, and run `quorate op forget {node}`"),
        Some(host) if context.endpoints().len() <= *HOSTS.start() => format!(
            "stop its Redis, add {host} to `without_redis` in each file, restart Quorate there, and run `quorate op forget {node}`. Elections need that host, until another replaces it"
        ),
        Some(host) => format!(
            "stop Quorate and Redis there, take {host} out of `hosts` in each file, and run `quorate op forget {node}` and `quorate member remove {host}`. Until then its server counts in elections"
        ),
    };
    let said = format!("{node} has left `{}`; {first}{next}", set.name);
    context.done(
        &Resized {
            node: &node,
            is_member: false,
        },
        &said,
    )
}
