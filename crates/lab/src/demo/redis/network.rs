//! Links that can be cut without root: each port is reached through a relay, which finds out from
//! `/proc` whose connection it has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use quorate_kit::relay;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OnceCell, watch};
use tokio::task::JoinSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Host {
    Node(usize),
    Servers,
    /// The writer, and all else in this process.
    Outside,
}

#[derive(Default)]
struct Links {
    hosts: Mutex<BTreeMap<u32, Host>>,
    cut: watch::Sender<BTreeSet<(Host, Host)>>,
}

#[derive(Default)]
pub(super) struct Network {
    links: Arc<Links>,
    relays: JoinSet<()>,
}

/// The kernel's table of sockets, and when it was read. Reading it for each connection would hold
/// up all links for seconds on a busy machine.
static SOCKETS: Mutex<Option<(Instant, Arc<str>)>> = Mutex::new(None);

fn sockets_since(since: Instant) -> Arc<str> {
    let mut known = SOCKETS.lock().expect("nothing panics under it");
    known.take_if(|(at, _)| *at < since);
    let read = || {
        (
            Instant::now(),
            std::fs::read_to_string("/proc/net/tcp")
                .unwrap_or_default()
                .into(),
        )
    };
    Arc::clone(&known.get_or_insert_with(read).1)
}

impl Links {
    /// The host of the process that has connected from one port to another.
    fn owner(&self, from: u16, to: u16, since: Instant) -> Option<Host> {
        let ends = format!(":{from:04X} 0100007F:{to:04X} ");
        let table = sockets_since(since);
        let inode = table
            .lines()
            .find(|it| it.contains(&ends))?
            .split_whitespace()
            .nth(9)?;
        let socket = std::path::PathBuf::from(format!("socket:[{inode}]"));
        let hosts = self.hosts.lock().expect("nothing panics under it").clone();
        hosts.into_iter().find_map(|(pid, host)| {
            let mut files = std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
            files
                .any(|it| std::fs::read_link(it.path()).is_ok_and(|it| it == socket))
                .then_some(host)
        })
    }
}

/// One connection through a relay.
struct Link {
    links: Arc<Links>,
    ports: (u16, u16),
    since: Instant,
    /// Looked up at the first cut, since that is slow.
    from: OnceCell<Host>,
    to: Host,
}

impl Link {
    /// A cut holds data back, as TCP does until its retransmissions get through.
    async fn until_whole(&self) {
        let mut cut = self.links.cut.subscribe();
        if cut.borrow().is_empty() {
            return;
        }
        let (links, (from, to)) = (Arc::clone(&self.links), self.ports);
        let since = self.since;
        let find = async || {
            tokio::task::spawn_blocking(move || links.owner(from, to, since))
                .await
                .ok()
                .flatten()
                .unwrap_or(Host::Outside)
        };
        let ends = (*self.from.get_or_init(find).await, self.to);
        drop(cut.wait_for(|it| !it.contains(&ends)).await);
    }

    async fn relay(self, mut client: TcpStream, port: u16) -> std::io::Result<()> {
        self.until_whole().await;
        let mut server = relay::connect(&client, ("127.0.0.1", port)).await?;
        let ((client_in, client_out), (server_in, server_out)) = (client.split(), server.split());
        tokio::select! {
            () = relay::copy(client_in, server_out, || self.until_whole()) => Ok(()),
            () = relay::copy(server_in, client_out, || self.until_whole()) => Ok(()),
        }
    }
}

impl Network {
    pub(super) fn place(&self, pid: u32, host: Host) {
        self.links
            .hosts
            .lock()
            .expect("nothing panics under it")
            .insert(pid, host);
    }

    pub(super) fn forget(&self, pid: u32) {
        self.links
            .hosts
            .lock()
            .expect("nothing panics under it")
            .remove(&pid);
    }

    /// Returns the port at which other hosts reach a host's port.
    pub(super) async fn expose(&mut self, to: Host, port: u16) -> std::io::Result<u16> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (links, own) = (Arc::clone(&self.links), listener.local_addr()?.port());
        self.relays.spawn(relay::accept(listener, move |client| {
            let link = Link {
                links: Arc::clone(&links),
                ports: (client.peer_addr().map_or(0, |address| address.port()), own),
                since: Instant::now(),
                from: OnceCell::new(),
                to,
            };
            link.relay(client, port)
        }));
        Ok(own)
    }

    pub(super) fn cut(&self, a: Host, b: Host) {
        self.links.cut.send_modify(|it| it.extend([(a, b), (b, a)]));
    }

    pub(super) fn heal(&self) {
        self.links.cut.send_modify(BTreeSet::clear);
    }
}
