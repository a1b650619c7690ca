//! Measures groups, which etcd does not have: how soon the nodes that lead hear of it.

use std::cell::Cell;
use std::ops::Range;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use futures_util::FutureExt as _;
use quorate_client::api::{ContenderSpec, GroupSpec, NodeSpec};
use quorate_client::{Client, ClientOptions, Session, SessionEvent, SessionOptions};
use quorate_types::{GroupName, NodeName};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};

use super::bystander::Bystander;
use super::case::{Case, Work};
use super::light::as_user;
use super::outcome::{Outcome, Samples};
use super::usage::Usage;

/// Maximum time of one step, such as a session's standing in all groups.
pub(super) const PATIENCE: Duration = Duration::from_secs(300);
/// TTL of the sessions: none may expire while all processors are busy.
const TTL: Duration = Duration::from_secs(30);
/// Pause before the measurement, in which servers finish what the preparation left them, such as a
/// snapshot.
pub(super) const REST: Duration = Duration::from_secs(2);
/// Prefix of the groups, shards and nodes. They are deleted afterwards.
pub(super) const PREFIX: &str = "quorate-bench";
/// Number of groups that are deleted at a time.
const DELETED_AT_ONCE: usize = 1_000;
/// How many nodes share the groups of `leave@N`, and how many of them stand in each.
const SHARING: usize = 10;
const STANDING: usize = 3;

/// Runs the nodes on threads of their own, because real nodes do not wait for each other.
pub(super) static NODES: LazyLock<Runtime> =
    LazyLock::new(|| Runtime::new().expect("threads can be started"));

/// The names of these groups.
pub(super) fn names(numbers: Range<usize>) -> Vec<GroupName> {
    numbers
        .map(|n| GroupName::new(&format!("{PREFIX}/{n:07}")).expect("the name is valid"))
        .collect()
}

/// `create@N`: a client creates N groups.
/// `contend@N`: three nodes stand in N groups at the same time.
/// `take-over@N`: the leader of N groups leaves, and two other nodes take over.
/// `leave@N`: ten nodes lead a tenth of N groups each, and one of them leaves.
pub(super) async fn measure(endpoints: &[String], case: Case) -> anyhow::Result<Outcome> {
    let client = connect(endpoints)?;
    let groups = names(0..case.count);
    let (before, begin) = (Usage::of(endpoints).await?, Instant::now());
    create(&client, &groups).await?;
    let outcome = match case.work {
        Work::Create => {
            let (took, mut samples) = (begin.elapsed(), Samples::default());
            groups.iter().for_each(|_| samples.note(took));
            let after = Usage::of(endpoints).await;
            after.map(|after| Outcome::new(case, samples, took, &before, &after))
        }
        Work::Leave => leave(endpoints, case, &groups).await,
        Work::TakeOver => {
            let nodes = Nodes::start(endpoints).await?;
            nodes.take_over(endpoints, case, &groups).await
        }
        _ => {
            let nodes = Nodes::start(endpoints).await?;
            nodes.contend(endpoints, case, &groups).await
        }
    };
    let deleted = delete(&client, groups).await;
    let outcome = outcome?;
    deleted.context("delete the groups of the measurement")?;
    Ok(outcome)
}

/// A client that waits long enough for any step.
pub(super) fn connect(endpoints: &[String]) -> anyhow::Result<Client> {
    let options = ClientOptions {
        timeout: PATIENCE,
        ..ClientOptions::default()
    };
    Ok(as_user(Client::lazy(endpoints.to_vec(), options)?))
}

async fn leave(endpoints: &[String], case: Case, groups: &[GroupName]) -> anyhow::Result<Outcome> {
    let (told, mut heard) = mpsc::unbounded_channel();
    let mut nodes = Vec::new();
    for node in 0..SHARING {
        nodes.push(open(endpoints, &node.to_string(), told.clone()).await?);
    }
    let parts: Vec<&[GroupName]> = groups.chunks(groups.len().div_ceil(SHARING)).collect();
    // The first to stand in a group leads it.
    for place in 0..STANDING {
        for (at, part) in parts.iter().enumerate() {
            stand(&nodes[(at + place) % SHARING], part).await?;
        }
    }
    hear(&mut heard, groups.len()).await?;
    let leader = nodes.remove(0);
    let outcome = lose(endpoints, case, leader, hear(&mut heard, parts[0].len())).await?;
    for node in nodes {
        node.session.close().await?;
    }
    Ok(outcome)
}

