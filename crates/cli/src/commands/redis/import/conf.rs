//! Reads a `sentinel.conf` and the files that it includes, as Sentinel does.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use quorate_agent::resp::{join_address, split_address};

use crate::input;

/// Ends files that include each other.
const INCLUDE_DEPTH_MAX: usize = 16;
/// Directives with one value that are carried over.
const OPTIONS: [&str; 15] = [
    "port",
    "requirepass",
    "sentinel announce-ip",
    "sentinel announce-port",
    "sentinel sentinel-pass",
    "sentinel sentinel-user",
    "tls-auth-clients",
    "tls-ca-cert-dir",
    "tls-ca-cert-file",
    "tls-cert-file",
    "tls-client-cert-file",
    "tls-client-key-file",
    "tls-key-file",
    "tls-port",
    "tls-replication",
];
/// The same, after the name of a set.
const SET_OPTIONS: [&str; 4] = [
    "sentinel auth-pass",
    "sentinel auth-user",
    "sentinel client-reconfig-script",
    "sentinel down-after-milliseconds",
];
/// Directives about Sentinel's own process and elections, which nobody will miss.
const IRRELEVANT: [&str; 20] = [
    "acllog-max-len",
    "daemonize",
    "latency-tracking-info-percentiles",
    "logfile",
    "loglevel",
    "pidfile",
    "protected-mode",
    "sentinel announce-hostnames",
    "sentinel config-epoch",
    "sentinel current-epoch",
    "sentinel deny-scripts-reconfig",
    "sentinel failover-timeout",
    "sentinel leader-epoch",
    "sentinel master-reboot-down-after-period",
    "sentinel myid",
    "sentinel parallel-syncs",
    "sentinel primary-reboot-down-after-period",
    "sentinel resolve-hostnames",
    "supervised",
    "tcp-backlog",
];

#[derive(Default)]
pub(super) struct Monitored {
    pub(super) primary: String,
    pub(super) replicas: BTreeSet<String>,
    pub(super) config_command: Option<String>,
    options: BTreeMap<String, String>,
}

#[derive(Default)]
pub(super) struct SentinelFile {
    pub(super) sets: BTreeMap<String, Monitored>,
    /// The ports of the other Sentinels.
    pub(super) others: BTreeSet<String>,
    pub(super) binds: Vec<String>,
    /// The rules of the ACL user `default`.
    pub(super) default_user: Vec<String>,
    /// Directives whose effect would silently be missing.
    pub(super) dropped: BTreeSet<String>,
    /// Sentinel's working directory, which relative paths begin at.
    directory: PathBuf,
    options: BTreeMap<String, String>,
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

fn address(host: &str, port: &str) -> Result<String, String> {
    let address = join_address(host, port);
    match split_address(&address) {
        Some((_, 1..)) => Ok(address),
        _ => Err(format!("`{host} {port}` is not a host and a port")),
    }
}

fn check_value(name: &str, value: &str) -> Result<String, String> {
    let word = value.to_ascii_lowercase();
    let expected = match name {
        _ if name.ends_with("port") && value.parse::<u16>().is_err() => "a port",
        _ if name.ends_with("milliseconds") && value.parse::<u64>().is_err() => "a number",
        "tls-auth-clients" | "tls-replication" => match &*word {
            "yes" | "no" | "optional" => return Ok(word),
            _ => "`yes` or `no`",
        },
        _ => return Ok(value.into()),
    };
    Err(format!("`{name}` needs {expected}, not `{value}`"))
}

impl Monitored {
    pub(super) fn option(&self, name: &str) -> Option<&str> {
        let value = self.options.get(name).map(String::as_str);
        value.filter(|value| !value.is_empty())
    }
}

impl SentinelFile {
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        let mut file = Self {
            directory: std::env::current_dir().unwrap_or_default(),
            ..Self::default()
        };
        file.read_lines(path, 0)?;
        let missing = match file.sets.iter().find(|(_, set)| set.primary.is_empty()) {
            Some((name, _)) => name,
            None if file.sets.is_empty() => "NAME",
            None => return Ok(file),
        };
        Err(format!(
            "`{}`: it has no line `sentinel monitor {missing} HOST PORT QUORUM`",
            path.display()
        ))
    }

