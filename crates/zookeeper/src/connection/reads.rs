//! Answers reads from one version of the tree, and sets their watches in the same step.

use quorate_coord::tree::{Acl, Id, Path, Perms, TreeStore, Znode, Zxid, allows};
use quorate_types::SessionId;

use crate::connection::identities::without_hash;
use crate::watches::{ConnectionId, Modes, Watches};
use crate::wire::{Code, EventKind, Read, ReadKind, Reply, SetWatches, WatchEvent};

/// A multi stops reading at this size of its answer. It may name one large znode many times.
const MULTI_ANSWER_BYTES_MAX: usize = 64 << 20;

pub(super) struct Reader<'a> {
    pub(super) tree: &'a TreeStore,
    pub(super) watches: &'a mut Watches,
    pub(super) connection: ConnectionId,
    pub(super) session: SessionId,
    pub(super) identities: &'a [Id],
    /// Counts the znodes that reads visit.
    pub(super) visits: &'a mut usize,
}

impl<'a> Reader<'a> {
    fn may(&self, znode: &Znode, wanted: Perms) -> bool {
        allows(znode.acl(), wanted, self.identities)
    }

    fn find(&self, path: &str, wanted: Perms) -> Result<&'a Znode, Code> {
        let znode = self.tree.get(path).ok_or(Code::NO_NODE)?;
        self.may(znode, wanted)
            .then_some(znode)
            .ok_or(Code::NO_AUTH)
    }

    fn watch(&mut self, read: &Read, mode: Modes) {
        if read.watch {
            self.watches.add(self.connection, &read.path, mode);
        }
    }

    pub(super) fn read(&mut self, read: &Read) -> Result<Reply, Code> {
        let path = &*read.path;
        match read.kind {
            ReadKind::Stat if path.contains('\0') => Err(Code::BAD_ARGUMENTS),
            ReadKind::Stat => {
                let found = self.find(path, Perms::READ);
                if found != Err(Code::NO_AUTH) {
                    self.watch(read, Modes::DATA);
                }
                Ok(Reply::Stat(found?.stat()))
            }
            ReadKind::Data => {
                let znode = self.find(path, Perms::READ)?;
                self.watch(read, Modes::DATA);
                Ok(Reply::Data(znode.to_blob(), znode.stat()))
            }
            ReadKind::Children | ReadKind::ChildrenAndStat => {
                let znode = self.find(path, Perms::READ)?;
                self.watch(read, Modes::CHILDREN);
                *self.visits += znode.stat().children as usize;
                let names = self.tree.children(path).map(|(name, _)| name.into());
                let stat = (read.kind == ReadKind::ChildrenAndStat).then(|| znode.stat());
                Ok(Reply::Children(names.collect(), stat))
            }
            ReadKind::Acl => self.acl(path),
            ReadKind::Ephemerals => {
                // Java trims no Unicode spaces, and a name may consist of them.
                let trimmed = path.trim_matches(|c| c <= ' ');
                let prefix = if matches!(trimmed, "" | "/") {
                    ""
                } else {
                    path
                };
                let own = (self.tree.ephemerals_of(self.session)).inspect(|_| *self.visits += 1);
                let paths = own.filter(|path| path.starts_with(prefix));
                Ok(Reply::Children(paths.map(Path::from).collect(), None))
            }
            ReadKind::DescendantCount => {
                self.find(path, Perms::READ)?;
                let count = self.tree.descendant_count(path);
                *self.visits += count;
                Ok(Reply::Number(i32::try_from(count).unwrap_or(i32::MAX)))
            }
        }
    }

    /// `None` if the answer would be too large.
    pub(super) fn read_all(&mut self, reads: &[Read]) -> Option<Reply> {
        let mut bytes = 0;
        let steps = reads.iter().map(|read| {
            let step = self.read(read);
            bytes += match &step {
                Ok(Reply::Data(Some(data), _)) => data.len(),
                Ok(Reply::Children(names, _)) => names.iter().map(|name| 32 + name.len()).sum(),
                _ => 0,
            };
            (bytes <= MULTI_ANSWER_BYTES_MAX).then_some(step)
        });
        steps.collect::<Option<_>>().map(Reply::Multi)
    }

    /// Only an administrator of the znode sees the hashes of passwords.
    fn acl(&self, path: &str) -> Result<Reply, Code> {
        let znode = self.find(path, Perms(Perms::READ.0 | Perms::ADMIN.0))?;
        let masked = |entry: &Acl| Acl {
            perms: entry.perms,
            id: without_hash(&entry.id, ":x"),
        };
        let acl = match self.may(znode, Perms::ADMIN) {
            true => znode.acl().to_vec(),
            false => znode.acl().iter().map(masked).collect(),
        };
        Ok(Reply::Acl(acl, znode.stat()))
    }

    /// Sets the watches of an earlier connection again, and returns the events of those that would
    /// have fired meanwhile. Watches that stay report nothing that they have missed.
    pub(super) fn restore(&mut self, set: &SetWatches) -> Vec<WatchEvent> {
        let seen = set.zxid_seen;
        let mut missed = Vec::new();
        let mut restore = |paths: &[Path], mode, fires: &dyn Fn(Option<&Znode>) -> Option<_>| {
            for path in paths {
                let znode = self.tree.get(path);
                match fires(znode) {
                    None => self.watches.add(self.connection, path, mode),
                    Some(kind) if znode.is_none_or(|znode| self.may(znode, Perms::READ)) => {
                        let (zxid, path) = (Zxid(-1), path.clone());
                        missed.push(WatchEvent { zxid, kind, path });
                    }
                    Some(_) => {}
                }
            }
        };
        restore(&set.data, Modes::DATA, &|znode| match znode {
            Some(znode) => (znode.stat().mzxid > seen).then_some(EventKind::DataChanged),
            None => Some(EventKind::Deleted),
        });
        restore(&set.missing, Modes::DATA, &|znode| {
            znode.map(|_| EventKind::Created)
        });
        restore(&set.children, Modes::CHILDREN, &|znode| match znode {
            Some(znode) => (znode.stat().pzxid > seen).then_some(EventKind::ChildrenChanged),
            None => Some(EventKind::Deleted),
        });
        restore(&set.persistent, Modes::PERSISTENT, &|_| None);
        restore(&set.recursive, Modes::RECURSIVE, &|_| None);
        missed
    }
}
