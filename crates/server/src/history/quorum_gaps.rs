//! Measures outages of the servers themselves (docs/internals/outages.md#outages-of-the-servers).
//!
//! Each server has a quorum confirm a read every second, and so knows its own gaps. The leader
//! announces a gap, any server that had a quorum later corrects it, and the shortest one counts.

use std::sync::Arc;
use std::time::Duration;

use quorate_coord::{AuditCommand, Command, Group, State};
use quorate_types::{Cause, ClusterTime, LogIndex, Outage, OutageCause, OutageId, WallTime};
use tokio::time::sleep;

use super::diagnosis::expired_within_ms;
use super::outages::{Knowledge, Measured};
use super::{History, lock, outages};
use crate::context::CallContext;
use crate::{clock, tasks};

/// On average, a quorum is lost half an interval after its last confirmation.
const HALF_INTERVAL_MS: u64 = 500;
/// Shorter gaps are ignored: an ordinary election can cause one.
const GAP_MS_MIN: u64 = 1_500;
/// How long other servers get to catch up before an announcement, and then to correct it.
const CATCH_UP_TIME: Duration = Duration::from_millis(500);
const CORRECTION_TIME: Duration = Duration::from_millis(1_500);
/// How often a server checks whether it leads, and so has to announce its gap.
const ANNOUNCEMENT_TRIES: usize = 6;
/// Announcements within this time are about the same gap.
const EXCHANGE_MS: u64 = 2_000;
/// The record does not wait for the expiry of a longer session.
const AWAITED_TTL_MS_MAX: u64 = 30_000;
/// A correction must be shorter by this much, which ends the exchange.
const CORRECTION_MS_MIN: u64 = 1_000;
/// For so long after a gap, nodes reconnect and give up the tenures that it has interrupted.
const AFTERMATH_MS: u64 = 5_000;
/// Nodes try to reconnect at least twice a second.
const RECONNECT_MS: u64 = 250;

/// This server's contact with a quorum. Times are Unix milliseconds.
#[derive(Default)]
pub(super) struct Gaps {
    /// Outlasts a restart as the modification time of the history's file.
    pub(super) confirmed_ms: Option<u64>,
    /// The last gap's end and length.
    last: Option<(u64, u64)>,
    exchange: Option<Exchange>,
    /// How many gaps are not yet known to be outages, or this server's absence.
    unsettled: usize,
    /// The beginning and the end of the last gap that was an outage.
    pub(super) last_outage: Option<[u64; 2]>,
    /// When the last leading server that was lost fell silent.
    pub(super) leader_lost_ms: Option<u64>,
}

/// An announcement with its corrections.
#[derive(Clone, Copy)]
struct Exchange {
    index: LogIndex,
    at_ms: u64,
    shortest_ms: u64,
}

impl Gaps {
    pub(super) fn since(confirmed_ms: Option<u64>) -> Self {
        Self {
            confirmed_ms,
            ..Self::default()
        }
    }

    /// Returns the length of the gap that this confirmation ends, if any.
    fn confirm(&mut self, now_ms: u64) -> Option<u64> {
        let before_ms = self.confirmed_ms.replace(now_ms)?;
        let gap_ms = now_ms.saturating_sub(before_ms + HALF_INTERVAL_MS);
        (gap_ms >= GAP_MS_MIN).then(|| {
            self.last = Some((now_ms, gap_ms));
            self.unsettled += 1;
            gap_ms
        })
    }

    /// Whether a gap goes on, or has ended within this time.
    pub(super) fn is_recent(&self, within_ms: u64, now_ms: u64) -> bool {
        (self.confirmed_ms).is_some_and(|at_ms| at_ms + HALF_INTERVAL_MS + GAP_MS_MIN <= now_ms)
            || (self.last).is_some_and(|(end_ms, _)| end_ms + within_ms >= now_ms)
    }

    /// Whether `last_outage` is up to date.
    pub(super) fn is_settled(&self) -> bool {
        self.unsettled == 0
    }

    /// The length of the gap that has ended around this time.
    pub(super) fn ended_near(&self, at_ms: u64) -> Option<u64> {
        let (end_ms, gap_ms) = self.last?;
        (end_ms.abs_diff(at_ms) <= AFTERMATH_MS).then_some(gap_ms)
    }

    /// Takes note of an announcement, and returns this server's correction of it.
    fn correct(&mut self, index: LogIndex, announced_ms: u64, now_ms: u64) -> Option<u64> {
        self.exchange
            .take_if(|last| last.at_ms + EXCHANGE_MS < now_ms);
        let exchange = self.exchange.get_or_insert(Exchange {
            index,
            at_ms: now_ms,
            shortest_ms: announced_ms,
        });
        exchange.shortest_ms = exchange.shortest_ms.min(announced_ms);
        let ongoing_ms = now_ms.saturating_sub(self.confirmed_ms? + HALF_INTERVAL_MS);
        let own_ms = self.ended_near(now_ms).unwrap_or(0).max(ongoing_ms);
        (own_ms + CORRECTION_MS_MIN <= announced_ms).then_some(own_ms)
    }
}

