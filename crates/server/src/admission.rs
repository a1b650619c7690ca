//! Admission: which requests may begin, so that a flood delays only its own callers
//! (docs/operating/overload.md).
//!
//! Each [`Class`] has a capacity of its own, and a fair queue in front of it. Vital work does not
//! pass here: elections, keep-alives, expiry, and all on a session's stream. It stays fast because
//! little else is under way. Requests wait instead of being refused at once, since a refused client
//! sends again, which costs more than the wait.

mod queue;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use metrics::{Gauge, Histogram};
use quorate_coord::{Command, OperationCommand, ShardCommand, State};
use quorate_replica::Refusal;
use quorate_types::Principal;
use tokio::sync::oneshot;

use self::queue::{Cost, FairQueue, Flow, Ticket};
use crate::metrics::Metrics;
use crate::peer::Peers;

/// The longest wait. A call waits at most half of its deadline, so that it can still finish.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// A wait of this length counts as overload, until none was as long for [`CALM_TIME`].
const WAIT_LONG: Duration = Duration::from_millis(200);
const CALM_TIME: Duration = Duration::from_secs(5);
/// Memory for the waiting requests of one class.
const WAITING_BYTES_MAX: u64 = 256 << 20;
/// What a waiting request takes beside its content.
const REQUEST_BYTES: u64 = 4 << 10;
/// The bytes that each class of writes may have in the log unapplied, for each [`ROUND_TRIP`].
const WINDOW_BYTES: u64 = 512 << 10;
const ROUND_TRIP: Duration = Duration::from_millis(2);
const ROUND_TRIPS_MAX: u64 = 32;
/// A small write costs as much as this many bytes.
const WRITE_BYTES_MIN: u64 = 1 << 10;
/// A write of this size is bulk, and so is one that visits this many keys or groups.
const BULK_BYTES: u64 = 16 << 10;
const BULK_EFFORT: usize = 500;

/// The kinds of work that cannot take each other's capacity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    Writes,
    BulkWrites,
    RangeReads,
}

impl Class {
    const ALL: [Self; 3] = [Self::Writes, Self::BulkWrites, Self::RangeReads];

    fn name(self) -> &'static str {
        match self {
            Self::Writes => "writes",
            Self::BulkWrites => "bulk_writes",
            Self::RangeReads => "range_reads",
        }
    }
}

/// What admission knows about a call beside its content.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Origin {
    pub(crate) address: Option<SocketAddr>,
    pub(crate) timeout: Option<Duration>,
}

tokio::task_local! {
    /// Set while a client's call is served. The API's released `Caller` cannot get more fields.
    pub(crate) static ORIGIN: Origin;
}

/// One class's capacity and queue.
struct Share {
    queue: Mutex<FairQueue<oneshot::Sender<()>>>,
    /// When a request last waited for long.
    strained_at: Mutex<Option<Instant>>,
    waiting: Gauge,
    waited: Histogram,
}

impl Share {
    fn lock(&self) -> MutexGuard<'_, FairQueue<oneshot::Sender<()>>> {
        self.queue.lock().expect("no holder of this lock panics")
    }

    fn strained_at(&self) -> MutexGuard<'_, Option<Instant>> {
        self.strained_at
            .lock()
            .expect("no holder of this lock panics")
    }

    /// Admits what fits.
    fn dispatch(&self, queue: &mut FairQueue<oneshot::Sender<()>>) {
        while let Some(waker) = queue.pop() {
            // A receiver lives until its waiter has left the queue.
            let _ = waker.send(());
        }
        self.waiting.set(queue.len() as f64);
    }
}

/// Capacity that is given back when this is dropped.
pub(crate) struct Seat {
    share: Arc<Share>,
    cost: Cost,
}

impl Drop for Seat {
    fn drop(&mut self) {
        let mut queue = self.share.lock();
        queue.give_back(self.cost);
        self.share.dispatch(&mut queue);
    }
}

