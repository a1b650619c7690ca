//! Flags that many commands share, and durations as flags take them.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) use quorate_times::parse_duration as duration;
use quorate_types::ClusterIdentity;

use crate::exit::Failure;
use crate::input::{List, words};
use crate::output::Format;

pub(crate) const DEFAULT_ENDPOINT: &str = "http://127.0.0.1:2379";

/// Flags of every command that talks to servers.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Global {
    /// Servers to connect to; any of them handles every request.
    #[arg(long, global = true, value_parser = words, default_value = DEFAULT_ENDPOINT, value_name = "URL,...")]
    pub(crate) endpoints: Vec<List<String>>,
    /// Refuse any cluster but the one with this identity, which `quorate status` shows.
    #[arg(long, global = true, value_name = "HEX")]
    pub(crate) cluster_identity: Option<ClusterIdentity>,
    /// Output format.
    #[arg(short, long, global = true, value_enum, default_value_t)]
    pub(crate) output: Format,
    /// CA certificate that verifies the servers, PEM; by default the system's roots.
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) cacert: Option<PathBuf>,
    /// Client certificate, PEM.
    #[arg(long, global = true, value_name = "FILE", requires = "key")]
    pub(crate) cert: Option<PathBuf>,
    /// Private key of the client certificate, PEM.
    #[arg(long, global = true, value_name = "FILE", requires = "cert")]
    pub(crate) key: Option<PathBuf>,
    /// A user with a password, if the servers ask for one.
    #[arg(
        long = "user",
        global = true,
        value_name = "NAME",
        requires = "as_password"
    )]
    pub(crate) as_user: Option<String>,
    /// Password of that user. Prefer QUORATE_PASSWORD: others can see command lines.
    #[arg(long = "password", global = true, value_name = "PASSWORD")]
    pub(crate) as_password: Option<String>,
    /// The directory of `quorate redis run`. If it exists, it replaces the default of --endpoints,
    /// and supplies the certificates.
    #[arg(
        long,
        global = true,
        default_value = "/var/lib/quorate-redis",
        value_name = "DIR"
    )]
    pub(crate) state_dir: PathBuf,
    /// Time limit of the command, such as `500ms` or `10s`.
    #[arg(long, global = true, default_value = "10s", value_parser = duration, value_name = "TIME")]
    pub(crate) timeout: Duration,
}

/// The flags of every destructive command. See
/// [`Context::proceeds`](crate::context::Context::proceeds).
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct Careful {
    /// Show what would happen, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation. Commands ask only at a terminal.
    #[arg(short, long)]
    pub(crate) yes: bool,
}

impl Careful {
    /// Whether the user is asked for confirmation.
    pub(crate) fn asks(self) -> bool {
        !self.yes && std::io::stdin().is_terminal()
    }

    /// For a change that cannot be undone and reaches far: a script must give `--yes`, since an
    /// empty variable or a wrong name would otherwise be enough.
    pub(crate) fn require_consent(self, what: &str) -> Result<(), Failure> {
        if self.yes || self.dry_run || self.asks() {
            return Ok(());
        }
        let message = format!("{what} cannot be undone, so it needs --yes without a terminal");
        Err(Failure::usage(message).with_hint("--dry-run shows what it would delete"))
    }

    /// For a command that was released without a question. A script that is started from a
    /// terminal would wait for the answer.
    pub(crate) fn unasked(self) -> Self {
        Self { yes: true, ..self }
    }
}

/// Writes a time in seconds and larger units.
pub(crate) fn shown(time: Duration) -> String {
    let mut left = time.as_secs();
    let mut parts = Vec::new();
    for (unit, size) in [("d", 24 * 3_600), ("h", 3_600), ("m", 60), ("s", 1)] {
        if left >= size {
            parts.push(format!("{}{unit}", left / size));
            left %= size;
        }
    }
    if parts.is_empty() {
        return "0s".to_owned();
    }
    parts.join(" ")
}
