//! Clusters of real server processes.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_client::api::ServerStatus;
use quorate_client::{Client, ClientOptions};
use quorate_kit::Layout;

use super::{Process, Said, eventually, quorate, reserve_processes, run};

/// With these flags, a leader that waits for a processor does not count as lost. A killed one is
/// still replaced at once, since its connections close.
const GENEROUS_TIMING: [&str; 2] = ["--detection-min-ms=2000", "--heartbeat-min-ms=100"];

pub(crate) struct Cluster {
    servers: Vec<Option<Process>>,
    layout: Layout,
    directory: tempfile::TempDir,
    timing: &'static [&'static str],
    /// Flags of every server, in addition to its addresses and timing.
    pub(crate) flags: Vec<String>,
    /// Variables of every server.
    pub(crate) environment: Vec<(&'static str, String)>,
}

impl Cluster {
    /// Starts one server, for tests of anything but the servers' cooperation.
    pub(crate) fn single() -> Self {
        Self::of(1).started(&[])
    }

    /// Starts three servers and waits until they have a leader.
    pub(crate) fn start() -> Self {
        Self::start_with(&[])
    }

    /// Like `start`, with additional flags for each server.
    pub(crate) fn start_with(flags: &[&str]) -> Self {
        Self::prepare().started(flags)
    }

    /// Like `start`, with the product's own timing, for tests of how soon something happens.
    pub(crate) fn start_timed() -> Self {
        Self::prepare().timed().started(&[])
    }

    /// Three servers that are not running yet.
    pub(crate) fn prepare() -> Self {
        Self::of(3)
    }

    /// Servers that are not running yet.
    pub(crate) fn of(count: usize) -> Self {
        // Most tests also run a node or two.
        reserve_processes(count + 2);
        let directory = tempfile::tempdir().unwrap();
        Self::new(
            Layout::on_loopback(directory.path(), count).unwrap(),
            directory,
        )
    }

    fn new(layout: Layout, directory: tempfile::TempDir) -> Self {
        Self {
            servers: layout.members.iter().map(|_| None).collect(),
            layout,
            directory,
            timing: &GENEROUS_TIMING,
            flags: Vec::new(),
            environment: Vec::new(),
        }
    }

    /// Leaves the timing to the product's defaults and to `flags`.
    pub(crate) fn timed(mut self) -> Self {
        self.timing = &[];
        self
    }

    /// Lets a majority bootstrap the cluster, for tests that do not start every server.
    pub(crate) fn incomplete(mut self) -> Self {
        self.flags.push("--found-with=majority".to_owned());
        self
    }

    /// Starts all servers with additional flags, and waits until they have a leader.
    pub(crate) fn started(mut self, flags: &[&str]) -> Self {
        self.flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        (0..self.size()).for_each(|n| self.start_server(n));
        self.wait_ready();
        self
    }

    /// Servers with the same addresses and other data, which are not running yet.
    pub(crate) fn moved(&self) -> Self {
        let (mut layout, directory) = (self.layout.clone(), tempfile::tempdir().unwrap());
        for member in &mut layout.members {
            member.data_dir = directory.path().join(&member.name);
            member.log = member.data_dir.with_extension("log");
        }
        Self::new(layout, directory)
    }

    pub(crate) fn size(&self) -> usize {
        self.servers.len()
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Moves a server's data directory.
    pub(crate) fn place(&mut self, n: usize, data_dir: &Path) {
        self.layout.members[n].data_dir = data_dir.to_owned();
    }

    pub(crate) fn data_dir(&self, n: usize) -> &Path {
        &self.layout.members[n].data_dir
    }

    /// The command that runs a server.
    pub(crate) fn server_command(&self, n: usize) -> Command {
        let member = &self.layout.members[n];
        self.server_command_on(n, &member.client, &member.peer)
    }

    /// The same, with addresses that its cluster does not know.
    pub(crate) fn server_command_on(&self, n: usize, client: &str, peer: &str) -> Command {
        let (mut layout, mut command) = (self.layout.clone(), quorate());
        (layout.members[n].client, layout.members[n].peer) = (client.into(), peer.into());
        layout.add_quorate_arguments(n, &mut command);
        command
            .args(self.timing)
            .args(&self.flags)
            .envs(self.environment.clone());
        command
    }

    pub(crate) fn start_server(&mut self, n: usize) {
        let process =
            quorate_kit::Process::spawn_logged(&mut self.server_command(n), &self.log_path(n));
        self.servers[n] = Some(Process(process.expect("the binary starts")));
    }

    pub(crate) fn log_path(&self, n: usize) -> PathBuf {
        self.layout.members[n].log.clone()
    }

    pub(crate) fn server(&mut self, n: usize) -> &mut Process {
        self.servers[n].as_mut().expect("the server runs")
    }

    /// `kill -9`.
    pub(crate) fn kill_server(&mut self, n: usize) {
        self.servers[n].take().expect("the server runs").kill();
    }

    /// Takes a server out, to wait for its end.
    pub(crate) fn take_server(&mut self, n: usize) -> Process {
        self.servers[n].take().expect("the server runs")
    }

    pub(crate) fn endpoint(&self, n: usize) -> String {
        self.endpoints().swap_remove(n)
    }

    pub(crate) fn endpoints(&self) -> Vec<String> {
        self.layout.endpoints()
    }

    /// Prepares a command against all servers.
    pub(crate) fn quorate(&self, arguments: &[&str]) -> Command {
        let mut command = quorate();
        command
            .args(["--endpoints", &self.endpoints().join(",")])
            // Where agents keep their journals.
            .env("XDG_STATE_HOME", self.directory())
            .args(arguments);
        command
    }

    /// Runs a command against all servers.
    pub(crate) fn run(&self, arguments: &[&str]) -> Said {
        run(&mut self.quorate(arguments))
    }

    pub(crate) fn wait_ready(&self) {
        eventually("the servers have a leader", || {
            (self.run(&["node", "list", "--timeout", "5s"]).code == 0).then_some(())
        });
    }

    pub(crate) fn client(&self) -> Client {
        Client::lazy(self.endpoints(), ClientOptions::default())
            .expect("the endpoints are well-formed")
    }

    pub(crate) async fn status(&self) -> ServerStatus {
        let client = self.client();
        loop {
            let status = client.status().await.expect("a server answers");
            if status.leader.is_some() {
                return status;
            }
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    }

    /// The position of the leader.
    pub(crate) async fn leader(&self) -> usize {
        let leader = self.status().await.leader.expect("waited for one");
        usize::try_from(leader.0 - 1).expect("small")
    }
}

pub(crate) fn get(endpoint: &str, path: &str) -> String {
    http(endpoint, &format!("GET {path}"), "", "")
}

/// The answer of a server's client port to a plain HTTP request. Each header ends with CRLF.
pub(crate) fn http(endpoint: &str, request: &str, headers: &str, body: &str) -> String {
    use std::io::{Read as _, Write as _};
    let address = endpoint.trim_start_matches("http://");
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    write!(
        stream,
        "{request} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n{headers}\
         content-length: {}\r\n\r\n{body}",
        body.len()
    )
    .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

/// The value of a metric at each server.
pub(crate) fn metrics(cluster: &Cluster, name: &str) -> Vec<u64> {
    let value = |endpoint: String| {
        let text = get(&endpoint, "/metrics");
        let line = text.lines().find(|line| line.starts_with(name));
        let value = line.and_then(|line| line.rsplit(' ').next());
        value
            .expect("the metric is there")
            .parse()
            .expect("a count")
    };
    cluster.endpoints().into_iter().map(value).collect()
}
