//! The CA of `quorate certs` and of the hosts of `redis run`, and what a certificate says about
//! itself.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, DnValue,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose, PublicKeyData,
};
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use serde::Serialize;
use x509_parser::asn1_rs::Tag;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::parse_x509_certificate;

/// Certificates are valid from this long ago, since the clock of another host may be behind.
const BACKDATE: Duration = Duration::from_hours(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Ca,
    Server,
    Client,
}

/// The holder of a certificate.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Subject {
    pub(crate) kind: Kind,
    pub(crate) name: String,
    pub(crate) hosts: Vec<String>,
}

/// Since the Unix epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Validity {
    pub(crate) now: Duration,
    pub(crate) end: Duration,
}

impl Validity {
    /// From 1970 to about 4000, whatever the hosts' clocks say.
    pub(crate) const ALWAYS: Self = Self {
        now: Duration::ZERO,
        end: Duration::from_hours(2_030 * 365 * 24),
    };
}

/// A certificate and its private key, as PEM.
pub(crate) struct Pair {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

pub(crate) struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate: CertificateDer<'static>,
    /// The CA's own expiry, since the Unix epoch.
    pub(crate) end: Duration,
}

impl Authority {
    /// Makes the files of a new CA.
    pub(crate) fn generate(validity: Validity) -> anyhow::Result<Pair> {
        // A name of its own lets a file hold this CA and its successor.
        let name = format!("Quorate CA {:08x}", fastrand::u32(..));
        Self::self_signed(&name, &new_key()?, validity)
    }

    /// The CA of the hosts of `redis run`. They share only its key, from which each makes the
    /// certificate. That does not expire, since whoever has the key could renew it.
    pub(crate) fn of_hosts(key: &str) -> anyhow::Result<Pair> {
        // Verifiers match a CA by its name and key, so hosts of all releases must agree.
        Self::self_signed("Quorate hosts", key, Validity::ALWAYS)
    }

    fn self_signed(name: &str, key: &str, validity: Validity) -> anyhow::Result<Pair> {
        let mut params = params(name, validity);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        Ok(Pair {
            certificate: params.self_signed(&KeyPair::from_pem(key)?)?.pem(),
            key: key.to_owned(),
        })
    }

    /// Opens a CA, which another tool may have made.
    pub(crate) fn open(files: &Pair) -> anyhow::Result<Self> {
        let key = KeyPair::from_pem(&files.key).context(
            "the key is not an unencrypted PKCS #8 key; `openssl pkey` converts other formats",
        )?;
        let certificate = CertificateDer::from_pem_slice(files.certificate.as_bytes())
            .context("the certificate is not PEM")?;
        let (_, parsed) = parse_x509_certificate(&certificate)?;
        ensure!(parsed.is_ca(), "the certificate is not that of a CA");
        ensure!(
            *parsed.public_key().subject_public_key.data == *key.der_bytes(),
            "the key does not belong to the certificate"
        );
        let mut params = CertificateParams::default();
        params.distinguished_name = name_of(&parsed)?;
        for extension in parsed.extensions() {
            if let ParsedExtension::SubjectKeyIdentifier(id) = extension.parsed_extension() {
                params.key_identifier_method = KeyIdMethod::PreSpecified(id.0.to_vec());
            }
        }
        Ok(Self {
            issuer: Issuer::new(params, key),
            end: end_of(&parsed),
            certificate,
        })
    }

    /// The CA's public key, as PEM.
    pub(crate) fn public_key(&self) -> String {
        self.issuer.key().public_key_pem()
    }

    /// Issues a certificate with a new key.
    pub(crate) fn issue(&self, subject: &Subject, validity: Validity) -> anyhow::Result<Pair> {
        let mut params = params(&subject.name, validity);
        params.subject_alt_names = CertificateParams::new(subject.hosts.clone())?.subject_alt_names;
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        // A server is also a client: of its peers, and of the cluster that it joins.
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if subject.kind == Kind::Server {
            (params.extended_key_usages).push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.issuer)?;
        self.verify(certificate.der(), validity.now)
            .with_context(|| format!("servers would refuse the certificate `{}`", subject.name))?;
        Ok(Pair {
            certificate: certificate.pem(),
            key: key.serialize_pem(),
        })
    }

    /// Verifies as a server does. The CA of another tool may limit the names that it signs.
    fn verify(&self, certificate: &CertificateDer<'_>, now: Duration) -> anyhow::Result<()> {
        let mut roots = RootCertStore::empty();
        roots.add(self.certificate.clone())?;
        let provider = quorate_server::crypto_provider();
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build()?;
        verifier.verify_client_cert(certificate, &[], UnixTime::since_unix_epoch(now))?;
        Ok(())
    }
}

/// A random private key, as PEM.
pub(crate) fn new_key() -> anyhow::Result<String> {
    Ok(KeyPair::generate()?.serialize_pem())
}

fn params(name: &str, validity: Validity) -> CertificateParams {
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = epoch + validity.now.saturating_sub(BACKDATE);
    params.not_after = epoch + validity.end;
    params
}

/// A CA's name with the same string types, since verifiers compare names byte by byte.
fn name_of(certificate: &X509Certificate<'_>) -> anyhow::Result<DistinguishedName> {
    let mut name = DistinguishedName::new();
    for attribute in certificate.subject().iter_attributes() {
        let oid = attribute.attr_type().iter().into_iter().flatten();
        let text = attribute.as_str()?;
        let value = match attribute.attr_value().tag() {
            Tag::Utf8String => DnValue::Utf8String(text.to_owned()),
            Tag::PrintableString => DnValue::PrintableString(text.try_into()?),
            Tag::Ia5String => DnValue::Ia5String(text.try_into()?),
            other => bail!("the CA's name has the unsupported string type {other}"),
        };
        name.push(DnType::from_oid(&Vec::from_iter(oid)), value);
    }
    Ok(name)
}

fn end_of(certificate: &X509Certificate<'_>) -> Duration {
    let seconds = certificate.validity().not_after.timestamp();
    Duration::from_secs(seconds.try_into().unwrap_or(0))
}

/// The holder and the expiry of the first certificate in a PEM file, if it has one.
pub(crate) fn describe(pem: &[u8]) -> Option<(Subject, Duration)> {
    let der = CertificateDer::from_pem_slice(pem).ok()?;
    let (_, certificate) = parse_x509_certificate(&der).ok()?;
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|names| &names.value.general_names);
    let hosts = Vec::from_iter(names.filter_map(host));
    let usage = certificate.extended_key_usage().ok().flatten();
    let serves = usage.map_or(!hosts.is_empty(), |usage| usage.value.server_auth);
    let kind = match (certificate.is_ca(), serves) {
        (true, _) => Kind::Ca,
        (false, true) => Kind::Server,
        (false, false) => Kind::Client,
    };
    let name = certificate.subject().iter_common_name().last();
    let name = name.and_then(|name| name.as_str().ok());
    let name = name.unwrap_or_default().to_owned();
    Some((Subject { kind, name, hosts }, end_of(&certificate)))
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    }
}
