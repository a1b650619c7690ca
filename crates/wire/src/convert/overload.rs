//! The calls around overload.

use quorate_types::ClusterMode;

use super::{Convert, Decoded, same_fields};
use crate::api::{ApiError, GetOverload, LimitRate, OverloadView, PinMode};
use crate::proto;

same_fields! {
    GetOverload <=> GetOverloadRequest { freshness }
    OverloadView <=> GetOverloadReply { mode, is_pinned, reasons, rate_limits }
    PinMode <=> PinModeRequest { mutation, mode }
    LimitRate <=> LimitRateRequest { mutation, user, per_second }
}

impl Convert<i32> for Option<ClusterMode> {
    fn decode(number: i32) -> Decoded<Self> {
        match proto::ClusterMode::try_from(number) {
            Ok(proto::ClusterMode::Unspecified) => Ok(None),
            Ok(proto::ClusterMode::Normal) => Ok(Some(ClusterMode::Normal)),
            Ok(proto::ClusterMode::Degraded) => Ok(Some(ClusterMode::Degraded)),
            Err(_) => Err(ApiError::invalid(format!("unknown mode {number}"))),
        }
    }

    fn encode(self) -> i32 {
        i32::from(match self {
            None => proto::ClusterMode::Unspecified,
            Some(ClusterMode::Normal) => proto::ClusterMode::Normal,
            Some(_) => proto::ClusterMode::Degraded,
        })
    }
}

impl Convert<i32> for ClusterMode {
    fn decode(number: i32) -> Decoded<Self> {
        Option::<Self>::decode(number).map(Option::unwrap_or_default)
    }

    fn encode(self) -> i32 {
        Some(self).encode()
    }
}
