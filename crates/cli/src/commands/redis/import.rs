//! `quorate redis import`: turns a host's `sentinel.conf` into its agent's file.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::path::PathBuf;

use quorate_agent::resp::{join_address, split_address};
use toml::{Table, Value};

use crate::exit::Failure;
use crate::{input, output};

/// Directives whose effect would silently be missing.
const UNSUPPORTED: [&str; 6] = [
    "include",
    "aclfile",
    "user",
    "notification-script",
    "client-reconfig-script",
    "rename-command",
];

#[derive(Clone, Debug, clap::Args)]
pub(super) struct ImportArgs {
    /// This host's `sentinel.conf`, as Sentinel has rewritten it.
    pub(super) file: PathBuf,
    /// The agent's name.
    #[arg(long, value_name = "NAME")]
    pub(super) node: String,
    /// This host's Redis, as `SET=HOST:PORT`, where the file does not show which it is.
    #[arg(long, value_name = "SET=ADDRESS", value_parser = input::pairs)]
    pub(super) redis: Vec<input::List<(String, String)>>,
}

#[derive(Default)]
struct Monitored {
    primary: String,
    replicas: BTreeSet<String>,
    options: BTreeMap<String, String>,
}

#[derive(Default)]
struct SentinelFile {
    options: BTreeMap<String, String>,
    sets: BTreeMap<String, Monitored>,
    /// The ports of the other Sentinels.
    others: BTreeSet<String>,
    unsupported: BTreeSet<String>,
    /// Whether an ACL rule gives the default user a password.
    has_password: bool,
}

/// Splits a line as Redis does: by spaces, with both kinds of quotes.
fn split_words(line: &str) -> Option<Vec<String>> {
    let (mut words, mut bytes) = (Vec::new(), line.bytes().peekable());
    while let Some(first) = bytes.find(|it| !it.is_ascii_whitespace()) {
        let quote = Some(first).filter(|it| matches!(it, b'"' | b'\''));
        let mut word = Vec::from_iter(quote.is_none().then_some(first));
        loop {
            word.push(match (bytes.next(), quote) {
                (None, None) => break,
                (None, Some(_)) => return None,
                (Some(byte), None) if byte.is_ascii_whitespace() => break,
                (byte, _) if byte == quote => break,
                (Some(b'\\'), Some(b'\'')) => bytes.next_if_eq(&b'\'').unwrap_or(b'\\'),
                (Some(b'\\'), Some(b'"')) => match bytes.next()? {
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    b'x' => u8::from_str_radix(
                        str::from_utf8(&[bytes.next()?, bytes.next()?]).ok()?,
                        16,
                    )
                    .ok()?,
                    other => other,
                },
                (Some(byte), _) => byte,
            });
        }
        words.push(String::from_utf8(word).ok()?);
    }
    Some(words)
}

impl SentinelFile {
    fn parse(text: &str) -> Result<Self, String> {
        let mut file = Self::default();
        for (line, number) in text
            .lines()
            .zip(1..)
            .filter(|(it, _)| !it.trim().starts_with('#'))
        {
            let words = split_words(line).ok_or_else(|| {
                format!("line {number} has an open quote, or a value that is not UTF-8")
            })?;
            let is_sentinel = words
                .first()
                .is_some_and(|it| it.eq_ignore_ascii_case("sentinel"));
            if let Some((name, values)) = words[usize::from(is_sentinel)..].split_first() {
                let values: Vec<_> = values.iter().map(String::as_str).collect();
                file.note(&name.to_ascii_lowercase(), &values);
            }
        }
        Ok(file)
    }

    fn note(&mut self, name: &str, values: &[&str]) {
        match (name, values) {
            // Sentinel writes this line itself.
            ("user", ["default", rules @ ..]) => {
                self.has_password |= rules.iter().any(|it| it.starts_with(['#', '>']));
            }
            ("monitor", [set, host, port, _]) => self.set(set).primary = join_address(host, port),
            ("known-replica" | "known-slave", [set, host, port]) => {
                self.set(set).replicas.insert(join_address(host, port));
            }
            ("known-sentinel", [_, host, port, ..]) => {
                self.others.insert(join_address(host, port));
            }
            ("rename-command", [set, old, new]) if old.eq_ignore_ascii_case("config") => {
                self.set(set).options.insert(name.into(), (*new).into());
            }
            _ if UNSUPPORTED.contains(&name) => drop(self.unsupported.insert(name.into())),
            ("auth-pass" | "auth-user" | "down-after-milliseconds", [set, value]) => {
                self.set(set).options.insert(name.into(), (*value).into());
            }
            // Of several addresses, others reach the one that is not loopback.
            ("bind", [first, ..]) => {
                let mut hosts = values.iter().map(|it| it.trim_start_matches('-'));
                let host = hosts.find(|it| !it.starts_with("127.") && *it != "::1");
                self.options
                    .insert(name.into(), host.unwrap_or(first).into());
            }
            (_, [value]) => drop(self.options.insert(name.into(), (*value).into())),
            _ => {}
        }
    }

    fn set(&mut self, name: &str) -> &mut Monitored {
        self.sets.entry(name.into()).or_default()
    }

    fn option(&self, name: &str) -> Option<&str> {
        let value = self.options.get(name).map(String::as_str);
        value.filter(|it| !matches!(*it, "" | "0"))
    }

