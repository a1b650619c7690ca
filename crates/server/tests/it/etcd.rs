//! etcd's API on real servers, through generated clients.

use std::time::{Duration, Instant};

use quorate_server::config::{AutoCompaction, KeySpaceConfig};
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::cluster_client::ClusterClient;
use quorate_wire::etcd::etcdserverpb::kv_client::KvClient;
use quorate_wire::etcd::etcdserverpb::lease_client::LeaseClient;
use quorate_wire::etcd::etcdserverpb::maintenance_client::MaintenanceClient;
use tokio_stream::StreamExt;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::support::{Cluster, PATIENCE};

/// The clients of one server.
#[derive(Clone)]
struct Clients {
    kv: KvClient<Channel>,
    lease: LeaseClient<Channel>,
    cluster: ClusterClient<Channel>,
    maintenance: MaintenanceClient<Channel>,
}

const ANSWER_BYTES_MAX: usize = 256 * 1024 * 1024;

impl Clients {
    async fn of(cluster: &Cluster, at: usize) -> Self {
        let address = format!("http://{}", cluster.configs[at].client_listen);
        let channel = Channel::from_shared(address)
            .unwrap()
            .connect()
            .await
            .unwrap();
        Self {
            kv: KvClient::new(channel.clone()).max_decoding_message_size(ANSWER_BYTES_MAX),
            lease: LeaseClient::new(channel.clone()),
            cluster: ClusterClient::new(channel.clone()),
            maintenance: MaintenanceClient::new(channel),
        }
    }

    async fn put(&mut self, key: &str, value: &str) -> Result<pb::PutResponse, Status> {
        let request = put(key, value);
        Ok(self.kv.put(request).await?.into_inner())
    }

    async fn get(&mut self, key: &str) -> Result<pb::RangeResponse, Status> {
        let request = pb::RangeRequest {
            key: key.to_owned().into(),
            ..Default::default()
        };
        Ok(self.kv.range(request).await?.into_inner())
    }

    async fn grant(&mut self, id: i64, ttl: i64) -> Result<pb::LeaseGrantResponse, Status> {
        let request = pb::LeaseGrantRequest { ttl, id };
        Ok(self.lease.lease_grant(request).await?.into_inner())
    }

    async fn time_to_live(&mut self, id: i64) -> Result<pb::LeaseTimeToLiveResponse, Status> {
        let request = pb::LeaseTimeToLiveRequest { id, keys: true };
        Ok(self.lease.lease_time_to_live(request).await?.into_inner())
    }

    async fn keep_alive(&mut self, ids: Vec<i64>) -> Vec<(i64, i64)> {
        let requests = ids.into_iter().map(|id| pb::LeaseKeepAliveRequest { id });
        let answers = self
            .lease
            .lease_keep_alive(tokio_stream::iter(requests))
            .await
            .unwrap()
            .into_inner();
        answers
            .map(|answer| answer.map(|answer| (answer.id, answer.ttl)).unwrap())
            .collect()
            .await
    }
}

fn put(key: &str, value: &str) -> pb::PutRequest {
    pb::PutRequest {
        key: key.to_owned().into(),
        value: value.to_owned().into(),
        ..Default::default()
    }
}

fn prefix(key: &'static str, end: &'static str) -> pb::RangeRequest {
    pb::RangeRequest {
        key: key.into(),
        range_end: end.into(),
        ..Default::default()
    }
}

fn put_op(key: &str, value: &str) -> pb::RequestOp {
    pb::RequestOp {
        request: Some(pb::request_op::Request::RequestPut(put(key, value))),
    }
}

fn range_op(key: &str) -> pb::RequestOp {
    pb::RequestOp {
        request: Some(pb::request_op::Request::RequestRange(pb::RangeRequest {
            key: key.to_owned().into(),
            ..Default::default()
        })),
    }
}

fn revision(header: &Option<pb::ResponseHeader>) -> i64 {
    header.as_ref().expect("every answer has a header").revision
}

#[track_caller]
fn check<T: std::fmt::Debug>(result: Result<T, Status>, code: Code, text: &str) {
    let status = result.expect_err("it was not refused");
    assert_eq!((status.code(), status.message()), (code, text));
}

