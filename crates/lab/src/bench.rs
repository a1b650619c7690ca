//! `quorate bench`: measures how fast servers answer, ours or those of any etcd.

mod bystander;
mod case;
mod chart;
mod compare;
mod failover;
mod fanout;
mod flood;
mod groups;
mod growth;
mod light;
mod load;
mod moves;
mod outcome;
mod scratch;
mod sdk;
mod servers;
mod usage;
mod zones;
mod zookeeper;

use std::time::Duration;

use case::{Case, Work};
use compare::CompareArgs;
use growth::GrowthArgs;
use load::Settings;
use outcome::Outcome;

use crate::Context;
use crate::exit::Failure;
use crate::output::{self, Format, Table};
use quorate_times::parse_duration;

/// The end of `quorate bench --help`.
pub const HELP: &str = "\
A case is an operation and a number, mostly how many are under way at a time:
  put@N           write a key
  range@N         read a key, linearizable
  serializable@N  read a key from the server's own state
  txn@N           write a key if another one is missing
  keep-alive@N    keep a lease alive
  grant@N         grant a lease
  revoke@N        revoke a lease
  watch@N         send 300 writes a second to N watchers
  elect@N         revoke a leader's lease, which N candidates watch
  create@N        create N groups
  contend@N       three nodes stand in N groups
  take-over@N     the leader of N groups leaves, and others take over
  leave@N         ten nodes lead N groups, and one of them leaves
  lose-zone@N     the zone that leads N shards is lost, after which its TTL of 5 s ends
  moves@N         write and grant leases while N shards move and N steps of an operation wait
  failover@N      kill the servers' leader N times (only in `compare`)

`compare --with zookeeper` speaks ZooKeeper's protocol to both, and has put (setData),
serializable (getData), failover, and:
  fill@N          create N znodes on new servers, for their memory; by default a million

Floods run only if named, and show what a lease and a quiet writer feel:
  flood-large@N   write values of 200 KB (only in `compare`)
  flood-small@N   write small values (only in `compare`)
  flood-txn@N     sort 40,000 keys in a transaction that writes
  flood-read@N    read 40,000 keys
  flood-watch@N   watch 40,000 old changes
  flood-list@N    list 1,000 groups, by the native API
  flood-groups@N  watch 10,000 groups until their snapshot has arrived";

#[derive(Clone, Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct BenchArgs {
    #[command(flatten)]
    load: LoadArgs,
    #[command(subcommand)]
    verb: Option<Verb>,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    Compare(CompareArgs),
    Growth(GrowthArgs),
}

/// What is asked of the servers.
#[derive(Clone, Debug, clap::Args)]
struct LoadArgs {
    /// What to measure; by default every case but floods, and without `compare` only those that
    /// etcd knows.
    #[arg(value_name = "CASE")]
    cases: Vec<Case>,
    /// How long to measure each case.
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = parse_duration)]
    time: Duration,
    /// Bytes in a value.
    #[arg(long, value_name = "N", default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    size: u32,
    /// Send repeated operations through the SDK, whose processor time is then in `LOAD US`. By
    /// default a light client sends them, to leave the processors to the servers.
    #[arg(long)]
    sdk: bool,
}

impl LoadArgs {
    fn cases(&self) -> Vec<Case> {
        if self.cases.is_empty() {
            Case::ALL.to_vec()
        } else {
            self.cases.clone()
        }
    }

    fn settings(&self) -> Settings {
        Settings {
            time: self.time,
            size: self.size as usize,
            by_sdk: self.sdk,
        }
    }
}

impl BenchArgs {
    /// The load runs on a single thread, to leave the processors to the servers.
    pub fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        runtime.block_on(async {
            match &self.verb {
                Some(Verb::Compare(compare)) => compare.run(context).await,
                Some(Verb::Growth(growth)) => growth.run(context).await,
                None => self.measure_endpoints(context).await,
            }
        })
    }

    /// Measures the servers of `--endpoints`.
    async fn measure_endpoints(&self, context: &Context) -> anyhow::Result<u8> {
        if let (Some((name, password)), [endpoint, ..]) = (&context.user, &context.endpoints[..]) {
            light::log_in(endpoint, name, password).await?;
        }
        let mut outcomes = Vec::new();
        let mut cases = self.load.cases();
        if self.load.cases.is_empty() {
            // These may be the servers of an etcd.
            cases.retain(|case| !case.work.needs_groups() && case.work != Work::Failover);
        }
        let compacts = |case: &&Case| matches!(case.work, Work::Flood(flood) if flood.compacts());
        if let Some(case) = cases.iter().find(compacts) {
            let what = format!(
                "{case} drops the history of all keys: only `quorate bench compare` measures it"
            );
            return Err(Failure::usage(what).into());
        }
        let mut stops = quorate_frontend::signals::StopSignals::listen()?;
        let endpoint = &context.endpoints[0];
        scratch::check_unused(endpoint).await?;
        for case in cases {
            let outcome = tokio::select! {
                outcome = measure(&context.endpoints, case, self.load.settings()) => outcome,
                _ = stops.next() => Err(anyhow::anyhow!("{case} was interrupted")),
            };
            let deleted = scratch::delete(endpoint).await;
            let outcome = outcome?;
            deleted?;
            if context.format == Format::Json {
                output::json_line(&outcome)?;
            }
            outcomes.push(outcome);
        }
        if context.format == Format::Table {
            output::table(&table(&outcomes))?;
            outcomes.iter().for_each(Outcome::print_notes);
        }
        Ok(0)
    }
}

async fn measure(endpoints: &[String], case: Case, settings: Settings) -> anyhow::Result<Outcome> {
    match case.work {
        Work::Watch => fanout::watch(endpoints, case, settings).await,
        Work::Elect => fanout::elect(endpoints, case, settings).await,
        Work::Create | Work::Contend | Work::TakeOver | Work::Leave => {
            groups::measure(endpoints, case).await
        }
        Work::LoseZone => zones::measure(endpoints, case).await,
        Work::Moves => moves::measure(endpoints, case, settings).await,
        Work::Flood(kind) => flood::measure(endpoints, case, kind, settings).await,
        Work::Repeat(operation) => load::measure(endpoints, case, operation, settings).await,
        Work::Failover => Err(Failure::usage(format!(
            "{case} kills servers: only `quorate bench compare` measures it"
        ))
        .into()),
        Work::Fill => Err(Failure::usage(format!(
            "{case} creates znodes: only `quorate bench compare --with zookeeper` measures it"
        ))
        .into()),
    }
}

fn table(outcomes: &[Outcome]) -> Table {
    let mut table = Table::new(&[
        "CASE",
        "PER S",
        "P50 MS",
        "P99 MS",
        "MAX MS",
        "FAILED",
        "CPU US",
        "LOAD US",
        "MEMORY MB",
    ]);
    for outcome in outcomes {
        table.row([
            outcome.case.to_string(),
            format!("{:.0}", outcome.per_second),
            format!("{:.2}", outcome.p50_ms),
            format!("{:.2}", outcome.p99_ms),
            format!("{:.2}", outcome.max_ms),
            outcome.refused.to_string(),
            format!("{:.0}", outcome.server_cpu_us),
            format!("{:.0}", outcome.load_cpu_us),
            (outcome.memory_bytes >> 20).to_string(),
        ]);
    }
    table
}
