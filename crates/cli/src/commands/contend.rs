//! `quorate contend GROUP... -- COMMAND`: one COMMAND for each group, running only while this node
//! leads the group.
//!
//! COMMAND is asked to stop (SIGTERM), then killed (SIGKILL), before the lease ends:
//!
//! ```text
//! lease confirmed ........ SIGTERM ............ SIGKILL .... lease ends .. another node may lead
//!                         | --term-before      | --kill-before
//! ```
//!
//! Each confirmation, about every third of the TTL, extends both deadlines. A separate process
//! (`__guard`) keeps them, so that they hold even if this process is killed, stopped or stuck.
//!
//! COMMAND runs once for each tenure. After it was stopped, the tenure is released and this node
//! contends again.

mod name;
mod position;
mod run;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_client::{
    ApiErrorKind, Client, ContenderSpec, ElectionPolicy, Error, ErrorKind, GroupName, GroupSpec,
    Leadership, LostCause, NodeName, NodeSpec, ProposedConfiguration, Session, SessionEvent,
    SessionEvents, SessionOptions,
};
use tokio::task::JoinSet;

use crate::commands::guard::{MarginArgs, extension_timer};
use crate::context::{Context, group_name, node_name};
use crate::exit::{Code, Failure};
use crate::flags::duration;
use crate::input::{List, pairs, words};
use crate::signals::StopSignals;
use position::Positions;
use run::{Ended, Runs};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ContendArgs {
    /// Groups to contend in.
    #[arg(required = true, value_name = "GROUP")]
    groups: Vec<String>,
    /// The command to run.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
    /// Create groups that do not exist, with the default spec. With --position-command they get the
    /// freshest policy.
    #[arg(long)]
    create: bool,
    /// Exit when the first leadership ends: with code 7 if it was lost, with 0 if it was handed
    /// over.
    #[arg(long)]
    once: bool,
    /// Name of this node, unique among live sessions; by default host name and process id.
    #[arg(long)]
    name: Option<String>,
    /// Session TTL: how long the leadership outlives this process.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "5s")]
    ttl: Duration,
    #[command(flatten)]
    margins: MarginArgs,
    /// Priority in elections; higher is preferred.
    #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
    priority: i32,
    /// Label of this node, such as zone=a; can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pairs)]
    label: Vec<List<(String, String)>>,
    /// Address of COMMAND for its clients, published while it leads; can be repeated.
    #[arg(long, value_name = "ADDRESS", value_parser = words)]
    publish: Vec<List<String>>,
    /// Shell command that prints how new this node's data is, for groups with the freshest policy:
    /// OFFSET, or TOKEN OFFSET with the fencing token of the last write. It finds QUORATE_GROUP and
    /// the poll's QUORATE_FENCING_TOKEN in its environment, and has 5 s. A leader also runs it once
    /// a second until it prints an offset above 0. Without it the position is 0.
    #[arg(long, value_name = "SCRIPT")]
    position_command: Option<String>,
}

/// Why the work under one session ended.
enum Over {
    /// No group is left; the exit code.
    Done(u8),
    /// The session is lost: open another.
    SessionLost(LostCause),
}

