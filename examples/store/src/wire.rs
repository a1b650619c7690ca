//! What nodes and clients say to each other: JSON lines over TCP, one answer for each question.

use std::io;

use quorate_client::divergence::{Scope, Step, Verdict};
use quorate_client::{DataPosition, Member, ShardKey};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::log::Entry;

/// A question.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Question {
    Put {
        key: String,
        value: String,
    },
    Get {
        key: String,
    },
    Add {
        key: String,
        amount: i64,
        #[serde(default)]
        note: String,
    },
    /// A node with a tail asks which tenures have survived.
    History {
        shard: ShardKey,
    },
    Merge {
        step: Step,
        scope: Scope,
    },
    /// A follower has everything up to `last` on its disk, and wants more.
    Pull {
        shard: ShardKey,
        follower: Member,
        last: DataPosition,
    },
}

/// An answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Answer {
    /// The write is on enough disks, or in the asynchronous mode on the leader's.
    Done,
    Value(Option<String>),
    /// The value is no integer, or the sum is too large.
    Refused,
    History(Vec<DataPosition>),
    Verdict(Verdict),
    /// Another node leads, or nobody does.
    Elsewhere,
    /// The write may be lost, or not.
    Unknown,
    Entries {
        leader: DataPosition,
        entries: Vec<Entry>,
        acknowledged: DataPosition,
    },
    /// The follower has entries that were never acknowledged: ask again from `last`.
    Back {
        leader: DataPosition,
        last: DataPosition,
    },
}

/// One end of a connection.
pub(crate) struct Line {
    stream: BufReader<TcpStream>,
}

impl Line {
    pub(crate) fn new(stream: TcpStream) -> Self {
        // Only slower without it.
        let _ = stream.set_nodelay(true);
        Self {
            stream: BufReader::new(stream),
        }
    }

    /// The next message; none if the other end is gone.
    pub(crate) async fn hear<T: DeserializeOwned>(&mut self) -> io::Result<Option<T>> {
        let mut line = String::new();
        match self.stream.read_line(&mut line).await? {
            0 => Ok(None),
            _ => Ok(Some(serde_json::from_str(&line)?)),
        }
    }

    pub(crate) async fn say(&mut self, message: &impl Serialize) -> io::Result<()> {
        let mut line = serde_json::to_vec(message)?;
        line.push(b'\n');
        self.stream.write_all(&line).await
    }

    pub(crate) async fn ask(&mut self, question: &Question) -> io::Result<Answer> {
        self.say(question).await?;
        let answer = self.hear().await?;
        answer.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}
