//! Does the same on both sides, and compares what comes back. The left side is the reference, and
//! callers see only its zxids and answers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Context;
use quorate_zookeeper::tree::Zxid;
use quorate_zookeeper::wire::{Hello, Reply, Request, Welcome};

use super::Options;
use super::known::{self, AVOIDED, KNOWN, Known};
use super::link::{Link, Op, Seen};
use super::mapping::Mapping;
use super::servers::{Program, Servers};

/// How far a transaction's time may lie outside the time in which its request was under way.
const CLOCK_SLACK_MS: i64 = 100;

/// An unintended difference.
#[derive(Debug)]
pub(super) struct Difference(String);

impl fmt::Display for Difference {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(&self.0)
    }
}

impl std::error::Error for Difference {}

/// A session's connection to each side.
#[derive(Debug)]
pub(super) struct Links {
    links: [Link; 2],
    /// As each side has answered the handshake.
    pub(super) welcomes: [Welcome; 2],
}

/// What was compared.
#[derive(Debug, Default)]
pub(super) struct Report {
    /// How often each kind of request or event had each result.
    results: BTreeMap<&'static str, BTreeMap<String, usize>>,
    requests: usize,
    known: BTreeMap<Known, usize>,
    pub(super) differences: usize,
}

#[derive(Debug)]
pub(super) struct Pair {
    servers: [Servers; 2],
    mapping: Mapping,
    /// The left side's transactions that have ended a session.
    session_ends: BTreeSet<Zxid>,
    /// The timeout that each of the left side's sessions was opened with.
    timeouts_ms: BTreeMap<i64, i32>,
    report: Report,
    options: Options,
    loses_watches: bool,
}

fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_millis() as i64)
}

