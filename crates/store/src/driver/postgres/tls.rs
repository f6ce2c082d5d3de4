//! TLS configuration for PostgreSQL connections.
//!
//! Invariants: `verify-ca` and `verify-full` both reject a certificate that does not match the host name. Other modes
//! only encrypt, as in libpq. ring is the only crypto provider.

use std::path::Path;
use std::sync::Arc;

use ordain_net::tls;
use ordain_net::tls::any_version::{self, verify_tls12_signature, verify_tls13_signature};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::url::{Target, Trust};
use crate::error::StoreError;

/// Builds the TLS connector, or returns `None` if TLS is disabled.
pub(super) fn connector(target: &Target) -> Result<Option<MakeRustlsConnect>, StoreError> {
    let builder = tls::client(rustls::DEFAULT_VERSIONS).map_err(|e| unusable(&e))?;
    let builder = match &target.trust {
        Trust::NoTls => return Ok(None),
        Trust::AnyCertificate => builder
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Unverified { provider: tls::provider() })),
        Trust::System => builder.with_root_certificates(system()?),
        Trust::File(path) => builder.with_root_certificates(file(path)?),
    };
    let mut config = match &target.identity {
        None => builder.with_no_client_auth(),
        Some((cert, key)) => {
            let chain =
                tls::certificates(cert).map_err(|e| unusable(&format!("sslcert {}: {e}", cert.display())))?;
            let key = PrivateKeyDer::from_pem_file(key)
                .map_err(|e| unusable(&format!("sslkey {}: {e}", key.display())))?;
            let identity = any_version::identity(chain, key)
                .map_err(|e| unusable(&format!("sslcert and sslkey: {e}")))?;
            builder.with_client_cert_resolver(identity)
        }
    };
    // The server requires it with `sslnegotiation=direct`. libpq always sends it.
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    Ok(Some(MakeRustlsConnect::new(config)))
}

fn system() -> Result<RootCertStore, StoreError> {
    let roots = tls::system_roots();
    if roots.is_empty() {
        return Err(unusable(&"no system root certificates found; set sslrootcert"));
    }
    Ok(roots)
}

fn file(path: &Path) -> Result<RootCertStore, StoreError> {
    let roots = tls::file_roots(path).map_err(|e| unusable(&format!("sslrootcert: {e}")))?;
    if roots.is_empty() {
        return Err(unusable(&format!("sslrootcert: no certificate found in {}", path.display())));
    }
    Ok(roots)
}

fn unusable(error: &(impl ToString + ?Sized)) -> StoreError {
    StoreError::Unavailable { reason: error.to_string() }
}

/// Accepts any certificate, so the connection is encrypted but not authenticated.
#[derive(Debug)]
struct Unverified {
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Unverified {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}
