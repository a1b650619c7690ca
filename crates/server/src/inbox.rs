//! The step thread's queues, one for each class of input, so that calls and appends never delay
//! vital inputs.
//!
//! Bounds: vital inputs of this process (finished writes, ticks) are never refused. Messages of
//! peers need permits, for which their connections wait. Calls beyond their limit are refused at
//! once as overload.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use quorate_replica::{Input, Lane, PeerMessage, Refusal, Request, Response, Status};
use quorate_types::ReplicaId;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot};

use crate::lock;

/// Maximum number of waiting keep-alives, of reads, and of other calls.
const CALLS_MAX: usize = 16_384;
/// Maximum size of the waiting commands.
const CALLS_BYTES_MAX: usize = 64 * 1024 * 1024;
/// How much peers may have waiting in the vital class, in units of [`PERMIT_BYTES`].
const VITAL_PERMITS: usize = 16_384;
/// The same for appends and snapshots. These are large, so this bounds a follower's memory.
const LOG_PERMITS: usize = 4_096;
/// Bytes of a message that one permit covers.
const PERMIT_BYTES: usize = 4_096;

/// Receives the answer of one call. Called once, on the step thread, so it must not block.
pub(crate) type Responder = Box<dyn FnOnce(Response) + Send>;

/// A call without a number yet.
pub(crate) struct Call {
    pub(crate) request: Request,
    pub(crate) responder: Responder,
}

/// Approximate encoded size of a request.
pub(crate) fn size_bytes(request: &Request) -> usize {
    match request {
        Request::Propose(proposal) => {
            proposal.command.size_bytes() + proposal.principal.as_str().len() + 128
        }
        Request::KeepAlive { .. }
        | Request::Read
        | Request::TransferLeader { .. }
        | Request::SessionAge { .. } => 32,
        Request::ChangeMembers { .. } => 1_024,
    }
}

/// An input with the permits that it holds until it is taken.
pub(crate) struct Waiting {
    pub(crate) input: Input,
    _permits: Option<OwnedSemaphorePermit>,
}

/// The inputs of one round.
#[derive(Default)]
pub(crate) struct Round {
    pub(crate) vital: VecDeque<Waiting>,
    pub(crate) log: VecDeque<Waiting>,
    pub(crate) calls: Vec<Call>,
    pub(crate) status: Vec<oneshot::Sender<Status>>,
    pub(crate) closed: bool,
    /// Number of appends left in the queue.
    pub(crate) log_left: usize,
}

/// What new commands do while the step thread waits. Keep-alives and reads always wake it.
#[derive(Clone, Copy, Default)]
pub(crate) enum Commands {
    #[default]
    Wake,
    /// They are taken once something else has ended the wait.
    Gather,
}

#[derive(Default)]
struct Queues {
    vital: VecDeque<Waiting>,
    log: VecDeque<Waiting>,
    calls: Vec<Call>,
    keep_alives: usize,
    reads: usize,
    call_bytes: usize,
    status: Vec<oneshot::Sender<Status>>,
    closed: bool,
    /// The step thread waits, and nobody has woken it yet.
    is_asleep: bool,
    commands: Commands,
}

impl Queues {
    fn lets_sleep(&self) -> bool {
        let can_calls_wait = match self.commands {
            Commands::Wake => self.calls.is_empty(),
            Commands::Gather => self.keep_alives + self.reads == 0,
        };
        can_calls_wait
            && self.vital.is_empty()
            && self.log.is_empty()
            && self.status.is_empty()
            && !self.closed
    }
}

/// The queues on which the step thread waits.
///
/// # Invariants
/// - At most `CALLS_MAX` keep-alives wait, as many reads, and as many other calls.
pub(crate) struct Inbox {
    queues: Mutex<Queues>,
    arrived: Notify,
    vital_permits: Arc<Semaphore>,
    log_permits: Arc<Semaphore>,
}

