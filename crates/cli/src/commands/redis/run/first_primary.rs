//! Chooses the instance whose data a new set begins with. The others set theirs aside, so it
//! chooses only if clients then miss nothing.

use quorate_agent::resp::{info_field, join_address};

#[derive(Clone, Debug, PartialEq, Eq)]
enum Role {
    Primary,
    /// A replica of nobody, as the fence leaves it at each start.
    Parked,
    Replica {
        of: String,
        is_linked: bool,
    },
}

#[derive(Clone, Debug)]
pub(super) struct Instance {
    pub(super) host: String,
    role: Role,
    /// The replication id, which a linked replica has from its primary.
    history: String,
    has_keys: bool,
}

impl Instance {
    /// Reads the reply to `INFO`.
    pub(super) fn parse(host: &str, info: &str) -> anyhow::Result<Self> {
        let field = |name| info_field(info, name).unwrap_or_default();
        let is_loading = [field("loading"), field("async_loading")].contains(&"1");
        anyhow::ensure!(!is_loading, "it loads its data");
        let role = match (field("role"), field("master_port")) {
            ("master", _) => Role::Primary,
            ("slave", "0") => Role::Parked,
            ("slave", port) => Role::Replica {
                of: join_address(field("master_host"), port),
                is_linked: field("master_link_status") == "up",
            },
            _ => anyhow::bail!("it is neither a primary nor a replica"),
        };
        let is_database = |line: &str| line.starts_with("db") && line.contains(":keys=");
        Ok(Self {
            host: host.into(),
            role,
            history: field("master_replid").into(),
            has_keys: info.lines().any(is_database),
        })
    }

    fn is_linked(&self) -> bool {
        matches!(self.role, Role::Replica { is_linked, .. } if is_linked)
    }

    fn copies(&self, source: &Self) -> bool {
        self.is_linked() && !source.is_linked() && self.history == source.history
    }
}

/// The error says why a person has to choose.
pub(super) fn choose(all: &[Instance]) -> Result<&Instance, String> {
    let is_copy = |instance: &Instance| all.iter().any(|source| instance.copies(source));
    let copies_of = |source| all.iter().filter(move |other| other.copies(source));
    let originals = Vec::from_iter(all.iter().filter(|instance| !is_copy(instance)));
    for instance in &originals {
        // Its primary may have data that none of the hosts has.
        if let Role::Replica { of, is_linked } = &instance.role
            && (*is_linked || instance.has_keys)
        {
            let problem = match is_linked {
                true => "which is none of the hosts",
                false => "but is not in sync with it",
            };
            return Err(format!("{} replicates from {of}, {problem}", instance.host));
        }
    }
    let with_keys = Vec::from_iter(originals.iter().filter(|instance| instance.has_keys));
    match with_keys[..] {
        [only] => Ok(only),
        [] if all.iter().any(|instance| instance.has_keys) => {
            Err("a replica has keys, but its primary has none".into())
        }
        // All are empty: keep the primary that clients probably use, or else the first.
        [] => Ok((originals.iter().rev())
            .max_by_key(|source| (copies_of(source).count(), source.role == Role::Primary))
            .expect("a copy has an original")),
        _ => {
            let hosts = crate::output::join(with_keys.iter().map(|one| &one.host), " and ");
            Err(format!(
                "{hosts} have data, and none replicates from another"
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a role, a history, and `+` if the instance has keys. The roles are primary,
    /// parked (`x`), linked, and down.
    fn chosen(words: &str) -> Result<String, String> {
        let instance = |(word, host): (&str, char)| {
            let role = match &word[..1] {
                "p" => "role:master",
                "x" => "role:slave\r\nmaster_port:0",
                "l" => "role:slave\r\nmaster_host:h\r\nmaster_port:1\r\nmaster_link_status:up",
                _ => "role:slave\r\nmaster_host:h\r\nmaster_port:1\r\nmaster_link_status:down",
            };
            let keys = if word.ends_with('+') {
                "db3:keys=1"
            } else {
                ""
            };
            let info = format!("{role}\r\nmaster_replid:{}\r\n{keys}\r\n", &word[1..2]);
            Instance::parse(&host.to_string(), &info).unwrap()
        };
        let all = Vec::from_iter(words.split(' ').zip('a'..).map(instance));
        choose(&all).map(|primary| primary.host.clone())
    }

    #[test]
    fn the_only_original_data_is_chosen() {
        for (words, host) in [
            ("x1 x2 x3", "a"),
            ("x1 p2 x3", "b"),
            ("p1 l3 p3", "c"),
            ("l2+ p2+ l2+", "b"),
            ("p1 l1 x3+", "c"),
            ("d1 p2+ x3", "b"),
        ] {
            assert_eq!(chosen(words).as_deref(), Ok(host), "{words}");
        }
    }

    #[test]
    fn a_person_chooses_if_data_could_be_lost() {
        for (words, why) in [
            ("x1+ x2 x1+", "a and c have data"),
            ("p1+ l1+ p3+", "a and c have data"),
            ("p1 d2+ d2+", "not in sync"),
            ("p1+ l1+ d1+", "not in sync"),
            ("l9+ l9+ l9+", "none of the hosts"),
            ("p1 l1+ l1", "its primary has none"),
        ] {
            let said = chosen(words).unwrap_err();
            assert!(said.contains(why), "{words}: {said}");
        }
    }
}
