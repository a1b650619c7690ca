//! Calls for the console and for advice. Each concerns one server, not the replicated state.

use std::time::Duration;

use quorate_wire::ApiClient;
use quorate_wire::api::{GetHistory, HistoryDocument, ReportLag};

use super::Client;
use crate::error::Error;

impl Client {
    /// The history of the server that answers, from a Unix time on.
    ///
    /// # Errors
    /// `Denied`: it takes the role `viewer` for the whole cluster.
    pub async fn history(&self, since_ms: u64) -> Result<HistoryDocument, Error> {
        let (what, request) = ("read the history", GetHistory::new(since_ms));
        self.read(what, ApiClient::get_history, request).await
    }

    /// Shows a database's replicas in the console of each server that answers within `timeout`.
    pub async fn report_lag(&self, report: &ReportLag, timeout: Duration) {
        let tell = |at| async move {
            self.server_as_user(at)
                .await?
                .report_lag(report.clone(), timeout)
                .await
        };
        let all = futures_util::future::join_all((0..self.server_count()).map(tell));
        drop(tokio::time::timeout(timeout, all).await);
    }
}
