//! Runs the health command.

use std::process::Stdio;

use quorate_client::{NodeHealth, NodeName};
use rustix::process::{Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::timeout;

use crate::config::HealthCommand;
use crate::output::{Tail, last_line};
use crate::process;

/// Kills a health command with all that it started.
struct ProcessGroup(u32);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // Fails if all of it has ended.
        let _ = kill_process_group(process::pid(self.0), Signal::KILL);
    }
}

pub(crate) async fn probe(health: &HealthCommand, node: &NodeName) -> NodeHealth {
    let mut command = tokio::process::Command::from(process::dying_with_us());
    command
        .args(["__exec", "--"])
        .args(&health.run)
        .env("QUORATE_NODE", node.as_str());
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = match command.process_group(0).spawn() {
        Ok(child) => child,
        Err(error) => return NodeHealth::Failing(format!("it cannot start: {error}")),
    };
    let group = ProcessGroup(child.id().expect("it was not awaited yet"));
    let (stdout, stderr) = (
        child.stdout.take().expect("piped"),
        child.stderr.take().expect("piped"),
    );
    let (mut out, mut err, mut status) = (Tail::default(), Tail::default(), None);
    let ended = async {
        status = child.wait().await.ok();
        drop(group);
    };
    let all = async { tokio::join!(read(stdout, &mut out), read(stderr, &mut err), ended) };
    // The status tells whether it ended in time.
    let _ = timeout(health.timeout(), all).await;
    let (out, err) = (out.text(), err.text());
    NodeHealth::Failing(
        match (status, last_line(&err).or_else(|| last_line(&out))) {
            (Some(status), _) if status.success() => return NodeHealth::Passing,
            (Some(_), Some(line)) => line.to_owned(),
            (Some(status), None) => status.to_string(),
            (None, _) => format!("no answer within {:?}", health.timeout()),
        },
    )
}

async fn read(mut from: impl AsyncRead + Unpin, tail: &mut Tail) {
    let mut chunk = [0; 4096];
    while let Ok(read @ 1..) = from.read(&mut chunk).await {
        tail.push(&chunk[..read]);
    }
}
