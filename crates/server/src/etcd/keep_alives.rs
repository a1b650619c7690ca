//! The order of the answers on a stream of keep-alives. It is that of the requests, as in etcd,
//! unless one is slow: that one may wait for a commit, which the client's other leases need not.

use std::future::ready;
use std::time::Duration;

use futures_util::future::Either;
use futures_util::{Stream, StreamExt};
use tonic::Status;

use super::errors;

/// Concurrent keep-alives of one stream, and as many more that are late.
const TOGETHER: usize = 256;
/// Later answers pass one that takes longer.
const IN_ORDER_TIME: Duration = Duration::from_millis(200);

/// Answers each lease id. The first error ends the stream, as in etcd.
#[expect(
    clippy::async_yields_async,
    reason = "a late answer is awaited out of order"
)]
pub(super) fn answer_all<T, F: Future<Output = Result<T, Status>>>(
    ids: impl Stream<Item = Result<i64, Status>>,
    answer: impl Fn(i64) -> F + Clone,
) -> impl Stream<Item = Result<T, Status>> {
    let tried = ids.map(move |id| {
        let answer = answer.clone();
        async move {
            let id = match id {
                Ok(id) => id,
                Err(status) => return Either::Left(ready(Err(status))),
            };
            let mut pending = Box::pin(answer(id));
            match tokio::time::timeout(IN_ORDER_TIME, &mut pending).await {
                // Answer the known leases first: the client may have no other server.
                Ok(Err(status)) if errors::is_behind(&status) => {
                    Either::Right(Box::pin(answer(id)))
                }
                Ok(answered) => Either::Left(ready(answered)),
                Err(_) => Either::Right(pending),
            }
        }
    });
    let mut has_failed = false;
    let answers = tried.buffered(TOGETHER).buffer_unordered(TOGETHER);
    answers.take_while(move |answer| ready(!std::mem::replace(&mut has_failed, answer.is_err())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn answers_pass_only_one_that_is_slow_and_end_with_the_first_error() {
        let answer = async |id| match id {
            1 => std::future::pending().await,
            4 => Err(errors::timed_out()),
            _ => Ok(id),
        };
        let answers = answer_all(futures_util::stream::iter((1..=5).map(Ok)), answer);
        let answers: Vec<_> = answers.map(Result::ok).collect().await;
        assert_eq!(answers, [Some(2), Some(3), None]);
    }
}
