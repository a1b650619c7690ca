//! State shared by the lanes to one peer: whether it can be reached, and when its connections must
//! be renewed.
//!
//! Only the vital lane searches for a peer that does not answer; the others dial once it is
//! connected. So a lost peer costs a few packets a second, and when it returns, all lanes find it
//! at once.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_replica::Input;
use quorate_types::ReplicaId;
use tokio::sync::{Notify, watch};

use super::trouble::Trouble;
use crate::inbox::Inbox;
use crate::recent::Recent;

/// Timeout of the clone check. If the peer's address stays silent, the new process is accepted.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(2);

const PROBE_TIMEOUT: Duration = Duration::from_millis(600);

pub(crate) struct Path {
    peer: ReplicaId,
    inbox: Arc<Inbox>,
    state: watch::Sender<State>,
    challenge: Notify,
    /// Since when a probe waits for the peer's answer.
    probe: watch::Sender<Option<tokio::time::Instant>>,
    /// Round trips measured on the vital lane.
    pub(super) round_trips: Recent,
    /// From the peer's last answer.
    pub(crate) trouble: Trouble,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct State {
    /// Whether the vital lane is connected.
    is_up: bool,
    /// When it was first tried, or last lost.
    lost_at: Option<Instant>,
    /// Since when a probe's answer is overdue. TCP keeps a dead connection open for minutes.
    doubted_at: Option<Instant>,
    /// How often the vital lane has connected. Connections from before may be dead without knowing
    /// it.
    renewals: u64,
    /// The incarnation of the process that the vital lane is connected to.
    process: u64,
    /// How often that process was found again at the peer's address.
    confirmations: u64,
    /// How often the peer has connected here. After that it can probably be reached, too.
    visits: u64,
    /// Open vital connections from the peer.
    incoming: usize,
    /// Whether the peer refused the last attempt.
    is_refused: bool,
    /// Whether the replica was told that the peer's process seems to have ended.
    is_gone: bool,
}

impl Path {
    pub(super) fn new(peer: ReplicaId, inbox: Arc<Inbox>) -> Self {
        Self {
            peer,
            inbox,
            state: watch::Sender::new(State {
                lost_at: Some(Instant::now()),
                ..State::default()
            }),
            challenge: Notify::new(),
            probe: watch::Sender::new(None),
            round_trips: Recent::default(),
            trouble: Trouble::default(),
        }
    }

    /// For how long the vital lane has had no connection that gets through.
    pub(crate) fn down_for(&self) -> Duration {
        let state = self.state.borrow();
        let since = if state.is_up {
            state.doubted_at
        } else {
            state.lost_at
        };
        since.map_or(Duration::ZERO, |it| it.elapsed())
    }

    /// Records whether the peer's answer to a liveness probe on the vital lane is overdue.
    pub(super) fn set_doubt(&self, is_doubted: bool) {
        self.state.send_if_modified(|state| {
            state.doubted_at = is_doubted.then(|| state.doubted_at.unwrap_or_else(Instant::now));
            false
        });
    }

    /// Whether the peer answers. A frozen one keeps its connection, so this asks it.
    pub(crate) async fn answers(&self) -> bool {
        if !self.state.borrow().is_up {
            return false;
        }
        let (mut since, mut probe) = (tokio::time::Instant::now(), self.probe.subscribe());
        self.probe
            .send_modify(|it| since = *it.get_or_insert(since));
        tokio::time::timeout_at(
            since + PROBE_TIMEOUT,
            probe.wait_for(|it| *it != Some(since)),
        )
        .await
        .is_ok()
    }

    /// Waits until [`answers`](Self::answers) needs a question to be sent.
    pub(super) async fn probed(&self) {
        drop(self.probe.subscribe().wait_for(Option::is_some).await);
    }

    pub(super) fn note_answer(&self) {
        self.probe.send_if_modified(|it| it.take().is_some());
    }

    /// The vital lane has a new connection.
    pub(super) fn renew(&self, process: u64) {
        self.state.send_modify(|state| {
            (state.is_up, state.process) = (true, process);
            (state.renewals, state.doubted_at) = (state.renewals + 1, None);
            (state.is_refused, state.is_gone) = (false, false);
        });
    }

    /// Whether a process that claims to be the peer is a copy of it: another one still answers at
    /// the peer's address.
    pub(super) async fn is_clone(&self, claimant: u64) -> bool {
        let is_taken = |it: &State| it.is_up && it.process != claimant;
        let mut state = self.state.subscribe();
        let before = *state.borrow_and_update();
        if !is_taken(&before) {
            return false;
        }
        self.challenge.notify_one();
        let verdict =
            state.wait_for(|it| !is_taken(it) || it.confirmations != before.confirmations);
        let verdict = tokio::time::timeout(VERIFY_TIMEOUT, verdict).await;
        matches!(verdict, Ok(Ok(state)) if is_taken(&state))
    }

