//! Which calls of etcd's API need no user, a user or an administrator, as in etcd 3.7.

use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use quorate_wire::etcd::etcdserverpb::kv_client::KvClient;
use quorate_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use quorate_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use tonic::Status;

use crate::auth::{DENIED, NOBODY, User, check, put, set_up, start};

/// A call with its result.
type Answered = (&'static str, Result<(), Status>);

/// Calls that every user may make.
async fn of_users(user: &User) -> Vec<Answered> {
    let channel = || user.channel.clone();
    let mut lease = LeaseClient::new(channel());
    let mut cluster = ClusterClient::new(channel());
    let mut maintenance = MaintenanceClient::new(channel());
    let to_live = pb::LeaseTimeToLiveRequest { id: 7, keys: false };
    let to_live = lease.lease_time_to_live(user.request(to_live)).await;
    let members = user.request(pb::MemberListRequest::default());
    let members = cluster.member_list(members).await;
    let status = maintenance.status(user.request(pb::StatusRequest {})).await;
    let alarms = user.request(pb::AlarmRequest::default());
    let alarms = maintenance.alarm(alarms).await;
    vec![
        ("LeaseTimeToLive", to_live.map(drop)),
        ("MemberList", members.map(drop)),
        ("Status", status.map(drop)),
        ("Alarm", alarms.map(drop)),
    ]
}

/// Calls that only administrators may make.
async fn of_administrators(user: &User) -> Vec<Answered> {
    let channel = || user.channel.clone();
    let mut kv = KvClient::new(channel());
    let mut cluster = ClusterClient::new(channel());
    let mut maintenance = MaintenanceClient::new(channel());
    let compact = pb::CompactionRequest {
        revision: 1,
        physical: false,
    };
    let compact = kv.compact(user.request(compact)).await;
    let promote = user.request(pb::MemberPromoteRequest { id: 1 });
    let promote = cluster.member_promote(promote).await;
    let remove = user.request(pb::MemberRemoveRequest { id: 99 });
    let remove = cluster.member_remove(remove).await;
    let defragment = user.request(pb::DefragmentRequest {});
    let defragment = maintenance.defragment(defragment).await;
    let hash = maintenance.hash(user.request(pb::HashRequest {})).await;
    let hash_kv = user.request(pb::HashKvRequest::default());
    let hash_kv = maintenance.hash_kv(hash_kv).await;
    let snapshot = user.request(pb::SnapshotRequest {});
    let snapshot = maintenance.snapshot(snapshot).await;
    let move_leader = user.request(pb::MoveLeaderRequest { target_id: 1 });
    let move_leader = maintenance.move_leader(move_leader).await;
    let downgrade = user.request(pb::DowngradeRequest::default());
    let downgrade = maintenance.downgrade(downgrade).await;
    let raise = pb::AlarmRequest {
        action: pb::alarm_request::AlarmAction::Activate.into(),
        ..Default::default()
    };
    let raise = maintenance.alarm(user.request(raise)).await;
    vec![
        ("Compact", compact.map(drop)),
        ("MemberPromote", promote.map(drop)),
        ("MemberRemove", remove.map(drop)),
        ("Defragment", defragment.map(drop)),
        ("Hash", hash.map(drop)),
        ("HashKV", hash_kv.map(drop)),
        ("Snapshot", snapshot.map(drop)),
        ("MoveLeader", move_leader.map(drop)),
        ("Downgrade", downgrade.map(drop)),
        ("Alarm", raise.map(drop)),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn each_call_asks_for_the_right_that_it_needs_in_etcd() {
    let cluster = start(1).await;
    let nobody = User::nobody(&cluster, 0).await;
    let root = set_up(&nobody).await;
    let app = nobody.log_in("app", "apppw").await.unwrap();
    let said = |refused: &Status| (refused.code(), refused.message().to_owned());
    let is = |answer: &Result<(), Status>, refusal: (tonic::Code, &str)| {
        let found = answer.as_ref().err().map(said);
        found == Some((refusal.0, refusal.1.to_owned()))
    };
    for (call, answer) in of_users(&nobody).await {
        assert!(is(&answer, NOBODY), "{call} by nobody: {answer:?}");
    }
    for (call, answer) in of_users(&app).await {
        assert!(answer.is_ok(), "{call} by a user: {answer:?}");
    }
    for (call, answer) in of_administrators(&nobody).await {
        assert!(is(&answer, NOBODY), "{call} by nobody: {answer:?}");
    }
    for (call, answer) in of_administrators(&app).await {
        assert!(is(&answer, DENIED), "{call} by a user: {answer:?}");
    }
    for (call, answer) in of_administrators(&root).await {
        let is_let = !is(&answer, DENIED) && !is(&answer, NOBODY);
        assert!(is_let, "{call} by root: {answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leases_are_listed_for_those_who_may_read_all_their_keys() {
    let cluster = start(1).await;
    let nobody = User::nobody(&cluster, 0).await;
    let root = set_up(&nobody).await;
    let app = nobody.log_in("app", "apppw").await.unwrap();
    let list = async |user: &User| {
        let mut lease = LeaseClient::new(user.channel.clone());
        let request = user.request(pb::LeaseLeasesRequest {});
        let leases = lease.lease_leases(request).await?.into_inner().leases;
        Ok::<_, Status>(leases.len())
    };
    let on = |key, lease| pb::PutRequest { lease, ..put(key) };
    root.grant_lease(7).await.unwrap();
    root.put(on("b", 7)).await.unwrap();
    assert_eq!(list(&app).await.unwrap(), 1);
    root.put(on("p", 7)).await.unwrap();
    check(list(&app).await, DENIED);
    check(list(&nobody).await, NOBODY);
    assert_eq!(list(&root).await.unwrap(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_log_names_the_user_of_a_token_even_without_access_control() {
    use quorate_wire::api::{AccessChange, ChangeAccess, ReadRecord};
    let cluster = start(1).await;
    // Reading the log takes a signed checkpoint.
    let has_key = || (!cluster.server(0).state().members().keys().is_empty()).then_some(());
    crate::support::eventually("the server's key is known", has_key).await;
    let (client, timeout) = (cluster.client(0).await, std::time::Duration::from_secs(30));
    let record = ChangeAccess {
        mutation: crate::support::mutation(),
        change: AccessChange::Record(true),
    };
    client.change_access(record, timeout).await.unwrap();
    let root = set_up(&User::nobody(&cluster, 0).await).await;
    let raise = root.request(pb::AlarmRequest {
        action: pb::alarm_request::AlarmAction::Activate.into(),
        alarm: pb::AlarmType::Nospace.into(),
        ..Default::default()
    });
    let mut maintenance = MaintenanceClient::new(root.channel.clone());
    maintenance.alarm(raise).await.unwrap();
    let read = ReadRecord {
        from: 0,
        items_max: 100,
        freshness: Default::default(),
        about: Some(quorate_record::Subject::User("root".into())),
    };
    let client = client.with_token(root.token.as_ref().unwrap());
    let page = client.read_record(read, timeout).await.unwrap();
    let last = quorate_record::Item::decode(&page.items.last().unwrap().1).unwrap();
    assert!(format!("{last:?}").contains("alarm"), "{last:?}");
    assert_eq!(last.by.as_str(), "root");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_valid_write_with_the_right_to_its_keys_raises_the_alarm() {
    let cluster = crate::support::Cluster::start_with(1, |config| {
        config.key_space.bcrypt_cost = 4;
        config.key_space.quota_bytes = Some(1 << 20);
    })
    .await;
    cluster.leader().await;
    let nobody = User::nobody(&cluster, 0).await;
    set_up(&nobody).await;
    let app = nobody.log_in("app", "apppw").await.unwrap();
    let is_alarmed = || (cluster.server(0).state()).is_alarmed(quorate_coord::AlarmKind::NoSpace);
    let large = |key: &str| pb::PutRequest {
        key: key.as_bytes().to_vec().into(),
        value: vec![0; 1 << 20].into(),
        ..Default::default()
    };
    for (user, key, raises) in [
        (&nobody, "k", false),
        (&app, "a", false),
        (&app, "", false),
        (&app, "k", true),
    ] {
        let mut kv = KvClient::new(user.channel.clone());
        kv.put(user.request(large(key))).await.unwrap_err();
        assert_eq!(is_alarmed(), raises, "{key:?}");
    }
}
