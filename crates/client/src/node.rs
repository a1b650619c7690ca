//! A node that leads groups, over one session after another. It keeps the rules of
//! `docs/internals/sdks.md#campaigns`, as the SDKs of the other languages do.
//!
//! The driver task decides everything. [`Node::lead`] only calls the user's code when told to, so
//! that work which blocks its task cannot delay a decision.

mod campaign;
mod driver;
mod opening;
mod run;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{Stream, StreamExt, stream};
use quorate_types::{EPHEMERAL_LABEL, GroupName, NodeName};
use quorate_wire::api::{ContenderSpec, GroupSpec, NodeSpec};
use tokio::sync::{SetOnce, mpsc};

use self::campaign::{Campaign, Order};
use self::driver::{Command, Driver};
pub use self::run::Run;
use crate::client::Client;
use crate::error::{Error, ErrorKind};
use crate::leadership::Leadership;
use crate::session::SessionOptions;

/// Who a node is.
#[derive(Clone)]
#[non_exhaustive]
pub struct NodeOptions {
    /// Unique among live nodes. By default, the host's name with a random suffix.
    pub name: Option<NodeName>,
    /// For the `require` and `prefer` of groups.
    pub labels: BTreeMap<String, String>,
    /// How long its groups wait for another leader if it dies; 5 s by default.
    pub ttl: Duration,
    /// Called before each keep-alive, and must not block. While it returns false, the node lets its
    /// lease run out, and does not contend again.
    pub health: Arc<dyn Fn() -> bool + Send + Sync>,
}

impl Default for NodeOptions {
    fn default() -> Self {
        let SessionOptions { ttl, health, .. } = SessionOptions::default();
        Self {
            name: None,
            labels: BTreeMap::new(),
            ttl,
            health,
        }
    }
}

impl NodeOptions {
    fn into_spec(self) -> NodeSpec {
        let mut labels = self.labels;
        let name = self.name.unwrap_or_else(|| {
            labels.insert(EPHEMERAL_LABEL.to_owned(), "true".to_owned());
            let (host, suffix) = (gethostname::gethostname(), crate::backoff::random().u32(..));
            NodeName::new(&format!("{}-{suffix:08x}", host.to_string_lossy()))
                .unwrap_or_else(|_| NodeName::new(&format!("{suffix:08x}")).expect("it is a name"))
        });
        NodeSpec {
            labels,
            ..NodeSpec::new(name)
        }
    }
}

/// Gets a node ready to lead, and says whether that has worked.
pub type Prepare = Arc<dyn Fn(Leadership) -> BoxFuture<'static, bool> + Send + Sync>;

/// How a node contends for one group.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct CampaignOptions {
    /// Its priority, and the endpoints and metadata that observers get while it leads.
    pub contender: ContenderSpec,
    /// Called once in each tenure, before the work. If it fails, another node is elected.
    pub prepare: Option<Prepare>,
}

/// A process that leads groups, all in one session. Dropping it closes that in the background.
///
/// ```no_run
/// use quorate_client::{Client, ClientOptions, Error, NodeOptions, default_endpoints};
///
/// # async fn write_report(_: quorate_client::FencingToken) {}
/// # async fn run() -> Result<(), Error> {
/// let client = Client::lazy(default_endpoints(), ClientOptions::default())?;
/// let node = client.node(NodeOptions::default());
/// node.lead("reports", async |run| {
///     while run.should_continue() {
///         write_report(run.token()).await;
///     }
///     Ok(())
/// })
/// .await
/// # }
/// ```
#[derive(Debug)]
pub struct Node {
    name: NodeName,
    commands: mpsc::UnboundedSender<Command>,
    /// Set when the driver ends: with the refusal that has ended it, if any.
    ended: Arc<SetOnce<Result<(), Error>>>,
}

impl Client {
    /// Starts a node. It opens its sessions in the background, and waits for servers that are away.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    #[must_use]
    pub fn node(&self, options: NodeOptions) -> Node {
        let (ttl, health) = (options.ttl, Arc::clone(&options.health));
        let spec = options.into_spec();
        let name = spec.name.clone();
        let session = SessionOptions {
            ttl,
            health,
            ..SessionOptions::for_node(spec)
        };
        let (commands, received) = mpsc::unbounded_channel();
        let (ended, driver) = (Arc::new(SetOnce::new()), Driver::new(self.clone(), session));
        let result = Arc::clone(&ended);
        tokio::spawn(async move { drop(result.set(driver.run(received).await)) });
        Node {
            name,
            commands,
            ended,
        }
    }
}

impl Node {
    /// Its name among the servers.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// Campaigns for a group, which it creates if necessary, and calls `work` whenever this node
    /// comes to lead. Call it concurrently for any number of groups.
    ///
    /// `work` should return soon after [`Run::should_continue`] has turned false: a handover waits
    /// for that. If it returns earlier, or with an error, the node resigns and this call returns.
    /// Only an error after a [stop](Run::stopping) is logged instead. It also returns when the node
    /// is closed. Dropping the future drops the work, and resigns.
    ///
    /// # Errors
    /// Those of `work`. `Invalid`: a name or the TTL is out of bounds, or the node lacks a label
    /// that the group requires. `Conflict`: another process has the node's name, or this node
    /// campaigns for the group already. `Denied`: the caller lacks a role. `Fenced`: the cluster's
    /// tokens have gone back.
    pub async fn lead<E: From<Error> + Display>(
        &self,
        group: &str,
        work: impl AsyncFnMut(Run) -> Result<(), E>,
    ) -> Result<(), E> {
        self.lead_with(group, CampaignOptions::default(), work)
            .await
    }

