//! Shares the threads of the client port fairly (docs/internals/admission.md#at-the-port).
//!
//! tokio runs ready tasks in order, so a keep-alive would wait for every call of a flood. Here all
//! other work gets one time slice in each turn of the event loop. What does not fit waits, ordered
//! by the time that its connection has used (start-time fair queuing).

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::{Duration, Instant};

use futures_util::task::AtomicWaker;
use tokio::sync::Notify;

use crate::{lock, tasks};

/// The time slice of each thread.
const SLICE_US: u64 = 3_000;
/// Tasks woken for each thread in a turn. tokio ends a turn after 61, so more would pile up.
const BATCH: usize = 48;
/// Charged in advance, so that the waiting tasks of several lanes alternate.
const ADVANCE_US: u64 = 10;
/// A longer poll may have been preempted, which is not its lane's fault.
const CHARGE_US_MAX: u64 = 1_000;
/// About what a vital call takes to begin. Much of that is in other tasks, so it is not measured.
const VITAL_CALL_US: u64 = 100;

/// How many tasks may be ready when more work is started, and how long that waits for them.
const READY_MAX: usize = 16;
const YIELD_TIME_MAX: Duration = Duration::from_millis(30);

/// Lets the tasks run that are ready. One yield is not enough: tokio rarely looks at its shared
/// queue, where a burst's tasks wait, and those that the step thread has woken.
pub(crate) async fn yield_to_ready() {
    let (runtime, began) = (tokio::runtime::Handle::current().metrics(), Instant::now());
    loop {
        tokio::task::yield_now().await;
        if runtime.global_queue_depth() <= READY_MAX || began.elapsed() > YIELD_TIME_MAX {
            return;
        }
    }
}

/// A task's place: its lane's id, and the order of arrival.
type Ticket = (u64, u64);
const NOT_URGENT: u64 = 1 << 62;

/// # Invariants
/// - `lanes` has each lane with a waiting task, under a time no later than its `next_start`.
/// - `arrivals`, if kept, has exactly the tickets of `waiting`, with their two parts swapped.
#[derive(Default)]
struct Queue {
    virtual_now: u64,
    /// The counter for lane ids and tickets.
    serial: u64,
    lanes: BTreeMap<(u64, u64), Arc<AtomicU64>>,
    waiting: BTreeMap<Ticket, Waker>,
    /// Only kept for vital calls.
    arrivals: Option<BTreeSet<(u64, u64)>>,
}

impl Queue {
    fn draw(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    fn first_of(&self, lane: u64) -> Option<Ticket> {
        Some(*self.waiting.range((lane, 0)..(lane + 1, 0)).next()?.0)
    }

    fn push(&mut self, lane: &Lane, ticket: Ticket, waker: Waker) {
        if self.first_of(lane.id).is_none() {
            lane.next_start.fetch_max(self.virtual_now, Relaxed);
            (self.lanes).insert((self.virtual_now, lane.id), Arc::clone(&lane.next_start));
        }
        self.waiting.insert(ticket, waker);
        if let Some(arrivals) = &mut self.arrivals {
            arrivals.insert((ticket.1, ticket.0));
        }
    }

    fn remove(&mut self, ticket: Ticket) -> Option<Waker> {
        if let Some(arrivals) = &mut self.arrivals {
            arrivals.remove(&(ticket.1, ticket.0));
        }
        self.waiting.remove(&ticket)
    }

    /// The task that has waited longest, in whichever lane.
    fn pop_oldest(&mut self) -> Option<Waker> {
        let &(arrival, lane) = self.arrivals.as_ref()?.first()?;
        self.remove((lane, arrival))
    }

    /// The oldest task of the lane that has used the least time, and that time.
    fn pop(&mut self) -> Option<(u64, Waker)> {
        loop {
            let ((start, lane), next_start) = self.lanes.pop_first()?;
            let mut waker = None;
            if next_start.load(Relaxed) <= start {
                waker = self.first_of(lane).and_then(|it| self.remove(it));
                next_start.fetch_add(ADVANCE_US, Relaxed);
            }
            if self.first_of(lane).is_some() {
                self.lanes
                    .insert((next_start.load(Relaxed), lane), next_start);
            }
            if let Some(waker) = waker {
                return Some((start, waker));
            }
        }
    }
}

/// New vital calls have time slices of their own. So a flood of them does not delay the keep-alives
/// of open streams, and no other flood delays them.
#[derive(Clone)]
pub(crate) struct Pacers {
    pub(crate) normal: Arc<Pacer>,
    pub(crate) vital: Arc<Pacer>,
}

/// Spawn [`run`](Self::run) once, and give each task a [`Paced`]. A woken task holds nothing, so
/// one that is never polled again delays nobody.
pub(crate) struct Pacer {
    threads: usize,
    /// How many tasks a turn wakes in the order of their lanes, and at most as many by age.
    batch_size: usize,
    spent_us: AtomicU64,
    is_congested: AtomicBool,
    queue: Mutex<Queue>,
    congestion: Notify,
}

impl Pacer {
    pub(crate) fn new(threads: usize) -> Arc<Self> {
        Self::with_queue(threads, BATCH, Queue::default())
    }

