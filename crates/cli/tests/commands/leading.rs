//! `Node::lead`: what the work is told, and when another node may begin.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::try_join_all;
use quorate_client::{
    ApiErrorKind, CampaignOptions, Client, ClientOptions, Error, ErrorKind, GroupName, GroupSpec,
    Node, NodeName, NodeOptions, Run, TransferMode,
};
use quorate_kit::relay::{Cut, Link};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::support::Cluster;
use crate::support::access::fed;

const LONG_TTL: Duration = Duration::from_secs(30);

fn group() -> GroupName {
    GroupName::new("g").unwrap()
}

fn options(name: &str, ttl: Duration) -> NodeOptions {
    let mut options = NodeOptions::default();
    (options.name, options.ttl) = (Some(NodeName::new(name).unwrap()), ttl);
    options
}

async fn soon<T>(future: impl Future<Output = T>) -> T {
    let waited = tokio::time::timeout(Duration::from_secs(60), future).await;
    waited.expect("it did not happen")
}

async fn until_contenders(client: &Client, count: usize) {
    let has_them = async || {
        let found = client.get_group(&group()).await;
        found.is_ok_and(|found| found.contenders.len() == count)
    };
    soon(async {
        while !has_them().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

/// A campaign for `g`. Each of its runs lasts until the test drops the sender that comes with it.
struct Campaign {
    node: Arc<Node>,
    runs: mpsc::UnboundedReceiver<(Run, oneshot::Sender<()>)>,
    task: JoinHandle<Result<(), Error>>,
}

impl Campaign {
    fn start(client: &Client, name: &str) -> Self {
        Self::with(
            client.node(options(name, LONG_TTL)),
            CampaignOptions::default(),
        )
    }

    fn with(node: Node, options: CampaignOptions) -> Self {
        let (node, (sender, runs)) = (Arc::new(node), mpsc::unbounded_channel());
        let work = move |run| {
            let (hold, released) = oneshot::channel();
            sender.send((run, hold)).unwrap();
            released.map(|_| Ok(()))
        };
        let leader = Arc::clone(&node);
        let task = tokio::spawn(async move { leader.lead_with("g", options, work).await });
        Self { node, runs, task }
    }

    async fn next_run(&mut self) -> (Run, oneshot::Sender<()>) {
        soon(self.runs.recv()).await.unwrap()
    }
}

#[tokio::test]
async fn handover_waits_for_the_work_and_the_node_stays_a_contender() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let mut a = Campaign::start(&client, "a");
    let (first, hold) = a.next_run().await;
    let mut b = Campaign::start(&client, "b");
    until_contenders(&client, 2).await;
    let handover = TransferMode::Handover;
    (client.transfer_group(&group(), None, handover).await).unwrap();
    soon(first.finishing()).await;
    // A round trip, in which an early release would have been applied.
    let state = client.get_group(&group()).await.unwrap().group.state;
    assert_eq!(state.token, first.token());
    assert!(first.check() && !first.should_continue());
    drop(hold);
    let (second, hold) = b.next_run().await;
    assert!(!first.check() && second.token() > first.token());

    // Work that returns by itself resigns.
    drop(hold);
    soon(b.task).await.unwrap().unwrap();
    assert!(a.next_run().await.0.token() > second.token());
}

#[tokio::test]
async fn work_is_stopped_before_its_lease_ends_and_runs_again_in_the_next_session() {
    let cluster = Cluster::single();
    let link = Link::to(&cluster.endpoints(), Cut::Silent).await.unwrap();
    let client = Client::lazy(&link.endpoints, ClientOptions::default()).unwrap();
    let node = client.node(options("a", Duration::from_secs(8)));
    let mut a = Campaign::with(node, CampaignOptions::default());
    let (first, hold) = a.next_run().await;
    link.cut(true);
    soon(first.stopping()).await;
    assert!(first.check());
    drop(hold);
    until_contenders(&cluster.client(), 0).await;
    link.cut(false);
    assert!(a.next_run().await.0.token() > first.token());
}

#[tokio::test]
async fn node_does_not_contend_while_its_work_outlives_a_tenure() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let node = client.node(options("a", Duration::from_secs(3)));
    let mut a = Campaign::with(node, CampaignOptions::default());
    let (first, hold) = a.next_run().await;
    (client
        .transfer_group(&group(), None, TransferMode::Force)
        .await)
        .unwrap();
    soon(first.stopping()).await;
    until_contenders(&client, 0).await;
    assert!(a.runs.is_empty());
    drop(hold);
    assert!(a.next_run().await.0.token() > first.token());
}

#[tokio::test]
async fn deleted_group_stays_deleted_and_is_led_once_it_is_back() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let mut a = Campaign::start(&client, "a");
    let (first, hold) = a.next_run().await;
    client.delete_group(&group(), None).await.unwrap();
    soon(first.stopping()).await;
    drop(hold);
    let early = tokio::time::timeout(Duration::from_secs(2), a.next_run()).await;
    assert!(early.is_err(), "the node has created the group again");
    cluster.run(&["group", "create", group().as_str()]).ok();
    assert!(a.next_run().await.0.token() > first.token());
}

