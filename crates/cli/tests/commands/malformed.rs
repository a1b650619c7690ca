//! A malformed item of a node's batch is refused alone.

use quorate_client::{
    ApiErrorKind, ContenderSpec, DataId, GroupName, GroupSpec, NodeName, NodeSpec, ReplicaReport,
    SessionEvent, SessionOptions,
};

use crate::support::{Cluster, eventually};

fn name(name: &str) -> GroupName {
    GroupName::new(name).unwrap()
}

fn node() -> SessionOptions {
    SessionOptions {
        ttl: std::time::Duration::from_secs(30),
        ..SessionOptions::for_node(NodeSpec::new(NodeName::new("n").unwrap()))
    }
}

#[tokio::test]
async fn oversized_contender_does_not_hold_up_the_other_groups() {
    let cluster = Cluster::single();
    let client = cluster.client();
    let groups = ["a", "b"].map(|it| (name(it), GroupSpec::default()));
    client.create_groups(groups.to_vec()).await.unwrap();
    let (session, _events) = client.open_session(node()).await.unwrap();
    let mut oversized = ContenderSpec::default();
    oversized.configuration.endpoints = vec!["x".repeat(70_000)];
    let entries = [
        (name("a"), oversized),
        (name("missing"), ContenderSpec::default()),
        (name("b"), ContenderSpec::default()),
    ];
    let contention = session.contend(entries).await.unwrap();
    assert_eq!(contention.groups(), [name("b")]);
    let refused = contention.refused().iter();
    let refused = Vec::from_iter(refused.map(|(group, why)| (group.as_str(), why.kind)));
    let expected = [
        ("a", ApiErrorKind::Invalid),
        ("missing", ApiErrorKind::UnknownGroup),
    ];
    assert_eq!(refused, expected);
}

#[tokio::test]
async fn reports_beside_a_malformed_one_are_applied() {
    let cluster = Cluster::single();
    let create = ["shards", "create", "s", "--count", "1", "--replicas", "1"];
    eventually("the servers know shards", || {
        (cluster.run(&create).code == 0).then_some(())
    });
    let client = cluster.client();
    let (session, mut events) = client.open_session(node()).await.unwrap();
    session.host_replicas(&name("s"), Vec::new()).await.unwrap();
    let shard = loop {
        if let SessionEvent::Replica {
            directive: quorate_client::ReplicaDirective::Host(assignment),
        } = events.next().await.unwrap()
        {
            break assignment.shard;
        }
    };
    let stands = [0, 7].map(|data| ReplicaReport::Stand {
        shard: shard.clone(),
        data: DataId(data),
        spec: ContenderSpec::default(),
    });
    let refused = session.report_replicas(&stands).await.unwrap();
    assert!(matches!(&refused[..], [(0, why)] if why.kind == ApiErrorKind::Invalid));
    let group = client.get_group(&shard.name).await.unwrap();
    assert_eq!(group.contenders.len(), 1);
}
