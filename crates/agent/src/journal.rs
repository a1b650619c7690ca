//! The agent's directory: which commands have started and how they ended, their logs, and the lock
//! that lets one command run at a time.
//!
//! | File | Contains |
//! |---|---|
//! | `OPERATION-STEP.json`, `.log` | an [`Entry`] and the output; `-undo` follows for an undo |
//! | `since` | the lowest token for which a missing entry means that nothing started |
//! | `lock` | while a command runs: its session id and its token |

use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_client::{FencingToken, StepOrder};
use rustix::process::{Pid, Signal};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use crate::process;

/// How many steps are kept.
const ENTRIES_MAX: usize = 100;
/// How often to look for processes that survived the last SIGKILL.
const KILL_ROUNDS: usize = 10;
/// `flock` cannot be awaited.
const LOCK_INTERVAL: Duration = Duration::from_millis(20);

/// What became of a step's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fate {
    /// It started, and may or may not have taken effect.
    Unknown,
    Succeeded,
    Failed,
}

/// The last attempt at a step.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) token: FencingToken,
    pub(crate) fate: Fate,
}

impl Entry {
    pub(crate) fn write(&self, path: &Path) -> io::Result<()> {
        write_durably(path, &serde_json::to_vec(self)?)
    }

    fn read(path: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&fs::read(path)?)?)
    }
}

pub(crate) fn write_durably(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut file = File::create(&temporary)?;
    file.write_all(bytes)?;
    quorate_wire::rename_durably(&file, &temporary, path)
}

/// Creates a directory and its missing parents, for this user only.
pub(crate) fn create_private_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// The directory of one node in one cluster.
#[derive(Clone, Debug)]
pub(crate) struct Journal {
    directory: PathBuf,
}

impl Journal {
    pub(crate) fn open(directory: PathBuf) -> io::Result<Self> {
        let journal = Self { directory };
        journal.lock_file()?;
        Ok(journal)
    }

    /// Notes the revision of an offer. A new journal knows of no order before it. A journal with
    /// later tokens is of a cluster that was started anew, and its numbers mean other steps.
    pub(crate) fn begin_at(&self, token: FencingToken) -> io::Result<()> {
        let entries = self.entries()?;
        let newest = entries.last().map(|(token, _)| *token);
        if newest <= Some(token) && self.since().is_some_and(|it| it <= token) {
            return Ok(());
        }
        self.set_since(token)?;
        if newest > Some(token) {
            entries.iter().for_each(|(_, path)| remove_step(path));
        }
        Ok(())
    }

    fn since(&self) -> Option<FencingToken> {
        let text = fs::read_to_string(self.directory.join("since")).ok()?;
        text.parse().ok().map(FencingToken)
    }

    fn set_since(&self, token: FencingToken) -> io::Result<()> {
        write_durably(
            &self.directory.join("since"),
            token.0.to_string().as_bytes(),
        )
    }

    /// The path of a step's entry. Its log has the extension `log`.
    pub(crate) fn path_of(&self, order: &StepOrder) -> PathBuf {
        let undo = if order.undoes { "-undo" } else { "" };
        (self.directory).join(format!("{}-{}{undo}.json", order.operation, order.step))
    }

    /// What became of the orders since `first`. `None` if it is certain that none started.
    pub(crate) fn fate_of(&self, order: &StepOrder, first: FencingToken) -> Option<Fate> {
        if first == order.token || !order.is_repeated {
            return None;
        }
        let mut undo = order.clone();
        undo.undoes = true;
        let undone_at = Entry::read(&self.path_of(&undo)).ok().map(|it| it.token);
        match Entry::read(&self.path_of(order)) {
            // The step was undone later. Servers restored from an older snapshot order it again.
            Ok(entry) if entry.token >= first && undone_at > Some(entry.token) => {
                Some(Fate::Unknown)
            }
            Ok(entry) if entry.token >= first => Some(entry.fate),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Some(Fate::Unknown),
            _ => self
                .since()
                .is_none_or(|since| since > first)
                .then_some(Fate::Unknown),
        }
    }

    /// The tokens and paths of all entries, the oldest first.
    fn entries(&self) -> io::Result<Vec<(FencingToken, PathBuf)>> {
        let paths = fs::read_dir(&self.directory)?.flatten().map(|it| it.path());
        let paths = paths.filter(|path| path.extension().is_some_and(|it| it == "json"));
        let mut entries: Vec<_> = paths
            .filter_map(|it| Some((Entry::read(&it).ok()?.token, it)))
            .collect();
        entries.sort();
        Ok(entries)
    }

    /// Deletes the oldest steps.
    pub(crate) fn prune(&self) -> io::Result<()> {
        let mut entries = self.entries()?;
        entries.truncate(entries.len().saturating_sub(ENTRIES_MAX));
        if let Some((newest, _)) = entries.last() {
            self.set_since(FencingToken(newest.0 + 1).max(self.since().unwrap_or_default()))?;
        }
        entries.iter().for_each(|(_, path)| remove_step(path));
        Ok(())
    }

