//! Lets requests wait for their turn, by the rules of [`quorate_replica::admission`].
//!
//! Requests wait instead of being refused at once, since a refused client sends again, which costs
//! more than the wait. What does not fit in memory is refused at once, by [`Admission::check`]
//! (docs/internals/admission.md).

pub(crate) mod backlog;
pub(crate) mod blocking;
pub(crate) mod cgroup;
mod eviction;
pub(crate) mod footprint;
mod fullness;
mod heaviest;
mod intake;
mod lag;
pub(crate) mod memory;
pub(crate) mod read_ahead;
mod registry;
mod slow_streams;
pub(crate) mod turn;
mod unread;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use metrics::{Gauge, Histogram};
use quorate_coord::State;
use quorate_coord::kv::KvCaller;
use quorate_replica::Refusal;
use quorate_replica::admission::{
    Class, Cost, FairQueue, Flow, RateBucket, Source, Strain, Ticket, Use, Work, WriteCost,
    next_bulk_window, next_write_window, wait_limit,
};
use quorate_types::Principal;
use tokio::sync::oneshot;

use self::backlog::Backlog;
use self::footprint::Footprints;
use self::heaviest::Heaviest;
pub(crate) use self::intake::{Intake, SharedIntake, WeakIntake};
use self::memory::Memory;
use self::slow_streams::SlowStreams;
use crate::clock;
use crate::lock;
use crate::metrics::Metrics;
use crate::throttle::Throttle;

/// A server that stays behind must not stop bulk writes.
const LAG_PAUSE_MAX: Duration = Duration::from_millis(250);
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
const CATCH_UP_PAUSE_MIN: Duration = Duration::from_millis(100);
const CATCH_UP_PAUSE_MAX: Duration = Duration::from_secs(1);
/// An answer of this size waits for admission, and is encoded on another thread. For smaller ones
/// the hand-over would take longer than the encoding.
pub(crate) const LARGE_BYTES: usize = 64 << 10;

pub(crate) static PROCESSORS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, |count| count.get()));

/// The refusal of a call for lack of capacity or memory. Nothing was applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Overloaded {
    pub(crate) retry_after_ms: u64,
}

impl Overloaded {
    /// Retries are spread out, so that callers who were refused together do not return together.
    fn for_at_least(pause: Duration) -> Self {
        let retry_after_ms = pause.as_millis() as u64 + clock::random_u64().unwrap_or(0) % 400;
        Self { retry_after_ms }
    }
}

impl From<Overloaded> for Refusal {
    fn from(Overloaded { retry_after_ms }: Overloaded) -> Self {
        Self::Overloaded { retry_after_ms }
    }
}

/// What admission knows about a call beside its content.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Origin {
    pub(crate) source: Source,
    pub(crate) timeout: Option<Duration>,
    pub(crate) is_json: bool,
    /// Set in a retry of a change that may have been applied.
    pub(crate) retry_age_ms: Option<u64>,
    /// A cluster time from before the call was sent.
    pub(crate) sent_after: Option<quorate_types::ClusterTime>,
}

impl Origin {
    /// That of the server's own work.
    pub(crate) const SERVER: Self = Self {
        source: Source::Server,
        timeout: None,
        is_json: false,
        retry_age_ms: None,
        sent_after: None,
    };
}

/// The user whose share of the capacity a call uses. Without access control, only the key space
/// knows users of passwords.
pub(crate) fn sharer(user: Option<&KvCaller>, principal: &Principal) -> Principal {
    let user = user.filter(|caller| caller.user != principal.as_str());
    (user.and_then(|caller| Principal::new(&caller.user).ok())).unwrap_or_else(|| principal.clone())
}

/// One class's capacity and queue.
struct ClassQueue {
    class: Class,
    queue: Mutex<FairQueue<oneshot::Sender<()>>>,
    /// The round trip to the farthest peer.
    round_trip_us: AtomicU64,
    strain: Mutex<Strain>,
    waiting: Gauge,
    waited: Histogram,
}

