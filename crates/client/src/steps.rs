//! Carries out steps of operations on a node, for a session (docs/guides/operations.md).

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_types::{
    NodeHealth, OperationNumber, Revision, StepOrder, StepOutcome, StepReport, StepResult,
};
use quorate_wire::api::{AgentOrder, AgentView, ApiErrorKind, Done};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{MissedTickBehavior, interval};

use crate::error::Error;
use crate::session::Session;

/// How often progress is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The servers keep no more of a text, and refuse a very large report.
const TEXT_BYTES_MAX: usize = 512;

/// The answer to [`Session::offer_agent`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Offered {
    /// The revision after the offer. Later orders have higher tokens.
    pub revision: Revision,
}

/// Tells people how far a step is.
#[derive(Clone, Debug)]
pub struct StepProgress(watch::Sender<String>);

impl StepProgress {
    /// Replaces what was said before. Sent at most once a second.
    pub fn say(&self, said: impl Into<String>) {
        let mut said = said.into();
        said.truncate(said.floor_char_boundary(TEXT_BYTES_MAX));
        self.0.send_replace(said);
    }
}

/// An order of a step, without what it says.
type OrderKey = (OperationNumber, u32, u32);

fn key_of(order: &StepOrder) -> OrderKey {
    (order.operation, order.step, order.attempt)
}

struct Running {
    task: AbortHandle,
    said: watch::Receiver<String>,
}

/// The orders of one agent.
#[derive(Default)]
struct Work {
    tasks: JoinSet<StepReport>,
    running: BTreeMap<OrderKey, Running>,
    /// Orders that have ended. A server that lags still lists them.
    ended: BTreeSet<OrderKey>,
}

impl Work {
    /// Stops the orders that were taken away. No other step may begin before they have stopped.
    async fn retain(&mut self, orders: &[AgentOrder]) {
        let is_left = |key: &OrderKey| orders.iter().any(|it| key_of(&it.order) == *key);
        for (_, gone) in self.running.iter().filter(|(key, _)| !is_left(key)) {
            gone.task.abort();
            while !gone.task.is_finished() {
                tokio::task::yield_now().await;
            }
        }
        self.running.retain(|key, _| is_left(key));
        self.ended.retain(is_left);
    }

    /// The next order that ends by itself.
    async fn next_report(&mut self) -> Option<(OrderKey, StepReport)> {
        loop {
            let (id, mut report) = match self.tasks.join_next_with_id().await? {
                Ok(ended) => ended,
                Err(error) => (
                    error.id(),
                    StepOutcome::Failed("its handler panicked".into()).into(),
                ),
            };
            if let Some((&key, _)) = self.running.iter().find(|(_, it)| it.task.id() == id) {
                self.running.remove(&key);
                self.ended.insert(key);
                if let StepOutcome::Failed(why) | StepOutcome::NeedsOperator(why) =
                    &mut report.outcome
                {
                    why.truncate(why.floor_char_boundary(TEXT_BYTES_MAX));
                }
                for output in [&mut report.stdout, &mut report.stderr] {
                    output.drain(
                        ..output.ceil_char_boundary(output.len().saturating_sub(TEXT_BYTES_MAX)),
                    );
                }
                return Some((key, report));
            }
        }
    }

    fn news(&mut self) -> Vec<(OrderKey, String)> {
        let changed =
            (self.running.iter_mut()).filter(|(_, it)| it.said.has_changed().unwrap_or(false));
        changed
            .map(|(key, it)| (*key, it.said.borrow_and_update().clone()))
            .collect()
    }
}

/// The budget may not allow an old order any more. The next try checks it again.
fn refuse_late(order: &AgentOrder) -> StepReport {
    let why = "the order reached its node too late, and was not run".to_owned();
    // After `Failed`, the retry would not know that an earlier attempt was interrupted.
    match order.is_interrupted {
        true => StepOutcome::NeedsOperator(why).into(),
        false => StepOutcome::Failed(why).into(),
    }
}

/// Tracks when an agent last heard its orders, until this is dropped.
struct Serving<'a>(&'a Session);

impl Serving<'_> {
    fn note_orders(&self) {
        self.0.shared().note_orders(Some(crate::clock::now()));
    }
}

impl Drop for Serving<'_> {
    fn drop(&mut self) {
        self.0.shared().note_orders(None);
    }
}

impl Session {
    /// Offers to carry out steps on a node, and runs `handler` for each that is ordered, until the
    /// session is over. It returns `Ok` once the step is done, or why it failed.
    ///
    /// The handler of a step that was taken away is dropped. Its process may also end at any time:
    /// then the step is ordered again, with [`StepOrder::is_repeated`], and the handler should first
    /// check what was done.
    ///
    /// # Errors
    /// `SessionLost`: open a new session. `Conflict`: another agent works on this node. `Denied`:
    /// the caller lacks the role `node`.
    pub async fn serve_steps<F, Fut>(&self, agent: AgentView, handler: F) -> Result<(), Error>
    where
        F: Fn(StepOrder, StepProgress) -> Fut + Send,
        Fut: Future<Output = Result<(), String>> + Send + 'static,
    {
        self.offer_agent(&agent, &NodeHealth::Unchecked, Revision::ZERO)
            .await?;
        let orders = self.serve_orders(move |order, progress| {
            let handled = handler(order.order, progress);
            async {
                handled
                    .await
                    .map_or_else(StepOutcome::Failed, |()| StepOutcome::Done)
                    .into()
            }
        });
        tokio::select! {
            ended = orders => ended,
            ended = self.answer_roll_calls(&agent) => ended,
        }
    }

