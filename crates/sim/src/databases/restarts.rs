//! Databases that restart, from whatever their files have kept.

use quorate_failover::{Loaded, Shutdown, Stored};

use super::redis::{Mode, Redis};
use super::{HOSTS, TTL_MS, Weather, World};

/// What a database restarts from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum File {
    None,
    /// It has the history and the offset.
    Snapshot,
    /// An append-only file without markers, as Redis writes it without the fence.
    Unmarked,
    Marked,
    /// A primary's append-only file that lacks nothing, unless somebody has put back an older one.
    Synced {
        is_put_back: bool,
    },
}

/// A copy of a host's disk, taken while the host was shut down.
#[derive(Clone, Debug)]
pub(super) struct Image {
    redis: Redis,
    stored: Stored,
}

impl World {
    /// Redis restarts with less than it had, or the agent loses its own file.
    pub(super) fn lose_data(&mut self, at: usize, until_ms: u64) {
        let files = [
            Some(File::None),
            Some(File::Snapshot),
            Some(File::Marked),
            Some(File::Synced { is_put_back: true }),
            Some(File::Unmarked),
            None,
        ];
        // The last two leave copies that nobody can put in order.
        let count = files.len() - 2 * usize::from(self.weather == Weather::Recovering);
        self.note_loss(at);
        match files[self.random.usize(..count)] {
            Some(File::Unmarked) if self.random.bool() => {
                self.restart_redis(at, File::None, until_ms);
                self.swap_files(at);
            }
            Some(file) => self.restart_redis(at, file, until_ms),
            None => {
                self.hosts[at].stored = Stored::default();
                self.dismiss_stranger(at);
                self.restart_agent(at, until_ms);
            }
        }
    }

    /// All hosts go off at once, and come back one by one.
    pub(super) fn cut_power(&mut self, until_ms: u64) {
        self.count("power cuts");
        for at in 0..HOSTS {
            let until_ms = until_ms + self.random.u64(..2 * TTL_MS);
            let file = [File::Snapshot, File::Marked][self.random.usize(..2)];
            self.note_loss(at);
            self.restart_redis(at, file, until_ms);
            self.reboot(at, until_ms);
        }
    }

    fn reboot(&mut self, at: usize, until_ms: u64) {
        self.hosts[at].booted_ms = self.now_ms;
        self.restart_agent(at, until_ms);
    }

    /// All hosts are shut down in order. One of them stays off for long, or comes back with older
    /// data: only its database's files, or its whole disk as it was at the last shutdown.
    pub(super) fn shut_down_site(&mut self, until_ms: u64) {
        self.count("orderly shutdowns");
        let (odd, fault) = (self.random.usize(..HOSTS), self.random.u8(..3));
        let earlier = self.hosts[odd].image.take();
        for at in 0..HOSTS {
            let stays_off = at == odd && fault == 0;
            let until_ms = until_ms + self.random.u64(..if stays_off { 10 } else { 2 } * TTL_MS);
            self.note_loss(at);
            self.shut_down(at, until_ms, at == odd && fault == 1);
            self.reboot(at, until_ms);
        }
        if let Some(Image { redis, stored }) = earlier.filter(|_| fault == 2) {
            self.count("hosts restored from an image");
            // The image lacks the agent's last promises.
            let stopped_until_ms = self.now_ms + TTL_MS;
            self.hosts[odd].redis = Redis {
                stopped_until_ms,
                ..redis
            };
            self.hosts[odd].stored = stored;
            self.reboot(odd, stopped_until_ms);
            self.forget_lost_writes();
        }
    }

    fn shut_down(&mut self, at: usize, until_ms: u64, is_put_back: bool) {
        let file = [File::Snapshot, File::Marked][self.random.usize(..2)];
        let redis = &mut self.hosts[at].redis;
        if redis.run == 0 {
            redis.stopped_until_ms = until_ms;
            return;
        }
        let offset = redis.writes.len() as u64;
        redis.shutdown = redis.dropped.is_none().then(|| Shutdown {
            run: redis.run.to_string(),
            history: redis.files.0.to_string(),
            filed: offset,
            offset,
        });
        if !is_put_back {
            redis.files.1 = redis.writes.len();
        }
        self.restart_redis(at, file, until_ms);
        let host = &mut self.hosts[at];
        let (redis, stored) = (host.redis.clone(), host.stored.clone());
        host.image = Some(Image { redis, stored });
    }

    /// It keeps its vote only if its agent has seen it last, so this may count as a loss.
    pub(super) fn crash_synced_primary(&mut self, until_ms: u64) {
        let may_lose = self.weather != Weather::Rough || self.is_whole() && self.has_all_votes();
        let Some(at) = self.writable().next().filter(|_| may_lose) else {
            return;
        };
        self.count("synced primaries that crash");
        self.note_loss(at);
        self.restart_redis(at, File::Synced { is_put_back: false }, until_ms);
    }

    fn note_loss(&mut self, at: usize) {
        self.count("databases that lose data");
        self.merges.has_damage = true;
        self.intact_primary.take_if(|primary| *primary == at);
    }

    fn restart_redis(&mut self, at: usize, file: File, until_ms: u64) {
        let (old, seen) = (self.hosts[at].redis.clone(), self.last_seen_offset(at));
        let oldest = old.files.1.min(old.writes.len());
        let (length, is_synced) = match file {
            File::Synced { is_put_back: false } => (old.writes.len(), true),
            // A backup is older than the agent's last look.
            File::Synced { .. } if old.mode == Mode::Primary && oldest < seen => {
                (self.random.usize(oldest..seen.min(old.writes.len())), true)
            }
            _ => (self.random.usize(oldest..=old.writes.len()), false),
        };
        let mut redis = Redis {
            stopped_until_ms: until_ms,
            shutdown: old.shutdown,
            ..Redis::default()
        };
        if file != File::None && old.dropped.is_none() {
            (redis.writes, redis.files) = (old.writes[..length].to_vec(), old.files);
            match file {
                File::Snapshot => redis.history = old.files.0,
                File::Marked | File::Synced { .. } => {
                    redis.loaded = Some(Loaded {
                        history: old.files.0.to_string(),
                        offset: length as u64,
                        is_exact: true,
                        is_synced,
                        before: None,
                    });
                }
                File::None | File::Unmarked => {}
            }
        }
        self.hosts[at].redis = redis;
        if self.weather == Weather::Recovering {
            self.forget_lost_writes();
        }
    }

    /// How many writes the agent has last seen in its database's history.
    fn last_seen_offset(&self, at: usize) -> usize {
        let host = &self.hosts[at];
        let seen = host.agent.as_ref().and_then(|agent| agent.last_seen);
        seen.filter(|(history, _)| *history == host.redis.history)
            .map_or(0, |(_, offset)| offset)
    }

    /// A recovery need not keep a write that no copy in the set has.
    fn forget_lost_writes(&mut self) {
        let (state, members) = (self.cluster.state(), self.members());
        let shard = state.shard_reader().shard(&super::servers::shard());
        let counts = |host: &&super::Host| match members.len() {
            0 | 1 => shard.is_some_and(|it| it.replicas.iter().any(|it| it.node == host.name)),
            _ => members.contains(&host.name),
        };
        let kept = self.hosts.iter().filter(counts);
        let kept = kept.flat_map(|host| host.redis.writes.iter().copied());
        let kept = kept.collect();
        self.confirmed = &self.confirmed & &kept;
        self.merges.note_kept(&kept);
    }
}