    /// Gives half of the turns to the lanes, and half to the oldest calls. Lanes alone would starve
    /// a client that renews many leases on one connection, beside a flood on many connections. Age
    /// alone would put a probe behind every call of a flood on one connection.
    pub(crate) fn for_vital_calls(threads: usize) -> Arc<Self> {
        let queue = Queue {
            arrivals: Some(BTreeSet::new()),
            ..Queue::default()
        };
        Self::with_queue(threads, (SLICE_US / VITAL_CALL_US / 2) as usize, queue)
    }

    fn with_queue(threads: usize, thread_batch_size: usize, queue: Queue) -> Arc<Self> {
        Arc::new(Self {
            threads,
            batch_size: thread_batch_size * threads,
            spent_us: AtomicU64::new(0),
            is_congested: AtomicBool::new(false),
            queue: Mutex::new(queue),
            congestion: Notify::new(),
        })
    }

    fn slice_us(&self) -> u64 {
        SLICE_US * self.threads as u64
    }

    fn has_time(&self) -> bool {
        self.spent_us.load(Relaxed) < self.slice_us()
    }

    /// Begins a new slice in each turn of the event loop, while tasks wait.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            self.congestion.notified().await;
            while self.is_congested.load(Relaxed) {
                yield_to_ready().await;
                // A long poll uses up several slices, since a keep-alive needs several turns.
                let spent_us = self.spent_us.load(Relaxed);
                self.spent_us
                    .fetch_sub(spent_us.min(self.slice_us()), Relaxed);
                if !self.has_time() {
                    continue;
                }
                // tokio runs the task first that was woken last.
                let mut batch = self.next_batch().into_iter();
                let first = batch.next();
                batch.chain(first).for_each(Waker::wake);
            }
        }
    }

    fn next_batch(&self) -> Vec<Waker> {
        let mut queue = lock(&self.queue);
        let next = std::iter::from_fn(|| queue.pop());
        let batch = Vec::from_iter(next.take(self.batch_size));
        match batch.first() {
            Some(&(start, _)) => queue.virtual_now = queue.virtual_now.max(start),
            None => self.is_congested.store(false, Relaxed),
        }
        let oldest = std::iter::from_fn(|| queue.pop_oldest()).take(self.batch_size);
        let by_lane = batch.into_iter().map(|(_, waker)| waker);
        by_lane.chain(oldest).collect()
    }

    pub(crate) fn lane(self: &Arc<Self>) -> Arc<Lane> {
        Arc::new(Lane {
            pacer: Arc::clone(self),
            id: lock(&self.queue).draw(),
            next_start: Arc::default(),
        })
    }
}

/// Tasks that get one share together.
pub(crate) struct Lane {
    pacer: Arc<Pacer>,
    id: u64,
    /// The virtual time of its next task: it rises with the time that the lane uses.
    next_start: Arc<AtomicU64>,
}

/// Tells whether paced work was woken, or only its task was polled. HTTP/1 polls twice for each
/// wake-up, so idle work would line up again after every turn, and keep the pacer congested.
#[derive(Default)]
struct WorkWaker {
    is_woken: AtomicBool,
    task: AtomicWaker,
}

impl Wake for WorkWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, SeqCst);
        self.task.wake();
    }
}

/// One task of a lane.
pub(crate) struct Paced {
    lane: Arc<Lane>,
    ticket: Option<Ticket>,
    /// Set once the call has begun: it then goes before the new calls of its lane.
    is_urgent: bool,
    /// Only time after a wait is charged to the lane.
    has_waited: bool,
    /// It has a turn that it has not used.
    has_turn: bool,
    /// Set while work is pending whose last poll had to wait for its turn.
    work_waker: Option<Arc<WorkWaker>>,
}

impl Paced {
    pub(crate) fn new(lane: Arc<Lane>) -> Self {
        Self {
            lane,
            ticket: None,
            is_urgent: false,
            has_waited: false,
            has_turn: false,
            work_waker: None,
        }
    }

