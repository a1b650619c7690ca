//! The state machine of one managed database.
//!
//! Each of `database`, `servers`, `session`, `peers`, `sync` and `tenure` (with `handover` and
//! `member_change`) owns a part of the state. The rules that combine them are in `lead` for the
//! primary, in `follow` for a replica, in `stand` for contending, in `servers` for sessions and
//! logins, in `links` for promises without agents, and in `leave` for an agent that exits.
//! `eligibility` has the table of who may stand, vote and lead. `view` shows the result.

mod database;
mod eligibility;
mod follow;
mod handover;
mod lead;
mod leave;
mod links;
mod member_change;
mod peers;
mod predecessor;
mod servers;
mod session;
mod stand;
mod sync;
mod tenure;
mod view;

use std::time::Duration;

use quorate_types::{
    DataId, DataPosition, FencingToken, GroupName, NodeName, SetOptions, Time, stable_hash,
};

use crate::driver::Order;
use crate::input::{Input, Output};
use crate::status::{Promise, Question, Serving};
use crate::stored::{LastSession, Stored};
use database::Database;
use eligibility::Purpose;
use follow::REJOIN_TIMEOUT;
use peers::{Answer, News, Peers};
pub use predecessor::Host;
use servers::Servers;
use session::Session;
use sync::SyncState;
use tenure::{Lead, Tenure};

/// How often the database and the peers are asked while a client waits for the outcome.
const URGENT_INTERVAL: Duration = Duration::from_millis(4);
/// A change of members takes several rounds of questions, which must not grow with the TTL.
const ASK_INTERVAL_MAX: Duration = Duration::from_millis(500);

/// What does not change while an agent runs.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This node.
    pub node: NodeName,
    /// The set's only shard.
    pub shard: GroupName,
    /// Where other agents reach this one.
    pub port: String,
    /// The length of sessions and promises, and how long a database may be silent.
    pub ttl: Duration,
    /// How much longer a primary may be silent while its process works.
    pub busy_timeout: Duration,
    /// Where this agent runs.
    pub host: Host,
    /// The pause between two orders to the driver.
    pub interval: Duration,
    /// A random number, for the ids of copies.
    pub seed: u64,
}

/// Manages one database.
///
/// Give each [`Input`] to [`on_input`](Self::on_input). Call [`step`](Self::step) after that and at
/// [`wake_at`](Self::wake_at), and carry out its [`Output`]s before the next input.
///
/// # Invariants
/// - The fence's deadline never passes both the session's lease and the followers' promises.
/// - A poll is answered only for a parked database, and never during a promise.
/// - A tenure is released, and announced as stopped, only once its database takes no writes, except
///   on link promises. Those end early only when it is announced as demoted too.
///
/// Each step ends by checking its state. A failed check ends the agent, so none depends on what a
/// database, a peer, the servers or the agent's file say.
#[derive(Debug)]
pub struct Manager {
    settings: Settings,
    stored: Stored,
    /// What `stored` was at the last [`Output::Store`].
    durable: Stored,
    database: Database,
    servers: Servers,
    session: Session,
    peers: Peers,
    tenure: Tenure,
    sync: SyncState,
    options: SetOptions,
    /// The last tenure under which no order lets the database take writes.
    stopped: FencingToken,
    /// The last tenure that a peer was seen to serve.
    leader_seen: FencingToken,
    /// The end of its promises to a primary's agent. Zero if it is known to be free.
    promised_until: Time,
    /// Until when replicas with less data are to wait for this former primary's answer.
    rejoins_until: Time,
    /// The session that the last agent may have left behind, until this one has its own.
    predecessor: Option<LastSession>,
    /// How many members must answer a poll. The value is kept when the session ends.
    answers_needed: Option<usize>,
    /// When the agent was told to stop, or its tenure last began or ended after that.
    leaving_since: Option<Time>,
    outputs: Vec<Output>,
}

