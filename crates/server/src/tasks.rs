//! Spawns tasks with their types erased.
//!
//! tokio compiles its machinery again for each type of task: 30 kB or more, for about a hundred
//! tasks. Here they share two types, for one more allocation. Use tokio's own functions only for a
//! task that every call spawns.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinHandle};

/// Like [`tokio::spawn`].
pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    spawn_on(&Handle::current(), task)
}

/// Like [`Handle::spawn`].
pub(crate) fn spawn_on(
    runtime: &Handle,
    task: impl Future<Output = ()> + Send + 'static,
) -> JoinHandle<()> {
    spawn_boxed(runtime, Box::pin(task))
}

fn spawn_boxed(runtime: &Handle, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
    runtime.spawn(task)
}

/// Like [`tokio::task::spawn_blocking`].
pub(crate) fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Blocking<T> {
    spawn_blocking_on(&Handle::current(), work)
}

/// Like [`Handle::spawn_blocking`].
pub(crate) fn spawn_blocking_on<T: Send + 'static>(
    runtime: &Handle,
    work: impl FnOnce() -> T + Send + 'static,
) -> Blocking<T> {
    Blocking(spawn_work(runtime, erase(work)), PhantomData)
}

pub(crate) type Output = Box<dyn Any + Send>;
pub(crate) type Work = Box<dyn FnOnce() -> Output + Send>;

/// [`restore`] gives its output the type back.
pub(crate) fn erase<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Work {
    Box::new(|| Box::new(work()))
}

pub(crate) fn restore<T: 'static>(output: Output) -> T {
    *output.downcast().expect("it was erased from this type")
}

fn spawn_work(runtime: &Handle, work: Work) -> JoinHandle<Output> {
    runtime.spawn_blocking(work)
}

/// The result of work on a blocking thread. The work goes on if this is dropped.
pub(crate) struct Blocking<T>(JoinHandle<Output>, PhantomData<fn() -> T>);

impl<T> Blocking<T> {
    pub(crate) fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl<T: 'static> Future for Blocking<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(cx).map_ok(restore)
    }
}
