//! Compares the policy of every path with `tests/golden/policy.txt`. `UPDATE_EXPECT=1` rewrites it.

use std::collections::BTreeMap;
use std::path::Path;

use prost_reflect::DescriptorPool;

use super::kind::{Kind, streams_requests};
use crate::etcd::{Gate, errors, gate, json_paths};
use crate::{access, witness};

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
    let kind = Kind::of(path);
    let is_traced = !kind.is_vital() && kind != Kind::Stream;
    let is_lease = path.starts_with(gate::LEASE);
    let flags = [
        ("streams-requests", streams_requests(path)),
        ("etcd-stream", errors::STREAMS.contains(&path)),
        ("witness", witness::SERVED_BY_ALL.contains(&path)),
        ("diagnosis", access::DIAGNOSES.contains(&path)),
        ("keep-alives", access::KEEP_ALIVES.contains(&path)),
        // As in `access::admit`.
        ("probe", path == "/quorate.v1.Quorate/Contract"),
        ("direct-kv", Gate::serves(path) && !is_lease),
        ("direct-lease", Gate::serves(path) && is_lease),
        ("for-leases", Gate::is_for_leases(path)),
        ("login", path == gate::LOGIN),
        ("watch", gate::WATCHES.contains(&path)),
        // As in `Service::call`.
        (
            "begins-trace",
            is_traced && (is_grpc || path.starts_with("/v3")),
        ),
    ];
    let needs = access::needs(path).map_or("-".to_owned(), |needs| format!("{needs:?}"));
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
