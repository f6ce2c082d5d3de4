//! What the TLS parameters of the source's URL mean.
//!
//! Invariant: a URL is never less strict than with SQLAlchemy and PyMySQL. It is stricter in that a verified
//! certificate's name is checked unless the URL turns that off.

use std::path::PathBuf;

use mysql_async::{ClientIdentity, SslOpts};
use rustls::RootCertStore;

/// `mysql_async` 0.37 skips the name check by looking for `NotValidForName` in the text of the error, which rustls no
/// longer prints. It does print the expected name, and checks the name only after the certificate chain has passed.
const UNCHECKED_NAME: &str = "NotValidForName.invalid";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct TlsParameters {
    pub(super) is_asked_for: bool,
    pub(super) is_disabled: bool,
    pub(super) verify_certificate: Option<bool>,
    pub(super) verify_name: Option<bool>,
    pub(super) ca: Option<PathBuf>,
    pub(super) certificate: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
}

impl TlsParameters {
    /// True if no parameter asks for TLS or forbids it. Then it is used if it works.
    pub(super) fn is_optional(&self) -> bool {
        *self == Self::default()
    }

    fn verifies(&self) -> bool {
        self.is_asked_for
            || self.ca.is_some()
            || self.verify_name == Some(true)
            || self.verify_certificate.unwrap_or(self.certificate.is_some())
    }

    pub(super) fn options(&self) -> Option<SslOpts> {
        if self.is_disabled {
            return None;
        }
        let identity = self.certificate.clone().zip(self.key.clone());
        let options = SslOpts::default()
            .with_client_identity(identity.map(|(chain, key)| ClientIdentity::new(chain.into(), key.into())));
        if !self.verifies() {
            return Some(options.with_danger_accept_invalid_certs(true));
        }
        let roots: Vec<_> = match &self.ca {
            Some(file) => vec![file.clone().into()],
            None => system_roots().map(Into::into).collect(),
        };
        let skips_name = self.verify_name == Some(false);
        Some(
            options
                .with_disable_built_in_roots(!roots.is_empty())
                .with_root_certs(roots)
                .with_danger_skip_domain_validation(skips_name)
                .with_danger_tls_hostname_override(skips_name.then_some(UNCHECKED_NAME)),
        )
    }
}

/// The system's authorities in DER, without those that would make the client fail.
fn system_roots() -> impl Iterator<Item = Vec<u8>> {
    let found = rustls_native_certs::load_native_certs().certs.into_iter();
    found.filter(|root| RootCertStore::empty().add(root.clone()).is_ok()).map(|root| root.to_vec())
}
