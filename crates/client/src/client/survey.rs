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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Vote {
    Identity(ClusterIdentity),
    /// Its cluster is below feature level 4.
    Older,
    /// It is new, or has no leader.
    Undecided,
}

/// The answers, each with the position of its endpoint.
#[derive(Default)]
struct Votes(Vec<(usize, Vote)>);

impl Votes {
    fn count(&self, vote: Vote) -> usize {
        self.0.iter().filter(|(_, other)| *other == vote).count()
    }

    fn identities(&self) -> impl Iterator<Item = ClusterIdentity> {
        self.0.iter().filter_map(|(_, vote)| match vote {
            Vote::Identity(identity) => Some(*identity),
            Vote::Older | Vote::Undecided => None,
        })
    }

    fn decide(&self, cluster: &ExpectedCluster, endpoints: usize) -> Result<(), ApiError> {
        let count = |identity| self.count(Vote::Identity(identity));
        let most = self.identities().max_by_key(|identity| count(*identity));
        if self.count(Vote::Older) > most.map_or(0, count) {
            let others = (0..endpoints).filter(|at| !self.0.contains(&(*at, Vote::Older)));
            others.for_each(|at| cluster.outvote(at));
            return Ok(());
        }
        let Some(most) = most else { return Ok(()) };
        let mut told = self.identities();
        if let Some(other) = told.find(|other| *other != most && count(*other) == count(most)) {
            let message = format!(
                "the endpoints lead to different clusters, with the identities {most} and {other}"
            );
            return Err(ApiError::new(ApiErrorKind::OtherCluster, message));
        }
        cluster.learn(most);
        Ok(())
    }
}

/// Waits up to `timeout` for the first answer, and briefly for the others.
pub(super) async fn run(
    cluster: Arc<ExpectedCluster>,
    endpoints: Vec<Option<ApiClient>>,
    timeout: Duration,
) -> Result<(), Option<ApiError>> {
    let count = endpoints.len();
    let asked = (endpoints.into_iter().enumerate()).map(|(at, api)| ask(at, api, timeout));
    let mut answers = pin!(FuturesUnordered::from_iter(asked).filter_map(std::future::ready));
    let (mut votes, mut deadline) = (Votes::default(), Instant::now() + timeout);
    while let Ok(Some((at, vote))) = tokio::time::timeout_at(deadline, answers.next()).await {
        votes.0.push((at, vote));
        if vote != Vote::Undecided && votes.count(vote) > count / 2 {
            break;
        }
        deadline = deadline.min(Instant::now() + ASK_NEXT_AFTER);
    }
    if votes.0.is_empty() {
        return Err(None);
    }
    votes.decide(&cluster, count).map_err(Some)
}

async fn ask(at: usize, api: Option<ApiClient>, timeout: Duration) -> Option<(usize, Vote)> {
    let found = ExpectedCluster::new(None, vec![String::new()]);
    let answer = api?.expecting(&found, 0).contract(timeout).await;
    // Even a refusal has the identity.
    let vote = match (found.identity(), answer) {
        (Some(identity), _) => Vote::Identity(identity),
        _ if found.has_met_older() => Vote::Older,
        (_, Err(error)) if error.kind == ApiErrorKind::Unreachable => return None,
        _ => Vote::Undecided,
    };
    Some((at, vote))
}
