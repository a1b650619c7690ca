//! Judges what the trial nodes have recorded. It asks neither an SDK nor a server.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context, bail, ensure};

/// Nanoseconds on the machine's `CLOCK_MONOTONIC`.
pub(super) type Nanos = u64;

/// One call of a node's work.
#[derive(Debug, Default)]
struct Run {
    node: String,
    token: u64,
    /// Just after its first true check.
    first_true: Option<Nanos>,
    /// Just before its last true check.
    last_true: Nanos,
    /// Until when its lease lasted at least, by its own reading.
    lease_end: Nanos,
    stopped: Option<Nanos>,
    /// When its job in flight began.
    job: Option<Nanos>,
    /// When its last job that ended under the lease began.
    worked: Option<Nanos>,
    /// When the jobs began that ended without it.
    lost: Vec<Nanos>,
}

impl Run {
    /// When it would have acted as the leader. A killed process would have until its lease ended.
    fn belief(&self) -> Option<Range<Nanos>> {
        let end = self.lease_end.min(self.stopped.unwrap_or(Nanos::MAX));
        Some(self.first_true?..end.max(self.last_true)).filter(|range| !range.is_empty())
    }
}

#[derive(Default)]
pub(super) struct Judge {
    runs: BTreeMap<String, Vec<Run>>,
    /// The runs that have not stopped, by process and group: their places in `runs`.
    open: BTreeMap<(u32, String), usize>,
    /// For each node: how many jobs ended under the lease, and how many without.
    pub(super) jobs: BTreeMap<String, (u64, u64)>,
}

impl Judge {
    /// Takes the next line of a process.
    pub(super) fn note(&mut self, node: &str, pid: u32, line: &str) -> anyhow::Result<()> {
        let unreadable = || format!("{node} printed `{line}`");
        let words: Vec<_> = line.split(' ').collect();
        let [event, group, numbers @ ..] = &words[..] else {
            bail!(unreadable());
        };
        let numbers: Option<Vec<u64>> = numbers.iter().map(|word| word.parse().ok()).collect();
        let numbers = numbers.and_then(|numbers| numbers.try_into().ok());
        let [token, before, after, left]: [u64; 4] = numbers.with_context(unreadable)?;
        let runs = self.runs.entry((*group).to_owned()).or_default();
        let key = (pid, (*group).to_owned());
        let at = *self.open.entry(key.clone()).or_insert_with(|| {
            let node = node.to_owned();
            runs.push(Run {
                node,
                token,
                ..Run::default()
            });
            runs.len() - 1
        });
        let run = &mut runs[at];
        ensure!(
            run.token == token,
            "{node} has two runs at once: `{line}` in {run:?}"
        );
        if left > 0 {
            run.first_true.get_or_insert(after);
            (run.last_true, run.lease_end) = (before, run.lease_end.max(before + left));
        }
        let (done, lost) = self.jobs.entry(node.to_owned()).or_default();
        match (*event, run.job.take()) {
            ("begin", None) => run.job = Some(before),
            ("end", Some(began)) if left > 0 => (run.worked, *done) = (Some(began), *done + 1),
            ("end", Some(began)) => {
                run.lost.push(began);
                *lost += 1;
            }
            ("stop", unfinished) => {
                run.lost.extend(unfinished);
                run.stopped = Some(before);
                self.open.remove(&key);
            }
            _ => bail!("{node} has two runs at once: `{line}` in {run:?}"),
        }
        Ok(())
    }

    /// The node with the highest token among those that have done a whole job since a time.
    pub(super) fn worker(&self, group: &str, since: Nanos) -> Option<&str> {
        let runs = self.runs.get(group)?.iter();
        let working = runs.filter(|run| run.worked >= Some(since));
        Some(&working.max_by_key(|run| run.token)?.node)
    }

    /// Checks that a node that was cut off has stopped its jobs before its lease ended.
    pub(super) fn check_stopped_in_time(&self, node: &str, since: Nanos) -> anyhow::Result<()> {
        for run in self.runs.values().flatten().filter(|run| run.node == node) {
            let is_late = run.lost.iter().any(|began| *began >= since);
            ensure!(!is_late, "a job has outlived its lease: {run:?}");
        }
        Ok(())
    }

