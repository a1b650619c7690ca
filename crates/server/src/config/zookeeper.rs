//! Settings of the port for ZooKeeper's clients.

use std::net::SocketAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::Principal;
use quorate_zookeeper::{TIMEOUT_MS_MAX, TIMEOUT_MS_MIN};
use serde::{Deserialize, Serialize};

use super::file::resolve_address;
use super::{ConfigError, ServerConfig, is_loopback};

/// The default of ZooKeeper's `jute.maxbuffer`.
const REQUEST_BYTES_DEFAULT: usize = (1 << 20) - 1;
/// A request is one log entry, and keep-alives wait while the servers copy it.
const REQUEST_BYTES_RANGE: (usize, usize) = (1 << 10, 8 << 20);
const TIMEOUT_MS_RANGE: (u64, u64) = (TIMEOUT_MS_MIN, quorate_coord::TTL_MS_MAX);

/// The port for ZooKeeper's clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZooKeeperConfig {
    /// Its address.
    pub listen: SocketAddr,
    /// Whether it speaks TLS, with the client port's certificates.
    pub tls: bool,
    /// The user of clients without a certificate.
    pub user: Option<Principal>,
    /// The digest identity that no ACL binds.
    pub super_digest: Option<String>,
    /// The largest request.
    pub request_bytes_max: usize,
    /// The longest session timeout.
    pub session_timeout_ms_max: u64,
}

/// The table `[zookeeper]` of a configuration file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ZooKeeperFile {
    /// `host:port`. Default: the port is closed.
    pub listen: Option<String>,
    /// Whether it speaks TLS. Default: if the client port does.
    pub tls: Option<bool>,
    /// The user of clients without a certificate. Default: `anonymous`.
    pub user: Option<String>,
    /// The digest identity that no ACL binds, as `user:hash`. Default: none.
    pub super_digest: Option<String>,
    /// The largest request. Default: 1048575.
    pub request_bytes_max: Option<usize>,
    /// The longest session timeout. Default: 40000.
    pub session_timeout_ms_max: Option<u64>,
}

fn within<T: PartialOrd + std::fmt::Display>(
    field: &'static str,
    found: T,
    (min, max): (T, T),
) -> Result<T, ConfigError> {
    match min <= found && found <= max {
        true => Ok(found),
        false => Err(ConfigError::invalid(
            field,
            found,
            format!("give {min} to {max}"),
        )),
    }
}

/// The error does not repeat the value, which may be a password.
fn check_digest(digest: String) -> Result<String, ConfigError> {
    let hash = (digest.split_once(':')).and_then(|(_, hash)| STANDARD.decode(hash).ok());
    match hash.is_some_and(|sha1| sha1.len() == 20) {
        true => Ok(digest),
        false => Err(ConfigError::invalid(
            "zookeeper.super_digest",
            "...",
            "write `super:`, and the output of: printf super:PASSWORD | openssl sha1 -binary | base64",
        )),
    }
}

impl ZooKeeperFile {
    /// Whether it sets nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn overlaid_by(self, over: Self) -> Self {
        Self {
            listen: over.listen.or(self.listen),
            tls: over.tls.or(self.tls),
            user: over.user.or(self.user),
            super_digest: over.super_digest.or(self.super_digest),
            request_bytes_max: over.request_bytes_max.or(self.request_bytes_max),
            session_timeout_ms_max: (over.session_timeout_ms_max).or(self.session_timeout_ms_max),
        }
    }

    pub(super) fn resolve(
        self,
        server: &ServerConfig,
    ) -> Result<Option<ZooKeeperConfig>, ConfigError> {
        if self.is_empty() {
            return Ok(None);
        }
        let listen = self.listen.ok_or(ConfigError::Missing {
            field: "zookeeper.listen",
            way_out: "give an address such as 0.0.0.0:2181, or remove the port's other settings",
        })?;
        let listen = resolve_address("zookeeper.listen", listen)?;
        let has_certificate = server.client_tls.is_some();
        match self.tls {
            Some(true) if !has_certificate => {
                return Err(ConfigError::Missing {
                    field: "client_tls",
                    way_out: "`zookeeper.tls` uses its certificate: set `cert` and `key` there",
                });
            }
            None if !has_certificate && !server.insecure && !is_loopback(listen.ip()) => {
                return Err(ConfigError::Plaintext {
                    field: "zookeeper.listen",
                    address: listen,
                    tls: "client_tls",
                });
            }
            tls if (tls == Some(false) || server.needs_login())
                && !server.insecure
                && !is_loopback(listen.ip()) =>
            {
                return Err(ConfigError::invalid(
                    "zookeeper.listen",
                    listen,
                    "other hosts reach it, and it asks for no certificate: use TLS with `client_tls.ca`, or set `insecure = true`",
                ));
            }
            _ => {}
        }
        let user = self.user.map(|name| {
            Principal::new(&name).map_err(|why| {
                ConfigError::invalid("zookeeper.user", name.escape_debug(), why.to_string())
            })
        });
        Ok(Some(ZooKeeperConfig {
            listen,
            tls: self.tls.unwrap_or(has_certificate),
            user: user.transpose()?,
            super_digest: self.super_digest.map(check_digest).transpose()?,
            request_bytes_max: within(
                "zookeeper.request_bytes_max",
                self.request_bytes_max.unwrap_or(REQUEST_BYTES_DEFAULT),
                REQUEST_BYTES_RANGE,
            )?,
            session_timeout_ms_max: within(
                "zookeeper.session_timeout_ms_max",
                self.session_timeout_ms_max.unwrap_or(TIMEOUT_MS_MAX),
                TIMEOUT_MS_RANGE,
            )?,
        }))
    }
}

impl From<&ZooKeeperConfig> for ZooKeeperFile {
    fn from(config: &ZooKeeperConfig) -> Self {
        Self {
            listen: Some(config.listen.to_string()),
            tls: Some(config.tls),
            user: config.user.as_ref().map(Principal::to_string),
            super_digest: config.super_digest.clone(),
            request_bytes_max: Some(config.request_bytes_max),
            session_timeout_ms_max: Some(config.session_timeout_ms_max),
        }
    }
}
