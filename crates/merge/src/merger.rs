//! One pass over a tail.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use quorate_types::{DataPosition, DivergenceOrder};

use crate::keys::KeyFilter;
use crate::rules::{Rules, Strategy};
use crate::step::{Edit, Outcome, Plan, Step, Verdict};
use crate::write::{Change, Doubt, Effect, Write};

/// A larger write would stall the leader's other clients.
const CHANGES_MAX: usize = 1_000;
const WRITE_BYTES_MAX: usize = 16 << 20;
const BATCH_BYTES: usize = 1 << 20;
/// How many numbers a dry run remembers.
const ASSUMED_MAX: usize = 100_000;
const UNKNOWN: &str = "no rule can merge this command, or its database is not known";
const TOO_LARGE: &str = "it is too large to be merged in one step";
const UNFIT: &str = "its rule cannot merge this command";
const EVICTION: &str = "it may be an eviction, not a client's deletion";
const FIELD_EXPIRY: &str = "its field has an expiry time, or is gone at the tail's end";

/// Plans a tail's writes in batches.
///
/// First [`survey`](Self::survey) the whole tail. Then
/// [`push`](Self::push) every write of it in order, as long as the batch
/// [`has_room`](Self::has_room). Then give the [`steps`](Self::steps) to the leader, and its
/// verdicts to [`finish`](Self::finish). Never store a verdict as known before the leader's
/// replicas have it. After a failure, begin again: the leader's ledger keeps a write from being
/// applied twice.
pub struct Merger {
    rules: Rules,
    order: DivergenceOrder,
    history: Vec<DataPosition>,
    held: KeyFilter,
    /// Keys that the tail changes in a way that no rule can merge.
    undone: KeyFilter,
    /// A dry run's numbers, by [`cell_of`].
    assumed: BTreeMap<u64, f64>,
    steps: Vec<Step>,
    /// One for each write of the batch; `None` for those that have a step.
    verdicts: Vec<Option<Verdict>>,
    batch_bytes: usize,
}

fn cell_of(change: &Change) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one((change.db, &change.key, &change.field))
}

impl Merger {
    /// `history` has the last position of each tenure in the leader's history. It must be final:
    /// W replicas have joined that leader.
    #[must_use]
    pub fn new(rules: Rules, order: DivergenceOrder, history: Vec<DataPosition>) -> Self {
        Self {
            rules,
            order,
            history,
            held: KeyFilter::default(),
            undone: KeyFilter::default(),
            assumed: BTreeMap::new(),
            steps: Vec::new(),
            verdicts: Vec::new(),
            batch_bytes: 0,
        }
    }

    /// Notes what a write undoes, such as an expired key's deletion. Merging the earlier writes
    /// without it would bring that data back for good.
    ///
    /// Under `unchanged`, an earlier write may delete what this one rebuilds. So there it also
    /// counts if this one is held for its size, or for another of its keys.
    pub fn survey(&mut self, write: &Write, now_ms: u64) {
        if write.is_merge || write.position.is_in(&self.history) {
            return;
        }
        let is_held = self.is_discarded(write, 0).is_err();
        for change in &write.changes {
            let has_expired = change
                .expires_at_ms
                .is_some_and(|it| (1..=now_ms).contains(&it));
            match self.strategy(change, 0) {
                // An earlier write may have set a later time.
                _ if has_expired => self.undone.insert(change),
                Err(UNFIT | UNKNOWN | EVICTION | FIELD_EXPIRY) => self.undone.insert(change),
                Ok(Strategy::Unchanged) if is_held && change.effect != Effect::Expire => {
                    self.undone.insert(change);
                }
                _ => {}
            }
        }
    }

    /// Whether a write can join the batch. An empty batch takes any.
    #[must_use]
    pub fn has_room(&self, write: &Write, changes_max: usize) -> bool {
        let edits = || self.steps.iter().flat_map(Step::edits);
        // A dry run stores nothing, so a write needs the verdicts of those before it.
        let waits = self.order == DivergenceOrder::DryRun
            && edits().any(|edit| write.changes.iter().any(|it| it.key == edit.change.key));
        !waits
            && self.batch_bytes < BATCH_BYTES
            && self.verdicts.len().max(edits().count()) < changes_max.max(1)
    }