async fn announce(history: &History, after_ms: u64) -> bool {
    let command = Command::Audit(AuditCommand::QuorumRegained { after_ms });
    history
        .replica
        .propose_own(&CallContext::NONE, command)
        .await
}

/// This server has given up on its leader, usually after an election timeout.
pub(crate) fn on_leader_lost(history: &History) {
    let silent_ms = history.timing.detection_min.as_millis() as u64;
    lock(&history.gaps).leader_lost_ms = Some(clock::wall().0.saturating_sub(silent_ms));
}

/// A quorum has confirmed a read, and this server has applied all entries before it.
pub(crate) fn on_quorum_confirmed(history: &Arc<History>) {
    let now_ms = clock::wall().0;
    let gap_ms = lock(&history.gaps).confirm(now_ms);
    history.stamp_file();
    if let Some(length_ms) = gap_ms {
        let state = &history.replica.version().state;
        let gap = Gap {
            id: OutageId {
                index: state.applied().0,
                session: None,
            },
            end_ms: now_ms,
            length_ms,
            ended_at: state.cluster_time(),
        };
        tasks::spawn(settle(Arc::clone(history), gap));
    }
}

pub(super) fn on_announcement(history: &Arc<History>, index: LogIndex, announced_ms: u64) {
    let correction = lock(&history.gaps).correct(index, announced_ms, clock::wall().0);
    if let Some(own_ms) = correction {
        let history = Arc::clone(history);
        tasks::spawn(async move {
            announce(&history, own_ms).await;
        });
    }
}

/// A time without a quorum.
#[derive(Clone, Copy)]
struct Gap {
    id: OutageId,
    end_ms: u64,
    length_ms: u64,
    ended_at: ClusterTime,
}

/// Waits until a leader has announced this gap, and says how much this server knows of it. `None`
/// if none does, so that only this server was away.
async fn await_announcement(history: &History, gap: &Gap) -> Option<Knowledge> {
    for _ in 0..ANNOUNCEMENT_TRIES {
        sleep(CATCH_UP_TIME).await;
        if gap.exchange(history).is_some() {
            return Some(Knowledge::Follower);
        }
        if outages::leads(history) && announce(history, gap.length_ms).await {
            return Some(Knowledge::FirstHand);
        }
    }
    None
}

/// Shortens a gap to what all servers agree on. `None` if that is no outage.
async fn agree_on(history: &History, gap: &mut Gap) -> Option<Knowledge> {
    let knowledge = await_announcement(history, gap).await?;
    sleep(CORRECTION_TIME).await;
    if let Some(exchange) = gap.exchange(history) {
        (gap.id.index, gap.length_ms) = (exchange.index, gap.length_ms.min(exchange.shortest_ms));
    }
    if gap.length_ms < GAP_MS_MIN {
        return None;
    }
    lock(&history.gaps).last_outage = Some([gap.end_ms - gap.length_ms, gap.end_ms]);
    Some(knowledge)
}

/// Every server with a gap measures it, in case the leader does not last.
async fn settle(history: Arc<History>, mut gap: Gap) {
    let knowledge = agree_on(&history, &mut gap).await;
    lock(&history.gaps).unsettled -= 1;
    let Some(knowledge) = knowledge else {
        return;
    };
    // A node that does not come back expires, and has an outage of its own.
    let expired_ms = gap.end_ms + expiry_wait_ms(&history.replica.version().state);
    sleep(Duration::from_millis(
        expired_ms.saturating_sub(clock::wall().0),
    ))
    .await;
    // It looks at every group.
    tasks::spawn_blocking(move || {
        if !outages::is_recorded(&history.replica.version().state, gap.id) {
            let measured = Measured::Outage(gap.outage(&history).into());
            history.enqueue(gap.id, measured, knowledge);
        }
    });
}

/// How long after the servers' return the sessions of lost leaders have expired.
fn expiry_wait_ms(state: &State) -> u64 {
    let leaders = state
        .sessions()
        .nodes()
        .filter(|node| node.load.tenures > 0);
    let ttls = leaders.filter_map(|node| Some(state.session(node.session?)?.ttl_ms));
    let longest_ms = ttls.filter(|ttl_ms| *ttl_ms <= AWAITED_TTL_MS_MAX).max();
    longest_ms.map_or(0, expired_within_ms)
}

