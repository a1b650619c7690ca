//! `quorate import etcd`: copies a key space between servers that speak etcd's API, into Quorate or
//! out of it.
//!
//! Copies all keys and leases as of one revision, then follows changes with a watch, and cuts over
//! once nothing changes any more. Each transaction on the destination also stores the progress
//! there, so that an interrupted import resumes exactly. Does not copy users and roles, nor
//! history, revisions and versions, which start anew.

mod copy;
mod follow;
mod leases;
mod openness;
mod sink;
pub(super) mod zookeeper;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use quorate_client::Kv;
use quorate_client::kv::{KeyRange, Read};
use serde::Serialize;

use crate::commands::kv::encoding::to_hex;
use crate::context::{Certificates, Context};
use crate::exit::{Code, Failure};
use crate::flags::duration;
use crate::input::{List, words};
use crate::output::{self, Format};
use openness::Demand;
use sink::Sink;

/// Keys that Quorate's servers write themselves: neither copied nor compared.
pub(super) const RESERVED: &[u8] = b"/quorate/";

const SHOW_EVERY: Duration = Duration::from_secs(2);

const STEPS: &str = "\
These steps never leave two leaders (docs/guides/moving-from-etcd.md):
  1. Run quorate import etcd --from http://etcd:2379 --to http://quorate:2379
     It copies everything, then follows changes. Leave it running.
  2. Stop everything that writes to the source, or lock it out: enable authentication with a user
     that only this command knows (--from-user).
  3. Send SIGUSR1 to this command, or start it again with --cut-over (and --source-was-open, if
     you have locked it in step 2). It waits until everything is
     copied, and compares both sides.
  4. When it says so, point the clients at the destination. They must never write to the source.

To go back, run the same command with --from and --to exchanged.";

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ImportArgs {
    #[command(subcommand)]
    from: Source,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Source {
    /// Copy the keys and leases of an etcd cluster, follow its changes, and cut over; or back.
    #[command(after_help = STEPS)]
    Etcd(EtcdArgs),
    /// Copy the tree of a ZooKeeper ensemble with its versions, counters and ACLs, and verify it.
    #[command(after_help = zookeeper::STEPS)]
    Zookeeper(zookeeper::ZooKeeperArgs),
}

impl ImportArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match &self.from {
            Source::Etcd(args) => args.run(context).await,
            Source::Zookeeper(args) => args.run(context).await,
        }
    }
}

#[derive(Clone, Debug, clap::Args)]
struct EtcdArgs {
    /// Endpoints to copy from; default with --to: those of --endpoints.
    #[arg(long, value_name = "URL,...", value_parser = words)]
    from: Vec<List<String>>,
    /// Endpoints to copy to; by default those of --endpoints.
    #[arg(long, value_name = "URL,...", value_parser = words)]
    to: Vec<List<String>>,
    /// Cut over once everything is copied. First stop everything that writes to the source.
    #[arg(long)]
    cut_over: bool,
    /// Copy although the destination lets in readers whom the source refuses.
    #[arg(long)]
    source_was_open: bool,
    /// Cut over only after the source has not changed for this long.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "3s")]
    quiet: Duration,
    /// Give up the cut-over if the source still changes after this long.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "60s")]
    patience: Duration,
    /// CA certificate of the source, if other than --cacert.
    #[arg(long, value_name = "FILE")]
    from_cacert: Option<PathBuf>,
    /// Client certificate for the source, if other than --cert.
    #[arg(long, value_name = "FILE", requires = "from_key")]
    from_cert: Option<PathBuf>,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", requires = "from_cert")]
    from_key: Option<PathBuf>,
    /// User of the source with permission to read everything.
    #[arg(long, value_name = "NAME", requires = "from_password")]
    from_user: Option<String>,
    /// Password of that user. Prefer the environment: others can see command lines.
    #[arg(long, value_name = "PASSWORD")]
    from_password: Option<String>,
    /// CA certificate of the destination, if other than --cacert.
    #[arg(long, value_name = "FILE")]
    to_cacert: Option<PathBuf>,
    /// Client certificate for the destination, if other than --cert.
    #[arg(long, value_name = "FILE", requires = "to_key")]
    to_cert: Option<PathBuf>,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", requires = "to_cert")]
    to_key: Option<PathBuf>,
    /// User of the destination with permission to read and write everything.
    #[arg(long, value_name = "NAME", requires = "to_password")]
    to_user: Option<String>,
    /// Password of that user. Prefer the environment: others can see command lines.
    #[arg(long, value_name = "PASSWORD")]
    to_password: Option<String>,
}

#[derive(Clone)]
pub(super) struct Side {
    kv: Kv,
    cluster: u64,
}

impl Side {
    async fn reach(kv: Kv, what: &str) -> anyhow::Result<Self> {
        use anyhow::Context as _;
        let read = Read::of(KeyRange::all()).limit(1).keys_only();
        let answer = kv
            .range(read)
            .await
            .with_context(|| format!("reach the {what}"))?;
        let cluster = answer.header.map_or(0, |header| header.cluster_id);
        Ok(Self { kv, cluster })
    }

