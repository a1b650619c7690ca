//! Operations over six Redis servers, while agents, databases and servers are killed and frozen.
//! The verdict comes from Redis alone: a prober's pings, and what steps wrote there.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, ErrorKind, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::{Cluster, Process, eventually, free_ports};

const NODES: usize = 6;
/// By docs/reference/operations.md#the-budget: twice the agents' TTL, and an election of the servers.
const DETECTION_MS: u64 = 5_000;
const OPERATION_MS_MAX: u64 = 180_000;

/// `redis.sh PORT VERB`. A step notes in Redis when it stops it, and what it has done.
const SCRIPT: &str = r#"
cli="redis-cli -p $1"; step=$QUORATE_OPERATION:$QUORATE_STEP
start() {
    redis-server --bind 127.0.0.1 --port $1 --daemonize yes --pidfile $PWD/$1.pid --dir $PWD/$1 \
        --appendonly yes --appendfsync always --save '' > /dev/null
}
stop() {
    $cli rpush stops "$QUORATE_OPERATION $(date +%s%3N)" > /dev/null && $cli shutdown
    sleep 0.2
}
ping() { test "$($cli ping)" = PONG; }
case $2 in
    start) start $1 ;;
    ping) ping ;;
    done) test "$($cli exists $step)" = 1 ;;
    *)
        stop
        test $2 = break && test $((QUORATE_STEP % 2)) = 1 && exit 1
        until ping; do start $1; sleep 0.1; done
        case $2 in
            undo) test "$($cli del $step)" -ge 0 ;;
            *) test "$($cli set $step yes)" = OK ;;
        esac
esac
"#;

const AGENT: &str = r#"
labels = { service = "redis", zone = "ZONE" }
health = { run = ["sh", "redis.sh", "PORT", "ping"], interval = "500ms", timeout = "1s" }
"#;

const COMMAND: &str = r#"
[commands.NAME]
run = ["sh", "redis.sh", "PORT", "NAME"]
undo = ["sh", "redis.sh", "PORT", "undo"]
done = ["sh", "redis.sh", "PORT", "done"]
check = ["sh", "redis.sh", "PORT", "ping"]
timeout = "20s"
"#;

fn now_ms() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_millis() as u64
}

/// A time in which every ping of a Redis failed.
#[derive(Clone, Copy, Debug)]
struct Downtime {
    from_ms: u64,
    to_ms: u64,
    /// The last refused connection. A busy machine can make a ping time out, but not that.
    refused_ms: u64,
}

fn ping(port: u16) -> std::io::Result<bool> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_millis(500)))?;
    stream.write_all(b"PING\r\n")?;
    let mut answer = String::new();
    BufReader::new(stream).read_line(&mut answer)?;
    Ok(answer == "+PONG\r\n")
}

