//! Turns what an apply changed into items, and their hashes into leaves of the tree.

use std::sync::Arc;

use quorate_record::{Change, Frontier, Item, Move, Moved, Moves, Subject, hash_of};
use quorate_text::Message;
use quorate_types::{Cause, LogIndex, NAME_BYTES_MAX, Phase, Principal, Term, TraceId, WallTime};

use crate::access::SERVERS;
use crate::audit::RecordStore;
use crate::audit::item::{ChangedKey, RecordedItem};
use crate::audit::{plain_order, znodes};
use crate::command::{Command, Envelope, RequestKey};
use crate::context::{Context, Notes};
use crate::event::Event;
use crate::groups::GroupStore;
use crate::kv::group_key::GROUP_KEYS_PREFIX;
use crate::kv::{KvCaller, KvChange, KvStore};
use crate::level::{Now, Rule};
use crate::reply::{Outcome, Rejection};
use crate::shards::ShardStore;
use crate::tree::TreeStore;

/// About the most bytes of names in one item, so that it fits into a message.
const NAME_BYTES_TOGETHER: usize = 3 * 1024 * 1024;
/// The wall clock is noted at most this often, since every note copies the store.
const CLOCK_EVERY_MS: u64 = 1_000;
/// From level 3 on, it is also noted when the estimate is off by more.
const CLOCK_ERROR_MS: u64 = 2;

/// What a command does, and what it concerns.
type Order = (Message, Vec<Subject>);

/// Changes that are recorded under one user.
#[derive(Default)]
struct Noted {
    changes: Vec<Change>,
    moves: Vec<Move>,
    keys: Vec<ChangedKey>,
    znodes: Vec<Change>,
}

/// Records one entry. Call `record_deadlines` before its command, and `record_changes` after it.
pub(crate) struct AuditWriter<'a> {
    pub(crate) record: &'a mut Arc<RecordStore>,
    pub(crate) groups: &'a GroupStore,
    pub(crate) shards: &'a ShardStore,
    pub(crate) kv: &'a KvStore,
    pub(crate) tree: &'a TreeStore,
    /// The entry's index and term.
    pub(crate) applied: (LogIndex, Term),
    pub(crate) now: Now,
}

