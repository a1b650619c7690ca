//! The shipping storage code on a real file system, killed with SIGKILL or cut off from power at
//! any point.
//!
//! Start with `workload.rs` (what is written), `child.rs` (the writer) and `judge.rs` (what must be
//! there afterwards), then the rounds in this file. `disk.rs` dies in the middle of a write;
//! `store.rs` and `rig.rs` are a disk that loses power; `simulated.rs` tests one order of crashes
//! that ext4 hides.
//!
//! `cargo xtask crashtest` runs many rounds: `QUORATE_CRASH_ROUNDS`, `QUORATE_CRASH_SEED`.

mod child;
mod disk;
mod judge;
mod process;
mod rig;
mod simulated;
mod store;
mod workload;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use child::{Role, Task};
use judge::{Counts, Known};
use process::{Event, Report, Running, spin};
use rig::{Rig, in_own_mounts};

/// After this many rounds a new directory is created.
const ROUNDS_PER_DIRECTORY: u64 = 12;
const STEPS_MAX: u64 = 150;

fn number(variable: &str, default: u64) -> u64 {
    std::env::var(variable).map_or(default, |text| {
        text.parse()
            .unwrap_or_else(|_| panic!("{variable}={text} is not a number"))
    })
}

/// Whether this is a long run, which somebody watches.
fn is_long() -> bool {
    std::env::var_os("QUORATE_CRASH_ROUNDS").is_some()
}

/// Prints the progress of a long run.
fn progress(what: &str, round: u64, counts: &Counts) {
    if (round + 1).is_multiple_of(ROUNDS_PER_DIRECTORY * 20) {
        println!("{what}: {counts} ...");
    }
}

/// The seed of one round. Rounds must not share their random numbers.
fn seed_of(test: u64, round: u64) -> u64 {
    let seed = number("QUORATE_CRASH_SEED", 1);
    fastrand::Rng::with_seed(seed ^ (test << 56) ^ (round << 24)).u64(..)
}

/// When the parent kills the child.
enum Strike {
    /// This long after an acknowledgement (0: after its start).
    AfterAck(u64, Duration),
    /// Never: the child or the store ends it.
    Others,
}

fn strike_after_ack(random: &mut fastrand::Rng) -> Strike {
    let acks = match random.u8(..4) {
        // Hit the creation or the opening.
        0 => 0,
        _ => random.u64(1..60),
    };
    let micros = if acks == 0 { 6_000 } else { 1_500 };
    Strike::AfterAck(acks, Duration::from_micros(random.u64(..micros)))
}

/// Lets a child write until it is to be killed, or something else has happened.
fn write_until(running: &mut Running, strike: &Strike, report: &mut Report) -> bool {
    loop {
        if let Strike::AfterAck(acks, moment) = strike
            && report.acked >= *acks
        {
            spin(*moment);
            return true;
        }
        match running.next() {
            Event::Line(line) => report.take(&line),
            Event::PowerCut => return true,
            Event::End => return false,
        }
    }
}

#[test]
#[ignore = "the body of the other tests' children"]
fn body_of_the_process_that_is_killed() {
    child::run();
}

#[test]
fn acknowledged_writes_survive_sigkill() {
    let folder = tempfile::tempdir().unwrap();
    let start = Instant::now();
    let mut counts = Counts::default();
    let mut known = Known::default();
    let mut path = PathBuf::new();
    for round in 0..number("QUORATE_CRASH_ROUNDS", 60) {
        if round % ROUNDS_PER_DIRECTORY == 0 {
            if round > 0 {
                std::fs::remove_dir_all(&path).unwrap();
            }
            path = folder.path().join(format!("member-{round}"));
            known = Known::default();
        }
        let seed = seed_of(1, round);
        if let Err(broken) = kill_round(&path, seed, &mut known, &mut counts) {
            panic!("round {round}, seed {seed}: {broken}");
        }
        progress("sigkill", round, &counts);
    }
    println!("sigkill: {counts}; {:.1?}", start.elapsed());
    assert!(counts.acked > counts.rounds, "it was killed while writing");
}

fn kill_round(
    path: &Path,
    seed: u64,
    known: &mut Known,
    counts: &mut Counts,
) -> Result<(), String> {
    let mut random = fastrand::Rng::with_seed(seed);
    let (strike, die_at) = if random.bool() {
        (strike_after_ack(&mut random), 0)
    } else {
        (Strike::Others, random.u64(1..600))
    };
    let mut running = Running::start(&Task {
        path: path.to_owned(),
        role: Role::Write {
            seed,
            steps_max: STEPS_MAX,
            die_at,
            syncs: true,
        },
    });
    let mut said = Report::default();
    write_until(&mut running, &strike, &mut said);
    let signal = running.kill(&mut said);
    if let Some(error) = &said.error {
        return Err(format!("the writer failed: {error}"));
    }
    if signal != Some(9) && !said.is_done {
        return Err("the writer ended by itself, see above".to_owned());
    }
    counts.rounds += 1;
    counts.kills += u64::from(!said.is_done);
    known.check(path, seed, STEPS_MAX, &said, counts)
}

