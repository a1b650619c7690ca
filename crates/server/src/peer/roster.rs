//! Adds and removes links and dialling tasks as members come and go.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::ReplicaId;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::{Dialler, Introduction, Peers, dial_forever};
use crate::inbox::Inbox;
use crate::membership::{FAREWELL, Known};
use crate::metrics::Metrics;
use crate::tasks;
use crate::tls::Port;

/// Keeps the links of [`Peers`] in line with the membership.
pub(crate) struct Roster {
    pub(crate) own: ReplicaId,
    pub(crate) known: watch::Receiver<Arc<Known>>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) introduction: Arc<Introduction>,
    pub(crate) tls: Option<Arc<Port>>,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) metrics: Arc<Metrics>,
}

struct Dialled {
    address: String,
    _tasks: Vec<AbortOnDropHandle<()>>,
    /// When to stop dialling, if it was removed.
    until: Option<Instant>,
}

/// Adapts the links to the membership until the task is dropped.
pub(crate) async fn follow_forever(mut roster: Roster) {
    let mut dialled = BTreeMap::<ReplicaId, Dialled>::new();
    loop {
        let known = Arc::clone(&roster.known.borrow_and_update());
        roster.follow(&known, &mut dialled);
        let next = dialled.values().filter_map(|member| member.until).min();
        let due = async {
            match next {
                Some(at) => tokio::time::sleep_until(at).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            changed = roster.known.changed() => if changed.is_err() {
                return;
            },
            () = due => {}
        }
    }
}

impl Roster {
    fn follow(&self, known: &Known, dialled: &mut BTreeMap<ReplicaId, Dialled>) {
        let members = known.addresses();
        let now = Instant::now();
        for (id, address) in members.iter().filter(|(id, _)| **id != self.own) {
            match dialled.get_mut(id) {
                Some(before) if before.address == *address => before.until = None,
                _ => {
                    dialled.remove(id);
                    dialled.insert(*id, self.dial(*id, (*address).to_owned()));
                }
            }
        }
        let is_due = |id: &ReplicaId, member: &mut Dialled| {
            !members.contains_key(id) && *member.until.get_or_insert(now + FAREWELL) <= now
        };
        for id in dialled.extract_if(.., is_due).map(|(id, _)| id) {
            self.peers.remove(id);
            // A removed peer is not dialled again, so probation must not wait for it.
            self.introduction.probation.note(id, false);
            tracing::info!(peer = id.0, "no longer connecting to a removed member");
        }
    }

    fn dial(&self, peer: ReplicaId, address: String) -> Dialled {
        let lanes = self.peers.add(peer, &self.inbox, &self.metrics);
        let path = lanes.path;
        let tasks = lanes
            .links
            .into_iter()
            .map(|(lane, link)| {
                let dialler = Dialler {
                    peer,
                    lane,
                    address: address.clone(),
                    link,
                    path: Arc::clone(&path),
                    introduction: Arc::clone(&self.introduction),
                    tls: self.tls.clone(),
                    inbox: Arc::clone(&self.inbox),
                    metrics: Arc::clone(&self.metrics),
                    memory: Arc::clone(&self.peers.memory),
                };
                AbortOnDropHandle::new(tasks::spawn(dial_forever(dialler)))
            })
            .collect();
        Dialled {
            address,
            _tasks: tasks,
            until: None,
        }
    }
}
