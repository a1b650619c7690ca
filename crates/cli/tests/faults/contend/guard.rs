//! Faults of the guard's own processes.

use super::*;

/// Starts a child in COMMAND's process group and a daemon outside it, and notes both.
const PARENT: &str = r#"
sleep 100 & echo "child $!" >> "$NOTES"
setsid sh -c 'echo "daemon $$" >> "$NOTES"; exec sleep 100' &
"#;

struct Family {
    contender: Contender,
    guards: [u32; 2],
    command: u32,
    child: u32,
    daemon: u32,
}

impl Family {
    fn start(cluster: &Cluster, group: &str, flags: &[&str]) -> Self {
        let contender = Contender::start(cluster, group, flags, group, &[PARENT, NOTING].concat());
        let (command, _) = contender.wait_leads();
        let [child, daemon] = ["child ", "daemon "].map(|word| {
            eventually("its descendants run", || {
                (notes(&contender.notes).iter()).find_map(|it| it.strip_prefix(word)?.parse().ok())
            })
        });
        let outer = children(contender.process.id())[0];
        Self {
            guards: [outer, children(outer)[0]],
            contender,
            command,
            child,
            daemon,
        }
    }

    /// Waits until COMMAND runs under a later tenure, by which time the old processes must be gone.
    fn await_next_tenure(&self) {
        eventually("COMMAND runs again", || {
            (self.contender.wait_leads().0 != self.command).then_some(())
        });
        for process in [self.command, self.child, self.daemon] {
            assert!(!is_alive(process), "{process} has outlived its tenure");
        }
    }
}

#[test]
fn no_descendant_outlives_the_tenure_whichever_guards_are_killed() {
    let cluster = Cluster::single();
    for (group, killed) in [("outer", &[0][..]), ("inner", &[1]), ("both", &[1, 0])] {
        let family = Family::start(&cluster, group, &[]);
        // Frozen first, so that neither can clean up after the other.
        for sent in [Signal::STOP, Signal::KILL] {
            (killed.iter()).for_each(|at| signal(family.guards[*at], sent));
        }
        family.await_next_tenure();
    }
}

#[test]
#[ignore = "variant"]
fn a_frozen_guard_leaves_no_leader_without_its_command() {
    let cluster = Cluster::single();
    let family = Family::start(&cluster, "g", SHORT_TTL);
    for guard in family.guards {
        signal(guard, Signal::STOP);
    }
    family.await_next_tenure();
}

#[test]
#[ignore = "variant"]
fn the_kernel_alone_kills_the_children_of_a_frozen_guard() {
    let cluster = Cluster::single();
    let family = Family::start(&cluster, "g", SHORT_TTL);
    let [outer, inner] = family.guards;
    for process in [family.contender.process.id(), outer, inner] {
        signal(process, Signal::STOP);
    }
    Contender::start(&cluster, "n2", &[], "g", NOTING).wait_leads();
    let has_survived = is_alive(family.child);
    signal(outer, Signal::CONT);
    assert!(!has_survived);
}

#[test]
#[ignore = "variant"]
fn a_stop_signal_to_all_processes_lets_the_command_finish() {
    let cluster = Cluster::single();
    let mut family = Family::start(&cluster, "g", &[]);
    for guard in family.guards {
        signal(guard, Signal::TERM);
    }
    family.contender.process.signal(Signal::TERM);
    assert_eq!(family.contender.process.wait(), 128 + 15);
    assert!(notes(&family.contender.notes).contains(&"stopping g".to_owned()));
}
