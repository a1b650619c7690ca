//! The cluster to which a client belongs. The channels of `quorate-wire` enforce it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use quorate_types::ClusterIdentity;
use quorate_wire::api::{ApiError, ApiErrorKind};
use quorate_wire::{ApiClient, ExpectedCluster};

use super::survey::{self, Survey};
use super::{ATTEMPT_MAX, Client, Traffic};
use crate::backoff::Backoff;

impl Client {
    /// The same client for the cluster with this identity alone, which `quorate status` shows.
    /// By default, a client uses the cluster to which most of its endpoints belong.
    ///
    /// Endpoints of other clusters are passed over. If all are, calls fail with
    /// [`ApiErrorKind::OtherCluster`], and sessions are lost.
    #[must_use]
    pub fn with_identity(self, identity: ClusterIdentity) -> Self {
        let endpoints = self.endpoints().map(str::to_owned).collect();
        Self {
            cluster: ExpectedCluster::new(Some(identity), endpoints),
            ..self
        }
    }

    /// The identity of its cluster, if it was given or a server has told it.
    #[must_use]
    pub fn identity(&self) -> Option<ClusterIdentity> {
        self.cluster.identity()
    }

    /// Waits until the [`identity`](Self::identity) is known, for a program that stores it. It
    /// calls no server: other calls and sessions learn it.
    pub async fn learned_identity(&self) -> ClusterIdentity {
        self.cluster.known().await
    }

    /// Before the first call, finds the cluster to which most endpoints belong. Concurrent calls
    /// share one survey.
    pub(crate) async fn choose_cluster(&self) -> Result<(), ApiError> {
        if self.server_count() == 1 || self.identity().is_some() {
            return Ok(());
        }
        let survey = {
            let mut last = self.inner.survey.lock().expect("no holder panics");
            last.take_if(|survey| survey.peek().is_some_and(Result::is_err));
            last.get_or_insert_with(|| self.survey()).clone()
        };
        match survey.await {
            Err(Some(error)) => Err(error),
            // If no server answers, the call says why.
            Ok(()) | Err(None) => Ok(()),
        }
    }

    /// Asks on connections of its own, so that a client does not stay connected to every server.
    fn survey(&self) -> Survey {
        let connect = |at| self.endpoint(at).connect_once().ok();
        let endpoints = (0..self.server_count()).map(connect).collect();
        let timeout = ATTEMPT_MAX.min(self.options().timeout / 4);
        let survey = survey::run(Arc::clone(&self.cluster), endpoints, timeout);
        survey.boxed().shared()
    }

    /// Which endpoint has recently answered as another cluster, in words.
    pub(crate) fn foreign_endpoint(&self) -> Option<String> {
        self.cluster.last_refusal()
    }

    pub(super) fn api(&self, at: usize, traffic: Traffic) -> ApiClient {
        let api = self.endpoint(at).api(traffic);
        api.expecting(&self.cluster, at % self.server_count())
    }

    /// Asks a server until the identity is known. A session's stream may have begun at a server
    /// that did not know it yet.
    pub(crate) async fn learn_identity(self, mut at: usize) {
        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(30));
        loop {
            tokio::time::sleep(backoff.next()).await;
            if self.identity().is_some() {
                return;
            }
            // Every answer has the identity, even a refusal.
            let ask = async { self.server_as_user(at).await?.contract(ATTEMPT_MAX).await };
            let answer = tokio::time::timeout(ATTEMPT_MAX, ask).await;
            if matches!(answer, Ok(Err(error)) if error.kind == ApiErrorKind::Unreachable) {
                at += 1;
            }
        }
    }
}
