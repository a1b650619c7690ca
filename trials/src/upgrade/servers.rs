//! Three servers on loopback. Each keeps its data when it changes to the other release.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use quorate_kit::{Layout, quorate_at};
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep;

use super::{Programs, Release, until};
use crate::nettest::load::log_in;

/// The administrator, once access control is on.
pub(super) const ADMIN: &str = "ada";
/// The password of every user.
pub(super) const PASSWORD: &str = "upgrade";

/// Small values, so that each release reads many snapshots and logs of the other.
const SNAPSHOT_ENTRIES: &str = "500";
const SNAPSHOT_RETAIN: &str = "50";
const STOP_MAX: Duration = Duration::from_secs(15);

pub(crate) struct Servers {
    programs: Programs,
    processes: quorate_kit::Servers,
    folder: TempDir,
    clients: Vec<String>,
    releases: Vec<Release>,
    /// How often each server was started.
    starts: Vec<u32>,
    /// The feature level at which this program is held back: that of the released one.
    pub(crate) held_level: u64,
    /// The administrator's token, once access control is on.
    token: Option<String>,
}

impl Servers {
    /// Starts all servers as the released program.
    pub(crate) fn start(programs: Programs) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new()
            .prefix("quorate-upgrade-")
            .tempdir()
            .context("make a folder for the servers' data")?;
        let layout = Layout::on_loopback(folder.path(), 3)?;
        let mut servers = Self {
            programs,
            folder,
            clients: Vec::from_iter(layout.members.iter().map(|member| member.client.clone())),
            processes: quorate_kit::Servers::new(layout),
            releases: vec![Release::Released; 3],
            starts: vec![0; 3],
            held_level: 0,
            token: None,
        };
        for at in 0..3 {
            servers.start_one(at, Release::Released)?;
        }
        Ok(servers)
    }

    pub(crate) fn addresses(&self) -> &[String] {
        &self.clients
    }

    pub(crate) fn release(&self, at: usize) -> Release {
        self.releases[at]
    }

    /// A command of a release, without `QUORATE_` variables of this process.
    pub(crate) fn program(&self, release: Release) -> Command {
        quorate_at(match release {
            Release::Released => &self.programs.released,
            Release::This { .. } => &self.programs.this,
        })
    }

    /// Makes all later calls as the administrator.
    pub(crate) async fn log_in(&mut self) -> anyhow::Result<()> {
        self.token = Some(log_in(&self.clients[0], ADMIN, PASSWORD).await?);
        Ok(())
    }

    /// The path of a file that is kept or deleted with the logs.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A command against the servers, by the administrator if access control is on.
    pub(crate) fn client(&self, release: Release) -> Command {
        self.client_as(release, self.token.as_ref().map(|_| ADMIN), &self.clients)
    }

    /// A command of a user against some servers. It runs in the folder of [`path`](Self::path).
    pub(crate) fn client_as(
        &self,
        release: Release,
        user: Option<&str>,
        endpoints: &[String],
    ) -> Command {
        let mut command = self.program(release);
        command.current_dir(self.folder.path());
        // Where agents keep their journals.
        command.env("XDG_STATE_HOME", self.folder.path());
        if let Some(user) = user {
            command
                .args(["--user", user])
                .env("QUORATE_PASSWORD", PASSWORD);
        }
        command.args(["--endpoints", &endpoints.join(",")]);
        command
    }

    pub(crate) fn start_one(&mut self, at: usize, release: Release) -> anyhow::Result<()> {
        self.starts[at] += 1;
        let (log, mut command) = (self.log_path(at), self.program(release));
        self.processes.layout.members[at].log = log;
        self.processes
            .layout
            .add_quorate_arguments(at, &mut command);
        command.args(["--snapshot-entries", SNAPSHOT_ENTRIES]);
        command.args(["--snapshot-retain", SNAPSHOT_RETAIN]);
        // Every command logs in, which must not take the processors.
        command.args(["--bcrypt-cost", "4"]);

        if release == (Release::This { is_held: true }) {
            command.env("QUORATE_FEATURE_LEVEL_MAX", self.held_level.to_string());
        }
        self.processes
            .start(at, &mut command)
            .context("start a server")?;
        self.releases[at] = release;
        Ok(())
    }

    /// Each start has its own log file.
    fn log_path(&self, at: usize) -> PathBuf {
        let name = format!("s{}-{}.log", at + 1, self.starts[at]);
        self.folder.path().join(name)
    }

    /// Stops a server with SIGTERM, and waits for its end.
    pub(crate) async fn stop(&mut self, at: usize) -> anyhow::Result<()> {
        let child = self.processes.running[at]
            .as_mut()
            .context("the server runs")?;
        child.signal(Signal::TERM).context("stop a server")?;
        let begun = Instant::now();
        loop {
            if let Some(status) = child.try_wait().context("look at a server")? {
                self.processes.running[at] = None;
                if !status.success() {
                    bail!("server {} ended with {status}", at + 1);
                }
                return Ok(());
            }
            if begun.elapsed() > STOP_MAX {
                bail!("server {} does not stop within {STOP_MAX:?}", at + 1);
            }
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// The error message of a server that must fail to start.
    pub(crate) async fn says_last(&mut self, at: usize, wait: Duration) -> anyhow::Result<String> {
        let begun = Instant::now();
        let child = self.processes.running[at]
            .as_mut()
            .context("the server was started")?;
        while child.try_wait().context("look at a server")?.is_none() {
            if begun.elapsed() > wait {
                bail!("server {} runs, but should have refused to start", at + 1);
            }
            sleep(Duration::from_millis(10)).await;
        }
        self.processes.running[at] = None;
        let said = std::fs::read_to_string(self.log_path(at)).context("read a server's log")?;
        let error = said.lines().find(|line| line.starts_with("error: "));
        Ok(error.unwrap_or(&said).to_owned())
    }

    pub(crate) fn status(&self) -> anyhow::Result<serde_json::Value> {
        self.ask(&["status"])
    }

    /// The JSON output of a `quorate` command.
    pub(crate) fn ask(&self, words: &[&str]) -> anyhow::Result<serde_json::Value> {
        let mut command = self.client(Release::This { is_held: true });
        let output = output_of(command.args(["-o", "json"]).args(words))?;
        serde_json::from_str(&output).context("read what quorate answers")
    }

    /// Waits until a server has installed a snapshot since its start.
    pub(crate) async fn installed_a_snapshot(&self, at: usize) -> anyhow::Result<()> {
        until(&format!("s{} installs a snapshot", at + 1), async || {
            Ok(self.metric(at, "quorate_snapshots_installed_total").await? > 0)
        })
        .await
    }

    /// Waits until every server has found its state equal to the majority's, at `index` or later.
    pub(crate) async fn states_agree(&self, index: u64) -> anyhow::Result<()> {
        for at in 0..self.clients.len() {
            until(&format!("s{} compares its state", at + 1), async || {
                if self.metric(at, "quorate_state_differs").await? > 0 {
                    bail!("the servers' states differ");
                }
                Ok(self.metric(at, "quorate_state_agreed_index").await? >= index)
            })
            .await?;
        }
        Ok(())
    }

    pub(crate) async fn metric(&self, at: usize, name: &str) -> anyhow::Result<u64> {
        let address = &self.clients[at];
        let mut stream = tokio::net::TcpStream::connect(address).await?;
        let token = self
            .token
            .as_ref()
            .map(|it| format!("Authorization: {it}\r\n"));
        let token = token.unwrap_or_default();
        let request =
            format!("GET /metrics HTTP/1.1\r\nHost: {address}\r\n{token}Connection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        let value = answer
            .lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse().ok());
        value.with_context(|| format!("s{} has no metric {name}: {answer:.200}", at + 1))
    }

    /// Keeps the folder with data and logs.
    pub(crate) fn keep(&mut self) -> &Path {
        self.folder.disable_cleanup(true);
        self.folder.path()
    }
}

/// The output of a command that must succeed.
pub(super) fn output_of(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output().context("start quorate")?;
    if !output.status.success() {
        bail!(
            "{command:?} failed: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok(String::from_utf8(output.stdout)?)
}
