//! The commands that ask about replica sets, in the words of Redis Sentinel.

use std::time::Duration;

use quorate_client::{FencingToken, TransferMode, boot_time};
use quorate_failover::{Question, Role, Status};

use super::Port;
use super::client::VERSION;
use super::instances::{self, other_agents, run_id};
use crate::database::{Handle, Published};
use crate::resp::{Reply, split_address};

/// How long a question waits for a primary: another agent may just have announced one.
const PRIMARY_TIMEOUT: Duration = Duration::from_millis(80);

pub(super) async fn answer(port: &Port, name: &str, arguments: &[&str]) -> Result<Reply, Reply> {
    match (name, arguments) {
        ("sentinel", [what, arguments @ ..]) => {
            // Valkey has other names for the same subcommands.
            let what = what.to_ascii_lowercase().replace("primaries", "masters");
            sentinel(port, &what.replace("primary", "master"), arguments).await
        }
        ("info", _) => Ok(Reply::Text(info(port))),
        ("role", []) => Ok(Reply::List(vec![
            Reply::text("sentinel"),
            Reply::texts(port.databases.iter().map(|it| &it.set)),
        ])),
        ("quorate.status", [set, token, news]) => {
            let question = Question {
                token: FencingToken(token.parse().unwrap_or(0)),
                has_news: *news == "true",
            };
            let status = port.database(set)?.ask(question).await;
            let status = status.ok_or_else(|| Reply::error("ERR the agent is stopping"))?;
            Ok(Reply::Text(
                serde_json::to_string(&status).expect("it is plain data"),
            ))
        }
        _ => Err(Reply::error(format!(
            "ERR unknown command '{name}', or wrong number of arguments"
        ))),
    }
}

async fn sentinel(port: &Port, what: &str, arguments: &[&str]) -> Result<Reply, Reply> {
    if let ("master" | "get-master-addr-by-name" | "replicas" | "slaves", [name]) =
        (what, arguments)
        && let Ok(database) = port.database(name)
    {
        let mut published = database.published.clone();
        let known = published.wait_for(|it| it.primary().is_some());
        drop(tokio::time::timeout(PRIMARY_TIMEOUT, known).await);
    }
    let published = |name| port.database(name).map(|it| it.published.borrow().clone());
    let primary = |database| instances::primary(port, database);
    match (what, arguments) {
        ("masters", []) => Ok(Reply::List(port.databases.iter().map(primary).collect())),
        ("master", [name]) => port.database(name).map(primary),
        ("get-master-addr-by-name", [name]) => {
            let published = published(name).ok();
            let address = published
                .as_ref()
                .and_then(Published::primary)
                .and_then(split_address);
            Ok(address.map_or(Reply::Null, |(host, port)| {
                Reply::texts([host, &port.to_string()])
            }))
        }
        ("replicas" | "slaves", [name]) => port.database(name).map(instances::replica_list),
        ("sentinels", [name]) => Ok(instances::agent_list(port, port.database(name)?)),
        ("myid", []) => Ok(Reply::Text(run_id(&port.config.address()))),
        ("ckquorum", [name]) => check_quorum(&published(name)?),
        ("failover", [name, ..]) => fail_over(port, port.database(name)?).await,
        _ => Err(Reply::error(format!(
            "ERR unknown subcommand '{what}', or wrong number of arguments; see `quorate redis --help`"
        ))),
    }
}

/// The databases other than the primary, with their addresses.
pub(super) fn replicas(published: &Published) -> impl Iterator<Item = (&str, &Status)> {
    let all = published.view.peers.iter().chain([&published.view.own]);
    let all = all.filter_map(|it| Some((it.address.as_deref()?, it)));
    all.filter(|(address, _)| Some(*address) != published.primary())
}

pub(super) fn is_linked(status: &Status, primary: Option<&str>) -> bool {
    matches!(&status.role, Some(Role::Following { address, is_linked: true }) if primary.is_none_or(|it| it == address))
}

/// Whether clients may read there: it is in sync, or was until the failover under way.
pub(super) fn is_usable(status: &Status, primary: Option<&str>) -> bool {
    is_linked(status, primary) && !status.is_behind()
        || status.role.is_some() && status.problem.is_none()
}

/// Why the loss of the primary would not be repaired.
pub(super) fn obstacle(published: &Published) -> Option<String> {
    let available = published.view.answers_available;
    match published.view.answers_needed {
        _ if published.view.is_paused => Some("failover is paused".into()),
        Some(needed) if boot_time() < published.confirmed_until => (available < needed)
            .then(|| format!("{available} usable replicas, but a failover needs {needed}")),
        _ => Some(
            "this agent has no session: its database is down, or it cannot reach Quorate's servers"
                .into(),
        ),
    }
}

fn check_quorum(published: &Published) -> Result<Reply, Reply> {
    match obstacle(published) {
        Some(why) => Err(Reply::error(format!("NOQUORUM {why}"))),
        None => Ok(Reply::Status(format!(
            "OK {} usable replicas. Quorum and failover authorization can be reached",
            published.view.answers_available
        ))),
    }
}

/// Orders a planned switch, with the agent's own rights.
async fn fail_over(port: &Port, database: &Handle) -> Result<Reply, Reply> {
    let published = database.published.borrow().clone();
    if published.view.is_paused {
        return Err(Reply::error(
            "ERR failover is paused; see `quorate redis resume`",
        ));
    }
    let may_lead = |it: &Status| it.problem.is_none() && it.priority != i32::MIN;
    if !replicas(&published).any(|(_, it)| is_linked(it, published.primary()) && may_lead(it)) {
        return Err(Reply::error("NOGOODSLAVE No suitable replica to promote"));
    }
    let ordered = port
        .client
        .transfer_group(&database.shard, None, TransferMode::Handover);
    let refusal = |error| Reply::error(format!("ERR {}", crate::connection::with_cause(&error)));
    ordered.await.map(|_| Reply::ok()).map_err(refusal)
}

fn info(port: &Port) -> String {
    let mut text = format!(
        "# Server\r\nredis_version:{VERSION}\r\nredis_mode:sentinel\r\nquorate_version:{}\r\n\r\n# Sentinel\r\nsentinel_masters:{}\r\n",
        env!("CARGO_PKG_VERSION"),
        port.databases.len()
    );
    for (at, database) in port.databases.iter().enumerate() {
        let published = database.published.borrow();
        text += &format!(
            "master{at}:name={},status={},address={},slaves={},sentinels={}\r\n",
            database.set,
            if published.primary().is_some() {
                "ok"
            } else {
                "odown"
            },
            published.primary().unwrap_or("?:0"),
            replicas(&published).count(),
            other_agents(port, &published).len() + 1
        );
    }
    text
}
