//! One copy of a shard, as a store uses it.

use std::io;
use std::sync::{Mutex, MutexGuard};

use quorate_types::{
    Assignment, DataPosition, FencingToken, Member, NodeName, ReplicaRole, ShardKey, ShardLeader,
    Slots,
};
use tokio::sync::{mpsc, watch};

use super::{ReplicaCore, ReplicaLog};
use crate::leadership::Leadership;

#[derive(Debug)]
pub(super) struct Locked<L> {
    pub(super) core: ReplicaCore<L>,
    pub(super) leadership: Option<Leadership>,
    /// Whether the host waits for a follower's progress.
    pub(super) is_awaited: bool,
    pub(super) is_closed: bool,
}

impl<L: ReplicaLog> Locked<L> {
    fn has_lease(&self) -> bool {
        let leadership = self.leadership.as_ref();
        leadership.is_some_and(|it| Some(it.fencing_token()) == self.core.token() && it.check())
    }
}

/// One copy of a shard. It guards the log with a lock, which each method holds while its closure
/// runs: so a poll is never answered in the middle of a write. Any method may thus wait for the
/// disk. Keep them off the runtime that runs the host, or its session may expire.
///
/// A leader serves clients by [`write`](Self::write) and [`read`](Self::read), each followed by
/// [`acknowledged`](Self::acknowledged), and followers by [`note_follower`](Self::note_follower)
/// and [`serve_follower`](Self::serve_follower).
/// A follower copies from its [`source`](Self::source) by [`follow`](Self::follow).
#[derive(Debug)]
pub struct Replica<L> {
    key: ShardKey,
    locked: Mutex<Locked<L>>,
    changed: watch::Sender<()>,
    /// Tells the host that a report may be due.
    wake: mpsc::UnboundedSender<ShardKey>,
}

