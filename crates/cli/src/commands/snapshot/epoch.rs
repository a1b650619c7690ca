//! Finds the epoch for a restore. It must be above every epoch in which the cluster has run, or
//! fencing tokens go back. The snapshot knows only its own.
//!
//! All members must choose the same epoch, each on its own machine. So an epoch that only the other
//! new members have taken, and recently, is shared: it may belong to this very restore.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use quorate_server::{SavedSummary, ServerConfig, past_owner};
use quorate_types::{ClusterEpoch, ClusterIdentity, OrNone};

use crate::commands::status::ASK_MAX;
use crate::context::Context;
use crate::exit::Failure;
use crate::output;

/// Lists the restores from the snapshots in its folder, as lines of `IDENTITY EPOCH UNIX-TIME
/// CLUSTER MEMBER`. It is hidden, so that scripts do not take it for the newest snapshot.
const RESTORES: &str = ".quorate-restores";

/// The longest pause between two members of one restore.
const PAUSE_S_MAX: u64 = 3600;

/// What shows that an epoch is too low.
struct Evidence {
    lowest_unused: ClusterEpoch,
    /// Another member has this epoch, from this restore or from one that this member has missed.
    is_shared: bool,
    /// Completes "because ...".
    reason: String,
}

/// One member's restore of one snapshot.
pub(super) struct Search<'a> {
    pub(super) file: &'a Path,
    pub(super) saved: &'a SavedSummary,
    pub(super) config: &'a ServerConfig,
}

