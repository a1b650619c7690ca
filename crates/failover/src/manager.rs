//! The state machine of one managed database. `lead` has the primary's part, `follow` a replica's,
//! `sync` judges how far a copy is behind, and `view` is what they show.

mod follow;
mod lead;
mod sync;
mod view;

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::time::Duration;

use quorate_types::{
    Assignment, ContenderSpec, DataId, DataPosition, FencingToken, NodeName, Position,
    ReplicaReport, ReplicaRole, Revision, ShardId, Time, stable_hash,
};

use crate::driver::{Log, Observation, Order, Outage, Role};
use crate::status::{Question, Serving, Status};
use crate::stored::Stored;
use follow::{Poll, REJOIN_TIMEOUT};
use lead::{Lead, Stopping};
use sync::SyncState;

/// How often the database and the peers are asked while a client waits for the outcome.
const HASTE: Duration = Duration::from_millis(4);
/// A change of members takes several rounds of questions, which must not grow with the TTL.
const ASK_INTERVAL_MAX: Duration = Duration::from_millis(500);
/// The pause before a report is repeated that the servers have not acted on.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// What does not change while an agent runs.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This node.
    pub node: NodeName,
    /// Where other agents reach this one.
    pub port: String,
    /// The length of sessions and promises, and how long a database may be silent.
    pub ttl: Duration,
    /// The pause between two orders to the driver.
    pub interval: Duration,
    /// A random number, for the ids of copies.
    pub seed: u64,
}

/// What the caller of [`Manager::step`] has to do, in this order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Make this durable before anything else is done or answered.
    Store(Box<Stored>),
    /// Give this to the driver, and its result to [`Manager::on_result`], however long it takes.
    Order(Order),
    /// Send this to the servers.
    Report(ReplicaReport),
    /// Release this tenure, if the session has it. A handover names its last offset.
    Release(FencingToken, Option<Position>),
    /// Decline this tenure's handover.
    Decline(FencingToken),
    /// Ask each peer, and give the answers to [`Manager::on_answer`].
    Ask(Question),
}

/// The driver's results.
#[derive(Debug, Default)]
struct Database {
    /// The last order, and when it was given.
    order: Option<(Order, Time)>,
    is_busy: bool,
    /// The last tenure that it was told to follow.
    followed: FencingToken,
    /// The last tenure that a peer was seen to serve.
    leader_seen: FencingToken,
    seen: Option<Seen>,
    /// Whether this process has observed the database, and so has run `Stored::check_age`.
    was_observed: bool,
    /// Why the last finished order failed.
    outage: Option<Outage>,
    /// When the last finished order was given.
    checked_at: Time,
}

impl Database {
    fn is_dead(&self) -> bool {
        matches!(self.outage, Some(Outage::Stopped(_)))
    }
}

#[derive(Debug)]
struct Seen {
    it: Observation,
    ordered_at: Time,
    at: Time,
}

#[derive(Debug)]
struct Peer {
    status: Status,
    asked_at: Time,
}

/// What operators have said.
#[derive(Clone, Copy, Debug, Default)]
struct Wishes {
    /// Whether the servers have said that the set does not exist.
    is_unfounded: bool,
    is_first_primary: bool,
    is_paused: bool,
    /// When the agent was told to stop.
    leaves_at: Option<Time>,
}

/// State that ends with the session.
#[derive(Debug, Default)]
struct Hosting {
    assignment: Option<Assignment>,
    poll: Option<Poll>,
    /// The token of the last poll, answered or not.
    polled: FencingToken,
    /// When the servers were last heard.
    contact_at: Time,
    lease: (FencingToken, Time),
    /// The priority with which this session stands.
    priority: Option<i32>,
    report_at: Time,
    /// The session is over, and this is kept for a primary that goes on by promises.
    is_lost: bool,
}

/// When peers were last asked, and what they know of this node.
#[derive(Debug, Default)]
struct Gossip {
    asked_at: Option<Time>,
    told: ([FencingToken; 2], Option<Serving>, usize, [bool; 2]),
}

/// Manages one database.
///
/// Call the `on_` methods as things happen, and [`step`](Self::step) after each and at
/// [`wake_at`](Self::wake_at). Keep a session open exactly while
/// [`wants_session`](Self::wants_session).
///
/// # Invariants
/// - The fence's deadline never passes both the session's lease and the followers' promises.
/// - A poll is answered only for a parked database, and never during a promise.
/// - A tenure is released, and announced as stopped, only once its database takes no writes.
#[derive(Debug)]
pub struct Manager {
    settings: Settings,
    stored: Stored,
    durable: Stored,
    database: Database,
    hosting: Hosting,
    wishes: Wishes,
    peers: BTreeMap<NodeName, Peer>,
    gossip: Gossip,
    lead: Option<Lead>,
    stopping: Option<Stopping>,
    stopped: FencingToken,
    promised_until: Time,
    /// Until when replicas with less data are to wait for this former primary's answer.
    rejoins_until: Time,
    sync: SyncState,
    outputs: Vec<Output>,
}

