//! `[mdns.tls]`: DNS over TLS, HTTPS and QUIC.
//!
//! Invariant: if any listener is configured, so are the certificate and its key.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use super::parse::reader::Section;

/// `[mdns.tls]`
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MdnsTlsConfig {
    /// PEM certificate chain.
    pub cert_file: Option<PathBuf>,
    /// PEM private key for `cert_file`.
    pub key_file: Option<PathBuf>,
    /// TCP addresses for DNS over TLS.
    pub listen_tls: Vec<SocketAddr>,
    /// TCP addresses for DNS over HTTPS.
    pub listen_https: Vec<SocketAddr>,
    /// UDP addresses for DNS over QUIC.
    pub listen_quic: Vec<SocketAddr>,
}

impl MdnsTlsConfig {
    /// The certificate and key files, if any listener is configured.
    #[must_use]
    pub fn files(&self) -> Option<(&Path, &Path)> {
        self.cert_file.as_deref().zip(self.key_file.as_deref()).filter(|_| self.listens())
    }

    const fn listens(&self) -> bool {
        !(self.listen_tls.is_empty() && self.listen_https.is_empty() && self.listen_quic.is_empty())
    }

    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let config = Self {
            cert_file: s.optional(
                "cert_file",
                &PathBuf::from("/etc/ordain/dns-chain.pem"),
                "PEM certificate chain of these listeners. A changed file is loaded within seconds.",
            ),
            key_file: s.optional(
                "key_file",
                &PathBuf::from("/etc/ordain/dns-key.pem"),
                "PEM private key for cert_file.",
            ),
            listen_tls: s.get(
                "listen_tls",
                Vec::new(),
                "TCP addresses for queries, updates and zone transfers over TLS, usually port 853.",
            ),
            listen_https: s.get(
                "listen_https",
                Vec::new(),
                "TCP addresses for DNS over HTTPS at /dns-query, usually port 443.",
            ),
            listen_quic: s.get(
                "listen_quic",
                Vec::new(),
                "UDP addresses for DNS over QUIC, usually port 853.",
            ),
        };
        for (key, file) in [("cert_file", &config.cert_file), ("key_file", &config.key_file)] {
            s.check(key, file.is_some() || !config.listens(), || {
                String::from("is required with listen_tls, listen_https or listen_quic")
            });
        }
        config
    }
}
