//! Child processes that end with their owner.

use std::fs::File;
use std::io;
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// A child process. Dropping it kills it as `kill -9` does, and waits for its end.
#[derive(Debug)]
pub struct Process(Child);

impl Process {
    /// Starts a command.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        command.spawn().map(Self)
    }

    /// Starts a command without input, and appends its standard error to a file.
    pub fn spawn_logged(command: &mut Command, log: &Path) -> io::Result<Self> {
        let log = File::options().append(true).create(true).open(log)?;
        let command = command.stdin(Stdio::null()).stdout(Stdio::null());
        Self::spawn(command.stderr(log))
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(&self.0), signal)?)
    }
}

impl Deref for Process {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        drop((self.0.kill(), self.0.wait()));
    }
}

/// Runs the `quorate` at `path` without our `QUORATE_` variables. The kernel kills it when the
/// thread that started it ends, even if this process is killed.
pub fn quorate_at(path: impl AsRef<Path>) -> Command {
    let mut command = Command::new(path.as_ref());
    remove_variables(&mut command, "QUORATE_");
    command.args(["--die-with", &std::process::id().to_string()]);
    command.stdin(Stdio::null());
    command
}

/// Hides our environment variables that begin with `prefix` from a command.
pub fn remove_variables(command: &mut Command, prefix: &str) {
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with(prefix)) {
        command.env_remove(name);
    }
}
