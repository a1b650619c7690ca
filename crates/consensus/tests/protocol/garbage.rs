//! Invalid messages neither cause a panic nor break an invariant.

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::{Word, configuration, settings};
use quorate_consensus::{
    AppendOutcome, Body, Boot, Consensus, Echo, Entry, Estimate, HardState, LogPosition, Message,
    Output, Pace, RoundId, SnapshotMeta, VoterPace,
};
use quorate_types::{LogIndex, ReplicaId, Term, Time};

#[test]
fn garbage_never_panics() {
    for seed in 0..300 {
        println!("seed {seed}");
        let mut garbage = Garbage {
            rng: fastrand::Rng::with_seed(seed),
        };
        let mut config = settings(seed);
        config.id = ReplicaId(1);
        let snapshot = SnapshotMeta {
            last: LogPosition::default(),
            configuration: configuration(&[1, 2, 3], None, &[4]),
        };
        let boot = Boot {
            hard_state: HardState::default(),
            snapshot,
            entries: Vec::new(),
            unloaded: Vec::new(),
        };
        let mut now = Time(1_000_000_000);
        let mut core: Consensus<Word> = Consensus::new(config, boot, now);
        for _ in 0..400 {
            let mut out = Vec::new();
            match garbage.rng.u8(0..12) {
                0 => {
                    now = now.max(core.deadline().min(now + Duration::from_secs(1)));
                    core.on_tick(now, &mut out);
                }
                1 => drop(core.propose(now, vec![Word("w".into())], &mut out)),
                2 => drop(core.confirm(now, &mut out)),
                3 => drop(core.transfer(now, None, &mut out)),
                _ => {
                    // Messages close to the replica's own term and log get further.
                    let near = (core.term(), core.last());
                    let from = ReplicaId(garbage.rng.u64(0..6));
                    let message = garbage.message(near);
                    core.on_message(now, from, message, &mut out);
                }
            }
            core.check_invariants();
            let through = out.iter().filter_map(|output| match output {
                Output::Persist(write) => Some(write.seq),
                _ => None,
            });
            let through = through.max();
            let is_fatal = out.iter().any(|output| matches!(output, Output::Fatal(_)));
            if let Some(through) = through
                && garbage.rng.bool()
            {
                core.on_persisted(now, through, &mut out);
                core.check_invariants();
            }
            if is_fatal {
                break;
            }
        }
    }
}

struct Garbage {
    rng: fastrand::Rng,
}

impl Garbage {
    fn number(&mut self, near: u64) -> u64 {
        match self.rng.u8(0..16) {
            0 => 0,
            1 => u64::MAX,
            2 => u64::MAX / 2,
            3 => self.rng.u64(..),
            4..8 => near.saturating_add(self.rng.u64(0..4)).saturating_sub(2),
            _ => near,
        }
    }

    fn duration(&mut self) -> Duration {
        match self.rng.u8(0..3) {
            0 => Duration::MAX,
            1 => Duration::from_nanos(self.rng.u64(..)),
            _ => Duration::from_millis(self.rng.u64(0..200)),
        }
    }

    fn pace(&mut self) -> Pace {
        let estimate = |garbage: &mut Self| Estimate {
            mean: garbage.duration(),
            deviation: garbage.duration(),
            peak: garbage.duration(),
            loss_ppm: garbage.rng.u32(..),
            samples: garbage.rng.u32(..),
        };
        Pace {
            version: self.number(1),
            heartbeat_interval: self.duration(),
            gap: self.duration(),
            succession: (0..self.rng.u64(0..5)).map(ReplicaId).collect(),
            voters: (0..self.rng.u64(0..5))
                .map(|id| {
                    let voter = VoterPace {
                        election_timeout: self.duration(),
                        estimate: estimate(self),
                    };
                    (ReplicaId(id), voter)
                })
                .collect(),
        }
    }

    fn position(&mut self, near: LogPosition) -> LogPosition {
        LogPosition {
            term: Term(self.number(near.term.0)),
            index: LogIndex(self.number(near.index.0)),
        }
    }

    fn message(&mut self, (term, near): (Term, LogPosition)) -> Message<Word> {
        let at = self.position(near);
        let mut term = Term(self.number(term.0));
        if self.rng.u8(0..8) > 0 {
            // A huge term usually ends the test early.
            term = term.min(Term(near.term.0 + 10));
        }
        let round = RoundId(self.number(1));
        let granted = self.rng.bool();
        match self.rng.u8(0..16) {
            13 => Message::FetchSuffix {
                request: self.number(0),
                last: at,
                arrived: granted.then(|| (self.position(near), self.number(4))),
            },
            14 => Message::Suffix {
                term,
                request: self.rng.u64(..),
                previous: at,
                entries: Vec::new(),
                end: self.position(near),
                commit: LogIndex(self.number(near.index.0)),
            },
            15 => Message::FetchedChunk {
                term,
                request: self.rng.u64(..),
                meta: SnapshotMeta {
                    last: at,
                    configuration: configuration(&[1, 2, 3], None, &[]),
                },
                offset: self.number(0),
                total: self.number(4),
                data: [1, 2].as_slice().into(),
            },
            0 => Message::PreVoteRequest { term, last: at },
            1 => Message::PreVoteResponse {
                term,
                granted,
                last: at,
                only_log: self.rng.bool(),
            },
            2 => Message::VoteRequest { term, last: at },
            3 => Message::VoteResponse { term, granted },
            4 | 5 => {
                let count = self.rng.u64(0..4);
                let entry = |offset: u64| Entry {
                    index: LogIndex(at.index.0.saturating_add(offset + 1)),
                    term: at.term.max(Term(1)),
                    body: Body::Command(Word("g".into()).into()),
                };
                let mut entries: Vec<Entry<Word>> = (0..count).map(entry).collect();
                if self.rng.u8(0..6) == 0 {
                    self.rng.shuffle(&mut entries);
                }
                let commit = LogIndex(self.number(near.index.0));
                Message::Append {
                    term,
                    previous: at,
                    entries,
                    commit,
                    round,
                }
            }
            6 => Message::AppendResponse {
                term,
                outcome: AppendOutcome::Matched { through: at.index },
                round,
            },
            7 => {
                let outcome = AppendOutcome::Conflict {
                    refused: LogIndex(self.number(near.index.0)),
                    hint: at,
                };
                Message::AppendResponse {
                    term,
                    outcome,
                    round,
                }
            }
            8 => Message::Heartbeat {
                term,
                commit: at.index,
                round,
                sent_at: Time(self.number(0)),
                pace: granted.then(|| Arc::new(self.pace())),
                held: LogIndex(self.number(near.index.0)),
            },
            9 => Message::HeartbeatResponse {
                term,
                round,
                last: at.index,
                echo: Echo {
                    sent_at: Time(self.number(1_000_000_000)),
                    pace: self.number(1),
                    floor: self.duration(),
                },
            },
            10 if granted => Message::TimeoutNow { term },
            10 => Message::SteppedDown { term },
            11 => {
                let meta = SnapshotMeta {
                    last: at,
                    configuration: configuration(&[1, 2, 3], None, &[]),
                };
                let (offset, total) = (self.number(0), self.number(4));
                Message::SnapshotChunk {
                    term,
                    meta,
                    offset,
                    total,
                    data: [1, 2].as_slice().into(),
                }
            }
            _ => Message::SnapshotChunkResponse {
                term,
                last: at,
                next: self.number(2),
            },
        }
    }
}
