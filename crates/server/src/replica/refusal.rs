//! Converts refusals and rejections into errors. They are definite: the command was not and will
//! not be applied.

use quorate_coord::Rejection;
use quorate_replica::Refusal;
use quorate_wire::api::{ApiError, ApiErrorKind};

/// A call that was refused without any effect.
pub(crate) fn of(refusal: impl Into<Refusal>) -> ApiError {
    let refusal = refusal.into();
    let message = refusal.to_string();
    match refusal {
        Refusal::NoLeader | Refusal::NotLeader { .. } => {
            ApiError::new(ApiErrorKind::NoLeader, message).retry_after_ms(100)
        }
        Refusal::Overloaded { retry_after_ms } => {
            ApiError::new(ApiErrorKind::Overloaded, message).retry_after_ms(retry_after_ms)
        }
        // It will soon be known whether the session has ended.
        Refusal::SessionEnding => {
            ApiError::new(ApiErrorKind::Overloaded, message).retry_after_ms(50)
        }
        Refusal::BadTransfer => ApiError::new(ApiErrorKind::BadTransfer, message),
        Refusal::Witness => ApiError::new(ApiErrorKind::Witness, message),
        Refusal::FeatureLevel { .. } => ApiError::new(ApiErrorKind::NewerContract, message),
    }
}

/// A command that changed nothing.
pub(crate) fn of_rejection(rejection: &Rejection) -> ApiError {
    let kind = match rejection {
        Rejection::UnknownGroup { .. } | Rejection::UnknownShards { .. } => {
            ApiErrorKind::UnknownGroup
        }
        Rejection::GroupExists { .. } => ApiErrorKind::GroupExists,
        Rejection::GroupDeleting { .. } => ApiErrorKind::GroupDeleting,
        Rejection::UnknownSession { .. } => ApiErrorKind::UnknownSession,
        Rejection::SessionRevoked { .. } => ApiErrorKind::SessionRevoked,
        Rejection::NotANode { .. } => ApiErrorKind::NotANode,
        Rejection::UnknownNode { .. } => ApiErrorKind::UnknownNode,
        Rejection::NodeLive { .. } => ApiErrorKind::NodeLive,
        Rejection::StaleTenure { .. } => ApiErrorKind::StaleTenure,
        Rejection::WrongPhase { .. } => ApiErrorKind::WrongPhase,
        Rejection::RevisionMismatch { .. } => ApiErrorKind::RevisionMismatch,
        Rejection::NotEligible { .. } => ApiErrorKind::NotEligible,
        Rejection::OutOfBounds { .. } => ApiErrorKind::Invalid,
        Rejection::ContractMismatch { .. } => ApiErrorKind::NewerContract,
        Rejection::RequestOutOfOrder { .. } => ApiErrorKind::RequestOutOfOrder,
        Rejection::DedupWindowFull { .. } => ApiErrorKind::Overloaded,
        // Only the leader's own commands carry a term; a caller never sees this.
        Rejection::StaleTerm => ApiErrorKind::Internal,
        Rejection::MayNotReport { .. } | Rejection::Denied { .. } => ApiErrorKind::PermissionDenied,
        Rejection::NotGranted { .. } | Rejection::NoAdmin | Rejection::UnknownChange { .. } => {
            ApiErrorKind::Invalid
        }
        Rejection::NeedsApproval { .. } => ApiErrorKind::NeedsApproval,
        Rejection::OwnChange { .. } | Rejection::NameOwned { .. } => ApiErrorKind::PermissionDenied,
        Rejection::UnknownOperation { .. } => ApiErrorKind::UnknownOperation,
        Rejection::CannotSteer { .. } => ApiErrorKind::Invalid,
        Rejection::StaleStep { .. } => ApiErrorKind::StaleStep,
        Rejection::CannotChangeShard { .. } | Rejection::CannotSteerDivergence { .. } => {
            ApiErrorKind::WrongPhase
        }
        Rejection::TreeSessionMoved
        | Rejection::TreeInUse { .. }
        | Rejection::TreeIncomplete
        | Rejection::TreeRestored { .. } => ApiErrorKind::WrongPhase,
        Rejection::CannotImport { .. } => ApiErrorKind::Invalid,
        // The native API has no commands for the key space; the etcd API converts these itself.
        Rejection::Kv(_) => ApiErrorKind::Internal,
    };
    let error = ApiError::new(kind, rejection.to_string());
    if kind == ApiErrorKind::Overloaded {
        error.retry_after_ms(1_000)
    } else {
        error
    }
}
