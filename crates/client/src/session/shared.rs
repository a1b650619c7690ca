//! State shared by a session's driver and its handles: what it believes, readable without a lock.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use foldhash::fast::RandomState;
use indexmap::{IndexMap, IndexSet};
use quorate_types::{FencingToken, GroupName, Revision, Time};
use quorate_wire::api::{Directive, NodeDown, Report, TenureId};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc, oneshot, watch};

use super::SessionEvent;
use super::requests::Work;
use crate::client::Client;
use crate::clock;
use crate::error::{Error, ErrorKind};
use crate::kv::Places;
use crate::leadership::{Leadership, TenureCell};
use crate::lease::{LeaseCore, LeaseEvent};

/// Pause before a call that no server answered is tried again.
const RETRY: Duration = Duration::from_millis(500);
/// Least time without orders before an agent counts as cut off: longer than an election.
const ORDERS_SILENCE_MIN: Duration = Duration::from_millis(2_500);

/// # Invariants
/// - `cells` and `valid_until` never allow more than `belief` does: they are written while it is
///   locked, and what ends belief is written before what extends it.
#[derive(Debug)]
pub(crate) struct Shared {
    /// The process that opened the session. A forked child believes nothing.
    pub(crate) pid: u32,
    /// Notified after each update of `valid_until`.
    pub(crate) confirmation_changed: Notify,
    /// Until when the session is confirmed, on the boot-time clock; 0: it is not.
    pub(crate) valid_until: AtomicU64,
    /// Events that the owner has not taken yet.
    pub(crate) backlog: AtomicUsize,
    /// The session's places in the queues for locks.
    pub(crate) places: Places,
    /// Runs the driver, and other tasks that must not end before the session does.
    pub(crate) runtime: Handle,
    pub(crate) client: Client,
    /// Number of events that the owner has taken so far.
    pub(crate) taken: AtomicU64,
    /// Whether the session has asked for directives about shards.
    pub(crate) hosts_replicas: AtomicBool,
    /// Whether a refused resume ends the session. If not, it retries: its owner may set a new
    /// password meanwhile.
    pub(crate) ends_when_refused: AtomicBool,
    /// How many offers it has made as an agent.
    pub(crate) offers: AtomicU64,
    /// As an agent: the latest start of its node's service that it has heard of.
    pub(crate) service_start: watch::Sender<Revision>,
    /// While it serves as an agent: when it last heard its orders.
    orders_heard: Mutex<Option<Time>>,
    /// The groups that the session contends for, as far as this side knows.
    standing: Mutex<IndexSet<GroupName, RandomState>>,
    /// Notified after each change of belief.
    changed: Notify,
    belief: Mutex<Belief>,
    work: mpsc::WeakUnboundedSender<Work>,
    events: mpsc::WeakUnboundedSender<SessionEvent>,
}

#[derive(Debug)]
struct Belief {
    core: LeaseCore,
    /// Those that events have handed to the owner.
    cells: IndexMap<TenureId, Arc<TenureCell>, RandomState>,
}

impl Belief {
    /// A tenure's cell. Its token is that of the event, because the tenure may be over already.
    fn cell(&mut self, tenure: &TenureId, token: FencingToken) -> &Arc<TenureCell> {
        let core = &self.core;
        self.cells.entry(tenure.clone()).or_insert_with(|| {
            let cell = TenureCell {
                tenure: tenure.clone(),
                token: AtomicU64::new(token.0),
                leads: AtomicBool::new(false),
            };
            show(core, &cell);
            Arc::new(cell)
        })
    }

    /// Updates what `check` reads of one tenure.
    fn publish(&self, tenure: &TenureId) {
        if let Some(cell) = self.cells.get(tenure) {
            show(&self.core, cell);
        }
    }

    fn publish_all(&self) {
        for cell in self.cells.values() {
            show(&self.core, cell);
        }
    }
}

/// Writes what the core believes of a tenure where `check` reads it.
fn show(core: &LeaseCore, cell: &TenureCell) {
    let (token, leads) = core.token_and_lead(&cell.tenure).unwrap_or_default();
    if token != FencingToken::ZERO {
        cell.token.store(token.0, Ordering::SeqCst);
    }
    cell.leads.store(leads, Ordering::SeqCst);
}

