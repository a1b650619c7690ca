//! `quorate redis run`: a server and an agent in one process, which create their sets themselves.

mod create;
mod first_primary;
mod server;

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::Either;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

use self::server::EmbeddedServer;
use crate::commands::agent;
use crate::context::Context;
use crate::exit::Failure;
use crate::host::{DEFAULT_FILE, HostsFile, StateDir, is_local};
use crate::signals::StopSignals;

/// The agent's own lines tell what happens to the sets.
const LOG_FILTER: &str = "warn,quorate_client::unreachable=off";
/// The TTL of the session for steps of operations, as `quorate agent` has it.
const STEPS_TTL: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, clap::Args)]
pub(super) struct RunArgs {
    /// The file of `quorate redis init`. SIGHUP reloads the login at Redis.
    #[arg(long, value_name = "FILE", default_value = DEFAULT_FILE)]
    config: PathBuf,
    /// Which of the file's hosts this is; by default the one with an address of this machine.
    #[arg(long)]
    host: Option<String>,
    /// Highest feature level to which this host lets the cluster rise; the current level keeps a
    /// downgrade possible.
    #[arg(long, value_name = "LEVEL")]
    feature_level_max: Option<u32>,
    #[command(flatten)]
    log: agent::LogArgs,
}

/// Logs a reason for waiting, unless it is the same as the last.
#[derive(Default)]
struct Warnings(String);

impl Warnings {
    fn log(&mut self, line: String) {
        if self.0 != line {
            tracing::warn!("{line}");
            self.0 = line;
        }
    }
}

impl RunArgs {
    /// Later starts take the stored name, so that they need no name server.
    fn own_host(&self, file: &HostsFile, directory: &StateDir) -> Result<String, Failure> {
        let (path, hosts) = (self.config.display(), file.hosts.join(", "));
        let stored = directory.profile()?.map(|profile| profile.host);
        let stored = stored.filter(|_| directory.member_mark().exists());
        let host = match (self.host.clone(), stored) {
            (Some(named), Some(stored)) if named != stored => {
                let message = format!("the state directory is of host {stored}, not of {named}");
                return Err(Failure::usage(message).with_hint("give each host its own --state-dir"));
            }
            (Some(host), _) | (None, Some(host)) => host,
            (None, None) => {
                match &Vec::from_iter(file.hosts.iter().filter(|at| is_local(at)))[..] {
                    [host] => (*host).clone(),
                    local => {
                        let message =
                            format!("this machine has {} of the hosts {hosts}", local.len());
                        let hint = "name this one by --host or QUORATE_HOST";
                        return Err(Failure::usage(message).with_hint(hint));
                    }
                }
            }
        };
        match file.hosts.contains(&host) {
            true => Ok(host),
            false => Err(Failure::usage(format!(
                "`{path}` has the hosts {hosts}, but not {host}"
            ))),
        }
    }

    fn warn_unless_private(&self) {
        let mode = std::fs::metadata(&self.config).map(|file| file.permissions().mode());
        if mode.is_ok_and(|mode| mode & 0o007 != 0) {
            let path = self.config.display();
            tracing::warn!("all users can read the key in `{path}`; run `chmod 600` on it");
        }
    }

    /// The agent needs a thread of its own (see [`quorate_agent::serve`]). It ends at SIGTERM.
    fn start_agent(
        &self,
        context: &Context,
        host: &str,
    ) -> anyhow::Result<oneshot::Receiver<anyhow::Result<u8>>> {
        let (path, host, context) = (self.config.clone(), host.to_owned(), context.clone());
        let file = path.clone();
        let directory = context.state_dir();
        let read = move || {
            let config = HostsFile::read(&file)?.agent_config(&host, &directory);
            config.map_err(|why| Failure::usage(format!("`{}`: {why:#}", file.display())))
        };
        let config = read()?;
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().build()?;
        let (end, ended) = oneshot::channel();
        let serve = move || {
            let served = agent::serve(&context, config, STEPS_TTL, &path, read);
            drop(end.send(runtime.block_on(served)));
            runtime.shutdown_background();
        };
        let thread = std::thread::Builder::new().name("agent".into());
        thread.spawn(serve).context("start the agent")?;
        Ok(ended)
    }

    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let (file, directory) = (HostsFile::read(&self.config)?, context.state_dir());
        let host = self.own_host(&file, &directory)?;
        let _lock = directory.lock()?;
        let profile = directory.install(&file, &host)?;
        let context = context.on_host(&profile)?;
        let _log = self.log.start(LOG_FILTER)?;
        self.warn_unless_private();
        let slips = file.slips.iter().map(ToString::to_string);
        for slip in slips.chain(file.check_reach().err()) {
            tracing::warn!("`{}`: {slip}", self.config.display());
        }
        crate::commands::server::tune_process();
        let config = file.server_config(&profile, &directory, self.feature_level_max)?;
        let mut server = EmbeddedServer::prepare(&context, &file, &host, config).await?;
        let agent = match file.without_redis.contains(&host) {
            true => {
                let mut stops = StopSignals::listen()?;
                let hangups = signal(SignalKind::hangup()).context("listen for SIGHUP")?;
                Either::Left(async move {
                    // There is nothing to reload.
                    let _ignored = hangups;
                    Ok(Ok(stops.next().await))
                })
            }
            false => Either::Right(self.start_agent(&context, &host)?),
        };
        tracing::info!("running as host {host}");
        let stopped = tokio::select! {
            stopped = agent => stopped.context("the agent has panicked"),
            never = server.keep_running() => match never {},
            never = create::create_sets(&context, &file, &self.config) => match never {},
        };
        // Only now: a primary's handover needs a quorum, which may include this server.
        server.leave().await;
        stopped?.map(|_| 0)
    }
}