/// A tenure that was led before a gap, and lapsed in it.
struct Lapse {
    token: quorate_types::FencingToken,
    ending: Option<Cause>,
    leaderless_ms: u64,
}

impl Gap {
    fn exchange(&self, history: &History) -> Option<Exchange> {
        let last = lock(&history.gaps).exchange;
        last.filter(|exchange| exchange.at_ms + HALF_INTERVAL_MS >= self.end_ms)
    }

    fn outage(&self, history: &History) -> Outage {
        let version = history.replica.version();
        let mut outage = Outage {
            id: self.id,
            is_over: true,
            cause: OutageCause::ServersDown,
            detail: String::new(),
            node: None,
            ending: None,
            began_ms: WallTime(self.end_ms.saturating_sub(self.length_ms)),
            servers_down_ms: self.length_ms,
            groups: 0,
            groups_unled: 0,
            leaderless_ms: 0,
            leaderless_ms_max: 0,
            tenures: Vec::new(),
            trace: outages::made_up_trace(history, self.id.index),
        };
        let now_ms = clock::wall().0;
        let after_ms = |at| (history.unix_ms(&version, at, now_ms)).saturating_sub(self.end_ms);
        for group in version.state.groups().iter() {
            let Some(lapse) = self.lapse_of(&version.state, group, after_ms) else {
                continue;
            };
            outage.groups += 1;
            outage.groups_unled += u64::from(!group.phase.is_believed());
            outage.leaderless_ms += lapse.leaderless_ms;
            outage.leaderless_ms_max = outage.leaderless_ms_max.max(lapse.leaderless_ms);
            outage.ending = outage.ending.or(lapse.ending);
            if outage.tenures.len() < Outage::TENURES_MAX {
                outage.tenures.push((group.key.name.clone(), lapse.token));
            }
        }
        outage
    }

    /// `after_ms` says how long after the gap a moment was.
    fn lapse_of(
        &self,
        state: &State,
        group: &Group,
        after_ms: impl Fn(ClusterTime) -> u64,
    ) -> Option<Lapse> {
        // A managed database goes on without the servers.
        if state.shards().is_database(group) {
            return None;
        }
        let was_led = |at: Option<ClusterTime>| at.is_some_and(|at| at <= self.ended_at);
        let current = group.tenure.as_deref();
        let past = group.history.iter().find(|past| {
            was_led(past.activated_at)
                && past.ended_at > self.ended_at
                && after_ms(past.ended_at) <= AFTERMATH_MS
        });
        // A lease lasts for 5/6 of the TTL on average. `contend` stops a quarter earlier, and then
        // releases its tenure.
        let (holder, token, served_percent, resumed_ms) = match past {
            Some(past) => {
                let led_at = current.and_then(|tenure| tenure.activated_at);
                let unled_ms = || clock::wall().0.saturating_sub(self.end_ms);
                (
                    past.holder,
                    past.token,
                    58,
                    led_at.map_or_else(unled_ms, &after_ms),
                )
            }
            None => {
                let tenure = current.filter(|tenure| was_led(tenure.activated_at))?;
                (tenure.holder, tenure.token, 82, RECONNECT_MS)
            }
        };
        let session = state.session(holder?)?;
        let served_ms = session.ttl_ms * served_percent / 100;
        Some(Lapse {
            token,
            ending: past.map(|past| past.cause),
            leaderless_ms: (self.length_ms + resumed_ms).checked_sub(served_ms)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_was_away_alone_is_corrected_by_the_others() {
        let (mut away, mut other) = (Gaps::since(Some(0)), Gaps::since(Some(3_590_000)));
        assert_eq!(away.confirm(3_600_000), Some(3_599_500));
        assert_eq!(
            other.correct(LogIndex(1), 3_599_500, 3_600_000),
            Some(9_500)
        );
        assert_eq!(other.confirm(3_600_100), Some(9_600));
        assert_eq!(
            other.correct(LogIndex(1), 3_599_500, 3_600_500),
            Some(9_600)
        );
        assert_eq!(away.correct(LogIndex(1), 9_600, 3_600_600), None);
        assert_eq!(
            other.correct(LogIndex(1), 9_600, 3_600_600),
            None,
            "the exchange ends"
        );
        assert_eq!(away.exchange.unwrap().shortest_ms, 9_600);
    }

    #[test]
    fn a_first_start_and_an_election_are_no_gaps() {
        let mut gaps = Gaps::default();
        assert_eq!(
            gaps.correct(LogIndex(1), 60_000, 50_000),
            None,
            "it knows nothing"
        );
        assert_eq!(gaps.confirm(50_000), None);
        assert_eq!(gaps.confirm(51_400), None);
        assert_eq!(gaps.correct(LogIndex(1), 60_000, 51_500), Some(0));
    }
}
