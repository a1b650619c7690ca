//! A fingerprint of a replica's state, for exhaustive exploration: replicas with equal fingerprints
//! behave equally from here on.
//!
//! The fingerprint leaves out
//! - times, except for what the code would conclude from them at `now`. The explorer may let any
//!   deadline pass at any moment;
//! - the random part of timeouts, which only moves deadlines, and the initial settings, which never
//!   change;
//! - the absolute numbers of writes: only their distance from the newest one matters;
//! - the names of replicas, if the caller renames them to merge symmetric states. Also the members'
//!   addresses and the leader's preferred place, which only move deadlines.
//!
//! Structs are destructured without `..`, so that a new field does not compile until somebody has
//! decided whether to include it.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};

use quorate_types::{ReplicaId, Time};

use crate::adoption::{Adoption, Fetch, ROUNDS_WARY};
use crate::consensus::{Candidacy, Disk, Repair, Timing};
use crate::history::History;
use crate::leader::Leading;
use crate::progress::{Progress, Sending};
use crate::seen::{Past, Promise, Seen, Told};
use crate::{
    Config, Configuration, Consensus, HardState, Payload, Shape, SnapshotMeta, VoterSet, WriteSeq,
};

/// Another name for each replica.
pub type Rename<'a> = &'a dyn Fn(ReplicaId) -> ReplicaId;

impl<C: Payload + Hash> Consensus<C> {
    /// Hashes everything that determines future behaviour, except for
    /// [`hash_promises`](Self::hash_promises).
    pub fn hash_state(&self, now: Time, rename: Rename, to: &mut impl Hasher) {
        let Self {
            config: Config { id, .. },
            rng: _,
            hard_state,
            disk:
                Disk {
                    hard_state: hard_state_durable,
                    is_behind,
                    pending,
                    write_last,
                    repair,
                    is_stalled,
                    slow_syncs: _, // The model's syncs take no time.
                },
            applying: _, // The model applies nothing.
            log,
            history,
            snapshot,
            incoming,
            commit,
            verified,
            held,
            role,
            leader,
            leader_heard_at,
            candidacy:
                Candidacy {
                    deadline: _,
                    is_second_chance: _,
                    rounds_failed,
                    votes,
                    held_pre_votes,
                    rivals,
                    campaigns_at,
                    hint,
                    adoption,
                    newcomers,
                },
            leading,
            round_last,
            timing:
                Timing {
                    pace: _,
                    stall: _,
                    floor: _,
                },
            seen: _,
            past: _,
            settled,
            opening: _, // The next entry, hashed with the log once it is there.
            stopped,
        } = self;
        let age = |seq: WriteSeq| write_last.0 - seq.0;
        rename(*id).hash(to);
        hash_hard_state(*hard_state, rename, to);
        is_behind.hash(to);
        hash_hard_state(*hard_state_durable, rename, to);
        pending.len().hash(to);
        for (seq, hard_state) in pending {
            age(*seq).hash(to);
            hash_hard_state(*hard_state, rename, to);
        }
        repair.is_some().hash(to);
        if let Some(Repair {
            truncate_from,
            purge_through,
        }) = repair
        {
            (truncate_from, purge_through).hash(to);
        }
        log.hash_state(age, to);
        hash_history(history, rename, to);
        hash_snapshot(snapshot, rename, to);
        incoming.is_some().hash(to);
        if let Some(incoming) = incoming {
            incoming.hash_state(rename, to);
        }
        (commit, verified, held, role, stopped, is_stalled).hash(to);
        (round_last, settled).hash(to);
        let hears_leader = leader.is_some_and(|leader| {
            leader == *id || (now.since(*leader_heard_at) < self.patience() && now < hint.acts_at())
        });
        (leader.map(rename), hears_leader).hash(to);
        renamed(votes, rename).hash(to);
        renamed(held_pre_votes, rename).hash(to);
        let names = |ids: &BTreeSet<ReplicaId>| -> BTreeSet<ReplicaId> {
            ids.iter().map(|id| rename(*id)).collect()
        };
        names(rivals).hash(to);
        (*rounds_failed).min(ROUNDS_WARY + 1).hash(to);
        names(newcomers).hash(to);
        campaigns_at.is_some().hash(to);
        let Adoption {
            refusers,
            unhelpful,
            fetch,
            request_last: _, // Only matters for matching answers to the current request.
        } = adoption;
        renamed(refusers, rename).hash(to);
        names(unhelpful).hash(to);
        fetch
            .map(|fetch| {
                let Fetch {
                    from,
                    request,
                    last,
                    term,
                } = fetch;
                (rename(from), request, last, term)
            })
            .hash(to);
        leading.is_some().hash(to);
        if let Some(leading) = leading {
            self.hash_leading(leading, now, rename, to);
        }
    }