impl ClassQueue {
    fn lock(&self) -> MutexGuard<'_, FairQueue<oneshot::Sender<()>>> {
        lock(&self.queue)
    }

    /// The permit for capacity that the queue has granted.
    fn permit(self: &Arc<Self>, cost: Cost) -> Permit {
        Permit {
            share: Arc::clone(self),
            cost,
            since: Instant::now(),
        }
    }

    /// `None` if the request has to wait.
    fn try_permit(self: &Arc<Self>, cost: Cost) -> Option<Permit> {
        self.lock().try_take(cost).then(|| self.permit(cost))
    }

    /// Admits the waiters that fit.
    fn dispatch(&self, queue: &mut FairQueue<oneshot::Sender<()>>) {
        while let Some(waker) = queue.pop() {
            // A receiver lives until its waiter has left the queue.
            let _ = waker.send(());
        }
        self.waiting.set(queue.waiting() as f64);
    }
}

/// Capacity that is given back when this is dropped.
pub(crate) struct Permit {
    share: Arc<ClassQueue>,
    cost: Cost,
    since: Instant,
}

impl Permit {
    pub(crate) fn class(&self) -> Class {
        self.share.class
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut queue = self.share.lock();
        queue.give_back(self.cost);
        let round_trip = Duration::from_micros(self.share.round_trip_us.load(Ordering::Relaxed));
        let time = self.since.elapsed();
        queue.capacity = match self.class() {
            Class::Writes | Class::VitalWrites => {
                next_write_window(queue.capacity, time, round_trip)
            }
            Class::BulkWrites => next_bulk_window(&queue, self.cost.bytes, time, round_trip),
            _ => queue.capacity,
        };
        self.share.dispatch(&mut queue);
    }
}

/// Adds to a shared total, until this is dropped.
pub(crate) struct Counted {
    total: Arc<AtomicUsize>,
    bytes: usize,
}

impl Counted {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    fn add(total: &Arc<AtomicUsize>, bytes: usize) -> Self {
        total.fetch_add(bytes, Ordering::Relaxed);
        let total = Arc::clone(total);
        Self { total, bytes }
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.total.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// A place in a queue. A call that is cancelled leaves it, even if it was admitted meanwhile.
struct Waiting<'a> {
    share: &'a ClassQueue,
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
    classes: [Arc<ClassQueue>; Class::ALL.len()],
    pub(crate) memory: Arc<Memory>,
    pub(crate) footprints: Arc<Footprints>,
    pub(crate) slow_streams: Arc<SlowStreams>,
    stream_warnings: Throttle,
    /// Long waits for the client port's pacer, which come before a call has a class.
    port_strain: Mutex<Strain>,
    heaviest: Mutex<Heaviest>,
    buckets: Mutex<BTreeMap<String, RateBucket>>,
    metrics: Arc<Metrics>,
}

impl Admission {
    pub(crate) fn new(metrics: Arc<Metrics>, memory: Arc<Memory>) -> Self {
        let classes = Class::ALL.map(|class| {
            let (waiting, waited) = metrics.admission(class.name());
            Arc::new(ClassQueue {
                class,
                queue: Mutex::new(FairQueue::new(class.capacity(*PROCESSORS, Duration::ZERO))),
                round_trip_us: AtomicU64::new(0),
                strain: Mutex::default(),
                waiting,
                waited,
            })
        });
        Self {
            classes,
            footprints: Footprints::new(Arc::clone(&memory), Arc::clone(&metrics)),
            slow_streams: Arc::default(),
            memory,
            stream_warnings: Throttle::default(),
            port_strain: Mutex::default(),
            heaviest: Mutex::default(),
            buckets: Mutex::default(),
            metrics,
        }
    }

    /// Notes the distance between the servers, which bounds the windows of writes.
    pub(crate) fn note_round_trip(&self, round_trip: Duration) {
        for share in &self.classes {
            (share.round_trip_us).store(round_trip.as_micros() as u64, Ordering::Relaxed);
        }
    }

