//! A node that hosts shards through the SDK.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::{
    Client, ContenderSpec, GroupName, NodeName, NodeSpec, Position, SessionEvent, SessionOptions,
};
use tokio::sync::watch;

/// What a node was told.
#[derive(Debug, Default)]
pub(crate) struct Told {
    pub(crate) sessions: usize,
    /// The shards of its current session.
    pub(crate) hosted: BTreeSet<GroupName>,
    pub(crate) deleted: Vec<GroupName>,
}

/// Runs a node that hosts the set `store`, with one session after the other.
pub(crate) fn host(client: Client, name: &str, ttl: Duration) -> watch::Receiver<Told> {
    let (told, receiver) = watch::channel(Told::default());
    let node = NodeSpec::new(NodeName::new(name).unwrap());
    tokio::spawn(async move {
        let set = GroupName::new("store").unwrap();
        loop {
            let options = SessionOptions {
                ttl,
                ..SessionOptions::for_node(node.clone())
            };
            let (session, mut events) = client.open_session(options).await.unwrap();
            let stored = told.borrow().hosted.clone();
            told.send_modify(|told| {
                told.sessions += 1;
                told.hosted.clear();
            });
            // Calls fail if the session is lost. Then its events end, too.
            let _ = session.host_shards(&set, stored).await;
            while let Some(event) = events.next().await {
                match event {
                    SessionEvent::Host { shard }
                        if !told.borrow().hosted.contains(&shard.shard) =>
                    {
                        let entry = (shard.shard.clone(), ContenderSpec::default());
                        let _ = session.contend([entry]).await;
                        told.send_if_modified(|told| told.hosted.insert(shard.shard));
                    }
                    SessionEvent::Unhost { shard } => told.send_modify(|told| {
                        told.hosted.remove(&shard);
                        told.deleted.push(shard);
                    }),
                    SessionEvent::CatchUp { leadership } => drop(leadership.ready(Position(0))),
                    SessionEvent::HandoverRequested { leadership, .. } => {
                        drop(leadership.release(None));
                    }
                    _ => {}
                }
            }
        }
    });
    receiver
}
