//! Finds a Redis primary's replicas as Sentinel does, until the set has its first members. Before
//! that the agents do not know each other, and each would list only its own instance.

use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::DataPosition;
use quorate_failover::{Role, Status};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::database::config::RedisConfig;
use crate::database::{Handle, Published};
use crate::resp::{Connection, Login, info_field, replicas_in, text_of};

const INTERVAL: Duration = Duration::from_secs(1);

/// The database as the port shows it: the replicas that were found are among its peers.
pub(super) fn with_replicas(database: &Handle, redis: RedisConfig) -> Handle {
    let source = database.published.clone();
    let (shown, published) = watch::channel(source.borrow().clone());
    let (found, replicas) = watch::channel(Vec::new());
    tokio::spawn(discover(source.clone(), redis, found));
    tokio::spawn(forward(source, replicas, shown));
    let mut database = database.clone();
    database.published = published;
    database
}

async fn forward(
    mut source: watch::Receiver<Published>,
    replicas: watch::Receiver<Vec<Status>>,
    shown: watch::Sender<Published>,
) {
    while source.changed().await.is_ok() {
        let mut next = source.borrow_and_update().clone();
        for replica in replicas.borrow().iter() {
            // One instance can have two addresses, such as a name and a number.
            let is_same = |known: &Status| {
                known.address == replica.address
                    || known.server_id.is_some() && known.server_id == replica.server_id
            };
            if !next.view.peers.iter().chain([&next.view.own]).any(is_same) {
                next.view.peers.push(replica.clone());
            }
        }
        shown.send_replace(next);
    }
}

async fn discover(
    mut source: watch::Receiver<Published>,
    redis: RedisConfig,
    found: watch::Sender<Vec<Status>>,
) {
    while source.wait_for(|it| it.primary().is_some()).await.is_ok() {
        let published = source.borrow().clone();
        let view = &published.view;
        if view.final_history.is_some() {
            return drop(found.send_replace(Vec::new()));
        }
        if let Some(primary) = published.primary()
            && let Ok(replicas) = replicas_of(primary, &redis.login(), &view.own).await
        {
            found.send_replace(replicas);
        }
        sleep(INTERVAL).await;
    }
}

async fn info(address: &str, login: &Login) -> io::Result<String> {
    let asked = async {
        let mut connection = Connection::open(address, login).await?;
        connection.call(&["INFO", "server", "replication"]).await
    };
    Ok(text_of(&timeout(INTERVAL, asked).await??))
}

async fn replicas_of(primary: &str, login: &Login, own: &Status) -> io::Result<Vec<Status>> {
    let addresses = replicas_in(&info(primary, login).await?);
    let answers = join_all(addresses.iter().map(|address| info(address, login))).await;
    let replicas = addresses.into_iter().zip(answers);
    let status = |(address, info): (_, io::Result<String>)| {
        status(address, info.as_deref().ok(), primary, own)
    };
    Ok(replicas.map(status).collect())
}

/// What the replica's agent would say. The port reads none of the fields that are left as in `own`.
fn status(address: String, info: Option<&str>, primary: &str, own: &Status) -> Status {
    let field = |name| info_field(info?, name);
    let priority = field("slave_priority").and_then(|it| it.parse::<i32>().ok());
    let offset = field("slave_repl_offset").and_then(|it| it.parse().ok());
    Status {
        address: Some(address),
        server_id: field("run_id").map(String::from),
        role: field("master_link_status").map(|link| Role::Following {
            address: primary.into(),
            is_linked: link == "up",
        }),
        position: offset.map(|offset| DataPosition {
            offset,
            ..DataPosition::default()
        }),
        serving: None,
        priority: priority.map_or(i32::MIN, i32::saturating_neg),
        is_hidden: field("replica_announced") == Some("0"),
        problem: Some("it is not a member of the replica set".into()),
        ..own.clone()
    }
}