impl AuditWriter<'_> {
    /// What the audit log needs to know of the state before a change.
    pub(crate) fn begin_notes(&self, events: usize) -> Notes {
        Notes {
            events_begun: events,
            keys_begun: self.kv.revision(),
            was_on: self.record.is_on,
            ..Notes::default()
        }
    }

    /// The tenures in force, as if they began here.
    fn current_tenures(&self) -> Vec<Move> {
        let led = self.groups.iter().filter(|group| is_led(group.phase));
        let tenures = led.filter_map(|group| {
            let tenure = group.tenure.as_ref()?;
            Some(Move {
                group: group.key.name.clone(),
                tenure: tenure.number,
                node: tenure.node.clone(),
                moved: Moved::Began {
                    token: tenure.token,
                },
            })
        });
        tenures.collect()
    }

    /// Seals an item with the old cluster's checkpoint, and returns it.
    pub(crate) fn record_restore(&mut self, old: &Frontier) -> Vec<u8> {
        let what = Message::Restored {
            items: old.size(),
            root: format!("{:?}", old.root()),
        };
        let change = plain_order(what, vec![Subject::Servers]);
        self.seal_item(servers(), TraceId::default(), vec![change], Vec::new())
            .encode()
    }

    /// The changes of keys that are recorded, since a revision of the key space.
    fn changed_keys(&self, since: u64) -> Vec<ChangedKey> {
        let prefixes = &self.record.prefixes;
        if prefixes.is_empty() || self.kv.revision() == since {
            return Vec::new();
        }
        let is_marked = |change: &&KvChange| {
            let key = change.key().as_bytes();
            let mut prefixes = prefixes.iter();
            prefixes.any(|prefix| key.starts_with(prefix.as_bytes()))
        };
        let changed = self.kv.changes(since + 1).filter(is_marked);
        let change = |change: &KvChange| ChangedKey {
            key: change.key().clone(),
            is_deleted: matches!(change, KvChange::Delete { .. }),
        };
        changed.map(change).collect()
    }

    /// Records what happened before the command. Any entry can bring a deadline about, so its user
    /// and its trace have no part in that.
    pub(crate) fn record_deadlines(&mut self, cx: &mut Context<'_>, envelope: &Envelope) {
        if !self.now.has(Rule::AuditAttribution) {
            return;
        }
        if self.record.is_on {
            self.note_wall(envelope.wall);
            let is_internal = envelope.request == RequestKey::Internal;
            let trace = is_internal.then_some(envelope.trace);
            let mut found = self.take_noted(cx, None, cx.events.len());
            found.changes.append(&mut cx.notes.decisions);
            self.add_items(&servers(), trace.unwrap_or_default(), found, cx.events);
        }
        cx.notes = self.begin_notes(cx.events.len());
    }

    /// Records what an apply changed. `outcome` is `None` for a retry, which changes nothing itself.
    pub(crate) fn record_changes(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        outcome: Option<&Outcome>,
    ) {
        if !cx.notes.was_on && !self.record.is_on {
            return;
        }
        self.note_wall(envelope.wall);
        let (made, order) = (cx.notes.made.take(), cx.notes.order.take());
        let first = made.or_else(|| outcome.and_then(|outcome| ordered(envelope, order, outcome)));
        if self.now.has(Rule::AuditAttribution) {
            self.record_by_cause(cx, envelope, first);
        } else {
            self.record_at_level2(cx, envelope, first);
        }
    }

    /// Frozen: level 2 records all that an entry changed under one user.
    fn record_at_level2(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        first: Option<Change>,
    ) {
        let found = self.take_noted(cx, first, cx.events.len());
        let is_ordered = match found.changes.first() {
            Some(change) => matches!(change, Change::Ordered { .. }),
            None => !found.keys.is_empty(),
        };
        let caller = match &envelope.command {
            Command::Kv { caller, .. } | Command::RevokeLease { caller, .. } => caller.as_ref(),
            _ => None,
        };
        let named = caller.and_then(|caller| Principal::new(&caller.user).ok());
        let by = if is_ordered {
            named.unwrap_or_else(|| envelope.principal.clone())
        } else {
            servers()
        };
        self.add_items(&by, envelope.trace, found, cx.events);
    }

    /// Records what the entry's user did under that name, and the rest under the servers' name.
    fn record_by_cause(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        first: Option<Change>,
    ) {
        let background = cx.notes.background_from.unwrap_or(cx.events.len());
        let mut found = self.take_noted(cx, first, background);
        let mut unordered = Noted {
            moves: self.moves_in(&cx.events[background..]),
            ..Noted::default()
        };
        if cx.notes.was_on != self.record.is_on {
            // To say who led at a time, a reader needs the gaps, and the leaders after each.
            if let Some(Change::Ordered { on, .. }) = found.changes.first_mut() {
                on.push(Subject::Servers);
            }
            if self.record.is_on {
                (found.moves, unordered.moves) = (self.current_tenures(), Vec::new());
            } else {
                found.moves.append(&mut unordered.moves);
            }
        }
        // The keys of groups follow elections, which the command's user may not have ordered.
        let is_of_group =
            |changed: &mut ChangedKey| changed.key.starts_with(GROUP_KEYS_PREFIX.as_bytes());
        unordered.keys = found.keys.extract_if(.., is_of_group).collect();
        let has_written = match envelope.command {
            Command::Kv { .. } | Command::RevokeLease { .. } => !found.keys.is_empty(),
            Command::Tree(_) => !found.znodes.is_empty(),
            _ => false,
        };
        let is_order = matches!(found.changes.first(), Some(Change::Ordered { .. }));
        if has_written && !is_order {
            // The user has changed the keys, and not what else happened, such as the end of a step.
            unordered.changes = std::mem::take(&mut found.changes);
        }
        let mut by = match found.changes.first() {
            Some(Change::Ordered { .. }) => user_of(envelope),
            None if has_written => user_of(envelope),
            // Nobody ordered the others: a session expired, say.
            _ => {
                found.moves.append(&mut unordered.moves);
                found.keys.append(&mut unordered.keys);
                servers()
            }
        };
        // An item names one user, so split it: the approver's decision, the requester's effects.
        if let Some(Change::Ordered {
            approvals: Some(approvals),
            ..
        }) = found.changes.first()
            && cx.notes.was_on == self.record.is_on
        {
            let approver = std::mem::replace(&mut by, approvals.asked_by.clone());
            let decision = vec![found.changes.remove(0)];
            self.add_item(approver, envelope.trace, decision, Vec::new(), cx.events);
        }
        self.add_items(&by, envelope.trace, found, cx.events);
        unordered.changes.append(&mut cx.notes.decisions);
        self.add_items(&servers(), TraceId::default(), unordered, cx.events);
    }

    fn note_wall(&mut self, now: WallTime) {
        let (then, wall) = self.record.clock;
        let is_old = wall.0 == 0 || self.now.time.ms_since(then) >= CLOCK_EVERY_MS;
        // Cluster time stands still during an outage.
        let has_jumped = self.now.has(Rule::AuditClockFollowsJumps)
            && now.0.abs_diff(self.record.wall_now(self.now).0) > CLOCK_ERROR_MS;
        if (is_old || has_jumped) && now > WallTime::default() {
            Arc::make_mut(self.record).clock = (self.now.time, now);
        }
    }

    /// What has changed since the notes began, up to the event `end`.
    fn take_noted(&self, cx: &mut Context<'_>, first: Option<Change>, end: usize) -> Noted {
        let (begun, keys_begun) = (cx.notes.events_begun, cx.notes.keys_begun);
        let mut changes = Vec::from_iter(first);
        changes.append(&mut cx.notes.steps);
        let ended = cx.notes.ended.drain(..);
        changes.extend(ended.map(|(node, cause)| Change::SessionEnded { node, cause }));
        Noted {
            changes,
            moves: self.moves_in(&cx.events[begun..end]),
            keys: self.changed_keys(keys_begun),
            znodes: znodes::recorded(self.record, self.tree, &cx.events[begun..end]),
        }
    }

    fn moves_in(&self, events: &[Event]) -> Vec<Move> {
        Vec::from_iter(events.iter().filter_map(|event| move_of(self, event)))
    }

    /// Adds as many items as the changes need.
    fn add_items(&mut self, by: &Principal, trace: TraceId, found: Noted, events: &mut Vec<Event>) {
        let (mut changes, mut moves, mut keys) = (found.changes, found.moves, found.keys);
        while !changes.is_empty() || !moves.is_empty() || !keys.is_empty() {
            let mut bytes = 0;
            // One order can skip thousands of steps.
            let mut item = match self.now.has(Rule::SizeLimits) {
                true => take_some(&mut changes, &mut bytes, |change| match change {
                    Change::Step { what, .. } => what.as_stored().len(),
                    _ => 0,
                }),
                false => std::mem::take(&mut changes),
            };
            let some_keys = take_some(&mut keys, &mut bytes, |key| key.key.len());
            if !self.now.has(Rule::SizeLimits) {
                bytes = 0; // level 2 gives keys and tenures the whole limit each
            }
            let some = take_some(&mut moves, &mut bytes, |found| found.group.as_str().len());
            if !some.is_empty() {
                item.push(Change::Tenures(Moves::pack(some, self.now.revision)));
            }
            self.add_item(by.clone(), trace, item, some_keys, events);
        }
        let mut rest = found.znodes;
        while !rest.is_empty() {
            let item = take_some(&mut rest, &mut 0, znodes::size_bytes);
            self.add_item(by.clone(), trace, item, Vec::new(), events);
        }
    }

    /// Records an entry that changes the servers.
    pub(crate) fn record_members(&mut self, members: Message, events: &mut Vec<Event>) {
        if self.record.is_on {
            let changes = vec![Change::Members(members.into())];
            self.add_item(servers(), TraceId::default(), changes, Vec::new(), events);
        }
    }

    /// Adds what the entry that was applied last changed.
    fn add_item(
        &mut self,
        by: Principal,
        trace: TraceId,
        mut changes: Vec<Change>,
        keys: Vec<ChangedKey>,
        events: &mut Vec<Event>,
    ) {
        for change in &mut changes {
            if let Change::Ordered { what, .. }
            | Change::Step { what, .. }
            | Change::Members(what) = change
            {
                what.adapt_to(self.now.level);
            }
        }
        let number = self.record.tree.size();
        let item = self.seal_item(by, trace, changes, keys).into();
        events.push(Event::Recorded { number, item });
    }

    /// Adds an item to the tree.
    fn seal_item(
        &mut self,
        by: Principal,
        trace: TraceId,
        changes: Vec<Change>,
        keys: Vec<ChangedKey>,
    ) -> RecordedItem {
        let without_keys = Item {
            index: self.applied.0,
            term: self.applied.1,
            revision: self.now.revision,
            at: self.record.wall_now(self.now),
            by,
            trace,
            changes,
        };
        let item = RecordedItem { without_keys, keys };
        Arc::make_mut(self.record).tree.add(hash_of(&item.encode()));
        item
    }
}

