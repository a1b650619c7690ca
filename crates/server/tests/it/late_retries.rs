//! Retries that state their age.

use std::time::Duration;

use quorate_wire::api::{ApiErrorKind, DeleteGroup};

use crate::support::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_late_retry_is_applied_only_if_its_id_cannot_have_been_forgotten() {
    let cluster = Cluster::start(1).await;
    let client = cluster.client(cluster.leader().await).await;
    let deletion = || DeleteGroup {
        mutation: mutation(),
        group: group("g"),
        expected: None,
    };
    let retry = async |request: &DeleteGroup, seconds| {
        let client = (client.clone()).with_retry_age(Some(Duration::from_secs(seconds)));
        client.delete_group(request.clone(), TIMEOUT).await
    };
    create_names(&client, &[group("g")]).await;
    let first = deletion();
    let done = retry(&first, 60).await.unwrap();
    create_names(&client, &[group("g")]).await;
    assert_eq!(retry(&first, 3_600).await.unwrap(), done);
    let refused = retry(&deletion(), 3_600).await.unwrap_err();
    assert_eq!(refused.kind, ApiErrorKind::UnknownOutcome);
    // Neither retry has deleted the second group.
    client.delete_group(deletion(), TIMEOUT).await.unwrap();
}
