//! Asks a set's agents on their Sentinel ports.

use std::path::PathBuf;
use std::time::Duration;

use quorate_agent::database::{ask, open_port};
use quorate_agent::resp::{Login, TlsFiles};
use quorate_client::api::GroupDetail;
use quorate_client::{NodeName, ReplicaStatus};
use quorate_failover::{Question, Status};

use super::Set;
use crate::context::Context;

const ASK_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, clap::Args)]
pub(super) struct PortArgs {
    /// The user of the agents' Sentinel ports.
    #[arg(long, value_name = "NAME")]
    sentinel_user: Option<String>,
    /// Password of that user. Prefer QUORATE_SENTINEL_PASSWORD: others can see command lines.
    #[arg(long, value_name = "TEXT")]
    sentinel_password: Option<String>,
    /// CA certificate that verifies the Sentinel ports, if they use TLS.
    #[arg(long, value_name = "FILE")]
    sentinel_ca: Option<PathBuf>,
    /// Client certificate for the Sentinel ports.
    #[arg(long, value_name = "FILE", requires_all = ["sentinel_ca", "sentinel_key"])]
    sentinel_cert: Option<PathBuf>,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", requires = "sentinel_cert")]
    sentinel_key: Option<PathBuf>,
    /// Accept a Sentinel port's certificate even if it does not name its host.
    #[arg(long, requires = "sentinel_ca")]
    sentinel_skip_name_check: bool,
}

impl PortArgs {
    fn login(&self, context: &Context) -> Login {
        let default = context.port_login().clone();
        let (cert, key) = (self.sentinel_cert.clone(), self.sentinel_key.clone());
        let tls = self.sentinel_ca.clone().map(|ca| TlsFiles {
            ca,
            cert,
            key,
            skip_name_check: self.sentinel_skip_name_check,
            ..TlsFiles::default()
        });
        Login {
            user: self.sentinel_user.clone().or(default.user),
            password: self.sentinel_password.clone().or(default.password),
            tls: tls.or(default.tls),
        }
    }

    pub(super) async fn ask(
        &self,
        context: &Context,
        set: &Set,
        group: &GroupDetail,
        (node, status): &(NodeName, ReplicaStatus),
    ) -> Result<Status, String> {
        let contender = group.contenders.iter().find(|it| it.node == *node);
        let Some(url) = contender.and_then(|it| it.spec.configuration.endpoints.get(1)) else {
            return Err(match status {
                ReplicaStatus::Away => {
                    "its database or its agent is down, loading, or cut off from the servers; see `quorate op agents --all`"
                }
                _ => "it does not take part; see `quorate op agents --all`",
            }
            .into());
        };
        let asked = async {
            ask(
                &mut open_port(url, &self.login(context)).await?,
                &set.name,
                Question::default(),
            )
            .await
        };
        let answer = tokio::time::timeout(ASK_TIMEOUT, asked).await;
        let answer = answer.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()));
        answer.map_err(|error| format!("ask {url}: {error}"))
    }
}
