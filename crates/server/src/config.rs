//! The configuration of a server: its file, defaults and checks.
//!
//! The command line reads flags and the environment, and overlays them with
//! [`ConfigFile::overlaid_by`].

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use quorate_consensus::{Configuration, Timing, TimingBounds, VoterSet};
use quorate_coord::{FEATURE_LEVEL_MAX, FEATURE_LEVEL_MIN};
use quorate_types::{ClusterEpoch, ClusterId, ConfigEpoch, DriftBound, FeatureLevel, ReplicaId};

mod file;
mod key_space;
mod members;
mod shown;
mod zookeeper;

pub use file::{ConfigFile, SnapshotFile, TimingFile, TlsFile};
pub use key_space::{AutoCompaction, KeySpaceConfig};
pub use members::{InitialMember, parse_initial_cluster};
pub(crate) use members::{address_of_member, host_of};
pub use zookeeper::{ZooKeeperConfig, ZooKeeperFile};

/// What to do about a member that is held below the minimum feature level.
pub(crate) const UPGRADE_STEP: &str = "first run 0.4.0 on all servers, without feature_level_max, until `quorate status` shows feature level 4 (docs/guides/upgrading.md)";

/// How long a call may wait for a leader, or for its answer.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The port for clients if an address names none.
pub const CLIENT_PORT: u16 = 2379;
/// The port between servers if an address names none.
pub const PEER_PORT: u16 = 2380;

/// Certificate, key and authority of one port, as PEM files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate chain that this server shows.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The authority that must have signed the other side's certificate. On the client port, `None`
    /// means that clients need no certificate.
    pub ca: Option<PathBuf>,
}

/// When snapshots are saved and the log is trimmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotConfig {
    /// Save a snapshot after this many applied entries.
    pub entries: u64,
    /// Keep this many entries behind the snapshot, for followers that lag a little.
    pub retain: u64,
}

/// How many founding members must answer before a server with an empty disk founds the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FoundWith {
    /// Every one, so that members that have lost their disks never found a second cluster.
    #[default]
    All,
    /// Enough to elect a leader.
    Majority,
}

impl std::str::FromStr for FoundWith {
    type Err = ConfigError;

    fn from_str(text: &str) -> Result<Self, ConfigError> {
        match text {
            "all" => Ok(Self::All),
            "majority" => Ok(Self::Majority),
            _ => Err(ConfigError::invalid(
                "found_with",
                text.escape_debug(),
                "write `all` or `majority`",
            )),
        }
    }
}

/// A server's whole configuration, with every default filled in.
///
/// # Invariants
/// - Comes from [`ConfigFile::resolve`] or is built by hand; [`check`](Self::check) must pass
///   before anything is opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerConfig {
    /// The member's name, as in `initial_cluster`.
    pub name: String,
    /// The member's id; `None`: its place in `initial_cluster`.
    pub id: Option<ReplicaId>,
    /// The directory for the log and snapshots; one per member.
    pub data_dir: PathBuf,
    /// The address for clients.
    pub client_listen: SocketAddr,
    /// The address for other servers.
    pub peer_listen: SocketAddr,
    /// An additional address for probes and metrics, without TLS.
    pub metrics_listen: Option<SocketAddr>,
    /// The port for ZooKeeper's clients.
    pub zookeeper: Option<ZooKeeperConfig>,
    /// Every founding member, this one included.
    pub initial_cluster: Vec<InitialMember>,
    /// How many of them it takes to found the cluster.
    pub found_with: FoundWith,
    /// Client endpoints of the cluster that this server joins instead of founding one. The binary
    /// queries them and fills in `joined`.
    pub join: Vec<String>,
    /// What the cluster answered about itself and this member.
    pub joined: Option<Joined>,
    /// After how long a leader replaces a silent voter by a spare learner; `None`: never.
    pub replace_silent_after: Option<Duration>,
    /// Distinguishes clusters with the same addresses; the same on all members.
    pub cluster_token: String,
    /// TLS of the client port.
    pub client_tls: Option<TlsFiles>,
    /// TLS of the peer port; always mutual.
    pub peer_tls: Option<TlsFiles>,
    /// Allows plaintext on addresses that other machines can reach.
    pub insecure: bool,
    /// Bounds of the servers' timing, which adapts to what the leader measures
    /// (docs/internals/timing.md).
    pub timing: TimingBounds,
    /// When snapshots are saved.
    pub snapshot: SnapshotConfig,
    /// Bound on the ratio of two clocks' rates; the same on all servers and clients.
    pub drift: DriftBound,
    /// A disk that finishes no write for this long is stalled: a leader hands over if others can
    /// lead.
    pub disk_stall: Duration,
    /// Limits of the key space and its history.
    pub key_space: KeySpaceConfig,
    /// The highest feature level to which this server lets the cluster be raised.
    pub feature_level_max: FeatureLevel,
    /// How long a stopping leader waits for its successor.
    pub shutdown_timeout: Duration,
    /// The log filter in the syntax of `tracing`. Used by the binary.
    pub log_filter: String,
    /// Whether each line of the log is a JSON object.
    pub log_json: bool,
}

