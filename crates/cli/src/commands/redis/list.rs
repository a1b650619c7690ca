//! `quorate redis list`: the sets, as the servers know them.

use quorate_client::{GroupName, NodeName};
use serde::Serialize;

use super::{Set, is_healthy, is_managed};
use crate::context::Context;
use crate::output::{Table, or_dash};

#[derive(Serialize)]
struct Listed {
    set: GroupName,
    primary: Option<NodeName>,
    replicas: u32,
    /// How many of them have an agent that reports no problem.
    healthy: usize,
    wait_replicas: u32,
    is_paused: bool,
}

pub(super) async fn run(context: &Context) -> anyhow::Result<u8> {
    let client = context.client()?;
    let sets = client.list_shards(None).await?.sets;
    let mut listed = Vec::new();
    for found in sets.into_iter().filter(|found| is_managed(&found.spec)) {
        let set = Set::new(found.set.as_str())?;
        let (group, replicas, agents) = tokio::try_join!(
            set.group(&client),
            set.replicas(&client),
            set.agents(&client)
        )?;
        let healthy = replicas
            .iter()
            .filter(|(node, _)| is_healthy(&agents, node));
        listed.push(Listed {
            set: found.set,
            primary: group.group.state.leader().cloned(),
            replicas: found.spec.replicas,
            healthy: healthy.count(),
            wait_replicas: found.spec.acks(),
            is_paused: group.group.options.is_paused,
        });
    }
    context.print(&listed, |listed| {
        Table::of(listed)
            .column("SET", |set| &set.set)
            .column("PRIMARY", |set| or_dash(set.primary.as_ref()))
            .column("HEALTHY", |set| {
                format!("{} of {}", set.healthy, set.replicas)
            })
            .column("WAIT", |set| set.wait_replicas)
            .column(
                "FAILOVER",
                |set| if set.is_paused { "paused" } else { "on" },
            )
            .print()
    })
}
