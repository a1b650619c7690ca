//! Large entries, which a server applies on their own thread. Its replica keeps running meanwhile,
//! and may die, lose its leadership or receive a snapshot.

use std::time::Duration;

use quorate_consensus::Role;
use quorate_replica::{Input, LargeEntry};

use crate::clock::Moment;
use crate::machine::Job;
use crate::world::World;

impl World {
    /// Applies a large entry: usually soon, sometimes after a long time, but not in the calm.
    pub(crate) fn apply_apart(&mut self, server: usize, entry: Box<LargeEntry>) {
        let is_long = self.random.u8(..30) == 0 && !self.is_calm();
        let short = Duration::from_millis(1);
        let most = if is_long {
            self.setup.apply_takes_max.max(short)
        } else {
            short
        };
        let most = u64::try_from(most.as_micros()).expect("short");
        let wait = Duration::from_micros(self.random.u64(10..most));
        let since = self.now;
        self.checkers.ends.on_trouble(since + wait);
        self.after(server, wait, Job::Apply { entry, since });
    }

    /// A large entry was applied: gives the result to the replica.
    pub(crate) fn applied_apart(&mut self, server: usize, entry: LargeEntry, since: Moment) {
        self.stats.fault("large entry applied apart");
        let now = self.now;
        let replica = &self.running(server).expect("it is up").replica;
        if replica.role() == Role::Leader && replica.status().sessions.is_none() {
            let term = replica.term();
            self.checkers.ends.on_held_up(now, term, since);
        }
        self.step(server, Input::Applied(Box::new(entry.apply())));
    }
}