    /// Like [`lead`](Self::lead), with options.
    ///
    /// # Errors
    /// Those of `lead`.
    pub async fn lead_with<E: From<Error> + Display>(
        &self,
        group: &str,
        options: CampaignOptions,
        mut work: impl AsyncFnMut(Run) -> Result<(), E>,
    ) -> Result<(), E> {
        let group = GroupName::new(group)
            .map_err(|why| Error::new(ErrorKind::Invalid, format!("lead a group: {why}")))?;
        let (sender, mut orders) = mpsc::unbounded_channel();
        let spec = GroupSpec {
            readiness: options.prepare.is_some(),
            ..GroupSpec::default()
        };
        let campaign = Campaign::new(options.contender, spec, sender);
        let caller = Caller {
            node: self,
            group,
            id: campaign.id,
        };
        self.send(Command::Begin(caller.group.clone(), Box::new(campaign)));
        let mut result = Ok(());
        while let Some(order) = orders.recv().await {
            match order {
                Order::Prepare(leadership) => {
                    let prepare = options.prepare.as_ref().expect("only then is it ordered");
                    caller.tell(Reply::Prepared(prepare(leadership).await));
                }
                Order::Run(run) if !run.should_continue() => caller.tell(Reply::Returned),
                Order::Run(run) => {
                    result = work(run.clone()).await;
                    let was_asked = !run.should_continue();
                    // A refused token is what fencing is for, and no reason to end a service.
                    if let Err(error) = &result
                        && run.is_stopped()
                    {
                        tracing::warn!(group = %caller.group, %error, "the work failed after its stop");
                        result = Ok(());
                    }
                    let is_done = result.is_err() || !was_asked;
                    caller.tell(if is_done {
                        Reply::Done
                    } else {
                        Reply::Returned
                    });
                }
                Order::End(ended) => return result.and(ended.map_err(E::from)),
            }
        }
        // It is the last campaign of a closing node, and the process may exit next.
        result.and(self.ended.wait().await.clone().map_err(E::from))
    }

    /// Asks all work to finish, waits for it, resigns everywhere, and closes the session. If no
    /// server answers, the session ends after its TTL. Do not await it inside the work.
    pub async fn close(&self) {
        self.send(Command::Close);
        self.ended.wait().await;
    }

    /// Closes the node at Ctrl-C or SIGTERM. A second signal ends the process at once, with the exit
    /// code 130, and leaves the lease to run out.
    ///
    /// # Errors
    /// `Internal`: the operating system has refused the handlers.
    pub fn close_on_signal(&self) -> Result<(), Error> {
        let mut signals = stop_signals().map_err(|error| {
            Error::new(ErrorKind::Internal, format!("listen for signals: {error}"))
        })?;
        let commands = self.commands.downgrade();
        tokio::spawn(async move {
            signals.next().await;
            drop(commands.upgrade().map(|driver| driver.send(Command::Close)));
            if signals.next().await.is_some() {
                std::process::exit(130);
            }
        });
        Ok(())
    }

    fn send(&self, command: Command) {
        // If the driver has ended, `ended` says why.
        drop(self.commands.send(command));
    }
}

/// What the user's code has done.
#[derive(Clone, Copy, Debug)]
enum Reply {
    Prepared(bool),
    /// A run has returned because it was asked to.
    Returned,
    /// The campaign is to end, and none of its code runs.
    Done,
}

/// One call of `lead`. Its drop ends the campaign, also after a panic in the work.
struct Caller<'a> {
    node: &'a Node,
    group: GroupName,
    id: u64,
}

impl Caller<'_> {
    fn tell(&self, reply: Reply) {
        (self.node).send(Command::Reply(self.group.clone(), self.id, reply));
    }
}

impl Drop for Caller<'_> {
    fn drop(&mut self) {
        self.tell(Reply::Done);
    }
}

#[cfg(unix)]
fn stop_signals() -> std::io::Result<impl Stream<Item = ()> + Unpin> {
    use tokio::signal::unix::{SignalKind, signal};
    let listen = |kind| signal(kind).map(|mut it| stream::poll_fn(move |cx| it.poll_recv(cx)));
    let (interrupt, terminate) = (SignalKind::interrupt(), SignalKind::terminate());
    Ok(stream::select(listen(interrupt)?, listen(terminate)?))
}

#[cfg(windows)]
fn stop_signals() -> std::io::Result<impl Stream<Item = ()> + Unpin> {
    let mut interrupt = tokio::signal::windows::ctrl_c()?;
    Ok(stream::poll_fn(move |cx| interrupt.poll_recv(cx)))
}