/// A place in a queue. A call that is cancelled leaves it, even if it was admitted meanwhile.
struct Waiting<'a> {
    share: &'a Share,
    ticket: Ticket,
    cost: Cost,
    admitted: oneshot::Receiver<()>,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut queue = self.share.lock();
        if queue.remove(self.ticket).is_none() && self.admitted.try_recv().is_ok() {
            queue.give_back(self.cost);
        }
        self.share.dispatch(&mut queue);
    }
}

pub(crate) struct Admission {
    shares: [Arc<Share>; 3],
    metrics: Arc<Metrics>,
}

impl Admission {
    pub(crate) fn new(metrics: Arc<Metrics>) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, |it| it.get());
        let shares = Class::ALL.map(|class| {
            let capacity = match class {
                Class::Writes | Class::BulkWrites => WINDOW_BYTES,
                // The other half is for everything else.
                Class::RangeReads => processors.div_ceil(2) as u64,
            };
            let (waiting, waited) = metrics.admission(class.name());
            Arc::new(Share {
                queue: Mutex::new(FairQueue::new(capacity)),
                strained_at: Mutex::default(),
                waiting,
                waited,
            })
        });
        Self { shares, metrics }
    }

    /// Waits until a command may go to the log. Keep the seat until it is applied.
    pub(crate) async fn admit_write(
        &self,
        user: &Principal,
        WriteCost(class, cost): WriteCost,
    ) -> Result<Seat, Refusal> {
        self.admit(class, user, cost).await
    }

    /// Waits until a read of many keys may run. Keep the seat until its answer is encoded.
    pub(crate) async fn admit_read(&self, user: &Principal) -> Result<Seat, Refusal> {
        let cost = Cost {
            units: 1,
            bytes: REQUEST_BYTES,
        };
        self.admit(Class::RangeReads, user, cost).await
    }

    async fn admit(&self, class: Class, user: &Principal, cost: Cost) -> Result<Seat, Refusal> {
        let share = &self.shares[class as usize];
        let seat = || Seat {
            share: Arc::clone(share),
            cost,
        };
        let Origin { address, timeout } = ORIGIN.try_get().unwrap_or_default();
        let mut waiting = {
            let mut queue = share.lock();
            if queue.try_take(cost) {
                return Ok(seat());
            }
            let (user, (waker, admitted)) = (user.clone(), oneshot::channel());
            let ticket = queue.push(Flow { user, address }, cost, waker);
            // Dropping a waker refuses its request.
            while queue.shed(WAITING_BYTES_MAX).is_some() {}
            share.dispatch(&mut queue);
            Waiting {
                share,
                ticket,
                cost,
                admitted,
            }
        };
        let (began, limit) = (
            Instant::now(),
            timeout.map_or(WAIT_MAX, |it| WAIT_MAX.min(it / 2)),
        );
        let outcome = tokio::time::timeout(limit, &mut waiting.admitted).await;
        let (is_admitted, waited) = (outcome.is_ok_and(|it| it.is_ok()), began.elapsed());
        share.waited.record(waited);
        if waited >= WAIT_LONG || !is_admitted {
            *share.strained_at() = Some(Instant::now());
        }
        if is_admitted {
            return Ok(seat());
        }
        self.metrics.refused_overloaded.increment(1);
        // Spread out, so that callers who were refused together do not return together.
        let retry_after_ms = 100 + crate::clock::random_u64().unwrap_or(0) % 400;
        Err(Refusal::Overloaded { retry_after_ms })
    }

    /// Says which classes are overloaded, and whose requests wait most. `None` if none is.
    pub(crate) fn overload(&self) -> Option<String> {
        let (mut classes, mut backlogs) = (Vec::new(), BTreeMap::<Flow, usize>::new());
        for (class, share) in Class::ALL.iter().zip(&self.shares) {
            if share
                .strained_at()
                .is_some_and(|at| at.elapsed() < CALM_TIME)
            {
                classes.push(class.name().replace('_', " "));
                for (flow, requests) in share.lock().backlogs() {
                    *backlogs.entry(flow).or_default() += requests;
                }
            }
        }
        let mut backlogs = Vec::from_iter(backlogs);
        backlogs.sort_by_key(|(_, requests)| std::cmp::Reverse(*requests));
        let heaviest = backlogs
            .iter()
            .take(3)
            .map(|(Flow { user, address }, requests)| {
                let at = address.map_or_else(String::new, |it| format!(" at {it}"));
                format!("; {requests} of {:?}{at}", user.as_str())
            });
        let heaviest: String = heaviest.collect();
        (!classes.is_empty())
            .then(|| format!("{} wait for their turn{heaviest}", classes.join(" and ")))
    }

    /// Fits the windows to the distance between the servers, and logs overload. Runs until dropped.
    pub(crate) async fn follow_forever(self: Arc<Self>, peers: Arc<Peers>) {
        let mut was_overloaded = false;
        loop {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let round_trips = peers.round_trips(Instant::now());
            let farthest = round_trips.iter().map(|(_, it)| it.least).max();
            let trips = farthest.unwrap_or_default().div_duration_f64(ROUND_TRIP) as u64;
            for class in [Class::Writes, Class::BulkWrites] {
                let share = &self.shares[class as usize];
                let mut queue = share.lock();
                queue.capacity = WINDOW_BYTES * trips.clamp(1, ROUND_TRIPS_MAX);
                share.dispatch(&mut queue);
            }
            let overload = self.overload();
            self.metrics.overloaded.set(u8::from(overload.is_some()));
            match (
                std::mem::replace(&mut was_overloaded, overload.is_some()),
                overload,
            ) {
                (false, Some(why)) => tracing::warn!(why, "this server is overloaded"),
                (true, None) => tracing::info!("the overload is over"),
                _ => {}
            }
        }
    }
}

