//! Calls around overload.

use quorate_types::{ClusterMode, Principal};
use quorate_wire::ApiClient;
use quorate_wire::api::{Done, Freshness, GetOverload, LimitRate, OverloadView, PinMode};

use super::Client;
use crate::error::Error;

impl Client {
    /// The cluster's mode, its reasons, and the rate limits.
    ///
    /// # Errors
    /// `Retry`: no server answered in time.
    pub async fn overload(&self) -> Result<OverloadView, Error> {
        let (what, request) = ("read the mode", GetOverload::new(Freshness::default()));
        self.read(what, ApiClient::get_overload, request).await
    }

    /// Fixes the mode. With `None` it follows the load again.
    ///
    /// # Errors
    /// `Denied`: the caller is no operator of the whole cluster.
    pub async fn pin_mode(&self, mode: Option<ClusterMode>) -> Result<Done, Error> {
        let request = |mutation| PinMode::new(mutation, mode);
        self.change("pin the mode", ApiClient::pin_mode, request)
            .await
    }

    /// Limits the requests a second that each server accepts from a user. 0 removes the limit.
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator. `Invalid`: too many users have a limit.
    pub async fn limit_rate(&self, user: &Principal, per_second: u32) -> Result<Done, Error> {
        let what = format!("set the rate limit of {user:?}");
        let request = |mutation| LimitRate::new(mutation, user.clone(), per_second);
        self.change(&what, ApiClient::limit_rate, request).await
    }
}
