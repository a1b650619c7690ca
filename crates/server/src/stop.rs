//! Why a server stops, and how its threads and tasks learn of it.

use std::sync::Arc;

use quorate_storage::StorageError;
use tokio::sync::watch;

use crate::entry_label::EntryLabel;

/// Why a running server stopped. All reasons except `Asked` end the process with a failure.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StopReason {
    /// [`RunningServer::shutdown`](crate::RunningServer::shutdown) was called.
    #[error("the server was asked to stop")]
    Asked,
    /// The disk failed, is full, or has unexpected content. Acknowledged data is safe; start again
    /// once the cause is gone.
    #[error("the data directory failed")]
    Storage(#[source] Arc<StorageError>),
    /// The protocol requires that this member stops.
    #[error("this member must not go on")]
    Replica(#[source] quorate_consensus::FatalError),
    /// A thread panicked: a bug in Quorate. Please report it with the log.
    #[error("the {thread} thread panicked: the message before this one says where")]
    Panicked {
        /// Which thread.
        thread: &'static str,
    },
    /// Applying a log entry panicked: a bug in Quorate, which may stop every server at each start.
    #[error("applying {0} panicked")]
    ApplyPanicked(EntryLabel),
    /// A received snapshot is stored, and the next start loads it. `quorate server` restarts itself.
    #[error("a received snapshot does not fit into memory beside the old state")]
    Reload,
}

impl StopReason {
    /// What the operator can do about it, in one line.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Storage(error) => error.hint(),
            Self::Replica(quorate_consensus::FatalError::RolledBack { .. }) => Some(
                "this disk was restored or rolled back: remove the member and add a new one with an empty data directory",
            ),
            Self::Replica(quorate_consensus::FatalError::CommittedConflict { .. }) => Some(
                "stop all members, keep their data directories, and compare them before any of them is started",
            ),
            Self::Replica(quorate_consensus::FatalError::Removed { .. }) => Some(
                "its id is never used again: to bring this machine back, add a new member (`quorate member add`) and start it with an empty data directory and --join",
            ),
            Self::Replica(
                quorate_consensus::FatalError::StateDiffers { .. }
                | quorate_consensus::FatalError::NoMajorityState { .. },
            ) => Some(quorate_storage::STATE_DIFFERS),
            Self::ApplyPanicked(_) => Some(
                "keep the data directory and report this bug; if most servers stop at this entry, start a fixed release, or drop the entry with `quorate recover --stop-before INDEX`: see docs/guides/apply-panic.md",
            ),
            Self::Reload => Some("a restart loads the snapshot alone"),
            Self::Asked | Self::Panicked { .. } => None,
        }
    }

    /// Whether the server stopped because it was asked to.
    #[must_use]
    pub fn is_asked(&self) -> bool {
        matches!(self, Self::Asked)
    }
}

/// Holds the reason to stop; only the first one counts.
#[derive(Clone, Debug)]
pub(crate) struct Stop {
    reason: watch::Sender<Option<StopReason>>,
}

impl Stop {
    pub(crate) fn new() -> Self {
        Self {
            reason: watch::Sender::new(None),
        }
    }

    pub(crate) fn leave(&self, reason: StopReason) {
        self.reason.send_if_modified(|kept| {
            if kept.is_some() {
                return false;
            }
            if reason.is_asked() {
                tracing::info!("stopping on request");
            } else {
                tracing::error!(reason = %ErrorChain(&reason), hint = reason.hint(), "stopping");
            }
            *kept = Some(reason);
            true
        });
    }

    pub(crate) fn reason(&self) -> Option<StopReason> {
        self.reason.borrow().clone()
    }

    pub(crate) async fn wait(&self) -> StopReason {
        let mut receiver = self.reason.subscribe();
        let found = receiver
            .wait_for(Option::is_some)
            .await
            .expect("self holds the sender");
        found.clone().expect("waited for some")
    }

    pub(crate) fn guard(&self, thread: &'static str) -> PanicGuard {
        PanicGuard {
            stop: self.clone(),
            thread,
        }
    }
}

/// Stops the server if its thread panics.
pub(crate) struct PanicGuard {
    stop: Stop,
    thread: &'static str,
}

impl Drop for PanicGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.stop.leave(StopReason::Panicked {
                thread: self.thread,
            });
        }
    }
}

/// Shows an error with its causes in one line.
pub(crate) struct ErrorChain<'a>(pub(crate) &'a dyn std::error::Error);

impl std::fmt::Display for ErrorChain<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.0)?;
        let mut source = self.0.source();
        while let Some(error) = source {
            write!(f, ": {error}")?;
            source = error.source();
        }
        Ok(())
    }
}
