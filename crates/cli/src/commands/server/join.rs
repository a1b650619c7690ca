//! `quorate server --join`: asks a running cluster for this server's identity in it. Joining never
//! founds a cluster.

use std::time::Duration;

use quorate_client::api::{MemberChange, MemberUpdate, ServerMember, ServerStatus};
use quorate_client::{Client, ClientIdentity, ClientOptions, ClientTls, ErrorKind};
use quorate_server::config::InitialMember;
use quorate_server::{Joined, ServerConfig};

use crate::commands::status::ASK_MAX;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::input;

/// After this long, a server that was a member before starts without an answer.
const ASK_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a server that has `initial_cluster` too still is the founder listed there. It is not
/// once it was removed and added again. So one configuration serves for all of a pod's life.
pub(super) async fn is_founder(config: &ServerConfig, context: &Context) -> anyhow::Result<bool> {
    if config.initial_cluster.is_empty() {
        return Ok(false);
    }
    let founder = config.own();
    if let Some(before) = quorate_server::identity_in(&config.data_dir)? {
        return Ok(before.member == founder.id);
    }
    let client = client(config, context)?;
    match tokio::time::timeout(ASK_TIMEOUT, client.status()).await {
        Ok(Ok(status)) => {
            let members = newest(&client, status).await.members;
            Ok(members.iter().any(|it| it.id == founder.id))
        }
        // Do not assume that this is a founder: that identity would be stored for good.
        Ok(Err(error)) if *error.kind() == ErrorKind::Denied => {
            let message = format!("ask the members in --join: {error}");
            Err(Failure::usage(message)
                .with_hint("set QUORATE_USER and QUORATE_PASSWORD to a user who may see the status")
                .into())
        }
        // Members that run refuse a founder's second disk.
        _ => Ok(true),
    }
}

/// Asks the cluster. The identity in the data directory takes precedence; the answer then only
/// supplies the others' current addresses.
pub(super) async fn join(config: &ServerConfig, context: &Context) -> anyhow::Result<Joined> {
    let before = quorate_server::identity_in(&config.data_dir)?;
    let client = client(config, context)?;
    let asked = tokio::time::timeout(ASK_TIMEOUT, client.status()).await;
    let status = match (asked, &before) {
        (Ok(Ok(status)), Some(_)) => status,
        (Ok(Ok(status)), None) => newest(&client, status).await,
        (failed, Some(before)) => {
            let why = match failed {
                Ok(Err(error)) => format!("{:#}", anyhow::Error::new(error)),
                _ => format!("no answer in {ASK_TIMEOUT:?}"),
            };
            tracing::warn!(
                why,
                "cannot ask the cluster for its members' addresses: using those in the log"
            );
            return Ok(Joined {
                cluster: before.cluster,
                epoch: before.epoch,
                id: before.member,
                members: Vec::new(),
            });
        }
        (Ok(Err(error)), None) => {
            return Err(anyhow::Error::new(error).context("ask the members in --join"));
        }
        (Err(_), None) => {
            let message = format!(
                "ask the members in --join: no answer in {ASK_TIMEOUT:?} from {}",
                config.join.join(", ")
            );
            return Err(Failure::new(Code::Unavailable, message)
                .with_hint("--join needs client endpoints of running members")
                .into());
        }
    };
    let members = initial_members(&status.members);
    if let Some(before) = before {
        return Ok(Joined {
            cluster: before.cluster,
            epoch: before.epoch,
            id: before.member,
            members,
        });
    }
    let own = own(config, &status)?;
    if own.name.is_empty() {
        // It was added without a name, for example by an etcd client: set it now. Joining goes on
        // if that fails.
        let host = own
            .peer_address
            .rsplit_once(':')
            .map_or("", |(host, _)| host);
        let update = MemberUpdate {
            name: Some(config.name.clone()),
            client_address: Some(format!("{host}:{}", config.client_listen.port())),
            ..MemberUpdate::default()
        };
        let change = MemberChange::Update { id: own.id, update };
        if let Err(error) = client.change_members(change, false).await {
            tracing::warn!(%error, "cannot tell the cluster this member's name");
        }
    }
    tracing::info!(cluster = %status.cluster, member = own.id.0, "joining the cluster");
    Ok(Joined {
        cluster: status.cluster,
        epoch: status.cluster_epoch,
        id: own.id,
        members,
    })
}

pub(crate) fn initial_members(members: &[ServerMember]) -> Vec<InitialMember> {
    Vec::from_iter(members.iter().map(|member| InitialMember {
        id: member.id,
        name: member.name.clone(),
        peer_address: member.peer_address.clone(),
        client_address: member.client_address.clone(),
    }))
}

/// The status with the newest membership. A server that lags may list this server's name with a
/// former id, which would be stored for good.
async fn newest(client: &Client, first: ServerStatus) -> ServerStatus {
    let answers = client.status_of_all(ASK_MAX).await.into_iter();
    let version = |it: &ServerStatus| (it.cluster_epoch, it.config_epoch);
    (answers.filter_map(|(_, answer)| answer.ok()))
        .filter(|it| it.cluster == first.cluster && version(it) > version(&first))
        .max_by_key(version)
        .unwrap_or(first)
}

/// This server's entry: by its id, by its name, or the only one without a name.
fn own<'a>(config: &ServerConfig, status: &'a ServerStatus) -> anyhow::Result<&'a ServerMember> {
    let members = || status.members.iter();
    let found = match config.id {
        Some(id) => members().find(|member| member.id == id),
        None => members()
            .find(|member| member.name == config.name)
            .or_else(|| {
                let mut nameless = members().filter(|member| member.name.is_empty());
                nameless.next().filter(|_| nameless.next().is_none())
            }),
    };
    found.ok_or_else(|| {
        let message = format!(
            "`{}` is not a member of the cluster that it is to join",
            config.name
        );
        let hint = format!(
            "add it first: quorate member add {} HOST:{} HOST:{}",
            config.name,
            config.peer_listen.port(),
            config.client_listen.port()
        );
        Failure::new(Code::NotFound, message).with_hint(hint).into()
    })
}

fn client(config: &ServerConfig, context: &Context) -> anyhow::Result<Client> {
    if context.has_certificates() {
        return context.client_of(&config.join);
    }
    let mut options = ClientOptions {
        timeout: ASK_TIMEOUT,
        ..ClientOptions::default()
    };
    if let Some(files) = &config.client_tls {
        // The other servers' certificates are signed like this one's, which may be by another CA
        // than that of the clients.
        let authorities = [config.peer_tls.as_ref(), Some(files)];
        let mut ca_pem = Vec::new();
        for ca in authorities
            .into_iter()
            .flatten()
            .filter_map(|of| of.ca.as_ref())
        {
            ca_pem.extend(input::read(ca)?);
            ca_pem.push(b'\n');
        }
        if ca_pem.is_empty() {
            let message = "there is no CA certificate to verify the members in --join";
            return Err(Failure::usage(message)
                .with_hint("give --cacert, or `ca` in [peer_tls]")
                .into());
        }
        let identity = ClientIdentity {
            cert_pem: input::read(&files.cert)?,
            key_pem: input::read(&files.key)?,
        };
        options.tls = Some(ClientTls {
            ca_pem,
            identity: files.ca.is_some().then_some(identity),
            server_name: None,
        });
    }
    Ok(context.as_user(context.of_cluster(Client::lazy(&config.join, options)?)))
}
