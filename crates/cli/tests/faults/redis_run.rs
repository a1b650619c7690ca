//! `quorate redis run`: three hosts, each a loopback address with one Redis and one process.

use std::io::Write as _;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::process::Signal;

use crate::support::redis_set::has_redis;
use crate::support::released::copy_released;
use crate::support::{Process, Said, eventually, free_ports, quorate, reserve_processes, run};

const HOSTS: [&str; 3] = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
const ALL: std::ops::Range<usize> = 0..HOSTS.len();
const PASSWORD: &str = "a \"long\" secret";

struct Site {
    redis: [Option<Process>; 3],
    managers: [Option<Process>; 3],
    redis_port: u16,
    sentinel_port: u16,
    /// The flags of `redis init` for the servers' ports.
    server_ports: [String; 2],
    /// The line that `redis fence` has printed.
    load_module: String,
    /// For `redis run`.
    environment: Vec<(&'static str, &'static str)>,
    directory: tempfile::TempDir,
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            ALL.for_each(|n| eprintln!("--- {}\n{}", HOSTS[n], self.log(n)));
        }
    }
}

impl Site {
    fn without_file() -> Self {
        // Each of the three processes works for a server and an agent, over TLS.
        reserve_processes(18);
        let (ports, directory) = (free_ports(4), tempfile::tempdir().unwrap());
        let module = directory.path().join("a folder/fence.so");
        Self {
            redis: Default::default(),
            managers: Default::default(),
            redis_port: ports[0],
            sentinel_port: ports[1],
            server_ports: [
                format!("--client-port={}", ports[2]),
                format!("--peer-port={}", ports[3]),
            ],
            load_module: run(quorate().args(["redis", "fence"]).arg(module)).ok(),
            environment: Vec::new(),
            directory,
        }
    }

    fn new() -> Self {
        let site = Self::without_file();
        site.init(&[
            "cache",
            &format!("--hosts={}", HOSTS.join(",")),
            &format!("--redis-port={}", site.redis_port),
            &format!("--sentinel-port={}", site.sentinel_port),
            &format!("--redis-password={PASSWORD}"),
            &format!("--sentinel-password={PASSWORD}"),
        ])
        .ok();
        site
    }

    fn started() -> Self {
        let mut site = Self::new();
        ALL.for_each(|n| site.start_host(n));
        site.wait_well();
        site
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join("redis.toml")
    }

    fn home(&self, n: usize) -> PathBuf {
        self.directory.path().join(HOSTS[n])
    }

    fn log(&self, n: usize) -> String {
        std::fs::read_to_string(self.home(n).with_added_extension("log")).unwrap_or_default()
    }

    fn wait_logged(&self, n: usize, text: &str) {
        eventually(text, || self.log(n).contains(text).then_some(()));
    }

    /// The program as an operator of that host runs it.
    fn command(&self, n: usize, words: &[&str]) -> Command {
        let mut command = quorate();
        command.env("QUORATE_CONFIG", self.file()).args(words);
        command.env("QUORATE_STATE_DIR", self.home(n).join("state"));
        command
    }

    fn run(&self, n: usize, words: &[&str]) -> Said {
        run(&mut self.command(n, words))
    }

    fn init(&self, flags: &[&str]) -> Said {
        let mut command = self.command(0, &["redis", "init"]);
        run(command.args(flags).args(&self.server_ports))
    }

    fn start_redis(&mut self, n: usize, more: &str) {
        let (home, host, port) = (self.home(n), HOSTS[n], self.redis_port);
        let text = format!(
            "bind {host}\nport {port}\nrequirepass {PASSWORD:?}\nmasterauth {PASSWORD:?}\nsave ''\n\
             appendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\nlogfile redis.log\n{more}"
        );
        std::fs::create_dir_all(&home).unwrap();
        std::fs::write(home.join("redis.conf"), text).unwrap();
        self.redis[n] = None;
        let mut command = Command::new("redis-server");
        self.redis[n] = Some(Process::spawn(command.arg("redis.conf").current_dir(home)));
        eventually("Redis answers", || {
            (self.ask(n, port, "ping") == "PONG").then_some(())
        });
    }

