//! `quorate recover`: saves the state on one survivor's disk after a majority is lost for good, or
//! before an entry that the servers cannot apply.
//!
//! Works offline. `quorate snapshot restore` turns the file into a new cluster with a new epoch:
//! numbers continue far above the old ones, no tenure survives, and nobody leads before all old
//! leases must have expired.

use std::path::PathBuf;
use std::time::Duration;

use quorate_client::api::ServerStatus;
use quorate_server::{BootError, Dropped, Rescued};
use quorate_types::LogIndex;
use serde::Serialize;
use tokio::net::TcpStream;

use crate::aside::{Aside, Kind};
use crate::commands::status::ask_at;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::moves::human;
use crate::output;

/// How long to wait for a server that may still run.
const LISTENS_MAX: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("consent").args(["i_accept_data_loss", "dry_run"]).multiple(true))]
pub(crate) struct RecoverArgs {
    /// Data directory of a stopped member. Choose the survivor with the highest term, then entry.
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Drop this log entry and all later ones, for example because applying it panics.
    #[arg(long, value_name = "INDEX", value_parser = clap::value_parser!(u64).range(2..))]
    stop_before: Option<u64>,
    /// File to write; without it, only show what the directory contains.
    #[arg(long, value_name = "FILE", requires = "consent")]
    out: Option<PathBuf>,
    /// Accept the loss of the writes that this member never received, or that --stop-before drops.
    /// Unacknowledged writes may take effect.
    #[arg(long)]
    i_accept_data_loss: bool,
    /// Continue even if something listens at a member's address that does not identify its cluster.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    careful: Careful,
}

/// Contents of the directory, as they are printed.
#[derive(Serialize)]
struct Found {
    cluster: String,
    member: u64,
    term: u64,
    index: u64,
    entries_after_snapshot: usize,
    revision: u64,
    kv_revision: u64,
    groups: u64,
    sessions: u64,
    keys: u64,
    znodes: u64,
    members: Vec<String>,
    saved: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dropped: Option<Dropped>,
}

impl RecoverArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let stop_before = self.stop_before.map(LogIndex);
        let mut rescued = Rescued::read_before(&self.data_dir, stop_before).map_err(failure)?;
        if let Some(out) = &self.out {
            // A variable that is set to `false` satisfies the parser.
            if !self.i_accept_data_loss && !self.careful.dry_run {
                return Err(Failure::usage("--out needs --i-accept-data-loss").into());
            }
            let log_path = out.with_added_extension("audit.jsonl");
            if let Some(taken) = [out, &log_path].into_iter().find(|it| it.exists()) {
                let message = format!("`{}` exists", taken.display());
                return Err(Failure::new(Code::Conflict, message)
                    .with_hint("nothing was done; choose another --out")
                    .into());
            }
            refuse_where_any_answers(context, &rescued, self.force).await?;
            let action = async {
                let (member, summary) = (rescued.member, &rescued.summary);
                Ok(format!(
                    "save {} groups and {} keys to `{}`, lose all writes after entry {} of term {}, and keep member {member} from starting again",
                    summary.groups,
                    summary.keys,
                    out.display(),
                    summary.index,
                    summary.term
                ))
            };
            if !context.proceeds(self.careful.unasked(), action).await? {
                return Ok(0);
            }
            Aside::write(out, Kind::Snapshot, &rescued.pack()?)?;
            if let Some(log) = &rescued.audit_log {
                output::note(match super::audit::export_rescued(log, &log_path) {
                    Ok(extent) => format!(
                        "note: the new cluster begins a new audit log; the old one is in `{}`: {extent}",
                        log_path.display()
                    ),
                    Err(error) => format!(
                        "WARNING: the audit log is not saved, so keep the data directory: {error:#}"
                    ),
                });
            }
            if let Err(error) = rescued.mark() {
                let error = anyhow::Error::new(error);
                output::note(format!(
                    "WARNING: cannot mark the data directory: {error:#}"
                ));
            }
            output::note(format!(
                "WARNING: all writes after entry {} of term {} are lost. Keep the disks of the lost members, and never start \
                 an old member again. This one will refuse to start.",
                rescued.summary.index, rescued.summary.term
            ));
        }
        let summary = &rescued.summary;
        let found = Found {
            cluster: rescued.cluster.to_string(),
            member: rescued.member.0,
            term: summary.term,
            index: summary.index,
            entries_after_snapshot: rescued.entries,
            revision: summary.revision,
            kv_revision: summary.kv_revision,
            groups: summary.groups,
            sessions: summary.sessions,
            keys: summary.keys,
            znodes: summary.znodes,
            members: summary.members.clone(),
            saved: self.out.clone(),
            dropped: rescued.dropped.clone(),
        };
        let mut sentence = format!(
            "member {} of cluster {}: term {}, entry {}; {} groups, {} sessions, {} keys at revision {}, {} znodes; members {}",
            found.member,
            found.cluster,
            found.term,
            found.index,
            found.groups,
            found.sessions,
            found.keys,
            found.kv_revision,
            found.znodes,
            super::snapshot::members(&found.members)
        );
        sentence.extend(found.dropped.as_ref().map(describe));
        sentence.push_str(&match &self.out {
            Some(out) => format!(
                "\nsaved `{}`; now run on each server of the new cluster: quorate snapshot restore {} --epoch {} --name NAME --initial-cluster ... --data-dir EMPTY-DIRECTORY",
                out.display(),
                out.display(),
                rescued.epoch.next()
            ),
            None => "\nnothing was saved: compare the survivors, and use --out on the one with the highest term, then entry".to_owned(),
        });
        context.done_lines(&found, sentence.lines())
    }
}

