//! The order of the answers on a stream of keep-alives. It is that of the requests, as in etcd,
//! unless one is slow: that one may wait for a commit, which the client's other leases need not.

use std::collections::HashMap;
use std::future::ready;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::Either;
use futures_util::{FutureExt, Stream, StreamExt, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep_until, timeout_at};
use tonic::Status;

use super::errors;
use crate::admission::Counted;
use crate::lock;

/// Concurrent keep-alives of one stream, and how many leases may be late beside them.
const TOGETHER: usize = 256;
/// A stream may always have this many under way. All streams share the memory for further ones.
const ASSURED: usize = 4;
/// How long a slow answer may hold back the later ones of its stream.
const IN_ORDER_TIME: Duration = Duration::from_millis(200);

/// The right to have one keep-alive under way: assured, or from the shared memory.
type Place = Either<OwnedSemaphorePermit, Counted>;

/// Waits only for the stream's own places, so that no stalled stream holds up another.
async fn take_place(assured: Arc<Semaphore>, try_shared: impl Fn() -> Option<Counted>) -> Place {
    if assured.available_permits() == 0
        && let Some(shared) = try_shared()
    {
        return Either::Right(shared);
    }
    Either::Left(assured.acquire_owned().await.expect("it is never closed"))
}

/// The state of a request after at most [`IN_ORDER_TIME`].
enum Tried<T, F> {
    Answered(Result<T, Status>),
    Late(i64, Pin<Box<F>>, Place),
    /// This server lags too much for the lease. The error ends the stream, so it waits until this
    /// time, while the other leases renew: their client may have no other server.
    Refused(Status, Instant),
    /// An earlier request for its lease is late, and answers this one too.
    Repeat,
}

/// Counts the repeats for each late lease. The Go client sends two a second, which would soon take
/// all places.
#[derive(Clone, Default)]
struct Repeats(Arc<Mutex<HashMap<i64, usize>>>);

impl Repeats {
    /// Counts a request if its lease is late.
    fn add(&self, id: i64) -> bool {
        lock(&self.0).get_mut(&id).map(|it| *it += 1).is_some()
    }
}

async fn try_in_order<T, F: Future<Output = Result<T, Status>>>(
    (id, place): (Result<i64, Status>, Place),
    answer: impl Fn(i64) -> F,
    repeats: Repeats,
) -> Tried<T, F> {
    let id = match id {
        Ok(id) if repeats.add(id) => return Tried::Repeat,
        Ok(id) => id,
        Err(status) => return Tried::Answered(Err(status)),
    };
    let mut pending = Box::pin(answer(id));
    let deadline = Instant::now() + IN_ORDER_TIME;
    match timeout_at(deadline, &mut pending).await {
        Ok(Err(status)) if errors::Cause::Behind.is_source_of(&status) => {
            return Tried::Refused(status, deadline);
        }
        Ok(answered) => return Tried::Answered(answered),
        Err(_) => {}
    }
    if repeats.add(id) {
        return Tried::Repeat;
    }
    lock(&repeats.0).insert(id, 0);
    Tried::Late(id, pending, place)
}

/// Answers each lease id. The first error ends the stream, as in etcd.
pub(super) fn answer_all<T: Clone, F: Future<Output = Result<T, Status>>>(
    ids: impl Stream<Item = Result<i64, Status>>,
    answer: impl Fn(i64) -> F + Clone,
    try_shared: impl Fn() -> Option<Counted> + Clone,
) -> impl Stream<Item = Result<T, Status>> {
    let (repeats, assured) = (Repeats::default(), Arc::new(Semaphore::new(ASSURED)));
    let ids = ids.then(move |id| {
        take_place(Arc::clone(&assured), try_shared.clone()).map(|place| (id, place))
    });
    let tried = ids.map({
        let (answer, repeats) = (answer.clone(), repeats.clone());
        move |id| try_in_order(id, answer.clone(), repeats.clone())
    });
    let mut is_ending = false;
    // Each answer, and the lease and count of the repeats that have come meanwhile.
    let answers = tried.buffered(TOGETHER).map(move |tried| match tried {
        Tried::Answered(answered) => Either::Left(ready(Some((answered, None)))),
        Tried::Repeat => Either::Left(ready(None)),
        // Only the first refusal is sent. Further ones would take the places of renewals.
        Tried::Refused(..) if is_ending => Either::Left(ready(None)),
        Tried::Refused(status, at) => {
            is_ending = true;
            let refusal = Box::pin(sleep_until(at)).map(|()| Some((Err(status), None)));
            Either::Right(Either::Left(refusal))
        }
        Tried::Late(id, pending, place) => {
            let repeats = repeats.clone();
            let answer = pending.map(move |answered| {
                let count = lock(&repeats.0).remove(&id).filter(|it| *it > 0);
                Some((answered, count.map(|it| (id, it, place))))
            });
            Either::Right(Either::Right(answer))
        }
    });
    let answers = answers.buffer_unordered(TOGETHER).filter_map(ready);
    // An answer promises a renewal after its request, so the repeats share a new one.
    let answers = answers.flat_map(move |(answered, repeated)| {
        let renewal = repeated.map(|(id, count, place)| {
            Either::Right(Box::pin(answer(id)).map(move |it| {
                drop(place);
                (it, count)
            }))
        });
        stream::iter(std::iter::once(Either::Left(ready((answered, 1)))).chain(renewal))
    });
    let answers = answers.buffer_unordered(TOGETHER);
    let answers = answers.flat_map(|(it, count)| stream::iter(std::iter::repeat_n(it, count)));
    let mut has_failed = false;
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
        let answers = answer_all(stream::iter((1..=5).map(Ok)), answer, || None);
        let answers: Vec<_> = answers.map(Result::ok).collect().await;
        assert_eq!(answers, [Some(2), Some(3), None]);
    }

    #[tokio::test]
    async fn a_lagging_server_renews_the_other_leases_before_it_refuses_one() {
        let answer = async |id| match id {
            1 => Err(errors::behind()),
            _ => Ok(id),
        };
        let ids = std::iter::repeat_n(1, TOGETHER + 1).chain([2, 1, 3]);
        let answers = answer_all(stream::iter(ids.map(Ok)), answer, || None);
        let answers: Vec<_> = answers.map(Result::ok).collect().await;
        assert_eq!(answers, [Some(2), Some(3), None]);
    }

    #[tokio::test]
    async fn without_shared_memory_a_stream_has_only_its_assured_places() {
        let begun = std::cell::Cell::new(0);
        let answer = |_| {
            begun.set(begun.get() + 1);
            std::future::pending::<Result<(), Status>>()
        };
        let mut answers = Box::pin(answer_all(stream::iter((0..100).map(Ok)), answer, || None));
        assert!(answers.next().now_or_never().is_none());
        assert_eq!(begun.get(), ASSURED);
    }

    #[tokio::test]
    async fn repeats_for_a_late_lease_hold_up_no_other_and_are_all_answered() {
        let commit = tokio_util::sync::CancellationToken::new();
        let answer = |id| {
            let commit = commit.clone();
            async move {
                match id {
                    1 => commit.cancelled().await,
                    _ => commit.cancel(),
                }
                Ok(id)
            }
        };
        let ids = std::iter::repeat_n(1, 4 * TOGETHER).chain([2]);
        let answers = answer_all(stream::iter(ids.map(Ok)), answer, || None).map(Result::unwrap);
        let answers = tokio::time::timeout(Duration::from_secs(60), answers.collect::<Vec<_>>());
        assert_eq!(answers.await.unwrap().len(), 4 * TOGETHER + 1);
    }
}
