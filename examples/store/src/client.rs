//! A client of the store: asks the leader of a key's shard until it answers.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use quorate_client::Router;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::wire::{Answer, Line, Question};

/// The longest pause before a question is asked again.
const RETRY: Duration = Duration::from_millis(20);
/// How long an answer may take.
const ANSWER: Duration = Duration::from_secs(3);

/// Reads and writes keys.
pub struct Store {
    router: Router,
    timeout: Duration,
    /// Idle connections, by address.
    lines: BTreeMap<String, Line>,
}

impl Store {
    /// A client that retries for `timeout` before it gives up.
    #[must_use]
    pub fn new(router: Router, timeout: Duration) -> Self {
        Self {
            router,
            timeout,
            lines: BTreeMap::new(),
        }
    }

    /// Writes a key. Once this returns, a majority of the shard's replicas has it on disk, or in
    /// the asynchronous mode the leader.
    ///
    /// # Errors
    /// If no node confirmed it in time. It may have been written.
    pub async fn put(&mut self, key: &str, value: &str) -> anyhow::Result<()> {
        let question = Question::Put {
            key: key.to_owned(),
            value: value.to_owned(),
        };
        self.ask(key, question).await.map(drop)
    }

    /// Reads a key.
    ///
    /// # Errors
    /// If no node answered in time.
    pub async fn get(&mut self, key: &str) -> anyhow::Result<Option<String>> {
        let question = Question::Get {
            key: key.to_owned(),
        };
        match self.ask(key, question).await? {
            Answer::Value(value) => Ok(value),
            answer => anyhow::bail!("read {key}: {answer:?}"),
        }
    }

    /// Adds to a counter. `note` tells a person what a held write was for.
    ///
    /// # Errors
    /// If the leader does not confirm it. It may have been added, so it is not tried again.
    pub async fn add(&mut self, key: &str, amount: i64, note: &str) -> anyhow::Result<()> {
        let question = Question::Add {
            key: key.to_owned(),
            amount,
            note: note.to_owned(),
        };
        match timeout(ANSWER, self.ask_leader(key, &question)).await?? {
            Answer::Done => Ok(()),
            answer => anyhow::bail!("add to {key}: {answer:?}"),
        }
    }

    pub(crate) async fn ask(&mut self, key: &str, question: Question) -> anyhow::Result<Answer> {
        let until = Instant::now() + self.timeout;
        while Instant::now() < until {
            let asked = timeout(ANSWER, self.ask_leader(key, &question)).await;
            if let Ok(Ok(answer @ (Answer::Done | Answer::Value(_) | Answer::Verdict(_)))) = asked {
                return Ok(answer);
            }
            let _ = timeout(RETRY, self.router.changed()).await; // try again in any case
        }
        anyhow::bail!("{key}: no node answered within {:?}", self.timeout)
    }

    async fn ask_leader(&mut self, key: &str, question: &Question) -> io::Result<Answer> {
        let leader = self.router.route(key.as_bytes()).and_then(|it| it.leader);
        let address = leader.and_then(|it| it.endpoints.into_iter().next());
        let address = address.ok_or(io::ErrorKind::NotFound)?;
        let mut line = match self.lines.remove(&address) {
            Some(line) => line,
            None => Line::new(TcpStream::connect(&address).await?),
        };
        let answer = line.ask(question).await?;
        self.lines.insert(address, line);
        Ok(answer)
    }
}
