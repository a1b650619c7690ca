//! The driver's orders, and what their results say about the database.

use std::mem::discriminant;
use std::time::Duration;

use quorate_types::{DataId, DataPosition, FencingToken, NodeHealth, Time};

use crate::driver::{Observation, Order, Outage, Role};
use crate::stored::Stored;

#[derive(Debug, Default)]
pub(super) struct Database {
    /// How long the database may be silent.
    ttl: Duration,
    driver: Driver,
    /// The last tenure that the database was told to follow.
    followed: FencingToken,
    seen: Option<Seen>,
    /// Whether this process has run `Stored::check_age`.
    is_age_checked: bool,
    /// Why the last finished order failed.
    outage: Option<Outage>,
    /// Whether the last process that answered may be somebody else's.
    is_stranger: bool,
    /// When the last finished order was given.
    checked_at: Time,
    /// When its process was last seen to use a processor.
    worked_at: Option<Time>,
    /// The last position that this process has seen its file at, or else its data.
    reached: Option<DataPosition>,
    /// When it was last told to lead.
    opened_at: Time,
    /// Whether its fence may have links, by an order that no observation has followed yet.
    is_given_links: bool,
}

/// The driver's state, with its last order and when that was given.
#[derive(Debug, Default)]
enum Driver {
    #[default]
    Unused,
    Busy(Order, Time),
    Idle(Order, Time),
}

/// The result of the last order that succeeded.
#[derive(Debug)]
struct Seen {
    observation: Observation,
    ordered_at: Time,
    answered_at: Time,
    /// When its data was last found changed. It has received none since.
    changed_at: Time,
    /// Since when it has rejected writes.
    refusing_since: Option<Time>,
}

