//! The shipped driver and agent file for PostgreSQL, over three real instances.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::support::{Cluster, Process, Said, children, eventually, free_ports, run, signal};

const PACKAGING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../packaging/postgresql");
/// PostgreSQL does not run as root.
const NOBODY: u32 = 65_534;
const SETTINGS: &str = "listen_addresses = '127.0.0.1'\nunix_socket_directories = ''\n\
    fsync = off\nshared_buffers = 4MB\ndynamic_shared_memory_type = mmap\nwal_keep_size = 8MB\n";

/// Debian's newest, or those on the path.
fn programs() -> Option<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter();
    let newest = versions.flatten().flatten().map(|it| it.path().join("bin"));
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut all = newest.max().into_iter().chain(std::env::split_paths(&path));
    all.find(|directory| directory.join("initdb").exists())
}

#[derive(Clone)]
struct Instance {
    home: PathBuf,
    port: u16,
    programs: PathBuf,
}

impl Instance {
    fn prepare(&self, mut command: Command) -> Command {
        let path = format!("{PACKAGING}:{}:/usr/bin:", self.programs.display());
        command
            .current_dir(&self.home)
            .env("PATH", path + &std::env::var("PATH").unwrap())
            .env("PGDATA", self.home.join("data"))
            .env("PGPORT", self.port.to_string())
            .envs([("PGHOST", "127.0.0.1"), ("PGUSER", "postgres")]);
        command
    }

    fn driver(&self, words: &[&str]) -> Said {
        run(self.prepare(Command::new("quorate-postgresql")).args(words))
    }

    fn psql(&self) -> Command {
        let mut psql = self.prepare(Command::new("psql"));
        psql.args(["-XqAt", "postgres"]);
        psql
    }

    fn sql(&self, statements: &[&str]) -> String {
        let words = statements.iter().flat_map(|statement| ["-c", statement]);
        run(self.psql().args(words)).ok().trim().into()
    }

    /// Signals the server and all its processes. Returns whether it runs.
    fn signal(&self, signal: Signal) -> bool {
        let text = std::fs::read_to_string(self.home.join("data/postmaster.pid"));
        let Some(server) = text.ok().and_then(|it| it.lines().next()?.parse().ok()) else {
            return false;
        };
        let directory = std::fs::read_link(format!("/proc/{server}/cwd"));
        if !directory.is_ok_and(|it| it.starts_with(&self.home)) {
            return false;
        }
        let all = [vec![server], children(server)].concat();
        for pid in all
            .into_iter()
            .filter_map(|it| Pid::from_raw(it.cast_signed()))
        {
            // It may have ended meanwhile.
            let _ = kill_process(pid, signal);
        }
        true
    }

    /// Whether its data was replaced by a full copy since the last call.
    fn was_copied(&self) -> bool {
        std::fs::remove_dir_all(self.home.join("data.quorate-old")).is_ok()
    }

    fn cut_replication(&self, unused_port: u16) {
        let wrong =
            format!("alter system set primary_conninfo = 'host=127.0.0.1 port={unused_port}'");
        self.sql(&[&wrong, "select pg_reload_conf()"]);
        eventually("it receives nothing", || {
            let status = self.sql(&["select status from pg_stat_wal_receiver"]);
            (status != "streaming").then_some(())
        });
    }
}

/// An acknowledged commit.
#[derive(Clone, Copy, Debug)]
struct Commit {
    id: usize,
    instance: usize,
    timeline: u32,
    sent: Instant,
    acknowledged: Instant,
}

#[derive(Default)]
struct Ledger {
    commits: Mutex<Vec<Commit>>,
    is_closed: AtomicBool,
}