    /// Adds a write, with its verdict from the last complete merge.
    pub fn push(&mut self, write: Write, known: Verdict, now_ms: u64) {
        let has_survived = write.position.is_in(&self.history);
        if !has_survived
            && (write.is_merge || matches!(known.outcome, Outcome::Discarded | Outcome::Superseded))
        {
            // Later writes cannot be repeated on a key that lacks this one.
            for change in &write.changes {
                if self
                    .rules
                    .find(change)
                    .is_some_and(|it| it.merge == Strategy::Unchanged)
                {
                    self.held.insert(change);
                }
            }
        }
        let superseded = |reason| Some(Verdict::new(Outcome::Superseded, reason));
        let verdict = match known.outcome {
            Outcome::Held if has_survived => superseded("the leader's history has it"),
            Outcome::Held if write.is_merge => superseded("it is part of an earlier merge"),
            Outcome::Held => None,
            _ => Some(known),
        };
        if verdict.is_none() {
            self.push_step(write, now_ms);
        }
        self.verdicts.push(verdict);
    }

    fn push_step(&mut self, write: Write, now_ms: u64) {
        let (position, key) = (
            write.position,
            write
                .changes
                .first()
                .map(|it| it.key.clone())
                .unwrap_or_default(),
        );
        self.batch_bytes += write.cost_bytes();
        let plan = match self.is_discarded(&write, now_ms) {
            Ok(true) => Plan::Discard,
            Ok(false) => Plan::Apply(write.changes.into_iter().map(|it| self.edit(it)).collect()),
            Err(reason) => {
                write.changes.iter().for_each(|it| self.held.insert(it));
                Plan::Hold(reason.into())
            }
        };
        self.steps.push(Step {
            position,
            key,
            plan,
        });
    }

