//! The configuration file: every field optional, unknown fields refused.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::time::Duration;

use quorate_consensus::TimingBounds;
use quorate_coord::FEATURE_LEVEL_MAX;
use quorate_types::{DriftBound, FeatureLevel, ReplicaId};
use serde::{Deserialize, Serialize};

use super::{
    CLIENT_PORT, ConfigError, FoundWith, KeySpaceConfig, PEER_PORT, ServerConfig, SnapshotConfig,
    TlsFiles, ZooKeeperFile, key_space, parse_initial_cluster,
};

/// The content of a configuration file, or the same settings from flags and the environment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ConfigFile {
    /// The member's name, as in `initial_cluster`.
    pub name: Option<String>,
    /// The member's id. Default: its place among the sorted names of `initial_cluster`.
    pub id: Option<u64>,
    /// The directory for the log and snapshots.
    pub data_dir: Option<PathBuf>,
    /// `host:port` for clients. Default: `127.0.0.1:2379`.
    pub client_listen: Option<String>,
    /// `host:port` for other servers. Default: `127.0.0.1:2380`.
    pub peer_listen: Option<String>,
    /// Additional `host:port` for `/metrics` and probes, without TLS. Default: none.
    pub metrics_listen: Option<String>,
    /// The port for ZooKeeper's clients.
    #[serde(skip_serializing_if = "ZooKeeperFile::is_empty")]
    pub zookeeper: ZooKeeperFile,
    /// `name=host:2380,...`: every founding member, this one included.
    pub initial_cluster: Option<String>,
    /// `all` or `majority`: how many of them it takes to found the cluster. Default: `majority`.
    pub found_with: Option<FoundWith>,
    /// `host:2379,...`: client endpoints of the cluster that this server joins, instead of
    /// `initial_cluster`.
    pub join: Option<String>,
    /// After how many seconds a spare learner replaces a silent voter. Default: 0, never.
    pub replace_silent_after_s: Option<u64>,
    /// Distinguishes clusters with the same addresses. Default: `quorate`.
    pub cluster_token: Option<String>,
    /// TLS of the client port.
    pub client_tls: TlsFile,
    /// TLS of the peer port.
    pub peer_tls: TlsFile,
    /// Allows plaintext on addresses that other machines can reach. Default: false.
    pub insecure: Option<bool>,
    /// Heartbeats and election timeouts.
    pub timing: TimingFile,
    /// When snapshots are saved and the log is trimmed.
    pub snapshot: SnapshotFile,
    /// Bound on the ratio of two clocks' rates in parts per million. Default: 10000, one per cent.
    pub clock_drift_ppm: Option<u32>,
    /// A disk that finishes no write for this many milliseconds is stalled. Default: 500.
    pub disk_stall_ms: Option<u64>,
    /// Size limit in bytes of the key space with its history; 0 means the default, a negative
    /// number no limit. Default: 2 GiB.
    pub quota_backend_bytes: Option<i64>,
    /// `periodic` or `revision`: how `auto_compaction_retention` is read. Default: `periodic`.
    pub auto_compaction_mode: Option<String>,
    /// How much history to keep: a time (`30m`, `1h`; a bare number means hours) or a number of
    /// revisions. Default: `0`, all of it.
    pub auto_compaction_retention: Option<String>,
    /// How often an idle watch of the key space is told its progress, if it asked for that.
    /// Default: `10m`.
    pub watch_progress_notify_interval: Option<String>,
    /// After how many seconds a token of the etcd API expires. Default: 2592000, 30 days.
    pub auth_token_ttl: Option<u64>,
    /// The work of hashing a password, 4 to 31; each step doubles it. Default: 10.
    pub bcrypt_cost: Option<u32>,
    /// The highest feature level to which the cluster may be raised; the current one allows going
    /// back to an older release. Default: the highest that this release supports.
    pub feature_level_max: Option<u32>,
    /// How long a stopping leader waits for its successor, in milliseconds. Default: 5000.
    pub shutdown_timeout_ms: Option<u64>,
    /// The log filter in the syntax of `tracing`. Default: `info`.
    pub log_filter: Option<String>,
    /// Whether each line of the log is a JSON object.
    pub log_json: Option<bool>,
}

/// TLS files of one port.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsFile {
    /// The certificate chain, PEM.
    pub cert: Option<PathBuf>,
    /// Its private key, PEM.
    pub key: Option<PathBuf>,
    /// The authority that must have signed the other side's certificate, PEM.
    pub ca: Option<PathBuf>,
}