/// A command's class and cost.
pub(crate) struct WriteCost(Class, Cost);

impl WriteCost {
    /// `None` for a vital command.
    pub(crate) fn of(command: &Command, state: &State) -> Option<Self> {
        // Answers to polls, and agents' reports, which their keep-alives depend on.
        if let Command::Shards(ShardCommand::Report { .. })
        | Command::ReportStep { .. }
        | Command::Operations(
            OperationCommand::Offer { .. } | OperationCommand::EndStep { .. },
        ) = command
        {
            return None;
        }
        let size = command.size_bytes() as u64;
        let (class, units) = match state.command_effort(command, BULK_EFFORT) {
            BULK_EFFORT.. => (Class::BulkWrites, ROUND_TRIPS_MAX * WINDOW_BYTES),
            _ if size >= BULK_BYTES => (Class::BulkWrites, size),
            effort => (
                Class::Writes,
                size.max(WRITE_BYTES_MIN * effort as u64)
                    .max(WRITE_BYTES_MIN),
            ),
        };
        Some(Self(
            class,
            Cost {
                units,
                bytes: size + REQUEST_BYTES,
            },
        ))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn start() -> (Admission, Principal) {
        let admission = Admission::new(Arc::new(Metrics::new("1")));
        admission.shares[Class::RangeReads as usize].lock().capacity = 1;
        (admission, Principal::new("batch").unwrap())
    }

    #[tokio::test]
    async fn a_cancelled_call_frees_its_place_even_if_it_was_just_admitted() {
        let (admission, user) = start();
        for is_admitted in [false, true] {
            let mut seat = Some(admission.admit_read(&user).now_or_never().unwrap());
            let mut next = Box::pin(admission.admit_read(&user));
            assert!((&mut next).now_or_never().is_none());
            seat.take_if(|_| is_admitted);
            drop((next, seat));
        }
        assert!(admission.admit_read(&user).now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_call_that_cannot_finish_in_time_is_refused_and_the_heaviest_caller_is_named() {
        let (admission, user) = start();
        let _seat = admission.admit_read(&user).await;
        let mut patient = Box::pin(admission.admit_read(&user));
        assert!((&mut patient).now_or_never().is_none() && admission.overload().is_none());
        let timeout = Some(Duration::from_millis(2));
        let hurried = ORIGIN.scope(
            Origin {
                address: None,
                timeout,
            },
            admission.admit_read(&user),
        );
        assert!(matches!(
            hurried.await,
            Err(Refusal::Overloaded {
                retry_after_ms: 100..500
            })
        ));
        let why = admission.overload().unwrap();
        assert_eq!(why, "range reads wait for their turn; 1 of \"batch\"");
    }
}
