//! Reads the reply to `INFO`.

use std::io;

use quorate_failover::{Loaded, Log, Resync, Role, Shutdown};

use crate::resp::{info_field, join_address, replica_lines};

pub(super) struct Info(pub(super) String);

impl Info {
    pub(super) fn text(&self, name: &str) -> &str {
        info_field(&self.0, name).unwrap_or_default()
    }

    pub(super) fn number(&self, name: &str) -> io::Result<u64> {
        let number = self.text(name).parse();
        number.map_err(|_| io::Error::other(format!("INFO has no number `{name}`")))
    }

    /// The logical databases that have keys.
    pub(super) fn databases(&self) -> impl Iterator<Item = u32> {
        self.0
            .lines()
            .filter_map(|it| it.strip_prefix("db")?.split_once(":keys=")?.0.parse().ok())
    }

    /// Whether the sections `memory` and `keyspace` show that writes are refused.
    pub(super) fn is_full(&self) -> bool {
        let bytes = |name| self.number(name).unwrap_or(0);
        let used = bytes("used_memory").saturating_sub(bytes("mem_not_counted_for_evict"));
        let has_expiries = |id| !self.text(&format!("db{id}")).contains(",expires=0,");
        let can_evict = match self.text("maxmemory_policy") {
            "noeviction" => false,
            policy => !policy.starts_with("volatile") || self.databases().any(has_expiries),
        };
        !can_evict && (1..used).contains(&bytes("maxmemory"))
    }

    pub(super) fn is_loading(&self) -> bool {
        self.text("loading") == "1" || self.text("async_loading") == "1"
    }

    /// Whether the fence has cut the link, and parks the server once it has loaded.
    fn is_parking(&self) -> bool {
        self.text("quorate_parking") == "1"
    }

    /// Whether it loads a full sync, and has a fence that can park it meanwhile.
    pub(super) fn loads_sync(&self) -> bool {
        let is_syncing = self.is_loading() && self.text("master_sync_in_progress") == "1";
        self.is_parking() || is_syncing && self.text("quorate_parking") == "0"
    }

    /// Until a full sync has succeeded, the server shows the id and offset of the dropped data.
    pub(super) fn resync(&self, log: &Log) -> Option<Resync> {
        let dropped = self.number("master_repl_offset").ok()?;
        matches!(log, Log::History { offset: None, .. }).then(|| Resync {
            dropped,
            is_loading: self.loads_sync(),
        })
    }

    pub(super) fn role(&self) -> io::Result<Role> {
        if self.text("role") == "master" {
            return Ok(Role::Primary);
        }
        Ok(match self.number("master_port")? {
            0 => Role::Parked,
            _ if self.is_parking() => Role::Parked,
            port => Role::Following {
                address: join_address(self.text("master_host"), port),
                is_linked: self.text("master_link_status") == "up",
            },
        })
    }

    /// `vouched` is kept between calls: the history and the last load, when the offset was certain.
    pub(super) fn log(&self, vouched: &mut Option<[String; 2]>) -> io::Result<Log> {
        let offset = self.number("master_repl_offset")?;
        // A full sync that fails leaves the old id and offset on other data. Only the replica's
        // own offset, which falls to 0 or 1, shows that.
        let applied = self.number("slave_repl_offset").unwrap_or(offset);
        let is_empty = self.loads_sync() || self.databases().next().is_none();
        let source = ["master_replid", "rdb_last_load_keys_loaded"].map(|it| self.text(it).into());
        let offset = if (applied > 1 || applied == offset) && !self.loads_sync() {
            *vouched = Some(source);
            Some(applied)
        } else {
            // That offset also falls if the link breaks during `CLIENT PAUSE` or a transfer. The
            // data is intact unless a load has begun, which flushes it first.
            vouched.take_if(|it| is_empty || *it != source);
            vouched.as_ref().map(|_| offset)
        };
        Ok(Log::History {
            id: self.text("master_replid").into(),
            offset,
            is_empty,
            is_append_only: self.text("aof_enabled") == "1",
            has_backlog: self.text("repl_backlog_active") == "1",
            loaded: self.loaded(),
        })
    }

