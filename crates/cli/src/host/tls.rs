//! The certificate authority of the hosts. They share only its key: each host makes the authority's
//! certificate from it, and issues its own. Certificates do not expire, since whoever has the key
//! could renew them.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, Error, ExtendedKeyUsagePurpose,
    IsCa, KeyPair, KeyUsagePurpose,
};

pub(super) struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A random key, as PEM.
pub(crate) fn new_authority_key() -> Result<String, Error> {
    Ok(KeyPair::generate()?.serialize_pem())
}

impl Authority {
    pub(super) fn from_key(pem: &str) -> Result<Self, Error> {
        let mut params = CertificateParams::default();
        // Verifiers match an authority by its name and key, so hosts of all releases must agree.
        (params.distinguished_name).push(DnType::CommonName, "Quorate hosts");
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        CertifiedIssuer::self_signed(params, KeyPair::from_pem(pem)?).map(Self)
    }

    pub(super) fn public_key(&self) -> String {
        self.0.key().public_key_pem()
    }

    pub(super) fn certificate(&self) -> String {
        self.0.pem()
    }

    /// A host's certificate, followed by its new key.
    pub(super) fn issue(&self, host: &str) -> Result<String, Error> {
        let mut params = CertificateParams::new([host.to_owned()])?;
        params.distinguished_name.push(DnType::CommonName, host);
        params.use_authority_key_identifier_extension = true;
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let key = KeyPair::generate()?;
        Ok(params.signed_by(&key, &self.0)?.pem() + &key.serialize_pem())
    }
}