async fn one() -> (Cluster, Clients) {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let clients = Clients::of(&cluster, 0).await;
    (cluster, clients)
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_written_and_read_with_the_numbers_of_etcd() {
    let (cluster, mut at) = one().await;
    let first = at.put("k", "1").await.unwrap();
    let header = first.header.unwrap();
    assert_eq!((header.revision, header.member_id), (2, 1));
    assert!(header.cluster_id != 0 && header.raft_term > 0);
    let mut again = put("k", "2");
    again.prev_kv = true;
    let again = at.kv.put(again).await.unwrap().into_inner();
    assert_eq!(&again.prev_kv.unwrap().value[..], b"1");
    let found = at.get("k").await.unwrap();
    let kv = &found.kvs[0];
    let numbers = (kv.create_revision, kv.mod_revision, kv.version);
    assert_eq!((numbers, found.count), ((2, 3, 2), 1));

    // Reads and writes in one transaction. Each operation's header has the revision that it saw or
    // made.
    let txn = pb::TxnRequest {
        compare: vec![pb::Compare {
            target: pb::compare::CompareTarget::Version.into(),
            key: "k".into(),
            target_union: Some(pb::compare::TargetUnion::Version(2)),
            ..Default::default()
        }],
        success: vec![range_op("k"), put_op("l", "3"), range_op("l")],
        failure: vec![put_op("m", "never")],
    };
    let txn = at.kv.txn(txn).await.unwrap().into_inner();
    assert!(txn.succeeded);
    assert_eq!(revision(&txn.header), 4);
    let Some(pb::response_op::Response::ResponseRange(last)) = &txn.responses[2].response else {
        panic!("{txn:?}")
    };
    assert_eq!(last.kvs[0].mod_revision, 4);

    // A read-only transaction writes no log entry and no revision.
    // The leader writes entries of its own, but not during each of several tries.
    let mut is_unlogged = false;
    for _ in 0..5 {
        let applied = cluster.server(0).digest();
        let reads = pb::TxnRequest {
            success: vec![range_op("k")],
            ..Default::default()
        };
        let reads = at.kv.txn(reads).await.unwrap().into_inner();
        assert_eq!((reads.succeeded, revision(&reads.header)), (true, 4));
        is_unlogged |= cluster.server(0).digest() == applied;
    }
    assert!(is_unlogged);

    let delete = pb::DeleteRangeRequest {
        key: "k".into(),
        range_end: "z".into(),
        prev_kv: true,
    };
    let deleted = at.kv.delete_range(delete).await.unwrap().into_inner();
    assert_eq!((deleted.deleted, revision(&deleted.header)), (2, 5));
    let old = pb::RangeRequest {
        revision: 4,
        ..prefix("a", "z")
    };
    let old = at.kv.range(old).await.unwrap().into_inner();
    assert_eq!((old.kvs.len(), revision(&old.header)), (2, 5));
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_have_the_codes_and_texts_of_etcd() {
    use Code::{FailedPrecondition, InvalidArgument, NotFound, OutOfRange};
    let (_cluster, mut at) = one().await;
    at.put("k", "v").await.unwrap();
    let no_key = "etcdserver: key is not provided";
    check(at.put("", "v").await, InvalidArgument, no_key);
    check(at.get("").await, InvalidArgument, no_key);
    let delete = pb::DeleteRangeRequest::default();
    check(at.kv.delete_range(delete).await, InvalidArgument, no_key);
    let sort = pb::RangeRequest {
        key: "k".into(),
        sort_order: 7,
        ..Default::default()
    };
    let text = "etcdserver: invalid sort option";
    check(at.kv.range(sort).await, InvalidArgument, text);

    let with = |change: fn(&mut pb::PutRequest)| {
        let mut request = put("k", "v");
        change(&mut request);
        request
    };
    let text = "etcdserver: requested lease not found";
    let request = with(|put| put.lease = 77);
    check(at.kv.put(request).await, NotFound, text);
    let text = "etcdserver: value is provided";
    let request = with(|put| put.ignore_value = true);
    check(at.kv.put(request).await, InvalidArgument, text);
    let text = "etcdserver: lease is provided";
    let request = with(|put| (put.lease, put.ignore_lease) = (5, true));
    check(at.kv.put(request).await, InvalidArgument, text);
    let text = "etcdserver: key not found";
    let request = with(|put| (put.key, put.ignore_lease) = ("none".into(), true));
    check(at.kv.put(request).await, InvalidArgument, text);

    let txn = |success| pb::TxnRequest {
        success,
        ..Default::default()
    };
    let request = txn(vec![pb::RequestOp::default()]);
    check(at.kv.txn(request).await, InvalidArgument, text);
    let text = "etcdserver: duplicate key given in txn request";
    let request = txn(vec![put_op("a", "1"), put_op("a", "2")]);
    check(at.kv.txn(request).await, InvalidArgument, text);
    let ops = |count| (0..count).map(|n| put_op(&format!("n{n}"), "")).collect();
    let text = "etcdserver: too many operations in txn request";
    check(at.kv.txn(txn(ops(129))).await, InvalidArgument, text);
    at.kv.txn(txn(ops(128))).await.unwrap();
    let own = put_op("/quorate/groups/g", "x");
    let refused = at.kv.txn(txn(vec![own])).await.unwrap_err();
    assert_eq!(refused.code(), Code::PermissionDenied, "{refused:?}");

    let compact = |revision| pb::CompactionRequest {
        revision,
        physical: true,
    };
    let future = "etcdserver: mvcc: required revision is a future revision";
    let compacted = "etcdserver: mvcc: required revision has been compacted";
    check(at.kv.compact(compact(99)).await, OutOfRange, future);
    at.kv.compact(compact(3)).await.unwrap();
    check(at.kv.compact(compact(3)).await, OutOfRange, compacted);
    let read = |revision| pb::RangeRequest {
        key: "k".into(),
        revision,
        ..Default::default()
    };
    check(at.kv.range(read(2)).await, OutOfRange, compacted);
    check(at.kv.range(read(99)).await, OutOfRange, future);

    let text = "etcdserver: too large lease TTL";
    check(at.grant(0, 9_000_000_001).await, OutOfRange, text);
    assert_eq!(at.grant(7, 9_000_000_000).await.unwrap().ttl, 9_000_000_000);
    let text = "etcdserver: lease already exists";
    check(at.grant(7, 10).await, FailedPrecondition, text);
    let text = "etcdserver: requested lease not found";
    let revoke = pb::LeaseRevokeRequest { id: 99 };
    check(at.lease.lease_revoke(revoke).await, NotFound, text);

    let remove = pb::MemberRemoveRequest { id: 99 };
    let text = "etcdserver: member not found";
    check(at.cluster.member_remove(remove).await, NotFound, text);
    let text = "quorate: member 1 is the last voter that holds the state";
    let remove = pb::MemberRemoveRequest { id: 1 };
    check(
        at.cluster.member_remove(remove).await,
        FailedPrecondition,
        text,
    );
    let text = "etcdserver: bad leader transferee";
    let transfer = pb::MoveLeaderRequest { target_id: 9 };
    check(
        at.maintenance.move_leader(transfer).await,
        FailedPrecondition,
        text,
    );
    // None of the refused calls had an effect.
    let found = at.kv.range(prefix("\0", "\0")).await.unwrap().into_inner();
    assert_eq!((found.count, revision(&found.header)), (129, 3));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_is_granted_kept_alive_asked_for_and_takes_its_keys_with_it() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let mut at = Clients::of(&cluster, (leader + 1) % 3).await;
    let mut there = Clients::of(&cluster, (leader + 2) % 3).await;
    let granted = at.grant(0, 60).await.unwrap();
    assert!(granted.id > 0 && granted.ttl == 60);
    assert_eq!(at.grant(0, -5).await.unwrap().ttl, 1);
    let other = at.grant(0, 60).await.unwrap();
    let before = revision(&granted.header);
    for key in ["b", "a"] {
        let mut request = put(key, "v");
        request.lease = granted.id;
        there.kv.put(request).await.unwrap();
    }
    let lived = there.time_to_live(granted.id).await.unwrap();
    assert!((50..=60).contains(&lived.ttl), "{lived:?}");
    assert_eq!((lived.granted_ttl, lived.keys.len()), (60, 2));
    let told = there.keep_alive(vec![granted.id, 99, granted.id, -4]).await;
    assert_eq!(told, [(granted.id, 60), (99, 0), (granted.id, 60), (-4, 0)]);
    let leases = at.lease.lease_leases(pb::LeaseLeasesRequest {}).await;
    let leases = leases.unwrap().into_inner().leases;
    for lease in [&granted, &other] {
        assert!(leases.iter().any(|found| found.id == lease.id));
    }
    // Leases do not change the revision, unless one with keys ends.
    let revoke = pb::LeaseRevokeRequest { id: granted.id };
    let revoked = at.lease.lease_revoke(revoke).await.unwrap().into_inner();
    assert_eq!(revision(&revoked.header), before + 3);
    assert_eq!(there.get("a").await.unwrap().count, 0);
    let gone = there.time_to_live(granted.id).await.unwrap();
    assert_eq!((gone.ttl, gone.granted_ttl), (-1, 0));
    assert_eq!(there.keep_alive(vec![granted.id]).await, [(granted.id, 0)]);
    // The id may be used again for a new lease.
    assert_eq!(there.grant(granted.id, 60).await.unwrap().id, granted.id);
    assert_eq!(at.keep_alive(vec![granted.id]).await, [(granted.id, 60)]);
    // A lease expires if nobody keeps it alive.
    let short = at.grant(0, 1).await.unwrap();
    let mut request = put("short", "v");
    request.lease = short.id;
    at.kv.put(request).await.unwrap();
    let begun = Instant::now();
    while at.get("short").await.unwrap().count > 0 {
        assert!(begun.elapsed() < PATIENCE, "the lease never ended");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_leaders_death_nothing_acknowledged_is_lost_and_leases_keep_their_time() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let mut clients = Vec::new();
    for at in 0..3 {
        clients.push(Clients::of(&cluster, at).await);
    }
    let lease = clients[leader].grant(0, 20).await.unwrap().id;
    let mut request = put("leased", "v");
    request.lease = lease;
    clients[leader].kv.put(request).await.unwrap();
    let (stop, stopped) = tokio::sync::watch::channel(false);
    let survivor = (leader + 1) % 3;
    let writers: Vec<_> = [leader, survivor]
        .into_iter()
        .map(|at| {
            let (mut client, stopped) = (clients[at].clone(), stopped.clone());
            tokio::spawn(async move {
                let (mut acknowledged, mut unknown) = (Vec::new(), 0);
                for n in 0.. {
                    if *stopped.borrow() {
                        break;
                    }
                    let key = format!("w{at}/{n}");
                    match client.put(&key, "v").await {
                        Ok(response) => acknowledged.push((key, revision(&response.header))),
                        Err(status) => {
                            // An explicit refusal would promise that nothing was done; a broken
                            // connection does not.
                            let code = status.code();
                            assert!(
                                !matches!(
                                    code,
                                    Code::InvalidArgument
                                        | Code::NotFound
                                        | Code::AlreadyExists
                                        | Code::PermissionDenied
                                        | Code::Unauthenticated
                                        | Code::FailedPrecondition
                                        | Code::OutOfRange
                                        | Code::Unimplemented
                                ),
                                "{status:?}"
                            );
                            unknown += 1;
                            tokio::time::sleep(Duration::from_millis(20)).await;
                        }
                    }
                }
                (acknowledged, unknown)
            })
        })
        .collect();
    tokio::time::sleep(Duration::from_millis(700)).await;
    let left = clients[survivor].time_to_live(lease).await.unwrap().ttl;
    cluster.kill(leader);
    let next = cluster.leader().await;
    assert_ne!(next, leader);
    // A new leader renews every lease for its full TTL.
    let begun = Instant::now();
    let lived = loop {
        match clients[survivor].time_to_live(lease).await {
            Ok(lived) => break lived,
            Err(status) => assert!(begun.elapsed() < PATIENCE, "{status:?}"),
        }
    };
    assert!(lived.ttl >= left.min(17), "{left} s before, {lived:?}");
    assert_eq!(lived.keys.len(), 1);
    tokio::time::sleep(Duration::from_millis(500)).await;
    stop.send(true).unwrap();
    let mut seen = 0;
    for writer in writers {
        let (acknowledged, unknown) = writer.await.unwrap();
        assert!(!acknowledged.is_empty());
        println!("{} acknowledged, {unknown} not known", acknowledged.len());
        for (key, revision) in acknowledged {
            let found = clients[survivor].get(&key).await.unwrap();
            assert_eq!(found.kvs[0].mod_revision, revision, "{key}");
            seen += 1;
        }
    }
    assert!(seen > 10);
    cluster.restart(leader);
    cluster.converge().await;
    let mut hashes = Vec::new();
    for at in 0..3 {
        let mut client = Clients::of(&cluster, at).await;
        let hash = client
            .maintenance
            .hash_kv(pb::HashKvRequest { revision: 0 });
        let hash = hash.await.unwrap().into_inner();
        hashes.push((hash.hash, revision(&hash.header)));
    }
    assert!(hashes.iter().all(|hash| *hash == hashes[0]), "{hashes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_key_space_raises_an_alarm_and_takes_deletions_only() {
    let cluster = Cluster::start_with(3, |config| {
        config.key_space = KeySpaceConfig {
            quota_bytes: Some(200_000),
            ..Default::default()
        };
    })
    .await;
    cluster.leader().await;
    let mut at = Clients::of(&cluster, 0).await;
    let value = "x".repeat(20_000);
    let text = "etcdserver: mvcc: database space exceeded";
    let mut refused = None;
    for n in 0..20 {
        if let Err(status) = at.put(&format!("k{n}"), &value).await {
            refused = Some(status);
            break;
        }
    }
    check::<()>(Err(refused.unwrap()), Code::ResourceExhausted, text);
    // The alarm is raised for the whole cluster.
    let mut other = Clients::of(&cluster, 1).await;
    let alarms = other.maintenance.alarm(pb::AlarmRequest::default()).await;
    let alarms = alarms.unwrap().into_inner().alarms;
    assert_eq!(alarms[0].alarm(), pb::AlarmType::Nospace);
    check(other.put("s", "").await, Code::ResourceExhausted, text);
    check(other.grant(0, 10).await, Code::ResourceExhausted, text);
    let status = other.maintenance.status(pb::StatusRequest {}).await;
    let errors = status.unwrap().into_inner().errors;
    assert_eq!(errors, ["memberID:1 alarm:NOSPACE "]);
    let delete = pb::DeleteRangeRequest {
        key: "k".into(),
        range_end: "k7".into(),
        prev_kv: false,
    };
    other.kv.delete_range(delete).await.unwrap();
    // Data superseded by the last revision is freed only by the next compaction after it.
    let delete = pb::DeleteRangeRequest {
        key: "k7".into(),
        ..Default::default()
    };
    let deleted = other.kv.delete_range(delete).await.unwrap().into_inner();
    let compact = pb::CompactionRequest {
        revision: revision(&deleted.header),
        physical: true,
    };
    at.kv.compact(compact).await.unwrap();
    let disarm = pb::AlarmRequest {
        action: pb::alarm_request::AlarmAction::Deactivate.into(),
        member_id: alarms[0].member_id,
        alarm: alarms[0].alarm,
    };
    let disarmed = other.maintenance.alarm(disarm).await.unwrap().into_inner();
    assert_eq!(disarmed.alarms, alarms);
    let status = at.maintenance.status(pb::StatusRequest {}).await;
    let status = status.unwrap().into_inner();
    assert!(status.db_size < 80_000, "{status:?}");
    at.put("k", &value).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn history_is_forgotten_by_age_without_being_asked() {
    let cluster = Cluster::start_with(3, |config| {
        config.key_space.auto_compaction = AutoCompaction::Period(Duration::from_secs(1));
    })
    .await;
    cluster.leader().await;
    let mut at = Clients::of(&cluster, 2).await;
    let begun = Instant::now();
    loop {
        at.put("k", "v").await.unwrap();
        let old = pb::RangeRequest {
            key: "k".into(),
            revision: 2,
            serializable: true,
            ..Default::default()
        };
        match at.kv.range(old).await {
            Err(status) if status.code() == Code::OutOfRange => break,
            other => other.map(drop).unwrap(),
        }
        assert!(begun.elapsed() < PATIENCE, "nothing was compacted");
    }
    assert!(begun.elapsed() >= Duration::from_secs(1));
    assert_eq!(at.get("k").await.unwrap().count, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_tells_its_members_its_state_and_gives_a_backup() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let mut at = Clients::of(&cluster, (leader + 1) % 3).await;
    for n in 0..50 {
        at.put(&format!("k{n}"), &"x".repeat(2_000)).await.unwrap();
    }
    let list = pb::MemberListRequest { linearizable: true };
    let list = at.cluster.member_list(list).await.unwrap().into_inner();
    let names: Vec<_> = list.members.iter().map(|m| (m.id, &m.name[..])).collect();
    assert_eq!(names, [(1, "s1"), (2, "s2"), (3, "s3")]);
    let url = format!("http://{}", cluster.configs[0].client_listen);
    assert_eq!(list.members[0].client_ur_ls, [url]);

    let status = at.maintenance.status(pb::StatusRequest {}).await;
    let status = status.unwrap().into_inner();
    assert_eq!(status.leader, cluster.server(leader).id().0);
    assert!(status.raft_term > 0 && status.raft_applied_index > 50);
    assert!(status.db_size > 100_000 && status.errors.is_empty());

    let chunks = at.maintenance.snapshot(pb::SnapshotRequest {}).await;
    let mut chunks = chunks.unwrap().into_inner();
    let (mut backup, mut remaining) = (Vec::new(), 0);
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.unwrap();
        backup.extend_from_slice(&chunk.blob);
        remaining = chunk.remaining_bytes;
    }
    assert_eq!(remaining, 0);
    let plain = quorate_storage::unpack_backup(&backup).unwrap();
    let (meta, state) = quorate_codec::decode_snapshot(&plain).unwrap();
    assert_eq!(meta.last.index, state.applied().0);
    assert_eq!(state.kv().key_count(), 50);

    let text = "etcdserver: not leader";
    let to = cluster.server((leader + 2) % 3).id().0;
    let transfer = pb::MoveLeaderRequest { target_id: to };
    check(
        at.maintenance.move_leader(transfer).await,
        Code::FailedPrecondition,
        text,
    );
    let mut at_leader = Clients::of(&cluster, leader).await;
    at_leader.maintenance.move_leader(transfer).await.unwrap();
    assert_eq!(cluster.leader().await, (leader + 2) % 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_waits_for_the_revision_that_its_caller_has_seen() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let mut at = Clients::of(&cluster, leader).await;
    let mut behind = Clients::of(&cluster, (leader + 1) % 3).await;
    for n in 0..100 {
        let put = at.put("k", &n.to_string()).await.unwrap();
        let mut read = tonic::Request::new(pb::RangeRequest {
            key: "k".into(),
            serializable: true,
            ..Default::default()
        });
        let seen = revision(&put.header).to_string();
        read.metadata_mut()
            .insert("quorate-min-revision", seen.parse().unwrap());
        let found = behind.kv.range(read).await.unwrap().into_inner();
        assert_eq!(found.kvs[0].mod_revision, revision(&put.header));
    }
    let mut read = tonic::Request::new(prefix("a", "z"));
    read.metadata_mut()
        .insert("quorate-min-revision", "soon".parse().unwrap());
    let refused = behind.kv.range(read).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
}

/// Measures how much long reads slow down writers: `cargo test -p quorate-server --test it --
/// --ignored --nocapture long_reads`.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement: run it alone, in release"]
async fn long_reads_less_than_double_the_p99_of_writes() {
    const KEYS: usize = 100_000;
    const SECONDS: u64 = 10;
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let at = Clients::of(&cluster, leader).await;
    let mut fill = Vec::new();
    for part in 0..8 {
        let mut client = at.clone();
        fill.push(tokio::spawn(async move {
            for chunk in 0..KEYS / 8 / 100 {
                let ops = (0..100).map(|n| {
                    let key = format!("many/{part}/{chunk:04}/{n:02}");
                    put_op(&key, &"v".repeat(100))
                });
                let txn = pb::TxnRequest {
                    success: ops.collect(),
                    ..Default::default()
                };
                client.kv.txn(txn).await.unwrap();
            }
        }));
    }
    for task in fill {
        task.await.unwrap();
    }
    let measure = async |reading: bool| {
        let stop = Instant::now() + Duration::from_secs(SECONDS);
        let mut reads = 0_u32;
        let writers: Vec<_> = (0..4)
            .map(|writer| {
                let mut client = at.clone();
                tokio::spawn(async move {
                    let mut took = Vec::new();
                    while Instant::now() < stop {
                        let begun = Instant::now();
                        client.put(&format!("w{writer}"), "v").await.unwrap();
                        took.push(begun.elapsed());
                        tokio::time::sleep(Duration::from_millis(2)).await;
                    }
                    took
                })
            })
            .collect();
        // Use another connection, so that reading a long answer does not delay the writers' client.
        let mut reader = Clients::of(&cluster, leader).await;
        while reading && Instant::now() < stop {
            let found = reader.kv.range(prefix("many/", "many0")).await.unwrap();
            assert_eq!(found.into_inner().kvs.len(), KEYS);
            reads += 1;
        }
        let mut took = Vec::new();
        for writer in writers {
            took.extend(writer.await.unwrap());
        }
        took.sort();
        let at = |share: f64| took[(took.len() as f64 * share) as usize];
        println!(
            "{} writes beside {reads} long reads: p50 {:?}, p99 {:?}, most {:?}",
            took.len(),
            at(0.5),
            at(0.99),
            took.last().unwrap()
        );
        at(0.99)
    };
    let alone = measure(false).await;
    let beside = measure(true).await;
    let ratio = beside.as_secs_f64() / alone.as_secs_f64();
    println!("p99 of writes beside long reads: {ratio:.2} times that of writes alone");
    assert!(ratio < 2.0, "{ratio}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_read_comes_in_parts_of_one_revision() {
    let cluster = Cluster::start(1).await;
    cluster.leader().await;
    let mut at = Clients::of(&cluster, 0).await;
    let value = "x".repeat(100_000);
    for n in 0..9 {
        at.put(&format!("k{n}"), &value).await.unwrap();
    }
    let range = pb::RangeRequest {
        key: "k".into(),
        range_end: "l".into(),
        limit: 8,
        ..Default::default()
    };
    let mut parts = at
        .kv
        .range_stream(range.clone())
        .await
        .unwrap()
        .into_inner();
    let mut found: Vec<pb::RangeResponse> = Vec::new();
    while let Some(part) = parts.message().await.unwrap() {
        found.push(part.range_response.unwrap());
    }
    let last = found.last().unwrap();
    assert!(found.len() > 1);
    assert_eq!(
        (revision(&last.header), last.count, last.more),
        (10, 9, true)
    );
    assert_eq!(found.iter().filter(|part| part.header.is_some()).count(), 1);
    let keys: Vec<_> = found.iter().flat_map(|part| &part.kvs).collect();
    let whole = at.kv.range(range.clone()).await.unwrap().into_inner();
    assert_eq!(keys, whole.kvs.iter().collect::<Vec<_>>());
    let sorted = pb::RangeRequest {
        sort_order: pb::range_request::SortOrder::Descend.into(),
        ..range
    };
    let refused = at.kv.range_stream(sorted).await.unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_is_removed_through_any_server() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let mut other = Clients::of(&cluster, (leader + 1) % 3).await;
    let id = cluster.server(leader).id().0;
    let removed = other.cluster.member_remove(pb::MemberRemoveRequest { id });
    let members = removed.await.unwrap().into_inner().members;
    assert_eq!(members.len(), 2);
    assert!(members.iter().all(|member| member.id != id));
}
