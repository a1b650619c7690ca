//! The agent's session: offers its commands to the servers, and takes their orders.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::api::{AgentView, ApiErrorKind};
use quorate_client::{Client, Error, NodeName, SessionOptions};
use tokio::time::sleep;

use crate::config::Config;
use crate::step::run_step;

/// Pause before the agent opens another session.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Runs the steps that the servers order for `node`, and logs them to standard error. A lost
/// session is replaced.
///
/// # Errors
/// No session can be opened, or a call fails while the session lives.
pub async fn serve(
    client: &Client,
    node: NodeName,
    config: Config,
    ttl: Duration,
) -> Result<Infallible, Error> {
    let agent = AgentView {
        node,
        labels: config.labels,
        commands: config.commands.keys().cloned().collect(),
    };
    let recipes = Arc::new(config.commands);
    loop {
        let options = SessionOptions {
            ttl,
            ..SessionOptions::default()
        };
        let (session, mut events) = client.open_session(options).await?;
        eprintln!("working on node {}", agent.node);
        let (recipes, node) = (Arc::clone(&recipes), agent.node.clone());
        let serving = session.serve_steps(agent.clone(), move |order, progress| {
            let recipe = recipes.get(&order.run).cloned();
            run_step(recipe, node.clone(), order, progress)
        });
        let ended = tokio::select! {
            ended = serving => ended,
            // The events end with the session.
            () = async { while events.next().await.is_some() {} } => Ok(()),
        };
        match ended {
            // Its own last session, if it was killed.
            Err(error) if error.api_kind() == Some(ApiErrorKind::NodeLive) => {
                eprintln!("note: another agent works on node {}; waiting", agent.node);
            }
            Err(error) if !session.is_over() => return Err(error),
            _ => eprintln!("note: the session was lost; opening another one"),
        }
        sleep(RETRY_INTERVAL).await;
    }
}
