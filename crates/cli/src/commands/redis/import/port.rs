//! The table `sentinel` of an imported file: where the port listens, and who may log in.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use quorate_agent::resp::join_address;
use toml::{Table, Value};

use super::conf::SentinelFile;
use super::{quoted, resolve, table, tls, warn};

/// The one address of `bind` that the agent listens on: that of its Redis, or else one that other
/// hosts reach.
fn listen_ip(file: &SentinelFile, own: &[IpAddr]) -> Result<IpAddr, String> {
    let (any_v4, any_v6) = (Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into());
    let ips_of = |bind: &String| match bind.trim_start_matches('-') {
        "*" => vec![any_v4],
        "::*" => vec![any_v6],
        host => resolve(host),
    };
    let bound: Vec<IpAddr> = match file.binds.is_empty() {
        true => vec![any_v4, any_v6],
        false => file.binds.iter().flat_map(ips_of).collect(),
    };
    let rank = |ip: &&IpAddr| {
        let is_own_family = own.iter().any(|own| own.is_ipv4() == ip.is_ipv4());
        (ip.is_loopback(), !own.contains(ip), !is_own_family)
    };
    let best = bound.iter().min_by_key(rank);
    let best = *best.ok_or_else(|| format!("`bind {}` has no address", file.binds.join(" ")))?;
    if file.binds.len() > 1 {
        warn(format!(
            "of `bind {}`, the agent listens only on {best}; `sentinel.listen` can be a wildcard",
            file.binds.join(" ")
        ));
    }
    Ok(best)
}

/// The user and the password that clients and other agents send.
fn login(file: &SentinelFile) -> (Option<&str>, Option<&str>) {
    let mut rules = file.default_user.iter();
    let plain = rules.clone().rev().find_map(|rule| rule.strip_prefix('>'));
    if let Some(password) = file.option("requirepass").or(plain) {
        return (None, Some(password));
    }
    let is_closed = rules.any(|rule| rule.starts_with('#') || rule.eq_ignore_ascii_case("off"));
    if !is_closed && !file.dropped.contains("aclfile") {
        return (None, None);
    }
    // The ACL has only hashes, but Sentinels log in to each other with these.
    let password = file.option("sentinel sentinel-pass");
    if password.is_none() {
        warn("the port's password is not carried over; set `sentinel.password`");
    }
    (
        password.and(file.option("sentinel sentinel-user")),
        password,
    )
}

pub(super) fn table_of(file: &SentinelFile, own_host: &str) -> Result<Table, String> {
    let tls_port = file.port("tls-port");
    let port = tls_port.or(file.option("port")).unwrap_or("26379");
    let own = resolve(own_host);
    let ip = listen_ip(file, &own)?;
    let (listen, reaches_own) = (ip.to_string(), ip.is_unspecified() || own.contains(&ip));
    let host = if reaches_own { own_host } else { &listen };
    let announce = join_address(
        file.option("sentinel announce-ip").unwrap_or(host),
        file.port("sentinel announce-port").unwrap_or(port),
    );
    let (user, password) = login(file);
    let mut sentinel = table([
        ("listen", Some(&join_address(&listen, port))),
        ("announce", Some(&announce)),
        ("user", user),
        ("password", password),
    ]);
    if file.others.is_empty() {
        warn("the file knows no other Sentinels; Redisson needs them in `sentinel.others`");
    } else {
        sentinel.insert("others".into(), Vec::from_iter(file.others.clone()).into());
    }
    if tls_port.is_some() {
        if file.option("port") != Some("0") {
            warn("`port` is not carried over; the agent listens on `tls-port` only");
        }
        let mut tls = tls(file);
        // Sentinel needs no authority if it verifies nobody, but agents verify each other.
        if let Some(cert) = tls.get("cert").cloned() {
            tls.entry("ca").or_insert(cert);
        }
        sentinel.insert("tls".into(), tls.into());
        let is_required = file.option("tls-auth-clients").is_none_or(|it| it == "yes");
        sentinel.insert("require_client_cert".into(), is_required.into());
    }
    Ok(sentinel)
}

/// The command that shows a set, with the flags that this port needs.
pub(super) fn status_note(set: &str, port: &Table) -> String {
    let flag = |name: &str, value: Option<&Value>| {
        let value = value.and_then(Value::as_str);
        value.map_or_else(String::new, |it| {
            format!(" --sentinel-{name} {}", quoted(it))
        })
    };
    let mut flags = flag("user", port.get("user"));
    if let Some(tls) = port.get("tls") {
        flags += &flag("ca", tls.get("ca"));
        flags += &flag("cert", tls.get("client_cert").or(tls.get("cert")));
        flags += &flag("key", tls.get("client_key").or(tls.get("key")));
        flags += " --sentinel-skip-name-check";
    }
    let how = match port.contains_key("password") {
        true => ", with the port's password in QUORATE_SENTINEL_PASSWORD",
        false => "",
    };
    format!(
        "To see the set{how}: quorate redis status {}{flags}",
        quoted(set)
    )
}
