//! What the responder needs from the owner of the zones: fresh data, keys, differences and whole versions.

use std::sync::Arc;

use async_trait::async_trait;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use thiserror::Error;

use crate::dns::authority::Peer;
use crate::dns::tsig::Keyring;
use crate::dns::wire::{QName, Rcode};
use crate::dns::xfr::ixfr::Difference;
use crate::dns::zone::RrSet;

/// The source of the zones in memory.
#[async_trait]
pub trait Backing: Send + Sync + 'static {
    /// Updates the zone that encloses `name` to the last publish committed before this call. On a timeout, memory stays
    /// as it is.
    async fn refresh(&self, name: &QName);

    /// Handles a NOTIFY, which may carry the master's serial, and returns the response code.
    async fn notified(&self, _name: &QName, _serial: Option<Serial>, _peer: &Peer) -> Rcode {
        Rcode::NotAuth
    }

    /// The TSIG keys.
    fn keys(&self) -> Arc<Keyring> {
        Arc::default()
    }
    /// Reloads the keys after a request used an unknown one.
    async fn refresh_keys(&self) {}
    /// The zone's changes since a serial. `None` if they are unknown or a full transfer is better.
    async fn difference(&self, _zone: ZoneId, _since: Serial) -> Result<Option<Difference>, BackingError> {
        Ok(None)
    }
    /// Fails if a full transfer could replace the only copy of a version that the database has lost.
    async fn admit_full_transfer(&self) -> Result<(), BackingError> {
        Ok(())
    }
    /// Opens a zone's published version for a transfer; `None` if there is none.
    async fn open(&self, zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError>;
}

/// RRsets with their owner names.
pub(crate) type Sets = Vec<(Name, RrSet)>;

/// Reads one version of a zone in pages.
#[async_trait]
pub trait ZoneReader: Send {
    /// The zone's name and its SOA set.
    fn soa(&self) -> (&Name, &RrSet);

    /// The next page of RRsets, without the SOA; empty at the end. An error is final.
    async fn next(&mut self) -> Result<Sets, BackingError>;
}

/// The zone cannot be read.
#[derive(Debug, Error)]
#[error("cannot read the zone: {reason}")]
pub struct BackingError {
    pub reason: String,
}

/// For zones that are in memory only.
#[derive(Debug, Clone, Copy)]
pub struct InMemory;

#[async_trait]
impl Backing for InMemory {
    async fn refresh(&self, _name: &QName) {}

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        Ok(None)
    }
}
