//! A fair queue in front of a limited capacity. It has no clock and no async.
//!
//! Users take turns, and a user's connections take its turns.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use quorate_types::Principal;

use super::turns::{Head, Turns};

/// A small request that has to run alone is charged only this much, or any flood would starve it.
const CHARGE_MAX: u64 = 64 << 10;

/// Who sends requests. Users get equal shares, and a user's connections share theirs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Flow {
    /// The user.
    pub user: Principal,
    /// Which of the user's queues the request waits in.
    pub source: Source,
}

/// Where a user's request comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The server itself.
    #[default]
    Server,
    /// A host's releases of locks, which pass the other requests of their connections.
    Releases(IpAddr),
    /// A client's connection.
    Connection(SocketAddr),
}

/// A place in the queue: the order of arrival.
pub type Ticket = u64;

/// What one request takes.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// Of the capacity, while it runs.
    pub units: u64,
    /// Of memory, while it waits.
    pub bytes: u64,
}

#[derive(Debug)]
struct Waiter<T> {
    flow: Flow,
    cost: Cost,
    waker: T,
}

#[derive(Debug, Default)]
struct Backlog {
    requests: BTreeSet<Head>,
    bytes: u64,
}

/// One user's waiters, by connection.
#[derive(Debug, Default)]
struct User {
    backlogs: BTreeMap<Source, Backlog>,
    turns: Turns<Source>,
    /// Each backlog's bytes, and its newest request.
    by_size: BTreeSet<(u64, Ticket)>,
    bytes: u64,
}

impl User {
    fn edit(&mut self, source: Source, was_served: bool, edit: impl FnOnce(&mut Backlog)) {
        let size_of = |it: &Backlog| Some((it.bytes, it.requests.last()?.ticket));
        let backlog = self.backlogs.entry(source).or_default();
        if let Some(size) = size_of(backlog) {
            self.by_size.remove(&size);
        }
        self.bytes -= backlog.bytes;
        edit(backlog);
        self.bytes += backlog.bytes;
        self.by_size.extend(size_of(backlog));
        self.turns
            .set(source, backlog.requests.first().copied(), was_served);
        if backlog.requests.is_empty() {
            self.backlogs.remove(&source);
        }
    }
}

fn head_of(ticket: Ticket, cost: Cost) -> Head {
    let charge = cost.units.min(cost.bytes.max(CHARGE_MAX));
    Head { ticket, charge }
}

/// The waiters of one class, each with a `T` that wakes it.
///
/// # Invariants
/// - `users` has exactly the flows with waiters, and `waiting_bytes` is their sum.
/// - After [`pop`](Self::pop) has returned `None`, the first waiter does not fit.
#[derive(Debug)]
pub struct FairQueue<T> {
    /// The units that may be in use at once.
    pub capacity: u64,
    used: u64,
    turns: Turns<Principal>,
    arrivals: u64,
    waiting: BTreeMap<Ticket, Waiter<T>>,
    waiting_bytes: u64,
    users: BTreeMap<Principal, User>,
}

impl<T> FairQueue<T> {
    /// An empty queue.
    #[must_use]
    pub fn new(capacity: u64) -> Self {
        Self {
            capacity,
            used: 0,
            turns: Turns::default(),
            arrivals: 0,
            waiting: BTreeMap::new(),
            waiting_bytes: 0,
            users: BTreeMap::new(),
        }
    }

    /// A request that is larger than the capacity runs alone.
    fn fits(&self, cost: Cost) -> bool {
        self.used == 0 || self.used + cost.units <= self.capacity
    }

    /// Takes capacity if nobody waits for it.
    pub fn try_take(&mut self, cost: Cost) -> bool {
        let is_free = self.waiting.is_empty() && self.fits(cost);
        self.used += if is_free { cost.units } else { 0 };
        is_free
    }

    /// Whether requests of this user's connection wait.
    #[must_use]
    pub fn has_waiters(&self, user: &Principal, source: Source) -> bool {
        (self.users.get(user)).is_some_and(|it| it.backlogs.contains_key(&source))
    }

    /// Frees what an admitted request took.
    pub fn give_back(&mut self, cost: Cost) {
        self.used -= cost.units;
    }

    fn edit(&mut self, flow: Flow, was_served: bool, edit: impl FnOnce(&mut Backlog)) {
        let user = self.users.entry(flow.user.clone()).or_default();
        user.edit(flow.source, was_served, edit);
        let next = user.turns.first();
        if next.is_none() {
            self.users.remove(&flow.user);
        }
        self.turns.set(flow.user, next, was_served);
    }

    /// Adds a waiter.
    pub fn push(&mut self, flow: Flow, cost: Cost, waker: T) -> Ticket {
        self.arrivals += 1;
        let ticket = self.arrivals;
        self.edit(flow.clone(), false, |backlog| {
            backlog.requests.insert(head_of(ticket, cost));
            backlog.bytes += cost.bytes;
        });
        self.waiting_bytes += cost.bytes;
        self.waiting.insert(ticket, Waiter { flow, cost, waker });
        ticket
    }