impl Shared {
    pub(crate) fn new(
        client: Client,
        work: mpsc::WeakUnboundedSender<Work>,
        events: mpsc::WeakUnboundedSender<SessionEvent>,
    ) -> Self {
        let belief = Belief {
            core: LeaseCore::new(client.options().drift),
            cells: IndexMap::default(),
        };
        Self {
            pid: std::process::id(),
            confirmation_changed: Notify::new(),
            valid_until: AtomicU64::new(0),
            backlog: AtomicUsize::new(0),
            places: Places::default(),
            runtime: Handle::current(),
            client,
            taken: AtomicU64::new(0),
            hosts_replicas: AtomicBool::new(false),
            ends_when_refused: AtomicBool::new(false),
            offers: AtomicU64::new(0),
            service_start: watch::Sender::default(),
            orders_heard: Mutex::new(None),
            standing: Mutex::default(),
            changed: Notify::new(),
            belief: Mutex::new(belief),
            work,
            events,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Belief> {
        self.belief
            .lock()
            .expect("nothing panics while it holds this lock")
    }

    /// Changes the belief. Tenures that ended are published before the confirmation is extended.
    fn change<T>(&self, tenure: Option<&TenureId>, change: impl FnOnce(&mut LeaseCore) -> T) -> T {
        let mut belief = self.lock();
        let result = change(&mut belief.core);
        match tenure {
            Some(tenure) => belief.publish(tenure),
            // Nothing is believed without a confirmation, so a node that leaves 100,000 groups says
            // so at once.
            None if belief.core.is_gone() => {}
            None => belief.publish_all(),
        }
        self.publish_confirmation(&belief);
        self.changed.notify_waiters();
        result
    }

    /// The groups that the session contends for.
    pub(crate) fn standing(&self) -> MutexGuard<'_, IndexSet<GroupName, RandomState>> {
        let standing = self.standing.lock();
        standing.expect("nothing panics while it holds this lock")
    }

    /// Waits until the session takes part in no tenure.
    pub(crate) async fn idle(&self) {
        loop {
            let mut changed = pin!(self.changed.notified());
            changed.as_mut().enable();
            if self.lock().core.tenures().next().is_none() {
                return;
            }
            changed.await;
        }
    }

    fn publish_confirmation(&self, belief: &Belief) {
        let until = belief.core.valid_until().map_or(0, |until| until.0);
        self.valid_until.store(until, Ordering::SeqCst);
        self.confirmation_changed.notify_waiters();
    }

    pub(crate) fn keep_alive_sent(&self, now: Time) -> u64 {
        self.lock().core.keep_alive_sent(now)
    }

    /// Processes the messages that concern belief.
    pub(crate) fn on_down(&self, down: &NodeDown) {
        match down {
            NodeDown::KeptAlive {
                seq,
                ttl_ms,
                directive_seq,
            } => {
                let mut belief = self.lock();
                let ttl = Duration::from_millis(*ttl_ms);
                belief.core.keep_alive_answered(*seq, ttl, *directive_seq);
                self.publish_confirmation(&belief);
            }
            NodeDown::Directive(Directive { seq, tenure, kind }) => {
                self.change(Some(tenure), |core| {
                    core.on_directive(*seq, tenure.clone(), kind.clone());
                });
            }
            NodeDown::Standing {
                directive_seq,
                tenures,
            } => {
                self.change(None, |core| {
                    core.on_standing(*directive_seq, tenures.clone());
                });
            }
            NodeDown::SessionGone => self.change(None, LeaseCore::session_gone),
            NodeDown::Opened { .. }
            | NodeDown::RequestDone { .. }
            | NodeDown::RequestUnknown { .. }
            | NodeDown::Refused { .. } => {}
        }
    }

    /// Counts a directive about a shard, and returns whether it is the next one.
    pub(crate) fn on_other_directive(&self, seq: quorate_types::DirectiveSeq) -> bool {
        let mut belief = self.lock();
        let is_next = belief.core.on_other_directive(seq);
        self.publish_confirmation(&belief);
        is_next
    }

    pub(crate) fn widen_drift(&self, drift: quorate_types::DriftBound) {
        self.lock().core.widen_drift(drift);
    }

    pub(crate) fn begin_release(&self, tenure: &TenureId) {
        self.change(Some(tenure), |core| core.begin_release(tenure));
    }

    pub(crate) fn session_gone(&self) {
        self.change(None, LeaseCore::session_gone);
    }

    pub(crate) fn close(&self) {
        self.change(None, LeaseCore::close);
    }

    pub(crate) fn is_gone(&self) -> bool {
        self.lock().core.is_gone()
    }

    pub(crate) fn processed(&self) -> quorate_types::DirectiveSeq {
        self.lock().core.processed()
    }

    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.lock().core.next_deadline()
    }

    /// Announces an event to the owner.
    fn announce(&self, to: &mpsc::UnboundedSender<SessionEvent>, event: SessionEvent) {
        self.backlog.fetch_add(1, Ordering::Relaxed);
        // An owner that dropped its events relies on `check` alone.
        if to.send(event).is_err() {
            self.backlog.store(0, Ordering::Relaxed);
        }
    }

    /// Tells the owner something that the driver does not know, unless the session is over.
    pub(crate) fn tell(&self, event: SessionEvent) {
        // The lock keeps the end of the session the last event.
        let belief = self.lock();
        if let Some(events) = self.events.upgrade().filter(|_| !belief.core.is_gone()) {
            self.announce(&events, event);
        }
    }

