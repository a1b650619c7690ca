//! Replicas, their disks and the network between them. Nothing moves unless a test moves it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use quorate_consensus::{
    Boot, Config, Configuration, Consensus, Entry, HardState, LogPosition, Message, Output,
    Payload, Role, SnapshotMeta, Timing, TimingBounds, VoterSet, Write, WriteSeq,
};
use quorate_types::{ConfigEpoch, LogIndex, ReplicaId, Time};

/// How many unloaded entries a witness reads from its disk at a time.
const ENTRIES_READ_MAX: usize = 3;
/// How long a leader may delay announcing a commit.
const MOMENT: Duration = Duration::from_millis(5);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Word(pub(crate) String);

impl Payload for Word {
    fn size_bytes(&self) -> usize {
        self.0.len()
    }
}

/// A replica's durable state.
#[derive(Clone, Default)]
pub(crate) struct Disk {
    pub(crate) hard_state: HardState,
    pub(crate) base: LogPosition,
    pub(crate) entries: Vec<Entry<Word>>,
    pub(crate) snapshot: SnapshotMeta,
    pub(crate) image: Vec<Entry<Word>>,
}

impl Disk {
    pub(crate) fn carry_out(&mut self, write: &Write<Word>) {
        if let Some(hard_state) = write.hard_state {
            self.hard_state = hard_state;
        }
        if let Some(from) = write.truncate_from {
            assert!(from > self.base.index, "truncation of what was purged");
            self.entries.retain(|entry| entry.index < from);
        }
        if let Some(through) = write.purge_through
            && through.index > self.base.index
        {
            self.entries.retain(|entry| entry.index > through.index);
            self.base = through;
        }
        for entry in &write.entries {
            let last = self
                .entries
                .last()
                .map_or(self.base.index, |entry| entry.index);
            assert_eq!(entry.index, last.next(), "a log file with a gap");
            self.entries.push(entry.clone());
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Envelope {
    pub(crate) from: ReplicaId,
    pub(crate) to: ReplicaId,
    pub(crate) message: Message<Word>,
}

/// One replica and its caller.
pub(crate) struct Replica {
    /// None while crashed.
    pub(crate) core: Option<Consensus<Word>>,
    pub(crate) disk: Disk,
    /// Ordered, but not yet durable.
    pub(crate) writes: VecDeque<Write<Word>>,
    /// Messages that wait for a write.
    pub(crate) held: Vec<(WriteSeq, Envelope)>,
    /// All committed entries, as this replica applied them.
    pub(crate) applied: Vec<Entry<Word>>,
    arriving: Vec<u8>,
}

pub(crate) struct Cluster {
    pub(crate) now: Time,
    pub(crate) config: Config,
    pub(crate) initial: Configuration,
    pub(crate) replicas: BTreeMap<ReplicaId, Replica>,
    pub(crate) network: Vec<Envelope>,
    pub(crate) cut: BTreeSet<ReplicaId>,
    /// All outputs so far, to be printed or checked.
    pub(crate) trace: Vec<(ReplicaId, Output<Word>)>,
}

pub(crate) const CHUNK_BYTES: usize = 2;

pub(crate) fn voters(ids: &[u64]) -> VoterSet {
    VoterSet::majority(ids.iter().map(|id| ReplicaId(*id)).collect())
}

pub(crate) fn configuration(
    incoming: &[u64],
    outgoing: Option<&[u64]>,
    learners: &[u64],
) -> Configuration {
    Configuration {
        epoch: ConfigEpoch(1),
        incoming: voters(incoming),
        outgoing: outgoing.map(voters),
        learners: learners.iter().map(|id| ReplicaId(*id)).collect(),
        ..Configuration::default()
    }
}

const TIMING: Timing = Timing {
    heartbeat_interval: Duration::from_millis(20),
    election_timeout: Duration::from_millis(100),
};

/// Small limits, so that a few commands reach them.
pub(crate) fn settings(seed: u64) -> Config {
    Config {
        id: ReplicaId(0),
        timing: TIMING,
        timing_bounds: TimingBounds::fixed(TIMING),
        append_bytes_max: 100,
        appends_in_flight_max: 4,
        uncommitted_bytes_max: 1_000,
        seed,
    }
}

impl Cluster {
    pub(crate) fn new(initial: Configuration, config: Config) -> Self {
        let ids = initial.replicas();
        let mut cluster = Self {
            now: Time(1_000_000_000),
            config,
            initial,
            replicas: BTreeMap::new(),
            network: Vec::new(),
            cut: BTreeSet::new(),
            trace: Vec::new(),
        };
        for id in ids {
            cluster.add_server(id, cluster.initial.clone());
        }
        cluster
    }

    /// Adds a new server that starts with `configuration`; empty if it is to join later.
    pub(crate) fn add_server(&mut self, id: ReplicaId, configuration: Configuration) {
        let snapshot = SnapshotMeta {
            last: LogPosition::default(),
            configuration,
        };
        let disk = Disk {
            snapshot,
            ..Disk::default()
        };
        self.replicas.insert(
            id,
            Replica {
                core: None,
                disk,
                writes: VecDeque::new(),
                held: Vec::new(),
                applied: Vec::new(),
                arriving: Vec::new(),
            },
        );
        self.start(id);
    }

    pub(crate) fn replica(&mut self, id: ReplicaId) -> &mut Replica {
        self.replicas
            .get_mut(&id)
            .unwrap_or_else(|| panic!("no replica {id}"))
    }

    pub(crate) fn expect_stall(&mut self, id: ReplicaId, lasts: Duration) {
        let replica = self.replicas.get_mut(&id).expect("a known replica");
        replica.core.as_mut().expect("it runs").expect_stall(lasts);
    }

    pub(crate) fn core(&self, id: ReplicaId) -> &Consensus<Word> {
        self.replicas[&id]
            .core
            .as_ref()
            .unwrap_or_else(|| panic!("replica {id} is down"))
    }

    pub(crate) fn is_up(&self, id: ReplicaId) -> bool {
        self.replicas[&id].core.is_some()
    }

    pub(crate) fn up(&self) -> Vec<ReplicaId> {
        self.replicas
            .keys()
            .copied()
            .filter(|id| self.is_up(*id))
            .collect()
    }

    /// Starts a replica from its disk.
    pub(crate) fn start(&mut self, id: ReplicaId) {
        let mut config = self.config.clone();
        config.id = id;
        config.seed = config.seed.wrapping_mul(31).wrapping_add(id.0);
        let now = self.now;
        let replica = self.replica(id);
        let disk = &replica.disk;
        let boot = Boot {
            hard_state: disk.hard_state,
            snapshot: disk.snapshot.clone(),
            entries: disk.entries.clone(),
            unloaded: vec![disk.base],
        };
        replica.applied = disk.image.clone();
        replica.core = Some(Consensus::new(config, boot, now));
    }

    /// Stops a replica at once. Its first `survive` pending writes still reach the disk,
    /// unreported.
    pub(crate) fn crash(&mut self, id: ReplicaId, survive: usize) {
        let replica = self.replica(id);
        replica.core = None;
        for write in replica.writes.drain(..).take(survive) {
            replica.disk.carry_out(&write);
        }
        replica.held.clear();
    }

    /// Calls the core of `id`, and carries out its outputs.
    pub(crate) fn step<R>(
        &mut self,
        id: ReplicaId,
        call: impl FnOnce(&mut Consensus<Word>, Time, &mut Vec<Output<Word>>) -> R,
    ) -> R {
        let (now, mut out) = (self.now, Vec::new());
        let core = self
            .replica(id)
            .core
            .as_mut()
            .unwrap_or_else(|| panic!("replica {id} is down"));
        let answer = call(core, now, &mut out);
        core.check_invariants();
        let mut pieces = Vec::new();
        for output in out {
            self.trace.push((id, output.clone()));
            if matches!(output, Output::WriteSnapshotChunk { .. }) {
                pieces.push(output);
            } else {
                self.carry_out(id, output);
            }
        }
        // Completing a piece calls the core again, so carry out the other outputs first.
        for piece in pieces {
            self.carry_out(id, piece);
        }
        answer
    }

    fn carry_out(&mut self, id: ReplicaId, output: Output<Word>) {
        let replica = self.replicas.get_mut(&id).expect("known");
        match output {
            Output::Persist(write) => replica.writes.push_back(write),
            Output::Send { to, message } => self.network.push(Envelope {
                from: id,
                to,
                message,
            }),
            Output::SendAfterPersist { write, to, message } => {
                replica.held.push((
                    write,
                    Envelope {
                        from: id,
                        to,
                        message,
                    },
                ));
            }
            Output::Committed { through } => replica.apply_through(through),
            Output::SendSnapshotChunk {
                to,
                term,
                request,
                meta,
                offset,
            } => {
                // If the file is gone, send nothing. The core asks for a newer one.
                if meta.last == replica.disk.snapshot.last {
                    let image: Vec<u8> = vec![b'x'; replica.disk.image.len()];
                    let start = usize::try_from(offset).unwrap().min(image.len());
                    let end = (start + CHUNK_BYTES).min(image.len());
                    let (total, data) = (image.len() as u64, image[start..end].into());
                    let message =
                        Message::snapshot_chunk((term, request), meta, offset, total, data);
                    self.network.push(Envelope {
                        from: id,
                        to,
                        message,
                    });
                }
            }
            Output::WriteSnapshotChunk {
                from,
                meta,
                offset,
                total,
                data,
            } => {
                if offset == 0 {
                    replica.arriving.clear();
                }
                assert_eq!(
                    replica.arriving.len() as u64,
                    offset,
                    "a snapshot file with a gap"
                );
                replica.arriving.extend_from_slice(&data);
                let next = replica.arriving.len() as u64;
                if next < total {
                    self.step(id, |core, now, out| {
                        core.on_snapshot_chunk_written(now, &meta, next, out);
                    });
                } else {
                    self.install(id, from, &meta);
                }
            }
            Output::SendUnloaded { to, suffix } => {
                let stored = replica.disk.entries.iter();
                let wanted = stored.filter(|entry| suffix.indexes().contains(&entry.index));
                let message = suffix.with(wanted.take(ENTRIES_READ_MAX).cloned().collect());
                self.network.push(Envelope {
                    from: id,
                    to,
                    message,
                });
            }
            Output::Fatal(_) => replica.core = None,
            Output::Confirmed { .. } | Output::RoleChanged { .. } => {}
        }
    }

    fn install(&mut self, id: ReplicaId, from: ReplicaId, meta: &SnapshotMeta) {
        // The bytes stand for the sender's applied entries.
        let count = usize::try_from(meta.last.index.0).unwrap();
        // A witness can start beyond the snapshot of a sender that has restarted meanwhile.
        let sources = (self.replicas.iter())
            .filter(|(it, _)| **it == from || meta.configuration.is_witness(id));
        let image = sources
            .map(|(_, it)| &it.applied)
            .find(|it| it.len() >= count);
        let image = image.expect("a replica has applied them")[..count].to_vec();
        let replica = self.replica(id);
        if meta.last.index > replica.disk.snapshot.last.index {
            replica.disk.snapshot = meta.clone();
            replica.disk.image.clone_from(&image);
        }
        if self.step(id, |core, now, out| {
            core.on_snapshot_installed(now, meta.clone(), out)
        }) {
            self.replica(id).applied = image;
        }
    }

    /// Makes the next `count` pending writes of a replica durable, and reports them together.
    pub(crate) fn persist(&mut self, id: ReplicaId, count: usize) {
        let replica = self.replica(id);
        let mut through = None;
        for _ in 0..count {
            let Some(write) = replica.writes.pop_front() else {
                break;
            };
            replica.disk.carry_out(&write);
            through = Some(write.seq);
        }
        let Some(through) = through else { return };
        let (ready, held) = std::mem::take(&mut replica.held)
            .into_iter()
            .partition(|(write, _)| *write <= through);
        replica.held = held;
        let ready: Vec<(WriteSeq, Envelope)> = ready;
        self.network
            .extend(ready.into_iter().map(|(_, envelope)| envelope));
        self.step(id, |core, now, out| core.on_persisted(now, through, out));
    }

    /// Delivers message `at` of the network. Returns false if it is lost.
    pub(crate) fn deliver(&mut self, at: usize) -> bool {
        let Envelope { from, to, message } = self.network.remove(at);
        if self.cut.contains(&from)
            || self.cut.contains(&to)
            || !self.replicas.contains_key(&to)
            || !self.is_up(to)
        {
            return false;
        }
        self.step(to, |core, now, out| {
            core.on_message(now, from, message, out);
        });
        true
    }

    /// Saves a snapshot of what a replica has applied through `index`.
    pub(crate) fn snapshot(&mut self, id: ReplicaId, index: LogIndex, retain: u64) {
        let core = self.core(id);
        let Some(term) = core.term_at(index) else {
            return;
        };
        let meta = SnapshotMeta {
            last: LogPosition { term, index },
            configuration: core.configuration_at(index),
        };
        let replica = self.replica(id);
        replica.disk.image = replica.applied[..usize::try_from(index.0).unwrap()].to_vec();
        replica.disk.snapshot = meta.clone();
        self.step(id, |core, now, out| {
            core.on_snapshot_saved(now, meta, retain, out);
        });
    }

    /// Advances the clock to the deadline of `id`, and calls its core.
    pub(crate) fn timeout(&mut self, id: ReplicaId) {
        let deadline = self.core(id).deadline();
        assert!(deadline < Time::MAX, "replica {id} waits for nothing");
        self.now = self.now.max(deadline);
        self.step(id, |core, now, out| core.on_tick(now, out));
    }

    /// Persists and delivers everything until nothing more is due within `MOMENT`.
    pub(crate) fn settle(&mut self) {
        for _ in 0..10_000 {
            for id in self.up() {
                if self.is_up(id) {
                    self.persist(id, usize::MAX);
                }
            }
            if !self.network.is_empty() {
                self.deliver(0);
                continue;
            }
            let soon = self.now + MOMENT;
            let due = self.up().into_iter().find(|id| {
                let (deadline, role) = (self.core(*id).deadline(), self.core(*id).role());
                role == Role::Leader && self.now < deadline && deadline <= soon
            });
            match due {
                Some(id) => self.timeout(id),
                None => return,
            }
        }
        panic!("the replicas never come to rest");
    }
}

impl Replica {
    fn apply_through(&mut self, through: LogIndex) {
        let core = self.core.as_ref().expect("it ordered this");
        let from = LogIndex(self.applied.len() as u64 + 1);
        self.applied.extend_from_slice(core.entries(from, through));
    }
}
