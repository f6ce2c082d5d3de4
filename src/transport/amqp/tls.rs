//! Loads the TLS certificates and key for the broker connection, and recognises a URL whose scheme does not fit its port.
//!
//! Invariants: files are read again for each connection, so renewed certificates are picked up.

use std::io;
use std::path::Path;

use lapin::ErrorKind;
use lapin::tcp::{OwnedIdentity, OwnedTLSConfig};
use lapin::uri::AMQPScheme;
use ordain_config::{AmqpConfig, BrokerUrl};
use rustls::InvalidMessage;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::error::AmqpError;

const CERTIFICATE: &str = "certificate";

/// Loads the client identity and the trusted CA certificates.
pub(super) async fn load(config: &AmqpConfig) -> Result<OwnedTLSConfig, AmqpError> {
    let identity = match (&config.cert_file, &config.key_file) {
        (Some(cert), Some(key)) => {
            let key = read::<PrivateKeyDer<'_>>(key, "private key").await?;
            Some(OwnedIdentity::PKCS8 { pem: read::<CertificateDer<'_>>(cert, CERTIFICATE).await?, key })
        }
        _ => None,
    };
    let cert_chain = match &config.ca_file {
        Some(path) => {
            let authorities = read::<CertificateDer<'_>>(path, CERTIFICATE).await?;
            Some(String::from_utf8_lossy(&authorities).into_owned())
        }
        None => None,
    };
    Ok(OwnedTLSConfig { identity, cert_chain })
}

/// Describes a failed attempt to connect to `url`.
pub(super) fn explain(url: &BrokerUrl, error: &lapin::Error) -> String {
    let is_not_tls = |error: &io::Error| {
        let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
        matches!(cause, Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)))
    };
    match (url.uri().scheme, error.kind()) {
        (AMQPScheme::AMQPS, ErrorKind::IOError(cause)) if is_not_tls(cause) => String::from(
            "the URL asks for TLS, but this port answers without it; use amqp://, or the broker's TLS port (usually 5671)",
        ),
        // A TLS server answers the protocol header with an alert.
        (AMQPScheme::AMQP, ErrorKind::ParsingError(_)) => String::from(
            "this port does not answer in plain AMQP; if it is the broker's TLS port, use amqps://",
        ),
        _ => error.to_string(),
    }
}

/// Reads a file and checks that it contains a PEM `T`, because lapin's error would not name the file.
async fn read<T: PemObject>(path: &Path, what: &str) -> Result<Vec<u8>, AmqpError> {
    let read = tokio::fs::read(path).await.and_then(|text| match T::from_pem_slice(&text) {
        Ok(_) => Ok(text),
        Err(_) => Err(io::Error::new(io::ErrorKind::InvalidData, format!("no PEM {what} found"))),
    });
    read.map_err(|source| AmqpError::File { path: path.display().to_string(), source })
}
