//! The task behind a node: passes its sessions' events to its campaigns, and their requests back.

use std::collections::VecDeque;
use std::time::Duration;

use foldhash::{HashMap, HashSet};
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use quorate_types::GroupName;
use quorate_wire::api::{ApiErrorKind, Position};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep, timeout};

use super::Reply;
use super::campaign::{Campaign, GroupState, Order, Phase};
use super::opening::open;
use super::run::stop_margin;
use crate::client::Client;
use crate::clock;
use crate::error::{Error, ErrorKind};
use crate::session::{CONTEND_MAX, Session, SessionEvent, SessionEvents, SessionOptions};

/// The longest sleep, because timers stand still during a suspend.
const TICK: Duration = Duration::from_millis(100);
/// How long a campaign stays out of elections after a failure.
const REST: Duration = Duration::from_secs(1);
/// How often standbys contend again: they may have missed a deletion, or have lost their role.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// How long a last release, or closing the session, may delay an exit. The TTL ends both anyway.
const PATIENCE: Duration = Duration::from_secs(3);
/// Most inputs of each kind in one turn.
const BURST_MAX: usize = 1_000;

pub(super) enum Command {
    Begin(GroupName, Box<Campaign>),
    /// With the campaign's id.
    Reply(GroupName, u64, Reply),
    Close,
}

/// The end of something that the driver has started. Campaigns are named with their ids.
enum Answer {
    Opened(Box<Result<(Session, SessionEvents), Error>>),
    Contended(GroupName, u64, Result<(), Error>),
    Created(Vec<(GroupName, u64)>, Result<(), Error>),
}

pub(super) struct Driver {
    client: Client,
    options: SessionOptions,
    session: Option<(Session, SessionEvents)>,
    campaigns: HashMap<GroupName, Box<Campaign>>,
    /// The campaigns to settle at the end of this turn.
    dirty: HashSet<GroupName>,
    answers: FuturesUnordered<BoxFuture<'static, Answer>>,
    /// Campaigns that have ended, and wait for their last release.
    resigning: FuturesUnordered<BoxFuture<'static, ()>>,
    /// Groups to create at the end of this turn.
    missing: Vec<(GroupName, u64)>,
    /// When resting campaigns return, the earliest first.
    resting: VecDeque<(Instant, GroupName)>,
    refresh_at: Instant,
    /// Whether enough was left of the lease to run, in the last turn.
    has_time: bool,
    /// Set once the node closes: with the refusal that makes it, if any.
    closing: Option<Result<(), Error>>,
}

impl Driver {
    pub(super) fn new(client: Client, options: SessionOptions) -> Self {
        Self {
            client,
            options,
            session: None,
            campaigns: HashMap::default(),
            dirty: HashSet::default(),
            answers: FuturesUnordered::new(),
            resigning: FuturesUnordered::new(),
            missing: Vec::new(),
            resting: VecDeque::new(),
            refresh_at: Instant::now() + REFRESH_INTERVAL,
            has_time: false,
            closing: None,
        }
    }

    pub(super) async fn run(
        mut self,
        mut commands: UnboundedReceiver<Command>,
    ) -> Result<(), Error> {
        self.open_session();
        let mut is_dropped = false;
        while self.closing.is_none() || !self.campaigns.is_empty() || !self.resigning.is_empty() {
            let wait = self.time_to_run().map_or(TICK, |left| left.min(TICK));
            let event = OptionFuture::from(self.session.as_mut().map(|(_, events)| events.next()));
            tokio::select! {
                command = commands.recv(), if !is_dropped => {
                    is_dropped = command.is_none();
                    self.on_command(command.unwrap_or(Command::Close));
                }
                Some(event) = event => self.on_event(event),
                Some(answer) = self.answers.next() => self.on_answer(answer),
                Some(()) = self.resigning.next() => {}
                () = sleep(wait) => {}
            }
            self.take_waiting(&mut commands);
            self.on_time();
            self.settle();
        }
        if let Some((session, _events)) = self.session.take() {
            drop(timeout(PATIENCE, session.close()).await);
        }
        self.closing.unwrap_or(Ok(()))
    }

    /// Takes the inputs that are there, so that their requests share batches.
    fn take_waiting(&mut self, commands: &mut UnboundedReceiver<Command>) {
        for _ in 0..BURST_MAX {
            let command = commands.try_recv().ok();
            let answer = self.answers.next().now_or_never().flatten();
            let events = self.session.as_mut().map(|(_, events)| events);
            let event = events.and_then(|events| events.next().now_or_never());
            if command.is_none() && answer.is_none() && event.is_none() {
                return;
            }
            event.into_iter().for_each(|event| self.on_event(event));
            command
                .into_iter()
                .for_each(|command| self.on_command(command));
            answer.into_iter().for_each(|answer| self.on_answer(answer));
        }
    }

    fn open_session(&mut self) {
        let opened = open(self.client.clone(), self.options.clone());
        (self.answers).push(opened.map(Box::new).map(Answer::Opened).boxed());
    }

