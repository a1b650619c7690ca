//! The servers of a cluster of Quorate or etcd: their addresses, arguments and processes.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::Arc;

use crate::{Port, Process, free_ports, remove_variables};

/// Where one server listens, and keeps its files. Addresses are `HOST:PORT`.
#[derive(Clone, Debug)]
pub struct Member {
    /// `s1`, `s2` and so on.
    pub name: String,
    /// The address for clients.
    pub client: String,
    /// The client address that the founders are told.
    pub client_advertised: String,
    /// The address for peers.
    pub peer: String,
    /// The address that peers dial: `peer`, or a proxy in front of it.
    pub peer_advertised: String,
    /// The data directory.
    pub data_dir: PathBuf,
    /// The file for standard error.
    pub log: PathBuf,
}

/// The founding members of a cluster. Clones share the reservation of the ports.
#[derive(Clone, Debug)]
pub struct Layout {
    /// A change takes effect at that server's next start.
    pub members: Vec<Member>,
    _ports: Arc<[Port]>,
}

impl Layout {
    /// Members with these addresses for clients and peers, and with files below `directory`.
    pub fn new(directory: &Path, addresses: impl Iterator<Item = (String, String)>) -> Self {
        let member = |(number, (client, peer)): (usize, (String, String))| Member {
            name: format!("s{number}"),
            client_advertised: client.clone(),
            client,
            peer_advertised: peer.clone(),
            peer,
            data_dir: directory.join(format!("s{number}")),
            log: directory.join(format!("s{number}.log")),
        };
        Self {
            members: (1..).zip(addresses).map(member).collect(),
            _ports: Arc::default(),
        }
    }

    /// Members on free ports of 127.0.0.1.
    pub fn on_loopback(directory: &Path, count: usize) -> io::Result<Self> {
        let ports = free_ports(2 * count)?;
        let addresses = (ports.chunks(2)).map(|pair| (pair[0].address(), pair[1].address()));
        Ok(Self {
            members: Self::new(directory, addresses).members,
            _ports: ports.into(),
        })
    }

    /// The members' URLs for clients.
    pub fn endpoints(&self) -> Vec<String> {
        let members = self.members.iter();
        members.map(|member| url(&member.client)).collect()
    }

    /// Makes `quorate` run a member.
    pub fn add_quorate_arguments(&self, at: usize, quorate: &mut Command) {
        let own = &self.members[at];
        let cluster =
            self.list(|member| format!("{}/{}", member.peer_advertised, member.client_advertised));
        quorate
            .args(["server", "--name", &own.name, "--initial-cluster", &cluster])
            .args(["--client-listen", &own.client, "--peer-listen", &own.peer])
            .arg("--data-dir")
            .arg(&own.data_dir);
    }

    /// Makes `etcd` run a member.
    pub fn add_etcd_arguments(&self, at: usize, etcd: &mut Command) {
        let own = &self.members[at];
        let cluster = self.list(|member| url(&member.peer_advertised));
        remove_variables(etcd, "ETCD_");
        etcd.args(["--name", &own.name, "--initial-cluster", &cluster])
            .args(["--listen-client-urls", &url(&own.client)])
            .args(["--advertise-client-urls", &url(&own.client_advertised)])
            .args(["--listen-peer-urls", &url(&own.peer)])
            .args(["--initial-advertise-peer-urls", &url(&own.peer_advertised)])
            .arg("--data-dir")
            .arg(&own.data_dir);
    }

    fn list(&self, addresses: impl Fn(&Member) -> String) -> String {
        let entry = |member: &Member| format!("{}={}", member.name, addresses(member));
        Vec::from_iter(self.members.iter().map(entry)).join(",")
    }
}

fn url(address: &str) -> String {
    format!("http://{address}")
}

/// The processes of a cluster. Dropping it kills them.
#[derive(Debug)]
pub struct Servers {
    /// By position in the layout. Setting one to `None` kills it.
    pub running: Vec<Option<Process>>,
    /// Their addresses and files.
    pub layout: Layout,
}

impl Servers {
    /// None of them runs yet.
    pub fn new(layout: Layout) -> Self {
        let running = layout.members.iter().map(|_| None).collect();
        Self { running, layout }
    }

    /// Starts a server that is not running.
    pub fn start(&mut self, at: usize, command: &mut Command) -> io::Result<()> {
        let member = &self.layout.members[at];
        assert!(self.running[at].is_none(), "{} runs already", member.name);
        self.running[at] = Some(Process::spawn_logged(command, &member.log)?);
        Ok(())
    }

    /// The first server that has ended on its own.
    pub fn ended(&mut self) -> Option<(&Member, ExitStatus)> {
        let mut servers = self.layout.members.iter().zip(&mut self.running);
        servers.find_map(|(member, process)| Some((member, process.as_mut()?.try_wait().ok()??)))
    }
}