/// Has a node leave, and measures until others have `heard` that they lead its groups.
async fn lose(
    endpoints: &[String],
    case: Case,
    leader: Node,
    heard: impl Future<Output = anyhow::Result<Samples>>,
) -> anyhow::Result<Outcome> {
    let bystander = Bystander::connect(endpoints).await?;
    tokio::time::sleep(REST).await;
    let (before, begin) = (Usage::of(endpoints).await?, Instant::now());
    let done = Cell::new(false);
    let led = async {
        let (samples, ()) = tokio::try_join!(heard, leader.vanish())?;
        done.set(true);
        let (took, after) = (begin.elapsed(), Usage::of(endpoints).await?);
        Ok(Outcome::new(case, samples, took, &before, &after))
    };
    let (mut outcome, mut kept) = tokio::try_join!(led, bystander.keep_alive(&done))?;
    outcome.keep_alive_p99_ms = Some(kept.percentile_ms(0.99));
    Ok(outcome)
}

/// When a node heard that it leads groups, and how many.
pub(super) type Led = (Instant, usize);

struct Node {
    session: Session,
    listening: AbortHandle,
}

impl Node {
    /// Leaves, and does nothing about the groups that it led, like a process that has died.
    async fn vanish(self) -> anyhow::Result<()> {
        self.listening.abort();
        self.session.close().await.context("close a node's session")
    }
}

/// Three nodes in this process.
pub(super) struct Nodes {
    client: Client,
    nodes: [Node; 3],
    heard: mpsc::UnboundedReceiver<Led>,
}

impl Nodes {
    pub(super) async fn start(endpoints: &[String]) -> anyhow::Result<Self> {
        let client = connect(endpoints)?;
        let (told, heard) = mpsc::unbounded_channel();
        let nodes = [
            open(endpoints, "a", told.clone()).await?,
            open(endpoints, "b", told.clone()).await?,
            open(endpoints, "c", told).await?,
        ];
        Ok(Self {
            client,
            nodes,
            heard,
        })
    }

    /// Creates groups and stands in them.
    pub(super) async fn add(&mut self, numbers: Range<usize>) -> anyhow::Result<()> {
        let groups = names(numbers);
        create(&self.client, &groups).await?;
        self.stand(&groups).await?;
        Ok(())
    }

    /// All nodes stand in these groups. Returns when each group had a leader who knew it.
    async fn stand(&mut self, groups: &[GroupName]) -> anyhow::Result<Samples> {
        let [a, b, c] = &self.nodes;
        let heard = hear(&mut self.heard, groups.len());
        let stood = tokio::try_join!(heard, stand(a, groups), stand(b, groups), stand(c, groups));
        Ok(stood?.0)
    }

    async fn contend(
        mut self,
        endpoints: &[String],
        case: Case,
        groups: &[GroupName],
    ) -> anyhow::Result<Outcome> {
        let (before, begin) = (Usage::of(endpoints).await?, Instant::now());
        let samples = self.stand(groups).await?;
        let (took, after) = (begin.elapsed(), Usage::of(endpoints).await?);
        for node in self.nodes {
            node.session.close().await?;
        }
        Ok(Outcome::new(case, samples, took, &before, &after))
    }

    async fn take_over(
        mut self,
        endpoints: &[String],
        case: Case,
        groups: &[GroupName],
    ) -> anyhow::Result<Outcome> {
        let [leader, b, c] = self.nodes;
        tokio::try_join!(hear(&mut self.heard, groups.len()), stand(&leader, groups))?;
        tokio::try_join!(stand(&b, groups), stand(&c, groups))?;
        let heard = hear(&mut self.heard, groups.len());
        let outcome = lose(endpoints, case, leader, heard).await?;
        b.session.close().await?;
        c.session.close().await?;
        Ok(outcome)
    }
}