    /// Repeats the offer of an agent without a health check whenever the servers ask for it. Run it
    /// beside [`serve_orders`](Self::serve_orders), or steps on other nodes wait for this session's
    /// keep-alives instead, which takes up to a TTL.
    ///
    /// # Errors
    /// As for [`serve_steps`](Self::serve_steps).
    pub async fn answer_roll_calls(&self, agent: &AgentView) -> Result<(), Error> {
        let (mut due, mut answered) = (self.service_start(), Revision::ZERO);
        loop {
            answered = match due.wait_for(|due| *due > answered).await {
                Ok(due) => *due,
                Err(_) => return Ok(()),
            };
            self.offer_agent(agent, &NodeHealth::Unchecked, answered)
                .await?;
        }
    }

    /// A revision that rises when the service on this agent's node opens a session, and when a step
    /// on another node asks whether this one is up. It rises only while
    /// [`serve_orders`](Self::serve_orders) runs.
    #[must_use]
    pub fn service_start(&self) -> watch::Receiver<Revision> {
        self.shared().service_start.subscribe()
    }

    /// Offers to carry out steps on a node, for [`serve_orders`](Self::serve_orders). Call it again
    /// when the commands or the node's health change.
    ///
    /// A restart may have wiped the service, so a pass counts only for one of its sessions. Read
    /// [`service_start`](Self::service_start) before the check, and check and offer again when
    /// it changes: steps on other nodes wait for that.
    ///
    /// # Errors
    /// As for [`serve_steps`](Self::serve_steps).
    pub async fn offer_agent(
        &self,
        agent: &AgentView,
        health: &NodeHealth,
        service_start: Revision,
    ) -> Result<Offered, Error> {
        let (client, session) = (self.client(), self.key());
        let seq = self.shared().offers.fetch_add(1, Ordering::Relaxed);
        let offered = self
            .shared()
            .until_answered(|| client.offer_agent(session, agent, health, service_start, seq));
        let revision = offered.await?.revision;
        Ok(Offered { revision })
    }

    /// Like [`serve_steps`](Self::serve_steps), for an agent that has made its offer, keeps a
    /// journal of its steps, and reports their output.
    ///
    /// # Errors
    /// As for [`serve_steps`](Self::serve_steps).
    pub async fn serve_orders<F, Fut>(&self, handler: F) -> Result<(), Error>
    where
        F: Fn(AgentOrder, StepProgress) -> Fut + Send,
        Fut: Future<Output = StepReport> + Send + 'static,
    {
        let (client, session) = (self.client(), self.key());
        let take = |known| {
            self.shared()
                .until_answered(move || client.take_orders(session, known))
        };
        // Outlasts the loop's other events: it may take long to find a server that answers.
        let mut taking = pin!(take(Revision::ZERO));
        let (mut work, serving) = (Work::default(), Serving(self));
        serving.note_orders();
        let mut progress = interval(PROGRESS_INTERVAL);
        progress.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                taken = &mut taking => {
                    let taken = taken?;
                    let is_late = self.is_node && self.shared().has_missed_orders(self.ttl());
                    serving.note_orders();
                    taking.set(take(taken.revision));
                    let service_start = &self.shared().service_start;
                    if *service_start.borrow() < taken.service_start {
                        service_start.send_replace(taken.service_start);
                    }
                    work.retain(&taken.orders).await;
                    for order in taken.orders {
                        let key = key_of(&order.order);
                        if !work.running.contains_key(&key) && !work.ended.contains(&key) {
                            let (sender, said) = watch::channel(String::new());
                            let task = match is_late {
                                true => work.tasks.spawn(std::future::ready(refuse_late(&order))),
                                false => work.tasks.spawn(handler(order, StepProgress(sender))),
                            };
                            work.running.insert(key, Running { task, said });
                        }
                    }
                }
                Some((key, report)) = work.next_report() => {
                    self.report(|| client.end_step(session, key, &report)).await?;
                }
                _ = progress.tick(), if !work.running.is_empty() => {
                    for (key, said) in work.news() {
                        let said = StepResult::Running(said);
                        self.report(|| client.report_step(session, key, said.clone())).await?;
                    }
                }
            }
        }
    }

    /// Reports about an order. It may have been taken away meanwhile.
    async fn report<Fut>(&self, call: impl Fn() -> Fut) -> Result<(), Error>
    where
        Fut: Future<Output = Result<Done, Error>>,
    {
        use ApiErrorKind::{StaleStep, UnknownOperation};
        match self.shared().until_answered(call).await {
            Err(error) if matches!(error.api_kind(), Some(StaleStep | UnknownOperation)) => Ok(()),
            other => other.map(drop),
        }
    }
}