impl Inbox {
    pub(crate) fn new() -> Self {
        Self {
            queues: Mutex::default(),
            arrived: Notify::new(),
            vital_permits: Arc::new(Semaphore::new(VITAL_PERMITS)),
            log_permits: Arc::new(Semaphore::new(LOG_PERMITS)),
        }
    }

    /// Wakes the step thread if it sleeps. Each wake-up is a system call.
    fn wake(&self, mut queues: MutexGuard<'_, Queues>) {
        let was_asleep = std::mem::take(&mut queues.is_asleep);
        drop(queues);
        if was_asleep {
            self.arrived.notify_one();
        }
    }

    /// Adds an input of this process, which is never refused.
    pub(crate) fn push(&self, input: Input) {
        let mut queues = lock(&self.queues);
        queues.vital.push_back(Waiting {
            input,
            _permits: None,
        });
        self.wake(queues);
    }

    /// Adds a peer's message. Waits while its class is full, so that nothing more is read from that
    /// connection.
    pub(crate) async fn push_peer(
        &self,
        from: ReplicaId,
        message: PeerMessage,
        frame_bytes: usize,
    ) {
        let lane = message.lane();
        let permits = match lane {
            Lane::Vital => &self.vital_permits,
            Lane::Log | Lane::Bulk => &self.log_permits,
        };
        let wanted = u32::try_from((frame_bytes / PERMIT_BYTES + 1).min(LOG_PERMITS))
            .expect("bounded above");
        let permit = Arc::clone(permits)
            .acquire_many_owned(wanted)
            .await
            .expect("the semaphore is never closed");
        let waiting = Waiting {
            input: Input::Peer { from, message },
            _permits: Some(permit),
        };
        let mut queues = lock(&self.queues);
        match lane {
            Lane::Vital => queues.vital.push_back(waiting),
            Lane::Log | Lane::Bulk => queues.log.push_back(waiting),
        }
        self.wake(queues);
    }

    /// Adds a client's call, or returns it if too many wait.
    pub(crate) fn push_call(&self, call: Call) -> Result<(), Call> {
        let mut queues = lock(&self.queues);
        let is_keep_alive = matches!(call.request, Request::KeepAlive { .. });
        let is_read = matches!(call.request, Request::Read);
        let others = queues.calls.len() - queues.keep_alives - queues.reads;
        let bytes = size_bytes(&call.request);
        let room = if is_keep_alive {
            queues.keep_alives < CALLS_MAX
        } else if is_read {
            queues.reads < CALLS_MAX
        } else {
            others < CALLS_MAX && queues.call_bytes + bytes <= CALLS_BYTES_MAX
        };
        if !room || queues.closed {
            return Err(call);
        }
        queues.keep_alives += usize::from(is_keep_alive);
        queues.reads += usize::from(is_read);
        queues.call_bytes += bytes;
        queues.calls.push(call);
        if !queues.lets_sleep() {
            self.wake(queues);
        }
        Ok(())
    }

    /// The replica's status. `None` if the step thread drops the question.
    pub(crate) async fn status(&self) -> Option<Status> {
        let (sender, receiver) = oneshot::channel();
        self.push_status(sender);
        receiver.await.ok()
    }

    fn push_status(&self, answer: oneshot::Sender<Status>) {
        let mut queues = lock(&self.queues);
        queues.status.push(answer);
        self.wake(queues);
    }

    /// Ends the step thread.
    pub(crate) fn close(&self) {
        let mut queues = lock(&self.queues);
        queues.closed = true;
        self.wake(queues);
    }

    /// Refuses all waiting calls and all later ones, because the step thread has ended. Callers
    /// then know that nothing was done, and ask another server.
    pub(crate) fn refuse_all(&self) {
        self.close();
        for call in self.take(0).calls {
            (call.responder)(Response::Refused(Refusal::NO_ROOM));
        }
    }

