//! The life of the sessions: they log in, send requests, lose their connection, resume, and close.

use anyhow::Context;
use fastrand::Rng;
use quorate_zookeeper::tree::{BUILT_IN_PATHS, Create, Write, Zxid};
use quorate_zookeeper::wire::{Hello, ReadKind, Reply, Request, WatchMode, Welcome};

use super::generate::{Generator, JANITOR, login, sync};
use super::link::{Op, Seen};
use super::pair::{Links, Pair};

const SESSIONS: usize = 4;
/// Random requests between two sweeps. They must take less time than a container's 30 s.
const SWEEP_EVERY: usize = 1_000;
/// Sessions get ZooKeeper's maximum of 40 s, so none expires.
const TIMEOUT_MS: i32 = 60_000;

#[derive(Debug, Default)]
struct Session {
    /// `None` before it is opened.
    welcomes: Option<[Welcome; 2]>,
    links: Option<Links>,
    zxid_seen: Zxid,
}

pub(super) struct Player<'a> {
    pair: &'a mut Pair,
    random: Rng,
    generator: Generator,
    sessions: [Session; SESSIONS],
    sent: usize,
}

fn resumption(welcomes: &[Welcome; 2], zxid_seen: Zxid) -> [Hello; 2] {
    welcomes.clone().map(|welcome| Hello {
        zxid_seen,
        session: welcome.session,
        password: welcome.password,
        ..Hello::new(TIMEOUT_MS)
    })
}

fn open(pair: &mut Pair, server: usize, hello: Hello) -> anyhow::Result<Links> {
    let links = pair.connect(server, [hello.clone(), hello])?;
    links.context("both sides have refused a new session")
}

fn close() -> Op {
    Op::new("closeSession", Request::Close)
}

impl<'a> Player<'a> {
    pub(super) fn new(pair: &'a mut Pair, seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        Self {
            pair,
            generator: Generator::new(random.fork()),
            random,
            sessions: Default::default(),
            sent: 0,
        }
    }

    /// Sends at least this many random requests. Leaves an empty tree, and no session.
    pub(super) fn play(mut self, ops: usize) -> anyhow::Result<()> {
        while self.sent < ops {
            let sweep_at = ops.min(self.sent + SWEEP_EVERY);
            while self.sent < sweep_at {
                let at = self.random.usize(..SESSIONS);
                self.step(at)?;
            }
            sweep(self.pair)?;
            self.generator.forget_znodes();
        }
        for at in 0..SESSIONS {
            self.attach(at)?;
            self.send(at, vec![close()])?;
        }
        Ok(())
    }

    fn step(&mut self, at: usize) -> anyhow::Result<()> {
        if self.sessions[at].links.is_none() {
            return self.attach(at);
        }
        match self.random.u8(..100) {
            0 => {
                let ops = [self.generator.before_close(), vec![close()]].concat();
                self.send(at, ops)?;
                let welcomes = std::mem::take(&mut self.sessions[at]).welcomes;
                let hellos = resumption(&welcomes.expect("it was connected"), Zxid(0));
                self.pair.connect(self.random.usize(..), hellos)?;
            }
            1 => {
                self.send(at, vec![sync()])?;
                self.sessions[at].links = None;
            }
            2 => {
                self.send(at, vec![sync()])?;
                let old = self.sessions[at].links.take().expect("it is connected");
                self.attach(at)?;
                self.pair.await_end(old)?;
            }
            3..=4 => {
                let op = self.generator.last_of_connection();
                self.send_alone(at, op)?;
                self.sessions[at].links = None;
            }
            5..=7 => {
                let op = self.generator.solitary();
                self.send_alone(at, op)?;
            }
            8 => self.odd_handshake()?,
            other => {
                let count = if other < 70 {
                    1
                } else {
                    self.random.usize(2..24)
                };
                let ops = self.generator.pipeline(count);
                self.send(at, ops)?;
            }
        }
        Ok(())
    }

    /// Opens or resumes a session that has no connection, logs in, and sets watches again.
    fn attach(&mut self, at: usize) -> anyhow::Result<()> {
        let (session, server) = (&mut self.sessions[at], self.random.usize(..));
        if session.links.is_some() {
            return Ok(());
        }
        let links = match &session.welcomes {
            None => open(self.pair, server, Hello::new(TIMEOUT_MS))?,
            Some(welcomes) => {
                let links = self
                    .pair
                    .connect(server, resumption(welcomes, session.zxid_seen))?;
                links.context("a session has expired on both sides: the machine is too slow")?
            }
        };
        session.welcomes = Some(links.welcomes.clone());
        session.links = Some(links);
        let zxid_seen = session.zxid_seen;
        let mut ops = self.generator.logins(at);
        ops.push(self.generator.set_watches(zxid_seen));
        self.exchange(at, &ops)
    }

    /// A short session with an unusual handshake, and attempts to resume it.
    fn odd_handshake(&mut self) -> anyhow::Result<()> {
        let timeouts_ms = [-1, 0, 3_999, 4_001, 30_000, 40_001];
        let hello = Hello {
            read_only: [None, Some(false), Some(true)][self.random.usize(..3)],
            ..Hello::new(timeouts_ms[self.random.usize(..timeouts_ms.len())])
        };
        let server = self.random.usize(..);
        let mut links = open(self.pair, server, hello)?;
        if links.welcomes[0].timeout_ms >= 30_000 {
            let hellos = resumption(&links.welcomes, Zxid(0));
            drop(links);
            let mistake: fn(&mut Hello) = match self.random.u8(..4) {
                0 => |hello| hello.password[0] ^= 1,
                1 => |hello| hello.password.clear(),
                2 => |hello| hello.session ^= 1 << 40,
                _ => |hello| hello.zxid_seen = Zxid(1 << 50),
            };
            let mut wrong = hellos.clone();
            wrong.iter_mut().for_each(mistake);
            self.pair.connect(server, wrong)?;
            let resumed = self.pair.connect(server, hellos)?;
            links = resumed.context("both sides have refused to resume a session")?;
        }
        self.pair.exchange(&mut links, &[close()]).map(drop)
    }

    /// Sends a request with no other request or event under way.
    fn send_alone(&mut self, at: usize, op: Op) -> anyhow::Result<()> {
        self.exchange(at, &[sync()])?;
        self.sent += 1;
        self.exchange(at, &[op])
    }

    fn send(&mut self, at: usize, mut ops: Vec<Op>) -> anyhow::Result<()> {
        self.sent += ops.len();
        // Events that are due come before a reply, but not always before a pong.
        if ops.last().is_some_and(|op| op.request == Request::Ping) {
            ops.push(sync());
        }
        if self.pair.has_followers() {
            ops.insert(0, sync());
        }
        // ZooKeeper checks writes against the old ACL until the new one is committed.
        let sets_acl = |op: &Op| matches!(op.request, Request::Write(Write::SetAcl { .. }));
        (ops.split_inclusive(sets_acl)).try_for_each(|ops| self.exchange(at, ops))
    }

    fn exchange(&mut self, at: usize, ops: &[Op]) -> anyhow::Result<()> {
        let session = &mut self.sessions[at];
        let links = session.links.as_mut().expect("it is connected");
        for seen in self.pair.exchange(links, ops)? {
            if let Seen::Reply(at, zxid, result) = seen {
                // An error's zxid may have been excused, and so not be in the mapping.
                if result.is_ok() && ops[at].request != Request::Sasl {
                    session.zxid_seen = session.zxid_seen.max(zxid);
                }
                self.generator.learn(&ops[at].request, &result);
            }
        }
        Ok(())
    }
}

