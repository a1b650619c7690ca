//! TLS of both ports from PEM files, with the cipher suites and versions of rustls' defaults.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_types::{Principal, WallTime};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::config::TlsFiles;

mod names;
#[cfg(test)]
mod p521;
mod port;
mod subject;

pub(crate) use names::Names;
pub(crate) use port::{Port, Ports};
pub(crate) use subject::subject_of;

/// The cryptography of all TLS connections of a server.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// The earliest expiry among these certificates; `None` if none can be read.
#[must_use]
pub fn certificate_expiry(pem: &[u8]) -> Option<WallTime> {
    let chain = Vec::from_iter(CertificateDer::pem_slice_iter(pem).map_while(Result::ok));
    names::expiry(&chain)
}

/// Why TLS could not be set up. Correct the named file.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file could not be read as PEM.
    #[error("read {what} `{}`", path.display())]
    Pem {
        /// What it should hold.
        what: &'static str,
        /// Which file.
        path: PathBuf,
        /// What is wrong.
        #[source]
        source: pem::Error,
    },
    /// A file does not contain what it should.
    #[error("read {what} `{}`: there is none in the file", path.display())]
    Empty {
        /// What it should hold.
        what: &'static str,
        /// Which file.
        path: PathBuf,
    },
    /// Certificate and key do not fit together, or cannot be used.
    #[error("use certificate `{}`", path.display())]
    Config {
        /// The certificate.
        path: PathBuf,
        /// What is wrong.
        #[source]
        source: rustls::Error,
    },
    /// The certificate has expired.
    #[error("certificate `{}` expired {days} days ago: renew it", path.display())]
    Expired {
        /// The certificate.
        path: PathBuf,
        /// How many days ago.
        days: u64,
    },
    /// The certificate's key usage rules out a server.
    #[error("certificate `{}` is a client's: use one with the key usage serverAuth", path.display())]
    OfClient {
        /// The certificate.
        path: PathBuf,
    },
    /// The authority cannot be used.
    #[error("use authority `{}`: {why}", path.display())]
    Authority {
        /// The authority's file.
        path: PathBuf,
        /// What is wrong.
        why: String,
    },
}

type Chain = Vec<CertificateDer<'static>>;

/// Reads a file without the byte order mark that some editors write.
fn read(path: &Path) -> Result<Vec<u8>, pem::Error> {
    let text = std::fs::read(path).map_err(pem::Error::Io)?;
    Ok(quorate_wire::strip_bom(&*text).to_vec())
}

fn chain(path: &Path, what: &'static str) -> Result<Chain, TlsError> {
    let pem = |source| TlsError::Pem {
        what,
        path: path.to_owned(),
        source,
    };
    let certificates: Chain = CertificateDer::pem_slice_iter(&read(path).map_err(pem)?)
        .collect::<Result<_, _>>()
        .map_err(pem)?;
    if certificates.is_empty() {
        return Err(TlsError::Empty {
            what,
            path: path.to_owned(),
        });
    }
    Ok(certificates)
}

fn identity(files: &TlsFiles) -> Result<(Chain, PrivateKeyDer<'static>), TlsError> {
    let certificates = chain(&files.cert, "certificate")?;
    let key = read(&files.key).and_then(|text| PrivateKeyDer::from_pem_slice(&text));
    let key = key.map_err(|source| TlsError::Pem {
        what: "private key",
        path: files.key.clone(),
        source,
    })?;
    Ok((certificates, key))
}

fn roots(path: &Path) -> Result<Arc<RootCertStore>, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in chain(path, "authority")? {
        roots
            .add(certificate)
            .map_err(|error| TlsError::Authority {
                path: path.to_owned(),
                why: error.to_string(),
            })?;
    }
    Ok(Arc::new(roots))
}

/// TLS of the accepting side. With an authority, the other side must show a certificate signed by
/// it.
///
/// # Errors
/// [`TlsError`]: correct the named file.
pub(crate) fn server_config(
    files: &TlsFiles,
    alpn: &[&[u8]],
) -> Result<Arc<ServerConfig>, TlsError> {
    let (certificates, key) = identity(files)?;
    let config = |source| TlsError::Config {
        path: files.cert.clone(),
        source,
    };
    let builder = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(config)?;
    let builder = match &files.ca {
        Some(ca) => {
            let verifier = WebPkiClientVerifier::builder_with_provider(roots(ca)?, provider())
                .build()
                .map_err(|error| TlsError::Authority {
                    path: ca.clone(),
                    why: error.to_string(),
                })?;
            builder.with_client_cert_verifier(verifier)
        }
        None => builder.with_no_client_auth(),
    };
    let mut built = builder
        .with_single_cert(certificates, key)
        .map_err(config)?;
    built.alpn_protocols = alpn.iter().map(|protocol| protocol.to_vec()).collect();
    Ok(Arc::new(built))
}

/// TLS of the dialling side between servers, always mutual.
///
/// # Errors
/// [`TlsError`]: correct the named file.
pub(crate) fn peer_client_config(files: &TlsFiles) -> Result<Arc<ClientConfig>, TlsError> {
    let (certificates, key) = identity(files)?;
    let config = |source| TlsError::Config {
        path: files.cert.clone(),
        source,
    };
    let ca = files
        .ca
        .as_ref()
        .expect("ServerConfig::check refuses peer TLS without an authority");
    let built = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(config)?
        .with_root_certificates(roots(ca)?)
        .with_client_auth_cert(certificates, key)
        .map_err(config)?;
    Ok(Arc::new(built))
}

/// The principal of a connection without a certificate.
pub(crate) fn anonymous() -> Principal {
    Principal::new(quorate_coord::ANONYMOUS).expect("the name is well formed")
}

/// A client's connection, with or without TLS. As a trait object, it keeps the protocols above it
/// from being compiled twice.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}
