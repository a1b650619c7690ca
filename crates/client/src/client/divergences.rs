//! Calls around divergences.

use quorate_types::{Divergence, DivergenceOrder, NodeName, TailReport};
use quorate_wire::ApiClient;
use quorate_wire::api::{Done, Freshness, ListDivergences, ReportTail, SteerDivergence};

use super::Client;
use crate::error::Error;

impl Client {
    /// The open divergences and the latest closed ones, of one node or of all.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn divergences(&self, node: Option<&NodeName>) -> Result<Vec<Divergence>, Error> {
        let request = ListDivergences::new(Freshness::default(), node.cloned());
        let list = self.read("list the divergences", ApiClient::list_divergences, request);
        Ok(list.await?.divergences)
    }

    /// Gives a divergence's node an order. The order is finished once the divergence's
    /// `tail.answered` is the returned revision.
    ///
    /// # Errors
    /// `Conflict`: its state does not allow the order. `Denied`: the caller is no operator of the
    /// shard.
    pub async fn steer_divergence(
        &self,
        divergence: &Divergence,
        order: DivergenceOrder,
    ) -> Result<Done, Error> {
        let (id, shard) = (divergence.id, &divergence.tail.shard.name);
        let what = format!("decide divergence {id}");
        let request = |mutation| SteerDivergence::new(mutation, id, shard.clone(), order);
        self.change(&what, ApiClient::steer_divergence, request)
            .await
    }

    #[cfg_attr(not(unix), expect(dead_code, reason = "only `divergence` calls it"))]
    pub(crate) async fn report_tail(&self, tail: &TailReport) -> Result<Done, Error> {
        let request = |mutation| ReportTail::new(mutation, tail.clone());
        self.change("report a divergence", ApiClient::report_tail, request)
            .await
    }
}
