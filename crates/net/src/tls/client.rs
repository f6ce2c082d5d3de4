//! TLS client configuration (rustls with the ring provider).
//!
//! Invariant: the server's certificate is always verified, against the CA file if there is one and the system roots
//! otherwise.

use std::borrow::Cow;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};

use crate::http::TrustError;
use crate::tls::{self, any_version};

/// Certificates or a key.
#[derive(Clone)]
pub enum Pem {
    File(PathBuf),
    /// With the name of the option that holds the text.
    Text(&'static str, String),
}

impl Pem {
    pub fn file(path: &Path) -> Self {
        Self::File(path.to_owned())
    }

    fn read(&self) -> Result<Cow<'_, [u8]>, TrustError> {
        match self {
            Self::File(path) => std::fs::read(path).map(Cow::Owned).map_err(|e| unusable(self, &e)),
            Self::Text(_, text) => Ok(Cow::Borrowed(text.as_bytes())),
        }
    }
}

/// Names the place, and never shows the text.
impl fmt::Display for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{}", path.display()),
            Self::Text(option, _) => write!(f, "the option {option}"),
        }
    }
}

impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// The certificates and the key of a TLS client.
#[derive(Debug, Clone)]
pub struct ClientTls {
    /// The CA file, or `None` for the system roots.
    pub authorities: Option<Pem>,
    /// Also accept a server that presents one of the CA file's own certificates, whatever its name, dates and version.
    /// Appliances and NSD use self-signed certificates that fail the usual checks.
    pub pinned: bool,
    /// The client's certificate and key.
    pub identity: Option<(Pem, Pem)>,
}

impl ClientTls {
    pub fn load(&self) -> Result<ClientConfig, TrustError> {
        let source =
            &self.authorities.as_ref().map_or_else(|| String::from("the system store"), Pem::to_string);
        let mut roots = RootCertStore::empty();
        let mut listed = Vec::new();
        match &self.authorities {
            // An empty system store is not an error: plain HTTP still works, and HTTPS fails at connection time.
            None => roots = tls::system_roots(),
            Some(pem) => {
                listed = certificates(pem)?;
                for certificate in &listed {
                    roots.add(certificate.clone()).map_err(|e| unusable(pem, &e))?;
                }
            }
        }
        let builder = tls::client(rustls::DEFAULT_VERSIONS).map_err(|e| unusable(source, &e))?;
        let builder = if self.pinned && !listed.is_empty() {
            let standard =
                WebPkiServerVerifier::builder_with_provider(Arc::new(roots), tls::provider()).build();
            let standard = standard.map_err(|e| unusable(source, &e))?;
            let verifier =
                Pinning { listed, standard, algorithms: tls::provider().signature_verification_algorithms };
            builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier))
        } else {
            builder.with_root_certificates(roots)
        };
        let Some((cert, key)) = &self.identity else { return Ok(builder.with_no_client_auth()) };
        let chain = certificates(cert)?;
        let key = PrivateKeyDer::from_pem_slice(&key.read()?)
            .map_err(|e| unusable(key, &format!("no private key: {e}")))?;
        let identity = any_version::identity(chain, key).map_err(|e| unusable(cert, &e))?;
        Ok(builder.with_client_cert_resolver(identity))
    }
}

fn certificates(pem: &Pem) -> Result<Vec<CertificateDer<'static>>, TrustError> {
    let found: Vec<_> = CertificateDer::pem_slice_iter(&pem.read()?)
        .collect::<Result<_, _>>()
        .map_err(|e| unusable(pem, &e))?;
    if found.is_empty() { Err(unusable(pem, &"no certificates found")) } else { Ok(found) }
}

fn unusable(source: &dyn fmt::Display, reason: &dyn fmt::Display) -> TrustError {
    TrustError { file: source.to_string(), reason: reason.to_string() }
}

/// Accepts the listed certificates, and any other that passes the standard checks. The server must prove in either case
/// that it has the certificate's key.
#[derive(Debug)]
struct Pinning {
    listed: Vec<CertificateDer<'static>>,
    standard: Arc<WebPkiServerVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Pinning {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if self.listed.iter().any(|listed| listed == presented) {
            return Ok(ServerCertVerified::assertion());
        }
        self.standard.verify_server_cert(presented, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        any_version::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        any_version::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}
