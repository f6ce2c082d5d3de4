//! What every propagation of a worker works with.

use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::master_health::Masters;
use super::tsig::Signers;
use crate::config::WorkerConfig;
use crate::dns::client::{
    Exchange, Notify, NotifyError, NotifyPolicy, PollAnswer, Signed, notify, poll_serial,
};
use crate::dns::tsig::SignedBy;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::ids::TsigKeyId;
use crate::store::Store;

/// Shared by all zones of a worker.
#[derive(Debug)]
pub(crate) struct Tools {
    /// The database.
    pub(crate) store: Store,
    /// The way to the name servers.
    pub(crate) exchange: Arc<dyn Exchange>,
    /// The keys of name servers and masters.
    pub(crate) signers: Signers,
    /// Our own name servers, as those of the pools know them.
    pub(crate) masters: Masters,
    /// The settings.
    pub(crate) config: WorkerConfig,
    /// Everything that runs in the background.
    pub(crate) tasks: TaskTracker,
    /// Cancelled when the worker stops.
    pub(crate) stop: CancellationToken,
}

impl Tools {
    /// Asks a name server for a zone's serial, signed by a key if there is to be one.
    pub(crate) async fn poll(&self, server: &HostPort, key: Option<TsigKeyId>, zone: &Name) -> PollAnswer {
        let (tcp, timeout) = (self.config.all_tcp, self.config.poll_timeout);
        match self.signers.get(key).await {
            Ok(by) => self.poll_by(server, by, zone, tcp, timeout).await,
            Err(error) => {
                tracing::warn!(%zone, server = %server.host, %error, "a name server cannot be asked");
                PollAnswer::NoAnswer(error)
            }
        }
    }

    /// Likewise, with the key at hand.
    pub(crate) async fn poll_by(
        &self,
        server: &HostPort,
        by: Option<SignedBy>,
        zone: &Name,
        tcp: bool,
        timeout: Duration,
    ) -> PollAnswer {
        let through = self.exchange.as_ref();
        match by {
            Some(by) => poll_serial(&Signed { through, by }, server, zone, tcp, timeout).await,
            None => poll_serial(through, server, zone, tcp, timeout).await,
        }
    }

    /// Tells a server that a zone changed, signed by a key if there is to be one.
    pub(crate) async fn notify(
        &self,
        server: &HostPort,
        key: Option<TsigKeyId>,
        what: &Notify,
        policy: NotifyPolicy,
    ) -> Result<(), NotifyError> {
        let through = self.exchange.as_ref();
        match self.signers.get(key).await {
            Ok(Some(by)) => notify(&Signed { through, by }, server, what, policy).await,
            Ok(None) => notify(through, server, what, policy).await,
            Err(source) => Err(NotifyError::NoAnswer { source, attempts: 0 }),
        }
    }
}
