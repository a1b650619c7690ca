//! This release opens a data directory of the first release completely, and continues from it.
//!
//! `tests/released/feae501` is from a single server that was stopped. It has a snapshot and the log
//! behind it, with groups led by two nodes (one of them cordoned), keys, a lease and users. The log
//! file is compressed, since most of it is preallocated space.

use std::fs;
use std::path::Path;

use quorate_server::config::parse_initial_cluster;
use quorate_types::{NodeAdmission, NodeName, Phase};
use quorate_wire::etcd::etcdserverpb as pb;

use crate::auth::User;
use crate::support::*;

/// Copies the directory to the server's data directory.
fn unpack(to: &Path) {
    let from = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/feae501");
    for folder in ["", "log", "snapshots"] {
        fs::create_dir_all(to.join(folder)).unwrap();
        for file in fs::read_dir(from.join(folder)).unwrap() {
            let file = file.unwrap();
            let name = file.file_name().into_string().unwrap();
            if file.file_type().unwrap().is_dir() {
                continue;
            }
            let bytes = fs::read(file.path()).unwrap();
            // Snapshots are stored compressed by the server itself.
            match name.strip_suffix(".zst").filter(|_| folder == "log") {
                Some(name) => {
                    let bytes = zstd::decode_all(bytes.as_slice()).unwrap();
                    fs::write(to.join(folder).join(name), bytes).unwrap();
                }
                None => fs::write(to.join(folder).join(name), bytes).unwrap(),
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_of_the_first_release_is_opened_whole_and_gone_on_from() {
    let mut cluster = Cluster::start_with(1, |config| {
        config.cluster_token = "quorate".to_owned();
        let members = "s1=127.0.0.1:18080/127.0.0.1:18079";
        config.initial_cluster = parse_initial_cluster(members).unwrap();
        unpack(&config.data_dir);
    })
    .await;
    for round in 0..2 {
        cluster.leader().await;
        let nobody = User::nobody(&cluster, 0).await;
        let count = nobody.get("count").await.unwrap().into_inner().kvs;
        assert_eq!(
            (count[0].value.as_ref(), count[0].version),
            (&b"30"[..], 30)
        );
        let color = nobody.get("color").await.unwrap().into_inner().kvs;
        assert_eq!(
            (color[0].value.as_ref(), color[0].version),
            (&b"blue"[..], 2)
        );
        assert!(
            nobody
                .get("gone")
                .await
                .unwrap()
                .into_inner()
                .kvs
                .is_empty()
        );
        let held = nobody.get("held").await.unwrap().into_inner().kvs;
        assert_eq!((held[0].value.as_ref(), held[0].lease), (&b"yes"[..], 77));
        let ann = pb::AuthUserGetRequest {
            name: "ann".to_owned(),
        };
        let ann = nobody.auth().user_get(ann).await.unwrap().into_inner();
        assert_eq!(ann.roles, ["reader"]);

        let state = cluster.server(0).state();
        state.check_invariants();
        let sessions: Vec<u64> = state
            .sessions()
            .iter()
            .map(|session| session.key.id.0)
            .collect();
        assert_eq!(sessions, [1, 2, 77]);
        let holders = state.groups().iter().map(|group| {
            assert_eq!((group.phase, group.contenders.len()), (Phase::Active, 2));
            let tenure = group.tenure.as_ref().unwrap();
            let node = tenure.node.as_ref().unwrap().as_str().to_owned();
            (group.key.name.as_str().to_owned(), node, tenure.token.0)
        });
        let holders: Vec<_> = holders.collect();
        let expected = [
            ("orders/1", "node-b", 7),
            ("orders/2", "node-a", 3),
            ("orders/3", "node-a", 3),
        ];
        let expected = expected.map(|(group, node, token)| (group.into(), node.into(), token));
        assert_eq!(holders, expected);
        let cordoned = state.node(&NodeName::new("node-b").unwrap()).unwrap();
        assert_eq!(cordoned.admission, NodeAdmission::Cordoned);

        // The only server of a cluster raises the level at once. After that, both releases have
        // written to the log.
        eventually("the newest feature level", || {
            let level = cluster.server(0).state().feature_level();
            (level == quorate_coord::FEATURE_LEVEL_MAX).then_some(())
        })
        .await;
        if round == 0 {
            cluster.kill(0);
            cluster.restart(0);
        }
    }
}