    pub(crate) fn round_trip(&self) -> Duration {
        Duration::from_micros(self.classes[0].round_trip_us.load(Ordering::Relaxed))
    }

    /// A new call has waited this long for its turn at the client port.
    pub(crate) fn note_port_wait(&self, waited: Duration) {
        lock(&self.port_strain).note(clock::now(), Some(waited));
    }

    /// Counts a client's request against its user's rate limit. The server's own have none.
    pub(crate) fn check_rate(
        &self,
        origin: &Origin,
        state: &State,
        user: &str,
    ) -> Result<(), Overloaded> {
        let limits = &state.overload().rate_limits;
        let Some(&per_second) = limits.get(user).filter(|_| origin.source != Source::Server) else {
            return Ok(());
        };
        let mut buckets = lock(&self.buckets);
        if !buckets.contains_key(user) {
            buckets.retain(|user, _| limits.contains_key(user));
        }
        let bucket = buckets.entry(user.to_owned()).or_default();
        bucket.take(clock::now(), per_second).map_err(|wait| {
            self.metrics.refused_rate_limit.increment(1);
            Overloaded::for_at_least(wait)
        })
    }

    /// Waits until a command may go to the log. Keep the permit until it is applied.
    pub(crate) async fn admit_write(
        &self,
        origin: &Origin,
        user: &Principal,
        write: WriteCost,
    ) -> Result<Permit, Overloaded> {
        let WriteCost { class, cost, .. } = write;
        self.check(Use::Write(write))?;
        let permit = match self.classes[class as usize].try_permit(cost) {
            Some(permit) => permit,
            None => {
                // Boxed, or the future of every write would be larger.
                let permit = Box::pin(self.wait_for_permit(origin, class, user, cost)).await?;
                // Those ahead of it in the queue may have taken the memory.
                self.check(Use::Write(write)).map(|()| permit)?
            }
        };
        let is_flood = || lock(&self.classes[class as usize].strain).is_overloaded(clock::now());
        let is_paced = class == Class::BulkWrites && (cost.units > cost.bytes || is_flood());
        while is_paced
            && self.memory.lag.is_anywhere(Instant::now())
            && permit.since.elapsed() < LAG_PAUSE_MAX
        {
            tokio::time::sleep(LAG_PAUSE_MAX / 50).await;
        }
        Ok(permit)
    }

    /// Admits a write that releases a lock. Behind its own connection's requests it could be
    /// refused, and clients do not retry it. So it then waits in a queue of its own.
    pub(crate) async fn admit_release(
        &self,
        mut origin: Origin,
        user: &Principal,
        cost: WriteCost,
    ) -> Result<Permit, Overloaded> {
        if let Source::Connection(address) = origin.source
            && (self.classes[cost.class as usize].lock()).has_waiters(user, origin.source)
        {
            origin.source = Source::Releases(address.ip());
        }
        self.admit_write(&origin, user, cost).await
    }

    /// Waits until a range read or a list may run. Keep the permit until its answer is encoded.
    /// A read with a deadline also waits for the earlier answers on its connection.
    pub(crate) async fn admit_read(
        &self,
        origin: &Origin,
        backlog: Option<&Backlog>,
        class: Class,
        user: &Principal,
    ) -> Result<Permit, Overloaded> {
        let began = Instant::now();
        let admit = || self.admit(origin, class, user, Cost::READ);
        let Some((timeout, backlog)) = origin.timeout.zip(backlog) else {
            return admit().await;
        };
        let admitting = async {
            let mut permit = admit().await?;
            while backlog.is_full() {
                drop(permit);
                backlog.has_shrunk().await;
                permit = admit().await?;
                let strain = &self.classes[class as usize].strain;
                lock(strain).note(clock::now(), Some(began.elapsed()));
            }
            Ok(permit)
        };
        let admitted = tokio::time::timeout(timeout / 2, admitting).await;
        admitted.unwrap_or_else(|_| Err(self.refuse(class)))
    }

