//! TLS for both ends. The files are read for each connection, so renewed certificates just work.

mod trust;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::{ClientConfig, ServerConfig};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use serde::Deserialize;
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use x509_parser::x509::X509Version;

use super::{Stream, invalid, split_address};
use trust::Trust;

fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// PEM files.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsFiles {
    /// The certificates that verify a peer's, or a self-signed peer's own. It may be a directory.
    pub ca: PathBuf,
    /// This side's certificate.
    pub cert: Option<PathBuf>,
    /// Its key.
    pub key: Option<PathBuf>,
    /// The certificate for outgoing connections, if that is another one.
    pub client_cert: Option<PathBuf>,
    /// Its key.
    pub client_key: Option<PathBuf>,
    /// Whether a server's certificate need not name its host, as between Redis and Sentinel.
    #[serde(default)]
    pub skip_name_check: bool,
}

type Identity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

fn unreadable(path: &Path, why: impl std::fmt::Display) -> io::Error {
    invalid(format!("read `{}`: {why}", path.display()))
}

fn certificates(path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let read =
        |path: &Path| -> Result<Vec<_>, _> { CertificateDer::pem_file_iter(path)?.collect() };
    let all = match std::fs::read_dir(path) {
        // Only the links that `openssl rehash` makes count, as in Redis.
        Ok(entries) => (entries.flatten().map(|entry| entry.path()))
            .filter(|file| is_hash_link(file))
            .flat_map(|file| read(&file).unwrap_or_default())
            .collect(),
        Err(_) => read(path).map_err(|why| unreadable(path, why))?,
    };
    match all.is_empty() {
        true => Err(unreadable(path, "it has no certificate")),
        false => Ok(all),
    }
}

fn is_hash_link(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    let parts = name.and_then(|name| name.split_once('.'));
    parts.is_some_and(|(hash, count)| {
        u32::from_str_radix(hash, 16).is_ok() && count.parse::<u32>().is_ok()
    })
}

fn wrong(error: impl std::fmt::Display) -> io::Error {
    invalid(error.to_string())
}

/// `prefix` is that of the two settings' names.
fn identity(cert: Option<&Path>, key: Option<&Path>, prefix: &str) -> io::Result<Option<Identity>> {
    let (cert, key) = match (cert, key) {
        (Some(cert), Some(key)) => (cert, key),
        (None, None) => return Ok(None),
        _ => {
            return Err(invalid(format!(
                "give both `{prefix}cert` and `{prefix}key`"
            )));
        }
    };
    let chain = certificates(cert)?;
    let parsed = x509_parser::parse_x509_certificate(&chain[0]);
    if parsed.is_ok_and(|(_, own)| own.version() != X509Version::V3) {
        let why = "the certificate is not of X.509 version 3; \
                   sign it again with any extension, such as `keyUsage`";
        return Err(unreadable(cert, why));
    }
    let key = PrivateKeyDer::from_pem_file(key).map_err(|why| unreadable(key, why))?;
    Ok(Some((chain, key)))
}

impl TlsFiles {
    fn trust(&self) -> io::Result<Arc<Trust>> {
        Trust::new(certificates(&self.ca)?, !self.skip_name_check).map_err(wrong)
    }

    fn identity(&self) -> io::Result<Option<Identity>> {
        identity(self.cert.as_deref(), self.key.as_deref(), "")
    }

    fn client_identity(&self) -> io::Result<Option<Identity>> {
        let (cert, key) = (self.client_cert.as_deref(), self.client_key.as_deref());
        identity(cert, key, "client_")?.map_or_else(|| self.identity(), |own| Ok(Some(own)))
    }

    pub(crate) fn connector(&self) -> io::Result<TlsConnector> {
        let builder = ClientConfig::builder_with_provider(provider());
        let builder = builder
            .with_safe_default_protocol_versions()
            .map_err(wrong)?;
        let builder = (builder.dangerous()).with_custom_certificate_verifier(self.trust()?);
        let config = match self.client_identity()? {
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
        let (chain, key) = self
            .identity()?
            .ok_or_else(|| invalid("give `cert` and `key`"))?;
        let builder = ServerConfig::builder_with_provider(provider());
        let builder = builder
            .with_safe_default_protocol_versions()
            .map_err(wrong)?;
        let builder = if needs_client_cert {
            builder.with_client_cert_verifier(self.trust()?)
        } else {
            builder.with_no_client_auth()
        };
        Ok(Arc::new(builder.with_single_cert(chain, key).map_err(wrong)?).into())
    }
}
