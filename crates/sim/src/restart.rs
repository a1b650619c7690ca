//! How servers die and return: crashes with or without power, rot, and restarts from disk.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use quorate_codec::{decode_entry, decode_snapshot, encode_snapshot};
use quorate_consensus::{
    Boot as ConsensusBoot, Config as ConsensusConfig, Configuration, HardState, LogPosition,
    SnapshotMeta, VoterSet,
};
use quorate_coord::{FEATURE_LEVEL_MAX, State};
use quorate_replica::{Boot, Config, Replica, level_of};
use quorate_storage::{FileLog, LogOptions, LogStore, SimDisk, SnapshotStore, Vote};
use quorate_types::{ConfigEpoch, LogIndex, ReplicaId};

use crate::checkers::Violation;
use crate::checkers::logs_agree::Log;
use crate::checkers::snapshots_equal_log::FullLog;
use crate::clock::Moment;
use crate::machine::{Running, member_key, replica_id, stored};
use crate::observe::{APPENDS_IN_FLIGHT_MAX, CALLS_MAX, CATCH_UP_BYTES_MAX, UNCOMMITTED_BYTES_MAX};
use crate::plant::Plant;
use crate::trace::hash_bytes;
use crate::world::{Event, World};
use crate::writer::{Mirror, Writer};

impl World {
    /// A failed write or sync stops the process. Reopening the log shows what is durable.
    pub(crate) fn storage_failed(&mut self, server: usize, error: &quorate_storage::StorageError) {
        use quorate_storage::StorageError;
        let now = self.now;
        self.trace.note(now, 6, [server as u64, 0, 0], || {
            format!("s{} storage: {error}", server + 1)
        });
        if self.servers[server].disk.is_power_cut() {
            self.stats.fault("power cut within a write");
        }
        if let StorageError::Rotten { .. } | StorageError::LogMissing = error {
            if self.servers[server].misdirected {
                self.stop_for_good(server, "a misdirected write was found");
                return;
            }
            self.judge(Err(Violation {
                checker: "storage",
                guarantee: "5: what was acknowledged survives; no rot was injected on this disk",
                what: format!("server {}: {error}", server + 1),
            }));
        }
        // After a power cut within the write, any unsynced data may be lost. After a failed sync,
        // the process may also end alone, and the next one finds the same page cache.
        let is_process = matches!(error, StorageError::SyncFailed { .. })
            && !self.servers[server].disk.is_power_cut()
            && self.random.bool();
        let down = Duration::from_millis(self.random.u64(50..2_000));
        self.crash(server, !is_process, down);
    }

    /// Ends a server's process. With `power`, the machine loses power, too.
    pub(crate) fn crash(&mut self, server: usize, power: bool, down: Duration) {
        let now = self.now;
        self.trace
            .note(now, 7, [server as u64, u64::from(power), 0], || {
                format!(
                    "s{} {}",
                    server + 1,
                    if power { "loses power" } else { "is killed" }
                )
            });
        self.servers[server].crash_at = None;
        self.servers[server].paused = None;
        let Some(running) = self.servers[server].running.take() else {
            return;
        };
        self.put_back_rot(server);
        if power {
            self.servers[server].disk.crash(&mut self.random);
        } else {
            self.servers[server].disk.kill();
        }
        for other in 0..self.servers.len() {
            if other != server {
                // The kernel of a killed process closes its connections and refuses new ones. A
                // machine without power is silent.
                if !power && self.network.is_reachable(server, other) {
                    let at = self.now + self.network.delay();
                    self.at(
                        at,
                        Event::Gone {
                            server: other,
                            peer: server,
                        },
                    );
                }
                self.network.disconnect(server, other);
                self.plan_lost(server, other, power);
            }
        }
        for stream in running.streams {
            // Clients of a machine without power only notice the silence.
            if !power {
                self.hang_up(server, stream.node, stream.life, stream.id);
            }
        }
        self.schedule_restart(server, down);
        self.observe_links();
    }

    pub(crate) fn schedule_restart(&mut self, server: usize, down: Duration) {
        if !self.servers[server].gone
            && !std::mem::replace(&mut self.servers[server].restarting, true)
        {
            let at = self.now + down;
            self.at(at, Event::Restart { server });
        }
    }

