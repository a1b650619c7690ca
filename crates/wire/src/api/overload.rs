//! The cluster's mode and the rate limits. These types can grow: build them with `new`.

use std::collections::BTreeMap;

use quorate_types::{ClusterMode, Principal};

use super::extensible::extensible;
use super::{Freshness, Mutation};

extensible! {
    /// Asks for the mode and the rate limits.
    GetOverload {
        /// How fresh the answer must be.
        freshness: Freshness,
    }
}

extensible! {
    /// The mode and the rate limits.
    #[derive(serde::Serialize)]
    OverloadView {
        /// The mode in force.
        mode: ClusterMode,
        /// Whether an operator has fixed it.
        is_pinned: bool,
        /// Who pinned it, and which servers are overloaded by whom, for people.
        reasons: Vec<String>,
        /// Requests a second that each server accepts, by user.
        rate_limits: BTreeMap<String, u32>,
    }
}

extensible! {
    /// Fixes the mode.
    PinMode {
        /// The part that all changes have.
        mutation: Mutation,
        /// `None`: the mode follows the load.
        mode: Option<ClusterMode>,
    }
}

extensible! {
    /// Sets a user's rate limit.
    LimitRate {
        /// The part that all changes have.
        mutation: Mutation,
        /// The user.
        user: Principal,
        /// Requests a second, at each server; 0 removes the limit.
        per_second: u32,
    }
}
