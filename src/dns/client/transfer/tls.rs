//! TLS for inbound transfers (RFC 9103).
//!
//! Invariant: nothing is sent before TLS 1.3 and the protocol `dot` are agreed and the master's certificate is verified.

use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use ordain_net::tls;
use rustls::RootCertStore;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The ALPN id of DNS over TLS.
pub(crate) const ALPN_DOT: &[u8] = b"dot";

/// Connects to masters. The default trusts the system's authorities, which it reads on first use.
#[derive(Debug, Default)]
pub struct TlsClient {
    roots: OnceLock<Arc<RootCertStore>>,
}

impl TlsClient {
    /// Trusts only the authorities of a PEM file.
    ///
    /// # Errors
    /// If the file is unreadable or has no valid certificate.
    pub fn trusting(ca_file: &Path) -> io::Result<Self> {
        let roots = tls::file_roots(ca_file)?;
        if roots.is_empty() {
            return Err(io::Error::other("contains no PEM certificate"));
        }
        Ok(Self { roots: Arc::new(roots).into() })
    }

    /// Runs the handshake with a master whose certificate must be for `host`, a name or an address.
    pub(super) async fn connect(&self, host: &str, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let roots = self.roots.get_or_init(|| Arc::new(tls::system_roots()));
        let mut config = tls::client(&[&rustls::version::TLS13])
            .map_err(io::Error::other)?
            .with_root_certificates(Arc::clone(roots))
            .with_no_client_auth();
        config.alpn_protocols = vec![ALPN_DOT.to_vec()];
        let name = ServerName::try_from(host.trim_end_matches('.').to_owned()).map_err(io::Error::other)?;
        let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
        match stream.get_ref().1.alpn_protocol() {
            Some(ALPN_DOT) => Ok(stream),
            _ => Err(io::Error::other("the master did not select the ALPN protocol dot")),
        }
    }
}
