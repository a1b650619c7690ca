//! Witnesses: which servers clients can read from, and what witnesses must keep in their logs.

use quorate_codec::decode_entry;
use quorate_consensus::{LogPosition, UnloadedSuffix};
use quorate_replica::PeerMessage;
use quorate_storage::{FileLog, LogOptions};
use quorate_types::{LogIndex, ReplicaId};

use crate::machine::{replica_id, server_of};
use crate::world::World;

impl World {
    /// Whether clients may be answered from a server's state. As in the real server, not if its own
    /// log does not list it as a member yet.
    pub(crate) fn serves(&self, server: usize) -> bool {
        self.servers[server]
            .running
            .as_ref()
            .is_some_and(|running| {
                let (id, by) = (replica_id(server), running.replica.configuration());
                by.is_member(id) && !by.is_witness(id)
            })
    }

    /// Whether a server is a witness, according to what it knows to be committed.
    pub(crate) fn is_witness(&self, server: usize) -> bool {
        let running = self.servers[server].running.as_ref();
        running.is_some_and(|running| running.replica.is_witness())
    }

    /// A witness reads entries from its disk, and sends them.
    pub(crate) fn send_unloaded(
        &mut self,
        witness: usize,
        (to, through): (ReplicaId, Option<ReplicaId>),
        suffix: UnloadedSuffix,
    ) {
        let log = self.running(witness).expect("it is running").log.reader();
        let read = log.read(suffix.indexes(), suffix.bytes_max);
        let Some(records) = read.ok().filter(|records| !records.is_empty()) else {
            return;
        };
        let entries = (records.iter())
            .map(|record| decode_entry(&record.bytes).expect("a verified record decodes"));
        let message = PeerMessage::Consensus(suffix.with(entries.collect()));
        self.stats.fault("witness sent entries from its disk");
        match through {
            None => self.send(witness, server_of(to), message),
            Some(next) => {
                let message = message.relayed(replica_id(witness), to);
                self.send(witness, server_of(next), message);
            }
        }
    }

    /// A witness dropped part of its log. Every voter with a state must have that part on disk.
    pub(crate) fn observe_dropped(&mut self, witness: usize, saved: LogIndex) {
        let running = self.servers[witness].running.as_ref();
        let consensus = running.expect("it has just saved").replica.consensus();
        let dropped = consensus.log_start();
        if dropped.index > saved || dropped.index == self.servers[witness].told_start {
            return; // A leader has set its start, so it never had the entries before.
        }
        let members = self.checkers.memberships.current().clone();
        if !members.is_member(replica_id(witness)) {
            return; // It was removed, and nobody asks it any more.
        }
        // `members` follows the applied log, which may be far behind the committed one.
        let committed = (consensus.is_settled()).then(|| consensus.configuration().clone());
        for voter in 0..self.servers.len() {
            if (committed.as_ref()).is_some_and(|it| it.was_removed(replica_id(voter))) {
                continue;
            }
            let this = &self.servers[voter];
            // A restored or damaged disk may lack acknowledged entries.
            let is_sound =
                !this.gone && !this.misdirected && this.restored.is_none() && this.rotten.is_none();
            if is_sound && members.may_lead(replica_id(voter)) {
                let holds = self.disk_holds(voter, dropped);
                let verdict = holds.map_or(Ok(()), |holds| {
                    self.checkers
                        .kept
                        .on_dropped(witness, dropped, voter, holds)
                });
                self.judge(verdict);
            }
        }
    }

    /// Whether a server's log or snapshot on disk covers an entry. `None` if unreadable.
    fn disk_holds(&self, server: usize, at: LogPosition) -> Option<bool> {
        let disk = self.servers[server].disk.fork();
        disk.kill();
        let options = LogOptions {
            create_if_missing: false,
            ..LogOptions::small()
        };
        let (log, recovered) = FileLog::open(disk, options).ok()?;
        drop::<FileLog<_>>(log);
        if at.index <= recovered.purged.0 {
            return Some(true);
        }
        let mut records = recovered.records.iter();
        let found = records.find(|record| record.index == at.index);
        Some(found.is_some_and(|record| record.term == at.term))
    }
}