#[tokio::test]
async fn closing_waits_for_the_work_and_frees_the_name() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let mut a = Campaign::start(&client, "a");
    let (run, hold) = a.next_run().await;
    let closing = tokio::spawn(async move { a.node.close().await });
    soon(run.finishing()).await;
    assert!(run.check() && !closing.is_finished());
    drop(hold);
    soon(a.task).await.unwrap().unwrap();
    let nodes = client.list_nodes().await.unwrap().nodes;
    assert!(nodes.iter().all(|node| node.session.is_none()), "{nodes:?}");
}

#[tokio::test]
async fn dropped_campaign_resigns_although_its_node_lives() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let mut a = Campaign::start(&client, "a");
    let (run, _hold) = a.next_run().await;
    a.task.abort();
    until_contenders(&client, 0).await;
    assert!(!run.check());
}

#[tokio::test]
async fn work_waits_for_readiness_whether_or_not_the_group_asks_for_it() {
    for exists in [false, true] {
        let cluster = Cluster::single();
        let client = cluster.client();
        if exists {
            let groups = vec![(group(), GroupSpec::default())];
            client.create_groups(groups).await.unwrap();
        }
        let has_failed = Arc::new(AtomicBool::new(false));
        let (mut campaign, failed) = (CampaignOptions::default(), Arc::clone(&has_failed));
        campaign.prepare = Some(Arc::new(move |_| {
            std::future::ready(failed.swap(true, Ordering::SeqCst)).boxed()
        }));
        let mut a = Campaign::with(client.node(options("a", LONG_TTL)), campaign);
        let (run, _hold) = a.next_run().await;
        assert_eq!(run.leadership().tenure().number.0, 2);
    }
}

#[tokio::test]
async fn unhealthy_node_stops_and_returns_when_it_is_well() {
    let cluster = Cluster::single();
    let (client, is_well) = (cluster.client(), Arc::new(AtomicBool::new(true)));
    let (mut options, health) = (options("a", Duration::from_secs(3)), Arc::clone(&is_well));
    options.health = Arc::new(move || health.load(Ordering::SeqCst));
    let mut a = Campaign::with(client.node(options), CampaignOptions::default());
    let (first, hold) = a.next_run().await;
    is_well.store(false, Ordering::SeqCst);
    soon(first.stopping()).await;
    drop(hold);
    until_contenders(&client, 0).await;
    is_well.store(true, Ordering::SeqCst);
    assert!(a.next_run().await.0.token() > first.token());
}

#[tokio::test]
async fn refusals_are_errors_of_their_own_campaigns() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let mut spec = GroupSpec::default();
    spec.require.insert("zone".to_owned(), "a".to_owned());
    let zoned = GroupName::new("zoned").unwrap();
    client.create_groups(vec![(zoned, spec)]).await.unwrap();
    let mut a = Campaign::start(&client, "a");
    let (run, _hold) = a.next_run().await;
    let refusal = async |node: &Node, group| {
        let led = node.lead(group, async |_| Ok::<_, Error>(()));
        soon(led).await.unwrap_err()
    };
    assert_eq!(*refusal(&a.node, "").await.kind(), ErrorKind::Invalid);
    assert_eq!(*refusal(&a.node, "g").await.kind(), ErrorKind::Conflict);
    let ineligible = refusal(&a.node, "zoned").await;
    assert_eq!(ineligible.api_kind(), Some(ApiErrorKind::NotEligible));
    let hasty = client.node(options("b", Duration::from_millis(1)));
    assert_eq!(*refusal(&hasty, "g").await.kind(), ErrorKind::Invalid);
    let twin = client.node(options("a", Duration::from_secs(1)));
    assert_eq!(
        refusal(&twin, "g").await.api_kind(),
        Some(ApiErrorKind::NodeLive)
    );
    assert!(run.should_continue());
}