/// Adds the way out to an error of reading the directory.
fn failure(error: BootError) -> Failure {
    let hint = match &error {
        BootError::ApplyPanicked(entry) => format!(
            "nothing was saved; use a release that fixes the panic, or drop this entry and all later ones with --stop-before {}",
            entry.index
        ),
        BootError::EntryInSnapshot { .. } => {
            "check the index; use another survivor's directory, or restore an older saved snapshot"
                .to_owned()
        }
        BootError::EntryBeyondLog { .. } => {
            "check the index; use a survivor that has this entry, or leave out --stop-before"
                .to_owned()
        }
        _ => {
            "stop that member first; if the directory is damaged, use another survivor's".to_owned()
        }
    };
    let message = format!("recover: {:#}", anyhow::Error::new(error));
    Failure::new(Code::Conflict, message).with_hint(hint)
}

/// The lines that say what is dropped.
fn describe(dropped: &Dropped) -> String {
    let Dropped {
        first,
        last,
        kinds,
        ttl_ms_longest,
    } = dropped;
    let mut text = format!("\ndrops {first} through {last}:");
    text.extend(
        kinds
            .iter()
            .map(|(kind, count)| format!("\n{count:>8} {kind}")),
    );
    if *ttl_ms_longest > 0 {
        let ttl = human(Duration::from_millis(*ttl_ms_longest));
        text += &format!(
            "\na dropped session may still lead: the new cluster waits at least {ttl} before it elects"
        );
    }
    text
}

/// Refuses to recover a cluster of which a server still runs: what it acknowledges from now on
/// would be lost.
async fn refuse_where_any_answers(
    context: &Context,
    rescued: &Rescued,
    is_forced: bool,
) -> anyhow::Result<()> {
    let of_cluster = |status: &ServerStatus| {
        status.cluster == rescued.cluster && status.cluster_epoch == rescued.epoch
    };
    let (answering, silent) = ask_at(context, &rescued.client_addresses).await?;
    let Some(status) = answering.into_iter().find(of_cluster) else {
        for endpoint in silent {
            // It may be a server with TLS that wants a certificate.
            let address = endpoint.rsplit('/').next().unwrap_or(&endpoint).to_owned();
            let tried = tokio::time::timeout(LISTENS_MAX, TcpStream::connect(&address)).await;
            if !is_forced && matches!(tried, Ok(Ok(_))) {
                let message = format!(
                    "something listens at {address} and does not say what it is; nothing was saved"
                );
                let hint = "set --endpoints, --cacert, --cert and --key as for `quorate status`, so that it can answer; use --force only if you know that it does not belong to this cluster";
                return Err(Failure::new(Code::Conflict, message).with_hint(hint).into());
            }
        }
        return Ok(());
    };
    let message = format!(
        "server {} (`{}`) of this cluster is still running; nothing was saved",
        status.id, status.name
    );
    let hint = "if a majority can run, start it: nothing needs to be recovered; otherwise stop every server of the cluster first";
    Err(Failure::new(Code::Conflict, message).with_hint(hint).into())
}