impl Search<'_> {
    /// The epoch to use, and what to tell the operator once it is used. Only the operator
    /// can know the last epoch, so the first member of a restore must be given one.
    pub(super) async fn choose(
        &self,
        context: &Context,
        given: Option<ClusterEpoch>,
    ) -> Result<(ClusterEpoch, Option<String>), Failure> {
        let mut found = self.of_servers(context).await;
        let fellows = found.iter().filter(|it| it.is_shared);
        let running = fellows.map(|it| it.lowest_unused).max();
        found.extend(self.of_directories());
        found.extend(self.of_restores(running));
        let next = self.saved.epoch.next();
        let best = (found.into_iter().filter(|it| it.lowest_unused >= next))
            .max_by_key(|it| (it.lowest_unused, it.is_shared));
        let epoch = given.unwrap_or(best.as_ref().map_or(next, |it| it.lowest_unused));
        let remark = match best {
            Some(it) if epoch < it.lowest_unused => {
                let message = format!(
                    "restore: fencing tokens may go back in epoch {epoch}, because {}",
                    it.reason
                );
                let unused = match it.is_shared {
                    true => it.lowest_unused.next(),
                    false => it.lowest_unused,
                };
                let hint = format!("nothing was done; give all members --epoch {unused}");
                return Err(Failure::usage(message).with_hint(hint));
            }
            _ if given.is_some() => None,
            Some(it) if it.is_shared => Some(format!(
                "warning: chose epoch {epoch}, because {}; to begin another restore, give --epoch {} to all members",
                it.reason,
                epoch.next()
            )),
            // A restore elsewhere leaves no trace here.
            best => {
                let reason = best.map_or_else(
                    || format!("the snapshot has epoch {}", self.saved.epoch),
                    |it| it.reason,
                );
                let message = format!(
                    "restore: {reason}, but the cluster may have run in a later epoch elsewhere, and a repeated epoch repeats fencing tokens"
                );
                let hint = format!(
                    "nothing was done; give all members --epoch {epoch} if it has not, or else a number above its last epoch (see docs/guides/snapshots.md#the-epoch)"
                );
                return Err(Failure::usage(message).with_hint(hint));
            }
        };
        Ok((epoch, remark))
    }

    /// Asks the new members' addresses, and the endpoints that the operator has named.
    async fn of_servers(&self, context: &Context) -> Vec<Evidence> {
        let scheme = if context.has_certificates() {
            "https"
        } else {
            "http"
        };
        let members = self.config.initial_cluster.iter();
        let members = members.map(|it| (format!("{scheme}://{}", it.client_address), false));
        let named = context
            .named_endpoints()
            .iter()
            .map(|it| (it.clone(), true));
        let ask = async |(endpoint, is_named): (String, bool)| {
            let client = context.client_of(std::slice::from_ref(&endpoint)).ok()?;
            let status = client.status_of_all(ASK_MAX).await.pop()?.1.ok()?;
            let is_ours = match self.saved.identity.zip(client.identity()) {
                Some((saved, found)) => saved == found,
                None => is_named || status.cluster == self.config.cluster_id(),
            };
            is_ours.then_some((endpoint, status))
        };
        let answers = futures_util::future::join_all(named.chain(members).map(ask)).await;
        let evidence = answers.into_iter().flatten().map(|(endpoint, status)| {
            let epoch = status.cluster_epoch;
            // One with a log of its own and no leader is left over from an earlier restore.
            let may_be_fellow = status.cluster == self.config.cluster_id()
                && (status.leader.is_some() || status.last_index.0 == self.saved.index)
                && status.id != self.config.own_id()
                && epoch > self.saved.epoch;
            match may_be_fellow {
                true => Evidence {
                    lowest_unused: epoch,
                    is_shared: true,
                    reason: format!(
                        "member {} runs in epoch {epoch} and may be part of this restore",
                        status.id
                    ),
                },
                false => Evidence {
                    lowest_unused: epoch.next(),
                    is_shared: false,
                    reason: format!(
                        "{endpoint} runs in epoch {epoch} (stop it before you start this server)"
                    ),
                },
            }
        });
        evidence.collect()
    }

    /// Looks for this member's former data directories beside the new one.
    fn of_directories(&self) -> impl Iterator<Item = Evidence> {
        let entries = std::fs::read_dir(folder_of(&self.config.data_dir));
        let member = (self.config.cluster_id(), self.config.own_id());
        entries.into_iter().flatten().filter_map(move |entry| {
            let path = entry.ok()?.path();
            let owner = past_owner(&path).filter(|it| (it.cluster, it.member) == member)?;
            Some(Evidence {
                lowest_unused: owner.epoch.next(),
                is_shared: false,
                reason: format!("`{}` has run in epoch {}", path.display(), owner.epoch),
            })
        })
    }

    /// `running` is the epoch of another new member that has already started.
    fn of_restores(&self, running: Option<ClusterEpoch>) -> Vec<Evidence> {
        let path = folder_of(self.file).join(RESTORES);
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        let own = self.config.cluster_id().to_string();
        let evidence = text.lines().filter_map(|line| {
            let words: Vec<_> = line.splitn(5, ' ').collect();
            let [identity, epoch, time, cluster, name] = words[..] else {
                return None;
            };
            // Skip a line only if it is surely another cluster's: a higher epoch is harmless.
            let identity = identity.parse::<ClusterIdentity>().ok();
            if (identity.zip(self.saved.identity)).is_some_and(|(its, ours)| its != ours) {
                return None;
            }
            let epoch = ClusterEpoch(epoch.parse::<u32>().ok()?.into());
            let listed = format!("`{}` lists a restore in epoch {epoch}", path.display());
            let is_old = now_s().abs_diff(time.parse().ok()?) > PAUSE_S_MAX;
            let is_fellow = cluster == own && name != self.config.name;
            Some(match is_fellow && (!is_old || running == Some(epoch)) {
                true => Evidence {
                    lowest_unused: epoch,
                    is_shared: true,
                    reason: format!("{listed} of member {name}, which may be part of this restore"),
                },
                false => Evidence {
                    lowest_unused: epoch.next(),
                    is_shared: false,
                    reason: listed,
                },
            })
        });
        evidence.collect()
    }

    /// Notes a finished restore for the next one.
    pub(super) fn record(&self, epoch: ClusterEpoch) {
        // A pipe has no folder of snapshots.
        if !self.file.is_file() {
            return;
        }
        let path = folder_of(self.file).join(RESTORES);
        let (cluster, name) = (self.config.cluster_id(), &self.config.name);
        let line = format!(
            "{} {epoch} {} {cluster} {name}\n",
            OrNone(&self.saved.identity),
            now_s()
        );
        let file = std::fs::File::options()
            .append(true)
            .create(true)
            .open(&path);
        let written =
            file.and_then(|mut it| it.write_all(line.as_bytes()).and_then(|()| it.sync_all()));
        if let Err(error) = written {
            output::note(format!(
                "note: cannot record this restore in `{}`: {error}; give the next one --epoch {}",
                path.display(),
                epoch.next()
            ));
        }
    }
}

fn folder_of(path: &Path) -> PathBuf {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    parent.unwrap_or(Path::new(".")).to_owned()
}

fn now_s() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
