//! A node's directory: one log for each shard, named by the shard's number and id.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, ensure};
use quorate_client::divergence::Tails;
use quorate_client::replica::ReplicaStorage;
use quorate_client::{GroupName, ShardId, ShardKey};

use crate::log::Log;

pub(crate) struct Disk {
    directory: PathBuf,
    tails: Arc<Tails>,
    /// Keeps a second process out.
    _lock: File,
}

/// Writes a file as a whole or not at all.
pub(crate) fn replace_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = File::create(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    std::fs::rename(&new, path)?;
    File::open(path.parent().unwrap_or(Path::new(".")))?.sync_all()
}

fn key_of(path: &Path) -> Option<ShardKey> {
    let name = path.file_name()?.to_str()?.strip_suffix(".log")?;
    let (number, id) = name.split_once('-')?;
    Some(ShardKey {
        name: GroupName::new(&format!("{}/{number}", crate::set())).ok()?,
        id: ShardId(u64::from_str_radix(id, 16).ok()?),
    })
}

impl Disk {
    pub(crate) fn open(directory: &Path, tails: Arc<Tails>) -> anyhow::Result<Self> {
        let shown = directory.display();
        std::fs::create_dir_all(directory).with_context(|| format!("create `{shown}`"))?;
        let lock = File::open(directory)?;
        lock.try_lock()
            .with_context(|| format!("lock `{shown}`, which another node may be using"))?;
        for file in std::fs::read_dir(directory)? {
            let path = file?.path();
            ensure!(
                path.extension().is_none_or(|it| it != "log") || key_of(&path).is_some(),
                "`{}` is a log of the example of 0.2.0, which this one cannot read; read its keys \
                 with that program, and start this one with an empty directory",
                path.display()
            );
        }
        Ok(Self {
            directory: directory.to_owned(),
            tails,
            _lock: lock,
        })
    }

    fn path(&self, shard: &ShardKey) -> PathBuf {
        let number = shard.name.as_str().rsplit('/').next().unwrap_or_default();
        self.directory.join(format!("{number}-{}.log", shard.id))
    }
}

impl ReplicaStorage for Disk {
    type Log = Log;

    fn list(&self) -> io::Result<Vec<ShardKey>> {
        let files = std::fs::read_dir(&self.directory)?;
        let keys = files.filter_map(|file| file.map(|it| key_of(&it.path())).transpose());
        keys.collect()
    }

    fn open(&self, shard: &ShardKey) -> io::Result<Log> {
        let path = self.path(shard);
        Log::open(&path).map_err(|error| {
            let shown = path.display();
            let why =
                format!("open `{shown}`: {error}; if it is damaged, move it away to load it anew");
            io::Error::new(error.kind(), why)
        })
    }

    fn delete(&self, shard: &ShardKey) -> io::Result<()> {
        // A former leader may return only after another node has got its replica.
        let log = self.path(shard).exists().then(|| self.open(shard));
        if let Some(log) = log.transpose()?
            && let Some(range) = log.own_tenure()
            && !self.tails.save(shard, range, log.tail(range.fork))
        {
            return Err(io::Error::other(
                "cannot save the writes of a copy that is to be deleted",
            ));
        }
        for extension in ["log", "confirmed", "led", "given"] {
            match std::fs::remove_file(self.path(shard).with_extension(extension)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => removed?,
            }
        }
        Ok(())
    }
}
