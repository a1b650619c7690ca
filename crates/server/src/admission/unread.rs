//! The answers that one connection's client has yet to read, by their age.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::{Counted, lock};

/// Answers of about the same age share a counter.
const BUCKET_TIME: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Unread(Mutex<Vec<(Instant, Arc<AtomicUsize>)>>);

impl Unread {
    pub(super) fn add(&self, bytes: usize, now: Instant) -> Counted {
        let mut buckets = lock(&self.0);
        if buckets.last().is_none_or(|(end, _)| now >= *end) {
            buckets.retain(|(_, total)| total.load(Relaxed) > 0);
            buckets.push((now + BUCKET_TIME, Arc::default()));
        }
        let (_, total) = buckets.last().expect("there is a current bucket");
        Counted::add(total, bytes)
    }

    pub(super) fn bytes(&self) -> usize {
        lock(&self.0).iter().map(|(_, it)| it.load(Relaxed)).sum()
    }

    pub(super) fn bytes_older_than(&self, age: Duration, now: Instant) -> usize {
        let buckets = lock(&self.0);
        let old = buckets.iter().take_while(|(end, _)| *end + age <= now);
        old.map(|(_, total)| total.load(Relaxed)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_steady_backlog_does_not_age_but_a_forgotten_answer_does() {
        let (unread, mut now) = (Unread::default(), Instant::now());
        let forgotten = unread.add(7, now);
        let mut _newest = unread.add(100, now);
        for _ in 0..60 {
            now += BUCKET_TIME;
            _newest = unread.add(100, now);
        }
        let old = || unread.bytes_older_than(10 * BUCKET_TIME, now);
        assert_eq!((unread.bytes(), old()), (107, 7));
        assert!(lock(&unread.0).len() <= 3);
        drop(forgotten);
        assert_eq!(old(), 0);
    }
}