    fn start_manager(&mut self, n: usize) {
        let log = self.home(n).with_added_extension("log");
        let mut command = self.command(n, &["redis", "run", "--host", HOSTS[n]]);
        command.envs(self.environment.iter().copied());
        let process = quorate_kit::Process::spawn_logged(&mut command, &log).unwrap();
        self.managers[n] = Some(Process(process));
    }

    fn start_host(&mut self, n: usize) {
        self.start_redis(n, &self.load_module.clone());
        self.start_manager(n);
    }

    fn cut_power(&mut self, n: usize) {
        (self.managers[n], self.redis[n]) = (None, None);
    }

    fn replace_disk(&mut self, n: usize) {
        self.cut_power(n);
        std::fs::remove_dir_all(self.home(n)).unwrap();
    }

    /// Sends lines of commands on one connection, without TLS.
    fn ask(&self, n: usize, port: u16, lines: &str) -> String {
        let mut command = Command::new("timeout");
        command.args(["10", "redis-cli", "-h", HOSTS[n], "-p", &port.to_string()]);
        command.env("REDISCLI_AUTH", PASSWORD).stderr(Stdio::null());
        let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = piped.spawn().unwrap();
        drop(writeln!(child.stdin.take().unwrap(), "{lines}"));
        let output = child.wait_with_output().unwrap().stdout;
        String::from_utf8_lossy(&output).trim().into()
    }

    fn running(&self) -> impl Iterator<Item = usize> {
        ALL.filter(|n| self.managers[*n].is_some())
    }

    /// Waits until all running hosts name the same running host to Sentinel clients.
    fn wait_primary(&self) -> usize {
        let question = "sentinel get-master-addr-by-name cache";
        eventually("a primary is named", || {
            let named = self
                .running()
                .map(|n| self.ask(n, self.sentinel_port, question));
            let named = Vec::from_iter(named);
            let address = |n: usize| format!("{}\n{}", HOSTS[n], self.redis_port);
            (self.running()).find(|n| named.iter().all(|one| *one == address(*n)))
        })
    }

    /// Waits until all instances are in sync and all three servers vote.
    fn wait_well(&self) -> usize {
        for n in ALL {
            eventually("all servers vote", || {
                let members = self.run(n, &["member", "list", "-o", "json"]).out;
                let members: Vec<serde_json::Value> = serde_json::from_str(&members).ok()?;
                let votes = |one: &serde_json::Value| one["voter"] == true && one["lag"] == 0;
                let has_joined = self.home(n).join("state/member").exists();
                (has_joined && members.len() == 3 && members.iter().all(votes)).then_some(())
            });
        }
        eventually("all is well", || {
            (self.run(0, &["redis", "status", "cache"]).code == 0).then_some(())
        });
        self.wait_primary()
    }

    /// Writes a key that `WAIT 1` confirms.
    fn write(&self, key: &str) {
        eventually("a write is confirmed", || {
            let lines = format!("set {key} 1\nwait 1 2000");
            let said = self.ask(self.wait_primary(), self.redis_port, &lines);
            matches!(&*said, "OK\n1" | "OK\n2").then_some(())
        });
    }

    #[track_caller]
    fn assert_keys(&self, keys: &[&str]) {
        for n in self.running() {
            eventually("the keys are there, and no others", || {
                let found = self.ask(n, self.redis_port, "keys *");
                let mut found = Vec::from_iter(found.lines());
                found.sort_unstable();
                (found == keys).then_some(())
            });
        }
    }
}

