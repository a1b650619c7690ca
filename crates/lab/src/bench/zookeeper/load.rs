//! Load in ZooKeeper's protocol: one session at each server, with pipelined requests.

use std::collections::VecDeque;
use std::io;
use std::net::TcpStream;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use quorate_zookeeper::tree::{Create, Write};
use quorate_zookeeper::wire::{Code, Hello, ReadKind, Request};
use quorate_zookeeper::{Client, ClientError};

use crate::bench::failover::EVERY;
use crate::bench::light::Refused;
use crate::bench::outcome::Samples;

/// Number of znodes that are written and read.
const KEYS: usize = 10_000;
const KEYS_PARENT: &str = "/bench";
const FILL_PARENT: &str = "/fill";
/// Of a session, and of a wait for a server.
const TIMEOUT_MS: u16 = 30_000;

type Session = Client<TcpStream>;

/// What each request does.
#[derive(Clone, Copy, Debug)]
pub(super) enum Job {
    CreateKeys,
    Write,
    Read,
    Fill,
}

/// When to stop sending.
#[derive(Clone, Copy, Debug)]
pub(super) enum Until {
    Time(Duration),
    Count(usize),
}

pub(super) struct Load {
    addresses: Vec<String>,
    value: Vec<u8>,
}

pub(super) fn dial(address: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(address)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(Duration::from_millis(TIMEOUT_MS.into())))?;
    Ok(stream)
}

fn open(address: &str) -> anyhow::Result<Session> {
    let session = Client::connect(dial(address)?, &Hello::new(TIMEOUT_MS.into()));
    session.with_context(|| format!("open a session at {address}"))
}

fn create(path: &str, value: &[u8]) -> Request {
    Request::Write(Write::Create(Create::open(path, value, Create::PERSISTENT)))
}

/// Succeeds if the server takes writes.
pub(super) fn create_parents(address: &str) -> anyhow::Result<()> {
    let mut session = open(address)?;
    for request in [
        create(KEYS_PARENT, b""),
        create(FILL_PARENT, b""),
        Request::Close,
    ] {
        match session.call(&request)? {
            Ok(_) | Err(Code::NODE_EXISTS) => {}
            Err(code) => bail!("{address} answered {code:?}"),
        }
    }
    Ok(())
}

pub(super) fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    (thread.join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

impl Load {
    pub(super) fn new(addresses: Vec<String>, size: usize) -> Self {
        let value = vec![b'v'; size];
        Self { addresses, value }
    }

    fn request(&self, job: Job, number: usize) -> Request {
        let any_key = || format!("{KEYS_PARENT}/{:08}", fastrand::usize(..KEYS));
        match job {
            Job::CreateKeys => create(&format!("{KEYS_PARENT}/{number:08}"), &self.value),
            Job::Fill => create(&format!("{FILL_PARENT}/{number:08}"), &self.value),
            Job::Read => Request::read(ReadKind::Data, &any_key()),
            Job::Write => Request::Write(Write::SetData {
                path: any_key().into(),
                data: Some(self.value.as_slice().into()),
                version: -1,
            }),
        }
    }

    /// Creates those of the keys that are missing.
    pub(super) fn create_keys(&self, in_flight: usize) -> anyhow::Result<()> {
        self.run(Job::CreateKeys, in_flight, Until::Count(KEYS))?;
        Ok(())
    }

    /// Keeps requests in flight. Returns their samples, and the time until the last reply.
    pub(super) fn run(
        &self,
        job: Job,
        in_flight: usize,
        until: Until,
    ) -> anyhow::Result<(Samples, Duration)> {
        // With fewer requests than servers, each worker goes round all servers.
        let workers = in_flight.min(self.addresses.len());
        let sessions_of = |worker: usize| match workers == self.addresses.len() {
            true => Ok(vec![open(&self.addresses[worker])?]),
            false => self.addresses.iter().map(|address| open(address)).collect(),
        };
        let sessions = (0..workers).map(sessions_of);
        let mut sessions: Vec<Vec<Session>> = sessions.collect::<anyhow::Result<_>>()?;
        let (begin, sent) = (Instant::now(), AtomicUsize::new(0));
        let next = || {
            let number = sent.fetch_add(1, Ordering::Relaxed);
            let goes_on = match until {
                Until::Time(time) => number == 0 || begin.elapsed() < time,
                Until::Count(count) => number < count,
            };
            goes_on.then(|| self.request(job, number))
        };
        let mut samples = Samples::default();
        thread::scope(|scope| {
            let threads = sessions.iter_mut().enumerate().map(|(worker, sessions)| {
                let window = (in_flight + worker) / workers;
                scope.spawn(move || pipeline(sessions, window, next))
            });
            let threads = Vec::from_iter(threads);
            (threads.into_iter()).try_for_each(|thread| join(thread).map(|own| samples.add(own)))
        })?;
        let took = begin.elapsed();
        for session in sessions.iter_mut().flatten() {
            let _closed = session.call(&Request::Close)?;
        }
        Ok((samples, took))
    }

    /// Writes at one server until `end`, and returns when writes were acknowledged. It resumes its
    /// session at once, where ZooKeeper's own client first sleeps for up to a second.
    pub(super) fn write_steadily(&self, server: usize, end: Instant) -> Vec<Instant> {
        let mut hello = Hello::new(TIMEOUT_MS.into());
        let mut acknowledged = Vec::new();
        while Instant::now() < end {
            let stream = dial(&self.addresses[server]).map_err(ClientError::from);
            if let Ok(mut session) = stream.and_then(|stream| Client::connect(stream, &hello)) {
                while Instant::now() < end
                    && let Ok(Ok(_)) = session.call(&self.request(Job::Write, 0))
                {
                    acknowledged.push(Instant::now());
                    thread::sleep(EVERY);
                }
                hello = session.resumption();
            }
            thread::sleep(EVERY);
        }
        acknowledged
    }
}

/// Keeps `window` requests in flight. Several sessions take turns, and need a window of 1.
fn pipeline(
    sessions: &mut [Session],
    window: usize,
    next: impl Fn() -> Option<Request>,
) -> Result<Samples, ClientError> {
    let (mut samples, mut sent_at) = (Samples::default(), VecDeque::new());
    for turn in (0..sessions.len()).cycle() {
        let session = &mut sessions[turn];
        while sent_at.len() < window
            && let Some(request) = next()
        {
            session.send(&request);
            sent_at.push_back(Instant::now());
        }
        let Some(sent_at) = sent_at.pop_front() else {
            break;
        };
        match session.reply()? {
            Ok(_) => samples.note(sent_at.elapsed()),
            Err(code) => samples.refuse(Refused(format!("{code:?}"))),
        }
    }
    Ok(samples)
}