    /// How long runs may go on unless the lease is extended.
    fn time_to_run(&self) -> Option<Duration> {
        let (session, _) = self.session.as_ref()?;
        let left = session.valid_until()?.since(clock::now());
        Some(left.saturating_sub(stop_margin(session.ttl()))).filter(|left| !left.is_zero())
    }

    /// A campaign that is about to change.
    fn campaign(&mut self, group: &GroupName) -> Option<&mut Campaign> {
        let campaign = self.campaigns.get_mut(group)?;
        self.dirty.insert(group.clone());
        Some(campaign)
    }

    fn change_all(&mut self, change: impl Fn(&mut Campaign)) {
        self.campaigns.values_mut().for_each(|it| change(it));
        self.dirty.extend(self.campaigns.keys().cloned());
    }

    fn on_command(&mut self, command: Command) {
        match command {
            Command::Begin(group, campaign) => self.begin(group, campaign),
            Command::Reply(group, id, reply) => {
                let campaign = self.campaign(&group).filter(|it| it.id == id);
                if campaign.is_some_and(|it| it.on_reply(reply)) {
                    self.rest(group);
                }
            }
            Command::Close => self.close(Ok(())),
        }
    }

    fn begin(&mut self, group: GroupName, mut campaign: Box<Campaign>) {
        if self.dirty.contains(&group) {
            // An earlier campaign may have just been dropped.
            self.settle();
        }
        if self.campaigns.contains_key(&group) {
            let what = format!("lead group {group:?}: this node campaigns for it already");
            let refusal = Err(Error::new(ErrorKind::Conflict, what));
            return drop(campaign.orders.send(Order::End(refusal)));
        }
        campaign.end = self.closing.clone();
        self.dirty.insert(group.clone());
        self.campaigns.insert(group, campaign);
    }

    fn close(&mut self, result: Result<(), Error>) {
        let result = self.closing.get_or_insert(result).clone();
        self.change_all(|campaign| campaign.finish(result.clone()));
    }

    fn rest(&mut self, group: GroupName) {
        if let Some(campaign) = self.campaign(&group) {
            campaign.is_resting = true;
            self.resting.push_back((Instant::now() + REST, group));
        }
    }

    fn on_event(&mut self, event: Option<SessionEvent>) {
        let (leadership, phase) = match event {
            Some(SessionEvent::Elected { leadership, .. }) => (leadership, Phase::Elected),
            Some(SessionEvent::Active { leadership, .. }) => (leadership, Phase::Active),
            Some(SessionEvent::HandoverRequested { leadership, .. }) => {
                (leadership, Phase::Draining)
            }
            Some(SessionEvent::Revoked { leadership }) => (leadership, Phase::Revoked),
            Some(SessionEvent::Poll { leadership, .. }) => {
                return drop(leadership.polled(Position(0)));
            }
            Some(SessionEvent::CatchUp { leadership }) => {
                return drop(leadership.ready(Position(0)));
            }
            Some(SessionEvent::Continue { leadership }) => {
                let campaign = self.campaign(leadership.group());
                return campaign
                    .into_iter()
                    .for_each(|it| it.on_continue(leadership.tenure()));
            }
            Some(SessionEvent::Lost { tenure, .. }) => {
                if let Some(campaign) = self.campaign(&tenure.group) {
                    campaign.on_lost(&tenure);
                    // A deletion of the group ends a tenure like any other revocation.
                    campaign.contend_again();
                }
                return;
            }
            Some(SessionEvent::GroupDeleted { group }) => {
                let standby = self.campaign(&group).filter(|it| !it.has_tenure());
                return standby.into_iter().for_each(Campaign::contend_again);
            }
            Some(SessionEvent::SessionLost { .. }) | None => return self.on_session_lost(),
            Some(_) => return,
        };
        match self.campaign(leadership.group()) {
            Some(campaign) => campaign.on_phase(leadership, phase),
            // It was elected before its withdrawal arrived.
            None => drop(leadership.release(None)),
        }
    }

    fn on_session_lost(&mut self) {
        self.session = None;
        self.answers.clear();
        self.change_all(Campaign::on_session_lost);
        if self.closing.is_none() {
            tracing::warn!("this node's session was lost; opening a new one");
            self.open_session();
        }
    }

    fn on_answer(&mut self, answer: Answer) {
        match answer {
            Answer::Opened(opened) => match *opened {
                Ok(opened) => {
                    self.session = Some(opened);
                    self.change_all(Campaign::contend_again);
                }
                Err(error) => self.close(Err(error)),
            },
            Answer::Contended(group, id, Ok(())) => {
                if let Some(campaign) = self.campaigns.get_mut(&group).filter(|it| it.id == id) {
                    campaign.group = GroupState::Joined;
                }
            }
            Answer::Contended(group, id, Err(error)) => match error.api_kind() {
                Some(ApiErrorKind::UnknownGroup) => self.on_unknown_group(group, id),
                _ => self.on_refused(group, id, error),
            },
            Answer::Created(groups, Err(error))
                if error.api_kind() != Some(ApiErrorKind::GroupExists) =>
            {
                match groups.split_at(groups.len() / 2) {
                    // One group that the caller may not create fails the whole request.
                    (first @ [_, ..], second) if !is_transient(&error) => {
                        self.create(first);
                        self.create(second);
                    }
                    _ => (groups.into_iter())
                        .for_each(|(group, id)| self.on_refused(group, id, error.clone())),
                }
            }
            Answer::Created(groups, _) => {
                for (group, _) in groups {
                    self.campaign(&group)
                        .into_iter()
                        .for_each(Campaign::contend_again);
                }
            }
        }
    }

