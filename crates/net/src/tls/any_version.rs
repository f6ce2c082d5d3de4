//! The steps of a TLS handshake that need only a certificate's key, for X.509 version 1 as well as version 3.
//!
//! rustls parses only version 3, but `openssl x509 -req` before OpenSSL 3.2 and `nsd-control-setup` before NSD 4.4 make
//! version 1.
//!
//! Invariant: nothing here decides whether a certificate is trusted. A version 1 certificate never passes the checks of
//! its issuer and name.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, DigitallySignedStruct, Error, InconsistentKeys};
use webpki::RawPublicKeyEntity;
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::{Certificate, Version};

use super::provider;

/// The public key of a version 1 certificate, or `None` for anything else.
fn version_1_key(certificate: &CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'static>> {
    let certificate = Certificate::from_der(certificate).ok()?;
    let content = certificate.tbs_certificate();
    let key = (content.version() == Version::V1).then_some(content.subject_public_key_info())?;
    key.to_der().ok().map(Into::into)
}

/// A client's certificate chain and key. Fails if the key is not that of the first certificate.
pub fn identity(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<Arc<SingleCertAndKey>, Error> {
    let Some(public) = chain.first().and_then(version_1_key) else {
        return Ok(Arc::new(CertifiedKey::from_der(chain, key, &provider())?.into()));
    };
    let key = provider().key_provider.load_private_key(key)?;
    if key.public_key().is_some_and(|own| own != public) {
        return Err(InconsistentKeys::KeyMismatch.into());
    }
    Ok(Arc::new(CertifiedKey::new(chain, key).into()))
}

/// Checks that the peer of a TLS 1.2 handshake has the certificate's key.
pub fn verify_tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    let Some(key) = version_1_key(certificate) else {
        return crypto::verify_tls12_signature(message, certificate, signed, algorithms);
    };
    let key = RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
    // In TLS 1.2 an ECDSA scheme does not name the curve, so it stands for several algorithms.
    let of_scheme = algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
    let mut candidates = of_scheme.flat_map(|(_, candidates)| candidates.iter());
    if candidates.any(|algorithm| key.verify_signature(*algorithm, message, signed.signature()).is_ok()) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

/// Checks that the peer of a TLS 1.3 handshake has the certificate's key.
pub fn verify_tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    match version_1_key(certificate) {
        Some(key) => crypto::verify_tls13_signature_with_raw_key(message, &key, signed, algorithms),
        None => crypto::verify_tls13_signature(message, certificate, signed, algorithms),
    }
}