    fn tls(&self) -> Table {
        let names = [
            ("ca", "tls-ca-cert-file"),
            ("cert", "tls-cert-file"),
            ("key", "tls-key-file"),
        ];
        table(names.map(|(ours, theirs)| (ours, self.option(theirs))))
    }

    fn port(&self, own_host: &str) -> Table {
        let port = self
            .option("tls-port")
            .or(self.option("port"))
            .unwrap_or("26379");
        let bind = self
            .option("bind")
            .map(|it| it.trim_end_matches('*'))
            .filter(|it| !it.is_empty());
        let listen = join_address(bind.unwrap_or("0.0.0.0"), port);
        let announce = join_address(
            self.option("announce-ip").unwrap_or(own_host),
            self.option("announce-port").unwrap_or(port),
        );
        let mut sentinel = table([
            ("listen", Some(listen.as_str())),
            ("announce", Some(&announce)),
            ("password", self.option("requirepass")),
        ]);
        if !self.others.is_empty() {
            sentinel.insert("others".into(), Vec::from_iter(self.others.clone()).into());
        }
        if self.option("tls-port").is_some() {
            sentinel.insert("tls".into(), self.tls().into());
            let is_required = self.option("tls-auth-clients").is_none_or(|it| it == "yes");
            sentinel.insert("require_client_cert".into(), is_required.into());
        }
        sentinel
    }

    fn database(&self, set: &Monitored, address: &str) -> Table {
        let option = |name: &str| set.options.get(name).map(String::as_str);
        let mut redis = table([
            ("address", Some(address)),
            ("user", option("auth-user")),
            ("password", option("auth-pass")),
            ("config_command", option("rename-command")),
        ]);
        if self.option("tls-replication") == Some("yes") {
            redis.insert("tls".into(), self.tls().into());
        }
        let ttl = format!("{}ms", option("down-after-milliseconds").unwrap_or("30000"));
        Table::from_iter([("ttl".into(), ttl.into()), ("redis".into(), redis.into())])
    }
}

fn table<const N: usize>(pairs: [(&str, Option<&str>); N]) -> Table {
    let pairs = pairs.into_iter();
    pairs
        .filter_map(|(name, value)| Some((name.into(), Value::from(value?))))
        .collect()
}

fn is_local(address: &&String) -> bool {
    split_address(address).is_some_and(|(host, _)| TcpListener::bind((host, 0)).is_ok())
}

impl ImportArgs {
    fn own_address(&self, name: &str, set: &Monitored) -> Result<String, Failure> {
        let mut named = input::List::all(&self.redis).into_iter();
        let local: Vec<_> = set
            .replicas
            .iter()
            .chain([&set.primary])
            .filter(is_local)
            .collect();
        match (named.find(|(it, _)| it == name), &local[..]) {
            (Some((_, address)), _) => Ok(address),
            (None, [address]) => Ok((*address).clone()),
            (None, all) => Err(Failure::usage(format!(
                "{} servers of `{name}` have an address of this host",
                all.len()
            ))
            .with_hint(format!("name this agent's by `--redis {name}=HOST:PORT`"))),
        }
    }

    /// The text of the agent's file. Warnings go to standard error.
    pub(super) fn agent_file(&self) -> Result<String, Failure> {
        let wrong = |why: String| Failure::usage(format!("`{}`: {why}", self.file.display()));
        let text = input::read_text(&self.file).map_err(|error| wrong(error.to_string()))?;
        let file = SentinelFile::parse(&text).map_err(wrong)?;
        let (mut databases, mut notes, mut own_host) = (Table::new(), String::new(), None);
        for (name, set) in file.sets.iter().filter(|(_, it)| !it.primary.is_empty()) {
            let address = self.own_address(name, set)?;
            databases.insert(name.clone(), file.database(set, &address).into());
            own_host = split_address(&address).map(|(host, _)| host.to_owned());
            let node = if address == set.primary {
                &self.node
            } else {
                "NODE"
            };
            let note = format!(
                "# The primary is {}: quorate redis create {name} --primary {node} --replicas {}",
                set.primary,
                set.replicas.len() + 1
            );
            notes += &(note.replace(char::is_control, " ") + "\n");
        }
        let own_host = own_host.ok_or_else(|| {
            wrong("it has no line `sentinel monitor NAME HOST PORT QUORUM`".into())
        })?;
        for name in &file.unsupported {
            output::note(format!("warning: `{name}` is not carried over"));
        }
        if file.has_password && file.option("requirepass").is_none() {
            output::note(
                "warning: the port's password is not carried over; set `sentinel.password`",
            );
        }
        if file.option("tls-port").is_some() && file.options.get("port").is_none_or(|it| it != "0")
        {
            output::note(
                "warning: `port` is not carried over; the agent listens on `tls-port` only",
            );
        }
        let mut agent = table([("node", Some(self.node.as_str()))]);
        agent.insert("sentinel".into(), file.port(&own_host).into());
        agent.insert("databases".into(), databases.into());
        Ok(format!("{notes}\n{agent}"))
    }

    pub(super) fn run(&self) -> anyhow::Result<u8> {
        output::print(&self.agent_file()?).map(|()| 0)
    }
}

#[cfg(test)]
mod tests {
    use super::split_words;

    #[test]
    fn words_are_split_as_redis_splits_them() {
        let words = split_words(r#" a  "b \"c\" \xc3\xa4" 'd\'e\n' "" f#g"#).unwrap();
        assert_eq!(words, ["a", "b \"c\" ä", "d'e\\n", "", "f#g"]);
        assert_eq!(split_words("a \"b"), None);
    }
}
