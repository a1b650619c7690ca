//! Runs short commands: the health command, and those of the driver `exec`.

use std::process::Stdio;
use std::time::Duration;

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
    let variables = [("QUORATE_NODE", node.to_string())];
    let result = run_command(&health.run, &variables, health.timeout()).await;
    result.map_or_else(NodeHealth::Failing, |_| NodeHealth::Passing)
}

/// Returns the end of the command's output, or why it failed. All that it started ends with it.
pub(crate) async fn run_command(
    words: &[String],
    variables: &[(&str, String)],
    limit: Duration,
) -> Result<String, String> {
    let mut command = tokio::process::Command::from(process::dying_with_us());
    command
        .args(["__exec", "--"])
        .args(words)
        .envs(variables.iter().cloned());
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = match command.process_group(0).spawn() {
        Ok(child) => child,
        Err(error) => return Err(format!("it cannot start: {error}")),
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
    let _ = timeout(limit, all).await;
    let (out, err) = (out.text(), err.text());
    match (status, last_line(&err).or_else(|| last_line(&out))) {
        (Some(status), _) if status.success() => Ok(out),
        (Some(_), Some(line)) => Err(line.to_owned()),
        (Some(status), None) => Err(status.to_string()),
        (None, _) => Err(format!("no answer within {limit:?}")),
    }
}

async fn read(mut from: impl AsyncRead + Unpin, tail: &mut Tail) {
    let mut chunk = [0; 4096];
    while let Ok(read @ 1..) = from.read(&mut chunk).await {
        tail.push(&chunk[..read]);
    }
}