/// Compares the whole tree, and deletes it.
fn sweep(pair: &mut Pair) -> anyhow::Result<()> {
    let mut links = open(pair, 0, Hello::new(TIMEOUT_MS))?;
    pair.exchange(&mut links, &[login(JANITOR)])?;
    let (mut unread, mut deletes) = (vec!["/".to_owned()], vec![close()]);
    while let Some(path) = unread.pop() {
        let reads = [ReadKind::Data, ReadKind::Acl, ReadKind::ChildrenAndStat];
        let reads = reads.map(|kind| Op::new("sweep", Request::read(kind, &path)));
        if let Some(Seen::Reply(_, _, Ok(Reply::Children(names, _)))) =
            pair.exchange(&mut links, &reads)?.pop()
        {
            let parent = path.trim_end_matches('/');
            unread.extend(names.iter().map(|name| format!("{parent}/{name}")));
        }
        if !BUILT_IN_PATHS.contains(&path.as_str()) {
            let (path, version) = (path.into(), -1);
            deletes.push(Op::new(
                "sweep",
                Request::Write(Write::Delete { path, version }),
            ));
        }
    }
    for path in ["/", "/zookeeper"] {
        let (path, acl, version) = (path.into(), Create::open("", b"", 0).acl, -1);
        let open_again = Request::Write(Write::SetAcl { path, acl, version });
        pair.exchange(&mut links, &[Op::new("sweep", open_again)])?;
    }
    deletes.reverse();
    pair.exchange(&mut links, &deletes).map(drop)
}

/// Lets a TTL node and a session expire, and compares what a watcher sees.
pub(super) fn expiries(pair: &mut Pair) -> anyhow::Result<()> {
    let create = |create| Op::new("create", Request::Write(Write::Create(create)));
    let look = || {
        [
            sync(),
            Op::new("exists", Request::read(ReadKind::Stat, "/")),
        ]
    };
    let watch = || {
        Op::new(
            "addWatch",
            Request::AddWatch("/a".into(), WatchMode::Persistent),
        )
    };
    let mut watcher = open(pair, 0, Hello::new(TIMEOUT_MS))?;
    let with_ttl = Create {
        ttl_ms: 3_000,
        ..Create::open("/a", b"", Create::TTL)
    };
    pair.exchange(&mut watcher, &[watch(), create(with_ttl)])?;
    Pair::await_event(&mut watcher);
    pair.exchange(&mut watcher, &look())?;

    let mut silent = open(pair, 1, Hello::new(4_000))?;
    let ephemeral = Create::open("/a", b"", Create::EPHEMERAL);
    pair.exchange(&mut silent, &[create(ephemeral)])?;
    pair.exchange(&mut watcher, &look())?;
    Pair::await_event(&mut watcher);
    pair.exchange(&mut watcher, &look())?;
    let hellos = resumption(&silent.welcomes, Zxid(0));
    pair.await_end(silent)?;
    pair.connect(1, hellos).map(drop)
}
