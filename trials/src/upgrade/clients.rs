//! Clients that must survive the upgrade: nodes whose sessions lead groups, and leases.

use std::collections::BTreeMap;
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use quorate_wire::etcd::etcdserverpb as pb;
use rustix::process::{Pid, Signal, kill_process};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use super::servers::Servers;
use super::{Release, SETTLE_MAX};
use crate::nettest::load::{as_user, channel};

/// Nodes per release, and the groups in which all of them contend.
const NODES: usize = 2;
const GROUPS: usize = 12;
const LEASES: i64 = 30;
const TTL_S: i64 = 2;
/// How long to wait for a server before trying the next one.
const PATIENCE: Duration = Duration::from_millis(400);

pub(crate) struct Clients {
    nodes: Vec<Child>,
    /// The nodes' sessions at the start.
    sessions: BTreeMap<String, String>,
    leases: Vec<JoinHandle<Result<(), String>>>,
    is_over: Arc<AtomicBool>,
}

impl Clients {
    /// Starts the clients, and waits until every group is led.
    pub(crate) async fn start(servers: &Servers) -> anyhow::Result<Self> {
        let groups: Vec<String> = (0..GROUPS).map(|n| format!("upgrade/{n}")).collect();
        let mut nodes = Vec::new();
        for (release, kind) in [
            (Release::Released, "old"),
            (Release::This { is_held: true }, "new"),
        ] {
            for n in 0..NODES {
                let mut command = servers.client(release);
                command.args(["contend", "--create", "--name", &format!("{kind}-{n}")]);
                command.args(["--ttl", &format!("{TTL_S}s")]).args(&groups);
                command.args(["--", "sleep", "100000"]);
                command.stdout(Stdio::null()).stderr(Stdio::null());
                nodes.push(command.spawn().context("start a node")?);
            }
        }
        let is_over = Arc::new(AtomicBool::new(false));
        let channels: Vec<Channel> = servers.addresses().iter().map(|at| channel(at)).collect();
        let hold = |id| tokio::spawn(hold(id, channels.clone(), Arc::clone(&is_over)));
        let mut clients = Self {
            nodes,
            sessions: BTreeMap::new(),
            leases: (1..=LEASES).map(hold).collect(),
            is_over,
        };
        let begun = Instant::now();
        while clients.sessions.len() < 2 * NODES || !all_led(servers)? {
            if begun.elapsed() > SETTLE_MAX {
                bail!(
                    "not all groups have a leader; live sessions: {:?}",
                    clients.sessions
                );
            }
            sleep(Duration::from_millis(100)).await;
            clients.sessions = sessions(servers)?;
        }
        Ok(clients)
    }

    pub(crate) fn count(&self) -> usize {
        self.sessions.len() + self.leases.len()
    }

    /// The sessions, leases and groups that were lost.
    pub(crate) async fn lost(&mut self, servers: &Servers) -> anyhow::Result<Vec<String>> {
        self.is_over.store(true, Ordering::Relaxed);
        let mut lost = Vec::new();
        for lease in &mut self.leases {
            lost.extend(lease.await.context("a lease's task")?.err());
        }
        let live = sessions(servers)?;
        let gone = self.sessions.iter();
        let gone = gone.filter(|(node, session)| live.get(*node) != Some(session));
        lost.extend(gone.map(|(node, _)| format!("node {node} lost its session")));
        if !all_led(servers)? {
            lost.push("a group is without a leader".to_owned());
        }
        Ok(lost)
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        for node in &mut self.nodes {
            let pid = i32::try_from(node.id()).ok().and_then(Pid::from_raw);
            // SIGTERM lets the node end its command. It may be gone already.
            let _ = pid.map(|pid| kill_process(pid, Signal::TERM));
        }
        for node in &mut self.nodes {
            let _ = node.wait();
        }
    }
}

fn sessions(servers: &Servers) -> anyhow::Result<BTreeMap<String, String>> {
    let nodes = servers.ask(&["node", "list"])?;
    let nodes = nodes.as_array().context("a list of nodes")?.iter();
    let live = nodes.filter(|node| !node["session"].is_null());
    Ok(live
        .filter_map(|node| Some((node["spec"]["name"].as_str()?, node["session"].to_string())))
        .map(|(name, session)| (name.to_owned(), session))
        .collect())
}

fn all_led(servers: &Servers) -> anyhow::Result<bool> {
    let groups = servers.ask(&["group", "list", "upgrade/"])?;
    let groups = groups.as_array().context("a list of groups")?;
    let is_led = |group: &serde_json::Value| !group["state"]["node"].is_null();
    Ok(groups.len() == GROUPS && groups.iter().all(is_led))
}

/// Keeps a lease alive through any server that answers, until `is_over`. Fails if the lease is
/// lost.
async fn hold(id: i64, servers: Vec<Channel>, is_over: Arc<AtomicBool>) -> Result<(), String> {
    let mut turns = servers.iter().cycle();
    let mut next = || turns.next().expect("there are servers").clone();
    let grant = pb::LeaseGrantRequest { ttl: TTL_S, id };
    let mut lease = pb::lease_client::LeaseClient::new(next());
    lease
        .lease_grant(as_user(grant))
        .await
        .map_err(|why| format!("lease {id} is not granted: {why}"))?;
    while !is_over.load(Ordering::Relaxed) {
        let request = pb::LeaseKeepAliveRequest { id };
        let mut lease = pb::lease_client::LeaseClient::new(next());
        let answered = timeout(PATIENCE, async {
            let answers = lease
                .lease_keep_alive(as_user(tokio_stream::once(request)))
                .await;
            answers.ok()?.into_inner().message().await.ok()?
        });
        match answered.await {
            Ok(Some(answer)) if answer.ttl <= 0 => return Err(format!("lease {id} is lost")),
            Ok(Some(_)) => sleep(Duration::from_millis(500)).await,
            // The server is down: try the next one.
            Ok(None) | Err(_) => sleep(Duration::from_millis(10)).await,
        }
    }
    Ok(())
}
