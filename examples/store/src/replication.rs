//! How logs get from leaders to followers: a follower asks for what it lacks, which also tells the
//! leader how far it has got.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::divergence::{TailRange, Tails};
use quorate_client::replica::Replica;
use quorate_client::{DataPosition, Member, ShardLeader};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::log::{Entry, Log};
use crate::node::stop_on;
use crate::wire::{Answer, Line, Question};

/// How long a follower's question waits for new entries.
const LONG_POLL: Duration = Duration::from_secs(1);
/// How long a follower waits for the answer.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Pause before a follower tries again.
const RETRY: Duration = Duration::from_millis(20);
/// An answer ends with the entry that passes this size, so that it arrives in time.
const ANSWER_BYTES: usize = 256 * 1024;

fn first_part(entries: &[Entry]) -> Vec<Entry> {
    let mut bytes = 0;
    let fits = |entry: &&Entry| {
        let has_room = bytes < ANSWER_BYTES;
        bytes += entry.size_bytes();
        has_room
    };
    entries.iter().take_while(fits).cloned().collect()
}

/// Answers a follower, once there is something that it lacks.
pub(crate) async fn serve(replica: &Replica<Log>, follower: &Member, last: DataPosition) -> Answer {
    let mut changes = replica.changes();
    let version = || replica.assignment().map(|it| it.version);
    let asked_at = version();
    replica.note_follower(follower, last);
    let read = || {
        let lacking = |log: &Log| log.after(last).map(first_part);
        match replica.serve_follower(lacking) {
            None => Answer::Elsewhere,
            Some((Err(last), leader)) => Answer::Back { leader, last },
            Some((Ok(entries), leader)) => Answer::Entries {
                leader,
                entries,
                acknowledged: replica.acknowledged_position().unwrap_or_default(),
            },
        }
    };
    let news = async {
        loop {
            match read() {
                // A change of the replica set waits for the follower's next question.
                Answer::Entries { entries, .. } if entries.is_empty() && version() == asked_at => {}
                answer => return answer,
            }
            let _ = changes.changed().await; // the replica holds the sender
        }
    };
    timeout(LONG_POLL, news).await.unwrap_or_else(|_| read())
}

/// Follows whoever leads, until the copy is closed.
pub(crate) async fn follow(replica: Arc<Replica<Log>>, tails: Arc<Tails>) {
    let mut changes = replica.changes();
    let mut last_leader = None;
    while !replica.is_closed() {
        let source = replica.source();
        let is_outdated = async {
            while replica.source() == source && !replica.is_closed() {
                let _ = changes.changed().await; // the replica holds the sender
            }
        };
        let pulling = async {
            let Some(leader) = &source else {
                return std::future::pending().await;
            };
            if last_leader.replace(leader.token) != Some(leader.token) {
                let dropped = replica.maintain(Log::drop_incomplete).unwrap_or(Ok(()));
                dropped.unwrap_or_else(|error| stop_on(&error));
            }
            // The leader is away, or does not know yet that it leads.
            let _ = pull(&replica, leader, &tails).await;
            sleep(RETRY).await;
        };
        tokio::select! {
            () = is_outdated => {}
            () = pulling => {}
        }
    }
}

async fn pull(replica: &Replica<Log>, leader: &ShardLeader, tails: &Tails) -> io::Result<()> {
    let address = leader.endpoints.first().ok_or(io::ErrorKind::NotFound)?;
    let mut line = Line::new(timeout(TIMEOUT, TcpStream::connect(address)).await??);
    // After several failovers, finding the fork takes several questions.
    let mut fork = None;
    loop {
        let last = replica
            .maintain(|log| fork.map_or(log.end(), |it| log.last_until(it)))
            .unwrap_or_default();
        let question = Question::Pull {
            shard: replica.key().clone(),
            follower: replica.member(),
            last,
        };
        let (leader, entries, acknowledged) = match timeout(TIMEOUT, line.ask(&question)).await?? {
            Answer::Back { last, .. } => {
                fork = Some(last);
                continue;
            }
            Answer::Entries {
                leader,
                entries,
                acknowledged,
            } => (leader, entries, acknowledged),
            _ => return Ok(()),
        };
        let mut is_saved = true;
        let followed = replica.follow(leader, |log| {
            if fork.take().is_none() {
                log.acknowledged = log.acknowledged.max(acknowledged);
                return log.append(entries);
            }
            let successor = entries
                .iter()
                .map(|it| it.at.token)
                .find(|it| *it > last.token)
                .unwrap_or(leader.token);
            let range = TailRange {
                fork: last,
                end: log.end(),
                successor,
            };
            is_saved = tails.save(replica.key(), range, log.tail(last));
            if is_saved { log.truncate(last) } else { Ok(()) }
        });
        if !followed.unwrap_or_else(|error| stop_on(&error)) {
            return Ok(());
        }
        if !is_saved {
            sleep(TIMEOUT).await;
        }
    }
}
