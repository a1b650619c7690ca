//! The key space, over etcd's v3 API: of Quorate, or of any server that speaks it.
//!
//! Reads are repeated at other servers. Writes have no request id that would make this harmless, so
//! a write is repeated only after a definite refusal; otherwise its outcome is reported as unknown.
//! Messages are etcd's own ([`pb`]). Deliberately absent: a cache.

mod call;
mod error;
mod lock;
mod range;
mod watch;

use bytes::Bytes;
use quorate_wire::etcd::{etcdserverpb, mvccpb};

use crate::client::Client;
use crate::error::Error;

pub use error::{KvFault, KvRefusal};
pub use lock::Lock;
pub(crate) use lock::Places;
pub use range::{KeyRange, Read};
pub use watch::{KvWatch, KvWatchEvent, WatchOptions};

/// etcd's messages.
pub mod pb {
    pub use bytes::Bytes;
    pub use quorate_wire::etcd::etcdserverpb::*;
    pub use quorate_wire::etcd::mvccpb::{Event, KeyValue, event::EventType};
}

use etcdserverpb::auth_client::AuthClient;
use etcdserverpb::kv_client::KvClient;
use etcdserverpb::lease_client::LeaseClient;
use etcdserverpb::maintenance_client::MaintenanceClient;

/// Largest answer accepted. The servers decide how much they send; [`Read::limit`] asks for less.
const ANSWER_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// The key space. Cheap to clone; clones share connections.
///
/// ```no_run
/// use quorate_client::kv::{KeyRange, Read};
/// use quorate_client::{Client, ClientOptions};
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let kv = Client::connect(["127.0.0.1:2379"], ClientOptions::default()).await?.kv();
/// let written = kv.put("config/a", "1").await?;
/// // Any server may answer, even one that lags, but it includes the write above.
/// let read = Read::of(KeyRange::prefix("config/")).serializable().min_revision(written);
/// for pair in kv.range(read).await?.kvs {
///     println!("{:?} = {:?}", pair.key, pair.value);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Kv {
    client: Client,
    has_ownerless_leases: bool,
}

impl Client {
    /// The key space.
    #[must_use]
    pub fn kv(&self) -> Kv {
        Kv {
            client: self.clone(),
            has_ownerless_leases: false,
        }
    }
}

/// The revision in an answer's header.
#[must_use]
pub fn revision_of(header: Option<&etcdserverpb::ResponseHeader>) -> u64 {
    header.map_or(0, |header| header.revision.unsigned_abs())
}

pub(crate) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

impl Kv {
    /// The key space on behalf of one of its users.
    #[must_use]
    pub fn with_user(self, name: impl Into<String>, password: impl Into<String>) -> Self {
        Self {
            client: self.client.with_user(name, password),
            ..self
        }
    }

    /// Grants and renews leases without becoming their owner, as an import must. Under access
    /// control, such a lease belongs to the first user who renews it in the usual way.
    #[must_use]
    pub fn with_ownerless_leases(self) -> Self {
        Self {
            has_ownerless_leases: true,
            ..self
        }
    }

    /// The client behind it.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Reads the current value of one key.
    ///
    /// # Errors
    /// `Retry`: no server could serve it. `Denied`: this user may not read it.
    pub async fn get(&self, key: impl Into<Bytes>) -> Result<Option<mvccpb::KeyValue>, Error> {
        let answer = self.range(Read::of(KeyRange::key(key))).await?;
        Ok(answer.kvs.into_iter().next())
    }

    /// Reads keys.
    ///
    /// # Errors
    /// `Invalid`: the revision was compacted, or does not exist yet. `Retry`: no server could serve
    /// it. `Denied`: this user may not read them.
    pub async fn range(&self, read: Read) -> Result<etcdserverpb::RangeResponse, Error> {
        let (request, min_revision) = read.into_parts();
        let what = format!("read {}", range::named(&request.key, &request.range_end));
        self.read(&what, min_revision, |channel, meta| {
            let request = meta.request(request.clone());
            async move { kv_client(channel).range(request).await }
        })
        .await
    }

    /// Puts a value and returns the revision of the write.
    ///
    /// # Errors
    /// As [`put_with`](Self::put_with).
    pub async fn put(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) -> Result<u64, Error> {
        let request = etcdserverpb::PutRequest {
            key: key.into(),
            value: value.into(),
            ..etcdserverpb::PutRequest::default()
        };
        let answer = self.put_with(request).await?;
        Ok(revision_of(answer.header.as_ref()))
    }