    /// Waits at most `timeout` for any input. If there is some already, lets other tasks of this
    /// thread run first.
    pub(crate) async fn arrived(&self, timeout: Duration, commands: Commands) {
        let may_sleep = {
            let mut queues = lock(&self.queues);
            queues.commands = commands;
            queues.is_asleep = queues.lets_sleep();
            queues.is_asleep
        };
        if may_sleep && !timeout.is_zero() {
            let _ = tokio::time::timeout(timeout, self.arrived.notified()).await; // either will do
        } else {
            tokio::task::yield_now().await;
        }
    }

    /// Takes all vital inputs, all calls, and up to `log_max` appends.
    pub(crate) fn take(&self, log_max: usize) -> Round {
        let mut queues = lock(&self.queues);
        queues.is_asleep = false;
        let count = queues.log.len().min(log_max);
        let log: VecDeque<Waiting> = queues.log.drain(..count).collect();
        (queues.keep_alives, queues.reads, queues.call_bytes) = (0, 0, 0);
        Round {
            vital: std::mem::take(&mut queues.vital),
            log,
            calls: std::mem::take(&mut queues.calls),
            status: std::mem::take(&mut queues.status),
            closed: queues.closed,
            log_left: queues.log.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn call(request: Request) -> Call {
        Call {
            request,
            responder: Box::new(|_| ()),
        }
    }

    #[test]
    fn a_full_queue_refuses_calls_and_still_takes_what_is_vital() {
        let inbox = Inbox::new();
        for _ in 0..CALLS_MAX {
            assert!(inbox.push_call(call(Request::Read)).is_ok());
        }
        assert!(inbox.push_call(call(Request::Read)).is_err());
        let session = quorate_types::SessionKey {
            id: quorate_types::SessionId(1),
            created: quorate_types::Revision(1),
        };
        assert!(
            inbox
                .push_call(call(Request::KeepAlive { session, seq: 1 }))
                .is_ok()
        );
        let other = Request::SessionAge { session };
        assert!(inbox.push_call(call(other)).is_ok());
        inbox.push(Input::Tick);
        let round = inbox.take(1);
        assert_eq!((round.vital.len(), round.calls.len()), (1, CALLS_MAX + 2));
        assert!(inbox.push_call(call(Request::Read)).is_ok());
    }

    #[test]
    fn what_waits_when_the_step_thread_ends_is_refused_and_so_is_what_comes_later() {
        let inbox = Inbox::new();
        let (sender, receiver) = std::sync::mpsc::channel();
        let responder = Box::new(move |response| sender.send(response).expect("it is waited for"));
        let request = Request::Read;
        assert!(inbox.push_call(Call { request, responder }).is_ok());
        inbox.refuse_all();
        assert_eq!(receiver.try_recv(), Ok(Response::Refused(Refusal::NO_ROOM)));
        assert!(inbox.push_call(call(Request::Read)).is_err());
    }

    #[tokio::test]
    async fn waiting_ends_at_the_timeout_or_with_an_input() {
        let inbox = Inbox::new();
        inbox
            .arrived(Duration::from_millis(5), Commands::Wake)
            .await;
        assert!(inbox.take(1).vital.is_empty());
        let push = async { inbox.push(Input::Tick) };
        tokio::join!(inbox.arrived(Duration::from_secs(60), Commands::Wake), push);
        assert_eq!(inbox.take(1).vital.len(), 1);
    }

    #[tokio::test]
    async fn gathered_commands_wait_for_a_read_or_the_timeout() {
        let inbox = Inbox::new();
        let command = || call(Request::TransferLeader { to: None });
        let mut waiting = Box::pin(inbox.arrived(Duration::from_secs(600), Commands::Gather));
        for _ in 0..2 {
            assert!(inbox.push_call(command()).is_ok());
            assert!((&mut waiting).now_or_never().is_none());
        }
        assert!(inbox.push_call(call(Request::Read)).is_ok());
        assert!(waiting.now_or_never().is_some());
        assert_eq!(inbox.take(1).calls.len(), 3);

        assert!(inbox.push_call(command()).is_ok());
        inbox
            .arrived(Duration::from_millis(1), Commands::Gather)
            .await;
        assert_eq!(inbox.take(1).calls.len(), 1);
    }
}
