//! The cases: which fault hits which cluster, and the bounds.

use std::time::Duration;

use super::lab::{Cut, Net, pairs, region};
use super::options::Options;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Kills the leader (SIGKILL).
    Kill,
    /// Stops the leader (SIGSTOP).
    Pause,
    /// Asks the leader to end (SIGTERM).
    Terminate,
    /// Orders a transfer of leadership.
    Transfer,
    /// Cuts links stage by stage, and restores them later.
    Cut(Partition),
    /// Repeatedly cuts and restores the link between the leader and a follower.
    Flap,
    /// Servers connect through proxies that restart and close idle connections. No election may
    /// follow.
    Proxies,
    /// Other processes use all cores. No election may follow.
    Busy,
    /// Only the network's delay and loss. No election may follow.
    Nothing,
    /// The faults of [`SERIES`], one after another on the same cluster.
    Series,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Partition {
    /// Only the links of one follower remain: the leader is alive, but has lost its quorum.
    QuorumLoss,
    /// One follower first loses the leader and falls behind. Then only its links to the other
    /// followers remain, so that only it reaches a quorum.
    Constrained,
    /// A chain of servers with the leader at its end.
    Chained,
    /// Only the link between the leader and a follower, which must serve through the others.
    OneLink,
    /// Packets from the leader are lost.
    LeaderMute,
    /// Packets to the leader are lost.
    LeaderDeaf,
    /// The leader is isolated.
    LeaderAlone,
    /// A follower is isolated.
    FollowerAlone,
    /// Every server is isolated.
    All,
    /// The leader's region is isolated.
    Region,
}

/// The longest allowed pause of writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bound {
    Ms(u64),
    /// As [`Self::Ms`], but for every run instead of the median.
    EachMs(u64),
    /// A multiple of the election timeout in force.
    Detections(u32),
    /// What `quorate member plan` predicted just before for the loss of the leader's region, and at
    /// most this multiple of the election timeout.
    Predicted(u32),
    /// No pause is too long, but there must be no election.
    NoElection,
    /// No bound: there is no quorum for writes.
    Told,
}

#[derive(Debug)]
pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) fault: Fault,
    pub(crate) net: Net,
    pub(crate) bound: Bound,
    pub(crate) sizes: &'static [usize],
    pub(crate) runs: usize,
    pub(crate) in_smoke: bool,
    /// How long a cut lasts at least.
    pub(crate) hold: Duration,
}

/// After a heal every server must serve again within this time and some round trips: two for each
/// of two connections, and two for missed entries and a write.
pub(crate) const HEAL_MAX: Duration = Duration::from_millis(300);
pub(crate) const HEAL_ROUND_TRIPS: u32 = 6;

const WAN_50: Net = Net::Wan {
    rtt_ms: 50,
    loss_percent: 0,
};
const WAN_150: Net = Net::Wan {
    rtt_ms: 150,
    loss_percent: 0,
};
const WAN_150_LOSSY: Net = Net::Wan {
    rtt_ms: 150,
    loss_percent: 5,
};

const fn crash(name: &'static str, fault: Fault, bound_ms: u64) -> Case {
    Case {
        name,
        fault,
        net: Net::Lan,
        bound: Bound::Ms(bound_ms),
        sizes: &[3],
        runs: 20,
        in_smoke: true,
        hold: Duration::ZERO,
    }
}

const fn far(name: &'static str, fault: Fault, net: Net) -> Case {
    Case {
        name,
        fault,
        net,
        bound: Bound::Detections(4),
        sizes: &[3],
        runs: 5,
        in_smoke: false,
        hold: Duration::ZERO,
    }
}

const fn cut(name: &'static str, partition: Partition) -> Case {
    Case {
        name,
        fault: Fault::Cut(partition),
        net: Net::Lan,
        bound: Bound::Detections(4),
        sizes: &[3, 5],
        runs: 5,
        in_smoke: matches!(partition, Partition::Chained),
        hold: Duration::from_secs(3),
    }
}

