//! Writes the record of who led what, when and why: what an apply changed becomes an item, and its
//! hash a leaf of the tree (docs/guides/audit.md).
//!
//! Deliberately absent: the items themselves. Servers keep them in files.

pub(crate) mod command;
mod describe;
pub(crate) mod details;
pub(crate) mod item;
mod subjects;

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_record::{
    Approvals, Change, Frontier, Item, KeyHistory, Move, Moved, Moves, Subject, hash_of,
};
use quorate_text::{Message, Quantity};
use quorate_types::{
    Cause, ChangeNumber, ClusterTime, LogIndex, NAME_BYTES_MAX, NodeName, Phase, Principal,
    SessionId, Term, TraceId, WallTime,
};
use serde::{Deserialize, Serialize};

use self::item::{ChangedKey, RecordedItem};
use crate::access::SERVERS;
use crate::access::approvals::{AskedChange, Decision, WaitingChange};
use crate::access::effects::reporting_session;
use crate::command::{Command, Envelope, RequestKey, validate};
use crate::context::Context;
use crate::event::Event;
use crate::groups::keys::GROUP_KEYS_PREFIX;
use crate::kv::{KvCaller, KvChange};
use crate::level::Rule;
use crate::reply::{Outcome, Rejection};
use crate::state::State;

/// About the most bytes of names in one item, so that it fits into a message.
const NAME_BYTES_TOGETHER: usize = 3 * 1024 * 1024;
/// The wall clock is noted at most this often, since every note copies the store.
const CLOCK_EVERY_MS: u64 = 1_000;
/// From level 3 on, it is also noted when the estimate is off by more.
const CLOCK_ERROR_MS: u64 = 2;
/// Most prefixes of keys whose changes are recorded.
const PREFIXES_MAX: usize = 64;
/// Items are kept for an hour at least, so that a server that was away finds them at the others.
const RECORD_KEPT_MS_MIN: u64 = 3_600_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecordStore {
    is_on: bool,
    tree: Frontier,
    /// Changes of keys below these are recorded, too.
    prefixes: BTreeSet<String>,
    /// How long items are kept, in milliseconds. `None`: for good.
    kept_ms: Option<u64>,
    /// The last wall clock of a caller, and the cluster time then.
    clock: (ClusterTime, WallTime),
    #[serde(skip)]
    level3: Level3Part,
}

/// What level 3 adds to a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Level3Part {
    keys: KeyHistory,
    /// Earlier settings of the retention have let older items be deleted.
    expired_before: WallTime,
}

/// What a command does, and what it concerns.
type Order = (Message, Vec<Subject>);

impl RecordStore {
    pub(crate) fn level3_part(&self) -> &Level3Part {
        &self.level3
    }

    pub(crate) fn load_level3_part(&mut self, part: Level3Part) {
        self.level3 = part;
    }

    /// The record of a new cluster that continues from this one's state. The old items stay with
    /// the old cluster's servers.
    pub(crate) fn of_new_cluster(&self) -> Self {
        Self {
            is_on: self.is_on,
            prefixes: self.prefixes.clone(),
            kept_ms: self.kept_ms,
            level3: Level3Part {
                keys: self.level3.keys.clone(),
                ..Level3Part::default()
            },
            ..Self::default()
        }
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        match self.tree.is_consistent() {
            true => Ok(()),
            false => Err("the record's tree contradicts its size".into()),
        }
    }
}

/// What an apply notes beside its events.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// How many events there were before it, and the revision of the key space.
    begun: (usize, u64),
    /// Whether changes were recorded before it.
    pub(crate) was_on: bool,
    /// Nodes whose sessions ended.
    pub(crate) ended: Vec<(NodeName, Cause)>,
    /// The command, described before it changed the state.
    order: Option<Order>,
    /// The change that the last missing approval made.
    pub(crate) made: Option<Change>,
    /// Steps of operations that ended, and operations.
    pub(crate) steps: Vec<Change>,
    /// The first event of the background work after the command, such as spreading leaders.
    pub(crate) background_from: Option<usize>,
}