    fn read_lines(&mut self, path: &Path, depth: usize) -> Result<(), String> {
        let shown = path.display();
        let text = input::read_text(path).map_err(|error| format!("`{shown}`: {error}"))?;
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        let lines = text.lines().zip(1..);
        for (line, number) in lines.filter(|(line, _)| !line.trim().starts_with('#')) {
            let wrong = |why: &str| format!("`{shown}`, line {number}: {why}");
            let words = split_words(line)
                .ok_or_else(|| wrong("it has an open quote, or a value that is not UTF-8"))?;
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            let (name, values) = match &words[..] {
                [] => continue,
                [first, _, ..] if first.eq_ignore_ascii_case("sentinel") => words.split_at(2),
                _ => words.split_at(1),
            };
            // Otherwise `requirepass<NBSP>secret` is an unknown name, which is dropped and printed.
            if let Some(odd) = name.concat().chars().find(|c| !c.is_ascii_graphic()) {
                let code = u32::from(odd);
                return Err(wrong(&format!(
                    "a setting's name has the character U+{code:04X}; separate words by plain spaces"
                )));
            }
            match (&*name.join(" ").to_ascii_lowercase(), values) {
                ("include", _) if depth == INCLUDE_DEPTH_MAX => {
                    return Err(wrong("the files include each other"));
                }
                ("include", [pattern]) => {
                    for included in self.included(pattern).map_err(|why| wrong(&why))? {
                        self.read_lines(&included, depth + 1)?;
                    }
                }
                (name, _) => self.note(name, values).map_err(|why| wrong(&why))?,
            }
        }
        Ok(())
    }

    fn included(&self, pattern: &str) -> Result<Vec<PathBuf>, String> {
        if !pattern.contains(['*', '?', '[']) {
            return Ok(vec![self.directory.join(pattern)]);
        }
        let directory = glob::Pattern::escape(&self.directory.to_string_lossy());
        let options = glob::MatchOptions {
            require_literal_leading_dot: true,
            ..glob::MatchOptions::new()
        };
        let pattern = Path::new(&directory).join(pattern);
        let found = glob::glob_with(&pattern.to_string_lossy(), options);
        let found = found.map_err(|error| error.to_string())?;
        (found.collect::<Result<_, _>>()).map_err(|error| error.to_string())
    }

    fn note(&mut self, name: &str, values: &[&str]) -> Result<(), String> {
        let owned = |words: &[&str]| words.iter().map(|&word| word.into()).collect();
        match (name, values) {
            ("dir", [path]) => self.directory = self.directory.join(path),
            ("bind", [_, ..]) => self.binds = owned(values),
            ("user", ["default", rules @ ..]) => self.default_user = owned(rules),
            ("sentinel monitor", [set, host, port, _]) => {
                self.set(set).primary = address(host, port)?;
            }
            ("sentinel known-replica" | "sentinel known-slave", [set, host, port]) => {
                self.set(set).replicas.insert(address(host, port)?);
            }
            ("sentinel known-sentinel", [_, host, port, ..]) => {
                self.others.insert(address(host, port)?);
            }
            ("sentinel rename-command", [set, old, new]) if old.eq_ignore_ascii_case("config") => {
                self.set(set).config_command = Some((*new).into());
            }
            (_, [value]) if OPTIONS.contains(&name) => {
                self.options.insert(name.into(), check_value(name, value)?);
            }
            (_, [set, value]) if SET_OPTIONS.contains(&name) => {
                let value = check_value(name, value)?;
                self.set(set).options.insert(name.into(), value);
            }
            _ if OPTIONS.contains(&name)
                || SET_OPTIONS.contains(&name)
                || matches!(name, "dir" | "bind" | "include" | "sentinel monitor") =>
            {
                return Err(format!(
                    "`{name}` has the wrong number of values; a comment needs a line of its own"
                ));
            }
            _ if IRRELEVANT.contains(&name) => {}
            _ => drop(self.dropped.insert(name.into())),
        }
        Ok(())
    }

    fn set(&mut self, name: &str) -> &mut Monitored {
        self.sets.entry(name.into()).or_default()
    }

    pub(super) fn option(&self, name: &str) -> Option<&str> {
        let value = self.options.get(name).map(String::as_str);
        value.filter(|value| !value.is_empty())
    }

    /// `None` if it is 0, too.
    pub(super) fn port(&self, name: &str) -> Option<&str> {
        self.option(name).filter(|port| *port != "0")
    }

    /// The agent has another working directory, so its paths are absolute.
    pub(super) fn absolute(&self, path: &str) -> String {
        let path: PathBuf = self.directory.join(path).components().collect();
        path.to_string_lossy().into()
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
