//! The second servers whose deposit has not been read since they last failed. They may have the only copy of a version
//! that the database has lost, so nothing may replace their zones yet.

use std::collections::BTreeSet;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use tokio::sync::watch;
use tokio::time::timeout;

/// Enough to read the deposit of a server that has just returned, and well below a secondary's timeout.
const MAX_WAIT: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Default)]
pub(crate) struct Unconfirmed(watch::Sender<BTreeSet<HostPort>>);

impl Unconfirmed {
    pub(crate) fn set(&self, servers: BTreeSet<HostPort>) {
        self.0.send_replace(servers);
    }

    pub(crate) fn contains(&self, server: &HostPort) -> bool {
        self.0.borrow().contains(server)
    }

    /// Returns false if a server is still unconfirmed after a short wait. One that returns asks for transfers at once,
    /// and not always from the pool's address, so every full transfer waits for this.
    pub(crate) async fn await_none(&self) -> bool {
        timeout(MAX_WAIT, self.0.subscribe().wait_for(BTreeSet::is_empty)).await.is_ok()
    }
}
