//! Which server is asked, and when to try the next one.

use std::future::Future;
use std::time::Duration;

use quorate_wire::Channel;
use tokio::time::Instant;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};

use super::Kv;
use super::error::{Attempt, KvFault};
use crate::backoff::Backoff;
use crate::deadline::Deadline;
use crate::erased::{self, Answer, Pending, erase, restore};
use crate::error::{Error, ErrorKind};

/// Time for a read at one server; half of the call's timeout, if that is longer.
const READ_ATTEMPT_MIN: Duration = Duration::from_secs(2);

/// The same for a keep-alive. Both grow with each round through all servers.
const RENEW_ATTEMPT: Duration = Duration::from_millis(700);

/// Metadata of a read: the oldest revision that it accepts. Only Quorate's servers know it.
const MIN_REVISION_KEY: &str = "quorate-min-revision";
const OWNERLESS_KEY: &str = "quorate-ownerless-leases";
/// Metadata of a client with several servers: one that cannot serve should refuse, and not wait.
const RETRIES_KEY: &str = "quorate-retries";

/// What a request carries beside its message.
#[derive(Clone, Debug)]
pub(super) struct Meta {
    timeout: Duration,
    min_revision: u64,
    token: Option<String>,
    has_ownerless_leases: bool,
    has_other_servers: bool,
}

impl Meta {
    pub(super) fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.set_timeout(self.timeout.min(quorate_wire::TIMEOUT_MAX));
        if self.min_revision > 0 {
            let value = MetadataValue::from(self.min_revision);
            request.metadata_mut().insert(MIN_REVISION_KEY, value);
        }
        if self.has_ownerless_leases {
            request
                .metadata_mut()
                .insert(OWNERLESS_KEY, MetadataValue::from(1));
        }
        if self.has_other_servers {
            (request.metadata_mut()).insert(RETRIES_KEY, MetadataValue::from(1));
        }
        if let Some(token) = self.token.as_ref().and_then(|token| token.parse().ok()) {
            request.metadata_mut().insert("token", token);
        }
        request
    }
}

type Call<'a> = erased::Call<'a, Channel, Meta, Status>;

fn body<T: 'static>(answer: Answer) -> T {
    restore::<Response<T>>(answer).into_inner()
}

