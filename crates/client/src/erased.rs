//! Hides the type of a call and of its answer from the retry loops. Generic loops would be compiled
//! once for each call of the SDK, and again in each crate that makes the call.

use std::any::Any;

use futures_util::future::BoxFuture;

pub(crate) type Answer = Box<dyn Any + Send>;

/// Begins one attempt, on the connection `C` with the options `O`.
pub(crate) type Call<'a, C, O, E> = Box<dyn Fn(C, O) -> Pending<'a, E> + Send + Sync + 'a>;

pub(crate) type Pending<'a, E> = BoxFuture<'a, Result<Answer, E>>;

pub(crate) fn erase<'a, C, O, E, T: Send + 'static, Fut>(
    call: impl Fn(C, O) -> Fut + Send + Sync + 'a,
) -> Call<'a, C, O, E>
where
    Fut: Future<Output = Result<T, E>> + Send + 'a,
{
    Box::new(move |connection, options| {
        let attempt = call(connection, options);
        Box::pin(async move { Ok(Box::new(attempt.await?) as Answer) })
    })
}

/// The answer of a call that was erased with the same `T`.
pub(crate) fn restore<T: 'static>(answer: Answer) -> T {
    *answer.downcast().expect("the call has this type of answer")
}
