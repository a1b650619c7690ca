//! TLS for both ends. The files are read for each connection, so renewed certificates just work.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::ring::default_provider;
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use serde::Deserialize;
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{Stream, invalid, split_address};

/// PEM files.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsFiles {
    /// CA certificates that verify the peer's certificate.
    pub ca: PathBuf,
    /// This side's certificate.
    pub cert: Option<PathBuf>,
    /// Its key.
    pub key: Option<PathBuf>,
}

type Identity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

fn unreadable(path: &Path, why: impl std::fmt::Display) -> io::Error {
    invalid(format!("read `{}`: {why}", path.display()))
}

fn certificates(path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let all = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
    let all: Vec<_> = all.map_err(|why| unreadable(path, why))?;
    match all.is_empty() {
        true => Err(unreadable(path, "it has no certificate")),
        false => Ok(all),
    }
}

fn wrong(error: impl std::fmt::Display) -> io::Error {
    invalid(error.to_string())
}

impl TlsFiles {
    fn roots(&self) -> io::Result<RootCertStore> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates(&self.ca)?);
        Ok(roots)
    }

    fn identity(&self) -> io::Result<Option<Identity>> {
        match (&self.cert, &self.key) {
            (Some(cert), Some(path)) => {
                let key =
                    PrivateKeyDer::from_pem_file(path).map_err(|why| unreadable(path, why))?;
                Ok(Some((certificates(cert)?, key)))
            }
            (None, None) => Ok(None),
            _ => Err(invalid("give both `cert` and `key`")),
        }
    }

    pub(crate) fn connector(&self) -> io::Result<TlsConnector> {
        let builder = ClientConfig::builder_with_provider(Arc::new(default_provider()));
        let builder = builder
            .with_safe_default_protocol_versions()
            .map_err(wrong)?;
        let builder = builder.with_root_certificates(self.roots()?);
        let config = match self.identity()? {
            Some((chain, key)) => builder.with_client_auth_cert(chain, key).map_err(wrong)?,
            None => builder.with_no_client_auth(),
        };
        Ok(Arc::new(config).into())
    }

    pub(super) async fn connect(
        &self,
        address: &str,
        stream: TcpStream,
    ) -> io::Result<Box<dyn Stream>> {
        let host = split_address(address).map_or(address, |(host, _)| host);
        let name = ServerName::try_from(host.to_owned()).map_err(wrong)?;
        Ok(Box::new(self.connector()?.connect(name, stream).await?))
    }

    pub(crate) fn acceptor(&self, needs_client_cert: bool) -> io::Result<TlsAcceptor> {
        let provider = Arc::new(default_provider());
        let (chain, key) = self
            .identity()?
            .ok_or_else(|| invalid("give `cert` and `key`"))?;
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider));
        let builder = builder
            .with_safe_default_protocol_versions()
            .map_err(wrong)?;
        let builder = if needs_client_cert {
            let verifier =
                WebPkiClientVerifier::builder_with_provider(self.roots()?.into(), provider);
            builder.with_client_cert_verifier(verifier.build().map_err(wrong)?)
        } else {
            builder.with_no_client_auth()
        };
        Ok(Arc::new(builder.with_single_cert(chain, key).map_err(wrong)?).into())
    }
}
