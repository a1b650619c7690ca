//! Keeps answers from filling a link that the peers share (docs/guides/overload.md#narrow-links).
//!
//! Each piece of an answer takes a seat of [`Class::Answers`]. It keeps the seat until a peer has
//! answered a later liveness question, which had to pass the same queue.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_replica::admission::{ANSWER_WINDOW_BYTES, Class, Cost, Flow};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::send_window::SendWindow;
use super::{Admission, ORIGIN, Origin, Seat, Share, lock};
use crate::peer::{Echo, Peers};

const UNLIMITED: u64 = 1 << 40;
const INTERVAL: Duration = Duration::from_millis(10);
/// A server that hears no peer for this long sends freely: it may be asked for the last backup.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// So many connections can share one window.
const PIECES_PER_WINDOW: u64 = 32;
const PIECE_BYTES_MIN: u64 = 4 << 10;

/// The seats of the pieces that may still be in the link's queue.
#[derive(Default)]
pub(super) struct InFlight {
    seats: Mutex<Vec<Seat>>,
    added: Notify,
}

impl InFlight {
    fn add(&self, seat: Seat) {
        lock(&self.seats).push(seat);
        self.added.notify_one();
    }

    fn oldest(&self) -> Option<Instant> {
        lock(&self.seats).first().map(|it| it.since)
    }

    fn bytes_until(&self, time: Instant) -> u64 {
        let seats = lock(&self.seats);
        let sent = seats.iter().filter(|it| it.since <= time);
        sent.map(|it| it.cost.units).sum()
    }

    fn release_until(&self, time: Instant) {
        lock(&self.seats).retain(|it| it.since > time);
    }
}

/// The answer's memory is counted elsewhere.
fn cost_of(bytes: usize) -> Cost {
    Cost {
        units: bytes as u64,
        bytes: 0,
    }
}

impl Admission {
    fn answers(&self) -> &Arc<Share> {
        &self.shares[Class::Answers as usize]
    }

    /// How much of an answer to send at once.
    pub(crate) fn piece_bytes(&self) -> usize {
        let bytes = PIECE_BYTES_MIN.max(self.answers().lock().capacity / PIECES_PER_WINDOW);
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }

    /// Admits a piece of an answer, unless it has to wait.
    pub(crate) fn try_admit_piece(&self, bytes: usize) -> bool {
        let seat = self.answers().try_seat(cost_of(bytes));
        seat.map(|it| self.in_flight.add(it)).is_some()
    }

    /// Waits until a piece may be sent. An answer cannot be refused, so it lines up again.
    pub(crate) async fn admit_piece(self: Arc<Self>, flow: Flow, bytes: usize) {
        let origin = Origin {
            address: flow.address,
            ..Origin::default()
        };
        loop {
            let admitted = self.admit(Class::Answers, &flow.user, cost_of(bytes));
            if let Ok(seat) = ORIGIN.scope(origin, admitted).await {
                return self.in_flight.add(seat);
            }
        }
    }

    fn set_send_window(&self, bytes: u64) {
        let mut queue = self.answers().lock();
        queue.capacity = bytes;
        self.answers().dispatch(&mut queue);
    }
}

/// Frees the seats of pieces that have left, and adjusts the window. It sleeps while none is sent.
pub(super) async fn follow_forever(admission: &Admission, peers: &Peers) {
    let (in_flight, mut window) = (&admission.in_flight, SendWindow::default());
    let (mut adjusted_at, mut unconfirmed_since) = (Instant::now(), None);
    loop {
        let Some(oldest) = in_flight.oldest() else {
            // The next flood must not begin without a limit.
            if timeout(SILENCE_MAX, in_flight.added.notified())
                .await
                .is_err()
            {
                admission
                    .set_send_window(window.bytes(Instant::now()).unwrap_or(ANSWER_WINDOW_BYTES));
                in_flight.added.notified().await;
            }
            continue;
        };
        let (now, echo) = (Instant::now(), peers.request_echo());
        let since = *unconfirmed_since.get_or_insert(oldest);
        if let Some(Echo { asked_at, delay }) = echo.filter(|it| it.asked_at >= since) {
            unconfirmed_since = None;
            // An earlier question cannot show the effect of the last adjustment.
            if asked_at >= adjusted_at {
                window.adjust(now, delay, in_flight.bytes_until(asked_at));
                adjusted_at = now;
            }
        }
        let is_heard = unconfirmed_since.is_none_or(|it| now < it + SILENCE_MAX);
        let (bytes, confirmed_at) = match window.bytes(now).zip(echo) {
            Some((bytes, echo)) if is_heard => (bytes, echo.asked_at),
            _ => (UNLIMITED, now),
        };
        admission.set_send_window(bytes);
        in_flight.release_until(confirmed_at);
        sleep(INTERVAL).await;
    }
}