    /// Hashes the promises that this replica made and saw. They only affect the answer to
    /// [`Message::SeenOfYou`](crate::Message::SeenOfYou), which is sent only on a new connection.
    pub fn hash_promises(&self, rename: Rename, to: &mut impl Hasher) {
        let Past {
            found,
            found_last,
            told,
        } = &self.past;
        hash_hard_state(*found, rename, to);
        (found_last, told.len()).hash(to);
        for (
            peer,
            Told {
                promises,
                forgotten,
            },
        ) in renamed(told, rename)
        {
            (peer, forgotten, promises.len()).hash(to);
            for Promise {
                term,
                vote,
                matched,
            } in promises
            {
                (term, vote.map(rename), matched).hash(to);
            }
        }
        for (
            peer,
            Seen {
                term,
                vote,
                matched,
            },
        ) in renamed(&self.seen, rename)
        {
            (peer, term, vote.map(rename), matched).hash(to);
        }
    }

    fn hash_leading(&self, leading: &Leading, now: Time, rename: Rename, to: &mut impl Hasher) {
        let Leading {
            own_term_index,
            progress,
            rounds,
            transfer,
            leaving,
            uncommitted_bytes,
            heartbeat_due: _,
            commit_due: _,
            quorum_until: _,
            is_second_chance,
            peak: _,
            patience: _,
            interval: _,
            lowered_at: _,
            told_at: _,
            ticked_at: _,
            placement: _,
        } = leading;
        (own_term_index, rounds, uncommitted_bytes, is_second_chance).hash(to);
        transfer.is_some().hash(to);
        if let Some(transfer) = transfer {
            (rename(transfer.to), transfer.is_told).hash(to);
        }
        let leaving: Vec<_> = renamed(leaving, rename)
            .into_iter()
            .map(|(id, until)| (id, *until <= now))
            .collect();
        leaving.hash(to);
        let mut peers: Vec<_> = progress.iter().collect();
        peers.sort_unstable_by_key(|(id, _)| rename(**id));
        for (peer, progress) in peers {
            let Progress {
                matched,
                // Like the names, it only breaks a tie between successors.
                matched_at: _,
                transfer_failed_at,
                next,
                sending,
                catch_up_at: _, // Only the caller reads it.
                piece_time: _,  // It only delays a resend.
                round_acked,
                heard_at,
                waiting_since,
                commit_told,
                commit_told_at: _,
                meter: _,
            } = progress;
            (rename(*peer), matched, next, round_acked, commit_told).hash(to);
            let is_overdue = now.since(*waiting_since) >= self.resend_after(*peer);
            let is_silent = now.since(*heard_at) >= self.window();
            (is_silent, is_overdue, transfer_failed_at.is_some()).hash(to);
            std::mem::discriminant(sending).hash(to);
            match sending {
                Sending::Probe { awaiting } => awaiting.hash(to),
                Sending::Replicate(in_flight) => in_flight.hash(to),
                Sending::Snapshot { meta, offset } => {
                    hash_snapshot(meta, rename, to);
                    offset.hash(to);
                }
            }
        }
    }
}

pub(crate) fn hash_snapshot(meta: &SnapshotMeta, rename: Rename, to: &mut impl Hasher) {
    meta.last.hash(to);
    hash_configuration(&meta.configuration, rename, to);
}

fn hash_configuration(configuration: &Configuration, rename: Rename, to: &mut impl Hasher) {
    let Configuration {
        epoch,
        incoming,
        outgoing,
        learners,
        members: _,
        witnesses,
        next_id,
        preferred_regions: _,
    } = configuration;
    let named =
        |ids: &BTreeSet<ReplicaId>| ids.iter().copied().map(rename).collect::<BTreeSet<_>>();
    (epoch, next_id, named(learners), named(witnesses)).hash(to);
    outgoing.is_some().hash(to);
    for half in std::iter::once(incoming).chain(outgoing) {
        let VoterSet { voters, shape } = half;
        named(voters).hash(to);
        match shape {
            Shape::Majority | Shape::Flexible { .. } => shape.hash(to),
            Shape::Regions { labels } => {
                let labels: BTreeMap<_, _> = labels
                    .iter()
                    .map(|(id, label)| (rename(*id), label))
                    .collect();
                labels.hash(to);
            }
        }
    }
}