    /// Checks that a node has finished, under its lease, all jobs that it began since a time.
    /// Returns how many calls of its work have ended since then.
    pub(super) fn check_drained(&self, node: &str, since: Nanos) -> anyhow::Result<usize> {
        let mut count = 0;
        for (group, runs) in &self.runs {
            for run in runs.iter().filter(|run| run.node == node) {
                let is_lost = run.lost.iter().chain(&run.job).any(|began| *began >= since);
                ensure!(!is_lost, "a drain has lost work in {group}: {run:?}");
                count += usize::from(run.stopped >= Some(since));
            }
        }
        ensure!(count > 0, "{node} was drained, but no run of it has ended");
        Ok(count)
    }

    /// Checks that no two runs of a group led at once, and that tokens rose. Returns how many
    /// tenures there were.
    pub(super) fn check_leaders(&self) -> anyhow::Result<usize> {
        let mut tenures = 0;
        for (group, runs) in &self.runs {
            let mut beliefs: Vec<_> = runs
                .iter()
                .filter_map(|it| Some((it.belief()?, it)))
                .collect();
            beliefs.sort_by_key(|(belief, _)| belief.start);
            tenures += beliefs.chunk_by(|a, b| a.1.token == b.1.token).count();
            for [(earlier, first), (later, second)] in beliefs.array_windows() {
                ensure!(
                    earlier.end <= later.start,
                    "two nodes led {group} at once: {first:?} and {second:?}"
                );
                ensure!(
                    first.token < second.token
                        || (first.token, &first.node) == (second.token, &second.node),
                    "the token of {group} did not rise: {first:?}, then {second:?}"
                );
            }
        }
        Ok(tenures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judge(a: &[&str], b: &[&str]) -> Judge {
        let mut judge = Judge::default();
        a.iter().for_each(|line| judge.note("a", 1, line).unwrap());
        b.iter().for_each(|line| judge.note("b", 2, line).unwrap());
        judge
    }

    #[test]
    fn killed_node_leads_until_its_lease_ends_and_a_stopped_one_until_it_stops() {
        let killed = ["begin g 7 10 11 90"];
        let then = |a: &[&str], line| judge(a, &[line]).check_leaders();
        assert_eq!(then(&killed, "begin g 8 99 100 90").unwrap(), 2);
        assert!(then(&killed, "begin g 8 98 99 90").is_err());
        let stopped = [
            "begin g 7 10 11 90",
            "end g 7 20 21 80",
            "stop g 7 22 23 78",
        ];
        assert!(then(&stopped, "begin g 8 30 31 90").is_ok());
        assert!(then(&stopped, "begin g 8 15 16 90").is_err());
    }

    #[test]
    fn true_check_after_the_successor_began_is_found() {
        let frozen = ["begin g 7 10 11 20", "end g 7 200 201 5"];
        assert!(
            judge(&frozen, &["begin g 8 100 101 20"])
                .check_leaders()
                .is_err()
        );
    }

    #[test]
    fn only_the_same_node_may_lead_again_under_a_token() {
        let first = ["begin g 7 10 11 5", "end g 7 20 21 0", "stop g 7 22 23 0"];
        let again = [&first[..], &["begin g 7 30 31 90"]].concat();
        assert_eq!(judge(&again, &[]).check_leaders().unwrap(), 1);
        assert!(
            judge(&first, &["begin g 7 30 31 90"])
                .check_leaders()
                .is_err()
        );
        assert!(
            judge(&first, &["begin g 6 30 31 90"])
                .check_leaders()
                .is_err()
        );
    }

    #[test]
    fn job_must_not_outlive_a_lease_that_runs_out() {
        let is_in_time =
            |end| judge(&["begin g 7 10 11 9", end], &[]).check_stopped_in_time("a", 5);
        assert!(is_in_time("end g 7 15 16 4").is_ok());
        assert!(is_in_time("end g 7 20 21 0").is_err());
    }

    #[test]
    fn drain_must_let_each_job_end_under_the_lease() {
        let drained = |lines: &[&str]| judge(lines, &[]).check_drained("a", 5).is_ok();
        assert!(drained(&[
            "begin g 7 10 11 90",
            "end g 7 20 21 80",
            "stop g 7 22 23 78"
        ]));
        assert!(!drained(&[
            "begin g 7 10 11 90",
            "end g 7 20 21 0",
            "stop g 7 22 23 0"
        ]));
        assert!(!drained(&["begin g 7 10 11 90", "stop g 7 22 23 78"]));
        assert!(!drained(&["begin g 7 10 11 90"]));
    }
}
