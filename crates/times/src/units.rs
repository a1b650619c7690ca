//! Numbers whose unit is part of their setting's name, such as `disk_stall_ms`.

use bytesize::ByteSize;

use crate::parse_duration;

/// Reads the whole number of the setting `name`. If the name has a unit, the text may have another:
/// `2s` is 2000 for `disk_stall_ms`, and `8GiB` is 8192 for `tail_limit_mib`.
///
/// # Errors
/// The text is no such number. The message says what to write.
pub fn parse_setting(name: &str, text: &str) -> Result<i128, String> {
    if let Ok(number) = text.trim().parse() {
        return Ok(number);
    }
    let nanoseconds = || match parse_duration(text) {
        Ok(time) => Ok(time.as_nanos().cast_signed()),
        Err(error) => Err(error.to_string()),
    };
    let (amount, unit, unit_name) = match name.rsplit('_').find(|word| *word != "max") {
        Some("ms") => (nanoseconds()?, 1_000_000, "milliseconds"),
        Some("s" | "ttl") => (nanoseconds()?, 1_000_000_000, "seconds"),
        Some("bytes") => (parse_size(text)?, 1, "bytes"),
        Some("mib") => (parse_size(text)?, 1 << 20, "MiB"),
        _ => return Err(format!("`{text}` is not a whole number")),
    };
    match amount % unit {
        0 => Ok(amount / unit),
        _ => Err(format!("`{text}` is not a whole number of {unit_name}")),
    }
}

fn parse_size(text: &str) -> Result<i128, String> {
    let text = text.trim();
    match text.parse::<ByteSize>() {
        // The parser takes a fraction without a unit as bytes, and saturates.
        Ok(size) if text.ends_with(char::is_alphabetic) && size.as_u64() < u64::MAX => {
            Ok(size.as_u64().into())
        }
        _ => Err(format!("`{text}` is not a size: write 512MiB or 8GiB")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_converted_to_the_unit_of_its_name() {
        for (name, text, number) in [
            ("id", "7", 7),
            ("quota_backend_bytes", "-1", -1),
            ("quota_backend_bytes", "8GiB", 8 << 30),
            ("request_bytes_max", "2 MB", 2_000_000),
            ("tail_limit_mib", "1.5GiB", 1_536),
            ("session_timeout_ms_max", "1m", 60_000),
            ("auth_token_ttl", "1h", 3_600),
        ] {
            assert_eq!(parse_setting(name, text), Ok(number), "{name}");
        }
        for (name, text, why) in [
            ("entries", "5s", "not a whole number"),
            ("replace_silent_after_s", "500ms", "whole number of seconds"),
            ("disk_stall_ms", "8GiB", "not a time"),
            ("quota_backend_bytes", "1.5", "not a size"),
            ("quota_backend_bytes", "1,5GiB", "not a size"),
        ] {
            let error = parse_setting(name, text).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
