//! Carries the tree's events from the step thread to the ZooKeeper port.
//!
//! They stay out of the ring, where each write of a znode would wake all nodes' streams.

use std::sync::{Arc, Mutex};

use quorate_coord::Event;
use quorate_replica::AppliedEntry;
use tokio::sync::Notify;

use super::{Publisher, Version};
use crate::lock;

/// If the port has not taken this many, it must do without them.
const EVENTS_MAX: usize = 1 << 20;

/// What has happened to the tree since the port last looked.
#[derive(Default)]
pub(crate) struct TreeNews {
    pub(crate) events: Vec<Event>,
    /// Whether events before these are missing.
    pub(crate) has_gap: bool,
}

#[derive(Default)]
pub(super) struct TreeFeed {
    /// `None` while the port is closed. The version changes under this lock.
    news: Mutex<Option<TreeNews>>,
    added: Notify,
}

impl TreeFeed {
    /// Removes the tree's events from the entries.
    pub(super) fn extract(applied: &mut [AppliedEntry]) -> Vec<Event> {
        let is_of_tree = |event: &mut Event| {
            matches!(event, Event::TreeChanged(_) | Event::TreeSessionLeft { .. })
        };
        let entries = applied.iter_mut();
        (entries.flat_map(|entry| entry.events.extract_if(.., is_of_tree))).collect()
    }

    /// Adds the events of a version, and publishes that in the same step.
    pub(super) fn add<T>(
        &self,
        mut events: Vec<Event>,
        is_reset: bool,
        publish: impl FnOnce() -> T,
    ) -> T {
        let mut news = lock(&self.news);
        if let Some(news) = news.as_mut().filter(|_| is_reset || !events.is_empty()) {
            if is_reset || news.events.len() > EVENTS_MAX {
                (news.events, news.has_gap) = (Vec::new(), true);
            }
            news.events.append(&mut events);
            self.added.notify_one();
        }
        publish()
    }
}

impl Publisher {
    /// The newest version, and what happened to the tree between the last call's and this one. The
    /// first call begins the collection. Only the ZooKeeper port may call it.
    pub(crate) fn take_tree_news(&self) -> (Arc<Version>, TreeNews) {
        let mut news = lock(&self.tree.news);
        let taken = news.replace(TreeNews::default());
        (self.version(), taken.unwrap_or_default())
    }

    /// Waits until there may be news.
    pub(crate) async fn tree_changed(&self) {
        self.tree.added.notified().await;
    }
}
