//! `[mdns.tls]`: DNS over TLS, HTTPS and QUIC.
//!
//! Invariant: if any listener is configured, so are the certificate and its key.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use crate::parse::reader::Section;
use crate::parse::section::section;

section! {
    /// `[mdns.tls]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct MdnsTlsConfig {
        /// PEM certificate chain of these listeners. A changed file is loaded within seconds.
        pub cert_file: Option<PathBuf> = optional("/etc/ordain/dns-chain.pem");
        /// PEM private key for cert_file.
        pub key_file: Option<PathBuf> = optional("/etc/ordain/dns-key.pem");
        /// TCP addresses for queries, updates and zone transfers over TLS, usually port 853.
        pub listen_tls: Vec<SocketAddr> = get(Vec::new());
        /// TCP addresses for DNS over HTTPS at /dns-query, usually port 443.
        pub listen_https: Vec<SocketAddr> = get(Vec::new());
        /// UDP addresses for DNS over QUIC, usually port 853.
        pub listen_quic: Vec<SocketAddr> = get(Vec::new());
    }
}

impl MdnsTlsConfig {
    /// The certificate and key files, if any listener is configured.
    #[must_use]
    pub fn files(&self) -> Option<(&Path, &Path)> {
        self.cert_file.as_deref().zip(self.key_file.as_deref()).filter(|_| self.listens())
    }

    /// Checks that a listener has a certificate and its key.
    pub(crate) fn checked(self, s: &mut Section<'_>) -> Self {
        for (key, file) in [("cert_file", &self.cert_file), ("key_file", &self.key_file)] {
            s.check(key, file.is_some() || !self.listens(), || {
                String::from("is required with listen_tls, listen_https or listen_quic")
            });
        }
        self
    }

    const fn listens(&self) -> bool {
        !(self.listen_tls.is_empty() && self.listen_https.is_empty() && self.listen_quic.is_empty())
    }
}
