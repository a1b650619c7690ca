//! What commands share: the connection, the output format, and confirmations.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use quorate_agent::resp::Login;
use quorate_client::{Client, ClientIdentity, ClientOptions, ClientTls, TlsFiles};
use quorate_types::{ClusterIdentity, GroupName, NodeName};
use serde::Serialize;

use crate::certificate;
use crate::exit::{Code, Failure};
use crate::flags::{Careful, DEFAULT_ENDPOINT, Global};
use crate::host::{Profile, StateDir};
use crate::input::{self, List};
pub(crate) use crate::output::word;
use crate::output::{self, Format};

#[derive(Clone, Debug, Default)]
pub(crate) struct Certificates {
    pub(crate) cacert: Option<PathBuf>,
    pub(crate) cert: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
}

impl Certificates {
    /// Adds the files' names to an error of creating a client, which sees only their content.
    fn name_in(&self, error: anyhow::Error) -> anyhow::Error {
        let files = [&self.cacert, &self.cert, &self.key].into_iter().flatten();
        let names: Vec<String> = files.map(|it| format!("`{}`", it.display())).collect();
        if names.is_empty() {
            return error;
        }
        error.context(format!("use {}", names.join(", ")))
    }
}

/// The global options, and what commands do with them.
#[derive(Clone, Debug)]
pub(crate) struct Context {
    global: Global,
    endpoints: Vec<String>,
    /// For the agents' Sentinel ports, where no flag says otherwise.
    port_login: Login,
    /// Why this host's profile, which would name the servers, cannot be used.
    profile_error: Option<String>,
    /// Whether the servers are those of `quorate redis run`.
    pub(crate) is_on_host: bool,
}

impl Context {
    pub(crate) fn new(global: Global) -> Self {
        Self {
            endpoints: List::all(&global.endpoints),
            global,
            port_login: Login::default(),
            profile_error: None,
            is_on_host: false,
        }
    }

    /// On a host of `quorate redis run`, uses its servers, unless the command line names others.
    pub(crate) fn with_host_defaults(mut self) -> Self {
        if !self.named_endpoints().is_empty() || self.has_certificates() {
            return self;
        }
        let profile = self.state_dir().profile().map_err(anyhow::Error::from);
        match profile.and_then(|found| found.map(|own| self.on_host(&own)).transpose()) {
            Ok(on_host) => return on_host.unwrap_or(self),
            Err(error) => self.profile_error = Some(format!("{error:#}")),
        }
        self
    }

    /// The same options, with the servers and certificates of this host.
    pub(crate) fn on_host(&self, profile: &Profile) -> anyhow::Result<Self> {
        let directory = self.state_dir();
        Ok(Self {
            global: Global {
                cacert: Some(directory.ca()),
                cert: Some(directory.identity()),
                key: Some(directory.identity()),
                ..self.global.clone()
            },
            endpoints: profile.endpoints.clone(),
            port_login: profile.sentinel.clone().try_into()?,
            profile_error: None,
            is_on_host: true,
        })
    }

    pub(crate) fn for_lab(&self) -> quorate_lab::Context {
        quorate_lab::Context {
            endpoints: self.endpoints.clone(),
            user: (self.global.as_user.clone()).zip(self.global.as_password.clone()),
            format: self.format(),
        }
    }

    pub(crate) fn state_dir(&self) -> StateDir {
        StateDir::new(&self.global.state_dir)
    }

    pub(crate) fn port_login(&self) -> &Login {
        &self.port_login
    }

    pub(crate) fn format(&self) -> Format {
        self.global.output
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.global.timeout
    }

    pub(crate) fn endpoints(&self) -> &[String] {
        &self.endpoints
    }

    /// The endpoints, unless they are the default.
    pub(crate) fn named_endpoints(&self) -> &[String] {
        if self.endpoints == [DEFAULT_ENDPOINT] {
            return &[];
        }
        &self.endpoints
    }

    /// The cluster that the command line demands.
    pub(crate) fn identity(&self) -> Option<ClusterIdentity> {
        self.global.cluster_identity
    }