    fn on_unknown_group(&mut self, group: GroupName, id: u64) {
        let Some(campaign) = self.campaigns.get_mut(&group).filter(|it| it.id == id) else {
            return;
        };
        if campaign.group == GroupState::New {
            return self.missing.push((group, id));
        }
        if std::mem::replace(&mut campaign.group, GroupState::Deleted) == GroupState::Joined {
            tracing::warn!(%group, "the group was deleted; waiting until it is created again");
        }
        self.rest(group);
    }

    fn on_refused(&mut self, group: GroupName, id: u64, error: Error) {
        match self.campaign(&group).filter(|it| it.id == id) {
            Some(_) if is_transient(&error) => self.rest(group),
            Some(campaign) => campaign.finish(Err(error)),
            None => {}
        }
    }

    fn create(&mut self, groups: &[(GroupName, u64)]) {
        let spec = |group| Some(self.campaigns.get(group)?.spec.clone());
        let specs = groups
            .iter()
            .filter_map(|(group, _)| Some((group.clone(), spec(group)?)));
        let (specs, groups, client) = (specs.collect(), groups.to_vec(), self.client.clone());
        let created =
            async move { Answer::Created(groups, client.create_groups(specs).await.map(drop)) };
        self.answers.push(created.boxed());
    }

    fn on_time(&mut self) {
        let now = Instant::now();
        while let Some((_, group)) = self.resting.pop_front_if(|(at, _)| *at <= now) {
            self.campaign(&group)
                .into_iter()
                .for_each(|it| it.is_resting = false);
        }
        // During an outage, the queue of requests must not grow.
        if now >= self.refresh_at && self.answers.is_empty() {
            self.refresh_at = now + REFRESH_INTERVAL;
            if let Some(group) = self
                .campaigns
                .keys()
                .next()
                .filter(|_| self.closing.is_some())
            {
                tracing::warn!(%group, "this node closes, and waits for its work to return");
            }
            self.change_all(|campaign| {
                if !campaign.has_tenure() {
                    campaign.contend_again();
                }
            });
        }
        if self.has_time != self.time_to_run().is_some() {
            self.has_time = !self.has_time;
            self.change_all(|_| ());
        }
    }

    /// Lets each changed campaign act, and sends what they ask for.
    fn settle(&mut self) {
        for groups in std::mem::take(&mut self.missing).chunks(CONTEND_MAX) {
            self.create(groups);
        }
        let session = self.session.as_ref().map(|(session, _)| session.clone());
        let ttl = session.as_ref().map_or(self.options.ttl, Session::ttl);
        let (mut withdrawn, mut released) = (Vec::new(), Vec::new());
        for group in std::mem::take(&mut self.dirty) {
            let campaign = self.campaigns.get_mut(&group).expect("it was there");
            let requests = campaign.settle(self.has_time, ttl);
            match requests.contends.zip(session.as_ref()) {
                Some((true, session)) => {
                    let (group, id) = (group.clone(), campaign.id);
                    let decided = session.queue_contend(group.clone(), campaign.contender.clone());
                    let answer = decided.map(move |result| Answer::Contended(group, id, result));
                    self.answers.push(answer.boxed());
                }
                Some((false, _)) => {
                    if requests.is_late {
                        tracing::warn!(%group, "not contending until the code of an earlier tenure has returned");
                    }
                    withdrawn.push(group.clone());
                }
                None => {}
            }
            let ended = campaign.is_over().then(|| self.campaigns.remove(&group));
            released.push((requests.release, ended.flatten()));
        }
        (session.iter()).for_each(|session| session.queue_withdraw(&withdrawn));
        for (leadership, ended) in released {
            let reported = OptionFuture::from(leadership.map(|it| it.release(None)));
            let Some(campaign) = ended else { continue };
            // The last callers of a closing node wait until its session is closed. An earlier one
            // must not: it may be inside another's work.
            let is_last = self.closing.is_some() && self.campaigns.is_empty();
            let end = campaign.end.filter(|end| end.is_err() || !is_last);
            let orders = campaign.orders;
            self.resigning.push(Box::pin(async move {
                drop(timeout(PATIENCE, reported).await);
                drop(end.map(|end| orders.send(Order::End(end))));
            }));
        }
    }
}

/// Whether a refusal to contend or to create passes by itself.
fn is_transient(error: &Error) -> bool {
    use ErrorKind::{Retry, SessionLost, Unknown};
    matches!(error.kind(), Retry | Unknown | SessionLost)
        || error.api_kind() == Some(ApiErrorKind::GroupDeleting)
}