pub(super) fn options_of(node: &str) -> anyhow::Result<SessionOptions> {
    let name = NodeName::new(&format!("{PREFIX}-{node}"))?;
    Ok(SessionOptions {
        ttl: TTL,
        ..SessionOptions::for_node(NodeSpec::new(name))
    })
}

/// Opens sessions of nodes that only keep them alive, spread over the servers.
pub(super) async fn idle_nodes(
    endpoints: &[String],
    numbers: Range<usize>,
) -> anyhow::Result<Vec<Session>> {
    // Shared connections: many systems allow a process only 1,024 open files.
    let clients = endpoints.chunks(1).map(connect);
    let clients = clients.collect::<anyhow::Result<Vec<_>>>()?;
    let mut sessions = Vec::new();
    for (number, client) in numbers.zip(clients.iter().cycle()) {
        let (session, _) = client
            .open_session(options_of(&number.to_string())?)
            .await?;
        sessions.push(session);
    }
    Ok(sessions)
}

/// Opens a node's session, and tells when it begins to lead groups.
async fn open(
    endpoints: &[String],
    name: &str,
    told: mpsc::UnboundedSender<Led>,
) -> anyhow::Result<Node> {
    let (client, options) = (connect(endpoints)?, options_of(name)?);
    let opened = NODES.spawn(async move { client.open_session(options).await });
    let (session, mut events) = opened.await??;
    let listening = NODES.spawn(async move {
        let is_led =
            |event: SessionEvent| usize::from(matches!(event, SessionEvent::Active { .. }));
        while let Some(event) = events.next().await {
            let mut led = is_led(event);
            // A message for each of 100,000 groups would take much of the time that is measured.
            while let Some(Some(event)) = events.next().now_or_never() {
                led += is_led(event);
            }
            // Nobody listens after the measurement.
            let _ = told.send((Instant::now(), led));
        }
    });
    Ok(Node {
        session,
        listening: listening.abort_handle(),
    })
}

async fn stand(node: &Node, groups: &[GroupName]) -> anyhow::Result<()> {
    let entry = |name: &GroupName| (name.clone(), ContenderSpec::default());
    let standing = node.session.contend(groups.iter().map(entry)).await?;
    match standing.refused().first() {
        Some((group, error)) => bail!("stand in {group}: {error}"),
        None => Ok(()),
    }
}

/// How long it takes from now until each of so many groups has a leader who knows it.
pub(super) async fn hear(
    heard: &mut mpsc::UnboundedReceiver<Led>,
    groups: usize,
) -> anyhow::Result<Samples> {
    let begin = Instant::now();
    let all = async {
        let (mut samples, mut known) = (Samples::default(), 0);
        while known < groups {
            let (at, led) = heard.recv().await.context("all sessions ended")?;
            known += led;
            (0..led).for_each(|_| samples.note(at - begin));
        }
        Ok(samples)
    };
    let heard = tokio::time::timeout(PATIENCE, all).await;
    heard.context("wait until all groups are led")?
}

pub(super) async fn create(client: &Client, groups: &[GroupName]) -> anyhow::Result<()> {
    // No group may move to even out the load while it is measured.
    let spec = GroupSpec {
        spread: false,
        ..GroupSpec::default()
    };
    let groups = groups.iter().map(|name| (name.clone(), spec.clone()));
    Ok(client.create_missing_groups(groups.collect()).await?)
}

pub(super) async fn delete(client: &Client, groups: Vec<GroupName>) -> anyhow::Result<()> {
    let mut deleting = JoinSet::new();
    for group in groups {
        if deleting.len() == DELETED_AT_ONCE {
            deleting.join_next().await.expect("some are running")??;
        }
        let client = client.clone();
        deleting.spawn(async move { client.delete_group(&group, None).await });
    }
    while let Some(deleted) = deleting.join_next().await {
        deleted??;
    }
    Ok(())
}
