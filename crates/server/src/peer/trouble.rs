//! What is wrong with a server, for its peers' consoles. The two highest bits of the byte that
//! answers a liveness question carry it.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

const DISK_STALLED: u8 = 1 << 6;
const HAS_WARNING: u8 = 1 << 7;

#[derive(Debug, Default)]
pub(crate) struct Trouble(AtomicU8);

impl Trouble {
    pub(crate) fn set(&self, is_disk_stalled: bool, has_warning: bool) {
        self.note(u8::from(is_disk_stalled) * DISK_STALLED + u8::from(has_warning) * HAS_WARNING);
    }

    pub(super) fn note(&self, answer: u8) {
        self.0.store(answer, Relaxed);
    }

    pub(super) fn bits(&self) -> u8 {
        self.0.load(Relaxed)
    }

    pub(crate) fn is_disk_stalled(&self) -> bool {
        self.bits() & DISK_STALLED != 0
    }

    pub(crate) fn has_warning(&self) -> bool {
        self.bits() & HAS_WARNING != 0
    }
}