impl ContendArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let groups = self
            .groups
            .iter()
            .map(|group| group_name(group))
            .collect::<anyhow::Result<Vec<_>>>()?;
        // Checked before anything is done.
        self.margins.of(self.ttl)?;
        let node = self.node()?;
        let client = context.client()?;
        if self.create && !all_exist(&client, &groups).await {
            let missing = groups.iter().map(|name| (name.clone(), self.new_spec()));
            client.create_missing_groups(missing.collect()).await?;
        }
        if self.position_command.is_some() {
            position::check_groups(&client, &groups).await?;
        }
        let mut stop = StopSignals::listen()?;
        let mut standing = Standing {
            groups,
            ..Standing::default()
        };
        let mut is_first = true;
        loop {
            let (session, events) = tokio::select! {
                opened = self.open(&client, &node, is_first) => opened?,
                code = stop.next() => return Ok(code),
            };
            is_first = false;
            let positions = Positions {
                command: self.position_command.clone(),
                client: client.clone(),
                session: session.clone(),
            };
            let over = self
                .with_session(&positions, events, &mut standing, &mut stop)
                .await;
            let cause = match over {
                Ok(Over::SessionLost(cause)) => cause,
                Ok(Over::Done(code)) => {
                    close(session).await;
                    return Ok(code);
                }
                Err(error) => {
                    close(session).await;
                    return Err(error);
                }
            };
            if standing.groups.is_empty() {
                return Ok(standing.code);
            }
            if self.once {
                let message = format!("the session has ended: {cause}");
                return Err(Failure::new(Code::Lost, message).into());
            }
            crate::output::note(format!(
                "note: the session has ended: {cause}; opening another"
            ));
        }
    }

    /// Opens a session. After the first one the endpoints are known to be right, so this waits for
    /// the servers without a limit.
    async fn open(
        &self,
        client: &Client,
        node: &NodeSpec,
        is_first: bool,
    ) -> anyhow::Result<(Session, SessionEvents)> {
        let options = SessionOptions {
            ttl: self.ttl,
            ..SessionOptions::for_node(node.clone())
        };
        let holder = name::Holder::default();
        let opening = async {
            loop {
                let error = match client.open_session(options.clone()).await {
                    Ok(opened) => return Ok(opened),
                    Err(error) => error,
                };
                if error.api_kind() == Some(ApiErrorKind::NodeLive) && holder.may_expire() {
                    continue;
                }
                if is_first || *error.kind() != ErrorKind::Retry {
                    return Err(error.into());
                }
                crate::output::note(format!("note: {:#}; retrying", anyhow::Error::new(error)));
            }
        };
        tokio::select! {
            opened = opening => opened,
            taken = holder.outlives_ttl(client, &node.name), if is_first => Err(taken.into()),
        }
    }

    /// Contends in all groups, until no group is left or the session ends.
    async fn with_session(
        &self,
        positions: &Positions,
        mut events: SessionEvents,
        standing: &mut Standing,
        stop: &mut StopSignals,
    ) -> anyhow::Result<Over> {
        let session = &positions.session;
        if self.ttl < session.ttl_min_safe() {
            let safe = session.ttl_min_safe();
            crate::output::note(format!(
                "note: with a TTL of {:?}, a change of the leading server may cost the leadership; {safe:?} is safe",
                self.ttl
            ));
        }
        let stood = tokio::select! {
            stood = self.stand(session, &standing.groups, standing.has_stood) => stood,
            code = stop.next() => return Ok(Over::Done(code)),
        };
        if session.is_over() {
            return Ok(Over::SessionLost(LostCause::SessionGone));
        }
        let denied = stood?;
        standing.has_stood = true;
        let mut runs = Runs::new(&self.command, self.margins.of(self.ttl)?);
        let over = tokio::select! {
            over = self.follow(positions, &mut events, &mut runs, standing, stop) => over,
            never = self.await_roles(session, denied) => match never {},
        };
        // In any case: no COMMAND outlives its leadership, and no leadership its COMMAND.
        for (group, code) in runs.stop_all().await {
            standing.done(&group, code);
        }
        over
    }

    fn node(&self) -> anyhow::Result<NodeSpec> {
        let name: NodeName = match &self.name {
            Some(name) => node_name(name)?,
            None => {
                let system = rustix::system::uname();
                let host = system.nodename().to_string_lossy();
                node_name(&format!("{host}-{}", std::process::id()))?
            }
        };
        let mut labels: BTreeMap<String, String> = List::all(&self.label).into_iter().collect();
        if self.name.is_none() {
            labels.insert(
                quorate_client::EPHEMERAL_LABEL.to_owned(),
                "true".to_owned(),
            );
        }
        Ok(NodeSpec {
            labels,
            ..NodeSpec::new(name)
        })
    }

    /// The spec of the groups that `--create` makes.
    fn new_spec(&self) -> GroupSpec {
        let policy = match self.position_command {
            Some(_) => ElectionPolicy::Freshest { answers_min: None },
            None => ElectionPolicy::Priority,
        };
        GroupSpec {
            policy,
            ..GroupSpec::default()
        }
    }

    /// Contends again in each denied group once the user has its role back.
    async fn await_roles(
        &self,
        session: &Session,
        mut denied: Vec<GroupName>,
    ) -> std::convert::Infallible {
        for group in &denied {
            crate::output::note(format!(
                "note: waiting for the role `node` for group `{group}`"
            ));
        }
        while !denied.is_empty() {
            tokio::time::sleep(self.ttl).await;
            denied = self.stand(session, &denied, true).await.unwrap_or(denied);
        }
        std::future::pending().await
    }

    /// Returns the groups for which the role is missing, if that is to be tolerated.
    async fn stand(
        &self,
        session: &Session,
        groups: &[GroupName],
        tolerates_denial: bool,
    ) -> anyhow::Result<Vec<GroupName>> {
        let configuration = ProposedConfiguration {
            endpoints: List::all(&self.publish),
            metadata: BTreeMap::new(),
        };
        let spec = ContenderSpec {
            priority: self.priority,
            configuration,
        };
        let contention = session
            .contend(groups.iter().map(|group| (group.clone(), spec.clone())))
            .await?;
        let refused = contention.refused();
        let is_fatal = |kind| !tolerates_denial || kind != ApiErrorKind::PermissionDenied;
        let Some((group, error)) = refused.iter().find(|(_, it)| is_fatal(it.kind)) else {
            return Ok(refused.iter().map(|(group, _)| group.clone()).collect());
        };
        let refused =
            anyhow::Error::new(error.clone()).context(format!("contend in group `{group}`"));
        if error.kind == ApiErrorKind::UnknownGroup {
            let hint = "--create creates missing groups, `quorate group create` too";
            return Err(Failure::new(Code::NotFound, format!("{refused:#}"))
                .with_hint(hint)
                .into());
        }
        Err(Failure::new(Code::Conflict, format!("{refused:#}")).into())
    }

    async fn follow(
        &self,
        positions: &Positions,
        events: &mut SessionEvents,
        runs: &mut Runs,
        standing: &mut Standing,
        stop: &mut StopSignals,
    ) -> anyhow::Result<Over> {
        let mut tick = extension_timer(self.ttl);
        // Releases wait for the servers in their own tasks: other guards need new deadlines
        // meanwhile.
        let mut partings: JoinSet<Result<(), Error>> = JoinSet::new();
        let session = &positions.session;
        while !(standing.groups.is_empty() && partings.is_empty()) {
            let ended = tokio::select! {
                event = events.next() => match event {
                    None => return Ok(Over::SessionLost(LostCause::SessionGone)),
                    Some(SessionEvent::SessionLost { cause }) => return Ok(Over::SessionLost(cause)),
                    Some(event) => {
                        positions.answer(&event);
                        on_event(event, runs)?
                    }
                },
                ended = runs.next_end() => Some(ended?),
                Some(parted) = partings.join_next() => {
                    match parted? {
                        // The leadership ended with the session, which an event reports.
                        Err(error) if *error.kind() == ErrorKind::SessionLost => {}
                        parted => parted?,
                    }
                    None
                }
                _ = tick.tick() => {
                    runs.extend()?;
                    None
                }
                code = stop.next() => return Ok(Over::Done(code)),
            };
            if let Some((leadership, ended)) = ended {
                self.on_end(session, standing, &mut partings, leadership, ended)?;
            }
        }
        Ok(Over::Done(standing.code))
    }

    /// Called when COMMAND has ended, or a leadership for which none ran.
    fn on_end(
        &self,
        session: &Session,
        standing: &mut Standing,
        partings: &mut JoinSet<Result<(), Error>>,
        leadership: Leadership,
        ended: Ended,
    ) -> anyhow::Result<()> {
        let group = leadership.group().clone();
        if !standing.groups.contains(&group) {
            // Withdrawing caused this handover: the group is being released already.
            return Ok(());
        }
        match ended {
            Ended::ByItself(code) => {
                standing.done(&group, code);
                // A job that runs once leaves its group without a leader anyway.
                let has_crashed = code != 0 && !self.once;
                let session = session.clone();
                partings.spawn(async move {
                    if has_crashed {
                        // The servers refuse it as a vote, but take it as the outage's cause.
                        let reason = format!("its command exited with code {code}");
                        drop(session.report_faulty(leadership.tenure(), &reason).await);
                    }
                    // Withdraw first, or this node would be elected again at once.
                    session.withdraw([group]).await?;
                    leadership.release(None).await
                });
            }
            Ended::Revoked | Ended::LeaseRanOut if self.once => {
                let message = format!("the leadership of group `{group}` was lost");
                return Err(Failure::new(Code::Lost, message).into());
            }
            Ended::Handover | Ended::Revoked | Ended::LeaseRanOut => {
                if ended == Ended::LeaseRanOut {
                    crate::output::note(format!(
                        "note: stopped COMMAND for group `{group}`: its lease was not renewed in time, or its guard was killed"
                    ));
                }
                // Release even a leadership that is still valid: this tenure gets no second
                // COMMAND.
                partings.spawn(async move { leadership.release(None).await });
                if self.once {
                    *standing = Standing::default();
                }
            }
        }
        Ok(())
    }
}

