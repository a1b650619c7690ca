//! The keys that a measurement writes into somebody's cluster. None may be there before, so all can
//! be deleted afterwards.

use anyhow::Context as _;
use quorate_frontend::exit::{Code, Failure};
use quorate_wire::etcd::etcdserverpb as pb;

use super::light::Connection;

const PREFIX: &str = "bench/";
const PREFIX_END: &str = "bench0";

pub(super) async fn check_unused(endpoint: &str) -> anyhow::Result<()> {
    let request = pb::RangeRequest {
        key: PREFIX.into(),
        range_end: PREFIX_END.into(),
        count_only: true,
        ..Default::default()
    };
    let method = Connection::open(endpoint)
        .await?
        .method("etcdserverpb.KV/Range");
    let found: pb::RangeResponse = method.call(&request).await?;
    if found.count == 0 {
        return Ok(());
    }
    let message = format!(
        "{} keys begin with `{PREFIX}`, where it would write",
        found.count
    );
    let hint = format!("if an earlier run has left them: `quorate kv del {PREFIX} --prefix`");
    Err(Failure::new(Code::Conflict, message).with_hint(hint).into())
}

pub(super) async fn delete(endpoint: &str) -> anyhow::Result<()> {
    let request = pb::DeleteRangeRequest {
        key: PREFIX.into(),
        range_end: PREFIX_END.into(),
        ..Default::default()
    };
    let method = Connection::open(endpoint)
        .await?
        .method("etcdserverpb.KV/DeleteRange");
    let deleted = method.call::<pb::DeleteRangeResponse>(&request).await;
    (deleted.map(drop)).with_context(|| format!("delete the keys below `{PREFIX}`"))
}