const fn heal(name: &'static str, partition: Partition, bound: Bound) -> Case {
    Case {
        sizes: &[3],
        in_smoke: false,
        bound,
        // Long enough for TCP to retry only every few seconds.
        hold: Duration::from_secs(20),
        ..cut(name, partition)
    }
}

const fn one_of_series(name: &'static str, fault: Fault) -> Case {
    Case {
        name,
        fault,
        net: Net::Lan,
        bound: Bound::EachMs(400),
        sizes: &[3, 5],
        runs: 5,
        in_smoke: false,
        hold: Duration::from_secs(2),
    }
}

/// The faults of a series; each is a row of the table.
pub(crate) const SERIES: &[Case] = &[
    one_of_series("series: kill", Fault::Kill),
    one_of_series("series: pause", Fault::Pause),
    one_of_series("series: alone", Fault::Cut(Partition::LeaderAlone)),
    one_of_series("series: mute", Fault::Cut(Partition::LeaderMute)),
    one_of_series("series: deaf", Fault::Cut(Partition::LeaderDeaf)),
    one_of_series("series: flap", Fault::Flap),
];

const fn watched(name: &'static str, fault: Fault, net: Net) -> Case {
    Case {
        name,
        fault,
        net,
        bound: Bound::NoElection,
        sizes: &[3],
        runs: 1,
        in_smoke: false,
        hold: Duration::ZERO,
    }
}

/// All cases, in the order of the table.
pub(crate) const CASES: &[Case] = &[
    crash("kill", Fault::Kill, 50),
    crash("pause", Fault::Pause, 400),
    crash("terminate", Fault::Terminate, 10),
    crash("transfer", Fault::Transfer, 10),
    cut("quorum-loss", Partition::QuorumLoss),
    cut("constrained", Partition::Constrained),
    cut("chained", Partition::Chained),
    cut("one-link", Partition::OneLink),
    cut("leader-mute", Partition::LeaderMute),
    cut("leader-deaf", Partition::LeaderDeaf),
    Case {
        sizes: &[3],
        ..cut("flapping", Partition::Chained).with(Fault::Flap)
    },
    one_of_series("series", Fault::Series),
    heal("heal-leader", Partition::LeaderAlone, Bound::Detections(4)),
    heal(
        "heal-follower",
        Partition::FollowerAlone,
        Bound::Detections(4),
    ),
    heal("heal-all", Partition::All, Bound::Told),
    Case {
        net: Net::Regions { rtt_ms: 50 },
        sizes: &[3, 5],
        ..heal("regions", Partition::Region, Bound::Predicted(4))
    },
    far("kill-50ms", Fault::Kill, WAN_50),
    far("kill-150ms", Fault::Kill, WAN_150),
    far("pause-150ms", Fault::Pause, WAN_150),
    far("kill-lossy", Fault::Kill, WAN_150_LOSSY),
    watched("proxies", Fault::Proxies, Net::Lan),
    watched("busy", Fault::Busy, Net::Lan),
    watched("lossy", Fault::Nothing, WAN_150_LOSSY),
];

impl Case {
    const fn with(self, fault: Fault) -> Self {
        Self {
            fault,
            in_smoke: false,
            ..self
        }
    }

    /// Whether the case only watches for elections.
    pub(crate) fn is_watched(&self) -> bool {
        self.bound == Bound::NoElection
    }

    /// Whether each run needs new servers: after a pause, they use longer timeouts for minutes.
    pub(crate) fn is_fresh_each_time(&self) -> bool {
        self.fault == Fault::Pause
    }

    /// The cluster sizes to run the case with.
    pub(crate) fn sizes(&self, options: &Options) -> Vec<usize> {
        match options.servers {
            Some(size) => vec![size],
            None if options.smoke => vec![3],
            None => self.sizes.to_vec(),
        }
    }
}

