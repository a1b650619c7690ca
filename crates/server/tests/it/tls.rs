//! TLS on the client port, mutual TLS between servers, and the names in certificates.

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_server::config::TlsFiles;
use quorate_server::{Server, StartError};
use quorate_wire::api::{ApiErrorKind, Freshness};
use quorate_wire::{ApiClient, ClientIdentity, ClientTls, ConnectOptions};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;

use crate::support::*;

pub(crate) struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    dir: TempDir,
}

impl Authority {
    pub(crate) fn new(name: &str) -> Self {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let dir = TempDir::new().unwrap();
        std::fs::write(dir.path().join("ca.pem"), issuer.pem()).unwrap();
        Self { issuer, dir }
    }

    pub(crate) fn ca(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    /// A certificate for a common name, valid at every address a test may use.
    pub(crate) fn issue(&self, name: &str, hosts: &[String]) -> TlsFiles {
        self.sign(name, CertificateParams::new(hosts.to_vec()).unwrap())
    }

    fn sign(&self, name: &str, mut params: CertificateParams) -> TlsFiles {
        params.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        let path = |ending: &str| self.dir.path().join(format!("{name}.{ending}"));
        std::fs::write(path("crt"), certificate.pem()).unwrap();
        std::fs::write(path("key"), key.serialize_pem()).unwrap();
        TlsFiles {
            cert: path("crt"),
            key: path("key"),
            ca: Some(self.ca()),
        }
    }
}

pub(crate) fn options(ca: &Path, identity: Option<&TlsFiles>) -> ConnectOptions {
    let read = |path: &Path| std::fs::read(path).unwrap();
    let identity = identity.map(|files| ClientIdentity {
        cert_pem: read(&files.cert),
        key_pem: read(&files.key),
    });
    ConnectOptions {
        tls: Some(ClientTls {
            ca_pem: read(ca),
            identity,
            server_name: None,
        }),
        ..ConnectOptions::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn with_mutual_tls_only_known_servers_and_clients_take_part() {
    let authority = Authority::new("Test CA");
    let cluster = Cluster::start_with(3, |config| {
        let hosts = [config.client_listen.ip().to_string()];
        let files = authority.issue(&config.name, &hosts);
        config.client_tls = Some(files.clone());
        config.peer_tls = Some(files);
    })
    .await;
    let leader = cluster.leader().await;
    let address = cluster.configs[leader].client_listen.to_string();

    let known = authority.issue("node-7", &["client".to_owned()]);
    let client = ApiClient::connect(&address, &options(&authority.ca(), Some(&known)))
        .await
        .unwrap();
    create_names(&client, &names("a", 2)).await;
    let mut node = Node::open(&client, "n1", 3_000).await;
    node.contend(&names("a", 2)).await.unwrap();
    let told = node.until("both led", |told| told.leads() == 2).await;

    // Another client may not resume this session.
    let other = authority.issue("node-8", &["client".to_owned()]);
    let thief = ApiClient::connect(&address, &options(&authority.ca(), Some(&other)))
        .await
        .unwrap();
    let stolen = Node::stream(&thief, resume(&told), Duration::from_secs(1))
        .await
        .unwrap();
    let refused = stolen
        .until("the refusal", |told| told.refused.is_some())
        .await
        .refused
        .unwrap();
    assert_eq!(refused.kind, ApiErrorKind::PermissionDenied);
    assert!(
        refused.message.contains("node-7") && refused.message.contains("node-8"),
        "{refused}"
    );

    // Refused: no certificate, one of another authority, and no TLS.
    let strangers = Authority::new("Other CA");
    let strange = strangers.issue("node-7", &["client".to_owned()]);
    let plain = ConnectOptions::default();
    for bad in [
        options(&authority.ca(), None),
        options(&authority.ca(), Some(&strange)),
        plain,
    ] {
        let tried = match ApiClient::connect(&address, &bad).await {
            Ok(client) => client
                .list_nodes(Freshness::default(), Duration::from_secs(3))
                .await
                .map(|_| ()),
            Err(error) => Err(error),
        };
        assert!(tried.is_err());
    }
    // A client that does not trust the server's authority.
    let distrusts = ApiClient::connect(&address, &options(&strangers.ca(), Some(&known))).await;
    assert!(distrusts.is_err());
    let peers = cluster.server(leader).metrics_text();
    assert_eq!(metric(&peers, "quorate_peer_connections"), 6.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_a_strange_certificate_is_not_let_in() {
    let (authority, strangers) = (Authority::new("Test CA"), Authority::new("Other CA"));
    let cluster = Cluster::start_with(3, |config| {
        let hosts = [config.client_listen.ip().to_string()];
        let issuer = if config.name == "s3" {
            &strangers
        } else {
            &authority
        };
        config.peer_tls = Some(issuer.issue(&config.name, &hosts));
    })
    .await;
    let outcast = cluster.server(2);
    eventually("a leader of the other two", || {
        let leader = cluster.server(0).role_view().leader?;
        (cluster.server(1).role_view().leader == Some(leader)).then_some(())
    })
    .await;
    create_names(&cluster.client(0).await, &names("a", 1)).await;
    eventually("the refusal", || {
        cluster
            .server(0)
            .metrics_text()
            .contains("quorate_peer_refused_total{reason=\"tls\"}")
            .then_some(())
    })
    .await;
    assert_eq!(outcast.role_view().leader, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_or_broken_certificate_is_named() {
    let cluster = Cluster::start(1).await;
    let mut config = cluster.configs[0].clone();
    config.client_listen.set_port(0);
    config.peer_listen.set_port(0);
    let broken = cluster.dir.path().join("broken.pem");
    std::fs::write(&broken, "no certificate").unwrap();
    config.client_tls = Some(TlsFiles {
        cert: broken.clone(),
        key: broken,
        ca: None,
    });
    let error = Server::start(&config).unwrap_err();
    assert!(
        matches!(error, StartError::Tls { port: "client", .. }),
        "{error:?}"
    );
    config.client_tls = Some(TlsFiles {
        cert: "/none".into(),
        key: "/none".into(),
        ca: None,
    });
    let error = Server::start(&config).unwrap_err();
    assert!(matches!(error, StartError::Tls { .. }), "{error:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_certificates_are_shown_and_accepted_without_a_restart() {
    let (old, new) = (Authority::new("Old CA"), Authority::new("New CA"));
    let cluster = Cluster::start_with(1, |config| {
        let hosts = [config.client_listen.ip().to_string()];
        config.client_tls = Some(old.issue(&config.name, &hosts));
    })
    .await;
    let config = &cluster.configs[0];
    let address = config.client_listen.to_string();
    let reach = async |ca: &Authority, node: &TlsFiles| {
        ApiClient::connect(&address, &options(&ca.ca(), Some(node)))
            .await?
            .status(TIMEOUT)
            .await
    };
    let node = old.issue("node", &["client".to_owned()]);
    reach(&old, &node).await.unwrap();

    let files = config.client_tls.clone().unwrap();
    let hosts = [config.client_listen.ip().to_string()];
    let renewed = new.issue("s1", &hosts);
    std::fs::copy(&renewed.cert, &files.cert).unwrap();
    // Only half of the new files are there, so the old certificate stays in use.
    cluster.server(0).refresh_certificates();
    reach(&old, &node).await.unwrap();
    std::fs::copy(&renewed.key, &files.key).unwrap();
    std::fs::copy(new.ca(), old.ca()).unwrap();
    cluster.server(0).refresh_certificates();
    let node = new.issue("node", &["client".to_owned()]);
    let begun = std::time::Instant::now();
    while let Err(error) = reach(&new, &node).await {
        assert!(begun.elapsed() < PATIENCE, "{error}");
    }
    let left = metric_sum(
        &cluster.server(0).metrics_text(),
        "quorate_certificate_left_seconds",
    );
    assert!(left > 0.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_cannot_speak_as_another_by_its_own_certificate() {
    let authority = Authority::new("Test CA");
    let start = async |name: &'static str| {
        Cluster::start_with(3, |config| {
            let hosts = [config.client_listen.ip().to_string()];
            let name = match config.name.as_str() {
                "s3" => name,
                own => own,
            };
            config.peer_tls = Some(authority.issue(name, &hosts));
        })
        .await
    };
    let cluster = start("s2").await;
    eventually("the refusal", || {
        let metrics = cluster.server(0).metrics_text();
        let refused = "quorate_peer_refused_total{reason=\"others_certificate\"}";
        metrics.contains(refused).then_some(())
    })
    .await;
    assert_eq!(cluster.server(2).role_view().leader, None);
    // A certificate for all members names none.
    start("database").await.leader().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_of_the_same_authority_cannot_speak_as_a_member() {
    let authority = Authority::new("Test CA");
    let cluster = Cluster::start_with(3, |config| {
        let mut params = CertificateParams::new([config.client_listen.ip().to_string()]).unwrap();
        if config.name == "s3" {
            params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ClientAuth];
        }
        config.peer_tls = Some(authority.sign(&config.name, params));
    })
    .await;
    eventually("the refusal", || {
        let metrics = cluster.server(0).metrics_text();
        let refused = "quorate_peer_refused_total{reason=\"others_certificate\"}";
        metrics.contains(refused).then_some(())
    })
    .await;
    assert_eq!(cluster.server(2).role_view().leader, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_member_gets_a_name_that_would_void_the_certificate_of_another() {
    use quorate_wire::api::{ChangeMembers, MemberChange, MemberUpdate, NewMember};
    let authority = Authority::new("Test CA");
    let cluster = Cluster::start_with(3, |config| {
        let hosts = [config.client_listen.ip().to_string()];
        config.peer_tls = Some(authority.issue(&format!("host-{}", config.name), &hosts));
    })
    .await;
    cluster.leader().await;
    cluster.converge().await;
    let client = cluster.client(cluster.leader().await).await;
    let add = |name: &str| MemberChange::Add {
        id: None,
        member: NewMember {
            name: name.into(),
            peer_address: "127.0.0.1:1".into(),
            client_address: "127.0.0.1:2".into(),
            ..NewMember::default()
        },
    };
    let rename = |name: &str| MemberChange::Update {
        id: cluster.server(0).id(),
        update: MemberUpdate {
            name: Some(name.into()),
            ..MemberUpdate::default()
        },
    };
    let refused = [
        add("host-s1"),
        add("host-s2"),
        add("host-s3"),
        rename("host-s2"),
    ];
    let allowed = [add("host-s4"), rename("host-s1")];
    let cases = (refused.map(|it| (it, true)).into_iter()).chain(allowed.map(|it| (it, false)));
    for (change, is_refused) in cases {
        let (dry_run, timeout) = (true, Duration::from_secs(30));
        let request = ChangeMembers { change, dry_run };
        let error = client.change_members(request, timeout).await.err();
        let names_certificate = error.map(|it| it.message.contains("certificate"));
        assert_eq!(names_certificate, is_refused.then_some(true));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_certificate_is_found_before_the_start() {
    let authority = Authority::new("Test CA");
    let cluster = Cluster::start(1).await;
    let mut config = cluster.configs[0].clone();
    let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    params.not_before = rcgen::date_time_ymd(2020, 1, 1);
    params.not_after = rcgen::date_time_ymd(2021, 1, 1);
    let key = KeyPair::generate().unwrap();
    let expired = params.signed_by(&key, &authority.issuer).unwrap();
    let files = authority.issue("s1", &["localhost".to_owned()]);
    config.client_tls = Some(files.clone());
    Server::check(&config).unwrap();
    std::fs::write(&files.cert, expired.pem()).unwrap();
    std::fs::write(&files.key, key.serialize_pem()).unwrap();
    let error = Server::check(&config).unwrap_err();
    let StartError::Tls { port, source } = error else {
        panic!("{error:?}")
    };
    assert_eq!(port, "client");
    assert!(source.to_string().contains("expired"), "{source}");
}

fn accepts_plaintext(cluster: &Cluster, at: usize) -> bool {
    let metrics = cluster.server(at).metrics_text();
    metric(&metrics, "quorate_peer_tls_pending") == 1.0
}

/// Restarts one server, and waits until it serves a write and is connected to both others.
async fn restart_with(cluster: &mut Cluster, at: usize, files: Option<TlsFiles>) {
    cluster.kill(at);
    cluster.configs[at].peer_tls = files;
    cluster.restart(at);
    eventually("all connections", || {
        let mut metrics = cluster.running().map(|(_, server)| server.metrics_text());
        let is_connected = metrics.all(|text| metric(&text, "quorate_peer_connections") == 6.0);
        is_connected.then_some(())
    })
    .await;
    let name = format!("g{}", mutation().request_id.0);
    create_names(&cluster.client(at).await, &names(&name, 1)).await;
}

/// Restarts the last server without certificates, and waits until the others have refused it.
async fn expect_plaintext_refused(cluster: &mut Cluster) {
    cluster.kill(2);
    cluster.configs[2].peer_tls = None;
    cluster.restart(2);
    for at in 0..2 {
        eventually("the refusal", || {
            let refused = "quorate_peer_refused_total{reason=\"tls\"}";
            let metrics = cluster.server(at).metrics_text();
            metrics.contains(refused).then_some(())
        })
        .await;
    }
    let metrics = cluster.server(2).metrics_text();
    assert_eq!(metric(&metrics, "quorate_peer_connections"), 0.0);
    assert_eq!(cluster.server(2).role_view().leader, None);
}

async fn await_tls_everywhere(cluster: &Cluster) {
    eventually("the end of plaintext", || {
        let is_over = (0..3).all(|at| !accepts_plaintext(cluster, at));
        is_over.then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tls_is_turned_on_one_server_at_a_time_and_then_required() {
    let authority = Authority::new("Test CA");
    let mut cluster = Cluster::start(3).await;
    cluster.leader().await;
    let hosts = [cluster.configs[0].peer_listen.ip().to_string()];
    let files = ["s1", "s2", "s3"].map(|name| Some(authority.issue(name, &hosts)));
    for (at, files) in files.iter().enumerate().take(2) {
        restart_with(&mut cluster, at, files.clone()).await;
        assert!(accepts_plaintext(&cluster, at));
    }
    // A server may go back, and then is awaited again.
    restart_with(&mut cluster, 0, None).await;
    restart_with(&mut cluster, 2, files[2].clone()).await;
    assert!(accepts_plaintext(&cluster, 1));
    let (_, overview) = get(cluster.server(1).client_address(), "/api/v1/overview").await;
    assert!(
        overview.contains("until TLS works with server 1"),
        "{overview}"
    );
    restart_with(&mut cluster, 0, files[0].clone()).await;
    await_tls_everywhere(&cluster).await;
    // One server remembers it from its disk, the other from its memory.
    cluster.kill(0);
    cluster.restart(0);
    expect_plaintext_refused(&mut cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_certificates_delay_tls_without_an_outage() {
    let authority = Authority::new("Test CA");
    let mut cluster = Cluster::start(3).await;
    cluster.leader().await;
    let names = ["s1", "s2", "s3"];
    for (at, name) in names.into_iter().enumerate() {
        let files = authority.issue(name, &["elsewhere".to_owned()]);
        restart_with(&mut cluster, at, Some(files)).await;
    }
    assert!((0..3).all(|at| accepts_plaintext(&cluster, at)));
    let hosts = [cluster.configs[0].peer_listen.ip().to_string()];
    for (at, name) in names.into_iter().enumerate() {
        authority.issue(name, &hosts);
        cluster.server(at).refresh_certificates();
    }
    await_tls_everywhere(&cluster).await;
    create_names(&cluster.client(0).await, &[group("after")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_that_began_with_tls_refuse_plaintext_even_if_insecure() {
    let authority = Authority::new("Test CA");
    let mut cluster = Cluster::start_with(3, |config| {
        let hosts = [config.peer_listen.ip().to_string()];
        config.peer_tls = Some(authority.issue(&config.name, &hosts));
        config.insecure = true;
    })
    .await;
    expect_plaintext_refused(&mut cluster).await;
}