    fn orders_heard(&self) -> MutexGuard<'_, Option<Time>> {
        let heard = self.orders_heard.lock();
        heard.expect("no holder of this lock panics")
    }

    /// Notes when its agent has heard its orders; `None` once it serves no more.
    pub(crate) fn note_orders(&self, at: Option<Time>) {
        *self.orders_heard() = at;
    }

    /// Whether its agent has not heard its orders for `limit`. Its calls can fail while its
    /// stream works, and the servers take a live session for an agent that obeys.
    pub(crate) fn has_missed_orders(&self, limit: Duration) -> bool {
        let heard = *self.orders_heard();
        heard.is_some_and(|at| clock::now().since(at) > ORDERS_SILENCE_MIN.max(limit))
    }

    /// Repeats a call until a server decides it, or the session is over.
    pub(crate) async fn until_answered<T, Fut>(&self, call: impl Fn() -> Fut) -> Result<T, Error>
    where
        Fut: Future<Output = Result<T, Error>>,
    {
        loop {
            match call().await {
                Err(error)
                    if !self.is_gone()
                        && matches!(error.kind(), ErrorKind::Retry | ErrorKind::Unknown) =>
                {
                    tokio::time::sleep(RETRY).await;
                }
                answered => return answered,
            }
        }
    }

    /// Queues a report. The driver sends it until it is decided.
    pub(crate) fn report(
        &self,
        tenure: TenureId,
        report: Report,
    ) -> oneshot::Receiver<Result<(), Error>> {
        let (waiter, decided) = oneshot::channel();
        if let Some(work) = self.work.upgrade() {
            // If the driver is gone, the waiter is dropped, which reports that the session is over.
            let _ = work.send(Work::Report {
                tenure,
                report,
                waiter,
            });
        }
        decided
    }

    /// Announces what is new to the owner. Returns whether the full list of tenures is needed.
    pub(crate) fn announce_new(self: &Arc<Self>, to: &mpsc::UnboundedSender<SessionEvent>) -> bool {
        let mut belief = self.lock();
        let mut resync = false;
        for event in belief.core.poll(clock::now()) {
            if matches!(event, LeaseEvent::NeedResync { .. }) {
                resync = true;
            } else if let Some(event) = self.told(&mut belief, event) {
                self.announce(to, event);
            }
        }
        resync
    }

    fn told(self: &Arc<Self>, belief: &mut Belief, event: LeaseEvent) -> Option<SessionEvent> {
        let mut begun = |tenure: &TenureId, token: FencingToken| {
            Leadership::new(belief.cell(tenure, token).clone(), self.clone())
        };
        let mut leadership = |tenure: &TenureId| begun(tenure, FencingToken::ZERO);
        Some(match event {
            LeaseEvent::Poll {
                tenure,
                token,
                deadline_ms,
            } => SessionEvent::Poll {
                leadership: begun(&tenure, token),
                deadline_ms,
            },
            LeaseEvent::Elected {
                tenure,
                token,
                deadline_ms,
                predecessor,
            } => SessionEvent::Elected {
                leadership: begun(&tenure, token),
                deadline_ms,
                predecessor,
            },
            LeaseEvent::Activated {
                tenure,
                token,
                predecessor,
            } => SessionEvent::Active {
                leadership: begun(&tenure, token),
                predecessor,
            },
            LeaseEvent::CatchUp { tenure } => SessionEvent::CatchUp {
                leadership: leadership(&tenure),
            },
            LeaseEvent::Draining {
                tenure,
                deadline_ms,
                successor,
            } => SessionEvent::HandoverRequested {
                leadership: leadership(&tenure),
                deadline_ms,
                successor,
            },
            LeaseEvent::Continue { tenure } => SessionEvent::Continue {
                leadership: leadership(&tenure),
            },
            LeaseEvent::Unconfirmed { tenure } => SessionEvent::Unconfirmed {
                leadership: leadership(&tenure),
            },
            LeaseEvent::Confirmed { tenure } => SessionEvent::Confirmed {
                leadership: leadership(&tenure),
            },
            LeaseEvent::Revoked { tenure } => SessionEvent::Revoked {
                leadership: leadership(&tenure),
            },
            LeaseEvent::StandBy { tenure } => {
                Self::forget(belief, &tenure);
                SessionEvent::StandBy { tenure }
            }
            LeaseEvent::Lost { tenure, cause } => {
                Self::forget(belief, &tenure);
                SessionEvent::Lost { tenure, cause }
            }
            LeaseEvent::SessionLost { cause } => SessionEvent::SessionLost { cause },
            LeaseEvent::NeedResync { .. } => return None,
        })
    }

    /// Drops the cell of a tenure that is over; handles keep theirs, which says so. If only the
    /// part as a successor ended, the session may still take part in the tenure.
    fn forget(belief: &mut Belief, tenure: &TenureId) {
        if belief.core.is_gone() {
            belief.cells.clear();
        } else if !belief.core.takes_part(tenure)
            && let Some(cell) = belief.cells.swap_remove(tenure)
        {
            cell.leads.store(false, Ordering::SeqCst);
        }
    }
}
