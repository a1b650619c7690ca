//! Slows the writes that add no data while a witness may be full (docs/guides/memory.md#witnesses).
//!
//! A witness keeps every entry while a member is away. But the full peer may also be an ordinary
//! server, for which deletions are the way out. So they are slowed, and not stopped.

use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use quorate_consensus::Configuration;
use quorate_coord::Command;
use quorate_replica::admission::{Growth, RateBucket, Use, WriteCost};

use super::{Admission, Overloaded, lock};
use crate::clock;

/// The rate of commands up to 1 KiB. Larger ones get less, down to one.
const COMMANDS_PER_SECOND: u32 = 10;

#[derive(Default)]
pub(super) struct WitnessLog {
    has_witnesses: AtomicBool,
    /// By kind of command, so that a flood of deletions does not hold up an approval.
    buckets: Mutex<HashMap<Discriminant<Command>, RateBucket>>,
}

impl WitnessLog {
    pub(super) fn note_members(&self, configuration: &Configuration) {
        (self.has_witnesses).store(!configuration.witnesses.is_empty(), Relaxed);
    }
}

impl Admission {
    /// Limits the rate of a command that is not vital, if it might fill a witness.
    pub(crate) fn check_witness_log(
        &self,
        command: &Command,
        cost: WriteCost,
    ) -> Result<(), Overloaded> {
        let log = &self.witness_log;
        let adds_no_data = matches!(cost.growth, Growth::None | Growth::Reports);
        let may_fill_witness = adds_no_data && log.has_witnesses.load(Relaxed);
        if !may_fill_witness || self.memory.allows(Use::WitnessEntries) {
            return Ok(());
        }
        let kib = 1 + (command.size_bytes() >> 10) as u32;
        let mut buckets = lock(&log.buckets);
        let bucket = buckets.entry(discriminant(command)).or_default();
        let taken = bucket.take(clock::now(), COMMANDS_PER_SECOND.div_ceil(kib));
        taken.map_err(|_| self.refuse(cost.class))
    }
}

#[cfg(test)]
mod tests {
    use quorate_coord::State;
    use quorate_coord::kv::{DeleteRange, KvOp};

    use super::*;
    use crate::admission::memory::Memory;

    #[test]
    fn deletions_are_slowed_only_while_a_witness_may_be_full() {
        let op = KvOp::DeleteRange(DeleteRange::default());
        let delete = Command::Kv { caller: None, op };
        let cost = WriteCost::of(&delete, &State::new());
        for (has_witnesses, peer_mib, is_slowed) in
            [(true, 950, true), (true, 850, false), (false, 950, false)]
        {
            let (admission, peer) = (
                crate::admission::tests::start().0,
                Memory::with_limit(Some(1 << 30)),
            );
            (admission.witness_log.has_witnesses).store(has_witnesses, Relaxed);
            peer.note(peer_mib << 20);
            admission.memory.note_report(peer.report());
            let passes = |command| admission.check_witness_log(command, cost).is_ok();
            assert!(passes(&delete));
            assert_eq!((0..1_000).any(|_| !passes(&delete)), is_slowed);
            assert!(passes(&Command::Advance));
        }
    }
}