    /// The fence's last marker in the append-only file that the server has started from.
    fn loaded(&self) -> Option<Loaded> {
        let words: Vec<_> = self.text("quorate_loaded").split(' ').collect();
        let [history, offset, exact, synced, before @ ..] = &words[..] else {
            return None;
        };
        let before = match before {
            [history, offset, ..] => Some(((*history).into(), offset.parse().ok()?)),
            _ => None,
        };
        Some(Loaded {
            history: (*history).into(),
            offset: offset.parse().ok()?,
            is_exact: *exact == "1",
            is_synced: *synced == "1",
            before,
        })
    }

    pub(super) fn shutdown(&self) -> Option<Shutdown> {
        let words: Vec<_> = self.text("quorate_shutdown").split(' ').collect();
        let [run, history, filed, offset] = words[..] else {
            return None;
        };
        Some(Shutdown {
            run: run.into(),
            history: history.into(),
            filed: filed.parse().ok()?,
            offset: offset.parse().ok()?,
        })
    }

    /// The offset of the fence's last marker, if that is of the current history.
    pub(super) fn marked(&self) -> Option<u64> {
        let mut words = self.text("quorate_marked").split(' ');
        (words.next()? == self.text("master_replid")).then(|| words.next()?.parse().ok())?
    }

    /// Whether it has an append-only file, or saves snapshots and has one.
    pub(super) fn has_files(&self, saves: bool) -> bool {
        let counts = ["rdb_saves", "rdb_last_load_keys_loaded"];
        let has_snapshot = counts
            .iter()
            .any(|it| self.number(it).is_ok_and(|it| it > 0));
        self.text("aof_enabled") == "1" || saves && has_snapshot
    }

    /// The replicas that are online, as the fence names them.
    pub(super) fn replicas(&self) -> Vec<String> {
        let online = replica_lines(&self.0).filter(|[.., state]| *state == "online");
        Vec::from_iter(online.map(|[ip, port, _]| format!("{ip}:{port}")))
    }

    /// The numbers on which the format of a full sync depends. Valkey calls itself Redis 7.2.
    pub(super) fn version(&self) -> Vec<u32> {
        let numbers = |name, count| self.text(name).split('.').take(count);
        let all = numbers("redis_version", 2).chain(numbers("valkey_version", 1));
        all.filter_map(|number| number.parse().ok()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offset_outlasts_a_broken_link_but_no_load() {
        for (loaded, keys, is_kept) in [
            (5, "db0:keys=9", true),
            (2, "db0:keys=2", false),
            (5, "", false),
        ] {
            let mut vouched = None;
            let mut read = |own, loaded, keys| {
                let text = format!(
                    "master_replid:ab\r\nmaster_repl_offset:900\r\nslave_repl_offset:{own}\r\n\
                     rdb_last_load_keys_loaded:{loaded}\r\n{keys}\r\n"
                );
                let log = Info(text).log(&mut vouched).unwrap();
                matches!(
                    log,
                    Log::History {
                        offset: Some(900),
                        ..
                    }
                )
            };
            assert!(read(900, 5, "db0:keys=9"));
            assert_eq!(read(1, loaded, keys), is_kept);
        }
    }

    #[test]
    fn offset_counts_only_while_the_replica_vouches_for_it() {
        for (own, expected) in [("900", Some(900)), ("1", None), ("0", None)] {
            let text = format!(
                "master_replid2:0\r\nmaster_replid:ab\r\nmaster_repl_offset:900\r\nslave_repl_offset:{own}\r\n"
            );
            let (id, is_empty) = ("ab".into(), true);
            assert_eq!(
                Info(text).log(&mut None).unwrap(),
                Log::History {
                    id,
                    offset: expected,
                    is_empty,
                    is_append_only: false,
                    has_backlog: false,
                    loaded: None,
                }
            );
        }
    }
}
