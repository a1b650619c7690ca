//! Starts the servers to compare.

use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Context;
use quorate_kit::{Ensemble, quorate_at};
use quorate_zookeeper::Client;
use quorate_zookeeper::wire::{Hello, Request};
use tempfile::TempDir;

/// Maximum time until a new server opens sessions.
const READY: Duration = Duration::from_secs(120);

const JAVA_OPTIONS: [&str; 7] = [
    "-Xmx256m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    // ZooKeeper reads passwords in the default encoding.
    "-Dfile.encoding=UTF-8",
    "-Dzookeeper.forceSync=no",
    "-Dzookeeper.extendedTypesEnabled=true",
    // As with a TLS port.
    "-Dzookeeper.authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider",
];

#[derive(Clone, Copy, Debug)]
pub(super) enum Program<'a> {
    ZooKeeper {
        class_path: &'a str,
        /// Whether it deletes containers and TTL nodes that are due at once, or never.
        reaps: bool,
    },
    /// Our program, and the number of servers.
    Quorate(&'a Path, usize),
}

/// Servers that run until this value is dropped.
#[derive(Debug)]
pub(super) struct Servers {
    pub(super) name: &'static str,
    pub(super) ensemble: Ensemble,
    _directory: TempDir,
}

impl Servers {
    /// Starts the servers, which need a moment before they answer.
    pub(super) fn start(program: Program<'_>) -> anyhow::Result<Self> {
        let directory = crate::programs::scratch("zookeeper-diff-")?;
        let (name, count) = match program {
            Program::ZooKeeper { .. } => ("zookeeper", 1),
            Program::Quorate(_, count) => ("quorate", count),
        };
        let mut ensemble = Ensemble::new(directory.path(), count)?;
        for at in 0..count {
            match program {
                Program::ZooKeeper { class_path, reaps } => {
                    let every_ms = if reaps { 100 } else { i32::MAX };
                    let mut java = Command::new("java");
                    java.args(JAVA_OPTIONS);
                    java.arg(format!("-Dznode.container.checkIntervalMs={every_ms}"));
                    let started = ensemble.start_zookeeper(at, &mut java, class_path);
                    started.context("start java")?;
                }
                Program::Quorate(path, _) => {
                    let started = ensemble.start_quorate(at, &mut quorate_at(path));
                    started.with_context(|| format!("start {}", path.display()))?;
                }
            }
        }
        Ok(Self {
            name,
            ensemble,
            _directory: directory,
        })
    }

    /// Waits until every server opens sessions.
    pub(super) fn ready(&mut self) -> anyhow::Result<()> {
        let begin = Instant::now();
        for address in self.ensemble.addresses() {
            while let Err(error) = open_and_close(&address) {
                if let Some(words) = self.ensemble.last_words() {
                    anyhow::bail!("{}: {words}", self.name);
                }
                if begin.elapsed() > READY {
                    return Err(error.context(format!("wait for {} at {address}", self.name)));
                }
                std::thread::sleep(Duration::from_millis(100));
            }
        }
        Ok(())
    }
}

fn open_and_close(address: &str) -> anyhow::Result<()> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    let _closed = Client::connect(stream, &Hello::new(10_000))?.call(&Request::Close)?;
    Ok(())
}
