//! Streams whose items are made when the transport asks for them. A task of its own would escape
//! the client port's pacing, and fill a queue for a client that does not read.

use std::task::Poll;

use futures_util::FutureExt;
use quorate_wire::api::{ApiError, ApiStream};
use tokio::sync::mpsc;

/// The items that `produce` sends. It runs only while the stream is polled.
pub(super) fn pulled<T: Send + 'static, F: Future<Output = ()> + Send + 'static>(
    produce: impl FnOnce(mpsc::Sender<Result<T, ApiError>>) -> F,
) -> ApiStream<T> {
    let (sender, mut items) = mpsc::channel(1);
    let mut producing = Box::pin(produce(sender).fuse());
    Box::pin(futures_util::stream::poll_fn(move |cx| {
        // The producer's end drops the sender, which ends the stream.
        let _: Poll<()> = producing.poll_unpin(cx);
        items.poll_recv(cx)
    }))
}
