//! A watch of groups, together with their current state.

use anyhow::Context as _;
use quorate_client::{Client, GroupState, GroupWatch, WatchEvent};
use quorate_types::{Revision, Time};

use crate::clock;
use crate::moves::{Follower, Move};

/// A change that the watch reports.
#[derive(Debug)]
pub enum Change {
    /// The state is complete as of this revision. After a reconnect, `moved` has the leaderships
    /// that changed meanwhile.
    Synced {
        revision: Revision,
        moved: Vec<Move>,
    },
    Group {
        state: GroupState,
        moved: Option<Move>,
    },
    Deleted(GroupState),
    /// The watch fell behind; a new snapshot follows.
    Resync(String),
}

pub struct Watching {
    watch: GroupWatch,
    follower: Follower,
}

impl Watching {
    pub fn start(client: &Client, prefix: &str) -> Self {
        Self {
            watch: client.watch_groups(prefix),
            follower: Follower::default(),
        }
    }

    pub fn follower(&self) -> &Follower {
        &self.follower
    }

    /// Waits until the state is complete.
    pub async fn until_synced(&mut self) -> anyhow::Result<()> {
        loop {
            if let Change::Synced { .. } = self.next().await? {
                return Ok(());
            }
        }
    }

    pub async fn next(&mut self) -> anyhow::Result<Change> {
        loop {
            let Some(event) = self.watch.next().await else {
                let error = self.watch.error().context("the watch ended")?;
                return Err(error.clone().into());
            };
            if let Some(change) = self.take(clock::now(), event) {
                return Ok(change);
            }
        }
    }

    fn take(&mut self, now: Time, event: WatchEvent) -> Option<Change> {
        Some(match event {
            WatchEvent::Snapshot { revision, groups } => Change::Synced {
                revision,
                moved: self.follower.on_snapshot(now, groups),
            },
            WatchEvent::Changed { group, .. } => {
                let moved = self.follower.on_state(now, group.clone());
                Change::Group {
                    state: group,
                    moved,
                }
            }
            WatchEvent::Deleted { group, .. } => {
                self.follower.on_deleted(&group);
                Change::Deleted(group)
            }
            WatchEvent::Resync { reason } => Change::Resync(reason),
            // Progress, and events of newer servers.
            _ => return None,
        })
    }
}
