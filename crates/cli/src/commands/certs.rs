//! `quorate certs`: a CA, and certificates for servers and clients.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_types::Principal;
use rustls::pki_types::ServerName;
use serde::Serialize;

use crate::authority::{self, Authority, Kind, Pair, Subject, Validity};
use crate::context::{Context, word};
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::output::{self, Table};
use crate::{clock, files, input};

/// The files of the CA are `ca.pem` and `ca.key`.
const CA: &str = "ca";
const CA_DAYS: u32 = 3_650;
const DAY: Duration = Duration::from_hours(24);
/// X.509 allows no longer common name.
const NAME_BYTES_MAX: usize = 64;
/// The mode of a certificate, which is no secret.
const PUBLIC: u32 = 0o644;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct CertsArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Make a CA, and a certificate for each server and client.
    ///
    /// Writes ca.pem and ca.key, or uses those that are in DIR, and NAME.pem and NAME.key for each
    /// server and client. Run it again to add certificates, or with --yes to renew them.
    Create(CreateArgs),
    /// List the certificates in a directory, and when they expire.
    List {
        /// Directory of the certificates.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
    },
}

#[derive(Clone, Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("holders").required(true).multiple(true))]
struct CreateArgs {
    /// Directory of the CA and the certificates. It is created if it is missing.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// A server's name, and the DNS names and IP addresses at which others reach it. 127.0.0.1 and
    /// localhost are added. May be repeated.
    #[arg(long, value_name = "NAME=HOST,...", value_parser = server, group = "holders")]
    server: Vec<Subject>,
    /// A user: a person, an agent, or a process of your service. May be repeated.
    #[arg(long, value_name = "USER", value_parser = client, group = "holders")]
    client: Vec<Subject>,
    /// For how many days the certificates are valid. A new CA is valid for at least ten years.
    #[arg(long, default_value_t = 730, value_parser = clap::value_parser!(u32).range(1..=36_500))]
    days: u32,
    #[command(flatten)]
    careful: Careful,
}

/// A certificate in the directory.
#[derive(Debug, Serialize)]
struct Listed {
    file: PathBuf,
    #[serde(flatten)]
    subject: Subject,
    expires_at_ms: u64,
}

impl CertsArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match &self.verb {
            Verb::Create(create) => create.run(context).await,
            Verb::List { dir } => context.print(list(dir)?.as_slice(), print_list),
        }
    }
}

