//! Describes primaries, replicas and agents with the fields that Sentinel has for them. All values
//! are strings.

use aws_lc_rs::digest::{SHA256, digest};
use quorate_failover::Status;

use super::Port;
use super::queries::{is_linked, is_usable, replicas};
use crate::database::{Handle, Published};
use crate::resp::{Reply, split_address};

/// Counters and ages of Sentinel's own connections, which have no counterpart here.
const LINK_FIELDS: [&str; 5] = [
    "link-pending-commands",
    "link-refcount",
    "last-ping-sent",
    "last-ok-ping-reply",
    "last-ping-reply",
];

type Fields = Vec<(&'static str, String)>;

/// Forty hexadecimal digits, as Sentinel's ids have.
pub(super) fn run_id(text: &str) -> String {
    let hash = digest(&SHA256, text.as_bytes());
    let bytes = hash.as_ref()[..20].iter();
    bytes.map(|byte| format!("{byte:02x}")).collect()
}

/// The addresses of the other agents' ports.
pub(super) fn other_agents(port: &Port, published: &Published) -> Vec<String> {
    if published.ports.is_empty() {
        return port.config.others.clone();
    }
    let address = |url: &String| url.split_once("://").map_or(&**url, |it| it.1).to_owned();
    published.ports.iter().map(address).collect()
}

fn instance(database: &Handle, name: &str, address: &str, id: String, flags: &str) -> Fields {
    let (host, port) = split_address(address).unwrap_or(("?", 0));
    let mut fields = vec![
        ("name", name.into()),
        ("ip", host.into()),
        ("port", port.to_string()),
        ("runid", id),
        ("flags", flags.into()),
    ];
    fields.extend(LINK_FIELDS.map(|name| (name, "0".into())));
    // valkey-go and rueidis read this field, and not the flag.
    for (flag, name) in [("s_down", "s-down-time"), ("o_down", "o-down-time")] {
        fields.extend(flags.contains(flag).then(|| (name, "0".into())));
    }
    let ttl_ms = database.ttl.as_millis().to_string();
    fields.push(("down-after-milliseconds", ttl_ms));
    fields
}

fn id_of(address: &str, status: Option<&Status>) -> String {
    let known = status.and_then(|status| status.server_id.clone());
    known.unwrap_or_else(|| run_id(address))
}

fn role_fields(role: &str) -> [(&'static str, String); 3] {
    [
        ("info-refresh", "0".into()),
        ("role-reported", role.into()),
        ("role-reported-time", "0".into()),
    ]
}

fn reply(fields: Fields) -> Reply {
    let pairs = fields.into_iter();
    Reply::Map(Vec::from_iter(
        pairs.map(|(name, value)| (name, Reply::Text(value))),
    ))
}

pub(super) fn primary(port: &Port, database: &Handle) -> Reply {
    let published = database.published.borrow();
    let (view, address) = (&published.view, published.primary().unwrap_or_default());
    let flags = match published.primary() {
        Some(_) => "master",
        None => "s_down,o_down,master,disconnected",
    };
    let mut all = view.peers.iter().chain([&view.own]);
    let status = all.find(|status| status.address.as_deref() == Some(address));
    let token = status.and_then(|it| Some(it.serving.as_ref()?.token));
    let id = id_of(address, status);
    let mut fields = instance(database, database.set.as_str(), address, id, flags);
    let replica_count = replicas(&published).count().to_string();
    let agent_count = other_agents(port, &published).len().to_string();
    fields.extend(role_fields("master"));
    fields.extend([
        ("config-epoch", token.unwrap_or_default().to_string()),
        ("num-slaves", replica_count.clone()),
        ("num-other-sentinels", agent_count),
        ("quorum", view.answers_needed.unwrap_or(0).to_string()),
        ("failover-timeout", database.ttl.as_millis().to_string()),
        ("parallel-syncs", replica_count),
    ]);
    reply(fields)
}

fn replica(database: &Handle, address: &str, status: &Status, primary: Option<&str>) -> Reply {
    let flags = match is_usable(status, primary) {
        true => "slave",
        false => "s_down,slave,disconnected",
    };
    let link = match is_linked(status, primary) {
        true => "ok",
        false => "err",
    };
    let (host, port) = primary.and_then(split_address).unwrap_or(("?", 0));
    let priority = status.priority.checked_neg().unwrap_or(0);
    let offset = status.position.unwrap_or_default().offset;
    let id = id_of(address, Some(status));
    let mut fields = instance(database, address, address, id, flags);
    fields.extend(role_fields("slave"));
    fields.extend([
        ("master-link-down-time", "0".into()),
        ("master-link-status", link.into()),
        ("master-host", host.into()),
        ("master-port", port.to_string()),
        ("slave-priority", priority.to_string()),
        ("slave-repl-offset", offset.to_string()),
        ("replica-announced", "1".into()),
    ]);
    reply(fields)
}

pub(super) fn replica_list(database: &Handle) -> Reply {
    let published = database.published.borrow();
    let shown = replicas(&published).filter(|(_, status)| !status.is_hidden);
    let all = shown.map(|(address, it)| replica(database, address, it, published.primary()));
    Reply::List(all.collect())
}

pub(super) fn agent_list(port: &Port, database: &Handle) -> Reply {
    let agent = |address: &String| {
        let id = run_id(address);
        let mut fields = instance(database, &id, address, id.clone(), "sentinel");
        fields.extend([
            ("last-hello-message", "0".into()),
            ("voted-leader", "?".into()),
            ("voted-leader-epoch", "0".into()),
        ]);
        reply(fields)
    };
    let others = other_agents(port, &database.published.borrow());
    Reply::List(others.iter().map(agent).collect())
}
