//! What an agent keeps on disk, and how it turns a database's history into a position.

mod ownership;
mod restart;
mod rollback;
mod tail;
mod vote;

use std::collections::BTreeMap;

use quorate_types::{
    DataId, DataPosition, FencingToken, NodeName, Revision, SessionKey, ShardId, TailRange,
};
use serde::{Deserialize, Serialize};

use crate::driver::{Log, Observation, Role};
use crate::manager::Host;
use crate::status::Promise;
pub use rollback::Restart;
use vote::Vote;

/// A copy that is more promotions behind counts as lost.
const LINEAGES_MAX: usize = 16;

/// The tenure that a history belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    history: String,
    fork: Fork,
    /// Orders the histories of one tenure, so that all agents drop the same ones.
    #[serde(default)]
    serial: u64,
}

/// Where a tenure began. A replica adopts the new history's id before it has got that far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Fork {
    token: FencingToken,
    start: u64,
    parent: Option<String>,
    /// The position of the data that it began with, if that is known.
    #[serde(default)]
    base: Option<DataPosition>,
    /// Without a base: what the append-only file had reached that it began with.
    #[serde(default)]
    loaded: Option<DataPosition>,
    /// The history that it began with, if that is older than the set.
    #[serde(default)]
    adopted: Option<String>,
}

/// One copy of the data. Its vote ends with it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Identity {
    data: DataId,
    run: String,
    /// The history that it began with, while no lineage explains that.
    origin: Option<String>,
    /// Set from the order to lead until the order to follow: new histories are of this tenure.
    fork: Option<Fork>,
    /// Whether it was last seen as a primary with a backlog. Its id then stays until an order.
    #[serde(default)]
    is_settled: bool,
    /// The last tenure that it was told to follow.
    #[serde(default)]
    followed: FencingToken,
    #[serde(default)]
    pin: Option<tail::Pin>,
    /// The last tail that was saved.
    #[serde(default)]
    saved: Option<TailRange>,
    #[serde(flatten)]
    vote: Vote,
    /// Whether it has restarted empty although it had files, as on a volume that is not mounted.
    #[serde(default)]
    lacks_files: bool,
}

impl Identity {
    fn of(seen: &Observation, data: DataId) -> Self {
        let origin = match &seen.log {
            Log::History { id, .. } => Some(id.clone()),
            Log::Position(_) => None,
        };
        Self {
            data,
            run: seen.run.clone(),
            origin,
            ..Self::default()
        }
    }
}

/// An agent's session, and where that ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LastSession {
    pub(crate) key: SessionKey,
    pub(crate) host: Host,
    /// The database's address.
    pub(crate) database: String,
}

/// An agent's memory of one database. Losing it costs the copy's vote, but no safety.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    pub(crate) shard: Option<ShardId>,
    /// Whether the agent may give the database orders.
    pub(crate) is_managed: bool,
    /// The highest token of a poll or a leader.
    pub(crate) fence: FencingToken,
    /// The last tenure under which the database was told to lead.
    pub(crate) led: FencingToken,
    /// The last change of members that this node confirmed.
    pub(crate) confirmed: Revision,
    /// The promise that a restarted agent has to wait out.
    pub(crate) promise: Option<Promise>,
    /// The promise that the copy's replication link renews.
    #[serde(default)]
    pub(crate) link_promise: Option<Promise>,
    pub(crate) lineages: Vec<Lineage>,
    copy: Option<Identity>,
    /// Where the database keeps its files.
    #[serde(default)]
    directory: Option<String>,
    /// Whether the data may have changed outside the set since it last followed or led.
    #[serde(default)]
    is_outside: bool,
    /// Whether the last process had the fence, which marks its files.
    #[serde(default)]
    had_fence: bool,
    /// The last tenure that the data joined.
    joined: FencingToken,
    /// The rank of the files that it last saved as a primary without a backlog. They have no
    /// offset.
    #[serde(default)]
    alone: Option<DataPosition>,
    /// Whether the database had keys, and files to restart from.
    #[serde(default)]
    had_files: bool,
    #[serde(default)]
    pub(crate) last_session: Option<LastSession>,
    /// The last restart of each peer's copy.
    #[serde(default)]
    pub(crate) witnessed: BTreeMap<NodeName, Restart>,
    /// The URLs of the peers' ports, for a start without the servers.
    #[serde(default)]
    pub ports: BTreeMap<NodeName, String>,
}