    /// Waits until a password may be hashed.
    pub(crate) async fn admit_login(
        &self,
        origin: &Origin,
        user: &Principal,
    ) -> Result<Permit, Overloaded> {
        self.admit(origin, Class::Logins, user, Cost::READ).await
    }

    /// Refuses a call if a use does not fit in memory.
    pub(crate) fn check(&self, wanted: Use) -> Result<(), Overloaded> {
        debug_assert!(wanted.reserved_bytes().is_none(), "call `reserve`");
        self.reserve(wanted).map(drop)
    }

    /// Like [`check`](Self::check), for a use that sets memory aside until the result is dropped.
    pub(crate) fn reserve(&self, wanted: Use) -> Result<Option<Counted>, Overloaded> {
        (self.memory.reserve(wanted)).map_err(|refused| match refused.class() {
            Some(class) => self.refuse(class),
            None => Overloaded::for_at_least(RETRY_PAUSE_MIN),
        })
    }

    /// Waits until a stream may catch up. It cannot be refused, so it lines up again after a pause.
    /// The pause grows, which gives most turns to those that can still finish in time.
    async fn admit_catch_up(&self, origin: &Origin, user: &Principal) -> Permit {
        let mut pause = CATCH_UP_PAUSE_MIN;
        loop {
            if let Ok(permit) = self.admit(origin, Class::CatchUps, user, Cost::READ).await {
                return permit;
            }
            tokio::time::sleep(pause).await;
            pause = CATCH_UP_PAUSE_MAX.min(pause * 2);
        }
    }

    fn refuse(&self, class: Class) -> Overloaded {
        lock(&self.classes[class as usize].strain).note(clock::now(), None);
        self.metrics.refused_overloaded.increment(1);
        Overloaded::for_at_least(RETRY_PAUSE_MIN)
    }

    async fn admit(
        &self,
        origin: &Origin,
        class: Class,
        user: &Principal,
        cost: Cost,
    ) -> Result<Permit, Overloaded> {
        match self.classes[class as usize].try_permit(cost) {
            Some(permit) => Ok(permit),
            None => self.wait_for_permit(origin, class, user, cost).await,
        }
    }

    async fn wait_for_permit(
        &self,
        origin: &Origin,
        class: Class,
        user: &Principal,
        cost: Cost,
    ) -> Result<Permit, Overloaded> {
        let share = &self.classes[class as usize];
        let Origin {
            source, timeout, ..
        } = *origin;
        let bytes_max = self.memory.ledger().room(Work::Waiting) as u64;
        let mut waiting = {
            let mut queue = share.lock();
            let (user, (waker, admitted)) = (user.clone(), oneshot::channel());
            let ticket = queue.push(Flow { user, source }, cost, waker);
            // Dropping a waker refuses its request.
            while queue.shed(bytes_max).is_some() {}
            share.dispatch(&mut queue);
            Waiting {
                share,
                ticket,
                cost,
                admitted,
            }
        };
        let began = Instant::now();
        let outcome = tokio::time::timeout(wait_limit(timeout), &mut waiting.admitted).await;
        let waited = began.elapsed();
        share.waited.record(waited);
        if !outcome.is_ok_and(|woken| woken.is_ok()) {
            return Err(self.refuse(class));
        }
        lock(&share.strain).note(clock::now(), Some(waited));
        Ok(share.permit(cost))
    }

    /// The callers with the most waiting requests, the heaviest first.
    pub(crate) fn heaviest(&self) -> Vec<(Flow, usize)> {
        let backlogs =
            (self.classes.iter()).flat_map(|share| Vec::from_iter(share.lock().backlogs()));
        lock(&self.heaviest).sample(backlogs, Instant::now())
    }