impl Kv {
    /// Sends a read to one server after another until one answers.
    pub(super) async fn read<T: Send + 'static, Fut>(
        &self,
        what: &str,
        min_revision: u64,
        call: impl Fn(Channel, Meta) -> Fut + Send + Sync,
    ) -> Result<T, Error>
    where
        Fut: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let patience = READ_ATTEMPT_MIN.max(self.client.options().timeout / 2);
        self.attempts(patience, min_revision, true, erase(call))
            .await
            .map(body)
            .map_err(|attempt| attempt.of_read(what))
    }

    /// Like [`read`](Self::read), but it leaves a silent server before a short lease can end.
    pub(super) async fn renew<T: Send + 'static, Fut>(
        &self,
        what: &str,
        call: impl Fn(Channel, Meta) -> Fut + Send + Sync,
    ) -> Result<T, Error>
    where
        Fut: Future<Output = Result<Response<T>, Status>> + Send,
    {
        self.attempts(RENEW_ATTEMPT, 0, true, erase(call))
            .await
            .map(body)
            .map_err(|attempt| attempt.of_read(what))
    }

    /// Sends a write to the next server only if it was definitely refused, or never sent.
    pub(super) async fn write<T: Send + 'static, Fut>(
        &self,
        what: &str,
        call: impl Fn(Channel, Meta) -> Fut + Send + Sync,
    ) -> Result<T, Error>
    where
        Fut: Future<Output = Result<Response<T>, Status>> + Send,
    {
        self.attempts(self.client.options().timeout, 0, false, erase(call))
            .await
            .map(body)
            .map_err(|attempt| attempt.of_write(what))
    }

    /// Boxed, so that the loop is compiled only in this crate.
    fn attempts<'a>(
        &'a self,
        patience: Duration,
        min_revision: u64,
        is_read: bool,
        call: Call<'a>,
    ) -> Pending<'a, Attempt> {
        Box::pin(self.retry(patience, min_revision, is_read, call))
    }

    async fn retry(
        &self,
        patience: Duration,
        min_revision: u64,
        is_read: bool,
        call: Call<'_>,
    ) -> Result<Answer, Attempt> {
        let mut deadline = Deadline::new(Instant::now(), self.client.options().timeout);
        let mut backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));
        let mut at = self.client.preferred();
        let mut tried = 0;
        let mut token_renewed = false;
        loop {
            self.client.choose_cluster().await.map_err(Attempt::Api)?;
            let (address, api) = self.client.server(at);
            // Probe first: a write that was sent to a dead server must not be sent to another.
            let left = deadline.left(Instant::now());
            let is_there = is_read || self.client.answers(at, left).await;
            let began = Instant::now();
            let left = deadline.left(began);
            let timeout =
                left.min(patience.saturating_mul(1 + (tried / self.client.server_count()) as u32));
            let attempt = async {
                if !is_there || left.is_zero() {
                    return Err(Attempt::unreached(address, self.client.foreign_endpoint()));
                }
                let token = self.token(address, api.channel(), timeout).await?;
                let meta = Meta {
                    timeout,
                    min_revision,
                    token,
                    has_ownerless_leases: self.has_ownerless_leases,
                    has_other_servers: self.client.server_count() > 1,
                };
                let answer = tokio::time::timeout(timeout, call(api.channel(), meta)).await;
                match answer {
                    Ok(Ok(answer)) => Ok(answer),
                    Ok(Err(status)) => Err(Attempt::from_status(address, &status)),
                    Err(_) => Err(Attempt::silent(address, timeout)),
                }
            };
            let failed = match attempt.await {
                Ok(answer) => {
                    self.client.prefer(at);
                    return Ok(answer);
                }
                Err(failed) => failed,
            };
            // Users changed, or the token expired: it was refused before anything was done.
            if failed.fault() == KvFault::Unauthenticated
                && !token_renewed
                && let Some(login) = self.client.login()
            {
                login.forget();
                token_renewed = true;
                continue;
            }
            failed.note_at(&self.client, at);
            if failed.may_be_applied() {
                self.client.doubt(at);
            } else {
                deadline.note_refusal(began.elapsed());
            }
            let may_go_on = failed.is_refused_for_now() || (is_read && failed.may_be_applied());
            if !may_go_on {
                return Err(failed);
            }
            tracing::debug!(server = address, why = %failed, "call failed; retrying");
            tried += 1;
            at += 1;
            // Try the others at once; wait only after a round in which no server answered.
            let mut wait = failed.retry_after().unwrap_or(Duration::ZERO);
            if wait.is_zero() && tried % self.client.server_count() == 0 {
                wait = backoff.next();
            }
            if !deadline.allows_retry(Instant::now() + wait) {
                return Err(failed);
            }
            tokio::time::sleep(wait).await;
        }
    }

    /// This user's token: the known one, or a new one from this server.
    pub(super) async fn token(
        &self,
        address: &str,
        channel: Channel,
        timeout: Duration,
    ) -> Result<Option<String>, Attempt> {
        let Some(login) = self.client.login() else {
            return Ok(None);
        };
        let failed = match tokio::time::timeout(timeout, login.token(channel)).await {
            Ok(Ok(token)) => return Ok(token),
            Ok(Err(status)) => Attempt::from_status(address, &status),
            Err(_) => Attempt::silent(address, timeout),
        };
        Err(match failed {
            // Requesting a token changes nothing, and the write itself was not sent yet.
            Attempt::Kv(_, refusal) if failed.may_be_applied() => {
                Attempt::Kv(ErrorKind::Retry, refusal)
            }
            failed => failed,
        })
    }
}
