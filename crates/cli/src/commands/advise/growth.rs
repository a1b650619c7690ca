//! When the key space's quota or a server's memory runs out.

use quorate_server::history::{Report, Sample};

use super::{Advice, time};

/// A forecast reaches so many times as far as its samples, and at most a month.
const REACH: f64 = 100.0;
const HORIZON_MS: f64 = 30.0 * 86_400e3;
/// Memory also grows while a process warms up, so it needs a longer look.
const QUOTA_SPAN_MS_MIN: u64 = 15_000;
const MEMORY_SPAN_MS_MIN: u64 = 600_000;
/// From this part of its memory limit, a server refuses bulk writes.
const USABLE_PERCENT: u64 = 65;
const NEARLY_FULL_PERCENT: u64 = 80;

fn size(bytes: f64) -> String {
    format!("{:.1} MiB", bytes / f64::from(1 << 20))
}

/// Bytes for each millisecond, if the floor of each quarter is above that of the one before. So
/// neither one import nor the sawtooth of compactions counts as growth.
fn steady_rate(points: &[(u64, u64)]) -> Option<f64> {
    let (first, last) = (points.first()?.0, points.last()?.0);
    let quarter = |at: u64| at.saturating_sub(first) * 4 / (last.saturating_sub(first) + 1);
    let floors: Vec<_> = points
        .chunk_by(|one, next| quarter(one.0) == quarter(next.0))
        .rev()
        .filter_map(|it| Some((it[0].0, it.iter().map(|it| it.1).min()?)))
        .collect();
    let rates = floors.windows(2).map(|it| {
        (it[0].1 as f64 - it[1].1 as f64) / it[0].0.saturating_sub(it[1].0).max(1) as f64
    });
    rates
        .reduce(f64::min)
        .filter(|it| *it > 0.0 && floors.len() == 4)
}

/// Under automatic compaction, a history grows for one retention after the load has risen, and then
/// levels off. So growth counts only if it has outlasted that, or fills the rest before its end.
fn outruns_compaction(report: &Report, span_ms: u64, left_ms: u64) -> bool {
    match report.retention_ms {
        Some(kept_ms) => span_ms >= 2 * kept_ms || span_ms + left_ms < kept_ms,
        None => !report.compacts,
    }
}

/// When a size reaches its limit, and the evidence.
fn forecast(
    report: &Report,
    bytes: fn(&Sample) -> u64,
    limit: u64,
    span_ms_min: u64,
) -> Option<(String, String)> {
    let points: Vec<_> = report
        .samples
        .iter()
        .map(|it| (it.at_ms, bytes(it)))
        .collect();
    let &(now_ms, used) = points.last()?;
    let usage = format!("{} of {} are in use", size(used as f64), size(limit as f64));
    // Growth may have begun late in the samples. A rise that an earlier one exceeds is a sawtooth,
    // unless that one came near the limit.
    let nearly_full = limit / 100 * NEARLY_FULL_PERCENT;
    let spans = std::iter::successors(Some(now_ms.saturating_sub(points[0].0)), |it| Some(it / 2));
    let growth = spans
        .take_while(|it| *it >= span_ms_min)
        .filter_map(|span_ms| {
            let from = points.partition_point(|it| it.0 < now_ms - span_ms);
            let peak = points[..from].iter().map(|it| it.1).max();
            peak.is_none_or(|it| it < used || it >= nearly_full)
                .then_some(())?;
            let rate = steady_rate(&points[from..])?;
            let left_ms = limit.checked_sub(used)? as f64 / rate;
            let evidence = format!(
                "{usage}, and that has grown by {} an hour for {}",
                size(rate * 3_600e3),
                time(span_ms)
            );
            let is_near = left_ms <= HORIZON_MS.min(span_ms as f64 * REACH);
            (is_near && outruns_compaction(report, span_ms, left_ms as u64))
                .then_some((left_ms as u64, evidence))
        });
    // After the load has risen, the shorter spans are right.
    match growth.min_by_key(|it| it.0) {
        Some((left_ms, evidence)) => {
            Some((format!("runs out in about {}", time(left_ms)), evidence))
        }
        None => (used >= nearly_full).then(|| ("is full, or nearly".into(), usage)),
    }
}

