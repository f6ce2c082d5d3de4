//! Dependencies shared by all propagations of a worker.

use std::sync::Arc;
use std::time::Duration;

use ordain_config::WorkerConfig;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::served::{Discrepancy, Expected};
use ordain_domain::ids::TsigKeyId;
use ordain_domain::pool::Nameserver;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::master_health::MasterHealth;
use super::outside_notify::AcceptedKeys;
use super::tsig::SignerCache;
use crate::actors::worker::central_client::CentralClient;
use crate::dns::client::{
    Exchange, Notify, NotifyError, NotifyPolicy, PollAnswer, Signed, check_served, notify, poll_serial,
};
use crate::dns::tsig::SignedBy;

/// The limit for each of the up to three queries that check a signed zone.
pub(super) const MAX_CHECK_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct PropagationContext {
    pub(crate) central: CentralClient,
    pub(crate) exchange: Arc<dyn Exchange>,
    pub(crate) signers: SignerCache,
    pub(crate) accepted_keys: AcceptedKeys,
    /// Responsiveness of the mdns servers that the pool targets transfer from.
    pub(crate) masters: MasterHealth,
    pub(crate) config: WorkerConfig,
    /// How long a version needs all name servers, before the threshold is enough.
    pub(crate) threshold_wait: Duration,
    /// Tracks all background tasks.
    pub(crate) tasks: TaskTracker,
    pub(crate) stop: CancellationToken,
}

impl PropagationContext {
    /// Queries a name server for a zone's serial, signed with the TSIG key if one is given.
    pub(crate) async fn poll(&self, server: &HostPort, key: Option<TsigKeyId>, zone: &Name) -> PollAnswer {
        self.poll_within(server, key, zone, self.config.poll_timeout).await
    }

    /// Like [`Self::poll`], with another timeout than the configured one.
    pub(crate) async fn poll_within(
        &self,
        server: &HostPort,
        key: Option<TsigKeyId>,
        zone: &Name,
        timeout: Duration,
    ) -> PollAnswer {
        match self.signers.get(key).await {
            Ok(by) => self.poll_signed(server, by, zone, self.config.all_tcp, timeout).await,
            Err(error) => {
                tracing::warn!(%zone, server = %server.host, %error, "failed to load the TSIG key for an SOA poll");
                PollAnswer::NoAnswer(error)
            }
        }
    }

    /// Like [`Self::poll`], with the signer already resolved.
    pub(crate) async fn poll_signed(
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

    /// Checks a name server's answers for a signed zone.
    pub(crate) async fn check_served(
        &self,
        server: &Nameserver,
        expected: &Expected,
    ) -> Result<(), Discrepancy> {
        let by = self.signers.get(server.tsigkey_id).await.map_err(|_| Discrepancy::Silent)?;
        let (tcp, timeout) = (self.config.all_tcp, self.config.poll_timeout.min(MAX_CHECK_TIMEOUT));
        check_served(self.exchange.as_ref(), (&server.at, by), expected, tcp, timeout).await
    }

    /// Sends a NOTIFY, signed with the TSIG key if one is given.
    pub(crate) async fn notify(
        &self,
        server: &HostPort,
        key: Option<TsigKeyId>,
        message: &Notify,
        policy: NotifyPolicy,
    ) -> Result<(), NotifyError> {
        let through = self.exchange.as_ref();
        match self.signers.get(key).await {
            Ok(Some(by)) => notify(&Signed { through, by }, server, message, policy).await,
            Ok(None) => notify(through, server, message, policy).await,
            Err(source) => Err(NotifyError::NoAnswer { source, attempts: 0 }),
        }
    }
}
