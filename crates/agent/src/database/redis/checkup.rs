//! Looks for problems that a failover does not cure: a full Redis, and wrong passwords. Open
//! connections outlast a change of password, so this uses new ones.

use std::io;
use std::time::Duration;

use quorate_failover::Status;
use tokio::sync::watch;

use super::in_time;
use super::info::Info;
use crate::database::Published;
use crate::database::config::RedisConfig;
use crate::resp::{Cause, Connection, Frame, Login, text_of};

/// What the fence adds to `min-replicas-to-write` while it refuses writes.
const FENCE_SUMMAND: u64 = 1_000_000_000;
const TOO_FEW_REPLICAS: &str = "its Redis refuses writes, because it has fewer replicas than \
    `min-replicas-to-write`; bring them back, or lower that";
const TOO_MANY_CLIENTS: &str =
    "its Redis refuses new connections; close some, or raise `maxclients`";
const INTERVAL: Duration = Duration::from_secs(2);

/// Keeps `warning` up to date.
pub(in crate::database) async fn check_forever(
    config: RedisConfig,
    published: watch::Receiver<Published>,
    warning: watch::Sender<Option<String>>,
) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let source = source(&published.borrow());
        // Other failures show in the node's health.
        if let Ok(found) = in_time(check(&config, source)).await {
            warning.send_replace(found);
        }
    }
}

/// An instance that this one replicates from, or would after a switch.
fn source(published: &Published) -> Option<String> {
    let others = published.view.peers.iter().filter(|it| it.role.is_some());
    let best = others.max_by_key(|peer| peer.serving.is_some())?;
    best.address.clone()
}

/// `None` if the login is refused.
async fn log_in(address: &str, login: &Login) -> io::Result<Option<Connection>> {
    let opened = async {
        let mut connection = Connection::open(address, login).await?;
        match connection.call(&["PING"]).await {
            Err(error) if Cause::of(&error) == Cause::Login || is_crowded(&error) => Err(error),
            _ => Ok(connection),
        }
    };
    match opened.await {
        Err(error) if Cause::of(&error) == Cause::Login => Ok(None),
        opened => opened.map(Some),
    }
}

fn is_crowded(error: &io::Error) -> bool {
    error.to_string().contains("max number of clients")
}

async fn check(config: &RedisConfig, source: Option<String>) -> io::Result<Option<String>> {
    let own = log_in(&config.address, &config.login()).await;
    if own.as_ref().is_err_and(is_crowded) {
        return Ok(Some(TOO_MANY_CLIENTS.into()));
    }
    let Some(mut own) = own? else {
        return Ok(Some(
            "its Redis refuses the agent's login; correct `redis.password`, and reload the agent"
                .into(),
        ));
    };
    let sections = ["INFO", "memory", "keyspace", "replication"];
    let info = Info(text_of(&own.call(&sections).await?));
    if info.is_full() {
        return Ok(Some(Status::IS_FULL.into()));
    }
    // Redis counts them only while `min-replicas-to-write` is set.
    if let (Some(command), "master", Ok(good)) = (
        config.config_command(),
        info.text("role"),
        info.text("min_slaves_good_slaves").parse::<u64>(),
    ) && let Frame::Array(pair) = own.call(&[command, "GET", "min-replicas-to-write"]).await?
        && let Some(Ok(needed)) = pair.get(1).map(|value| text_of(value).parse::<u64>())
        && needed % FENCE_SUMMAND > good
    {
        return Ok(Some(TOO_FEW_REPLICAS.into()));
    }
    let Some((command, source)) = config.config_command().zip(source) else {
        return Ok(None);
    };
    let mut setting = async |name| {
        let value = match own.call(&[command, "GET", name]).await? {
            Frame::Array(pair) => pair.get(1).map(text_of),
            _ => None,
        };
        io::Result::Ok(value.filter(|value| !value.is_empty()))
    };
    let login = Login {
        user: setting("masteruser").await?,
        password: setting("masterauth").await?,
        tls: config.login().tls,
    };
    let fault = if login.password.is_some() {
        "wrong"
    } else {
        "missing"
    };
    let is_refused = log_in(&source, &login).await?.is_none();
    Ok(is_refused
        .then(|| format!("its `masterauth` is {fault}, so it cannot replicate from {source}")))
}