fn quota(report: &Report) -> Option<Advice> {
    let limit = report.quota_bytes?;
    let found = forecast(report, |it| it.key_space_bytes, limit, QUOTA_SPAN_MS_MIN);
    let alarm = report
        .is_full
        .then(|| ("has run out".into(), "the alarm NOSPACE is on".into()));
    let (when, evidence) = alarm.or(found)?;
    let (effect, command) = match report {
        Report { is_full: true, .. } => (
            "puts work again once current data leaves room; see docs/guides/key-space.md",
            "quorate kv del PREFIX --prefix   # or raise --quota-backend-bytes".into(),
        ),
        Report { compacts: true, .. } => (
            "automatic compaction is on; unless it frees enough in time, twice the quota or a shorter retention makes room",
            format!("quorate server --quota-backend-bytes {} ...", limit.saturating_mul(2)),
        ),
        _ => (
            "compaction frees overwritten and deleted values; watchers that lag further must read anew. If the keys are all new, or it fills in ten minutes, raise --quota-backend-bytes too",
            "quorate server --auto-compaction-mode periodic --auto-compaction-retention 5m ...   # at once: quorate kv compact REVISION".into(),
        ),
    };
    Some(Advice {
        code: "quota_runs_out",
        problem: format!("the key space's quota {when}, which stops all puts"),
        evidence,
        effect: effect.into(),
        command,
    })
}

fn memory(report: &Report) -> Option<Advice> {
    let limit = report.memory_limit_bytes?;
    let (when, evidence) = forecast(
        report,
        |it| it.memory_bytes,
        limit / 100 * USABLE_PERCENT,
        MEMORY_SPAN_MS_MIN,
    )?;
    Some(Advice {
        code: "memory_runs_out",
        problem: format!(
            "the memory of server {} {when}; then large writes are refused",
            report.server
        ),
        evidence: format!(
            "{evidence}; the rest of its limit of {} is a reserve",
            size(limit as f64)
        ),
        effect: "twice the limit gives time to compact the key space, or to add another cluster"
            .into(),
        command: format!(
            "systemctl set-property quorate MemoryMax={}M   # or the pod's memory limit",
            2 * (limit >> 20)
        ),
    })
}

pub(super) fn advise(reports: &[Report]) -> impl Iterator<Item = Advice> {
    reports
        .iter()
        .find_map(quota)
        .into_iter()
        .chain(reports.iter().filter_map(memory))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice(mib: fn(u64) -> u64) -> Option<String> {
        let sample = |minute| Sample {
            at_ms: minute * 60_000,
            key_space_bytes: 0,
            memory_bytes: mib(minute) << 20,
        };
        let report = Report {
            samples: (0..=200).map(sample).collect(),
            memory_limit_bytes: Some(1_000 << 20),
            ..Report::default()
        };
        memory(&report).map(|it| it.problem)
    }

    #[test]
    fn a_history_that_compaction_will_level_off_does_not_run_out() {
        for (retention_minutes, runs_out) in [(60, false), (10, true), (2_000, true)] {
            let sample = |minute: u64| Sample {
                at_ms: minute * 60_000,
                key_space_bytes: minute << 20,
                memory_bytes: 0,
            };
            let report = Report {
                samples: (0..=30).map(sample).collect(),
                quota_bytes: Some(1_000 << 20),
                compacts: true,
                retention_ms: Some(retention_minutes * 60_000),
                ..Report::default()
            };
            assert_eq!(quota(&report).is_some(), runs_out, "{retention_minutes}");
        }
    }

    #[test]
    fn only_steady_growth_is_extrapolated() {
        assert!(
            advice(|minute| 30 + minute)
                .unwrap()
                .contains("about 7 hours")
        );
        assert!(advice(|_| 600).unwrap().contains("nearly"));
        assert!(advice(|minute| 100 + 5 * minute.saturating_sub(185)).is_some());
        let sped_up = advice(|minute| 30 + minute + 9 * minute.saturating_sub(170));
        assert!(sped_up.unwrap().contains("minutes"));
        assert_eq!(advice(|minute| 100 + minute % 60), None);
        assert_eq!(advice(|minute| 100 + minute % 20), None);
        assert_eq!(advice(|minute| if minute < 120 { 50 } else { 400 }), None);
    }
}
