//! The Lock service: whoever leads the election of that name holds the lock.

use quorate_coord::kv::{DeleteRange, KvOp};
use quorate_wire::etcd::v3lockpb as lock;
use quorate_wire::etcd::v3lockpb::lock_server::Lock;
use tonic::{Request, Response, Status};

use super::convert::key_range;
use super::line::Stand;
use super::{Etcd, check_size};

#[tonic::async_trait]
impl Lock for Etcd {
    async fn lock(
        &self,
        request: Request<lock::LockRequest>,
    ) -> Result<Response<lock::LockResponse>, Status> {
        check_size(request.get_ref())?;
        let caller = self.caller(&request)?;
        let request = request.into_inner();
        let stand = Stand {
            name: &request.name,
            lease: request.lease,
            value: None,
            taken: "mutex: session is expired",
        };
        let (place, revision) = self.stand(&caller, stand).await?;
        Ok(Response::new(lock::LockResponse {
            header: Some(self.header(revision)),
            key: place.key.to_vec().into(),
        }))
    }

    async fn unlock(
        &self,
        request: Request<lock::UnlockRequest>,
    ) -> Result<Response<lock::UnlockResponse>, Status> {
        check_size(request.get_ref())?;
        let caller = self.caller(&request)?;
        let op = KvOp::DeleteRange(DeleteRange {
            range: key_range(&request.into_inner().key, &[]),
            prev_kv: false,
        });
        let (revision, _) = self.recipe(&caller, op).await?;
        Ok(Response::new(lock::UnlockResponse {
            header: Some(self.header(revision)),
        }))
    }
}
