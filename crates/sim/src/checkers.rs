//! What must never happen: one file per property, each citing its guarantee
//! (docs/reference/guarantees.md).
//!
//! Checkers see only what an outside observer with true time could see: published versions,
//! answers, beliefs, and writes at the resource. This file lists them and passes them what was
//! committed.

use std::collections::BTreeMap;
use std::fmt;

use quorate_consensus::{Body, Entry};
use quorate_coord::Envelope;
use quorate_replica::AppliedEntry;
use quorate_types::Term;

use self::approvals_are_needed::as_ordered;
use crate::clock::Moment;

pub mod acknowledged_writes_survive;
pub mod approvals_are_needed;
pub mod at_most_one_leader_per_term;
pub mod believed_tenures_never_overlap;
pub mod best_contender_leads;
pub mod bounded_queues;
pub mod calm_is_served;
pub mod changes_are_told;
pub mod changes_hands_bounded;
pub mod commands_take_effect;
pub mod commits_are_held;
pub mod commits_are_told_sparingly;
pub mod deletions_are_ordered;
pub mod deposed_by_quorum;
pub mod drained_work_is_settled;
pub mod drains_are_safe;
pub mod elected_may_lead;
pub mod exactly_once;
pub mod group_keys_tell_who_leads;
pub mod groups_are_settled;
pub mod identity_is_kept;
pub mod key_space_answers;
pub mod key_space_follows_rules;
pub mod key_watches_unbroken;
pub mod keys_are_linearizable;
pub mod leaders_apply_first;
pub mod leaderships_are_spread;
pub mod levels_are_followed;
pub mod lifecycle_follows_table;
pub mod logs_agree;
pub mod memberships_meet;
pub mod moves_and_operations_end;
pub mod names_have_one_owner;
pub mod polls_are_answered;
pub mod reads_are_linearizable;
pub mod relayed_messages_end;
pub mod released_positions_reached;
pub mod replicas_are_kept;
pub mod roles_are_obeyed;
pub mod sessions_end_in_time;
pub mod sessions_never_expire_early;
pub mod snapshots_equal_log;
pub mod stalled_leaders_hand_over;
pub mod state_digests_agree;
pub mod steps_run_once;
pub mod tenures_are_recorded;
pub mod timing_adapts;
pub mod tokens_rise;
pub mod votes_prove_elections;
pub mod watch_streams_unbroken;
pub mod wgl;
pub mod witnesses_keep_what_others_lack;

/// A guarantee that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The checker that found it.
    pub checker: &'static str,
    /// The guarantee that it checks.
    pub guarantee: &'static str,
    /// What happened.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {}\n  guarantee: {}",
            self.checker, self.what, self.guarantee
        )
    }
}

/// A checker's result.
pub type Verdict = Result<(), Violation>;

