//! A client that keeps a lease alive while the servers are busy with something else.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::ensure;
use futures_util::future::try_join_all;
use quorate_wire::etcd::etcdserverpb as pb;

use super::light::{Connection, Down, Up};
use super::load::{connect, grant};
use super::outcome::Samples;

/// Pause after each answer, which leaves the processors to what is measured.
const PAUSE: Duration = Duration::from_millis(20);

/// One lease, and a stream of keep-alives to each server.
pub(super) struct Bystander {
    request: pb::LeaseKeepAliveRequest,
    streams: Vec<(Up, Down)>,
    connections: Vec<Connection>,
}

impl Bystander {
    pub(super) async fn connect(endpoints: &[String]) -> anyhow::Result<Self> {
        let connections = connect(endpoints).await?;
        let id = grant(&connections, 1).await?[0];
        let request = pb::LeaseKeepAliveRequest { id };
        let mut streams = Vec::new();
        for connection in &connections {
            let method = connection.method("etcdserverpb.Lease/LeaseKeepAlive");
            let (up, mut down) = method.stream(&request).await?;
            down.next::<pb::LeaseKeepAliveResponse>().await?;
            streams.push((up, down));
        }
        Ok(Self {
            request,
            streams,
            connections,
        })
    }

    /// Sends keep-alives until `done`, revokes the lease, and returns how long the answers took.
    pub(super) async fn keep_alive(self, done: &Cell<bool>) -> anyhow::Result<Samples> {
        let request = &self.request;
        let each = self.streams.into_iter().map(async |(mut up, mut down)| {
            let mut samples = Samples::default();
            while samples.is_empty() || !done.get() {
                let asked = Instant::now();
                up.send(request)?;
                let answer = down.next::<pb::LeaseKeepAliveResponse>().await?;
                ensure!(
                    answer.is_some_and(|it| it.ttl > 0),
                    "a lease ended although it was kept"
                );
                samples.note(asked.elapsed());
                tokio::time::sleep(PAUSE).await;
            }
            Ok(samples)
        });
        let mut all = Samples::default();
        for samples in try_join_all(each).await? {
            all.add(samples);
        }
        let revoke = self.connections[0].method("etcdserverpb.Lease/LeaseRevoke");
        let request = pb::LeaseRevokeRequest { id: request.id };
        revoke.call::<pb::LeaseRevokeResponse>(&request).await?;
        Ok(all)
    }
}