/// What a joining server learns from the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joined {
    /// The cluster.
    pub cluster: ClusterId,
    /// How often the cluster was restored.
    pub epoch: ClusterEpoch,
    /// The id that `member add` gave this server.
    pub id: ReplicaId,
    /// The members, until the log says more.
    pub members: Vec<InitialMember>,
}

/// Why a configuration was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A field that has no default is missing.
    #[error("`{field}` is not set; {way_out}")]
    Missing {
        /// The field.
        field: &'static str,
        /// What to do.
        way_out: &'static str,
    },
    /// A value cannot be used.
    #[error("`{field}` is `{found}`; {allowed}")]
    Invalid {
        /// The field.
        field: &'static str,
        /// What was given.
        found: String,
        /// What is allowed, and the way out.
        allowed: String,
    },
    /// Other machines could reach a plaintext port.
    #[error(
        "`{field}` is `{address}`, which other machines can reach, and `{tls}` is not set: set cert and key there, listen on a loopback address, or set `insecure = true` to accept plaintext"
    )]
    Plaintext {
        /// The field with the address.
        field: &'static str,
        /// The address.
        address: SocketAddr,
        /// The TLS table.
        tls: &'static str,
    },
}

impl ConfigError {
    pub(crate) fn invalid(
        field: &'static str,
        found: impl std::fmt::Display,
        allowed: impl Into<String>,
    ) -> Self {
        Self::Invalid {
            field,
            found: format!("{found}"),
            allowed: allowed.into(),
        }
    }
}

const NAME_BYTES_MAX: usize = 64;
const VOTERS_MAX: usize = 7;
const DRIFT_PPM_MAX: u32 = 100_000;

/// Checks a member's name.
///
/// # Errors
/// [`ConfigError::Invalid`]: give another one.
pub(crate) fn check_name(name: &str) -> Result<(), ConfigError> {
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.chars().any(char::is_control) {
        let allowed = format!("give 1 to {NAME_BYTES_MAX} bytes without control characters");
        return Err(ConfigError::invalid("name", name.escape_debug(), allowed));
    }
    Ok(())
}

impl ServerConfig {
    /// Checks everything that needs no files or ports.
    ///
    /// # Errors
    /// [`ConfigError`]: correct the named field.
    pub fn check(&self) -> Result<(), ConfigError> {
        check_name(&self.name)?;
        if self.data_dir.as_os_str().is_empty() {
            return Err(ConfigError::Missing {
                field: "data_dir",
                way_out: "name a directory for this member alone",
            });
        }
        self.check_members()?;
        self.check_timing()?;
        self.check_plaintext()?;
        if !(FEATURE_LEVEL_MIN..=FEATURE_LEVEL_MAX).contains(&self.feature_level_max) {
            let way_out = match self.feature_level_max < FEATURE_LEVEL_MIN {
                true => UPGRADE_STEP,
                false => "leave it out for the highest",
            };
            return Err(ConfigError::invalid(
                "feature_level_max",
                self.feature_level_max,
                format!(
                    "this release serves at levels {FEATURE_LEVEL_MIN} to {FEATURE_LEVEL_MAX}; {way_out}"
                ),
            ));
        }
        if self.snapshot.entries == 0 {
            return Err(ConfigError::invalid(
                "snapshot.entries",
                0,
                "give at least 1",
            ));
        }
        Ok(())
    }

