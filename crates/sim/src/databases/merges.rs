//! Tails are saved and merged by the shipping `Merger`. Each write changes one of a few counters,
//! which no merge may leave negative. The checks read only the model's data.

use std::collections::{BTreeMap, BTreeSet};

use quorate_failover::Tail;
use quorate_merge::{Change, Effect, Found, Merger, Outcome, Rules, Step, Write};
use quorate_types::{DataPosition, DivergenceOrder};

use super::World;
use super::redis::Mode;
use crate::checkers::Verdict;

const RULES: &[u8] = b"rule = [{ keys = '*', merge = 'add', min = 0 }]";

#[derive(Default)]
pub(super) struct Merges {
    tails: Vec<SavedTail>,
    /// For each write of a merge: its entry in the ledger, and the client's write that it repeats.
    origins: BTreeMap<u64, (DataPosition, u64)>,
    /// The writes in tails and snapshots.
    saved: BTreeSet<u64>,
    /// The writes of merges that a primary has synced to its file.
    synced: BTreeSet<u64>,
    /// The clients' writes whose merges were lost with such a file, and with all other copies.
    lost: BTreeSet<u64>,
    /// Whether a host has lost data or its agent's file. Its position may then be unknown.
    pub(super) has_damage: bool,
}

struct SavedTail {
    host: usize,
    writes: Vec<(DataPosition, u64)>,
    history: Option<Vec<DataPosition>>,
    pass: Option<Pass>,
    /// Those of the last complete pass.
    verdicts: Vec<quorate_merge::Verdict>,
    passes_left: u8,
}

/// A merge on one connection.
struct Pass {
    /// The primary, its history, and the merging agent's life.
    connection: (usize, u64, u64),
    merger: Merger,
    verdicts: Vec<quorate_merge::Verdict>,
    /// The primary's offset after the last batch.
    offset: usize,
}

/// The counter that a client's write changes, and by how much.
fn meaning(id: u64) -> (u64, i64) {
    let mixed = id.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    (mixed % 8, if mixed / 8 % 9 < 5 { 1 } else { -1 })
}

impl Merges {
    fn original(&self, id: u64) -> u64 {
        self.origins.get(&id).map_or(id, |it| it.1)
    }

    pub(super) fn is_saved(&self, id: u64) -> bool {
        self.saved.contains(&id)
    }

    /// Notes the writes that the set's copies still have. Only a file that is gone excuses a loss:
    /// a power cut must undo no merge whose outcome is listed.
    pub(super) fn note_kept(&mut self, kept: &BTreeSet<u64>) {
        let lost = self.synced.difference(kept);
        self.lost.extend(lost.map(|id| self.origins[id].1));
    }
}

impl World {
    /// A node that has left the set does not know which history is final.
    pub(super) fn merges_are_done(&self) -> bool {
        let has_left = |at: usize| !self.members().contains(&self.hosts[at].name);
        self.merges
            .tails
            .iter()
            .all(|it| it.passes_left == 0 || has_left(it.host))
    }

    /// Does what the driver `redis` does. Returns whether the tail is saved.
    pub(super) fn save_tail(&mut self, at: usize, tail: &Tail) -> bool {
        let (id, redis) = (self.new_id(), &mut self.hosts[at].redis);
        if redis.mode != Mode::Parked {
            return false;
        }
        // Reading the backlog takes a promotion.
        redis.history = id;
        if self.random.bool() {
            return false;
        }
        let from = (tail.range.fork.offset as usize).min(redis.writes.len());
        self.merges.saved.extend(&redis.writes[from..]);
        if tail.range.fork == DataPosition::default() {
            return true;
        }
        let position = |offset| {
            let tenure = tail.tenures.iter().find(|it| it.offset >= offset);
            DataPosition {
                offset,
                ..*tenure.unwrap_or(&tail.range.end)
            }
        };
        let writes = (from as u64 + 1..)
            .map(position)
            .zip(redis.writes[from..].iter().copied())
            .collect();
        self.merges.tails.push(SavedTail {
            host: at,
            writes,
            history: None,
            pass: None,
            verdicts: Vec::new(),
            passes_left: 2,
        });
        self.count("tails saved");
        true
    }

    /// Call it when a database is told to follow: what the primary lacks must be saved.
    pub(super) fn check_saved(&self, at: usize, of: usize) -> Verdict {
        let (own, theirs) = (&self.hosts[at].redis, &self.hosts[of].redis);
        if theirs.mode != Mode::Primary || self.merges.has_damage {
            return Ok(());
        }
        let common = own
            .writes
            .iter()
            .zip(&theirs.writes)
            .take_while(|(a, b)| a == b)
            .count();
        match own.writes[common..]
            .iter()
            .find(|it| !self.merges.saved.contains(it))
        {
            Some(id) => self.violation("tails_are_saved", format!("n{at} drops write {id}")),
            None => Ok(()),
        }
    }

    pub(super) fn tick_merges(&mut self) {
        let mut tails = std::mem::take(&mut self.merges.tails);
        for tail in tails.iter_mut().filter(|it| it.passes_left > 0) {
            if self.random.u8(..8) == 0 {
                self.advance_merge(tail);
            }
        }
        self.merges.tails = tails;
    }