impl Pair {
    pub(super) fn start(
        [left, right]: [Program<'_>; 2],
        options: &Options,
    ) -> anyhow::Result<Self> {
        let mut servers = [Servers::start(left)?, Servers::start(right)?];
        servers.iter_mut().try_for_each(Servers::ready)?;
        Ok(Self {
            servers,
            mapping: Mapping::new(),
            session_ends: BTreeSet::new(),
            timeouts_ms: BTreeMap::new(),
            report: Report::default(),
            options: options.clone(),
            loses_watches: false,
        })
    }

    /// Stops the servers.
    pub(super) fn into_report(self) -> Report {
        self.report
    }

    /// From now on, the right side is not asked to watch anything by a read.
    pub(super) fn plant_lost_watches(&mut self) {
        self.loses_watches = true;
    }

    /// Whether a session sees the others' writes only after a `sync`.
    pub(super) fn has_followers(&self) -> bool {
        self.options.servers > 1
    }

    /// Sends each side its handshake. `None` if they have refused it.
    pub(super) fn connect(
        &mut self,
        server: usize,
        mut hellos: [Hello; 2],
    ) -> anyhow::Result<Option<Links>> {
        hellos[1].zxid_seen = self.mapping.translate(hellos[1].zxid_seen);
        let open = |side: usize| {
            let addresses = self.servers[side].ensemble.addresses();
            let address = &addresses[server % addresses.len()];
            Link::open(address, &hellos[side]).with_context(|| format!("connect to {address}"))
        };
        let ((left_link, left), (right_link, right)) = (open(0)?, open(1)?);
        let mut both = [vec![left], vec![right]];
        let mut links = None;
        if let [[Seen::Welcome(left)], [Seen::Welcome(right)]] =
            both.each_mut().map(|all| &mut all[..])
            && left.session != 0
        {
            let welcomes = [left.clone(), right.clone()];
            if hellos[0].session == 0 {
                self.mapping.sessions[0].push(left.session);
                self.mapping.sessions[1].push(right.session);
                self.timeouts_ms.insert(left.session, left.timeout_ms);
            } else if left.timeout_ms != right.timeout_ms
                && self.timeouts_ms.get(&left.session) == Some(&right.timeout_ms)
            {
                left.timeout_ms = right.timeout_ms;
                self.meet([Known::Timeout]);
            }
            links = Some(Links {
                links: [left_link, right_link],
                welcomes,
            });
        }
        let result = match (hellos[0].session, &links) {
            (_, None) => "refused",
            (0, _) => "opened",
            _ => "resumed",
        };
        self.count("handshake", result.to_owned());
        self.compare(&|| format!("  {:?}\n", hellos[0]), both)?;
        Ok(links)
    }

    /// Sends requests at once, and returns the left side's answers.
    pub(super) fn exchange(&mut self, links: &mut Links, ops: &[Op]) -> anyhow::Result<Vec<Seen>> {
        let sent_ms = now_ms();
        links.links[0].send(ops);
        links.links[1].send(&Vec::from_iter(ops.iter().map(|op| self.for_right(op))));
        let mut both = links.links.each_mut().map(|link| link.receive(ops));
        let answers = both[0].clone();
        self.report.requests += ops.len();
        answers.iter().for_each(|seen| self.count_frame(ops, seen));
        if let [op] = ops
            && both[0] != both[1]
            && let Some(known) = known::explain(op, &both[0], &both[1])
        {
            self.meet([known]);
            return Ok(answers);
        }
        self.learn(ops, &both, sent_ms);
        let mut met = Vec::new();
        known::sort(
            &mut both[0],
            |zxid| self.session_ends.contains(&zxid),
            &mut met,
        );
        self.meet(met);
        let is_end =
            |zxid| (self.session_ends.iter()).any(|end| self.mapping.translate(*end) == zxid);
        known::sort(&mut both[1], is_end, &mut Vec::new());
        let session = links.welcomes[0].session;
        let sent = || {
            let lines = ops.iter().enumerate().map(|(at, op)| {
                let (request, edit) = (&op.request, &op.edit);
                line(&format!("session {session:x}, {at}"), &(request, edit))
            });
            lines.collect()
        };
        self.compare(&sent, both)?;
        Ok(answers)
    }

    /// Waits until both sides have sent an event.
    pub(super) fn await_event(links: &mut Links) {
        links.links.iter_mut().for_each(Link::await_frame);
    }

    /// Expects both sides to close the connection.
    pub(super) fn await_end(&mut self, links: Links) -> anyhow::Result<()> {
        let both = links.links.map(|mut link| vec![link.await_end()]);
        self.compare(
            &|| "  nothing, on a connection that must end\n".to_owned(),
            both,
        )
    }

    fn for_right(&self, op: &Op) -> Op {
        let mut op = op.clone();
        match &mut op.request {
            Request::SetWatches(set) => set.zxid_seen = self.mapping.translate(set.zxid_seen),
            Request::Read(read) => read.watch &= !self.loses_watches,
            _ => {}
        }
        op
    }

    /// Pairs the zxids of the replies. Events need them, and may come first.
    fn learn(&mut self, ops: &[Op], both: &[Vec<Seen>; 2], sent_ms: i64) {
        let during_ms = sent_ms - CLOCK_SLACK_MS..=now_ms() + CLOCK_SLACK_MS;
        let [left, right] = both.each_ref().map(|all| {
            all.iter().filter_map(|seen| match seen {
                Seen::Reply(at, zxid, result) => Some((*at, *zxid, result)),
                _ => None,
            })
        });
        for ((at, left, result), (_, right, _)) in left.zip(right) {
            let has_written = match (&ops[at].request, result) {
                (_, Ok(Reply::Written(_))) => true,
                (Request::Multi(_), Ok(Reply::Multi(steps))) => steps.iter().all(Result::is_ok),
                _ => false,
            };
            if self.mapping.learn([left, right], has_written, &during_ms) {
                self.meet([Known::Zxids]);
            } else if ops[at].request == Request::Close {
                self.session_ends.insert(left);
            }
        }
    }

    fn compare(
        &mut self,
        sent: &dyn Fn() -> String,
        mut both: [Vec<Seen>; 2],
    ) -> anyhow::Result<()> {
        for (side, all) in both.iter_mut().enumerate() {
            all.iter_mut()
                .for_each(|seen| self.mapping.normalize(side, seen));
        }
        let is_equal = both[0] == both[1] && !both[0].contains(&Seen::Silent);
        if is_equal && !self.options.trace {
            return Ok(());
        }
        let mut text = format!("after {} requests, sent:\n{}", self.report.requests, sent());
        let same = both[0]
            .iter()
            .zip(&both[1])
            .take_while(|(a, b)| a == b)
            .count();
        text.extend(both[0][..same].iter().map(|seen| line("both", seen)));
        for (servers, all) in self.servers.iter_mut().zip(&both) {
            text.extend(
                all[same..]
                    .iter()
                    .take(4)
                    .map(|seen| line(servers.name, seen)),
            );
            text.extend(servers.ensemble.last_words());
        }
        if !is_equal {
            self.report.differences += 1;
            text.insert_str(0, "a difference ");
            if self.report.differences >= self.options.differences {
                return Err(Difference(text).into());
            }
        }
        print!("{text}");
        Ok(())
    }

    fn meet(&mut self, met: impl IntoIterator<Item = Known>) {
        for known in met {
            *self.report.known.entry(known).or_default() += 1;
        }
    }

    fn count(&mut self, name: &'static str, result: String) {
        let results = self.report.results.entry(name).or_default();
        *results.entry(result).or_default() += 1;
    }

    fn count_frame(&mut self, ops: &[Op], seen: &Seen) {
        match seen {
            Seen::Reply(at, _, Ok(Reply::Multi(steps))) if steps.iter().any(Result::is_err) => {
                self.count(ops[*at].name, "a step failed".to_owned());
            }
            Seen::Reply(at, _, Ok(_)) => self.count(ops[*at].name, "ok".to_owned()),
            Seen::Reply(at, _, Err(code)) => self.count(ops[*at].name, format!("{code:?}")),
            Seen::Event(event) => self.count("event", format!("{:?}", event.kind)),
            _ => {}
        }
    }
}

fn line(label: &str, value: &impl fmt::Debug) -> String {
    format!("  {label}: {:.1000}\n", format!("{value:?}"))
}

impl fmt::Display for Report {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(to, "{} requests, and ZooKeeper's answers:", self.requests)?;
        for (name, results) in &self.results {
            let mut row = String::new();
            for (result, count) in results {
                write!(row, ", {count} {result}")?;
            }
            writeln!(to, "  {name:<21}{}", &row[2..])?;
        }
        writeln!(to, "intended differences, and how often they showed:")?;
        for (known, text) in KNOWN {
            writeln!(to, "  {:>7}  {text}", self.known.get(known).unwrap_or(&0))?;
        }
        (AVOIDED.iter()).try_for_each(|text| writeln!(to, "  avoided  {text}"))
    }
}
