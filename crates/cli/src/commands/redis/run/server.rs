//! The server inside `quorate redis run`. It founds the cluster, or replaces the member whose disk
//! this host has lost. It restarts by itself, so that its failure never takes the agent along.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use anyhow::Context as _;
use quorate_client::Client;
use quorate_client::api::{LearnerStanding, MemberChange, NewMember, ServerStatus};
use quorate_server::{Joined, Listeners, RunningServer, Server, ServerConfig, identity_in};
use quorate_types::LogIndex;
use tokio::time::{sleep, timeout};

use super::Warnings;
use crate::commands::server::join::initial_members;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::files::{self, PRIVATE};
use crate::host::{HostsFile, StateDir};

const RESTART_PAUSE: Duration = Duration::from_secs(1);
const ASK_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a leader may take to send a founder its first entry.
const FIRST_ENTRY_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct EmbeddedServer {
    /// As a founder.
    config: ServerConfig,
    directory: StateDir,
    /// This host as a member that is added.
    member: NewMember,
    /// A client of the other hosts' servers.
    others: Client,
    running: Option<RunningServer>,
}

impl EmbeddedServer {
    /// Refuses a first start that would take the place of a running host.
    pub(super) async fn prepare(
        context: &Context,
        file: &HostsFile,
        host: &str,
        config: ServerConfig,
    ) -> anyhow::Result<Self> {
        let directory = context.state_dir();
        let others = Vec::from_iter(file.others(host).map(|other| file.endpoint(other)));
        if !directory.member_mark().exists() {
            let own = context.client_of(&[file.endpoint(host)])?;
            if own.status_of_all(ASK_TIMEOUT).await[0].1.is_ok() {
                let message =
                    format!("host {host} is running already, with another state directory");
                return Err(Failure::new(Code::Conflict, message).into());
            }
            Listeners::bind(&config).map_err(|error| {
                let hint = "stop that process, or change `client_port` or `peer_port` on all hosts";
                Failure::usage(format!("{:#}", anyhow::Error::new(error))).with_hint(hint)
            })?;
        }
        Ok(Self {
            config,
            directory,
            member: NewMember {
                name: host.to_owned(),
                peer_address: file.peer_address(host),
                client_address: file.client_address(host),
                region: String::new(),
                priority: 0,
                witness: false,
                standing: LearnerStanding::Promoted,
            },
            others: context.client_of(&others)?,
            running: None,
        })
    }

    pub(super) async fn keep_running(&mut self) -> Infallible {
        let mut warnings = Warnings::default();
        loop {
            if let Err(error) = self.run_once().await {
                let hint = crate::hint::of(&error).map(|hint| format!(" ({hint})"));
                let hint = hint.unwrap_or_default();
                warnings.log(format!(
                    "this host's server does not run: {error:#}{hint}; trying again"
                ));
            }
            self.running = None;
            sleep(RESTART_PAUSE).await;
        }
    }

    /// Hands the leadership of the servers over.
    pub(super) async fn leave(self) {
        if let Some(mut server) = self.running {
            server.leave().await;
            // The process ends now, which frees it faster.
            std::mem::forget(server);
        }
    }

    /// Returns `Ok` if the cluster has gone on without this founder, which then has to join.
    async fn run_once(&mut self) -> anyhow::Result<()> {
        let mark = self.directory.member_mark();
        if matches!(identity_in(&self.config.data_dir), Ok(None)) {
            ignore_missing(std::fs::remove_file(&mark))?;
        }
        let is_member = mark.exists();
        let cluster = match is_member {
            true => None,
            false => running_cluster(&self.others).await,
        };
        let joined = match &cluster {
            Some(status) => Some(self.join(status).await?),
            None if is_member => self.joined_before()?,
            None => {
                // It has waited for other founders, as before a typing mistake was corrected.
                if self.joined_before()?.is_some() {
                    std::fs::remove_dir_all(&self.config.data_dir)?;
                }
                None
            }
        };
        let mut config = self.config.clone();
        if joined.is_some() {
            (config.initial_cluster, config.joined) = (Vec::new(), joined);
        }
        let server = &*self.running.insert(Server::start(&config)?);
        let admission = async {
            if !is_member {
                tokio::select! {
                    () = server.wait_applied(LogIndex(1)) => files::write(&mark, b"", PRIVATE)?,
                    () = left_out(&self.others), if cluster.is_none() => return Ok(()),
                }
            }
            std::future::pending().await
        };
        tokio::select! {
            reason = server.wait() => Err(reason.into()),
            result = admission => result,
        }
    }

    /// The identity of a data directory that is not a founder's.
    fn joined_before(&self) -> anyhow::Result<Option<Joined>> {
        let founder = (self.config.cluster_id(), self.config.own_id());
        let Some(stored) = identity_in(&self.config.data_dir)? else {
            return Ok(None);
        };
        Ok(
            ((stored.cluster, stored.member) != founder).then(|| Joined {
                cluster: stored.cluster,
                epoch: stored.epoch,
                id: stored.member,
                members: Vec::new(),
            }),
        )
    }

    /// Joins under a new id: a member that has forgotten its votes must never vote again.
    async fn join(&self, status: &ServerStatus) -> anyhow::Result<Joined> {
        let name = &self.member.name;
        tracing::info!(
            "the other hosts run a cluster, and this one has none of its data: joining it"
        );
        if let Some(old) = status.members.iter().find(|member| member.name == *name) {
            let removal = MemberChange::Remove { id: old.id };
            self.others.change_members(removal, false).await?;
        }
        // The cluster no longer counts on anything in there.
        ignore_missing(std::fs::remove_dir_all(&self.config.data_dir))?;
        let member = self.member.clone();
        let addition = MemberChange::Add { member, id: None };
        let members = self.others.change_members(addition, false).await?.members;
        let own = members.iter().find(|member| member.name == *name);
        Ok(Joined {
            cluster: status.cluster,
            epoch: status.cluster_epoch,
            id: own.context("the cluster has not added this host")?.id,
            members: initial_members(&members),
        })
    }
}

fn ignore_missing(removal: io::Result<()>) -> io::Result<()> {
    match removal {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

/// The status of the other hosts' cluster, if it has a leader. A new cluster has none before all
/// founders have started.
async fn running_cluster(others: &Client) -> Option<ServerStatus> {
    let status = timeout(ASK_TIMEOUT, others.current_status()).await;
    status.ok()?.ok()
}

/// Waits until the others have had a leader for so long that it must have refused this server.
async fn left_out(others: &Client) {
    while running_cluster(others).await.is_none() {
        sleep(RESTART_PAUSE).await;
    }
    sleep(FIRST_ENTRY_TIMEOUT).await;
}
