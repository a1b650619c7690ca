//! What calls over HTTP and gRPC pass under load: limits, pacing, metering, and the words of a
//! refusal. `port` puts these together.

pub(crate) mod headers;
pub(crate) mod limits;
pub(crate) mod meter;
pub(crate) mod oversize;
pub(crate) mod pacer;
pub(crate) mod refusal;
pub(crate) mod request_size;
pub(crate) mod send_away;
pub(crate) mod slots;
mod upload;
