//! Measures the memory of each client connection, whatever library or handler holds it
//! (docs/reference/overload.md#connections). [`eviction`](super::eviction) decides which to close.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Instant;

use quorate_heap::Account;
use quorate_replica::admission::Budget;
use tokio_util::sync::CancellationToken;

use super::Counted;
use super::backlog::Backlog;
use super::eviction::{Usage, victims};
use super::memory::Memory;
use super::registry::{Registration, Registry};
use super::slow_streams::LAG_MAX;
use super::unread::Unread;
use crate::metrics::{Metrics, resident_bytes};
use crate::throttle::Throttle;

/// Memory is checked whenever buffers have grown by this much, since a flood delays timers.
const CHECK_BYTES: usize = 4 << 20;

/// The footprints of all open connections.
pub(crate) struct Footprints {
    memory: Arc<Memory>,
    open: Registry<Footprint>,
    unchecked_bytes: AtomicUsize,
    metrics: Arc<Metrics>,
    warnings: Throttle,
}

impl Footprints {
    pub(super) fn new(memory: Arc<Memory>, metrics: Arc<Metrics>) -> Arc<Self> {
        Arc::new(Self {
            memory,
            open: Registry::default(),
            unchecked_bytes: AtomicUsize::new(0),
            metrics,
            warnings: Throttle::default(),
        })
    }

    pub(crate) fn open(self: &Arc<Self>, address: SocketAddr) -> Arc<Footprint> {
        self.open.add(|registration| Footprint {
            all: Arc::clone(self),
            _registration: registration,
            address,
            account: Account::default(),
            calls: Arc::default(),
            waiting_calls: Arc::default(),
            unread: Unread::default(),
            backlog: Arc::default(),
            intake_bytes: Default::default(),
            evicted: CancellationToken::new(),
        })
    }

    pub(crate) fn update_metric(&self) {
        let bytes: usize = self
            .open
            .list()
            .iter()
            .map(|open| open.account.bytes())
            .sum();
        self.metrics.http_buffer_bytes.set(bytes as f64);
    }

    /// The host with the most calls that wait at the port, and their number.
    pub(super) fn heaviest_host(&self) -> Option<(IpAddr, usize)> {
        let mut hosts = BTreeMap::<IpAddr, usize>::new();
        for connection in self.open.list() {
            if let calls @ 1.. = connection.waiting_calls.load(Relaxed) {
                *hosts.entry(connection.address.ip()).or_default() += calls;
            }
        }
        hosts.into_iter().max_by_key(|(_, calls)| *calls)
    }

    /// Reads the process's memory use, and closes the connections that hold too much of it.
    pub(crate) fn check_memory(&self) {
        self.memory.note(resident_bytes().unwrap_or(0));
        let Some(budget) = self.memory.ledger().connection_budget() else {
            return;
        };
        let (mut open, now) = (self.open.list(), Instant::now());
        open.retain(|connection| !connection.evicted.is_cancelled());
        let usages = Vec::from_iter(open.iter().map(|connection| connection.usage(now)));
        for index in victims(&usages, budget) {
            open[index].evicted.cancel();
            self.metrics.http_limit_closures.increment(1);
            if self.warnings.allows() {
                tracing::warn!(
                    address = %open[index].address,
                    error = "connections hold too much memory, and its buffers or unread answers are among the largest",
                    "closed a client's connection, which exceeded a limit"
                );
            }
        }
    }

    fn note_growth(&self, bytes: usize) {
        if bytes > 0 && self.unchecked_bytes.fetch_add(bytes, Relaxed) + bytes >= CHECK_BYTES {
            self.unchecked_bytes.store(0, Relaxed);
            self.check_memory();
        }
    }
}

/// One connection's memory. Run each of its tasks by [`measure`](Self::measure).
pub(crate) struct Footprint {
    all: Arc<Footprints>,
    _registration: Registration<Self>,
    address: SocketAddr,
    account: Account,
    calls: Arc<AtomicUsize>,
    /// New calls that wait for their turn at the port.
    waiting_calls: Arc<AtomicUsize>,
    unread: Unread,
    pub(crate) backlog: Arc<Backlog>,
    /// This connection's bytes in each [`Budget`].
    intake_bytes: [Arc<AtomicUsize>; Budget::COUNT],
    /// Cancelled when the connection has to close.
    pub(crate) evicted: CancellationToken,
}

impl Footprint {
    /// Charges this connection for the buffers that a task allocates.
    pub(crate) fn measure<F: Future>(self: Arc<Self>, task: F) -> impl Future<Output = F::Output> {
        let mut task = Box::pin(task);
        poll_fn(move |cx| {
            let before = self.account.bytes();
            let polled = self.account.charge(|| task.as_mut().poll(cx));
            (self.all).note_growth(self.account.bytes().saturating_sub(before));
            polled
        })
    }

    pub(crate) fn count_call(&self) -> Counted {
        Counted::add(&self.calls, 1)
    }

    pub(crate) fn count_waiting_call(&self) -> Counted {
        Counted::add(&self.waiting_calls, 1)
    }

    pub(crate) fn count_unsent(&self, bytes: usize) -> Counted {
        self.unread.add(bytes, Instant::now())
    }

    pub(crate) fn unsent_bytes(&self) -> usize {
        self.unread.bytes()
    }

    pub(crate) fn intake_bytes(&self, budget: Budget) -> &Arc<AtomicUsize> {
        &self.intake_bytes[budget as usize]
    }

    fn usage(&self, now: Instant) -> Usage {
        let held = |budget| self.intake_bytes(budget).load(Relaxed);
        let requests = held(Budget::VitalRequests)
            + held(Budget::Waiters)
            + held(Budget::Releases)
            + held(Budget::Other);
        Usage {
            bytes: self.account.bytes(),
            calls: self.calls.load(Relaxed),
            admitted_bytes: requests + self.unread.bytes(),
            stale_bytes: self.unread.bytes_older_than(LAG_MAX, now),
            is_vital: held(Budget::VitalStreams) > 0,
        }
    }
}