/// All checkers of one run.
#[derive(Debug, Default)]
pub struct Checkers {
    /// Checkers whose violations are ignored in this world.
    pub excused: &'static [&'static str],
    /// Guarantee 1.
    pub leaders: at_most_one_leader_per_term::Leaders,
    /// Guarantee 1, as others can verify it.
    pub votes: votes_prove_elections::Votes,
    /// Guarantees 1 and 5.
    pub log: logs_agree::Log,
    /// Guarantees 1 and 5, on disks.
    pub commits: commits_are_held::Commits,
    /// Basis of guarantee 2.
    pub digests: state_digests_agree::Digests,
    /// Guarantee 5.
    pub acknowledged: acknowledged_writes_survive::Acknowledged,
    /// Guarantee 2.
    pub reads: reads_are_linearizable::Reads,
    /// Guarantee 3.
    pub beliefs: believed_tenures_never_overlap::Beliefs,
    /// Guarantee 3, from the session's side.
    pub sessions: sessions_never_expire_early::Sessions,
    /// Guarantee 4.
    pub tokens: tokens_rise::Tokens,
    /// Guarantee 4, across clusters.
    pub identity: identity_is_kept::Identity,
    /// The lifecycle table.
    pub lifecycle: lifecycle_follows_table::Lifecycle,
    /// Guarantee 9.
    pub changes: changes_hands_bounded::Changes,
    /// Guarantee 9, for eligibility.
    pub eligible: elected_may_lead::Eligible,
    /// Which nodes the checkers of elections excuse.
    pub history: crate::step_history::StepHistory,
    /// The lifecycle, for preferences among contenders.
    pub best: best_contender_leads::Best,
    /// Guarantee 9, entry by entry.
    pub settled: groups_are_settled::Settled,
    /// The effect of each command.
    pub effects: commands_take_effect::Effects,
    /// Access control.
    pub roles: roles_are_obeyed::Roles,
    /// Access control, for the names of nodes.
    pub names: names_have_one_owner::Names,
    /// Access control, where a change needs more than one person.
    pub approvals: approvals_are_needed::Approvals,
    /// The record.
    pub recorded: tenures_are_recorded::Recorded,
    /// Operations.
    pub steps: steps_run_once::Steps,
    /// Shards.
    pub replicas: replicas_are_kept::Replicas,
    /// Shards, on the nodes' disks.
    pub deletions: deletions_are_ordered::Deletions,
    /// Shards and operations, after faults have ceased.
    pub endings: moves_and_operations_end::Endings,
    /// How leaderships spread over nodes.
    pub spread: leaderships_are_spread::Spread,
    /// Guarantee 2, for the keys of groups.
    pub group_keys: group_keys_tell_who_leads::GroupKeys,
    /// Exactly-once retries.
    pub once: exactly_once::Once,
    /// Elections by position.
    pub polls: polls_are_answered::Polls,
    /// Handovers from the released position.
    pub positions: released_positions_reached::Positions,
    /// Guarantees 2 and 5: the state of the whole log.
    pub full: snapshots_equal_log::FullLog,
    /// Guarantee 2, by values.
    pub keys: keys_are_linearizable::Keys,
    /// Guarantee 2, for the key space.
    pub key_space: key_space_follows_rules::KeySpace,
    /// Guarantee 2, for what the key space answers.
    pub answers: key_space_answers::Answers,
    /// Guarantee 2, for watches of keys.
    pub key_watches: key_watches_unbroken::KeyWatches,
    /// Guarantee 2, for watches.
    pub watches: watch_streams_unbroken::Watches,
    /// Guarantee 9, for sessions.
    pub ends: sessions_end_in_time::Ends,
    /// Guarantee 9, for leaders with stalled disks.
    pub stalls: stalled_leaders_hand_over::Stalls,
    /// Guarantee 3, while leaders apply large entries.
    pub order: leaders_apply_first::Order,
    /// Handovers of work.
    pub work: drained_work_is_settled::Work,
    /// Depositions.
    pub deposals: deposed_by_quorum::Deposals,
    /// Guarantee 8.
    pub queues: bounded_queues::Queues,
    /// Guarantee 8, for the number of heartbeats.
    pub told: commits_are_told_sparingly::Told,
    /// Guarantee 8, for messages relayed around a cut.
    pub relayed: relayed_messages_end::Relayed,
    /// Guarantee 7, after faults have ceased.
    pub served: calm_is_served::Served,
    /// Guarantee 7, for how fast leaders are replaced.
    pub timing: timing_adapts::Timing,
    /// What operators learn about membership changes.
    pub changes_told: changes_are_told::ChangesTold,
    /// Guarantee 7, during maintenance.
    pub drains: drains_are_safe::Drains,
    /// Guarantee 1, while the membership changes.
    pub memberships: memberships_meet::Memberships,
    /// Guarantee 5, with servers of several releases.
    pub levels: levels_are_followed::Levels,
    /// Guarantee 7, with witnesses.
    pub kept: witnesses_keep_what_others_lack::Kept,
}

