//! Keeps open consoles from slowing a server. Answers are computed at a low priority, and an
//! expensive one is reused in proportion to its cost.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use quorate_wire::api::{ApiError, ApiErrorKind};
use rustix::time::{ClockId, clock_gettime};
use serde_json::Value;
use tokio::sync::{Semaphore, oneshot};

use super::Answer;

const THREADS_MAX: usize = 2;
const NICENESS: i32 = 10;
const WAIT_MAX: Duration = Duration::from_secs(5);
/// An answer that takes this much processor time is reused, for so many times as long.
const EXPENSIVE: Duration = Duration::from_millis(10);
const REUSE_FACTOR: u32 = 200;
const REUSE_MAX: Duration = Duration::from_secs(30);
const ANSWERS_MAX: usize = 32;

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

impl Cache {
    fn kept(&self) -> MutexGuard<'_, BTreeMap<String, Kept>> {
        let mut kept = self.kept.lock().expect("no holder of this lock panics");
        kept.retain(|_, it| it.made_at.elapsed() < it.lasts);
        kept
    }

    fn find(&self, key: &str) -> Option<(Value, Duration)> {
        self.kept()
            .get(key)
            .map(|it| (it.answer.clone(), it.made_at.elapsed()))
    }

    /// Call it on the thread that has computed the answer.
    fn keep_if_expensive(&self, key: String, answer: &Value, made_at: Instant) {
        let cost = Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default();
        if cost >= EXPENSIVE && self.kept().len() < ANSWERS_MAX {
            let kept = Kept {
                answer: answer.clone(),
                made_at,
                lasts: REUSE_MAX.min(cost * REUSE_FACTOR),
            };
            self.kept().insert(key, kept);
        }
    }

    /// An answer, and its age. `key` must have all that it depends on, beside the state.
    pub(super) async fn answer(
        self: &Arc<Self>,
        key: String,
        compute: impl AsyncFnOnce() -> Answer + Send + 'static,
    ) -> Result<(Value, Duration), ApiError> {
        if let Some(found) = self.find(&key) {
            return Ok(found);
        }
        let turn = tokio::time::timeout(WAIT_MAX, Arc::clone(&self.threads).acquire_owned())
            .await
            .map_err(busy)?;
        if let Some(found) = self.find(&key) {
            return Ok(found);
        }
        let ((sender, receiver), cache) = (oneshot::channel(), Arc::clone(self));
        let (runtime, made_at) = (tokio::runtime::Handle::current(), Instant::now());
        // A thread cannot raise its priority again, so it must not be one of a shared pool.
        let work = move || {
            let _ = rustix::process::nice(NICENESS);
            let answer = runtime.block_on(compute());
            if let Ok(answer) = &answer {
                cache.keep_if_expensive(key, answer, made_at);
            }
            drop((sender.send(answer), turn));
        };
        std::thread::Builder::new()
            .name("quorate-console".into())
            .spawn(work)
            .map_err(busy)?;
        Ok((receiver.await.map_err(busy)??, made_at.elapsed()))
    }
}