    fn check_members(&self) -> Result<(), ConfigError> {
        const FIELD: &str = "initial_cluster";
        let members = &self.initial_cluster;
        if members.is_empty() && (!self.join.is_empty() || self.joined.is_some()) {
            return Ok(());
        }
        if members.is_empty() {
            return Err(ConfigError::Missing {
                field: FIELD,
                way_out: "list every founding member, this one included: name=host:2380,...; or set `join` to a running cluster's client endpoints",
            });
        }
        if members.len() > VOTERS_MAX {
            return Err(ConfigError::invalid(
                FIELD,
                format!("{} members", members.len()),
                format!("list at most {VOTERS_MAX}"),
            ));
        }
        let ids: BTreeSet<_> = members.iter().map(|m| m.id).collect();
        let names: BTreeSet<_> = members.iter().map(|m| m.name.as_str()).collect();
        let addresses: BTreeSet<_> = members.iter().map(|m| m.peer_address.as_str()).collect();
        for (what, distinct) in [
            ("ids", ids.len()),
            ("names", names.len()),
            ("addresses", addresses.len()),
        ] {
            if distinct != members.len() {
                return Err(ConfigError::invalid(
                    FIELD,
                    members::canonical(members),
                    format!("the members' {what} must differ"),
                ));
            }
        }
        if ids.contains(&ReplicaId::ZERO) {
            return Err(ConfigError::invalid(
                FIELD,
                members::canonical(members),
                "ids start at 1",
            ));
        }
        let Some(own) = members.iter().find(|m| m.name == self.name) else {
            return Err(ConfigError::invalid(
                "name",
                &self.name,
                format!(
                    "it must be one of `initial_cluster`: {}",
                    members::canonical(members)
                ),
            ));
        };
        let port_is = |address: &str, listen: SocketAddr| {
            let port = address.rsplit_once(':').map(|(_, port)| port);
            port.is_some_and(|port| port == listen.port().to_string())
        };
        if port_is(&own.peer_address, self.client_listen)
            && port_is(&own.client_address, self.peer_listen)
        {
            return Err(ConfigError::invalid(
                FIELD,
                members::canonical(members),
                format!(
                    "write NAME=PEER/CLIENT, in this order: `{}` listens on these ports the other way round",
                    self.name
                ),
            ));
        }
        match self.id {
            Some(id) if id != own.id => Err(ConfigError::invalid(
                "id",
                id,
                format!(
                    "`initial_cluster` gives member `{}` the id {}; leave `id` out or make them agree",
                    self.name, own.id
                ),
            )),
            _ => Ok(()),
        }
    }

    fn check_timing(&self) -> Result<(), ConfigError> {
        let TimingBounds {
            heartbeat_min,
            heartbeat_max,
            detection_min,
            detection_max,
        } = self.timing;
        let invalid = |field, found: Duration, allowed: String| {
            Err(ConfigError::invalid(field, found.as_millis(), allowed))
        };
        if heartbeat_min < Duration::from_millis(1) {
            return invalid(
                "timing.heartbeat_min_ms",
                heartbeat_min,
                "give at least 1".into(),
            );
        }
        if heartbeat_max < heartbeat_min {
            let least = heartbeat_min.as_millis();
            let allowed = format!("give at least `timing.heartbeat_min_ms`: {least}");
            return invalid("timing.heartbeat_max_ms", heartbeat_max, allowed);
        }
        // One lost packet is ordinary, and must not depose a leader.
        if detection_min < heartbeat_min * 3 {
            let least = (heartbeat_min * 3).as_millis();
            let allowed = format!("give at least three times `timing.heartbeat_min_ms`: {least}");
            return invalid("timing.detection_min_ms", detection_min, allowed);
        }
        if detection_max < detection_min || detection_max > Duration::from_secs(60) {
            let least = detection_min.as_millis();
            let allowed = format!("give `timing.detection_min_ms` ({least}) to 60000");
            return invalid("timing.detection_max_ms", detection_max, allowed);
        }
        if self.disk_stall < Duration::from_millis(200) {
            return Err(ConfigError::invalid(
                "disk_stall_ms",
                self.disk_stall.as_millis(),
                "give at least 200: healthy disks take that long now and then",
            ));
        }
        if self.drift.ppm == 0 || self.drift.ppm > DRIFT_PPM_MAX {
            return Err(ConfigError::invalid(
                "clock_drift_ppm",
                self.drift.ppm,
                format!("give 1 to {DRIFT_PPM_MAX}; 10000 is one per cent"),
            ));
        }
        Ok(())
    }

