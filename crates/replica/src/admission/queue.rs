//! A fair queue in front of a limited capacity. It has no clock and no async.
//!
//! This is self-clocked fair queuing: a request's tag is its cost on top of its caller's last tag,
//! and the lowest tag goes first. So a quiet caller passes a flood without being known in advance.

use std::collections::BTreeMap;

use quorate_types::Principal;

/// A small request that has to run alone is charged only this much, or any flood would starve it.
const CHARGE_MAX: u64 = 64 << 10;

/// Who sends requests. Users get equal shares, and a user's connections share theirs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Flow {
    /// The user.
    pub user: Principal,
    /// The client's address; `None` for the server's own calls.
    pub address: Option<std::net::SocketAddr>,
}

/// A place in the queue: the tag, and the order of arrival.
pub type Ticket = (u64, u64);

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
    requests: usize,
    last_tag: u64,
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
    /// The tag of the request that was admitted last.
    tag: u64,
    arrivals: u64,
    waiting: BTreeMap<Ticket, Waiter<T>>,
    waiting_bytes: u64,
    users: BTreeMap<Principal, BTreeMap<Option<std::net::SocketAddr>, Backlog>>,
}

impl<T> FairQueue<T> {
    /// An empty queue.
    #[must_use]
    pub fn new(capacity: u64) -> Self {
        Self {
            capacity,
            used: 0,
            tag: 0,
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

    /// Frees what an admitted request took.
    pub fn give_back(&mut self, cost: Cost) {
        self.used -= cost.units;
    }

    /// Adds a waiter.
    pub fn push(&mut self, flow: Flow, cost: Cost, waker: T) -> Ticket {
        let flows = self.users.entry(flow.user.clone()).or_default();
        flows.entry(flow.address).or_default();
        let sharers = flows.len() as u64;
        let backlog = flows.get_mut(&flow.address).expect("it was just added");
        let tag =
            backlog.last_tag.max(self.tag) + cost.units.min(cost.bytes.max(CHARGE_MAX)) * sharers;
        backlog.last_tag = tag;
        backlog.requests += 1;
        self.arrivals += 1;
        self.waiting_bytes += cost.bytes;
        let ticket = (tag, self.arrivals);
        self.waiting.insert(ticket, Waiter { flow, cost, waker });
        ticket
    }

    /// Admits the next waiter if it fits.
    pub fn pop(&mut self) -> Option<T> {
        let (&ticket, next) = self.waiting.first_key_value()?;
        if !self.fits(next.cost) {
            return None;
        }
        (self.tag, self.used) = (ticket.0, self.used + next.cost.units);
        self.remove(ticket)
    }

    /// Takes a waiter out; `None` if it was admitted or removed before.
    pub fn remove(&mut self, ticket: Ticket) -> Option<T> {
        let Waiter { flow, cost, waker } = self.waiting.remove(&ticket)?;
        self.waiting_bytes -= cost.bytes;
        let flows = self.users.get_mut(&flow.user).expect("it has a waiter");
        let backlog = flows.get_mut(&flow.address).expect("it has a waiter");
        backlog.requests -= 1;
        if backlog.requests == 0 {
            flows.remove(&flow.address);
        }
        if flows.is_empty() {
            self.users.remove(&flow.user);
        }
        Some(waker)
    }

    /// While waiters take more than `bytes_max`, takes out the one that would be served last.
    pub fn shed(&mut self, bytes_max: u64) -> Option<T> {
        let (&last, _) = self.waiting.last_key_value()?;
        (self.waiting_bytes > bytes_max).then(|| self.remove(last))?
    }

    /// How many requests wait.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Each flow that waits, with the number of its requests.
    pub fn backlogs(&self) -> impl Iterator<Item = (Flow, usize)> {
        self.users.iter().flat_map(|(user, flows)| {
            flows.iter().map(|(&address, backlog)| {
                let user = user.clone();
                (Flow { user, address }, backlog.requests)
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
            address: Some(([127, 0, 0, 1], port).into()),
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
