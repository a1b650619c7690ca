//! Advice about the servers: their election timeout, their disks and their zones.

use quorate_server::history::Report;

use super::{Advice, OBSERVED_S_MIN, covering, observed_s, time};

/// A leader that is silent for longer is replaced rightly.
const SILENCE_MS_MAX: u64 = 3_000;
/// The default of `detection_min_ms`.
const DETECTION_MS: u64 = 200;
const SYNCS_MIN: u64 = 50;
/// A disk is slow if this percentage of its syncs takes more than so many microseconds.
const SLOW_SYNCS: [(u64, u64); 2] = [(50, 10_000), (5, 100_000)];

/// With the other settings that would keep a server from starting.
fn set_timeout(ms: u64, reports: &[Report]) -> String {
    let further = reports.iter().find_map(|it| match it.detection_allowed_ms {
        [min, _] if ms < min => Some(format!(" --heartbeat-min-ms {}", ms / 10)),
        [_, max] => (ms > max).then(|| format!(" --detection-max-ms {ms}")),
    });
    let further = further.unwrap_or_default();
    format!(
        "quorate server --detection-min-ms {ms}{further} ...   # restart all servers, one at a time"
    )
}

fn timeout_for(silent_ms: u64) -> u64 {
    (silent_ms * 3 / 2).next_multiple_of(100)
}

fn silences(reports: &[Report]) -> impl Iterator<Item = u64> {
    reports
        .iter()
        .flat_map(|it| &it.events.lost_elections)
        .map(|it| it.silent_ms)
}

fn timeout_too_short(reports: &[Report], ttl_ms_min: Option<u64>) -> Option<Advice> {
    let current = reports.iter().map(|it| it.detection_min_ms).min()?;
    let brief: Vec<_> = silences(reports)
        .filter(|it| (current..=SILENCE_MS_MAX).contains(it))
        .collect();
    let better = timeout_for(covering(brief.clone())?);
    Some(Advice {
        code: "election_timeout_too_short",
        problem: format!(
            "the servers' election timeout of {} is too short",
            time(current)
        ),
        evidence: format!(
            "{} leaders lost their office after a pause or an outage of at most {}",
            brief.len(),
            time(*brief.iter().max()?)
        ),
        effect: format!(
            "with {}, {} of these elections would not have happened; a leader that hangs is replaced that much later, so keep TTLs above {}",
            time(better),
            brief.iter().filter(|it| **it < better).count(),
            time(better * 10)
        ),
        // With shorter TTLs, each pause of the leader would interrupt the groups instead.
        command: match ttl_ms_min.is_some_and(|it| it < better * 10) {
            true => format!(
                "{}; do that first, then ask again",
                super::nodes::set_ttl(better * 10)
            ),
            false => set_timeout(better, reports),
        },
    })
}

fn timeout_too_long(reports: &[Report]) -> Option<Advice> {
    let current = reports.iter().map(|it| it.detection_min_ms).max()?;
    let pauses = reports
        .iter()
        .flat_map(|it| &it.events.hours)
        .map(|it| it.pause_ms_max);
    let worst = pauses
        .chain(silences(reports).filter(|it| *it <= SILENCE_MS_MAX))
        .max()?;
    let (better, observed) = (
        timeout_for(2 * worst).max(DETECTION_MS),
        reports.iter().map(observed_s).min()?,
    );
    (observed >= OBSERVED_S_MIN && current > 5 * better).then(|| Advice {
        code: "election_timeout_too_long",
        problem: format!("the servers' election timeout of {} is needlessly long", time(current)),
        evidence: format!("no leader paused or was cut off for more than {} in {}", time(worst), time(observed * 1_000)),
        effect: format!("a leader that hangs is replaced up to {} sooner; slow links raise the timeout by themselves", time(current - better)),
        command: set_timeout(better, reports),
    })
}