impl Stored {
    pub(crate) fn data(&self) -> Option<DataId> {
        self.copy.as_ref().map(|it| it.data)
    }

    /// Forgets all about another replica set.
    pub(crate) fn join_shard(&mut self, shard: ShardId) {
        *self = Self {
            shard: Some(shard),
            promise: self.promise,
            link_promise: self.link_promise,
            last_session: self.last_session.take(),
            directory: self.directory.take(),
            ..Self::default()
        };
    }

    /// Call it with an agent's first observation, before [`observe`](Self::observe). The file may
    /// be an old one, and the database may have been in later tenures since. So a history that has
    /// begun without a known cause is not this node's: only the peers can explain it.
    pub(crate) fn check_age(&mut self, seen: &Observation) {
        let is_known = |id: &String| self.lineages.iter().any(|it| it.history == *id);
        let is_unexplained =
            matches!(&seen.log, Log::History { id, has_backlog: true, .. } if !is_known(id));
        if let Some(copy) = &mut self.copy {
            copy.fork.take_if(|_| copy.is_settled && is_unexplained);
        }
    }

    pub(crate) fn is_new_run(&self, seen: &Observation) -> bool {
        self.copy.as_ref().is_none_or(|it| it.run != seen.run)
    }

    /// Takes note of an observation. `new_id` is used if it shows another copy.
    pub(crate) fn observe(&mut self, seen: &Observation, new_id: impl FnOnce() -> DataId) {
        let is_new = self.is_new_run(seen);
        if is_new {
            self.replace_copy(seen, new_id());
            self.check_files(seen);
        }
        self.had_fence = seen.has_fence;
        self.directory.clone_from(&seen.site.directory);
        let is_empty = matches!(seen.log, Log::History { is_empty: true, .. });
        let copy = self.copy.as_mut().expect("it was made above");
        copy.lacks_files |= is_new && is_empty && self.had_files;
        copy.is_settled = matches!(seen.role, Role::Primary | Role::Quiesced)
            && matches!(seen.log, Log::History { has_backlog, .. } if has_backlog);
        // A follower adopts its primary's history, which is not of this node's tenure.
        copy.fork
            .take_if(|_| matches!(seen.role, Role::Following { .. }));
        if let Some(fork) = copy.fork.clone()
            && let Log::History {
                id,
                offset,
                has_backlog,
                ..
            } = &seen.log
            && copy.origin.as_ref() != Some(id)
        {
            if !has_backlog && self.lineages.iter().all(|it| it.history != *id) {
                let (token, offset) = (fork.token, offset.unwrap_or(0) + 1);
                self.alone = Some(DataPosition { token, offset });
            }
            let serial = self.lineages.last().map_or(0, |last| last.serial + 1);
            self.add_lineage(id.clone(), fork, serial);
        }
        // Every first primary begins alone, and its file is probably older than the set.
        let first = self.lineages.first().map(|it| it.fork.token);
        (self.alone).take_if(|it| seen.attached > 0 && (Some(it.token), it.offset) == (first, 1));
        if let Some(position) = self.exact_position(&seen.log) {
            self.joined = position.token;
            self.had_files = seen.has_files && (self.had_files || !is_empty);
            let copy = self.copy.as_mut().expect("it was made above");
            (copy.origin, copy.lacks_files) = (None, false);
        }
    }

    /// Gives up the copy's vote: nobody can say what its data is.
    pub(crate) fn replace_copy(&mut self, seen: &Observation, data: DataId) {
        if matches!(seen.log, Log::History { is_empty: true, .. }) {
            self.joined = FencingToken::ZERO;
        }
        self.copy = Some(Identity::of(seen, data));
    }

