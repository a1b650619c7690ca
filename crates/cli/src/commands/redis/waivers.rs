//! The flags by which an owner asks for less than the guarantee, in the commands that write a file.

use std::io;

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use quorate_agent::database::{Durability, Protection};
use quorate_agent::resp::{Connection, Frame, Login, info_field, text_of};
use toml::Table;

const DURABILITIES: [Durability; 3] = [Durability::Always, Durability::Everysec, Durability::Cache];

fn durability_named(name: &str) -> Durability {
    let found = DURABILITIES.iter().find(|known| known.to_string() == name);
    *found.expect("clap allows only these")
}

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(super) struct Waivers {
    /// What a power cut must keep: every confirmed write, all but the last seconds, or nothing.
    #[arg(
        long,
        value_name = "LEVEL",
        default_value_t,
        value_parser = PossibleValuesParser::new(["always", "everysec", "cache"])
            .map(|name| durability_named(&name)),
    )]
    durability: Durability,
    /// Accept instances without the fence. A dead agent can then leave two primaries.
    #[arg(long)]
    without_fence: bool,
}

impl Waivers {
    /// Adds what differs from the defaults to a table `redis`.
    pub(super) fn write_to(self, redis: &mut Table) {
        if self.durability != Durability::default() {
            redis.insert("durability".into(), self.durability.to_string().into());
        }
        if self.without_fence {
            redis.insert("fence".into(), false.into());
        }
    }

    /// What a running Redis lacks, as [`Protection::lack`] says it.
    pub(super) async fn lack_of(self, address: &str, login: &Login) -> io::Result<Option<String>> {
        let mut connection = Connection::open(address, login).await?;
        let info = text_of(&connection.call(&["INFO", "persistence", "quorate"]).await?);
        let appendfsync = match connection.call(&["CONFIG", "GET", "appendfsync"]).await? {
            Frame::Array(pair) => pair.get(1).map(text_of),
            _ => None,
        };
        let aof_enabled = info_field(&info, "aof_enabled").unwrap_or_default();
        let found = Protection {
            has_fence: info_field(&info, "quorate_parking").is_some(),
            durability: Durability::of(aof_enabled, &appendfsync.unwrap_or_default()),
        };
        Ok(found.lack(Protection {
            has_fence: !self.without_fence,
            durability: self.durability,
        }))
    }
}
