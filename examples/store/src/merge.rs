//! The asynchronous mode's part in a merge: how a node with a tail reaches the leaders, and the
//! store's own check. `log/divergence.rs` has what is stored.

use std::io;
use std::time::Duration;

use quorate_client::divergence::{Proposal, Scope, Service, Step, Target, Verdict};
use quorate_client::{Client, DataPosition, ShardKey};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::client::Store;
use crate::wire::{Answer, Line, Question};

const TIMEOUT: Duration = Duration::from_secs(5);

/// An invariant that no rule can state.
pub(crate) fn check(proposals: &[Proposal<'_>]) -> Result<(), String> {
    match proposals
        .iter()
        .any(|it| it.before.is_none() && it.after.is_some_and(|after| after < 0.0))
    {
        true => Err("a new counter cannot begin below 0".into()),
        false => Ok(()),
    }
}

pub(crate) struct Leaders(pub(crate) Client);

pub(crate) struct Merge {
    store: Store,
    scope: Scope,
}

impl Service for Leaders {
    type Target = Merge;

    async fn history(&self, shard: &ShardKey) -> io::Result<Vec<DataPosition>> {
        let routes = self
            .0
            .router(&crate::set())
            .await
            .map_err(io::Error::other)?
            .routes();
        let leader = routes
            .into_iter()
            .find(|it| it.shard == shard.name)
            .and_then(|it| it.leader);
        let address = leader.and_then(|it| it.endpoints.into_iter().next());
        let address = address.ok_or_else(|| io::Error::other("the shard has no leader"))?;
        let question = Question::History {
            shard: shard.clone(),
        };
        let ask = async {
            Line::new(TcpStream::connect(address).await?)
                .ask(&question)
                .await
        };
        match timeout(TIMEOUT, ask).await?? {
            Answer::History(history) => Ok(history),
            _ => Err(io::Error::other("the leader has too few followers")),
        }
    }

    async fn connect(&self, scope: Scope) -> io::Result<Merge> {
        let router = self
            .0
            .router(&crate::set())
            .await
            .map_err(io::Error::other)?;
        Ok(Merge {
            store: Store::new(router, TIMEOUT),
            scope,
        })
    }
}

impl Target for Merge {
    async fn apply(&mut self, steps: &[Step]) -> io::Result<Vec<Verdict>> {
        let mut verdicts = Vec::new();
        for step in steps {
            let question = Question::Merge {
                step: step.clone(),
                scope: self.scope.clone(),
            };
            match self.store.ask(&step.key.text(), question).await {
                Ok(Answer::Verdict(verdict)) => verdicts.push(verdict),
                _ => return Err(io::Error::other("no leader has confirmed a merged write")),
            }
        }
        Ok(verdicts)
    }

    /// A leader answers only once its verdict is replicated.
    async fn replicated(&mut self) -> io::Result<()> {
        Ok(())
    }
}