    /// Call it before the database is promoted, with its parked log.
    pub(crate) fn begin_tenure(&mut self, token: FencingToken, log: &Log) {
        let base = self.exact_position(log);
        let loaded = self.loaded_rank(log).filter(|_| base.is_none());
        (self.led, self.is_outside) = (token, false);
        let mut fork = Fork {
            token,
            start: 0,
            parent: None,
            base,
            loaded,
            adopted: None,
        };
        self.end_fork();
        let Log::History { id, offset, .. } = log else {
            return self.add_lineage(token.to_string(), fork, 0);
        };
        (fork.start, fork.parent) = (offset.unwrap_or(0), base.map(|_| id.clone()));
        fork.adopted = base.is_none().then(|| id.clone());
        self.copy.as_mut().expect("a log was observed").fork = Some(fork);
    }

    /// Call it before the database is told to follow.
    pub(crate) fn begin_following(&mut self, token: FencingToken) {
        self.end_fork();
        self.is_outside = false;
        self.copy.iter_mut().for_each(|it| it.followed = token);
    }

    /// Call it after [`begin_tenure`](Self::begin_tenure) if an operator has chosen this data. The
    /// other copies are then saved whole, so that no merge repeats what a backup is to undo.
    pub(crate) fn disown_past(&mut self) {
        let own = self.copy.iter_mut().filter_map(|copy| copy.fork.as_mut());
        let known = self.lineages.iter_mut().map(|lineage| &mut lineage.fork);
        for fork in own.chain(known).filter(|fork| fork.token == self.led) {
            (fork.parent, fork.base, fork.loaded) = (None, None, None);
            fork.adopted = None;
        }
    }

    fn end_fork(&mut self) {
        if let Some(copy) = &mut self.copy {
            copy.fork = None;
            copy.pin.iter_mut().for_each(|it| it.is_open = false);
        }
    }

    fn add_lineage(&mut self, history: String, fork: Fork, serial: u64) {
        self.learn(&[Lineage {
            history,
            fork,
            serial,
        }]);
    }

    pub(crate) fn learn(&mut self, lineages: &[Lineage]) {
        for lineage in lineages {
            if self.lineages.iter().all(|it| it.history != lineage.history) {
                self.lineages.push(lineage.clone());
            }
        }
        self.lineages.sort_by_key(|it| (it.fork.token, it.serial));
        let excess = self.lineages.len().saturating_sub(LINEAGES_MAX);
        self.lineages.drain(..excess);
    }

    /// The position with which this copy may vote.
    pub(crate) fn position(&self, log: &Log) -> Option<DataPosition> {
        let known = self.exact_position(log).or_else(|| self.loaded_rank(log));
        known.or_else(|| {
            let Log::History {
                id,
                offset,
                is_empty,
                is_append_only,
                ..
            } = log
            else {
                return None;
            };
            // Such a copy has no vote, so this only ranks the survivors of a cold start. Of
            // append-only files without a marker, the last primary's comes first.
            let at = |token, offset| DataPosition { token, offset };
            let rank = match *offset {
                _ if *is_empty => DataPosition::default(),
                // An offset in an unknown history is from a file older than all known tenures.
                Some(offset @ 2..) => at(FencingToken::ZERO, offset),
                // So is an RDB file without one, unless the primary had no backlog.
                _ if !is_append_only => self.alone.unwrap_or(at(FencingToken::ZERO, 1)),
                _ => {
                    let joined = at(self.joined, u64::from(self.led >= self.joined));
                    self.alone.unwrap_or_default().max(joined)
                }
            };
            // One that has kept its vote did so by its file, which a failed sync has since voided.
            let copy = self.copy.as_ref()?;
            (copy.origin.as_ref() == Some(id) && copy.vote == Vote::New).then_some(rank)
        })
    }

    /// The position of data that could be promoted as it is.
    pub(crate) fn position_to_lead(&self, seen: &Observation) -> Option<DataPosition> {
        self.position(&seen.log).filter(|_| !seen.is_loading())
    }