/// Changes that are recorded under one user.
#[derive(Default)]
struct Noted {
    changes: Vec<Change>,
    moves: Vec<Move>,
    keys: Vec<ChangedKey>,
}

impl Notes {
    /// How many events there were before the apply.
    pub(crate) fn events_begun(&self) -> usize {
        self.begun.0
    }
}

impl State {
    /// Whether changes are recorded.
    #[must_use]
    pub fn is_recorded(&self) -> bool {
        self.record.is_on
    }

    /// The tree over the record's items.
    #[must_use]
    pub fn record_tree(&self) -> &Frontier {
        &self.record.tree
    }

    pub(crate) fn turn_record(&mut self, is_on: bool) -> bool {
        let before = self.record.is_on;
        if before != is_on {
            Arc::make_mut(&mut self.record).is_on = is_on;
        }
        before != is_on
    }

    /// The prefixes of keys whose changes are recorded.
    pub fn recorded_keys(&self) -> impl Iterator<Item = &str> {
        self.record.prefixes.iter().map(String::as_str)
    }

    /// How long items are kept, in milliseconds. `None`: for good.
    #[must_use]
    pub fn record_kept_ms(&self) -> Option<u64> {
        self.record.kept_ms
    }

    /// Items before this time may have been deleted, by the current retention or an earlier one.
    #[must_use]
    pub fn record_expired_before(&self, now: WallTime) -> WallTime {
        let by_current = self.record.kept_ms.map_or(0, |it| now.0.saturating_sub(it));
        WallTime(by_current).max(self.record.level3.expired_before)
    }

    /// All keys that the servers have had since feature level 3.
    #[must_use]
    pub fn key_history(&self) -> &KeyHistory {
        &self.record.level3.keys
    }

    fn key_history_mut(&mut self) -> &mut KeyHistory {
        &mut Arc::make_mut(&mut self.record).level3.keys
    }

    pub(crate) fn extend_key_history(&mut self) {
        if self.has(Rule::KeyHistory) {
            for (member, key) in self.member_keys().clone() {
                self.key_history_mut().add(member, key);
            }
        }
    }

    pub(crate) fn keep_record(&mut self, kept_ms: Option<u64>) -> Result<bool, Rejection> {
        if let Some(found) = kept_ms.filter(|kept| *kept < RECORD_KEPT_MS_MIN) {
            return Err(Rejection::out_of_bounds(
                Quantity::Retention,
                Message::Milliseconds { value: found },
                Message::RetentionLimit,
            ));
        }
        let before = self.record.kept_ms;
        if before != kept_ms {
            if self.has(Rule::RetentionIsRemembered) {
                Arc::make_mut(&mut self.record).level3.expired_before =
                    self.record_expired_before(self.wall_now());
            }
            Arc::make_mut(&mut self.record).kept_ms = kept_ms;
        }
        Ok(before != kept_ms)
    }

    pub(crate) fn mark_keys(&mut self, prefix: &str, is_on: bool) -> Result<bool, Rejection> {
        let prefixes = &mut Arc::make_mut(&mut self.record).prefixes;
        if !is_on {
            return Ok(prefixes.remove(prefix));
        }
        validate::at_most(Quantity::RecordedPrefixSize, prefix.len(), NAME_BYTES_MAX)?;
        if !prefixes.contains(prefix) {
            validate::at_most(Quantity::RecordedPrefixes, prefixes.len() + 1, PREFIXES_MAX)?;
        }
        Ok(prefixes.insert(prefix.to_owned()))
    }

    /// What the record needs to know of the state before an apply.
    pub(crate) fn begin_notes(&self, events: usize) -> Notes {
        Notes {
            begun: (events, self.kv.revision()),
            was_on: self.record.is_on,
            ..Notes::default()
        }
    }

