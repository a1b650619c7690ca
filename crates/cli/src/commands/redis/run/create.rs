//! Creates the sets of `quorate redis run`. Every host tries; the servers let one succeed.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::future::{join_all, try_join_all};
use quorate_agent::resp::{Connection, text_of};
use quorate_client::{ApiErrorKind, Client};
use tokio::time::{sleep, timeout};

use super::Warnings;
use super::first_primary::{Instance, choose};
use crate::commands::redis::checks::check_strength;
use crate::commands::redis::{Set, new_spec};
use crate::context::Context;
use crate::host::HostsFile;

const RETRY_INTERVAL: Duration = Duration::from_millis(300);
const ASK_TIMEOUT: Duration = Duration::from_secs(3);

/// Leaves a set alone once it has existed, so that an operator can delete it.
pub(super) async fn create_sets(context: &Context, file: &HostsFile, path: &Path) -> Infallible {
    let create = async |name: &String| {
        let mut warnings = Warnings::default();
        while let Err(why) = create_if_missing(context, name, path).await {
            let hint = crate::hint::of(&why).map(|hint| format!(" ({hint})"));
            warnings.log(format!("{name}: {why:#}{}", hint.unwrap_or_default()));
            sleep(RETRY_INTERVAL).await;
        }
    };
    join_all(file.databases.keys().map(create)).await;
    std::future::pending().await
}

async fn create_if_missing(context: &Context, name: &str, path: &Path) -> anyhow::Result<()> {
    let (set, client) = (Set::new(name)?, context.client()?);
    // Read each time, so that a corrected password counts.
    let file = HostsFile::read(path)?;
    match client.get_group(&set.shard).await {
        Ok(_) => return Ok(()),
        Err(error) if error.api_kind() == Some(ApiErrorKind::UnknownGroup) => {}
        Err(_) => bail!(
            "waiting for the other hosts; each of {} needs `quorate redis run` with a copy of one file (`BadSignature` means that `init` has made several), and the ports {} and {} open",
            file.hosts.join(", "),
            file.client_port,
            file.peer_port
        ),
    }
    let created = create(&client, &set, &file).await;
    created.context("the set is not created yet")
}

async fn create(client: &Client, set: &Set, file: &HostsFile) -> anyhow::Result<()> {
    let agents = set.agents(client).await?;
    for host in file.redis_hosts() {
        let node = set.node(host)?;
        let mut present = agents.iter().filter(|agent| agent.is_present);
        if !present.any(|agent| agent.view.node == node) {
            bail!("waiting for host {host}");
        }
    }
    check_strength(&agents)?;
    let name = set.name.as_str();
    let instances = file.redis_hosts().map(|host| inspect(file, name, host));
    let instances = try_join_all(instances).await?;
    let count = instances.len() as u32;
    let primary = choose(&instances).map_err(|why| {
        let more = match count {
            3 => String::new(),
            _ => format!(" --replicas {count}"),
        };
        anyhow::anyhow!(
            "{why}; choose the data to keep by `quorate redis create {name} --primary HOST{more}`; the others then save theirs, and copy it"
        )
    })?;
    let spec = new_spec(&set.node(&primary.host)?, count, 1)?;
    match client.create_shards(&set.name, 1, spec).await {
        Ok(_) => tracing::info!("{name}: created the set with the data of {}", primary.host),
        // Another host was faster.
        Err(_) if client.get_group(&set.shard).await.is_ok() => {}
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

async fn inspect(file: &HostsFile, set: &str, host: &str) -> anyhow::Result<Instance> {
    let (address, login) = (file.redis_address(set, host), file.redis_login(set)?);
    let asked = async {
        let mut connection = Connection::open(&address, &login).await?;
        let words = ["INFO", "replication", "persistence", "keyspace"];
        Instance::parse(host, &text_of(&connection.call(&words).await?))
    };
    let answer = timeout(ASK_TIMEOUT, asked).await;
    let answer = answer.unwrap_or_else(|_| Err(anyhow::anyhow!("no answer in {ASK_TIMEOUT:?}")));
    answer.with_context(|| format!("waiting for Redis at {address} (list a host that has none in the file's `without_redis`)"))
}