/// Bounds of the cluster's timing, in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TimingFile {
    /// The shortest heartbeat interval. Default: 20.
    pub heartbeat_min_ms: Option<u64>,
    /// The longest. Default: 500.
    pub heartbeat_max_ms: Option<u64>,
    /// The shortest election timeout. Default: 200.
    pub detection_min_ms: Option<u64>,
    /// The longest. Default: 5000.
    pub detection_max_ms: Option<u64>,
}

/// When snapshots are saved and the log is trimmed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SnapshotFile {
    /// Save a snapshot after this many applied entries. Default: 100000.
    pub entries: Option<u64>,
    /// Keep this many entries behind the snapshot. Default: 10000.
    pub retain: Option<u64>,
}

impl TlsFile {
    fn overlaid_by(self, over: Self) -> Self {
        Self {
            cert: over.cert.or(self.cert),
            key: over.key.or(self.key),
            ca: over.ca.or(self.ca),
        }
    }

    fn resolve(self, field: &'static str) -> Result<Option<TlsFiles>, ConfigError> {
        match self {
            Self {
                cert: None,
                key: None,
                ca: None,
            } => Ok(None),
            Self {
                cert: Some(cert),
                key: Some(key),
                ca,
            } => Ok(Some(TlsFiles { cert, key, ca })),
            _ => Err(ConfigError::Missing {
                field,
                way_out: "set both `cert` and `key` (and `ca` to check the other side), or none",
            }),
        }
    }
}

impl TimingFile {
    fn overlaid_by(&self, over: &Self) -> Self {
        Self {
            heartbeat_min_ms: over.heartbeat_min_ms.or(self.heartbeat_min_ms),
            heartbeat_max_ms: over.heartbeat_max_ms.or(self.heartbeat_max_ms),
            detection_min_ms: over.detection_min_ms.or(self.detection_min_ms),
            detection_max_ms: over.detection_max_ms.or(self.detection_max_ms),
        }
    }
}

impl ConfigFile {
    /// This configuration, with every field that `over` sets taken from `over`.
    #[must_use]
    pub fn overlaid_by(self, over: Self) -> Self {
        Self {
            name: over.name.or(self.name),
            id: over.id.or(self.id),
            data_dir: over.data_dir.or(self.data_dir),
            client_listen: over.client_listen.or(self.client_listen),
            peer_listen: over.peer_listen.or(self.peer_listen),
            metrics_listen: over.metrics_listen.or(self.metrics_listen),
            zookeeper: self.zookeeper.overlaid_by(over.zookeeper),
            initial_cluster: over.initial_cluster.or(self.initial_cluster),
            found_with: over.found_with.or(self.found_with),
            join: over.join.or(self.join),
            replace_silent_after_s: over.replace_silent_after_s.or(self.replace_silent_after_s),
            cluster_token: over.cluster_token.or(self.cluster_token),
            client_tls: self.client_tls.overlaid_by(over.client_tls),
            peer_tls: self.peer_tls.overlaid_by(over.peer_tls),
            insecure: over.insecure.or(self.insecure),
            timing: self.timing.overlaid_by(&over.timing),
            snapshot: SnapshotFile {
                entries: over.snapshot.entries.or(self.snapshot.entries),
                retain: over.snapshot.retain.or(self.snapshot.retain),
            },
            disk_stall_ms: over.disk_stall_ms.or(self.disk_stall_ms),
            clock_drift_ppm: over.clock_drift_ppm.or(self.clock_drift_ppm),
            quota_backend_bytes: over.quota_backend_bytes.or(self.quota_backend_bytes),
            auto_compaction_mode: over.auto_compaction_mode.or(self.auto_compaction_mode),
            auto_compaction_retention: over
                .auto_compaction_retention
                .or(self.auto_compaction_retention),
            watch_progress_notify_interval: over
                .watch_progress_notify_interval
                .or(self.watch_progress_notify_interval),
            auth_token_ttl: over.auth_token_ttl.or(self.auth_token_ttl),
            bcrypt_cost: over.bcrypt_cost.or(self.bcrypt_cost),
            feature_level_max: over.feature_level_max.or(self.feature_level_max),
            shutdown_timeout_ms: over.shutdown_timeout_ms.or(self.shutdown_timeout_ms),
            log_json: over.log_json.or(self.log_json),
            log_filter: over.log_filter.or(self.log_filter),
        }
    }

