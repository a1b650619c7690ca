//! `quorate snapshot`: saves the state to a file, and starts a new cluster from it.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_client::kv::revision_of;
use quorate_server::{BackupCheck, Saved, SavedSummary, ServerConfig, backup_identity, read_kept};
use quorate_types::{ClusterEpoch, ClusterIdentity, OrNone};
use quorate_wire::without_etcd_prefix;
use serde::Serialize;

use super::server::ServerArgs;
use crate::aside::{Aside, Kind, irreplaceable, start_of};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::{Careful, duration};
use crate::output::{self, Format};

mod epoch;

const RESTORE_HELP: &str = "\
Run this once for each server of the new cluster, on its machine, with the same FILE, --epoch and \
--ttl-longest, and with the options of `quorate server` (or --config). Then start the servers. Stop \
the old cluster first: the servers of two epochs ignore each other, but clients could reach both \
clusters, and follow two leaders.";

const RESTORE_HINT: &str = "give --data-dir a directory that is empty or not there, and --epoch a number above the snapshot's";

/// Give up if nothing arrives for this long. A large state takes a while to save.
const SILENCE_MAX: Duration = Duration::from_secs(60);
const SHOW_EVERY: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SnapshotArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
#[expect(clippy::large_enum_variant, reason = "there is one, once")]
enum Verb {
    /// Save the cluster's state, from one of its servers.
    Save {
        /// File to write. It replaces only an empty file, or a snapshot that has no other cluster's
        /// identity.
        file: PathBuf,
    },
    /// Check a snapshot, and show what it contains.
    Status {
        /// The snapshot.
        file: PathBuf,
    },
    /// Create the data directory of one server of a new cluster from a snapshot.
    #[command(after_help = RESTORE_HELP)]
    Restore(RestoreArgs),
}

#[derive(Clone, Debug, clap::Args)]
struct RestoreArgs {
    /// The snapshot.
    file: PathBuf,
    /// Epoch of the new cluster, above all earlier ones. Without it, the command joins a restore
    /// that another member has begun, or says which epoch its evidence suggests.
    #[arg(long, value_name = "NUMBER")]
    epoch: Option<u64>,
    /// Longest TTL with which anybody may have led or held a lock since the snapshot. Nobody does
    /// until it has passed, and leases up to this TTL cannot be renewed. Default: the longest of
    /// 60s, the snapshot's leases of up to 10m, and `zookeeper.session_timeout_ms_max`.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    ttl_longest: Option<Duration>,
    #[command(flatten)]
    careful: Careful,
    #[command(flatten)]
    server: ServerArgs,
}

/// Contents of a snapshot, as they are printed.
#[derive(Serialize)]
struct Summary {
    cluster_identity: Option<ClusterIdentity>,
    epoch: u64,
    members: Vec<String>,
    index: u64,
    term: u64,
    revision: u64,
    kv_revision: u64,
    keys: u64,
    kv_bytes: u64,
    znodes: u64,
    sessions: u64,
    groups: u64,
    file_bytes: u64,
}

impl Summary {
    fn of(summary: &SavedSummary, file_bytes: u64) -> Self {
        Self {
            cluster_identity: summary.identity,
            epoch: summary.epoch.0,
            members: summary.members.clone(),
            index: summary.index,
            term: summary.term,
            revision: summary.revision,
            kv_revision: summary.kv_revision,
            keys: summary.keys,
            kv_bytes: summary.kv_bytes,
            znodes: summary.znodes,
            sessions: summary.sessions,
            groups: summary.groups,
            file_bytes,
        }
    }

    fn lines(&self) -> [String; 9] {
        [
            format!(
                "members      {}; cluster epoch {}",
                members(&self.members),
                self.epoch
            ),
            format!("identity     {}", OrNone(&self.cluster_identity)),
            format!("entry        {} of term {}", self.index, self.term),
            format!("revision     {}", self.revision),
            format!(
                "key space    {} keys at revision {}, {} bytes with its history",
                self.keys, self.kv_revision, self.kv_bytes
            ),
            format!("ZooKeeper    {} znodes", self.znodes),
            format!("groups       {}", self.groups),
            format!("sessions     {}, leases included", self.sessions),
            format!(
                "file         {} bytes; its checksum is right",
                self.file_bytes
            ),
        ]
    }
}

impl SnapshotArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match &self.verb {
            Verb::Save { file } => save(context, file).await,
            Verb::Status { file } => {
                let (saved, bytes) = read(file)?;
                let summary = Summary::of(&saved.summary(), bytes);
                context.done_lines(&summary, summary.lines())
            }
            Verb::Restore(args) => args.run(context).await,
        }
    }
}

#[derive(Serialize)]
struct Kept<'a> {
    file: &'a Path,
    file_bytes: u64,
    kv_revision: u64,
}

