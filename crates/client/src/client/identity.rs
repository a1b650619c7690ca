//! The cluster to which a client belongs. The channels of `quorate-wire` enforce it.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use quorate_types::ClusterIdentity;
use quorate_wire::api::{ApiError, ApiErrorKind};
use quorate_wire::{ApiClient, ExpectedCluster};

use super::{ASK_NEXT_AFTER, ATTEMPT_MAX, Client, Traffic};
use crate::backoff::Backoff;

impl Client {
    /// The same client for the cluster with this identity alone, which `quorate status` shows.
    /// Without one, a client stays with the cluster of most of its endpoints.
    ///
    /// Endpoints of other clusters are passed over. If all are, calls fail with
    /// [`ApiErrorKind::OtherCluster`](crate::ApiErrorKind::OtherCluster), and sessions are lost.
    #[must_use]
    pub fn with_identity(self, identity: ClusterIdentity) -> Self {
        let endpoints = self.endpoints().map(str::to_owned).collect();
        Self {
            cluster: ExpectedCluster::new(Some(identity), endpoints),
            ..self
        }
    }

    /// The identity of its cluster, if it was given or a server has told it. Clusters below feature
    /// level 4 have none.
    #[must_use]
    pub fn identity(&self) -> Option<ClusterIdentity> {
        self.cluster.identity()
    }

    /// Waits until the [`identity`](Self::identity) is known, for a program that stores it. It
    /// calls no server: other calls and sessions learn it.
    pub async fn learned_identity(&self) -> ClusterIdentity {
        self.cluster.known().await
    }

    /// Before the first call, takes the identity that most endpoints tell. The first answer may come
    /// from an address that has passed to another cluster.
    pub(crate) async fn choose_cluster(&self) -> Result<(), ApiError> {
        if self.server_count() == 1 || self.identity().is_some() {
            return Ok(());
        }
        let survey = || Box::pin(self.survey());
        match self.inner.surveyed.get_or_try_init(survey).await {
            Err(Some(error)) => Err(error),
            // If no server answers, the call says why.
            Ok(()) | Err(None) => Ok(()),
        }
    }

    /// Fails without an error if no endpoint answers.
    async fn survey(&self) -> Result<(), Option<ApiError>> {
        let asked = (0..self.server_count()).map(|at| self.ask_identity(at));
        let answers = FuturesUnordered::from_iter(asked);
        let deadline = tokio::time::sleep(ASK_NEXT_AFTER.min(self.options().timeout / 4));
        let mut answers = std::pin::pin!(answers.take_until(deadline));
        let mut told = Vec::new();
        let count = |told: &[_], identity| told.iter().filter(|it| **it == identity).count();
        while let Some(answer) = answers.next().await {
            told.extend(answer.ok());
            if answer.is_ok_and(|identity| count(&told, identity) > self.server_count() / 2) {
                break;
            }
        }
        let known = || told.iter().flatten().copied();
        let Some(most) = known().max_by_key(|it| count(&told, Some(*it))) else {
            return if told.is_empty() { Err(None) } else { Ok(()) };
        };
        let is_tied = |it: &_| *it != most && count(&told, Some(*it)) == count(&told, Some(most));
        if let Some(other) = known().find(is_tied) {
            let message = format!(
                "the endpoints lead to different clusters, with the identities {most} and {other}"
            );
            return Err(Some(ApiError::new(ApiErrorKind::OtherCluster, message)));
        }
        self.cluster.learn(most);
        Ok(())
    }

    /// Asks on a connection of its own, so that a client does not stay connected to every server.
    async fn ask_identity(&self, at: usize) -> Result<Option<ClusterIdentity>, ApiErrorKind> {
        let endpoint = self.endpoint(at);
        let found = ExpectedCluster::new(None, vec![endpoint.address.clone()]);
        let api = endpoint.connect_once().map_err(|error| error.kind)?;
        match api.expecting(&found, 0).contract(ATTEMPT_MAX).await {
            Err(error) if error.kind == ApiErrorKind::Unreachable => Err(error.kind),
            // Even a refusal has the identity.
            _ => Ok(found.identity()),
        }
    }

    pub(super) fn api(&self, at: usize, traffic: Traffic) -> ApiClient {
        let api = self.endpoint(at).api(traffic);
        api.expecting(&self.cluster, at % self.server_count())
    }

    /// Asks a server until the identity is known. A session's stream may be older than that, since
    /// a cluster gets it only with a feature level.
    pub(crate) async fn learn_identity(self, at: usize) {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(30));
        loop {
            tokio::time::sleep(backoff.next()).await;
            if self.identity().is_some() {
                return;
            }
            // Every answer has the identity, even a refusal.
            let ask = async { self.server_as_user(at).await?.contract(ATTEMPT_MAX).await };
            drop(tokio::time::timeout(ATTEMPT_MAX, ask).await);
        }
    }
}
