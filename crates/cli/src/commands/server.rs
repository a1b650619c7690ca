//! `quorate server`: runs one server. Flags override the environment, which overrides the file.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use anyhow::Context as _;
use futures_util::FutureExt;
use quorate_server::config::{FoundWith, SnapshotFile, TimingFile, TlsFile, ZooKeeperFile};
use quorate_server::{ConfigError, ConfigFile, RunningServer, Server, ServerConfig, StopReason};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::signal::unix::{SignalKind, signal};

use crate::context::Context;
use crate::exit::Failure;
use crate::input::setting;
use crate::logging::Filter;
use crate::signals::StopSignals;
use crate::{input, output};
use slips::{Findings, Origin};

pub(super) mod join;
mod slips;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ServerArgs {
    /// TOML file with any of these options; in the file, write `_` for `-`.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Check the configuration, print it with its defaults, and exit.
    #[arg(long)]
    check_config: bool,
    /// Name of this member, as in --initial-cluster.
    #[arg(long)]
    name: Option<String>,
    /// Id of this member; by default its place in --initial-cluster, sorted by name.
    #[arg(long)]
    id: Option<u64>,
    /// Directory for the log and snapshots of this server alone.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Address for clients [default: 127.0.0.1:2379].
    #[arg(long, value_name = "HOST:PORT")]
    client_listen: Option<String>,
    /// Address for other servers [default: 127.0.0.1:2380].
    #[arg(long, value_name = "HOST:PORT")]
    peer_listen: Option<String>,
    /// Address that also serves /metrics and probes, without client certificates [default: none].
    #[arg(long, value_name = "HOST:PORT")]
    metrics_listen: Option<String>,
    /// All founding members, including this one: `s1=host:2380,s2=...`. Write `name=peer/client` if
    /// clients do not connect to port 2379 of that host.
    #[arg(long, value_name = "NAME=HOST:PORT,...")]
    initial_cluster: Option<String>,
    /// How many founding members it takes to create the cluster. With `all`, servers that have lost
    /// their disks never create an empty one while another is down [default: all].
    #[arg(long, value_name = "all|majority")]
    found_with: Option<FoundWith>,
    /// Join a running cluster through these client endpoints, as the member that `quorate member
    /// add` created.
    #[arg(long, value_name = "HOST:PORT,...")]
    join: Option<String>,
    /// Replace a voter by a spare learner after this much silence; 0: never.
    #[arg(long, value_name = "SECONDS", value_parser = setting::<u64>("replace_silent_after_s"))]
    replace_silent_after_s: Option<u64>,
    /// Distinguishes clusters whose members have the same addresses.
    #[arg(long, value_name = "TEXT")]
    cluster_token: Option<String>,
    /// Certificate for clients to verify, PEM.
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    client_tls_cert: Option<PathBuf>,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    client_tls_key: Option<PathBuf>,
    /// CA certificate that verifies clients; without it, clients need no certificate.
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    client_tls_ca: Option<PathBuf>,
    /// Certificate for other servers to verify, PEM.
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    peer_tls_cert: Option<PathBuf>,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    peer_tls_key: Option<PathBuf>,
    /// CA certificate that verifies other servers.
    #[arg(long, value_name = "FILE", help_heading = "TLS")]
    peer_tls_ca: Option<PathBuf>,
    /// Allow plaintext on addresses that other machines can reach.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", help_heading = "TLS")]
    insecure: Option<bool>,
    /// Shortest heartbeat interval [default: 20].
    #[arg(
        long,
        value_name = "MS",
        help_heading = "Timing",
        value_parser = setting::<u64>("heartbeat_min_ms")
    )]
    heartbeat_min_ms: Option<u64>,
    /// Longest heartbeat interval [default: 500].
    #[arg(
        long,
        value_name = "MS",
        help_heading = "Timing",
        value_parser = setting::<u64>("heartbeat_max_ms")
    )]
    heartbeat_max_ms: Option<u64>,
    /// Shortest election timeout: the silence after which the leading server counts as dead
    /// [default: 200].
    #[arg(
        long,
        value_name = "MS",
        help_heading = "Timing",
        value_parser = setting::<u64>("detection_min_ms")
    )]
    detection_min_ms: Option<u64>,
    /// Longest election timeout [default: 5000].
    #[arg(
        long,
        value_name = "MS",
        help_heading = "Timing",
        value_parser = setting::<u64>("detection_max_ms")
    )]
    detection_max_ms: Option<u64>,
    /// Bound on the difference between two clocks' rates, in parts per million; the same on all
    /// servers and clients.
    #[arg(long, value_name = "PPM", help_heading = "Timing")]
    clock_drift_ppm: Option<u32>,
    /// A disk that completes no write for this long is stalled; a leading server then
    /// hands over.
    #[arg(
        long,
        value_name = "MS",
        help_heading = "Timing",
        value_parser = setting::<u64>("disk_stall_ms")
    )]
    disk_stall_ms: Option<u64>,
    /// Take a snapshot after this many log entries.
    #[arg(long, value_name = "COUNT", help_heading = "Storage")]
    snapshot_entries: Option<u64>,
    /// Keep this many log entries from before a snapshot.
    #[arg(long, value_name = "COUNT", help_heading = "Storage")]
    snapshot_retain: Option<u64>,
    /// Size limit of the key space with its history; 0 means 2 GiB, a negative number no limit.
    #[arg(
        long,
        value_name = "BYTES",
        allow_negative_numbers = true,
        help_heading = "Key space",
        value_parser = setting::<i64>("quota_backend_bytes")
    )]
    quota_backend_bytes: Option<i64>,
    /// Unit of the retention: `periodic` (time) or `revision` (number of revisions).
    #[arg(long, value_name = "MODE", help_heading = "Key space")]
    auto_compaction_mode: Option<String>,
    /// How much history of the key space to keep: a time such as `1h`, or a number of revisions; 0
    /// keeps what fits.
    #[arg(long, value_name = "RETENTION", help_heading = "Key space")]
    auto_compaction_retention: Option<String>,
    /// How often an idle watch is notified of its progress, if it asked for that; such as `10m`.
    #[arg(long, value_name = "INTERVAL", help_heading = "Key space")]
    watch_progress_notify_interval: Option<String>,
    /// Lifetime of a user's token.
    #[arg(
        long,
        value_name = "SECONDS",
        help_heading = "Key space",
        value_parser = setting::<u64>("auth_token_ttl")
    )]
    auth_token_ttl: Option<u64>,
    /// Cost of hashing a password, 4 to 31; each step doubles the work.
    #[arg(long, value_name = "COST", help_heading = "Key space")]
    bcrypt_cost: Option<u32>,
    /// Address for ZooKeeper's clients, usually with port 2181 [default: none].
    #[arg(long, value_name = "HOST:PORT", help_heading = "ZooKeeper")]
    zookeeper_listen: Option<String>,
    /// Speak TLS there, with the client port's certificates [default: if the client port does].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", help_heading = "ZooKeeper")]
    zookeeper_tls: Option<bool>,
    /// Under access control, the user of clients there that show no certificate.
    #[arg(long, value_name = "NAME", help_heading = "ZooKeeper")]
    zookeeper_user: Option<String>,
    /// The digest login that bypasses all ACLs, like ZooKeeper's `superDigest` [default: none].
    #[arg(long, value_name = "USER:HASH", help_heading = "ZooKeeper")]
    zookeeper_super_digest: Option<String>,
    /// Size limit of a request, like `jute.maxbuffer`; at most 8 MiB [default: 1048575].
    #[arg(
        long,
        value_name = "BYTES",
        help_heading = "ZooKeeper",
        value_parser = setting::<usize>("zookeeper_request_bytes_max")
    )]
    zookeeper_request_bytes_max: Option<usize>,
    /// Longest session timeout, like `maxSessionTimeout` [default: 40000].
    #[arg(
        long,
        value_name = "MS",
        help_heading = "ZooKeeper",
        value_parser = setting::<u64>("zookeeper_session_timeout_ms_max")
    )]
    zookeeper_session_timeout_ms_max: Option<u64>,
    /// Highest feature level to which this server lets the cluster rise; the current level keeps a
    /// downgrade possible.
    #[arg(long, value_name = "LEVEL")]
    feature_level_max: Option<u32>,
    /// How long a leading server that is stopped waits for its successor.
    #[arg(long, value_name = "MS", value_parser = setting::<u64>("shutdown_timeout_ms"))]
    shutdown_timeout_ms: Option<u64>,
    /// Log filter, such as `info` or `quorate_server=debug`.
    #[arg(long, value_name = "FILTER")]
    log_filter: Option<String>,
    /// Write each line of the log as a JSON object.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    log_json: Option<bool>,
}