    /// Puts a value, with etcd's options.
    ///
    /// # Errors
    /// `Unknown`: it may have been applied; check before trying again. `Retry`: certainly not
    /// applied. `Invalid`: the request is wrong, or its lease is gone. `Denied`: this user may not
    /// write it, or the key space is full.
    pub async fn put_with(
        &self,
        request: etcdserverpb::PutRequest,
    ) -> Result<etcdserverpb::PutResponse, Error> {
        let what = format!("put {}", range::shown(&request.key));
        self.write(&what, |channel, meta| {
            let request = meta.request(request.clone());
            async move { kv_client(channel).put(request).await }
        })
        .await
    }

    /// Deletes keys. Returns how many there were, and with `prev_kv` the deleted pairs.
    ///
    /// # Errors
    /// As [`put_with`](Self::put_with).
    pub async fn delete(
        &self,
        range: KeyRange,
        prev_kv: bool,
    ) -> Result<etcdserverpb::DeleteRangeResponse, Error> {
        let (key, range_end) = range.into_parts();
        let what = format!("delete {}", range::named(&key, &range_end));
        let request = etcdserverpb::DeleteRangeRequest {
            key,
            range_end,
            prev_kv,
        };
        self.write(&what, |channel, meta| {
            let request = meta.request(request.clone());
            async move { kv_client(channel).delete_range(request).await }
        })
        .await
    }

    /// Runs a transaction: conditions, then reads and writes in one revision.
    ///
    /// # Errors
    /// As [`put_with`](Self::put_with). Conditions that do not hold are no error.
    pub async fn txn(
        &self,
        request: etcdserverpb::TxnRequest,
    ) -> Result<etcdserverpb::TxnResponse, Error> {
        self.write("run a transaction", |channel, meta| {
            let request = meta.request(request.clone());
            async move { kv_client(channel).txn(request).await }
        })
        .await
    }

    /// Discards history below a revision. With `physical` it waits until the space is free.
    ///
    /// # Errors
    /// `Invalid`: the revision was compacted already, or does not exist yet. `Unknown`: it may have
    /// been done; repeating it is harmless.
    pub async fn compact(&self, revision: u64, physical: bool) -> Result<u64, Error> {
        let request = etcdserverpb::CompactionRequest {
            revision: signed(revision),
            physical,
        };
        let answer = self
            .write(
                &format!("compact to revision {revision}"),
                |channel, meta| {
                    let request = meta.request(request);
                    async move { kv_client(channel).compact(request).await }
                },
            )
            .await?;
        Ok(revision_of(answer.header.as_ref()))
    }

    /// Adds a user with a password.
    ///
    /// # Errors
    /// `Conflict`: there is one with this name. `Denied`: the caller is no administrator.
    /// `Unknown`: it may have been added.
    pub async fn add_user(&self, name: &str, password: &str) -> Result<(), Error> {
        let request = etcdserverpb::AuthUserAddRequest {
            name: name.to_owned(),
            password: password.to_owned(),
            ..etcdserverpb::AuthUserAddRequest::default()
        };
        self.write(&format!("add user `{name}`"), |channel, meta| {
            let request = meta.request(request.clone());
            async move { AuthClient::new(channel).user_add(request).await }
        })
        .await
        .map(drop)
    }

    /// Changes the password of a user who has one.
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator. `Unknown`: it may have been changed.
    pub async fn change_password(&self, name: &str, password: &str) -> Result<(), Error> {
        let request = etcdserverpb::AuthUserChangePasswordRequest {
            name: name.to_owned(),
            password: password.to_owned(),
            ..etcdserverpb::AuthUserChangePasswordRequest::default()
        };
        let what = format!("change the password of `{name}`");
        self.write(&what, |channel, meta| {
            let request = meta.request(request.clone());
            async move { AuthClient::new(channel).user_change_password(request).await }
        })
        .await
        .map(drop)
    }

    /// Removes a user, with all roles.
    ///
    /// # Errors
    /// `Denied`: the caller is no administrator. `Unknown`: it may have been removed.
    pub async fn delete_user(&self, name: &str) -> Result<(), Error> {
        let request = etcdserverpb::AuthUserDeleteRequest {
            name: name.to_owned(),
        };
        self.write(&format!("remove user `{name}`"), |channel, meta| {
            let request = meta.request(request.clone());
            async move { AuthClient::new(channel).user_delete(request).await }
        })
        .await
        .map(drop)
    }

    /// Grants a lease, which nobody keeps alive yet, and returns its id and TTL in seconds. With
    /// `id` 0 the server chooses the id.
    ///
    /// A [`Session`](crate::Session) is a lease that is kept alive: its id attaches keys to it.
    ///
    /// # Errors
    /// `Conflict`: a lease with that id exists. `Unknown`: it may have been granted.
    pub async fn grant_lease(&self, id: i64, ttl_seconds: i64) -> Result<(i64, i64), Error> {
        let request = etcdserverpb::LeaseGrantRequest {
            ttl: ttl_seconds,
            id,
        };
        let answer = self
            .write(&format!("grant lease {id:x}"), |channel, meta| {
                let request = meta.request(request);
                async move { lease_client(channel).lease_grant(request).await }
            })
            .await?;
        Ok((answer.id, answer.ttl))
    }

