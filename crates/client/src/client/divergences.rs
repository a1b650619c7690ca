//! Calls around divergences.

use quorate_types::{Divergence, DivergenceOrder, NodeName, TailReport};
use quorate_wire::api::{Done, Freshness, ListDivergences, ReportTail, SteerDivergence};

use super::Client;
use crate::error::Error;

impl Client {
    /// The open divergences and the latest closed ones, of one node or of all.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn divergences(&self, node: Option<&NodeName>) -> Result<Vec<Divergence>, Error> {
        let list = self.read("list the divergences", |api, timeout| {
            let request = ListDivergences::new(Freshness::default(), node.cloned());
            async move { api.list_divergences(request, timeout).await }
        });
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
        self.change(
            &format!("decide divergence {id}"),
            |api, mutation, timeout| {
                let request = SteerDivergence::new(mutation, id, shard.clone(), order);
                async move { api.steer_divergence(request, timeout).await }
            },
        )
        .await
    }

    pub(crate) async fn report_tail(&self, tail: &TailReport) -> Result<Done, Error> {
        self.change("report a divergence", |api, mutation, timeout| {
            let request = ReportTail::new(mutation, tail.clone());
            async move { api.report_tail(request, timeout).await }
        })
        .await
    }
}