fn mode(path: &Path) -> u32 {
    std::fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn three_hosts_create_their_set_fail_over_and_survive_a_power_cut() {
    if !has_redis() {
        return;
    }
    let mut site = Site::started();
    assert_eq!(mode(&site.file()), 0o600);
    assert_eq!(mode(&site.home(0).join("state")), 0o700);
    assert!(
        !site
            .run(1, &["redis", "status", "cache"])
            .ok()
            .contains("without the fence")
    );
    assert!(site.run(2, &["status"]).ok().contains("https://"));
    site.write("a");
    let said = site.run(2, &["redis", "switch", "cache", "--timeout=30s"]);
    assert!(
        said.code == 0 && !said.err.contains("not confirmed"),
        "{said:?}"
    );

    let lost = site.wait_well();
    site.cut_power(lost);
    site.write("b");
    site.start_host(lost);
    site.wait_well();
    site.write("c");

    ALL.for_each(|n| site.cut_power(n));
    ALL.for_each(|n| site.start_host(n));
    site.wait_well();
    site.write("d");
    site.assert_keys(&["a", "b", "c", "d"]);
}

#[test]
fn hosts_go_on_from_the_files_of_the_last_release() {
    // The cluster's members are stored with their ports.
    let is_free = |port| TcpListener::bind((HOSTS[0], port)).is_ok();
    if !has_redis() || !(18_179..=18_182).all(is_free) {
        return eprintln!("SKIPPED: this needs Redis, and the ports 18179 to 18182");
    }
    let mut site = Site::without_file();
    (site.redis_port, site.sentinel_port) = (18_179, 18_180);
    copy_released("6513855-redis", site.directory.path());
    let file = std::fs::read_to_string(site.file()).unwrap();
    std::fs::write(
        site.file(),
        file.replace("\"pw\"", &format!("{PASSWORD:?}")),
    )
    .unwrap();
    std::fs::set_permissions(site.file(), std::fs::Permissions::from_mode(0o600)).unwrap();
    site.environment = vec![("QUORATE_FEATURE_LEVEL_MAX", "4")];
    ALL.for_each(|n| site.start_host(n));
    eventually("the set is still paused", || {
        let status = site.run(0, &["redis", "status", "cache"]);
        status.out.contains("paused: a primary").then_some(())
    });
    site.run(0, &["redis", "resume", "cache"]).ok();
    site.wait_well();
    site.write("c");
    let status = site.run(0, &["status"]).ok();
    assert!(
        status.contains("feature level 4; 5 is possible"),
        "{status}"
    );

    site.environment.clear();
    site.managers = Default::default();
    ALL.for_each(|n| site.start_manager(n));
    eventually("the level rises", || {
        let status = site.run(0, &["status"]);
        status.out.contains("feature level 5").then_some(())
    });
    site.wait_well();
    site.write("d");
    site.assert_keys(&["a", "b", "c", "d"]);
}

#[test]
#[ignore = "variant"]
fn sigterm_hands_the_primary_over_while_the_server_still_votes() {
    if !has_redis() {
        return;
    }
    let mut site = Site::started();
    site.run(0, &["audit", "on"]).ok();
    site.write("a");
    let old = site.wait_well();
    let other = (old + 1) % HOSTS.len();
    // From here on, the servers decide nothing without the primary's host.
    site.managers[other] = None;
    site.run(old, &["kv", "put", "a", "b"]).ok();
    let mut stopping = site.managers[old].take().unwrap();
    stopping.signal(Signal::TERM);
    assert_eq!(stopping.wait(), 0);
    site.start_manager(other);
    site.write("b");
    let audit = site.run(other, &["audit", "group", "cache/0000"]).ok();
    assert!(audit.contains("it released the group"), "{audit}");
    site.start_manager(old);
    site.wait_well();

    (site.managers.iter().flatten()).for_each(|manager| manager.signal(Signal::TERM));
    for manager in site.managers.iter_mut().flatten() {
        assert_eq!(manager.wait(), 0);
    }
    ALL.for_each(|n| site.start_manager(n));
    site.write("c");
    site.assert_keys(&["a", "b", "c"]);
}

#[test]
fn a_host_with_an_empty_disk_joins_again_by_itself() {
    if !has_redis() {
        return;
    }
    let mut site = Site::started();
    site.write("a");
    let replaced = site.wait_well();
    site.replace_disk(replaced);
    site.start_host(replaced);
    site.wait_well();
    site.write("b");
    site.assert_keys(&["a", "b"]);

    // Once more, and this time it starts while it cannot know that a cluster exists.
    ALL.for_each(|n| site.cut_power(n));
    site.replace_disk(replaced);
    site.start_host(replaced);
    let identity = site.home(replaced).join("state/server/identity");
    eventually("it tries to found", || identity.exists().then_some(()));
    ALL.filter(|n| *n != replaced)
        .for_each(|n| site.start_host(n));
    site.wait_well();

    // Its new server is needed for a quorum, also after a restart.
    site.cut_power(replaced);
    site.start_host(replaced);
    site.wait_well();
    site.cut_power((replaced + 1) % HOSTS.len());
    site.write("c");
    site.run(replaced, &["kv", "put", "a", "b"]).ok();
    site.assert_keys(&["a", "b", "c"]);
}

#[test]
#[ignore = "variant"]
fn a_server_that_fails_starts_again_beside_its_agent() {
    if !has_redis() {
        return;
    }
    let mut site = Site::started();
    let state = site.home(1).join("state");
    std::fs::rename(state.join("server"), state.join("gone")).unwrap();
    site.wait_logged(1, "this host's server does not run");
    site.wait_logged(1, "joining it");
    site.wait_well();
    site.write("a");
    let manager = site.managers[1].as_mut().unwrap();
    assert_eq!(manager.0.try_wait().unwrap(), None);
}

#[test]
#[ignore = "variant"]
fn a_running_replication_keeps_its_primary_and_the_settings_of_its_sentinels() {
    if !has_redis() {
        return;
    }
    let mut site = Site::without_file();
    let (redis, sentinel) = (site.redis_port, site.sentinel_port);
    site.start_redis(2, "");
    site.ask(2, redis, "set old 1");
    let path = site.directory.path().join("sentinel.conf");
    let [first, second, third] = HOSTS;
    // All loopback addresses are this machine's, so it is imported before there are replicas.
    let text = format!(
        "bind {third}\nport {sentinel}\nrequirepass {PASSWORD:?}\n\
         sentinel monitor cache {third} {redis} 2\nsentinel auth-pass cache {PASSWORD:?}\n\
         sentinel down-after-milliseconds cache 3000\n\
         sentinel known-sentinel cache {first} {sentinel} a\n\
         sentinel known-sentinel cache {second} {sentinel} b\n"
    );
    std::fs::write(&path, text).unwrap();
    site.init(&["--from-sentinel", path.to_str().unwrap(), "--without-fence"])
        .ok();
    (0..2).for_each(|n| site.start_redis(n, &format!("replicaof {} {redis}", HOSTS[2])));
    ALL.for_each(|n| site.start_manager(n));
    site.wait_well();
    let created = "created the set with the data of 127.0.0.3";
    assert!(ALL.into_iter().any(|n| site.log(n).contains(created)));
    site.write("new");
    site.assert_keys(&["new", "old"]);
    let fields = site.ask(0, sentinel, "sentinel master cache");
    assert!(fields.contains("down-after-milliseconds\n3000"), "{fields}");
}

#[test]
#[ignore = "variant"]
fn a_person_corrects_the_file_and_chooses_between_two_instances_with_data() {
    if !has_redis() {
        return;
    }
    let mut site = Site::new();
    // A first start with a wrong host leaves nothing in the way.
    let text = std::fs::read_to_string(site.file()).unwrap();
    std::fs::write(site.file(), text.replace(HOSTS[2], "127.0.0.4")).unwrap();
    site.start_manager(0);
    let identity = site.home(0).join("state/server/identity");
    eventually("it tries to found", || identity.exists().then_some(()));
    site.cut_power(0);
    std::fs::write(
        site.file(),
        format!("\u{feff}{}", text.replace('\n', "\r\n")),
    )
    .unwrap();
    for n in [1, 2] {
        site.start_redis(n, "");
        site.ask(n, site.redis_port, &format!("set of-{n} 1"));
    }
    ALL.for_each(|n| site.start_host(n));
    site.wait_logged(0, "127.0.0.2 and 127.0.0.3 have data");
    site.wait_logged(0, "`quorate redis create cache --primary HOST`");
    (site.run(0, &["redis", "status", "cache"])).fails(3, "there is no set");
    let create = ["redis", "create", "cache", "--primary", HOSTS[2]];
    run(site.command(0, &create).arg("--timeout=30s")).ok();
    site.wait_well();
    site.assert_keys(&["of-2"]);
}

#[test]
#[ignore = "variant"]
fn only_holders_of_the_file_reach_the_servers_and_the_agents_status() {
    let mut site = Site::new();
    site.start_manager(0);
    let endpoint = site.server_ports[0].replace("--client-port=", "https://127.0.0.1:");
    let status = ["status", "--only-endpoints", "--endpoints", &endpoint];
    let state = site.home(0).join("state");
    let with_certificate_of = |holder: &Path| {
        let mut command = site.command(0, &status);
        command.arg("--cacert").arg(state.join("ca.pem"));
        command.arg("--cert").arg(holder.join("host.pem"));
        run(command.arg("--key").arg(holder.join("host.pem"))).code
    };
    eventually("the server answers", || {
        (with_certificate_of(&state) == 0).then_some(())
    });
    let mut stranger = Site::new();
    stranger.start_manager(0);
    stranger.wait_logged(0, "running as host");
    assert_ne!(with_certificate_of(&stranger.home(0).join("state")), 0);

    eventually("the port is open", || {
        TcpStream::connect((HOSTS[0], site.sentinel_port)).ok()
    });
    let said = site.ask(0, site.sentinel_port, "ping\nquorate.status cache 9 true");
    assert_eq!(said, "PONG\nNOPERM this command needs TLS");
}

#[test]
#[ignore = "variant"]
fn mistakes_are_refused_with_the_way_out() {
    let mut site = Site::without_file();
    site.run(0, &["redis", "run"]).hints("quorate redis init");
    for (hosts, why) in [
        ("a,b", "3 to 7 hosts, not 2"),
        ("a,b,a", "listed twice"),
        ("a,b,c:6379", "without a port"),
    ] {
        site.init(&["cache", "--hosts", hosts]).fails(2, why);
    }
    let flags = ["cache", "--hosts=a,b,c", "--redis-port=26379"];
    site.init(&flags).fails(2, "a port of its own");
    assert!(!site.file().exists());

    site = Site::new();
    site.init(&["cache", "--hosts=a,b,c"]).fails(4, "exists");
    site.run(0, &["redis", "run"]).hints("--host");
    (site.run(0, &["redis", "run", "--host=d"])).fails(2, "but not d");
    site.start_manager(0);
    site.wait_logged(0, "running as host");
    let again = ["redis", "run", "--host", HOSTS[0]];
    site.run(0, &again).fails(4, "another `quorate redis run`");
    let identity = site.home(0).join("state/server/identity");
    eventually("the server runs", || identity.exists().then_some(()));
    // A second directory must not take the running host's place in the cluster.
    assert_ne!(site.run(1, &again).code, 0);
}

#[test]
#[ignore = "variant"]
fn two_instances_fail_over_with_a_third_host_that_sentinel_ran_alone_on() {
    if !has_redis() {
        return;
    }
    let mut site = Site::without_file();
    let (redis, sentinel) = (site.redis_port, site.sentinel_port);
    let path = site.directory.path().join("sentinel.conf");
    let [first, second, third] = HOSTS;
    // Only one of the instances may have an address of this machine.
    let text = format!(
        "bind {first}\nport {sentinel}\nrequirepass {PASSWORD:?}\n\
         sentinel monitor cache {first} {redis} 2\nsentinel auth-pass cache {PASSWORD:?}\n\
         sentinel down-after-milliseconds cache 2000\n\
         sentinel known-replica cache 203.0.113.77 {redis}\n\
         sentinel known-sentinel cache 203.0.113.77 {sentinel} a\n\
         sentinel known-sentinel cache {third} {sentinel} b\n"
    );
    std::fs::write(&path, text).unwrap();
    let said = site.init(&["--from-sentinel", path.to_str().unwrap()]);
    assert!(
        said.err.contains(&format!("no Redis on {third}")),
        "{said:?}"
    );
    let text = std::fs::read_to_string(site.file()).unwrap();
    std::fs::write(site.file(), text.replace("203.0.113.77", second)).unwrap();
    (0..2).for_each(|n| site.start_host(n));
    site.start_manager(2);
    // It has no Sentinel port to ask.
    let mut voter = site.managers[2].take().unwrap();
    let lost = site.wait_well();
    site.write("a");
    site.cut_power(lost);
    let primary = site.wait_primary();
    assert_eq!(site.ask(primary, redis, "incr a"), "2");
    site.start_host(lost);
    site.wait_well();
    voter.signal(Signal::TERM);
    assert_eq!(voter.wait(), 0);
    eventually("status names the missing host", || {
        let status = site.run(0, &["redis", "status", "cache"]);
        (status.code == 1 && status.out.contains(&format!("member remove {third}"))).then_some(())
    });
}