impl Database {
    pub(super) fn new(ttl: Duration) -> Self {
        Self {
            ttl,
            ..Self::default()
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        matches!(self.driver, Driver::Busy(..))
    }

    /// When an idle driver gets its next order at the latest.
    pub(super) fn next_order_at(&self, interval: Duration) -> Option<Time> {
        match self.driver {
            Driver::Idle(_, at) => Some(at + interval),
            Driver::Unused | Driver::Busy(..) => None,
        }
    }

    /// Another kind of order is due at once, unless it only observes.
    pub(super) fn is_due(&self, now: Time, order: &Order, interval: Duration) -> bool {
        let Driver::Idle(last, at) = &self.driver else {
            return !self.is_busy();
        };
        let is_new = discriminant(last) != discriminant(order) && *order != Order::Observe;
        is_new || now >= *at + interval
    }

    pub(super) fn begin_order(&mut self, now: Time, order: Order, stored: &mut Stored) {
        assert!(!self.is_busy(), "the driver takes one order at a time");
        match order {
            Order::Follow { token, .. } => {
                self.followed = token;
                stored.begin_following(token);
            }
            Order::Save(_) => stored.begin_saving(&self.last().expect("its tail was found").log),
            Order::Lead { ref links, .. } => {
                self.opened_at = now;
                self.is_given_links |= links.is_some();
            }
            _ => {}
        }
        self.driver = Driver::Busy(order, now);
    }

    pub(super) fn end_order(
        &mut self,
        now: Time,
        result: Result<Observation, Outage>,
        stored: &mut Stored,
    ) {
        let (Driver::Busy(order, ordered_at) | Driver::Idle(order, ordered_at)) =
            std::mem::take(&mut self.driver)
        else {
            panic!("the driver has a result without an order");
        };
        match self.reject_stranger(result, stored) {
            Ok(mut observation) => {
                stored.resolve_alias(&mut observation);
                if let (Order::Save(tail), true) = (&order, observation.is_tail_saved) {
                    stored.note_saved(tail.range);
                }
                (self.outage, self.is_given_links) = (None, false);
                let unchanged = (self.seen.as_ref()).filter(|seen| {
                    let last = &seen.observation;
                    last.log == observation.log && last.resync == observation.resync
                });
                let changed_at = unchanged.map_or(now, |seen| seen.changed_at);
                let since = self.seen.as_ref().and_then(|seen| seen.refusing_since);
                self.seen = Some(Seen {
                    refusing_since: observation.refusal.as_ref().map(|_| since.unwrap_or(now)),
                    observation,
                    ordered_at,
                    answered_at: now,
                    changed_at,
                });
            }
            Err(outage) => self.outage = Some(outage),
        }
        (self.driver, self.checked_at) = (Driver::Idle(order, ordered_at), ordered_at);
    }

    /// What a stranger says, and its end, tell nothing about this node's database.
    fn reject_stranger(
        &mut self,
        result: Result<Observation, Outage>,
        stored: &Stored,
    ) -> Result<Observation, Outage> {
        match result {
            Ok(seen) => {
                let doubt = stored.doubt_about(&seen);
                self.is_stranger = doubt.is_some();
                doubt.map_or(Ok(seen), |why| Err(Outage::Unknown(why)))
            }
            Err(Outage::Stopped(why)) if self.is_stranger => Err(Outage::Unknown(why)),
            failed => failed,
        }
    }

    /// Whether the driver's next order would reach somebody else's database.
    pub(super) fn is_stranger(&self) -> bool {
        self.is_stranger
    }

    /// Records the last observation in the agent's file. Another copy gets `new_id`. Returns whether
    /// the database has restarted.
    pub(super) fn record_in(&mut self, stored: &mut Stored, new_id: DataId) -> bool {
        let Some(Seen { observation, .. }) = &self.seen else {
            return false;
        };
        if !std::mem::replace(&mut self.is_age_checked, true) {
            stored.check_age(observation);
        }
        let has_restarted = stored.is_new_run(observation);
        if has_restarted {
            stored.keep_vote(observation, self.reached, new_id);
        }
        stored.observe(observation, || new_id);
        self.reached = (stored.exact_position(&observation.log)).map(|at| DataPosition {
            offset: observation.marked.unwrap_or(at.offset).min(at.offset),
            ..at
        });
        has_restarted
    }

    pub(super) fn note_work(&mut self, now: Time) {
        self.worked_at = Some(now);
    }

    /// Whether its process runs, as during a slow command. One that is stopped or stuck does not.
    pub(super) fn is_working(&self, now: Time) -> bool {
        !self.is_dead() && self.worked_at.is_some_and(|at| now < at + self.ttl / 2)
    }

    /// Whether it has rejected writes for a TTL.
    pub(super) fn keeps_refusing(&self, now: Time) -> bool {
        let since = self.seen.as_ref().and_then(|seen| seen.refusing_since);
        since.is_some_and(|since| now >= since + self.ttl)
    }

    pub(super) fn followed(&self) -> FencingToken {
        self.followed
    }

    pub(super) fn checked_at(&self) -> Time {
        self.checked_at
    }

    /// When the database counts as hung, unless it answers.
    pub(super) fn silent_at(&self) -> Option<Time> {
        Some(self.seen.as_ref()?.answered_at + self.ttl)
    }

    pub(super) fn is_dead(&self) -> bool {
        matches!(self.outage, Some(Outage::Stopped(_)))
    }

    /// Whether the database is dead or hung.
    pub(super) fn is_down(&self, now: Time) -> bool {
        self.is_dead() || self.silent_at().is_none_or(|at| now >= at)
    }

    pub(super) fn has_fence(&self) -> bool {
        self.last().is_some_and(|seen| seen.has_fence)
    }

    pub(super) fn changed_at(&self) -> Option<Time> {
        Some(self.seen.as_ref()?.changed_at)
    }

    /// How far links have extended the fence's deadline, while it has any.
    pub(super) fn extended_until(&self) -> Option<Time> {
        self.last()?.link.extended_until
    }

    /// Whether the fence may stay open beyond the deadline that it was given.
    pub(super) fn may_extend(&self) -> bool {
        self.is_given_links || self.extended_until().is_some()
    }

    /// Whether the last order to lead is certainly no longer in force.
    pub(super) fn is_demoted(&self) -> bool {
        let is_replica = |seen: &Seen| {
            seen.ordered_at > self.opened_at && !seen.observation.role.may_take_writes()
        };
        self.seen.as_ref().is_some_and(is_replica)
            || self.is_dead() && self.checked_at >= self.opened_at
    }

    /// The last observation, however old.
    pub(super) fn last(&self) -> Option<&Observation> {
        Some(&self.seen.as_ref()?.observation)
    }

    /// The last known state of a database that may live.
    pub(super) fn last_alive(&self) -> Option<&Observation> {
        self.last().filter(|_| !self.is_dead())
    }

    /// The last observation, unless the database has failed since.
    pub(super) fn current(&self, now: Time) -> Option<&Observation> {
        self.last()
            .filter(|_| self.outage.is_none() && !self.is_down(now))
    }

    /// The current observation, if its order was given no earlier than `since`.
    pub(super) fn current_since(&self, now: Time, since: Time) -> Option<&Observation> {
        self.current(now).filter(|_| self.checked_at >= since)
    }

    /// The current observation, if an order since then has parked the database. An earlier order to
    /// follow may still have been under way.
    pub(super) fn parked_since(&self, now: Time, since: Time) -> Option<&Observation> {
        let (Driver::Busy(Order::Park, _) | Driver::Idle(Order::Park, _)) = self.driver else {
            return None;
        };
        self.current_since(now, since)
            .filter(|seen| seen.role == Role::Parked)
    }

    /// Whether the database is dead, or was seen to take no writes after `since`.
    pub(super) fn has_stopped_since(&self, since: Time) -> bool {
        let is_stopped =
            |seen: &Seen| seen.ordered_at >= since && !seen.observation.role.may_take_writes();
        self.seen.as_ref().is_some_and(is_stopped) || self.is_dead() && !self.is_busy()
    }

    /// Why there is no current observation, for people.
    pub(super) fn failure(&self) -> String {
        match &self.outage {
            Some(Outage::Stopped(why)) => format!("{}{why}", NodeHealth::DATABASE_STOPPED),
            Some(Outage::Unknown(why)) if why != NodeHealth::DATABASE_SILENT => {
                format!("{}{why}", NodeHealth::DATABASE_FAILS)
            }
            _ => NodeHealth::DATABASE_SILENT.into(),
        }
    }
}
