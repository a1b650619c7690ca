//! The clock that belief depends on. It must keep counting while the machine sleeps (protocol,
//! section 2), which the standard library's does not promise.

use quorate_types::Time;

/// Reads a clock that keeps counting while the machine sleeps: `CLOCK_BOOTTIME` on Linux,
/// `CLOCK_MONOTONIC` on macOS, and the performance counter on Windows.
#[must_use]
pub fn now() -> Time {
    Time(nanos())
}

#[cfg(unix)]
fn nanos() -> u64 {
    use rustix::time::{ClockId, clock_gettime};
    #[cfg(target_vendor = "apple")]
    const CLOCK: ClockId = ClockId::Monotonic;
    // A system without it must not build with a clock that stops.
    #[cfg(not(target_vendor = "apple"))]
    const CLOCK: ClockId = ClockId::Boottime;
    let reading = clock_gettime(CLOCK);
    reading.tv_sec.unsigned_abs() * 1_000_000_000 + reading.tv_nsec.unsigned_abs()
}

#[cfg(windows)]
fn nanos() -> u64 {
    use std::sync::LazyLock;
    use std::time::Instant;
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    u64::try_from(START.elapsed().as_nanos()).unwrap_or(u64::MAX)
}