    /// Admits the next waiter if it fits.
    pub fn pop(&mut self) -> Option<T> {
        let ticket = self.turns.first()?.ticket;
        let cost = Some(self.waiting[&ticket].cost).filter(|it| self.fits(*it))?;
        self.used += cost.units;
        self.take(ticket, true)
    }

    /// Takes a waiter out; `None` if it was admitted or removed before.
    pub fn remove(&mut self, ticket: Ticket) -> Option<T> {
        self.take(ticket, false)
    }

    fn take(&mut self, ticket: Ticket, is_served: bool) -> Option<T> {
        let Waiter { flow, cost, waker } = self.waiting.remove(&ticket)?;
        self.waiting_bytes -= cost.bytes;
        self.edit(flow, is_served, |backlog| {
            backlog.requests.remove(&head_of(ticket, cost));
            backlog.bytes -= cost.bytes;
        });
        Some(waker)
    }

    /// While waiters take more than `bytes_max`, takes out the newest of the heaviest user's
    /// heaviest connection.
    pub fn shed(&mut self, bytes_max: u64) -> Option<T> {
        if self.waiting_bytes <= bytes_max {
            return None;
        }
        let heaviest = self.users.values().max_by_key(|it| it.bytes)?;
        self.remove(heaviest.by_size.last()?.1)
    }

    /// How many requests wait.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Each flow that waits, with the number of its requests.
    pub fn backlogs(&self) -> impl Iterator<Item = (Flow, usize)> {
        self.users.iter().flat_map(|(user, flows)| {
            flows.backlogs.iter().map(|(&source, backlog)| {
                let user = user.clone();
                (Flow { user, source }, backlog.requests.len())
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: Cost = Cost { units: 1, bytes: 1 };

    fn flow(user: &str, port: u16) -> Flow {
        Flow {
            user: Principal::new(user).unwrap(),
            source: Source::Connection(([127, 0, 0, 1], port).into()),
        }
    }

    fn serve<T>(queue: &mut FairQueue<T>, count: usize) -> Vec<T> {
        let next = |_| {
            let admitted = queue.pop().unwrap();
            queue.used = 0;
            admitted
        };
        (0..count).map(next).collect()
    }

    #[test]
    fn a_quiet_caller_passes_a_flood_of_its_own_user() {
        let mut queue = FairQueue::new(1);
        (0..100).for_each(|_| _ = queue.push(flow("a", 1), ONE, "flood"));
        serve(&mut queue, 10);
        queue.push(flow("a", 2), ONE, "quiet");
        assert!(serve(&mut queue, 3).contains(&"quiet"));
    }

    #[test]
    fn more_connections_or_larger_requests_give_a_user_no_larger_share() {
        let mut queue = FairQueue::new(1);
        for at in 0..1_000 {
            queue.push(flow("many", at % 10), ONE, "many");
            queue.push(flow("one", 1), ONE, "one");
            queue.push(flow("large", 1), Cost { units: 10, ..ONE }, "large");
        }
        let served = serve(&mut queue, 840);
        let count = |user| served.iter().filter(|it| **it == user).count();
        let units = [count("many"), count("one"), 10 * count("large")];
        assert!(units.iter().all(|it| it.abs_diff(400) <= 10), "{units:?}");
    }

    #[test]
    fn refused_requests_leave_no_debt() {
        for connections in [1, 1_000] {
            let mut queue = FairQueue::new(1);
            (0..100).for_each(|_| _ = queue.push(flow("b", 1), ONE, "b"));
            let burst: Vec<_> = (0..1_000)
                .map(|at| queue.push(flow("a", at % connections), ONE, "a"))
                .collect();
            burst[..990].iter().for_each(|it| _ = queue.remove(*it));
            assert_eq!(serve(&mut queue, 4), ["b", "a", "b", "a"]);
        }
    }

    #[test]
    fn a_request_that_runs_alone_is_not_starved() {
        let mut queue = FairQueue::new(1);
        let put = Cost {
            units: 20_000,
            bytes: 20_000,
        };
        (0..100).for_each(|_| _ = queue.push(flow("a", 1), put, "flood"));
        queue.push(
            flow("b", 1),
            Cost {
                units: 16 << 20,
                ..ONE
            },
            "alone",
        );
        assert!(serve(&mut queue, 5).contains(&"alone"));
    }

    #[test]
    fn a_full_queue_sheds_the_flood_and_not_the_newcomer() {
        let mut queue = FairQueue::new(1);
        (0..10).for_each(|_| _ = queue.push(flow("a", 1), ONE, "flood"));
        queue.push(flow("b", 1), ONE, "quiet");
        assert_eq!([queue.shed(10), queue.shed(10)], [Some("flood"), None]);
    }

    #[test]
    fn capacity_is_kept_and_a_request_above_it_runs_alone() {
        let (mut queue, huge) = (FairQueue::new(2), Cost { units: 9, ..ONE });
        assert!(queue.try_take(ONE) && !queue.try_take(huge));
        let ticket = queue.push(flow("a", 1), huge, ());
        assert!(queue.pop().is_none() && !queue.try_take(ONE));
        queue.give_back(ONE);
        assert!(queue.pop().is_some() && !queue.try_take(ONE));
        assert!(queue.remove(ticket).is_none() && queue.users.is_empty());
    }
}