/// Takes as much as fits into an item that has `bytes` already, and at least one.
fn take_some<T>(all: &mut Vec<T>, bytes: &mut usize, name_bytes: impl Fn(&T) -> usize) -> Vec<T> {
    let mut fits = |one: &T| {
        *bytes += name_bytes(one) + 16;
        *bytes <= NAME_BYTES_TOGETHER
    };
    let count = all.iter().take_while(|one| fits(one)).count().max(1);
    all.drain(..count.min(all.len())).collect()
}

/// Who sent a command: in the key space a token may name the user.
fn user_of(envelope: &Envelope) -> Principal {
    let caller = match &envelope.command {
        Command::Kv { caller, .. }
        | Command::RevokeLease { caller, .. }
        | Command::Auth { caller, .. } => caller.as_ref(),
        _ => None,
    };
    if caller == Some(&KvCaller::server()) {
        return servers();
    }
    // etcd's API takes any name, and this user must not pass for `anonymous`.
    let escaped = |user: &str| String::from_iter(user.escape_default().take(NAME_BYTES_MAX));
    let named = caller.and_then(|caller| {
        Principal::new(&caller.user)
            .or_else(|_| Principal::new(&escaped(&caller.user)))
            .ok()
    });
    named.unwrap_or_else(|| envelope.principal.clone())
}

