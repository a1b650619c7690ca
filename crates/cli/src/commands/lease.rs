//! `quorate lease`: leases of Quorate's key space, or of any server that speaks etcd's API.

use std::time::Duration;

use quorate_client::kv::{KvFault, pb};
use quorate_client::{ErrorKind, Kv};
use serde::Serialize;
use tokio::time::Instant;

use super::kv::encoding::{Encoding, Field};
use super::kv::{count_of, lease_id};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::{Careful, duration};
use crate::output::{self, Table};
use crate::signals::StopSignals;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LeaseArgs {
    #[command(subcommand)]
    verb: Verb,
}

fn lease_ttl(text: &str) -> Result<Duration, quorate_times::TimeError> {
    let seconds = text.trim().parse().map(Duration::from_secs);
    seconds.or_else(|_| duration(text))
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Create a lease. It ends after TTL, unless it is kept alive.
    Grant {
        /// Time to live, in whole seconds: `60s`, `5m`, or `60` as in etcdctl.
        #[arg(value_parser = lease_ttl)]
        ttl: Duration,
        /// Id of the lease, in hexadecimal; by default the server chooses one.
        #[arg(long, value_parser = lease_id)]
        id: Option<i64>,
    },
    /// End a lease at once, and delete its keys. For a node's session, use `quorate session
    /// revoke`.
    Revoke {
        /// Id of the lease, in hexadecimal.
        #[arg(value_parser = lease_id)]
        lease: i64,
        #[command(flatten)]
        careful: Careful,
    },
    /// Keep a lease alive until this command is stopped, or the lease has ended (exit code 3).
    KeepAlive {
        /// Id of the lease, in hexadecimal.
        #[arg(value_parser = lease_id)]
        lease: i64,
        /// Send one keep-alive and exit.
        #[arg(long)]
        once: bool,
    },
    /// Show how much time a lease has left.
    Ttl {
        /// Id of the lease, in hexadecimal, or `s` and the number of a session.
        #[arg(value_parser = lease_id)]
        lease: i64,
        /// Also show its keys.
        #[arg(long)]
        keys: bool,
        /// Encoding of the keys.
        #[arg(long, value_enum, default_value_t)]
        encoding: Encoding,
    },
    /// List leases, including those of nodes' sessions.
    List,
}

#[derive(Serialize)]
struct Granted {
    lease: String,
    ttl_seconds: i64,
}

#[derive(Serialize)]
struct Revoked {
    lease: String,
    revision: u64,
}

#[derive(Serialize)]
struct Left {
    lease: String,
    left_seconds: i64,
    ttl_seconds: i64,
    #[serde(skip_serializing_if = "Option::is_none")]
    keys: Option<Vec<Field>>,
}

#[derive(Serialize)]
struct Listed {
    leases: Vec<String>,
}

fn hex(lease: i64) -> String {
    format!("{lease:x}")
}

fn gone(lease: i64) -> anyhow::Error {
    let message = format!("there is no lease {lease:x}");
    Failure::new(Code::NotFound, message)
        .with_hint("it expired or was revoked; `quorate lease list` lists the live ones")
        .into()
}

impl LeaseArgs {
    pub(crate) fn is_keep_alive(&self) -> bool {
        matches!(self.verb, Verb::KeepAlive { once: false, .. })
    }

    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let kv = context.client()?.kv();
        match &self.verb {
            Verb::Grant { ttl, id } => grant(context, &kv, *ttl, id.unwrap_or(0)).await,
            Verb::Revoke { lease, careful } => revoke(context, &kv, *lease, *careful).await,
            Verb::KeepAlive { lease, once } => keep_alive(context, &kv, *lease, *once).await,
            Verb::Ttl {
                lease,
                keys,
                encoding,
            } => ttl(context, &kv, *lease, keys.then_some(*encoding)).await,
            Verb::List => {
                let mut leases = kv.leases().await?;
                leases.sort_unstable();
                let listed = Listed {
                    leases: leases.into_iter().map(hex).collect(),
                };
                context.print(&listed, |Listed { leases }| {
                    Table::of(leases).column("LEASE", |lease| lease).print()
                })
            }
        }
    }
}