    /// The client for that cluster alone, if there is one.
    pub(crate) fn of_cluster(&self, client: Client) -> Client {
        match self.identity() {
            Some(identity) => client.with_identity(identity),
            None => client,
        }
    }

    /// Whether the command line names a CA certificate, or one of the client.
    pub(crate) fn has_certificates(&self) -> bool {
        self.global.cacert.is_some() || self.global.cert.is_some()
    }

    pub(crate) fn client(&self) -> anyhow::Result<Client> {
        // While servers move to TLS, only some endpoints have it.
        let is_plain = |endpoint: &String| endpoint.starts_with("http://");
        if self.has_certificates() && self.endpoints.iter().all(is_plain) {
            let message = "a certificate is given, but no endpoint uses TLS";
            let hint = "write https:// in --endpoints, or leave out --cacert and --cert";
            return Err(Failure::usage(message).with_hint(hint).into());
        }
        self.client_of(&self.endpoints)
    }

    /// The name and the password of the user as whom to call.
    pub(crate) fn user(&self) -> Option<(&str, &str)> {
        let (name, password) = (&self.global.as_user, &self.global.as_password);
        name.as_deref().zip(password.as_deref())
    }

    /// A client of these endpoints, with the global cluster, certificates, user and timeout.
    pub(crate) fn client_of(&self, endpoints: &[String]) -> anyhow::Result<Client> {
        if let Some(why) = &self.profile_error {
            let hint =
                "run it as the user of `quorate redis run`, usually root, or give --endpoints";
            return Err(Failure::usage(why).with_hint(hint).into());
        }
        let client = self.client_with(endpoints, Certificates::default())?;
        Ok(self.as_user(self.of_cluster(client)))
    }

    /// The client on behalf of the global user, if there is one.
    pub(crate) fn as_user(&self, client: Client) -> Client {
        match self.user() {
            Some((user, password)) => client.with_user(user, password),
            None => client,
        }
    }

    /// A client without a user, as for another cluster. Missing certificates are taken from the
    /// global options.
    pub(crate) fn client_with(
        &self,
        endpoints: &[String],
        certificates: Certificates,
    ) -> anyhow::Result<Client> {
        let certificates = Certificates {
            cacert: certificates.cacert.or(self.global.cacert.clone()),
            cert: certificates.cert.or(self.global.cert.clone()),
            key: certificates.key.or(self.global.key.clone()),
        };
        let client = Client::lazy(endpoints, self.options(&certificates)?)
            .map_err(|error| certificates.name_in(error.into()))?;
        let identity = certificates.cert.zip(certificates.key);
        let ca = certificates.cacert.unwrap_or_default();
        Ok(client.with_tls_files(TlsFiles { ca, identity }))
    }

    /// A client that shows no certificate, to find out what a server gives to strangers.
    pub(crate) fn anonymous_client(
        &self,
        endpoints: &[String],
        cacert: Option<PathBuf>,
    ) -> anyhow::Result<Client> {
        let certificates = Certificates {
            cacert: cacert.or(self.global.cacert.clone()),
            cert: None,
            key: None,
        };
        Ok(Client::lazy(endpoints, self.options(&certificates)?)?)
    }

    fn options(&self, certificates: &Certificates) -> anyhow::Result<ClientOptions> {
        let read = |path: &Option<PathBuf>| path.as_deref().map(input::read).transpose();
        let ca = read(&certificates.cacert)?;
        let (cert, key) = (read(&certificates.cert)?, read(&certificates.key)?);
        if let Some((path, pem)) = certificates.cert.as_ref().zip(cert.as_ref()) {
            certificate::warn_on_expiry(path, pem);
        }
        let identity = cert
            .zip(key)
            .map(|(cert_pem, key_pem)| ClientIdentity { cert_pem, key_pem });
        if let Some((path, pem)) = certificates.cacert.as_ref().zip(ca.as_ref())
            && !String::from_utf8_lossy(pem).contains("BEGIN CERTIFICATE")
        {
            let hint = "--cacert is the certificate of the CA that signed the servers', as PEM";
            let failure = Failure::unreadable(path, "it has no certificate");
            return Err(failure.with_hint(hint).into());
        }
        Ok(ClientOptions {
            timeout: self.global.timeout,
            tls: (ca.is_some() || identity.is_some()).then(|| ClientTls {
                ca_pem: ca.unwrap_or_default(),
                identity,
                server_name: None,
            }),
            ..ClientOptions::default()
        })
    }

