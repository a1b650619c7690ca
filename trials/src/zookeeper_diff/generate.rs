//! Draws requests. Few names are used, so that requests meet each other's znodes and watches.

use fastrand::Rng;
use quorate_zookeeper::digest_of;
use quorate_zookeeper::tree::{Acl, BUILT_IN_PATHS, Create, Id, Path, Perms, Write, Written, Zxid};
use quorate_zookeeper::wire::{
    Code, Read, ReadKind, Reply, Request, SetWatches, WatchKind, WatchMode,
};

use super::link::{Edit, Op};

/// Every ACL gives this login all permissions, so that the tree can be read and deleted.
pub(super) const JANITOR: &str = "janitor:keys";
const LOGINS: [&str; 7] = ["ann:1", "bob:2", "zoë:ü:3", "ann:wrong", "bare", ":4", ""];
const NAMES: [&str; 8] = ["a", "a", "b", "b", "c", "a-", "a.b", "é"];
/// Invalid ones, and their valid neighbours.
const ODD_NAMES: [&str; 20] = [
    "", ".", "..", "...", ".a", "a/", "/a", "./a", "a\0", "\u{1}", "\u{1f}", " ", "\u{7f}",
    "\u{9f}", "\u{a0}", "\u{d7ff}", "\u{e000}", "\u{f900}", "\u{ffef}", "\u{fff0}",
];
const ODD_PATHS: [&str; 6] = ["", " ", "a", "a/b", "//", "/ "];
const IDS: [(&str, &str); 14] = [
    ("world", "anyone"),
    ("world", "anyone"),
    ("auth", ""),
    ("auth", "ignored"),
    ("ip", "127.0.0.1"),
    ("ip", "127.0.0.2"),
    ("ip", "127.9.9.9/8"),
    ("ip", "127.0.0.2/31"),
    ("ip", "10.0.0.0/0"),
    ("ip", "::1"),
    ("ip", "::/0"),
    ("x509", "CN=ann,O=example"),
    ("digest", ":hash"),
    ("digest", "ann:hash:"),
];
const INVALID_IDS: [(&str, &str); 16] = [
    ("world", "ann"),
    ("", ""),
    ("World", "anyone"),
    ("super", ""),
    ("sasl", "ann"),
    ("digest", "ann"),
    ("digest", "ann:"),
    ("digest", "a::b"),
    ("ip", "localhost"),
    ("ip", "127.0.0"),
    ("ip", "127.0.0.256"),
    ("ip", "127.0.0.1/33"),
    ("ip", "127.0.0.1/-1"),
    ("ip", "127.0.0.1/"),
    ("ip", "::1/129"),
    ("x509", "ann"),
];
const READS: [(&str, ReadKind); 7] = [
    ("exists", ReadKind::Stat),
    ("getData", ReadKind::Data),
    ("getChildren", ReadKind::Children),
    ("getChildren2", ReadKind::ChildrenAndStat),
    ("getACL", ReadKind::Acl),
    ("getEphemerals", ReadKind::Ephemerals),
    ("getAllChildrenNumber", ReadKind::DescendantCount),
];
const WATCH_KINDS: [WatchKind; 5] = [
    WatchKind::Children,
    WatchKind::Data,
    WatchKind::Any,
    WatchKind::Persistent,
    WatchKind::Recursive,
];
/// The largest frame that a server takes by default.
const FRAME_BYTES_MAX: usize = (1 << 20) - 1;
const NULL: [u8; 4] = [0xff; 4];

pub(super) fn sync() -> Op {
    Op::new("sync", Request::Sync("/".into()))
}

pub(super) fn login(secret: &str) -> Op {
    auth("digest", secret)
}

fn auth(scheme: &str, secret: &str) -> Op {
    let (scheme, secret) = (scheme.into(), secret.into());
    Op::new("auth", Request::Auth { scheme, secret })
}

/// A request from its opcode and its encoded fields.
fn raw(name: &'static str, opcode: i32, fields: &[&[u8]]) -> Op {
    Op::new(name, Request::Unknown(opcode)).edited(Edit::Append(fields.concat()))
}

fn int(value: i32) -> [u8; 4] {
    value.to_be_bytes()
}

fn text(bytes: impl AsRef<[u8]>) -> Vec<u8> {
    [&int(bytes.as_ref().len() as i32), bytes.as_ref()].concat()
}

pub(super) struct Generator {
    random: Rng,
    /// Znodes that probably exist.
    znodes: Vec<Path>,
}

