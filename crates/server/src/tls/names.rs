//! Reads names and expiry from certificates.

use quorate_types::{Principal, WallTime};
use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;

/// The names in a verified certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Names {
    common: Option<String>,
    hosts: Vec<String>,
    /// Whether its key usage rules out a server.
    pub(crate) is_only_client: bool,
}

impl Names {
    /// The names of the other side's certificate; empty if there is none, or it cannot be read.
    pub(crate) fn of(chain: Option<&[CertificateDer<'_>]>) -> Self {
        let certificate = chain.and_then(|chain| parse(chain.first()?));
        let Some(certificate) = certificate else {
            return Self::default();
        };
        let hosts = certificate.subject_alternative_name().ok().flatten();
        let hosts = hosts.iter().flat_map(|hosts| &hosts.value.general_names);
        let usage = certificate.extended_key_usage().ok().flatten();
        Self {
            is_only_client: usage.is_some_and(|usage| !usage.value.server_auth && !usage.value.any),
            common: common_name(&certificate),
            hosts: hosts
                .filter_map(|host| match host {
                    GeneralName::DNSName(name) => Some((*name).to_owned()),
                    _ => None,
                })
                .collect(),
        }
    }

    /// Whether the certificate contains this name.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.common.as_deref() == Some(name) || self.hosts.iter().any(|host| host == name)
    }

    /// The principal of the connection. A certificate without a usable name gives no more rights
    /// than none.
    pub(crate) fn principal(&self) -> Principal {
        let name = self.common.as_deref();
        name.and_then(|name| Principal::new(name).ok())
            .unwrap_or_else(super::anonymous)
    }
}

/// The earliest expiry in a chain; `None` if no certificate can be read.
pub(super) fn expiry(chain: &[CertificateDer<'_>]) -> Option<WallTime> {
    let ends = chain.iter().filter_map(parse);
    let ends = ends.map(|certificate| certificate.validity().not_after.timestamp());
    let seconds = u64::try_from(ends.min()?).unwrap_or(0);
    Some(WallTime(seconds.saturating_mul(1_000)))
}

/// When the first certificate of a chain becomes valid.
pub(super) fn valid_from(chain: &[CertificateDer<'_>]) -> Option<WallTime> {
    let seconds = parse(chain.first()?)?.validity().not_before.timestamp();
    Some(WallTime(u64::try_from(seconds).ok()?.saturating_mul(1_000)))
}

fn parse<'a>(der: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    parse_x509_certificate(der)
        .ok()
        .map(|(_, certificate)| certificate)
}

/// The last common name, which is the most specific.
fn common_name(certificate: &X509Certificate<'_>) -> Option<String> {
    let name = certificate.subject().iter_common_name().last()?;
    name.as_str().ok().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_names_its_subject_and_its_hosts_and_garbage_names_nobody() {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(vec!["db-7".to_owned()]).unwrap();
        params
            .distinguished_name
            .push(rcgen::DnType::OrganizationName, "Orders");
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, "node-7");
        params.not_after = rcgen::date_time_ymd(2031, 2, 3);
        let certificate = params.self_signed(&key).unwrap();
        let chain = [certificate.der().clone()];
        let names = Names::of(Some(&chain));
        assert_eq!(names.principal().as_str(), "node-7");
        assert!(names.has("node-7") && names.has("db-7") && !names.has("Orders"));
        assert_eq!(expiry(&chain), Some(WallTime(1_927_843_200_000)));
        let garbage = [CertificateDer::from(vec![0x30, 0x84, 1, 1, 1, 1])];
        assert_eq!(Names::of(Some(&garbage)), Names::default());
        assert_eq!(Names::default().principal().as_str(), "anonymous");
        assert_eq!(expiry(&garbage), None);
    }
}
