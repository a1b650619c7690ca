//! Keys on curve P-521, which some companies' certificate authorities use.

use std::path::PathBuf;

use rustls::pki_types::ServerName;
use rustls::{ClientConnection, ServerConnection};

use crate::config::TlsFiles;
use crate::tls::{peer_client_config, server_config};

fn files(name: &str) -> TlsFiles {
    let data = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("src/tls/p521");
    TlsFiles {
        cert: data.join(format!("{name}.pem")),
        key: data.join(format!("{name}.key")),
        ca: Some(data.join("ca.pem")),
    }
}

/// The files are from OpenSSL: the authority signs with SHA-512 and with SHA-256, its default;
/// keys are in both encodings.
#[test]
fn both_sides_may_have_keys_on_p521() {
    for (server, client) in [("sha256", "sha512"), ("sha512", "sha256")] {
        let server = server_config(&files(server), &[]).expect("a server's files");
        let client = peer_client_config(&files(client)).expect("a client's files");
        let name = ServerName::try_from("localhost").expect("a name");
        let mut client = ClientConnection::new(client, name).expect("a client");
        let mut server = ServerConnection::new(server).expect("a server");
        while client.is_handshaking() || server.is_handshaking() {
            let mut wire = Vec::new();
            while client.wants_write() {
                client.write_tls(&mut wire).expect("memory");
            }
            let mut read = wire.as_slice();
            while !read.is_empty() {
                server.read_tls(&mut read).expect("memory");
                server.process_new_packets().expect("the client is right");
            }
            wire.clear();
            while server.wants_write() {
                server.write_tls(&mut wire).expect("memory");
            }
            let mut read = wire.as_slice();
            while !read.is_empty() {
                client.read_tls(&mut read).expect("memory");
                client.process_new_packets().expect("the server is right");
            }
        }
        assert!(server.peer_certificates().is_some());
    }
}

#[test]
fn a_key_of_another_certificate_is_refused() {
    let mut files = files("sha256");
    files.key.set_file_name("sha512.key");
    let error = server_config(&files, &[]).expect_err("the key fits another certificate");
    assert!(error.to_string().contains("sha256.pem"), "{error}");
}