impl Partition {
    /// The cuts of each stage, for a cluster with this leader.
    pub(crate) fn stages(self, leader: usize, size: usize) -> Vec<Vec<Cut>> {
        let mut line: Vec<usize> = (0..size).collect();
        line.rotate_left(leader);
        let place = |at: usize| (at + size - leader) % size;
        let follower = line[1];
        let cut = |is_lost: &dyn Fn(usize, usize) -> bool| -> Vec<Cut> {
            pairs(size)
                .filter(|(from, to)| is_lost(*from, *to))
                .collect()
        };
        let of = |one: usize| move |from: usize, to: usize| from == one || to == one;
        match self {
            Self::QuorumLoss => vec![cut(&|from, to| !of(follower)(from, to))],
            Self::Constrained => vec![
                cut(&|from, to| of(leader)(from, to) && of(follower)(from, to)),
                cut(&|from, to| of(leader)(from, to) || !of(follower)(from, to)),
            ],
            Self::OneLink => vec![cut(&|from, to| {
                of(leader)(from, to) && of(follower)(from, to)
            })],
            Self::Chained => vec![cut(&|from, to| place(from).abs_diff(place(to)) > 1)],
            Self::LeaderMute => vec![cut(&|from, _| from == leader)],
            Self::LeaderDeaf => vec![cut(&|_, to| to == leader)],
            Self::LeaderAlone => vec![cut(&of(leader))],
            Self::FollowerAlone => vec![cut(&of(follower))],
            Self::All => vec![cut(&|_, _| true)],
            Self::Region => vec![cut(&|from, to| {
                (region(from) == region(leader)) != (region(to) == region(leader))
            })],
        }
    }
}

pub(crate) fn named(name: &str) -> Result<&'static Case, String> {
    let found = CASES.iter().find(|case| case.name == name);
    found.ok_or_else(|| format!("no case `{name}`; `--list` shows all cases"))
}

pub(crate) fn list() {
    for case in CASES {
        let bound = match case.bound {
            Bound::Ms(ms) => format!("writes stop for at most {ms} ms"),
            Bound::EachMs(ms) => format!("writes stop for at most {ms} ms by each fault"),
            Bound::Detections(count) => {
                format!("writes stop for at most {count} election timeouts")
            }
            Bound::Predicted(count) => {
                format!(
                    "writes stop for at most what `member plan` predicted, and {count} election timeouts"
                )
            }
            Bound::NoElection => "no election".to_owned(),
            Bound::Told => "no bound: writes are impossible".to_owned(),
        };
        println!("{:<14} {:?} servers, {bound}", case.name, case.sizes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(partition: Partition, leader: usize, size: usize, expected: &[&[Cut]]) {
        assert_eq!(partition.stages(leader, size), expected);
    }

    #[test]
    fn a_chain_of_three_keeps_the_links_of_its_middle() {
        check(Partition::Chained, 1, 3, &[&[(0, 1), (1, 0)]]);
    }

    #[test]
    fn the_follower_that_falls_behind_is_the_only_one_with_a_quorum_later() {
        let stages = Partition::Constrained.stages(0, 5);
        assert_eq!(stages[0], [(0, 1), (1, 0)]);
        let left: Vec<Cut> = pairs(5).filter(|way| !stages[1].contains(way)).collect();
        assert_eq!(left, [(1, 2), (1, 3), (1, 4), (2, 1), (3, 1), (4, 1)]);
    }

    #[test]
    fn one_way_cuts_leave_the_other_way() {
        check(Partition::LeaderMute, 0, 3, &[&[(0, 1), (0, 2)]]);
        check(Partition::LeaderDeaf, 0, 3, &[&[(1, 0), (2, 0)]]);
    }

    #[test]
    fn names_of_cases_are_different() {
        let all = || CASES.iter().chain(SERIES);
        let names: std::collections::BTreeSet<_> = all().map(|case| case.name).collect();
        assert_eq!(names.len(), all().count());
    }
}
