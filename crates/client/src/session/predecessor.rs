//! Closes the session of a process that has died, so that its successor need not wait for the TTL.

use std::time::Duration;

use futures_util::StreamExt;
use quorate_types::DirectiveSeq;
use quorate_wire::api::{ApiError, ApiErrorKind, CONTRACT, NodeDown, NodeUp, SessionKey};

use super::connect::{Hedge, Stream, ask_servers};
use crate::client::Client;
use crate::error::Error;

const TIMEOUT: Duration = Duration::from_secs(3);
const HEDGE_DELAY: Duration = Duration::from_millis(200);

impl Client {
    /// Closes a session that an earlier process of this user has left behind. Others are elected in
    /// its place at once, and requests that it had under way are void.
    ///
    /// **Only call it if that process has ended, and nothing acts under its tenures any more.** If
    /// in doubt, let the session expire, or [revoke](Self::revoke_session) it.
    ///
    /// # Errors
    /// `Retry`, `Unknown`: call it again. `Denied`: the session is another user's. A session that
    /// is over already is no error.
    pub async fn close_abandoned_session(&self, session: SessionKey) -> Result<(), Error> {
        let hello = NodeUp::Resume {
            session,
            processed: DirectiveSeq::default(),
            contract_min: CONTRACT,
            contract_max: CONTRACT,
        };
        let hedge = Hedge::After(HEDGE_DELAY);
        let (at, resumed) =
            ask_servers(self.clone(), self.preferred(), hello, TIMEOUT, hedge).await;
        let closed = match resumed {
            Ok((stream, _)) => tokio::time::timeout(TIMEOUT, close(stream)).await,
            Err(error) => Ok(Err(error)),
        };
        match closed.unwrap_or_else(|_| Err(ApiError::unknown_outcome("no answer in time"))) {
            Err(error) if error.kind != ApiErrorKind::UnknownSession => {
                self.note_failure(at, error.kind);
                self.pass_over(at);
                Err(Error::api(format!("close session {}", session.id), error))
            }
            _ => Ok(()),
        }
    }
}

async fn close(mut stream: Stream) -> Result<(), ApiError> {
    // The dead process's request counter is unknown. Servers take this value as "no counter".
    let request_seq = u64::MAX;
    // If the stream has ended, reading says so.
    let _ = stream.up.send(NodeUp::Close { request_seq }).await;
    while let Some(down) = stream.down.next().await {
        match down?.into_plain() {
            Some(NodeDown::SessionGone) => return Ok(()),
            Some(NodeDown::Refused { error, .. }) => return Err(error),
            Some(NodeDown::RequestDone { outcome, .. }) => return outcome.map(drop),
            _ => {}
        }
    }
    Err(ApiError::unknown_outcome("the server ended the stream"))
}