    fn advance_merge(&mut self, tail: &mut SavedTail) -> Option<()> {
        let (life, view) = self.agent_view(tail.host)?;
        if tail.history.is_none() {
            let last = tail.writes.last().map(|it| it.0.token);
            tail.history = view
                .final_history
                .map(|it| it.0)
                .filter(|it| it.last().map(|it| it.token) > last);
        }
        let (history, primary) = (tail.history.as_ref()?, self.writable().next()?);
        if history.first().map(|it| it.token) > tail.writes.first().map(|it| it.0.token) {
            tail.passes_left = 0;
            return None;
        }
        let redis = &self.hosts[primary].redis;
        (self.is_linked(tail.host, primary) && redis.serves_clients(self.now_ms)).then_some(())?;
        let connection = (primary, redis.history, life);
        if tail
            .pass
            .take_if(|it| it.connection != connection)
            .is_some()
        {
            self.count("merges interrupted");
        }
        let pass = tail.pass.get_or_insert_with(|| {
            let rules = Rules::parse(RULES).expect("valid rules");
            Pass {
                connection,
                merger: Merger::new(rules, DivergenceOrder::Merge, history.clone()),
                verdicts: Vec::new(),
                offset: 0,
            }
        });
        let Some(&(position, id)) = tail.writes.get(pass.verdicts.len()) else {
            let mut replicas = self
                .hosts
                .iter()
                .map(|it| &it.redis)
                .filter(|it| it.follows(primary) && !it.is_stray);
            let joined = self.hosts[primary].redis.parent.1 + 1;
            replicas.find(|it| {
                it.history == connection.1 && it.writes.len() >= pass.offset.max(joined)
            })?;
            self.sync_file(primary, pass.offset);
            (tail.verdicts, tail.passes_left) = (tail.pass.take()?.verdicts, tail.passes_left - 1);
            return None;
        };
        let (counter, amount) = meaning(self.merges.original(id));
        let change = Change::new(
            counter.to_string().as_str().into(),
            Effect::Add(amount as f64),
            Vec::new(),
        );
        let mut write = Write::new(position, vec![change]);
        write.is_merge = self.merges.origins.contains_key(&id);
        pass.merger.push(
            write,
            tail.verdicts
                .get(pass.verdicts.len())
                .cloned()
                .unwrap_or_default(),
            0,
        );
        let verdicts = pass
            .merger
            .steps()
            .iter()
            .map(|it| self.apply_step(primary, it, id))
            .collect();
        pass.verdicts.extend(pass.merger.finish(verdicts));
        pass.offset = self.hosts[primary].redis.writes.len();
        None
    }

    /// The driver waits until the primary's file has so many writes.
    fn sync_file(&mut self, primary: usize, offset: usize) {
        let (redis, merges) = (&mut self.hosts[primary].redis, &mut self.merges);
        redis.files.1 = redis.files.1.max(offset);
        let synced = redis.writes[..offset].iter();
        (merges.synced).extend(synced.filter(|id| merges.origins.contains_key(id)));
    }

    fn apply_step(&mut self, primary: usize, step: &Step, id: u64) -> quorate_merge::Verdict {
        let (data, merges) = (&self.hosts[primary].redis.writes, &self.merges);
        if data.iter().any(|it| {
            merges
                .origins
                .get(it)
                .is_some_and(|it| it.0 == step.position)
        }) {
            self.count("writes found in the ledger");
            return quorate_merge::Verdict::new(Outcome::Merged, "");
        }
        let original = merges.original(id);
        let changes = data.iter().map(|it| meaning(merges.original(*it)));
        let sum: i64 = changes
            .filter(|it| it.0 == meaning(original).0)
            .map(|it| it.1)
            .sum();
        let verdict = step.decide(
            |_| Found {
                number: Some(sum as f64),
                is_unchanged: None,
            },
            |_| Ok(()),
        );
        if verdict.outcome == Outcome::Merged {
            let id = self.new_id();
            self.merges.origins.insert(id, (step.position, original));
            self.hosts[primary].redis.writes.push(id);
        }
        self.count(if verdict.outcome == Outcome::Merged {
            "writes merged"
        } else {
            "writes held"
        });
        verdict
    }

    /// Call it when the set is whole again.
    pub(super) fn check_merges(&self) -> Verdict {
        let primary = self.writable().next().expect("a whole set has one");
        let (mut applied, mut counters) = (BTreeSet::new(), BTreeMap::<u64, i64>::new());
        for id in &self.hosts[primary].redis.writes {
            let original = self.merges.original(*id);
            let counter = counters.entry(meaning(original).0).or_default();
            *counter += meaning(original).1;
            if !applied.insert(original) {
                return self.violation(
                    "writes_are_merged_once",
                    format!("write {original} is applied twice"),
                );
            }
            if original != *id && *counter < 0 {
                return self.violation(
                    "merges_keep_invariants",
                    format!("write {original} leaves {counter}"),
                );
            }
        }
        let listed = self
            .merges
            .tails
            .iter()
            .flat_map(|it| it.writes.iter().zip(&it.verdicts));
        let mut claimed = listed.filter(|((_, id), it)| {
            it.outcome != Outcome::Held && !self.merges.origins.contains_key(id)
        });
        match claimed.find(|((_, id), _)| !applied.contains(id) && !self.merges.lost.contains(id)) {
            Some(((_, id), it)) => self.violation(
                "outcomes_are_true",
                format!("write {id} is missing, but {it:?}"),
            ),
            None => Ok(()),
        }
    }
}
