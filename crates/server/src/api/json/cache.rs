//! Keeps open consoles from slowing a server. Answers are computed at a low priority, and an
//! expensive one is reused in proportion to its cost.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use quorate_wire::api::{ApiError, ApiErrorKind};
use rustix::time::{ClockId, clock_gettime};
use serde_json::Value;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;

use super::Answer;
use crate::lock;

const THREADS_MAX: usize = 2;
const NICENESS: i32 = 10;
const WAIT_MAX: Duration = Duration::from_secs(5);
/// An answer that takes this much processor time is reused, for so many times as long.
const EXPENSIVE: Duration = Duration::from_millis(10);
const REUSE_FACTOR: u32 = 200;
const REUSE_MAX: Duration = Duration::from_secs(30);
const ANSWERS_MAX: usize = 32;

/// A pool of low-priority blocking threads. It is separate from the server's runtime, because a
/// thread cannot raise its priority again.
static POOL: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_current_thread()
        .thread_name("quorate-console")
        .on_thread_start(|| _ = rustix::process::nice(NICENESS))
        .build()
        .expect("a runtime without I/O needs no resources")
});

struct Kept {
    answer: Value,
    made_at: Instant,
    lasts: Duration,
}

pub(super) struct Cache {
    kept: Mutex<BTreeMap<String, Kept>>,
    threads: Arc<Semaphore>,
}

impl Default for Cache {
    fn default() -> Self {
        Self {
            kept: Mutex::default(),
            threads: Arc::new(Semaphore::new(THREADS_MAX)),
        }
    }
}

fn busy<E>(_: E) -> ApiError {
    ApiError::new(
        ApiErrorKind::Overloaded,
        "this server is too busy to answer: try again, or ask another server",
    )
}

fn thread_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

fn render(mut answer: Value, made_at: Instant) -> String {
    answer["meta"]["age_ms"] = (made_at.elapsed().as_millis() as u64).into();
    answer.to_string()
}

impl Cache {
    fn kept(&self) -> MutexGuard<'_, BTreeMap<String, Kept>> {
        let mut kept = lock(&self.kept);
        kept.retain(|_, it| it.made_at.elapsed() < it.lasts);
        kept
    }

    fn find(&self, key: &str) -> Option<String> {
        self.kept()
            .get(key)
            .map(|it| render(it.answer.clone(), it.made_at))
    }

    fn keep_if_expensive(&self, key: String, answer: &Value, made_at: Instant, cost: Duration) {
        if cost >= EXPENSIVE && self.kept().len() < ANSWERS_MAX {
            let kept = Kept {
                answer: answer.clone(),
                made_at,
                lasts: REUSE_MAX.min(cost * REUSE_FACTOR),
            };
            self.kept().insert(key, kept);
        }
    }

    /// An answer as JSON, with its age. `key` must have all that it depends on, beside the state.
    pub(super) async fn answer(
        self: &Arc<Self>,
        key: String,
        compute: impl AsyncFnOnce() -> Answer<Value> + Send + 'static,
    ) -> Result<String, ApiError> {
        if let Some(found) = self.find(&key) {
            return Ok(found);
        }
        let turn = tokio::time::timeout(WAIT_MAX, Arc::clone(&self.threads).acquire_owned())
            .await
            .map_err(busy)?;
        if let Some(found) = self.find(&key) {
            return Ok(found);
        }
        let (cache, runtime, made_at) = (Arc::clone(self), Handle::current(), Instant::now());
        let work = move || {
            let (_turn, before) = (turn, thread_time());
            let answer = runtime.block_on(compute())?;
            cache.keep_if_expensive(key, &answer, made_at, thread_time().saturating_sub(before));
            Ok(render(answer, made_at))
        };
        POOL.spawn_blocking(work).await.map_err(busy)?
    }
}
