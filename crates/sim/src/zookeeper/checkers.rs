//! What ZooKeeper's "Programmer's Guide" promises under "Consistency Guarantees" and "What
//! ZooKeeper Guarantees about Watches", judged by what one client sends and receives.

use quorate_zookeeper::tree::Zxid;

use super::TIMEOUT_MS;
use super::client::Client;

/// The checker that objects, and why.
pub(super) type Fault = (&'static str, String);

fn require(holds: bool, checker: &'static str, what: impl FnOnce() -> String) -> Result<(), Fault> {
    if holds {
        Ok(())
    } else {
        Err((checker, what()))
    }
}

/// No two clients believe at once that they hold the lock.
pub(super) fn locks_are_exclusive(clients: &[Client]) -> Result<(), Fault> {
    let holders = Vec::from_iter((0..clients.len()).filter(|at| clients[*at].believes()));
    require(holders.len() <= 1, "locks_are_exclusive", || {
        format!("the clients {holders:?} all hold the lock")
    })
}

/// A connection may only be lost by a fault of its own, or after a long outage of its server.
pub(super) fn connections_outlive_leaders(outage_ms: u64, how: &str) -> Result<(), Fault> {
    // A third of the timeout, less the ticks and round trips that follow an election.
    let is_excused = outage_ms + 100 >= TIMEOUT_MS / 3;
    require(is_excused, "connections_outlive_leaders", || {
        format!("{how}, although its server had a leader for all but {outage_ms} ms")
    })
}

/// Follows a znode that only one client writes, with rising values.
#[derive(Default)]
pub(super) struct Order {
    zxid: Zxid,
    sent: u64,
    acknowledged: u64,
    /// The value and the version after the last reply on this connection.
    known: Option<(u64, i32)>,
}

impl Order {
    const NAME: &'static str = "sessions_keep_their_order";

    pub(super) fn next_value(&mut self) -> u64 {
        self.sent += 1;
        self.sent
    }

    /// Writes without a reply may have taken effect, but only before the next connection began.
    pub(super) fn on_connected(&mut self) {
        self.known = None;
    }

    pub(super) fn on_reply(&mut self, zxid: Zxid) -> Result<(), Fault> {
        let before = std::mem::replace(&mut self.zxid, zxid);
        require(before <= zxid, Self::NAME, || {
            format!("a reply has {zxid:?} after one with {before:?}")
        })
    }

    pub(super) fn on_written(&mut self, value: u64, version: i32) -> Result<(), Fault> {
        self.acknowledged = value;
        let known = self.known.replace((value, version));
        let is_next = known.is_none_or(|(_, before)| version == before + 1);
        require(is_next, Self::NAME, || {
            format!("value {value} got version {version} after {known:?}")
        })
    }

    /// `sent` is the last value that was sent before the read.
    pub(super) fn on_read(&mut self, found: (u64, i32), sent: u64) -> Result<(), Fault> {
        let (known, possible) = (self.known.replace(found), self.acknowledged..=sent);
        let is_right = known.map_or(possible.contains(&found.0), |known| known == found);
        require(is_right, Self::NAME, || {
            format!(
                "a read finds {found:?} after {known:?}, with the values {possible:?} under way"
            )
        })
    }
}

const WATCHES: &str = "events_precede_their_changes";

/// Follows a watch that fires once, also across connections.
#[derive(Default)]
pub(super) struct OneShot {
    /// The version at which it was set, until it fires.
    set_at: Option<i32>,
}

impl OneShot {
    pub(super) fn is_set(&self) -> bool {
        self.set_at.is_some()
    }

    pub(super) fn on_version(&mut self, version: i32, sets_watch: bool) -> Result<(), Fault> {
        let set_at = self.set_at;
        self.set_at = set_at.or(sets_watch.then_some(version));
        require(set_at.is_none_or(|at| at == version), WATCHES, || {
            format!("a reply shows version {version} before the watch from {set_at:?} has fired")
        })
    }

    pub(super) fn on_event(&mut self) -> Result<(), Fault> {
        require(self.set_at.take().is_some(), WATCHES, || {
            "an event comes without a watch".to_owned()
        })
    }
}

/// Follows a persistent watch of one connection: each version has one event.
#[derive(Default)]
pub(super) struct Persistent {
    /// The version that the events so far add up to.
    reported: Option<i32>,
}

impl Persistent {
    pub(super) fn on_event(&mut self) {
        self.reported = self.reported.map(|version| version + 1);
    }

    pub(super) fn on_read(&mut self, version: i32) -> Result<(), Fault> {
        let reported = *self.reported.get_or_insert(version);
        require(reported == version, WATCHES, || {
            format!("a read finds version {version}, and the events have reported {reported}")
        })
    }
}