    /// Call it before the command is executed, while the state has the old values.
    pub(crate) fn note_order(&self, cx: &mut Context<'_>, envelope: &Envelope) {
        let command = &envelope.command;
        // A change of access, or its approval, may turn the audit log on.
        let is_recorded =
            self.record.is_on || matches!(command, Command::Access { .. } | Command::Decide { .. });
        if is_recorded && envelope.request != RequestKey::Internal {
            let is_foreign = || {
                self.has(Rule::AuditSubjects)
                    && (self.ends_foreign_lease(envelope) || self.reports_for_another(envelope))
            };
            let on = self
                .subjects_of(command)
                .or_else(|| is_foreign().then(|| self.session_subjects(command)));
            cx.notes.order = on.map(|on| (self.describe(command), on));
        }
    }

    /// What a command concerns, if somebody governs by it. From level 3 on, that includes what
    /// the command names only by a number.
    fn subjects_of(&self, command: &Command) -> Option<Vec<Subject>> {
        let mut on = command.governs()?;
        match command {
            _ if !self.has(Rule::AuditSubjects) => {}
            Command::RevokeSession { .. } => on.extend(self.session_subjects(command)),
            Command::AskForMembers { .. } => on.push(Subject::Servers),
            Command::Decide { change, .. } => {
                let mut waiting = self.waiting_changes(self.cluster_time);
                if let Some((_, waiting)) = waiting.find(|it| it.0 == *change) {
                    on = self.subjects_of_change(waiting);
                }
            }
            _ => {}
        }
        Some(on)
    }

    /// The node and the user of the session that a command ends, or reports for.
    fn session_subjects(&self, command: &Command) -> Vec<Subject> {
        let id = match command {
            Command::RevokeSession { session } => Some(*session),
            Command::RevokeLease { id, .. } => Some(SessionId(*id)),
            other => reporting_session(other).map(|it| it.id),
        };
        let Some(session) = id.and_then(|it| self.session(it)) else {
            return Vec::new();
        };
        let node = session.node.clone().map(Subject::Node);
        let user = Subject::User(session.principal.to_string());
        node.into_iter().chain([user]).collect()
    }

    fn subjects_of_change(&self, waiting: &WaitingChange) -> Vec<Subject> {
        let on = match &waiting.change {
            AskedChange::Command(command) => self.subjects_of(command),
            AskedChange::Members { .. } => None,
        };
        if !self.has(Rule::AuditSubjects) {
            return on.unwrap_or_default();
        }
        let mut on = on.unwrap_or_else(|| match &waiting.change {
            AskedChange::Command(command) => self.session_subjects(command),
            AskedChange::Members { .. } => vec![Subject::Servers],
        });
        on.push(Subject::User(waiting.by.to_string()));
        on
    }

    /// A change that has its approvals, before it is made.
    pub(crate) fn approved(
        &self,
        change: ChangeNumber,
        waiting: &WaitingChange,
        decision: &Decision,
    ) -> Change {
        Change::Ordered {
            what: self.describe_change(&waiting.change).into(),
            on: self.subjects_of_change(waiting),
            approvals: Some(Approvals {
                change,
                asked_by: waiting.by.clone(),
                approved_by: waiting.approved_by.iter().cloned().collect(),
                overridden: match decision {
                    Decision::Override { reason } => Some(reason.trim().to_owned()),
                    Decision::Approve | Decision::Reject => None,
                },
            }),
        }
    }