/// Writes to one instance whatever its role is, and ignores that it is read-only by default.
fn write_until_closed(instance: &Instance, n: usize, ledger: &Ledger) {
    let mut ids = (n..).step_by(3);
    while !ledger.is_closed.load(Ordering::Relaxed) {
        let mut psql = instance.psql();
        psql.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut psql = psql.stderr(Stdio::null()).spawn().unwrap();
        let mut input = psql.stdin.take().unwrap();
        let mut lines = BufReader::new(psql.stdout.take().unwrap()).lines();
        while !ledger.is_closed.load(Ordering::Relaxed) {
            let (id, sent) = (ids.next().unwrap(), Instant::now());
            drop(writeln!(
                input,
                "set transaction read write \\; insert into writes values ({id}) \
                 returning left(pg_walfile_name(pg_current_wal_lsn()), 8) as timeline \\gset\n\
                 \\echo :ERROR :timeline"
            ));
            let Some(Ok(line)) = lines.next() else { break };
            if let Some(timeline) = line.strip_prefix("false ") {
                ledger.commits.lock().unwrap().push(Commit {
                    id,
                    instance: n,
                    timeline: u32::from_str_radix(timeline, 16).unwrap(),
                    sent,
                    acknowledged: Instant::now(),
                });
            }
            std::thread::sleep(Duration::from_millis(25));
        }
        drop(input);
        psql.wait().unwrap();
        std::thread::sleep(Duration::from_millis(100));
    }
}

struct Site {
    agents: [Option<Process>; 3],
    instances: [Instance; 3],
    ledger: Arc<Ledger>,
    writers: Vec<JoinHandle<()>>,
    cluster: Cluster,
    began: Instant,
    _directory: tempfile::TempDir,
}

impl Drop for Site {
    fn drop(&mut self) {
        self.ledger.is_closed.store(true, Ordering::Relaxed);
        self.agents = Default::default();
        for instance in &self.instances {
            if std::thread::panicking() {
                let log = std::fs::read_to_string(instance.home.join("data.log"));
                let log = log.unwrap_or_default();
                let is_noise = |it: &&str| {
                    ["read-write mode", "STATEMENT", "waiting for WAL"]
                        .iter()
                        .any(|noise| it.contains(noise))
                };
                (log.lines().filter(|it| !is_noise(it))).for_each(|line| eprintln!("{line}"));
            }
            // Unlike a kill, this frees its shared memory.
            instance.signal(Signal::QUIT);
            instance.signal(Signal::CONT);
            instance.driver(&["stop"]);
        }
    }
}

fn initialise(first: &Instance) {
    // Without the templates, a copy has a third of the files.
    let script = "initdb --no-sync --no-locale --wal-segsize=1 -A trust -U postgres && \
        printf %s \"$0\" >data/postgresql.conf && \
        printf '%s\\n' 'update pg_database set datistemplate = false' \
        'drop database template0' 'drop database template1' | postgres --single postgres";
    let mut shell = first.prepare(Command::new("sh"));
    if rustix::process::getuid().is_root() {
        shell.uid(NOBODY).gid(NOBODY);
    }
    run(shell.args(["-c", script, SETTINGS])).ok();
    first.driver(&["start"]).ok();
}

fn write_agent_file(instance: &Instance, n: usize, port: u16) {
    let shipped = std::fs::read_to_string(Path::new(PACKAGING).join("agent.toml")).unwrap();
    let text = shipped
        .replace("host-1", &format!("n{n}"))
        .replace("10.0.0.1:26379", &format!("127.0.0.1:{port}"))
        .replace("10.0.0.1:5432", &format!("127.0.0.1:{}", instance.port))
        .replace("10s", "3s");
    std::fs::write(instance.home.join("agent.toml"), text).unwrap();
}

