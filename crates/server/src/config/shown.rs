//! Converts a configuration into a file with every field set.

use std::time::Duration;

use super::{
    AutoCompaction, ConfigFile, InitialMember, ServerConfig, SnapshotFile, TimingFile, TlsFile,
    TlsFiles,
};

fn ms(time: Duration) -> Option<u64> {
    u64::try_from(time.as_millis()).ok()
}

fn with_unit(time: Duration) -> Option<String> {
    Some(match time.subsec_millis() {
        0 => format!("{}s", time.as_secs()),
        _ => format!("{}ms", time.as_millis()),
    })
}

fn member(member: &InitialMember) -> String {
    let InitialMember {
        id,
        name,
        peer_address,
        client_address,
    } = member;
    format!("{name}#{id}={peer_address}/{client_address}")
}

fn tls(files: &Option<TlsFiles>) -> TlsFile {
    let Some(TlsFiles { cert, key, ca }) = files.clone() else {
        return TlsFile::default();
    };
    TlsFile {
        cert: Some(cert),
        key: Some(key),
        ca,
    }
}

impl From<&ServerConfig> for ConfigFile {
    /// The file that gives this configuration whatever the defaults are.
    fn from(config: &ServerConfig) -> Self {
        let (mode, retention) = match config.key_space.auto_compaction {
            AutoCompaction::Off => ("periodic", Some("0".to_owned())),
            AutoCompaction::Revisions(revisions) => ("revision", Some(revisions.to_string())),
            AutoCompaction::Period(period) => ("periodic", with_unit(period)),
        };
        let members: Vec<String> = config.initial_cluster.iter().map(member).collect();
        let list = |items: &[String]| (!items.is_empty()).then(|| items.join(","));
        let quota = config.key_space.quota_bytes;
        Self {
            name: Some(config.name.clone()),
            id: config.id.map(|id| id.0),
            data_dir: Some(config.data_dir.clone()),
            client_listen: Some(config.client_listen.to_string()),
            peer_listen: Some(config.peer_listen.to_string()),
            metrics_listen: config.metrics_listen.map(|address| address.to_string()),
            zookeeper: config
                .zookeeper
                .as_ref()
                .map(Into::into)
                .unwrap_or_default(),
            initial_cluster: list(&members),
            found_with: Some(config.found_with),
            join: list(&config.join),
            replace_silent_after_s: Some(config.replace_silent_after.map_or(0, |at| at.as_secs())),
            cluster_token: Some(config.cluster_token.clone()),
            client_tls: tls(&config.client_tls),
            peer_tls: tls(&config.peer_tls),
            insecure: Some(config.insecure),
            timing: TimingFile {
                heartbeat_min_ms: ms(config.timing.heartbeat_min),
                heartbeat_max_ms: ms(config.timing.heartbeat_max),
                detection_min_ms: ms(config.timing.detection_min),
                detection_max_ms: ms(config.timing.detection_max),
            },
            snapshot: SnapshotFile {
                entries: Some(config.snapshot.entries),
                retain: Some(config.snapshot.retain),
            },
            clock_drift_ppm: Some(config.drift.ppm),
            disk_stall_ms: ms(config.disk_stall),
            quota_backend_bytes: Some(
                quota.map_or(-1, |bytes| i64::try_from(bytes).unwrap_or(i64::MAX)),
            ),
            auto_compaction_mode: Some(mode.to_owned()),
            auto_compaction_retention: retention,
            watch_progress_notify_interval: with_unit(
                config.key_space.watch_progress_notify_interval,
            ),
            auth_token_ttl: Some(config.key_space.auth_token_ttl.as_secs()),
            bcrypt_cost: Some(config.key_space.bcrypt_cost),
            feature_level_max: Some(config.feature_level_max.0),
            shutdown_timeout_ms: ms(config.shutdown_timeout),
            log_json: Some(config.log_json),
            log_filter: Some(config.log_filter.clone()),
        }
    }
}
