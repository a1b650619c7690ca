//! Remembers the agent's cluster across restarts, in a file of its state directory.

use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_client::{Client, ClusterIdentity};

use crate::config::Config;
use crate::journal::{create_private_dir, write_durably};
use crate::serve::AgentError;
use crate::session::{file_name, state_directories};

/// Pause before a file that could not be written is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

fn paths(config: &Config) -> Vec<PathBuf> {
    let name = format!("{}.cluster", file_name(&config.node));
    let directories = state_directories(config).into_iter();
    directories.map(|it| it.join(&name)).collect()
}

fn read(path: &Path) -> io::Result<ClusterIdentity> {
    let text = std::fs::read_to_string(path)?;
    let text = text.trim_start_matches('\u{feff}').trim();
    text.parse().map_err(io::Error::other)
}

fn write(path: &Path, identity: ClusterIdentity) -> io::Result<()> {
    if read(path).is_ok_and(|it| it == identity) {
        return Ok(());
    }
    let directory = path.parent().expect("it has a name");
    create_private_dir(directory)?;
    write_durably(path, format!("{identity}\n").as_bytes())
}

/// The client for the remembered cluster alone. An identity that the client has takes precedence:
/// that is how an operator moves an agent.
pub(crate) fn recall(client: &Client, config: &Config) -> Result<Client, AgentError> {
    let path = paths(config).into_iter().find(|it| it.exists());
    let Some(path) = path.filter(|_| client.identity().is_none()) else {
        return Ok(client.clone());
    };
    let identity = read(&path).map_err(|error| AgentError::Identity(path, error))?;
    Ok(client.clone().with_identity(identity))
}

/// Stores the identity once it is known. A full disk must not stop the agent's other work.
pub(crate) async fn remember(client: &Client, config: &Config) -> Infallible {
    let (identity, paths) = (client.learned_identity().await, paths(config));
    while !paths.iter().any(|path| write(path, identity).is_ok()) {
        tracing::warn!(
            "cannot store the cluster's identity in {paths:?}, so a restart would forget it; set `state_dir`"
        );
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    std::future::pending().await
}