    /// Starts a server from the bytes on its disk.
    pub(crate) fn restart(&mut self, server: usize) {
        self.servers[server].restarting = false;
        if self.servers[server].running.is_some() || self.servers[server].gone {
            return;
        }
        self.look_at_rot(server);
        let booted = self.boot(server);
        if let Some(rotten) = self.servers[server].rotten.take() {
            if booted.is_err() {
                // An operator would replace the member. We restore the byte instead, so that the
                // world does not run out of servers.
                self.stats.fault("rot at rest was refused");
                self.servers[server].disk = rotten.clean;
                self.servers[server].disk.kill();
                if self.is_calm() {
                    // The copy may have been made during a fault, such as a full disk.
                    self.servers[server].disk.heal();
                }
                self.schedule_restart(server, Duration::from_millis(100));
                return;
            }
            self.stats.fault("rot at rest was harmless");
        }
        match booted {
            Ok(running) => {
                let now = self.now;
                let (index, commit) = (running.replica.last_index(), running.replica.commit());
                let this = &mut self.servers[server];
                this.boot += 1;
                this.running = Some(Box::new(running));
                let boot = this.boot;
                self.checkers.ends.on_boot(server);
                self.trace
                    .note(now, 8, [server as u64, u64::from(boot), index.0], || {
                        format!(
                            "s{} starts with the log to {index}, committed to {commit}",
                            server + 1
                        )
                    });
                for other in 0..self.servers.len() {
                    if other != server {
                        self.plan_connection(server, other);
                    }
                }
                self.schedule_tick(server);
            }
            Err(error) => {
                self.servers[server].disk.kill();
                match error {
                    quorate_storage::StorageError::Rotten { .. }
                    | quorate_storage::StorageError::LogMissing => {
                        self.storage_failed(server, &error);
                    }
                    _ => self.schedule_restart(server, Duration::from_millis(300)),
                }
            }
        }
    }

    fn boot(&mut self, server: usize) -> Result<Running, quorate_storage::StorageError> {
        let founders = self.founders();
        let disk = self.servers[server].disk.clone();
        let options = LogOptions {
            create_if_missing: !self.servers[server].initialized,
            ..LogOptions::small()
        };
        let (mut log, mut recovered) = FileLog::open(disk.clone(), options)?;
        let snapshots = SnapshotStore::open(disk)?;
        self.servers[server].initialized = true;
        if recovered.torn_bytes > 0 {
            self.stats.fault("torn tail cut off");
        }
        let (meta, mut state) = match snapshots.load_covering(recovered.purged.0)? {
            Some((_, bytes)) => decode_snapshot(&bytes).expect("a verified snapshot decodes"),
            None => (
                SnapshotMeta {
                    configuration: if server < founders {
                        initial(founders, self.setup.has_witness)
                    } else {
                        Configuration::default()
                    },
                    ..SnapshotMeta::default()
                },
                State::new(),
            ),
        };
        if meta.last.index > LogIndex::ZERO {
            self.stats.fault("restart from a snapshot");
        }
        let this = &self.servers[server];
        // This server may have lost what it promised.
        let is_excused = this.restored.is_some()
            || this.misdirected
            || self.plant.is_some_and(Plant::hides_seen);
        let found = recovered.records.iter();
        self.checkers.commits.on_boot(
            replica_id(server),
            recovered.purged.0.max(meta.last.index),
            found.map(|record| (record.index, record.term)),
            is_excused,
        );
        self.plant_in_log(server, &mut log, &mut recovered, &meta, &mut state);
        let mut mirror = Mirror::new(recovered.purged.0);
        let mut entries = Vec::with_capacity(recovered.records.len());
        for record in &recovered.records {
            let entry = decode_entry(&record.bytes).expect("a verified record decodes");
            assert_eq!(
                (entry.index, entry.term),
                (record.index, record.term),
                "a record's index or term differs from its entry's"
            );
            mirror.push(entry.index, entry.term, hash_bytes(&record.bytes));
            entries.push(entry);
        }
        let newest = entries.iter().map(level_of).max().unwrap_or_default();
        if newest.max(state.feature_level()) > self.servers[server].level_max {
            // The operator starts the newer release instead.
            self.stats.fault("older release refused newer data");
            self.servers[server].level_max = FEATURE_LEVEL_MAX;
        }
        let now = self.servers[server].clock.reading(self.now);
        let config = Config {
            consensus: ConsensusConfig {
                id: replica_id(server),
                timing: self.setup.timing,
                timing_bounds: self.setup.timing_bounds,
                append_bytes_max: self.setup.append_bytes,
                appends_in_flight_max: APPENDS_IN_FLIGHT_MAX,
                uncommitted_bytes_max: UNCOMMITTED_BYTES_MAX,
                seed: self.random.u64(..),
            },
            key: member_key(replica_id(server)),
            drift: self.setup.drift,
            incarnation: self.random.u64(..),
            snapshot_entries: self.setup.snapshot_entries_of(server),
            snapshot_retain: self.setup.snapshot_retain,
            catch_up_bytes_max: CATCH_UP_BYTES_MAX,
            calls_max: CALLS_MAX,
            call_timeout: Duration::from_secs(2),
            disk_stall: self.setup.disk_stall(),
            stall_min: self.setup.timing.heartbeat_interval,
            replace_silent_after: None,
            compare_every: Duration::from_secs(2) * self.setup.digest_rarity,
            apply_effort_max: self.setup.apply_effort_max,
            feature_level_max: self.servers[server].level_max,
        };
        let hard_state = HardState {
            term: recovered.vote.term,
            voted_for: recovered.vote.voted_for,
        };
        let key_watches = crate::key_watch::watches(state.kv().revision(), &mut self.random);
        self.checkers.timing.on_boot(server);
        let mut unloaded = vec![LogPosition {
            index: recovered.purged.0,
            term: recovered.purged.1,
        }];
        if meta.configuration.is_witness(replica_id(server)) {
            // As in the server, whose log does not even load them.
            let count = entries.partition_point(|entry| entry.index < meta.last.index);
            let terms = entries[..count].chunk_by(|a, b| a.term == b.term);
            unloaded.extend(terms.filter_map(|run| Some(run.last()?.position())));
            entries.drain(..count);
        }
        let boot = Boot {
            consensus: ConsensusBoot {
                hard_state,
                snapshot: meta,
                entries,
                unloaded,
            },
            state,
        };
        Ok(Running {
            replica: Replica::new(config, boot, now),
            log,
            snapshots,
            writer: Writer::default(),
            mirror,
            held: VecDeque::new(),
            tick_at: Moment::NEVER,
            calls: Vec::new(),
            origins: BTreeMap::new(),
            streams: Vec::new(),
            shard_polls: Vec::new(),
            steps: 0,
            feed: crate::watch::ring(&mut self.random),
            key_watches,
            saving: false,
            has_sent_snapshot: false,
            members_told: None,
            sent: (self.now, 0),
            peer_levels: Vec::new(),
        })
    }