impl ServerArgs {
    pub(crate) async fn run(self, context: &Context) -> anyhow::Result<u8> {
        let check_only = self.check_config;
        let (mut config, origin) = self.resolve_with_origin()?;
        let filter = Filter::parse(&config.log_filter)
            .map_err(|why| Failure::usage(origin.locate("log_filter", &why)))?;
        let findings = Findings::of(&config, &filter, &origin);
        if check_only {
            Server::check(&config).context("check the configuration")?;
            input::refuse_slips(findings.slips)?;
            for doubt in findings.doubts {
                output::note(format!("warning: {doubt}"));
            }
            let mut shown = ConfigFile::from(&config);
            // The digest is an unsalted hash of the superuser's password, so it is a secret.
            if let Some(digest) = &mut shown.zookeeper.super_digest {
                *digest = "(hidden)".to_owned();
            }
            output::print(&toml::to_string(&shown)?)?;
            return Ok(0);
        }
        let format = if config.log_json {
            output::Format::Json
        } else {
            output::Format::Table
        };
        let log = crate::logging::start(&filter.directives, format)?;
        for finding in findings.slips.iter().chain(&findings.doubts) {
            tracing::warn!("{finding}");
        }
        // Read early: after a package upgrade, `/proc/self/exe` names a deleted file.
        let program = std::env::current_exe();
        tune_process();
        // Before the join, which can take seconds: by default SIGHUP ends a process.
        let mut hangup = signal(SignalKind::hangup()).context("listen for SIGHUP")?;
        if !config.join.is_empty() && !join::is_founder(&config, context).await? {
            config.initial_cluster.clear();
            config.joined = Some(join::join(&config, context).await?);
        }
        // Listened for before the server answers anybody: a signal that comes earlier ends the
        // process at once, without a handover.
        let mut signals = StopSignals::listen()?;
        let mut server = Server::start(&config).context("start the server")?;
        // Does nothing unless systemd has set a variable.
        if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::Ready]) {
            tracing::warn!(%error, "cannot tell systemd that the server is ready");
        }
        let refreshing = async {
            while hangup.recv().await.is_some() {
                server.refresh_certificates();
            }
        };
        let code = tokio::select! {
            code = serve(&server, &mut signals) => code,
            () = refreshing => Ok(0),
        };
        let must_reload =
            code.is_err() && matches!(server.wait().now_or_never(), Some(StopReason::Reload));
        server.leave().await;
        // An order to stop wins, whether it came before or after the snapshot.
        if must_reload && signals.next().now_or_never().is_none() {
            tracing::info!("restarting in place, to load the snapshot");
            drop(log);
            let mut command = std::process::Command::new(program.context("restart the server")?);
            let error = command.args(std::env::args_os().skip(1)).exec();
            return Err(error).context("restart the server");
        }
        tracing::info!("stopped");
        // The process ends now. Freeing a large state takes seconds of processor time, which
        // servers on the same machine may need.
        std::mem::forget(server);
        code
    }

    pub(crate) fn resolve(self) -> anyhow::Result<ServerConfig> {
        Ok(self.resolve_with_origin()?.0)
    }

    fn resolve_with_origin(self) -> anyhow::Result<(ServerConfig, Origin)> {
        let (path, flags) = (self.config.clone(), self.flags());
        let (file, origin) = Origin::read(path, flags)?;
        match file.resolve() {
            Ok(config) => Ok((config, origin)),
            Err(error) => {
                let (ConfigError::Missing { field, .. }
                | ConfigError::Invalid { field, .. }
                | ConfigError::Plaintext { field, .. }) = error;
                let failure = Failure::usage(origin.locate(field, &error.to_string()));
                Err(failure).context("check the configuration")
            }
        }
    }

    fn flags(self) -> ConfigFile {
        ConfigFile {
            name: self.name,
            id: self.id,
            data_dir: self.data_dir,
            client_listen: self.client_listen,
            peer_listen: self.peer_listen,
            metrics_listen: self.metrics_listen,
            zookeeper: ZooKeeperFile {
                listen: self.zookeeper_listen,
                tls: self.zookeeper_tls,
                user: self.zookeeper_user,
                super_digest: self.zookeeper_super_digest,
                request_bytes_max: self.zookeeper_request_bytes_max,
                session_timeout_ms_max: self.zookeeper_session_timeout_ms_max,
            },
            initial_cluster: self.initial_cluster,
            found_with: self.found_with,
            join: self.join,
            replace_silent_after_s: self.replace_silent_after_s,
            cluster_token: self.cluster_token,
            client_tls: TlsFile {
                cert: self.client_tls_cert,
                key: self.client_tls_key,
                ca: self.client_tls_ca,
            },
            peer_tls: TlsFile {
                cert: self.peer_tls_cert,
                key: self.peer_tls_key,
                ca: self.peer_tls_ca,
            },
            insecure: self.insecure,
            timing: TimingFile {
                heartbeat_min_ms: self.heartbeat_min_ms,
                heartbeat_max_ms: self.heartbeat_max_ms,
                detection_min_ms: self.detection_min_ms,
                detection_max_ms: self.detection_max_ms,
            },
            snapshot: SnapshotFile {
                entries: self.snapshot_entries,
                retain: self.snapshot_retain,
            },
            disk_stall_ms: self.disk_stall_ms,
            clock_drift_ppm: self.clock_drift_ppm,
            quota_backend_bytes: self.quota_backend_bytes,
            auto_compaction_mode: self.auto_compaction_mode,
            auto_compaction_retention: self.auto_compaction_retention,
            watch_progress_notify_interval: self.watch_progress_notify_interval,
            auth_token_ttl: self.auth_token_ttl,
            bcrypt_cost: self.bcrypt_cost,
            feature_level_max: self.feature_level_max,
            shutdown_timeout_ms: self.shutdown_timeout_ms,
            log_filter: self.log_filter,
            log_json: self.log_json,
        }
    }
}

/// Prepares the process for running a server.
pub(crate) fn tune_process() {
    let files = getrlimit(Resource::Nofile);
    let current = files.maximum;
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current, ..files }) {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
    // Otherwise khugepaged merges partly freed memory into huge pages, and idle servers grow.
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::warn!(%error, "cannot turn off transparent huge pages: memory use may be higher");
    }
}

/// Waits for a signal to stop, or until the server stops on its own. The caller shuts it down.
async fn serve(server: &RunningServer, signals: &mut StopSignals) -> anyhow::Result<u8> {
    tokio::select! {
        _ = signals.next() => Ok(0),
        reason = server.wait() => match reason.is_asked() {
            true => Ok(0),
            false => Err(anyhow::Error::new(reason).context("the server stopped")),
        },
    }
}