    /// Waits until another process claims to be the peer.
    pub(super) async fn challenged(&self) {
        self.challenge.notified().await;
    }

    /// The process that the vital lane is connected to has answered a new connection.
    pub(super) fn confirm(&self) {
        self.state.send_modify(|state| state.confirmations += 1);
    }

    /// The vital lane lost its connection.
    pub(super) fn lose(&self) {
        self.state.send_modify(|state| {
            if std::mem::take(&mut state.is_up) {
                state.lost_at = state.doubted_at.or(Some(Instant::now()));
            }
        });
    }

    /// The peer refused a connection.
    pub(super) fn refuse(&self) {
        self.state.send_modify(|state| state.is_refused = true);
        self.look_whether_gone();
    }

    /// The peer has connected here. Drop the result when that connection ends.
    pub(super) fn visit(self: &Arc<Self>) -> Visit {
        self.state.send_modify(|state| {
            state.visits += 1;
            state.incoming += 1;
            state.is_gone = false;
        });
        Visit(Arc::clone(self))
    }

    /// Tells the replica once if the peer's process seems to have ended: the connections in both
    /// directions are closed, and it refuses new ones. One of these alone means little, since a
    /// proxy may restart or drop an idle connection.
    fn look_whether_gone(&self) {
        let mut is_news = false;
        self.state.send_if_modified(|state| {
            // A peer that was never connected has not ended.
            let was_here = state.renewals > 0 && state.visits > 0;
            is_news = was_here && state.incoming == 0 && state.is_refused && !state.is_gone;
            state.is_gone |= is_news;
            is_news
        });
        if is_news {
            tracing::warn!(
                peer = self.peer.0,
                "a peer closed its connections and refuses new ones: its process seems to have ended"
            );
            self.inbox.push(Input::PeerGone { peer: self.peer });
        }
    }

    /// Waits until the peer's process seems to have ended.
    pub(crate) async fn gone(&self) {
        let mut state = self.state.subscribe();
        let gone = state.wait_for(|state| state.is_gone).await;
        drop(gone.expect("self holds the sender"));
    }

    /// Waits for the peer's next connection to this server.
    pub(super) async fn visited(&self) {
        let mut state = self.state.subscribe();
        let visits = state.borrow_and_update().visits;
        let visited = state.wait_for(|state| state.visits != visits);
        visited.await.expect("self holds the sender");
    }

    /// Waits until the vital lane is connected, and returns the number of its connection.
    pub(super) async fn up(&self) -> u64 {
        let mut state = self.state.subscribe();
        let up = state.wait_for(|state| state.is_up).await;
        up.expect("self holds the sender").renewals
    }

    /// Waits until the vital lane has another connection than that.
    pub(super) async fn renewed_since(&self, renewals: u64) {
        let mut state = self.state.subscribe();
        let renewed = state.wait_for(|state| state.renewals != renewals);
        renewed.await.expect("self holds the sender");
    }
}

/// An open vital connection from the peer.
pub(super) struct Visit(Arc<Path>);

impl Drop for Visit {
    fn drop(&mut self) {
        self.0.state.send_modify(|state| state.incoming -= 1);
        self.0.look_whether_gone();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hints(inbox: &Inbox) -> usize {
        let round = inbox.take(0);
        let is_hint = |input: &Input| matches!(input, Input::PeerGone { .. });
        let vital = round.vital.iter();
        vital.filter(|waiting| is_hint(&waiting.input)).count()
    }

    #[test]
    fn a_connection_without_answers_counts_as_down() {
        let path = Path::new(ReplicaId(2), Arc::new(Inbox::new()));
        path.renew(1);
        path.set_doubt(true);
        assert!(path.down_for() > Duration::ZERO);
        path.set_doubt(false);
        assert_eq!(path.down_for(), Duration::ZERO);
    }

    #[test]
    fn only_both_ways_closed_and_a_refusal_are_a_hint_and_it_is_given_once() {
        let inbox = Arc::new(Inbox::new());
        let path = Arc::new(Path::new(ReplicaId(2), Arc::clone(&inbox)));
        path.renew(1);
        let visit = path.visit();
        path.lose();
        path.refuse();
        assert_eq!(hints(&inbox), 0, "it still speaks to this server");
        drop(visit);
        path.refuse();
        assert_eq!(hints(&inbox), 1);
        path.renew(1);
        drop(path.visit());
        assert_eq!(hints(&inbox), 0, "it can be reached");
        path.lose();
        path.refuse();
        assert_eq!(hints(&inbox), 1);
    }
}
