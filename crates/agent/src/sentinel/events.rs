//! Turns changes of a replica set into Sentinel's events.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_client::{Time, boot_time};
use tokio::sync::broadcast::Sender;

use super::queries::{is_usable, replicas};
use crate::database::{Handle, Published};
use crate::resp::split_address;

/// Lettuce ignores events for five seconds after the first, so the replicas are announced again.
const REPEAT_DELAY: Duration = Duration::from_secs(6);

#[derive(Clone, Debug)]
pub(super) enum Event {
    Message {
        channel: &'static str,
        text: String,
    },
    /// This agent has not known a primary for longer than a failover takes.
    Unknown,
}

/// Formats an address as `HOST PORT`, as in Sentinel events.
fn spaced(address: &str) -> String {
    split_address(address).map_or_else(String::new, |(host, port)| format!("{host} {port}"))
}

/// What the subscribers have been told of one set.
struct Announcer {
    set: String,
    events: Sender<Event>,
    primary: Option<String>,
    is_primary_down: bool,
    /// Whether clients may read at each replica.
    replicas: BTreeMap<String, bool>,
    /// The last change, until it was repeated.
    changed_at: Option<Time>,
}

impl Announcer {
    fn send(&self, channel: &'static str, text: String) {
        // There may be no subscriber.
        drop(self.events.send(Event::Message { channel, text }));
    }

    fn send_about(&self, channel: &'static str, replica: &str, primary: &str) {
        let (address, primary) = (spaced(replica), spaced(primary));
        let text = format!("slave {replica} {address} @ {} {primary}", self.set);
        self.send(channel, text);
    }

    fn send_switch(&self, old: &str, new: &str) {
        let text = format!("{} {} {}", self.set, spaced(old), spaced(new));
        self.send("+switch-master", text);
    }

    /// A primary that hands over is not down.
    fn on_no_primary(&mut self, published: &Published) {
        let Some(primary) = self.primary.as_deref().filter(|_| !self.is_primary_down) else {
            return;
        };
        if replicas(published).any(|(address, it)| address == primary && it.role.is_some()) {
            return;
        }
        let about = format!("master {} {}", self.set, spaced(primary));
        let needed = published.view.answers_needed.unwrap_or(0);
        self.send("+sdown", about.clone());
        self.send("+odown", format!("{about} #quorum {needed}/{needed}"));
        self.is_primary_down = true;
    }

    fn on_primary(&mut self, now: Time, primary: &str, published: &Published) {
        let was_down = std::mem::take(&mut self.is_primary_down);
        let old = self.primary.replace(primary.into());
        if old.as_deref() != Some(primary) {
            self.send_switch(old.as_deref().unwrap_or(primary), primary);
            // Sentinel announces all replicas anew, and node-redis listens only for that.
            self.replicas.clear();
            self.changed_at = Some(now);
        } else if was_down {
            for channel in ["-sdown", "-odown"] {
                self.send(channel, format!("master {} {}", self.set, spaced(primary)));
            }
        }
        for (address, status) in replicas(published).filter(|(_, it)| !it.is_hidden) {
            let is_up = is_usable(status, Some(primary));
            let channels: &[_] = match (self.replicas.insert(address.into(), is_up), is_up) {
                (None, true) => &["+slave"],
                (None, false) => &["+slave", "+sdown"],
                // Some clients add a replica only at `+slave`.
                (Some(false), true) => &["-sdown", "+slave"],
                (Some(true), false) => &["+sdown"],
                (Some(_), _) => continue,
            };
            for channel in channels {
                self.send_about(channel, address, primary);
            }
            self.changed_at = Some(now);
        }
        let is_gone = |known: &String, _: &mut bool| {
            !replicas(published).any(|(address, it)| address == known && !it.is_hidden)
        };
        for (address, _) in Vec::from_iter(self.replicas.extract_if(.., is_gone)) {
            self.send_about("+sdown", &address, primary);
        }
        if (self.changed_at.take_if(|at| now.since(*at) > REPEAT_DELAY)).is_some() {
            self.repeat(primary);
        }
    }

    fn repeat(&self, primary: &str) {
        let mut usable = self.replicas.iter().filter(|(_, is_up)| **is_up).peekable();
        if usable.peek().is_none() {
            self.send_switch(primary, primary);
        }
        usable.for_each(|(address, _)| self.send_about("+slave", address, primary));
    }
}

pub(super) async fn publish(mut database: Handle, events: Sender<Event>) {
    let mut known_at = None;
    let mut announcer = Announcer {
        set: database.set.to_string(),
        events,
        primary: None,
        is_primary_down: false,
        replicas: BTreeMap::new(),
        changed_at: None,
    };
    while database.published.changed().await.is_ok() {
        let (published, now) = (database.published.borrow(), boot_time());
        if let Some(primary) = published.primary() {
            known_at = Some(now);
            announcer.on_primary(now, primary, &published);
        } else if (known_at.take_if(|at| now.since(*at) > 3 * database.ttl)).is_some() {
            drop(announcer.events.send(Event::Unknown));
        } else {
            announcer.on_no_primary(&published);
        }
    }
}
