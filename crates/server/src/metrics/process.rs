//! Processor time and memory of this process, under the names of Prometheus' own clients.

use std::fmt::Write;

use rustix::time::{ClockId, clock_gettime};

/// Appends the metrics to the text that Prometheus scrapes.
pub(super) fn add_to(text: &mut String) {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let seconds = time.tv_sec as f64 + time.tv_nsec as f64 / 1e9;
    let mut add = |name: &str, kind: &str, help: &str, value: f64| {
        write!(
            text,
            "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}\n\n"
        )
        .expect("a string takes everything");
    };
    add(
        "process_cpu_seconds_total",
        "counter",
        "Processor time that this process has taken",
        seconds,
    );
    if let Some(bytes) = resident_bytes() {
        add(
            "process_resident_memory_bytes",
            "gauge",
            "Memory of this process that is not swapped out",
            bytes as f64,
        );
    }
}

pub(crate) fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kilobytes: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kilobytes * 1024)
}