/// The user under which changes without an order are recorded.
fn servers() -> Principal {
    Principal::new(SERVERS).expect("a constant, valid name")
}

fn is_led(phase: Phase) -> bool {
    matches!(phase, Phase::Active | Phase::Draining | Phase::Revoking)
}

/// The beginning or end of a tenure, if the event is one.
fn move_of(writer: &AuditWriter<'_>, event: &Event) -> Option<Move> {
    let Event::Transition {
        from,
        to,
        cause,
        tenure,
        ..
    } = event
    else {
        return None;
    };
    let led = is_led(*from);
    let moved = match to {
        Phase::Active if !led => Moved::Began {
            token: tenure.token,
        },
        // A holder that obeys a revocation, or is replaced as sick, has not left of its own accord.
        Phase::Vacant
            if matches!(from, Phase::Revoking | Phase::Draining)
                && *cause == Cause::Released
                && writer.now.has(Rule::AuditRevocationCause) =>
        {
            let group = writer.groups.get(&tenure.key.group);
            let gone = match from {
                Phase::Revoking => Cause::Deleted,
                _ => *cause,
            };
            let cause = group.map_or(gone, |group| {
                let mut history = group.history.iter();
                let past = history.find(|past| past.number == tenure.key.number);
                past.map_or(*cause, |past| past.revoked_for.unwrap_or(past.cause))
            });
            Moved::Ended { cause }
        }
        // A planned switch passes through `Draining`.
        Phase::Vacant
            if (*from, *cause) == (Phase::Active, Cause::Released)
                && writer.now.has(Rule::AuditDatabaseFailures)
                && (writer.groups.get(&tenure.key.group))
                    .is_some_and(|group| writer.shards.is_database(group)) =>
        {
            Moved::Ended {
                cause: Cause::Failed,
            }
        }
        Phase::Vacant if led => Moved::Ended { cause: *cause },
        _ => return None,
    };
    Some(Move {
        group: tenure.key.group.clone(),
        tenure: tenure.key.number,
        node: tenure.node.clone(),
        moved,
    })
}

/// What somebody ordered, or the servers decided.
fn ordered(envelope: &Envelope, order: Option<Order>, outcome: &Outcome) -> Option<Change> {
    match &envelope.command {
        Command::Elected { leader, votes } if outcome.is_ok() => {
            return Some(Change::Elected {
                leader: *leader,
                votes: votes.clone(),
            });
        }
        Command::MemberKeys { keys } if outcome.is_ok() => return Some(Change::Keys(keys.clone())),
        _ => {}
    }
    let (what, on) = order?;
    let what = match outcome {
        Ok(_) => what,
        Err(Rejection::NeedsApproval { change, .. }) => Message::AskForApprovals {
            change: *change,
            command: Box::new(what),
        },
        Err(_) => return None,
    };
    Some(plain_order(what, on))
}
