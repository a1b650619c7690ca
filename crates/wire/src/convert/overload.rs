//! The calls around overload.

use quorate_types::ClusterMode;

use super::access::user;
use super::{Decoded, both_ways, freshness, freshness_to, mutation, mutation_to};
use crate::api::{ApiError, GetOverload, LimitRate, OverloadView, PinMode};
use crate::proto;

fn mode(number: i32) -> Decoded<Option<ClusterMode>> {
    match proto::ClusterMode::try_from(number) {
        Ok(proto::ClusterMode::Unspecified) => Ok(None),
        Ok(proto::ClusterMode::Normal) => Ok(Some(ClusterMode::Normal)),
        Ok(proto::ClusterMode::Degraded) => Ok(Some(ClusterMode::Degraded)),
        Err(_) => Err(ApiError::invalid(format!("unknown mode {number}"))),
    }
}

fn mode_to(mode: Option<ClusterMode>) -> i32 {
    i32::from(match mode {
        None => proto::ClusterMode::Unspecified,
        Some(ClusterMode::Normal) => proto::ClusterMode::Normal,
        Some(_) => proto::ClusterMode::Degraded,
    })
}

both_ways!(
    GetOverload,
    GetOverloadRequest,
    |it| Self::new(freshness(it.freshness)),
    |it| Self {
        freshness: freshness_to(it.freshness),
    }
);

both_ways!(
    OverloadView,
    GetOverloadReply,
    |it| Self::new(
        mode(it.mode)?.unwrap_or_default(),
        it.is_pinned,
        it.reasons,
        it.rate_limits.into_iter().collect()
    ),
    |it| Self {
        mode: mode_to(Some(it.mode)),
        is_pinned: it.is_pinned,
        reasons: it.reasons,
        rate_limits: it.rate_limits.into_iter().collect(),
    }
);

both_ways!(
    PinMode,
    PinModeRequest,
    |it| Self::new(mutation(it.mutation)?, mode(it.mode)?),
    |it| Self {
        mutation: mutation_to(it.mutation),
        mode: mode_to(it.mode),
    }
);

both_ways!(
    LimitRate,
    LimitRateRequest,
    |it| Self::new(mutation(it.mutation)?, user(&it.user)?, it.per_second),
    |it| Self {
        mutation: mutation_to(it.mutation),
        user: it.user.to_string(),
        per_second: it.per_second,
    }
);