fn hash_hard_state(hard_state: HardState, rename: Rename, to: &mut impl Hasher) {
    let HardState { term, voted_for } = hard_state;
    (term, voted_for.map(rename)).hash(to);
}

fn hash_history(history: &History, rename: Rename, to: &mut impl Hasher) {
    history.all().len().hash(to);
    for (since, configuration) in history.all() {
        since.hash(to);
        hash_configuration(configuration, rename, to);
    }
}

/// The renamed map, in the order of the new names.
fn renamed<'a, T>(map: &'a BTreeMap<ReplicaId, T>, rename: Rename) -> Vec<(ReplicaId, &'a T)> {
    let mut named: Vec<_> = map.iter().map(|(id, of)| (rename(*id), of)).collect();
    named.sort_unstable_by_key(|(id, _)| *id);
    named
}

#[cfg(test)]
mod tests {
    use std::hash::DefaultHasher;
    use std::time::Duration;

    use quorate_types::Term;

    use super::*;
    use crate::{Boot, LogPosition, Message, Timing};

    #[derive(Clone, Debug, PartialEq, Hash)]
    struct Fixed;

    impl Payload for Fixed {
        fn size_bytes(&self) -> usize {
            8
        }
    }

    const NOW: Time = Time(1_000_000_000);

    fn replica(id: u64, seed: u64) -> Consensus<Fixed> {
        let configuration = Configuration {
            incoming: VoterSet::majority([1, 2, 3].map(ReplicaId).into()),
            ..Configuration::default()
        };
        let config = Config {
            id: ReplicaId(id),
            timing: Timing {
                heartbeat_interval: Duration::from_millis(20),
                election_timeout: Duration::from_millis(100),
            },
            timing_bounds: crate::TimingBounds {
                heartbeat_min: Duration::from_millis(20),
                heartbeat_max: Duration::from_millis(20),
                detection_min: Duration::from_millis(100),
                detection_max: Duration::from_millis(100),
            },
            append_bytes_max: 100,
            appends_in_flight_max: 4,
            uncommitted_bytes_max: 1_000,
            seed,
        };
        let boot = Boot {
            hard_state: HardState::default(),
            snapshot: SnapshotMeta {
                last: LogPosition::default(),
                configuration,
            },
            entries: Vec::new(),
            unloaded: Vec::new(),
        };
        Consensus::new(config, boot, NOW)
    }

    fn hash(core: &Consensus<Fixed>, rename: Rename) -> u64 {
        let mut hasher = DefaultHasher::new();
        core.hash_state(NOW, rename, &mut hasher);
        hasher.finish()
    }

    fn ask(core: &mut Consensus<Fixed>, from: u64) {
        let (term, last) = (Term(1), LogPosition::default());
        core.on_message(
            NOW,
            ReplicaId(from),
            Message::VoteRequest { term, last },
            &mut Vec::new(),
        );
    }

    #[test]
    fn deadlines_do_not_count_and_votes_do() {
        let same = |id: ReplicaId| id;
        let (mut one, mut other) = (replica(1, 7), replica(1, 8));
        other.candidacy.deadline = other.candidacy.deadline + Duration::from_secs(1);
        assert_eq!(hash(&one, &same), hash(&other, &same));
        ask(&mut one, 2);
        assert_ne!(hash(&one, &same), hash(&other, &same));
    }

    #[test]
    fn replicas_that_differ_in_names_only_are_equal_under_other_names() {
        let same = |id: ReplicaId| id;
        // 1 becomes 2, 2 becomes 3, 3 becomes 1.
        let turned = |id: ReplicaId| ReplicaId(id.0 % 3 + 1);
        let (mut one, mut two) = (replica(1, 7), replica(2, 7));
        ask(&mut one, 2);
        ask(&mut two, 3);
        assert_eq!(hash(&one, &turned), hash(&two, &same));
        assert_ne!(hash(&one, &same), hash(&two, &same));
    }
}
