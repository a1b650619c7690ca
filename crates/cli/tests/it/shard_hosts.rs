//! Nodes that host shards through the SDK keep their data through an outage.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::{
    Client, ClientOptions, ContenderSpec, GroupName, NodeName, NodeSpec, Position, SessionEvent,
    SessionOptions,
};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use crate::harness::{Cluster, eventually};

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

/// Forwards connections to a server, and drops them while `is_cut`. Returns its own address.
async fn proxy(endpoint: &str, is_cut: watch::Receiver<bool>) -> String {
    let server: std::net::SocketAddr = endpoint.trim_start_matches("http://").parse().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut from, _)) = listener.accept().await {
            let mut to = TcpStream::connect(server).await.unwrap();
            let mut is_cut = is_cut.clone();
            tokio::spawn(async move {
                tokio::select! {
                    biased;
                    _ = is_cut.wait_for(|is_cut| *is_cut) => {}
                    _ = tokio::io::copy_bidirectional(&mut from, &mut to) => {}
                }
            });
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_are_cut_off_beyond_their_ttl_delete_no_shard() {
    let cluster = Cluster::start();
    let create = |set: &str| cluster.run(&["shards", "create", set, "--count", "4"]);
    eventually("the servers know shards", || {
        (create("store").code == 0).then_some(())
    });
    let (cut, is_cut) = watch::channel(false);
    let mut nodes = Vec::new();
    for n in 0..3 {
        let address = proxy(&cluster.endpoint(n), is_cut.clone()).await;
        let client = Client::lazy([address], ClientOptions::default()).unwrap();
        nodes.push(host(client, &format!("n{n}"), Duration::from_secs(1)));
    }
    let all_host = |sessions: usize| {
        for node in &nodes {
            eventually("a node hosts all shards", || {
                let told = node.borrow();
                assert!(told.deleted.is_empty(), "{told:?}");
                (told.sessions >= sessions && told.hosted.len() == 4).then_some(())
            });
        }
    };
    all_host(1);
    // Several times: a node may learn of its session's end before it asks for its shards.
    for outage in 1..=3 {
        cut.send_replace(true);
        eventually("all sessions have expired", || {
            let list = cluster.run(&["node", "list", "-o", "json"]).ok();
            let list: Vec<serde_json::Value> = serde_json::from_str(&list).unwrap();
            list.iter()
                .all(|node| node["session"].is_null())
                .then_some(())
        });
        create(&format!("unrelated-{outage}")).ok();
        cut.send_replace(false);
        all_host(1 + outage);
    }
}