impl CreateArgs {
    async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        // Everything is checked and made in memory before the first file is written.
        let made = self.issue_all()?;
        let names = || made.iter().map(|(name, _)| *name);
        let (old, new): (Vec<_>, Vec<_>) = names().partition(|name| self.exists(name));
        if self.careful.dry_run {
            let parts = [("create", &new), ("replace", &old)].into_iter();
            let parts = parts.filter(|(_, names)| !names.is_empty());
            let parts = parts.map(|(verb, names)| format!("{verb} {}", file_names(names)));
            let (parts, dir) = (output::join(parts, ", and "), self.dir.display());
            return context.say(&format!("would {parts} in `{dir}`"));
        }
        if !old.is_empty() {
            self.confirm_renewal(context, &file_names(&old)).await?;
        }
        let mut written = Vec::new();
        for (name, pair) in &made {
            let [certificate, key] = self.paths(name);
            files::write(&key, pair.key.as_bytes(), files::PRIVATE)?;
            files::write(&certificate, pair.certificate.as_bytes(), PUBLIC)?;
            written.extend(listed(certificate)?);
        }
        context.print(written.as_slice(), |written| {
            print_list(written)?;
            output::lines(self.instructions().lines())
        })
    }

    async fn confirm_renewal(&self, context: &Context, files: &str) -> anyhow::Result<()> {
        if !self.careful.yes && !self.careful.asks() {
            let message = format!("`{}` has {files} already", self.dir.display());
            let hint = "give --yes to renew these, or name only new servers and clients";
            return Err(Failure::new(Code::Conflict, message).with_hint(hint).into());
        }
        (context.confirm(self.careful, &format!("Replace {files}?"))).await
    }

    /// The new files by their name; first those of the CA, if the directory has none.
    fn issue_all(&self) -> anyhow::Result<Vec<(&str, Pair)>> {
        let subjects = || self.server.iter().chain(&self.client);
        let mut names = BTreeSet::new();
        if let Some(twice) = subjects().find(|subject| !names.insert(&subject.name)) {
            let message = format!("`{}` is named twice", twice.name);
            let hint = "each server and client needs its own name; separate hosts by commas";
            return Err(Failure::usage(message).with_hint(hint).into());
        }
        let now = Duration::from_secs(clock::wall().0 / 1_000);
        let until = |end| Validity { now, end };
        let (found, mut made) = (self.read_ca()?, Vec::new());
        let is_new = found.is_none();
        let ca = match found {
            Some(ca) => ca,
            None => Authority::generate(until(now + DAY * self.days.max(CA_DAYS)))?,
        };
        let unusable = |why: anyhow::Error| {
            Failure::usage(format!("use the CA in `{}`: {why:#}", self.dir.display()))
        };
        let authority = Authority::open(&ca).map_err(unusable)?;
        made.extend(is_new.then_some((CA, ca)));
        if authority.end <= now {
            let failure = unusable(anyhow::anyhow!("it has expired"));
            return Err(failure.with_hint("make a new CA in another --dir").into());
        }
        let end = now + DAY * self.days;
        if authority.end < end {
            output::note("warning: the CA expires within --days, and the certificates with it");
        }
        for subject in subjects() {
            let pair = authority.issue(subject, until(end.min(authority.end)));
            made.push((subject.name.as_str(), pair.map_err(unusable)?));
        }
        Ok(made)
    }

    fn read_ca(&self) -> Result<Option<Pair>, Failure> {
        if !self.exists(CA) {
            return Ok(None);
        }
        let [certificate, key] = self.paths(CA).map(|path| {
            input::read_text(&path).map_err(|error| {
                Failure::unreadable(&path, error)
                    .with_hint("signing needs both ca.pem and ca.key; an empty --dir gets a new CA")
            })
        });
        let (certificate, key) = (certificate?, key?);
        Ok(Some(Pair { certificate, key }))
    }

    /// The certificate's file and the key's.
    fn paths(&self, name: &str) -> [PathBuf; 2] {
        ["pem", "key"].map(|ending| self.dir.join(format!("{name}.{ending}")))
    }

    fn exists(&self, name: &str) -> bool {
        (self.paths(name).iter()).any(|path| path.symlink_metadata().is_ok())
    }

    /// Says where the files go.
    fn instructions(&self) -> String {
        let [ca, ca_key] = self.paths(CA).map(|path| path.display().to_string());
        let mut text = String::new();
        if let Some(Subject { name, .. }) = self.server.first() {
            let table = format!(
                "  cert = \"/etc/quorate/{name}.pem\"\n  key = \"/etc/quorate/{name}.key\"\n  \
                 ca = \"/etc/quorate/ca.pem\"\n"
            );
            text += &format!(
                "\nCopy ca.pem and each server's own two files to /etc/quorate on its host, and \
                 give them\nto the user who runs the server (`chown quorate`). In the server.toml \
                 of {name}, write:\n\n  [client_tls]\n{table}\n  [peer_tls]\n{table}"
            );
        }
        if let Some(Subject { name, .. }) = self.client.first() {
            let [cert, key] = self.paths(name).map(|path| path.display().to_string());
            let host = self.server.first().map_or("HOST", |first| &first.hosts[0]);
            let host = match host.contains(':') {
                true => format!("[{host}]"),
                false => host.to_owned(),
            };
            text += &format!(
                "\nGive each client ca.pem and its own two files. To connect as {name}:\n\n  \
                 export QUORATE_ENDPOINTS=https://{host}:2379 QUORATE_CACERT={ca}\n  \
                 export QUORATE_CERT={cert} QUORATE_KEY={key}\n"
            );
        }
        text + &format!("\nKeep {ca_key} secret and off the servers. Only this command needs it.\n")
    }
}

fn file_names(names: &[&str]) -> String {
    let files = names.iter().map(|name| format!("{name}.pem, {name}.key"));
    output::join(files, ", ")
}

