//! A real etcd to compare with, if one is installed.

use std::process::{Command, Stdio};

use quorate_kit::{Layout, Servers};

use crate::support::{Said, eventually, quorate, reserve_processes, run};

/// A running etcd with one member.
pub(crate) struct Etcd {
    _servers: Servers,
    _directory: tempfile::TempDir,
    pub(crate) endpoint: String,
}

impl Etcd {
    /// Starts etcd; `None` if it is not installed, which is an error in continuous integration.
    pub(crate) fn start() -> Option<Self> {
        let is_there = Command::new("etcd")
            .arg("--version")
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
            .is_ok();
        if !is_there {
            assert!(std::env::var_os("CI").is_none(), "etcd is not installed");
            eprintln!("skipped: no etcd is installed");
            return None;
        }
        reserve_processes(2);
        let directory = tempfile::tempdir().unwrap();
        let mut servers = Servers::new(Layout::on_loopback(directory.path(), 1).unwrap());
        let mut command = Command::new("etcd");
        servers.layout.add_etcd_arguments(0, &mut command);
        // Clusters of the same name, addresses and token would have the same id.
        command.arg("--initial-cluster-token").arg(directory.path());
        servers.start(0, &mut command).expect("etcd starts");
        let etcd = Self {
            endpoint: servers.layout.endpoints().remove(0),
            _servers: servers,
            _directory: directory,
        };
        eventually("etcd answers", || {
            let said = etcd.run(&["kv", "get", "", "--prefix", "--timeout", "1s"]);
            (said.code == 0).then_some(())
        });
        Some(etcd)
    }

    /// Runs a command against it.
    pub(crate) fn quorate(&self, arguments: &[&str]) -> Command {
        let mut command = quorate();
        command
            .args(["--endpoints", &self.endpoint])
            .args(arguments);
        command
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> Said {
        run(&mut self.quorate(arguments))
    }
}
