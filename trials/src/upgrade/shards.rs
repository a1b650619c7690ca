//! Nodes whose shards move throughout an upgrade. They are judged by what the SDK tells them, not
//! by the servers' state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context, ensure};
use quorate_client::{
    Client, ContenderSpec, GroupName, Leadership, NodeName, NodeSpec, Position, Session,
    SessionEvent, SessionEvents, SessionOptions, ShardOrder, ShardSpec,
};
use tokio::task::JoinHandle;
use tokio::time::{interval, sleep, timeout};

use super::access::{NODE_USER, client};
use super::servers::{ADMIN, Servers};
use super::{WAIT_MAX, until};

pub(super) const HOSTS: [&str; 4] = ["host-0", "host-1", "host-2", "host-3"];
const SHARDS: u32 = 16;
const REPLICAS: u32 = 2;
/// A node finishes its loads at this interval.
const LOAD_TIME: Duration = Duration::from_millis(300);

type Host = &'static str;

/// What all nodes store and believe.
#[derive(Default)]
struct Fleet {
    /// The nodes with a complete copy of each shard.
    copies: BTreeMap<GroupName, BTreeSet<Host>>,
    loading: BTreeSet<(Host, GroupName)>,
    /// The latest leader of each shard.
    leaders: BTreeMap<GroupName, (Host, Leadership)>,
    moves: usize,
    violations: Vec<String>,
    are_loads_paused: bool,
    is_over: bool,
}

impl Fleet {
    fn has_copy(&self, host: Host, shard: &GroupName) -> bool {
        self.copies.get(shard).is_some_and(|it| it.contains(host))
    }

    fn is_empty(&self, host: Host) -> bool {
        !self.copies.values().any(|hosts| hosts.contains(host))
    }

    fn is_settled(&self) -> bool {
        let led = self.leaders.values().filter(|(_, it)| it.check());
        led.count() == SHARDS as usize
            && self.loading.is_empty()
            && self.copies.values().all(|it| it.len() == REPLICAS as usize)
    }

    fn finish_loads(&mut self, host: Host) -> Vec<(GroupName, ContenderSpec)> {
        let mut loaded = Vec::new();
        self.loading.retain(|(loader, shard)| {
            let is_done = *loader == host && !self.are_loads_paused;
            if is_done {
                self.copies.entry(shard.clone()).or_default().insert(host);
                loaded.push((shard.clone(), ContenderSpec::default()));
            }
            !is_done
        });
        loaded
    }

    fn on_event(&mut self, host: Host, event: SessionEvent) -> anyhow::Result<()> {
        match event {
            // A replica that is removed and placed here again at once shows only in `loads`.
            SessionEvent::Host { shard } if shard.loads || !self.has_copy(host, &shard.shard) => {
                self.loading.insert((host, shard.shard));
            }
            SessionEvent::Unhost { shard } => {
                self.loading.remove(&(host, shard.clone()));
                let copies = self.copies.entry(shard.clone()).or_default();
                if copies.remove(host) {
                    self.moves += 1;
                    let is_safe = copies.len() >= REPLICAS as usize;
                    ensure!(is_safe, "deleted {shard}, which only {copies:?} have");
                }
            }
            SessionEvent::Active { leadership, .. } => {
                let (shard, token) = (leadership.group().clone(), leadership.fencing_token());
                if let Some((other, last)) = self.leaders.insert(shard.clone(), (host, leadership))
                {
                    ensure!(!last.check(), "leads {shard} while {other} does");
                    ensure!(
                        token > last.fencing_token(),
                        "the token of {shard} did not rise"
                    );
                }
                ensure!(
                    self.has_copy(host, &shard),
                    "leads {shard} without its data"
                );
            }
            SessionEvent::CatchUp { leadership } => drop(leadership.ready(Position(0))),
            SessionEvent::HandoverRequested { leadership, .. }
            | SessionEvent::Revoked { leadership } => drop(leadership.release(None)),
            SessionEvent::SessionLost { cause } => anyhow::bail!("lost its session: {cause:?}"),
            _ => {}
        }
        Ok(())
    }
}

/// A handle to the nodes.
#[derive(Clone, Default)]
pub(super) struct Hosts(Arc<Mutex<Fleet>>);