fn slow_disk(report: &Report) -> Option<Advice> {
    let total = report
        .syncs
        .last()
        .map(|it| it.1)
        .filter(|it| *it >= SYNCS_MIN)?;
    let (percent, us) = SLOW_SYNCS.into_iter().find_map(|(percent_max, us)| {
        let faster = report.syncs.iter().find(|it| it.0 == us)?.1;
        Some((total.saturating_sub(faster) * 100 / total, us)).filter(|it| it.0 >= percent_max)
    })?;
    Some(Advice {
        code: "slow_disk",
        problem: format!("the disk of server {} is slow", report.server),
        evidence: format!("{percent} % of its last {total} syncs took more than {}", time(us / 1_000)),
        effect: "writes and failovers wait for a quorum's syncs; an SSD of its own takes about 1 ms. After a bulk load or a shortage of processor time, ask again with a later --since".into(),
        command: "quorate server --data-dir DIR ...   # stop it, and move its data to a faster disk first".into(),
    })
}

fn fragile_quorum(report: &Report) -> Option<Advice> {
    const ADD_SERVER: &str = "quorate member add NEW PEER_ADDRESS CLIENT_ADDRESS --region ZONE   # start it, then: quorate member replace OLD --with NEW";
    let regions = Vec::from_iter(report.vital_regions.iter().cloned());
    let [in_one_region, voters] = report.region_voters;
    // No placement helps against some sizes of quorums, so those come first.
    let (effect, command) = match report.has_flexible_quorums {
        _ if report.has_one_zone_with_state => (
            "a witness cannot lead, so it takes a full server in a second zone; ask again then",
            ADD_SERVER,
        ),
        true if 2 * in_one_region < voters => (
            "with majorities in place of the flexible quorums, the cluster outlasts the loss of any one zone; commits may need more servers",
            "quorate member shape majority",
        ),
        true => (
            "it takes majorities in place of the flexible quorums, and then voters in three zones; ask again after this command",
            "quorate member shape majority",
        ),
        false => (
            "with fewer than half of the voters in each of three or more zones, the cluster outlasts the loss of any one",
            ADD_SERVER,
        ),
    };
    (!regions.is_empty()).then(|| Advice {
        code: "zone_breaks_quorum",
        problem: "the loss of one zone stops the cluster".into(),
        evidence: format!(
            "without the servers of region {}, the others have no quorum",
            regions.join(" or ")
        ),
        effect: effect.into(),
        command: command.into(),
    })
}

pub(super) fn advise(reports: &[Report], ttl_ms_min: Option<u64>) -> impl Iterator<Item = Advice> {
    let timeout = timeout_too_short(reports, ttl_ms_min).or_else(|| timeout_too_long(reports));
    timeout
        .into_iter()
        .chain(reports.iter().filter_map(slow_disk))
        .chain(reports.iter().find_map(fragile_quorum))
}

#[cfg(test)]
mod tests {
    use quorate_server::history::Hour;

    use super::*;

    #[test]
    fn a_disk_is_slow_by_its_median_or_its_tail_but_not_by_a_few_syncs() {
        for (counts, is_slow) in [
            ([40, 100, 100], true),
            ([90, 90, 100], true),
            ([90, 99, 100], false),
            ([0, 0, 9], false),
        ] {
            let syncs = [10_000, 100_000, u64::MAX]
                .into_iter()
                .zip(counts)
                .collect();
            assert_eq!(
                slow_disk(&Report {
                    syncs,
                    ..Report::default()
                })
                .is_some(),
                is_slow,
                "{counts:?}"
            );
        }
    }

    #[test]
    fn a_timeout_is_too_long_only_after_an_hour_without_pauses() {
        for (observed_s, pause_ms_max, is_long) in
            [(3_600, 20, true), (600, 20, false), (3_600, 900, false)]
        {
            let mut report = Report {
                detection_min_ms: 4_000,
                ..Report::default()
            };
            report.events.hours.push_back(Hour {
                observed_s,
                pause_ms_max,
                ..Hour::default()
            });
            assert_eq!(timeout_too_long(&[report]).is_some(), is_long);
        }
    }
}