    /// Ends a lease and deletes its keys.
    ///
    /// # Errors
    /// `Invalid`: there is no such lease. `Unknown`: it may have ended.
    pub async fn revoke_lease(&self, id: i64) -> Result<u64, Error> {
        let request = etcdserverpb::LeaseRevokeRequest { id };
        let answer = self
            .write(&format!("revoke lease {id:x}"), |channel, meta| {
                let request = meta.request(request);
                async move { lease_client(channel).lease_revoke(request).await }
            })
            .await?;
        Ok(revision_of(answer.header.as_ref()))
    }

    /// Keeps a lease alive once. Returns its TTL in seconds, or `None` if it is gone.
    ///
    /// # Errors
    /// `Retry`: no server could serve it.
    pub async fn keep_lease(&self, id: i64) -> Result<Option<i64>, Error> {
        let what = format!("keep lease {id:x} alive");
        let answer = self
            .renew(&what, |channel, meta| {
                let once = tokio_stream::once(etcdserverpb::LeaseKeepAliveRequest { id });
                let request = meta.request(once);
                async move {
                    let mut answers = lease_client(channel)
                        .lease_keep_alive(request)
                        .await?
                        .into_inner();
                    let answer = answers.message().await?;
                    let ended = || tonic::Status::unavailable("the server ended the stream");
                    Ok(tonic::Response::new(answer.ok_or_else(ended)?))
                }
            })
            .await?;
        Ok((answer.ttl > 0).then_some(answer.ttl))
    }

    /// The remaining time of a lease (-1: it is gone), and with `keys` the attached keys.
    ///
    /// # Errors
    /// `Retry`: no server could serve it.
    pub async fn lease_time_to_live(
        &self,
        id: i64,
        keys: bool,
    ) -> Result<etcdserverpb::LeaseTimeToLiveResponse, Error> {
        let request = etcdserverpb::LeaseTimeToLiveRequest { id, keys };
        self.read(&format!("read lease {id:x}"), 0, |channel, meta| {
            let request = meta.request(request);
            async move { lease_client(channel).lease_time_to_live(request).await }
        })
        .await
    }

    /// Lists all live leases.
    ///
    /// # Errors
    /// `Retry`: no server could serve it.
    pub async fn leases(&self) -> Result<Vec<i64>, Error> {
        let request = etcdserverpb::LeaseLeasesRequest {};
        let answer = self
            .read("list leases", 0, |channel, meta| {
                let request = meta.request(request);
                async move { lease_client(channel).lease_leases(request).await }
            })
            .await?;
        Ok(answer.leases.into_iter().map(|lease| lease.id).collect())
    }

    /// The status of any one server, in etcd's form.
    ///
    /// # Errors
    /// `Retry`: no server could serve it.
    pub async fn status(&self) -> Result<etcdserverpb::StatusResponse, Error> {
        self.read("read the status", 0, |channel, meta| {
            let request = meta.request(etcdserverpb::StatusRequest {});
            async move { MaintenanceClient::new(channel).status(request).await }
        })
        .await
    }

    /// One server's hash of all keys and their history as of a revision (0: the newest). Compare it
    /// only between servers of one cluster.
    ///
    /// # Errors
    /// `Retry`: no server could serve it.
    pub async fn hash(&self, revision: u64) -> Result<etcdserverpb::HashKvResponse, Error> {
        let request = etcdserverpb::HashKvRequest {
            revision: signed(revision),
        };
        self.read("read the hash", 0, |channel, meta| {
            let request = meta.request(request);
            async move { MaintenanceClient::new(channel).hash_kv(request).await }
        })
        .await
    }

    /// Streams a whole snapshot from the first server that starts one. It cannot be resumed.
    ///
    /// # Errors
    /// `Retry`: no server could serve it.
    pub async fn snapshot(
        &self,
    ) -> Result<tonic::Streaming<etcdserverpb::SnapshotResponse>, Error> {
        self.read("save a snapshot", 0, |channel, meta| {
            let mut request = meta.request(etcdserverpb::SnapshotRequest {});
            // The timeout covers only the start; the caller decides how long the rest may take.
            request.metadata_mut().remove("grpc-timeout");
            async move {
                let mut client =
                    MaintenanceClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX);
                client.snapshot(request).await
            }
        })
        .await
    }
}

fn lease_client(channel: quorate_wire::Channel) -> LeaseClient<quorate_wire::Channel> {
    LeaseClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX)
}

fn kv_client(channel: quorate_wire::Channel) -> KvClient<quorate_wire::Channel> {
    KvClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX)
}

#[cfg(test)]
mod tests;