    fn lock_file(&self) -> io::Result<File> {
        // Somebody may have deleted it while the agent runs.
        create_private_dir(&self.directory)?;
        let mut options = OpenOptions::new();
        options.create(true).truncate(false).write(true);
        options.open(self.directory.join("lock"))
    }

    /// Takes the lock, unless a command still runs. Kills what a lost supervisor has left.
    pub(crate) fn try_lock(&self) -> io::Result<Option<File>> {
        let lock = self.lock_file()?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => return Ok(None),
            locked => locked?,
        }
        if let Some((left, token)) = self.leftovers()? {
            // The session id may have been used again, but not with this token.
            let variable = format!("QUORATE_TOKEN={token}");
            if left.iter().any(|it| process::has_variable(*it, &variable))
                && process::signal_all(&left, Signal::KILL)
            {
                return Ok(None);
            }
            lock.set_len(0)?;
        }
        Ok(Some(lock))
    }

    /// Whether a command still holds the lock. Kills what a lost supervisor has left.
    pub(crate) fn is_in_use(&self) -> io::Result<bool> {
        match self.try_lock()? {
            // A child between fork and exec shares this file, so closing would not unlock it.
            Some(lock) => lock.unlock().map(|()| false),
            None => Ok(true),
        }
    }

    /// The processes in the session that the lock names, and its command's token.
    fn leftovers(&self) -> io::Result<Option<(Vec<Pid>, String)>> {
        let owner = fs::read_to_string(self.directory.join("lock"))?;
        Ok(owner.split_once(' ').and_then(|(session, token)| {
            let left = process::session_members(session.parse().ok()?);
            Some((left, token.to_owned()))
        }))
    }

    /// Kills all processes in the command's Unix session, without looking for its token. Call it
    /// only right after its supervisor died: later, another program may have that session id.
    pub(crate) fn kill_leftovers(&self) {
        // A process may fork just before its signal arrives.
        for _ in 0..KILL_ROUNDS {
            let left = self.leftovers().ok().flatten();
            if !left.is_some_and(|(left, _)| process::signal_all(&left, Signal::KILL)) {
                return;
            }
        }
    }

    /// Waits until no command runs. The caller sets the deadline.
    pub(crate) async fn lock(&self) -> io::Result<File> {
        loop {
            if let Some(lock) = self.try_lock()? {
                return Ok(lock);
            }
            sleep(LOCK_INTERVAL).await;
        }
    }
}

fn remove_step(entry: &Path) {
    for extension in ["log.1", "log", "json"] {
        // Most steps have only one log.
        let _ = fs::remove_file(entry.with_extension(extension));
    }
}

/// Names the command that runs under the lock, for [`Journal::try_lock`].
pub(crate) fn note_owner(lock: &File, session: u32, token: FencingToken) -> io::Result<()> {
    lock.write_all_at(format!("{session} {}", token.0).as_bytes(), 0)
}

#[cfg(test)]
mod tests {
    use quorate_client::OperationNumber;

    use super::*;

    fn order(step: u32) -> StepOrder {
        StepOrder {
            operation: OperationNumber(1),
            step,
            attempt: 2,
            token: FencingToken(999),
            run: "work".into(),
            arguments: Vec::new(),
            undoes: false,
            is_repeated: true,
        }
    }

    #[test]
    fn a_missing_entry_proves_nothing_about_orders_before_the_journal_or_its_pruned_part() {
        let directory = tempfile::tempdir().unwrap();
        let journal = Journal::open(directory.path().join("n1")).unwrap();
        journal.begin_at(FencingToken(10)).unwrap();
        journal.begin_at(FencingToken(900)).unwrap();
        let fate = |step, first| journal.fate_of(&order(step), FencingToken(first));
        assert_eq!((fate(0, 9), fate(0, 10)), (Some(Fate::Unknown), None));
        for step in 0..=ENTRIES_MAX as u32 {
            let token = FencingToken(20 + u64::from(step));
            let entry = Entry {
                token,
                fate: Fate::Succeeded,
            };
            entry.write(&journal.path_of(&order(step))).unwrap();
        }
        journal.prune().unwrap();
        assert_eq!(fate(0, 20), Some(Fate::Unknown));
        assert_eq!((fate(1, 21), fate(1, 22)), (Some(Fate::Succeeded), None));
        fs::write(journal.path_of(&order(1)), "{").unwrap();
        assert_eq!(fate(1, 21), Some(Fate::Unknown));
        let entry = Entry {
            token: FencingToken(500),
            fate: Fate::Succeeded,
        };
        let undo = StepOrder {
            undoes: true,
            ..order(3)
        };
        entry.write(&journal.path_of(&undo)).unwrap();
        assert_eq!(fate(3, 23), Some(Fate::Unknown));
        // The servers have started from empty disks.
        journal.begin_at(FencingToken(5)).unwrap();
        assert_eq!(fate(2, 6), None);
    }
}
