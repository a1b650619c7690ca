//! Rules for all rows, and a comparison with `tests/golden/policy.txt`. `UPDATE_EXPECT=1` rewrites
//! that file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use prost_reflect::DescriptorPool;

use super::*;

/// Paths that no proto describes: health checks, HTTP routes, and some that nothing serves.
const OTHER_PATHS: &str = "
    /grpc.health.v1.Health/Check /grpc.health.v1.Health/Watch
    /livez /readyz /health /version /metrics /.well-known/jwks.json
    /leader/orders/1 /record/checkpoint /record/tile/0/000 /api/v1/overview /ui /ui/ /ui/app.js

    / /unknown /livez/ /metrics/unknown /leader /leader/ /record/ /api/ /api/v2/unknown
    /v3 /v3/unknown /v3/kv/put/ /v3beta/unknown /v3alpha/kv/put /unknown.Service/Put
    /quorate.v1.Quorate/Unknown /grpc.health.v1.Health/List /etcdserverpb.KV/Unknown
    /etcdserverpb.Lease/Unknown /etcdserverpb.Watch/Unknown /etcdserverpb.Auth/Unknown
    /v3lockpb.Lock/Unknown";

/// Reads the protos, so that the list does not depend on the code under test.
fn rpc_paths() -> Vec<String> {
    let native = include_str!("../../../../proto/quorate/v1/service.proto").lines();
    let mut paths: Vec<_> = native
        .filter_map(|line| line.trim().strip_prefix("rpc ")?.split_once('('))
        .map(|(name, _)| format!("/quorate.v1.Quorate/{name}"))
        .collect();
    let pool = DescriptorPool::decode(quorate_wire::etcd::FILE_DESCRIPTOR_SET).unwrap();
    for service in pool.services() {
        let name = service.full_name();
        paths.extend((service.methods()).map(|method| format!("/{name}/{}", method.name())));
    }
    paths
}

fn describe(path: &str) -> String {
    let is_grpc = (path.split('/').nth(1)).is_some_and(|service| service.find('.') > Some(0));
    let policy = Policy::of(path);
    let kind = policy.kind;
    let is_traced = !kind.is_vital() && kind != Kind::Stream;
    let flags = [
        ("streams-requests", policy.has(Tag::StreamsRequests)),
        ("etcd-stream", policy.has(Tag::EtcdStream)),
        ("witness", policy.has(Tag::OnWitness)),
        ("diagnosis", policy.has(Tag::Diagnosis)),
        ("keep-alives", policy.has(Tag::KeepAlives)),
        ("probe", policy.has(Tag::Probe)),
        ("for-leases", policy.has(Tag::ForLeases)),
        ("login", policy.has(Tag::Login)),
        ("watch", policy.has(Tag::Watch)),
        ("open-in-etcd", policy.has(Tag::OpenInEtcd)),
        // As in `Service::call`.
        (
            "begins-trace",
            is_traced && (is_grpc || policy.has(Tag::Gateway)),
        ),
    ];
    let needs = (policy.needs).map_or("-".to_owned(), |needs| format!("{needs:?}"));
    let flags = flags.iter().filter(|(_, is_set)| *is_set);
    let flags: String = flags.map(|(name, _)| format!(" {name}")).collect();
    format!("{needs} {kind:?}{flags}")
}

#[test]
fn every_path_has_its_recorded_policy() {
    let others = OTHER_PATHS.split_whitespace().map(str::to_owned);
    let mut lines = BTreeMap::new();
    for path in rpc_paths().into_iter().chain(others) {
        lines.insert(path.clone(), describe(&path));
    }
    for (json, grpc) in json_paths() {
        lines.insert(json.clone(), format!("{} -> {grpc}", describe(&json)));
    }
    let found: String = (lines.iter())
        .map(|(path, policy)| format!("{path:<42} {policy}\n"))
        .collect();
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/policy.txt");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&file, &found).unwrap();
    }
    let recorded = std::fs::read_to_string(&file).unwrap();
    for (found, recorded) in found.lines().zip(recorded.lines()) {
        assert_eq!(found, recorded);
    }
    assert_eq!(found.lines().count(), recorded.lines().count());
}

#[test]
fn every_call_of_the_protos_has_a_row_and_no_other() {
    let native = NATIVE.iter().map(|rpc| rpc.path);
    let rows: BTreeSet<_> = native.chain(ETCD.iter().map(|rpc| rpc.path)).collect();
    let declared = rpc_paths();
    assert_eq!(rows, declared.iter().map(String::as_str).collect());
    let count = served_paths().count() + json_paths().count();
    assert_eq!(POLICIES.by_path.len(), count, "a path has two rows");
}

#[test]
fn only_native_calls_that_change_nothing_may_lose_their_answer() {
    use quorate_wire::rpc::Native::{ListAccess, TakeShards};
    for rpc in NATIVE {
        let policy = Policy::of(rpc.path);
        let needs_more = matches!(rpc.id, ListAccess | TakeShards);
        if matches!(policy.kind, Kind::Read | Kind::Stream) && !needs_more {
            assert_eq!(policy.needs, Some(Needs::Role(Action::View)), "{rpc:?}");
        }
    }
}

#[test]
fn a_call_of_the_gateway_has_the_kind_of_its_grpc_call() {
    for (json, grpc) in json_paths() {
        if Policy::of(&grpc).kind != Kind::Read {
            assert_eq!(Policy::of(&json).kind, Policy::of(&grpc).kind, "{json}");
        }
    }
}