impl<L: ReplicaLog> Replica<L> {
    pub(super) fn new(
        key: ShardKey,
        node: NodeName,
        log: L,
        wake: mpsc::UnboundedSender<ShardKey>,
    ) -> Self {
        let locked = Locked {
            core: ReplicaCore::new(node, log),
            leadership: None,
            is_awaited: false,
            is_closed: false,
        };
        Self {
            key,
            locked: Mutex::new(locked),
            changed: watch::Sender::new(()),
            wake,
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Locked<L>> {
        self.locked.lock().expect("a store's closure panicked")
    }

    pub(super) fn notify(&self) {
        self.changed.send_replace(());
    }

    fn wake_host(&self) {
        // The host may have stopped.
        let _ = self.wake.send(self.key.clone());
    }

    /// The shard.
    pub fn key(&self) -> &ShardKey {
        &self.key
    }

    /// This copy. Send it to the leader with each position.
    pub fn member(&self) -> Member {
        self.lock().core.member().clone()
    }

    /// The log's position.
    pub fn position(&self) -> DataPosition {
        self.lock().core.log().position()
    }

    /// What the servers last said about the shard; `None` between sessions.
    pub fn assignment(&self) -> Option<Assignment> {
        self.lock().core.assignment().cloned()
    }

    /// Whether the copy was deleted, or its host has stopped. End its tasks then.
    pub fn is_closed(&self) -> bool {
        self.lock().is_closed
    }

    /// A receiver that is notified when the log, its followers or its assignment change.
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Runs `append` if this node leads and serves the slot, and returns the log's new position.
    /// `append` writes under the token of the log's position.
    ///
    /// # Errors
    /// Those of `append`. Stop the node then.
    pub fn write(
        &self,
        slot: u32,
        append: impl FnOnce(&mut L) -> io::Result<()>,
    ) -> io::Result<Option<DataPosition>> {
        let mut locked = self.lock();
        if !locked.has_lease() {
            return Ok(None);
        }
        let written = locked.core.write(slot, append);
        self.notify();
        written
    }

    /// Runs `remove` if this node leads, and may delete the keys that a split or a merge has left
    /// behind. `remove` gets the slots to keep, and deletes by writes that followers copy. Returns
    /// whether it ran.
    ///
    /// # Errors
    /// Those of `remove`. Stop the node then.
    pub fn remove_garbage(
        &self,
        remove: impl FnOnce(&mut L, Slots) -> io::Result<()>,
    ) -> io::Result<bool> {
        let removed = self.lock().core.remove_garbage(remove);
        self.notify();
        removed
    }

    /// Runs `get` if this node leads and serves the slot. The value may include writes that could
    /// still be lost, so wait until the returned position is acknowledged.
    pub fn read<T>(&self, slot: u32, get: impl FnOnce(&L) -> T) -> Option<(T, DataPosition)> {
        let locked = self.lock();
        let log = locked.core.log();
        (locked.has_lease() && locked.core.serves(slot)).then(|| (get(log), log.position()))
    }

    /// Up to where this leader's writes are acknowledged. No later leader lacks them.
    pub fn acknowledged_position(&self) -> Option<DataPosition> {
        self.lock().core.acknowledged()
    }

    /// Waits until enough replicas have a position. False if this node stops leading first: then
    /// the write may or may not survive. Without enough followers it waits for ever, so use a
    /// timeout.
    pub async fn acknowledged(&self, position: DataPosition) -> bool {
        let mut changes = self.changes();
        loop {
            let (token, acknowledged) = {
                let locked = self.lock();
                (locked.core.token(), locked.core.acknowledged())
            };
            if token != Some(position.token) {
                return false;
            }
            if acknowledged >= Some(position) {
                return true;
            }
            changes.changed().await.expect("self holds the sender");
        }
    }

    /// Notes a follower's durable position. Call it once for each of its messages, when that
    /// arrives: it also shows that the follower lives. A change of the replica set waits for that,
    /// and a silent follower counts as lagging, so an idle one has to repeat its position about
    /// once a second.
    pub fn note_follower(&self, follower: &Member, position: DataPosition) {
        let mut locked = self.lock();
        let before = locked.core.acknowledged();
        locked.core.note_follower(follower, position);
        if locked.core.acknowledged() != before {
            self.notify();
        }
        if locked.is_awaited {
            self.wake_host();
        }
    }

    /// Runs `get` for what a follower lacks. `None` if this node does not lead. Otherwise also
    /// returns the leader's position, which the follower needs.
    pub fn serve_follower<T>(&self, get: impl FnOnce(&L) -> T) -> Option<(T, DataPosition)> {
        let locked = self.lock();
        locked.core.token()?;
        let log = locked.core.log();
        Some((get(log), log.position()))
    }

    /// The leader to copy from, if any.
    pub fn source(&self) -> Option<ShardLeader> {
        self.lock().core.source().cloned()
    }

    /// Runs `store` with data from the leader at this position, unless that leader is fenced out.
    /// Returns whether it ran.
    ///
    /// # Errors
    /// Those of `store`. Stop the node then.
    pub fn follow(
        &self,
        leader: DataPosition,
        store: impl FnOnce(&mut L) -> io::Result<()>,
    ) -> io::Result<bool> {
        let mut locked = self.lock();
        let followed = locked.core.follow(leader.token, leader.offset, store);
        if locked.core.assignment().map(|it| it.role) == Some(ReplicaRole::Loading) {
            self.wake_host();
        }
        followed
    }

    /// The token under which this copy leads. It says nothing about the lease.
    pub fn token(&self) -> Option<FencingToken> {
        self.lock().core.token()
    }

    /// Runs work that leaves the position as it is, such as a compaction. `None` if the copy is
    /// closed.
    pub fn maintain<T>(&self, work: impl FnOnce(&mut L) -> T) -> Option<T> {
        let mut locked = self.lock();
        (!locked.is_closed).then(|| work(locked.core.log_mut()))
    }
}
