//! Exit codes, and the failure that carries one with a hint.

use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

/// Ends the process after `delay`, even if its last lines still wait for a stalled reader.
pub fn force_after(delay: Duration, code: Code) {
    std::thread::spawn(move || {
        std::thread::sleep(delay);
        std::process::exit(code as i32);
    });
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    /// A failure without a code of its own.
    Failed = 1,
    /// The command line or a file it names is wrong. Nothing was done.
    Usage = 2,
    /// Something that the command names does not exist. Nothing was done.
    NotFound = 3,
    /// It exists already, was changed, or a condition does not hold. Nothing was done.
    Conflict = 4,
    /// No server could handle the request. Nothing was done: try again.
    Unavailable = 5,
    /// It may have been done: check before trying again.
    Unknown = 6,
    /// The leadership or lock under which COMMAND ran was lost.
    Lost = 7,
}

/// The end of `quorate --help`.
pub const HELP: &str = "\
Exit codes:
  0  done
  1  failed
  2  wrong usage or configuration; nothing was done
  3  not found; nothing was done
  4  conflict: exists already, was changed, or a condition does not hold; nothing was done
  5  unavailable: no server could handle the request; nothing was done, try again
  6  unknown: it may have been done; check before trying again
  7  lost the leadership (`contend --once`) or the lock (`lock`)
Otherwise `contend` and `lock` exit with the code of COMMAND, or 128 + the signal that killed it.";

/// A failure with its exit code, and a hint on what to do about it.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    code: Code,
    message: String,
    hint: Option<String>,
}

impl Failure {
    pub fn new(code: Code, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            hint: None,
        }
    }

    pub fn usage(message: impl Into<String>) -> Self {
        Self::new(Code::Usage, message)
    }

    pub fn unreadable(path: &Path, why: impl Display) -> Self {
        Self::usage(format!("read `{}`: {why}", path.display()))
    }

    pub fn unwritable(path: &Path, why: impl Display) -> Self {
        Self::usage(format!("write `{}`: {why}", path.display()))
    }

    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    pub fn code(&self) -> Code {
        self.code
    }

    pub fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }
}