    /// The tenures in force, as if they began here.
    fn current_tenures(&self) -> Vec<Move> {
        let led = self.groups().filter(|it| is_led(it.phase));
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

    /// Begins a restored cluster's audit log with the old one's checkpoint, and returns that item.
    /// It has no time, because each server restores on its own, and all must make the same bytes.
    pub fn record_restore(&mut self, old: &Frontier) -> Vec<u8> {
        let what = Message::Restored {
            items: old.size(),
            root: format!("{:?}", old.root()),
        }
        .into();
        let change = Change::Ordered {
            what,
            on: vec![Subject::Servers],
            approvals: None,
        };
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
        if !self.has(Rule::AuditAttribution) {
            return;
        }
        if self.record.is_on {
            self.note_wall(envelope.wall);
            let is_internal = envelope.request == RequestKey::Internal;
            let trace = Some(envelope.trace).filter(|_| is_internal);
            let found = self.take_noted(cx, None, cx.events.len());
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
        let background = cx
            .notes
            .background_from
            .filter(|_| self.has(Rule::AuditAttribution));
        let background = background.unwrap_or(cx.events.len());
        let mut found = self.take_noted(cx, first, background);
        let mut unordered = Noted {
            moves: self.moves_in(&cx.events[background..]),
            ..Noted::default()
        };
        if self.has(Rule::AuditAttribution) && cx.notes.was_on != self.record.is_on {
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
        if self.has(Rule::AuditAttribution) {
            // The keys of groups follow elections, which the command's user may not have ordered.
            let is_of_group =
                |it: &mut ChangedKey| it.key.starts_with(GROUP_KEYS_PREFIX.as_bytes());
            unordered.keys = found.keys.extract_if(.., is_of_group).collect();
        }
        let is_own_key = !self.has(Rule::AuditAttribution)
            || matches!(
                envelope.command,
                Command::Kv { .. } | Command::RevokeLease { .. }
            );
        let is_order = matches!(found.changes.first(), Some(Change::Ordered { .. }));
        if self.has(Rule::AuditAttribution) && is_own_key && !is_order && !found.keys.is_empty() {
            // The user has changed the keys, and not what else happened, such as the end of a step.
            unordered.changes = std::mem::take(&mut found.changes);
        }
        let mut by = match found.changes.first() {
            Some(Change::Ordered { .. }) => self.user_of(envelope),
            None if is_own_key && !found.keys.is_empty() => self.user_of(envelope),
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
            && self.has(Rule::AuditAttribution)
            && cx.notes.was_on == self.record.is_on
        {
            let approver = std::mem::replace(&mut by, approvals.asked_by.clone());
            let decision = vec![found.changes.remove(0)];
            self.add_item(approver, envelope.trace, decision, Vec::new(), cx.events);
        }
        self.add_items(&by, envelope.trace, found, cx.events);
        self.add_items(&servers(), TraceId::default(), unordered, cx.events);
    }

    /// Who sent a command: in the key space a token may name the user.
    fn user_of(&self, envelope: &Envelope) -> Principal {
        let user = match &envelope.command {
            Command::Kv { caller, .. } | Command::RevokeLease { caller, .. } => caller.as_ref(),
            Command::Auth { caller, .. } if self.has(Rule::AuditAttribution) => caller.as_ref(),
            _ => None,
        };
        if self.has(Rule::AuditAttribution) && user == Some(&KvCaller::server()) {
            return servers();
        }
        let named = |user: &str| match Principal::new(user) {
            // etcd's API takes any name, and this user must not pass for `anonymous`.
            Err(_) if self.has(Rule::AuditAttribution) => {
                let escaped = String::from_iter(user.escape_default().take(NAME_BYTES_MAX));
                Principal::new(&escaped).ok()
            }
            valid => valid.ok(),
        };
        user.and_then(|caller| named(&caller.user))
            .unwrap_or_else(|| envelope.principal.clone())
    }

    fn note_wall(&mut self, now: WallTime) {
        let (then, wall) = self.record.clock;
        let is_old = wall.0 == 0 || self.cluster_time.ms_since(then) >= CLOCK_EVERY_MS;
        // Cluster time stands still during an outage.
        let has_jumped = self.has(Rule::AuditClockFollowsJumps)
            && now.0.abs_diff(self.wall_now().0) > CLOCK_ERROR_MS;
        if (is_old || has_jumped) && now > WallTime::default() {
            Arc::make_mut(&mut self.record).clock = (self.cluster_time, now);
        }
    }

    /// What has changed since the notes began, up to the event `end`.
    fn take_noted(&self, cx: &mut Context<'_>, first: Option<Change>, end: usize) -> Noted {
        let (begun, keys_begun) = cx.notes.begun;
        let mut changes = Vec::from_iter(first);
        changes.append(&mut cx.notes.steps);
        let ended = cx.notes.ended.drain(..);
        changes.extend(ended.map(|(node, cause)| Change::SessionEnded { node, cause }));
        Noted {
            changes,
            moves: self.moves_in(&cx.events[begun..end]),
            keys: self.changed_keys(keys_begun),
        }
    }

    fn moves_in(&self, events: &[Event]) -> Vec<Move> {
        events.iter().filter_map(|it| move_of(self, it)).collect()
    }

    /// Adds as many items as the changes need.
    fn add_items(&mut self, by: &Principal, trace: TraceId, found: Noted, events: &mut Vec<Event>) {
        let Noted {
            mut changes,
            mut moves,
            mut keys,
        } = found;
        while !changes.is_empty() || !moves.is_empty() || !keys.is_empty() {
            let mut bytes = 0;
            // One order can skip thousands of steps.
            let mut item = match self.has(Rule::SizeLimits) {
                true => take_some(&mut changes, &mut bytes, |change| match change {
                    Change::Step { what, .. } => what.as_stored().len(),
                    _ => 0,
                }),
                false => std::mem::take(&mut changes),
            };
            let some_keys = take_some(&mut keys, &mut bytes, |it| it.key.len());
            if !self.has(Rule::SizeLimits) {
                bytes = 0; // level 2 gives keys and tenures the whole limit each
            }
            let some = take_some(&mut moves, &mut bytes, |found| found.group.as_str().len());
            if !some.is_empty() {
                item.push(Change::Tenures(Moves::pack(some, self.revision)));
            }
            self.add_item(by.clone(), trace, item, some_keys, events);
        }
    }

    /// Records an entry that changes the servers.
    pub fn record_members(
        &mut self,
        index: LogIndex,
        term: Term,
        members: Message,
        events: &mut Vec<Event>,
    ) {
        self.note_applied(index, term);
        if self.record.is_on {
            let changes = vec![Change::Members(members.into())];
            self.add_item(servers(), TraceId::default(), changes, Vec::new(), events);
        }
    }

    /// The wall clock, reckoned from the last caller's.
    fn wall_now(&self) -> WallTime {
        let (then, wall) = self.record.clock;
        match wall.0 {
            0 => wall,
            _ => WallTime(wall.0.saturating_add(self.cluster_time.ms_since(then))),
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
                what.adapt_to(self.feature_level);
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
            index: self.applied_index,
            term: self.applied_term,
            revision: self.revision,
            at: self.wall_now(),
            by,
            trace,
            changes,
        };
        let item = RecordedItem { without_keys, keys };
        Arc::make_mut(&mut self.record)
            .tree
            .add(hash_of(&item.encode()));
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

/// Who decides what nobody ordered.
fn servers() -> Principal {
    Principal::new(SERVERS).expect("a constant, valid name")
}

fn is_led(phase: Phase) -> bool {
    matches!(phase, Phase::Active | Phase::Draining | Phase::Revoking)
}

/// The beginning or end of a tenure that an event tells of.
fn move_of(state: &State, event: &Event) -> Option<Move> {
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
        // A holder that obeys a revocation has not left of its own accord.
        Phase::Vacant
            if *from == Phase::Revoking
                && *cause == Cause::Released
                && state.has(Rule::AuditRevocationCause) =>
        {
            let cause = state
                .group(&tenure.key.group)
                .map_or(Cause::Deleted, |group| {
                    let past = group
                        .history
                        .iter()
                        .find(|it| it.number == tenure.key.number);
                    past.and_then(|it| it.revoked_for).unwrap_or(*cause)
                });
            Moved::Ended { cause }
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
    Some(Change::Ordered {
        what: what.into(),
        on,
        approvals: None,
    })
}
