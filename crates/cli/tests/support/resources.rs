//! What concurrent tests compete for: processors and ports. A test keeps what it has
//! reserved until its thread ends.

use std::cell::RefCell;
use std::sync::{Condvar, Mutex};

/// The number of processes that running tests have reserved.
static PROCESSES: Mutex<usize> = Mutex::new(0);
static TEST_ENDED: Condvar = Condvar::new();

#[derive(Default)]
struct Reserved {
    processes: usize,
    ports: Vec<quorate_kit::Port>,
}

impl Drop for Reserved {
    fn drop(&mut self) {
        *PROCESSES.lock().unwrap() -= self.processes;
        TEST_ENDED.notify_all();
    }
}

thread_local!(static RESERVED: RefCell<Reserved> = RefCell::default());

/// Counts long-running processes of this test against the test program's `PROCESSES_MAX`.
///
/// Only a test's first call waits for room, because two tests that waited with a reservation could
/// block each other. A test that exceeds the limit runs alone.
pub(crate) fn reserve_processes(count: usize) {
    RESERVED.with_borrow_mut(|own| {
        let must_wait =
            |all: &mut usize| own.processes == 0 && *all > 0 && *all + count > crate::PROCESSES_MAX;
        *TEST_ENDED
            .wait_while(PROCESSES.lock().unwrap(), must_wait)
            .unwrap() += count;
        own.processes += count;
    });
}

/// Ports that no other test gets, in this process or another.
pub(crate) fn free_ports(count: usize) -> Vec<u16> {
    let ports = quorate_kit::free_ports(count).unwrap();
    let numbers = ports.iter().map(|port| port.number).collect();
    RESERVED.with_borrow_mut(|own| own.ports.extend(ports));
    numbers
}