    /// Ready once the task may work. Follow it by [`charge`](Self::charge).
    pub(crate) fn poll_turn(&mut self, cx: &Context<'_>) -> Poll<()> {
        if std::mem::take(&mut self.has_turn) {
            return Poll::Ready(());
        }
        let Lane { pacer, id, .. } = &*self.lane;
        let has_time = pacer.has_time();
        self.has_waited = self.ticket.is_some();
        if has_time && !self.has_waited && !pacer.is_congested.load(Relaxed) {
            return Poll::Ready(());
        }
        let mut queue = lock(&pacer.queue);
        if has_time && (self.ticket).is_some_and(|it| !queue.waiting.contains_key(&it)) {
            self.ticket = None;
            return Poll::Ready(());
        }
        // A task that was woken too late for its slice keeps its place.
        let ticket = *self.ticket.get_or_insert_with(|| {
            (
                *id,
                queue.draw() + if self.is_urgent { 0 } else { NOT_URGENT },
            )
        });
        queue.push(&self.lane, ticket, cx.waker().clone());
        if !pacer.is_congested.swap(true, Relaxed) {
            pacer.congestion.notify_one();
        }
        Poll::Pending
    }

    /// Lets the next poll go on without waiting.
    pub(crate) fn extend_turn(&mut self) {
        self.has_turn = true;
    }

    /// Polls `work` in this task's turn. Work that cannot make progress takes no turn.
    pub(crate) fn poll_work<T>(
        &mut self,
        cx: &mut Context<'_>,
        work: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        if let Some(work_waker) = &self.work_waker {
            work_waker.task.register(cx.waker());
            if !work_waker.is_woken.load(SeqCst) {
                return Poll::Pending;
            }
            self.work_waker = None;
        }
        ready!(self.poll_turn(cx));
        if !self.has_waited {
            return self.timed(|| work(cx));
        }
        let work_waker = Arc::<WorkWaker>::default();
        work_waker.task.register(cx.waker());
        let waker = Waker::from(Arc::clone(&work_waker));
        let polled = self.timed(|| work(&mut Context::from_waker(&waker)));
        self.work_waker = polled.is_pending().then_some(work_waker);
        polled
    }

    /// Waits for a turn, and leaves it to [`run`](Self::run). `meanwhile` may end the wait.
    pub(crate) async fn await_turn<E>(
        &mut self,
        mut meanwhile: impl FnMut(&mut Context<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        poll_fn(|cx| {
            self.has_turn = self.poll_turn(cx).is_ready();
            if self.has_turn {
                return Poll::Ready(Ok(()));
            }
            meanwhile(cx)?;
            Poll::Pending
        })
        .await
    }

    /// Does `work` in this task's next turn.
    pub(crate) async fn in_turn<T>(&mut self, work: impl FnOnce() -> T) -> T {
        poll_fn(|cx| self.poll_turn(cx)).await;
        self.timed(work)
    }

    /// Waits for the turn of a new vital call. Its time counts against the slice but not its lane,
    /// or a lane whose calls were served by age would lose its later turns.
    pub(crate) async fn begin_vital_call(&mut self) {
        poll_fn(|cx| self.poll_turn(cx)).await;
        self.lane.pacer.spent_us.fetch_add(VITAL_CALL_US, Relaxed);
    }

    /// Polls `work` only in this task's turns.
    pub(crate) fn run<F: Future + Send + 'static>(self, work: F) -> Running<F> {
        Running {
            paced: self,
            work: Some(Box::pin(work)),
        }
    }

    /// Drops a cancelled call's state in a turn, since thousands may be cancelled at once.
    pub(crate) fn discard(&self, state: impl Send + 'static) {
        if self.lane.pacer.has_time() {
            return self.timed(|| drop(state));
        }
        let mut paced = Self::new(Arc::clone(&self.lane));
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            tasks::spawn_on(&runtime, async move { paced.in_turn(|| drop(state)).await });
        }
    }

    fn timed<T>(&self, work: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        let done = work();
        self.charge(began.elapsed());
        done
    }

    pub(crate) fn charge(&self, time: Duration) {
        let time_us = time.as_micros() as u64;
        self.lane.pacer.spent_us.fetch_add(time_us, Relaxed);
        if self.has_waited {
            (self.lane.next_start).fetch_add(time_us.min(CHARGE_US_MAX), Relaxed);
        }
    }
}

/// The future of [`Paced::run`].
pub(crate) struct Running<F: Send + 'static> {
    paced: Paced,
    work: Option<Pin<Box<F>>>,
}

impl<F: Future + Send> Future for Running<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let Self { paced, work } = self.get_mut();
        let pending = work.as_mut().expect("a finished future is not polled");
        let polled = paced.poll_work(cx, |cx| pending.as_mut().poll(cx));
        // Resume this task before new calls: it may hold an admission permit.
        paced.is_urgent = true;
        let output = ready!(polled);
        *work = None;
        Poll::Ready(output)
    }
}