/// A nightly job must not replace the last backup with one of the empty cluster that has taken the
/// old one's place. `start` is how the new snapshot begins.
fn check_same_cluster(file: &Path, start: &[u8]) -> Result<(), Failure> {
    match backup_identity(&start_of(file)?) {
        Some(old) if Some(old) != backup_identity(start) => {
            let has = format!("a snapshot of another cluster, with the identity {old}");
            Err(irreplaceable(file, &has))
        }
        _ => Ok(()),
    }
}

/// Writes the state to the file as it arrives, because it may be larger than this machine's memory.
async fn save(context: &Context, file: &Path) -> anyhow::Result<u8> {
    let shown = file.display();
    let mut aside = Aside::create(file, Kind::Snapshot)?;
    let mut stream = context.client()?.kv().snapshot().await?;
    let mut check = BackupCheck::default();
    let (mut bytes, mut kv_revision) = (0_u64, 0);
    let mut told = Instant::now();
    loop {
        let next = tokio::time::timeout(SILENCE_MAX, stream.message()).await;
        let broken = |why: String| {
            let message = format!("save a snapshot: {why} after {bytes} bytes");
            Failure::new(Code::Unavailable, message).with_hint("try again; nothing was saved")
        };
        let part = match next {
            Ok(Ok(Some(part))) => part,
            Ok(Ok(None)) => break,
            Ok(Err(status)) => {
                return Err(broken(without_etcd_prefix(status.message()).to_owned()).into());
            }
            Err(_) => return Err(broken(format!("nothing arrived for {SILENCE_MAX:?}")).into()),
        };
        let checked = check.take(&part.blob);
        checked.with_context(|| format!("check what was received for `{shown}`"))?;
        if bytes == 0 {
            check_same_cluster(file, &part.blob)?;
        }
        let written = aside.out.write_all(&part.blob);
        written.with_context(|| format!("write `{shown}`"))?;
        bytes += part.blob.len() as u64;
        kv_revision = revision_of(part.header.as_ref());
        if told.elapsed() >= SHOW_EVERY && context.format() == Format::Table {
            told = Instant::now();
            output::note(format!("{bytes} bytes, {} to come", part.remaining_bytes));
        }
    }
    let checked = check.finish();
    checked.with_context(|| format!("check what was received for `{shown}`"))?;
    let is_file = aside.is_file();
    let kept = aside.keep();
    kept.with_context(|| format!("write `{shown}`"))?;
    let kept = Kept {
        file,
        file_bytes: bytes,
        kv_revision,
    };
    let sentence = format!(
        "saved `{shown}`: {bytes} bytes, the key space at revision {kv_revision}; its checksum is right"
    );
    let audit_log = context.client()?.read_record(u64::MAX, 1, None).await;
    if audit_log.is_ok_and(|it| it.size > 0) {
        output::note(
            "note: a snapshot does not hold the audit log; back that up with `quorate audit export FILE`",
        );
    }
    if !is_file {
        // The snapshot may have gone to standard output.
        output::note(sentence);
        return Ok(0);
    }
    context.done(&kept, &sentence)
}

/// The members that a state names.
pub(super) fn members(names: &[String]) -> String {
    match names {
        [] => "as they were founded".to_owned(),
        names => names.join(", "),
    }
}

fn read(file: &Path) -> anyhow::Result<(Saved, u64)> {
    let shown = file.display().to_string();
    let bytes = read_kept(file).map_err(|error| Failure::unreadable(file, error))?;
    let begun = Instant::now();
    let saved = Saved::read(&shown, &bytes)
        .map_err(|error| Failure::usage(format!("{:#}", anyhow::Error::new(error))))?;
    if begun.elapsed() >= SHOW_EVERY {
        output::note(format!("checked `{shown}` in {:?}", begun.elapsed()));
    }
    Ok((saved, bytes.len() as u64))
}

#[derive(Serialize)]
struct Done {
    data_dir: PathBuf,
    cluster: String,
    epoch: u64,
    kv_revision: u64,
    nothing_granted_for_ms: u128,
}

impl RestoreArgs {
    /// A ZooKeeper client may have opened a session with any allowed timeout since the snapshot.
    fn ttl_longest(&self, saved: &Saved, config: &ServerConfig) -> Duration {
        let port = config.zookeeper.as_ref();
        let of_port = Duration::from_millis(port.map_or(0, |port| port.session_timeout_ms_max));
        match self.ttl_longest {
            Some(given) => given,
            None if of_port <= saved.ttl_longest() => saved.ttl_longest(),
            None => {
                output::note(format!(
                    "note: `zookeeper.session_timeout_ms_max` sets the wait; restore members that lack that value with --ttl-longest {}ms",
                    of_port.as_millis()
                ));
                of_port
            }
        }
    }

