//! Applies one session's events to a node's copies. It blocks on the disk.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_types::{
    Assignment, GroupName, NodeName, Position, ReplicaDirective, ReplicaReport, ShardKey,
};
use tokio::sync::mpsc::UnboundedSender;

use super::host::{HostEvent, Hosting, Listener};
use super::{Replica, ReplicaLog, ReplicaStorage};
use crate::leadership::Leadership;
use crate::session::{Session, SessionEvent};

/// How long writes wait for a successor, which may just have died.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
const LAG_INTERVAL: Duration = Duration::from_secs(1);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

pub(super) enum Input {
    Event(SessionEvent),
    /// A copy or its followers got further.
    Wake(ShardKey),
    Tick,
    /// The node shuts down.
    Leave,
    /// The session is over.
    End,
}

pub(super) struct Driver<S: ReplicaStorage> {
    hosting: Arc<Hosting<S>>,
    node: NodeName,
    session: Session,
    listener: Listener<S::Log>,
    wake: UnboundedSender<ShardKey>,
    reports: UnboundedSender<ReplicaReport>,
    /// The copies that this session has an assignment for.
    assigned: BTreeMap<GroupName, Arc<Replica<S::Log>>>,
    /// Copies to look at when the inputs are handled.
    dirty: BTreeSet<GroupName>,
    /// The shards that give slots away, by their receivers.
    givers: BTreeMap<GroupName, GroupName>,
    /// The handovers under way, with their deadlines.
    handovers: BTreeMap<GroupName, (Leadership, Instant)>,
    /// The copies whose deletion has failed.
    undeleted: BTreeSet<ShardKey>,
    progress_at: Instant,
    lag_at: Instant,
    is_leaving: bool,
}

/// Stops a copy for good.
pub(super) fn close<L: ReplicaLog>(replica: &Replica<L>) {
    let mut locked = replica.lock();
    locked.core.unassign();
    locked.leadership = None;
    locked.is_closed = true;
    replica.notify();
}

impl<S: ReplicaStorage> Driver<S> {
    pub(super) fn new(
        hosting: Arc<Hosting<S>>,
        node: NodeName,
        session: Session,
        listener: Listener<S::Log>,
        (wake, reports): (UnboundedSender<ShardKey>, UnboundedSender<ReplicaReport>),
    ) -> Self {
        Self {
            hosting,
            node,
            session,
            listener,
            wake,
            reports,
            assigned: BTreeMap::new(),
            dirty: BTreeSet::new(),
            givers: BTreeMap::new(),
            handovers: BTreeMap::new(),
            progress_at: Instant::now() + PROGRESS_INTERVAL,
            lag_at: Instant::now() + LAG_INTERVAL,
            is_leaving: false,
            undeleted: BTreeSet::new(),
        }
    }

    pub(super) fn step(&mut self, inputs: Vec<Input>) -> io::Result<()> {
        for input in inputs {
            match input {
                Input::Event(event) => self.on_event(event)?,
                Input::Wake(shard) => drop(self.dirty.insert(shard.name)),
                Input::Tick => self.on_tick(),
                Input::Leave => self.is_leaving = true,
                Input::End => self.keep_only(&BTreeSet::new()),
            }
        }
        let receivers = self.dirty.iter().filter_map(|it| self.givers.get(it));
        self.dirty.extend(receivers.cloned().collect::<Vec<_>>());
        for name in std::mem::take(&mut self.dirty) {
            if let Some(replica) = self.assigned.get(&name).cloned() {
                self.settle(&replica)?;
            }
        }
        Ok(())
    }

    fn report(&self, report: ReplicaReport) {
        // The session may be over.
        let _ = self.reports.send(report);
    }

