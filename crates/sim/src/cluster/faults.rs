//! Faults that depose a cluster's leader. The main world carries them out.

use std::fmt::Debug;
use std::time::Duration;

use fastrand::Rng;

use super::{Cluster, SERVERS, Settings};
use crate::clock::Moment;
use crate::faults::Fault;
use crate::stores::Counts;

pub(super) struct Faults {
    /// The longest rest between two faults. `None`: the leader is left alone in this seed.
    rest_max_ms: Option<u64>,
    next_ms: u64,
    /// How late plans may be. Half of the seeds have none: the planners rest long after each.
    plan_takes_max: Option<Duration>,
    /// When the servers were last struck, without a working leader, or given a new one.
    pub(super) disturbed_ms: u64,
}

impl Faults {
    pub(super) fn draw(settings: &Settings, random: &mut Rng) -> Self {
        let rest_max_ms = [None, Some(4), Some(12), Some(30)][random.usize(..4)];
        let rest_max_ms = rest_max_ms.map(|ttls| ttls * settings.ttl_ms);
        let late_ttls = [None, None, Some(1), Some(3)][random.usize(..4)];
        Self {
            rest_max_ms,
            plan_takes_max: late_ttls.map(|ttls| Duration::from_millis(ttls * settings.ttl_ms)),
            next_ms: settings.faulty_ms.start + random.u64(..rest_max_ms.unwrap_or(1)),
            disturbed_ms: 0,
        }
    }
}

impl<C: Copy + Debug + Ord> Cluster<C> {
    /// Strikes or heals the servers, if it is time. Returns when to do so again.
    pub(super) fn inflict_faults(&mut self, counts: &mut Counts) -> Moment {
        let (now_ms, end_ms) = (self.now_ms(), self.settings.faulty_ms.end);
        if now_ms >= end_ms {
            if !self.servers.is_calm() {
                self.servers.heal_servers();
            }
            return Moment::NEVER;
        }
        if now_ms >= self.settings.faulty_ms.start {
            self.servers.setup.plan_takes_max = self.faults.plan_takes_max;
        }
        let Some(rest_max_ms) = self.faults.rest_max_ms else {
            return self.moment_of(end_ms);
        };
        if now_ms >= self.faults.next_ms {
            let ttl_ms = self.settings.ttl_ms;
            let lasts_ms = self.random.u64(ttl_ms / 4..3 * ttl_ms);
            if let Some(leader) = self.servers.leader() {
                let (what, fault) = self.draw_fault(leader, Duration::from_millis(lasts_ms));
                *counts.entry(what).or_default() += 1;
                self.strike(fault);
            }
            self.faults.next_ms = now_ms + lasts_ms + self.random.u64(..rest_max_ms);
        }
        self.moment_of(self.faults.next_ms.min(end_ms))
    }

    fn draw_fault(&mut self, server: usize, lasts: Duration) -> (&'static str, Fault) {
        let power = self.random.bool();
        match self.random.u8(..8) {
            0 | 1 => {
                let fault = Fault::Crash {
                    server,
                    power,
                    down: lasts,
                };
                ("leading servers crashed", fault)
            }
            2 => {
                let fault = Fault::CrashAtOutput {
                    server,
                    outputs: self.random.u32(..40),
                    power,
                };
                ("leading servers crashed", fault)
            }
            3 | 4 => (
                "leading servers paused",
                Fault::PauseServer { server, lasts },
            ),
            5 | 6 => {
                let fault = self.draw_partition(lasts, |from, to| from == server || to == server);
                ("leading servers cut off", fault)
            }
            _ => ("leading servers told to hand over", Fault::HandOver),
        }
    }

    fn draw_partition(&mut self, lasts: Duration, is_cut: impl Fn(usize, usize) -> bool) -> Fault {
        let links = (0..SERVERS).flat_map(|from| (0..SERVERS).map(move |to| (from, to)));
        Fault::Partition {
            kind: "partition",
            cuts: links
                .filter(|(from, to)| from != to && is_cut(*from, *to))
                .collect(),
            breaks: self.random.bool(),
            lasts,
        }
    }

    /// Cuts one server off from the others, whether it leads or not.
    pub(crate) fn cut_off(&mut self, server: usize, lasts: Duration) {
        let fault = self.draw_partition(lasts, |from, to| from == server || to == server);
        self.strike(fault);
    }

    /// Leaves the servers without a quorum until then.
    pub(crate) fn stop_until(&mut self, until_ms: u64) {
        let lasts = Duration::from_millis(until_ms.saturating_sub(self.now_ms()));
        let fault = match self.random.u8(..3) {
            0 => Fault::PowerLoss { down: lasts },
            _ => self.draw_partition(lasts, |_, _| true),
        };
        self.strike(fault);
    }

    fn strike(&mut self, fault: Fault) {
        self.trace(|| format!("SERVERS' FAULT {fault:?}"));
        self.faults.disturbed_ms = self.now_ms();
        let plan = &mut self.servers.setup.plan;
        plan.push((self.servers.now.since(Moment(0)), fault));
        let at = plan.len() - 1;
        self.servers.strike(at);
    }

    pub(super) fn note_disturbance(&mut self) {
        if !self.is_serving() {
            self.faults.disturbed_ms = self.now_ms();
        }
    }

    /// Whether a leader has applied an entry of its term, and reaches a follower.
    pub(crate) fn is_serving(&self) -> bool {
        let (servers, network) = (&self.servers.servers, &self.servers.network);
        let replica = |server: usize| {
            let running = servers[server].running.as_ref()?;
            servers[server].paused.is_none().then_some(&running.replica)
        };
        let Some((server, leader)) =
            (self.servers.leader()).and_then(|at| Some((at, replica(at)?)))
        else {
            return false;
        };
        let follows = |other: usize| {
            network.is_connected(server, other)
                && network.is_reachable(server, other)
                && replica(other).is_some_and(|follower| follower.term() == leader.term())
        };
        leader.state().applied().1 == leader.term() && (0..SERVERS).any(follows)
    }

    /// When the servers were last struck, without a working leader, or given a new one. They count
    /// TTLs anew from then.
    pub(crate) fn disturbed_ms(&self) -> u64 {
        self.faults.disturbed_ms
    }
}