impl Manager {
    /// Takes over from an agent that left `stored` behind.
    #[must_use]
    pub fn new(settings: Settings, stored: Stored, now: Time) -> Self {
        let promised = stored.promise.map_or(0, |it| it.duration_ms);
        Self {
            settings,
            durable: stored.clone(),
            database: Database::default(),
            hosting: Hosting::default(),
            wishes: Wishes::default(),
            peers: BTreeMap::new(),
            gossip: Gossip::default(),
            lead: None,
            stopping: (stored.led > FencingToken::ZERO).then(|| Stopping::inherited(&stored, now)),
            stopped: FencingToken::ZERO,
            promised_until: now + Duration::from_millis(promised),
            rejoins_until: Time::ZERO,
            sync: SyncState::default(),
            outputs: Vec::new(),
            stored,
        }
    }

    /// The servers have sent this node's assignment.
    pub fn on_assignment(&mut self, now: Time, assignment: Assignment) {
        if self.stored.shard != Some(assignment.shard.id) {
            self.stop_leading(now);
            self.stored.join_shard(assignment.shard.id);
            self.stopped = FencingToken::ZERO;
            self.peers.clear();
            self.database.leader_seen = FencingToken::ZERO;
            // The flag may be left from a deleted set with the same name.
            self.wishes.is_first_primary = false;
        }
        if let Some(leader) = &assignment.leader {
            self.raise_fence(leader.token);
            if leader.token > self.stored.led {
                self.rejoins_until = Time::ZERO;
            }
        }
        self.hosting.assignment = Some(assignment);
        self.hosting.report_at = now;
    }

    /// The servers have ended the session. A primary goes on as if it were cut off from them, until
    /// a poll could succeed.
    pub fn on_session_lost(&mut self, now: Time) {
        self.on_contact(now);
        self.hosting.polled = FencingToken(self.stored.led.0 + 1);
        self.hosting.lease = Default::default();
        self.hosting.is_lost = true;
    }

    /// The servers have answered. Call it every second while they do, and ask them at once when the
    /// database goes down.
    pub fn on_contact(&mut self, now: Time) {
        self.hosting.contact_at = now;
    }

    /// The agent has closed the session, or that no longer has a replica.
    pub fn on_unassigned(&mut self, now: Time) {
        self.stop_leading(now);
        self.hosting = Hosting::default();
    }

    /// This node's replica has left a replica set.
    pub fn on_deleted(&mut self, now: Time, shard: ShardId) {
        if self.stored.shard == Some(shard) {
            self.on_unassigned(now);
        }
    }

    /// The replica set exists, and this is what its operator wants. Read it anew after each
    /// assignment.
    pub fn on_settings(&mut self, is_first_primary: bool, is_paused: bool) {
        self.wishes.is_unfounded = false;
        self.wishes.is_first_primary = is_first_primary;
        self.wishes.is_paused = is_paused;
    }

    /// The servers know no such replica set.
    pub fn on_unfounded(&mut self) {
        self.wishes.is_unfounded = true;
    }

    /// The servers have named a peer's port.
    pub fn on_peer(&mut self, node: &NodeName, port: &str) {
        self.stored.ports.insert(node.clone(), port.into());
    }

    /// Forgets a peer that no longer contends, unless its promises may count. Returns whether it
    /// did.
    pub fn forget_peer(&mut self, node: &NodeName) -> bool {
        let assignment = self.hosting.assignment.as_ref();
        let is_gone = assignment.is_some_and(|it| it.set.member_on(node).is_none());
        if is_gone {
            self.peers.remove(node);
            self.stored.ports.remove(node);
        }
        is_gone
    }

    /// The driver has finished its order.
    ///
    /// # Panics
    /// If there was none.
    pub fn on_result(&mut self, now: Time, result: Result<Observation, Outage>) {
        let ordered_at = self.database.order.as_ref().expect("it was ordered").1;
        (self.database.is_busy, self.database.checked_at) = (false, ordered_at);
        match result {
            Ok(mut it) => {
                self.stored.resolve_alias(&mut it);
                if let (Some((Order::Save(tail), _)), true) =
                    (&self.database.order, it.is_tail_saved)
                {
                    self.stored.note_saved(tail.range);
                }
                self.database.outage = None;
                self.database.seen = Some(Seen {
                    it,
                    ordered_at,
                    at: now,
                });
            }
            Err(outage) => self.database.outage = Some(outage),
        }
    }