/// A fault in a run on the disk that loses power.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    None,
    /// The writer skips its syncs.
    NoSyncs,
    /// The disk confirms flushes without doing them.
    IgnoredFlushes,
}

#[test]
fn acknowledged_writes_survive_power_cuts() {
    in_own_mounts("acknowledged_writes_survive_power_cuts", || {
        let rounds = number("QUORATE_CRASH_ROUNDS", 36);
        let start = Instant::now();
        let (mut counts, mut shown) = (Counts::default(), Vec::new());
        for first in (0..rounds).step_by(ROUNDS_PER_DIRECTORY as usize) {
            let rounds = first..rounds.min(first + ROUNDS_PER_DIRECTORY);
            let file_system = power_rounds(rounds, Fault::None, &mut counts)
                .unwrap_or_else(|broken| panic!("{broken}"));
            progress("power cuts", counts.rounds - 1, &counts);
            if !shown.contains(&file_system) {
                shown.push(file_system);
            }
        }
        println!(
            "power cuts on {}: {counts}; {:.1?}",
            shown.join(", "),
            start.elapsed()
        );
        assert!(
            counts.acked > counts.rounds,
            "power went while it was writing"
        );
        assert!(
            counts.sectors_lost > 0,
            "the store has lost unsynced writes"
        );
    });
}

#[test]
fn without_syncs_a_power_cut_loses_acknowledged_writes() {
    in_own_mounts(
        "without_syncs_a_power_cut_loses_acknowledged_writes",
        || {
            assert_loses(Fault::NoSyncs);
        },
    );
}

#[test]
fn on_a_disk_that_ignores_flushes_a_power_cut_loses_acknowledged_writes() {
    in_own_mounts(
        "on_a_disk_that_ignores_flushes_a_power_cut_loses_acknowledged_writes",
        || {
            assert_loses(Fault::IgnoredFlushes);
        },
    );
}

/// Proves that the rounds above can fail.
fn assert_loses(fault: Fault) {
    let tries = 4;
    let lost: Vec<String> = (0..tries)
        .filter_map(|at| {
            let rounds = at * ROUNDS_PER_DIRECTORY..(at + 1) * ROUNDS_PER_DIRECTORY;
            power_rounds(rounds, fault, &mut Counts::default()).err()
        })
        .collect();
    println!(
        "{} of {tries} disks lost acknowledged writes: {lost:?}",
        lost.len()
    );
    assert!(!lost.is_empty(), "the loss of unsynced writes is noticed");
}

/// One disk's life. Returns which file system was on it.
///
/// # Errors
/// The broken promise, and its round.
fn power_rounds(
    rounds: std::ops::Range<u64>,
    fault: Fault,
    counts: &mut Counts,
) -> Result<String, String> {
    let first = rounds.start / ROUNDS_PER_DIRECTORY;
    let mut rig = Rig::new(first, fault != Fault::IgnoredFlushes);
    // Sometimes the mount point itself, with its `lost+found`.
    let path = if first.is_multiple_of(2) {
        rig.path()
    } else {
        rig.path().join("member")
    };
    let mut known = Known::default();
    rig.mount()?;
    let mut done = Ok(());
    for round in rounds {
        let seed = seed_of(2, round);
        done = power_round(&mut rig, &path, seed, fault, &mut known, counts)
            .map_err(|broken| format!("round {round}, seed {seed}, {}: {broken}", rig.shown()));
        if done.is_err() {
            break;
        }
    }
    let lost = rig.store.lost();
    counts.sectors_unsynced += lost.sectors_unsynced;
    counts.sectors_lost += lost.sectors_lost;
    counts.repaired += rig.repaired;
    done.map(|()| rig.shown())
}

/// On a mounted file system: writes, loses power, restarts and reads. Leaves it mounted.
fn power_round(
    rig: &mut Rig,
    path: &Path,
    seed: u64,
    fault: Fault,
    known: &mut Known,
    counts: &mut Counts,
) -> Result<(), String> {
    let mut random = fastrand::Rng::with_seed(seed);
    let by_parent = fault != Fault::None || random.u8(..4) == 0;
    // Sometimes the process dies first and is restarted before the power cut: what the restart has
    // read must still hold.
    let die_at = if !by_parent && random.u8(..4) == 0 {
        random.u64(1..500)
    } else {
        0
    };
    let mut running = Running::start(&Task {
        path: path.to_owned(),
        role: Role::Write {
            seed,
            steps_max: STEPS_MAX,
            die_at,
            syncs: fault != Fault::NoSyncs,
        },
    });
    let strike = if fault != Fault::None {
        Strike::AfterAck(40, Duration::ZERO)
    } else if by_parent {
        strike_after_ack(&mut random)
    } else {
        Strike::Others
    };
    if !by_parent && die_at == 0 {
        let changes = match random.u8(..4) {
            0 => random.u64(1..20),
            _ => random.u64(1..400),
        };
        rig.store.cut_power_after(changes, running.sender());
    }
    let mut said = Report::default();
    write_until(&mut running, &strike, &mut said);
    // Cut the power first, so that nothing that the process does from here on reaches the disk.
    if die_at == 0 {
        rig.store.cut_power();
    }
    let signal = running.kill(&mut said);
    if let Some(error) = &said.error {
        if error.contains("rotten") || !rig.store.is_cut() {
            return Err(format!("the writer failed: {error}"));
        }
    } else if signal != Some(9) && !said.is_done {
        return Err("the writer ended by itself, see above".to_owned());
    }
    counts.rounds += 1;
    counts.cuts += 1;
    if die_at > 0 {
        counts.kills += 1;
        known.check(path, seed, STEPS_MAX, &said, counts)?;
        rig.store.cut_power();
        come_back(rig, &mut random)?;
        return known.check_unchanged(path);
    }
    come_back(rig, &mut random)?;
    known.check(path, seed, STEPS_MAX, &said, counts)
}

