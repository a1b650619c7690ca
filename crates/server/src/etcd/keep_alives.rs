//! The order of the answers on a stream of keep-alives. It is that of the requests, as in etcd,
//! unless one is slow: that one may wait for a commit, which the client's other leases need not.

use std::collections::HashMap;
use std::future::ready;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::future::Either;
use futures_util::{FutureExt, Stream, StreamExt, stream};
use tonic::Status;

use super::errors;

/// Concurrent keep-alives of one stream, and how many leases may be late beside them.
const TOGETHER: usize = 256;
/// How long a slow answer may hold back the later ones of its stream.
const IN_ORDER_TIME: Duration = Duration::from_millis(200);

/// The state of a request after at most [`IN_ORDER_TIME`].
enum Tried<T, F> {
    Answered(Result<T, Status>),
    Late(i64, Pin<Box<F>>),
    /// An earlier request for its lease is late, and answers this one too.
    Repeat,
}

/// Counts the repeats for each late lease. The Go client sends two a second, which would soon take
/// all places.
#[derive(Clone, Default)]
struct Repeats(Arc<Mutex<HashMap<i64, usize>>>);

impl Repeats {
    fn lock(&self) -> MutexGuard<'_, HashMap<i64, usize>> {
        self.0.lock().expect("no holder of this lock panics")
    }

    /// Counts a request if its lease is late.
    fn add(&self, id: i64) -> bool {
        self.lock().get_mut(&id).map(|it| *it += 1).is_some()
    }
}

async fn try_in_order<T, F: Future<Output = Result<T, Status>>>(
    id: Result<i64, Status>,
    answer: impl Fn(i64) -> F,
    repeats: Repeats,
) -> Tried<T, F> {
    let id = match id {
        Ok(id) if repeats.add(id) => return Tried::Repeat,
        Ok(id) => id,
        Err(status) => return Tried::Answered(Err(status)),
    };
    let mut pending = Box::pin(answer(id));
    match tokio::time::timeout(IN_ORDER_TIME, &mut pending).await {
        // Answer the known leases first: the client may have no other server.
        Ok(Err(status)) if errors::is_behind(&status) => pending = Box::pin(answer(id)),
        Ok(answered) => return Tried::Answered(answered),
        Err(_) => {}
    }
    if repeats.add(id) {
        return Tried::Repeat;
    }
    repeats.lock().insert(id, 0);
    Tried::Late(id, pending)
}

/// Answers each lease id. The first error ends the stream, as in etcd.
pub(super) fn answer_all<T: Clone, F: Future<Output = Result<T, Status>>>(
    ids: impl Stream<Item = Result<i64, Status>>,
    answer: impl Fn(i64) -> F + Clone,
) -> impl Stream<Item = Result<T, Status>> {
    let repeats = Repeats::default();
    let tried = ids.map({
        let (answer, repeats) = (answer.clone(), repeats.clone());
        move |id| try_in_order(id, answer.clone(), repeats.clone())
    });
    // Each answer, and the lease and count of the repeats that have come meanwhile.
    let answers = tried.buffered(TOGETHER).map(move |tried| match tried {
        Tried::Answered(answered) => Either::Left(ready(Some((answered, None)))),
        Tried::Repeat => Either::Left(ready(None)),
        Tried::Late(id, pending) => {
            let repeats = repeats.clone();
            Either::Right(pending.map(move |answered| {
                let count = repeats.lock().remove(&id).filter(|it| *it > 0);
                Some((answered, count.map(|it| (id, it))))
            }))
        }
    });
    let answers = answers.buffer_unordered(TOGETHER).filter_map(ready);
    // An answer promises a renewal after its request, so the repeats share a new one.
    let answers = answers.flat_map(move |(answered, repeated)| {
        let renewal = repeated
            .map(|(id, count)| Either::Right(Box::pin(answer(id)).map(move |it| (it, count))));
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
        let answers = answer_all(stream::iter((1..=5).map(Ok)), answer);
        let answers: Vec<_> = answers.map(Result::ok).collect().await;
        assert_eq!(answers, [Some(2), Some(3), None]);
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
        let answers = answer_all(stream::iter(ids.map(Ok)), answer).map(Result::unwrap);
        let answers = tokio::time::timeout(Duration::from_secs(60), answers.collect::<Vec<_>>());
        assert_eq!(answers.await.unwrap().len(), 4 * TOGETHER + 1);
    }
}
