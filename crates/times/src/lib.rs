//! Reads times, durations and sizes as people write them, the same way in flags and in files.

mod units;

use std::time::Duration;

use jiff::civil::DateTime;
use jiff::fmt::temporal::Pieces;
use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp};

pub use units::parse_setting;

/// Why a text is not a duration or a time.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    /// It cannot be read as a duration.
    #[error("`{0}` is not a time: write 500ms, 10s, 2m, 1h30m or 7d")]
    Duration(String),
    /// It is a number without a unit.
    #[error("`{0}` has no unit: write {0}ms, {0}s, {0}m, {0}h or {0}d")]
    Unit(String),
    /// It counts months or years.
    #[error("`{0}` is ambiguous, because months and years differ in length: write days")]
    Calendar(String),
    /// It has the unit `M`.
    #[error("`{0}` is ambiguous, because M may mean minutes or months: write m, or days")]
    CapitalM(String),
    /// It has a comma within a number.
    #[error(
        "`{0}` is ambiguous, because a comma may mark decimals or thousands: write 1.5 or 1500"
    )]
    Comma(String),
    /// It is below zero.
    #[error("`{0}` is negative")]
    Negative(String),
    /// It is zero, where nothing could run in that time.
    #[error("`{0}` is too short: write at least 1ms")]
    Zero(String),
    /// It cannot be read as a date with a time.
    #[error("`{0}` is not a time: write 2026-12-01T10:00 in UTC, or 2026-12-01T11:00:00+01:00")]
    Timestamp(String),
    /// It is before 1970.
    #[error("`{0}` is too early: write 1970-01-01 or later")]
    BeforeEpoch(String),
    /// It names a zone, but not the offset.
    #[error("`{0}` is ambiguous, because a zone's offset changes: write the offset, as in +01:00")]
    Zone(String),
}

/// Reads `250ms`, `1.5s`, `1h30m` or `7d`. Only 0 needs no unit, and a day has 24 hours.
///
/// # Errors
/// [`TimeError`]: the text is no such duration.
pub fn parse_duration(text: &str) -> Result<Duration, TimeError> {
    let trimmed = text.trim();
    match trimmed.parse::<u64>() {
        Ok(0) => return Ok(Duration::ZERO),
        Ok(_) => return Err(TimeError::Unit(trimmed.to_owned())),
        Err(_) => {}
    }
    let has_comma = |it: &[u8]| matches!(it, [b'0'..=b'9', b',', b'0'..=b'9']);
    if text.as_bytes().windows(3).any(has_comma) && !text.contains(':') {
        return Err(TimeError::Comma(text.to_owned()));
    }
    // `10:30` could be hours or minutes, so the parser's clock notation is left out.
    let span = trimmed.parse::<Span>().ok().filter(|_| !text.contains(':'));
    let span = span.ok_or_else(|| match trimmed.replace('M', "mins").parse::<Span>() {
        Ok(_) if text.contains('M') => TimeError::CapitalM(text.to_owned()),
        _ => TimeError::Duration(text.to_owned()),
    })?;
    let signed = span.to_duration(SpanRelativeTo::days_are_24_hours());
    let signed = signed.map_err(|_| TimeError::Calendar(text.to_owned()))?;
    Duration::try_from(signed).map_err(|_| TimeError::Negative(text.to_owned()))
}

/// Reads RFC 3339, and returns milliseconds since 1970. Seconds, or the whole time of day, may be
/// left out. Without an offset it is UTC.
///
/// # Errors
/// [`TimeError`]: the text is no such time.
pub fn parse_timestamp(text: &str) -> Result<u64, TimeError> {
    let trimmed = text.trim();
    let wrong = || TimeError::Timestamp(text.to_owned());
    let pieces = Pieces::parse(trimmed).map_err(|_| wrong())?;
    let zone = match pieces.to_numeric_offset() {
        // jiff accepts offsets of up to 25:59, but RFC 3339 allows only 23:59.
        Some(offset) if offset.seconds().abs() >= 24 * 3_600 => return Err(wrong()),
        Some(offset) => offset.to_time_zone(),
        None if pieces.time_zone_annotation().is_some() => {
            return Err(TimeError::Zone(text.to_owned()));
        }
        None => TimeZone::UTC,
    };
    let civil = DateTime::from_parts(pieces.date(), pieces.time().unwrap_or_default());
    let at = zone.to_timestamp(civil).map_err(|_| wrong())?;
    u64::try_from(at.as_millisecond()).map_err(|_| TimeError::BeforeEpoch(text.to_owned()))
}

/// Writes milliseconds since 1970 as `2026-12-01 10:00:05`, in UTC. `None` after the year 9999.
#[must_use]
pub fn format_timestamp(unix_ms: u64) -> Option<String> {
    let at = Timestamp::from_millisecond(i64::try_from(unix_ms).ok()?).ok()?;
    Some(at.strftime("%Y-%m-%d %H:%M:%S").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_with_their_units() {
        for (text, ms) in [
            ("250ms", 250),
            ("0", 0),
            (" 10 s ", 10_000),
            ("1.5s", 1_500),
            ("0s", 0),
            ("1h30m", 5_400_000),
            ("36500d", 36_500 * 86_400_000),
        ] {
            assert_eq!(
                parse_duration(text),
                Ok(Duration::from_millis(ms)),
                "{text}"
            );
        }
    }

    #[test]
    fn refusals_name_their_cause() {
        for (text, why) in [
            ("", "not a time"),
            ("1M", "minutes or months"),
            ("1h30M", "minutes or months"),
            ("1MB", "not a time"),
            ("01:30:00", "not a time"),
            (" 5000 ", "write 5000ms, 5000s"),
            ("2 months", "differ in length"),
            ("-1s", "negative"),
            ("1,000s", "decimals or thousands"),
        ] {
            let error = parse_duration(text).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
        let zoned = "2026-10-25T02:30[Europe/Berlin]";
        assert_eq!(parse_timestamp(zoned), Err(TimeError::Zone(zoned.into())));
        let early = "1969-01-01";
        assert_eq!(
            parse_timestamp(early),
            Err(TimeError::BeforeEpoch(early.into()))
        );
        for text in [
            "",
            "soon",
            "2026-13-01",
            "2026-12-01T25:00",
            "2026-12-01T10:00+25:00",
            "2026-12-01T10:00-24:00",
            "10:00",
        ] {
            assert_eq!(
                parse_timestamp(text),
                Err(TimeError::Timestamp(text.into()))
            );
        }
    }

    #[test]
    fn timestamps_keep_their_offset_and_fraction() {
        for (text, ms) in [
            ("2026-12-01", 1_796_083_200_000),
            ("2026-12-01T10:00", 1_796_119_200_000),
            ("2026-12-01 10:00:05Z", 1_796_119_205_000),
            ("2026-12-01T11:00:05.250+01:00", 1_796_119_205_250),
        ] {
            assert_eq!(parse_timestamp(text), Ok(ms), "{text}");
        }
        let written = format_timestamp(1_796_119_205_250);
        assert_eq!(written.as_deref(), Some("2026-12-01 10:00:05"));
    }
}