#[tokio::test]
async fn nodes_that_start_together_create_many_groups_between_them() {
    let cluster = Cluster::single();
    let nodes = [(); 2].map(|()| cluster.client().node(NodeOptions::default()));
    let lead = async |node: &Node, number| {
        (node.lead(&format!("g/{number}"), async |_| Ok::<_, Error>(()))).await
    };
    let campaigns = (0..1_500).flat_map(|number| nodes.iter().map(move |node| lead(node, number)));
    soon(try_join_all(campaigns)).await.unwrap();
}

#[tokio::test]
async fn closing_ends_a_campaign_inside_the_work_of_another() {
    let cluster = Cluster::single();
    let node = cluster.client().node(options("a", LONG_TTL));
    let is_inside = tokio::sync::Notify::new();
    let inner = async |run: Run| {
        is_inside.notify_one();
        run.finishing().await;
        Ok::<_, Error>(())
    };
    let outer = node.lead("outer", async |_| {
        node.lead("inner", inner).await?;
        node.lead("late", inner).await
    });
    let closing = is_inside.notified().then(|()| node.close());
    soon(async { tokio::join!(outer, closing) })
        .await
        .0
        .unwrap();
}

#[tokio::test]
async fn error_ends_a_campaign_unless_the_work_was_stopped() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let node = client.node(options("a", LONG_TTL));
    let mut runs = 0;
    let led = node.lead("g", async |run| {
        runs += 1;
        if runs == 1 {
            (client.transfer_group(&group(), None, TransferMode::Force)).await?;
            run.stopping().await;
        }
        Err(anyhow::anyhow!("run {runs} has failed"))
    });
    assert_eq!(soon(led).await.unwrap_err().to_string(), "run 2 has failed");
}

#[tokio::test]
async fn node_with_an_outdated_password_ends_with_an_error() {
    let cluster = Cluster::single();
    let add = ["access", "add-user", "ada"];
    fed(&mut cluster.quorate(&add), "pw").ok();
    cluster.run(&["access", "grant", "ada", "admin"]).ok();
    cluster.run(&["access", "enable"]).ok();
    let link = Link::to(&cluster.endpoints(), Cut::Closing).await.unwrap();
    let options = ClientOptions {
        timeout: Duration::from_secs(3),
        ..ClientOptions::default()
    };
    let client = Client::lazy(&link.endpoints, options).unwrap();
    let mut a = Campaign::start(&client.clone().with_user("ada", "pw"), "a");
    let (run, hold) = a.next_run().await;
    link.cut(true);
    let mut change = cluster.quorate(&["access", "set-password", "ada", "--user", "ada"]);
    fed(change.env("QUORATE_PASSWORD", "pw"), "renewed").ok();
    // The relay shares this thread, and has closed the connections once a call fails.
    client.status().await.unwrap_err();
    link.cut(false);
    soon(run.stopping()).await;
    drop(hold);
    assert!(soon(a.task).await.unwrap().is_err());
}

#[tokio::test]
async fn endpoint_of_another_program_is_passed_over() {
    let mut cluster = Cluster::single();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stranger = listener.local_addr().unwrap().to_string();
    let incoming = tonic::transport::server::TcpIncoming::from(listener);
    let routes = tonic::service::Routes::default();
    let server = tonic::transport::Server::builder().add_routes(routes);
    tokio::spawn(server.serve_with_incoming(incoming));
    let client = Client::lazy([stranger, cluster.endpoint(0)], ClientOptions::default()).unwrap();
    // A new cluster gets its identity a moment after its first leader.
    let learner = cluster.client();
    let _node = learner.node(NodeOptions::default());
    soon(learner.learned_identity()).await;
    let mut a = Campaign::start(&client, "a");
    let (run, _hold) = a.next_run().await;
    cluster.kill_server(0);
    cluster.start_server(0);
    soon(a.node.lead("later", async |_| Ok::<_, Error>(())))
        .await
        .unwrap();
    assert!(run.should_continue());
}