fn probe(port: u16, is_over: &AtomicBool) -> Vec<Downtime> {
    let (mut all, mut current) = (Vec::new(), None);
    while !is_over.load(Ordering::Relaxed) {
        let (asked_ms, answer) = (now_ms(), ping(port));
        if matches!(answer, Ok(true)) {
            all.extend(current.take());
        } else {
            let down = current.get_or_insert(Downtime {
                from_ms: now_ms(),
                to_ms: 0,
                refused_ms: 0,
            });
            down.to_ms = asked_ms;
            if answer.is_err_and(|it| it.kind() == ErrorKind::ConnectionRefused) {
                down.refused_ms = asked_ms;
            }
        }
        sleep(Duration::from_millis(20));
    }
    all.into_iter().chain(current).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Victim {
    Agent(usize),
    Redis(usize),
    Server(usize),
}

struct Trial {
    cluster: Cluster,
    directory: PathBuf,
    ports: Vec<u16>,
    agents: Vec<Process>,
    random: fastrand::Rng,
    /// What is killed or frozen, and until when.
    struck: BTreeMap<Victim, (Signal, u64)>,
    faults: usize,
    /// The budget of each operation.
    budgets: BTreeMap<u64, usize>,
}

impl Trial {
    fn start() -> Self {
        let cluster = Cluster::start_timed();
        let mut trial = Self {
            directory: cluster.directory().to_owned(),
            cluster,
            ports: free_ports(NODES),
            agents: Vec::new(),
            random: fastrand::Rng::with_seed(now_ms()),
            struck: BTreeMap::new(),
            faults: 0,
            budgets: BTreeMap::new(),
        };
        std::fs::write(trial.directory.join("redis.sh"), SCRIPT).unwrap();
        for at in 0..NODES {
            let port = trial.ports[at].to_string();
            std::fs::create_dir(trial.directory.join(&port)).unwrap();
            let commands = ["restart", "break"].map(|name| COMMAND.replace("NAME", name));
            let config = format!("node = 'n{at}'{AGENT}{}", commands.concat());
            let config = config
                .replace("PORT", &port)
                .replace("ZONE", &(at / 2).to_string());
            std::fs::write(trial.directory.join(format!("n{at}.toml")), config).unwrap();
            trial.start_redis(at);
            trial.agents.push(trial.agent(at));
        }
        trial.await_health();
        trial
    }

    fn await_health(&self) {
        eventually("all nodes are healthy", || {
            let agents = self.cluster.run(&["op", "agents"]).out;
            (agents.matches("healthy").count() == NODES).then_some(())
        });
    }

    fn agent(&self, at: usize) -> Process {
        let config = format!("n{at}.toml");
        let mut agent = self
            .cluster
            .quorate(&["agent", "--ttl", "2s", "--config", &config]);
        Process::spawn(agent.current_dir(&self.directory).stderr(Stdio::null()))
    }

    fn start_redis(&self, at: usize) {
        let mut start = Command::new("sh");
        start.args(["redis.sh", &self.ports[at].to_string(), "start"]);
        assert!(
            start
                .current_dir(&self.directory)
                .status()
                .unwrap()
                .success()
        );
    }

    /// Steps start Redis too, so its process is found by its file, and known by its directory.
    fn signal_redis(&self, at: usize, signal: Signal) {
        let home = self
            .directory
            .canonicalize()
            .unwrap()
            .join(self.ports[at].to_string());
        let id = std::fs::read_to_string(home.with_extension("pid")).unwrap_or_default();
        if std::fs::read_link(format!("/proc/{}/cwd", id.trim())).is_ok_and(|it| it == home) {
            // A step may have stopped it just now.
            let _ = kill_process(Pid::from_raw(id.trim().parse().unwrap()).unwrap(), signal);
        }
    }

    fn ask_redis(&self, at: usize, words: &[&str]) -> String {
        let mut cli = Command::new("redis-cli");
        let output = cli
            .args(["-p", &self.ports[at].to_string()])
            .args(words)
            .output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    }

    fn strike(&mut self) {
        let (node, signal) = (
            self.random.usize(..NODES),
            [Signal::KILL, Signal::STOP][self.random.usize(..2)],
        );
        let has_server = self.struck.keys().any(|it| matches!(it, Victim::Server(_)));
        let (victim, ms_max) = match self.random.u8(..3) {
            0 if !has_server => (Victim::Server(node % 3), 3_000),
            1 => (Victim::Redis(node), 2 * DETECTION_MS),
            _ => (Victim::Agent(node), 4_000),
        };
        if self.struck.contains_key(&victim) {
            return;
        }
        match victim {
            Victim::Agent(at) => self.agents[at].signal(signal),
            Victim::Redis(at) => self.signal_redis(at, signal),
            Victim::Server(at) if signal == Signal::KILL => self.cluster.kill_server(at),
            Victim::Server(at) => self.cluster.server(at).signal(signal),
        }
        self.struck
            .insert(victim, (signal, now_ms() + self.random.u64(..ms_max)));
        self.faults += 1;
    }

    fn heal(&mut self, until_ms: u64) {
        let due: Vec<_> = self
            .struck
            .extract_if(.., |_, (_, at_ms)| *at_ms <= until_ms)
            .collect();
        for (victim, (signal, _)) in due {
            match (victim, signal == Signal::KILL) {
                (Victim::Agent(at), true) => self.agents[at] = self.agent(at),
                (Victim::Agent(at), false) => self.agents[at].signal(Signal::CONT),
                (Victim::Redis(at), true) => self.start_redis(at),
                (Victim::Redis(at), false) => self.signal_redis(at, Signal::CONT),
                (Victim::Server(at), true) => self.cluster.start_server(at),
                (Victim::Server(at), false) => self.cluster.server(at).signal(Signal::CONT),
            }
        }
    }

    fn ask(&self, words: &str) -> Value {
        let words: Vec<_> = words.split_whitespace().chain(["-o", "json"]).collect();
        serde_json::from_str(&self.cluster.run(&words).ok()).unwrap()
    }

    /// Starts an operation. Every fifth fails, and every seventh is aborted later.
    fn start_operation(&mut self) -> u64 {
        let count = self.budgets.len() + 1;
        let budget = self.random.usize(1..=2);
        let on = match self.random.usize(..5) {
            zone @ ..3 => format!("--on zone={zone}"),
            3 => "--by zone".to_owned(),
            _ => String::new(),
        };
        let command = if count.is_multiple_of(5) {
            "--tries 1 break"
        } else {
            "restart"
        };
        let started = self.ask(&format!(
            "op run rolling --no-drain --settle 0s --max-unavailable {budget} {on} {command}"
        ));
        let number = started["number"].as_u64().unwrap();
        self.budgets.insert(number, budget);
        number
    }

    /// Decides about an operation as an operator would. Returns it once it is over.
    fn attend(&self, number: u64) -> Option<Value> {
        let operation = self.ask(&format!("op show {number}"));
        let has_begun = operation["steps_done"].as_u64() > Some(0);
        let order = match operation["status"].as_str().unwrap() {
            "done" | "undone" => return Some(operation),
            "paused" if operation["title"] == "rolling break" => "abort",
            "paused" => "retry",
            "running" if number.is_multiple_of(7) && has_begun => "abort",
            _ => return None,
        };
        // It may have ended just now.
        self.cluster.run(&["op", order, &number.to_string()]);
        None
    }

    /// Checks on the nodes what an operation reports. Returns how many steps were done or undone.
    fn confirm(&self, operation: &Value) -> usize {
        let steps = operation["each"].as_array().unwrap().iter().enumerate();
        let confirmed = steps.filter(|(at, step)| {
            let node = step["step"]["on"]["node"].as_str().unwrap()[1..]
                .parse()
                .unwrap();
            let key = format!("{}:{at}", operation["number"]);
            let has_effect = self.ask_redis(node, &["exists", &key]).trim() == "1";
            assert_eq!(
                has_effect,
                operation["status"] == "done",
                "step {at} of {operation}"
            );
            assert_eq!(
                has_effect,
                step["status"] == "done",
                "step {at} of {operation}"
            );
            step["status"] != "skipped"
        });
        confirmed.count()
    }

    /// Checks each time that a step stopped a Redis. Returns how many there were, and how many
    /// other nodes were down at those times.
    fn check_budgets(&self, downtimes: &[Vec<Downtime>]) -> (usize, usize) {
        let stops: Vec<Vec<(u64, u64)>> = (0..NODES)
            .map(|at| {
                let noted = self.ask_redis(at, &["lrange", "stops", "0", "-1"]);
                let noted = noted.lines().filter_map(|it| it.split_once(' '));
                noted
                    .map(|(number, ms)| (number.parse().unwrap(), ms.parse().unwrap()))
                    .collect()
            })
            .collect();
        let is_down = |node: usize, at_ms: u64| {
            downtimes[node]
                .iter()
                .filter(|it| it.from_ms <= at_ms)
                .any(|down| {
                    let is_stop = |(_, ms): &(u64, u64)| (*ms..*ms + 200).contains(&down.from_ms);
                    down.from_ms + DETECTION_MS <= at_ms && at_ms <= down.to_ms
                        || stops[node].iter().any(is_stop) && at_ms <= down.refused_ms
                })
        };
        let mut others = 0;
        for (node, stops) in stops.iter().enumerate() {
            for (number, at_ms) in stops {
                let down: Vec<_> = (0..NODES)
                    .filter(|it| *it != node && is_down(*it, *at_ms))
                    .collect();
                assert!(
                    down.len() < self.budgets[number],
                    "operation {number} stopped n{node} at {at_ms} while {down:?} were down"
                );
                others += down.len();
            }
        }
        (stops.iter().map(Vec::len).sum(), others)
    }
}

impl Drop for Trial {
    fn drop(&mut self) {
        // No step may start another Redis.
        let _ = std::fs::remove_file(self.directory.join("redis.sh"));
        self.agents.clear();
        (0..NODES).for_each(|at| self.signal_redis(at, Signal::KILL));
    }
}

fn run(operations: usize) {
    if Command::new("redis-server")
        .arg("--version")
        .output()
        .is_err()
    {
        return eprintln!("SKIPPED: redis-server is not installed");
    }
    let mut trial = Trial::start();
    let is_over = Arc::new(AtomicBool::new(false));
    let probers: Vec<JoinHandle<_>> = (trial.ports.iter())
        .map(|&port| {
            let is_over = Arc::clone(&is_over);
            std::thread::spawn(move || probe(port, &is_over))
        })
        .collect();
    let (mut running, mut ended) = (BTreeMap::new(), Vec::new());
    let mut strike_ms = now_ms() + 1_000;
    while ended.len() < operations {
        if running.len() < 2 && trial.budgets.len() < operations {
            running.insert(trial.start_operation(), now_ms());
        }
        running.retain(|number, since_ms| {
            assert!(
                now_ms() < *since_ms + OPERATION_MS_MAX,
                "{}",
                trial.ask(&format!("op show {number}"))
            );
            trial.attend(*number).map(|it| ended.push(it)).is_none()
        });
        trial.heal(now_ms());
        if now_ms() >= strike_ms {
            trial.strike();
            strike_ms = now_ms() + trial.random.u64(1_000..8_000);
        }
        sleep(Duration::from_millis(100));
    }
    trial.heal(u64::MAX);
    trial.await_health();
    is_over.store(true, Ordering::Relaxed);
    let downtimes: Vec<_> = probers.into_iter().map(|it| it.join().unwrap()).collect();
    let (stops, others) = trial.check_budgets(&downtimes);
    let steps: usize = ended.iter().map(|it| trial.confirm(it)).sum();
    let undone = ended.iter().filter(|it| it["status"] == "undone").count();
    println!(
        "{operations} operations ({undone} undone) under {} faults: {steps} steps confirmed; \
         {stops} stops within the budget, with {others} other nodes down",
        trial.faults
    );
    assert!(stops >= operations && undone > 0 && downtimes.iter().any(|it| !it.is_empty()));
}

#[test]
fn a_few_operations_keep_their_budget_and_report_the_truth() {
    run(8);
}

#[test]
#[ignore = "takes twenty minutes: `cargo xtask operations`"]
fn all_of_200_operations_keep_their_budget_and_report_the_truth() {
    run(200);
}
