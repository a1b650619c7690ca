//! Turns changes of a replica set into Sentinel's events.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::boot_time;
use tokio::sync::broadcast::Sender;

use super::queries::{is_usable, replicas};
use crate::database::Handle;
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

pub(super) async fn publish(mut database: Handle, events: Sender<Event>) {
    let (mut primary, mut known_at, mut changed_at) = (None::<String>, None, None);
    let (set, mut usable) = (database.set.clone(), BTreeSet::new());
    // There may be no subscriber.
    let send = |channel, text| drop(events.send(Event::Message { channel, text }));
    while database.published.changed().await.is_ok() {
        let (published, now) = (database.published.borrow(), boot_time());
        let Some(address) = published.primary() else {
            if known_at
                .take_if(|at| now.since(*at) > 3 * database.ttl)
                .is_some()
            {
                drop(events.send(Event::Unknown));
            }
            continue;
        };
        known_at = Some(now);
        if primary.as_deref() != Some(address) {
            changed_at = Some(now);
            let old = primary.replace(address.into());
            let old = spaced(old.as_deref().unwrap_or(address));
            send("+switch-master", format!("{set} {old} {}", spaced(address)));
        }
        let next =
            replicas(&published).filter(|(_, it)| !it.is_hidden && is_usable(it, Some(address)));
        let next: BTreeSet<_> = next.map(|(address, _)| address.to_owned()).collect();
        let about = |it: &String| format!("slave {it} {} @ {set} {}", spaced(it), spaced(address));
        if next != usable {
            changed_at = Some(now);
        } else if changed_at
            .take_if(|at| now.since(*at) > REPEAT_DELAY)
            .is_some()
        {
            next.iter().for_each(|it| send("+slave", about(it)));
            if next.is_empty() {
                send("+switch-master", format!("{set} {0} {0}", spaced(address)));
            }
        }
        next.difference(&usable)
            .for_each(|it| send("+slave", about(it)));
        usable
            .difference(&next)
            .filter(|it| *it != address)
            .for_each(|it| send("+sdown", about(it)));
        usable = next;
    }
}
