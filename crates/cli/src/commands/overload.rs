//! `quorate overload`: the cluster's mode, and rate limits.

use quorate_client::api::OverloadView;
use quorate_client::{Client, ClusterMode};

use super::access::user;
use crate::context::Context;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct OverloadArgs {
    #[command(subcommand)]
    verb: Option<Verb>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Mode {
    /// All work runs, also during an overload.
    Normal,
    /// Rebalancing, spreading and operations wait.
    Degraded,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Show the mode, its reasons, and the rate limits. This is the default.
    #[command(visible_alias = "list")]
    Show,
    /// Keep the cluster in one mode, whatever the load is.
    Pin {
        /// The mode.
        #[arg(value_enum)]
        mode: Mode,
    },
    /// Let the mode follow the load again.
    Unpin,
    /// Limit the requests that each server accepts from a user.
    Limit {
        /// Name of the user; `anonymous` for callers without a certificate or password.
        #[arg(value_name = "USER")]
        name: String,
        /// Requests a second.
        #[arg(value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
        rate: u32,
    },
    /// Remove a user's rate limit.
    Unlimit {
        /// Name of the user.
        #[arg(value_name = "USER")]
        name: String,
    },
}

impl OverloadArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = context.client()?;
        if let Some(verb) = &self.verb {
            change(&client, verb).await?;
        }
        let view = client.overload().await?;
        context.done_lines(&view, describe(&view))
    }
}

async fn change(client: &Client, verb: &Verb) -> anyhow::Result<()> {
    match verb {
        Verb::Show => return Ok(()),
        Verb::Pin { mode: Mode::Normal } => client.pin_mode(Some(ClusterMode::Normal)).await?,
        Verb::Pin {
            mode: Mode::Degraded,
        } => client.pin_mode(Some(ClusterMode::Degraded)).await?,
        Verb::Unpin => client.pin_mode(None).await?,
        Verb::Limit { name, rate } => client.limit_rate(&user(name)?, *rate).await?,
        Verb::Unlimit { name } => {
            let user = user(name)?;
            if !(client.overload().await?.rate_limits).contains_key(user.as_str()) {
                crate::output::note(format!("note: {:?} has no limit", user.as_str()));
            }
            client.limit_rate(&user, 0).await?
        }
    };
    Ok(())
}

fn describe(view: &OverloadView) -> Vec<String> {
    let mut lines = vec![format!("the mode is {}", view.mode)];
    lines.extend(view.reasons.iter().map(|it| format!("  {it}")));
    for (user, rate) in &view.rate_limits {
        lines.push(format!(
            "{user:?} is limited to {rate} requests a second at each server"
        ));
    }
    lines
}