    /// Decides what to do.
    pub fn step(&mut self, now: Time) -> Vec<Output> {
        self.note_observation(now);
        if let Some((_, serving)) = self.leader(now) {
            self.database.leader_seen = serving.token;
        }
        self.step_lead(now);
        if self.hosting.is_lost && self.lead.is_none() {
            if self.stopping.is_some() && self.polled(now) > FencingToken::ZERO {
                self.rejoins_until = now + REJOIN_TIMEOUT;
            }
            self.hosting = Hosting::default();
        }
        self.answer_poll(now);
        self.report_copy(now);
        self.order(now);
        self.ask_peers(now);
        if self.stored != self.durable {
            self.durable = self.stored.clone();
            self.outputs
                .insert(0, Output::Store(Box::new(self.stored.clone())));
        }
        std::mem::take(&mut self.outputs)
    }

    /// When to call [`step`](Self::step) if nothing happens.
    #[must_use]
    pub fn wake_at(&self, now: Time) -> Time {
        let is_waiting = self.hosting.poll.is_some()
            || self.stopping.as_ref().is_some_and(Stopping::has_deadline);
        let order = self.database.order.as_ref();
        let order_at = order.filter(|_| !self.database.is_busy);
        let times = [
            order_at.map(|(_, at)| *at + self.order_interval(now)),
            self.gossip.asked_at.map(|at| at + self.ask_interval()),
            self.lead.as_ref().and_then(|_| self.silent_at()),
            self.lead.as_ref().map(|_| self.writable_until()),
            is_waiting.then(|| now + 5 * HASTE),
        ];
        let later = times.into_iter().flatten().filter(|at| *at > now);
        later.min().unwrap_or(now + self.settings.interval)
    }

    /// Whether the node should have a session. Without one it is passed over in elections and
    /// handovers, and operations count it as down.
    #[must_use]
    pub fn wants_session(&self, now: Time) -> bool {
        if self.hosting.is_lost {
            return false;
        }
        if self.has_tenure() {
            return true;
        }
        let stood = self.hosting.priority;
        // The servers take a priority only once in a session.
        let has_priority = |seen: &Seen| stood.is_none_or(|it| it == seen.it.priority);
        !self.is_down(now) && self.database.seen.as_ref().is_some_and(has_priority)
    }

    fn raise_fence(&mut self, token: FencingToken) {
        self.stored.fence = self.stored.fence.max(token);
    }

    /// When the database counts as hung, unless it answers.
    fn silent_at(&self) -> Option<Time> {
        Some(self.database.seen.as_ref()?.at + self.settings.ttl)
    }

    fn is_down(&self, now: Time) -> bool {
        self.database.is_dead() || self.silent_at().is_none_or(|at| now >= at)
    }

    /// The last observation, unless the database has failed since.
    fn current(&self, now: Time) -> Option<&Seen> {
        let seen = self.database.seen.as_ref();
        seen.filter(|_| self.database.outage.is_none() && !self.is_down(now))
    }

    fn position(&self, now: Time) -> Option<DataPosition> {
        self.stored.position(&self.current(now)?.it.log)
    }

    fn new_data_id(&self, now: Time) -> DataId {
        let numbers = [self.settings.seed, now.0];
        DataId(stable_hash(numbers.into_iter().flat_map(u64::to_le_bytes)).max(1))
    }

    fn note_observation(&mut self, now: Time) {
        let (before, id) = (self.stored.data(), self.new_data_id(now));
        let Some(seen) = &self.database.seen else {
            return;
        };
        if !std::mem::replace(&mut self.database.was_observed, true) {
            self.stored.check_age(&seen.it);
        }
        self.stored.observe(&seen.it, || id);
        if self.stored.data() != before {
            self.sync = SyncState::default();
            self.hosting.report_at = now;
        }
        self.note_sync(now);
    }

