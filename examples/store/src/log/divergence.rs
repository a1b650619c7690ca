//! A log's tail as the SDK takes it, and merged writes as the log stores them.

use std::io;

use quorate_client::divergence::{
    self, Effect, Found, Outcome, Scope, Step, TailRange, Verdict, Write,
};
use quorate_client::{DataPosition, FencingToken, Revision, ShardKey};

use super::{Change, Entry, Log, decode, encode};
use crate::disk::replace_file;

impl Log {
    /// The last position of each tenure.
    pub(crate) fn history(&self) -> Vec<DataPosition> {
        let tenures = self.entries.chunk_by(|a, b| a.at.token == b.at.token);
        let ends = tenures.filter_map(|it| Some(it.last()?.at));
        [DataPosition::default()].into_iter().chain(ends).collect()
    }

    /// The position of the last entry up to `at`.
    pub(crate) fn last_until(&self, at: DataPosition) -> DataPosition {
        self.entries
            .iter()
            .map(|it| it.at)
            .rfind(|it| *it <= at)
            .unwrap_or_default()
    }

    /// The first of the tenures that this copy has led in a row, if its last entry is of one.
    fn led_since(&self) -> Option<FencingToken> {
        let text = std::fs::read(self.path.with_extension("led")).ok()?;
        let [first, last] = serde_json::from_slice::<[FencingToken; 2]>(&text).ok()?;
        (first..=last).contains(&self.end().token).then_some(first)
    }

    pub(super) fn note_led(&self, token: FencingToken) -> io::Result<()> {
        let text = serde_json::to_vec(&[self.led_since().unwrap_or(token), token])?;
        replace_file(&self.path.with_extension("led"), &text)
    }

    /// Notes how far this log went when a split or merge of this version copied its keys.
    pub(super) fn note_given(&self, version: Revision) -> io::Result<()> {
        let text = serde_json::to_vec(&(version, self.end()))?;
        replace_file(&self.path.with_extension("given"), &text)
    }

    /// Whether all writes are replicated, as they are when a split or merge is confirmed.
    fn has_given_all(&self) -> bool {
        let text = std::fs::read(self.path.with_extension("given")).unwrap_or_default();
        serde_json::from_slice::<(Revision, DataPosition)>(&text)
            .is_ok_and(|(version, end)| version == self.confirmed && end == self.end())
    }

    /// The last tenures, if this copy led them. It has met no successor since, so the fork may be
    /// anywhere in those. A merge supersedes the writes that have survived.
    pub(crate) fn own_tenure(&self) -> Option<TailRange> {
        let (token, end) = (self.led_since()?, self.end());
        let fork = self.last_until(DataPosition { token, offset: 0 });
        (!self.has_given_all()).then_some(TailRange {
            fork,
            end,
            successor: FencingToken::ZERO,
        })
    }

    /// The writes after a fork that clients were told of before they were replicated.
    pub(crate) fn tail(&self, fork: DataPosition) -> impl Iterator<Item = Write> {
        self.entries
            .iter()
            .filter(move |it| it.at > fork)
            .filter_map(write_of)
    }

    /// Decides a diverged write as the leader of `shard`. One entry has the result and its outcome.
    pub(crate) fn merge(
        &mut self,
        shard: &ShardKey,
        step: &Step,
        scope: &Scope,
    ) -> io::Result<Verdict> {
        let (key, origin) = (step.key.text().into_owned(), step.position);
        if let Some(outcome) = self.ledger.get(&(key.clone(), origin)) {
            return Ok(Verdict::new(*outcome, ""));
        }
        let is_unchanged = |fork| {
            self.last_writes.get(&key).is_none_or(|(at, origin)| {
                *at <= fork || origin.is_some_and(|it| scope.contains(it))
            })
        };
        let found = Found {
            number: self
                .keys
                .get(&key)
                .map(|it| decode(it, self.format).parse().unwrap_or(f64::NAN)),
            // Positions of two shards cannot be compared.
            is_unchanged: scope
                .fork
                .filter(|_| *shard == scope.shard)
                .map(is_unchanged),
        };
        let verdict = step.decide(|_| found, crate::merge::check);
        let outcome = verdict.outcome;
        if outcome == Outcome::Held || scope.is_dry_run {
            return Ok(verdict);
        }
        let edit = step.edits().first().filter(|_| outcome == Outcome::Merged);
        let value = edit.and_then(|it| match it.change.effect {
            Effect::Add(_) if let Some(sum) = verdict.values[0] => Some(sum.to_string()),
            Effect::Add(_) => self.sum(&key, it.change.command.get(2)?.text().parse().ok()?),
            _ => Some(it.change.command.get(2)?.text().into_owned()),
        });
        let value = value.map(|it| encode(&it, self.format));
        self.write(
            self.whole.token,
            vec![Change::Merged {
                key,
                value,
                origin,
                outcome,
            }],
        )?;
        Ok(verdict)
    }
}

fn write_of(entry: &Entry) -> Option<Write> {
    let (key, command, is_merge) = match &entry.change {
        Change::Put { key, command, .. } if !command.is_empty() => (key, command.as_slice(), false),
        Change::Merged {
            key,
            value: Some(_),
            ..
        } => (key, [].as_slice(), true),
        _ => return None,
    };
    let number = command
        .get(2)
        .and_then(|it| it.parse::<f64>().ok())
        .filter(|it| it.is_finite());
    let effect = match number {
        Some(amount) if command[0] == "add" => Effect::Add(amount),
        number => number.map_or(Effect::Other, Effect::Assign),
    };
    let words = command.iter().map(|it| it.as_str().into()).collect();
    let mut write = Write::new(
        entry.at,
        vec![divergence::Change::new(key.as_str().into(), effect, words)],
    );
    write.is_merge = is_merge;
    Some(write)
}