    /// What the restore would do.
    fn action(
        &self,
        saved: &SavedSummary,
        data_dir: &Path,
        epoch: ClusterEpoch,
    ) -> anyhow::Result<String> {
        let (file, directory) = (self.file.display(), data_dir.display());
        let refused = |why| {
            Err(Failure::new(Code::Conflict, why)
                .with_hint(RESTORE_HINT)
                .into())
        };
        if epoch <= saved.epoch {
            return refused(format!(
                "restore: the snapshot has epoch {} already",
                saved.epoch
            ));
        }
        if data_dir.join("identity").exists() {
            return refused(format!("restore: `{directory}` has the data of a server"));
        }
        if std::fs::read_dir(data_dir).is_ok_and(|mut entries| entries.next().is_some()) {
            output::note(format!(
                "warning: `{directory}` is not empty; a restore accepts only a volume's own files there, such as lost+found"
            ));
        }
        Ok(format!(
            "restore {} groups and {} keys from `{file}` into `{directory}`, as a new cluster of epoch {epoch} without the writes after revision {} of the key space",
            saved.groups, saved.keys, saved.kv_revision
        ))
    }

    async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let config = self.server.clone().resolve()?;
        let (mut saved, _) = read(&self.file)?;
        let is_identified = (context.identity()).is_some_and(|it| saved.identify(it));
        let summary = saved.summary();
        if let Some((found, expected)) = summary.identity.zip(context.identity())
            && found != expected
        {
            let message = format!(
                "restore: the snapshot is of another cluster: its identity is {found}, but {expected} is expected"
            );
            let hint = "nothing was done; check the file, and --cluster-identity";
            return Err(Failure::usage(message).with_hint(hint).into());
        }
        let search = epoch::Search {
            file: &self.file,
            saved: &summary,
            config: &config,
        };
        let (epoch, remark) = search.choose(context, self.epoch.map(ClusterEpoch)).await?;
        let action = async { self.action(&summary, &config.data_dir, epoch) };
        if !context.proceeds(self.careful.unasked(), action).await? {
            remark.into_iter().for_each(output::note);
            return Ok(0);
        }
        if context.format() == Format::Table {
            output::note(format!(
                "restoring into `{}` ...",
                config.data_dir.display()
            ));
        }
        let ttl_longest = self.ttl_longest(&saved, &config);
        let lease_longest = saved.lease_ttls().max();
        let revoked = saved.lease_ttls().filter(|it| *it <= ttl_longest).count();
        let audit_items = saved.audit_items();
        let restored = saved
            .restore(&config, Some(epoch), ttl_longest)
            .map_err(|error| {
                let failure = Failure::new(
                    Code::Conflict,
                    format!("restore: {:#}", anyhow::Error::new(error)),
                );
                failure.with_hint(RESTORE_HINT)
            })?;
        search.record(epoch);
        if let Some(remark) = remark {
            output::note(remark);
        }
        if is_identified {
            output::note(
                "note: the restored cluster has the given identity; give --cluster-identity to all members",
            );
        } else if summary.identity.is_none() {
            output::note(
                "note: the snapshot has no cluster identity, so clients and agents that know one will refuse the restored cluster; to keep it, restore with --cluster-identity (see docs/reference/server.md#identity)",
            );
        }
        if revoked > 0 {
            output::note(format!(
                "warning: leases of up to {ttl_longest:?} may hold locks that the snapshot lacks, so they cannot be renewed, and their keys are deleted after one TTL. The snapshot has {revoked} of them; their owners must take new leases"
            ));
        }
        if let Some(ttl) = lease_longest.filter(|it| *it > ttl_longest) {
            output::note(format!(
                "warning: the snapshot has a lease of {ttl:?}, which is longer than --ttl-longest and can be renewed. If such leases hold locks, restore again with --ttl-longest {}s",
                ttl.as_millis().div_ceil(1_000)
            ));
        }
        if audit_items > 0 {
            output::note(format!(
                "warning: the {audit_items} items of the audit log are not restored, so keep their export; the new log begins with the old one's checkpoint"
            ));
        }
        let done = Done {
            data_dir: config.data_dir.clone(),
            cluster: restored.cluster.to_string(),
            epoch: restored.epoch.0,
            kv_revision: restored.kv_revision,
            nothing_granted_for_ms: restored.waits.as_millis(),
        };
        let sentence = format!(
            "restored `{}`: cluster {}, epoch {}; the key space goes on at revision {}, and nobody leads for {:?} after the start",
            done.data_dir.display(),
            done.cluster,
            done.epoch,
            done.kv_revision,
            restored.waits
        );
        context.done(&done, &sentence)
    }
}
