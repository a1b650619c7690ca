//! The limits of the client port (docs/reference/server.md#limits-of-the-client-port). The defaults
//! of `h2` are made for browsers, and close the connections of healthy gRPC clients.

use std::error::Error;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use hyper_util::rt::TokioTimer;
use hyper_util::server::conn::auto;

/// Connections that wait to be accepted. Further ones are delayed by a second or more.
const BACKLOG: i32 = 1_024;
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
const HEADER_BYTES_MAX: u32 = 32 * 1024;
/// Maximum number of calls on one connection. A client may have thousands of calls waiting on its
/// only connection, and the calls that they wait for must still get through. etcd has no limit;
/// this one only stops clients that never end their calls.
const STREAMS_MAX: u32 = 65_536;
/// Calls that a client has cancelled before this server has looked at them, as after a pause.
const CANCELLED_MAX: usize = 16_384;
/// Frames for calls that are over, in a connection's whole life. Each early refusal can cause one.
const LATE_FRAMES_MAX: usize = 1 << 24;
/// `h2` lets unread frames under 256 bytes take half of this in overhead. So it must be far above a
/// stream's window, which etcd's Go client fills with keep-alives of 15 bytes.
const CONNECTION_WINDOW_BYTES: u32 = 64 * 1024 * 1024;
/// What a client can send of a request before it learns of a refusal.
const STREAM_WINDOW_BYTES: u32 = 256 * 1024;

pub(crate) fn listen(address: SocketAddr) -> std::io::Result<TcpListener> {
    let listener = TcpListener::bind(address)?;
    rustix::net::listen(&listener, BACKLOG)?;
    Ok(listener)
}

pub(crate) fn builder<E>(executor: E) -> auto::Builder<E> {
    let mut builder = auto::Builder::new(executor);
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(HEADER_BYTES_MAX as usize);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_header_list_size(HEADER_BYTES_MAX)
        .max_concurrent_streams(STREAMS_MAX)
        .max_pending_accept_reset_streams(CANCELLED_MAX)
        .max_local_error_reset_streams(LATE_FRAMES_MAX)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .keep_alive_interval(Duration::from_secs(10))
        .keep_alive_timeout(Duration::from_secs(10));
    builder
}

/// Whether a connection was closed because of one of these limits.
pub(crate) fn is_exceeded(error: &(dyn Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |it| (*it).source());
    // The timeout of an idle HTTP/1 connection has no source.
    let is_ping_timeout = |it: &hyper::Error| it.is_timeout() && it.source().is_some();
    let is_limit =
        |it: &h2::Error| it.is_library() && it.reason() == Some(h2::Reason::ENHANCE_YOUR_CALM);
    causes.any(|it| {
        it.downcast_ref().is_some_and(is_limit) || it.downcast_ref().is_some_and(is_ping_timeout)
    })
}
