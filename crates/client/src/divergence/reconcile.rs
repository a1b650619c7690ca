//! Reports a node's tails, and carries out the orders about them.

use std::convert::Infallible;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use quorate_merge::{Merger, Rules};
use quorate_types::{DataPosition, Divergence, DivergenceOrder, TailState, WriteCounts};

use super::files::{Listing, Manifest, NewFile, TailReader, UNFINISHED_FILE, line_of};
use super::tails::shortened;
use super::{RULES_FILE, Scope, Service, Tails, Target, read_rules, refusal};
use crate::{Client, Error};

/// How often a node with open tails asks for orders, and repeats one that has failed.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

impl Tails {
    /// Runs until it is dropped. `rules` is read anew for each merge. It calls the servers only
    /// while a tail is open.
    pub async fn reconcile(
        &self,
        client: &Client,
        service: &impl Service,
        rules: Option<&Path>,
    ) -> Infallible {
        let mut warned = None;
        loop {
            if self.unfinished().is_empty() {
                self.added.notified().await;
            }
            let failure = self.reconcile_once(client, service, rules).await.err();
            let before =
                std::mem::replace(&mut warned, failure.as_ref().map(|it| it.kind().clone()));
            if let Some(error) = failure.filter(|_| before != warned) {
                tracing::warn!(
                    error = error.as_logged(),
                    "cannot report a divergence; retrying"
                );
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// The oldest first.
    fn unfinished(&self) -> Vec<(PathBuf, Manifest)> {
        let mut all: Vec<_> = self
            .manifests()
            .clone()
            .into_iter()
            .filter(|(_, it)| !it.is_finished)
            .collect();
        all.sort_by_key(|(_, it)| it.report.range.end);
        all
    }

    async fn reconcile_once(
        &self,
        client: &Client,
        service: &impl Service,
        rules: Option<&Path>,
    ) -> Result<(), Error> {
        let (mut listed, mut result) = (client.divergences(Some(&self.node)).await?, Ok(()));
        let node = Node {
            tails: self,
            client,
            service,
            rules,
        };
        for (path, before) in self.unfinished() {
            let known = listed
                .iter()
                .find(|it| it.tail.is_same_tail(&before.report));
            let mut manifest = before.clone();
            let has_worked = match known {
                Some(known) => manifest.follow(&path, known, &node).await,
                None => false,
            };
            self.store(&path, &before, &manifest);
            if manifest.is_finished {
                self.free_short_disk();
            }
            if !manifest.is_finished && known.is_none_or(|it| it.tail != manifest.report) {
                result = result.and(client.report_tail(&manifest.report).await.map(drop));
            }
            if has_worked {
                // The other tails' orders may have changed meanwhile.
                listed = client.divergences(Some(&self.node)).await?;
            }
        }
        result
    }

    fn store(&self, path: &Path, before: &Manifest, after: &Manifest) {
        // An unsaved tail may have been saved meanwhile.
        let is_current = |it: &Manifest| it == before || before.report.state == TailState::Saved;
        match self.manifests().get_mut(path) {
            Some(it) if is_current(it) && it != after => it.clone_from(after),
            _ => return,
        }
        // Losing this update only repeats work: the outcomes have their own file.
        if let Err(error) = after
            .write(path)
            .or_else(|it| if path.exists() { Err(it) } else { Ok(()) })
        {
            tracing::warn!(path = %path.display(), %error, "cannot update a tail");
        }
    }
}

/// What a node needs to carry out an order.
struct Node<'a, S> {
    tails: &'a Tails,
    client: &'a Client,
    service: &'a S,
    rules: Option<&'a Path>,
}

impl Manifest {
    /// Acts on the servers' record. Returns whether it has tried an order.
    async fn follow<S: Service>(
        &mut self,
        path: &Path,
        known: &Divergence,
        node: &Node<'_, S>,
    ) -> bool {
        let Node { service, rules, .. } = *node;
        if !known.tail.state.is_open() {
            (self.report, self.is_finished) = (known.tail.clone(), true);
            return false;
        }
        // This node's disk may be older than the servers' record.
        self.report.ledger_id = known.tail.ledger_id.or(self.report.ledger_id);
        let pending = known
            .order
            .filter(|(_, revision)| *revision != self.report.answered);
        if self.report.state != TailState::Saved {
            if let Some((DivergenceOrder::Discard, revision)) =
                pending.filter(|_| self.report.state.is_open())
            {
                (self.report.state, self.report.answered) = (TailState::Dropped, revision);
            }
            return false;
        }
        let may_be_automatic = !self.is_merged && !self.is_refused && rules.is_some();
        if pending.is_none() && !may_be_automatic {
            return false;
        }
        let rules = rules.map_or_else(|| Err(refusal("its node has no rules file")), read_rules);
        match (pending, &rules) {
            (None, Err(why)) => self.report.problem = Some(shortened(why)),
            (None, Ok(_)) => drop(self.report.problem.take_if(|it| it.starts_with(RULES_FILE))),
            (Some(_), _) => {}
        }
        let is_due = may_be_automatic
            && rules.as_ref().is_ok_and(Rules::is_automatic)
            && self.history(service).await.is_ok();
        let Some((order, revision)) =
            pending.or(is_due.then_some((DivergenceOrder::Merge, self.report.answered)))
        else {
            return false;
        };
        let passed = async {
            let rules = if order == DivergenceOrder::Discard {
                Rules::default()
            } else {
                rules?
            };
            self.pass(path, order, rules, node).await
        };
        let passed = passed.await;
        let will_retry = passed
            .as_ref()
            .is_err_and(|it| it.kind() != io::ErrorKind::InvalidInput);
        if !will_retry {
            self.report.answered = revision;
            self.is_refused |= passed.is_err() && order != DivergenceOrder::DryRun;
        }
        self.note_result(order, &passed);
        true
    }

    fn note_result(&mut self, order: DivergenceOrder, result: &io::Result<WriteCounts>) {
        let report = &mut self.report;
        (report.preview, report.problem) = (None, None);
        match result {
            Err(error) => report.problem = Some(shortened(error)),
            Ok(counts) if order == DivergenceOrder::DryRun => report.preview = Some(*counts),
            Ok(counts) => {
                (report.counts, self.is_merged) = (*counts, true);
                // Without a merged write, losing the ledger does no harm.
                if order == DivergenceOrder::Merge && counts.merged == 0 {
                    report.ledger_id = None;
                }
                if counts.held == 0 {
                    report.state = TailState::Resolved;
                }
            }
        }
    }

    /// The leader's history over this tail's tenures. It is never stored: after `accept-loss`, the
    /// leader may have the tail itself.
    async fn history(&self, service: &impl Service) -> io::Result<Vec<DataPosition>> {
        let (mut history, range) = (
            service.history(&self.report.shard).await?,
            self.report.range,
        );
        if history.last().is_none_or(|it| it.token <= range.end.token) {
            return Err(io::Error::other("no later leader is known yet"));
        }
        history.retain(|it| it.token <= range.end.token);
        let older = history.partition_point(|it| it.token <= range.fork.token);
        Ok(history.split_off(older.saturating_sub(1)))
    }

    /// Refuses the pass if this or another copy of the tail was merged with a different ledger.
    /// Before a merge, it records the id on disk and at the servers.
    ///
    /// Get `id` before calling: then the servers already list every merge with an earlier ledger.
    async fn check_ledger<S>(
        &mut self,
        path: &Path,
        id: u64,
        order: DivergenceOrder,
        node: &Node<'_, S>,
    ) -> io::Result<()> {
        let listed = (node.client.divergences(None).await).map_err(io::Error::other)?;
        let (own, listed) = (&self.report, || listed.iter().map(|it| &it.tail));
        let copies = listed().filter(|it| it.shard == own.shard && it.range.overlaps(&own.range));
        if (copies.chain([own])).any(|it| it.ledger_id.is_some_and(|used| used != id)) {
            return Err(refusal(
                "the leader has lost the ledger of an earlier merge, so writes could be applied twice; compare `export` with the data, then `discard`",
            ));
        }
        let is_reported = listed().any(|it| it.is_same_tail(own) && it.ledger_id.is_some());
        if order != DivergenceOrder::Merge || is_reported && own.ledger_id.is_some() {
            return Ok(());
        }
        self.report.ledger_id = Some(id);
        self.write(path)?;
        node.tails.manifests().insert(path.into(), self.clone());
        let reported = node.client.report_tail(&self.report).await;
        reported.map(drop).map_err(io::Error::other)
    }

    async fn pass<S: Service>(
        &mut self,
        path: &Path,
        order: DivergenceOrder,
        rules: Rules,
        node: &Node<'_, S>,
    ) -> io::Result<WriteCounts> {
        let service = node.service;
        if !path.exists() {
            return Err(refusal(
                "the tail's directory is gone; put it back, or `discard --force`",
            ));
        }
        let (history, fork) = (self.history(service).await?, self.report.range.fork);
        if order != DivergenceOrder::Discard
            && history.first().is_none_or(|it| it.token > fork.token)
        {
            return Err(refusal(
                "the leader's history is not known back to the fork, so it may have these writes already",
            ));
        }
        let scope = Scope {
            shard: self.report.shard.clone(),
            fork: DataPosition::last_common(&self.tenures, &history).filter(|it| *it >= fork),
            tenures: self.tenures.clone(),
            is_dry_run: order == DivergenceOrder::DryRun,
        };
        let listing = if scope.is_dry_run {
            Listing::Preview
        } else {
            Listing::Outcomes
        };
        let mut target = service.connect(scope).await?;
        if self.history(service).await? != history {
            return Err(io::Error::other("the leader's history has just changed"));
        }
        if order != DivergenceOrder::Discard
            && let Some(id) = target.ledger_id().await?
        {
            self.check_ledger(path, id, order, node).await?;
        }
        let mut pass = Pass {
            target,
            merger: Merger::new(rules, order, history),
            verdicts: NewFile::create(path.join(listing.file()))
                .map_err(|it| io::Error::other(format!("write the outcomes: {it}")))?,
            counts: WriteCounts::default(),
        };
        if listing == Listing::Outcomes {
            NewFile::create(path.join(UNFINISHED_FILE))?.commit()?;
        }
        let read = || {
            TailReader::open(path, Listing::Outcomes).map_err(|it| {
                refusal(format!(
                    "read the tail: {it}; put its files back, or `discard --force`"
                ))
            })
        };
        let now_ms = || {
            SystemTime::UNIX_EPOCH
                .elapsed()
                .unwrap_or_default()
                .as_millis() as u64
        };
        for item in read()? {
            pass.merger.survey(&item?.0, now_ms());
            tokio::task::consume_budget().await;
        }
        for item in read()? {
            let (write, known) = item?;
            if !pass.merger.has_room(&write, S::Target::BATCH_CHANGES) {
                pass.flush().await?;
            }
            let is_slow = S::Target::is_slow(&write);
            pass.merger.push(write, known, now_ms());
            if is_slow {
                pass.flush().await?;
            }
        }
        pass.flush().await?;
        if listing == Listing::Outcomes {
            pass.target.replicated().await?;
        }
        pass.verdicts.commit()?;
        if listing == Listing::Outcomes {
            std::fs::remove_file(path.join(UNFINISHED_FILE))?;
        }
        Ok(pass.counts)
    }
}

struct Pass<T> {
    target: T,
    merger: Merger,
    verdicts: NewFile,
    counts: WriteCounts,
}

impl<T: Target> Pass<T> {
    async fn flush(&mut self) -> io::Result<()> {
        let steps = self.merger.steps();
        let verdicts = match steps {
            [] => Vec::new(),
            _ => self.target.apply(steps).await?,
        };
        if verdicts.len() != steps.len() {
            return Err(refusal(format!(
                "the leader gave {} verdicts for {} writes",
                verdicts.len(),
                steps.len()
            )));
        }
        for verdict in self.merger.finish(verdicts) {
            verdict.outcome.count(&mut self.counts);
            // A retry would load the leader with the whole pass, and fail at the same place.
            self.verdicts.append(&line_of(&verdict)?).map_err(|why| {
                refusal(format!(
                    "write the outcomes: {why}; some writes may be applied: free space, and order again"
                ))
            })?;
        }
        Ok(())
    }
}