async fn grant(context: &Context, kv: &Kv, ttl: Duration, id: i64) -> anyhow::Result<u8> {
    if ttl.subsec_nanos() > 0 || ttl.is_zero() {
        return Err(Failure::usage("the TTL of a lease must be whole seconds, at least 1").into());
    }
    let seconds = i64::try_from(ttl.as_secs()).unwrap_or(i64::MAX);
    let (id, ttl_seconds) = kv.grant_lease(id, seconds).await?;
    let granted = Granted {
        lease: hex(id),
        ttl_seconds,
    };
    let sentence = format!("granted lease {} for {ttl_seconds} s", granted.lease);
    context.done(&granted, &sentence)
}

async fn revoke(context: &Context, kv: &Kv, lease: i64, careful: Careful) -> anyhow::Result<u8> {
    // A server that is short of memory refuses to list many keys, but still revokes.
    let shows_count = careful.dry_run || careful.asks();
    let found = kv.lease_time_to_live(lease, shows_count).await?;
    anyhow::ensure!(found.ttl >= 0, gone(lease));
    let many = i64::try_from(found.keys.len()).unwrap_or(i64::MAX);
    let keys = count_of(many, "key");
    let action = async { Ok(format!("revoke lease {lease:x} and delete its {keys}")) };
    let careful = if many > 0 { careful } else { careful.unasked() };
    if !context.proceeds(careful, action).await? {
        return Ok(0);
    }
    let revision = kv.revoke_lease(lease).await?;
    let revoked = Revoked {
        lease: hex(lease),
        revision,
    };
    // Without the number of keys: some may have come or gone since they were counted.
    let sentence = format!("revoked lease {lease:x}, now at revision {revision}");
    context.done(&revoked, &sentence)
}

async fn keep_alive(context: &Context, kv: &Kv, lease: i64, once: bool) -> anyhow::Result<u8> {
    let mut stop = StopSignals::listen()?;
    // The lease lives at least until then, as the last answer shows.
    let mut until = None;
    loop {
        let asked = Instant::now();
        let answer = tokio::select! {
            answer = kv.keep_lease(lease) => answer,
            code = stop.next() => return Ok(code),
        };
        let pause = match answer {
            Ok(Some(ttl_seconds)) => {
                let ttl = Duration::from_secs(ttl_seconds.unsigned_abs());
                until = Some(asked + ttl);
                let kept = Granted {
                    lease: hex(lease),
                    ttl_seconds,
                };
                context.event(&kept, &format!("lease {lease:x} lives for {ttl_seconds} s"))?;
                ttl / 3
            }
            Ok(None) => return Err(gone(lease)),
            // While the lease may live, sit out a change of leaders.
            Err(error) if !once && may_be_tried(&error) && until.is_some_and(|t| asked < t) => {
                output::note(format!("{error}; trying again"));
                Duration::from_millis(500)
            }
            Err(error) => return Err(error.into()),
        };
        if once {
            return Ok(0);
        }
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            code = stop.next() => return Ok(code),
        }
    }
}

fn may_be_tried(error: &quorate_client::Error) -> bool {
    *error.kind() == ErrorKind::Retry && error.kv_fault() != Some(KvFault::Unsupported)
}

async fn ttl(context: &Context, kv: &Kv, lease: i64, keys: Option<Encoding>) -> anyhow::Result<u8> {
    let found = kv.lease_time_to_live(lease, keys.is_some()).await?;
    anyhow::ensure!(found.ttl >= 0, gone(lease));
    let (ttl, granted_ttl, mut attached) = (found.ttl, found.granted_ttl, found.keys);
    // etcd returns them in no order.
    attached.sort();
    let named = |encoding: Encoding| {
        let key = |key: &pb::Bytes| Field::new("key", key, encoding);
        attached.iter().map(key).collect::<Vec<_>>()
    };
    let left = Left {
        lease: hex(lease),
        left_seconds: ttl,
        ttl_seconds: granted_ttl,
        keys: keys.map(named),
    };
    context.print(&left, |left| {
        output::line(format!("lease {lease:x}: {ttl} s left of {granted_ttl} s"))?;
        match left.keys.as_deref() {
            None | Some([]) => Ok(()),
            Some(keys) => Table::of(keys).column("KEY", |key| &key.text).print(),
        }
    })
}