/// The work that is left.
#[derive(Default)]
struct Standing {
    /// The groups to contend in.
    groups: Vec<GroupName>,
    /// The exit code so far.
    code: u8,
    /// Whether an earlier session contended in all groups, so that a denial is no mistake.
    has_stood: bool,
}

impl Standing {
    /// Takes a group off the list after its COMMAND has finished.
    fn done(&mut self, group: &GroupName, code: u8) {
        self.groups.retain(|standing| standing != group);
        // Report the first failure.
        if self.code == 0 {
            self.code = code;
        }
    }
}

fn on_event(event: SessionEvent, runs: &mut Runs) -> anyhow::Result<Option<(Leadership, Ended)>> {
    match event {
        SessionEvent::Active { leadership, .. } | SessionEvent::Confirmed { leadership } => {
            runs.start(&leadership)?;
        }
        SessionEvent::HandoverRequested { leadership, .. } => {
            let is_running = runs.stop(leadership.tenure(), Ended::Handover);
            return Ok((!is_running).then_some((leadership, Ended::Handover)));
        }
        SessionEvent::Revoked { leadership } => {
            let is_running = runs.stop(leadership.tenure(), Ended::Revoked);
            return Ok((!is_running).then_some((leadership, Ended::Revoked)));
        }
        SessionEvent::Unconfirmed { leadership } => {
            runs.stop(leadership.tenure(), Ended::LeaseRanOut);
        }
        SessionEvent::Lost { tenure, .. } => {
            runs.stop(&tenure, Ended::LeaseRanOut);
        }
        _ => {}
    }
    Ok(None)
}

/// Closes the session, which frees its groups before the TTL has passed.
async fn close(session: Session) {
    if let Err(error) = session.close().await {
        crate::output::note(format!("note: {:#}", anyhow::Error::new(error)));
    }
}

/// Whether a few groups all exist. That spares a write, and a list of all groups with their prefix.
async fn all_exist(client: &Client, groups: &[GroupName]) -> bool {
    let found =
        futures_util::future::try_join_all(groups.iter().take(100).map(|it| client.get_group(it)));
    let found = tokio::time::timeout(Duration::from_secs(1), found).await;
    matches!(found, Ok(Ok(found)) if found.len() == groups.len())
}
