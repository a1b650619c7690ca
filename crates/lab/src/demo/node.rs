//! A node process of the demo. It contends in every group, writes to the fenced resource while it
//! leads, and records when it believed that it led. Orders on standard input make it check its
//! leadership, and later act on these checks.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::FutureExt;
use quorate_client::{
    Client, ClientOptions, ContenderSpec, Error, ErrorKind, FencingToken, GroupName, Leadership,
    NodeName, NodeSpec, Position, ProposedConfiguration, Session, SessionEvent, SessionEvents,
    SessionOptions,
};
use tokio::io::{AsyncBufReadExt, BufReader};

use super::record::Recorder;
use super::resource::ResourceClient;
use crate::Context;
use crate::clock;
use crate::output;

/// Interval of checking the lease and writing.
const TICK: Duration = Duration::from_millis(25);
/// Groups to write for at each tick, in turn.
const WRITES_PER_TICK: usize = 10;
/// Events to handle before writing for their groups.
const EVENTS_MAX: usize = 500;

#[derive(Clone, Debug, clap::Args)]
pub struct NodeProcessArgs {
    #[arg(long)]
    name: String,
    #[arg(long)]
    prefix: String,
    #[arg(long)]
    groups: u32,
    #[arg(long)]
    ttl_ms: u64,
    #[arg(long)]
    resource: SocketAddr,
    #[arg(long)]
    record: PathBuf,
}

/// The node.
///
/// # Invariants
/// - A leadership is in `led` exactly while the record shows its belief as begun and not ended.
struct Node {
    led: BTreeMap<GroupName, Leadership>,
    recorder: Recorder,
    resource: ResourceClient,
    /// Continue after this group at the next tick.
    turn: Option<GroupName>,
    /// Checks that were true, with the tokens for acting on them.
    taken: Vec<(Leadership, FencingToken)>,
}

impl NodeProcessArgs {
    pub async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let _log = crate::logging::start("warn", Default::default())?;
        let mut node = Node {
            led: BTreeMap::new(),
            recorder: Recorder::create(&self.record).context("open the record")?,
            resource: ResourceClient::connect(self.resource).await?,
            turn: None,
            taken: Vec::new(),
        };
        let client = Client::lazy(&context.endpoints, ClientOptions::default())?;
        let mut orders = BufReader::new(tokio::io::stdin()).lines();
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let (session, mut events) = self.open(&client).await?;
            // In a task of its own: the first groups may elect this node before it has joined the
            // last ones.
            let mut standing = tokio::spawn(stand(session.clone(), self.entries()?));
            let mut stands = false;
            loop {
                tokio::select! {
                    stood = &mut standing, if !stands => {
                        stands = true;
                        match stood.context("stand in the groups")? {
                            // An event reports this.
                            Err(error) if *error.kind() == ErrorKind::SessionLost => {}
                            stood => stood.context("stand in the groups")?,
                        }
                    }
                    order = orders.next_line() => match order.context("read orders")? {
                        None => return Ok(0),
                        Some(order) => node.obey(&order).await?,
                    },
                    event = events.next() => {
                        let Some(event) = event else { break };
                        let more = std::iter::from_fn(|| events.next().now_or_never().flatten());
                        let mut batch = vec![event];
                        batch.extend(more.take(EVENTS_MAX));
                        // `SessionLost` is always the last event.
                        let over = matches!(batch.last(), Some(SessionEvent::SessionLost { .. }));
                        node.on_events(batch).await?;
                        if over {
                            break;
                        }
                    }
                    _ = tick.tick() => node.on_tick().await?,
                }
            }
            // All leaderships ended with the session. Open another.
            node.end_all()?;
            drop(session);
        }
    }

    async fn open(&self, client: &Client) -> anyhow::Result<(Session, SessionEvents)> {
        let spec = NodeSpec::new(NodeName::new(&self.name)?);
        let options = SessionOptions {
            ttl: Duration::from_millis(self.ttl_ms),
            ..SessionOptions::for_node(spec)
        };
        client.open_session(options).await.context("open a session")
    }

    /// The groups, and how to contend in them.
    fn entries(&self) -> anyhow::Result<Vec<(GroupName, ContenderSpec)>> {
        let configuration = ProposedConfiguration {
            endpoints: vec![format!("demo://{}", self.name)],
            metadata: BTreeMap::new(),
        };
        let spec = ContenderSpec {
            priority: 0,
            configuration,
        };
        (0..self.groups)
            .map(|n| {
                Ok((
                    GroupName::new(&format!("{}{n:04}", self.prefix))?,
                    spec.clone(),
                ))
            })
            .collect()
    }
}

async fn stand(session: Session, entries: Vec<(GroupName, ContenderSpec)>) -> Result<(), Error> {
    session.contend(entries).await.map(drop)
}

