//! The Rust SDK's node for `cargo xtask sdks` (docs/internals/sdks.md#the-trial-node).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use quorate_client::{Client, ClientOptions, Error, NodeName, NodeOptions, Run, default_endpoints};
use rustix::time::{ClockId, clock_gettime};

const JOB: Duration = Duration::from_millis(50);
const CHECKS: usize = 100_000;

/// The runs that hold their groups, by number.
type Held = Arc<Mutex<BTreeMap<usize, Run>>>;

fn now() -> i64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec * 1_000_000_000 + now.tv_nsec
}

fn record(event: &str, run: &Run) {
    let before = now();
    let left = run.lease_left().as_nanos() * u128::from(run.check());
    let (after, group, token) = (now(), run.leadership().group(), run.token());
    println!("{event} {group} {token} {before} {after} {left}");
}

async fn work(run: &Run) {
    while run.should_continue() {
        record("begin", run);
        tokio::time::sleep(JOB).await;
        record("end", run);
    }
    record("stop", run);
}

async fn hold(run: &Run, held: &Held, number: usize, count: usize) {
    let lock = || held.lock().expect("no holder panics");
    lock().insert(number, run.clone());
    if lock().len() == count {
        println!("leading");
    }
    run.finishing().await;
    lock().remove(&number);
}

fn check_on_request(held: &Held) {
    for _ in std::io::stdin().lines() {
        let run = held
            .lock()
            .expect("no holder panics")
            .values()
            .next()
            .cloned();
        let began = Instant::now();
        let led = (0..CHECKS).filter(|_| run.as_ref().is_some_and(Run::check));
        println!("checked {} {}", led.count(), began.elapsed().as_nanos());
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let [mode, name, prefix, count, ttl_ms] = &arguments[..] else {
        return Err("usage: trial-node work|hold NAME PREFIX COUNT TTL_MS".into());
    };
    let mut options = NodeOptions::default();
    options.name = Some(NodeName::new(name)?);
    options.ttl = Duration::from_millis(ttl_ms.parse()?);
    let node = Client::lazy(default_endpoints(), ClientOptions::default())?.node(options);
    node.close_on_signal()?;
    let (count, held) = (count.parse()?, Held::default());
    let checked = Arc::clone(&held);
    std::thread::spawn(move || check_on_request(&checked));
    let lead = async |number: usize| {
        let work = async |run: Run| {
            match mode.as_str() {
                "hold" => hold(&run, &held, number, count).await,
                _ => work(&run).await,
            }
            Ok::<_, Error>(())
        };
        node.lead(&format!("{prefix}{number}"), work).await
    };
    try_join_all((0..count).map(lead)).await?;
    Ok(())
}
