//! The cryptography of TLS: ring, plus keys on curve P-521, which ring lacks and some companies'
//! authorities use.
//!
//! P-521 is not offered for key exchange, because every client supports other curves for that.

use std::sync::{Arc, LazyLock};

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use p521::ecdsa::signature::{Signer as _, Verifier as _};
use p521::ecdsa::{DerSignature, VerifyingKey};
use p521::pkcs8::{DecodePrivateKey, EncodePublicKey};
use rustls::crypto::{CryptoProvider, KeyProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, PrivateKeyDer, SignatureVerificationAlgorithm,
    SubjectPublicKeyInfoDer, alg_id,
};
use rustls::sign::{Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use sha2::{Digest, Sha256, Sha384};

static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    let ring = ring_provider();
    Arc::new(CryptoProvider {
        signature_verification_algorithms: with_p521(ring.signature_verification_algorithms),
        key_provider: &Keys,
        ..ring
    })
});

#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but builds with cargo alone"
)]
fn ring_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// The cryptography of all TLS connections of a server.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::clone(&PROVIDER)
}

/// Makes the TLS clients of this process use the same cryptography as its servers. Programs call
/// this at their start; libraries leave the choice to the program.
pub fn install_crypto() {
    // An earlier choice stays.
    let _ = PROVIDER.as_ref().clone().install_default();
}

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

const P521_SHA256: Algorithm = &P521(alg_id::ECDSA_SHA256);
const P521_SHA384: Algorithm = &P521(alg_id::ECDSA_SHA384);
const P521_SHA512: Algorithm = &P521(alg_id::ECDSA_SHA512);

/// Leaks the slices, which are created once and used until the program ends.
fn with_p521(ring: WebPkiSupportedAlgorithms) -> WebPkiSupportedAlgorithms {
    let mut mapping: Vec<(SignatureScheme, &'static [Algorithm])> = ring
        .mapping
        .iter()
        .map(|&(scheme, algorithms)| {
            // Before TLS 1.3 these schemes determine the hash but not the curve.
            let more = match scheme {
                SignatureScheme::ECDSA_NISTP256_SHA256 => P521_SHA256,
                SignatureScheme::ECDSA_NISTP384_SHA384 => P521_SHA384,
                _ => return (scheme, algorithms),
            };
            (scheme, &*[algorithms, &[more]].concat().leak())
        })
        .collect();
    mapping.push((SignatureScheme::ECDSA_NISTP521_SHA512, &[P521_SHA512]));
    WebPkiSupportedAlgorithms {
        all: [ring.all, &[P521_SHA256, P521_SHA384, P521_SHA512]]
            .concat()
            .leak(),
        mapping: mapping.leak(),
    }
}

/// Checks signatures by P-521 keys, with the hash that the identifier names.
#[derive(Debug)]
struct P521(AlgorithmIdentifier);

impl SignatureVerificationAlgorithm for P521 {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let key = VerifyingKey::from_sec1_bytes(public_key).map_err(|_| InvalidSignature)?;
        let signature = DerSignature::try_from(signature).map_err(|_| InvalidSignature)?;
        let verified = match self.0 {
            alg_id::ECDSA_SHA256 => key.verify_prehash(&Sha256::digest(message), &signature),
            alg_id::ECDSA_SHA384 => key.verify_prehash(&Sha384::digest(message), &signature),
            _ => key.verify(message, &signature),
        };
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.0
    }
}

#[derive(Debug)]
struct Keys;

impl KeyProvider for Keys {
    fn load_private_key(&self, key: PrivateKeyDer<'static>) -> Result<Arc<dyn SigningKey>, Error> {
        let p521 = match &key {
            PrivateKeyDer::Pkcs8(key) => {
                p521::SecretKey::from_pkcs8_der(key.secret_pkcs8_der()).ok()
            }
            PrivateKeyDer::Sec1(key) => p521::SecretKey::from_sec1_der(key.secret_sec1_der()).ok(),
            _ => None,
        };
        match p521 {
            Some(secret) => Ok(Arc::new(P521Key(Arc::new(secret.into())))),
            None => ring_provider().key_provider.load_private_key(key),
        }
    }
}

#[derive(Debug, Clone)]
struct P521Key(Arc<p521::ecdsa::SigningKey>);

impl SigningKey for P521Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered
            .contains(&SignatureScheme::ECDSA_NISTP521_SHA512)
            .then(|| Box::new(self.clone()) as Box<dyn Signer>)
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        let der = self.0.verifying_key().to_public_key_der().ok()?;
        Some(der.into_vec().into())
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for P521Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature: DerSignature = self
            .0
            .try_sign(message)
            .map_err(|error| Error::General(error.to_string()))?;
        Ok(signature.as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SignatureScheme::ECDSA_NISTP521_SHA512
    }
}

#[cfg(test)]
mod tests {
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
}
