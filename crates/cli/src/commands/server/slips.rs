//! Reads a server's settings, and finds mistakes that are worth a warning but allow a start.

use std::net::SocketAddr;
use std::path::PathBuf;

use quorate_server::config::InitialMember;
use quorate_server::{ConfigFile, ServerConfig};
use quorate_settings::{Reach, Reader, line_of, share_port};

use crate::commands::certs::hosts_of;
use crate::exit::Failure;
use crate::host::is_local;
use crate::input;
use crate::logging::Filter;

/// The settings as they were given.
pub(super) struct Origin {
    /// The file's path and text.
    file: Option<(PathBuf, String)>,
    /// The flags and variables, as TOML.
    flags: String,
    given: ConfigFile,
}

impl Origin {
    /// Reads the file, and lays the flags over it.
    pub(super) fn read(
        path: Option<PathBuf>,
        flags: ConfigFile,
    ) -> Result<(ConfigFile, Self), Failure> {
        let (mut given, mut file) = (ConfigFile::default(), None);
        if let Some(path) = path {
            let text =
                input::read_text(&path).map_err(|error| Failure::unreadable(&path, error))?;
            let reader = Reader::of::<ConfigFile>().with_units(quorate_times::parse_setting);
            let hint =
                "`quorate server --help` lists the options; in the file `-` is written as `_`";
            let unreadable = |mistake| Failure::unreadable(&path, mistake).with_hint(hint);
            given = reader.read(&text).map_err(unreadable)?.value;
            file = Some((path, text));
        }
        let origin = Self {
            file,
            flags: toml::to_string(&flags).unwrap_or_default(),
            given: given.overlaid_by(flags),
        };
        Ok((origin.given.clone(), origin))
    }

    /// Puts the file and the line in front of a message about `key`, if its value is from there.
    pub(super) fn locate(&self, key: &str, message: &str) -> String {
        let file = (self.file.as_ref()).filter(|_| line_of(&self.flags, key).is_none());
        match file.and_then(|(path, text)| Some((path, line_of(text, key)?))) {
            Some((path, line)) => format!("`{}`: line {line}: {message}", path.display()),
            None => message.to_owned(),
        }
    }
}

/// A server logs both kinds, and starts.
#[derive(Default)]
pub(super) struct Findings {
    /// Mistakes, which `--check-config` refuses.
    pub(super) slips: Vec<String>,
    /// Settings that are seldom meant.
    pub(super) doubts: Vec<String>,
}

impl Findings {
    pub(super) fn of(config: &ServerConfig, filter: &Filter, origin: &Origin) -> Self {
        let mut found = Self::default();
        let of_filter = |slip: &String| origin.locate("log_filter", slip);
        found.slips.extend(filter.slips.iter().map(of_filter));
        // Later the log has the addresses, and `initial_cluster` must stay as it is.
        let is_new = !std::fs::read_dir(&config.data_dir)
            .is_ok_and(|entries| entries.flatten().any(|it| it.file_name() != "lost+found"));
        if is_new {
            found.check_announced(config, origin);
            found.check_listening(config, origin);
        }
        found.check_ports(config, origin);
        let key = "watch_progress_notify_interval";
        if let Some(text) = &origin.given.watch_progress_notify_interval
            && text.parse::<u32>().is_ok()
        {
            let doubt =
                format!("`{key}` has no unit, so it is {text} hours; write `{text}s` for seconds");
            found.doubts.push(origin.locate(key, &doubt));
        }
        found
    }

    fn check_ports(&mut self, config: &ServerConfig, origin: &Origin) {
        let listeners = [
            ("client_listen", Some(config.client_listen)),
            ("peer_listen", Some(config.peer_listen)),
            ("metrics_listen", config.metrics_listen),
        ];
        let given = listeners
            .iter()
            .filter_map(|(key, address)| Some((*key, (*address)?)));
        let given = Vec::from_iter(given);
        for (place, (key, address)) in given.iter().enumerate() {
            if let Some((first, _)) = given[..place].iter().find(|it| share_port(it.1, *address)) {
                let message = format!("`{key}` has the port of `{first}`; give it one of its own");
                self.slips.push(origin.locate(key, &message));
            }
        }
    }

    fn check_announced(&mut self, config: &ServerConfig, origin: &Origin) {
        let members = &config.initial_cluster;
        let is_spread = (members.iter()).any(|it| Reach::of(&it.peer_address) == Reach::Network);
        let is_wrong = |address: &str| Reach::of(address).misleads(is_spread);
        for member in members {
            // Clients with endpoints of their own never use the announced address.
            let (address, list) = match is_wrong(&member.peer_address) {
                true if members.len() > 1 => (&member.peer_address, &mut self.slips),
                _ if is_wrong(&member.client_address) => (&member.client_address, &mut self.doubts),
                _ => continue,
            };
            let message = format!(
                "`initial_cluster` announces `{address}` for member `{}`, where other hosts would \
                 reach themselves; write the member's address on the network",
                member.name
            );
            list.push(origin.locate("initial_cluster", &message));
        }
    }

    fn check_peer_certificate(
        &mut self,
        config: &ServerConfig,
        own: &InitialMember,
        origin: &Origin,
    ) {
        let Some(hosts) = config.peer_tls.as_ref().and_then(|tls| hosts_of(&tls.cert)) else {
            return;
        };
        let is_named = |member: &InitialMember| {
            let host = member.peer_address.rsplit_once(':').map_or("", |it| it.0);
            hosts.iter().any(|it| it == host.trim_matches(['[', ']']))
        };
        if let Some(other) = config.initial_cluster.iter().find(|it| is_named(it))
            && !is_named(own)
        {
            let message = format!(
                "`peer_tls_cert` is for `{}` of member `{}`, not for `{}`",
                other.peer_address, other.name, own.peer_address
            );
            self.doubts.push(origin.locate("peer_tls_cert", &message));
        }
    }

    fn check_listening(&mut self, config: &ServerConfig, origin: &Origin) {
        let Some(own) = (config.initial_cluster.iter()).find(|it| it.name == config.name) else {
            return;
        };
        let is_here = |member: &&InitialMember| {
            let address = member.peer_address.parse::<SocketAddr>();
            address.is_ok_and(|at| !at.ip().is_loopback() && is_local(&at.ip().to_string()))
        };
        if let Some(here) = (config.initial_cluster.iter().find(is_here)).filter(|_| !is_here(&own))
        {
            let message = format!(
                "`name` is `{}`, but this host has the address of member `{}`",
                own.name, here.name
            );
            self.doubts.push(origin.locate("name", &message));
        }
        self.check_peer_certificate(config, own, origin);
        let client_port = format!(":{}", config.client_listen.port());
        if own.peer_address.ends_with(&client_port)
            && config.peer_listen.port() != config.client_listen.port()
        {
            let message = format!(
                "`initial_cluster` has `{}`, which is the client port; write the port of `peer_listen`, {}",
                own.peer_address,
                config.peer_listen.port()
            );
            self.doubts.push(origin.locate("initial_cluster", &message));
        }
        for (key, listen, announced) in [
            ("peer_listen", config.peer_listen, &own.peer_address),
            ("client_listen", config.client_listen, &own.client_address),
        ] {
            if listen.ip().is_loopback() && Reach::of(announced) == Reach::Network {
                let message = format!(
                    "`{key}` is `{listen}`, but other hosts are told to connect to `{announced}`; \
                     listen on that address, or on 0.0.0.0:{}",
                    listen.port()
                );
                self.doubts.push(origin.locate(key, &message));
            }
        }
    }
}