    fn on_event(&mut self, event: SessionEvent) -> io::Result<()> {
        match event {
            SessionEvent::Replica { directive } => self.on_directive(directive)?,
            SessionEvent::ReplicaStanding { directives } => {
                let hosted = directives.iter().filter_map(|it| match it {
                    ReplicaDirective::Host(assignment) => Some(assignment.shard.clone()),
                    _ => None,
                });
                self.keep_only(&hosted.collect());
                for directive in directives {
                    self.on_directive(directive)?;
                }
            }
            SessionEvent::Elected { leadership, .. } => {
                // The poll has shown that this copy lacks nothing.
                if self.assigned.contains_key(leadership.group()) {
                    drop(leadership.ready(Position(0)));
                }
            }
            SessionEvent::Lost { tenure, .. } => {
                let handover = self.handovers.get(&tenure.group);
                if handover.is_some_and(|(it, _)| *it.tenure() == tenure) {
                    self.handovers.remove(&tenure.group);
                }
            }
            event => self.on_tenure_event(&event),
        }
        Ok(())
    }

    fn on_tenure_event(&mut self, event: &SessionEvent) {
        let (SessionEvent::Poll { leadership, .. }
        | SessionEvent::Active { leadership, .. }
        | SessionEvent::HandoverRequested { leadership, .. }
        | SessionEvent::Continue { leadership }
        | SessionEvent::Revoked { leadership }) = event
        else {
            return;
        };
        let (name, token) = (leadership.group().clone(), leadership.fencing_token());
        let Some(replica) = self.assigned.get(&name).cloned() else {
            // A shard that has ended still waits for its release.
            if matches!(event, SessionEvent::Revoked { .. }) {
                drop(leadership.release(None));
            }
            return;
        };
        let mut locked = replica.lock();
        match event {
            SessionEvent::Poll { .. } => self.report(ReplicaReport::Answer {
                tenure: leadership.tenure().clone(),
                answer: locked.core.poll(token),
            }),
            SessionEvent::Active { .. } => locked.leadership = Some(leadership.clone()),
            SessionEvent::HandoverRequested { successor, .. } => {
                locked.core.drain(token, successor.clone());
                let deadline = Instant::now() + HANDOVER_TIMEOUT;
                self.handovers
                    .insert(name.clone(), (leadership.clone(), deadline));
            }
            SessionEvent::Continue { .. } => {
                locked.core.resume();
                self.handovers.remove(&name);
            }
            _ => {
                locked.core.stop(token);
                drop(leadership.release(None));
            }
        }
        replica.notify();
        self.dirty.insert(name);
    }

