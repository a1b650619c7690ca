//! A handle on one tenure: whether this process may lead under it, and reports about it.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};

use quorate_types::{FencingToken, GroupName, Time};
use quorate_wire::api::{ApiErrorKind, Position, Report, TenureId};
use tokio::sync::oneshot;

use crate::clock;
use crate::error::{Error, ErrorKind};
use crate::session::Shared;

/// What `check` reads of one tenure.
#[derive(Debug)]
pub(crate) struct TenureCell {
    pub(crate) tenure: TenureId,
    pub(crate) token: AtomicU64,
    /// The last directive lets this session lead, and belief has not ended since. Never set again.
    pub(crate) leads: AtomicBool,
}

/// One tenure of one group, for a session that takes part in it. Cheap to clone.
///
/// It comes with the tenure's events, from the poll on. [`check`](Self::check) is true only while
/// this session leads and is confirmed.
#[derive(Clone)]
pub struct Leadership {
    cell: Arc<TenureCell>,
    shared: Arc<Shared>,
}

impl std::fmt::Debug for Leadership {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Leadership")
            .field("tenure", &self.cell.tenure)
            .field("leads", &self.check())
            .finish()
    }
}

impl Leadership {
    pub(crate) fn new(cell: Arc<TenureCell>, shared: Arc<Shared>) -> Self {
        Self { cell, shared }
    }

    /// Whether this process may act as the leader, at the instant when the clock is read. Takes no
    /// lock. False in a forked child.
    ///
    /// The process may pause right after that instant. So send the
    /// [`fencing_token`](Self::fencing_token) with each write, and let the resource check it (see
    /// [`Fence`](crate::Fence)).
    ///
    /// ```no_run
    /// # fn write(leadership: &quorate_client::Leadership) {
    /// if leadership.check() {
    ///     // act, sending leadership.fencing_token() along
    /// }
    /// # }
    /// ```
    #[must_use]
    pub fn check(&self) -> bool {
        // `leads` and `valid_until` are read before and after the clock, so that the answer is true
        // *at* that moment: a release or the session's end before it is not missed, and an
        // activation after it does not count.
        if !self.cell.leads.load(Ordering::SeqCst) {
            return false;
        }
        let until = self.shared.valid_until.load(Ordering::SeqCst);
        let now = clock::now();
        now.0 < until
            && self.cell.leads.load(Ordering::SeqCst)
            // 0 once the session is over.
            && self.shared.valid_until.load(Ordering::SeqCst) > 0
            && std::process::id() == self.shared.pid
    }

    /// The fencing token, if this process may act as the leader.
    ///
    /// # Errors
    /// `NotLeader`: stop acting.
    pub fn guard(&self) -> Result<FencingToken, Error> {
        if self.check() {
            Ok(self.fencing_token())
        } else {
            Err(Error::not_leader(&self.cell.tenure))
        }
    }

    /// Until when this process may act as the leader, on [`boot_time`](crate::boot_time), unless
    /// something ends it earlier. Each keep-alive extends it. `None` if this session does not lead.
    #[must_use]
    pub fn valid_until(&self) -> Option<Time> {
        let leads = self.cell.leads.load(Ordering::SeqCst) && std::process::id() == self.shared.pid;
        let until = self.shared.valid_until.load(Ordering::SeqCst);
        (leads && until > 0).then_some(Time(until))
    }

    /// The token to send with every guarded write, higher than in the group's earlier tenures.
    #[must_use]
    pub fn fencing_token(&self) -> FencingToken {
        FencingToken(self.cell.token.load(Ordering::SeqCst))
    }

    /// A signed proof that this node leads the group, to show to others. It names the fencing token,
    /// and ends with the lease as it is now, so ask for one when you need it.
    ///
    /// ```no_run
    /// # async fn show(leadership: &quorate_client::Leadership, client: &quorate_client::Client)
    /// # -> Result<(), Box<dyn std::error::Error>> {
    /// let proof = leadership.proof().await?;
    /// // Elsewhere:
    /// let keys = client.proof_keys().await?;
    /// let proven = keys.verify(&proof, std::time::SystemTime::now())?;
    /// println!("{} leads {} with token {}", proven.node, proven.group, proven.token);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// `NotLeader`: the tenure is over. `Retry`: no server answered in time.
    pub async fn proof(&self) -> Result<String, Error> {
        let token = Some(self.fencing_token());
        self.shared.client.prove(self.group(), token).await
    }

    /// The tenure.
    #[must_use]
    pub fn tenure(&self) -> &TenureId {
        &self.cell.tenure
    }

    /// Its group.
    #[must_use]
    pub fn group(&self) -> &GroupName {
        &self.cell.tenure.group
    }

    /// Answers a poll: older tokens are fenced out here, and the data has got to `position`.
    pub fn polled(&self, position: Position) -> Reported {
        self.report(Report::Polled { position })
    }

    /// Reports that the elected contender, or the chosen successor, has caught up to `position`.
    ///
    /// The leader of a freshest group also calls it with 0 when a contender joins before the first
    /// write, and once after that write. So a poll tells an empty node from a follower that has
    /// nothing to copy.
    pub fn ready(&self, position: Position) -> Reported {
        self.report(Report::Ready { position })
    }

    /// Reports that the elected contender cannot prepare. The next one is elected.
    pub fn failed(&self) -> Reported {
        self.report(Report::Failed)
    }

    /// Refuses a handover and keeps leading.
    pub fn decline(&self) -> Reported {
        self.report(Report::Declined)
    }

    /// Releases the group; the successor must reach `position`. [`check`](Self::check) is false for
    /// good as soon as this is called, whether or not the result is awaited, and even if the
    /// handover is called off meanwhile.
    pub fn release(&self, position: Option<Position>) -> Reported {
        self.shared.begin_release(&self.cell.tenure);
        self.report(Report::Released { position })
    }

    fn report(&self, report: Report) -> Reported {
        let released = matches!(report, Report::Released { .. });
        let decided = self.shared.report(self.cell.tenure.clone(), report);
        Reported {
            tenure: self.cell.tenure.clone(),
            released,
            decided,
        }
    }
}

/// A report on its way. It is sent, over reconnects, until it is decided or the session is over,
/// whether or not this is awaited.
///
/// # Errors
/// `NotLeader`: the tenure is not current any more. `SessionLost`: the session is over. For a
/// release neither is an error, since the tenure is over.
#[derive(Debug)]
#[must_use = "await it to know how it ended, or drop it explicitly"]
pub struct Reported {
    tenure: TenureId,
    released: bool,
    decided: oneshot::Receiver<Result<(), Error>>,
}

impl Future for Reported {
    type Output = Result<(), Error>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let decided = std::task::ready!(Pin::new(&mut self.decided).poll(context));
        let over = || {
            let TenureId { number, group, .. } = &self.tenure;
            let what =
                format!("report about tenure {number} of group {group:?}: the session is over");
            Error::new(ErrorKind::SessionLost, what)
        };
        let result = decided.unwrap_or_else(|_| Err(over()));
        Poll::Ready(match result {
            // A release succeeds if the tenure is over, even if its group is gone too.
            Err(error)
                if self.released
                    && (matches!(
                        error.api_kind(),
                        Some(ApiErrorKind::StaleTenure | ApiErrorKind::UnknownGroup)
                    ) || *error.kind() == ErrorKind::SessionLost) =>
            {
                Ok(())
            }
            result => result,
        })
    }
}