    /// Fills the disks of servers that have not started yet, as a restore from a snapshot does.
    pub(crate) fn restore_disks(&mut self, state: &State) {
        let (index, term) = state.applied();
        let meta = SnapshotMeta {
            last: LogPosition { term, index },
            configuration: initial(self.founders(), self.setup.has_witness),
        };
        let bytes = encode_snapshot(&meta, state);
        let fill = |disk: &SimDisk| {
            let options = LogOptions {
                create_if_missing: true,
                ..LogOptions::small()
            };
            let (mut log, _) = FileLog::open(disk.clone(), options)?;
            SnapshotStore::open(disk.clone())?.save(stored(&meta), &bytes)?;
            log.purge_prefix(index, term)?;
            log.save_vote(Vote {
                term,
                voted_for: None,
            })?;
            log.sync()
        };
        for server in &self.servers {
            fill(&server.disk).expect("a new disk has no faults");
        }
        self.checkers.log = Log::after(index);
        self.checkers.full = FullLog::new(state.clone(), self.setup.digest_rarity);
    }

    /// Applies planted mistakes in how a server restarts.
    fn plant_in_log(
        &mut self,
        server: usize,
        log: &mut FileLog<SimDisk>,
        recovered: &mut quorate_storage::Recovered,
        meta: &SnapshotMeta,
        state: &mut State,
    ) {
        let keep_min = usize::try_from(meta.last.index.0.saturating_sub(recovered.purged.0.0))
            .expect("a short log");
        match self.plant {
            Some(Plant::ForgetVote) => recovered.vote.voted_for = None,
            Some(Plant::DropSyncedSuffix) => {
                let keep = recovered.records.len().saturating_sub(3).max(keep_min);
                if let Some(dropped) = recovered.records.get(keep) {
                    log.truncate_suffix(dropped.index)
                        .expect("a healthy disk truncates");
                    recovered.records.truncate(keep);
                }
            }
            Some(Plant::RewriteEntries) if server == 0 => {
                if let Some(record) = recovered
                    .records
                    .get_mut(keep_min..)
                    .and_then(<[_]>::last_mut)
                {
                    let mut entry = decode_entry(&record.bytes).expect("a verified record decodes");
                    entry.body = quorate_consensus::Body::OwnTerm;
                    record.bytes = quorate_codec::encode_entry(&entry).into();
                }
            }
            Some(Plant::SnapshotSkipsGroups) if meta.last.index > LogIndex::ZERO => {
                *state = State::new();
                state.note_applied(meta.last.index, meta.last.term);
            }
            _ => {}
        }
    }
}

/// The founding configuration: every server votes, and the last one may be a witness.
pub(crate) fn initial(replicas: usize, has_witness: bool) -> Configuration {
    let voters: BTreeSet<ReplicaId> = (0..replicas).map(replica_id).collect();
    Configuration {
        epoch: ConfigEpoch(1),
        members: voters
            .iter()
            .map(|id| (*id, quorate_consensus::Member::default()))
            .collect(),
        witnesses: voters
            .last()
            .copied()
            .filter(|_| has_witness)
            .into_iter()
            .collect(),
        incoming: VoterSet::majority(voters),
        ..Configuration::default()
    }
}
