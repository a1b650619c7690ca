//! ZooKeeper's four-letter words, which monitors and status pages send in place of a handshake.

use quorate_consensus::{PeerState, Role};
use quorate_coord::tree::TREE_SCOPE;
use quorate_types::Action;
use quorate_zookeeper::TIMEOUT_MS_MIN;

use super::socket::Accepted;

/// Clients choose features by the numbers at the beginning.
const VERSION: &str = concat!("3.9.7-quorate-", env!("CARGO_PKG_VERSION"));
/// Tools compare this text.
const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests\n";

/// The answer, or `None` if the bytes are a frame's length.
pub(super) async fn answer(accepted: &Accepted<'_>, first: [u8; 4]) -> Option<String> {
    let word = str::from_utf8(&first).ok()?;
    if !word.bytes().all(|byte| byte.is_ascii_lowercase()) {
        return None;
    }
    let Accepted { replica, peer, .. } = accepted;
    // Until it has caught up, this server may not know of access control.
    let is_serving = accepted.is_serving();
    let may_view = || {
        let version = replica.version();
        (version.state.roles()).admit(&peer.user, Action::View, Some(TREE_SCOPE))
    };
    Some(match word {
        "ruok" => "imok".to_owned(),
        "isro" => if is_serving { "rw" } else { "null" }.to_owned(),
        "envi" => format!("Environment:\nzookeeper.version={VERSION}\n"),
        "srvr" | "stat" | "mntr" | "conf" if !is_serving => NOT_SERVING.to_owned(),
        "srvr" | "stat" | "mntr" | "conf" => match may_view() {
            Err(denied) => format!("{word} is not executed: {denied}\n"),
            Ok(()) if word == "conf" => conf(accepted),
            Ok(()) if word == "mntr" => mntr(accepted).await,
            Ok(()) => srvr(accepted, word == "stat"),
        },
        _ => format!("{word} is not supported. Try `stat`, `mntr` or `quorate status`.\n"),
    })
}

fn mode(accepted: &Accepted<'_>) -> &'static str {
    let replica = accepted.replica;
    let voters = replica.membership.borrow().configuration.voters();
    match replica.role.borrow().role {
        Role::Leader if voters.len() == 1 => "standalone",
        Role::Leader => "leader",
        _ if voters.contains(&replica.own) => "follower",
        _ => "observer",
    }
}

fn srvr(accepted: &Accepted<'_>, lists_clients: bool) -> String {
    let version = accepted.replica.version();
    let (tree, (connections, _)) = (version.state.tree(), accepted.port.usage());
    let clients = lists_clients.then(|| {
        let addresses = accepted.port.hub.addresses().into_iter();
        let lines: String = addresses
            .map(|address| format!(" /{address}[1]()\n"))
            .collect();
        format!("Clients:\n{lines}\n")
    });
    let clients = clients.unwrap_or_default();
    format!(
        "Zookeeper version: {VERSION}\n{clients}Connections: {connections}\nZxid: {:#x}\n\
         Mode: {}\nNode count: {}\n",
        tree.zxid().0,
        mode(accepted),
        tree.count(),
    )
}

fn conf(accepted: &Accepted<'_>) -> String {
    let config = &accepted.port.config;
    format!(
        "clientPort={}\nminSessionTimeout={TIMEOUT_MS_MIN}\nmaxSessionTimeout={}\nserverId={}\n",
        config.listen.port(),
        config.session_timeout_ms_max,
        accepted.replica.own.0,
    )
}

async fn mntr(accepted: &Accepted<'_>) -> String {
    let (replica, mode) = (accepted.replica, mode(accepted));
    let status = replica.calls.status().await;
    let version = replica.version();
    let (tree, (connections, watches)) = (version.state.tree(), accepted.port.usage());
    let mut numbers = vec![
        ("uptime", replica.started.elapsed().as_millis() as u64),
        ("num_alive_connections", connections as u64),
        ("global_sessions", tree.sessions().len() as u64),
        ("znode_count", tree.count() as u64),
        ("ephemerals_count", tree.ephemeral_count() as u64),
        ("watch_count", watches as u64),
        ("approximate_data_size", tree.size_bytes()),
    ];
    if let Some(status) = status.filter(|_| mode == "leader") {
        let followers = status.progress.iter().filter(|peer| peer.id != replica.own);
        let synced = followers
            .clone()
            .filter(|peer| matches!(peer.state, PeerState::Replicate { .. }));
        numbers.push(("followers", followers.count() as u64));
        numbers.push(("synced_followers", synced.count() as u64));
    }
    let lines = numbers
        .iter()
        .map(|(name, value)| format!("zk_{name}\t{value}\n"));
    let lines: String = lines.collect();
    format!("zk_version\t{VERSION}\nzk_server_state\t{mode}\n{lines}")
}
