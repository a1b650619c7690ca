//! Extends the deadline while enough replicas acknowledge the stream, so that a primary outlasts
//! its agent (docs/internals/failover.md#without-agents).
//!
//! A replica that acknowledges more than the offset of some moment has received data after that
//! moment. Its agent has promised to answer no poll for a lease from then on.

use std::collections::VecDeque;
use std::ffi::CString;

use crate::api::Server;

pub(crate) struct Links {
    lease_ns: i64,
    needed: usize,
    /// The replicas that count, as `IP:PORT`.
    names: Vec<String>,
    /// Times of the last lease, each with the offset that the stream had then. The oldest is first.
    samples: VecDeque<(i64, u64)>,
    /// How far they have extended the deadline.
    until: i64,
}

/// The name and the acknowledged offset in a replica's line of `INFO`, if it is online.
fn parse_replica(line: &str) -> Option<(String, u64)> {
    let mut pairs = line.split(',').filter_map(|pair| pair.split_once('='));
    let field = |name| pairs.clone().find(|pair| pair.0 == name).map(|pair| pair.1);
    let name = format!("{}:{}", field("ip")?, field("port")?);
    let offset = field("offset")?.parse().ok()?;
    pairs
        .any(|pair| pair == ("state", "online"))
        .then_some((name, offset))
}

impl Links {
    /// Reads `LEASE_NS NEEDED NAME...`.
    pub(crate) fn parse(words: &[String]) -> Option<Self> {
        let [lease_ns, needed, names @ ..] = words else {
            return None;
        };
        Some(Self {
            lease_ns: lease_ns.parse().ok().filter(|lease| *lease > 0)?,
            needed: needed.parse().ok().filter(|needed| *needed > 0)?,
            names: names.to_vec(),
            samples: VecDeque::new(),
            until: 0,
        })
    }

    /// Takes over what earlier links have shown.
    pub(crate) fn after(self, earlier: Self) -> Self {
        Self {
            samples: earlier.samples,
            until: earlier.until,
            ..self
        }
    }

    pub(crate) fn until(&self) -> i64 {
        self.until
    }

    /// An agent renews the deadline long before this, so the stream usually gets nothing extra.
    pub(crate) fn are_needed(&self, now: i64, deadline: i64) -> bool {
        (1..self.lease_ns / 3 * 2).contains(&(deadline - now))
    }

    /// Counts the acknowledgements so far, and notes the offset for the next ones.
    pub(crate) fn sample(&mut self, server: &Server, now: i64) {
        let (offset, replicas) = server.info(c"replication", |field| {
            let line = |at| field(&CString::new(format!("slave{at}")).ok()?);
            let replicas = (0..).map_while(line).filter_map(|it| parse_replica(&it));
            (field(c"master_repl_offset"), Vec::from_iter(replicas))
        });
        let acked_by = |name: &String| {
            let named = replicas.iter().filter(|replica| replica.0 == *name);
            named.map(|replica| replica.1).max()
        };
        let mut acked = Vec::from_iter(self.names.iter().filter_map(acked_by));
        acked.sort_unstable_by(|a, b| b.cmp(a));
        let acked = acked.get(self.needed - 1).copied().unwrap_or(0);
        if let Some((at, _)) = self.samples.iter().rfind(|(_, offset)| *offset < acked) {
            self.until = self.until.max(at.saturating_add(self.lease_ns));
        }
        self.samples.retain(|(at, _)| now - at < self.lease_ns);
        let offset = offset.and_then(|offset| offset.parse().ok());
        self.samples.extend(offset.map(|offset| (now, offset)));
    }
}
