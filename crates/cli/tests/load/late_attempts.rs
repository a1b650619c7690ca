//! An attempt that arrives after a flood has evicted its request id.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use quorate_client::api::{ApiErrorKind, DeleteGroup, Mutation};
use quorate_types::{GroupName, RequestId};
use quorate_wire::{ApiClient, ConnectOptions, SeenTime};

use crate::support::Cluster;

const TIMEOUT: Duration = Duration::from_secs(30);

fn deletion(id: u128, group: &str) -> DeleteGroup {
    DeleteGroup {
        mutation: Mutation {
            request_id: RequestId(id),
            contract: quorate_wire::api::CONTRACT,
        },
        group: GroupName::new(group).unwrap(),
        expected: None,
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: `cargo test --workspace --test load late_attempts -- --ignored`"]
async fn an_attempt_that_a_proxy_held_through_a_flood_is_not_applied_again() {
    let cluster = Cluster::single();
    let api = ApiClient::lazy(&cluster.endpoint(0), &ConnectOptions::default()).unwrap();
    cluster.run(&["group", "create", "g"]).ok();
    let held = api.clone().with_seen_time(SeenTime::default());
    held.status(TIMEOUT).await.unwrap();
    // The retry overtakes the first attempt.
    api.delete_group(deletion(u128::MAX, "g"), TIMEOUT)
        .await
        .unwrap();
    cluster.run(&["group", "create", "g"]).ok();

    // Each is remembered with its refusal, once the table has room for it.
    let flood = stream::iter(1..=100_000).for_each_concurrent(256, async |id| {
        let delete = || api.delete_group(deletion(id, "none"), TIMEOUT);
        while delete().await.unwrap_err().kind != ApiErrorKind::UnknownGroup {}
    });
    tokio::time::timeout(10 * TIMEOUT, flood).await.unwrap();

    let late = held.delete_group(deletion(u128::MAX, "g"), TIMEOUT).await;
    assert_eq!(late.unwrap_err().kind, ApiErrorKind::UnknownOutcome);
    cluster.run(&["group", "show", "g"]).ok();
    // A client that has seen no time yet is served.
    cluster.run(&["group", "create", "h"]).ok();
    // The id is really forgotten: without a stamp, the attempt is applied again.
    api.delete_group(deletion(u128::MAX, "g"), TIMEOUT)
        .await
        .unwrap();
}