impl Site {
    fn start(programs: &Path) -> Self {
        let (directory, ports) = (tempfile::tempdir().unwrap(), free_ports(6));
        std::fs::set_permissions(&directory, std::fs::Permissions::from_mode(0o755)).unwrap();
        let instances = [0, 1, 2].map(|n| Instance {
            home: directory.path().join(format!("n{n}")),
            port: ports[n],
            programs: programs.into(),
        });
        let mut site = Self {
            agents: Default::default(),
            instances,
            ledger: Arc::default(),
            writers: Vec::new(),
            cluster: Cluster::single(),
            began: Instant::now(),
            _directory: directory,
        };
        for (n, instance) in site.instances.clone().into_iter().enumerate() {
            std::fs::create_dir(&instance.home).unwrap();
            if rustix::process::getuid().is_root() {
                std::os::unix::fs::chown(&instance.home, Some(NOBODY), Some(NOBODY)).unwrap();
            }
            if n == 0 {
                initialise(&instance);
            } else {
                let first = format!("127.0.0.1:{}", ports[0]);
                instance.driver(&["clone", &first]).ok();
            }
            write_agent_file(&instance, n, ports[3 + n]);
            site.start_agent(n);
        }
        eventually("all agents are listed", || {
            let listed = site.cluster.run(&["op", "agents"]).ok();
            (listed.matches(".pg ").count() == 3).then_some(())
        });
        site.quorate("redis create pg --primary n0").ok();
        site.instances[0].sql(&["create table writes (id bigint primary key)"]);
        for (n, instance) in site.instances.clone().into_iter().enumerate() {
            let ledger = Arc::clone(&site.ledger);
            let write = move || write_until_closed(&instance, n, &ledger);
            site.writers.push(std::thread::spawn(write));
        }
        site
    }

    fn start_agent(&mut self, n: usize) {
        let instance = &self.instances[n];
        let agent = self.cluster.quorate(&["agent", "--config", "agent.toml"]);
        let mut agent = instance.prepare(agent);
        agent.env("STATE_DIRECTORY", instance.home.join("agent"));
        self.agents[n] = Some(Process::spawn(&mut agent));
    }

    fn quorate(&self, line: &str) -> Said {
        let mut command = self.cluster.quorate(&["--timeout", "30s"]);
        run(command.args(line.split(' ')))
    }

    /// Waits for ten more commits, and returns the instance of the last.
    #[track_caller]
    fn await_commits(&self, what: &str) -> usize {
        let since = Instant::now();
        let instance = eventually(what, || {
            let commits = self.ledger.commits.lock().unwrap();
            let tenth = commits.iter().filter(|it| it.sent > since).nth(9);
            tenth.map(|commit| commit.instance)
        });
        eprintln!("{:.1?}: n{instance} commits {what}", self.began.elapsed());
        instance
    }

    #[track_caller]
    fn await_well(&self, what: &str) -> usize {
        eventually(what, || {
            let streams = |it: &&Instance| {
                let status = ["-c", "select status from pg_stat_wal_receiver"];
                run(it.psql().args(status)).out.trim() == "streaming"
            };
            let is_well = self.quorate("redis status pg").code == 0;
            (is_well && self.instances.iter().filter(streams).count() == 2).then_some(())
        });
        self.await_commits(what)
    }

    fn starts(&self) -> [String; 3] {
        let start = |instance: &Instance| instance.sql(&["select pg_postmaster_start_time()"]);
        self.instances.each_ref().map(start)
    }

    fn check_commits(&mut self) {
        self.ledger.is_closed.store(true, Ordering::Relaxed);
        self.writers.drain(..).for_each(|it| it.join().unwrap());
        let commits = self.ledger.commits.lock().unwrap();
        for instance in &self.instances {
            eventually("each instance has each acknowledged row", || {
                let rows = instance.sql(&["select id from writes"]);
                let ids: BTreeSet<usize> = rows.lines().map(|it| it.parse().unwrap()).collect();
                let lost = commits.iter().filter(|it| !ids.contains(&it.id));
                (lost.inspect(|it| eprintln!("missing: {it:?}")).count() == 0).then_some(())
            });
        }
        // Once a timeline has acknowledged a commit, no older one acknowledges a later request.
        let mut firsts = BTreeMap::new();
        for commit in commits.iter() {
            let first = firsts.entry(commit.timeline).or_insert(commit);
            assert_eq!(first.instance, commit.instance, "two primaries: {commit:?}");
        }
        for commit in commits.iter() {
            for (_, newer) in firsts.range(commit.timeline + 1..) {
                let is_in_order = commit.sent < newer.acknowledged;
                assert!(is_in_order, "two primaries: {commit:?} and {newer:?}");
            }
        }
        eprintln!("{:.1?}: {} rows read", self.began.elapsed(), commits.len());
    }
}