impl Manager {
    /// Takes over from an agent that left `stored` behind.
    #[must_use]
    pub fn new(settings: Settings, stored: Stored, now: Time) -> Self {
        let promised = stored.promise.map(Promise::duration);
        let mut manager = Self {
            durable: stored.clone(),
            database: Database::new(settings.ttl),
            servers: Servers::default(),
            session: Session::default(),
            peers: Peers::new(settings.ttl),
            tenure: match stored.led {
                FencingToken::ZERO => Tenure::Idle,
                token => Tenure::Inherited { token, since: now },
            },
            sync: SyncState::default(),
            options: SetOptions::default(),
            stopped: FencingToken::ZERO,
            leader_seen: FencingToken::ZERO,
            promised_until: promised.map_or(Time::ZERO, |duration| now + duration),
            rejoins_until: Time::ZERO,
            predecessor: stored.last_session.clone(),
            answers_needed: None,
            leaving_since: None,
            outputs: Vec::new(),
            settings,
            stored,
        };
        // The servers may be away.
        for (node, url) in &manager.stored.ports.clone() {
            manager.add_peer(node, Some(url));
        }
        manager
    }

    /// Takes note of an input.
    ///
    /// # Panics
    /// If it is the result of an order that was not given.
    pub fn on_input(&mut self, now: Time, input: Input) {
        match input {
            Input::Result(result) => self.database.end_order(now, *result, &mut self.stored),
            Input::Working => self.database.note_work(now),
            Input::Leave => self.on_leave(now),
            Input::Question(question) => self.on_question(now, question),
            Input::Answer(asked_at, status) => self.on_answer(asked_at, *status),
            Input::Group(answer) => self.on_group_answer(now, answer),
            Input::Denied => self.on_denied(now),
            Input::Opened(key) => self.on_opened(key),
            Input::SessionLost => self.on_session_lost(now),
            Input::Directive(directive) => self.on_directive(now, directive),
            Input::Directives(directives) => self.on_directives(now, directives),
            Input::Poll(tenure, token) => self.on_poll(now, tenure, token),
            Input::Lease(token, until) => self.session.note_lease(token, until),
            Input::Handover(token, successor) => self.on_handover(now, token, successor),
            Input::Continue(token) => self.on_continue(token),
            Input::Revoked(token) => self.on_revoked(now, token),
            Input::Ended(token) => self.on_ended(now, token),
            // Only the lease is over. Promises may keep the primary writable.
            Input::Expired(token) => self.session.note_lease(token, Time::ZERO),
        }
    }

    /// Decides what to do.
    pub fn step(&mut self, now: Time) -> Vec<Output> {
        self.note_observation(now);
        self.review_vote(now);
        if let Some((_, serving)) = self.leader(now) {
            self.leader_seen = serving.token;
        }
        self.expect_rejoin(now);
        self.step_tenure(now);
        self.step_departure(now);
        if self.session.is_lost() && self.tenure.lead().is_none() {
            if self.tenure.is_stopping() && self.polled(now) > FencingToken::ZERO {
                self.rejoins_until = now + REJOIN_TIMEOUT;
            }
            self.session = Session::default();
        }
        self.step_suspicion(now);
        self.step_poll(now);
        self.report_copy(now);
        self.give_order(now);
        self.ask_peers(now);
        self.step_session(now);
        self.read_group_after_change(now);
        if self.has_left(now) {
            let closes_session = !self.has_tenure();
            self.outputs.push(Output::Exit { closes_session });
        }
        if self.stored != self.durable {
            self.durable = self.stored.clone();
            self.outputs
                .insert(0, Output::Store(Box::new(self.stored.clone())));
        }
        self.check_invariants(now);
        std::mem::take(&mut self.outputs)
    }

    /// When to call [`step`](Self::step) if nothing happens.
    #[must_use]
    pub fn wake_at(&self, now: Time) -> Time {
        let is_waiting = self.session.poll().is_some()
            || matches!(self.tenure, Tenure::Stopping { .. })
            || self.leaving_since.is_some();
        let lead = self.tenure.lead();
        let times = [
            self.database.next_order_at(self.order_interval(now)),
            self.peers.next_question_at(self.ask_interval()),
            lead.and(self.database.silent_at()),
            lead.map(|lead| self.writable_until(lead)),
            is_waiting.then(|| now + 5 * URGENT_INTERVAL),
        ];
        let later = times.into_iter().flatten().filter(|at| *at > now);
        later.min().unwrap_or(now + self.settings.interval)
    }

