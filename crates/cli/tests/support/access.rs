//! Commands with passwords.

use std::io::Write;
use std::process::{Command, Stdio};

use crate::support::{Cluster, Said, run, said};

/// Runs a command with this on standard input.
pub(crate) fn fed(command: &mut Command, text: &str) -> Said {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    input.write_all(text.as_bytes()).unwrap();
    drop(input);
    said(&child.wait_with_output().unwrap())
}

/// Runs commands as users who have the password `pw`.
pub(crate) fn commands_by_users(cluster: &Cluster) -> impl Fn(&str, &[&str]) -> Said {
    |user, arguments| {
        let mut command = cluster.quorate(arguments);
        command.args(["--user", user]).env("QUORATE_PASSWORD", "pw");
        run(&mut command)
    }
}