impl Node {
    /// Handles events, then writes for each new leadership: the first write of a tenure fences out
    /// all earlier tenures.
    async fn on_events(&mut self, events: Vec<SessionEvent>) -> anyhow::Result<()> {
        let mut led = Vec::new();
        for event in events {
            if let SessionEvent::Active { leadership, .. } = &event {
                led.push(leadership.clone());
            }
            self.on_event(event)?;
        }
        // Skip leaderships that ended meanwhile.
        led.retain(Leadership::check);
        let writes: Vec<_> = led
            .iter()
            .map(|leadership| (leadership.group().clone(), leadership.fencing_token()))
            .collect();
        self.resource.write(&writes).await.map(drop)
    }

    fn on_event(&mut self, event: SessionEvent) -> anyhow::Result<()> {
        match event {
            SessionEvent::Active { leadership, .. } => {
                self.confirmed(&leadership)?;
                let (tenure, token) = (leadership.tenure().number, leadership.fencing_token());
                self.recorder
                    .begin(clock::now(), leadership.group(), tenure, token)?;
                self.led.insert(leadership.group().clone(), leadership);
            }
            SessionEvent::Poll { leadership, .. } => drop(leadership.polled(Position(0))),
            SessionEvent::Elected { leadership, .. } | SessionEvent::CatchUp { leadership } => {
                drop(leadership.ready(Position(0)));
            }
            SessionEvent::HandoverRequested { leadership, .. }
            | SessionEvent::Revoked { leadership } => {
                // Each write is awaited, so none is in flight. The belief and its record end before
                // the release.
                self.end(leadership.group(), leadership.tenure().number)?;
                drop(leadership.release(None));
            }
            SessionEvent::Lost { tenure, .. } => self.end(&tenure.group, tenure.number)?,
            SessionEvent::Confirmed { leadership } => self.confirmed(&leadership)?,
            // Nothing to do: every write checks the leadership first.
            _ => {}
        }
        Ok(())
    }

    fn confirmed(&mut self, leadership: &Leadership) -> anyhow::Result<()> {
        if let Some(until) = leadership.valid_until() {
            self.recorder.confirmed(until)?;
        }
        Ok(())
    }

    async fn on_tick(&mut self) -> anyhow::Result<()> {
        let Some(any) = self.led.values().next().cloned() else {
            return Ok(());
        };
        // All leaderships share one lease.
        self.confirmed(&any)?;
        let after = self.turn.take();
        let later = self.led.range::<GroupName, _>((
            after
                .as_ref()
                .map_or(std::ops::Bound::Unbounded, std::ops::Bound::Excluded),
            std::ops::Bound::Unbounded,
        ));
        let due: Vec<Leadership> = later
            .take(WRITES_PER_TICK)
            .map(|(_, leadership)| leadership.clone())
            .collect();
        self.turn = due.last().map(|leadership| leadership.group().clone());
        let writes: Vec<_> = due
            .iter()
            .filter(|leadership| leadership.check())
            .map(|leadership| (leadership.group().clone(), leadership.fencing_token()))
            .collect();
        self.resource.write(&writes).await?;
        Ok(())
    }

    fn end(
        &mut self,
        group: &GroupName,
        tenure: quorate_client::TenureNumber,
    ) -> anyhow::Result<()> {
        if self
            .led
            .get(group)
            .is_some_and(|leadership| leadership.tenure().number == tenure)
        {
            self.led.remove(group);
            self.recorder.end(clock::now(), group, tenure)?;
        }
        Ok(())
    }

    fn end_all(&mut self) -> anyhow::Result<()> {
        for (group, leadership) in std::mem::take(&mut self.led) {
            self.recorder
                .end(clock::now(), &group, leadership.tenure().number)?;
        }
        Ok(())
    }

    async fn obey(&mut self, order: &str) -> anyhow::Result<()> {
        match order.split_once(' ').unwrap_or((order, "")) {
            ("check", count) => {
                let count: usize = count.parse().context("read an order")?;
                let true_now = self
                    .led
                    .values()
                    .filter(|leadership| leadership.check())
                    .take(count);
                self.taken = true_now
                    .map(|leadership| (leadership.clone(), leadership.fencing_token()))
                    .collect();
                let groups: Vec<_> = self
                    .taken
                    .iter()
                    .map(|(leadership, _)| leadership.group().to_string())
                    .collect();
                output::progress(format!("checked {}", groups.join(" ")));
            }
            ("act", _) => {
                // Check again: after the pause, the first check must be false.
                let checks_true = self
                    .taken
                    .iter()
                    .filter(|(leadership, _)| leadership.check())
                    .count();
                // Write nevertheless, like code that was paused between its check and its write.
                let writes: Vec<_> = self
                    .taken
                    .drain(..)
                    .map(|(leadership, token)| (leadership.group().clone(), token))
                    .collect();
                let admitted = self
                    .resource
                    .write(&writes)
                    .await?
                    .into_iter()
                    .filter(|admitted| *admitted)
                    .count();
                output::progress(format!(
                    "acted {checks_true} {admitted} {}",
                    writes.len() - admitted
                ));
            }
            _ => anyhow::bail!("unknown order `{order}`"),
        }
        Ok(())
    }
}