    /// Call this before a destructive change, and return exit code 0 without the change if it is
    /// false. It prints a dry run, or asks at a terminal.
    ///
    /// `action` looks at what would be changed, fails if the change would, and completes "would
    /// ...". It is not awaited in a script, which therefore needs no permission to look.
    pub(crate) async fn proceeds(
        &self,
        careful: Careful,
        action: impl Future<Output = anyhow::Result<String>>,
    ) -> anyhow::Result<bool> {
        if careful.dry_run {
            self.say(&format!("would {}", action.await?))?;
        } else if careful.asks() {
            let question = format!("This will {}. Go on?", action.await?);
            self.confirm(careful, &question).await?;
        }
        Ok(!careful.dry_run)
    }

    /// The question of [`proceeds`](Self::proceeds), for a command that prints its own dry run.
    pub(crate) async fn confirm(&self, careful: Careful, question: &str) -> anyhow::Result<()> {
        if !careful.asks() {
            return Ok(());
        }
        let question = quorate_text::printable(question);
        write!(std::io::stderr(), "{question} [y/N] ")?;
        let answer = tokio::task::spawn_blocking(|| {
            let mut answer = String::new();
            std::io::stdin().read_line(&mut answer).map(|_| answer)
        });
        let answer = answer.await.context("read the answer")??;
        if matches!(answer.trim(), "y" | "Y" | "yes") {
            return Ok(());
        }
        Err(
            Failure::new(Code::Failed, "not confirmed; nothing was done")
                .with_hint("answer `y`, or give --yes")
                .into(),
        )
    }

    /// Prints a result: as JSON, or as a sentence.
    pub(crate) fn done<T: Serialize>(&self, answer: &T, sentence: &str) -> anyhow::Result<u8> {
        self.done_lines(answer, [sentence])
    }

    /// Like [`done`](Self::done), with several lines.
    pub(crate) fn done_lines<T: Serialize>(
        &self,
        answer: &T,
        lines: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> anyhow::Result<u8> {
        self.print(answer, |_| output::lines(lines))
    }

    /// Prints a result: as JSON, or by `for_people`.
    pub(crate) fn print<T: Serialize + ?Sized>(
        &self,
        answer: &T,
        for_people: impl FnOnce(&T) -> anyhow::Result<()>,
    ) -> anyhow::Result<u8> {
        match self.format() {
            Format::Json => output::json(&answer)?,
            Format::Table => for_people(answer)?,
        }
        Ok(0)
    }

    /// Prints one of several results on a line of its own: as JSON, or as a sentence.
    pub(crate) fn event<T: Serialize>(&self, event: &T, sentence: &str) -> anyhow::Result<()> {
        match self.format() {
            Format::Json => output::json_line(event),
            Format::Table => output::line(sentence),
        }
    }

    /// Prints what a dry run would do.
    pub(crate) fn say(&self, sentence: &str) -> anyhow::Result<u8> {
        self.done(&serde_json::json!({ "dry_run": sentence }), sentence)
    }
}

pub(crate) fn group_name(name: &str) -> anyhow::Result<GroupName> {
    GroupName::new(name)
        .map_err(|error| Failure::usage(format!("group `{}`: {error}", shorten(name))).into())
}

pub(crate) fn node_name(name: &str) -> anyhow::Result<NodeName> {
    NodeName::new(name)
        .map_err(|error| Failure::usage(format!("node `{}`: {error}", shorten(name))).into())
}

fn shorten(name: &str) -> String {
    let name = name.escape_debug().to_string();
    if name.chars().count() <= 80 {
        name
    } else {
        name.chars().take(79).chain(['…']).collect()
    }
}