    /// Fills in the defaults and checks the result.
    ///
    /// # Errors
    /// [`ConfigError`]: correct the named field.
    pub fn resolve(self) -> Result<ServerConfig, ConfigError> {
        let name = self.name.ok_or(ConfigError::Missing {
            field: "name",
            way_out: "give the member's name as in `initial_cluster`",
        })?;
        let data_dir = self.data_dir.ok_or(ConfigError::Missing {
            field: "data_dir",
            way_out: "name a directory for this member alone",
        })?;
        let ms = |given: Option<u64>, default| Duration::from_millis(given.unwrap_or(default));
        let mut config = ServerConfig {
            name,
            id: self.id.map(ReplicaId),
            data_dir,
            client_listen: listen("client_listen", self.client_listen, CLIENT_PORT)?,
            peer_listen: listen("peer_listen", self.peer_listen, PEER_PORT)?,
            metrics_listen: self
                .metrics_listen
                .map(|text| resolve_address("metrics_listen", text))
                .transpose()?,
            zookeeper: None,
            initial_cluster: parse_initial_cluster(
                self.initial_cluster.as_deref().unwrap_or_default(),
            )?,
            found_with: self.found_with.unwrap_or_default(),
            join: self
                .join
                .as_deref()
                .unwrap_or_default()
                .split(',')
                .map(str::trim)
                .filter(|endpoint| !endpoint.is_empty())
                .map(str::to_owned)
                .collect(),
            joined: None,
            replace_silent_after: self
                .replace_silent_after_s
                .filter(|seconds| *seconds > 0)
                .map(Duration::from_secs),
            cluster_token: self.cluster_token.unwrap_or_else(|| "quorate".to_owned()),
            client_tls: self.client_tls.resolve("client_tls")?,
            peer_tls: self.peer_tls.resolve("peer_tls")?,
            insecure: self.insecure.unwrap_or(false),
            disk_stall: ms(self.disk_stall_ms, 500),
            timing: TimingBounds {
                heartbeat_min: ms(self.timing.heartbeat_min_ms, 20),
                heartbeat_max: ms(self.timing.heartbeat_max_ms, 500),
                detection_min: ms(self.timing.detection_min_ms, 200),
                detection_max: ms(self.timing.detection_max_ms, 5000),
            },
            snapshot: SnapshotConfig {
                entries: self.snapshot.entries.unwrap_or(100_000),
                retain: self.snapshot.retain.unwrap_or(10_000),
            },
            drift: self
                .clock_drift_ppm
                .map_or_else(DriftBound::default, |ppm| DriftBound { ppm }),
            key_space: KeySpaceConfig {
                quota_bytes: key_space::quota(self.quota_backend_bytes.unwrap_or(0)),
                auto_compaction: key_space::auto_compaction(
                    self.auto_compaction_mode.as_deref(),
                    self.auto_compaction_retention.as_deref(),
                )?,
                watch_progress_notify_interval: key_space::watch_progress_interval(
                    self.watch_progress_notify_interval.as_deref(),
                )?,
                auth_token_ttl: key_space::auth_token_ttl(self.auth_token_ttl)?,
                bcrypt_cost: key_space::bcrypt_cost(self.bcrypt_cost)?,
            },
            feature_level_max: self
                .feature_level_max
                .map_or(FEATURE_LEVEL_MAX, FeatureLevel),
            shutdown_timeout: ms(self.shutdown_timeout_ms, 5_000),
            log_json: self.log_json.unwrap_or(false),
            log_filter: self.log_filter.unwrap_or_else(|| "info".to_owned()),
        };
        config.check()?;
        config.zookeeper = self.zookeeper.resolve(&config)?;
        Ok(config)
    }
}

fn listen(
    field: &'static str,
    given: Option<String>,
    port: u16,
) -> Result<SocketAddr, ConfigError> {
    let Some(text) = given else {
        return Ok(SocketAddr::from(([127, 0, 0, 1], port)));
    };
    resolve_address(field, text)
}

pub(super) fn resolve_address(
    field: &'static str,
    text: String,
) -> Result<SocketAddr, ConfigError> {
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let resolved = text
        .to_socket_addrs()
        .ok()
        .and_then(|mut addresses| addresses.next());
    resolved.ok_or_else(|| {
        ConfigError::invalid(
            field,
            text,
            "write an address of this machine and a port, as in 0.0.0.0:PORT",
        )
    })
}