/// Parses a server's or user's name. It becomes the common name, `NAME.pem` and `NAME.key`.
fn name(text: &str) -> Result<String, String> {
    Principal::new(text).map_err(|error| error.to_string())?;
    if text.len() > NAME_BYTES_MAX {
        return Err(format!("a name has at most {NAME_BYTES_MAX} bytes"));
    }
    let is_allowed = |letter: char| letter.is_alphanumeric() || "-_.@".contains(letter);
    if text.starts_with(['.', '-']) || !text.chars().all(is_allowed) {
        return Err("write one name, of letters, digits, and after the first `-_.@`".to_owned());
    }
    match text {
        CA | "quorate" | "anonymous" => Err(format!("the name `{text}` is reserved")),
        _ => Ok(text.to_owned()),
    }
}

fn client(text: &str) -> Result<Subject, String> {
    Ok(Subject {
        kind: Kind::Client,
        name: name(text)?,
        hosts: Vec::new(),
    })
}

fn server(text: &str) -> Result<Subject, String> {
    const FORM: &str = "write NAME=HOST, such as `s1=10.0.0.1` or `s1=db1.example.com,10.0.0.1`";
    let (server, hosts) = text.split_once('=').ok_or(FORM)?;
    let mut hosts = input::List::all(&[input::words(hosts)?]);
    if hosts.is_empty() {
        return Err(FORM.to_owned());
    }
    let is_host = |host: &str| ServerName::try_from(host.trim_start_matches("*.")).is_ok();
    if let Some(wrong) = hosts.iter().find(|host| !is_host(host)) {
        return Err(format!(
            "`{wrong}` is no DNS name or IP address: give hosts without a port, and one --server \
             for each server"
        ));
    }
    hosts.extend(["127.0.0.1", "localhost"].map(str::to_owned));
    let mut seen = BTreeSet::new();
    hosts.retain(|host| seen.insert(host.clone()));
    Ok(Subject {
        kind: Kind::Server,
        name: name(server)?,
        hosts,
    })
}

/// `None` for a file without a certificate, such as a key.
fn listed(file: PathBuf) -> Result<Option<Listed>, Failure> {
    let described = authority::describe(&input::read(&file)?);
    Ok(described.map(|(subject, end)| Listed {
        file,
        subject,
        expires_at_ms: end.as_secs() * 1_000,
    }))
}

fn list(dir: &Path) -> anyhow::Result<Vec<Listed>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).map_err(|error| Failure::unreadable(dir, error))? {
        let file = entry?.path();
        if (file.extension()).is_some_and(|ending| ending == "pem" || ending == "crt") {
            match listed(file) {
                Ok(certificate) => found.extend(certificate),
                Err(error) => output::note(format!("warning: {error}")),
            }
        }
    }
    if found.is_empty() {
        let message = format!("`{}` has no certificate", dir.display());
        let hint = "`quorate certs create` makes some";
        return Err(Failure::new(Code::NotFound, message).with_hint(hint).into());
    }
    found.sort_by_key(|listed| (listed.subject.kind, listed.file.clone()));
    Ok(found)
}

/// The hosts that the certificate in a file is for, if it can be read.
pub(super) fn hosts_of(file: &Path) -> Option<Vec<String>> {
    Some(authority::describe(&std::fs::read(file).ok()?)?.0.hosts)
}

fn print_list(certificates: &[Listed]) -> anyhow::Result<()> {
    let now = clock::wall().0;
    let expiry = |listed: &Listed| {
        let at = super::approvals::at(listed.expires_at_ms);
        let date = at.get(..10).unwrap_or(&at);
        match listed.expires_at_ms.checked_sub(now) {
            Some(left) => format!("{date} ({} days)", left.div_ceil(DAY.as_secs() * 1_000)),
            None => format!("{date} (EXPIRED)"),
        }
    };
    Table::of(certificates)
        .column("FILE", |listed| listed.file.display())
        .column("KIND", |listed| word(&listed.subject.kind))
        .column("NAME", |listed| &listed.subject.name)
        .column("EXPIRES", expiry)
        .column("HOSTS", |listed| {
            output::text_or_dash(&listed.subject.hosts.join(",")).to_owned()
        })
        .print()
}
