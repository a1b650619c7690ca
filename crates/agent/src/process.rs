//! Child processes that must not outlive this one.
//!
//! No `unsafe` code runs between fork and exec. Instead, the child first asks for its own death
//! signal, then checks that its parent is still the process that started it.

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus};
use std::{fs, io};

use nix::sys::signal::SigSet;
use rustix::process::{Pid, Signal};

/// The place of the number of threads in `/proc/PID/stat`, counted from the state.
const THREADS_FIELD: usize = 17;

/// Why a process could not be started or supervised.
#[derive(Debug, thiserror::Error)]
pub enum ProcessError {
    /// A system call failed.
    #[error("{action}")]
    System {
        /// What was tried.
        action: String,
        /// The system's error.
        source: io::Error,
    },
    /// The process to die with is not the parent, or has died already.
    #[error("--die-with {expected}: the parent of this process is {found}")]
    WrongParent {
        /// The given process id.
        expected: u32,
        /// The parent's process id.
        found: u32,
    },
    /// The command is empty.
    #[error("no command to run")]
    NoCommand,
}

/// Holds this program's login at the servers, which the commands that it runs do not inherit.
pub const PASSWORD_VARIABLE: &str = "QUORATE_PASSWORD";

/// Adds what was tried to the error of a system call.
pub(crate) trait Context<T> {
    fn context(self, action: &str) -> Result<T, ProcessError>;
}

impl<T, E: Into<io::Error>> Context<T> for Result<T, E> {
    fn context(self, action: &str) -> Result<T, ProcessError> {
        self.map_err(|error| ProcessError::System {
            action: action.to_owned(),
            source: error.into(),
        })
    }
}

/// Runs this program, even if an upgrade has replaced or removed its file.
pub(crate) fn this_program() -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("quorate");
    command
}

/// Runs this program so that it dies with this process, even if this one is killed with -9 or the
/// child is stopped.
///
/// The kernel ties the death signal to the *thread* that starts the child, so start it from the
/// main thread.
pub fn dying_with_us() -> Command {
    let mut command = this_program();
    command
        .arg("--die-with")
        .arg(std::process::id().to_string());
    command
}

/// Makes this process die with `parent`. Must be called first.
pub fn die_with(parent: u32) -> Result<(), ProcessError> {
    rustix::process::set_parent_process_death_signal(Some(Signal::KILL))
        .context("ask to die with the parent")?;
    // If the parent died before the call above, no signal will come.
    let found =
        rustix::process::getppid().map_or(0, |pid| pid.as_raw_nonzero().get().unsigned_abs());
    if found != parent {
        return Err(ProcessError::WrongParent {
            expected: parent,
            found,
        });
    }
    Ok(())
}

fn stop_signals() -> SigSet {
    use nix::sys::signal::Signal::{SIGHUP, SIGINT, SIGTERM};
    SigSet::from_iter([SIGHUP, SIGINT, SIGTERM])
}

/// Ignores requests to stop, which a service manager sends to all processes of a unit. Call it
/// before threads exist. A child gets them again in [`become_command`].
pub(crate) fn block_stop_signals() -> Result<(), ProcessError> {
    stop_signals().thread_block().context("block signals")
}

/// Replaces this process with `command`. The process id stays, and with it the death signal.
/// With `detaches`, it first begins a session of its own.
pub fn become_command(command: &[String], detaches: bool) -> ProcessError {
    if detaches && let Err(error) = rustix::process::setsid().context("begin a session") {
        return error;
    }
    if let Err(error) = stop_signals().thread_unblock().context("unblock signals") {
        return error;
    }
    let [program, arguments @ ..] = command else {
        return ProcessError::NoCommand;
    };
    let mut command = Command::new(program);
    let source = command.args(arguments).env_remove(PASSWORD_VARIABLE).exec();
    ProcessError::System {
        action: format!("run `{program}`"),
        source,
    }
}

/// Converts the process id of a child.
pub fn pid(id: u32) -> Pid {
    let raw = i32::try_from(id).expect("process ids of Linux fit");
    Pid::from_raw(raw).expect("a child's process id is not zero")
}

/// The exit code that a shell would report.
pub(crate) fn shell_code(status: ExitStatus) -> u8 {
    use std::os::unix::process::ExitStatusExt;
    let code = status
        .code()
        .unwrap_or_else(|| 128 + status.signal().unwrap_or(0));
    u8::try_from(code & 0xff).expect("masked to eight bits")
}

/// The processes whose fields in `/proc/PID/stat` pass a test. They begin with the state, the
/// parent, the group and the session.
fn processes(is_wanted: impl Fn(&[&str]) -> bool) -> Vec<Pid> {
    let wanted = |entry: fs::DirEntry| {
        let id = entry.file_name().to_str()?.parse().ok()?;
        let stat = fs::read(entry.path().join("stat")).ok()?;
        // The kernel cuts a name after 15 bytes, even within a character.
        let stat = String::from_utf8_lossy(&stat);
        // `pid (name) state ppid ...`: the name may contain anything, so search for the last
        // parenthesis.
        let fields: Vec<_> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        (fields.len() > THREADS_FIELD && is_wanted(&fields)).then(|| pid(id))
    };
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(wanted).collect()
}

fn children() -> Vec<Pid> {
    let own = std::process::id().to_string();
    processes(|fields| fields[1] == own)
}

/// The live processes of the session that `leader` began. Unlike a process group, it includes what
/// `timeout` or a shell with job control starts. A daemon leaves it by `setsid`.
pub(crate) fn session_members(leader: u32) -> Vec<Pid> {
    let leader = leader.to_string();
    // A process whose main thread has ended looks like a zombie.
    processes(|fields| (fields[0] != "Z" || fields[THREADS_FIELD] != "1") && fields[3] == leader)
}

pub(crate) fn has_variable(process: Pid, variable: &str) -> bool {
    let all = fs::read(format!("/proc/{}/environ", process.as_raw_nonzero()));
    all.is_ok_and(|all| {
        all.split(|byte| *byte == 0)
            .any(|it| it == variable.as_bytes())
    })
}

/// Signals processes, and says whether any was reached.
pub(crate) fn signal_all(processes: &[Pid], signal: Signal) -> bool {
    let reached = processes
        .iter()
        .filter(|it| rustix::process::kill_process(**it, signal).is_ok());
    reached.count() > 0
}

/// Kills all processes that have a variable, given as `NAME=value`, and waits until they are gone.
pub(crate) fn kill_all_with(variable: &str) {
    // The limit is for fork bombs, and for processes that hang in the kernel.
    for _ in 0..1_000 {
        let mut left = processes(|_| true);
        left.retain(|process| has_variable(*process, variable));
        if !signal_all(&left, Signal::KILL) {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
}

/// Kills and reaps all descendants. This process must be their sub-reaper: it then inherits
/// orphaned grandchildren, even if they left the process group.
pub(crate) fn kill_descendants() {
    // Each round reaps at least one process. The limit is for fork bombs.
    for _ in 0..1_000 {
        let left = children();
        if left.is_empty() {
            return;
        }
        signal_all(&left, Signal::KILL);
        for child in left {
            let _ = rustix::process::waitpid(Some(child), rustix::process::WaitOptions::empty());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_found_although_its_name_is_cut_within_a_character() {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("ääääääää");
        std::os::unix::fs::symlink("/bin/cat", &program).unwrap();
        let mut command = Command::new(program);
        let mut child = command.stdin(std::process::Stdio::piped()).spawn().unwrap();
        let is_found = children().contains(&pid(child.id()));
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(is_found);
    }
}