impl Generator {
    pub(super) fn new(random: Rng) -> Self {
        let znodes = Vec::new();
        Self { random, znodes }
    }

    pub(super) fn forget_znodes(&mut self) {
        self.znodes.clear();
    }

    pub(super) fn learn(&mut self, request: &Request, result: &Result<Reply, Code>) {
        match (request, result) {
            (_, Ok(Reply::Written(Written::Created(path, _)))) => self.znodes.push(path.clone()),
            (_, Ok(Reply::Multi(steps))) => steps.iter().for_each(|step| self.learn(request, step)),
            (Request::Write(Write::Delete { path, .. }), Ok(_))
            | (Request::Read(Read { path, .. }), Err(Code::NO_NODE)) => {
                self.znodes.retain(|known| known != path);
            }
            _ => {}
        }
    }

    fn percent(&mut self, chance: u8) -> bool {
        self.random.u8(..100) < chance
    }

    fn pick<T: Clone>(&mut self, from: &[T]) -> T {
        from[self.random.usize(..from.len())].clone()
    }

    fn several<T>(&mut self, max: usize, mut draw: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..self.random.usize(..=max)).map(|_| draw(self)).collect()
    }

    /// Most often one of the newest, so that requests meet.
    fn znode(&mut self) -> Option<Path> {
        let among = self.pick(&[4, 4, 12, usize::MAX]);
        let newest = &self.znodes[self.znodes.len().saturating_sub(among)..];
        self.random.choice(newest).cloned()
    }

    fn child(&mut self) -> Path {
        let parent = self.znode().filter(|_| self.percent(75));
        let name = match self.percent(8) {
            true => self.pick(&ODD_NAMES),
            false => self.pick(&NAMES),
        };
        format!("{}/{name}", parent.as_deref().unwrap_or("")).into()
    }

    fn path(&mut self) -> Path {
        match self.random.u8(..100) {
            0..2 => self.pick(&ODD_PATHS).into(),
            2..7 => self.pick(&BUILT_IN_PATHS).into(),
            7..25 => self.child(),
            _ => self.znode().unwrap_or_else(|| self.child()),
        }
    }

    fn version(&mut self) -> i32 {
        self.pick(&[-1, -1, -1, -1, -1, -1, -1, -1, 0, 0, 0, 1, 2, -2])
    }

    fn data(&mut self) -> Option<Vec<u8>> {
        let length = match self.random.u8(..100) {
            0..10 => return None,
            // More than one of Quorate's batches holds.
            10 => 20_000,
            _ => self.random.usize(..6),
        };
        Some(vec![self.random.u8(..); length])
    }

    fn acl_entry(&mut self) -> Acl {
        let id = match self.random.u8(..100) {
            0..30 => digest_of(self.pick(&LOGINS).as_bytes()),
            other => {
                let (scheme, name) = self.pick(if other < 38 { &INVALID_IDS } else { &IDS });
                Id::new(scheme, name)
            }
        };
        let any = self.random.i32(0..32);
        let perms = Perms(self.pick(&[31, 31, any, any, any, any, 0, 32, -1]));
        Acl { perms, id }
    }

    fn acl(&mut self, open_percent: u8) -> Vec<Acl> {
        if self.percent(open_percent) {
            return vec![Acl::anyone(Perms::ALL)];
        }
        let mut acl = self.several(4, Self::acl_entry);
        if let Some(repeated) = acl.first().cloned() {
            let (perms, id) = (Perms::ALL, digest_of(JANITOR.as_bytes()));
            acl.push(Acl { perms, id });
            acl.extend(self.percent(20).then_some(repeated));
        }
        acl
    }

    /// The TTLs are too long to end during a trial.
    fn create(&mut self) -> Create {
        let mode = self.pick(&[0, 0, 0, 0, 0, 1, 1, 2, 3, 4, 5, 6]);
        let ttl_ms = match mode {
            Create::TTL.. => self.pick(&[3_600_000, 3_600_000, (1 << 40) - 1, 1 << 40, 0, -2]),
            _ => -1,
        };
        Create {
            path: if self.percent(92) {
                self.child()
            } else {
                self.path()
            },
            data: self.data().as_deref().map(Into::into),
            acl: self.acl(70),
            mode,
            ttl_ms,
            wants_stat: self.random.bool(),
        }
    }

    fn write(&mut self) -> (&'static str, Write) {
        let (path, version) = (self.path(), self.version());
        match self.random.u8(..10) {
            0..3 => ("delete", Write::Delete { path, version }),
            3..6 => {
                let data = self.data().as_deref().map(Into::into);
                (
                    "setData",
                    Write::SetData {
                        path,
                        data,
                        version,
                    },
                )
            }
            _ => {
                let create = self.create();
                let name = match create.mode {
                    Create::CONTAINER => "createContainer",
                    Create::TTL.. => "createTTL",
                    _ if create.wants_stat => "create2",
                    _ => "create",
                };
                (name, Write::Create(create))
            }
        }
    }

    fn multi(&mut self) -> Vec<Write> {
        let mut steps = Vec::new();
        let znodes = self.znodes.clone();
        for _ in 0..self.random.usize(..5) {
            let (path, version) = (self.path(), self.version());
            let step = match self.percent(20) {
                true => Write::Check { path, version },
                false => self.write().1,
            };
            // Later steps see earlier ones.
            if let Write::Create(create) = &step {
                self.znodes.push(create.path.clone());
            }
            steps.push(step);
        }
        self.znodes = znodes;
        steps
    }

    fn read(&mut self, among: &[(&'static str, ReadKind)]) -> (&'static str, Read) {
        let ((name, kind), mut path, watch) = (self.pick(among), self.path(), self.random.bool());
        let is_avoided = kind == ReadKind::DescendantCount && path.is_empty();
        if is_avoided || (kind == ReadKind::Ephemerals && self.random.bool()) {
            path = self.pick(&["/", " / ", "/a", "/a/"]).into();
        }
        (name, Read { kind, path, watch })
    }

    fn set_acl(&mut self, path: Path) -> Op {
        let (acl, version) = (self.acl(30), self.version());
        Op::new(
            "setACL",
            Request::Write(Write::SetAcl { path, acl, version }),
        )
    }

    /// Requests that can be sent at once.
    pub(super) fn pipeline(&mut self, count: usize) -> Vec<Op> {
        (0..count).map(|_| self.op()).collect()
    }

    /// A session's last requests, which give its end several znodes to delete.
    pub(super) fn before_close(&mut self) -> Vec<Op> {
        let ephemerals = self.several(5, |this| {
            let create = Create::open(&this.child(), b"", Create::EPHEMERAL_SEQUENTIAL);
            Op::new("create", Request::Write(Write::Create(create)))
        });
        [self.pipeline(2), ephemerals].concat()
    }

    fn op(&mut self) -> Op {
        let (path, kind) = (self.path(), self.pick(&WATCH_KINDS));
        let (name, request) = match self.random.u8(..100) {
            0..34 => {
                let (name, write) = self.write();
                (name, Request::Write(write))
            }
            34..38 => return self.set_acl(path),
            38..46 => ("multi", Request::Multi(self.multi())),
            46..78 => {
                let (name, read) = self.read(&READS);
                (name, Request::Read(read))
            }
            78..81 => {
                let reads = self.several(4, |this| this.read(&READS[1..3]).1);
                ("multiRead", Request::MultiRead(reads))
            }
            81..85 => {
                let mode = self.pick(&[WatchMode::Persistent, WatchMode::Recursive]);
                ("addWatch", Request::AddWatch(path, mode))
            }
            85..89 => ("checkWatches", Request::CheckWatches(path, kind)),
            89..93 => ("removeWatches", Request::RemoveWatches(path, kind)),
            93 => ("sync", Request::Sync(path)),
            94 => ("ping", Request::Ping),
            95 => ("whoAmI", Request::WhoAmI),
            96 => ("reconfig", Request::Reconfig),
            _ => return self.unusual(&path),
        };
        Op::new(name, request)
    }

    /// A frame that Java's client never sends, with the same answer on both sides.
    fn unusual(&mut self, path: &str) -> Op {
        const NAME: &str = "unusual";
        let create = |create| Op::new(NAME, Request::Write(Write::Create(create)));
        let (path, child, plain) = (text(path), text(&*self.child()), self.create());
        let janitor = digest_of(JANITOR.as_bytes());
        let janitor = [&int(31)[..], &text("digest"), &text(&*janitor.name)].concat();
        match self.random.u8(..11) {
            0 => create(Create {
                mode: self.pick(&[-1, 7, 8, 1 << 16]),
                ..plain
            }),
            // A TTL with any mode, and none with any mode.
            1 => create(Create {
                ttl_ms: self.pick(&[0, 3_600_000]),
                ..plain
            }),
            2 => create(Create {
                ttl_ms: -1,
                ..plain
            }),
            3 => raw(NAME, 1, &[&child, &NULL, &NULL, &int(0)]),
            // kazoo writes empty strings as null.
            4 => {
                let acl = [&int(2)[..], &int(31), &text("auth"), &NULL, &janitor].concat();
                raw(NAME, 15, &[&child, &NULL, &acl, &int(0)])
            }
            5 => raw(NAME, 5, &[&text(b"/a\xff"), &NULL, &int(-1)]),
            6 => raw(NAME, 4, &[&path, &[2]]),
            7 => raw(NAME, 103, &[&NULL]),
            8 => raw(NAME, 105, &[&[0; 8 + 5 * 4]]),
            // Only here, where no reply repeats the path.
            9 => create(Create::open("/😀", b"", plain.mode)),
            _ => create(plain).edited(Edit::Append(vec![7; 9])),
        }
    }

    /// A request that is sent alone, because the answers or their order may differ otherwise.
    pub(super) fn solitary(&mut self) -> Op {
        let mut create = self.create();
        match self.random.u8(..16) {
            0..6 => login(self.pick(&LOGINS)),
            6 => auth("ip", "ignored"),
            7 => sync().edited(Edit::Pad(FRAME_BYTES_MAX)),
            8 => raw("null", 4, &[&NULL, &[0]]),
            9 => raw("null", 2, &[&NULL, &int(-1)]),
            10 => raw("null", 101, &[&[0; 8], &NULL, &NULL, &NULL]),
            11..13 => {
                (create.mode, create.ttl_ms) = (self.pick(&[-1, 5, 6, 7]), -1);
                let steps = [self.multi(), vec![Write::Create(create)]].concat();
                Op::new("multi", Request::Multi(steps))
            }
            // The opcode and the mode disagree about a container, which shows only after 30 s.
            other => {
                (create.mode, create.ttl_ms) = (self.pick(&[0, 2, Create::CONTAINER]), -1);
                let opcode = [1, 15, 19][usize::from(other - 13)];
                Op::new("unusual", Request::Write(Write::Create(create)))
                    .edited(Edit::Opcode(opcode))
            }
        }
    }

    /// A request after which Quorate closes the connection.
    pub(super) fn last_of_connection(&mut self) -> Op {
        const NAME: &str = "malformed";
        let (path, version) = (self.path(), -1);
        let (read, write) = (self.read(&READS[1..3]).1, self.write().1);
        let in_multi = |write| Op::new(NAME, Request::Multi(vec![write]));
        match self.random.u8(..13) {
            0 => Op::new("sasl", Request::Sasl),
            1 => auth(
                self.pick(&["world", "auth", "x509", "sasl", "other", ""]),
                "ann",
            ),
            2 => Op::new(
                "unknown",
                Request::Unknown(self.pick(&[0, 10, 23, 108, -1])),
            ),
            3 => Op::new("check", Request::Write(Write::Check { path, version })),
            4 => Op::new(NAME, Request::Write(write)).edited(Edit::Truncate),
            5 => Op::new(NAME, Request::Read(read)).edited(Edit::Truncate),
            6 => in_multi(write).edited(Edit::Truncate),
            7 => in_multi(write).edited(Edit::Opcode(22)),
            8 => in_multi(Write::SetAcl {
                path,
                acl: self.acl(100),
                version,
            }),
            9 => Op::new(NAME, Request::MultiRead(vec![read])).edited(Edit::Opcode(14)),
            10 => raw(NAME, self.pick(&[17, 18, 106]), &[&text(&*path), &int(6)]),
            11 => raw(NAME, 4, &[&int(self.pick(&[-2, 1 << 30]))]),
            _ => sync().edited(Edit::Length(self.pick(&[-1, FRAME_BYTES_MAX as i32 + 1]))),
        }
    }

    /// The logins of a session's new connection. The first session has none.
    pub(super) fn logins(&mut self, session: usize) -> Vec<Op> {
        let own = session.checked_sub(1).map(|at| login(LOGINS[at]));
        let more = self.several(session.min(1), |this| login(this.pick(&LOGINS)));
        own.into_iter().chain(more).collect()
    }

    pub(super) fn set_watches(&mut self, zxid_seen: Zxid) -> Op {
        let lasting = self.pick(&[0, 2]);
        let set = SetWatches {
            zxid_seen,
            data: self.several(5, Self::path),
            missing: self.several(3, Self::child),
            children: self.several(5, Self::path),
            persistent: self.several(lasting, Self::path),
            recursive: self.several(lasting, Self::path),
        };
        Op::new("setWatches", Request::SetWatches(Box::new(set)))
    }
}