impl Hosts {
    fn lock(&self) -> MutexGuard<'_, Fleet> {
        self.0.lock().expect("no holder of this lock panics")
    }

    /// Whether a node believes that it leads any shard.
    pub(super) fn leads(&self, host: &str) -> bool {
        self.lock()
            .leaders
            .values()
            .any(|(leader, it)| *leader == host && it.check())
    }

    /// Waits for a condition, and fails at the first violation.
    async fn until(&self, what: &str, holds: impl Fn(&Fleet) -> bool) -> anyhow::Result<()> {
        let waited = timeout(WAIT_MAX, async {
            while !holds(&self.lock()) && self.lock().violations.is_empty() {
                sleep(Duration::from_millis(20)).await;
            }
        });
        waited.await.with_context(|| format!("wait until {what}"))?;
        let violations = self.lock().violations.join("; ");
        ensure!(violations.is_empty(), violations);
        Ok(())
    }

    async fn follow(self, host: Host, mut events: SessionEvents) {
        while let Some(event) = events.next().await {
            let mut fleet = self.lock();
            if let Err(violation) = fleet.on_event(host, event) {
                fleet.violations.push(format!("{host}: {violation}"));
            }
        }
    }

    async fn load(self, host: Host, session: Session) {
        let mut ticks = interval(LOAD_TIME);
        while !session.is_over() {
            ticks.tick().await;
            let loaded = self.lock().finish_loads(host);
            if !loaded.is_empty()
                && let Err(error) = session.contend(loaded).await
            {
                // Not a violation: the move may have been called off meanwhile.
                eprintln!("{host}: {error}");
            }
        }
    }

    /// Empties and fills one node after the other.
    async fn keep_moving(self, admin: Client) -> anyhow::Result<()> {
        let mut turn = 0;
        while !self.lock().is_over {
            let host = HOSTS[turn % HOSTS.len()];
            let node = NodeName::new(host)?;
            admin
                .steer_shards(ShardOrder::Drain { node: node.clone() })
                .await?;
            self.until("a drained node is empty", |it| it.is_empty(host))
                .await?;
            admin.steer_shards(ShardOrder::Fill { node }).await?;
            self.until("a node is filled", |it| !it.is_empty(host))
                .await?;
            turn += 1;
        }
        Ok(())
    }
}

pub(super) struct Shards {
    pub(super) hosts: Hosts,
    mover: JoinHandle<anyhow::Result<()>>,
}

impl Shards {
    /// Starts the nodes, waits until all shards are led, and begins to move them.
    pub(super) async fn start(servers: &Servers) -> anyhow::Result<Self> {
        let (admin, set) = (client(servers, ADMIN)?, GroupName::new("data")?);
        let spec = ShardSpec {
            replicas: REPLICAS,
            ..ShardSpec::default()
        };
        admin.create_shards(&set, SHARDS, spec).await?;
        let hosts = Hosts::default();
        for host in HOSTS {
            let options = SessionOptions::for_node(NodeSpec::new(NodeName::new(host)?));
            let (session, events) = client(servers, NODE_USER)?.open_session(options).await?;
            session.host_shards(&set, []).await?;
            tokio::spawn(hosts.clone().follow(host, events));
            tokio::spawn(hosts.clone().load(host, session));
        }
        until("all shards are led", async || Ok(hosts.lock().is_settled())).await?;
        // While the nodes joined, shards had not reached their number of replicas yet.
        hosts.lock().violations.clear();
        let mover = tokio::spawn(hosts.clone().keep_moving(admin));
        Ok(Self { hosts, mover })
    }

    /// Lets no load finish, and waits until one is under way.
    pub(super) async fn pause_loads(&mut self) -> anyhow::Result<()> {
        self.hosts.lock().are_loads_paused = true;
        let is_loading = |fleet: &Fleet| !fleet.loading.is_empty();
        tokio::select! {
            waited = self.hosts.until("a shard is in mid-move", is_loading) => waited,
            // It ends early only by an error, which says why nothing moves.
            moved = &mut self.mover => moved?.context("move shards"),
        }
    }

    pub(super) fn resume_loads(&self) {
        let mut fleet = self.hosts.lock();
        fleet.are_loads_paused = false;
        let (moves, loading) = (std::mem::take(&mut fleet.moves), fleet.loading.len());
        println!("{moves} replicas moved at the old level, and {loading} are in mid-move");
    }

    /// Waits until shards have moved since `resume_loads`, and all moves have finished.
    pub(super) async fn finish(&mut self) -> anyhow::Result<()> {
        self.hosts
            .until("shards move", |it| it.moves >= SHARDS as usize)
            .await?;
        self.hosts.lock().is_over = true;
        (&mut self.mover).await?.context("move shards")?;
        self.hosts
            .until("all moves finish", Fleet::is_settled)
            .await?;
        let moves = self.hosts.lock().moves;
        println!(
            "{moves} replicas moved at the new level; no shard lacked a copy or had two leaders"
        );
        Ok(())
    }
}
