//! Writes a certificate's subject as Java does (RFC 2253), since ZooKeeper's `x509` ACLs hold that
//! text.

use rustls::pki_types::CertificateDer;
use x509_parser::asn1_rs::ToDer as _;
use x509_parser::parse_x509_certificate;
use x509_parser::x509::AttributeTypeAndValue;

/// The subject of the other side's certificate, if it has one that can be read.
pub(crate) fn subject_of(chain: Option<&[CertificateDer<'_>]>) -> Option<String> {
    let (_, certificate) = parse_x509_certificate(chain?.first()?).ok()?;
    let parts = certificate.subject().iter().map(|part| {
        let attributes = part.iter().map(attribute);
        Some(attributes.collect::<Option<Vec<_>>>()?.join("+"))
    });
    let mut parts: Vec<_> = parts.collect::<Option<_>>()?;
    parts.reverse();
    (!parts.is_empty()).then(|| parts.join(","))
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let oid = attribute.attr_type().to_id_string();
    let keyword = match oid.as_str() {
        "2.5.4.3" => "CN",
        "2.5.4.6" => "C",
        "2.5.4.7" => "L",
        "2.5.4.8" => "ST",
        "2.5.4.9" => "STREET",
        "2.5.4.10" => "O",
        "2.5.4.11" => "OU",
        "0.9.2342.19200300.100.1.1" => "UID",
        "0.9.2342.19200300.100.1.25" => "DC",
        _ => {
            let der = attribute.attr_value().to_der_vec().ok()?;
            let hex: String = der.iter().map(|byte| format!("{byte:02x}")).collect();
            return Some(format!("{oid}=#{hex}"));
        }
    };
    Some(format!("{keyword}={}", escape(attribute.as_str().ok()?)))
}

/// Without this, a common name could pose as several attributes.
fn escape(value: &str) -> String {
    let inner =
        value.len() - value.trim_start_matches(' ').len()..value.trim_end_matches(' ').len();
    let mut escaped = String::new();
    for (at, character) in value.char_indices() {
        if ",=+<>#;\"\\".contains(character) || !inner.contains(&at) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use rcgen::DnType;

    use super::*;

    #[test]
    fn subject_reads_backwards_with_escapes_and_unknown_attributes_in_hex() {
        let mut params = rcgen::CertificateParams::default();
        let name = &mut params.distinguished_name;
        *name = rcgen::DistinguishedName::new();
        name.push(DnType::OrganizationName, "Orders, Inc. ");
        name.push(DnType::CustomDnType(vec![2, 5, 4, 5]), "7");
        name.push(DnType::CommonName, "a,OU=b");
        let certificate = params.self_signed(&rcgen::KeyPair::generate().unwrap());
        let chain = [certificate.unwrap().der().clone()];
        assert_eq!(
            subject_of(Some(&chain)).unwrap(),
            r"CN=a\,OU\=b,2.5.4.5=#0c0137,O=Orders\, Inc.\ "
        );
        assert_eq!(subject_of(None), None);
    }
}
