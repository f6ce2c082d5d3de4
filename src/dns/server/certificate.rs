//! The certificate of the encrypted listeners, which is read again periodically so that a renewal needs no restart.
//!
//! Invariant: an unreadable or mismatched pair of files never replaces a working certificate.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use ordain_net::tls;
use ordain_runtime::health::Condition;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Certificate {
    /// What precedes `cert_file` and `key_file` in the names of the configuration keys.
    prefix: &'static str,
    cert_file: PathBuf,
    key_file: PathBuf,
    current: ArcSwap<CertifiedKey>,
}

impl Certificate {
    /// Reads a PEM certificate chain and its PEM key.
    pub(crate) fn load(cert_file: &Path, key_file: &Path) -> io::Result<Self> {
        Self::load_as("mdns.tls.", cert_file, key_file)
    }

    /// Like [`Self::load`], for configuration keys with another prefix.
    pub(crate) fn load_as(prefix: &'static str, cert_file: &Path, key_file: &Path) -> io::Result<Self> {
        let current = ArcSwap::from_pointee(read(prefix, cert_file, key_file)?);
        Ok(Self { prefix, cert_file: cert_file.to_owned(), key_file: key_file.to_owned(), current })
    }

    /// Reads the files again.
    pub(crate) fn reload(&self) -> io::Result<()> {
        read(self.prefix, &self.cert_file, &self.key_file).map(|new| self.current.store(Arc::new(new)))
    }

    /// Picks up a change of the files, and tells `readable` whether they can be used.
    pub(crate) async fn follow(self: &Arc<Self>, readable: &Condition) {
        let this = Arc::clone(self);
        match tokio::task::spawn_blocking(move || read(this.prefix, &this.cert_file, &this.key_file)).await {
            Ok(Ok(new)) => {
                readable.set_healthy();
                if new.cert != self.current.load().cert {
                    tracing::info!(file = %self.cert_file.display(), "loaded a new certificate");
                    self.current.store(Arc::new(new));
                }
            }
            Ok(Err(error)) => readable.set_unhealthy(format!("keeping the previous certificate: {error}")),
            Err(_shutting_down) => {}
        }
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current.load_full())
    }
}

fn read(prefix: &str, cert_file: &Path, key_file: &Path) -> io::Result<CertifiedKey> {
    let invalid = |key: &str, file: &Path, why: &dyn std::fmt::Display| {
        io::Error::other(format!("{prefix}{key} {}: {why}", file.display()))
    };
    let chain = tls::certificates(cert_file).map_err(|error| invalid("cert_file", cert_file, &error))?;
    if chain.is_empty() {
        return Err(invalid("cert_file", cert_file, &"contains no PEM certificate"));
    }
    let key =
        PrivateKeyDer::from_pem_file(key_file).map_err(|error| invalid("key_file", key_file, &error))?;
    CertifiedKey::from_der(chain, key, &tls::provider())
        .map_err(|error| invalid("key_file", key_file, &format!("cannot be used with cert_file: {error}")))
}
