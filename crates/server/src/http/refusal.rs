//! How the client port words a refusal. It does so in etcd's way for every API, because etcd's
//! clients match on the text, and ours read the status's metadata.

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use quorate_wire::api::{ApiError, ApiErrorKind};
use tonic::{Code, Status};

use crate::admission::Overloaded;

const TEXT: &str = "etcdserver: too many requests";

impl From<Overloaded> for Status {
    fn from(Overloaded { retry_after_ms }: Overloaded) -> Self {
        let error = ApiError::new(ApiErrorKind::Overloaded, TEXT);
        quorate_wire::refusal(error.retry_after_ms(retry_after_ms))
    }
}

/// etcd's clients resume a stream after `UNAVAILABLE`, but close it for good after the usual code.
pub(crate) fn of_stream(refusal: Overloaded) -> Status {
    let usual = Status::from(refusal);
    Status::with_metadata(Code::Unavailable, TEXT, usual.metadata().clone())
}

/// A refusal as a whole response.
pub(crate) fn response(refusal: Overloaded, is_stream: bool, is_grpc: bool) -> Response {
    let status = if is_stream {
        of_stream(refusal)
    } else {
        refusal.into()
    };
    if is_grpc {
        return status.into_http();
    }
    json_error(status.code(), &format!("\"{TEXT}\""))
}

/// An error in the format of etcd's JSON gateway. `quoted` is its message as a JSON string.
pub(crate) fn json_error(code: Code, quoted: &str) -> Response {
    let number = code as i32;
    let text = format!("{{\"error\":{quoted},\"message\":{quoted},\"code\":{number}}}");
    with_json(http_status(code), text.into())
}

pub(crate) fn with_json(status: StatusCode, body: Body) -> Response {
    let retry = (status == StatusCode::TOO_MANY_REQUESTS).then_some([(header::RETRY_AFTER, "1")]);
    (
        status,
        [(header::CONTENT_TYPE, "application/json")],
        retry,
        body,
    )
        .into_response()
}

/// The HTTP status for a gRPC code, as in etcd 3.5. 3.4 uses 412 for a failed precondition.
pub(crate) fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::Cancelled => StatusCode::REQUEST_TIMEOUT,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => {
            StatusCode::BAD_REQUEST
        }
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// Answers unknown paths: 404, or `Unimplemented` for gRPC.
pub(crate) fn unknown_path(is_grpc: bool) -> Response {
    if is_grpc {
        return Status::unimplemented("this server has no such method").into_http::<Body>();
    }
    (StatusCode::NOT_FOUND, "not found\n").into_response()
}