    /// The most that a copy can have confirmed before a full sync dropped its data.
    pub(crate) fn dropped_position(&self, seen: &Observation) -> Option<DataPosition> {
        let (copy, Log::History { id, .. }) = (self.copy.as_ref()?, &seen.log) else {
            return None;
        };
        let known = self.position_in(id, seen.resync?.dropped);
        known.or_else(|| match copy.pin.as_ref().and_then(|pin| pin.log_of(id)) {
            Some(log) => self.position(log),
            None => (copy.origin.as_ref() == Some(id))
                .then(|| copy.vote.complete_at().unwrap_or_default()),
        })
    }

    /// The position of a log whose history is this replica set's.
    pub(crate) fn exact_position(&self, log: &Log) -> Option<DataPosition> {
        match log {
            Log::Position(position) => Some(*position),
            Log::History { id, offset, .. } => self.position_in(id, (*offset)?),
        }
    }

    fn position_in<'a>(&'a self, mut history: &'a str, offset: u64) -> Option<DataPosition> {
        for _ in 0..LINEAGES_MAX {
            let fork = &self.lineages.iter().find(|it| it.history == history)?.fork;
            let token = fork.token;
            match &fork.parent {
                _ if offset >= fork.start => return Some(DataPosition { token, offset }),
                Some(parent) => history = parent,
                None => return Some(DataPosition::default()),
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn seen(run: &str, role: Role, history: &str, offset: u64) -> Observation {
        Observation {
            run: run.into(),
            site: crate::Site::default(),
            address: String::new(),
            role,
            log: Log::History {
                id: history.into(),
                offset: Some(offset),
                is_empty: false,
                is_append_only: false,
                has_backlog: history != "alone",
                loaded: None,
            },
            attached: u32::from(history == "b"),
            priority: 0,
            is_hidden: false,
            has_fence: true,
            link: crate::LinkState::default(),
            version: Vec::new(),
            marked: None,
            shutdown: None,
            resync: None,
            has_files: true,
            refusal: None,
            weakness: None,
            is_tail_saved: false,
        }
    }

    #[test]
    fn a_running_replica_saves_its_copy_if_its_history_is_forgotten() {
        let lineage = |token: u64| Lineage {
            history: token.to_string(),
            fork: Fork {
                token: FencingToken(token),
                start: 10 * token,
                parent: None,
                base: None,
                loaded: None,
                adopted: None,
            },
            serial: 0,
        };
        let parked = seen("1", Role::Parked, "1", 15);
        // One leader began from an empty server, the other after too many promotions.
        for last in [2, LINEAGES_MAX as u64 + 2] {
            let mut stored = Stored::default();
            stored.join_shard(ShardId(1));
            stored.learn(&[lineage(1)]);
            stored.observe(&parked, || DataId(1));
            stored.learn(&Vec::from_iter((2..=last).map(lineage)));
            assert!(
                stored
                    .unsaved_tail(&parked.log, FencingToken(last))
                    .is_some()
            );
        }
    }

    #[test]
    fn an_old_file_does_not_claim_the_history_of_a_later_tenure() {
        // In the second case the agent has died while it promoted the database.
        for (was_seen_leading, token) in [(true, None), (false, Some(7))] {
            let (mut stored, empty) = (Stored::default(), seen("1", Role::Parked, "a", 0));
            stored.observe(&empty, || DataId(1));
            stored.begin_tenure(FencingToken(7), &empty.log);
            if was_seen_leading {
                stored.observe(&seen("1", Role::Primary, "b", 50), || DataId(1));
            }
            let found = seen("1", Role::Parked, "later", 90);
            stored.check_age(&found);
            stored.observe(&found, || DataId(2));
            assert_eq!(stored.position(&found.log).map(|it| it.token.0), token);
        }
    }

    #[test]
    fn a_copy_without_an_offset_is_saved_unless_its_resync_has_begun() {
        let (mut leader, mut replica) = (Stored::default(), Stored::default());
        let empty = seen("1", Role::Parked, "a", 0);
        leader.observe(&empty, || DataId(1));
        leader.begin_tenure(FencingToken(7), &empty.log);
        leader.observe(&seen("1", Role::Primary, "b", 50), || DataId(1));
        let mut own = seen("2", Role::Parked, "b", 60);
        replica.join_shard(ShardId(1));
        replica.learn(&leader.lineages);
        replica.observe(&own, || DataId(2));
        if let Log::History { offset, .. } = &mut own.log {
            *offset = None;
        }
        for (followed, is_saved) in [(7, true), (8, false)] {
            replica.begin_following(FencingToken(followed));
            let tail = replica.unsaved_tail(&own.log, FencingToken(8));
            assert_eq!(tail.is_some(), is_saved);
        }
    }

    #[test]
    fn a_tail_has_a_gap_only_if_its_backlog_was_lost_even_after_a_restart() {
        for (history, has_gap) in [("b", false), ("resumed", false), ("alone", true)] {
            let (mut old, mut new) = (Stored::default(), Stored::default());
            let empty = seen("1", Role::Parked, "a", 0);
            old.join_shard(ShardId(1));
            old.observe(&empty, || DataId(1));
            old.begin_tenure(FencingToken(7), &empty.log);
            old.observe(&seen("1", Role::Primary, "b", 50), || DataId(1));

            let copied = seen("2", Role::Parked, "b", 50);
            new.learn(&old.lineages);
            new.observe(&copied, || DataId(2));
            new.begin_tenure(FencingToken(8), &copied.log);
            new.observe(&seen("2", Role::Primary, "d", 50), || DataId(2));

            let returned = seen("1", Role::Parked, history, 60);
            old.observe(&returned, || DataId(1));
            old.learn(&new.lineages);
            let tail = old.unsaved_tail(&returned.log, FencingToken(8)).unwrap();
            assert_eq!(tail.has_gap, has_gap);

            let restarted = seen("3", Role::Parked, history, 50);
            old.observe(&restarted, || DataId(3));
            let tail = old.unsaved_tail(&restarted.log, FencingToken(8));
            assert_eq!(tail.is_some(), has_gap);
        }
    }

    #[test]
    fn a_restarted_replica_saves_its_copy_if_the_leader_has_skipped_its_tenure() {
        let mut stored = Stored::default();
        stored.join_shard(ShardId(1));
        let base = DataPosition {
            token: FencingToken(1),
            offset: 10,
        };
        stored.learn(&[2, 3].map(|token| Lineage {
            history: token.to_string(),
            fork: Fork {
                token: FencingToken(token),
                start: 10,
                parent: None,
                base: Some(base),
                loaded: None,
                adopted: None,
            },
            serial: 0,
        }));
        stored.observe(&seen("1", Role::Parked, "2", 50), || DataId(1));
        let restarted = seen("2", Role::Parked, "new", 0);
        stored.observe(&restarted, || DataId(2));
        assert!(
            stored
                .unsaved_tail(&restarted.log, FencingToken(3))
                .is_some()
        );
    }

    #[test]
    fn file_of_a_primary_without_a_backlog_ranks_above_its_replicas() {
        for (histories, expected) in [
            (&["alone"][..], (7, 53)),
            (&["b", "alone"], (7, 53)),
            (&["alone", "b"], (7, 53)),
            (&["b", "c"], (0, 1)),
        ] {
            let (mut stored, token) = (Stored::default(), FencingToken(7));
            let parked = seen("1", Role::Parked, "a", 0);
            stored.observe(&parked, || DataId(1));
            stored.begin_tenure(token, &parked.log);
            for history in histories {
                stored.observe(&seen("1", Role::Primary, history, 52), || DataId(1));
            }
            let restarted = seen("2", Role::Parked, "d", 0);
            stored.observe(&restarted, || DataId(2));
            let position = stored.position(&restarted.log).unwrap();
            assert_eq!((position.token.0, position.offset), expected);
        }
    }
}
