//! The clocks: one for leases, and one for dates.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_types::WallTime;

/// `CLOCK_BOOTTIME`, the clock of every lease, as the SDK reads it. It includes time spent asleep.
pub use quorate_client::boot_time as now;

pub fn wall() -> WallTime {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    let ms = since.unwrap_or_default().as_millis();
    WallTime(u64::try_from(ms).unwrap_or(u64::MAX))
}
