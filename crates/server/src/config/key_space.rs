//! Limits of the key space, its history and its users, in the format of etcd's flags.

use std::time::Duration;

use super::ConfigError;

/// The default quota of etcd.
const QUOTA_BYTES: u64 = 2 * 1024 * 1024 * 1024;

/// The default of etcd.
const WATCH_PROGRESS_INTERVAL: Duration = Duration::from_secs(600);

/// How long a token is valid by default. etcd's tokens expire five minutes after their last use,
/// but no server remembers ours (docs/internals/key-space.md#users-and-tokens). Clients that
/// authenticate only once must keep working.
const AUTH_TOKEN_TTL: Duration = Duration::from_secs(30 * 24 * 3_600);
/// The default of etcd.
const BCRYPT_COST: u32 = 10;

/// Bounds of the key space, and of its users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeySpaceConfig {
    /// Size limit with history; `None`: no limit.
    pub quota_bytes: Option<u64>,
    /// When history is compacted automatically.
    pub auto_compaction: AutoCompaction,
    /// How often an idle watch is told its progress, if it asked for that.
    pub watch_progress_notify_interval: Duration,
    /// How long a user's token is valid.
    pub auth_token_ttl: Duration,
    /// The work of hashing a password; each step doubles it.
    pub bcrypt_cost: u32,
}

impl Default for KeySpaceConfig {
    fn default() -> Self {
        Self {
            quota_bytes: Some(QUOTA_BYTES),
            auto_compaction: AutoCompaction::Off,
            watch_progress_notify_interval: WATCH_PROGRESS_INTERVAL,
            auth_token_ttl: AUTH_TOKEN_TTL,
            bcrypt_cost: BCRYPT_COST,
        }
    }
}

/// When history is compacted automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoCompaction {
    /// Never.
    Off,
    /// Keep this many revisions.
    Revisions(u64),
    /// Keep history that is younger than this.
    Period(Duration),
}

pub(super) fn quota(bytes: i64) -> Option<u64> {
    match bytes {
        0 => Some(QUOTA_BYTES),
        bytes => u64::try_from(bytes).ok(),
    }
}

pub(super) fn auth_token_ttl(seconds: Option<u64>) -> Result<Duration, ConfigError> {
    match seconds {
        None => Ok(AUTH_TOKEN_TTL),
        Some(0) => Err(ConfigError::invalid(
            "auth_token_ttl",
            0,
            "give at least one second",
        )),
        Some(seconds) => Ok(Duration::from_secs(seconds)),
    }
}

pub(super) fn bcrypt_cost(cost: Option<u32>) -> Result<u32, ConfigError> {
    match cost.unwrap_or(BCRYPT_COST) {
        cost @ 4..=31 => Ok(cost),
        cost => Err(ConfigError::invalid("bcrypt_cost", cost, "give 4 to 31")),
    }
}

pub(super) fn auto_compaction(
    mode: Option<&str>,
    retention: Option<&str>,
) -> Result<AutoCompaction, ConfigError> {
    let retention = retention.unwrap_or("0").trim();
    let bad = |allowed: &str| ConfigError::invalid("auto_compaction_retention", retention, allowed);
    match mode.unwrap_or("periodic") {
        "periodic" => {
            let period = duration(retention).map_err(|why| {
                bad(&format!(
                    "{why}; a bare number means hours, and `0` keeps what fits"
                ))
            })?;
            if period.is_zero() {
                return Ok(AutoCompaction::Off);
            }
            if period < Duration::from_secs(1) {
                return Err(bad("give at least one second"));
            }
            Ok(AutoCompaction::Period(period))
        }
        "revision" => match retention.parse() {
            Ok(0) => Ok(AutoCompaction::Off),
            Ok(revisions) => Ok(AutoCompaction::Revisions(revisions)),
            Err(_) => Err(bad(
                "write a number of revisions, or `0` to keep all history",
            )),
        },
        other => Err(ConfigError::invalid(
            "auto_compaction_mode",
            other,
            "write `periodic` or `revision`",
        )),
    }
}

pub(super) fn watch_progress_interval(text: Option<&str>) -> Result<Duration, ConfigError> {
    let Some(text) = text else {
        return Ok(WATCH_PROGRESS_INTERVAL);
    };
    let bad = |why: &str| ConfigError::invalid("watch_progress_notify_interval", text, why);
    let interval = duration(text).map_err(|why| bad(&why.to_string()))?;
    if interval < Duration::from_millis(100) {
        return Err(bad("write a time of at least `100ms`, such as `10m`"));
    }
    Ok(interval)
}

/// A bare number means hours here, as in etcd's flags.
fn duration(text: &str) -> Result<Duration, quorate_times::TimeError> {
    if let Ok(hours) = text.parse::<u32>() {
        return Ok(Duration::from_secs(u64::from(hours) * 3_600));
    }
    quorate_times::parse_duration(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_is_read_as_etcd_reads_it() {
        let read = |mode, retention| auto_compaction(mode, Some(retention));
        let hours = |n: u64| AutoCompaction::Period(Duration::from_secs(n * 3_600));
        assert_eq!(read(None, "1"), Ok(hours(1)));
        assert_eq!(read(Some("periodic"), "1h"), Ok(hours(1)));
        assert_eq!(
            read(None, "1h30m5s"),
            Ok(AutoCompaction::Period(Duration::from_secs(5_405)))
        );
        assert_eq!(read(None, "0"), Ok(AutoCompaction::Off));
        assert_eq!(auto_compaction(None, None), Ok(AutoCompaction::Off));
        assert_eq!(
            read(Some("revision"), "1000"),
            Ok(AutoCompaction::Revisions(1_000))
        );
        for (mode, retention) in [
            (None, "1x"),
            (None, "-1h"),
            (None, "h"),
            (None, "5ms"),
            (Some("revision"), "1h"),
            (Some("sometimes"), "1"),
        ] {
            assert!(read(mode, retention).is_err(), "{mode:?} {retention}");
        }
    }

    #[test]
    fn progress_of_watches_is_told_every_ten_minutes_or_as_often_as_said() {
        let read = |text| {
            watch_progress_interval(text)
                .ok()
                .map(|read| read.as_millis())
        };
        assert_eq!(read(None), Some(600_000));
        assert_eq!(read(Some("100ms")), Some(100));
        assert_eq!(read(Some("1m5s")), Some(65_000));
        assert_eq!(read(Some("99ms")), None);
        assert_eq!(read(Some("often")), None);
    }

    #[test]
    fn an_ambiguous_time_is_refused_with_its_cause() {
        let retention = auto_compaction(None, Some("1M")).unwrap_err();
        for error in [retention, watch_progress_interval(Some("1M")).unwrap_err()] {
            assert!(error.to_string().contains("minutes or months"), "{error}");
        }
    }

    #[test]
    fn costs_and_token_lives_out_of_bounds_are_refused() {
        assert_eq!(bcrypt_cost(None), Ok(10));
        assert_eq!(bcrypt_cost(Some(4)), Ok(4));
        assert!(bcrypt_cost(Some(3)).is_err() && bcrypt_cost(Some(32)).is_err());
        assert_eq!(auth_token_ttl(Some(300)), Ok(Duration::from_secs(300)));
        assert!(auth_token_ttl(Some(0)).is_err());
    }

    #[test]
    fn a_quota_of_zero_is_the_default_and_a_negative_one_none() {
        assert_eq!(quota(0), Some(QUOTA_BYTES));
        assert_eq!(quota(-1), None);
        assert_eq!(quota(5), Some(5));
    }
}