    /// Whether a write is discarded or applied. An error says why it is held.
    fn is_discarded(&self, write: &Write, now_ms: u64) -> Result<bool, &'static str> {
        if self.order == DivergenceOrder::Discard {
            return Ok(true);
        }
        if write.changes.is_empty() {
            return Err(UNKNOWN);
        }
        let is_large = write.changes.len() > CHANGES_MAX || write.cost_bytes() > WRITE_BYTES_MAX;
        let mut discards = 0;
        for change in &write.changes {
            // The survey has marked a large write's own keys, which would be a misleading reason.
            let strategy = self.strategy(change, now_ms);
            let strategy = strategy.map_err(|why| if is_large { TOO_LARGE } else { why })?;
            discards += usize::from(strategy == Strategy::Discard);
        }
        if write.changes.iter().any(|it| self.held.contains(it)) {
            return Err("an earlier write to its key is not merged");
        }
        match discards {
            _ if discards == write.changes.len() => Ok(true),
            1.. => Err("the rules discard only a part of this transaction"),
            _ if is_large => Err(TOO_LARGE),
            _ => Ok(false),
        }
    }

    fn strategy(&self, change: &Change, now_ms: u64) -> Result<Strategy, &'static str> {
        if matches!(change.effect, Effect::Unknown | Effect::Everything) {
            return Err(UNKNOWN);
        }
        let rule = self.rules.find(change).ok_or("no rule matches its key")?;
        let fits = match (rule.merge, change.effect) {
            (Strategy::Hold, _) => return Err("its rule holds it"),
            (Strategy::Discard, _) => return Ok(rule.merge),
            (_, Effect::Expire)
            | (Strategy::Add | Strategy::Unchanged, Effect::Add(_))
            | (Strategy::Max | Strategy::Unchanged, Effect::Assign(_))
            | (Strategy::Union, Effect::Insert) => true,
            (strategy, _) => strategy == Strategy::Unchanged && rule.bounds() == [None, None],
        };
        match change.expires_at_ms {
            _ if !fits => Err(UNFIT),
            _ if change.doubt == Some(Doubt::Eviction) => Err(EVICTION),
            _ if change.doubt == Some(Doubt::FieldExpiry) => Err(FIELD_EXPIRY),
            Some(at_ms) if at_ms <= now_ms => Err("its key has expired, or the tail deletes it"),
            _ if self.undone.contains(change) => {
                Err("its rule cannot merge another write to its key, which may undo it")
            }
            _ => Ok(rule.merge),
        }
    }

    fn edit(&self, change: Change) -> Edit {
        let rule = self
            .rules
            .find(&change)
            .expect("it would be held without one");
        let [min, max] = rule.bounds();
        let assumed = self.assumed.get(&cell_of(&change)).copied();
        Edit {
            change,
            merge: rule.merge,
            min,
            max,
            assumed,
        }
    }

    /// The batch for the leader. It may be empty.
    #[must_use]
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Takes a verdict for each step, and returns one for each write of the batch.
    ///
    /// # Panics
    /// If a verdict is missing.
    pub fn finish(&mut self, mut verdicts: Vec<Verdict>) -> Vec<Verdict> {
        for (step, verdict) in self.steps.drain(..).zip(&mut verdicts) {
            // Another node's copy of the tail may have discarded it.
            let blocks = |it: &&Edit| {
                verdict.outcome == Outcome::Held
                    || verdict.outcome != Outcome::Merged && it.merge == Strategy::Unchanged
            };
            step.edits()
                .iter()
                .filter(blocks)
                .for_each(|it| self.held.insert(&it.change));
            for (edit, value) in step.edits().iter().zip(std::mem::take(&mut verdict.values)) {
                let has_room = edit.assumed.is_some() || self.assumed.len() < ASSUMED_MAX;
                if let Some(value) =
                    value.filter(|_| self.order == DivergenceOrder::DryRun && has_room)
                {
                    self.assumed.insert(cell_of(&edit.change), value);
                }
            }
        }
        self.batch_bytes = 0;
        let mut verdicts = verdicts.into_iter();
        let all = self
            .verdicts
            .drain(..)
            .map(|it| it.or_else(|| verdicts.next()));
        all.collect::<Option<_>>().expect("each step has a verdict")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Found;

    const RULES: &str =
        "rule = [{ keys = 'stock:*', merge = 'add', min = 0 }, { keys = 'best', merge = 'max' },
        { keys = 'cache', merge = 'discard' }, { keys = 'user:*', merge = 'unchanged' }]";

    #[test]
    fn write_that_another_copy_has_discarded_holds_those_that_build_on_it() {
        let mut merger = Merger::new(
            Rules::parse(RULES.as_bytes()).unwrap(),
            DivergenceOrder::Merge,
            Vec::new(),
        );
        let write = Write::new(
            DataPosition::default(),
            vec![Change::new("user:1".into(), Effect::Other, Vec::new())],
        );
        merger.push(write.clone(), Verdict::default(), 0);
        merger.finish(vec![Verdict::new(Outcome::Discarded, "")]);
        merger.push(write, Verdict::default(), 0);
        assert!(matches!(merger.steps()[0].plan, Plan::Hold(_)));
    }

    #[test]
    fn any_change_that_cannot_be_merged_holds_the_earlier_ones_to_its_key() {
        let write = |effect| {
            Write::new(
                DataPosition::default(),
                vec![Change::new("stock:a".into(), effect, Vec::new())],
            )
        };
        for later in [
            Effect::Other,
            Effect::Assign(0.0),
            Effect::Unknown,
            Effect::Everything,
        ] {
            let mut merger = Merger::new(
                Rules::parse(RULES.as_bytes()).unwrap(),
                DivergenceOrder::Merge,
                Vec::new(),
            );
            merger.survey(&write(later), 0);
            merger.push(write(Effect::Add(1.0)), Verdict::default(), 0);
            assert!(matches!(merger.steps()[0].plan, Plan::Hold(_)), "{later:?}");
        }
    }

    #[test]
    fn a_doubtful_change_holds_all_writes_to_its_key_unless_the_rule_discards_them() {
        for (key, doubt, reason) in [
            ("user:1", Doubt::Eviction, Some(EVICTION)),
            ("user:1", Doubt::FieldExpiry, Some(FIELD_EXPIRY)),
            ("stock:a", Doubt::FieldExpiry, Some(FIELD_EXPIRY)),
            ("cache", Doubt::Eviction, None),
            ("cache", Doubt::FieldExpiry, None),
        ] {
            let writes = [None, Some(doubt), None].map(|doubt| {
                let mut change = Change::new(key.into(), Effect::Add(1.0), Vec::new());
                change.doubt = doubt;
                Write::new(DataPosition::default(), vec![change])
            });
            let rules = Rules::parse(RULES.as_bytes()).unwrap();
            let mut merger = Merger::new(rules, DivergenceOrder::Merge, Vec::new());
            writes.iter().for_each(|write| merger.survey(write, 0));
            for write in writes {
                merger.push(write, Verdict::default(), 0);
            }
            let expected = reason.map_or(Plan::Discard, |reason| Plan::Hold(reason.into()));
            assert_eq!(merger.steps()[1].plan, expected);
            assert!(merger.steps().iter().all(|step| step.edits().is_empty()));
        }
    }

    #[test]
    fn a_key_is_not_deleted_if_its_rebuilding_cannot_be_merged() {
        let write = |keys: Vec<&str>| {
            let changes = keys
                .into_iter()
                .map(|it| Change::new(it.into(), Effect::Other, Vec::new()));
            Write::new(DataPosition::default(), changes.collect())
        };
        for rebuilt in [
            vec!["user:1"; CHANGES_MAX + 1],
            vec!["user:1", "no rule"],
            vec!["user:1", "cache"],
        ] {
            let mut merger = Merger::new(
                Rules::parse(RULES.as_bytes()).unwrap(),
                DivergenceOrder::Merge,
                Vec::new(),
            );
            merger.survey(&write(rebuilt), 0);
            merger.push(write(vec!["user:1"]), Verdict::default(), 0);
            assert!(matches!(merger.steps()[0].plan, Plan::Hold(_)));
        }
    }

    #[test]
    fn dry_run_follows_rules_bounds_and_held_keys() {
        use Effect::{Add, Assign, Everything, Other};
        use Outcome::{Discarded, Held, Merged, Superseded};
        let cases: [(&[(&str, Effect)], Outcome); 18] = [
            (&[("stock:a", Add(-1.0))], Superseded), // the history has it
            (&[], Held),
            (&[("stock:a", Add(-3.0)), ("stock:a", Add(1.0))], Merged),
            (&[("stock:b", Add(1.0)), ("stock:a", Add(-1.0))], Held),
            (&[("stock:b", Add(1.0))], Held),
            (&[("stock:c", Assign(1.0))], Held),
            (&[("stock:d", Add(1e16))], Held),
            (&[("stock:checked", Add(1.0))], Held),
            (&[("best", Assign(5.0))], Merged),
            (&[("best", Assign(4.0))], Superseded),
            (&[("best", Assign(3.0)), ("stock:g", Add(1.0))], Held),
            (&[("cache", Other)], Discarded),
            (&[("cache", Other), ("stock:e", Add(1.0))], Held),
            (&[("user:same", Other)], Merged),
            (&[("user:changed", Other)], Held),
            (&[("nobody's", Other)], Held),
            (&[("", Everything)], Held),
            (&[("stock:f", Add(1.0))], Held),
        ];
        let rules = Rules::parse(RULES.as_bytes()).unwrap();
        let mut position = DataPosition::default();
        let mut merger = Merger::new(rules, DivergenceOrder::DryRun, vec![position]);
        for (changes, expected) in cases {
            let all = changes
                .iter()
                .map(|(key, effect)| Change::new((*key).into(), *effect, Vec::new()));
            merger.push(Write::new(position, all.collect()), Verdict::default(), 1);
            position.offset += 1;
            let read = |it: &Change| Found {
                number: Some(2.0),
                is_unchanged: Some(it.key.text() == "user:same"),
            };
            let decide = |step: &Step| {
                step.decide(read, |all| {
                    match all[0].change.key.text() == "stock:checked" {
                        true => Err("no".into()),
                        false => Ok(()),
                    }
                })
            };
            let verdicts = merger.steps().iter().map(decide).collect();
            assert_eq!(merger.finish(verdicts)[0].outcome, expected, "{changes:?}");
        }
    }
}