    fn check_invariants(&self, now: Time) {
        let (stored, session) = (&self.stored, &self.session);
        assert!(
            self.stopped <= stored.fence,
            "only a known tenure is announced as stopped"
        );
        let is_free = self.promised_until == Time::ZERO;
        assert!(is_free || stored.promise.is_some(), "a promise is stored");
        let is_observed = self.database.last().is_some();
        assert!(!is_observed || stored.data().is_some(), "a copy has an id");
        if let (Some(poll), Some(leader)) = (session.poll(), session.leader()) {
            assert!(poll.token > leader.token, "a decided poll is closed");
        }
        let Some(lead) = self.tenure.lead() else {
            return assert!(!session.is_lost(), "only a primary keeps a lost session");
        };
        let token = lead.token();
        assert!(is_observed, "a primary was observed");
        assert_eq!(
            self.own_token(),
            Some(token),
            "the servers name the primary"
        );
        assert_eq!(stored.led, token, "a tenure is stored");
        assert!(
            self.stopped < token,
            "a running tenure is not announced as stopped"
        );
        let assignment = session.assignment().expect("it names the leader");
        lead.check_invariants(now, assignment, stored.confirmed);
    }

    fn raise_fence(&mut self, token: FencingToken) {
        self.stored.fence = self.stored.fence.max(token);
    }

    fn position(&self, now: Time) -> Option<DataPosition> {
        self.stored.position(&self.database.current(now)?.log)
    }

    fn is_member(&self) -> bool {
        let set = self.session.set();
        let member = set.and_then(|set| set.member_on(&self.settings.node));
        member.is_some_and(|member| Some(member.data) == self.stored.data())
    }

    /// The peer that is the primary, unless this node knows of a later tenure.
    fn leader(&self, now: Time) -> Option<(&Answer, &Serving)> {
        let newest = self.peers.newest_primary(now);
        newest.filter(|(_, serving)| serving.token >= self.stored.fence)
    }

    fn new_data_id(&self, now: Time) -> DataId {
        let numbers = [self.settings.seed, now.0];
        DataId(stable_hash(numbers.into_iter().flat_map(u64::to_le_bytes)).max(1))
    }

    fn note_observation(&mut self, now: Time) {
        let (before, id) = (self.stored.data(), self.new_data_id(now));
        let has_restarted = self.database.record_in(&mut self.stored, id);
        if has_restarted && self.stored.data() == before {
            // Its offsets begin anew, so it leads on only under a new token.
            self.stop_leading(now, None);
        }
        if has_restarted {
            self.sync = SyncState::default();
            self.session.report_soon(now);
        }
        self.note_sync(now);
    }

    fn order_interval(&self, now: Time) -> Duration {
        match self.leader(now) {
            Some((_, serving)) if serving.is_handing_over => URGENT_INTERVAL,
            _ => self.settings.interval,
        }
    }

    fn give_order(&mut self, now: Time) {
        if self.database.is_busy() {
            return;
        }
        let order = match self.tenure.lead() {
            _ if self.database.is_stranger() => Order::Observe,
            Some(lead) => self.leader_order(now, lead),
            None => self.follower_order(now),
        };
        if !self.database.is_due(now, &order, self.order_interval(now)) {
            return;
        }
        if let Order::Lead { until, .. } | Order::Quiesce { until } = order {
            let lead = self.tenure.lead_mut();
            let lead = lead.expect("only a leader opens the fence");
            let is_safe = until <= lead.safe_until(&self.session, &self.database);
            assert!(
                is_safe,
                "the fence closes before a successor can be elected"
            );
            lead.extend_deadline(until);
        }
        self.database
            .begin_order(now, order.clone(), &mut self.stored);
        self.outputs.push(Output::Order(order));
    }

    fn ask_interval(&self) -> Duration {
        match self.tenure.lead().and_then(Lead::handover) {
            Some(_) => URGENT_INTERVAL,
            None => (self.settings.ttl / 8).min(ASK_INTERVAL_MAX),
        }
    }

    fn ask_peers(&mut self, now: Time) {
        let news = News {
            stopped: self.stopped,
            polled: self.polled(now),
            serving: self.serving(now),
            lineage_count: self.stored.lineages.len(),
            is_healthy: self.may(now, Purpose::BeHealthy) && self.is_connected(now),
            is_rejoining: now < self.rejoins_until,
            is_demoted: self.database.is_demoted(),
            is_leaving: self.leaving_since.is_some(),
            link_promise: self.stored.link_promise,
        };
        if let Some(has_news) = self.peers.ask(now, news, self.ask_interval()) {
            let token = self.tenure.lead().map_or(FencingToken::ZERO, Lead::token);
            self.outputs.push(Output::Ask(Question { token, has_news }));
        }
    }
}