    /// Why the agent leaves a database alone that it has never managed.
    fn reason_to_abstain(&self, seen: &Observation) -> Option<&'static str> {
        let Some(assignment) = &self.hosting.assignment else {
            return Some("the servers have given it no replica");
        };
        let has_data = !matches!(seen.log, Log::History { is_empty: true, .. });
        // An agent that has lost its file learns from its peers that the data is the set's.
        let is_ours = matches!(seen.log, Log::History { .. })
            && self.stored.exact_position(&seen.log).is_some();
        match assignment.set.members.is_empty() {
            // Whoever stands first is elected, and the others copy its data.
            true if !self.wishes.is_first_primary => Some("it waits for the first primary"),
            true if seen.role.is_linked() => {
                Some("it is to be the first primary, but replicates from another")
            }
            false if seen.role == Role::Primary && has_data && !is_ours => Some(
                "it is a primary with data of its own; \
                 to have that replaced, run `REPLICAOF 127.0.0.1 0` there",
            ),
            _ => None,
        }
    }

    /// Stands with this copy, and asks for it to become a member.
    fn report_copy(&mut self, now: Time) {
        let (Some(seen), Some(assignment)) = (self.current(now), &self.hosting.assignment) else {
            return;
        };
        let abstains = !self.stored.is_managed && self.reason_to_abstain(&seen.it).is_some();
        if abstains || now < self.hosting.report_at || self.wishes.leaves_at.is_some() {
            return;
        }
        let shard = assignment.shard.clone();
        let data = self.stored.data().expect("the database was observed");
        let report = if assignment.standing != Some(data) {
            let mut spec = ContenderSpec {
                priority: seen.it.priority,
                ..ContenderSpec::default()
            };
            spec.configuration.endpoints =
                vec![seen.it.address.clone(), self.settings.port.clone()];
            // The first primary goes on serving until it is polled.
            self.stored.is_managed |= !assignment.set.members.is_empty();
            self.hosting.priority = Some(spec.priority);
            ReplicaReport::Stand { shard, data, spec }
        } else if assignment.role == ReplicaRole::Loading && self.leader(now).is_some() {
            // It has to be a member before it may replicate, since `WAIT` counts every replica.
            // The leader confirms that only when other members have the earlier writes.
            ReplicaReport::Progress {
                shard,
                data,
                is_loaded: true,
            }
        } else {
            return;
        };
        self.hosting.report_at = now + REPORT_INTERVAL;
        self.outputs.push(Output::Report(report));
    }

    fn order_interval(&self, now: Time) -> Duration {
        let is_awaited = self.leader(now).is_some_and(|(_, it)| it.is_handing_over);
        if is_awaited {
            HASTE
        } else {
            self.settings.interval
        }
    }

    fn order(&mut self, now: Time) {
        if self.database.is_busy {
            return;
        }
        let order = match &self.lead {
            Some(_) => self.leader_order(now),
            None => self.follower_order(now),
        };
        let is_due = self.database.order.as_ref().is_none_or(|(last, at)| {
            let is_new = discriminant(last) != discriminant(&order) && order != Order::Observe;
            is_new || now >= *at + self.order_interval(now)
        });
        if !is_due {
            return;
        }
        match (&order, &mut self.lead) {
            (Order::Lead { until, .. } | Order::Quiesce { until }, Some(lead)) => {
                lead.deadline = lead.deadline.max(*until);
            }
            (Order::Follow { token, .. }, _) => {
                self.database.followed = *token;
                self.stored.begin_following(*token);
            }
            (Order::Save(_), _) => {
                let seen = self.database.seen.as_ref().expect("its tail was found");
                self.stored.begin_saving(&seen.it.log);
            }
            _ => {}
        }
        self.database.order = Some((order.clone(), now));
        self.database.is_busy = true;
        self.outputs.push(Output::Order(order));
    }

    fn ask_interval(&self) -> Duration {
        let is_handing_over = self.lead.as_ref().is_some_and(Lead::is_handing_over);
        if is_handing_over {
            HASTE
        } else {
            (self.settings.ttl / 8).min(ASK_INTERVAL_MAX)
        }
    }

    fn ask_peers(&mut self, now: Time) {
        let news = (
            [self.stopped, self.polled(now)],
            self.serving(now),
            self.stored.lineages.len(),
            [
                self.problem(now).is_none() && self.is_connected(now),
                now < self.rejoins_until,
            ],
        );
        let has_news = news != self.gossip.told;
        if has_news || (self.gossip.asked_at).is_none_or(|at| now >= at + self.ask_interval()) {
            self.gossip = Gossip {
                asked_at: Some(now),
                told: news,
            };
            let token = self.lead.as_ref().map_or(FencingToken::ZERO, |it| it.token);
            self.outputs.push(Output::Ask(Question { token, has_news }));
        }
    }

    fn confirm(&mut self, version: Revision) {
        let assignment = self.hosting.assignment.as_ref();
        let shard = assignment.expect("a leader has one").shard.clone();
        self.stored.confirmed = self.stored.confirmed.max(version);
        let report = ReplicaReport::Confirm { shard, version };
        self.outputs.push(Output::Report(report));
    }
}