    /// Says which classes are overloaded, and whose requests wait most. `None` if none is.
    ///
    /// Logins do not count: a few processes with a stale password would pause all operations.
    pub(crate) fn overload(&self) -> Option<String> {
        // Also sampled before an overload, so that its first report has names.
        let heaviest = self.heaviest();
        let (now, queues) = (clock::now(), Class::ALL.iter().zip(&self.classes));
        let strained = queues.filter(|(class, share)| {
            **class != Class::Logins && lock(&share.strain).is_overloaded(now)
        });
        let mut classes: Vec<_> = strained
            .map(|(class, _)| class.name().replace('_', " "))
            .collect();
        let is_port_strained = lock(&self.port_strain).is_overloaded(now);
        if classes.is_empty() && is_port_strained {
            classes.push("calls at the client port".into());
        }
        if classes.is_empty() {
            return None;
        }
        let mut parts = vec![format!("{} wait or are refused", classes.join(" and "))];
        parts.extend(self.memory.ledger().shortage());
        for (Flow { user, source }, requests) in heaviest {
            let at = match source {
                Source::Server => String::new(),
                // They come from any of its ports.
                Source::Releases(host) => format!(" at {}", SocketAddr::new(host, 0)),
                Source::Connection(address) => format!(" at {address}"),
            };
            parts.push(format!("{requests} of {:?}{at}", user.as_str()));
        }
        if is_port_strained && let Some((host, calls)) = self.footprints.heaviest_host() {
            parts.push(format!("{calls} from {host} at the port"));
        }
        Some(parts.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use quorate_replica::admission::{BULK_ANSWER_BYTES, Budget, COUNTED_BYTES, Growth};

    use super::*;

    pub(super) fn start() -> (Admission, Principal) {
        let admission = Admission::new(
            Arc::new(Metrics::new("1")),
            Arc::new(Memory::with_limit(Some(1 << 30))),
        );
        admission.classes[Class::RangeReads as usize]
            .lock()
            .capacity = 1;
        (admission, Principal::new("batch").unwrap())
    }

    #[tokio::test]
    async fn a_cancelled_call_frees_its_place_even_if_it_was_just_admitted() {
        let (admission, user) = start();
        for is_admitted in [false, true] {
            let mut permit = Some(
                admission
                    .admit_read(&Origin::SERVER, None, Class::RangeReads, &user)
                    .now_or_never()
                    .unwrap(),
            );
            let mut next =
                Box::pin(admission.admit_read(&Origin::SERVER, None, Class::RangeReads, &user));
            assert!((&mut next).now_or_never().is_none());
            permit.take_if(|_| is_admitted);
            drop((next, permit));
        }
        assert!(
            admission
                .admit_read(&Origin::SERVER, None, Class::RangeReads, &user)
                .now_or_never()
                .is_some()
        );
    }

    #[tokio::test]
    async fn a_call_that_cannot_finish_in_time_is_refused_and_the_heaviest_caller_is_named() {
        let (admission, user) = start();
        let _permit = admission
            .admit_read(&Origin::SERVER, None, Class::RangeReads, &user)
            .await;
        let mut patient =
            Box::pin(admission.admit_read(&Origin::SERVER, None, Class::RangeReads, &user));
        assert!((&mut patient).now_or_never().is_none() && admission.overload().is_none());
        let timeout = Some(Duration::from_millis(2));
        let origin = Origin {
            timeout,
            ..Origin::SERVER
        };
        let hurried = admission.admit_read(&origin, None, Class::RangeReads, &user);
        assert!(matches!(
            hurried.await,
            Err(Overloaded {
                retry_after_ms: 100..500
            })
        ));
        let strain = &admission.classes[Class::RangeReads as usize].strain;
        lock(strain).note(clock::now() + Duration::from_secs(1), None);
        let why = admission.overload().unwrap();
        assert_eq!(why, "range reads wait or are refused; 1 of \"batch\"");
    }

    #[test]
    fn long_waits_at_the_port_are_an_overload_although_no_class_has_any() {
        let (admission, _) = start();
        let second = Duration::from_secs(1);
        admission.note_port_wait(second);
        assert_eq!(admission.overload(), None);
        lock(&admission.port_strain).note(clock::now() + second, Some(second));
        let why = admission.overload().unwrap();
        assert_eq!(why, "calls at the client port wait or are refused");
        let connections = ["127.0.0.2:1", "127.0.0.2:2", "127.0.0.3:1"]
            .map(|address| admission.footprints.open(address.parse().unwrap()));
        let _waiting = connections
            .each_ref()
            .map(|connection| connection.count_waiting_call());
        let why = admission.overload().unwrap();
        assert!(why.ends_with("; 2 from 127.0.0.2 at the port"), "{why}");
    }

    #[tokio::test]
    async fn a_read_waits_for_its_own_connection_only_and_no_longer_than_half_its_deadline() {
        let (admission, user) = start();
        let read = async |backlog: &Backlog, timeout_ms: Option<u64>| {
            let origin = Origin {
                timeout: timeout_ms.map(Duration::from_millis),
                ..Origin::SERVER
            };
            (admission.admit_read(&origin, Some(backlog), Class::RangeReads, &user)).await
        };
        let (slow, other) = (Arc::<Backlog>::default(), Backlog::default());
        let unsent = slow.add(20 << 20);
        let mut patient = Box::pin(read(&slow, Some(600_000)));
        assert!((&mut patient).now_or_never().is_none());
        assert!(read(&other, Some(600_000)).await.is_ok() && read(&slow, None).await.is_ok());
        assert!(read(&slow, Some(2)).await.is_err());
        drop(unsent);
        assert!(patient.await.is_ok());
    }

    #[tokio::test]
    async fn a_release_passes_the_backlog_of_its_own_connection() {
        let (admission, user) = start();
        // Each takes the whole window.
        let cost = WriteCost {
            class: Class::Writes,
            cost: Cost {
                units: 1 << 20,
                bytes: 1,
            },
            growth: Growth::None,
        };
        let origin = Origin {
            source: Source::Connection("127.0.0.1:7".parse().unwrap()),
            ..Origin::SERVER
        };
        let admitted = AtomicUsize::new(0);
        let write = async |number| {
            let _permit = match number {
                50 => admission.admit_release(origin, &user, cost).await.unwrap(),
                _ => admission.admit_write(&origin, &user, cost).await.unwrap(),
            };
            tokio::task::yield_now().await;
            admitted.fetch_add(1, Ordering::Relaxed)
        };
        let places = futures_util::future::join_all((0..=50).map(write)).await;
        assert!(places[50] < 5, "{places:?}");
    }

    #[test]
    fn unread_answers_stop_further_large_ones_while_memory_is_short() {
        let (admission, _) = start();
        let unread = admission.memory.count_unsent(16 << 20);
        assert!(admission.check(Use::Answer(LARGE_BYTES)).is_ok());
        admission.memory.note(750 << 20);
        assert!(admission.check(Use::Answer(COUNTED_BYTES)).is_err());
        assert!(admission.reserve(Use::Reservation(LARGE_BYTES)).is_err());
        assert!(admission.check(Use::Answer(COUNTED_BYTES - 1)).is_ok());
        drop(unread);
        assert!(admission.check(Use::Answer(LARGE_BYTES)).is_ok());
    }

    #[test]
    fn answers_count_as_used_before_the_next_reading_shows_them() {
        let (admission, _) = start();
        admission.memory.note(500 << 20);
        let _unread = admission.memory.count_unsent(200 << 20);
        assert!(admission.check(Use::Answer(COUNTED_BYTES)).is_err());
        admission.memory.note(600 << 20);
        assert!(admission.check(Use::Answer(COUNTED_BYTES)).is_ok());
    }

    #[test]
    fn answers_that_are_being_built_share_the_memory_that_is_left() {
        let (admission, _) = start();
        admission.memory.note(500 << 20);
        let first = admission.reserve(Use::Reservation(200 << 20)).unwrap();
        assert!(
            admission.reserve(Use::Reservation(200 << 20)).is_err()
                && admission.reserve(Use::Reservation(1_000)).is_ok()
        );
        drop(first);
        assert!(
            admission.reserve(Use::Reservation(200 << 20)).is_ok()
                && admission.check(Use::Answer(400 << 20)).is_err()
        );
    }

    #[test]
    fn silent_connections_fill_the_port_before_their_buffers_could_fill_the_memory() {
        let (admission, _) = start();
        admission.memory.note(600 << 20);
        let reserve = || admission.memory.count_new_connection();
        let accept = || admission.memory.allows(Use::Connection).then(reserve);
        // 352.3 MiB are free below 93 %, and each counts 60 KiB.
        let mut silent = Vec::from_iter(std::iter::from_fn(accept).take(16_384));
        assert_eq!(silent.len(), 6_013);
        silent.pop();
        assert!(accept().is_some() && admission.memory.allows(Use::Stream));
    }

    #[test]
    fn a_write_must_fit_into_the_fullest_server() {
        let (admission, _) = start();
        admission.memory.note(100 << 20);
        for (peer_mib, room_mib) in [(100, 511), (700, 286), (900, 102), (950, 1)] {
            let peer = Memory::with_limit(Some(1 << 30));
            peer.note(peer_mib << 20);
            admission.memory.note_report(peer.report());
            assert_eq!(admission.memory.ledger().room(Work::Write) >> 20, room_mib);
            assert!(peer_mib + room_mib as u64 <= 1 << 10);
        }
    }

    #[tokio::test]
    async fn waiting_locks_take_no_room_from_other_requests() {
        let admission = Arc::new(start().0);
        let hold = |budget| {
            let mut intake = Intake::new(&admission, budget, &Arc::default());
            intake.grow_to(1 << 20).map(|()| intake)
        };
        let waiters = Vec::from_iter(std::iter::from_fn(|| hold(Budget::Waiters).ok()));
        assert!(!waiters.is_empty() && hold(Budget::Other).is_ok());
        let others = Vec::from_iter(std::iter::from_fn(|| hold(Budget::Other).ok()));
        assert!(!others.is_empty() && hold(Budget::Releases).is_ok());
    }

    #[tokio::test]
    async fn short_memory_refuses_bulk_first_and_never_what_frees_it() {
        let (admission, user) = start();
        let passes = |class, growth| {
            let cost = Cost::READ;
            let admitted = admission.admit_write(
                &Origin::SERVER,
                &user,
                WriteCost {
                    class,
                    cost,
                    growth,
                },
            );
            admitted.now_or_never().unwrap().is_ok()
        };
        for (used_mib, bulk, small) in [(500, true, true), (750, false, true), (900, false, false)]
        {
            admission.memory.note(used_mib << 20);
            assert_eq!(passes(Class::BulkWrites, Growth::Data), bulk);
            assert_eq!(
                admission.check(Use::Answer(BULK_ANSWER_BYTES)).is_ok(),
                bulk
            );
            assert_eq!(passes(Class::Writes, Growth::Data), small);
            assert!(
                passes(Class::BulkWrites, Growth::None)
                    && admission.check(Use::Answer(1_000)).is_ok()
            );
        }
        admission.memory.note(0);
        for (peer_mib, bulk, small) in [(700, true, true), (900, false, true), (950, false, false)]
        {
            let peer = Memory::with_limit(Some(1 << 30));
            peer.note(peer_mib << 20);
            admission.memory.note_report(peer.report());
            assert_eq!(passes(Class::BulkWrites, Growth::Data), bulk);
            assert_eq!(passes(Class::Writes, Growth::Data), small);
            assert!(admission.check(Use::Answer(BULK_ANSWER_BYTES)).is_ok());
        }
        // A peer is full. That alone must not leave the groups without leaders.
        for (used_mib, passed) in [(700, true), (850, false)] {
            admission.memory.note(used_mib << 20);
            assert_eq!(passes(Class::VitalWrites, Growth::Contenders), passed);
        }
    }
}