    fn check_plaintext(&self) -> Result<(), ConfigError> {
        if let Some(tls) = &self.peer_tls
            && tls.ca.is_none()
        {
            return Err(ConfigError::Missing {
                field: "peer_tls.ca",
                way_out: "servers always check each other: name the authority that signs the members' certificates",
            });
        }
        if self.insecure {
            return Ok(());
        }
        for (field, address, tls_field, tls) in [
            (
                "client_listen",
                self.client_listen,
                "client_tls",
                &self.client_tls,
            ),
            ("peer_listen", self.peer_listen, "peer_tls", &self.peer_tls),
        ] {
            if tls.is_none() && !is_loopback(address.ip()) {
                return Err(ConfigError::Plaintext {
                    field,
                    address,
                    tls: tls_field,
                });
            }
        }
        Ok(())
    }

    /// Whether the client port may serve other hosts only while authentication is on. TLS without
    /// an authority encrypts, but lets anybody in.
    pub(crate) fn needs_login(&self) -> bool {
        !self.insecure && self.client_tls.as_ref().is_some_and(|tls| tls.ca.is_none())
    }

    /// Whether the operator accepts plaintext on the peer port.
    pub(crate) fn allows_plaintext_peers(&self) -> bool {
        self.insecure || is_loopback(self.peer_listen.ip())
    }

    /// The timing until a leader has measured its voters: slow enough for servers on two
    /// continents.
    pub(crate) fn initial_timing(&self) -> Timing {
        let election_timeout = Duration::from_secs(1)
            .max(self.timing.detection_min)
            .min(self.timing.detection_max);
        Timing {
            heartbeat_interval: (election_timeout / 10)
                .max(self.timing.heartbeat_min)
                .min(self.timing.heartbeat_max),
            election_timeout,
        }
    }

    /// This member's id.
    ///
    /// # Panics
    /// When [`check`](Self::check) would fail.
    #[must_use]
    pub fn own_id(&self) -> ReplicaId {
        match &self.joined {
            Some(joined) => joined.id,
            None => self.own().id,
        }
    }

    /// The cluster epoch for a new data directory: how often the cluster was restored.
    #[must_use]
    pub fn cluster_epoch(&self) -> ClusterEpoch {
        self.joined
            .as_ref()
            .map_or(ClusterEpoch::ZERO, |joined| joined.epoch)
    }

    /// This member as `initial_cluster` lists it.
    ///
    /// # Panics
    /// When [`check`](Self::check) would fail.
    #[must_use]
    pub fn own(&self) -> &InitialMember {
        self.initial_cluster
            .iter()
            .find(|m| m.name == self.name)
            .expect("check() found this member in the initial cluster")
    }

    /// The cluster's id: a stable hash of its founding members and token. Clusters that were
    /// founded with different configurations therefore refuse each other, and a data directory
    /// never changes its cluster.
    #[must_use]
    pub fn cluster_id(&self) -> ClusterId {
        if let Some(joined) = &self.joined {
            return joined.cluster;
        }
        let mut hasher = blake3::Hasher::new_derive_key("quorate cluster id v1");
        hasher.update(&(self.cluster_token.len() as u64).to_le_bytes());
        hasher.update(self.cluster_token.as_bytes());
        hasher.update(members::canonical(&self.initial_cluster).as_bytes());
        let bytes: [u8; 8] = hasher.finalize().as_bytes()[..8]
            .try_into()
            .expect("a hash has 32 bytes");
        // Zero is reserved: it means "none" where ids are optional.
        ClusterId(u64::from_le_bytes(bytes).max(1))
    }

    /// The membership that a new cluster starts with; empty for a joining server, which has to
    /// learn it.
    #[must_use]
    pub fn initial_configuration(&self) -> Configuration {
        if self.joined.is_some() {
            return Configuration::default();
        }
        let members = BTreeMap::from_iter(self.initial_cluster.iter().map(InitialMember::entry));
        Configuration {
            epoch: ConfigEpoch(1),
            incoming: VoterSet::majority(members.keys().copied().collect()),
            members,
            ..Configuration::default()
        }
    }
}

fn is_loopback(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback()
}

impl ServerConfig {
    /// The smallest TTL with which a node should survive a change of the leading server. When that
    /// server is lost, the node's last answer may be a third of a TTL old. The next one comes after
    /// an election timeout and an election, with the timing of servers that are near each other.
    pub(crate) fn ttl_ms_min_safe(&self) -> u64 {
        let election = self.timing.heartbeat_min * 4;
        let failover = self.timing.detection_min + self.timing.detection_min / 2 + election;
        let ttl = self.drift.stretch(failover * 3 / 2);
        u64::try_from(ttl.as_millis())
            .unwrap_or(u64::MAX)
            .max(quorate_coord::TTL_MS_MIN)
    }
}

#[cfg(test)]
mod tests;
