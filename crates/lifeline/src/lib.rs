//! Has the kernel kill a process group when this process ends, however it ends.
//!
//! A death signal reaches only a child, not the child's children. But Linux can signal a whole
//! group when something happens to a pipe, such as its other end being closed.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

/// Chooses the signal. `libc` lacks it on most targets (`asm-generic/fcntl.h`).
const F_SETSIG: libc::c_int = 10;

/// Kills a process group when it is dropped, or when this process dies.
///
/// The kernel remembers the group itself, not its number, so no later group is hit.
#[derive(Debug)]
pub struct Lifeline {
    _ends: [OwnedFd; 2],
}

impl Lifeline {
    /// Ties the process group with this id to the caller.
    ///
    /// # Errors
    /// Those of the system calls, such as for a group that does not exist.
    pub fn new(group: u32) -> io::Result<Self> {
        let group = i32::try_from(group).map_err(io::Error::other)?;
        let (reader, writer) = io::pipe()?;
        let ends = [OwnedFd::from(reader), OwnedFd::from(writer)];
        // Closing one end signals the owner of the other, and either may be closed first.
        for end in &ends {
            set(end, libc::F_SETOWN, -group)?;
            set(end, F_SETSIG, libc::SIGKILL)?;
            set(end, libc::F_SETFL, libc::O_ASYNC)?;
        }
        Ok(Self { _ends: ends })
    }
}

fn set(file: &OwnedFd, command: libc::c_int, value: libc::c_int) -> io::Result<()> {
    // SAFETY: the descriptor is open, and these commands take a plain number.
    match unsafe { libc::fcntl(file.as_raw_fd(), command, value) } {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Read};
    use std::os::unix::process::{CommandExt, ExitStatusExt};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_dropped_lifeline_kills_a_child_and_its_children() -> io::Result<()> {
        let mut shell = Command::new("sh")
            .args([
                "-c",
                "trap '' IO; (sleep 30; echo survived) & echo up; wait",
            ])
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()?;
        let lifeline = Lifeline::new(shell.id())?;
        let mut output = BufReader::new(shell.stdout.take().expect("it is piped"));
        let mut text = String::new();
        output.read_line(&mut text)?;
        drop(lifeline);
        output.read_to_string(&mut text)?;
        assert_eq!(text, "up\n");
        assert_eq!(shell.wait()?.signal(), Some(libc::SIGKILL));
        Ok(())
    }
}