    /// The newest revision, by a linearizable read.
    async fn head(&self) -> Result<u64, quorate_client::Error> {
        let read = Read::of(KeyRange::all()).limit(1).keys_only();
        let answer = self.kv.range(read).await?;
        Ok(quorate_client::kv::revision_of(answer.header.as_ref()))
    }
}

/// Progress, as it is printed.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Progress {
    phase: &'static str,
    /// Keys that the copy has compared.
    keys: u64,
    puts: u64,
    deletes: u64,
    leases: u64,
    /// Revisions of the source that needed more than one transaction on the destination.
    split_revisions: u64,
    /// Keys below /quorate/, which are not copied.
    reserved: u64,
    /// The destination has all changes up to this revision.
    source_revision: u64,
    /// How many revisions the source is ahead.
    lag: u64,
    #[serde(skip)]
    format: Format,
    #[serde(skip)]
    shown: Option<Instant>,
}

impl Progress {
    /// Prints progress now and then: for people on standard error, for scripts as a line of JSON.
    pub(super) fn show(&mut self) -> anyhow::Result<()> {
        #[derive(Serialize)]
        struct Line<'a> {
            progress: &'a Progress,
        }
        if self.shown.is_some_and(|shown| shown.elapsed() < SHOW_EVERY) {
            return Ok(());
        }
        self.shown = Some(Instant::now());
        if self.format == Format::Json {
            return output::json_line(&Line { progress: self });
        }
        output::note(format!(
            "{}: {} keys, {} puts, {} deletes, {} leases; at revision {} of the source, which is {} ahead",
            self.phase,
            self.keys,
            self.puts,
            self.deletes,
            self.leases,
            self.source_revision,
            self.lag
        ));
        Ok(())
    }
}

impl EtcdArgs {
    async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        if self.from.is_empty() && self.to.is_empty() {
            let failure = Failure::usage("neither --from nor --to is given");
            let hint = "--from names the servers to copy from, --to those to copy to; --endpoints replaces one of them";
            return Err(failure.with_hint(hint).into());
        }
        let files = [&self.from_cacert, &self.from_cert, &self.from_key];
        let from = Clients::of(context, &self.from, files)?;
        let files = [&self.to_cacert, &self.to_cert, &self.to_key];
        let to = Clients::of(context, &self.to, files)?;
        let login = self.from_user.as_ref().zip(self.from_password.as_ref());
        let source = Side::reach(from.logged_in(login), "source").await?;
        let login = self.to_user.as_ref().zip(self.to_password.as_ref());
        let destination = Side::reach(to.logged_in(login), "destination").await?;
        if source.cluster == destination.cluster {
            let what = format!(
                "source and destination are the same cluster, {:x}",
                source.cluster
            );
            return Err(Failure::usage(what).into());
        }
        if !self.source_was_open {
            let (of_source, of_destination) = tokio::join!(from.demand(), to.demand());
            of_source?.check_destination(of_destination?)?;
        }
        let sink = Sink::open(destination.clone(), source.cluster).await?;
        let run = follow::Run::new(context.format(), source, destination, sink);
        run.run(self.cut_over, self.quiet, self.patience).await
    }
}

/// Clients of one side's key space, with ever more credentials.
struct Clients {
    anonymous: Kv,
    certified: Kv,
    /// With --user, if this side is the cluster of --endpoints.
    own: Kv,
}

impl Clients {
    /// `files` are the side's CA certificate, and the client's certificate and key.
    fn of(
        context: &Context,
        endpoints: &[List<String>],
        files: [&Option<PathBuf>; 3],
    ) -> anyhow::Result<Self> {
        let mut endpoints = List::all(endpoints);
        let is_own = endpoints.is_empty();
        if is_own {
            endpoints = context.endpoints().to_vec();
        }
        let [cacert, cert, key] = files.map(Option::clone);
        let anonymous = context.anonymous_client(&endpoints, cacert.clone())?.kv();
        let client = context.client_with(&endpoints, Certificates { cacert, cert, key })?;
        Ok(Self {
            anonymous,
            certified: client.kv(),
            own: if is_own {
                context.of_cluster(client).kv()
            } else {
                client.kv()
            },
        })
    }

    fn logged_in(&self, login: Option<(&String, &String)>) -> Kv {
        match login {
            Some((user, password)) => self.own.clone().with_user(user, password),
            None => self.own.clone(),
        }
    }

    async fn demand(&self) -> Result<Demand, Failure> {
        Demand::of(&self.anonymous, &self.certified).await
    }
}

fn is_reserved(key: &[u8]) -> bool {
    key.starts_with(RESERVED)
}

/// The first possible key after this one.
fn after(key: &[u8]) -> Vec<u8> {
    let mut next = key.to_vec();
    next.push(0);
    next
}

/// A conflict that an operator must resolve.
fn conflict(message: impl Into<String>, hint: &str) -> anyhow::Error {
    Failure::new(Code::Conflict, message).with_hint(hint).into()
}

fn shown(key: &[u8]) -> String {
    match std::str::from_utf8(key) {
        Ok(text) => format!("`{}`", text.escape_debug()),
        Err(_) => format!("0x{}", to_hex(key)),
    }
}