impl<F: Send> Drop for Running<F> {
    fn drop(&mut self) {
        if let Some(work) = self.work.take() {
            self.paced.discard(work);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use futures_util::FutureExt;
    use tokio::task::JoinSet;

    use super::*;

    /// A task that never gets a turn.
    pub(crate) fn without_time() -> Paced {
        let paced = Paced::new(Pacer::new(1).lane());
        paced.charge(Duration::from_secs(1));
        paced
    }

    /// Takes a whole slice, and returns how many did so before.
    async fn work(lane: Arc<Lane>, done: Arc<AtomicU64>) -> u64 {
        let mut paced = Paced::new(lane);
        poll_fn(|cx| paced.poll_turn(cx)).await;
        paced.charge(Duration::from_micros(SLICE_US));
        done.fetch_add(1, Relaxed)
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn vital_work_and_a_quiet_lane_pass_a_flood_which_still_finishes() {
        let flooding = tokio::spawn(async {
            let (pacer, done) = (Pacer::new(1), Arc::<AtomicU64>::default());
            tokio::spawn(Arc::clone(&pacer).run());
            let lane = pacer.lane();
            let flood = (0..200).map(|_| work(Arc::clone(&lane), Arc::clone(&done)));
            let flood = JoinSet::from_iter(flood);
            while done.load(Relaxed) < 10 {
                tokio::task::yield_now().await;
            }
            assert!(done.load(Relaxed) < 15);
            assert!(work(pacer.lane(), done).await < 20);
            assert_eq!(flood.join_all().await.into_iter().max(), Some(200));
        });
        flooding.await.unwrap();
    }

    /// How many calls of an endless flood begin before the last of another client's.
    async fn flood_calls_ahead(connections: usize, each_under_way: usize, calls: usize) -> u64 {
        let (pacer, done) = (Pacer::for_vital_calls(1), Arc::<AtomicU64>::default());
        let mut flood = JoinSet::new();
        flood.spawn(Arc::clone(&pacer).run());
        let lanes = (0..connections).flat_map(|_| vec![pacer.lane(); each_under_way]);
        for lane in lanes {
            let done = Arc::clone(&done);
            flood.spawn(async move {
                loop {
                    Paced::new(Arc::clone(&lane)).begin_vital_call().await;
                    done.fetch_add(1, Relaxed);
                }
            });
        }
        while done.load(Relaxed) < 2 * (connections * each_under_way) as u64 {
            tokio::task::yield_now().await;
        }
        let (before, lanes) = (done.load(Relaxed), vec![pacer.lane(); calls]);
        let begin = async |lane| Paced::new(lane).begin_vital_call().await;
        let client = JoinSet::from_iter(lanes.into_iter().map(begin));
        client.join_all().await;
        done.load(Relaxed) - before
    }

    #[tokio::test]
    async fn vital_calls_pass_a_flood_on_many_connections_and_a_flood_on_one() {
        // If only the connections took turns, each of the 200 calls would wait for 500 others.
        let ahead = flood_calls_ahead(500, 1, 200).await;
        assert!(ahead < 2_000, "{ahead}");
        // If only the oldest calls went first, this one would wait for all 10,000.
        let ahead = flood_calls_ahead(1, 10_000, 1).await;
        assert!(ahead < 200, "{ahead}");
    }

    #[test]
    fn idle_work_lines_up_only_when_it_is_woken() {
        let pacer = Pacer::new(1);
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let mut running = Paced::new(pacer.lane()).run(receiver);
        let mut poll_twice = || (0..2).find_map(|_| (&mut running).now_or_never());
        let give_turns = || {
            pacer.spent_us.store(0, Relaxed);
            let count = pacer.next_batch().len();
            pacer.is_congested.store(true, Relaxed);
            count
        };
        give_turns();
        assert_eq!((poll_twice(), give_turns()), (None, 1));
        assert_eq!((poll_twice(), give_turns()), (None, 0));
        sender.send(7).unwrap();
        assert_eq!((poll_twice(), give_turns()), (None, 1));
        assert_eq!(poll_twice(), Some(Ok(7)));
    }

    #[tokio::test]
    async fn tasks_that_leave_the_queue_block_nobody() {
        let pacer = Pacer::new(1);
        let next = || work(pacer.lane(), Arc::default());
        assert_eq!((0..200).filter_map(|_| next().now_or_never()).count(), 1);
        tokio::spawn(Arc::clone(&pacer).run());
        assert_eq!(next().await, 0);
    }
}
