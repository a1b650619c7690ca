//! Runs admitted work on a blocking thread. A task holds the permit, because a stream is polled
//! only while its client reads.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use quorate_replica::admission::Class;
use quorate_types::Principal;
use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;

use super::{Admission, Origin, Overloaded};
use crate::tasks::{Output, Work, erase, restore, spawn_blocking};

/// Runs a long read on a blocking thread, once it is admitted as a range read.
pub(crate) async fn read_aside<T: Send + 'static>(
    admission: Arc<Admission>,
    user: Principal,
    origin: Origin,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Overloaded> {
    let permit = async move {
        admission
            .admit_read(&origin, None, Class::RangeReads, &user)
            .await
    };
    run_admitted(permit, work).await
}

/// Waits for a permit, and holds it while `work` runs on a blocking thread. Both go on if the
/// returned future is no longer polled.
pub(crate) async fn run_admitted<P: Send + 'static, T: Send + 'static, E: Send + 'static>(
    permit: impl Future<Output = Result<P, E>> + Send + 'static,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, E> {
    let permit = permit.map(|it| match it {
        Ok(permit) => Ok(Box::new(permit) as Output),
        Err(refusal) => Err(Box::new(refusal) as Output),
    });
    let done = run_erased(Box::pin(permit), erase(work)).await;
    done.map(restore).map_err(restore)
}

async fn run_erased(
    permit: BoxFuture<'static, Result<Output, Output>>,
    work: Work,
) -> Result<Output, Output> {
    let task = tokio::spawn(async move {
        let permit = permit.await?;
        let working = spawn_blocking(move || {
            let _permit = permit;
            work()
        });
        Ok(join(working).await)
    });
    join(AbortOnDropHandle::new(task)).await
}

pub(crate) async fn join<T>(task: impl Future<Output = Result<T, JoinError>>) -> T {
    match task.await {
        Ok(output) => output,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The server stops.
        Err(_) => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_stream_that_is_no_longer_polled_keeps_no_permit() {
        let (admission, user) = crate::admission::tests::start();
        let admission = Arc::new(admission);
        let permit = admission
            .admit_read(&Origin::SERVER, None, Class::RangeReads, &user)
            .await;
        let mut unread = Box::pin(read_aside(
            Arc::clone(&admission),
            user.clone(),
            Origin::SERVER,
            || 7,
        ));
        assert!((&mut unread).now_or_never().is_none());
        while admission.heaviest().is_empty() {
            tokio::task::yield_now().await;
        }
        drop(permit);
        assert!(
            admission
                .admit_read(&Origin::SERVER, None, Class::RangeReads, &user)
                .await
                .is_ok()
        );
        assert_eq!(unread.await, Ok(7));
    }
}
