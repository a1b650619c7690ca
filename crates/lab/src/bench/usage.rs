//! Processor time and memory of the servers and of the load.

use std::time::Duration;

use anyhow::Context as _;
use rustix::time::{ClockId, clock_gettime};

use super::light::metrics;

/// Totals since the processes started.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    /// Processor time of all servers.
    pub(super) servers: Duration,
    /// Memory of all servers, in bytes.
    pub(super) memory: u64,
    /// Processor time of this process.
    pub(super) load: Duration,
}

impl Usage {
    /// Reads the servers' metrics; those of etcd have the same names.
    pub(super) async fn of(endpoints: &[String]) -> anyhow::Result<Self> {
        let mut usage = Self::default();
        for endpoint in endpoints {
            let text = metrics(endpoint).await;
            let text = text.with_context(|| format!("read {endpoint}/metrics"))?;
            let value = |name: &str| {
                value(&text, name).with_context(|| format!("{endpoint}/metrics has no `{name}`"))
            };
            usage.servers += Duration::from_secs_f64(value("process_cpu_seconds_total")?);
            usage.memory += value("process_resident_memory_bytes")? as u64;
        }
        usage.with_load()
    }

    /// Asks the kernel, for servers without such metrics.
    pub(super) fn of_processes(pids: impl Iterator<Item = u32>) -> anyhow::Result<Self> {
        let mut usage = Self::default();
        for pid in pids {
            let (time, memory) = of_process(pid).with_context(|| format!("read /proc/{pid}"))?;
            usage.servers += time;
            usage.memory += memory;
        }
        usage.with_load()
    }

    fn with_load(self) -> anyhow::Result<Self> {
        let own = clock_gettime(ClockId::ProcessCPUTime);
        let load = Duration::try_from(own).context("read this process's time")?;
        Ok(Self { load, ..self })
    }
}

/// Processor time, and resident bytes.
fn of_process(pid: u32) -> Option<(Duration, u64)> {
    let read = |file| std::fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
    let (stat, status) = (read("stat")?, read("status")?);
    // After the program's name, the 12th and 13th field count ticks of 10 ms.
    let ticks = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks: Option<u64> = ticks.map(|field| field.parse::<u64>().ok()).sum();
    let resident = status.split_once("VmRSS:")?.1.split_whitespace().next()?;
    let bytes = resident.parse::<u64>().ok()? << 10;
    Some((Duration::from_millis(10 * ticks?), bytes))
}

/// A metric without labels.
fn value(text: &str, name: &str) -> Option<f64> {
    let mut values = text.lines().filter_map(|line| line.strip_prefix(name));
    values.find_map(|rest| rest.strip_prefix(' ')?.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_metric_is_found_by_its_whole_name() {
        let text = "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total_x 3\nprocess_cpu_seconds_total 1.5e+01\n";
        assert_eq!(value(text, "process_cpu_seconds_total"), Some(15.0));
        assert_eq!(value(text, "process_cpu_seconds"), None);
    }
}
