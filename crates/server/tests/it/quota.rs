//! History makes way before the quota stops writes, and the alarm ends by itself.

use quorate_coord::AlarmKind;
use quorate_wire::etcd::etcdserverpb as pb;

use crate::auth::User;
use crate::support::{Cluster, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn only_current_data_fills_the_quota_and_only_until_it_is_deleted() {
    let cluster =
        Cluster::start_with(1, |config| config.key_space.quota_bytes = Some(1 << 20)).await;
    cluster.leader().await;
    let user = User::nobody(&cluster, 0).await;
    let large = |key: String| pb::PutRequest {
        key: key.into(),
        value: vec![0; 100_000].into(),
        ..Default::default()
    };
    for _ in 0..100 {
        user.put(large("same".into())).await.unwrap();
    }
    let mut count = 0;
    while user.put(large(format!("k{count}"))).await.is_ok() {
        count += 1;
        assert!(count < 11, "the quota has no effect");
    }
    assert!(count >= 8, "history has kept {count} keys from fitting");
    let is_alarmed = || cluster.server(0).state().is_alarmed(AlarmKind::NoSpace);
    assert!(is_alarmed());
    user.delete("k", "l", false).await.unwrap();
    eventually("the alarm ends", || (!is_alarmed()).then_some(())).await;
    user.put(large("again".into())).await.unwrap();
}