impl Checkers {
    /// Checks one entry that a server applied. `logged` is its entry in the server's log.
    ///
    /// # Errors
    /// The violated guarantee.
    pub fn on_applied(
        &mut self,
        now: Moment,
        server: usize,
        entry: &AppliedEntry,
        logged: Option<(Term, u64)>,
        body: Option<&Entry<Envelope>>,
    ) -> Verdict {
        if !self.log.on_applied(server, entry, logged)? {
            return Ok(());
        }
        // This server is the first to apply the entry. The rest runs once per entry.
        self.acknowledged.on_committed(entry.index, entry.trace)?;
        let body = body.expect("who applies an entry first holds it in memory");
        let before = self.full.state().clone();
        let outcome = self.full.on_committed(entry, body)?;
        let envelope = match &body.body {
            Body::Command(envelope) => Some(&**envelope),
            Body::OwnTerm => None,
            Body::Configuration(configuration) => {
                self.memberships.on_committed(configuration)?;
                None
            }
        };
        let state = self.full.state();
        self.endings.on_committed(&before, state);
        self.deletions.on_committed(&before, state);
        let back = self.history.on_committed(&before, state);
        // A retry is answered from memory, and only `exactly_once` judges its outcome.
        let is_first = envelope.is_some_and(|envelope| self.once.note_request(envelope.request));
        let ordered = envelope
            .zip(outcome.as_ref())
            .and_then(|(envelope, outcome)| as_ordered(envelope, outcome, &before));
        let approved = match (envelope, &outcome) {
            (Some(envelope), Some(outcome)) if is_first => {
                self.approvals
                    .on_committed(entry, envelope, outcome, &before, &self.roles)
            }
            _ => Ok(()),
        };
        let once = match (envelope, &outcome) {
            (Some(envelope), Some(outcome)) => self.once.on_committed(entry, envelope, outcome),
            _ => Ok(()),
        };
        let (envelope, outcome) = match &ordered {
            Some((envelope, outcome)) => (Some(envelope), Some(outcome.clone())),
            None => (envelope, outcome),
        };
        let decided = outcome.as_ref().filter(|_| is_first);
        // Every checker must see every entry, even if another one has failed.
        let key_space = self.key_space.on_committed(entry, envelope, state);
        let answers = match key_space {
            Ok(()) => {
                let around = (&before, state);
                let record = &self.key_space;
                self.answers.on_committed(envelope, decided, around, record)
            }
            Err(_) => Ok(()),
        };
        let verdicts = [
            self.ends.on_committed(now, entry),
            approved,
            once,
            match (envelope, decided) {
                (Some(envelope), Some(outcome)) => self.effects.on_committed(
                    entry,
                    envelope,
                    outcome,
                    &self.history,
                    &before,
                    state,
                ),
                _ => Ok(()),
            },
            match (envelope, decided) {
                (Some(envelope), Some(outcome)) => {
                    self.roles.on_committed(entry, envelope, outcome, &before)
                }
                _ => Ok(()),
            },
            match (envelope, decided) {
                (Some(envelope), Some(outcome)) => self.names.on_committed(envelope, outcome),
                _ => Ok(()),
            },
            self.best.on_committed(entry, &self.history, &before, state),
            self.settled
                .on_committed(entry, &self.history, &before, state),
            self.spread
                .on_committed(entry, envelope, decided, &self.history, &before, state),
            self.group_keys.on_committed(entry, &before, state),
            self.sessions.on_committed(now, entry),
            self.tokens.on_committed(entry),
            self.lifecycle.on_committed(entry, envelope),
            self.eligible
                .on_committed(entry, envelope, outcome.as_ref()),
            self.changes.on_committed(now, entry, state),
            self.deposals.on_committed(entry, state),
            self.recorded.on_committed(entry, state),
            self.steps
                .on_committed(entry, envelope.zip(outcome.as_ref()), &before, state),
            self.replicas
                .on_committed(entry, envelope.map(|it| &it.command), &before, state),
            self.positions.on_committed(entry, state),
            self.polls.on_committed(entry, state),
            key_space,
            answers,
        ];
        self.history.forget(&back);
        verdicts
            .into_iter()
            .filter_map(Result::err)
            .find(|violation| !self.excused.contains(&violation.checker))
            .map_or(Ok(()), Err)
    }

    /// Final checks, after all replicas have settled.
    ///
    /// # Errors
    /// The violated guarantee.
    pub fn on_end(&mut self) -> Verdict {
        self.keys.on_end()?;
        self.identity.on_end()?;
        self.acknowledged.on_end(self.full.state(), &self.log)
    }

