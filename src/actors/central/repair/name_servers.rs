//! Queries and transfers zones from the name servers of a pool, for the repair of a database that has gone back.
//!
//! Invariant: a server that does not answer costs one timeout. It is left out until it answers a query in the background.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::try_join_all;
use ordain_config::Settings;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::TsigKeyId;
use ordain_domain::pool::{Nameserver, Pool};
use ordain_domain::zone::serial_check::has_own_serials;
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::backoff::Backoff;
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::repo::admin::tsig_keys;
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::actors::unconfirmed::Unconfirmed;
use crate::dns::client::{Arrived, Exchange, PollAnswer, Signed, TransferLimits, Transfers, poll_serial};
use crate::dns::tsig::{Key, SignedBy};

/// For each of two attempts, so that one lost datagram does not hide a server.
const POLL_TIMEOUT: Duration = Duration::from_millis(500);
/// Below the time for which a worker waits for central.
const MAX_TRANSFER_WAIT: Duration = Duration::from_secs(5);
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

#[derive(Debug)]
pub(crate) struct NameServers {
    pub(super) store: Store,
    pub(super) clock: Clock,
    exchange: Arc<dyn Exchange>,
    transfers: Arc<dyn Transfers>,
    limits: TransferLimits,
    tcp: bool,
    silent: Mutex<BTreeSet<HostPort>>,
    pub(super) unconfirmed: Unconfirmed,
}

/// The servers of a pool that can keep a version which the database has lost. Built-in ones repair the database themselves.
pub(super) fn with_own_copies(pool: &Pool) -> &[Nameserver] {
    if pool.has_secondaries() && !has_own_serials(pool) { &pool.nameservers } else { &[] }
}

impl NameServers {
    pub(crate) fn new(
        settings: &Settings,
        store: Store,
        clock: Clock,
        exchange: Arc<dyn Exchange>,
        transfers: Arc<dyn Transfers>,
        unconfirmed: Unconfirmed,
    ) -> Arc<Self> {
        let xfr = &settings.worker.xfr;
        let limits = TransferLimits {
            wait: xfr.timeout.min(MAX_TRANSFER_WAIT),
            total: xfr.total_timeout,
            octets: xfr.max_size,
            records: xfr.max_records,
        };
        let tcp = settings.worker.all_tcp;
        Arc::new(Self {
            store,
            clock,
            exchange,
            transfers,
            limits,
            tcp,
            silent: Mutex::default(),
            unconfirmed,
        })
    }

    /// Returns those of `servers` that serve the zone, each with its serial.
    pub(super) async fn serials<'s>(
        self: &Arc<Self>,
        servers: &'s [Nameserver],
        zone: &Name,
    ) -> Result<Vec<(&'s Nameserver, Serial)>, StoreError> {
        let mut polls = Vec::new();
        for server in servers {
            polls.push(self.serial(server, zone));
        }
        let answers = servers.iter().zip(try_join_all(polls).await?);
        Ok(answers.filter_map(|(server, serial)| Some((server, serial?))).collect())
    }

    async fn serial(
        self: &Arc<Self>,
        server: &Nameserver,
        zone: &Name,
    ) -> Result<Option<Serial>, StoreError> {
        if self.is_silent(&server.at) {
            return Ok(None);
        }
        let by = self.signer(server.tsigkey_id).await?;
        for _ in 0..2 {
            match self.poll(&server.at, by.clone(), zone).await {
                PollAnswer::Serial(serial) => return Ok(Some(serial)),
                PollAnswer::NoZone(_) | PollAnswer::Broken(_) => return Ok(None),
                PollAnswer::NoAnswer(_) => {}
            }
        }
        if self.silent.lock().insert(server.at.clone()) {
            drop(spawn_boxed(await_answer(Arc::downgrade(self), server.at.clone(), by, zone.clone())));
        }
        Ok(None)
    }

    pub(super) fn is_silent(&self, server: &HostPort) -> bool {
        self.silent.lock().contains(server)
    }

    async fn poll(&self, server: &HostPort, by: Option<SignedBy>, zone: &Name) -> PollAnswer {
        let through = self.exchange.as_ref();
        match by {
            Some(by) => poll_serial(&Signed { through, by }, server, zone, self.tcp, POLL_TIMEOUT).await,
            None => poll_serial(through, server, zone, self.tcp, POLL_TIMEOUT).await,
        }
    }

    /// The inner error says why the server has not sent the zone.
    pub(super) async fn transfer(
        &self,
        server: &HostPort,
        key: Option<TsigKeyId>,
        zone: &Name,
    ) -> Result<Result<Arrived, String>, StoreError> {
        let by = self.signer(key).await?;
        let arrived = self.transfers.transfer(server, zone, &self.limits, by.as_ref()).await;
        Ok(arrived.map_err(|error| format!("its transfer has failed: {error}")))
    }

    /// Without a usable key the request is unsigned. The server then refuses it, and the workers report that key.
    async fn signer(&self, key: Option<TsigKeyId>) -> Result<Option<SignedBy>, StoreError> {
        let Some(id) = key else { return Ok(None) };
        let stored = match self.store.read(|tx| Box::pin(tsig_keys::get(tx, id))).await {
            Err(error) if error.may_pass() => return Err(error),
            stored => stored.ok().flatten(),
        };
        Ok(stored.and_then(|row| Key::read(&row).ok()).map(|key| SignedBy::new(Arc::new(key), self.clock)))
    }
}

/// Ends when the server answers, or when its client is dropped.
async fn await_answer(client: Weak<NameServers>, server: HostPort, by: Option<SignedBy>, zone: Name) {
    let mut backoff = Backoff::new(RETRY_DELAYS.0, RETRY_DELAYS.1);
    loop {
        sleep(backoff.next_delay()).await;
        let Some(client) = client.upgrade() else { return };
        if !matches!(client.poll(&server, by.clone(), &zone).await, PollAnswer::NoAnswer(_)) {
            client.silent.lock().remove(&server);
            return;
        }
    }
}