#[test]
fn postgresql_keeps_each_acknowledged_row_through_failovers_switches_and_restarts() {
    let Some(programs) = programs() else {
        return eprintln!("SKIPPED: no PostgreSQL");
    };
    let (mut site, unused_port) = (Site::start(&programs), free_ports(1)[0]);
    let instances = site.instances.clone();
    assert_eq!(site.await_well("at the start"), 0);

    // The primary is restarted last, after a planned switch.
    let before = site.starts();
    site.quorate("op run rolling restart --on service=pg --leaders-last --settle=0s")
        .ok();
    site.quorate("op watch 1").ok();
    let first = site.await_well("after a rolling restart");
    assert!(
        before
            .iter()
            .zip(site.starts())
            .all(|(old, new)| *old != new)
    );
    assert_ne!(first, 0);
    let (second, third) = ((first + 1) % 3, (first + 2) % 3);

    // Only the second confirms the last commits, and it has replayed fewer than the third.
    let delay = "alter system set recovery_min_apply_delay = '1h'";
    instances[second].sql(&[delay, "select pg_reload_conf()"]);
    site.await_commits("beside a delayed replica");
    instances[third].cut_replication(unused_port);
    site.await_commits("with only the delayed replica");
    // No replica gets the primary's last row.
    let senders = instances[first].sql(&["select pid from pg_stat_replication"]);
    (senders.lines()).for_each(|pid| signal(pid.parse().unwrap(), Signal::STOP));
    instances[first].sql(&[
        "set synchronous_commit = local",
        "insert into writes values (-1)",
    ]);
    site.agents[first] = None;
    assert!(instances[first].signal(Signal::KILL));
    assert_eq!(site.await_commits("after the loss of a host"), second);

    // Neither finds the WAL that it needs any more.
    instances[third].cut_replication(unused_port);
    let next_segment = [
        "select pg_logical_emit_message(false, '', '')",
        "select pg_switch_wal()",
    ];
    instances[second].sql(&[&next_segment.repeat(10)[..], &["checkpoint"]].concat());
    assert!(instances[third].signal(Signal::KILL));
    instances[first].driver(&["start"]).ok();
    site.start_agent(first);
    assert_eq!(site.await_well("with both replicas back"), second);
    assert!(instances[first].was_copied() && instances[third].was_copied());
    assert_eq!(
        instances[first].sql(&["select * from writes where id < 0"]),
        ""
    );

    // With its agent frozen too, it wakes as a primary that nobody has demoted.
    site.agents[second].as_ref().unwrap().signal(Signal::STOP);
    assert!(instances[second].signal(Signal::STOP));
    assert_ne!(site.await_commits("beside a frozen primary"), second);
    instances[second].signal(Signal::CONT);
    assert_eq!(instances[second].sql(&["select pg_is_in_recovery()"]), "f");
    assert_ne!(site.await_commits("beside a woken primary"), second);
    site.agents[second].as_ref().unwrap().signal(Signal::CONT);
    let primary = site.await_well("after the freeze");
    assert!(!instances[second].was_copied(), "a rewind is enough");

    assert!(instances[primary].signal(Signal::KILL));
    site.await_commits("after a crash");
    site.await_well("with the crashed primary back");

    site.check_commits();
}
