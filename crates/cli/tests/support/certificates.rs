//! Certificate authorities for tests.

use std::path::{Path, PathBuf};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

pub(crate) struct Authority {
    pub(crate) issuer: CertifiedIssuer<'static, KeyPair>,
    pub(crate) directory: PathBuf,
    name: &'static str,
}

impl Authority {
    pub(crate) fn new(directory: &Path, name: &'static str) -> Self {
        let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        std::fs::write(directory.join(format!("{name}-ca.pem")), issuer.pem()).unwrap();
        Self {
            issuer,
            directory: directory.to_owned(),
            name,
        }
    }

    /// The flags for a certificate of `who`, and for the authority to trust.
    pub(crate) fn flags(&self, prefix: &str, who: &str, authority: Option<&Self>) -> Vec<String> {
        let path = |ending: &str| self.directory.join(format!("{who}.{ending}"));
        if !path("pem").exists() {
            let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
            params.distinguished_name.push(DnType::CommonName, who);
            let key = KeyPair::generate().unwrap();
            let certificate = params.signed_by(&key, &self.issuer).unwrap();
            std::fs::write(path("pem"), certificate.pem()).unwrap();
            std::fs::write(path("key"), key.serialize_pem()).unwrap();
        }
        let mut flags = vec![
            format!("--{prefix}cert={}", path("pem").display()),
            format!("--{prefix}key={}", path("key").display()),
        ];
        if let Some(authority) = authority {
            let ca = self.directory.join(format!("{}-ca.pem", authority.name));
            flags.push(format!("--{prefix}ca={}", ca.display()));
        }
        flags
    }
}