    /// How often each checker had something to check.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        let tokens = self.tokens.granted_count + self.tokens.written_count;
        let repeats = self.once.session_repeats + self.once.caller_repeats;
        [
            ("acknowledged_writes_survive", self.acknowledged.count()),
            ("approvals_are_needed", self.approvals.made),
            (
                "approvals_are_needed: overridden",
                self.approvals.overridden,
            ),
            ("at_most_one_leader_per_term", self.leaders.count()),
            ("believed_tenures_never_overlap", self.beliefs.checked),
            ("best_contender_leads", self.best.checked),
            ("best_contender_leads: by load", self.best.by_load),
            ("bounded_queues", self.queues.checked),
            ("calm_is_served", self.served.checked),
            ("changes_are_told", self.changes_told.done),
            ("changes_are_told: refused", self.changes_told.refused),
            ("changes_hands_bounded", self.changes.checked),
            ("commands_take_effect", self.effects.checked),
            ("commands_take_effect: refused", self.effects.refused),
            ("commits_are_held", self.commits.checked),
            ("commits_are_held: by joint ones", self.commits.joint),
            ("commits_are_told_sparingly", self.told.checked),
            ("drains_are_safe", self.drains.checked),
            ("deletions_are_ordered", self.deletions.checked),
            ("deposed_by_quorum", self.deposals.checked),
            ("deposed_by_quorum: reports", self.deposals.reported),
            ("drained_work_is_settled", self.work.begun),
            ("drained_work_is_settled: inherited", self.work.inherited),
            ("elected_may_lead", self.eligible.checked),
            ("elected_may_lead: limited", self.eligible.limited),
            ("exactly_once", self.once.count()),
            ("exactly_once: repeated in the log", repeats),
            (
                "exactly_once: sessions' repeated",
                self.once.session_repeats,
            ),
            ("group_keys_tell_who_leads", self.group_keys.checked),
            ("groups_are_settled", self.settled.checked),
            ("groups_are_settled: failures", self.settled.failures),
            ("key_space_answers", self.answers.operations),
            ("key_space_answers: changes of users", self.answers.rights),
            ("key_space_answers: reads", self.answers.reads),
            ("key_space_answers: refused", self.answers.refused),
            ("key_space_follows_rules", self.key_space.checked),
            (
                "key_space_follows_rules: leases with keys ended",
                self.key_space.ended,
            ),
            ("key_watches_unbroken", self.key_watches.checked),
            (
                "key_watches_unbroken: compacted",
                self.key_watches.compacted,
            ),
            ("key_watches_unbroken: progress", self.key_watches.progress),
            ("keys_are_linearizable", self.keys.checked),
            ("keys_are_linearizable: never known", self.keys.unknown),
            ("leaders_apply_first", self.order.checked),
            ("leaderships_are_spread", self.spread.checked),
            ("leaderships_are_spread: moves", self.spread.moves),
            ("levels_are_followed", self.levels.read),
            ("levels_are_followed: raised", self.levels.raised),
            (
                "levels_are_followed: began without a founder",
                self.levels.began_without_founder,
            ),
            ("lifecycle_follows_table", self.lifecycle.checked),
            ("logs_agree", self.log.last().0),
            ("memberships_meet", self.memberships.checked),
            ("memberships_meet: removals", self.memberships.removals),
            (
                "moves_and_operations_end: operations",
                self.endings.operations.len() as u64,
            ),
            (
                "moves_and_operations_end: shards",
                self.endings.shards.len() as u64,
            ),
            (
                "moves_and_operations_end: operations across a raise",
                self.endings.operations_at_raise,
            ),
            (
                "moves_and_operations_end: shards across a raise",
                self.endings.shards_at_raise,
            ),
            ("names_have_one_owner", self.names.refused),
            ("polls_are_answered", self.polls.checked),
            ("reads_are_linearizable", self.reads.checked),
            ("relayed_messages_end", self.relayed.checked),
            ("released_positions_reached", self.positions.checked),
            ("roles_are_obeyed", self.roles.allowed),
            ("roles_are_obeyed: refused", self.roles.refused),
            (
                "released_positions_reached: prepared",
                self.positions.prepared,
            ),
            ("sessions_end_in_time", self.ends.checked),
            (
                "sessions_end_in_time: through changes of leader",
                self.ends.through_changes,
            ),
            ("sessions_never_expire_early", self.sessions.checked),
            ("replicas_are_kept", self.replicas.gone),
            ("snapshots_equal_log", self.full.checked),
            ("stalled_leaders_hand_over", self.stalls.checked),
            ("state_digests_agree", self.digests.compared()),
            ("steps_run_once", self.steps.done),
            ("steps_run_once: operations over", self.steps.over),
            ("tenures_are_recorded", self.recorded.checked),
            ("timing_adapts", self.timing.checked),
            ("timing_adapts: followed", self.timing.followed),
            (
                "timing_adapts: longer timeouts asked for",
                self.timing.asked,
            ),
            ("tokens_rise", tokens),
            ("votes_prove_elections", self.votes.checked),
            ("watch_streams_unbroken", self.watches.checked),
            ("watch_streams_unbroken: lagged", self.watches.lagged),
            ("watch_streams_unbroken: snapshots", self.watches.snapshots),
            ("witnesses_keep_what_others_lack", self.kept.checked),
        ]
        .into()
    }
}
