//! Asks all endpoints for their cluster's identity, and takes the most frequent. The first answer
//! alone may come from an address that has passed to another cluster.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, Shared};
use futures_util::stream::FuturesUnordered;
use quorate_types::ClusterIdentity;
use quorate_wire::api::{ApiError, ApiErrorKind};
use quorate_wire::{ApiClient, ExpectedCluster};
use tokio::time::Instant;

use super::ASK_NEXT_AFTER;

/// A running or finished survey. `Err(None)`: no endpoint answered. `Err(Some(_))`: a tie.
pub(super) type Survey = Shared<BoxFuture<'static, Result<(), Option<ApiError>>>>;

/// The identity that an endpoint has told. `None`: its server is new, or has no leader.
type Vote = Option<ClusterIdentity>;

fn count(votes: &[Vote], identity: ClusterIdentity) -> usize {
    votes.iter().filter(|vote| **vote == Some(identity)).count()
}

/// The most frequent identity, if any was told. A tie is an error.
fn winner(votes: &[Vote]) -> Result<Vote, ApiError> {
    let told = || votes.iter().flatten().copied();
    let Some(most) = told().max_by_key(|identity| count(votes, *identity)) else {
        return Ok(None);
    };
    let ties = |other: &_| *other != most && count(votes, *other) == count(votes, most);
    if let Some(other) = told().find(ties) {
        let message = format!(
            "the endpoints lead to different clusters, with the identities {most} and {other}"
        );
        return Err(ApiError::new(ApiErrorKind::OtherCluster, message));
    }
    Ok(Some(most))
}

/// Waits up to `timeout` for the first answer, and briefly for the others.
pub(super) async fn run(
    cluster: Arc<ExpectedCluster>,
    endpoints: Vec<Option<ApiClient>>,
    timeout: Duration,
) -> Result<(), Option<ApiError>> {
    let majority = endpoints.len() / 2 + 1;
    let asked = endpoints.into_iter().map(|api| ask(api, timeout));
    let mut answers = pin!(FuturesUnordered::from_iter(asked).filter_map(std::future::ready));
    let (mut votes, mut deadline) = (Vec::new(), Instant::now() + timeout);
    while let Ok(Some(vote)) = tokio::time::timeout_at(deadline, answers.next()).await {
        votes.push(vote);
        if vote.is_some_and(|identity| count(&votes, identity) >= majority) {
            break;
        }
        deadline = deadline.min(Instant::now() + ASK_NEXT_AFTER);
    }
    if votes.is_empty() {
        return Err(None);
    }
    if let Some(identity) = winner(&votes)? {
        cluster.learn(identity);
    }
    Ok(())
}

/// `None` if the endpoint does not answer.
async fn ask(api: Option<ApiClient>, timeout: Duration) -> Option<Vote> {
    let found = ExpectedCluster::new(None, vec![String::new()]);
    let answer = api?.expecting(&found, 0).contract(timeout).await;
    // Even a refusal has the identity.
    match (found.identity(), answer) {
        (None, Err(error)) if error.kind == ApiErrorKind::Unreachable => None,
        (vote, _) => Some(vote),
    }
}