    fn on_directive(&mut self, directive: ReplicaDirective) -> io::Result<()> {
        match directive {
            ReplicaDirective::Host(assignment) => self.assign(*assignment),
            ReplicaDirective::Delete(shard) => {
                if self
                    .assigned
                    .get(&shard.name)
                    .is_some_and(|it| *it.key() == shard)
                {
                    self.unassign(&shard.name);
                }
                let replica = self.hosting.write().by_key.remove(&shard);
                replica.iter().for_each(|it| close(it));
                self.delete(shard);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// A copy that cannot be deleted yet must not stop the node's other shards.
    fn delete(&mut self, shard: ShardKey) {
        match self.hosting.storage.delete(&shard) {
            Ok(()) => self.report(ReplicaReport::Deleted { shard }),
            Err(error) => {
                tracing::warn!(shard = %shard.name, %error, "cannot delete a copy; trying again");
                self.undeleted.insert(shard);
            }
        }
    }

    fn assign(&mut self, assignment: Assignment) -> io::Result<()> {
        self.undeleted.remove(&assignment.shard);
        let (shard, slots) = (assignment.shard.clone(), assignment.slots);
        let known = self.hosting.read().by_key.get(&shard).cloned();
        let replica = match &known {
            Some(replica) => Arc::clone(replica),
            None => {
                let log = self.hosting.storage.open(&shard)?;
                let (node, wake) = (self.node.clone(), self.wake.clone());
                Arc::new(Replica::new(shard.clone(), node, log, wake))
            }
        };
        if self
            .assigned
            .get(&shard.name)
            .is_some_and(|it| *it.key() != shard)
        {
            self.unassign(&shard.name);
        }
        let is_forming = assignment.is_forming;
        replica.lock().core.assign(assignment)?;
        let mut replicas = self.hosting.write();
        replicas.by_key.insert(shard.clone(), Arc::clone(&replica));
        if !is_forming {
            let owner = (slots, Arc::clone(&replica));
            replicas.by_slot.insert(slots.from, owner);
        }
        drop(replicas);
        replica.notify();
        // So that leaving withdraws from it.
        self.session.shared().standing().insert(shard.name.clone());
        self.assigned
            .insert(shard.name.clone(), Arc::clone(&replica));
        self.dirty.insert(shard.name);
        if known.is_none() {
            (self.listener)(HostEvent::Replica(replica));
        }
        Ok(())
    }

    /// Stops leading and following a shard. Its data stays.
    fn unassign(&mut self, name: &GroupName) {
        let Some(replica) = self.assigned.remove(name) else {
            return;
        };
        let mut locked = replica.lock();
        let from = locked.core.assignment().map_or(0, |it| it.slots.from);
        locked.core.unassign();
        locked.leadership = None;
        drop(locked);
        replica.notify();
        let by_slot = &mut self.hosting.write().by_slot;
        if by_slot
            .get(&from)
            .is_some_and(|(_, it)| Arc::ptr_eq(it, &replica))
        {
            by_slot.remove(&from);
        }
        self.session.shared().standing().swap_remove(name);
        self.handovers.remove(name);
        self.givers.remove(name);
    }

    fn keep_only(&mut self, shards: &BTreeSet<ShardKey>) {
        let others = self
            .assigned
            .values()
            .filter(|it| !shards.contains(it.key()));
        for name in others.map(|it| it.key().name.clone()).collect::<Vec<_>>() {
            self.unassign(&name);
        }
    }

    fn on_tick(&mut self) {
        self.dirty.extend(self.handovers.keys().cloned());
        self.dirty.extend(self.givers.values().cloned());
        if Instant::now() >= self.lag_at {
            for replica in self.assigned.values() {
                let lag = replica.lock().core.check_followers();
                lag.into_iter().for_each(|it| self.report(it));
            }
            self.lag_at = Instant::now() + LAG_INTERVAL;
        }
        if Instant::now() >= self.progress_at {
            self.progress_at = Instant::now() + PROGRESS_INTERVAL;
            for shard in std::mem::take(&mut self.undeleted) {
                self.delete(shard);
            }
            self.dirty.extend(self.assigned.keys().cloned());
            for replica in self.assigned.values() {
                let progress = replica.lock().core.take_progress();
                progress.into_iter().for_each(|it| self.report(it));
            }
        }
    }

    /// Does what has become possible for a copy: gives slots away, reports, ends a handover.
    fn settle(&mut self, replica: &Replica<S::Log>) -> io::Result<()> {
        let name = &replica.key().name;
        let mut locked = replica.lock();
        self.givers.retain(|_, giver| giver != name);
        if let Some(to) = locked.core.receiver().cloned() {
            self.givers.insert(to.name.clone(), name.clone());
            // Only this thread ever holds two of these locks.
            if let Some(receiver) = self.assigned.get(&to.name).filter(|it| *it.key() == to) {
                let mut taker = receiver.lock();
                let before = taker.core.log().position();
                locked.core.give(&mut taker.core, crate::clock::now())?;
                taker.is_awaited = true;
                if taker.core.log().position() != before {
                    receiver.notify();
                }
            }
        }
        let spec = (!self.is_leaving).then_some(&self.hosting.options.contender);
        while let Some(report) = locked.core.next_report(spec)? {
            self.report(report);
        }
        if let Some((leadership, deadline)) = self.handovers.get(name) {
            let is_overdue = Instant::now() >= *deadline;
            if locked.core.is_drained() || is_overdue && self.is_leaving {
                locked.core.stop(leadership.fencing_token());
                drop(leadership.release(None));
                self.handovers.remove(name);
                replica.notify();
            } else if is_overdue {
                locked.core.resume();
                drop(leadership.decline());
                self.handovers.remove(name);
            }
        }
        locked.is_awaited = self.handovers.contains_key(name)
            || self.givers.contains_key(name)
            || locked
                .core
                .assignment()
                .is_some_and(|it| it.change.is_some());
        Ok(())
    }
}
