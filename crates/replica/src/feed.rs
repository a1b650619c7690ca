//! A bounded ring of the batches between published versions, for streams that are slightly behind.
//!
//! Owns: places, and whether a stream continues or starts again from a version. Deliberately
//! absent: the contents of a batch, locks and waiting
//! (docs/internals/storage.md#published-versions).

use std::collections::VecDeque;

/// A position in the feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place(u64);

impl Place {
    /// The next place.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// What a stream finds at its place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next<B> {
    /// The batch there. Continue at the next place.
    Batch(B),
    /// Nothing yet.
    Pending,
    /// The batch is gone. Take a new version and start again from it.
    Lagged,
}

/// How much a feed keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FeedLimits {
    /// Most events, except that the newest batch is always kept.
    pub events_max: usize,
    /// Most batches, however few events they have.
    pub batches_max: usize,
}

/// A bounded ring of batches.
///
/// # Invariants
/// - `first` is the place of the first batch and never decreases. No two batches get the same
///   place.
/// - `events` is the total of all batches. With more than one batch, both limits hold.
#[derive(Clone, Debug)]
pub struct Feed<B> {
    limits: FeedLimits,
    batches: VecDeque<(usize, B)>,
    first: u64,
    events: usize,
}

impl<B: Clone> Feed<B> {
    /// Creates an empty feed.
    #[must_use]
    pub fn new(limits: FeedLimits) -> Self {
        Self {
            limits,
            batches: VecDeque::new(),
            first: 0,
            events: 0,
        }
    }

    /// The place right after the newest batch. A stream that takes it together with the current
    /// version misses nothing.
    #[must_use]
    pub fn end(&self) -> Place {
        Place(self.first + self.batches.len() as u64)
    }

    /// What is at a place.
    #[must_use]
    pub fn at(&self, place: Place) -> Next<B> {
        let Some(offset) = place.0.checked_sub(self.first) else {
            return Next::Lagged;
        };
        let offset = usize::try_from(offset).expect("a feed is short");
        self.batches
            .get(offset)
            .map_or(Next::Pending, |(_, batch)| Next::Batch(batch.clone()))
    }

    /// Appends a batch with this many events, and returns the batches beyond the limits.
    pub fn push(&mut self, batch: B, events: usize) -> Vec<B> {
        let mut over = Vec::new();
        self.events += events;
        self.batches.push_back((events, batch));
        // Always keep the newest: it is shared, and streams take it right away.
        while self.batches.len() > 1
            && (self.events > self.limits.events_max
                || self.batches.len() > self.limits.batches_max)
        {
            let (events, batch) = self
                .batches
                .pop_front()
                .expect("more than one batch is kept");
            self.events -= events;
            self.first += 1;
            over.push(batch);
        }
        over
    }

    /// Drops the batches before a place, and returns them.
    pub fn forget_until(&mut self, place: Place) -> Vec<B> {
        let over = usize::try_from(place.0.saturating_sub(self.first)).unwrap_or(usize::MAX);
        let over = self.batches.drain(..over.min(self.batches.len()));
        let over: Vec<(usize, B)> = over.collect();
        self.first += over.len() as u64;
        self.events -= over.iter().map(|(events, _)| events).sum::<usize>();
        over.into_iter().map(|(_, batch)| batch).collect()
    }

    /// A snapshot replaced the state, so the changes are unknown: every earlier place becomes
    /// `Lagged`. Returns all batches.
    pub fn reset(&mut self) -> Vec<B> {
        // One more than the batches, so that a stream at the very end starts again, too.
        self.first += self.batches.len() as u64 + 1;
        self.events = 0;
        let all = std::mem::take(&mut self.batches);
        all.into_iter().map(|(_, batch)| batch).collect()
    }

    /// The number of batches and events kept.
    #[must_use]
    pub fn kept(&self) -> (usize, usize) {
        (self.batches.len(), self.events)
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If one is broken.
    pub fn check_invariants(&self) {
        let events: usize = self.batches.iter().map(|(events, _)| events).sum();
        assert_eq!(self.events, events, "events were counted wrongly");
        if self.batches.len() > 1 {
            assert!(
                self.events <= self.limits.events_max,
                "{} events are kept",
                self.events
            );
            assert!(
                self.batches.len() <= self.limits.batches_max,
                "{} batches are kept",
                self.batches.len()
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn feed() -> Feed<char> {
        Feed::new(FeedLimits {
            events_max: 10,
            batches_max: 3,
        })
    }

    #[test]
    fn a_place_at_the_end_misses_nothing_and_repeats_nothing() {
        let mut feed = feed();
        feed.push('a', 1);
        let place = feed.end();
        assert_eq!(feed.at(place), Next::Pending);
        feed.push('b', 1);
        feed.push('c', 1);
        assert_eq!(feed.at(place), Next::Batch('b'));
        assert_eq!(feed.at(place.next()), Next::Batch('c'));
        assert_eq!(feed.at(place.next().next()), Next::Pending);
    }

    #[test]
    fn who_is_behind_either_limit_is_told() {
        let mut feed = feed();
        let place = feed.end();
        for batch in ['a', 'b', 'c'] {
            feed.push(batch, 1);
        }
        assert_eq!(feed.at(place), Next::Batch('a'));
        feed.push('d', 1);
        assert_eq!(feed.at(place), Next::Lagged, "too many batches");
        feed.push('e', 9);
        assert_eq!(feed.kept(), (2, 10));
        feed.push('f', 11);
        assert_eq!(feed.kept(), (1, 11), "the newest is kept whatever its size");
        feed.check_invariants();
    }

    #[test]
    fn who_waits_at_the_end_misses_nothing_when_older_batches_are_forgotten() {
        let mut feed = feed();
        feed.push('a', 2);
        let place = feed.end();
        feed.push('b', 3);
        assert_eq!(feed.forget_until(place), ['a']);
        assert_eq!(feed.at(place), Next::Batch('b'));
        assert_eq!(feed.forget_until(feed.end()), ['b']);
        assert_eq!(feed.at(place), Next::Lagged);
        assert_eq!((feed.kept(), feed.at(feed.end())), ((0, 0), Next::Pending));
        feed.push('c', 1);
        assert_eq!(feed.at(place.next()), Next::Batch('c'));
        feed.check_invariants();
    }

    #[test]
    fn after_a_reset_everybody_starts_over() {
        let mut feed = feed();
        feed.push('a', 1);
        let end = feed.end();
        feed.reset();
        assert_eq!(feed.at(end), Next::Lagged);
        assert_eq!(feed.at(feed.end()), Next::Pending);
    }
}
