//! Sessions that contend in very many groups: the cluster keeps its leader, sessions survive, and
//! a dead node is replaced everywhere.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use quorate_client::api::{BATCH_MAX, ContenderSpec, GroupSpec, NodeSpec, Phase, ServerStatus};
use quorate_client::{Client, ClientOptions, Session, SessionEvent, SessionOptions};
use quorate_types::{GroupName, NodeName, Term};

use crate::support::Cluster;

const TTL: Duration = Duration::from_secs(10);
/// Only detects a hang. This test does not measure speed.
const HANGS: Duration = Duration::from_secs(600);

/// A node in this process. Marking it as unwell stops its keep-alives, so that its session dies.
struct Node {
    session: Session,
    is_well: Arc<AtomicBool>,
    is_lost: Arc<AtomicBool>,
}

impl Node {
    async fn start(client: &Client, name: &str) -> Self {
        let is_well = Arc::new(AtomicBool::new(true));
        let health = Arc::clone(&is_well);
        let options = SessionOptions {
            ttl: TTL,
            health: Arc::new(move || health.load(Ordering::Relaxed)),
            ..SessionOptions::for_node(NodeSpec::new(NodeName::new(name).unwrap()))
        };
        let (session, mut events) = client.open_session(options).await.unwrap();
        let is_lost = Arc::new(AtomicBool::new(false));
        let lost = Arc::clone(&is_lost);
        tokio::spawn(async move {
            while let Some(event) = events.next().await {
                match event {
                    SessionEvent::HandoverRequested { leadership, .. } => {
                        drop(leadership.release(None));
                    }
                    SessionEvent::SessionLost { .. } => lost.store(true, Ordering::Relaxed),
                    _ => {}
                }
            }
        });
        Self {
            session,
            is_well,
            is_lost,
        }
    }

    fn lives(&self) -> bool {
        !self.is_lost.load(Ordering::Relaxed) && !self.session.is_over()
    }
}

struct Watched {
    client: Client,
    groups: u64,
    term: Term,
    begun: Instant,
}

impl Watched {
    /// Waits until live nodes lead all groups, and asserts that nothing else has changed.
    async fn all_led(&self, nodes: &[Node], what: &str) {
        let begun = Instant::now();
        loop {
            let status = self.client.status().await.unwrap();
            assert_eq!(status.term, self.term, "another election: {what}");
            assert!(nodes.iter().all(Node::lives), "a session was lost: {what}");
            if led(&status) == self.groups && status.sessions == nodes.len() as u64 {
                break;
            }
            assert!(begun.elapsed() < HANGS, "{what}: {:?}", status.groups);
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        println!(
            "{what}: {:?}, {:?} in all",
            begun.elapsed(),
            self.begun.elapsed()
        );
    }
}

fn led(status: &ServerStatus) -> u64 {
    let is_led = |phase: &Phase| matches!(phase, Phase::Active | Phase::Draining);
    let counts = status.groups.iter().filter(|(phase, _)| is_led(phase));
    counts.map(|(_, count)| count).sum()
}

async fn stand_in(groups: usize) {
    let cluster = tokio::task::block_in_place(Cluster::start_timed);
    let options = ClientOptions {
        timeout: HANGS,
        ..ClientOptions::default()
    };
    let client = Client::lazy(cluster.endpoints(), options).unwrap();
    let names: Vec<GroupName> = (0..groups)
        .map(|at| GroupName::new(&format!("orders/{at:06}")).unwrap())
        .collect();
    let watched = Watched {
        term: cluster.status().await.term,
        client: client.clone(),
        groups: groups as u64,
        begun: Instant::now(),
    };
    for names in names.chunks(BATCH_MAX) {
        let created = names
            .iter()
            .map(|name| (name.clone(), GroupSpec::default()));
        client.create_groups(created.collect()).await.unwrap();
    }
    println!("{groups} groups are created: {:?}", watched.begun.elapsed());
    let mut nodes = Vec::new();
    for name in ["a", "b", "c"] {
        nodes.push(Node::start(&client, name).await);
    }
    let joining = nodes.iter().map(|node| {
        let session = node.session.clone();
        let entries: Vec<_> = names
            .iter()
            .map(|name| (name.clone(), ContenderSpec::default()))
            .collect();
        tokio::spawn(async move { session.contend(entries).await.unwrap().refused().len() })
    });
    for joined in joining.collect::<Vec<_>>() {
        assert_eq!(joined.await.unwrap(), 0);
    }
    watched.all_led(&nodes, "three sessions stand in all").await;

    // Let the node with the most groups die, then close another one's session.
    let at = position_of_heaviest(&client, &nodes).await;
    let dead = nodes.swap_remove(at);
    dead.is_well.store(false, Ordering::Relaxed);
    watched
        .all_led(&nodes, "after the death of the heaviest")
        .await;
    let at = position_of_heaviest(&client, &nodes).await;
    let left = nodes.swap_remove(at);
    left.session.close().await.unwrap();
    watched.all_led(&nodes, "after another one closed").await;
}

/// The node that leads the most groups.
async fn position_of_heaviest(client: &Client, nodes: &[Node]) -> usize {
    let views = client.list_nodes().await.unwrap().nodes;
    let heaviest = views.iter().max_by_key(|view| view.tenures).unwrap();
    println!("{} leads {} groups", heaviest.spec.name, heaviest.tenures);
    let is_it = |node: &Node| Some(node.session.key()) == heaviest.session;
    nodes.iter().position(is_it).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_server_stands_for_election_while_three_sessions_stand_in_20_000_groups() {
    stand_in(20_000).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes minutes: `cargo xtask many-groups`"]
async fn no_server_stands_for_election_while_three_sessions_stand_in_200_000_groups() {
    stand_in(200_000).await;
}