#[test]
fn what_a_failed_sync_lost_is_not_believed_by_a_restart() {
    in_own_mounts(
        "what_a_failed_sync_lost_is_not_believed_by_a_restart",
        || {
            let rounds = number("QUORATE_CRASH_ROUNDS", 24);
            let mut counts = Counts::default();
            for disk in 0..rounds.div_ceil(ROUNDS_PER_DIRECTORY) {
                // Not `data=journal`: its data goes to the journal, whose writes succeed here.
                let mut rig = Rig::new(disk / 2 * 3 + 1 + disk % 2, true);
                rig.mount().unwrap_or_else(|broken| panic!("{broken}"));
                let path = rig.path().join("member");
                let mut known = Known::default();
                for round in 0..ROUNDS_PER_DIRECTORY {
                    let seed = seed_of(3, disk * ROUNDS_PER_DIRECTORY + round);
                    failed_sync_round(&mut rig, &path, seed, &mut known, &mut counts)
                        .unwrap_or_else(|broken| {
                            panic!(
                                "disk {disk}, round {round}, seed {seed}, {}: {broken}",
                                rig.shown()
                            )
                        });
                }
            }
            let refused = counts.refused_starts;
            println!("failed syncs: {counts}; {refused} starts met an unreadable file");
            assert!(
                refused < counts.failed_syncs,
                "some restarts read what a failed sync left"
            );
            assert!(
                counts.failed_syncs * 2 > counts.rounds,
                "most writers died of a failed sync"
            );
        },
    );
}

/// A writer's sync fails, and it dies. The next process on the same mounted file system relies on
/// what it reads, so that must be on the disk and survive a power cut.
fn failed_sync_round(
    rig: &mut Rig,
    path: &Path,
    seed: u64,
    known: &mut Known,
    counts: &mut Counts,
) -> Result<(), String> {
    let mut random = fastrand::Rng::with_seed(seed);
    rig.store.fail_writes_after(random.u64(0..150));
    let mut running = Running::start(&Task {
        path: path.to_owned(),
        role: Role::Write {
            seed,
            steps_max: STEPS_MAX,
            die_at: 0,
            syncs: true,
        },
    });
    let mut said = Report::default();
    write_until(&mut running, &Strike::Others, &mut said);
    running.kill(&mut said);
    rig.store.heal();
    match &said.error {
        Some(error) if error.starts_with("sync ") => counts.failed_syncs += 1,
        Some(error) => return Err(format!("the writer failed: {error}")),
        None if said.is_done => {}
        None => return Err("the writer ended by itself, see above".to_owned()),
    }
    counts.rounds += 1;
    counts.cuts += 1;
    let restarted = known.check(path, seed, STEPS_MAX, &said, counts);
    let is_refused = said.error.is_some()
        && restarted
            .as_ref()
            .is_err_and(|why| why.starts_with("it does not open: read "))
        && has_unreadable_file(path);
    rig.store.cut_power();
    come_back(rig, &mut random)?;
    if is_refused {
        // Nothing was believed. After a new mount, all that was acknowledged must be there.
        counts.refused_starts += 1;
        return known.check(path, seed, STEPS_MAX, &said, &mut Counts::default());
    }
    restarted?;
    known.check_unchanged(path)
}

/// Whether the kernel refuses to read a file below this path. Some kernels do that for a new block
/// whose first write failed, until the next mount (ext4, Linux 7.3).
fn has_unreadable_file(path: &Path) -> bool {
    let eio = Some(rustix::io::Errno::IO.raw_os_error());
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|it| has_unreadable_file(&it.path())),
        Err(_) => std::fs::read(path).is_err_and(|error| error.raw_os_error() == eio),
    }
}

/// Mounts what is left of the disk. Sometimes the power fails again while the journal is replayed.
fn come_back(rig: &mut Rig, random: &mut fastrand::Rng) -> Result<(), String> {
    rig.unmount();
    rig.store.power_on();
    if random.u8(..4) == 0 {
        let (nobody, _) = std::sync::mpsc::channel();
        rig.store.cut_power_after(random.u64(1..25), nobody);
        rig.mount().ok();
        rig.store.cut_power();
        rig.unmount();
        rig.store.power_on();
    }
    rig.mount()
}
