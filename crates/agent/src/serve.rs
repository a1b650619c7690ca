//! Starts all that an agent's file asks for, and stops it in order.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use quorate_client::{Client, Error};
use tokio::sync::watch;

use crate::config::Config;
use crate::database::Runner;
use crate::session::serve_steps;
use crate::{identity, sentinel};

/// Why an agent cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The servers refuse it for good.
    #[error(transparent)]
    Refused(Error),
    /// It has no place for its journal.
    #[error("keep the journal in `{}` (`state_dir` sets another place)", .0.display())]
    Journal(PathBuf, #[source] io::Error),
    /// It cannot read or write what it knows of a database.
    #[error("keep a database's state in `{}` (`state_dir` sets another place)", .0.display())]
    State(PathBuf, #[source] io::Error),
    /// It cannot read which cluster it belongs to.
    #[error("read the cluster's identity from `{}` (--cluster-identity replaces it)", .0.display())]
    Identity(PathBuf, #[source] io::Error),
    /// It cannot listen on this address.
    #[error("listen on {0}")]
    Listen(String, #[source] io::Error),
}

/// Runs the steps that the servers order and manages the file's databases, until `stop` is ready.
/// It waits for servers that are away, and replaces lost sessions. `config` may change meanwhile.
/// The process has to exit when this returns. The subscriber of `tracing` must never block.
///
/// Run it and `client` on a runtime with one thread. A call that hangs, as on a dead disk, then
/// stops the keep-alives too. Otherwise the node's last health result would count for ever.
///
/// # Errors
/// The servers refuse the agent, its state directory is unusable, or it cannot bind its ports.
pub async fn serve(
    client: &Client,
    config: watch::Receiver<Arc<Config>>,
    ttl: Duration,
    stop: impl Future<Output = ()>,
) -> Result<(), AgentError> {
    let first = Arc::clone(&config.borrow());
    let mut client = identity::recall(client, &first)?;
    if let Some(login) = &first.login {
        client = client.with_user(&login.user, &login.password);
    }
    tokio::select! {
        // First, so that the identity is stored before any work for that cluster.
        biased;
        never = identity::remember(&client, &first) => match never {},
        never = reload_logins(&client, &first, config.clone()) => match never {},
        served = serve_all(&client, config, ttl, stop) => served,
    }
}

/// After each reload, gives the new logins to everything built from the `first` configuration.
async fn reload_logins(
    client: &Client,
    first: &Config,
    mut config: watch::Receiver<Arc<Config>>,
) -> std::convert::Infallible {
    while config.changed().await.is_ok() {
        let next = config.borrow_and_update();
        if let Some(login) = &next.login {
            client.use_password(&login.password);
        }
        for (database, next) in first.databases.values().zip(next.databases.values()) {
            database.reload_login(next);
        }
    }
    std::future::pending().await
}

async fn serve_all(
    client: &Client,
    config: watch::Receiver<Arc<Config>>,
    ttl: Duration,
    stop: impl Future<Output = ()>,
) -> Result<(), AgentError> {
    let first = Arc::clone(&config.borrow());
    let Some(port) = &first.sentinel else {
        return serve_steps(client, config, ttl, stop).await;
    };
    let runners = first
        .databases
        .keys()
        .map(|it| Runner::new(client, &first, it));
    let runners = runners.collect::<Result<Vec<_>, _>>()?;
    let handles = runners.iter().map(Runner::handle).collect();
    sentinel::start(&first, port, client, handles).await?;
    let is_stopping = watch::Sender::new(false);
    let stopped = || async { drop(is_stopping.subscribe().wait_for(|it| *it).await) };
    let mut parts = Vec::new();
    for runner in runners {
        let handle = runner.handle();
        let steps = first.for_database(handle.set.as_str(), Some(handle.clone()));
        let (_, steps) = watch::channel(Arc::new(steps));
        parts.push(serve_steps(client, steps, ttl, stopped()).boxed_local());
        parts.push(runner.run(stopped()).boxed_local());
    }
    // After one part's error, primaries still hand over.
    let parts = parts.into_iter().map(|it| {
        it.inspect(|result| {
            is_stopping.send_modify(|it| *it |= result.is_err());
        })
    });
    let signal = async {
        stop.await;
        is_stopping.send_replace(true);
        std::future::pending().await
    };
    tokio::select! {
        results = join_all(parts) => results.into_iter().collect(),
        never = signal => never,
    }
}
